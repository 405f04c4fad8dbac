"""Which members have had no part in the collection of tombstones (`recovery/latecomers.py`)."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.cluster.recovery.latecomers import LATECOMERS
from trio_dynomite.data.stamp import cutoff_at
from trio_dynomite.protocol.calls import (
    Share,
)

if TYPE_CHECKING:
    from trio_dynomite.cluster.map.registry import Peer, Roster
    from trio_dynomite.cluster.map.table import MemberTable
    from trio_dynomite.cluster.recovery.latecomers import Latecomers


@define(eq=False)
class Newcomers:
    """Notes new members as latecomers, and tells the peers."""

    roster: Roster
    table: MemberTable
    latecomers: Latecomers
    slots_shared_with: Callable[[Any], Collection[int]]
    keep_latecomers: Callable[[], None]

    def note_newcomers(self, names: Collection[str]) -> None:
        """Note that the tombstones so far were collected without these nodes, which may bring data."""
        roster = self.roster
        if roster.has_served and not self.table.is_store_empty:  # a round may be under way
            self.latecomers.note(names, cutoff_at(roster.turn.now_ms))
        elif not self.table.old.lacks_members:  # data of an older version may have known them
            self.latecomers.note(names, max(roster.store.cutoffs))

    def note_own_data(self, newcomers: list[str]) -> None:
        """Note that the others have collected tombstones without the writes that this node took alone.

        They cannot know that if it was wiped. A backup or data of an older version may just be outdated."""
        table = self.table
        roster = self.roster
        was_alone = table.known.keys() <= {table.own.name, *newcomers}
        if was_alone and not (
            table.is_store_empty or table.old.lacks_members or roster.store.start.may_lack_writes
        ):
            self.latecomers.note([table.own.name], cutoff_at(roster.turn.now_ms))

    def note_late(self, names: Collection[str]) -> None:
        """Note that these members have had no part in any cutoff so far."""
        self.latecomers.note(names, cutoff_at(self.roster.turn.now_ms))
        self.spread_latecomers()

    def spread_latecomers(self) -> None:
        """Store the latecomers, and send them to the neighbours."""
        self.keep_latecomers()
        for peer in list(self.roster.neighbours.chosen):
            self.tell_latecomers(peer)

    def tell_latecomers(self, peer: Peer) -> None:
        """Send the latecomers to a peer that may get this node's cutoffs. A new link carries them anyway."""
        if peer.is_open and (entries := self.latecomers.entries()):
            self.roster.broadcasts.send(peer, Share(LATECOMERS, entries))

    def is_unread(self, name: str) -> bool:
        """Whether this node has yet to sync with a peer that shares slots with it."""
        peer = self.roster.peers.get(name)
        return peer is not None and not peer.was_learned and bool(self.slots_shared_with(peer))
