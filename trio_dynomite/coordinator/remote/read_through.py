"""Let the storage server answer a read of a key that is not in the node's cache.

This is for commands whose replies are the same in both protocols, except for null, and for reads at DC_ONE.
The key is not cached afterwards: clients and the server cache the keys that are read often.
"""

from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.remote.listed import PASSED, ListedStore
from trio_dynomite.storage.servers.pipe import LOST

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.requests.request import Caller

_RANKS, _PLAIN_RANK = ("zrank", "zrevrank"), 3
"""These are passed only without WITHSCORE. Redis 7.0 lacks that, and scores depend on the protocol."""
_NULL, _NULL_OF_3 = b"$-1\r\n", b"_\r\n"


@define(eq=False)
class ReadThrough(Request):
    """A command that the server answers."""

    def replied(self, reply: Any) -> None:
        """Pass on the server's reply. If the server is lost, this session of the node ends."""
        if reply is not LOST:
            self.done(_NULL_OF_3 if reply == _NULL and self.resp > 2 else reply)

    def expire(self) -> None:
        """Answer with an error: the deadline has passed."""
        self.done(error("TIMEOUT the storage server did not answer in time"))


def is_passable(spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether every server answers this command as the node does."""
    return spec.name in PASSED and (spec.name not in _RANKS or len(args) == _PLAIN_RANK)


def read_through(
    coordinator: Coordinator, store: ListedStore, spec: CommandSpec, args: list[bytes], caller: Caller
) -> None:
    """Let the server answer a command."""
    read = ReadThrough.of(caller, spec, args, caller.wait())
    read.begin(coordinator.load, coordinator.deadlines, coordinator.turn.mono_s)
    store.pass_on(args, read.replied)
