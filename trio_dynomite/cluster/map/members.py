"""Membership of the cluster, as this node knows it.

A node with seeds starts with the members from its configuration and those that it has stored with its data.
It asks its seeds, which answer with the members that they know. Later, nodes exchange their members whenever
they connect and every few seconds with a random peer; changes go to connected peers immediately. Of two
versions of a member, the one with the higher precedence wins (`membership/member.py`), so all nodes converge.
The plan of the ring travels with them (`known_plan.py`). If a change affects the ring, the ring is rebuilt
(`Engine.adopt`).

The tokens of a file are **pending** until the node's data or a peer shows their node as an owner. They have
no incarnation, so what others know stays valid. Only a node that begins a cluster makes them real. A node
that is new in a running one asks the plan for its slots, and copies them first (`coordinator/moves/`).

Without seeds, the members are the nodes of the file, and those of the ring that the file lacks. The ring is
the plan, or else the one that the node's data has, or else that of a peer with data, or else the file's.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

import xxhash
from attrs import define, evolve, field

from trio_dynomite.cluster.liveness.peer import NOT_YET, Liveness
from trio_dynomite.cluster.map.known_plan import KnownPlan
from trio_dynomite.cluster.map.last_ring import LastRing
from trio_dynomite.cluster.map.seeds import SOURCE, Address, Seeds, address_of
from trio_dynomite.cluster.recovery.latecomers import LATECOMERS
from trio_dynomite.data.stamp import cutoff_at
from trio_dynomite.membership.member import Member, Status, after, decode_member, encode_member
from trio_dynomite.membership.ring import as_owner, is_on_ring, is_token_taken, overruled, why_not_beside
from trio_dynomite.membership.stored import decode_members, encode_members, is_beside_disks
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.calls import (
    ExchangeMembers,
    Forgetting,
    KnownMembers,
    MembersChanged,
    PlanChanged,
    Share,
)
from trio_dynomite.protocol.frames import PROTOCOL
from trio_dynomite.storage.authors import has_other_authors
from trio_dynomite.topology.listed import digest_of, renamed_places
from trio_dynomite.topology.plan import Plan
from trio_dynomite.topology.view import View

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

EXCHANGE_S = 2.0
"""Between two exchanges with a random peer."""
FIRST_S = 2.5
"""How long a node waits for connections from nodes that know it, before it begins a cluster."""
_REFUTE_S = 0.2
"""Between two refutations. Two processes with one name would otherwise flood the cluster with them."""
UNKNOWN_CLUSTER = (
    "needs the other nodes, which this node's data of an older version does not name: start one of them, or"
    " start this node once without cluster.seeds if there are none"
)
UNANSWERED_SEEDS = (
    "needs the other nodes of cluster.seeds, which may have data that this new, wiped or restored node lacks:"
    " start them, or correct cluster.seeds, where a single node names only itself"
)


def unknown_peer(name: str) -> str:
    """How the refusal of a node that is no member begins. Older versions use the same words."""
    return f"no peer {name!r} is known here"


@define(eq=False)
class Members:
    """All members that one node knows, including itself."""

    roster: Roster
    known: dict[str, Member]
    adopt: Callable[[list[Node]], None]
    """Called with the new nodes when the ring must be rebuilt."""
    on_plan: Callable[[], None] = lambda: None
    """Called after that, and after any other change of the members or the plan."""
    plans: KnownPlan = field(init=False)
    has_seeds: bool = False
    """Nodes can join. Otherwise, the configuration lists all members."""
    is_introduced: bool = True
    """The members are known, or there is no other node, so this node can begin to serve."""
    wait_s: float = 0.0
    """How long to wait for silent seeds."""
    seeds: Seeds = field(factory=Seeds)
    on_joined: Callable[[Peer], None] = lambda peer: None
    """Called with a new peer, to connect to it."""
    on_left: Callable[[Peer], None] = lambda peer: None
    """Called with a peer that has left the cluster."""
    _has_begun: bool = False
    _kept_since_ms: int | None = None
    _lacks_members: bool = False
    """The data is of an older version, which did not store the members."""
    had_others: bool = False
    """Such data shows that there were other members."""
    _recalled: list[str] | None = None
    """The members that its own data names, unless that may be outdated. `init` writes an empty list."""
    _has_answer: bool = False
    """A seed has sent its members."""
    _was_learner: bool = False
    """Its data shows that it was new in a running cluster."""
    _since_s: float | None = None
    _stranger_s: float = -inf
    """When a node of a running cluster last called that this one will take later."""
    _exchanged_s: float = 0.0
    _refuted_s: float = -inf
    _withheld_s: float = 0.0
    _digest: int | None = None
    _incarnation: int = 0
    """The lowest with which this run announces itself."""
    listed: dict[str, Node] = field(init=False)
    """The nodes of its file."""

    def __attrs_post_init__(self) -> None:
        self.listed = {name: member.node for name, member in self.known.items()}
        self.plans = KnownPlan(self.roster.node.name, listed=self.listed.values())
        self.roster.latecomers.on_heard = self._spread_latecomers
        self.roster.replica.unread_until = partial(self.roster.latecomers.latest, self._is_unread)
        self.roster.broadcasts.listen(PlanChanged, self._on_plan)
        self.roster.broadcasts.listen(ExchangeMembers, self._on_all)
        self.roster.broadcasts.listen(MembersChanged, self._on_news)
        self.roster.broadcasts.listen(Forgetting, self._on_forgetting)

    def open(self, wait_s: float) -> None:
        """Allow nodes to join. This node asks its seeds first, and waits up to `wait_s` for an answer.

        A file without tokens divides a rack evenly without seeds, and gives it to its first node with them.
        So such a node does not know its tokens yet. It has no incarnation until it does, and what others
        know of it stays valid."""
        self.has_seeds, self.is_introduced, self.wait_s = True, False, wait_s
        self.seeds.silent = [SOURCE]  # opening the ports can take longer than `wait_s`
        self._incarnation = self.own.incarnation
        self.plans.listed = ()
        if self.roster.settings.without_seeds:
            self._put(evolve(self.own, incarnation=0))

    def _announce(self, tokens: tuple[int, ...], above: int = 0) -> None:
        """Make a new version of this node's entry."""
        incarnation = max(self._incarnation, after(max(self.own.incarnation, above)))
        self._put(evolve(self.own, tokens=tokens, incarnation=incarnation))

    @property
    def own(self) -> Member:
        """This node's own entry."""
        return self.known[self.roster.node.name]

    # Pending tokens

    @property
    def _may_be_owner(self) -> bool:
        """Whether this node has yet to find out if it is new."""
        return bool(self.own.pending) and not self.own.incarnation

    def _withhold_tokens(self, stored: list[Member]) -> None:
        """Make the tokens of the file pending, except those of the stored owners."""
        store, names = self.roster.store, [one.name for one in stored]
        is_of_older_version = store.is_restored and not stored
        if is_of_older_version or not store.capabilities.is_scannable or self.roster.settings.accepts_loss:
            return
        owners = [one for one in stored if one.tokens and one.status is not Status.FORGOTTEN]
        for one in [one for one in self.known.values() if one.tokens and one.name not in names]:
            if one is not self.own:
                self._put(evolve(one, tokens=(), pending=one.tokens))
        is_known = self.own.name in names or not stored  # with another node's data, it takes that one's place
        if self.own.tokens and is_known and self.own.name not in [one.name for one in owners]:
            self._withhold()
            self._was_learner = any([one.incarnation for one in owners])

    def _unheard(self) -> list[Member]:
        """The members that may yet turn out to be owners, as they are then."""
        return [as_owner(one) for one in self.known.values() if one.pending and not one.incarnation]

    def _withhold(self) -> None:
        self._withheld_s = self.roster.turn.mono_s
        self._put(evolve(self.own, tokens=(), pending=self.own.tokens, incarnation=0))

    def _withhold_if_unused(self) -> None:
        """Let a node that has served alone and is empty meet a cluster as a new node."""
        if self.roster.has_served and self.own.tokens and self._is_unused:
            self._withhold()

    @property
    def _is_unused(self) -> bool:
        """Whether this node is alone and empty."""
        return len(self.known) == 1 and self.plans.plan is None and self._is_empty

    def expected_at(self, address: Address) -> str | None:
        """The member that a question to this address is meant for; "" for a seed, None after CLUSTER MEET."""
        if address in self.seeds.met:
            return None
        peers = self.roster.peers
        answered = self.seeds.answered.get(address, "")  # a seed may announce another host name
        found = (name for name, peer in peers.items() if address_of(peer.node) == address)
        return next(found, answered if answered in peers else "")

    @property
    def _is_empty(self) -> bool:
        store = self.roster.store
        return store.capabilities.is_scannable and not any(len(records) for records in store.records)

    def introduction(self, address: Address) -> bytes:
        """This node's entry, for a question to the seed at this address."""
        if address in self.seeds.met:
            self._withhold_if_unused()
        return encode_member(self._now(self.own))

    def _own_tokens(self) -> None:
        self._put(as_owner(self.own))
        self._renew()

    def _renew(self) -> None:
        self._announce(self.own.tokens)
        self.keep()
        self._update_ring()
        self._spread([self.own])

    def _find_out(self, name: str, told: list[Member]) -> str | None:
        """Decide from all members that node `name` knows whether this node is new.

        Return why it cannot join, if its tokens are taken."""
        by_name = {member.name: member for member in told}
        us, teller = by_name.get(self.own.name), by_name.get(name)
        if not self._may_be_owner or us is None or teller is None:
            return None
        owners = [evolve(member, pending=()) for member in self.known.values()]
        reason = why_not_beside(self.own, owners, self._ring_size)
        if reason and self.roster.settings.has_tokens:
            return reason
        if teller.state is NodeState.NORMAL or (teller.tokens and teller.incarnation):
            is_new = not us.tokens or us.status is Status.FORGOTTEN
            if is_new and (not self.roster.has_served or self._is_empty):
                self._put(evolve(self.own, pending=()) if reason else self.own)
                self._renew()
            else:
                self._own_tokens()
        return None

    @property
    def _does_any_serve(self) -> bool:
        return any([self.state_of(member) is NodeState.NORMAL for member in self.known.values()])

    def _begin_ring(self) -> None:
        """Own the tokens, since no owner was reached. If there is none, so do all others that are known."""
        has_owner = any([one.tokens and one.incarnation for one in self.known.values()])
        others = [one for one in self._unheard() if one.name != self.own.name]
        if others and not (has_owner or self._does_any_serve or self.roster.holdings.ring):
            for member in others:
                self._put(member)
            self._spread(others)
        if self._may_be_owner:
            self._own_tokens()
        else:
            self.keep()
            self._update_ring()

    # Across restarts

    @property
    def last_ring(self) -> LastRing:
        """What the last run has stored."""
        roster, partitioner = self.roster, self.roster.own.view.partitioner
        return LastRing(roster.store, roster.settings, partitioner, self.own, self.listed, self.has_seeds)

    def begin(self, *, had_no_seeds: bool) -> None:
        """Read the members from the open store.

        They are not stored yet, since the holdings may need the former ones."""
        is_first, self._has_begun = not self._has_begun, True
        self._put(evolve(self.own, is_durable=self.roster.identity.is_durable))
        store = self.roster.store
        data = store.last_members
        has_run = store.is_restored or (
            store.capabilities.is_scannable and bool(self.roster.identity.founders)
        )
        self._lacks_members = self.has_seeds and has_run and not data
        self.had_others = self._lacks_members and (
            bool(self.roster.identity.founders) or has_other_authors(store, self.roster.node.id)
        )
        if self.has_seeds and data:
            owner, stored, plan = decode_members(data, self.roster.settings.cluster)
            if had_no_seeds and self.roster.settings.accepts_loss:
                # Nobody has noted the deleted ones as forgotten, so they would return to the ring.
                stored = [one for one in stored if one.name in self.known]
            if is_first:
                self._withhold_tokens(stored)
            self._recall(owner, stored, plan)
        elif self.has_seeds and is_first:
            self._withhold_tokens([])
        elif not self.has_seeds:
            self._recall_ring()
        self.on_plan()

    def _recall_ring(self) -> None:
        """Without seeds, go on with the ring of the last run."""
        owner, stored, plan = self.last_ring.members
        if is_beside_disks(self.roster.store.last_members):
            self._note_durability(stored)
        self.plans.recall(plan, is_own=owner == self.own.name)
        self._use_ring(stored if self.plans.plan is not None else self.last_ring.ring())

    def _use_ring(self, members: list[Member]) -> None:
        """Without seeds, take the nodes and tokens of the plan, or else of `members`.

        A deleted node that has left stays a member until it is down, so that it can forward requests."""
        plan = self.plans.plan
        if plan is None and not any([one.tokens for one in members]):
            return
        if plan is None:
            plan = Plan.of([one.node for one in members], 0, spreads=True)
        places = renamed_places(plan.shares, self.listed.values())
        shares = {share.name: share for share in plan.shares}
        for name, member in ({one.name: one for one in members} | self.known).items():
            if share := shares.get(name):
                datacenter, rack = places[share.place]
                self._put(evolve(member, datacenter=datacenter, rack=rack, tokens=share.tokens))
            elif name in self.listed or self._may_forward(member):
                self._put(evolve(member, tokens=()))
            else:
                self.known.pop(name, None)
        self._update_ring()

    def _may_forward(self, member: Member) -> bool:
        """Whether a node that has left may still run. After a restart, this node has yet to call it."""
        if (peer := self.roster.peers.get(member.name)) is not None:
            return peer.liveness is not Liveness.DOWN or peer.reason == NOT_YET
        return self.plans.plan is not None and member.status is not Status.FORGOTTEN

    def _fits_file(self, members: list[Member]) -> bool:
        plan = Plan.of([one.node for one in members], 0, spreads=True)
        are_on_ring = all([is_on_ring(one, self._ring_size) for one in members])
        return are_on_ring and not self.plans.why_not(self.own, plan)

    @property
    def _has_only_file(self) -> bool:
        """Whether nothing but the file tells this node of the ring."""
        if self.plans.plan is not None or self.roster.holdings.ring is not None:
            return False
        return digest_of(self.roster.own.view.nodes.values()) == digest_of(self.listed.values())

    @property
    def presumed_ring(self) -> View:
        """The ring of data that names none. Older versions needed tokens to divide a rack with seeds."""
        view, nodes = self.roster.own.view, self.roster.settings.without_seeds
        return View.of(nodes, view.partitioner) if nodes and self._lacks_members else view

    def _note_durability(self, told: Iterable[Member]) -> None:
        """Without seeds, note who keeps its data. Engines change, and this node's file may not know."""
        for member in told:
            known = self.known.get(member.name)
            if known is not None and known is not self.own and member.is_durable is not None:
                self._put(evolve(known, is_durable=member.is_durable))

    def _recall(self, owner: str, stored: list[Member], plan: bytes) -> None:
        self.plans.recall(plan, is_own=owner == self.own.name)
        self._digest = None
        self._note_newcomers(self.known.keys() - {self.own.name, *[member.name for member in stored]})
        for member in stored:
            is_renamed = member.name == owner and why_not_beside(member, [self.own], self._ring_size)
            if member.name != self.own.name and not is_renamed and is_on_ring(member, self._ring_size):
                self._put(member)
        self._settle_tokens(stored)
        if owner == self.own.name and not self.roster.store.start.may_lack_writes:
            self._recalled = [one.name for one in stored if one.status is not Status.FORGOTTEN]
        self._update_ring()

    def _settle_tokens(self, told: list[Member]) -> bool:
        """Take the tokens of an earlier run, whatever the file says. Return whether the entry has changed."""
        self._drop_guesses()
        own = self.own
        before = next((member for member in told if member.name == own.name), own)
        if self._may_be_owner:
            is_owner = bool(before.tokens) and before.status is not Status.FORGOTTEN
            if is_owner or self.plans.plan is not None:
                self._put(as_owner(own))
                self._announce(before.tokens if is_owner else own.pending)
            return not self._may_be_owner
        tokens = before.tokens if self._may_keep(before, told) else own.tokens
        is_same = evolve(before, state=own.state, is_durable=own.is_durable) == own
        if tokens == own.tokens and (own.incarnation or is_same):
            return False
        self._announce(tokens)
        self._drop_guesses()
        return True

    def _drop_guesses(self) -> None:
        """A file without tokens gives a rack to its first node, which may be new. The real owner keeps it."""
        if not self.roster.settings.has_tokens and self.plans.plan is None:
            for member in overruled(self.known.values()):
                self._put(evolve(member, tokens=()))

    def _may_keep(self, before: Member, told: list[Member]) -> bool:
        roster, own = self.roster, self.own
        if roster.has_served or self.plans.plan is not None:
            return False
        is_here = (before.datacenter, before.rack) == (own.datacenter, own.rack)
        if not is_here or before.status is Status.FORGOTTEN or not before.tokens:
            return False
        # What only this node's file suggests does not count.
        owners = {member.name for member in told if member.tokens}
        others = [member for member in self.known.values() if member.incarnation or member.name in owners]
        return why_not_beside(before, others, self._ring_size) is None

    def keep(self) -> None:
        """Store the members and the plan. A cache stores none: it has nothing to lose by starting alone."""
        roster = self.roster
        if self._lacks_members and len(self.known) == 1:
            return  # or the next start would be sure that there are no others
        if self._has_begun and roster.store.capabilities.is_scannable:
            # A node that has just got a disk must remember its loss until it has copied.
            has_lost = is_beside_disks(roster.store.start.members) and not roster.has_served
            self._kept_since_ms = roster.runs.since_ms
            members = encode_members(
                roster.settings.cluster,
                self.own.name,
                self.known.values(),
                self.plans.stored(),
                roster.identity.founders,
                is_beside_disks=has_lost or self._is_beside_disks,
                since_ms=roster.runs.since_ms,
                saved_syncs=roster.holdings.saved_syncs,
            )
            roster.store.metadata.keep_members(members)

    def keep_age(self) -> None:
        """Store the members if the cluster's age has changed, which goes with them."""
        if self._kept_since_ms != self.roster.runs.since_ms:
            self.keep()

    @property
    def may_lack_others(self) -> bool:
        """Whether this node knows only itself, although its seeds or its data suggest other nodes."""
        if not self.has_seeds or len(self.known) > 1:
            return False
        return not self.seeds.are_connected or self.had_others

    @property
    def lacks_list(self) -> bool:
        """Whether this node has seeds, but no list of them yet."""
        return self.has_seeds and self.seeds.are_unknown

    @property
    def _is_sure_of_ring(self) -> bool:
        """Whether this node's data has a ring that is no guess."""
        return self.roster.holdings.ring is not None and not self.roster.holdings.is_guess

    @property
    def is_finding_members(self) -> bool:
        """Whether this node has yet to find out if it has the members of its cluster."""
        return not (self.is_introduced and self._is_sure_of_ring)

    @property
    def needs_no_seeds(self) -> bool:
        """Whether its data names the cluster. A backup, or data of an older version, may name too few."""
        knows_others = len(self.known) > 1 and not self.roster.holdings.may_predate_moves
        return self._is_sure_of_ring and (knows_others or self._was_alone)

    @property
    def is_only_seed(self) -> bool:
        """Whether there are other machines, but neither its seeds nor its file name one.

        The processes of one machine lose their data together."""
        siblings, peers = self.roster.settings.siblings, self.roster.peers
        if self.listed.keys() - {self.own.name, *siblings} or peers.keys() <= siblings:
            return False
        return self.seeds.name_only({name: address_of(peers[name].node) for name in peers.keys() & siblings})

    def keeps_data(self, name: str) -> bool:
        """Whether a member's data may outlive it.

        If the file cannot tell, it does if this node's does, or if only an older version tells of it."""
        identity, member = self.roster.identity, self.known.get(name)
        if name in identity.durable_nodes or (
            identity.is_durable and (self.has_seeds or name not in self.listed)
        ):
            return True
        if member is None:
            return False
        if member.is_durable is not None:
            return member.is_durable
        return self.has_seeds and bool(member.incarnation) and name not in self.listed

    @property
    def _is_beside_disks(self) -> bool:
        """Whether this node's data ends with it, but another member has run, and may keep its own."""
        roster = self.roster
        present = [one for one in self.known.values() if one.status is not Status.FORGOTTEN]
        if roster.runs.since_ms and not roster.identity.founders:  # a file may list nodes that never ran
            present = [one for one in present if one.incarnation or one.is_durable]
        return not roster.identity.is_durable and any([self.keeps_data(one.name) for one in present])

    @property
    def unmet_seeds(self) -> list[Address]:
        """The seeds that this node has never known as members."""
        return self.seeds.unmet(self.known)

    @property
    def no_quorum(self) -> str | None:
        """Why there is no quorum while this node cannot count its replicas."""
        if self.roster.holdings.is_guess:
            return UNANSWERED_SEEDS
        return UNKNOWN_CLUSTER if self._lacks_members and self.may_lack_others else None

    def is_unknown_to(self, peer: Peer) -> bool:
        """Whether a peer runs with `[[nodes]]` that lack this node."""
        return peer.refusal.startswith(unknown_peer(self.own.name))

    def is_displaced(self, peer: Peer) -> bool:
        """Whether another node has the peer's last known address now."""
        present = [self.roster.node, *[other.node for other in self.roster.awake if other.is_open]]
        return self.has_seeds and address_of(peer.node) in map(address_of, present)

    # Sending

    def packed(self) -> list[bytes]:
        """All members, encoded for a frame. A file that may have been edited is no ring for others."""
        if not self.has_seeds and self._has_only_file:
            return []
        return [encode_member(self._now(member)) for member in self.known.values()]

    def _now(self, member: Member) -> Member:
        """A member with its latest known state."""
        if member.name == self.own.name:
            return evolve(member, state=self.roster.own.state)
        return evolve(member, state=self.state_of(member))

    def state_of(self, member: Member) -> NodeState:
        """A member's state: as it reported to this node, or as others say."""
        peer = self.roster.peers.get(member.name)
        return member.state if peer is None or not peer.is_up else peer.state

    @property
    def digest(self) -> int:
        """A hash that is equal on nodes that know the same members and the same plan."""
        if self._digest is None:
            members = sorted([(member.name, *member.precedence) for member in self.known.values()])
            if not self.has_seeds:  # the files differ during an edit
                members = [("", 0 if self.plans.plan else self.roster.own.view.ring, 0)]
            # These can become owners without a new version.
            unsure = sorted([one.name for one in self.known.values() if one.pending and not one.incarnation])
            text = repr(members) + "".join(unsure)
            self._digest = int(xxhash.xxh3_64_intdigest(text.encode() + self.plans.packed))
        return self._digest

    def _put(self, member: Member) -> None:
        self.known[member.name], self._digest = member, None

    def exchange(self, peer: Peer) -> None:
        """Compare members with a peer, and exchange them if they differ."""
        if peer.is_open and (self.has_seeds or self.plans.plan is not None or not peer.has_same_ring):
            self._send(peer, [])

    def _send(self, peer: Peer, members: list[bytes]) -> None:
        def answered(answer: Any) -> None:
            if not isinstance(answer, KnownMembers):
                return  # the link has ended
            told = list(map(decode_member, answer.members))
            self.hear(told, answer.plan)
            self._find_out(peer.name, told)
            if not members and answer.digest != self.digest and peer.is_open and (own := self.packed()):
                self._send(peer, own)

        plan = self.plans.packed if members else b""
        digest = 0 if self._may_be_owner else self.digest  # the digest does not cover tokens
        self.roster.broadcasts.send(peer, ExchangeMembers(digest, members, plan), answered)

    def _on_all(self, theirs: ExchangeMembers) -> KnownMembers:
        self.hear(map(decode_member, theirs.members), theirs.plan)
        if theirs.digest == self.digest:
            return KnownMembers(self.digest, [])
        return KnownMembers(self.digest, self.packed(), self.plans.packed)

    def _on_plan(self, news: PlanChanged) -> bool:
        self.hear([], news.plan)
        return self.plans.packed == news.plan

    def _spread_plan(self) -> None:
        def answered(peer: Peer, has_it: Any) -> None:
            if has_it is False:
                self.exchange(peer)

        for peer in list(self.roster.awake):
            if peer.is_open:
                self.roster.broadcasts.send(peer, PlanChanged(self.plans.packed), partial(answered, peer))

    def _on_news(self, news: MembersChanged) -> int:
        self.hear(map(decode_member, news.members))
        return 1

    def _spread(self, news: Iterable[Member]) -> None:
        members = [encode_member(self._now(member)) for member in news]
        for peer in list(self.roster.awake):
            if peer.is_open:
                self.roster.broadcasts.send(peer, MembersChanged(members))

    def ring_differs(self, peer: Peer) -> None:
        """Exchange members with a peer whose ring has changed and differs from this node's."""
        if not peer.has_same_ring:
            self.exchange(peer)

    # Receiving

    def hear(self, members: Iterable[Member], plan: bytes = b"") -> None:
        """Merge members that another node has sent, and its plan."""
        members = list(members)
        if not self.has_seeds:
            self._hear_ring([one for one in members if one.status is not Status.FORGOTTEN], plan)
            return
        news = [member for member in members if member.name != self.own.name and self._is_news(member)]
        newcomers = [member.name for member in news if member.name not in self.known]
        for member in news:
            self._put(member)
        is_new_plan = self.plans.take(plan, self.known, self.roster.holdings.former_nodes)
        if self._settle_tokens(members):
            news.append(self.own)
        for member in members:
            if member.name == self.own.name and not self._may_be_owner:
                self._hear_of_us(member)
        if news or is_new_plan:
            self._digest = None
            self.keep()
            self._update_ring()
            if newcomers:
                self._note_newcomers(newcomers)
                self._note_own_data(newcomers)
                self._spread_latecomers()
        if news:  # as they are now, or two nodes would keep sending each other a dropped guess
            self._spread([self.known[member.name] for member in news])
        if is_new_plan:
            self.roster.log("plan.adopted", **self.plans.facts())
            self._spread_plan()
            self.hear(self.plans.forgotten(self.known))

    def _hear_ring(self, members: list[Member], plan: bytes) -> None:
        """Without seeds, take a newer plan. A node that has no ring yet also takes that of the members."""
        is_new_plan = self.plans.take(plan, {one.name: one for one in members} | self.known, {})
        if is_new_plan or (members and not plan and self._has_only_file and self._fits_file(members)):
            self._use_ring(members)
            self._digest = None
            self.keep()
        if is_new_plan:
            self.roster.log("plan.adopted", **self.plans.facts())
            self._spread_plan()

    def _note_newcomers(self, names: Collection[str]) -> None:
        """Note that the tombstones so far were collected without these nodes, which may bring data."""
        roster = self.roster
        if roster.has_served and not self._is_empty:  # a round may be under way
            roster.latecomers.note(names, cutoff_at(roster.turn.now_ms))
        elif not self._lacks_members:  # data of an older version may have known them
            roster.latecomers.note(names, max(roster.store.cutoffs))

    def _note_own_data(self, newcomers: list[str]) -> None:
        """Note that the others have collected tombstones without the writes that this node took alone.

        They cannot know that if it was wiped. A backup or data of an older version may just be outdated."""
        roster = self.roster
        was_alone = self.known.keys() <= {self.own.name, *newcomers}
        if was_alone and not (self._is_empty or self._lacks_members or roster.store.start.may_lack_writes):
            roster.latecomers.note([self.own.name], cutoff_at(roster.turn.now_ms))

    def note_late(self, names: Collection[str]) -> None:
        """Note that these members have had no part in any cutoff so far."""
        self.roster.latecomers.note(names, cutoff_at(self.roster.turn.now_ms))
        self._spread_latecomers()

    def _spread_latecomers(self) -> None:
        self.roster.identity.keep()
        for peer in list(self.roster.neighbours.chosen):
            self.tell_latecomers(peer)

    def tell_latecomers(self, peer: Peer) -> None:
        """Send the latecomers to a peer that may get this node's cutoffs. A new link carries them anyway."""
        if peer.is_open and (entries := self.roster.latecomers.entries()):
            self.roster.broadcasts.send(peer, Share(LATECOMERS, entries))

    def _is_unread(self, name: str) -> bool:
        peer = self.roster.peers.get(name)
        return peer is not None and not peer.was_learned and bool(self.roster.replica.slots_shared_with(peer))

    def _is_news(self, member: Member) -> bool:
        known = self.known.get(member.name)
        if known is not None and member.precedence <= known.precedence and not self._corrects(member, known):
            return False
        if member.status is Status.FORGOTTEN and self._will_refute(member):
            return False
        return is_on_ring(member, self._ring_size)

    def _corrects(self, member: Member, known: Member) -> bool:
        """Whether another node knows better than this one's file which tokens a silent member has.

        Or this node has its entry from an older version, which drops `is_durable` and some ports."""
        if member.is_durable is not None and known.is_durable is None:
            is_same_version = bool(member.incarnation) and member.precedence == known.precedence
            if is_same_version or evolve(member, is_durable=None, state=known.state) == known:
                return True
        if known.pending and not known.incarnation:  # a file lists it as an owner
            return bool(member.tokens) and member.status is known.status
        if self.roster.has_served or self.roster.settings.has_tokens:
            return False
        is_guess = not known.incarnation and member.status is known.status
        listed = self.listed.get(member.name)
        return is_guess and member.tokens not in ((), known.tokens, listed and listed.tokens)

    @property
    def _ring_size(self) -> int:
        return self.roster.own.view.partitioner.ring_size

    def _will_refute(self, member: Member) -> bool:
        """Whether a member that should be forgotten is connected; it is informed, and refutes that."""
        peer = self.roster.peers.get(member.name)
        if peer is None or not peer.is_open:
            return False
        self.roster.broadcasts.send(peer, MembersChanged([encode_member(member)]))
        return True

    def _hear_of_us(self, member: Member) -> None:
        """Refute a wrong entry about this node with a higher incarnation."""
        is_worse = member.incarnation == self.own.incarnation and member.status is not self.own.status
        is_due = self.roster.turn.mono_s - self._refuted_s >= _REFUTE_S  # or the next exchange repeats it
        if (member.incarnation > self.own.incarnation or is_worse) and is_due:
            self._refuted_s = self.roster.turn.mono_s
            self.roster.log("member.contradicted", told=member.status.name)
            self._announce(self.own.tokens, member.incarnation)
            self.roster.neighbours.call_all()
            self._spread([self.own])

    def _update_ring(self) -> None:
        """Rebuild the ring if its nodes have changed."""
        unheard = [one for one in self._unheard() if one.name == self.own.name or not self.is_introduced]
        known = (
            self.known
            if self.roster.holdings.ring and not self.roster.has_served
            else self.known | {one.name: one for one in unheard}
        )
        nodes, plan, settings = self.plans.nodes(known), self.plans.plan, self.roster.settings
        spread, settings.spreads = settings.spreads, settings.spreads if plan is None else plan.spreads
        if spread != settings.spreads or {node.name: node for node in nodes} != dict(
            self.roster.own.view.nodes
        ):
            self.adopt(nodes)
        self.on_plan()

    # Admission

    def why_foreign(self, protocol: int, cluster: str, fingerprint: str) -> str | None:
        """Why a caller belongs to another cluster; None if it does not."""
        settings = self.roster.settings
        if protocol != PROTOCOL:
            return f"you speak peer protocol {protocol}, this node {PROTOCOL}"
        if cluster != settings.cluster:
            return f"you are of cluster {cluster!r}, this node of {settings.cluster!r}"
        is_planned = self.plans.plan is not None and fingerprint == settings.other_fingerprint
        if fingerprint != settings.fingerprint and not is_planned:
            return (
                f"your partitioner is {fingerprint}, this node's {settings.fingerprint}: copy these settings"
                " from the cluster's file"
            )
        return None

    def why_refuse(self, name: str, datacenter: str, rack: str) -> str | None:
        """Why a HELLO does not match a known peer; None if it does."""
        peer = self.roster.peers.get(name)
        if peer is None:
            return unknown_peer(name)
        node = peer.node
        if (node.datacenter, node.rack) != (datacenter, rack):
            return f"{name!r} is in {node.datacenter}/{node.rack} here, you say {datacenter}/{rack}"
        return None

    def introduce(self, members: Iterable[bytes], *, asks: bool = False) -> str | None:
        """Add the members that a caller sends about itself. Returns why one cannot be a member, or None.

        With `asks`, a forgotten member is accepted: the answer informs it, so that it can refute that."""
        for packed in members:
            member = decode_member(packed)
            reason = self._why_not(member) or (None if asks else self._why_gone(member))
            if reason is not None:
                return reason
            if self.has_seeds and member.name != self.own.name:
                if asks and member.tokens and member.state is NodeState.NORMAL:
                    self._withhold_if_unused()
                self.hear([member])
            elif not self.has_seeds and member.is_durable not in (None, self.known[member.name].is_durable):
                self._note_durability([member])
                self.keep()
        return None

    def _why_not(self, member: Member) -> str | None:
        if member.name == self.own.name:
            is_us = member.incarnation == self.own.incarnation
            return None if is_us else f"{member.name!r} is the name of this node"
        known = self.known.get(member.name)
        if known is None:
            if not self.has_seeds:
                return f"{unknown_peer(member.name)}, and cluster.seeds is not given"
            placed = member if self.plans.plan is None else evolve(member, tokens=(), pending=())
            return why_not_beside(placed, self.known.values(), self._ring_size)
        peer = self.roster.peers.get(member.name)
        if self.has_seeds and peer is not None and peer.is_open and address_of(known) != address_of(member):
            return f"there is a {member.name!r} already, at {known.host} port {known.peer_port}"
        return self.plans.why_not(member, self.plans.plan)

    def _why_gone(self, member: Member) -> str | None:
        known = self.known.get(member.name)
        if known is None or known.status is not Status.FORGOTTEN or member.incarnation > known.incarnation:
            return None
        return f"{member.name!r} was forgotten"

    def why_keep(self, name: str) -> str | None:
        """Why a member cannot be forgotten now; None if it can."""
        peer = self.roster.peers.get(name)
        if peer is not None:
            peer.use()  # if it sleeps, a call shows sooner than gossip whether it runs
        is_down = peer is None or peer.liveness is Liveness.DOWN
        return None if is_down else f"{name} is not known to be down: stop it first"

    def forget(self, name: str, then: Callable[[str | None], None] = lambda refusal: None) -> None:
        """Remove a member that is down from the ring for good.

        `then` gets None when the peers that are up know that, since this node may be killed at any time."""
        if (refusal := self.why_keep(name)) is not None:
            then(refusal)
            return
        gone = evolve(self.known[name], status=Status.FORGOTTEN)
        self.give_up(name)
        self.hear([gone])
        self.roster.broadcasts.send_all(MembersChanged([encode_member(gone)]), lambda _: then(None))

    def give_up(self, name: str) -> None:
        """Let all running nodes do without the slots that only this member has."""
        self._on_forgetting(call := Forgetting(name))
        self.roster.broadcasts.tell_all(call, but=name)

    def _on_forgetting(self, call: Forgetting) -> int:
        running = [
            peer.name for peer in self.roster.peers.values() if peer.is_up and peer.name != call.member
        ]
        self.roster.holdings.give_up(call.member, [self.own.name, *running], self.roster.own.view)
        return 1

    # Seeds

    def to_ask(self, listed: Collection[Address] | None) -> list[Address]:
        """The seeds and members without a connection, which should be asked for their members.

        If there are none, this node is the first of its cluster."""
        peers = self.roster.peers
        addresses = {name: address_of(peer.node) for name, peer in peers.items()}
        return self.seeds.check(listed, address_of(self.own), addresses, {n for n in peers if peers[n].is_up})

    def answered(
        self, address: Address, name: str, members: Iterable[bytes], plan: bytes = b""
    ) -> str | None:
        """Merge the answer of the seed `name`. Return why this node cannot join, or None."""
        if name == self.own.name:
            self.seeds.ourselves.add(address)
            return None
        told = list(map(decode_member, members))
        self.hear(told, plan)
        if self.seeds.answered.get(address) != name:
            self.seeds.answered[address] = name
            self.roster.identity.keep()
        if reason := self._find_out(name, told):
            self.seeds.refused(address, reason)
            return reason
        self.seeds.refusals.pop(address, None)
        # Another process of this machine knows no more than this one.
        if not (self._may_be_owner and name in self.roster.settings.siblings):
            self._has_answer = True
            if self._knows_enough([one for one in self.seeds.silent if one != address]):
                self._introduced("a seed sent the members")
        return None

    def _knows_enough(self, silent: Collection[Address | str]) -> bool:
        """Whether the answers so far show the cluster, although these seeds have given none.

        New nodes that only know each other must not begin a ring beside the one of a seed that is slower,
        or refuses them."""
        if self._does_any_serve:
            return not self._may_be_owner  # one that serves decides if this node is new
        # A node that was stopped while it was refused has a snapshot, but no range.
        is_still_refused = self.seeds.refusals and self.roster.holdings.ring is None
        if self.roster.store.is_restored and not (self._may_be_owner or is_still_refused):
            return True
        return not self.seeds.may_know_more(silent, self.known)

    def give_way(self, refusal: str) -> None:
        """Give up the token that this node has for lack of a configured one, if its rack has an owner."""
        roster, own = self.roster, self.own
        if (
            not (self.has_seeds and as_owner(own).tokens and is_token_taken(refusal))
            or roster.settings.has_tokens
        ):
            return
        is_new = not (roster.has_served or roster.holdings.ring) or self._is_unused  # its seeds may be late
        if is_new or self.plans.plan is not None:  # a node that has missed the plan still compares tokens
            self._put(as_owner(own))
            self._announce(())
            self._update_ring()
            self._spread([self.own])

    @property
    def begins_no_cluster(self) -> bool:
        """Whether this node is alone, and can only join others."""
        return len(self.known) == 1 and not as_owner(self.own).tokens and self.plans.plan is None

    def admit_stranger(self) -> bool:
        """Take an unknown caller's cluster if the seeds have had their time, or else delay the start for it.

        They may all have been replaced. A node that began empty would then serve a second, empty cluster."""
        if self.roster.store.is_restored and not self._is_empty:
            return False
        if self._waited_s > self.wait_s:
            return True
        self._stranger_s = self.roster.turn.mono_s
        return False

    @property
    def _waited_s(self) -> float:
        return 0.0 if self._since_s is None else self.roster.turn.mono_s - self._since_s

    @property
    def waits_for(self) -> str:
        """The silent seeds that keep this node from serving, after they have had their time."""
        return "" if self.is_introduced or self._waited_s <= self.wait_s else self.seeds.why_silent

    @property
    def _awaited_seeds(self) -> Collection[Address | str]:
        """The silent seeds. After their time, only those that hang: they have started, and may have data."""
        if self._waited_s <= self.wait_s:
            return self.seeds.silent
        hanging = () if self.roster.settings.accepts_loss else self.seeds.hanging
        return [one for one in self.seeds.silent if one in hanging]

    def _wait_for_seeds(self) -> None:
        if self.begins_no_cluster:
            return
        waited_s = self._waited_s
        # Stored members that connect before the first question are not asked.
        is_connected = self._is_sure_of_ring and any([peer.is_open for peer in self.roster.awake])
        has_answer = self._has_answer or (is_connected and waited_s > self.wait_s)
        serving = next((peer for peer in self.roster.peers.values() if peer.is_serving), None)
        if serving is not None and self._may_be_owner:
            self.exchange(serving)
        elif serving is not None:
            self._introduced("a serving node sent the members")
        elif has_answer and self._knows_enough(self._awaited_seeds):
            self._introduced("a seed sent the members")
        elif self.seeds.are_connected and (self._was_alone or waited_s > FIRST_S):
            self._introduced("there is no other node to ask")
        elif waited_s > self.wait_s and not self.seeds.refusals and not self._may_be_missing_others:
            self._introduced("no seed answered in time")

    @property
    def _was_alone(self) -> bool:
        """Whether its data shows that no node will call. A run that has not served has not found that out."""
        has_served = self.roster.holdings.ring is not None
        return self._recalled == [] or (self._recalled == [self.own.name] and has_served)

    @property
    def _may_be_missing_others(self) -> bool:
        """Whether a silent seed may belong to a running cluster while this node has no data.

        A refused connection and a missing list count as answers."""
        # A node that was stopped while it waited has a snapshot, but no range and no other member.
        is_new = self.roster.holdings.ring is None and len(self.known) == 1
        return bool(self.seeds.silent) and (is_new or not self.roster.store.is_restored)

    @property
    def _may_be_called(self) -> bool:
        """Whether a running cluster may be about to call. If all its seeds are empty, they do not know it."""
        roster, now_s = self.roster, self.roster.turn.mono_s
        is_new = (
            roster.store.capabilities.is_scannable and roster.holdings.ring is None and not self._was_alone
        )
        return (is_new and self._waited_s < min(FIRST_S, self.wait_s)) or now_s - self._stranger_s < FIRST_S

    def _introduced(self, how: str) -> None:
        if self._was_learner and self._may_be_owner:
            return  # it begins no ring, but waits for the owners
        if self._may_be_called and not self._does_any_serve:
            return
        if not self.is_introduced:
            self.is_introduced = True
            self._begin_ring()
            self.roster.log("members.introduced", how=how, members=len(self.known))
            if self.may_lack_others:
                self.roster.log("members.alone")

    def tick(self) -> None:
        """Wait for seeds, and exchange members with a random peer when due."""
        now = self.roster.turn.mono_s
        if self.has_seeds:
            self._find_cluster(now)
        elif self._has_stopped_leaver:
            self._use_ring(list(self.known.values()))
            self.keep()
        if now - self._exchanged_s >= EXCHANGE_S:
            self._exchanged_s = now
            peers = [peer for peer in self.roster.awake if peer.is_open]
            if not self.has_seeds and self.plans.plan is None:
                peers = [peer for peer in peers if not peer.has_same_ring]
            if peers:
                self.exchange(peers[int(self.roster.keyspace.rng.random() * len(peers))])

    @property
    def _has_stopped_leaver(self) -> bool:
        plan = self.plans.plan
        if plan is None or len(self.known) == len(self.listed):
            return False
        unlisted = [one for name, one in self.known.items() if name in self.roster.peers.keys() - self.listed]
        return any([plan.share(one.name) is None and not self._may_forward(one) for one in unlisted])

    def _find_cluster(self, now: float) -> None:
        self._since_s = now if self._since_s is None else self._since_s
        if not self.is_introduced:
            self._wait_for_seeds()
        if self._may_be_owner:
            if self.roster.has_served and now - self._withheld_s > FIRST_S:  # it has met no cluster
                self._own_tokens()
        elif self.roster.has_served and not self.own.incarnation:
            self._announce(self.own.tokens)
            self.keep()
            self._spread([self.own])
