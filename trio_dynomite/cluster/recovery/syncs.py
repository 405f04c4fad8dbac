"""Decide which peers a node syncs with (`sync.py`), and note what it then knows of them.

A neighbour is read again whenever its link, its ring or either node's view of the primaries has changed. The
last page names the replica sets for which it accepts this node as primary. A new primary waits for these
answers (`coordinator/failover.py`).
"""

from collections.abc import Callable, Iterator

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.recovery.sync import Sync
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.calls import AwaitCommits
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.topology.spans import Spans

_AGAIN_S = 1.0
"""Between two syncs with a peer that withholds keys which this node waits for."""
_LAST_WRITES_S = 1.0
"""The longest wait for the last writes of a former primary."""


@define(eq=False)
class Syncs:
    """The syncs of one node."""

    roster: Roster
    sources: Sources
    horizons: Horizons
    knows_previous_owners: Callable[[], bool]
    previous_slots: Callable[[], set[int]]
    """Both as in `cluster/map/epochs.py`."""
    under_way: dict[str, Sync] = field(factory=dict)
    """By the name of the peer."""
    _again_s: float = 0.0
    _former_primaries: list[Peer] = field(factory=list)
    _unanswered: list[Peer] = field(factory=list)
    """The former primaries that were asked to commit their writes."""
    _held_until_s: float = 0.0

    def __iter__(self) -> Iterator[Sync]:
        return iter(self.under_way.values())

    def __len__(self) -> int:
        return len(self.under_way)

    def make(
        self, peer: Peer, slots: list[int], on_done: Callable[[bool], None], *, is_outdated: bool = False
    ) -> Sync:
        """Make a sync with a connected peer."""
        assert peer.link is not None
        return Sync(self.roster, self.sources, self.horizons, peer, peer.link, slots, on_done, is_outdated)

    def _wanted(self) -> list[Peer]:
        """Return the peers to sync with. A drained one is read only if this node cannot do without it."""
        awake, needs = self.roster.awake, self.roster.coordinator.failover.needs_agreement_of
        return [peer for peer in awake if peer.needs_sync or (peer.is_drained_and_unread and needs(peer))]

    def reads_nearby(self) -> bool:
        """Whether this node reads a peer of its datacenter, or is about to."""
        peers = [*self._wanted(), *[sync.peer for sync in self]]
        return not all(map(self.roster.is_far, peers))

    def let_finish(self, primaries: list[Peer]) -> None:
        """Begin no sync for a moment, until the primaries of the previous ring have left it and settled.

        A replica that a new primary has read drops their last writes, whose clients would get UNKNOWN."""
        self._former_primaries = list(dict.fromkeys(primaries))
        self._hold()
        self._settle_moved()

    def _settle_moved(self) -> None:
        """A primary's report of the new ring can overtake its last frames, which may wait for its disk."""
        for primary in [one for one in self._former_primaries if one.reported.has_same_ring]:
            self._former_primaries.remove(primary)
            self.let_settle(primary, ())

    def let_settle(self, primary: Peer, spans: Spans) -> None:
        """Like `let_finish`, until a primary that this node replaces has committed its last writes."""
        if primary.is_serving and self.roster.own.abilities & Ability.QUORUM_FRAMES:
            self._unanswered.append(primary)
            self.roster.broadcasts.send(
                primary, AwaitCommits(spans), lambda _: self._unanswered.remove(primary)
            )
            self._hold()

    def _hold(self) -> None:
        self._held_until_s = self.roster.turn.mono_s + min(_LAST_WRITES_S, self.roster.settings.request_s / 4)

    @property
    def is_held(self) -> bool:
        """Whether no sync may begin."""
        return self.roster.turn.mono_s < self._held_until_s and (
            bool(self._unanswered) or any([one.is_serving for one in self._former_primaries])
        )

    def tick(self) -> None:
        """Start a sync with every serving neighbour that this node is not in sync with."""
        if self.is_held:
            self._settle_moved()
            return
        self._former_primaries = []
        roster, wanted = self.roster, self._wanted()
        if roster.own.state.is_warming:
            # Copy from the local datacenter first; little is left to fetch from others then.
            wanted = [peer for peer in wanted if not roster.is_far(peer)] or wanted
        for peer in wanted:
            if peer.name not in self.under_way:
                self._start(peer)
        if not wanted:
            for peer in self.to_copy():
                if peer.name not in self.under_way:
                    self._copy(peer)

    def start_over(self, among: Callable[[Peer], bool] = lambda peer: True) -> None:
        """Read the peers again: this node has forgotten records that it may have got from them."""
        for sync in [sync for sync in self if among(sync.peer)]:
            sync.void()
        for peer in filter(among, self.roster.peers.values()):
            peer.sync.unsync()

    def ask_for_withheld(self) -> None:
        """Read the peers again that have withheld keys, after a pause."""
        roster = self.roster
        if not self.under_way and roster.turn.mono_s >= self._again_s:
            self._again_s = roster.turn.mono_s + _AGAIN_S
            for name in self.sources.withheld.keys() & roster.peers.keys():
                self.sources.read_again(name)
                roster.peers[name].sync.unsync()

    def copy_again(
        self, peer: Peer, slots: list[int], then: Callable[[bool], None] = lambda complete: None
    ) -> None:
        """Read some slots of a peer, unless a sync with it is under way. `then` is like `Sync.on_done`."""
        if peer.link is not None and peer.is_serving and peer.name not in self.under_way:

            def done(complete: bool) -> None:
                del self.under_way[peer.name]
                then(complete)

            sync = self.under_way[peer.name] = self.make(peer, sorted(slots), done)
            sync.start()
        else:
            then(False)

    def to_copy(self) -> list[Peer]:
        """Return the connected peers that may have missing data, and that no usual sync reads.

        They do not serve, as after a stop of all nodes."""
        roster = self.roster
        if not (roster.own.fitness.lacks_data and roster.settings.copies):
            return []
        return [
            peer
            for peer in roster.peers.values()
            if peer.is_open and not peer.is_serving and self.sources.may_get_from(peer.name, roster.own.ring)
        ]

    def _copy(self, peer: Peer) -> None:
        """Read the missing slots from a peer, whichever primaries it accepts."""
        roster, ring_digest = self.roster, self.roster.own.ring.digest
        slots = {slot for part in self.sources.data_ring.missing(roster.own.ring) for slot in part.slots}
        if self._may_have_lost_writes:  # the peer will count as read
            slots |= roster.replica.own_slots() | self.previous_slots()
        roster.own.data = roster.own.data.outdated(slots)  # keys may have been deleted while it was down

        def done(complete: bool) -> None:
            ended = self.under_way.pop(peer.name)
            if not ended.slots_left and roster.own.ring.digest == ring_digest:
                ended.note_read()
            if ended.records:
                roster.log("sync.done", peer=peer.name, records=ended.records)

        sync = self.under_way[peer.name] = self.make(peer, sorted(slots), done)
        sync.start()

    def _start(self, peer: Peer) -> None:
        roster, link = self.roster, peer.link

        def done(complete: bool) -> None:
            ended = self.under_way.pop(peer.name)
            if ended.peer_horizons.dropped:
                roster.log(
                    "sync.dropped", peer=peer.name, records=ended.peer_horizons.dropped, why="collected since"
                )
            if ended.records:
                roster.log("sync.done", peer=peer.name, records=ended.records)
            if complete and peer.link is link:
                self._note_synced(peer, ended)

        sync = self.under_way[peer.name] = self.make(peer, self._slots_of(peer), done)
        if self.knows_previous_owners() and roster.coordinator.table.is_changing:
            sync.slots_a_page *= 4  # writes wait for each round trip, and a learner's slots are equal
        if roster.own.state is NodeState.JOINING:
            is_restored = roster.store.is_restored
            roster.coordinator.failover.set_state(
                NodeState.RESUMING if is_restored else NodeState.WRITES_ONLY
            )
        sync.start()

    @property
    def _may_have_lost_writes(self) -> bool:
        return self.roster.own.data.is_recovering or self.sources.data_ring.ring is None

    def _slots_of(self, peer: Peer) -> list[int]:
        """Return the slots to copy from `peer`: after the ring has changed, all of ours that it may have.

        The slots start at a different one for each peer. So each sends a part, and the rest is already there
        when it is compared."""
        roster = self.roster
        if not (roster.own.fitness.lacks_data or roster.coordinator.table.is_changing):
            slots = roster.replica.slots_shared_with(peer)
        elif self.knows_previous_owners():
            missing = [
                part
                for part in self.sources.data_ring.missing(roster.own.ring)
                if peer.name in (part.previous_owners or ())
            ]
            slots = sorted(
                roster.coordinator.table.slots_held_by(peer.name).union(*[part.slots for part in missing])
            )
        else:
            slots = sorted(roster.replica.own_slots())
        if self._may_have_lost_writes:
            slots = sorted(self.previous_slots().union(slots))
        near = [name for name, other in roster.peers.items() if other.node.datacenter == peer.node.datacenter]
        first = len(slots) * near.index(peer.name) // len(near)
        return slots[first:] + slots[:first]

    def _note_synced(self, peer: Peer, ended: Sync) -> None:
        """Note that this node has all data of a peer, and which primaries that accepts."""
        roster = self.roster
        primaries = enumerate(ended.primaries) if ended.ring_digest == roster.own.ring.digest else ()
        agreed = [number for number, primary in primaries if primary == roster.node.name]
        peer.sync.complete(ended.view_number or 0, agreed, is_in_part=bool(ended.withheld))
        ended.note_read()
        if roster.coordinator.table.is_changing_anywhere:  # quorums may have waited for this previous replica
            roster.coordinator.failover.replica_sets_changed(peer)
        roster.coordinator.failover.synced()
