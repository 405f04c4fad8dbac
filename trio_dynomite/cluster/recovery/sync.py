"""Sync: read everything that one peer knows of the slots that both nodes have.

This node sends digests of slots. The records that differ come back, page by page (`sync_pages.py`), and are
merged. It is used for the initial sync of a node, by a new primary, and between two nodes that were
disconnected. It can be repeated at any time.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST, Link
from trio_dynomite.cluster.recovery.page_slots import PageSlots
from trio_dynomite.cluster.recovery.parts import Parts, parts_for
from trio_dynomite.cluster.recovery.second_hand import SecondHand
from trio_dynomite.cluster.recovery.sync_pages import (
    SYNC_PAGE_KEYS,
    divided,
    known_keys,
    known_part,
    whole_part,
)
from trio_dynomite.cluster.replication.pull import Pull
from trio_dynomite.data.effect import FIELDS, unpack_record
from trio_dynomite.data.stamp import is_partial, unpack
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.calls import Settle
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.messages import KnownKeys, NamedSlot, Slots
from trio_dynomite.storage.contract import SLOTS, SLOTS_OPEN, hash_of
from trio_dynomite.storage.store import OUTDATED
from trio_dynomite.storage.tombstones import copy_afresh, drop_until
from trio_dynomite.topology.divided import is_divided
from trio_dynomite.topology.spans import Spans, common, spans_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.topology.view import View

SLOTS_A_PAGE = 2048
_AGAIN_S = 1.0
"""Between two syncs with a peer that withholds keys which this node waits for."""
_LAST_WRITES_S = 0.5
"""The longest wait for the last writes of a former primary."""


@define(eq=False)
class Sync:
    """One sync under way."""

    roster: Roster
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
    dropped: int = 0
    """Records of this node that were older than a collection of tombstones, and were removed."""
    token: int | None = None
    """The number of the peer's view."""
    primaries: list[str] = field(factory=list)
    """The primary of each route in the peer's view."""
    ring: int = 0
    """The ring that those routes belong to."""
    withheld: set[int] = field(factory=set)
    """Slots of which the peer has left out keys, because their writes are in doubt."""
    _held: Spans = ((0, SLOTS - 1),)
    """The slots that the peer has held completely at every page."""
    _at: int = 0
    _own_view: int = 0
    _served: View | None = None
    """As in `SecondHand`."""
    _is_peer_behind: bool = False
    """Whether the peer was behind at the last question. It drops deleted keys only when it reads others."""
    _asked: tuple[dict[int, int], bool] = field(factory=lambda: ({}, False))
    """The digests of the last question if it wanted cutoffs, and whether they are mixed."""
    _named: list[NamedSlot] = field(factory=list)
    """Slots that differ, and whose keys are compared before the next slots."""
    _named_a_page: int = SLOTS_A_PAGE // 8
    """How many of them to ask for. It follows what the peer answers, since the rest is asked again."""
    _huge: dict[int, int] = field(factory=dict)
    """The named slots that are read in parts, and into how many they are divided."""
    _parts: Parts | None = None
    """Of the first named slot, while it is read in parts."""
    _part: int = 0
    _part_cutoff: int = 0
    """The peer's cutoff at the first part. It applies when all parts are here."""
    _cleaned: int | None = None
    """If that cutoff may remove live records: how many parts have lost theirs."""

    @property
    def slots_left(self) -> int:
        """Number of slots still to be compared."""
        return max(0, len(self.slots) - self._at) + len(self._named)

    @property
    def _second_hand(self) -> SecondHand:
        roster, name = self.roster, self.peer.name
        beside = roster.replica.beside.get(name, set())
        return SecondHand(roster.own, roster.holdings, roster.runs, roster.store, name, beside, self._served)

    def _was_read(self, name: str) -> bool:
        """Whether a node was read in this run. One that has left the cluster need not be."""
        return name not in self.roster.peers or self.roster.peers[name].was_learned

    def start(self) -> None:
        """Ask for the first page."""
        own, peer = self.roster.own, self.peer
        self._own_view = own.view_number
        self._served = own.view if peer.is_serving and peer.has_all_data and peer.has_same_ring else None
        self._next()

    def note_read(self) -> None:
        """Tell the holdings what this sync has brought, after it has ended."""
        slots = () if self.roster.own.has_all_data else spans_of(self.slots)
        self.roster.holdings.note_read(self.peer.name, self.withheld, common(self._held, slots))

    def void(self) -> None:
        """Let it end as incomplete: what it has read may be gone."""
        self._own_view = -1

    def _fail(self) -> None:
        self.roster.store.early_cutoffs.pop(self, None)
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
            self.peer.silent_pages = 0
            self.on_done(self.roster.own.view_number == self._own_view)
        else:
            self._ask(self.slots[self._at : self._at + self.slots_a_page])

    def _ask_for_keys(self, slots: list[int]) -> None:
        self._ask(slots, tuple([known_keys(self.roster.store, one) for one in self._named[: len(slots)]]))

    def _ask(self, slots: list[int], known: tuple[KnownKeys, ...] = ()) -> None:
        was_behind = self.peer.name in self.roster.runs.were_behind
        self._is_peer_behind = was_behind and not self.peer.counts_for_quorums
        is_mixed = self.roster.replica.mixes_slots_with(self.peer)
        digests = self.roster.store.slot_digests(slots, is_mixed=is_mixed)
        is_part = self._parts is not None
        is_current = self.peer.was_learned and self.roster.own.has_all_data
        is_current &= not self.is_outdated
        wants = not (known or is_current)
        self._asked = (dict(zip(slots, digests, strict=True)) if wants else {}), is_mixed
        self.link.sync(
            slots, digests, self._answered, known, is_mixed=is_mixed, is_part=is_part, wants_cutoffs=wants
        )

    def _answered(self, answer: Any) -> None:
        if answer is LOST:
            self._fail()
            return
        page: Slots = answer
        if self.token not in (None, page.view_number):
            self._fail()
            return
        self.token, self.primaries, self.ring = page.view_number, page.primaries, page.ring
        self.roster.latecomers.hear([(self.roster.node.name, page.unknown_until), *page.latecomers])
        if page.withheld:  # during a change of the ring, the peer names those of all its routes
            self.withheld |= set(page.withheld).intersection(self.slots)
        self.roster.holdings.note_source(self.peer.name, page.held_ms, is_no_source=page.is_no_source)
        if page.held is not None:
            self._held = common(self._held, page.held)
        if self._parts is not None:
            self._learn_part(page, self._parts.slot)
            return
        for cutoff, slots in page.equal_cutoffs:
            self._take_equal(unpack(cutoff), slots)
        self._learn_page(page)

    def _learn_page(self, page: Slots) -> None:
        """Take a page in steps: a higher cutoff reads all records here, however few the peer has left."""
        store = self.roster.store
        higher = [one.slot for one in page.limits if unpack(one.cutoff) > store.cutoffs[one.slot]]

        def opened(slots: list[int]) -> None:
            if slots == higher:
                self._learn_limits(page, partial(self._turn_page, page))
            else:
                first, rest = divided(page, set(slots))
                self._learn_limits(first, lambda: self.roster.turn.soon(partial(self._learn_page, rest)))

        PageSlots(store, lambda: higher, SYNC_PAGE_KEYS, is_far=False).open(opened)

    def _take_equal(self, cutoff: int, slots: list[int]) -> None:
        """Take the peer's cutoff for slots that are still equal, so that there is nothing to remove.

        One that has changed since the question may have got deleted keys, which would then count as valid."""
        store, (asked, is_mixed) = self.roster.store, self._asked
        lacking = self._second_hand.lacking
        lower = [slot for slot in slots if store.cutoffs[slot] < cutoff and slot not in lacking]
        self.roster.keyspace.clock.hear(cutoff)
        for slot, digest in zip(lower, store.slot_digests(lower, is_mixed=is_mixed), strict=True):
            if digest == asked.get(slot):
                store.set_cutoff(slot, cutoff)

    def _learn_part(self, page: Slots, slot: int) -> None:
        floor, cutoff = (
            (unpack(page.limits[0].floor), unpack(page.limits[0].cutoff)) if page.limits else (0, 0)
        )
        if self._cleaned is None and self._may_drop(slot, cutoff):
            # Begin again, with all records of each part. Later cutoffs are left to the next sync: they may be
            # newer than keys that have come since the peer sorted its own.
            self._parts, self._part, self._part_cutoff, self._cleaned = None, 0, cutoff, 0
            self.roster.store.early_cutoffs[self] = self._early_cutoff
            self._next()
            return
        self.roster.replica.merge_floors([(slot, floor)])
        if self._cleaned is not None:
            assert self._parts is not None
            if page.limits and self._part_cutoff > self.roster.store.cutoffs[slot]:  # else both are equal
                theirs = zip(page.effects[2::FIELDS], page.effects[4::FIELDS], strict=True)
                self._drop(slot, self._part_cutoff, theirs, dict.fromkeys(self._parts.keys(self._part)))
            self._cleaned += 1
        elif not self._part:
            self._part_cutoff = cutoff
        self._learn(page, {slot: cutoff}, partial(self._turn_page, page))

    def _early_cutoff(self, slot: int, key: bytes) -> int:
        """As in `Store.early_cutoffs`. A key of a later part is checked with that, also if it is new here."""
        parts = self._parts
        if parts is None or slot != parts.slot:
            return 0
        if hash_of(key) % parts.count < (self._cleaned or 0):
            return self._part_cutoff
        parts.add(key)
        return 0

    def _end_parts(self, slot: int) -> None:
        self.roster.store.early_cutoffs.pop(self, None)
        self._take_cutoff(slot, self._part_cutoff, has_dropped=self._cleaned is not None)
        self._parts, self._part, self._cleaned = None, 0, None
        del self._huge[slot]

    def _learn_limits(self, page: Slots, then: Callable[[], None]) -> None:
        cutoffs: dict[int, int] = {}
        packed: dict[int, list[tuple[bytes, Any]]] = {}
        if any([is_partial(unpack(one.cutoff)) for one in page.limits]):
            for _, slot, key, _, record, _ in zip(*[iter(page.effects)] * FIELDS, strict=True):
                packed.setdefault(slot, []).append((key, record))
        self.roster.replica.merge_floors([(one.slot, unpack(one.floor)) for one in page.limits])
        for one in page.limits:
            cutoffs[one.slot] = unpack(one.cutoff)
            self._raise_cutoff(one.slot, cutoffs[one.slot], packed.get(one.slot, []))
        self._learn(page, cutoffs, then)

    def _learn(self, page: Slots, cutoffs: dict[int, int], then: Callable[[], None]) -> None:
        if not self.roster.store.when_here(page.effects[2::FIELDS], lambda: self._learn(page, cutoffs, then)):
            return
        replica = self.roster.replica
        cutoffs = self.roster.latecomers.cutoffs_of(self.peer.name, page.effects[1::FIELDS], cutoffs)
        if self._is_peer_behind:
            own = self.roster.store.cutoffs
            cutoffs |= {
                slot: OUTDATED for slot in page.effects[1::FIELDS] if cutoffs.get(slot, 0) < own[slot]
            }
        cutoffs = self._second_hand.cutoffs(page.effects[1::FIELDS], cutoffs)
        effects = self._second_hand.wanted(page.effects, is_changing=self.roster.coordinator.is_changing)
        self.records += replica.merge_records(effects, cutoffs)
        offered = replica.offered(effects)
        self.has_differences = bool(self.records or offered)
        Pull(replica.keyspace, self.link.fetch, offered, partial(self._pulled, then), cutoffs).start()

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
            if self.peer.compares_parts:
                self._huge = {slot: count for slot, count in sorted([*own, *page.parts]) if count}
        (self.pace or self.roster.turn.soon)(self._next)

    def _raise_cutoff(self, slot: int, cutoff: int, packed: list[tuple[bytes, Any]]) -> None:
        """Apply the peer's cutoff: it has collected the tombstones of this slot up to that time.

        If this store was restored, or the slot belonged to other nodes meanwhile, records that are as old may
        be of deleted keys, so they are removed. A cutoff from before the peer knew this node proves nothing:
        the peer may never have had these records.

        A partial cutoff was decided without this node. A higher cutoff comes with all records of its slot,
        which are `packed`."""
        if may_drop := self._may_drop(slot, cutoff):
            self._drop(slot, cutoff, packed)
        self._take_cutoff(slot, cutoff, has_dropped=may_drop)

    def _drop(
        self, slot: int, cutoff: int, packed: Iterable[tuple[bytes, Any]], keys: Iterable[bytes] | None = None
    ) -> None:
        """Remove what may have been deleted before the cutoff, in a slot or of these keys."""
        store = self.roster.store
        if slot in self.withheld:
            return
        keys = self._second_hand.covered(slot, keys)
        # Another sync may have given some keys a higher cutoff. Then this peer could not bring them back.
        if store.early_cutoffs:
            keys = [*(store.records[slot] if keys is None else keys)]
            keys = [key for key in keys if store.cutoff_of(slot, key) < cutoff]
        if is_partial(cutoff) and (len(store.records[slot]) or store.cutoffs[slot]):
            self.roster.keyspace.clock.hear(cutoff)
            theirs = {key: unpack_record(record) for key, record in packed}
            self.dropped += copy_afresh(store, slot, cutoff, theirs, keys)
        else:
            self.dropped += drop_until(store, slot, cutoff, keys, self._counts_since(slot, cutoff))

    def _counts_since(self, slot: int, cutoff: int) -> int | None:
        """As `since` in `drop_until`. The peer may have missed counts, which look as old as their base.

        Complete data that is newer than the cutoff has the deletions, and lacks only the cutoff: few syncs
        bring one for equal slots. Otherwise, only runs that began later have surely counted later."""
        roster = self.roster
        if is_partial(cutoff):
            return None
        was_behind = roster.holdings.is_behind or roster.holdings.has_caught_up
        may_lack_deletions = was_behind or self.is_outdated or slot in roster.replica.regained
        return cutoff if may_lack_deletions or roster.store.newest <= cutoff else 0

    def _take_cutoff(self, slot: int, cutoff: int, *, has_dropped: bool) -> None:
        store = self.roster.store
        if slot in self.withheld:  # its keys in doubt would count as deleted
            return
        rules = self._second_hand
        if slot in rules.lacking or (has_dropped and rules.has_unchecked_part(slot, self._was_read)):
            return
        if has_dropped and is_partial(cutoff) and cutoff > store.cutoffs[slot]:
            self.roster.keyspace.clock.hear(cutoff)
            store.set_cutoff(slot, cutoff)  # tombstones stay, since the peer may lack them
        else:
            self.roster.raise_cutoff(slot, cutoff)

    def _may_drop(self, slot: int, cutoff: int) -> bool:
        """Whether the peer's cutoff may remove live records here."""
        store = self.roster.store
        if slot in self._second_hand.lacking:
            return False
        is_old = (store.is_restored and not self.peer.was_learned) or slot in self.roster.replica.regained
        is_old |= self.is_outdated or self.roster.runs.may_have_missed(cutoff)
        # It may have got outdated copies from the holder of another part.
        is_old |= not self.roster.own.has_all_data and is_divided(self.roster.own.view, slot)
        late_until = self.roster.latecomers.until(self.roster.node.name)
        return cutoff > max(store.cutoffs[slot], late_until) and (is_old or is_partial(cutoff))


def knows_formers(roster: Roster) -> bool:
    """Whether only the present and former replicas of this node's routes can have its keys."""
    return roster.members.plans.plan is not None and roster.own.state is NodeState.NORMAL


@define(eq=False)
class Syncs:
    """The syncs of one node."""

    roster: Roster
    under_way: dict[str, Sync] = field(factory=dict)
    """By the name of the peer."""
    _again_s: float = 0.0
    _former_primaries: list[Peer] = field(factory=list)
    _unanswered: list[Peer] = field(factory=list)
    """The former primaries that were asked to settle their writes."""
    _held_until_s: float = 0.0

    def __iter__(self) -> Iterator[Sync]:
        return iter(self.under_way.values())

    def __len__(self) -> int:
        return len(self.under_way)

    def _wanted(self) -> list[Peer]:
        """Return the peers to sync with. A drained one is read only if this node cannot do without it."""
        awake, needs = self.roster.awake, self.roster.coordinator.needs_agreement_of
        return [peer for peer in awake if peer.needs_sync or (peer.is_drained_and_unread and needs(peer))]

    def is_catching_up(self) -> bool:
        """Whether this node reads a peer of its datacenter, or is about to."""
        peers = [*self._wanted(), *[sync.peer for sync in self]]
        return not all(map(self.roster.is_far, peers))

    def let_finish(self, primaries: list[Peer]) -> None:
        """Begin no sync until these primaries of the former ring use the new one, or a moment has passed.

        A replica that a new primary has read drops their last writes, whose clients would get UNKNOWN."""
        self._former_primaries = primaries
        self._hold()

    def let_settle(self, primary: Peer, spans: Spans) -> None:
        """Like `let_finish`, until a primary from which this node takes over has settled its last writes."""
        if primary.is_serving and self.roster.own.abilities & Ability.GUARDS:
            self._unanswered.append(primary)
            self.roster.broadcasts.send(primary, Settle(spans), lambda _: self._unanswered.remove(primary))
            self._hold()

    def _hold(self) -> None:
        self._held_until_s = self.roster.turn.mono_s + min(_LAST_WRITES_S, self.roster.settings.request_s / 4)

    @property
    def is_held(self) -> bool:
        """Whether no sync may begin."""
        return self.roster.turn.mono_s < self._held_until_s and (
            bool(self._unanswered)
            or any([one.is_serving and not one.has_same_ring for one in self._former_primaries])
        )

    def tick(self) -> None:
        """Start a sync with every serving neighbour that this node is not in sync with."""
        if self.is_held:
            return
        roster, wanted = self.roster, self._wanted()
        if roster.own.state.is_warming:
            # Copy from the local datacenter first; little is left to fetch from others then.
            wanted = [peer for peer in wanted if not roster.is_far(peer)] or wanted
        for peer in wanted:
            if peer.name not in self.under_way:
                self._start(peer)
        if not wanted:
            for peer in self.to_copy():
                if peer.name not in self.under_way:
                    self._copy(peer)

    def start_over(self) -> None:
        """Read all peers again: this node has forgotten records that it may have got from them."""
        for sync in self:
            sync.void()
        for peer in self.roster.peers.values():
            peer.unsync()

    def ask_for_withheld(self) -> None:
        """Read the peers again that have withheld keys, after a pause."""
        roster = self.roster
        if not self.under_way and roster.turn.mono_s >= self._again_s:
            self._again_s = roster.turn.mono_s + _AGAIN_S
            for name in roster.holdings.withheld.keys() & roster.peers.keys():
                roster.holdings.read_again([name])
                roster.peers[name].unsync()

    def copy_again(
        self, peer: Peer, slots: list[int], then: Callable[[bool], None] = lambda complete: None
    ) -> None:
        """Read some slots of a peer, unless a sync with it is under way. `then` is like `Sync.on_done`."""
        if peer.link is not None and peer.is_serving and peer.name not in self.under_way:

            def done(complete: bool) -> None:
                del self.under_way[peer.name]
                then(complete)

            sync = self.under_way[peer.name] = Sync(self.roster, peer, peer.link, sorted(slots), done)
            sync.start()
        else:
            then(False)

    def to_copy(self) -> list[Peer]:
        """Return the connected peers that may have missing data, and that no usual sync reads.

        They do not serve, as after a stop of all nodes."""
        roster = self.roster
        if roster.own.has_all_data or not roster.store.capabilities.is_scannable:
            return []
        return [
            peer
            for peer in roster.peers.values()
            if peer.is_open
            and not peer.is_serving
            and roster.holdings.may_get_from(peer.name, roster.own.view)
        ]

    def _copy(self, peer: Peer) -> None:
        """Read the missing slots from a peer, whichever primaries it accepts."""
        assert peer.link is not None
        roster, ring = self.roster, self.roster.own.view.ring
        slots = {slot for part in roster.holdings.missing(roster.own.view) for slot in part.slots}
        if roster.holdings.is_behind:  # the peer will count as read
            slots |= roster.replica.own_slots()
        roster.replica.regained |= slots  # it may have keys that were deleted while it was down

        def done(complete: bool) -> None:
            ended = self.under_way.pop(peer.name)
            if not ended.slots_left and roster.own.view.ring == ring:
                ended.note_read()
            if ended.records:
                roster.log("sync.done", peer=peer.name, records=ended.records)

        sync = self.under_way[peer.name] = Sync(roster, peer, peer.link, sorted(slots), done)
        sync.start()

    def _start(self, peer: Peer) -> None:
        assert peer.link is not None
        roster, link = self.roster, peer.link

        def done(complete: bool) -> None:
            ended = self.under_way.pop(peer.name)
            if ended.dropped:
                roster.log("sync.dropped", peer=peer.name, records=ended.dropped, why="collected since")
            if complete and peer.link is link:
                self._learned(peer, ended)

        sync = self.under_way[peer.name] = Sync(roster, peer, link, self._slots_of(peer), done)
        if knows_formers(roster) and roster.coordinator.is_changing:
            sync.slots_a_page *= 4  # writes wait for each round trip, and a learner's slots are equal
        if roster.own.state is NodeState.JOINING:
            is_restored = roster.store.is_restored
            roster.coordinator.set_state(NodeState.RESUMING if is_restored else NodeState.WRITES_ONLY)
        sync.start()

    def _slots_of(self, peer: Peer) -> list[int]:
        """Return the slots to copy from `peer`: after the ring has changed, all of ours that it may have.

        The slots start at a different one for each peer. So each sends a part, and the rest is already there
        when it is compared."""
        roster = self.roster
        if roster.own.has_all_data and not roster.coordinator.is_changing:
            slots = roster.replica.slots_shared_with(peer)
        elif knows_formers(roster):
            missing = [
                part for part in roster.holdings.missing(roster.own.view) if peer.name in (part.formers or ())
            ]
            slots = sorted(roster.coordinator.slots_held_by(peer).union(*[part.slots for part in missing]))
        else:
            slots = sorted(roster.replica.own_slots())
        near = [name for name, other in roster.peers.items() if other.node.datacenter == peer.node.datacenter]
        first = len(slots) * near.index(peer.name) // len(near)
        return slots[first:] + slots[:first]

    def _learned(self, peer: Peer, ended: Sync) -> None:
        """Note that this node has all data of a peer, and which primaries that accepts."""
        roster = self.roster
        peer.synced, peer.token, peer.unchanged = True, ended.token or 0, frozenset()
        peer.is_read_in_part = bool(ended.withheld)
        if not ended.withheld:  # otherwise, the next sync may still have to drop deleted keys
            peer.was_learned = True
            roster.histories.note_read(peer)
        ended.note_read()
        agreed = enumerate(ended.primaries) if ended.ring == roster.own.view.ring else ()
        peer.agreed = frozenset(number for number, primary in agreed if primary == roster.node.name)
        if ended.records:
            roster.log("sync.done", peer=peer.name, records=ended.records)
        roster.coordinator.synced()
