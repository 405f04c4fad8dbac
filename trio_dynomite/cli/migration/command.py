"""Run `trio-dynomite import`: from its arguments to the exit code."""

from __future__ import annotations

import json
import signal
import sqlite3
from argparse import Namespace
from collections.abc import Callable, Sequence
from contextlib import aclosing, closing
from functools import partial
from math import inf
from pathlib import Path

import trio
from attrs import asdict, define, evolve, field

from trio_dynomite.cli.migration import target
from trio_dynomite.cli.migration.arguments import file_of, ignored_in, source_options, target_options
from trio_dynomite.cli.migration.backups import backups_at, merged
from trio_dynomite.cli.migration.comparison import Sample, whole_digest
from trio_dynomite.cli.migration.copying import Copy, in_pieces
from trio_dynomite.cli.migration.entries import Entry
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
from trio_dynomite.cli.migration.record import Lineage, Record, continues, path_of
from trio_dynomite.cli.migration.replacing import Replacer
from trio_dynomite.cli.migration.replica import NoReplicaError
from trio_dynomite.cli.migration.replication import Replication
from trio_dynomite.cli.migration.resuming import refuse_lost_data, refuse_unknown_values, remove_deleted
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.cli.migration.server import WITH_EXPIRETIME, GapError, LostError, now_ms
from trio_dynomite.cli.migration.watching import Watcher
from trio_dynomite.client.options import Options
from trio_dynomite.data.databases import split
from trio_dynomite.errors import ConfigError, DamagedFile, MigrationError
from trio_dynomite.wording import counted

_LAST_S = 10.0
"""Seconds after a stop signal in which the source must come to rest."""
_REST_S = 0.3
_CHECK_S = 2.0
_SAVE_S, _SAVE_SHARE = 1.0, 0.05
"""The shortest pause between two updates of the record, and the most of the time that they may take."""
_OPEN_S, _AGAIN_S = 10.0, 0.5
_GAPS_MAX = 3
"""How often in a row all keys are read without catching up."""
_CLOSE_S = 2.0
"""With a shorter delay, the cluster counts as up to date."""
_UP_TO_DATE = "The cluster is up to date. Switch your applications to it, then stop this command."
_INCOMPLETE = "The cluster is up to date, except for the keys above. Changes follow until this command stops."
_BY_EVENTS = "It is followed by SCAN and key-space events instead: each changed key is copied as a whole"
_KEPT = (
    "Left as the cluster has them, or has deleted them: {} that the source has not changed since the import"
    " recorded in {}. --replace copies them again"
)
_MISSING = "So the last changes of the source may be missing in the cluster. Start again to copy them"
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
        print_error(
            f"the temporary copy of the data or the record of the import cannot be written: {error};"
            " TMPDIR and XDG_STATE_HOME choose their folders"
        )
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
    outcome: Outcome | None = None
    """The result of the first copy with --follow."""
    gaps: int = 0
    """The gaps in the changes since the cluster was last up to date."""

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
            except MigrationError as error:
                if self.feed is None:
                    raise
                raise MigrationError(f"{error}".rstrip(" .") + f". {_MISSING}") from None
            finally:
                self.written = cluster.written
            nursery.cancel_scope.cancel()

    def _noted(self, options: Options) -> Options:
        if why := ignored_in(options):
            self.print_error(f"{why}, each into the database with its number")
        return options

    def _line(self, copy: Copy) -> str:
        if self.gaps:
            return "changes were missed; the cluster is behind the source"
        return _status(self.feed).line() if self.feed else state(copy.read, copy.expected, copy.began_s)

    def _print(self, outcome: Outcome | FollowStatus) -> None:
        self.is_complete = self.is_complete and outcome.is_complete
        if self.options.json:
            indent = None if self.options.follow else 1
            self.print_line(json.dumps(asdict(outcome) | {"is_complete": outcome.is_complete}, indent=indent))
        else:
            self.print_line(described(outcome))

    async def _record(self, cluster: target.Target) -> Record:
        """The record of the imports into a cluster. Without its file, this import works all the same."""
        path = path_of(cluster.cluster_id) if cluster.cluster_id else None
        try:
            record = Record.at(path)
        except (OSError, sqlite3.Error) as error:
            self.print_error(f"{path} cannot be used, so --follow cannot resume from this import: {error}")
            record = Record.at(None)
        await record.forget_flushed(cluster)
        return record

    async def _from_server(self, copy: Copy, source: Running) -> None:
        with closing(await self._record(copy.target)) as record:
            record.note_source(source.lineage)
            copy.put = partial(_put, copy.target, record)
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
            with closing(await self._record(copy.target)) as record:
                copy.put = partial(_put, copy.target, record)
                await copy.run(in_pieces(items))
        self._print(await copy.compare(None, None))

    async def _follow(self, copy: Copy, source: Running) -> None:
        """Copy all keys, then every change until a stop signal."""
        if source.is_storage:
            raise MigrationError("a node writes to this server, so it cannot be followed: leave out --follow")
        tolerance_ms = _TTL_MS * any(server.version < WITH_EXPIRETIME for server in source.servers)
        with closing(Ledger(await self._record(copy.target))) as ledger:
            replacer = Replacer(
                copy.target, ledger, self.print_error, tolerance_ms, starts_over=self.options.replace
            )
            await replacer.note_present_keys()
            if not self.options.replace:
                await refuse_unknown_values(source, replacer)
            copy.put = replacer.put
            shared = Following(source, replacer)
            if not self.options.scan:
                try:
                    async with open_nursery() as nursery:
                        await self._follow_by(Replication(shared, nursery), copy)
                        nursery.cancel_scope.cancel()
                    return
                except NoReplicaError as error:
                    if copy.read or self.feed:
                        raise
                    self.print_error(f"{error}".rstrip(" .") + f". {_BY_EVENTS}")
            replacer.has_commands = False
            await self._follow_by(Watcher(shared), copy)

    async def _follow_by(self, feed: Replication | Watcher, copy: Copy) -> None:
        """Follow until a stop signal. After each gap in the changes, the keys are read again."""
        shared, source = feed.shared, feed.shared.source
        lineage: Lineage = source.lineage
        shared.ledger.record.note_source(lineage)
        while True:
            try:
                async with open_nursery() as nursery:
                    async with shared.lock:
                        await self._copy_all(feed, nursery, copy, lineage)
                    lineage = source.lineage
                    nursery.start_soon(feed.run)
                    nursery.start_soon(_keep_record, shared)
                    await self._until_stopped(feed)
                    async with shared.lock:  # the record could not tell whether a batch under way has run
                        nursery.cancel_scope.cancel()
                return
            except GapError as error:
                self.gaps += 1
                if self.gaps > _GAPS_MAX:
                    raise
                self.print_error(
                    f"{error}. Its keys are read again, and those that it has changed are copied"
                )
            await self._find_again(source)
            shared.forget_servers(feed.drop_broken())
            refuse_lost_data(source, shared.replacer, lineage)
            copy = Copy(copy.target, copy.put, Sample(0))

    async def _find_again(self, source: Running) -> None:
        """Find the servers after a gap. In a Redis Cluster, wait until each shard has a primary."""
        while source.is_cluster:
            why = "a primary of the source does not answer"
            try:
                with trio.move_on_after(_OPEN_S):
                    return await source.open()
            except LostError as error:
                why = str(error)
            if self.stop.is_set():
                raise LostError(why)
            await trio.sleep(_AGAIN_S)
        return await source.open()

    async def _copy_all(
        self, feed: Replication | Watcher, nursery: trio.Nursery, copy: Copy, before: Lineage
    ) -> None:
        """Copy the keys that the source has changed since their last copy. The feed goes on in `nursery`."""
        source, replacer, record = feed.shared.source, feed.shared.replacer, feed.shared.ledger.record
        replacer.is_resuming = True
        replacer.may_be_older = not continues(before, source.lineage) or any(
            record.is_ahead_of(server.facts) for server in source.servers
        )
        replacer.ledger.save()
        replacer.ledger.begin_scan()
        await feed.copy(nursery, copy)
        for server in source.servers:  # its first replica gives a server another replication id
            await server.inspect()
        await remove_deleted(source, replacer, feed.shared.has_gap)
        for server in source.servers:  # what it has lost is named now
            record.note_offset(server.facts.get("master_replid2", ""), 0)
        record.note_source(source.lineage, is_same=True)
        replacer.is_resuming = replacer.may_be_older = False
        replacer.ledger.save()
        if self.outcome is None:
            if unchanged := len(replacer.kept) - len(replacer.conflicts.keys() & map(split, replacer.kept)):
                self.print_error(_KEPT.format(counted(unchanged, "key"), path_of(copy.target.cluster_id)))
            copy.leave_out(replacer.kept)
            # Before any change is applied, the cluster must equal what was read, however busy the source is.
            self.outcome = await copy.compare(copy.sizes, None)
        replacer.kept.clear()

    async def _until_stopped(self, feed: Replication | Watcher) -> None:
        self.feed = feed
        began_s = -inf
        while trio.current_time() - began_s > _CLOSE_S:  # more has arrived meanwhile
            began_s = trio.current_time()
            await _catch_up(feed)
        assert self.outcome is not None
        if not self.may_stop:
            self._print(self.outcome)
        if not self.options.json:
            is_whole = self.outcome.is_complete and not feed.shared.replacer.conflicts
            self.print_line(_UP_TO_DATE if is_whole else _INCOMPLETE)
        self.may_stop, self.gaps = True, 0
        while not self.stop.is_set():
            await feed.check()
            with trio.move_on_after(_CHECK_S):
                await self.stop.wait()
        await self._finish(feed)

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
        status = evolve(_status(feed), behind_bytes=0, behind_seconds=0.0, silent=[], is_changing=is_changing)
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
    await feed.check()
    await feed.catch_up()
    await feed.check()


async def _put(cluster: target.Target, record: Record, entries: Sequence[Entry]) -> None:
    """Replace keys, and record them for a later --follow. Raises MigrationError."""
    await cluster.put(entries)
    for entry in entries:
        if (entry.database, entry.key) not in cluster.refused:
            record.put(entry.database, entry.key, whole_digest(entry))


async def _keep_record(shared: Following) -> None:
    """Update the record until cancelled, since the command may be killed."""
    took_s = 0.0
    while True:
        await trio.sleep(max(_SAVE_S, took_s / _SAVE_SHARE))
        async with shared.lock:
            began_s = trio.current_time()
            shared.ledger.save()
            took_s = trio.current_time() - began_s


def _status(feed: Replication | Watcher) -> FollowStatus:
    shared, (behind_bytes, behind_s) = feed.shared, feed.behind
    return FollowStatus(
        changes=shared.changes,
        copied_whole=shared.copied,
        behind_bytes=behind_bytes,
        behind_seconds=behind_s,
        refused=len(shared.target.refused),
        overwritten=len(shared.replacer.overwritten),
        conflicts=ReportedKey.all_of(shared.replacer.conflicts),
        silent=feed.silent,
    )
