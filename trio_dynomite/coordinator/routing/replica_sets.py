"""Replica sets: which node is primary for a key, and which have copies.

A replica set is one placement of the ring, as this node sees it now: primary, replicas, and the levels that
can be reached. It is updated when a peer connects, disconnects or changes its state (`refresh`), and when a
sync or a lease ends (`check_ready`). Requests just read it.

`levels.py` computes what each level needs, and `succession.py` remembers the primaries. The batches belong to
`replication/sending.py`; the replica set only holds them, so that a write finds its batch without a lookup.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.own_state import OwnState
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.replica_state import Fitness
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.coordinator.routing.joint_quorum import JointQuorum, lacking_for_quorum
from trio_dynomite.coordinator.routing.levels import (
    QUORUM_FRAMES_FROM,
    UNREACHABLE,
    acknowledgements,
    comparisons,
    needed,
    shortfalls,
)
from trio_dynomite.coordinator.routing.succession import Succession
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability, Condition
from trio_dynomite.topology.ring import Placement
from trio_dynomite.topology.spans import Spans

if TYPE_CHECKING:
    from trio_dynomite.native.clients import ReplicaSet as Native

_CANNOT_STORE = "; replicas whose storage is full or fails do not count"
_NOT_LEFT = "needs a majority of the replicas that were before the ring changed"
_NOT_STARTED = "this node is still opening its storage"


@define(eq=False, repr=False)
class ReplicaSet:
    """One placement, as this node sees it now."""

    number: int
    """Its index in the table; the same on all nodes with this ring."""
    placement: Placement
    racks: Mapping[str, int]
    """The number of replicas in each datacenter."""
    local: str
    """This node's datacenter; in a table for a home elsewhere, that one."""
    succession: Succession
    me: str
    """This node's name."""
    order: list[Peer | None] = field(factory=list)
    """The replicas of this datacenter, in the order in which they become primary. None is this node."""
    copies: list[Peer] = field(factory=list)
    """The other replicas in this datacenter."""
    remote: dict[str, list[Peer]] = field(factory=dict)
    """The replicas of every other datacenter, in order."""
    batch: Batch = field(factory=Batch)
    """Effects of this turn. They go to the replicas in this datacenter, and to one gateway in each
    other one."""
    direct: Batch = field(factory=Batch)
    """Effects of this turn that go to all replicas directly."""
    is_replica: bool = False
    """Whether this node has a copy."""
    is_alone: bool = False
    """Whether no other node has or learns a copy: effects are not sent."""
    learners: dict[Peer, set[int]] = field(factory=dict)
    """The other nodes that copy slots of this replica set before they own them, with these slots."""
    is_learned: bool = False
    """Whether this node does."""
    is_primary: bool = False
    """Whether this node is the primary."""
    is_ready: bool = False
    """Whether this node may act as primary: it knows what the reachable replicas know."""
    serves: bool = False
    """Whether this node may answer reads from its copy."""
    lacks_keys: bool = False
    """Whether it has new slots that it has read from no complete copy. A write would find its key absent."""
    joint_quorums: tuple[JointQuorum, ...] = ()
    """The replicas before the ring changed, until all have moved."""
    unsynced: frozenset[str] = frozenset()
    """The replicas that are new here and have not finished their initial sync."""
    is_catching_up: bool = False
    """Whether this node has a copy, and will soon count for quorums."""
    is_retired: bool = False
    """Whether the ring has changed: the keys have other replica sets now."""
    sent: Batch = field(factory=Batch)
    """The last batch that was sent."""
    released: Batch = field(factory=Batch)
    """The last one that is not among the uncommitted ones. A majority that has it has all earlier writes."""
    spans: Spans = ()
    """The positions of its keys."""
    local_names: tuple[str, ...] = ()
    """The names of the replicas in `order`."""
    has_stamps: bool = True
    """If not, only the replica that took a write can tell of it, by a hint before its answer to a sync."""
    has_quorum_frames: bool = False
    """Whether it uses quorum frames (`replication/uncommitted.py`). All replicas must support them."""
    others_needed: int = 0
    """How many replicas beside a primary are a majority."""
    is_unresolved: bool = False
    """Whether this node has writes that it may have to roll back."""
    has_unconfirmed: bool = False
    """Whether it has a primary's writes that may not be committed (`replication/unconfirmed.py`)."""
    primary: Peer | None = None
    """The primary, if it is another node; else None."""
    acks: list[int] = field(factory=lambda: [UNREACHABLE] * len(Level))
    """For each level, how many acknowledgements a write needs from peers."""
    writers: Mapping[str, int] = field(factory=dict)
    """For each datacenter, how many replicas can acknowledge writes."""
    write_shortfall: list[str | None] = field(factory=lambda: [_NOT_STARTED] * len(Level))
    """For each level, why a write cannot reach it now, or None."""
    read_shortfall: list[str | None] = field(factory=lambda: [_NOT_STARTED] * len(Level))
    is_away: bool = False
    """Whether another node is primary and accepts groups of requests."""
    is_read_at_primary: bool = False
    """Whether the other replicas may still lack a write that a client of this node knows of."""
    native: Native | None = None
    """The native core's copy of this replica set, if there is one."""
    usually_compared: dict[Level, list[Peer]] = field(factory=dict)
    """What `compared` has returned for a level since the last update, while no replica was late."""

    def everywhere(self) -> Iterable[Peer]:
        """Iterate over all other replicas."""
        yield from self.copies
        for peers in self.remote.values():
            yield from peers

    def use(self) -> None:
        """Keep links to the replicas of this datacenter, for a request."""
        for peer in self.copies:
            peer.use()

    @property
    def holders(self) -> set[str]:
        """The names of the present and the previous replicas."""
        return set(self.placement.all).union(*[joint.placement.all for joint in self.joint_quorums])

    @property
    def is_shared(self) -> bool:
        """Whether this node has or learns a copy, or watches the replicas change."""
        return self.is_replica or self.is_learned or bool(self.joint_quorums or self.unsynced)

    def refresh(self, own: OwnState) -> None:
        """Update the replica set. `own` is this node's state."""
        self.is_catching_up = self.is_replica and own.data.will_count_soon
        fitness = own.fitness
        self._choose_primary(own, may_serve=fitness.may_serve)
        if self.joint_quorums or self.unsynced:
            self._look_back(own)
        self.serves = self.is_replica and fitness.may_serve and not self._is_filling(self.me, fitness)
        self._count_replicas(own)
        self.has_quorum_frames = (
            bool(own.abilities & Ability.QUORUM_FRAMES) and len(self.order) >= QUORUM_FRAMES_FROM
        )
        self.check_ready()

    def check_ready(self) -> None:
        """Check whether this node may act as primary."""
        before, self.is_ready = self.is_ready, self.is_primary and not self.lacks_keys and self._is_accepted()
        if self.is_ready and not (before or self.has_stamps):
            self.is_ready = not any(
                [
                    one.needs_sync or one.is_drained_and_unread or one.presence.expected_until_s
                    for one in self.copies
                ]
            )
        if self.is_ready and not before:
            self.succession.begin_term()
            self.sent = self.released = Batch()  # this node may have writes that no other replica has
        elif not self.is_ready:
            self.batch.is_urgent = True  # it must leave while the replicas still take its view number
            if not self.batch.effects:  # a frame of the next term would not confirm these replies
                self.batch.reply_records.clear()
        self.note()

    def _is_accepted(self) -> bool:
        """Whether a majority of the replicas (or all that are reachable) accept this node, and were read.

        Then no other node can have writes acknowledged, and no acknowledged write is unknown here. After a
        change of the ring, the same must hold for the previous replicas."""
        reachable = [peer for peer in self.copies if peer.counts_for_quorums]
        if len(writers := _writers(reachable)) < self.others_needed:
            # It can only write at DC_ONE, and needs no unresolved keys.
            agreeing = [peer.name for peer in reachable if peer.agrees_at_dc_one(self.number)]
        elif self.is_unresolved or self.has_unconfirmed:
            return False
        else:
            reachable = writers  # quorum writes go only to those that agree
            agreeing = [peer.name for peer in writers if peer.agrees(self.number)]
        lacking = lacking_for_quorum(self.local_names, {self.me, *agreeing}, [one.name for one in reachable])
        return not lacking and all([joint.agrees(self.number) for joint in self.joint_quorums])

    @property
    def lacks_serving(self) -> bool:
        """Whether this node is a primary that is not ready, and too few replicas serve to make it so."""
        if self.is_ready or not self.is_primary:
            return False
        serving = sum([peer.counts_for_quorums and peer.is_serving for peer in self.copies])
        return serving < self.others_needed

    @property
    def has_quorum_of_others(self) -> bool:
        """Whether the other replicas in this datacenter that count are a majority."""
        return sum([peer.counts_for_quorums for peer in self.copies]) > self.others_needed

    def note(self) -> None:
        """Update what is read by code that runs many requests together."""
        primary = self.primary
        self.usually_compared.clear()
        self.is_away = primary is not None and primary.is_open
        if self.native is not None:
            none = [UNREACHABLE] * len(Level)
            acks = self.acks if self.is_ready else none
            takes_all = primary is not None and primary.reported.takes_any_groups
            has_reader = not self.is_replica and any(
                [peer.reported.takes_any_groups for peer in self.readers()]
            )
            asks = comparisons(self.racks, self.local, self.read_shortfall) if self.serves else none
            self.native.set(self.is_alone, self.is_away, takes_all, has_reader, asks, acks)

    @property
    def is_in_step(self) -> bool:
        """Whether a replica that acknowledges this primary's next batch has the same records.

        A replica that does not accept it as primary may have writes of its own, and have given them to the
        others. So may another datacenter."""
        for peer in self.copies:
            if not peer.agrees(self.number) or peer.hints or peer.hints.is_incomplete:
                return False
        return not self.remote

    @property
    def has_only_committed(self) -> bool:
        """Whether each quorum write in this node's copy is on a majority, because the primary has it, too."""
        return self.serves and self.others_needed == 1 and not (self.is_primary or self.is_unresolved)

    @property
    def primary_name(self) -> str:
        """The name of the primary; "" if it is this node, or if there is none."""
        return self.primary.name if self.primary is not None else ""

    def _look_back(self, own: OwnState) -> None:
        """End the change of the ring once all replicas have finished it."""
        for joint in self.joint_quorums:
            joint.look()
        peers = [peer for peer in self.everywhere() if peer.name in self.unsynced]
        is_over = all([one.is_open and one.reported.has_same_ring for one in peers])
        is_over &= not any([one.reported.fitness.lacks_data for one in peers])
        is_over &= not own.data.is_recovering  # it may have to read the previous ones
        if is_over and not self._is_filling(self.me, own.fitness) and self.has_left:
            self.joint_quorums, self.unsynced = (), frozenset()

    @property
    def is_stable(self) -> bool:
        """Whether this node has a copy, and no change of the ring is being prepared or finished."""
        return self.is_replica and not (self.learners or self.joint_quorums or self.unsynced)

    @property
    def has_left(self) -> bool:
        """Whether no write can be acknowledged by a previous ring any more."""
        return all([joint.is_left for joint in self.joint_quorums])

    def may_block(self, level: Level) -> bool:
        """Whether a blocking command may run here. It must not be parked halfway, so it waits before, if its
        level can soon be reached."""
        if not (self.is_ready and self.has_left):
            return False
        return not ((self.write_shortfall[level] or self.read_shortfall[level]) and self.may_recover)

    @property
    def is_changing(self) -> bool:
        """Whether the ring has just changed, or a replica catches up."""
        if self.is_catching_up or any([peer.is_catching_up for peer in self.everywhere()]):
            return True
        if self.unsynced and self._is_taken_over:
            return True
        heard = [peer for peer in self.copies if (peer.is_up if self.is_replica else peer.is_open)]
        heard += [peer for peers in self.remote.values() for peer in peers if peer.is_open]
        return not self.has_left or not all([peer.reported.has_same_ring for peer in heard])

    @property
    def may_recover(self) -> bool:
        """Whether a level that cannot be reached now may be soon, so that requests wait for it."""
        may_change = self.is_changing or any([peer.is_returning for peer in self.copies])
        return may_change and not any([joint.is_out_of_reach for joint in self.joint_quorums])

    @property
    def _is_taken_over(self) -> bool:
        """Whether a new replica is connected, and syncs."""
        syncing = [peer for peer in self.copies if self._is_filling(peer.name, peer.reported.fitness)]
        return any([peer.is_serving for peer in syncing]) or (self.is_replica and not self.serves)

    def _is_filling(self, name: str, fitness: Fitness) -> bool:
        """Whether a node is a new replica, and still copies."""
        return fitness.lacks_data and name in self.unsynced

    def may_list(self, level: Level) -> bool:
        """Whether this node may list its keys at a quorum level. Lists are not compared, and only a primary
        that has read a majority is sure to have all acknowledged writes."""
        if self.read_shortfall[level] or self.is_unresolved or self.has_unconfirmed:
            return False
        agreeing = sum([peer.counts_for_quorums and peer.agrees(self.number) for peer in self.copies])
        return self.is_ready and self.serves and agreeing >= self.others_needed

    def knows(self, peer: Peer) -> bool:
        """Whether `peer` may answer reads on this replica set."""
        fitness = peer.reported.fitness  # without further calls, since each read asks
        serves = fitness.is_source or (fitness.may_serve and peer.name not in self.unsynced)
        return serves and fitness.counts_for_quorums and peer.reported.has_same_ring and peer.is_open

    def may_know(self, peer: Peer) -> bool:
        """Like `knows`; without a copy here, also if `peer` probably will when it is called."""
        return self.knows(peer) or (not self.is_replica and peer.is_presumed and peer.may_be_primary)

    def _count_replicas(self, own: OwnState) -> None:
        """Find out which levels the replicas that are up can reach."""
        others = {
            dc: [p for p in peers if p.counts_for_quorums]
            for dc, peers in {self.local: self.copies, **self.remote}.items()
        }
        # If the primary cannot store either, its error says more.
        is_left_out = (
            own.handicap == Condition.NO_ACKS and self.primary is not None and self.primary.acknowledges
        )
        guest = {dc: int(self.me in self.placement.in_datacenter(dc)) for dc in self.remote}
        here = guest | {self.local: int(self.is_replica and not is_left_out)}
        self.writers = {dc: len(_writers(open_)) + here.get(dc, 0) for dc, open_ in others.items()}
        here = guest | {self.local: int(self.serves)}
        readable = {dc: sum(map(self.may_know, open_)) + here.get(dc, 0) for dc, open_ in others.items()}
        obstacle = (own.data.no_quorum if self.is_replica else None) or (None if self.has_left else _NOT_LEFT)
        self.write_shortfall = shortfalls(self.racks, self.local, self.writers, obstacle)
        if is_left_out or any([len(_writers(open_)) < len(open_) for open_ in others.values()]):
            self.write_shortfall = [why and why + _CANNOT_STORE for why in self.write_shortfall]
        self.read_shortfall = shortfalls(self.racks, self.local, readable, obstacle)
        self.acks = acknowledgements(self.racks, self.local, self.write_shortfall)

    def retire(self) -> None:
        """End this replica set: the ring has changed, and its requests are routed again."""
        self.is_retired = True
        self.is_primary = self.is_ready = self.serves = self.is_replica = False
        self.primary, self.order, self.copies = None, [], []
        self.remote = {datacenter: [] for datacenter in self.remote}
        self.acks = [UNREACHABLE] * len(Level)
        self.read_shortfall = self.write_shortfall = ["the ring has changed"] * len(Level)
        self.note()

    def _choose_primary(self, own: OwnState, *, may_serve: bool) -> None:
        """Choose the first replica that can write and does not lag; or else the least hindered one."""
        able = [one for one in self.order if (may_serve if one is None else one.may_be_primary)]
        self.primary = min(able, key=lambda one: (own if one is None else one.reported).rank, default=None)
        self.is_primary = bool(able) and self.primary is None

    def compared(self, level: Level, *, counts_itself: bool = True) -> list[Peer]:
        """Return the peers that a read at `level` compares with; fewer if not enough are up.

        Those that cannot write come last: they acknowledge no repair."""
        chosen: list[Peer] = []
        for datacenter, count in needed(level, self.racks, self.local).items():
            if datacenter == self.local:
                peers, count = self.copies, count - counts_itself
            else:
                peers = self.remote.get(datacenter, [])
            hindered: list[Peer] = []
            for peer in peers:
                if count > 0 and self.knows(peer):
                    if peer.acknowledges and not (peer.link and peer.link.is_late):
                        chosen.append(peer)
                        count -= 1
                    else:
                        hindered.append(peer)
            if hindered:
                hindered.sort(key=lambda peer: (bool(peer.link and peer.link.is_late), not peer.acknowledges))
                chosen += hindered[:count]
        return chosen

    def compared_again(self, level: Level) -> list[Peer]:
        """Like `compared`, but quicker. It must not be called between a peer's change and `refresh`."""
        if (peers := self.usually_compared.get(level)) is not None:
            for peer in peers:
                if peer.link is None or peer.link.is_late:
                    break
            else:
                return peers
        peers = self.compared(level)
        if not any([peer.link and peer.link.is_late for peer in self.everywhere()]):
            self.usually_compared[level] = peers
        return peers

    def readers(self) -> list[Peer]:
        """Return the peers in this datacenter that may answer reads."""
        return [peer for peer in self.copies if self.knows(peer)]

    def nearest_reader(self, rack: str, tried: Sequence[Peer] = ()) -> Peer | None:
        """Return the peer for a read: the nearest copy, or the primary while only that may have a write."""
        if self.is_read_at_primary and self.primary is not None:
            # A new owner runs writes before this node has heard that it has all data. If not, it refuses.
            if self.primary.is_serving and self.primary not in tried:
                return self.primary
            if self.primary.is_presumed:
                return None  # until it is connected
        return self.nearest_copy(rack, tried)

    def nearest_copy(self, rack: str, tried: Sequence[Peer] = ()) -> Peer | None:
        """Return a peer that may answer reads: first one in `rack`, then in the replica set's order.

        A proxy without a rack reads at the primary."""
        nearest, least = None, 0
        for peer in self.copies:
            distance = peer.node.rack != rack if rack else peer.reported.rank
            if (nearest is None or distance < least) and peer not in tried and self.knows(peer):
                if not distance:
                    return peer
                nearest, least = peer, distance
        return nearest


def _writers(replicas: list[Peer]) -> list[Peer]:
    """Return the replicas that may acknowledge quorum writes.

    One that is still starting usually counts, so that writes wait until it accepts the primary. It does not
    if another cannot store: the writes would time out, and their tails would hold up its start."""
    storing = [peer for peer in replicas if peer.acknowledges]
    return (
        storing if storing == replicas else [peer for peer in storing if not peer.reported.state.is_warming]
    )
