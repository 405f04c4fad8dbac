"""Handoff: give keys to their new owners after the ring has changed, then delete them here.

It starts when the change is complete and all nodes are up. The slots are compared with a current replica, as
in anti-entropy. The replica gets the records that it lacks as hints. When it has them all, they are removed
here without tombstones.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.repair.comparison import Comparison
from trio_dynomite.model import NodeState
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.cluster.repair.anti_entropy import AntiEntropy
    from trio_dynomite.cluster.repair.tombstones import TombstoneCollection

EVERY_S = 5.0
_SLOTS_MAX = 1024
"""Slots that are handed over together."""
_RECORDS_A_TURN = 5000


@define(eq=False)
class Handoff:
    """The slots that one node has to hand over."""

    repair: AntiEntropy
    handed_over: int = 0
    """Number of records that were handed over."""
    _comparison: Comparison | None = None
    _compared: Comparison | None = None
    """A completed comparison whose peer may still lack some records."""
    _leaving: list[int] = field(factory=list)
    """Slots whose records are being deleted."""
    _foreign: list[int] | None = None
    """Slots of which this node has no copy by the ring; None: not computed yet."""
    _next_s: float = 0.0

    @property
    def roster(self) -> Roster:
        """The node's roster."""
        return self.repair.roster

    @property
    def rate(self) -> int:
        """Bytes a second."""
        return self.repair.rate

    @property
    def tombstones(self) -> TombstoneCollection:
        """The node's tombstone collection."""
        return self.repair.tombstones

    def ended(self, comparison: Comparison) -> None:
        """Go on after a comparison."""
        self._comparison = None
        if comparison.is_complete:
            self._compared = comparison

    def ring_changed(self) -> None:
        """Start again with the new ring."""
        self._comparison, self._compared, self._leaving = None, None, []
        self._foreign = None

    @property
    def is_busy(self) -> bool:
        """Whether slots are being handed over."""
        return bool(self._comparison or self._compared or self._leaving)

    def tick(self) -> None:
        """Do the next step."""
        if (comparison := self._comparison or self._compared) is not None:
            comparison.peer.use()
        if self._leaving:
            self._forget()
        elif self._comparison is not None:
            self._comparison.go_on()
        elif self._compared is not None:
            self._wait_for(self._compared)
        elif self.roster.turn.mono_s >= self._next_s:
            self._next_s = self.roster.turn.mono_s + EVERY_S
            if self._is_calm:
                self._begin()

    @property
    def _is_calm(self) -> bool:
        roster = self.roster
        if (
            roster.own.state is not NodeState.NORMAL
            or not roster.own.has_all_data
            or roster.coordinator.is_changing
        ):
            return False
        return all(
            [p.is_serving and p.has_same_ring and p.has_all_data for p in roster.awake if not p.is_presumed]
        )

    def _begin(self) -> None:
        if self._foreign is None:
            self._foreign = sorted(set(range(SLOTS)) - self.roster.replica.own_slots())
        records = self.roster.store.records
        foreign = [slot for slot in self._foreign if len(records[slot])]
        peer = next((peer for slot in foreign for peer in self.roster.coordinator.holders(slot)), None)
        if peer is not None:
            peer.use()
        if peer is not None and peer.is_presumed:
            self._next_s = 0.0
        elif peer is not None and peer.link is not None:
            slots = [slot for slot in foreign if peer in self.roster.coordinator.holders(slot)][:_SLOTS_MAX]
            now_s = self.roster.turn.mono_s
            self._comparison = Comparison(self, peer, peer.link, slots, now_s, is_whole=False)
            self._comparison.start()

    def _wait_for(self, compared: Comparison) -> None:
        """Wait until the peer has all records that it lacked."""
        peer = compared.peer
        if peer.link is not compared.link or not peer.is_open or not self._is_calm:
            self._compared = None
        elif not peer.hints and not peer.is_delivering:
            self._compared, self._leaving = None, list(compared.slots)

    def _forget(self) -> None:
        store, gone = self.roster.store, 0
        while self._leaving and gone < _RECORDS_A_TURN:
            if not self.roster.store.when_open(self._leaving[-1:], self._forget):
                break
            slot = self._leaving.pop()
            for key in [key for key, _ in store.walk(slot)]:
                store.forget(slot, key)
                gone += 1
        self.handed_over += gone
        if not self._leaving:
            self._next_s = 0.0
            self.roster.log("ring.shed", records=self.handed_over)
