"""Find the cluster by its seeds, which answer with the members that they know (`question.py`).

1. A node serves only after it is **introduced**: it has the members of its cluster.
2. An empty node gets them only from a node that serves, or by creating the cluster (`bootstrap/creation.py`).
3. A node with data has them already. It gives its seeds some time to tell of changes.
4. All nodes may have moved while they were stopped. So if the file gives a stored member another address,
   both are asked. That of the file is no seed, and so makes no caller familiar. It is given up when the
   member is found or forgotten, because the file may be the outdated one.
"""

from collections.abc import Callable, Collection, Iterable
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.map.founding import FIRST_S
from trio_dynomite.cluster.map.seeds import SOURCE, Address, Seeds, address_of
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import decode_member, encode_member

if TYPE_CHECKING:
    from trio_dynomite.cluster.map.exchanges import Exchanges
    from trio_dynomite.cluster.map.founding import Founding
    from trio_dynomite.cluster.map.stored import StoredMembers
    from trio_dynomite.cluster.map.table import MemberTable
    from trio_dynomite.cluster.recovery.data_ring import DataRing
    from trio_dynomite.model import Node

UNKNOWN_CLUSTER = (
    "needs the other nodes, which this node's data of an older version does not name: start one of them, or"
    " start this node once without cluster.seeds if there are none"
)


@define(eq=False)
class Discovery:
    """One node's search for its cluster."""

    roster: Roster
    table: MemberTable
    founding: Founding
    stored: StoredMembers
    exchanges: Exchanges
    data_ring: DataRing
    keep_seeds: Callable[[], None]
    """Stores who has answered at which address."""
    seeds: Seeds = field(factory=Seeds)
    wait_s: float = 0.0
    """How long to wait for silent seeds."""
    _since_s: float | None = None
    _stranger_s: float = -inf
    """When a node of a running cluster last called that this one will take later."""
    _in_file: dict[str, Node] | None = None
    """The members of rule 4 that are yet to be found; None before the first question."""

    def open(self, wait_s: float) -> None:
        """Allow nodes to join. This node asks its seeds first, and waits up to `wait_s` for an answer."""
        self.table.allow_joins()
        self.wait_s = wait_s
        self.seeds.silent = [SOURCE]  # opening the ports can take longer than `wait_s`

    # Questions

    def to_ask(self, listed: Collection[Address] | None) -> list[Address]:
        """The seeds and members without a connection, which should be asked for their members.

        If there are none, this node is the first of its cluster."""
        peers = self.roster.peers
        self._in_file = {
            name: node
            for name, node in (self.table.listed if self._in_file is None else self._in_file).items()
            if name in peers and not peers[name].is_open and address_of(peers[name].node) != address_of(node)
        }
        up = {name: address_of(peer.node) for name, peer in peers.items() if peer.is_up}
        away = [address_of(node) for node in self._whereabouts if node.name not in up]
        return self.seeds.check(listed, address_of(self.table.own), up, away)

    @property
    def _whereabouts(self) -> list[Node]:
        """The peers as last known, and then as in the file."""
        return [*[peer.node for peer in self.roster.peers.values()], *(self._in_file or {}).values()]

    def expected_at(self, address: Address) -> str | None:
        """The member that a question to this address is meant for; "" for a seed, None after CLUSTER MEET."""
        if address in self.seeds.met:
            return None
        peers = self.roster.peers
        answered = self.seeds.answered.get(address, "")  # a seed may announce another host name
        found = (node.name for node in self._whereabouts if address_of(node) == address)
        return next(found, answered if answered in peers else "")

    def introduction(self, address: Address) -> bytes:
        """This node's entry, for a question to the seed at this address."""
        if address in self.seeds.met:
            self.founding.withhold_if_unused()
        return encode_member(self.table.with_state(self.table.own))

    def answered(
        self, address: Address, name: str, members: Iterable[bytes], cluster_map: bytes = b""
    ) -> str | None:
        """Merge the answer of the seed `name`. Return why this node cannot join, or None."""
        if name == self.table.own.name:
            self.seeds.ourselves.add(address)
            return None
        told = list(map(decode_member, members))
        self.exchanges.hear(told, cluster_map)
        if self.seeds.answered.get(address) != name:
            self.seeds.answered[address] = name
            self.keep_seeds()
        if reason := self.exchanges.find_own_place(name, told):
            self.seeds.refused(address, reason)
            return reason
        self.seeds.refusals.pop(address, None)
        if not self.table.may_be_owner and (self.table.does_any_serve or self._has_members):
            self.introduce("a seed sent the members")
        return None

    def drop_default_token(self, refusal: str) -> None:
        """Join without a token if a peer refuses the one that this node has only by default."""
        if self.founding.give_up_token(refusal):
            self.exchanges.publish([self.table.own])

    def take_default_token(self) -> bool:
        """Take it back, since seeds of one rack have yielded to each other. Return whether there is one."""
        listed = self.table.listed.get(self.table.own.name)
        if listed is None or not listed.tokens or self.roster.settings.has_tokens:
            return False
        self.table.announce(listed.tokens)
        self.exchanges.publish([self.table.own])
        return True

    def admit_stranger(self) -> bool:
        """Take an unknown caller's cluster if the seeds have had their time, or else delay the start for it.

        They may all have been replaced. A node that began empty would then serve a second, empty cluster."""
        if self.roster.store.is_restored and not self.roster.store.is_empty:
            return False
        if self._waited_s > self.wait_s:
            return True
        self._stranger_s = self.roster.turn.mono_s
        return False

    # Waiting

    def tick(self) -> None:
        """Stop waiting for the seeds when they have said enough, or have had their time."""
        if not self.table.has_seeds:
            return
        self._since_s = self.roster.turn.mono_s if self._since_s is None else self._since_s
        if not self.table.is_introduced:
            self._wait_for_seeds()
        if self.founding.confirm():
            self.exchanges.publish([self.table.own])

    def _wait_for_seeds(self) -> None:
        serving = next((peer for peer in self.roster.peers.values() if peer.is_serving), None)
        if serving is not None and self.table.may_be_owner:
            self.exchanges.exchange(serving)
        elif serving is not None:
            self.introduce("a serving node sent the members")
        elif self._has_members and not self.founding.waits_for_owners and (how := self._how_without_seeds()):
            self.introduce(how)

    def _how_without_seeds(self) -> str:
        """Why a node with data need not wait for an answer any longer; "" if it does."""
        if self._is_last or (
            self.seeds.are_connected and (self.stored.was_alone or self._waited_s > FIRST_S)
        ):
            return "there is no other node to ask"
        # Stored members that connect before the first question are not asked.
        is_heard = any([peer.is_open for peer in self.roster.awake]) or not self.seeds.refusals
        return "no seed answered in time" if is_heard and self._waited_s > self.wait_s else ""

    def introduce(self, how: str) -> None:
        """Go on with the members that are known."""
        table = self.table
        if not table.is_introduced:
            table.is_introduced = True
            self.exchanges.publish(self.founding.begin_ring())
            self.roster.log("members.introduced", how=how, members=len(table.known))
            if self.may_lack_others:
                self.roster.log("members.alone")

    @property
    def has_had_data(self) -> bool:
        """Whether this node's directory shows that it has been in a cluster."""
        is_own_disk = self.stored.identity.is_durable and not self.roster.own.data.is_other_disk
        return self.data_ring.ring is not None or self.roster.store.start.has_lost_data or is_own_disk

    @property
    def _has_members(self) -> bool:
        """Rule 3. If the data is lost, only the cluster's id shows that the members have outlasted it."""
        is_blank = self.data_ring.ring is None and self.roster.store.start.has_lost_data
        return bool(self.stored.identity.founders) if is_blank else self.has_had_data

    @property
    def _is_last(self) -> bool:
        """Whether all other nodes were removed and have stopped. No epoch is made without this one."""
        known_map, seeds = self.table.known_map, self.seeds
        if not known_map.is_voted or seeds.silent or seeds.refusals or self.lacks_list or self.unmet_seeds:
            return False
        is_current = self.needs_no_seeds and self.roster.store.start.is_whole
        return is_current and [share.name for share in known_map.cluster_map.shares] == [known_map.me]

    @property
    def _waited_s(self) -> float:
        return 0.0 if self._since_s is None else self.roster.turn.mono_s - self._since_s

    def may_go_on_with(self, peers: int) -> bool:
        """Whether a cache may begin with so many peers: the seeds have had their time, and few are silent."""
        has_waited = self.table.has_seeds and self._waited_s > self.wait_s
        return has_waited and not self.seeds.refusals and len(self.seeds.silent) <= peers

    @property
    def may_be_called(self) -> bool:
        """Whether a running cluster may be about to call. If all its seeds are empty, they do not know it."""
        if self.table.is_introduced or self.stored.was_alone or not self.roster.settings.copies:
            return False
        return (
            self._waited_s < min(FIRST_S, self.wait_s) or self.roster.turn.mono_s - self._stranger_s < FIRST_S
        )

    # What may be missing

    @property
    def may_lack_others(self) -> bool:
        """Whether this node knows only itself, although its seeds or its data suggest other nodes."""
        if not self.table.has_seeds or len(self.table.known) > 1:
            return False
        return not self.seeds.are_connected or self.table.old.had_others

    @property
    def lacks_list(self) -> bool:
        """Whether this node has seeds, but no list of them yet."""
        return self.table.has_seeds and self.seeds.are_unknown

    @property
    def unmet_seeds(self) -> list[Address]:
        """The seeds that this node has never known as members."""
        return self.seeds.unmet(self.table.known)

    @property
    def no_quorum(self) -> str | None:
        """Why there is no quorum while this node cannot count its replicas."""
        return UNKNOWN_CLUSTER if self.table.old.lacks_members and self.may_lack_others else None

    @property
    def needs_no_seeds(self) -> bool:
        """Whether its data names the cluster. A backup, or data of an older version, may name too few."""
        knows_others = len(self.table.known) > 1 and not self.data_ring.may_predate_moves
        return self.data_ring.ring is not None and (knows_others or self.stored.was_alone)

    @property
    def is_only_seed(self) -> bool:
        """Whether there are other machines, but neither its seeds nor its file name one.

        The processes of one machine lose their data together."""
        siblings, peers = self.roster.settings.siblings, self.roster.peers
        if self.table.listed.keys() - {self.table.own.name, *siblings} or peers.keys() <= siblings:
            return False
        return self.seeds.name_only({name: address_of(peers[name].node) for name in peers.keys() & siblings})
