"""WAITAOF: count the disks that have all writes so far.

Every primary syncs its own disk. It asks each replica that has acknowledged its writes to do the same, so a
count never rests on a setting or on a timer. A replica set for which no primary answers counts as 0.
`wait.py` asks in rounds.
"""

from collections.abc import Callable, Iterable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import gather
from trio_dynomite.coordinator.replication.watching import WaitRound
from trio_dynomite.protocol.calls import SyncDisk, Synced, WaitForDisks

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Broadcasts
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.routing.table import RoutingTable


@define(eq=False)
class Disks:
    """Counts them for the clients of this node, and for other nodes."""

    roster: Roster
    table: RoutingTable
    broadcasts: Broadcasts
    parking: Parking

    def __attrs_post_init__(self) -> None:
        self.broadcasts.listen_late(WaitForDisks, self._asked)
        self.broadcasts.listen_late(SyncDisk, lambda acceptor, call, answer: self.sync(answer))

    def count(
        self, homes: Iterable[str], need: int, timeout_s: float, answer: Callable[[int, int], None]
    ) -> None:
        """Call `answer` with the numbers of WAITAOF, for this datacenter and these others."""
        here = self.roster.node.datacenter

        def ask(datacenter: str, counted: Callable[[tuple[int, int]], None]) -> None:
            call = WaitForDisks(datacenter, need, timeout_s)
            asks = [
                partial(self.broadcasts.send, peer, call)
                for peer in self.roster.peers.values()
                if peer.is_up and peer.node.datacenter == datacenter
            ]
            own = [partial(self._asked, None, call)] * (datacenter == here)
            gather([*asks, *own], lambda answers: counted(self._least(answers)))

        asks = [partial(ask, datacenter) for datacenter in (here, *sorted(homes))]
        gather(asks, lambda counts: answer(min([one[0] for one in counts]), min([one[1] for one in counts])))

    def _least(self, answers: list[list[Synced]]) -> tuple[int, int]:
        found = [one for answer in answers for one in answer]
        if {one.replica_set for one in found} != {one.number for one in self.table.replica_sets}:
            return 0, 0
        return min([one.local for one in found]), min([one.replicas for one in found])

    def _asked(self, acceptor: Acceptor | None, call: WaitForDisks, answer: Callable[[Any], None]) -> None:
        turn = self.roster.turn
        _Wait(turn, self.parking, call.need, turn.mono_s + call.timeout_s, answer, self).begin()

    def sync(self, then: Callable[[bool], None]) -> None:
        """Sync the writes up to those of this turn, and call `then` with whether the disk has them."""
        store, turn = self.roster.store, self.roster.turn
        if store.sync is None:
            then(False)
        else:
            turn.soon(partial(store.sync, lambda failure: then(not (failure or store.health.has_unstored))))


@define(eq=False)
class _Wait(WaitRound):
    """Waits for the disks of the keys that this node is primary for."""

    whole: Disks
    disks: dict[Peer | None, bool | None] = field(factory=dict)
    """Whether the nodes that were asked have synced; None until they answer. The key None is this node."""

    def begin(self) -> None:
        """Check now, after each acknowledgement and sync, and at the timeout."""
        for replica_set in self.whole.table.replica_sets:
            if replica_set.is_primary and replica_set.is_ready:
                self.follow(replica_set, range(1, len(replica_set.copies) + 1))
        if self.batches:
            self.disks[None] = None
            self.whole.sync(partial(self._synced, None))
        self.poll()

    def _synced(self, node: Peer | None, answer: object) -> None:
        self.disks[node] = answer is True
        self.look()

    def count(self) -> tuple[list[Synced], bool]:
        """Ask the replicas that have the writes by now. Return the disks, and whether these are enough."""
        disks = self.disks
        for peer in [peer for one in self.batches for peer in one.copies] if self.need > 0 else ():
            if peer not in disks and self._has_all(peer):
                disks[peer] = None
                self.whole.broadcasts.send(peer, SyncDisk(), partial(self._synced, peer))
        found = [
            Synced(
                one.number, int(disks[None] is True), sum([disks.get(peer) is True for peer in one.copies])
            )
            for one in self.batches
        ]
        return found, all([disks[None] is not None and one.replicas >= self.need for one in found])

    def _has_all(self, peer: Peer) -> bool:
        """Whether a replica has acknowledged the batches that concern it, and has missed no earlier write."""
        link, is_in_sync = peer.link, peer.reported.fitness.is_in_sync and peer.reported.lacks_since_s == inf
        if link is None or peer.hints or not (peer.acknowledges and is_in_sync):
            return False
        return all(
            peer.agrees(one.number) and batch is not one.batch and not link.awaits(batch)
            for one, batch in self.batches.items()
            if peer in one.copies
        )
