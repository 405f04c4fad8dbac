"""The objects of a client stay small, and each of their fields has known owners."""

import ast
import re
from collections import defaultdict

import pytest
from attrs import fields_dict

from tests.tidy.source import modules
from trio_dynomite.node.passthrough.session import PassthroughSession
from trio_dynomite.server.connection.connection import Connection, Connections
from trio_dynomite.server.connection.state import ClientState
from trio_dynomite.server.memcached.session import MemcachedSession
from trio_dynomite.server.memcached.shared import MemcachedConnection
from trio_dynomite.server.session import Session

FIELDS_MAX = 30

WRITERS = {
    "input stretch has_unread": "node.sockets",
    "is_secure": "node.listeners",
    "session": "server",
    "client": "native",
    "pushed last_blocking share": "session",
    "subscriptions": "messages.pubsub",
    "tracking": "tracking",
    "transaction watched_weight": "transaction",
    "replication": "answers.sync",
    "levels_chosen": "connection.connection",
    "is_readonly": "answers.connection",
    "library library_version capabilities skip_replies": "answers.client.client",
    # Options that several commands set, such as HELLO and RESET. SYNC gives them to a client of its own.
    "no_evict no_touch is_muted": "answers.client.client answers.connection",
    "resp": "answers.authentication answers.connection",
    "name": "answers.authentication answers.client.client answers.connection answers.sync",
    "database": "answers.connection answers.sync session",
    "is_at_shard_port": "answers.client.client answers.sync node.listeners",
    "user": "connection.connection memcached.permission",
    "homes_written": "answers.node homes",
    # Whoever runs a request counts it, without a call.
    "commands": "memcached.session native session",
    "last_active_s": "memcached.session native session",
    "last_command": "connection.connection guards memcached.session native node.passthrough.session session",
    # Each mode is set by the part that it belongs to.
    "modes": "answers.client.client answers.connection connection.connection leaving messages.pubsub monitor"
    " session tracking transaction",
}
"""The modules that assign to a field from outside its class. No module does so for the other fields."""


def writers() -> dict[str, set[str]]:
    """For each field, the modules that assign to it from outside. Objects are recognised by their names."""
    kinds = {"state": ClientState, "connection": Connection, "session": Session}
    found = defaultdict(set)
    for module in modules():
        for node in module.nodes() if module.part in ("server", "node", "admin") else ():
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                kind = kinds.get(ast.unparse(node.value).rpartition(".")[2])
                if kind is not None and node.attr in fields_dict(kind):
                    found[node.attr].add(module.name.removeprefix("server."))
    return found


@pytest.mark.parametrize(
    "kind",
    [
        ClientState,
        Connection,
        Connections,
        Session,
        PassthroughSession,
        MemcachedConnection,
        MemcachedSession,
    ],
)
def test_no_object_of_a_client_has_too_many_fields(kind: type) -> None:
    assert len(fields_dict(kind)) <= FIELDS_MAX


def test_no_field_is_in_two_objects() -> None:
    state, connection, session = (fields_dict(kind).keys() for kind in (ClientState, Connection, Session))
    assert not state & (connection | session)
    assert connection & session == {"state"}


def test_fields_are_assigned_only_by_their_owners() -> None:
    assert writers() == {
        name: set(owners.split()) for names, owners in WRITERS.items() for name in names.split()
    }


def test_only_the_connection_changes_the_backlog() -> None:
    change = re.compile(r"\bbacklog(\.(add|take|put_off|resume|drop)\(|\.\w+ [-+|]?= )")
    found = {
        one.name
        for one in modules()
        if one.part != "cluster" and change.search(one.path.read_text(encoding="utf-8"))
    }
    assert found == {"server.connection.connection"}
