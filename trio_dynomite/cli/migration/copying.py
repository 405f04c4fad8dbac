"""Copy the data: read, write, count, and compare."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import aclosing

import trio
from attrs import define, field

from trio_dynomite.cli.migration.comparison import Read, Sample
from trio_dynomite.cli.migration.entries import Entry, Item, Library
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.outcome import Database, Outcome, ReportedKey
from trio_dynomite.cli.migration.server import Size
from trio_dynomite.cli.migration.target import Target

_KEYS, _BYTES = 500, 1 << 20
"""The most keys and bytes in one batch. A single key may be larger."""


@define(eq=False)
class Copy:
    """The state of a copy."""

    target: Target
    sample: Sample
    expected: int = 0
    """The number of keys at the source, as far as it is known."""
    read: int = 0
    lasting: dict[int, int] = field(factory=dict)
    """The number of keys without an expiry time in each database. They must exist at the end."""
    expired: int = 0
    """Keys that expired before they were written."""
    libraries: int = 0
    began_s: float = field(factory=time.monotonic)

    async def run(self, pieces: AsyncIterator[Sequence[Item]]) -> None:
        """Copy everything. Raises MigrationError."""
        async with open_nursery() as nursery, aclosing(pieces):  # type: ignore[type-var]
            async for items in pieces:
                for entries in batches(await self._keys_of(items)):
                    await self.target.begin(nursery, entries)

    async def _keys_of(self, items: Sequence[Item]) -> list[Entry]:
        """The entries to write. Loads libraries, and skips expired keys."""
        entries, now = [], now_ms()
        for item in items:
            if isinstance(item, Library):
                await self.target.load(item)
                self.libraries += 1
            elif 0 < item.expires_ms <= now:
                self.expired += 1
            else:
                entries.append(item)
                if not item.expires_ms:
                    self.lasting[item.database] = self.lasting.get(item.database, 0) + 1
        self.read += len(items)
        self.sample.note(entries)
        return entries

    async def compare(self, source: dict[int, Size] | None, read: Read | None) -> Outcome:
        """Check the copy. `source` has the present counts, if the source is a server."""
        refused = {(database, key) for database, key, _ in self.target.refused}
        different = await self.sample.compare(self.target, now_ms, read)
        databases = []
        for number in sorted({*self.lasting, *(source or {})}):
            lasting = (
                self.lasting.get(number, 0) if source is None else source.get(number, Size(0, 0)).lasting
            )
            size = await self.target.size(number)
            there = None if source is None else source.get(number, Size(0, 0)).keys
            databases.append(Database(number, there, size, max(0, lasting - len(refused) - size)))
        return Outcome(
            keys=self.target.written,
            bytes=self.target.written_bytes,
            libraries=self.libraries,
            expired=self.expired,
            seconds=round(time.monotonic() - self.began_s, 3),
            databases=databases,
            compared=len(self.sample.chosen),
            different=[ReportedKey.of(*one) for one in different if one not in refused],
            refused=self.target.refused_count,
            refusals=[ReportedKey.of(*one) for one in self.target.refused],
        )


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
    """Divide the items of a file into pieces. Other tasks run in between."""
    piece: list[Item] = []
    size = 0
    for item in items:
        piece.append(item)
        size += len(item.payload) if isinstance(item, Entry) else 0
        if len(piece) == _KEYS or size > _BYTES:
            yield piece
            piece, size = [], 0
            await trio.lowlevel.checkpoint()
    if piece:
        yield piece


def now_ms() -> int:
    """The current Unix time in milliseconds."""
    return time.time_ns() // 1_000_000
