"""A consumer group of a stream: how far it has read, and which entries are delivered but not acknowledged.

Pending entries are stored in the group, in the order of their ids. Each consumer also has its own ids,
because Redis asks for both: https://redis.io/docs/latest/develop/data-types/streams/
The native core replaces both containers by its own when it first changes them (`native/entries.pyx`).
"""

from collections.abc import Iterable, Iterator
from typing import Any

from attrs import define, field
from sortedcontainers import SortedDict, SortedList

from trio_dynomite.data.entry_id import decode, encode
from trio_dynomite.data.sized import shrink

type Pending = tuple[bytes, int, int]
"""(consumer, time of the last delivery in Unix milliseconds, number of deliveries)."""
_GROUP, _CONSUMER, _PENDING = 1700, 480, 160
"""The bytes of an empty group, of a consumer, and of a pending entry."""


@define
class Consumer:
    """A consumer of a group."""

    name: bytes
    seen_ms: int
    """When it last sent a request, in Unix milliseconds."""
    active_ms: int | None = None
    """When it last received or claimed an entry; None: never."""
    pending: SortedList[int] = field(factory=SortedList)
    """The ids of its unacknowledged entries."""


type Head = tuple[int, int | None]
"""(last id, entries read) of a group."""


@define
class Changes:
    """The changes of a group since an engine on disk wrote it."""

    head: Head | None
    """The head as it was written."""
    ids: set[int] = field(factory=set)
    """Entries that are pending now, in another way, or not any more."""
    consumers: set[bytes] = field(factory=set)
    """The names of consumers that were added, changed or removed."""


@define
class Group:
    """A consumer group."""

    last_id: int
    """The last id delivered to a consumer: `>` continues after it."""
    entries_read: int | None
    """How many of all entries ever added precede or equal `last_id`; None: unknown."""
    pending: SortedDict[int, Pending] = field(factory=SortedDict)
    consumers: dict[bytes, Consumer] = field(factory=dict)
    changes: Changes | None = field(default=None, eq=False)
    """None: the group was never written."""
    _names_size: int = field(default=0, init=False)
    """The bytes of the consumers' names."""

    @property
    def head(self) -> Head:
        """Return everything except pending entries and consumers."""
        return self.last_id, self.entries_read

    @property
    def size(self) -> int:
        """Return about the bytes that it takes. Pending entries stay when the stream is trimmed."""
        return _GROUP + self._names_size + _CONSUMER * len(self.consumers) + _PENDING * len(self.pending)

    def see(self, name: bytes, seen_ms: int, active_ms: int | None) -> Consumer:
        """Note a request of consumer `name`, which is created if necessary, and a delivery if `active_ms` is
        given."""
        consumer = self.consumers.get(name)
        if consumer is None:
            consumer = self.consumers[name] = Consumer(name, seen_ms)
            self._names_size += len(name)
        consumer.seen_ms = seen_ms
        if active_ms is not None:
            consumer.active_ms = active_ms
        if self.changes is not None:
            self.changes.consumers.add(name)
        return consumer

    def assign(self, consumer: Consumer, ids: Iterable[int], time_ms: int, counts: Iterable[int]) -> None:
        """Assign the entries to `consumer`, whoever had them, with these numbers of deliveries."""
        name, pending = consumer.name, self.pending
        for entry_id, count in zip(ids, counts, strict=True):
            old = pending.get(entry_id)
            if old is None:
                consumer.pending.add(entry_id)
            elif old[0] != name:
                self.consumers[old[0]].pending.remove(entry_id)
                consumer.pending.add(entry_id)
            pending[entry_id] = (name, time_ms, count)
            if self.changes is not None:
                self.changes.ids.add(entry_id)

    def acknowledge(self, ids: Iterable[int]) -> int:
        """Remove pending entries and return how many there were."""
        done = 0
        for entry_id in ids:
            old = self.pending.pop(entry_id, None)
            if old is not None:
                self.consumers[old[0]].pending.remove(entry_id)
                done += 1
                if self.changes is not None:
                    self.changes.ids.add(entry_id)
        shrink(self.pending)
        return done

    def forget(self, name: bytes) -> int:
        """Remove consumer `name` with its pending entries, and return how many there were."""
        consumer = self.consumers.pop(name)
        self._names_size -= len(name)
        for entry_id in consumer.pending:
            del self.pending[entry_id]
        shrink(self.pending)
        shrink(self.consumers)
        if self.changes is not None:
            self.changes.consumers.add(name)
            self.changes.ids.update(consumer.pending)
        return len(consumer.pending)

    def pack(self) -> list[Any]:
        """Encode the group as nested lists."""
        return self.pack_with(list(self.pack_pending()))

    def pack_pending(self) -> Iterator[list[Any]]:
        """Encode the pending entries, one after the other."""
        return ([encode(entry_id), *state] for entry_id, state in self.pending.items())

    def pack_with(self, pending: Any) -> list[Any]:
        """The same, with pending entries that are encoded already."""
        consumers = [[c.name, c.seen_ms, c.active_ms] for _, c in sorted(self.consumers.items())]
        return [encode(self.last_id), self.entries_read, pending, consumers]

    @classmethod
    def unpack(cls, packed: list[Any]) -> Group:
        """Decode a group."""
        last_id, entries_read, pending, consumers = packed
        group = cls(decode(last_id), entries_read)
        for name, seen_ms, active_ms in consumers:
            group.see(name, seen_ms, active_ms)
        group.unpack_pending(pending)
        return group

    def restore(
        self,
        consumer: bytes | None,
        times: tuple[int, int | None] | None,
        pending: list[tuple[bytes, Pending | None]],
    ) -> None:
        """Give a consumer its former times, and entries their former states; None: there was none."""
        self.acknowledge([decode(entry_id) for entry_id, _ in pending])
        if consumer is not None and times is not None:
            self.see(consumer, *times).active_ms = times[1]
        elif consumer is not None and consumer in self.consumers:
            self.forget(consumer)
        self.unpack_pending([[entry_id, *state] for entry_id, state in pending if state is not None])

    def unpack_pending(self, pending: Iterable[list[Any]]) -> None:
        """Add encoded pending entries."""
        for entry_id, name, time_ms, count in pending:
            self.assign(self.consumers[name], [decode(entry_id)], time_ms, [count])
