"""The answers to the commands that the server handles itself: one function for each spec of
`commands/sessions/`.

An answer is a function `(session, args) → encoded reply`. If the reply comes later, as for PUBLISH, the
answer takes a place in the session's queue and returns None.
"""

from collections.abc import Mapping
from types import MappingProxyType

from trio_dynomite.server.answers import (
    acl,
    administration,
    authentication,
    connection,
    latency,
    memory,
    modules,
    node,
    pubsub,
    saving,
    scripts,
    search,
    slowlog,
    sync,
    tracking,
    transaction,
)
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.answers.client import client
from trio_dynomite.server.answers.cluster import cluster
from trio_dynomite.server.answers.config import config
from trio_dynomite.server.answers.debug import debug
from trio_dynomite.server.answers.info.command import info
from trio_dynomite.server.sentinel.command import sentinel

ANSWERS: Mapping[str, Answer] = MappingProxyType(
    {
        **connection.ANSWERS,
        **authentication.ANSWERS,
        **acl.ANSWERS,
        **client.ANSWERS,
        **node.ANSWERS,
        **config.ANSWERS,
        **cluster.ANSWERS,
        **pubsub.ANSWERS,
        **administration.ANSWERS,
        **saving.ANSWERS,
        **sync.ANSWERS,
        **debug.ANSWERS,
        **latency.ANSWERS,
        **memory.ANSWERS,
        **modules.ANSWERS,
        **slowlog.ANSWERS,
        **tracking.ANSWERS,
        **transaction.ANSWERS,
        **scripts.ANSWERS,
        **search.ANSWERS,
        "info": info,
        "sentinel": sentinel,
    }
)
"""The answers by the name of the spec."""
