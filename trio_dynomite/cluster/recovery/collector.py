"""The collector raises horizons, and removes the tombstones below them in steps. `horizon.py` says which."""

from collections import deque
from collections.abc import Callable, Iterable
from itertools import groupby
from operator import itemgetter

from attrs import define, field

from trio_dynomite.storage.store import Store
from trio_dynomite.storage.tombstones import (
    Emptied,
    Left,
    Page,
    Sweep,
    has_garbage,
    purge,
    raise_horizon,
    sweep,
)
from trio_dynomite.turn import Turn

COLLECTION = "tombstone collection"
"""The name of the side job."""
RECORDS_A_TURN, _CELLS_A_TURN = 20_000, 10_000
"""The most records and elements that are checked in one turn."""
_DISK_COST = 5
"""A record on a disk takes so many times as long."""


@define(eq=False)
class Collector:
    """The tombstones that one node is removing."""

    store: Store
    turn: Turn
    collected: int = 0
    """Number of records and elements that were removed."""
    is_hurried: bool = False
    """Whether memory is limited, so that the removal goes on in every turn, not only in ticks."""
    on_emptied: Callable[[bytes, int], None] = field(init=False)
    """Called with each `Emptied` collection. Its primary ends the expiry time, for the next round."""
    _goes_on: bool = False
    _slots: deque[tuple[int, int]] = field(factory=deque)
    """Slots whose GC horizons will be raised, and the new GC horizons."""
    _opening: list[tuple[int, int]] = field(factory=list)
    """Those of them that are being processed."""
    _pages: deque[Page] = field(factory=deque)
    """Large collections that are processed step by step."""
    _sweeps: deque[Sweep] = field(factory=deque)
    """The same for huge slots."""

    @property
    def is_busy(self) -> bool:
        """Whether tombstones are being removed, so that this node differs from replicas that have
        finished."""
        return bool(self._slots or self._opening or self._pages or self._sweeps)

    def add(self, slots: Iterable[int], horizon: int) -> None:
        """Collect these slots, beginning with the next tick."""
        self._slots.extend([(slot, horizon) for slot in slots])
        self._hurry()

    def collect_one(self, slot: int, horizon: int) -> None:
        """Collect an open slot, before a peer's records of it are merged."""
        gone, left = raise_horizon(self.store, slot, horizon)
        self._note(gone, [one for one in left if not isinstance(one, Emptied)])  # elements may follow
        self._hurry()

    def collect(self, slots: list[int], horizon: int) -> None:
        """Apply the GC horizon of a round to open slots. The clock has heard it."""
        gone, rest = self.store.collect_plain(slots, horizon)
        self.collected += gone
        for slot in rest:
            self._note(*raise_horizon(self.store, slot, horizon))
        self._hurry()

    def _note(self, gone: int, left: list[Left]) -> None:
        self.collected += gone
        self._pages.extend([one for one in left if isinstance(one, Page)])
        self._sweeps.extend([one for one in left if isinstance(one, Sweep)])
        for one in left:
            if isinstance(one, Emptied):
                self.on_emptied(one.key, one.horizon)

    def _hurry(self) -> None:
        is_sweeping = self._sweeps and not self.store.fetches  # comparisons wait
        is_due = self.is_hurried and self.is_busy and not self._opening  # else it goes on when those are open
        if (is_sweeping or is_due) and not self._goes_on:
            self._goes_on = True
            self.turn.soon(self._go_on)

    def _go_on(self) -> None:
        def rest() -> None:
            self._goes_on = False

        def step() -> None:
            self.work()
            rest()
            self._hurry()

        self.turn.aside(COLLECTION, step, rest)

    def work(self) -> None:
        """Take the next step. What a failed one leaves is for a later round, as after a crash."""
        if self._sweeps:
            self._note(*sweep(self.store, self._sweeps.popleft()))
        elif not self._opening and self._slots:
            self._opening = self._next_slots()
            if not self.store.fetches or self._open():
                self._collect_opened()
        self._purge()

    def _open(self) -> bool:
        try:
            return self.store.when_collectable(
                [slot for slot, _ in self._opening if has_garbage(self.store, slot)],
                max([horizon for _, horizon in self._opening]),
                self._collect_opened,
            )
        except Exception:
            self._opening = []
            raise

    def _purge(self) -> None:
        if self._pages and self.store.when_here([self._pages[0].key], self._purge):
            page = self._pages.popleft()
            gone, rest = purge(self.store, page, _CELLS_A_TURN)
            self.collected += gone
            if rest is not None:
                self._pages.appendleft(rest)

    def _next_slots(self) -> list[tuple[int, int]]:
        """Return the slots for one turn."""
        found: list[tuple[int, int]] = []
        looked, records = 0, self.store.records
        most = self.store.slots_to_collect(len(self._slots))
        records_max = RECORDS_A_TURN // _DISK_COST if self.store.walks_on_disk else RECORDS_A_TURN
        while self._slots and looked < records_max and len(found) < most:
            slot, horizon = self._slots.popleft()
            looked += len(records[slot]) + 1
            found.append((slot, horizon))
        return found

    def _collect_opened(self) -> None:
        opened, self._opening = self._opening, []
        for horizon, group in groupby(opened, itemgetter(1)):
            self.collect([slot for slot, _ in group], horizon)
