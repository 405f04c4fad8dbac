"""Run `trio-dynomite import`: from its arguments to the exit code."""

from __future__ import annotations

import json
import signal
import sqlite3
from argparse import Namespace
from collections.abc import Callable
from contextlib import aclosing, closing
from math import inf
from pathlib import Path

import trio
from attrs import asdict, define, evolve, field

from trio_dynomite.cli.migration import target
from trio_dynomite.cli.migration.arguments import file_of, ignored_in, source_options, target_options
from trio_dynomite.cli.migration.backups import backups_at, merged
from trio_dynomite.cli.migration.comparison import Sample
from trio_dynomite.cli.migration.copying import Copy, in_pieces
from trio_dynomite.cli.migration.files import opened
from trio_dynomite.cli.migration.following import Following
from trio_dynomite.cli.migration.groups import report_skipped
from trio_dynomite.cli.migration.ledger import Ledger
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.outcome import (
    COMPLETE,
    DIFFERENT,
    INTERRUPTED,
    LOG_EVERY_S,
    UNUSABLE,
    FollowStatus,
    Outcome,
    Progress,
    ReportedKey,
    described,
    state,
)
from trio_dynomite.cli.migration.replacing import Replacer
from trio_dynomite.cli.migration.replica import NoReplicaError
from trio_dynomite.cli.migration.replication import Replication
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.cli.migration.server import WITH_EXPIRETIME, now_ms
from trio_dynomite.cli.migration.watching import Watcher
from trio_dynomite.client.options import Options
from trio_dynomite.errors import ConfigError, DamagedFile, MigrationError
from trio_dynomite.wording import counted

_LAST_S = 10.0
"""Seconds after a stop signal in which the source must come to rest."""
_REST_S = 0.3
_CHECK_S = 5.0
_CLOSE_S = 2.0
"""With a shorter delay, the cluster counts as up to date."""
_UP_TO_DATE = "The cluster is up to date. Switch your applications to it, then stop this command."
_INCOMPLETE = "The cluster is up to date, except for the keys above. Changes follow until this command stops."
_BY_EVENTS = "It is followed by SCAN and key-space events instead: each changed key is copied as a whole"
_TTL_MS = 100
"""By how much two readings of an expiry time can differ at a server that returns only the time to live."""
Print = Callable[[str], object]


def run(options: Namespace, print_line: Print, print_error: Print) -> int:
    """Copy the data. Returns the exit code."""
    try:
        path = file_of(options.source)
        if path is not None and options.follow:
            raise MigrationError(f"{options.source} is a file: only a running server can be followed")
        if (options.scan or options.replace) and not options.follow:
            raise MigrationError("--scan and --replace need --follow: without it, an import always does both")
        work = _Import(options, path, print_line, print_error)
        trio.run(work.run)
    except DamagedFile as error:
        print_error(f"{options.source}: {error}")
        return UNUSABLE
    except (MigrationError, ConfigError, OSError) as error:  # the last: no room for temporary files
        print_error(str(error))
        return UNUSABLE
    except sqlite3.Error as error:
        print_error(f"the temporary copy of the data cannot be written: {error}; TMPDIR chooses its folder")
        return UNUSABLE
    if work.is_interrupted:
        print_error(f"interrupted after {counted(work.written, 'key')}; run the same command to start again")
        return INTERRUPTED
    return COMPLETE if work.is_complete else DIFFERENT


@define(eq=False)
class _Import:
    options: Namespace
    path: Path | None
    print_line: Print
    print_error: Print
    is_complete: bool = True
    is_interrupted: bool = True
    written: int = 0
    stop: trio.Event = field(factory=trio.Event)
    may_stop: bool = False
    """Whether a signal ends the copy in order: all keys are copied, and only changes follow."""
    feed: Replication | Watcher | None = None
    """What copies the changes, once all keys are copied."""

    async def run(self) -> None:
        """Run the import. Raises MigrationError and ConfigError."""
        to = self._noted(target_options(self.options.target))
        async with open_nursery() as nursery, target.opened(to, self.print_error) as cluster:
            copy = Copy(cluster, cluster.put, Sample(max(self.options.sample, 0)))
            nursery.start_soon(self._stop_at_signals, nursery.cancel_scope)
            log_every_s = LOG_EVERY_S if self.options.follow else 0.0
            nursery.start_soon(Progress(lambda: self._line(copy), log_every_s).run)
            try:
                if self.path is not None:
                    await self._from_file(copy, self.path)
                else:
                    options = self._noted(source_options(self.options.source))
                    async with aclosing(Running(options)) as source:
                        await source.open()
                        await cluster.inspect()
                        copy.expected = source.size
                        await (self._follow if self.options.follow else self._from_server)(copy, source)
                self.is_interrupted = False
            finally:
                self.written = cluster.written
            nursery.cancel_scope.cancel()

    def _noted(self, options: Options) -> Options:
        if why := ignored_in(options):
            self.print_error(f"{why}, each into the database with its number")
        return options

    def _line(self, copy: Copy) -> str:
        return _status(self.feed).line() if self.feed else state(copy.read, copy.expected, copy.began_s)

    def _print(self, outcome: Outcome | FollowStatus) -> None:
        self.is_complete = self.is_complete and outcome.is_complete
        if self.options.json:
            indent = None if self.options.follow else 1
            self.print_line(json.dumps(asdict(outcome) | {"is_complete": outcome.is_complete}, indent=indent))
        else:
            self.print_line(described(outcome))

    async def _from_server(self, copy: Copy, source: Running) -> None:
        await copy.run(source.pieces())
        # The server of a node also contains the node's own keys, so the counts cannot be compared.
        self._print(await copy.compare(None if source.is_storage else source.databases, source.read))

    async def _from_file(self, copy: Copy, path: Path) -> None:
        backups, may_be_cut = backups_at(path), self.options.cut
        with (
            merged(backups, now_ms(), self.print_error)
            if backups
            else opened(path, now_ms(), may_be_cut=may_be_cut)
        ) as items:
            await copy.target.inspect()
            await copy.run(in_pieces(items))
        self._print(await copy.compare(None, None))

    async def _follow(self, copy: Copy, source: Running) -> None:
        """Copy all keys, then every change until a stop signal."""
        if source.is_storage:
            raise MigrationError("a node writes to this server, so it cannot be followed: leave out --follow")
        tolerance_ms = _TTL_MS * any(server.version < WITH_EXPIRETIME for server in source.servers)
        with closing(Ledger()) as ledger:
            replacer = Replacer(copy.target, ledger, self.print_error, tolerance_ms)
            await replacer.note_present_keys(are_imported=self.options.replace)
            copy.put = replacer.put
            if not self.options.scan:
                try:
                    return await self._follow_by(Replication(Following(source, replacer)), copy)
                except NoReplicaError as error:
                    if copy.read or self.feed:
                        raise
                    self.print_error(f"{error}".rstrip(" .") + f". {_BY_EVENTS}")
            return await self._follow_by(Watcher(Following(source, replacer)), copy)

    async def _follow_by(self, feed: Replication | Watcher, copy: Copy) -> None:
        source = feed.shared.source
        async with open_nursery() as nursery:
            await feed.copy(nursery, copy)
            # Before any change is applied, the cluster must equal what was read, however busy the source is.
            outcome = await copy.compare(copy.sizes, None)
            nursery.start_soon(feed.run)
            self.feed = feed
            began_s = -inf
            while trio.current_time() - began_s > _CLOSE_S:  # more has arrived meanwhile
                began_s = trio.current_time()
                await _catch_up(feed)
            self.may_stop = True
            self._print(outcome)
            if not self.options.json:
                self.print_line(_UP_TO_DATE if outcome.is_complete else _INCOMPLETE)
            while not self.stop.is_set():
                await source.check_primaries()
                with trio.move_on_after(_CHECK_S):
                    await self.stop.wait()
            await self._finish(feed)
            nursery.cancel_scope.cancel()

    async def _finish(self, feed: Replication | Watcher) -> None:
        """Copy the last changes, until the source is at rest."""
        shared = feed.shared
        if isinstance(feed, Watcher):
            feed.compare_soon()
        await _catch_up(feed)
        until, writes = trio.current_time() + _LAST_S, -1
        while writes != shared.writes and trio.current_time() < until:
            writes = shared.writes
            await trio.sleep(_REST_S)
            await _catch_up(feed)
        is_changing = writes != shared.writes
        for name in list(shared.streams):
            await report_skipped(shared.replacer, name)
        await shared.target.check_evictions()
        # What has arrived since then is later than the end.
        status = evolve(_status(feed), behind_bytes=0, behind_seconds=0.0, is_changing=is_changing)
        refusals = ReportedKey.all_of(shared.target.refused)
        overwrites = ReportedKey.all_of(shared.replacer.overwritten)
        self._print(evolve(status, refusals=refusals, overwrites=overwrites))

    async def _stop_at_signals(self, scope: trio.CancelScope) -> None:
        with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
            async for _ in signals:
                if self.may_stop and not self.stop.is_set():
                    self.stop.set()
                else:
                    scope.cancel()


async def _catch_up(feed: Replication | Watcher) -> None:
    """Wait for all changes that the source has made until now. Raises MigrationError."""
    await feed.catch_up()
    await feed.shared.source.check_primaries()


def _status(feed: Replication | Watcher) -> FollowStatus:
    shared, (behind_bytes, behind_s) = feed.shared, feed.behind
    return FollowStatus(
        changes=shared.changes,
        copied_whole=shared.copied,
        behind_bytes=behind_bytes,
        behind_seconds=behind_s,
        refused=len(shared.target.refused),
        overwritten=len(shared.replacer.overwritten),
    )
