"""With seeds, who owns the tokens of epoch 0: the ring that needs no vote, and lasts until the first change.

A file cannot say whether its node begins a cluster or joins one. So:

1. The tokens of a file are **pending** until the node's data or a peer shows their node as an owner. Such an
   entry has no incarnation, so what others know stays valid.
2. An owner keeps the tokens of its earlier runs, whatever its file says.
3. A node that an owner does not know as one is new. It asks the cluster map for its slots
   (`coordinator/moves/`). So does an empty node that has served alone.
4. The node that creates a cluster makes the pending tokens of all members real (`bootstrap/creation.py`).
5. A file without tokens gives each rack to its first node. That default yields to any announced token.

Only entries of the table change here. The callers store and send them.
"""

from typing import TYPE_CHECKING

from attrs import define, evolve

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.legacy import names_no_members
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.ring import as_owner, is_token_taken, superseded, why_not_beside
from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    from trio_dynomite.cluster.map.table import MemberTable
    from trio_dynomite.cluster.recovery.data_ring import DataRing

FIRST_S = 2.5
"""How long a node waits for connections from nodes that know it, before it begins a cluster."""


@define(eq=False)
class Founding:
    """One node's decisions about the tokens of its file."""

    roster: Roster
    table: MemberTable
    data_ring: DataRing
    identity: Identity
    _was_learner: bool = False
    """Its data shows that it was new in a running cluster."""
    _withheld_s: float = 0.0

    def withhold_tokens(self, stored: list[Member]) -> None:
        """Make the tokens of the file pending, except those of the stored owners."""
        table = self.table
        store, names = self.roster.store, [one.name for one in stored]
        is_old = names_no_members(store, stored)
        if is_old or not self.roster.settings.copies:
            return
        owners = [one for one in stored if one.tokens and one.status is not Status.FORGOTTEN]
        for one in [one for one in table.known.values() if one.tokens and one.name not in names]:
            if one is not table.own:
                table.put(evolve(one, tokens=(), pending=one.tokens))
        # With another node's data, it takes that one's place.
        is_known = table.own.name in names or not stored
        if table.own.tokens and is_known and table.own.name not in [one.name for one in owners]:
            self._withhold()
            self._was_learner = any([one.incarnation for one in owners])

    def _withhold(self) -> None:
        self._withheld_s = self.roster.turn.mono_s
        self.table.put(evolve(self.table.own, tokens=(), pending=self.table.own.tokens, incarnation=0))

    def withhold_if_unused(self) -> None:
        """Let a node that has served alone and is empty meet a cluster as a new node."""
        if self.roster.has_served and self.table.own.tokens and self._is_unused:
            self._withhold()
            self.leave_if_unused()

    def leave_if_unused(self) -> None:
        """Let such a node take the id of the other cluster."""
        if self.table.has_seeds and self._is_unused:
            self.identity.founders = frozenset()

    @property
    def _is_unused(self) -> bool:
        """Whether this node is alone and empty."""
        return self._is_alone and self.roster.store.is_empty

    @property
    def _is_alone(self) -> bool:
        return len(self.table.known) == 1 and not self.table.known_map.is_voted

    @property
    def waits_for_owners(self) -> bool:
        """Whether this node must begin no ring, since it was new in a running cluster."""
        return self._was_learner and self.table.may_be_owner

    # Deciding

    def why_taken(self) -> str | None:
        """Why the owners leave no room for this node's tokens; None if they do."""
        owners = [evolve(member, pending=()) for member in self.table.known.values()]
        return why_not_beside(self.table.own, owners, self.table.ring_size)

    def find_out(self, us: Member, teller: Member) -> bool:
        """Decide whether this node is new, from its entry at another. Return whether that one can tell."""
        table = self.table
        if not (teller.state is NodeState.NORMAL or (teller.tokens and teller.incarnation)):
            return False
        is_new = not us.tokens or us.status is Status.FORGOTTEN
        if is_new and (not self.roster.has_served or self.roster.store.is_empty):
            table.put(evolve(table.own, pending=()) if self.why_taken() else table.own)
            table.announce(table.own.tokens)
        else:
            self._own_tokens()
        return True

    def begin_ring(self) -> list[Member]:
        """Own the tokens, since no owner was reached. If there is none, so do all others that are known.

        Return the changed entries."""
        table = self.table
        has_owner = any([one.tokens and one.incarnation for one in table.known.values()])
        is_first = not (has_owner or table.does_any_serve or self.data_ring.ring)
        others = [one for one in table.unheard() if is_first and one.name != table.own.name]
        for member in others:
            table.put(member)
        if not table.may_be_owner:
            return others
        self._own_tokens()
        return [*others, table.own]

    def confirm(self) -> bool:
        """Announce the tokens with which this node serves, if nobody has objected. Return whether it has."""
        may_meet_cluster = self.table.may_be_owner and self.roster.turn.mono_s - self._withheld_s <= FIRST_S
        if self.table.own.incarnation or not self.roster.has_served or may_meet_cluster:
            return False
        self._own_tokens()
        return True

    def _own_tokens(self) -> None:
        table = self.table
        table.put(as_owner(table.own))
        table.announce(table.own.tokens)

    def settle_tokens(self, told: list[Member]) -> bool:
        """Take the tokens of an earlier run, whatever the file says. Return whether the entry has changed."""
        table = self.table
        self._drop_guesses()
        own = table.own
        before = next((member for member in told if member.name == own.name), own)
        if table.may_be_owner:
            is_owner = bool(before.tokens) and before.status is not Status.FORGOTTEN
            if is_owner or table.known_map.is_voted:
                table.put(as_owner(own))
                table.announce(before.tokens if is_owner else own.pending)
            return not table.may_be_owner
        tokens = before.tokens if self._may_keep(before, told) else own.tokens
        is_same = evolve(before, state=own.state, is_durable=own.is_durable) == own
        if tokens == own.tokens and (own.incarnation or is_same):
            return False
        table.announce(tokens)
        self._drop_guesses()
        return True

    def _may_keep(self, before: Member, told: list[Member]) -> bool:
        table = self.table
        roster, own = self.roster, table.own
        if roster.has_served or table.known_map.is_voted:
            return False
        is_here = before.place == own.place
        if not is_here or before.status is Status.FORGOTTEN or not before.tokens:
            return False
        # What only this node's file suggests does not count.
        owners = {member.name for member in told if member.tokens}
        others = [member for member in table.known.values() if member.incarnation or member.name in owners]
        return why_not_beside(before, others, table.ring_size) is None

    # Default tokens

    def _drop_guesses(self) -> None:
        """A file without tokens gives a rack to its first node, which may be new. The real owner keeps it."""
        if not self.roster.settings.has_tokens and not self.table.known_map.is_voted:
            for member in superseded(self.table.known.values()):
                self.table.put(evolve(member, tokens=()))

    def corrects(self, member: Member, known: Member) -> bool:
        """Whether another node knows more of a silent member than this one's file, in the same version."""
        if known.is_durable is None and evolve(member, is_durable=None, state=known.state) == known:
            return member.is_durable is not None
        if known.pending and not known.incarnation:  # a file lists it as an owner
            return bool(member.tokens) and member.status is known.status
        if self.roster.has_served or self.roster.settings.has_tokens:
            return False
        is_guess = not known.incarnation and member.status is known.status
        listed = self.table.listed.get(member.name)
        return is_guess and member.tokens not in ((), known.tokens, listed and listed.tokens)

    def give_up_token(self, refusal: str) -> bool:
        """Give up the token that this node has for lack of a configured one, if its rack has an owner.

        Return whether it has."""
        table = self.table
        roster, own = self.roster, table.own
        if (
            not (table.has_seeds and as_owner(own).tokens and is_token_taken(refusal))
            or roster.settings.has_tokens
        ):
            return False
        # Its seeds may be late. A cache has served meanwhile, and hands its keys over.
        is_early = self._is_unused or (self._is_alone and not self.identity.is_durable)
        is_new = not (roster.has_served or self.data_ring.ring) or is_early
        # A node that has missed the cluster map still compares tokens.
        if is_new or table.known_map.is_voted:
            table.put(as_owner(own))
            table.announce(())
            return True
        return False
