"""What a replica remembers of primaries' terms, so that it can judge a former primary's tail (`tails.py`).

For each part of the ring and each primary of this datacenter, it has two clocks: that of the last quorum
write, and that up to which it has copied the primary's records. Both are stored with the data. The first also
goes to every peer that connects, so a replica that has lost its data knows it again, and with each verdict.

With four racks or more, it also knows when the primary began to write in its last run: a primary that has
lost its data has no uncommitted tail of its earlier writes, but a replica may have (`unconfirmed.py`).

The parts are spans, so the clocks stay true when the ring changes.

A replica syncs once more with a primary that begins to write.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.replica_state import RangeState
from trio_dynomite.data.stamp import COUNTER_BITS, NODE_BITS
from trio_dynomite.protocol.calls import Share
from trio_dynomite.topology.spans import Spans, are_covered, common, union

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.tail import UncommittedTail
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

TERMS = b"terms"
"""The topic under which nodes share the clocks of the last writes."""
_STORED_EVERY = 100 << COUNTER_BITS
"""A clock is stored again after 100 ms: no other primary has a whole term in less."""

Clocks = dict[Spans, dict[int, int]]
"""A clock for each primary's node id. Spans of different rings overlap."""


@define(eq=False)
class Terms:
    """The terms that one node knows of."""

    roster: Roster
    syncs: Syncs
    has_changed: bool = False
    """Whether they must be stored."""
    acknowledged: dict[tuple[ReplicaSet, int], int] = field(factory=dict)
    """For each replica set and primary, the clock of the last quorum frame that was merged without a gap."""
    _written: Clocks = field(factory=dict)
    """Under a negative id is the clock at which that primary began to write in its last run."""
    _copied: Clocks = field(factory=dict)
    """Under a negative id is a clock at which it was certainly the primary, and no author of a late write."""
    _own: dict[ReplicaSet, tuple[dict[int, int], dict[int, int]]] = field(factory=dict)
    """The entries of both for the replica sets on which this node commits. Spans are slow keys."""
    _began: int = 0
    """A clock of this run that is not after `since` of any of its tails; 0 until its first quorum write."""
    _rolled_back: int = 0
    """The clock of the last write that this node has made and rolled back."""
    _received: dict[ReplicaSet, tuple[int, int]] = field(factory=dict)
    """With four racks or more: the author and the clock of the last quorum frame or offer."""
    _followed: dict[ReplicaSet, tuple[Peer, int, int]] = field(factory=dict)
    """The primary whose frame was accepted last, with this node's and its own view number."""
    _last_frame: dict[ReplicaSet, int] = field(factory=dict)
    """The clock of that frame."""
    _to_copy: dict[ReplicaSet, Peer] = field(factory=dict)
    _copying: set[ReplicaSet] = field(factory=set)

    def accepted(self, replica_set: ReplicaSet, primary: Peer, view_number: int, clock: int) -> None:
        """Note a quorum frame. After the first one of a term, copy the primary's records."""
        self._raise(self._written, replica_set.spans, primary.node.id, clock)
        self._last_frame[replica_set] = clock
        if self._followed.get(replica_set) != (term := (primary, view_number, primary.sync.view_number)):
            self._followed[replica_set], self._to_copy[replica_set] = term, primary
            self.roster.turn.soon(self.tick)

    def writing(self, replica_set: ReplicaSet, clock: int) -> int:
        """Note a quorum write of this node. Return the clock at which it began to write in this run."""
        self._began = min(self._began or clock, clock - 1, replica_set.succession.ready_clock)
        self.began(replica_set, self.roster.node.id, self._began)
        return self._began

    def began(self, replica_set: ReplicaSet, primary: int, clock: int) -> None:
        """Note when a primary that writes now began to write in this run."""
        self._raise(self._written, replica_set.spans, -primary, clock)

    def has_restarted(self, spans: Spans, primary: int, since: int) -> bool:
        """Whether a primary has written within `spans` in a run that began after this clock."""
        return -primary in self._later(spans, since)

    def received(self, replica_set: ReplicaSet, author: int, clock: int) -> None:
        """Note that this node has the writes of an author up to this clock."""
        self._received[replica_set] = author, clock

    def has_rolled_back(self, tail: UncommittedTail) -> None:
        """Note that this node lacks the writes of an uncommitted tail now."""
        if not tail.is_copy:
            self._rolled_back = max(self._rolled_back, tail.until)
        for replica_set in tail.replica_sets:
            self._received.pop(replica_set, None)
            self.acknowledged.pop((replica_set, tail.author), None)

    def has_own_writes(self, since: int) -> bool:
        """Whether this node still has all quorum writes that it has made after this clock."""
        return 0 < self._began <= since and self._rolled_back <= since

    def has_writes(self, replica_set: ReplicaSet, author: int, since: int, until: int) -> bool:
        """Whether this node has an author's writes between these clocks, unless they are superseded."""
        if author == self.roster.node.id and self.has_own_writes(since):
            return True
        its, clock = self._received.get(replica_set, (0, 0))
        return its == author and clock >= until

    def committed(self, replica_set: ReplicaSet, clock: int) -> None:
        """Note that a majority has a write of this node, which has read a majority before."""
        if (entries := self._own.get(replica_set)) is None:
            spans = replica_set.spans
            entries = self._own[replica_set] = (
                self._written.setdefault(spans, {}),
                self._copied.setdefault(spans, {}),
            )
        me = self.roster.node.id
        for known in entries:  # as `_raise`
            if clock > known.get(me, 0):
                known[me] = clock

    def kept_late(self, replica_set: ReplicaSet, author: int) -> None:
        """Note that an unresolved write was kept. It supersedes all writes of primaries unaware of it.

        These may go on until their lease ends."""
        self._raise(self._written, replica_set.spans, author, self._now() + self.lease)
        self.has_changed = True

    @property
    def lease(self) -> int:
        """The length of a lease, as a difference of clocks."""
        return int(self.roster.settings.lease_s * 1000) << COUNTER_BITS

    def wrote(self, replica_set: ReplicaSet, clock: int) -> None:
        """Refuse the unresolved writes of the primaries before this clock, as after a quorum write here."""
        self._raise(self._written, replica_set.spans, self.roster.node.id, clock)
        self.has_changed = True

    def supersede(self, replica_set: ReplicaSet) -> None:
        """Let all replicas refuse the unresolved writes of former primaries, as after a quorum write."""
        self.wrote(replica_set, self._now())
        self.roster.broadcasts.send_each(self.roster.neighbours.chosen, Share(TERMS, self.written()))

    def last_committed(self, replica_set: ReplicaSet) -> int:
        """Return the clock of this node's last write on this replica set that a majority has."""
        entries = self._own.get(replica_set)
        known = self._copied.get(replica_set.spans, {}) if entries is None else entries[1]
        return known.get(self.roster.node.id, 0)

    def committed_on(self, spans: Spans) -> int:
        """Return the last clock at which this node had committed writes on all these spans, in any ring."""
        return self._copied_until(spans, self.roster.node.id.__eq__)

    def copied_on(self, spans: Spans) -> int:
        """Return a clock before which this node has all committed writes on these spans, of any primary.

        The author of a write that was kept late counts as primary for a lease, and may lack others."""
        if self.roster.own.state_of(spans) <= RangeState.COPYING:
            return 0
        me = self.roster.node.id
        certain = self._copied_until(spans, lambda primary: primary < 0 or primary == me)
        return max(certain, self._copied_until(spans, bool) - self.lease)

    def superseding(self, spans: Spans, author: int, since: int) -> set[int]:
        """Return the primaries, except `author`, that have written within `spans` after this clock."""
        return {primary for primary in self._later(spans, since) if 0 < primary != author}

    def _later(self, spans: Spans, since: int) -> set[int]:
        return {
            primary
            for part, known in self._written.items()
            if common(part, spans)
            for primary, clock in known.items()
            if clock > since
        }

    def has_copied(self, spans: Spans, author: int, until: int) -> bool:
        """Whether this node has copied other primaries' records of all these spans after this clock."""
        return (
            self.roster.own.state_of(spans) > RangeState.COPYING
            and self._copied_until(spans, lambda one: 0 < one != author) > until
        )

    def _copied_until(self, spans: Spans, is_wanted: Callable[[int], bool]) -> int:
        copies = [
            (clock, part)
            for part, known in self._copied.items()
            if common(part, spans)
            for primary, clock in known.items()
            if is_wanted(primary)
        ]
        for until, _ in sorted(copies, reverse=True):
            if are_covered(spans, [part for clock, part in copies if clock >= until]):
                return until
        return 0

    def has_data(self, spans: Spans) -> bool:
        """Whether this node has all writes on these spans that it has acknowledged as a complete replica."""
        return self.roster.own.state_of(spans) >= RangeState.LAGGING

    def copy_again(self, replica_sets: Iterable[ReplicaSet], primaries: set[int]) -> None:
        """Copy the records of these replica sets from one of these primaries, if one is connected."""
        for replica_set in replica_sets:
            for peer in replica_set.copies if replica_set.is_replica else ():
                if peer.node.id in primaries and peer.is_open:
                    self._to_copy[replica_set] = peer
        self.tick()

    def _now(self) -> int:
        # The clock of timestamps stands still until the node has served.
        return max(self.roster.keyspace.clock.last >> NODE_BITS, self.roster.turn.now_ms << COUNTER_BITS)

    def _raise(self, clocks: Clocks, spans: Spans, primary: int, clock: int) -> None:
        known = clocks.setdefault(spans, {})
        if clock > (before := known.get(primary, 0)):
            known[primary] = clock
            # An own write is stored with the next one: a commit of its own would delay the reply.
            if primary != self.roster.node.id and clock // _STORED_EVERY != before // _STORED_EVERY:
                self.has_changed = True

    def ring_changed(self) -> None:
        """Forget the replica sets that have ended, and the clocks that later ones have replaced."""
        self._followed = {
            replica_set: term for replica_set, term in self._followed.items() if not replica_set.is_retired
        }
        self._last_frame = {replica_set: self._last_frame[replica_set] for replica_set in self._followed}
        self._received = {
            replica_set: last for replica_set, last in self._received.items() if not replica_set.is_retired
        }
        self.acknowledged = {of: clock for of, clock in self.acknowledged.items() if not of[0].is_retired}
        self._written, self._copied, self._own = _latest(self._written), _latest(self._copied), {}

    # Copying

    def tick(self) -> None:
        """Begin the copies that are wanted.

        A copy proves nothing while one of the two nodes may lack writes that it has acknowledged."""
        if self.syncs.is_held:
            return
        for replica_set, peer in list(self._to_copy.items()):
            is_free = replica_set not in self._copying and peer.is_open and peer.reported.has_same_ring
            if replica_set.is_retired:
                del self._to_copy[replica_set]
            elif (
                is_free
                and peer.counts_for_quorums
                and self.roster.has_served
                and self.has_data(replica_set.spans)
            ):
                self._copy(replica_set, self._to_copy.pop(replica_set))

    def _copy(self, replica_set: ReplicaSet, peer: Peer) -> None:
        assert peer.link is not None
        primary = peer.node.id
        written = [
            (spans, primary, min(known[primary], self._now()))
            for part, known in self._written.items()
            if primary in known and (spans := common(part, replica_set.spans))
        ]
        if replica_set in self._followed and self._followed[replica_set][0] is peer:
            written.append((replica_set.spans, -primary, self._last_frame[replica_set]))

        def done(complete: bool) -> None:
            self._copying.discard(replica_set)
            if not (sync.slots_left or sync.withheld):
                for spans, whose, clock in written:
                    self._raise(self._copied, spans, whose, clock)
                self.has_changed = True
            else:
                self._to_copy.setdefault(replica_set, peer)
            if not sync.withheld:
                self.roster.turn.soon(self.tick)

        sync = self.syncs.make(peer, self.roster.replica.slots_of(replica_set.placement), done)
        self._copying.add(replica_set)
        sync.start()

    # For peers and for storage

    def written(self, spans: Spans = ()) -> list[Any]:
        """Encode the clocks of the last writes: all, or those within `spans`."""
        wanted = {part: known for part, known in self._written.items() if not spans or common(part, spans)}
        return [self.roster.node.datacenter, _packed(wanted)]

    def merge(self, written: list[Any]) -> int:
        """Merge what `written` has returned on another node. Return 0, since a clock may lie ahead."""
        datacenter, packed = written
        if datacenter == self.roster.node.datacenter:
            self._merge(self._written, packed)
        return 0

    def packed(self) -> list[Any]:
        """Encode everything."""
        return [_packed(self._written), _packed(self._copied)]

    def load(self, packed: list[Any]) -> None:
        """Merge what `packed` has returned in an earlier run."""
        self._merge(self._written, packed[0])
        self._merge(self._copied, packed[1])

    def _merge(self, clocks: Clocks, packed: list[Any]) -> None:
        for stretches, known in packed:
            spans = union([(int(first), int(last)) for first, last in stretches])
            for primary, clock in known:
                self._raise(clocks, spans, int(primary), int(clock))


def _latest(clocks: Clocks) -> Clocks:
    """Return the clocks without those for whose spans the same primary has later ones."""
    latest: Clocks = {}
    for spans, known in clocks.items():
        for primary, clock in known.items():
            if not are_covered(spans, [part for part, its in clocks.items() if its.get(primary, 0) > clock]):
                latest.setdefault(spans, {})[primary] = clock
    return latest


def _packed(clocks: Clocks) -> list[Any]:
    return [*map(list, zip(clocks, map(list, map(dict.items, clocks.values())), strict=True))]
