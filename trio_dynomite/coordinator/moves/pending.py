"""Copy first, own later, on a ring without a plan.

A new node with configured tokens announces them as pending (`peers/members.py`), and is a learner of their
slots. It takes the tokens when the learners of its rack have copied: alone, it would get some of their slots.
It also waits for new owners in other racks, so that a key has one new replica at a time.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.peers.peer import Liveness
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.ring import as_owner, nodes_of
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.topology.plan import Move
from trio_dynomite.topology.view import View

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.moves.learning import Learning
    from trio_dynomite.coordinator.moves.proposals import Proposals
    from trio_dynomite.protocol.calls import Progress

_ASK_S = 0.1


@define(eq=False)
class Pending:
    """The pending tokens that one node knows of."""

    roster: Roster
    learning: Learning
    proposals: Proposals
    follow: Callable[[], None]
    """Called when the moves have changed, although the members have not."""
    _followed: list[Member] = field(factory=list)
    """The learners of the last moves."""
    _is_asking: bool = False
    _next_s: float = 0.0
    _stuck_s: float | None = None
    """Since when this node has an obstacle."""

    @property
    def is_waiting(self) -> bool:
        """Whether this node's tokens are pending, because it is new."""
        own = self.roster.members.own
        return bool(own.pending and own.incarnation)

    def _learners(self) -> list[Member]:
        """Return the members that copy. This node's share must not depend on another that is down."""
        peers, known = self.roster.peers, self.roster.members.known.values()
        new = [one for one in known if one.pending and one.incarnation and one.status is not Status.FORGOTTEN]
        down = {name for name, peer in peers.items() if peer.liveness is Liveness.DOWN}
        return [one for one in new if not (self.is_waiting and one.name in down)]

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
        roster, own = self.roster, self.roster.members.own
        if not self.is_waiting or self._is_asking or roster.turn.mono_s < self._next_s:
            return
        self._next_s = roster.turn.mono_s + _ASK_S
        if self._cannot_learn():
            roster.members.own_tokens()
            return
        if self._learners() != self._followed:
            self.follow()
        obstacle = self.learning.obstacle or self._why_wait()
        self._report(obstacle)
        if roster.has_served and self.learning.has_copied and not obstacle:
            rack = [
                one.name for one in self._followed if (one.datacenter, one.rack) == (own.datacenter, own.rack)
            ]
            self._is_asking = True
            self.proposals.ask(rack, partial(self._answered, rack))

    def _why_wait(self) -> str:
        """Name the replicas of its slots in other racks that are taking slots over."""
        rack = self.roster.node.rack
        peers = [peer for route in self.learning.table.routes if route.is_learned for peer in route.copies]
        serving = [peer for peer in peers if peer.is_serving and peer.node.rack != rack]
        names = sorted({peer.name for peer in serving if not (peer.has_all_data and peer.has_same_ring)})
        return f"waits for replicas that lack data ({', '.join(names)})" if names else ""

    def _report(self, obstacle: str) -> None:
        """Say why this node does not go on, after the time that an initial sync may wait."""
        roster, now_s = self.roster, self.roster.turn.mono_s
        if not roster.own.has_all_data:
            return  # the initial sync reports
        self._stuck_s = (self._stuck_s or now_s) if obstacle else None
        is_stuck = self._stuck_s is not None and now_s - self._stuck_s > roster.settings.warm_up_s
        reason = f"it {obstacle}" if is_stuck else ""
        if reason and reason != roster.holdings.waits_for:
            roster.log("data.missing", reason=reason)
        roster.holdings.waits_for = reason

    def _cannot_learn(self) -> bool:
        """Whether a plan decides now, no owner is left, or an older node would not send its slots."""
        members = self.roster.members
        if members.plans.plan is not None or not any(
            [one.tokens for one in nodes_of(members.known.values())]
        ):
            return True
        return any([peer.is_serving and not peer.abilities & Ability.PLANS for peer in self.roster.awake])

    def _answered(self, rack: list[str], answers: dict[str, Progress]) -> None:
        self._is_asking = False
        # A node that has taken its tokens meanwhile is not waited for.
        copying = [one.name for one in self._learners() if one.name in rack]
        have_copied = all([name in answers and answers[name].has_copied for name in copying])
        if have_copied and self.is_waiting and self.learning.has_copied and not self._why_wait():
            self.roster.members.own_tokens()
