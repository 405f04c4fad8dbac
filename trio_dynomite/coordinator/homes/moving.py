"""Change the homes: begin a move or a takeover for an operator, and lead it to its end.

All of its state is in the cluster map. The first voter that is up asks all nodes for one step after the other
(`steps.py`), and then proposes the epoch that ends the change.
"""

from collections.abc import Callable, Collection
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field
from msgspec.structs import replace

from trio_dynomite.cluster.links.broadcast import gather
from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.coordinator.moves.lost import force
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.coordinator.moves.voting import is_majority
from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.protocol.calls import HomeStep, TakeHomeStep
from trio_dynomite.topology.changes import MapError
from trio_dynomite.topology.homes import Homes, Homing

if TYPE_CHECKING:
    from trio_dynomite.cluster.bootstrap.choices import Choices
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.map.members import Members
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.homes.demotion import Demotion
    from trio_dynomite.coordinator.homes.routing import HomeRouting
    from trio_dynomite.coordinator.homes.steps import HomeSteps
    from trio_dynomite.coordinator.moves.proposals import Proposals
    from trio_dynomite.topology.cluster_map import ClusterMap

_MOVE = (HomeStep.DRAIN, HomeStep.CLOSE, HomeStep.READ)
_AGAIN_S, _SELDOM_S = 0.05, 1.0
_LEAD = 1000
"""A takeover without a vote skips so many epochs. The side that is cut off may have the voters' majority."""
Answers = dict[str, Any]
"""By node: "" if it has taken the step, else its obstacle. Silent nodes are missing."""


@define(eq=False, repr=False)
class HomeMoves:
    """The changes of homes that one node begins or leads."""

    roster: Roster
    members: Members
    proposals: Proposals
    routing: HomeRouting
    steps: HomeSteps
    demotion: Demotion
    choices: Choices
    stated: Homes = field(factory=Homes)
    """The rules in this node's file."""
    obstacle: str = ""
    """On the voter that leads: why the change does not go on."""
    _is_asking: bool = False
    _next_s: float = 0.0

    def follow(self) -> None:
        """Take up a new cluster map, or new members."""
        cluster_map = self.members.cluster_map
        leaving = [share.name for share in cluster_map.shares if share.is_leaving]
        self.routing.follow(self._homing_of(cluster_map), leaving)
        if not self.roster.settings.is_proxy:
            self.demotion.follow()

    @property
    def of_file(self) -> Homes:
        """The rules that count while the cluster map has none."""
        return self._with_default(self.stated)

    def _with_default(self, homes: Homes) -> Homes:
        return replace(homes, default=homes.default or self.choices.default_home)

    def _homing_of(self, cluster_map: ClusterMap) -> Homing:
        homing = cluster_map.homing or Homing(self.stated)
        following = homing.following and self._with_default(homing.following)
        return replace(homing, now=self._with_default(homing.now), following=following)

    @property
    def is_busy(self) -> bool:
        """Whether ticks have work to do. A former home may never return, so waiting for it is none."""
        return self.routing.is_moving or self.demotion.is_busy or bool(self.steps.asked)

    # An operator's request

    def change(self, edit: Callable[[Homes], Homes], done: Callable[[str], None], *, may_force: bool) -> None:
        """Begin a move, or with `may_force` take over if none is possible. `done` gets a refusal, or ""."""
        self._ask(HomeStep.KNOW, partial(self._decide, edit, done, may_force))

    def _decide(
        self, edit: Callable[[Homes], Homes], done: Callable[[str], None], may_force: bool, answers: Answers
    ) -> None:
        base, homing = self.members.cluster_map, self.routing.homing
        homes = edit(homing.following or homing.now)
        changes = homing.now.changes(homes)
        lost = self._without_majority(self._sources(changes), answers)
        has_voters = is_majority(answers, self.proposals.voting.voters(base))
        if unable := self._without_majority({target for _, target in changes if target}, answers):
            done(f"{unable[0]} cannot become a home, since no majority of its replicas answers")
        elif not may_force and lost:
            done(
                f"a move needs a majority of the replicas in {lost[0]}, which does not answer. If that"
                " datacenter is lost, add --force, which gives up the writes that it has not sent"
            )
        elif may_force and (lost or not has_voters):
            self._take_over(homing.taken_over(homes, self.roster.own.ring.nodes), done, has_voters=has_voters)
        elif homes == (homing.following or homing.now) and homing.number:
            done("")
        elif not may_force and self._are_awaited({target for _, target in changes}):
            done(
                "the new home has yet to give way after a takeover, so its lost writes could return. Start or"
                " remove the nodes that are down, and try again"
            )
        elif not has_voters:
            done(
                "a change of homes needs a majority of the voters, which does not answer. If their datacenter"
                " is cut off or lost, add --force"
            )
        elif changes and base.is_moving:
            done("slots are moving: wait for `trio-dynomite rebalance --wait`, and try again")
        else:
            self._propose(homing, homing.moving_to(homes), done)

    def _take_over(self, homing: Homing, done: Callable[[str], None], *, has_voters: bool) -> None:
        def spread(refusal: str) -> None:
            self._ask(HomeStep.KNOW, lambda answers: done(refusal))

        self.roster.log("home.taken_over", is_voted=has_voters)
        if has_voters:
            self._propose(self.routing.homing, homing, spread)
        else:
            base = self.members.epochs.draft()
            force(self.roster, self.members, [], replace(base, homing=homing, epoch=base.epoch + _LEAD))
            spread("")

    def _are_awaited(self, datacenters: set[str]) -> bool:
        return bool(self.routing.awaited) and not datacenters.isdisjoint(self.routing.homing.former_homes)

    def _sources(self, changes: Collection[tuple[str, str]]) -> set[str]:
        """Return the datacenters whose writes the new homes need."""
        sources = {source for source, target in changes if target}
        owning = set(self.roster.own.ring.owning_datacenters)
        return owning if "" in sources else sources & owning

    def _without_majority(self, datacenters: set[str], names: Collection[str]) -> list[str]:
        """Return the datacenters in which these nodes are no majority of the replicas of some keys."""
        placements = {part.placement for part in self.roster.own.ring.ranges}
        each = [(one, placement.in_datacenter(one)) for one in datacenters for placement in placements]
        return sorted(
            {one for one, all_ in each if sum([name in names for name in all_]) < quorum(len(all_))}
        )

    def _propose(self, before: Homing, following: Homing, done: Callable[[str], None]) -> None:
        def edit(cluster_map: ClusterMap) -> ClusterMap:
            if self._homing_of(cluster_map) not in (before, following):
                raise MapError("the homes have just changed; try again")
            return replace(cluster_map, homing=following)

        self.proposals.add(Proposal(edit, done, needs_planner=False))

    # The voter that leads

    def tick(self) -> None:
        """Do what is due."""
        self.demotion.tick()
        self.steps.tick()
        homing = self.routing.homing
        if (homing.following is None and not self.routing.awaited) or not self._leads:
            self.obstacle = ""
        elif not self._is_asking and self.roster.turn.mono_s >= self._next_s:
            self._is_asking = True
            self._lead(homing, (HomeStep.DEMOTE,) if homing.following is None else _MOVE)

    @property
    def _leads(self) -> bool:
        voters = self.proposals.voting.voters(self.members.cluster_map)
        return next((name for name in voters if not self._is_down(name)), "") == self.roster.node.name

    def _is_down(self, name: str) -> bool:
        peer = self.roster.peers.get(name)
        return peer is not None and self.members.admission.is_down(peer)

    def _lead(self, homing: Homing, steps: tuple[HomeStep, ...]) -> None:
        def answered(answers: Answers) -> None:
            if homing != self.routing.homing:
                self._pause("")
            elif obstacle := self._obstacle(homing, answers):
                self._pause(obstacle)
            elif steps[1:]:
                self._lead(homing, steps[1:])
            else:
                after = homing.demoted(answers) if homing.following is None else homing.moved()
                self._propose(homing, after, self._pause)

        self._ask(steps[0], answered)

    def _obstacle(self, homing: Homing, answers: Answers) -> str:
        """A move goes on without nodes that are down. A takeover waits for the demotion on all nodes."""
        for name in sorted(self.roster.own.ring.nodes):
            is_needed = homing.following is None or not self._is_down(name)
            if obstacle := answers.get(name, "does not answer" if is_needed else ""):
                return f"{name} {obstacle}"
        changes = homing.now.changes(homing.following or homing.now)
        lost = self._without_majority(self._sources(changes) | {one for _, one in changes if one}, answers)
        return f"no majority of the replicas in {lost[0]} answers" if lost else ""

    def _pause(self, obstacle: str) -> None:
        self._is_asking, self.obstacle = False, obstacle
        self._next_s = self.roster.turn.mono_s + (_AGAIN_S if self.routing.is_moving else _SELDOM_S)

    def _ask(self, step: HomeStep, then: Callable[[Answers], None]) -> None:
        """Have all nodes that are up take a step. `then` may change the members."""
        roster = self.roster
        call = TakeHomeStep(step, self.routing.homing.number, self.members.table.known_map.packed)

        def ask(name: str, answer: Reply) -> None:
            def named(value: object) -> None:
                answer(LOST if value is LOST else (name, value))

            if name == roster.node.name:
                self.steps.take(call, named)
            else:
                roster.broadcasts.send(roster.peers[name], call, named)

        names = [name for name, peer in roster.peers.items() if peer.is_up]
        asks = [partial(ask, name) for name in (*names, roster.node.name)]
        gather(asks, lambda answers: roster.turn.soon(lambda: then(dict(answers))))
