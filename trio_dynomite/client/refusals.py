"""Decide from an error reply whether its command has not run, and may succeed elsewhere or later."""

import re

from trio_dynomite.client.commands import Command
from trio_dynomite.client.errors import LATE, TEMPORARY
from trio_dynomite.client.topology import Topology

REDIRECTION = re.compile(r"(?P<word>MOVED|ASK) (?P<slot>\d+) (?P<host>\S*):(?P<port>\d+)")
OF_ONE_NODE = frozenset(["NOREPLICAS", "TIMEOUT"])
"""Errors of one node's view. Each other node is asked once, and then the caller gets the error."""
OF_A_CUT = (*OF_ONE_NODE, "UNKNOWN")
"""Errors of a node that may be cut off from the majority."""
SKIPPED = re.compile(r"(EXECABORT Transaction discarded because of: )?SKIPPED an earlier write of this ")
"""A push was sent behind a failed write. On a shared connection, that may be another caller's."""
_DEMOTED = "UNBLOCKED force unblock from blocking operation"
_BEFORE_SCRIPTS = frozenset(
    [
        "TRYAGAIN Multiple keys request during rehashing of slot",
        "CLUSTERDOWN The cluster is down",
        "CLUSTERDOWN Hash slot not served",
        "LOADING Redis is loading the dataset in memory",
        "LOADING Valkey is loading the dataset in memory",
    ]
)
"""The words with which Redis and Valkey refuse to start a script."""


def is_refusal(command: Command, place: int, text: str, topology: Topology | None) -> bool:
    """Whether a command may be sent again after this error.

    A script can return any error after it has written. So only a server's own wording counts for scripts."""
    if SKIPPED.match(text):
        return True
    redirection = REDIRECTION.fullmatch(text)
    if command.is_script:
        if topology is None or topology.forwards:
            return False
        if redirection is None:
            return text in _BEFORE_SCRIPTS
        return topology.redirects and int(redirection["slot"]) == place
    word = text.partition(" ")[0]
    if word == "TIMEOUT":
        return command.is_read
    is_temporary = word in TEMPORARY or text == LATE or text.startswith(_DEMOTED)
    return is_temporary or word in OF_ONE_NODE or redirection is not None
