"""Agree on the next epoch of the cluster map: a compare-and-set, by one round of Paxos among its voters.

A majority of the voters promises to ignore lower ballots, and then accepts a proposal. If one of them has
accepted another proposal before, that one is completed instead. So of two concurrent changes only one becomes
the next epoch. Voters store their votes with the members. Serving clients never waits for any of this.

Source: Lamport, "Paxos Made Simple".
"""

from collections.abc import Callable, Collection
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field
from msgspec.structs import replace

from trio_dynomite.cluster.map.members import Members
from trio_dynomite.protocol.calls import AskVote, Vote

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.protocol.calls import NodeCall
    from trio_dynomite.topology.cluster_map import ClusterMap


def is_majority(names: Collection[str], voters: Collection[str]) -> bool:
    """Whether most of the voters are among these nodes."""
    return 2 * sum([name in names for name in voters]) > len(voters)


def call_member(roster: Roster, name: str, call: NodeCall, answer: Callable[[Any], None]) -> None:
    """Send a call to another member. The answer is None if it cannot be reached."""
    peer = roster.peers.get(name)
    if peer is not None and peer.is_up:
        roster.broadcasts.send(peer, call, answer)
    else:
        answer(None)


@define(eq=False)
class Ballot:
    """One phase of an attempt."""

    call: AskVote
    proposal: bytes
    voters: list[str]
    until_s: float
    done: Callable[[bool], None]
    granted: dict[str, Vote] = field(factory=dict)
    refused: int = 0


@define(eq=False)
class Voting:
    """The proposals of one node, and its votes on those of others."""

    roster: Roster
    members: Members
    silent: list[str] = field(factory=list)
    """The voters that have not answered in the last attempt."""
    _ballot: Ballot | None = None
    _round: int = 0

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(AskVote, self._vote)

    @property
    def is_busy(self) -> bool:
        """Whether an attempt is under way."""
        return self._ballot is not None

    def voters(self, cluster_map: ClusterMap) -> list[str]:
        """Return the voters of a map. Forgotten ones do not count: an operator says that they are gone."""
        members = self.roster.own.ring.nodes
        return [name for name in cluster_map.voters() if name in members] or [min(members)]

    def propose(self, base: ClusterMap, cluster_map: ClusterMap, done: Callable[[bool], None]) -> None:
        """Try once to make `cluster_map` the epoch after `base`. `done` hears whether that worked."""
        roster = self.roster
        self._round = max(self._round + 1, roster.turn.now_ms)  # also above those of earlier runs
        call = AskVote(
            self.members.table.known_map.packed, roster.own.ring.digest, (self._round, roster.node.id), b""
        )
        proposal = replace(cluster_map, epoch=base.epoch + 1).encoded()
        until_s = roster.turn.mono_s + 2 * roster.settings.down_after_s
        self._ask(Ballot(call, proposal, self.voters(base), until_s, done))

    def tick(self) -> None:
        """Give up an attempt that takes too long."""
        if self._ballot is not None and self.roster.turn.mono_s > self._ballot.until_s:
            self._end(self._ballot, has_won=False)

    def _ask(self, ballot: Ballot) -> None:
        self._ballot, self.silent = ballot, list(ballot.voters)
        for name in ballot.voters:
            if self._ballot is not ballot:
                return
            if name == self.roster.node.name:
                self._answered(ballot, name, self._vote(ballot.call))
            else:
                call_member(self.roster, name, ballot.call, partial(self._answered, ballot, name))

    def _answered(self, ballot: Ballot, name: str, vote: Any) -> None:
        if self._ballot is not ballot:
            return
        call = ballot.call
        if isinstance(vote, Vote):
            self.silent.remove(name)
            self._round = max(self._round, vote.promised[0])
            if vote.cluster_map != call.cluster_map and name in self.roster.peers:
                self.members.exchanges.exchange(self.roster.peers[name])
        if isinstance(vote, Vote) and (vote.cluster_map, vote.promised) == (call.cluster_map, call.ballot):
            ballot.granted[name] = vote
        else:
            ballot.refused += 1
        if is_majority(ballot.granted, ballot.voters):
            self._go_on(ballot)
        elif len(ballot.granted) + ballot.refused == len(ballot.voters):
            self._end(ballot, has_won=False)

    def _go_on(self, ballot: Ballot) -> None:
        """Begin the second phase, or use the cluster map that a majority has accepted in it."""
        if ballot.call.proposal:
            self.members.exchanges.hear([], ballot.call.proposal)
            self.roster.neighbours.call_all()  # open links do not reach all nodes
            self._end(ballot, has_won=ballot.call.proposal == ballot.proposal)
            return
        earlier = max(ballot.granted.values(), key=lambda vote: vote.accepted).proposal
        call = replace(ballot.call, proposal=earlier or ballot.proposal)
        self._ask(Ballot(call, ballot.proposal, ballot.voters, ballot.until_s, ballot.done))

    def _end(self, ballot: Ballot, *, has_won: bool) -> None:
        self._ballot = None
        ballot.done(has_won)

    def _vote(self, call: AskVote) -> Vote | None:
        """Promise or accept, if this node has the same map and has promised nothing higher.

        A disk that is new or has gone back in time may have forgotten a vote, so it first recovers."""
        members = self.members
        if members.table.data_ring.ring is None or self.roster.own.data.is_recovering:
            return None
        members.exchanges.hear([], call.cluster_map)
        vote = members.table.known_map.vote
        if members.epochs.has_base_of(call) and call.ballot >= vote.promised:
            accepted = (call.ballot, call.proposal) if call.proposal else (vote.accepted, vote.proposal)
            members.table.known_map.vote = Vote(vote.cluster_map, call.ballot, *accepted)
            members.stored.keep()
        return members.table.known_map.vote
