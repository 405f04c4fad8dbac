"""Sync: read everything that one peer knows of the slots that both nodes have.

This node sends digests of slots. The records that differ come back, page by page (`sync_pages.py`), and are
merged. It is used for the initial sync of a node, by a new primary, and between two nodes that were
disconnected. It can be repeated at any time.
"""

from collections.abc import Callable
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST, Link
from trio_dynomite.cluster.recovery.horizon import Horizons, PeerHorizons
from trio_dynomite.cluster.recovery.non_owned import NonOwned
from trio_dynomite.cluster.recovery.page_slots import PageSlots
from trio_dynomite.cluster.recovery.parts import Parts, parts_for
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.recovery.sync_pages import (
    SYNC_PAGE_KEYS,
    divided,
    known_keys,
    known_part,
    whole_part,
)
from trio_dynomite.cluster.replication.pull import Pull
from trio_dynomite.data.effect import FIELDS
from trio_dynomite.data.stamp import is_partial, unpack
from trio_dynomite.protocol.messages import KnownKeys, NamedSlot, Slots
from trio_dynomite.storage.contract import SLOTS, SLOTS_OPEN, hash_of
from trio_dynomite.topology.spans import Spans, common, spans_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

SLOTS_A_PAGE = 2048


@define(eq=False)
class Sync:
    """One sync under way."""

    roster: Roster
    sources: Sources
    horizons: Horizons
    peer: Peer
    link: Link
    slots: list[int]
    """The slots that both nodes have."""
    on_done: Callable[[bool], None]
    """Called once. True if everything was read and neither node's view of the primaries changed meanwhile."""
    is_outdated: bool = False
    """This node's copy may have missed a collection of tombstones."""
    pace: Callable[[Callable[[], None]], None] | None = None
    """Called after each page, with the function that goes on. Without it, that runs in the next turn."""
    slots_a_page: int = SLOTS_A_PAGE
    records: int = 0
    """Number of records that were new here."""
    has_differences: bool = False
    """Whether there were any, or a large record differs that is being pulled."""
    view_number: int | None = None
    """The number of the peer's view."""
    primaries: list[str] = field(factory=list)
    """The primary of each replica set in the peer's view."""
    ring_digest: int = 0
    """The ring that those replica sets belong to."""
    withheld: set[int] = field(factory=set)
    """Slots of which the peer has left out keys, because their writes are unresolved."""
    _held: Spans = ((0, SLOTS - 1),)
    """The slots that the peer has held completely at every page."""
    _at: int = 0
    _own_view: int = 0
    peer_horizons: PeerHorizons = field(init=False)
    _is_peer_recovering: bool = False
    """At the last question."""
    _was_peer_behind: bool = False
    """It may have lacked acknowledged writes at some page."""
    _asked: dict[int, int] = field(factory=dict)
    """The digests of the last question, if it wanted horizons."""
    _named: list[NamedSlot] = field(factory=list)
    """Slots that differ, and whose keys are compared before the next slots."""
    _named_a_page: int = SLOTS_A_PAGE // 8
    """How many of them to ask for. It follows what the peer answers, since the rest is asked again."""
    _huge: dict[int, int] = field(factory=dict)
    """The named slots that are read in parts, and into how many they are divided."""
    _parts: Parts | None = None
    """Of the first named slot, while it is read in parts."""
    _part: int = 0
    _part_horizon: int = 0
    """The peer's horizon at the first part. It applies when all parts are here."""
    _cleaned: int | None = None
    """If that horizon may remove live records: how many parts have lost theirs."""

    @property
    def slots_left(self) -> int:
        """Number of slots still to be compared."""
        return max(0, len(self.slots) - self._at) + len(self._named)

    def __attrs_post_init__(self) -> None:
        roster, own, peer = self.roster, self.roster.own, self.peer
        served = own.ring if peer.is_source else None
        non_owned = NonOwned(
            own, self.sources.data_ring, self.horizons.runs, roster.replica, peer.name, served
        )
        self.peer_horizons = PeerHorizons(
            roster, self.horizons, peer, non_owned, self.withheld, self.is_outdated
        )

    def start(self) -> None:
        """Ask for the first page."""
        self._own_view = self.roster.own.view_number
        self._next()

    def note_read(self) -> None:
        """Note what this sync has brought, after it has ended."""
        own = self.roster.own
        self.sources.note_read(self.peer.name, self.withheld, is_behind=self._was_peer_behind)
        if own.fitness.lacks_data:
            own.data = own.data.copied(common(self._held, spans_of(self.slots)))

    def void(self) -> None:
        """Let it end as incomplete: what it has read may be gone."""
        self._own_view = -1

    def _fail(self) -> None:
        self.roster.store.early_horizons.pop(self, None)
        self.on_done(False)

    def _next(self) -> None:
        store = self.roster.store
        if self._named and (slot := self._named[0].slot) in self._huge:
            self._parts = self._parts or Parts(store, slot, self._huge[slot])
            if self._parts.sort():
                describe = known_part if self._cleaned is None else whole_part
                self._ask([slot], (describe(self._parts, self._part),))
            else:
                self.roster.turn.soon(self._next)
        elif self._named:
            is_far = self.roster.is_far(self.peer)
            count = self._named_a_page if is_far else store.slots_at_once(self._named_a_page)
            named = [one.slot for one in self._named[:count]]
            slots = store.leading(takewhile(lambda slot: slot not in self._huge, named), SYNC_PAGE_KEYS)
            if store.when_open(slots, lambda: self._ask_for_keys(slots), is_full=False):
                self._ask_for_keys(slots)
        elif self._at and self._at >= len(self.slots):
            self.peer.sync.all_pages_came()
            self.on_done(self.roster.own.view_number == self._own_view)
        else:
            self._ask(self.slots[self._at : self._at + self.slots_a_page])

    def _ask_for_keys(self, slots: list[int]) -> None:
        self._ask(slots, tuple([known_keys(self.roster.store, one) for one in self._named[: len(slots)]]))

    def _ask(self, slots: list[int], known: tuple[KnownKeys, ...] = ()) -> None:
        was_recovering = self.peer.name in self.horizons.runs.were_recovering
        self._is_peer_recovering = was_recovering and not self.peer.counts_for_quorums
        digests = self.roster.store.slot_digests(slots)
        is_part = self._parts is not None
        wants = not known and self.peer_horizons.is_wanted
        self._asked = dict(zip(slots, digests, strict=True)) if wants else {}
        self.link.sync(slots, digests, self._answered, known, is_part=is_part, wants_horizons=wants)

    def _answered(self, answer: Any) -> None:
        if answer is LOST:
            self._fail()
            return
        page: Slots = answer
        if self.view_number not in (None, page.view_number):
            self._fail()
            return
        self.view_number = page.view_number
        self.primaries = page.primaries
        self.ring_digest = page.ring_digest
        self.horizons.hear(page.latecomers)
        self.roster.revoked.add(self.roster.node.id, page.revoked, self.roster.turn.mono_s)
        if page.withheld:  # during a change of the ring, the peer names those of all its replica sets
            self.withheld.update(set(page.withheld).intersection(self.slots))
        self.sources.note_page(self.peer.name, has_ring=not page.is_no_source)
        self._was_peer_behind |= page.is_behind or self._is_peer_recovering
        self._held = common(self._held, page.held or ())
        if self._parts is not None:
            self._learn_part(page, self._parts.slot)
            return
        for horizon, slots in page.equal_horizons:
            self.peer_horizons.take_equal(unpack(horizon), slots, self._asked)
        self._learn_page(page)

    def _learn_page(self, page: Slots) -> None:
        """Take a page in steps: a higher horizon reads all records here, however few the peer has left."""
        store = self.roster.store
        higher = [one.slot for one in page.limits if unpack(one.horizon) > store.horizons[one.slot]]

        def opened(slots: list[int]) -> None:
            if slots == higher:
                self._learn_limits(page, partial(self._turn_page, page))
            else:
                first, rest = divided(page, set(slots))
                self._learn_limits(first, lambda: self.roster.turn.soon(partial(self._learn_page, rest)))

        PageSlots(store, lambda: higher, SYNC_PAGE_KEYS, is_far=False).open(opened)

    def _learn_part(self, page: Slots, slot: int) -> None:
        flush_stamp, horizon = (
            (unpack(page.limits[0].flush_stamp), unpack(page.limits[0].horizon)) if page.limits else (0, 0)
        )
        if self._cleaned is None and self.peer_horizons.may_drop(slot, horizon):
            # Begin again, with all records of each part. Later horizons are left to the next sync: they may
            # be newer than keys that have come since the peer sorted its own.
            self._parts, self._part, self._part_horizon, self._cleaned = None, 0, horizon, 0
            self.roster.store.early_horizons[self] = self._early_horizon
            self._next()
            return
        self.roster.replica.merge_flush_stamps([(slot, flush_stamp)])
        if self._cleaned is not None:
            assert self._parts is not None
            if page.limits and self._part_horizon > self.roster.store.horizons[slot]:  # else both are equal
                theirs = zip(page.effects[2::FIELDS], page.effects[4::FIELDS], strict=True)
                self.peer_horizons.drop(
                    slot, self._part_horizon, theirs, dict.fromkeys(self._parts.keys(self._part))
                )
            self._cleaned += 1
        elif not self._part:
            self._part_horizon = horizon
        self._learn(page, {slot: horizon}, partial(self._turn_page, page))

    def _early_horizon(self, slot: int, key: bytes) -> int:
        """As in `Store.early_horizons`. A key of a later part is checked with it, also if it is new here."""
        parts = self._parts
        if parts is None or slot != parts.slot:
            return 0
        if hash_of(key) % parts.count < (self._cleaned or 0):
            return self._part_horizon
        parts.add(key)
        return 0

    def _end_parts(self, slot: int) -> None:
        self.roster.store.early_horizons.pop(self, None)
        self.peer_horizons.take(slot, self._part_horizon, has_dropped=self._cleaned is not None)
        self._parts, self._part, self._cleaned = None, 0, None
        del self._huge[slot]

    def _learn_limits(self, page: Slots, then: Callable[[], None]) -> None:
        horizons: dict[int, int] = {}
        packed: dict[int, list[tuple[bytes, Any]]] = {}
        if any([is_partial(unpack(one.horizon)) for one in page.limits]):
            for _, slot, key, _, record, _ in zip(*[iter(page.effects)] * FIELDS, strict=True):
                packed.setdefault(slot, []).append((key, record))
        self.roster.replica.merge_flush_stamps([(one.slot, unpack(one.flush_stamp)) for one in page.limits])
        for one in page.limits:
            horizons[one.slot] = unpack(one.horizon)
            self.peer_horizons.apply(one.slot, horizons[one.slot], packed.get(one.slot, []))
        self._learn(page, horizons, then)

    def _learn(self, page: Slots, horizons: dict[int, int], then: Callable[[], None]) -> None:
        if not self.roster.store.when_here(
            page.effects[2::FIELDS], lambda: self._learn(page, horizons, then)
        ):
            return
        replica = self.roster.replica
        horizons = self.peer_horizons.for_merging(
            page.effects[1::FIELDS], horizons, is_recovering=self._is_peer_recovering
        )
        effects = self.peer_horizons.non_owned.wanted(
            page.effects, is_changing=self.roster.coordinator.table.is_changing
        )
        self.records += replica.merge_records(effects, horizons)
        offered = replica.offered(effects)
        self.has_differences = bool(self.records or offered)
        pulled, asker = partial(self._pulled, then), self.roster.asker(self.peer, self.link.arrived)
        Pull(replica.keyspace, self.link.fetch, offered, pulled, horizons, asker=asker).start()

    def _pulled(self, then: Callable[[], None], pull: Pull) -> None:
        self.records += pull.records
        if pull.is_complete:
            then()
        else:
            self._fail()

    def _turn_page(self, page: Slots) -> None:
        """Go on after a page: all of its records are here."""
        if self._parts is not None:
            self._part += 1
            if self._part == self._parts.count:
                self._end_parts(self._named.pop(0).slot)
        elif self._named:
            del self._named[: page.compared]
            self._named_a_page = max(SLOTS_OPEN, 2 * page.compared)
        else:
            self._at += max(page.compared, 1)
            self._named = list(page.named)
            own = [(one.slot, parts_for(self.roster.store, one.slot)) for one in page.named]
            if self.peer.reported.compares_parts:
                self._huge = {slot: count for slot, count in sorted([*own, *page.parts]) if count}
        if (indexes := self.roster.store.watched.indexes) is not None:
            indexes.copied()
        self._when_indexed()

    def _when_indexed(self) -> None:
        """Go on when searches could use the page, so that a node that has copied all can answer them."""
        indexes = self.roster.store.watched.indexes
        if indexes is not None and indexes.are_behind():
            self.roster.turn.soon(self._when_indexed)
        else:
            (self.pace or self.roster.turn.soon)(self._next)
