"""A node's part in the moves of a planned ring.

No command and no single node carries a move out; all of its state is in the cluster map. A node without a
share asks for one, and learners copy. The voters ask the nodes for their progress, and propose the next step
(`topology/steps.py`). The first voter that is up does so often, and the others now and then.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field
from msgspec.structs import replace

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.coordinator.moves.from_file import FromFile
from trio_dynomite.coordinator.moves.last_copy import LastCopy
from trio_dynomite.coordinator.moves.learning import Learning
from trio_dynomite.coordinator.moves.lost import LostNodes
from trio_dynomite.coordinator.moves.proposals import Proposal, Proposals, why_no_majority
from trio_dynomite.coordinator.moves.voting import Voting
from trio_dynomite.coordinator.replication.gate import WriteGate
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.calls import AskProgress, Progress
from trio_dynomite.topology import changes, steps
from trio_dynomite.topology.cluster_map import ClusterMap, Move

if TYPE_CHECKING:
    from trio_dynomite.cluster.repair.handoff import Handoff
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.table import RoutingTable

_OFTEN_S, _SELDOM_S = 0.2, 2.0
_IDLE_DOWNS = 3
"""A member without a share is forgotten after it was down for this many `down_after`."""


@define(eq=False)
class Moves:
    """The moves of one node."""

    roster: Roster
    cluster: Cluster
    table: RoutingTable
    handoff: Handoff
    uncommitted: WriteGate
    on_map: Callable[[], None] = lambda: None
    """Called after a change of the cluster map or the members."""
    members: Members = field(init=False)
    last_copy: LastCopy = field(init=False)
    learning: Learning = field(init=False)
    voting: Voting = field(init=False)
    proposals: Proposals = field(init=False)
    from_file: FromFile = field(init=False)
    lost: LostNodes = field(init=False)
    obstacle: str = ""
    """On a voter: why a move does not go on."""
    awaited: str = ""
    """On a voter: as in `Step`."""
    refusal: str = ""
    """Why this node has not got a share."""
    is_steering: bool = False
    """This node is a voter, and the cluster map has steps left."""
    must_ask: bool = False
    """`join` or `replace` has started this node, so it asks for a share even if it has left before."""
    _is_voter: bool = False
    _wants_share: bool = False
    _is_asking: bool = False
    _next_s: float = 0.0
    _join_s: float = 0.0
    _accepted: bytes = b""
    """The proposal that this node had accepted at the last look."""

    def __attrs_post_init__(self) -> None:
        roster, cluster = self.roster, self.cluster
        members = self.members = cluster.members
        self.last_copy = LastCopy(roster, members, self.table)
        self.learning = Learning(roster, self.last_copy, cluster.syncs, cluster.unsaved, self.table)
        self.voting = Voting(roster, cluster.members)
        self.proposals = Proposals(roster, members, self.voting, self.progress)
        self.from_file = FromFile(roster, members, cluster.losses, self.last_copy, self.proposals)
        self.lost = LostNodes(roster, members, cluster.losses, self.last_copy, self.proposals)
        roster.broadcasts.listen(AskProgress, lambda call: self.progress())

    @property
    def is_busy(self) -> bool:
        """Whether ticks have work to do."""
        is_waiting = (self._lacks_share and not self.refusal) or self.from_file.is_busy or self.lost.waiting
        return bool(self.is_steering or self.learning.slots or self.proposals.waiting or is_waiting)

    @property
    def _lacks_share(self) -> bool:
        return self._wants_share or self.must_ask

    @property
    def awaits_rack(self) -> bool:
        """Whether this node must not accept clients yet, because its rack is no replica, or its tokens
        are pending.

        Who starts the nodes of a new cluster relies on all replicas once all nodes are ready. A node that
        `joins` promises none, and one whose rack waits for more nodes must not keep them from starting."""
        roster, known_map = self.roster, self.members.table.known_map
        cluster_map, node = known_map.cluster_map, roster.node
        if self.from_file.decides:
            return self.from_file.is_waiting and not self.from_file.is_deleted
        if known_map.has_left or roster.settings.rack_size is None:
            return False
        place, share = node.place, cluster_map.share(node.name)
        if share is not None and (share.is_leaving or place in cluster_map.incomplete):
            return False
        return not any([one.tokens for one in cluster_map.shares if one.place == place])

    def follow(self) -> None:
        """Take up a new cluster map, or new members."""
        roster, known_map = self.roster, self.members.table.known_map
        cluster_map, me = known_map.cluster_map, roster.node.name
        self.from_file.follow()
        absent = known_map.absent(self.members.table.known)
        self._wants_share = cluster_map.share(me) is None and not (
            known_map.has_left or self.from_file.decides
        )
        self._is_voter = self.members.epochs.may_steer and me in self.voting.voters(cluster_map)
        self.is_steering = self._is_voter and (cluster_map.is_moving or bool(absent))
        self.refusal = self.refusal if self._lacks_share else ""
        self.obstacle = self.obstacle if self.is_steering else ""
        self._learn(cluster_map.without(absent).moves())

    def _learn(self, moves: list[Move]) -> None:
        learned = self.learning.slots
        self.learning.follow(moves)
        if self.learning.slots != learned:
            self.handoff.ring_changed()
        self.on_map()

    def progress(self) -> Progress:
        """Return how far this node is."""
        roster, own, cluster_map = self.roster, self.roster.own, self.members.cluster_map
        share = cluster_map.share(roster.node.name)
        is_leaving = share is not None and share.is_leaving and not share.tokens
        serves_quorums = own.fitness.may_serve_quorums and not self.table.awaited_previous_owners
        obstacle = self.learning.obstacle or (self.handoff.obstacle if is_leaving else "")
        if reason := self.cluster.initial_sync.waits_for or (
            own.data.no_quorum and f"a quorum {own.data.no_quorum}"
        ):
            obstacle = f"lacks data: {reason}"
        elif unread := self.table.lacking_previous_owners:
            obstacle = f"must read {' or '.join(unread)}: start it, {self.last_copy.or_give_up()}"
        elif own.state is NodeState.STANDBY:
            obstacle = "is drained: let it serve again"
        has_hints = any(
            [peer.is_open and (peer.hints or peer.hints.is_delivering) for peer in roster.peers.values()]
        )
        return Progress(
            epoch=cluster_map.epoch,
            ring_digest=own.ring.digest,
            has_tokens=roster.settings.has_tokens,
            serves_quorums=serves_quorums,
            has_copied=serves_quorums and self.learning.has_copied,
            is_empty=is_leaving and not (has_hints or self.uncommitted.unresolved) and self.handoff.is_done,
            obstacle=obstacle,
            weight=roster.settings.weight,
            awaits_seeds=self.cluster.quorum_check.awaits_seeds,
            node_list=self.members.table.deleting_list or self.from_file.node_list,
        )

    def tick(self) -> None:
        """Do what is due."""
        self.learning.tick()
        self.voting.tick()
        self.proposals.tick()
        self.from_file.tick()
        self.lost.tick()
        now_s = self.roster.turn.mono_s
        if self.proposals.waiting or self.voting.is_busy or self._is_asking:
            return
        if self._lacks_share and self.roster.has_served and now_s >= self._join_s:
            self.proposals.add(Proposal(self._join, self._joined, leavers=[self.roster.settings.replaces]))
        elif self._is_voter and now_s >= self._next_s:
            self._steer()

    def _join(self, cluster_map: ClusterMap) -> ClusterMap:
        node, settings = self.roster.node, self.roster.settings
        if not self._lacks_share:  # it has joined, and may have been removed again
            return cluster_map
        if (share := cluster_map.share(node.name)) is not None and share.tokens:  # a removal goes on
            return cluster_map
        place = node.place
        if settings.replaces:
            return changes.take_place(cluster_map, node.name, place, settings.replaces)
        # A file with tokens need not list the rest of its rack, and those of the Helm chart do not.
        rack_size = None if settings.has_tokens else settings.rack_size
        return changes.join(cluster_map, node.name, place, settings.weight, rack_size)

    def _joined(self, refusal: str) -> None:
        self._join_s = self.roster.turn.mono_s + _SELDOM_S
        self.must_ask = self.must_ask and bool(refusal)
        if refusal and refusal != self.refusal:
            self.roster.log("plan.refused", reason=refusal)
        self.refusal = refusal if self._lacks_share else ""

    # A voter's part

    def _steer(self) -> None:
        roster, known_map = self.roster, self.members.table.known_map
        cluster_map = known_map.cluster_map
        first = next(name for name in self.voting.voters(cluster_map) if not self._is_down(name))
        self._next_s = roster.turn.mono_s + (_OFTEN_S if first == roster.node.name else _SELDOM_S)
        # A proposal that stays has lost its proposer. Any attempt completes it.
        is_orphan = bool(self._accepted) and self._accepted == known_map.vote.proposal
        self._accepted = known_map.vote.proposal
        if is_orphan or (self.is_steering and known_map.absent(self.members.table.known)):
            self._propose(cluster_map, self.members.epochs.draft())
        elif idle := self._idle():
            self._propose(cluster_map, self._forgetting(idle, self.members.epochs.draft()))
        elif self.is_steering:
            self._is_asking = True
            self.proposals.ask(steps.to_ask(cluster_map), partial(self._step, cluster_map))

    def _step(self, cluster_map: ClusterMap, answers: dict[str, Progress]) -> None:
        self._is_asking = False
        roster, members = self.roster, self.members
        if (
            members.cluster_map is not cluster_map
            or members.table.known_map.absent(members.table.known)
            or self.voting.is_busy
        ):
            return
        ring_digest = roster.own.ring.digest
        current = {
            name: one
            for name, one in answers.items()
            if (one.epoch, one.ring_digest) == (cluster_map.epoch, ring_digest)
        }
        for name in sorted(answers.keys() - current.keys()):
            members.exchanges.exchange(roster.peers[name])
        down = {share.name for share in cluster_map.shares if self._is_down(share.name)}
        step = steps.next_step(cluster_map, current, down)
        self.awaited = step.awaited
        if (following := step.cluster_map) is None:
            self.obstacle = step.obstacle
        elif reason := self._why_not_without(down, following):
            self.obstacle = f"{reason}, {self.last_copy.or_give_up()}"
        else:
            gone = sorted(down - {share.name for share in following.shares})
            self._propose(cluster_map, self._forgetting(gone, following))

    def _why_not_without(self, down: set[str], following: ClusterMap) -> str:
        """Why a step must not take slots from nodes that are down: their successors may lack writes."""
        losers = [one.name for one in following.shares if one.name in down and one.previous != one.tokens]
        if not self.roster.settings.copies:
            return ""
        return next(filter(None, [self.last_copy.why_needed(name) for name in losers]), "")

    def _propose(self, cluster_map: ClusterMap, following: ClusterMap) -> None:
        def done(has_won: bool) -> None:
            self.obstacle = (
                "" if has_won or not self.is_steering else why_no_majority(self.voting, cluster_map)
            )

        self.voting.propose(cluster_map, following, done)

    def _is_down(self, name: str) -> bool:
        peer = self.roster.peers.get(name)
        return peer is not None and self.members.admission.is_down(peer)

    def _idle(self) -> list[str]:
        """Return the unneeded members that have been down for a while."""
        since_s = self.roster.turn.mono_s - _IDLE_DOWNS * self.roster.settings.down_after_s
        down = [peer for peer in self.roster.peers.values() if peer.is_down]
        long_down = [peer.name for peer in down if peer.presence.since_s < since_s]
        return list(filter(self.members.epochs.is_unneeded, long_down))

    def _forgetting(self, names: list[str], cluster_map: ClusterMap) -> ClusterMap:
        """Forget members by the cluster map: an outdated node would forget one that has got slots since."""
        known, names = self.members.table.known, names if self.members.table.has_seeds else []
        return replace(cluster_map, forgotten=tuple([(name, known[name].incarnation) for name in names]))
