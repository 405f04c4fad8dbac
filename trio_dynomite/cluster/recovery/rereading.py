"""Sync with some peers once more, to get everything that they had at a certain moment."""

from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.recovery.syncs import Syncs


@define(eq=False, repr=False)
class Rereading:
    """The syncs that began after this object was made."""

    syncs: Syncs
    slots: Collection[int]
    on_read: Callable[[], None] = lambda: None
    _read: dict[Peer, bool] = field(factory=dict)
    """The peers that are being read, and whether that has ended."""

    def unread(self, peers: Iterable[Peer]) -> list[str]:
        """Return the names of those that are not read yet, and read them."""
        return [peer.name for peer in dict.fromkeys(peers) if not self._has_read(peer)]

    def _has_read(self, peer: Peer) -> bool:
        if peer not in self._read:
            self._read[peer] = False
            slots = [slot for slot in self.syncs.roster.replica.slots_shared_with(peer) if slot in self.slots]
            self.syncs.copy_again(peer, slots, partial(self._ended, peer))
        return self._read.get(peer, False)

    def _ended(self, peer: Peer, is_complete: bool) -> None:
        if is_complete:
            self._read[peer] = True
            self.on_read()
        else:
            self._read.pop(peer, None)
