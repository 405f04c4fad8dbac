"""Fetch missing records in batches, while the node serves other requests.

Whoever needs records asks for them before it runs, and is called when they are in the cache. The names of a
turn are read by a `Reader`: threads (`reading.py`), or the simulator. This only saves waiting: a record
that is still missing when it is used is read within the turn. So of many records, only the first are fetched
if those turn out to be large: all of them together could fill the memory.

The elements of a large body are fetched in a second step, since their keys follow from its record. Cells are
kept like records (`recent.py`). Those of lists only go to RocksDB's own cache, where the turn reads them
again. Ranges of elements are a third step (`ranges.py`).

A thread reads the names of its batch one after the other. So batches are large while the operating system has
the files in memory, and shrink to a few names on a slow disk.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain, repeat
from typing import Any, Protocol

from attrs import define, field

from trio_dynomite.data.cells import Draw
from trio_dynomite.data.uses import Guess, Use, plain
from trio_dynomite.native.cache import Cache
from trio_dynomite.storage.rocksdb.bodies import counting, entries_of, is_walk, ranges_of
from trio_dynomite.storage.rocksdb.containers import is_cell
from trio_dynomite.storage.rocksdb.disk import Area, Disk, Range
from trio_dynomite.storage.rocksdb.keeping import Keeping, long_and_short
from trio_dynomite.storage.rocksdb.ranges import Pace, Ranges

_BATCH_MAX, _LARGE = 256, 64
"""Only a disk that needs no waiting gets large batches."""
_FIRST, _GROWTH, _ROUND_MAX = 16, 4, 64
"""A waiter's records come in rounds that grow, since only reading a record shows its size."""
_SHARES, _SHARE_MIN = 4, 1 << 20
"""The rounds end at a share of the cache. More records would push each other out before they are used."""
_BATCH_S = 0.002
"""How long a batch should take."""
_CROWD, _SHARED_MAX = 12, 3
"""For so many names under way, a batch has at least one more, up to a limit. With many reads at a time,
waking a thread for each costs more than they gain, unless the disk takes several milliseconds."""
_SLOW_S = 0.0001
"""A read that takes longer has waited for the disk."""
_WARY_A_WAIT, _WARY_MAX = 20, 1000
"""For each wait for the disk, so many walks are read ahead. Without waits, that only doubles their cost."""
_CAREFUL, _STOP_S = 1000, 0.00025
"""So many scripts are stopped for their reads, if one takes longer than this. Else stopping costs more."""
_WARNED = 10
"""Only so many after a wait, unless one of them does lack something. A thread also sleeps for locks and for
memory, and a careful script costs several times as much."""
_AVERAGED, _DOUBTS = 8, 200
"""The batches that tell how long a read takes, and the waits of scripts after which it is measured again."""

Used = list[tuple[Any, Use]]
"""Uses, each with its large body."""


@define(eq=False)
class _Waiter:
    names: list[bytes]
    then: Callable[[], None]
    used: Callable[[], Used] | None
    """None: the elements were asked for."""
    missing: Sequence[bytes]
    asked: int
    """How many of the missing records were in its rounds so far."""
    filled_before: int
    ranges: Iterable[Range | None] | None = None
    """None: it walks through no body, or has had its turn."""
    batches: int = 0


@define(eq=False)
class Batch:
    """Names that are read together."""

    names: list[bytes] = field(factory=list)
    waiters: list[_Waiter] = field(factory=list)


class Reader(Pace, Protocol):
    """Reads from the database without holding up a turn."""

    def peek(self, name: bytes) -> tuple[bool, bytes | None]:
        """Return whether a key may exist, and its value if that is known without the disk."""

    def read(self, batch: Batch) -> None:
        """Read a batch, and call `Fetcher.arrived` in a later turn."""

    def end_turn(self) -> int:
        """Return how often this turn has waited since it first asked `has_waited`, and begin anew."""


@define(eq=False)
class Fetcher:
    """The records that one store waits for."""

    disk: Disk
    headers: Area
    cache: Cache
    wanted: dict[bytes, Batch]
    """A record that is read meanwhile is removed, and so is a written cell: its batch may be outdated."""
    reader: Reader | None = None
    """None: all records are read when they are used."""
    fetched: int = 0
    is_used: bool = False
    """Whether this turn has read from the database, or has asked for that."""
    wary: int = _WARY_MAX
    """How many more walks through large bodies are read ahead."""
    careful: int = 0
    """How many more scripts and SORTs ask for what they find, since one has waited for the disk."""
    is_finding: Callable[[], bool] = lambda: False
    """Whether such a request runs."""
    draw: Draw | None = None
    """The chance of commands, for the elements that they will draw."""
    ranges: Ranges = field(init=False)
    _fetched_before: int = 0
    _filled: int = 0
    """Bytes of all records that were fetched."""
    _first: int = _FIRST
    """How many records come first: fewer after large ones."""
    _has_many: bool = False
    """Whether a waiter with very many records has begun a round since `makes_progress`."""
    _has_found: bool = False
    """Whether such a request has read in this turn."""
    _read_s: float = 2 * _STOP_S
    _batch_size: int = 1
    _unsent: list[Batch] = field(factory=list)
    _served: Collection[bytes] = ()
    """The names of the waiter that is being called. It waits no more, even if they have left the cache."""
    _has_asked_again: bool = False

    def __attrs_post_init__(self) -> None:
        self.ranges = Ranges(self.disk)
        self.disk.before_read, self.disk.may_be_slow = self._watch, lambda: self.wary > 0

    def _watch(self) -> None:
        self.is_used = True
        if self.reader is not None and not self._has_found:
            self.reader.has_waited()  # from now on, it counts this turn's waits
            self._has_found = self.is_finding()

    def makes_progress(self) -> bool:
        """Whether ranges are read, or very many keys, of which some came since the last call."""
        before, self._fetched_before = self._fetched_before, self.fetched
        has_many, self._has_many = self._has_many or len(self.wanted) >= self.disk.tuning.many, False
        return self.ranges.is_at_work or (has_many and self.fetched > before)

    def when_read(self, ranges: Iterable[Range | None], then: Callable[[], None]) -> bool:
        """As in `Ranges`."""
        if self.reader is None or self.disk.error is not None:
            return True
        self.is_used = True
        return self.ranges.when_read(ranges, then, self.reader)

    def when_here(
        self, names: list[bytes], then: Callable[[], None], used: Callable[[], Used] | None
    ) -> bool:
        """As `Store.when_here`. `used` is called when the records are here; None: it uses no elements."""
        if self.reader is None or self.disk.error is not None:
            return True
        if names == self._served and not self._has_asked_again:
            self._has_asked_again = True  # its next requests may have the same names, and other elements
            return True
        missing = self.cache.missing(names)
        if used is None and not missing:
            return True
        waiter = _Waiter(names, then, used, missing, self._first, self._filled)
        self.is_used = True
        return self._has_records(waiter, missing[: waiter.asked]) and self._has_rest(waiter)

    def _has_records(self, waiter: _Waiter, missing: list[bytes]) -> bool:
        if missing and (self._served or self.headers.pending):
            served, pending = set(self._served), self.headers.pending
            missing = [name for name in missing if name not in served and name not in pending]
        missing = [*dict.fromkeys(missing)]  # or a name could be both filled in and wanted
        if values := self._look(waiter, missing):
            self._fill(missing[: len(values)], values)
        return not waiter.batches

    def _has_rest(self, waiter: _Waiter) -> bool:
        """Whether a waiter that has its first records has all else."""
        return self._has_others(waiter) and self._has_entries(waiter) and self._has_ranges(waiter)

    def _has_others(self, waiter: _Waiter) -> bool:
        share = max(self.cache.bytes_max // _SHARES, _SHARE_MIN)
        while (asked := waiter.asked) < len(waiter.missing) and self.reader and self.disk.error is None:
            fitting = asked * share // (self._filled - waiter.filled_before + 1)
            self._first = min(max(fitting, 1), _FIRST)
            if fitting <= asked:
                break
            waiter.asked = min(fitting, _GROWTH * asked, asked + _ROUND_MAX)
            self._has_many |= len(waiter.missing) >= self.disk.tuning.many
            if not self._has_records(waiter, self.cache.missing(waiter.missing[asked : waiter.asked])):
                return False
        waiter.missing = ()
        return True

    def _has_entries(self, waiter: _Waiter) -> bool:
        find, waiter.used = waiter.used, None
        if find is None or self.reader is None or self.disk.error is not None:
            return True
        try:
            entries = self._forecast(waiter, find())
        except Exception:  # whatever is malformed is refused when it runs
            return True
        if entries:
            entries = [*dict.fromkeys(entries)]
            self.disk.at_hand = dict(zip(entries, self._look(waiter, entries), strict=False))
        return not waiter.batches

    def _forecast(self, waiter: _Waiter, used: Used) -> list[bytes]:
        """Return the single keys for these uses, and give `waiter` their ranges."""
        if not used:
            return []
        steps: list[Iterable[Range | None]] = []
        if self.disk.has_long_order:
            steps += filter(None, [counting(body, plain(use)) for body, use in used])
        long, used = long_and_short(used, self.disk.tuning.many)
        if not self.wary:
            used = [(body, use) for body, use in used if not isinstance(use, Guess)]
        elif walks := [one for one in used if is_walk(*one)]:
            self.wary = max(self.wary - len(walks), 0)
            steps.append(part for walk in walks for part in ranges_of(*walk, self.draw))
        if long:
            steps.append(Keeping(self.disk).steps(long))
        waiter.ranges = chain(*steps) if steps else None
        return [entry for one in used for entry in entries_of(*one)]

    def _has_ranges(self, waiter: _Waiter) -> bool:
        ranges, waiter.ranges = waiter.ranges, None
        return ranges is None or self.when_read(ranges, partial(self._serve, waiter))

    def _look(self, waiter: _Waiter, names: list[bytes]) -> list[bytes | None]:
        """Return the values of the first names that need no disk. Let `waiter` wait for the rest."""
        assert self.reader is not None
        values, wanted, peek = [], self.wanted, self.reader.peek
        # Looking costs more than a place in a large batch, and a fast disk soon has that read.
        for name in () if self._unsent and self._batch_size >= _LARGE else names:
            may_exist, data = (True, None) if name in wanted else peek(name)
            if may_exist and data is None:
                break
            values.append(data)
        if len(values) < len(names):
            for batch in self._want(names[len(values) :]):
                batch.waiters.append(waiter)
                waiter.batches += 1
        return values

    def _want(self, names: list[bytes]) -> dict[Batch, None]:
        """Return the batches that bring these names."""
        wanted, unsent, size = self.wanted, self._unsent, self._batch_size
        if size < _SHARED_MAX and self._read_s < 2 * _BATCH_S:
            size = max(size, min(1 + len(wanted) // _CROWD, _SHARED_MAX))
        batches: dict[Batch, None] = {}
        for name in names:
            batch = wanted.get(name)
            if batch is None:
                if not unsent or len(unsent[-1].names) >= size:
                    unsent.append(Batch())
                batch = wanted[name] = unsent[-1]
                batch.names.append(name)
            batches[batch] = None
        return batches

    def end_turn(self) -> None:
        """Note how often the turn has waited for the disk. Call it before the commit, which may wait too."""
        if self.reader is not None and (waits := self.reader.end_turn()):
            self._note_waits(waits)
            if self._has_found:
                self._read_s += waits * _STOP_S / _DOUBTS
                self._be_careful(_WARNED)
        self._has_found = False
        self.ranges.end_turn()

    def note_stop(self) -> None:
        """Note that a script or SORT has lacked something, and waits for it."""
        self._be_careful(_CAREFUL)

    def _be_careful(self, count: int) -> None:
        self.careful = max(self.careful, count) if self._read_s >= _STOP_S else 0

    def _note_waits(self, waits: int) -> None:
        self.wary = min(self.wary + waits * _WARY_A_WAIT, _WARY_MAX)

    def send(self) -> None:
        """Begin to read what the turn has asked for."""
        self.disk.at_hand.clear()
        self.is_used = self._has_found = False
        if self.reader is not None:
            self.reader.end_turn()  # if the commit has read, its sync would count as a wait of the next turn
        if self._unsent:
            assert self.reader is not None
            unsent, self._unsent = self._unsent, []
            for batch in unsent:
                self.disk.users += 1
                self.reader.read(batch)

    def arrived(
        self, batch: Batch, values: list[bytes | None] | None, took_s: float
    ) -> list[Callable[[], None]]:
        """Take the values of a batch; None if they could not be read. Return what must be called now."""
        self.disk.users -= 1
        self.is_used = True
        self.fetched += len(batch.names)
        self._adapt(len(batch.names), took_s)
        wanted, prefix = self.wanted, self.headers.prefix
        names, records = [], []
        for name, data in zip(batch.names, values or repeat(None), strict=False):
            if wanted.get(name) is not batch:
                continue
            del wanted[name]
            if name.startswith(prefix):
                names.append(name)
                records.append(data)
            elif values is not None and is_cell(name):
                self._keep_cell(name, data)
        if values is not None:
            self._fill(names, records)
        if took_s > len(batch.names) * _SLOW_S and not all([name.startswith(prefix) for name in batch.names]):
            self._note_waits(len(batch.waiters))
        for waiter in batch.waiters:
            waiter.batches -= 1
        return [partial(self._serve, waiter) for waiter in batch.waiters if not waiter.batches]

    def _fill(self, names: list[bytes], values: list[bytes | None]) -> None:
        self._filled += sum(map(len, filter(None, values)))
        with suppress(Exception):  # a damaged record fails the request that reads it again
            self.cache.fill(names, values)

    def _keep_cell(self, name: bytes, data: bytes | None) -> None:
        try:
            self.disk.recent.read(name, data)
        except Exception:  # as in `_fill`
            return

    def _serve(self, waiter: _Waiter) -> None:
        if not self._has_rest(waiter):
            return
        self._served, self._has_asked_again = waiter.names, False
        try:
            waiter.then()
        finally:
            self._served = ()

    def _adapt(self, count: int, took_s: float) -> None:
        self._read_s += (took_s / count - self._read_s) / _AVERAGED
        if self._read_s < _STOP_S:
            self.careful = 0
        if took_s > 2 * _BATCH_S and took_s > count * _SLOW_S:
            self._batch_size = max(1, int(count * _BATCH_S / took_s))
        elif took_s < max(_BATCH_S, count * _SLOW_S / 2):
            self._batch_size = min(max(self._batch_size, 2 * count), _BATCH_MAX)
