"""The hidden records of a store that have a value: locks and commit logs (`coordinator/locks/`).

They are stored, replicated and repaired like any others. This index lets the node leave them out of every
count, and find the locked keys without reading a record.
"""

from collections.abc import Callable, Iterable
from math import inf

from attrs import define, field

from trio_dynomite.data.databases import NOWHERE, hidden_prefix, slots_of_lock


@define(eq=False)
class Hidden:
    """The index of one store."""

    records: dict[bytes, tuple[int, int]] = field(factory=dict)
    """The slot and the timestamp of each name."""
    locks: dict[bytes, tuple[bytes, ...]] = field(factory=dict)
    """The keys that are locked in this datacenter, with the names of their locks (`locks/recalls.py`)."""
    on_change: Callable[[bytes, bool], None] = lambda name, has_value: None
    """Called with a name that was written or removed."""

    def note(self, slot: int, name: bytes, stamp: int, *, has_value: bool) -> None:
        """Note what a hidden name has now."""
        if has_value:
            self.records[name] = slot, stamp
        elif self.records.pop(name, None) is None:
            return
        self.on_change(name, has_value)

    def flushed(self, first: int, last: int, flush_stamp: int) -> None:
        """Note that everything older than `flush_stamp` was deleted in these slots."""
        for name, (slot, stamp) in list(self.records.items()):
            if first <= slot <= last and stamp < flush_stamp:
                self.note(slot, name, flush_stamp, has_value=False)

    def count(self, first: int, last: int) -> int:
        """Count the records in these slots."""
        return sum([first <= slot <= last for slot, _ in self.records.values()])

    @property
    def slots(self) -> set[int]:
        """The slots with a record, or with its keys."""
        return self.slots_until(inf)

    def orphans(self, datacenters: Iterable[str], horizon: int) -> list[bytes]:
        """Return the names that belong to none of these datacenters, and are as old as `horizon`."""
        prefixes = tuple(map(hidden_prefix, datacenters))
        old = [name for name, (_, stamp) in self.records.items() if stamp <= horizon]
        return [name for name in old if not name.startswith(prefixes)]

    def slots_until(self, horizon: float) -> set[int]:
        """Like `slots`, for the records that are as old as `horizon`."""
        old = [(slot, name) for name, (slot, stamp) in self.records.items() if stamp <= horizon]
        return set[int]().union(*[slots_of_lock(slot, name[len(NOWHERE) :]) for slot, name in old])
