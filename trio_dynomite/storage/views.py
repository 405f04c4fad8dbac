"""Hashes, sets and sorted sets as commands see them (`commands/keyspace.py`).

A write is an effect (`data/effect.py`). It is merged here as on every other replica, and then sent. An
expired record is reset first, to the timestamp after its newest, so the result is the same on all nodes.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from math import inf, isfinite, isnan, nextafter
from operator import itemgetter
from typing import Any

from trio_dynomite.commands.keyspace import PAGE, Pages, Pair, Scored, in_pages
from trio_dynomite.commands.numeric import INT64_MAX, INT64_MIN, parse_int64
from trio_dynomite.commands.repeats import gathered
from trio_dynomite.data import elements
from trio_dynomite.data.cells import HASH, SET, SORTED_SET, Cells, PythonCells, cells_of, drawn_from, score_of
from trio_dynomite.data.containers import is_on_disk
from trio_dynomite.data.effect import record_effect
from trio_dynomite.data.elements import CELLS, DATES, GONE, TALLY
from trio_dynomite.data.record import (
    ABSENT,
    COUNTS,
    EXPIRES,
    STAMP,
    VALUE,
    Record,
    is_stripped,
    text,
    tombstone,
)
from trio_dynomite.data.stamp import NODE_BITS, TICK, pack
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bulk_mapping
from trio_dynomite.storage.expiry import FIELDS_A_SLICE, strip
from trio_dynomite.storage.writer import Writer

_EMPTY = PythonCells("")
_EXACT = 1 << 53
"""Whole numbers up to this are exact as floats, so their sums do not depend on the order."""
_SKIPS_A_REMOVAL, _REMOVALS_MAX = 100, 2000
"""Skipping this many fields takes about as long as removing one; and the removals that take about 4 ms."""
OVERFLOW = "ERR increment or decrement would overflow"


class CellsView:
    """The common part of hashes, sets and sorted sets."""

    __slots__ = ("_body", "_key", "_ks", "_slot")
    kind = ""

    def __init__(self, ks: Writer, slot: int, key: bytes, body: Cells | None) -> None:
        self._ks, self._slot, self._key = ks, slot, key
        self._body = _EMPTY if body is None else body

    def __len__(self) -> int:
        return self._body.live

    def __contains__(self, element: bytes) -> bool:
        return self._body.get(element) is not None

    def _write(self, kind: int, payload: list[Any], expires_ms: int = 0) -> None:
        """Merge an effect with a new timestamp, and send it."""
        ks, slot, key = self._ks, self._slot, self._key
        record = ks.opened(slot, key)
        before = ks.store.digest_here(slot, key)
        if ks.replaced is not None:
            ks.replaced[key].before_cells(record[COUNTS], elements.elements_of(kind, payload))
        if expires_ms:
            ks.store.dated_fields += len(payload)
        stamp = ks.clock.next()
        new = elements.apply(record, kind, stamp, payload, expires_ms, ks.store.horizons[slot])
        assert new is not None
        ks.store.set(slot, key, new, before)
        ks.add_effect(kind, slot, key, stamp >> NODE_BITS, payload, expires_ms)
        self._body = ks.store.records[slot].get(key, new)[COUNTS]

    def _put_one(self, element: bytes, value: Any, payload: list[Any]) -> None:
        """Write one element without an expiry time: the fast path for an existing collection."""
        ks, slot, key, body = self._ks, self._slot, self._key, self._body
        record = ks.store.records[slot].get(key)
        if record is None or record[COUNTS] is not body or not body.live:
            self._write(CELLS, payload)
            return
        if ks.replaced is not None:
            ks.replaced[key].before_cells(body, (element,))
        before, clock = body.digest, ks.clock
        clock.last = body.made = stamp = clock.last + TICK
        body.replace(element, body.cells.get(element), (stamp, value, 0, 0, None))
        ks.store.grown(slot, key, record, before)
        if ks.effects is not None:
            ks.effects.extend((CELLS, slot, key, stamp >> NODE_BITS, payload, 0))

    def remove(self, elements: Sequence[bytes]) -> int:
        """Remove elements, and return how many existed."""
        named = [*dict.fromkeys(elements)]
        cells = zip(named, cells_of(self._body, named), strict=True)
        found = [element for element, cell in cells if cell is not None and cell[VALUE] is not None]
        if found:
            self.take_out(found)
        return len(found)

    def take_out(self, elements: list[bytes]) -> None:
        """Remove some elements that exist, each named once."""
        self._write(GONE, [self.kind, *elements])

    def _tally(self, element: bytes, delta: int, record: Record) -> bool:
        """Add to the count of the cell `record`; False if the caller must write the sum instead."""
        ks = self._ks
        if record[VALUE] is None and not ks.store.may_count_on(self._slot, record):
            return False
        mine = [count for count in record[COUNTS] or () if count[0] == ks.origin]
        sequence, running = (mine[0][1] + 1, mine[0][2] + delta) if mine else (1, delta)
        if not INT64_MIN <= running <= INT64_MAX:
            return False
        base = pack(record[STAMP])
        self._write(TALLY, [self.kind, element, base, pack(ks.origin), sequence, running])
        return True

    def _cell(self, element: bytes) -> Record:
        """Return the cell to count on: the live one, or a tombstone."""
        ks, slot, key = self._ks, self._slot, self._key
        record = ks.store.get(slot, key)
        body = record[COUNTS]
        # Opening another type would add a timestamp of this datacenter to the base of the count.
        if not isinstance(body, Cells) or body.kind == self.kind:
            record = ks.opened(slot, key)
            body = record[COUNTS]
        if isinstance(body, Cells) and body.kind == self.kind:
            cell = body.cells.get(element)
            if cell is not None:
                return self._reset_field(record, element, cell) if is_stripped(cell) else cell
        elif body is not None:
            record = ks.reset(slot, key, record)  # what is left of another type
        return tombstone(max(record[STAMP], ks.store.horizons[slot]))

    def _reset_field(self, record: Record, field: bytes, cell: Record) -> Record:
        """Replace an expired field by a tombstone, as `StoreKeyspace.reset` does with a key."""
        ks, slot, key, body = self._ks, self._slot, self._key, record[COUNTS]
        if ks.replaced is not None:
            ks.replaced[key].before_cells(body, (field,))
        before, cell = ks.store.digest_here(slot, key), ks.end_of(cell)
        body.put(field, cell)
        ks.store.set(slot, key, record, before)
        ks.add_effect(*record_effect(slot, key, record, (field,)))
        return cell


class HashView(CellsView):
    """The hash at one key."""

    __slots__ = ()
    kind = HASH

    def get(self, field: bytes) -> bytes | None:
        """The value of `field`."""
        cell = self._body.cells.get(field)
        if cell is None or cell[VALUE] is None:
            return None
        value: bytes = cell[VALUE]
        return value if cell[COUNTS] is None else text(cell)

    def items(self) -> Iterable[Pair]:
        """Every field and value."""
        pairs = ((field, text(cell)) for field, cell in self._body.items())
        return pairs if is_on_disk(self._body) else [*pairs]

    def encoded(self, resp: int) -> bytes:
        """The same as a reply."""
        portions = gathered(self._body.texts(), self._ks.reply_max, lambda texts: sum(map(len, texts)))
        return bulk_mapping(portions, resp)

    def pages(self) -> Pages:
        """The same in pages."""
        if self._body.can_pin:
            return len(self), self._body.pinned_fields(self._ks.now_ms, PAGE)
        return in_pages([one for texts in self._body.texts() for one in texts], 2)

    def timed_pages(self) -> Pages:
        """The same with the expiry times."""
        if self._body.can_pin:
            return len(self), self._body.pinned_fields(self._ks.now_ms, PAGE, with_times=True)
        return in_pages([(field, text(cell), cell[EXPIRES]) for field, cell in self._body.items()])

    def span(self) -> int:
        """How many fields a read of all passes."""
        return self._body.live

    def has_expiries(self) -> bool:
        """Whether a field expires."""
        return bool(self._body.due_ms)

    def expires_ms(self, field: bytes) -> int:
        """When `field` expires."""
        cell = self._body.get(field)
        return cell[EXPIRES] if cell is not None else 0

    def put(self, pairs: Sequence[Pair], expires_ms: int | None = 0) -> int:
        """Set fields; how many are new."""
        before = self._body.live
        if len(pairs) == 1 and expires_ms == 0:
            field, value = pairs[0]
            self._put_one(field, value, [HASH, field, value])
        elif expires_ms is not None:
            self._put(pairs, expires_ms)
        else:
            groups: dict[int, list[Pair]] = {}
            for pair in pairs:
                groups.setdefault(self.expires_ms(pair[0]), []).append(pair)
            for when, group in groups.items():
                self._put(group, when)
        return self._body.live - before

    def _put(self, pairs: Sequence[Pair], expires_ms: int) -> None:
        if expires_ms and expires_ms <= self._ks.now_ms:
            self.remove([field for field, _ in pairs])
        elif pairs:
            payload: list[Any] = [HASH]
            for pair in pairs:
                payload += pair
            self._write(CELLS, payload, expires_ms)

    def count(self, field: bytes, delta: int) -> int:
        """Add to the integer at `field`."""
        value = self.get(field)
        number = 0 if value is None else parse_int64(value)
        if number is None:
            raise CommandError("ERR hash value is not an integer")
        if not INT64_MIN <= number + delta <= INT64_MAX:
            raise CommandError(OVERFLOW)
        ks, slot, key = self._ks, self._slot, self._key
        body = ks.store.get(slot, key)[COUNTS] if value is None else None
        has_expired = isinstance(body, Cells) and (body.cells.get(field) or ABSENT)[EXPIRES]
        if not self._tally(field, delta, self._cell(field)):
            self.put([(field, b"%d" % (number + delta))], None)
        elif has_expired:  # as in `StoreKeyspace.count`
            ks.add_effect(*record_effect(slot, key, ks.store.get(slot, key), (field,)))
        return number + delta

    def expire(self, fields: Sequence[bytes], expires_ms: int) -> None:
        """The existing `fields` expire at `expires_ms`."""
        if expires_ms and expires_ms <= self._ks.now_ms:
            self.remove(fields)
        elif fields:
            self._write(DATES, [HASH, *fields], expires_ms)

    def random(self, count: int, *, distinct: bool) -> list[Pair]:
        """Fields by chance."""
        drawn = self._body.random(count, self._ks.rng.randrange, distinct=distinct)
        return [(field, text(cell)) for field, cell in drawn]

    def scan(self, cursor: int, count: int) -> tuple[int, list[Pair]]:
        """Fields from a cursor on."""
        following, found = self._body.scan(cursor, count)
        return following, [(field, text(cell)) for field, cell in found]


class ExpiringHashView(HashView):
    """A hash with more expired fields than one command should remove. Each method skips or removes those
    that it would meet."""

    __slots__ = ()

    def __len__(self) -> int:
        return self._body.live - self._body.overdue(self._ks.now_ms)

    def __contains__(self, field: bytes) -> bool:
        return self.get(field) is not None

    def _has_expired(self, field: bytes) -> bool:
        return 0 < super().expires_ms(field) <= self._ks.now_ms

    def _strip(self, fields: list[bytes]) -> None:
        store = self._ks.store
        strip(store, self._slot, self._key, store.get(self._slot, self._key), fields)

    def _strip_among(self, fields: Iterable[bytes]) -> None:
        self._strip([*filter(self._has_expired, dict.fromkeys(fields))])

    def _stripped(self) -> HashView | None:
        """Return a view without expired fields for a read of all, or None if the read must skip them.

        Even then some are removed, so that many reads together cost little more than the removal of all."""
        body = self._body
        if not len(self):
            return HashView(self._ks, self._slot, self._key, None)
        most = FIELDS_A_SLICE + min(body.live // _SKIPS_A_REMOVAL, _REMOVALS_MAX)
        self._strip(body.expired(self._ks.now_ms, most))
        if body.can_pin and len(self) < body.live:
            return None
        self._strip(body.expired(self._ks.now_ms))
        return HashView(self._ks, self._slot, self._key, body)

    def _put_one(self, element: bytes, value: Any, payload: list[Any]) -> None:
        self._write(CELLS, payload)  # this may be the first field of a new key

    def get(self, field: bytes) -> bytes | None:
        """As in `HashView`."""
        return None if self._has_expired(field) else super().get(field)

    def items(self) -> Iterable[Pair]:
        """As in `HashView`."""
        return [pair for page in self.pages()[1] for pair in zip(page[::2], page[1::2], strict=True)]

    def encoded(self, resp: int) -> bytes:
        """As in `HashView`."""
        return bulk_mapping(self.pages()[1], resp)

    def pages(self) -> Pages:
        """As in `HashView`."""
        view = self._stripped()
        return super().pages() if view is None else view.pages()

    def timed_pages(self) -> Pages:
        """As in `HashView`."""
        view = self._stripped()
        return super().timed_pages() if view is None else view.timed_pages()

    def span(self) -> int:
        """As in `HashView`."""
        return self._body.live if len(self) else 0

    def has_expiries(self) -> bool:
        """As in `HashView`."""
        return self._body.overdue(self._ks.now_ms) < self._body.overdue(INT64_MAX)

    def expires_ms(self, field: bytes) -> int:
        """As in `HashView`."""
        return 0 if self._has_expired(field) else super().expires_ms(field)

    def put(self, pairs: Sequence[Pair], expires_ms: int | None = 0) -> int:
        """As in `HashView`."""
        self._strip_among([field for field, _ in pairs])
        return super().put(pairs, expires_ms)

    def remove(self, elements: Sequence[bytes]) -> int:
        """As in `HashView`."""
        return super().remove([field for field in elements if not self._has_expired(field)])

    def count(self, field: bytes, delta: int) -> int:
        """As in `HashView`."""
        self._strip_among([field])
        return super().count(field, delta)

    def random(self, count: int, *, distinct: bool) -> list[Pair]:
        """As in `HashView`."""
        size = len(self)
        if not size:
            return []
        if 2 * count * self._body.live > size * size:  # listing all takes less time than the vain draws
            return drawn_from([*self.items()], count, self._ks.rng.randrange, distinct=distinct)
        chosen: dict[bytes | int, Pair] = {}
        while len(chosen) < count:
            (pair,) = super().random(1, distinct=False)
            if not self._has_expired(pair[0]):
                chosen[pair[0] if distinct else len(chosen)] = pair
        return [*chosen.values()]

    def scan(self, cursor: int, count: int) -> tuple[int, list[Pair]]:
        """As in `HashView`."""
        following, found = super().scan(cursor, count)
        return following, [pair for pair in found if not self._has_expired(pair[0])]


class SetView(CellsView):
    """The set at one key."""

    __slots__ = ()
    kind = SET

    def __iter__(self) -> Iterator[bytes]:
        return self._body.elements()

    def pages(self) -> Pages:
        """Every member."""
        if not is_on_disk(body := self._body):
            return in_pages([*body.elements()])
        pages = body.cells.pinned(PAGE)  # type: ignore[attr-defined]
        return len(self), ([member for member, cell in page if cell[VALUE] is not None] for page in pages)

    def add(self, members: Sequence[bytes]) -> int:
        """Add members; how many are new."""
        before = self._body.live
        if len(members) == 1:
            self._put_one(members[0], b"", [SET, *members])
        elif members:
            self._write(CELLS, [SET, *members])
        return self._body.live - before

    def random(self, count: int, *, distinct: bool) -> list[bytes]:
        """Members by chance."""
        body, draw = self._body, self._ks.rng.randrange
        if count < body.live and body.lists_to_draw(count):  # their cells would double the time
            return drawn_from([*body.elements()], count, draw, distinct=distinct)
        return [member for member, _ in body.random(count, draw, distinct=distinct)]

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """Members from a cursor on."""
        following, found = self._body.scan(cursor, count)
        return following, [member for member, _ in found]


class SortedSetView(CellsView):
    """The sorted set at one key."""

    __slots__ = ()
    kind = SORTED_SET

    def score(self, member: bytes) -> float | None:
        """The score of `member`."""
        cell = self._body.get(member)
        return None if cell is None else score_of(cell)

    def items(self) -> Iterable[Scored]:
        """Every member and score."""
        if is_on_disk(self._body):  # these lie among no tombstones
            return self.slice(0, len(self))
        return ((member, score_of(cell)) for member, cell in self._body.items())

    def put(self, pairs: Sequence[Scored]) -> None:
        """Set scores."""
        payload: list[Any] = [SORTED_SET]
        for pair in pairs:
            payload += pair
        if len(pairs) == 1:
            self._put_one(*pairs[0], payload)
        elif pairs:
            self._write(CELLS, payload)

    def increment(self, member: bytes, delta: float) -> float:
        """Add to a score; whole numbers as counts, so that those of several datacenters add up."""
        old = self.score(member) or 0.0
        new = old + delta
        if isnan(new):
            raise CommandError("ERR resulting score is not a number (NaN)")
        if all(isfinite(x) and x == int(x) and abs(x) < _EXACT for x in (old, delta, new)):
            cell = self._cell(member)
            if (cell[VALUE] or 0.0) == int(cell[VALUE] or 0.0) and self._tally(member, int(delta), cell):
                return new
        self.put([(member, new)])
        return new

    def rank(self, member: bytes) -> int | None:
        """How many members come before `member`."""
        score = self.score(member)
        return None if score is None else self._body.scores().bisect_left((score, member))

    def below(self, score: float, *, or_at: bool = False) -> int:
        """How many members have a lower score, or no higher one."""
        scores = self._body.scores()
        if or_at and score == inf:
            return len(scores)
        return scores.bisect_left((nextafter(score, inf) if or_at else score, b""))

    def below_member(self, member: bytes, *, or_at: bool = False) -> int:
        """How many members come before `member`, all scores being equal."""
        scores = self._body.scores()
        if not len(scores):
            return 0
        bound = member + b"\0" if or_at else member
        if scores[0][0] == scores[-1][0]:
            return scores.bisect_left((scores[0][0], bound))
        # Redis searches as if all scores were equal, and finds what is in order by chance.
        return bisect_left(scores, bound, key=itemgetter(1))

    def slice(self, start: int, stop: int, *, reverse: bool = False) -> list[Scored]:
        """The members of ranks start..stop-1."""
        return [(member, score) for score, member in self._body.scores().islice(start, stop, reverse)]

    def pages(self, start: int, stop: int, *, reverse: bool = False) -> Pages:
        """The same in pages."""
        if start >= stop or not is_on_disk(self._body):
            return in_pages(self.slice(start, stop, reverse=reverse))
        pages = self._body.scores().pinned(start, stop, reverse, PAGE)  # type: ignore[attr-defined]
        return stop - start, ([(member, score) for score, member in page] for page in pages)

    def random(self, count: int, *, distinct: bool) -> list[Scored]:
        """Members by chance."""
        drawn = self._body.random(count, self._ks.rng.randrange, distinct=distinct)
        return [(member, score_of(cell)) for member, cell in drawn]

    def scan(self, cursor: int, count: int) -> tuple[int, list[Scored]]:
        """Members from a cursor on."""
        following, found = self._body.scan(cursor, count)
        return following, [(member, score_of(cell)) for member, cell in found]
