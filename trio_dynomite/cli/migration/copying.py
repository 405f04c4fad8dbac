"""Copy the data: read, write, count, and compare."""

import time
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import aclosing

import trio
from attrs import define, field

from trio_dynomite.cli.migration.comparison import Read, Sample
from trio_dynomite.cli.migration.entries import Entry, Index, Item, Library, Unreadable, is_fading
from trio_dynomite.cli.migration.indexes import create
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.outcome import Database, Outcome, ReportedKey
from trio_dynomite.cli.migration.server import Size
from trio_dynomite.cli.migration.target import Put, Target
from trio_dynomite.data.databases import name_of, split

_KEYS, _BYTES = 500, 1 << 20
"""The most keys and bytes in one batch. A single key may be larger."""
_HELD_BYTES = 32 * _BYTES
"""The most that waits for more keys of its database."""
_COUNTS = 5
_AGAIN_S = 0.4


@define(eq=False)
class Copy:
    """The state of a copy."""

    target: Target
    put: Put
    sample: Sample
    expected: int = 0
    """The number of keys at the source, as far as it is known."""
    read: int = 0
    counts: Counter[int] = field(factory=Counter)
    """The number of keys that were read from each database."""
    lasting: Counter[int] = field(factory=Counter)
    """Of these, the keys without an expiry time. They must exist at the end."""
    expired: int = 0
    """Keys that expired before they were written."""
    libraries: int = 0
    indexes: int = 0
    began_s: float = field(factory=time.monotonic)

    async def run(self, pieces: AsyncIterator[Sequence[Item]]) -> None:
        """Copy everything. Raises MigrationError."""
        async with open_nursery() as nursery, aclosing(pieces):  # type: ignore[type-var]
            async for items in pieces:
                for entries in batches(await self._keys_of(items)):
                    await self.target.begin(nursery, self.put, entries)

    async def _keys_of(self, items: Sequence[Item]) -> list[Entry]:
        """The entries to write. Loads libraries, creates indexes, and skips expired keys."""
        entries, now_ms = [], self.target.now_ms
        for item in items:
            if isinstance(item, Library):
                self.libraries += await self.target.load(item)
                continue
            if isinstance(item, Index):
                self.indexes += await create(self.target, item)
                continue
            self.counts[item.database] += 1
            if isinstance(item, Unreadable):
                self.target.refuse(item.database, item.key, item.reason)
            elif 0 < item.expires_ms <= now_ms:
                self.expired += 1
            else:
                entries.append(item)
                self.lasting[item.database] += not (item.expires_ms or is_fading(item))
        self.read += len(items)
        self.sample.note(entries)
        return entries

    @property
    def sizes(self) -> dict[int, Size]:
        """The sizes of the databases, as they were read."""
        return {number: Size(count, self.lasting[number]) for number, count in self.counts.items()}

    def leave_out(self, names: set[bytes]) -> None:
        """Do not check keys that were not written, since applications may have changed or deleted them."""
        self.sample.chosen = [one for one in self.sample.chosen if name_of(*one[:2]) not in names]
        self.lasting -= Counter([split(name)[0] for name in names])

    async def compare(self, source: dict[int, Size] | None, read: Read | None) -> Outcome:
        """Check the copy. `source` has the present counts, if the source is a server."""
        different = await self.sample.compare(self.target, read)
        refused = Counter([database for database, _ in self.target.refused])
        databases = []
        for number in sorted({*self.counts, *(source or {})}):
            there = (self.sizes if source is None else source).get(number, Size(0, 0))
            size, missing = await self._count(number, there.lasting - refused[number])
            databases.append(Database(number, None if source is None else there.keys, size, missing))
        await self.target.check_evictions()
        return Outcome(
            keys=self.target.written,
            bytes=self.target.written_bytes,
            libraries=self.libraries,
            indexes=self.indexes,
            expired=self.expired,
            seconds=round(time.monotonic() - self.began_s, 3),
            databases=databases,
            compared=len(self.sample.chosen),
            different=[ReportedKey.of(*one) for one in different],
            refused=len(self.target.refused),
            refusals=ReportedKey.all_of(self.target.refused),
            evicted=self.target.evicted,
            rounded=[ReportedKey.of(*place) for place in sorted(self.target.rounded)],
        )

    async def _count(self, database: int, least: int) -> tuple[int | None, int]:
        """The keys of a database, and how many are missing. The replica that counts them may be behind."""
        for attempt in range(_COUNTS):
            await trio.sleep(_AGAIN_S if attempt else 0)
            size = await self.target.size(database)
            if size is None or size >= least:
                return size, 0
        return size, least - (size or 0)


def batches(entries: Iterable[Entry]) -> Iterator[list[Entry]]:
    """Divide entries into batches of one database each."""
    batch: list[Entry] = []
    size = 0
    for entry in entries:
        if batch and (entry.database != batch[0].database or len(batch) == _KEYS or size > _BYTES):
            yield batch
            batch, size = [], 0
        batch.append(entry)
        size += len(entry.payload)
    if batch:
        yield batch


async def in_pieces(items: Iterable[Item]) -> AsyncIterator[Sequence[Item]]:
    """Divide the items of a file into pieces of one database each. Other tasks run in between.

    Backups are in the order of slots, which mixes the databases, and each batch waits for the disks."""
    pieces, sizes, held = defaultdict[int, list[Item]](list), Counter[int](), 0
    for item in items:
        database, size = (item.database, len(item.payload)) if isinstance(item, Entry) else (0, 0)
        pieces[database].append(item)
        sizes[database] += size
        held += size
        if held > _HELD_BYTES:
            ((database, _),) = sizes.most_common(1)
        elif len(pieces[database]) < _KEYS and sizes[database] <= _BYTES:
            continue
        held -= sizes.pop(database)
        yield pieces.pop(database)
        await trio.lowlevel.checkpoint()
    for piece in pieces.values():
        yield piece
