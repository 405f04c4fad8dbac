"""A node's file is a proposal: it sets the targets of the map, and the slots then move as after `join`.

Without seeds, the file lists the whole ring. With them, it may give its own node tokens, or a rack of its
own. The rules:

1. No file changes an owner. Until its change is in the cluster map, a node serves the ring that it has.
2. A list is proposed when all its running nodes have it. So must two owners or most of the voters, which may
   be nodes that it deletes. So one wrong file changes nothing.
3. A deleted node stays an owner until its slots are copied. Without a vote, it is dropped only if it is down,
   and if others have all its writes or an operator gives them up. A new node that running nodes
   still refuse cannot see their writes and votes, so it leaves that decision to the others.
4. Nodes that have served different rings in epoch 0 vote on one of them.
5. With seeds, the file of a removed node asks for nothing: it is older than the removal.
"""

from functools import partial
from typing import TYPE_CHECKING

from attrs import define, evolve, field
from msgspec.structs import replace

from trio_dynomite.cluster.bootstrap.losses import Losses
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.config.kinds import PRIMARIES
from trio_dynomite.coordinator.moves.last_copy import LastCopy
from trio_dynomite.coordinator.moves.lost import force
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.coordinator.moves.voting import is_majority
from trio_dynomite.topology.cluster_map import ClusterMap
from trio_dynomite.topology.listed import digest_of, with_list, with_tokens

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.moves.proposals import Proposals
    from trio_dynomite.protocol.calls import Progress

_ASK_S = 0.5


@define(eq=False)
class FromFile:
    """The change that one node's file asks for."""

    roster: Roster
    members: Members
    losses: Losses
    last_copy: LastCopy
    proposals: Proposals
    is_wanted: bool = False
    """Whether the cluster map lacks it."""
    obstacle: str = ""
    """Why it cannot be proposed."""
    with_other_list: list[str] = field(factory=list)
    """The nodes that must first read the same `[[nodes]]`."""
    needed: list[str] = field(factory=list)
    """The deleted nodes that are down, and may have writes that no other node has."""
    _given_up: set[str] = field(factory=set)
    """Those of them whose loss was accepted. The edit can take longer than that holds."""
    _deleted: list[str] = field(factory=list)
    """The nodes of the cluster map that the list lacks."""
    _is_asking: bool = False
    _next_s: float = 0.0

    @property
    def decides(self) -> bool:
        """Whether the file says which slots this node has, and not the planner."""
        roster, members = self.roster, self.members
        if not members.table.has_seeds:
            return not roster.settings.is_proxy
        known_map = members.table.known_map
        if known_map.has_left or not known_map.cluster_map.follows_files:
            return False
        rack = [one for one in roster.own.ring.nodes.values() if one.place == roster.node.place]
        return roster.settings.has_tokens or roster.settings.rack_size == len(rack) == 1

    @property
    def is_waiting(self) -> bool:
        """Whether this node has none of its tokens yet."""
        return self.decides and not self.roster.own.ring.nodes[self.roster.node.name].tokens

    @property
    def is_deleted(self) -> bool:
        """Whether the lists of the other nodes have deleted this one."""
        known_map = self.members.table.known_map
        share = known_map.cluster_map.share(known_map.me)
        return not self.members.table.has_seeds and (share.is_leaving if share else known_map.has_left)

    @property
    def leaving(self) -> list[str]:
        """The deleted nodes that have yet to hand their keys over, even if no move has begun."""
        table = self.members.table
        return [table.own.name] if self.is_deleted and not table.known_map.has_left else self._deleted

    @property
    def is_busy(self) -> bool:
        """Whether ticks have work to do."""
        return self.is_wanted or bool(self._deleted)

    @property
    def node_list(self) -> int:
        """The digest of the list that this node would propose; 0 with seeds."""
        members = self.members
        return 0 if members.table.has_seeds else digest_of(members.table.listed.values())

    def follow(self) -> None:
        """Compare the file with a new cluster map or ring."""
        members, cluster_map = self.members, self.members.cluster_map
        if members.table.has_seeds:
            has = members.epochs.own_target
            is_edited = (
                self.roster.settings.has_tokens and has != members.table.listed[members.table.own.name].tokens
            )
            self.is_wanted = self.decides and (is_edited or not has)
        else:
            self.is_wanted = self._edited(cluster_map) != cluster_map and not self.is_deleted
            unlisted = [share.name for share in cluster_map.shares if share.name not in members.table.listed]
            self._deleted = [] if self.is_deleted else unlisted  # the list of a deleted node is outdated
        if not self.is_wanted:
            self.obstacle, self.with_other_list = "", []
        self.needed = [name for name in self.needed if name in self._deleted]

    def _edited(self, cluster_map: ClusterMap) -> ClusterMap:
        members, settings = self.members, self.roster.settings
        if not members.table.has_seeds:
            spreads = PRIMARIES[settings.primaries] if settings.states_primaries else cluster_map.spreads
            return with_list(cluster_map, members.table.listed.values(), spreads=spreads)
        if not self.decides:
            return cluster_map
        # A file with tokens need not list the rest of its rack, and those of the chart do not.
        rack_size = None if settings.has_tokens and settings.rack_size == 1 else settings.rack_size
        node = evolve(self.roster.node, tokens=members.table.listed[members.table.own.name].tokens)
        return with_tokens(cluster_map, node, rack_size)

    def tick(self) -> None:
        """Ask the other nodes whether the change can be made, and propose it."""
        roster = self.roster
        self._note_given_up()
        has_rival = self.members.epochs.has_rival_ring
        may_drop = self._given_up and not has_rival  # a vote that needs these nodes would only time out
        if self._is_asking or (self.proposals.waiting and not may_drop) or roster.turn.mono_s < self._next_s:
            return
        self._next_s = roster.turn.mono_s + _ASK_S
        if has_rival:
            self.proposals.add(Proposal(partial(replace, follows_files=True), needs_planner=False))
        elif self.is_busy and roster.has_served and self.members.table.own.incarnation:
            self._is_asking = True
            self.proposals.ask_all(self._answered)

    def _answered(self, answers: dict[str, Progress]) -> None:
        self._is_asking = False
        if not self.is_busy:
            return
        admission = self.members.admission
        down = [name for name in self._deleted if admission.is_down(self.roster.peers[name])]
        droppable = [] if admission.unaware() else down
        self._note_needed(droppable)
        voters = self.proposals.voting.voters(self.members.cluster_map)
        agreeing = sorted([name for name, one in answers.items() if one.node_list == self.node_list])
        why = self._why_not(answers, [name for name in voters if name not in down], agreeing)
        if why or self.with_other_list:
            self._report(why)
            return
        staying = [name for name in agreeing if name not in self._deleted]
        first = (self._owners(staying) or staying)[0]
        is_stuck = not is_majority(answers, voters) and first == self.roster.node.name
        if self.needed:
            self.losses.accept_by_setting()
        self._note_given_up()
        is_given_up = self._given_up == set(self.needed) and first == self.roster.node.name
        if droppable and (is_given_up if self.needed else is_stuck):
            if self.needed:
                self.roster.log(
                    "data.given_up", reason=f"only {', '.join(self.needed)} may have had some writes"
                )
            force(self.roster, self.members, down, self._edited(self.members.epochs.draft().without(down)))
        elif self.is_wanted and not self.proposals.waiting:
            self.proposals.add(Proposal(self._edited, self._report, needs_planner=False))

    def _note_given_up(self) -> None:
        self._given_up = {name for name in self.needed if self.losses.is_accepted or name in self._given_up}

    def _note_needed(self, down: list[str]) -> None:
        roster, before = self.roster, self.needed
        self.needed = [name for name in down if roster.settings.copies and self.last_copy.why_needed(name)]
        if self.needed and self.needed != before:
            roster.log("data.unread", peers=self.needed)

    def _why_not(self, answers: dict[str, Progress], voters: list[str], agreeing: list[str]) -> str:
        """Why the change must wait. `voters` lacks those that are deleted and down."""
        roster, members = self.roster, self.members
        self.with_other_list = []
        if members.table.has_seeds:
            return ""
        refusing = [name for name, peer in roster.peers.items() if members.admission.is_unknown_to(peer)]
        self.with_other_list = sorted((members.table.listed.keys() & {*answers, *refusing}) - {*agreeing})
        if self._confirm(agreeing, voters) or self.with_other_list or not self.is_wanted:
            return ""
        silent = self._owners(sorted((members.table.listed.keys() & roster.peers.keys()) - answers.keys()))
        if self._confirm([*agreeing, *silent], voters):
            return f"the edit of [[nodes]] waits for more owners of slots: start {', '.join(silent)}"
        return (
            f"no second owner of slots has the [[nodes]] of {roster.node.name}: if that file is right,"
            " give it to the deleted nodes, too, and send them SIGHUP"
        )

    def _confirm(self, names: list[str], voters: list[str]) -> bool:
        """Whether it is enough for rule 2 that these nodes have the list."""
        lacking = [name for name in voters if name not in names]
        return len(self._owners(names)) > 1 or 2 * len(lacking) < max(len(voters), 1)

    def _owners(self, names: list[str]) -> list[str]:
        return [name for name in names if self.roster.own.ring.nodes[name].tokens]

    def _report(self, obstacle: str) -> None:
        if obstacle and obstacle != self.obstacle:
            self.roster.log("tokens.pending" if self.is_waiting else "plan.refused", reason=obstacle)
        self.obstacle = obstacle if self.is_wanted else ""
