"""Latecomers: members that had no part in the cutoffs which were decided before they were met.

A cutoff says that all replicas have every older write (`storage/tombstones.py`). That holds only for the
replicas that were known. A wiped node that serves alone knows none, and the others do not know what it
writes meanwhile. So each latecomer has a timestamp, and cutoffs up to it prove nothing about its data:

* Its records are merged as if it had these cutoffs, and a sync drops none of them.
* An unknown key is not sent as deleted at such a cutoff before the latecomer was read.
* A collection that was begun on such a cutoff deletes no older elements (`Store.merge`).
* A node that takes such a cutoff keeps its tombstones until the next round.
* That round waits for latecomers that are down, and replaces such cutoffs also where nothing was deleted.

A cutoff may reach a latecomer only after a restart, or from a third node. So the timestamps are stored, and
every node passes all of them on before any cutoff.
"""

from collections.abc import Callable, Collection, Iterable

from attrs import define, field

from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.storage.store import Store

LATECOMERS = b"late members"
"""The name of their topic."""


@define(eq=False)
class Latecomers:
    """The latecomers that one node knows of. It may be one itself."""

    store: Store
    on_heard: Callable[[], None] = lambda: None
    """Called when a peer has told news, to store them and pass them on."""
    _until: dict[str, int] = field(factory=dict)

    def until(self, name: str) -> int:
        """The timestamp until which a member had no part in cutoffs; 0 if it had in all."""
        return self._until.get(name, 0)

    def note(self, names: Collection[str], until: int) -> bool:
        """Note that these members had no part in cutoffs until a timestamp. Return whether that is news."""
        news = [name for name in names if until > self.until(name)]
        if news:
            self._until.update(dict.fromkeys(news, until))
            self.store.disputed_until = max(self.store.disputed_until, until)
        return bool(news)

    def recall(self, entries: Iterable[tuple[str, bytes]]) -> bool:
        """Note the `entries` of an earlier run or of a peer. Return whether any is news."""
        return any([self.note([name], unpack(until)) for name, until in entries])

    def entries(self) -> list[tuple[str, bytes]]:
        """The names, each with its packed timestamp."""
        return [(name, pack(until)) for name, until in self._until.items()]

    def hear(self, entries: Iterable[tuple[str, bytes]]) -> int:
        """As `Topic.merge`. The timestamps are of no writes, so the clock need not follow them."""
        if self.recall(entries):
            self.on_heard()
        return 0

    def cutoffs_of(self, name: str, slots: Iterable[int], told: dict[int, int]) -> dict[int, int]:
        """The cutoffs for merging a member's records: those it has `told`, or ours from before it was met.

        Its older records are not of deleted keys then, but of keys that this node never had."""
        until, own = self.until(name), self.store.cutoffs
        return told | {slot: own[slot] for slot in slots if told.get(slot, 0) < own[slot] <= until}

    def latest(self, is_wanted: Callable[[str], bool]) -> int:
        """The highest `until` of the members that are wanted."""
        return max([until for name, until in self._until.items() if is_wanted(name)], default=0)
