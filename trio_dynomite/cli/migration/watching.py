"""Follow a source that accepts no replica: scan it, and copy each key again after a key-space event.

Some changes cause no event, and events are lost while the connection is broken. So streams are polled
(`polling.py`), and all keys are compared with the ledger again after a gap, after a flush, and at the end.
"""

from collections.abc import AsyncIterator, Sequence
from itertools import groupby
from math import inf

import trio
from attrs import define, field

from trio_dynomite.cli.migration.copying import Copy
from trio_dynomite.cli.migration.entries import Entry, Item, Library, Unreadable
from trio_dynomite.cli.migration.events import Subscriber
from trio_dynomite.cli.migration.following import Following
from trio_dynomite.cli.migration.polling import StreamPoller
from trio_dynomite.cli.migration.server import PATIENCE_S, SILENT_S, Server, facts_in, is_error
from trio_dynomite.errors import MigrationError

_AT_ONCE = 100
_LOOK_S, _POLL_S, _PAUSE_MAX_S, _COUNT_S = 0.01, 0.05, 1.0, 1.0
_FRESH_S = 0.5
"""If the last confirmed moment is older, events may be under way."""
_OF_DATABASES = ("cmdstat_flushall", "cmdstat_flushdb", "cmdstat_swapdb")
_OF_FUNCTIONS = tuple(f"cmdstat_function|{name}" for name in ("load", "delete", "flush", "restore"))


@define(eq=False)
class Watcher:
    """Follows all servers of a source by their events. Its methods raise MigrationError."""

    shared: Following
    _subscribers: list[Subscriber] = field(factory=list)
    _marks: dict[Server, dict[str, str]] = field(factory=dict)
    """The fields of each server's INFO commandstats at the last look."""
    _looked_s: float = -inf
    _streams: StreamPoller = field(factory=StreamPoller)
    _copied_s: float = -inf
    """The cluster has all changes whose events were sent before this time."""
    _must_scan: bool = False
    _is_scanning: bool = False
    _taken: int = 0
    """The size of the keys that are being copied."""

    @property
    def behind(self) -> tuple[int, float]:
        """The size of the keys that wait, and for how many seconds the oldest may have waited.

        Users switch an application when it is 0. So it is at least 1 while changes may be unknown."""
        age_s = trio.current_time() - self._copied_s
        size = self._taken + sum([len(key) or 1 for one in self._subscribers for _, key in one.changed])
        size = size or int(self._needs_scan or self._is_scanning or age_s > _FRESH_S)
        return size, age_s if size else 0.0

    @property
    def _needs_scan(self) -> bool:
        return self._must_scan or any(subscriber.has_gap for subscriber in self._subscribers)

    @property
    def silent(self) -> list[str]:
        """The servers whose events do not arrive."""
        since_s = trio.current_time() - SILENT_S
        return [
            one.server.name for one in self._subscribers if one.heard_s < since_s or one.server.is_cut_off
        ]

    def drop_broken(self, *, is_all: bool) -> list[Server]:
        """After a gap, forget all servers. Returns those that are still followed: none."""
        self._subscribers, self._marks = [], {}
        return []

    async def copy(self, nursery: trio.Nursery, copy: Copy) -> None:
        """Subscribe, and then copy all keys."""
        for server in self.shared.source.servers:
            self._subscribers.append(Subscriber(server, self.shared.replacer.warn))
            await nursery.start(self._subscribers[-1].run)
        nursery.start_soon(self._watch_primaries)
        self._copied_s = trio.current_time()
        await self._look()
        await copy.run(self._first_pieces())

    async def _watch_primaries(self) -> None:
        """Raise GapError after a failover, also while other tasks wait for the server that has failed."""
        while True:
            await trio.sleep(_COUNT_S)
            await self.check()

    async def _first_pieces(self) -> AsyncIterator[Sequence[Item]]:
        libraries = await self.shared.source.libraries()
        for library in libraries:
            if isinstance(library, Library):
                self.shared.note_library(library)
        yield libraries
        async for items in self._scan():
            yield items

    async def _scan(self) -> AsyncIterator[list[Entry | Unreadable]]:
        """Each key of the source once."""
        source, ledger = self.shared.source, self.shared.ledger
        ledger.begin_scan()
        for server in source.servers:
            await server.inspect()
        async for items in source.scan():
            await source.check_runs(source.servers)
            self._streams.note(items)
            yield [item for item in items if ledger.see(item.database, item.key)]

    async def run(self) -> None:
        """Copy changed keys until cancelled."""
        while True:
            began_s = trio.current_time()
            heard_s = min([subscriber.heard_s for subscriber in self._subscribers])
            if began_s - self._looked_s > _COUNT_S:
                await self._look()
            self._is_scanning = self._needs_scan
            if self._is_scanning:
                await self._compare_all()
                self._is_scanning = False
            for subscriber in self._subscribers if self._streams.groups else ():
                await self._copy_places(subscriber.server, await self._streams.changed(subscriber.server))
            await self._copy_changed()
            self._copied_s = max(self._copied_s, heard_s)
            # A large key that changes all the time must not keep the source busy with DUMP.
            least_s = _POLL_S if self._streams.groups else _LOOK_S
            await trio.sleep(min(max(trio.current_time() - began_s, least_s), _PAUSE_MAX_S))

    async def check(self) -> None:
        """Raise GapError if the events of a server are missed."""
        await self.shared.source.check_primaries(self.silent)

    async def catch_up(self) -> None:
        """Wait for all changes whose events the sources have sent until now."""
        now_s = trio.current_time()
        with trio.move_on_after(PATIENCE_S) as waiting:
            while min([subscriber.heard_s for subscriber in self._subscribers]) < now_s:
                await trio.sleep(_LOOK_S)
        if waiting.cancelled_caught:
            raise MigrationError("the source is silent")
        while self._copied_s < now_s:
            await trio.sleep(_LOOK_S)

    def compare_soon(self) -> None:
        """Have all keys compared before the next `catch_up` ends."""
        self._must_scan = True

    async def _look(self) -> None:
        """Find the commands that cause no events, by the servers' statistics."""
        source, self._looked_s = self.shared.source, trio.current_time()
        await source.check_runs(source.servers)
        for server in source.servers:
            (reply,) = await server.read(("INFO", "commandstats"))
            now = {} if is_error(reply) else facts_in(reply)
            before, self._marks[server] = self._marks.get(server, now), now
            self._must_scan |= any(now.get(name) != before.get(name) for name in _OF_DATABASES)
            if any(now.get(name) != before.get(name) for name in _OF_FUNCTIONS):
                await self.shared.copy_libraries()

    async def _compare_all(self) -> None:
        shared = self.shared
        await self._look()
        self._must_scan = False
        for subscriber in self._subscribers:
            subscriber.has_gap = False
        await shared.copy_libraries()
        async for items in self._scan():
            if items:
                await self._write(items[0].database, {item.key: item for item in items})
            await self._copy_changed()
        for database in shared.target.databases:
            for keys in shared.replacer.unseen(database):
                await self._copy(shared.source.servers[0], database, keys)

    async def _copy_changed(self) -> None:
        for subscriber in self._subscribers:
            await self._copy_places(subscriber.server, sorted(subscriber.take()), are_written=True)

    async def _copy_places(
        self, server: Server, places: Sequence[tuple[int, bytes]], *, are_written: bool = False
    ) -> None:
        self._taken = sum([len(key) or 1 for _, key in places])
        for database, some in groupby(places, lambda place: place[0]):
            await self._copy(server, database, [key for _, key in some], are_written=are_written)
        self._taken = 0

    async def _copy(
        self, server: Server, database: int, keys: Sequence[bytes], *, are_written: bool = False
    ) -> None:
        source = self.shared.source
        for at in range(0, len(keys), _AT_ONCE):
            values = await source.read_now(server, database, keys[at : at + _AT_ONCE])
            await source.check_runs(source.servers if None in values.values() else [server])
            self._streams.note(values.values())
            if are_written:
                self.shared.replacer.end_doubts(
                    [one.name for one in values.values() if isinstance(one, Entry)]
                )
            await self._write(database, values)

    async def _write(self, database: int, items: dict[bytes, Entry | Unreadable | None]) -> None:
        shared = self.shared
        for item in items.values():
            if isinstance(item, Unreadable):
                shared.target.refuse(database, item.key, item.reason)
        values = {key: item for key, item in items.items() if not isinstance(item, Unreadable)}
        changed = await shared.replacer.replace(database, values)
        shared.changes += changed
        shared.copied += changed
        shared.writes += changed if any(values.values()) else 0
