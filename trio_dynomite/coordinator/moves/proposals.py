"""Make the changes that are asked of this node, one after the other (`topology/changes.py`).

A change that loses against another is applied to the new cluster map and proposed again. The first change
that needs the planner also hands the ring to it, after all owners have confirmed that they have it.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field
from msgspec.structs import replace

from trio_dynomite.cluster.map.members import Members
from trio_dynomite.coordinator.moves.voting import Voting, call_member
from trio_dynomite.protocol.calls import AskProgress, Progress
from trio_dynomite.topology.changes import MapError
from trio_dynomite.topology.cluster_map import ClusterMap

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster

PATIENCE_S = 10.0
_PAUSE_S = 0.3
"""The longest pause between two attempts. It differs between nodes, so that they do not keep colliding."""
_NOT_DECIDED = "the voters were too slow, or other changes of the ring came first; try again"
HAS_TOKENS = "the ring has configured tokens: hand it to the planner with `trio-dynomite rebalance --adopt`"


@define(eq=False)
class Proposal:
    """A change that waits."""

    edit: Callable[[ClusterMap], ClusterMap]
    """Raises MapError."""
    done: Callable[[str], object] = lambda refusal: None
    """Called with the reason why it has failed, or with "" when the cluster map has it."""
    adopts: bool = False
    """It may hand over a ring with configured tokens."""
    leavers: Collection[str] = ()
    """Nodes that need not confirm that."""
    needs_planner: bool = True
    """False: it also suits a ring that follows the files, and does not hand that over."""
    until_s: float = 0.0
    attempts: int = 0


@define(eq=False)
class Proposals:
    """The changes of one node."""

    roster: Roster
    members: Members
    voting: Voting
    progress: Callable[[], Progress]
    """Returns that of this node."""
    waiting: deque[Proposal] = field(factory=deque)
    _is_asking: bool = False
    _next_s: float = 0.0

    def base(self) -> ClusterMap:
        """Return the cluster map that the planner begins with. Raises MapError if it cannot be used."""
        if refusal := self.members.epochs.why_no_planner:
            raise MapError(refusal)
        return self.members.cluster_map

    def add(self, proposal: Proposal) -> None:
        """Make a change."""
        proposal.until_s = self.roster.turn.mono_s + PATIENCE_S
        self.waiting.append(proposal)
        self.tick()

    def tick(self) -> None:
        """Begin the next attempt."""
        if (
            not self.waiting
            or self._is_asking
            or self.voting.is_busy
            or self.roster.turn.mono_s < self._next_s
        ):
            return
        if self._is_planned or not self.waiting[0].needs_planner:
            self._attempt(self.waiting[0])
            return
        owners = [node.name for node in self.roster.own.ring.nodes.values() if node.tokens]
        self._is_asking = True
        self.ask(owners, partial(self._confirmed, self.waiting[0], owners))

    @property
    def _is_planned(self) -> bool:
        return not self.members.cluster_map.follows_files

    def ask(self, names: Iterable[str], then: Callable[[dict[str, Progress]], None]) -> None:
        """Call `then` with the progress of those of these nodes that answer."""
        awaited, answers = set(names), dict[str, Progress]()

        def answered(name: str, answer: Any) -> None:
            awaited.remove(name)
            if isinstance(answer, Progress):
                answers[name] = answer
            if not awaited:
                then(answers)

        if not awaited:
            then(answers)
        for name in sorted(awaited):
            if name == self.roster.node.name:
                answered(name, self.progress())
            else:
                call_member(self.roster, name, AskProgress(), partial(answered, name))

    def ask_all(self, then: Callable[[dict[str, Progress]], None]) -> None:
        """Like `ask`, for all members. `then` may change them."""
        roster = self.roster

        def later(answers: dict[str, Progress]) -> None:
            then({name: one for name, one in answers.items() if name in roster.own.ring.nodes})

        # The last answer may be the end of a link, in the middle of a change of the members.
        self.ask([roster.node.name, *roster.peers], lambda answers: roster.turn.soon(partial(later, answers)))

    def _confirmed(self, proposal: Proposal, owners: list[str], answers: dict[str, Progress]) -> None:
        self._is_asking = False
        self.members.table.known_map.note_weights({name: answer.weight for name, answer in answers.items()})
        ring_digest = self.roster.own.ring.digest
        peers = self.roster.peers
        epoch = self.members.cluster_map.epoch
        agreeing = {
            name
            for name, answer in answers.items()
            if (answer.ring_digest, answer.epoch) == (ring_digest, epoch)
        }
        leavers = [
            *proposal.leavers,
            *[one.name for one in self.members.cluster_map.shares if one.is_leaving],
        ]
        excused = {name for name in leavers if name in peers and not peers[name].is_up}
        if self._is_planned:
            self._attempt(proposal)
        elif not proposal.adopts and any([one.has_tokens and one.epoch == epoch for one in answers.values()]):
            self._end(HAS_TOKENS)
        elif missing := sorted(set(owners) - agreeing - excused):
            self._failed(proposal, f"the first plan needs all owners: start or upgrade {', '.join(missing)}")
        else:
            self._attempt(proposal)

    def _attempt(self, proposal: Proposal) -> None:
        try:
            base = self.base() if proposal.needs_planner else self.members.cluster_map
            cluster_map = self.members.epochs.draft()
            cluster_map = proposal.edit(
                replace(cluster_map, follows_files=False) if proposal.needs_planner else cluster_map
            )
        except MapError as refusal:
            self._end(str(refusal))
            return
        if not proposal.needs_planner and replace(cluster_map, forgotten=base.forgotten) == base:
            self._end("")  # another node has made the same change
            return
        self.voting.propose(
            base, cluster_map, lambda has_won: self._end("") if has_won else self._lost(proposal, base)
        )

    def _lost(self, proposal: Proposal, base: ClusterMap) -> None:
        reason = why_no_majority(self.voting, base) or _NOT_DECIDED
        self._failed(proposal, f"{reason} (the change may still take effect)")

    def _failed(self, proposal: Proposal, reason: str) -> None:
        now_s = self.roster.turn.mono_s
        proposal.attempts += 1
        self._next_s = now_s + _PAUSE_S * (self.roster.node.id * proposal.attempts % 101 + 1) / 101
        if now_s >= proposal.until_s:
            self._end(reason)

    def _end(self, reason: str) -> None:
        self.waiting.popleft().done(reason)


def why_no_majority(voting: Voting, cluster_map: ClusterMap) -> str:
    """Return why the last attempt has failed, if too few voters have answered."""
    voters = voting.voters(cluster_map)
    if 2 * len(voting.silent) < len(voters):
        return ""
    needs = f"a change of the ring needs a majority of {', '.join(voters)}"
    running = voting.roster.running()
    if lacking := [name for name in voting.silent if name in running and not running[name].may_serve_quorums]:
        return f"{needs}, and nodes that may lack data do not vote: see `status` about {', '.join(lacking)}"
    way = "use `trio-dynomite remove --force` for" if voting.members.table.has_seeds else "delete"
    return f"{needs}: start {', '.join(voting.silent)}, or {way} a node that is lost"
