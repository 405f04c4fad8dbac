"""Give all nodes the parameters that say how keys are evicted, since any of them can be a key's primary.

They have no timestamps, so a node that restarts has those of its file, and `status` notes a difference.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING

from trio_dynomite.protocol.calls import SetEviction
from trio_dynomite.server.answers.config.memory_parameters import MEMORY_SETTERS

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

OF_ALL_NODES = frozenset(MEMORY_SETTERS) - {"maxmemory"}
"""The limit is that of one machine's memory."""


def share(server: Server, values: Mapping[str, bytes], then: Callable[[], None]) -> None:
    """Send values of `OF_ALL_NODES` to the other nodes, and call `then` when those that are up have them."""
    shared = {name: value for name, value in values.items() if name in OF_ALL_NODES}
    server.coordinator.cluster.proxies.tell_view()
    server.coordinator.broadcasts.tell_all(SetEviction(shared), then=then)


def listen(server: Server) -> None:
    """Set what other nodes share."""

    def heard(call: SetEviction) -> bool:
        for name, value in call.values.items():
            if name in OF_ALL_NODES:
                with suppress(ValueError):  # it has no effect with this node's storage
                    MEMORY_SETTERS[name](server, value)()
        server.coordinator.cluster.proxies.tell_view()
        return True

    server.coordinator.broadcasts.listen(SetEviction, heard)
