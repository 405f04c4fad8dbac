"""One step of SCAN, at a replica. A small slot is sorted for each step, and a huge one has `windows.py`."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.patterns import compile_glob
from trio_dynomite.coordinator.all_keys.places import FINE_BITS, PLACE_BITS, Placed, placed, position_cursor
from trio_dynomite.data.databases import key_of
from trio_dynomite.protocol.calls import Scan, ScanPage
from trio_dynomite.storage.contract import KEYS_A_STEP

if TYPE_CHECKING:
    from trio_dynomite.coordinator.all_keys.windows import Window, Windows
    from trio_dynomite.storage.store import Store
    from trio_dynomite.topology.partitioner import Partitioner

_SLOTS_MAX, _KEYS_MAX = 2048, 20_000
_AHEAD = 64
"""A step in a huge slot fetches at least so many records, since most may be tombstones."""
_PATIENCE_S = 0.2
"""How long a call waits for its window. Then it gets no keys, and the same cursor."""


@define(eq=False)
class Scanner:
    """Makes the page for one `Scan`. Its methods raise UnreadableError."""

    store: Store
    windows: Windows
    partitioner: Partitioner
    asked: Scan
    _start: int = field(init=False)
    _end: int = field(init=False)
    """The places of the stretch that are left; the end is exclusive."""
    _until_s: float = field(init=False)
    _found: list[bytes] = field(factory=list)
    _looked: int = 0

    def __attrs_post_init__(self) -> None:
        asked = self.asked
        cursor = asked.cursor >> FINE_BITS << FINE_BITS
        self._start = max(cursor, position_cursor(self.partitioner, asked.first))
        self._end = position_cursor(self.partitioner, asked.last + 1)
        self._until_s = self.windows.turn.mono_s + _PATIENCE_S

    def page(self, again: Callable[[], None] | None = None) -> ScanPage | None:
        """Return the page, or None if it must wait: then `again` is called in a later turn. Without `again`,
        it does not wait, which needs a store on this machine."""
        slots, behind = self._slots()
        if not slots and behind << PLACE_BITS < self._end and len(self.store.records[behind]) > KEYS_A_STEP:
            return self._page_of_huge(behind, again)
        if slots and again is not None and not self.store.when_open(slots, again, is_full=False):
            return None
        for slot in slots:
            names = self.store.names_in(self.asked.database, slot)
            stop = self._take(slot, sorted(placed(self.partitioner, slot, names, self._start, self._end)))
            if stop is not None:
                return self._page_until(stop)
        return self._page_until(behind << PLACE_BITS)

    def _slots(self) -> tuple[list[int], int]:
        """Return the next small slots with records, enough for the page as a rule, and the slot behind."""
        store, first, slots = self.store, self._start >> PLACE_BITS, list[int]()
        end = min(first + _SLOTS_MAX, ((self._end - 1) >> PLACE_BITS) + 1)
        most = store.slots_at_once(_SLOTS_MAX)
        # With numbered databases, most keys may be of others.
        left = min(_KEYS_MAX, self.asked.count * (64 if store.is_numbered else 1))
        for slot, records in enumerate(store.records[first:end], first):
            if size := len(records):
                if size > KEYS_A_STEP or left <= 0 or len(slots) == most:
                    return slots, slot
                # The keys of the first slot may all be before the cursor.
                left -= max(size - store.dead[slot], size // 8) if slots else 0
                slots.append(slot)
        return slots, max(first, end)

    def _page_of_huge(self, slot: int, again: Callable[[], None] | None) -> ScanPage | None:
        windows, database, cursor = self.windows, self.asked.database, max(self._start, slot << PLACE_BITS)
        window = windows.at(slot, database, cursor)
        if window is None and again is not None:
            if (other := windows.incomplete()) is not None:
                other.step()
                return self._wait(cursor, again)
            if not self.store.when_open([slot], again, is_full=False):
                return None
        window = window or windows.make(self.partitioner, slot, database, cursor)
        while window.unread is not None:
            window.step()
            if again is not None:
                return self._wait(cursor, again)
        if cursor >= window.end:  # it was begun by another scan, and is full before this place
            return self._page_of_huge(slot, again)
        return self._page_of_window(window, cursor, again)

    def _wait(self, cursor: int, again: Callable[[], None]) -> ScanPage | None:
        if cursor and self.windows.turn.mono_s >= self._until_s:  # the cursor 0 would end the scan
            return ScanPage(cursor, [], self.asked.count)
        self.windows.turn.soon(again)
        return None

    def _page_of_window(
        self, window: Window, cursor: int, again: Callable[[], None] | None
    ) -> ScanPage | None:
        following, behind = window.following(cursor, min(max(self.asked.count, _AHEAD), KEYS_A_STEP))
        following = [one for one in following if one[0] < self._end]
        if again is not None and not self.store.when_here([name for _, name in following], again):
            return None
        stop = self._take(window.slot, following)
        if stop is None and behind == window.end:
            self.windows.drop(window)
        return self._page_until(behind if stop is None else stop)

    def _take(self, slot: int, following: list[Placed]) -> int | None:
        """Look at names in their order. Return the place at which the page is full, if it is."""
        asked, kind_at, now_ms = self.asked, self.store.kind_at, self.windows.turn.present_ms
        matches = None if asked.pattern is None else compile_glob(asked.pattern)
        before = -1
        for place, name in following:
            if (kind := kind_at(slot, name, now_ms)) is None:
                continue
            if self._looked >= asked.count and place != before:
                return place
            before, key = place, key_of(name)
            self._looked += 1
            if asked.type in (None, kind.lower().encode()) and (matches is None or matches(key)):
                self._found.append(key)
        return None

    def _page_until(self, place: int) -> ScanPage:
        return ScanPage(place if place < self._end else None, self._found, self._looked)
