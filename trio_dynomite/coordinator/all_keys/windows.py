"""Windows: the next keys of a huge slot in the order of SCAN, kept from one call to the next.

No engine stores keys in that order, so without windows each call would read the whole slot. A window takes
one pass over the slot's names, in steps, and keeps an eighth of them. It also gets the keys that are written
later, because a scan that began after it may use it, too.
"""

from collections.abc import Iterator
from itertools import islice
from typing import TYPE_CHECKING

from attrs import define, field
from sortedcontainers import SortedDict

from trio_dynomite.coordinator.all_keys.places import PLACE_BITS, Placed, placed, stride_bits
from trio_dynomite.data.databases import within
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.contract import KEYS_A_STEP

if TYPE_CHECKING:
    from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
    from trio_dynomite.topology.partitioner import Partitioner
    from trio_dynomite.turn import Turn

_PASSES = 8
"""How many windows a scan needs for a slot."""
_STEPS_LEAST = 8
"""A window has room for the keys of so many steps."""
_KEYS_A_BUCKET = 128
_WINDOWS_MAX = 16
_IDLE_S = 30.0
"""A window that no scan has used for so long is dropped."""


@define(eq=False)
class Window:
    """The names of one database in one slot, with or without a value, from the place `start` to `end`."""

    partitioner: Partitioner
    slot: int
    database: int
    start: int
    end: int
    """Exclusive. It is lowered when the window is full."""
    size: int
    shift: int
    """The places of a bucket differ only in so many low bits."""
    unread: Iterator[bytes] | None
    """The rest of the slot's names; None once the window is complete."""
    used_s: float = 0.0
    _buckets: SortedDict[int, set[Placed]] = field(factory=SortedDict)
    """A bucket is sorted only when it is read."""
    _count: int = 0

    def step(self) -> None:
        """Read the next names of the slot."""
        try:
            names = list(islice(self.unread or (), KEYS_A_STEP))
        except UnreadableError:
            self.end, self.unread = self.start, None  # so that no scan finds it
            raise
        self.add(names)
        if len(names) < KEYS_A_STEP:
            self.unread = None

    def add(self, names: list[bytes]) -> None:
        """Take those names of the slot that belong here."""
        buckets, shift = self._buckets, self.shift
        for one in placed(self.partitioner, self.slot, within(self.database, names), self.start, self.end):
            if (bucket := buckets.get(one[0] >> shift)) is None:
                bucket = buckets[one[0] >> shift] = set()
            self._count += one not in bucket
            bucket.add(one)
        while self._count > self.size and len(buckets) > 1:
            number, bucket = buckets.popitem()
            self.end, self._count = number << shift, self._count - len(bucket)

    def following(self, cursor: int, least: int) -> tuple[list[Placed], int]:
        """Return at least so many names from a place on, if there are, and the place behind them."""
        found: list[Placed] = []
        for number in self._buckets.irange(cursor >> self.shift):
            if len(found) >= least:
                return found, number << self.shift
            found += sorted([one for one in self._buckets[number] if one[0] >= cursor])
        return found, self.end


@define(eq=False)
class Windows:
    """The windows of one node."""

    written_keys: WrittenKeys
    turn: Turn
    _windows: list[Window] = field(factory=list)
    _is_informed: bool = False
    """Whether all writes are listed. The native core may notice that only in the turn after it was asked."""
    _used_s: float = 0.0
    _seen: tuple[list[bytes] | None, int] = (None, 0)
    """The list of this turn's written keys, and how many of them the windows have."""

    @property
    def is_used(self) -> bool:
        """Whether `tick` has anything to do."""
        return self.written_keys.store.watched.is_scanned

    def at(self, slot: int, database: int, cursor: int) -> Window | None:
        """Return a window that has a place, or will have it."""
        self._catch_up()
        self._used_s = self.turn.mono_s
        for window in self._windows:
            is_found = (window.slot, window.database) == (slot, database)
            if is_found and window.start <= cursor < window.end and self._suits(window, cursor):
                window.used_s = self._used_s
                return window
        return None

    def _suits(self, window: Window, cursor: int) -> bool:
        """Without the writes, a window serves only the scan that has made it."""
        return self._is_informed or cursor > window.start

    def incomplete(self) -> Window | None:
        """Return the window that must be completed before another one is made. Otherwise, many scans could
        keep displacing each other's windows."""
        is_full = len(self._windows) >= _WINDOWS_MAX and all([one.unread for one in self._windows])
        return self._windows[0] if is_full else None

    def make(self, partitioner: Partitioner, slot: int, database: int, cursor: int) -> Window:
        """Begin a window at a place. The slot must be open."""
        store = self.written_keys.store
        if not self._is_informed:
            self._windows.clear()
            self._listen()
        elif len(self._windows) >= _WINDOWS_MAX:
            self.drop(min(self._windows, key=lambda one: (one.unread is not None, one.used_s)))
        count, end = len(store.records[slot]), slot + 1 << PLACE_BITS
        size = max(_STEPS_LEAST * KEYS_A_STEP, count // _PASSES + _KEYS_A_BUCKET)
        shift = stride_bits(partitioner, count // _KEYS_A_BUCKET)
        window = Window(partitioner, slot, database, cursor, end, size, shift, store.keys(slot), self._used_s)
        self._windows.append(window)
        return window

    def drop(self, window: Window) -> None:
        """Forget a window."""
        self._windows.remove(window)

    def tick(self) -> None:
        """Drop the windows of abandoned scans, and stop listening after the last one."""
        before_s = self.turn.mono_s - _IDLE_S
        self._windows = [window for window in self._windows if window.used_s > before_s]
        if self.is_used and self._used_s <= before_s:
            self.written_keys.listeners.pop(self._add, None)
            self.written_keys.store.watched.is_scanned = self._is_informed = False
            self._seen = (None, 0)

    def _listen(self) -> None:
        if not self.is_used:
            self.written_keys.store.watched.is_scanned = True
            self.written_keys.listeners[self._add] = None
            self.written_keys.listen()
            self.turn.soon(self._informed)

    def _informed(self) -> None:
        self._is_informed = True
        self._windows.clear()

    def _catch_up(self) -> None:
        """Add the keys that this turn has written so far."""
        written, (known, count) = self.written_keys.store.written, self._seen
        if written:
            self._add(written[count if written is known else 0 :])
            self._seen = (written, len(written))

    def _add(self, names: list[bytes]) -> None:
        if not self._windows:
            return
        slot_of = self.written_keys.store.slot_of
        by_slot: dict[int, list[bytes]] = {window.slot: [] for window in self._windows}
        for name in names:
            if (found := by_slot.get(slot_of(name))) is not None:
                found.append(name)
        for window in self._windows:
            window.add(by_slot[window.slot])
