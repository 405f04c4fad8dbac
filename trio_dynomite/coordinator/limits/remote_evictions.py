"""Let the primaries of other keys evict them for a replica that is full.

A primary with more room, or with another engine, sees no reason to evict. So the replica chooses the keys,
and sends requests that delete them, which every engine orders with the other writes and replicates.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.requests.internal_commands import ANY_KEY, EVICT, INTERNAL, VOLATILE
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.replies import integer

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.router import Router


@define(eq=False)
class RemoteEvictions:
    """The deletes that one node has asked of other primaries."""

    router: Router
    pending: dict[bytes, int] = field(factory=dict)
    """The keys whose primaries have not answered, with their bytes."""

    def ask(self, key: bytes, size: int, on_evicted: Callable[[], None], *, only_volatile: bool) -> None:
        """Have a key deleted. With `only_volatile`, it stays if it has lost its expiry time meanwhile."""
        self.pending[key] = size
        if all([peer.reported.flags & Ability.EVICTS for peer in self.router.table.of_key(key).everywhere()]):
            args = [EVICT.name.encode(), key, VOLATILE if only_volatile else ANY_KEY]
        else:  # a node of 0.5.0 may get it, and subscribers then see `expired` or `del`
            args = [b"PEXPIREAT", key, b"1", b"XX"] if only_volatile else [b"DEL", key]
        # Later, since the router may be in the middle of the write that needs the room.
        self.router.turn.soon(partial(self._send, args, partial(self._answered, key, on_evicted)))

    def _send(self, args: list[bytes], answer: Callable[[bytes], None]) -> None:
        spec = INTERNAL.get(args[0]) or lookup(args)
        caller = Request(spec, args, Level.DC_ONE, Level.DC_ONE, 2, Lanes(), ReplyTo(answer))
        if (reply := self.router.submit(spec, args, caller)) is not None:
            answer(reply)

    def _answered(self, key: bytes, on_evicted: Callable[[], None], reply: bytes) -> None:
        self.pending.pop(key, None)
        if reply == integer(1):
            on_evicted()
