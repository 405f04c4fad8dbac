"""Copy first, own later, on a ring without a plan.

A new node with configured tokens announces them as pending (`peers/members.py`), and is a learner of their
slots. When the learners of a rack have copied, one takes the tokens for all: alone, it would get their slots.
It also waits for new owners in other racks, so that a key has one new replica at a time.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.peers.peer import Liveness
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.ring import as_owner, nodes_of
from trio_dynomite.model import NodeState
from trio_dynomite.topology.plan import Move
from trio_dynomite.topology.view import View

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.moves.learning import Learning
    from trio_dynomite.coordinator.moves.proposals import Proposals
    from trio_dynomite.protocol.calls import Progress

IS_DRAINED = "is drained: let it serve again"
_ASK_S = 0.1


@define(eq=False)
class Pending:
    """The pending tokens that one node knows of."""

    roster: Roster
    learning: Learning
    proposals: Proposals
    follow: Callable[[], None]
    """Called when the moves have changed, although the members have not."""
    obstacle: str = ""
    """Why this node has not got its tokens, once that has lasted."""
    _followed: list[Member] = field(factory=list)
    """The learners of the last moves."""
    _is_asking: bool = False
    _next_s: float = 0.0
    _stuck_s: float | None = None
    """Since when this node is held up."""

    @property
    def is_waiting(self) -> bool:
        """Whether this node's tokens are pending, because it is new."""
        own = self.roster.members.own
        return bool(own.pending and own.incarnation)

    @property
    def is_held_up(self) -> bool:
        """Whether this node must not get its tokens yet, even if it has copied."""
        return self.is_waiting and bool(self._why_wait())

    def _learners(self) -> list[Member]:
        """Return the members that copy.

        This node goes on without those that are down, unless its rack is new: it could get all keys."""
        known = [one for one in self.roster.members.known.values() if one.status is not Status.FORGOTTEN]
        new = [one for one in known if one.pending and one.incarnation]
        if self.is_waiting and any([one.tokens for one in self._in_rack(known)]):
            return [one for one in new if not self._is_down(one.name)]
        return new

    def _in_rack(self, members: list[Member]) -> list[Member]:
        node = self.roster.node
        return [one for one in members if (one.datacenter, one.rack) == (node.datacenter, node.rack)]

    def _is_down(self, name: str) -> bool:
        peer = self.roster.peers.get(name)
        return peer is not None and peer.liveness is Liveness.DOWN

    def moves(self) -> list[Move] | None:
        """Return the slots that are being copied; None if there are none, and were none at the last call."""
        before, self._followed = self._followed, self._learners()
        if not self._followed:
            return [] if before else None
        owners = self.roster.members.known | {one.name: as_owner(one) for one in self._followed}
        partitioner, names = self.roster.own.view.partitioner, {one.name for one in self._followed}
        slot_of = partitioner.slot_of_position
        return [
            Move(range(slot_of(part.first), slot_of(part.last) + 1), None, name)
            for part in View.of(nodes_of(owners.values()), partitioner, spread=False).ranges
            for name in part.placement.all
            if name in names
        ]

    def tick(self) -> None:
        """Take this node's tokens when it is time."""
        roster = self.roster
        if not self.is_waiting or self._is_asking or roster.turn.mono_s < self._next_s:
            return
        self._next_s = roster.turn.mono_s + _ASK_S
        if self._cannot_learn():
            roster.members.own_tokens()
            return
        if self._learners() != self._followed:
            self.follow()
        obstacle = self._own_obstacle()
        if roster.has_served and self.learning.has_copied and not obstacle:
            self._is_asking = True
            self.proposals.ask([one.name for one in self._in_rack(self._followed)], self._answered)
        else:
            self._report(obstacle)

    def _own_obstacle(self) -> str:
        if self.roster.own.state is NodeState.STANDBY:  # it may be about to stop
            return IS_DRAINED
        return self.learning.obstacle or self._why_wait()

    def _why_wait(self) -> str:
        """Name the learners of its rack that are down, or the replicas that are taking slots over."""
        if down := sorted([one.name for one in self._in_rack(self._followed) if self._is_down(one.name)]):
            return f"waits for the rest of its rack: start {', '.join(down)}, or use CLUSTER FORGET"
        rack = self.roster.node.rack
        peers = [peer for route in self.learning.table.routes if route.is_learned for peer in route.copies]
        serving = [peer for peer in peers if peer.is_serving and peer.node.rack != rack]
        names = sorted({peer.name for peer in serving if not (peer.has_all_data and peer.has_same_ring)})
        return f"waits for replicas that lack data ({', '.join(names)})" if names else ""

    def _report(self, obstacle: str) -> None:
        """Say why this node does not go on, after the time that an initial sync may wait."""
        roster, now_s = self.roster, self.roster.turn.mono_s
        is_held_up = obstacle and roster.own.has_all_data  # until then, the initial sync reports
        self._stuck_s = (self._stuck_s or now_s) if is_held_up else None
        is_stuck = self._stuck_s is not None and now_s - self._stuck_s > roster.settings.warm_up_s
        reason = f"it {obstacle}" if is_stuck else ""
        if reason and reason != self.obstacle:
            roster.log("tokens.pending", reason=reason)
        self.obstacle = reason

    def _cannot_learn(self) -> bool:
        """Whether a plan decides now, or no owner is left."""
        members = self.roster.members
        has_owner = any([one.tokens for one in nodes_of(members.known.values())])
        return members.plans.plan is not None or not has_owner

    def _answered(self, answers: dict[str, Progress]) -> None:
        self._is_asking = False
        others = [one for one in self._in_rack(self._learners()) if one.name != self.roster.node.name]
        held = [f"{name}, which {one.obstacle}" for name, one in sorted(answers.items()) if one.obstacle]
        self._report(f"waits for {held[0]}" if held else "")
        have_copied = all([one.name in answers and answers[one.name].has_copied for one in others])
        if have_copied and self.is_waiting and self.learning.has_copied and not self._own_obstacle():
            self.roster.members.own_tokens(others)
