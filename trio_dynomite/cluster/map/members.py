"""Assembles the parts of the map. Each uses only those above it in `Members`."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.cluster.liveness.peer import NOT_YET, Liveness
from trio_dynomite.cluster.map.admission import Admission
from trio_dynomite.cluster.map.discovery import Discovery
from trio_dynomite.cluster.map.exchanges import Exchanges
from trio_dynomite.cluster.map.founding import Founding
from trio_dynomite.cluster.map.known_plan import KnownPlan
from trio_dynomite.cluster.map.last_ring import LastRing
from trio_dynomite.cluster.map.newcomers import Newcomers
from trio_dynomite.cluster.map.seeds import Address, Seeds
from trio_dynomite.cluster.map.stored import StoredMembers
from trio_dynomite.cluster.map.table import MemberTable
from trio_dynomite.membership.member import Member
from trio_dynomite.model import Node
from trio_dynomite.topology.view import View

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster


class Members:
    """The parts that know one node's members."""

    def __init__(
        self,
        roster: Roster,
        known: dict[str, Member],
        adopt: Callable[[list[Node]], None],
        on_plan: Callable[[], None],
    ) -> None:
        def is_down(name: str) -> bool:
            return roster.peers[name].liveness is Liveness.DOWN

        def may_run(name: str) -> bool:
            return not is_down(name) or roster.peers[name].reason == NOT_YET

        holdings, identity = roster.holdings, roster.identity
        self.table = table = MemberTable(roster, holdings, known, adopt, on_plan, may_run)
        self.founding = founding = Founding(roster, table, holdings)
        self.newcomers = newcomers = Newcomers(
            roster, table, roster.latecomers, roster.replica.slots_shared_with, identity.keep
        )
        roster.latecomers.on_heard = newcomers.spread_latecomers
        roster.replica.unread_until = partial(roster.latecomers.latest, newcomers.is_unread)
        self.stored = stored = StoredMembers(
            roster, table, founding, newcomers, identity, holdings, roster.runs
        )
        self.exchanges = exchanges = Exchanges(roster, table, founding, stored, newcomers, holdings)
        self.admission = Admission(roster, table, founding, stored, exchanges, holdings, is_down)
        self.discovery = Discovery(roster, table, founding, stored, exchanges, holdings, identity.keep)
        self.on_joined: Callable[[Peer], None] = lambda peer: None
        """Called with a new peer, to connect to it."""
        self.on_left: Callable[[Peer], None] = lambda peer: None
        """Called with a peer that has left the cluster."""
        self.admit_stranger = self.discovery.admit_stranger  # FORWARDER: old -> new
        self.begin = stored.begin  # FORWARDER: old -> new
        self.forget = self.admission.forget  # FORWARDER: old -> new
        self.give_way = self.discovery.give_way  # FORWARDER: old -> new
        self.hear = exchanges.hear  # FORWARDER: old -> new
        self.introduce = self.admission.introduce  # FORWARDER: old -> new
        self.is_displaced = self.admission.is_displaced  # FORWARDER: old -> new
        self.is_unknown_to = self.admission.is_unknown_to  # FORWARDER: old -> new
        self.keep = stored.keep  # FORWARDER: old -> new
        self.keep_age = stored.keep_age  # FORWARDER: old -> new
        self.keeps_data = stored.keeps_data  # FORWARDER: old -> new
        self.note_late = newcomers.note_late  # FORWARDER: old -> new
        self.open = self.discovery.open  # FORWARDER: old -> new
        self.packed = table.packed  # FORWARDER: old -> new
        self.state_of = table.state_of  # FORWARDER: old -> new
        self.tell_latecomers = newcomers.tell_latecomers  # FORWARDER: old -> new
        self.to_ask = self.discovery.to_ask  # FORWARDER: old -> new
        self.why_foreign = self.admission.why_foreign  # FORWARDER: old -> new
        self.why_keep = self.admission.why_keep  # FORWARDER: old -> new
        self.why_refuse = self.admission.why_refuse  # FORWARDER: old -> new
        self.roster = roster  # FORWARDER: roster -> discovery.roster
        self.exchange = exchanges.exchange  # FORWARDER: exchange -> exchanges.exchange
        self.ring_differs = exchanges.ring_differs  # FORWARDER: ring_differs -> exchanges.ring_differs

    def tick(self) -> None:
        """Let the parts do what is due."""
        self.discovery.tick()
        self.exchanges.tick()

    @property
    def had_others(self) -> bool:  # FORWARDER: had_others -> table.old.had_others
        """See `table.old`."""
        return self.table.old.had_others

    @property
    def has_seeds(self) -> bool:  # FORWARDER: has_seeds -> table.has_seeds
        """See `table`."""
        return self.table.has_seeds

    @property
    def known(self) -> dict[str, Member]:  # FORWARDER: known -> table.known
        """See `table`."""
        return self.table.known

    @property
    def lacks_list(self) -> bool:  # FORWARDER: lacks_list -> discovery.lacks_list
        """See `discovery`."""
        return self.discovery.lacks_list

    @property
    def last_ring(self) -> LastRing:  # FORWARDER: last_ring -> stored.last_ring
        """See `stored`."""
        return self.stored.last_ring

    @property
    def listed(self) -> dict[str, Node]:  # FORWARDER: listed -> table.listed
        """See `table`."""
        return self.table.listed

    @property
    def may_lack_others(self) -> bool:  # FORWARDER: may_lack_others -> discovery.may_lack_others
        """See `discovery`."""
        return self.discovery.may_lack_others

    @property
    def needs_no_seeds(self) -> bool:  # FORWARDER: needs_no_seeds -> discovery.needs_no_seeds
        """See `discovery`."""
        return self.discovery.needs_no_seeds

    @property
    def no_quorum(self) -> str | None:  # FORWARDER: no_quorum -> discovery.no_quorum
        """See `discovery`."""
        return self.discovery.no_quorum

    @property
    def own(self) -> Member:  # FORWARDER: own -> table.own
        """See `table`."""
        return self.table.own

    @property
    def plans(self) -> KnownPlan:  # FORWARDER: plans -> table.plans
        """See `table`."""
        return self.table.plans

    @property
    def presumed_ring(self) -> View:  # FORWARDER: presumed_ring -> stored.presumed_ring
        """See `stored`."""
        return self.stored.presumed_ring

    @property
    def seeds(self) -> Seeds:  # FORWARDER: seeds -> discovery.seeds
        """See `discovery`."""
        return self.discovery.seeds

    @property
    def unmet_seeds(self) -> list[Address]:  # FORWARDER: unmet_seeds -> discovery.unmet_seeds
        """See `discovery`."""
        return self.discovery.unmet_seeds

    @property
    def is_introduced(self) -> bool:  # FORWARDER: is_introduced -> table.is_introduced
        """See `table`."""
        return self.table.is_introduced
