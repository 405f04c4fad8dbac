"""Surveys: what a replica does with one stretch of the ring for a command on all keys.

A SCAN cursor is a place in an order that is the same on all replicas: by ring position, then by the key's
hash. So any node can continue a scan. Clients get a shorter form of the cursor (`keyspace_commands.py`).

FLUSHDB deletes the keys one by one, some in each turn (`Emptying`), if other databases have keys, too. A
floor (`storage/store.py`) would also delete writes to those that have not arrived here yet.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from itertools import accumulate, islice, takewhile
from typing import TYPE_CHECKING, Any

import xxhash
from attrs import define, field

from trio_dynomite.cluster.peers.batch import nothing_done
from trio_dynomite.commands.patterns import compile_glob
from trio_dynomite.coordinator.requests.internal_commands import DROP
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.data.databases import key_of
from trio_dynomite.errors import UnreadableError
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import CountKeys, Empty, Flush, ListKeys, RandomKey, Scan, ScanPage, Survey
from trio_dynomite.protocol.replies import OK, error, is_error
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.topology.partitioner import Partitioner

if TYPE_CHECKING:
    from trio_dynomite.coordinator.limits.full_disk import FullDisk
    from trio_dynomite.coordinator.loans.lender import Lender
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.table import RouteTable
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn


PLACE_BITS = 48
FINE_BITS = 18
"""The lowest bits of a place, which are 0 in this version. Released versions used all bits."""
_SCAN_SLOTS_MAX, _SCAN_KEYS_MAX = 2048, 20_000
_RING_SHIFT = 18
"""Bits of a 32-bit ring position below the slot."""

_NO_LIST = error("ERR a node's storage cannot list the keys of one database: use FLUSHALL to delete all keys")

Answer = Callable[[Any], None]


@define(eq=False)
class Surveyor:
    """What the surveys of one node work with."""

    router: Router
    table: RouteTable
    store: Store
    turn: Turn
    disk: FullDisk
    lender: Lender


def perform(surveyor: Surveyor, survey: Survey, answer: Answer) -> None:
    """Survey a stretch, when it has the effects of the transactions on its lent keys."""
    recalls, slots = surveyor.lender.recalls, _slots(surveyor, survey.first, survey.last)
    if not isinstance(survey, Flush) and (lent := recalls.between(slots[0], slots[-1])):
        recalls.recall(lent, lambda: _perform(surveyor, survey, answer))
    else:
        _perform(surveyor, survey, answer)


def _perform(surveyor: Surveyor, survey: Survey, answer: Answer) -> None:
    first, last = survey.first, survey.last
    until_ms = survey.until_ms if isinstance(survey, Flush | Empty) else None
    is_late = until_ms is not None and until_ms <= surveyor.turn.steady_ms
    if is_late or not _is_one_stretch(surveyor, first, last):
        answer(None)
    elif isinstance(survey, Flush | Empty) and not _has_keys_back(surveyor, survey, answer):
        return
    elif isinstance(survey, Flush):
        _flush(surveyor, first, last, survey.level, answer)
    elif isinstance(survey, Empty):
        _empty(surveyor, first, last, survey.level, survey.database, answer)
    elif surveyor.store.when_open(
        _to_look_at(surveyor, survey), lambda: _perform(surveyor, survey, answer), is_full=False
    ):
        try:
            found = _LOOKS[type(survey)](surveyor, survey)
        except UnreadableError as why:
            found = _unreadable(surveyor, why)
        answer(found)


def _unreadable(surveyor: Surveyor, why: UnreadableError) -> bytes:
    surveyor.store.on_unreadable(why)
    return error(f"ERR {surveyor.disk.roster.node.name} cannot read some keys from its disk; see its log")


def _has_keys_back(surveyor: Surveyor, survey: Flush | Empty, answer: Answer) -> bool:
    """Whether a flush can run: its floor would end the loans, while the borrower has copies. If not, it is
    tried again until its deadline."""
    turn, route = surveyor.turn, surveyor.table.of_position(survey.first)
    if not route.is_ready or (isinstance(survey, Empty) and (surveyor.store.is_numbered or survey.database)):
        return True
    slots, asked_ms = _slots(surveyor, survey.first, survey.last), turn.steady_ms

    def again() -> None:
        if survey.until_ms is None:
            survey.until_ms = int(asked_ms + surveyor.lender.post.deadlines.patience_s * 1000)
        if survey.until_ms <= turn.steady_ms:
            answer(nothing_done("keys are on loan for a transaction, and did not come back in time"))
        else:
            _perform(surveyor, survey, answer)

    return surveyor.lender.when_back(route, slots, again)


def _to_look_at(surveyor: Surveyor, survey: Survey) -> list[int]:
    """Return the slots whose keys are read."""
    first, last = survey.first, survey.last
    is_counted = surveyor.table.view.partitioner.ring_size == SLOTS and not surveyor.store.is_numbered
    if isinstance(survey, CountKeys) and is_counted:
        return []
    if isinstance(survey, Scan):
        return list(_slots_from(surveyor, first, last, survey.cursor))
    return surveyor.store.filled(_slots(surveyor, first, last))


def _is_one_stretch(surveyor: Surveyor, first: int, last: int) -> bool:
    """Whether the stretch has one route here, too, and this node has a copy. The sender may use another
    ring."""
    view = surveyor.table.view
    at = bisect_left(view.bounds, first)
    return view.ranges[at].last >= last and surveyor.table.of_position(first).is_replica


def key_place(partitioner: Partitioner, key: bytes) -> int:
    """Return the place of `key` in its slot's order, which is the same on every replica."""
    hashed = int(xxhash.xxh3_64_intdigest(key))
    if partitioner.ring_size == SLOTS:
        return hashed & ((1 << PLACE_BITS) - 1) >> FINE_BITS << FINE_BITS
    low = partitioner.position(key) & ((1 << _RING_SHIFT) - 1)
    rest = hashed & ((1 << (PLACE_BITS - _RING_SHIFT)) - 1) >> FINE_BITS << FINE_BITS
    return low << (PLACE_BITS - _RING_SHIFT) | rest


def cursor_position(partitioner: Partitioner, cursor: int) -> int:
    """Return the ring position of a cursor."""
    if partitioner.ring_size == SLOTS:
        return cursor >> PLACE_BITS
    return cursor >> (PLACE_BITS - _RING_SHIFT)


def position_cursor(partitioner: Partitioner, position: int) -> int:
    """Return the cursor for the start of a ring position."""
    if partitioner.ring_size == SLOTS:
        return position << PLACE_BITS
    return position << (PLACE_BITS - _RING_SHIFT)


def _slots(surveyor: Surveyor, first: int, last: int) -> range:
    slot_of = surveyor.table.view.partitioner.slot_of_position
    return range(slot_of(first), slot_of(last) + 1)


def _slots_from(surveyor: Surveyor, first: int, last: int, cursor: int) -> range:
    """Return the slots for one step of a SCAN: enough to find some keys, as a rule."""
    partitioner, store = surveyor.table.view.partitioner, surveyor.store
    slots = _slots(surveyor, max(first, cursor_position(partitioner, cursor)), last)[:_SCAN_SLOTS_MAX]
    if store.is_numbered:  # most keys may be of other databases
        sizes = accumulate(len(store.records[slot]) for slot in slots)
        slots = slots[: 1 + sum(1 for _ in takewhile(lambda size: size < _SCAN_KEYS_MAX, sizes))]
    most = surveyor.store.slots_at_once(len(slots))
    filled = list(islice((slot for slot in slots if len(store.records[slot])), most))
    return slots if len(filled) < most else slots[: filled[-1] + 1 - slots[0]]


def _live_names(
    surveyor: Surveyor, slot: int, first: int, last: int, database: int
) -> Iterator[tuple[bytes, str]]:
    """Iterate over a database's live keys in a slot, within these ring positions, and their types."""
    partitioner, now_ms = surveyor.table.view.partitioner, surveyor.turn.now_ms
    is_whole = partitioner.ring_size == SLOTS
    for name, kind in surveyor.store.living_in(database, slot, now_ms):
        if is_whole or first <= partitioner.position(name) <= last:
            yield name, kind


def list_keys(surveyor: Surveyor, survey: ListKeys) -> list[bytes]:
    """Return the keys of a stretch that match. Its slots must be open."""
    first, last, database = survey.first, survey.last, survey.database
    matches = compile_glob(survey.pattern).fullmatch
    slots = surveyor.store.filled(_slots(surveyor, first, last))
    names = (name for slot in slots for name, _ in _live_names(surveyor, slot, first, last, database))
    return [key for key in map(key_of, names) if matches(key)]


def _count(surveyor: Surveyor, survey: CountKeys) -> int:
    first, last, database = survey.first, survey.last, survey.database
    slots = _slots(surveyor, first, last)
    if surveyor.table.view.partitioner.ring_size == SLOTS:
        return surveyor.store.count_in(database, slots, surveyor.turn.now_ms)
    return sum(1 for slot in slots for _ in _live_names(surveyor, slot, first, last, database))


def _random(surveyor: Surveyor, survey: RandomKey) -> list[bytes]:
    """Return a random key of the stretch in a list, or an empty list."""
    first, last, database = survey.first, survey.last, survey.database
    rng = surveyor.router.keyspace.rng
    for slot in sorted(_slots(surveyor, first, last), key=lambda slot: rng.random()):
        names = [name for name, _ in _live_names(surveyor, slot, first, last, database)]
        if names:
            return [key_of(names[rng.randrange(len(names))])]
    return []


def scan(surveyor: Surveyor, survey: Scan) -> ScanPage:
    """Do one step of SCAN. Its slots must be open."""
    first, last, database = survey.first, survey.last, survey.database
    count, pattern, wanted = survey.count, survey.pattern, survey.type
    cursor = survey.cursor >> FINE_BITS << FINE_BITS
    partitioner = surveyor.table.view.partitioner
    matches = compile_glob(pattern).fullmatch if pattern is not None else None
    found: list[bytes] = []
    looked = 0
    slots = _slots_from(surveyor, first, last, cursor)
    if not slots:  # the ring has changed, and the cursor is behind this part of it
        return ScanPage(None, found, looked)
    for slot in slots:
        base = slot << PLACE_BITS
        names = _live_names(surveyor, slot, first, last, database)
        placed = [(base | key_place(partitioner, name), key_of(name), kind) for name, kind in names]
        before = -1
        for place, key, kind in sorted([entry for entry in placed if entry[0] >= cursor]):
            if looked >= count and place != before:
                return ScanPage(place, found, looked)
            before = place
            looked += 1
            if (wanted is None or kind.lower().encode() == wanted) and (matches is None or matches(key)):
                found.append(key)
    if slots[-1] >= partitioner.slot_of_position(last):
        return ScanPage(None, found, looked)
    return ScanPage(slots[-1] + 1 << PLACE_BITS, found, looked)


def _flush(surveyor: Surveyor, first: int, last: int, level: Level, answer: Answer) -> None:
    route = surveyor.table.of_position(first)
    if not route.is_ready:
        answer(None)
        return
    if (reason := route.write_shortfall[level]) is not None:
        answer(nothing_done(reason))
        return
    if (refusal := surveyor.disk.refusal_of_flush()) is not None:
        answer(refusal)
        return
    batch = route.direct if level == Level.DC_EACH_SAFE_QUORUM else route.batch
    surveyor.router.executor.collect(route, batch)
    slots = _slots(surveyor, first, last)
    surveyor.router.keyspace.flush(slots[0], slots[-1])
    need = route.flush_acks(level)
    if need:
        batch.waiting.append((need, ReplyTo(answer), OK))
    else:
        answer(OK)


def _empty(surveyor: Surveyor, first: int, last: int, level: Level, database: int, answer: Answer) -> None:
    """Delete the keys of one database."""
    store = surveyor.store
    if not store.is_numbered and not database:
        _flush(surveyor, first, last, level, answer)
    elif not store.capabilities.can_list:
        answer(_NO_LIST)
    elif not surveyor.table.of_position(first).is_ready:
        answer(None)
    else:

        def names(slot: int) -> list[bytes]:
            return [name for name, _ in _live_names(surveyor, slot, first, last, database)]

        Emptying(surveyor, store.filled(_slots(surveyor, first, last)), names, level, answer).go_on()


_LOOKS: dict[type[Survey], Callable[..., Any]] = {
    ListKeys: list_keys,
    CountKeys: _count,
    RandomKey: _random,
    Scan: scan,
}


_A_TURN = 500
_A_REQUEST = 20_000
"""Keys that are deleted before progress is reported, because the request has a deadline."""


@define(eq=False)
class Emptying:
    """Deletes the keys of one database in some slots, at their primary."""

    surveyor: Surveyor
    slots: list[int]
    names: Callable[[int], Iterable[bytes]]
    """Returns the keys in a slot that is open."""
    level: Level
    answer: Callable[[Any], None]
    """Called with OK, with the first slot that is left, or with an error."""
    _found: list[bytes] = field(factory=list)
    """Keys from the slots that were read, still to be deleted."""
    _deleted: int = 0

    def go_on(self) -> None:
        """Delete the next keys."""
        store = self.surveyor.store
        while self.slots and len(self._found) < _A_TURN:
            opened = self.slots[: store.slots_at_once(len(self.slots))]
            if not store.when_open(opened, self.go_on, is_full=False):
                return
            for slot in opened:
                try:
                    self._found += self.names(slot)
                except UnreadableError as why:
                    self.answer(_unreadable(self.surveyor, why))
                    return
                self.slots = self.slots[1:]
                if len(self._found) >= _A_TURN:
                    break
        some, self._found = self._found[:_A_TURN], self._found[_A_TURN:]
        if not some:
            self.answer(OK)
            return
        self._deleted += len(some)
        levels = (self.level, self.level)
        ask(self.surveyor.router, DROP, [DROP.name.encode(), *some], levels, ReplyTo(self._dropped))

    def _dropped(self, reply: bytes) -> None:
        if is_error(reply):
            self.answer(reply)
        elif self.slots and not self._found and self._deleted >= _A_REQUEST:
            self.answer(self.slots[0])
        else:
            self.surveyor.turn.soon(self.go_on)
