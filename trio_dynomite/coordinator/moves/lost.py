"""Take a lost node out of the ring: CLUSTER FORGET, `remove --force`, and a dead node that the files delete.

1. A lost owner leaves like any other: the voters set new targets, the rest of its rack copies from the
   surviving replicas, and then the rack switches. The last step forgets the member.
2. An epoch **drops** it without a copy only if nobody gets its slots, or if no copy could end: it may have
   writes that no other node has, or a node waits for it.
3. An epoch is **forced** only if the voters have no majority. Only `force` makes one.
4. A node makes no epoch that could replace a better one: if it may not know the ring, or reaches only a
   minority of the other voters. It then only marks the member as forgotten, which owns nothing
   (`cluster/map/known_map.py`), and the voters follow when they can. So it does if they cannot vote because
   they wait for that member's data.
"""

from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field
from msgspec.structs import replace

from trio_dynomite.cluster.bootstrap.losses import Losses
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.coordinator.moves.last_copy import LastCopy
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.coordinator.moves.voting import is_majority
from trio_dynomite.model import NodeState
from trio_dynomite.topology import changes

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.moves.proposals import Proposals
    from trio_dynomite.protocol.calls import Progress
    from trio_dynomite.topology.cluster_map import ClusterMap

_REPLY_S = 2.5
"""How long CLUSTER FORGET waits for the member to be gone. Clients would time out during a long copy."""
Done = Callable[[str | None], None]
"""Gets the reason for a refusal, or None."""


def force(roster: Roster, members: Members, lost: Collection[str], cluster_map: ClusterMap) -> None:
    """Make a changed cluster map, which lacks the nodes `lost`, the next epoch without a vote."""
    for name in lost:
        members.admission.give_up(name)
    members.exchanges.hear(
        [], replace(changes.with_owners(cluster_map), epoch=cluster_map.epoch + 1).encoded()
    )
    roster.neighbours.call_all()


@define(eq=False)
class LostNodes:
    """The removals that operators ask of one node."""

    roster: Roster
    members: Members
    losses: Losses
    last_copy: LastCopy
    proposals: Proposals
    waiting: list[tuple[str, float, Done]] = field(factory=list)
    """Members that leave, each with the time at which its reply is due."""

    def forget(self, name: str, done: Done, *, accepts_loss: bool) -> None:
        """Remove a member that is down. After `done`, that no longer depends on this node."""
        # All are asked, since a replica that counts as up may have just hung.
        self.proposals.ask_all(partial(self._decide, name, done, accepts_loss))

    def _decide(self, name: str, done: Done, accepts_loss: bool, answers: dict[str, Progress]) -> None:
        roster, admission, base = self.roster, self.members.admission, self.members.cluster_map
        needed = self.last_copy.why_needed(name)
        voters = self.proposals.voting.voters(base)
        if refusal := admission.why_keep(name) or self._why_not_lose(name, needed, accepts_loss):
            done(refusal)
            return
        if accepts_loss and (needed or self._lacks_quorum_without(name)):
            done = partial(self._give_up_disk, name, done)
        counting = [one for one, fitness in roster.running().items() if fitness.counts_for_quorums]
        if not (name in roster.peers and base.share(name) and self._may_decide({*voters} - {name}, answers)):
            admission.forget(name, done)
        elif not is_majority(answers, voters):
            force(roster, self.members, [name], self._without(name, self.members.epochs.draft()))
            admission.forget(name, done)
        elif needed and not is_majority(counting, voters):
            admission.forget(name, done)
        elif needed or self._is_any_stuck(answers) or not changes.has_heirs(base, name):
            admission.give_up(name)
            self._propose(name, partial(self._without, name), done)
        else:
            self._propose(name, lambda cluster_map: changes.lose(cluster_map, name, answers), done)

    def _why_not_lose(self, name: str, needed: str, accepts_loss: bool) -> str:
        if needed and not accepts_loss:
            return f"{needed}, or add FORCE to risk losing them"
        return needed and self.losses.why_not_force(self.roster.peers[name])

    def _lacks_quorum_without(self, name: str) -> bool:
        """If so, the replicas that are down could be a quorum of their own when they return."""
        peer, running = self.roster.peers.get(name), self.roster.running()
        groups = () if peer is None else self.roster.groups_of(peer.node)
        return not all([is_majority(running, names) for names in groups])

    def _give_up_disk(self, name: str, done: Done, refusal: str | None) -> None:
        if refusal is None:
            self.losses.give_up_disk(name)
        done(refusal)

    def _may_decide(self, other_voters: Collection[str], answers: Mapping[str, Progress]) -> bool:
        """Whether rule 4 allows an epoch."""
        if any([one.awaits_seeds for one in answers.values()]):
            return False
        is_heard = not other_voters or is_majority(answers, other_voters)
        return is_heard and self.members.table.is_introduced

    def _is_any_stuck(self, answers: Mapping[str, Progress]) -> bool:
        """Whether a node waits for data that no running node can give it. A drained one only pauses."""
        roster = self.roster
        lacking = [name for name, one in answers.items() if one.obstacle and not one.serves_quorums]
        nodes = [roster.peers[name].reported if name in roster.peers else roster.own for name in lacking]
        return any([one.state is not NodeState.STANDBY for one in nodes])

    def _without(self, name: str, cluster_map: ClusterMap) -> ClusterMap:
        cluster_map = changes.with_owners(changes.forget(cluster_map, [name]))
        return replace(cluster_map, forgotten=((name, self.members.table.known[name].incarnation),))

    def _propose(self, name: str, edit: Callable[[ClusterMap], ClusterMap], done: Done) -> None:
        def decided(refusal: str) -> None:
            if refusal:
                done(refusal)
            else:
                self.waiting.append((name, self.roster.turn.mono_s + _REPLY_S, done))
                self.roster.turn.soon(self.tick)

        self.proposals.add(Proposal(edit, decided, needs_planner=False))

    def tick(self) -> None:
        """Reply for the members that have left the cluster map, or whose copy goes on."""
        for entry in list(self.waiting):
            name, until_s, done = entry
            if self.members.cluster_map.share(name) is None:
                self.waiting.remove(entry)
                self.members.admission.forget(name, done)
            elif self.roster.turn.mono_s >= until_s:
                self.waiting.remove(entry)
                done(None)
