"""Run `trio-dynomite import`: from its arguments to the exit code."""

import json
import signal
import sqlite3
from argparse import Namespace
from collections.abc import Callable, Sequence
from contextlib import aclosing, closing
from functools import partial
from pathlib import Path

import trio
from attrs import define, field

from trio_dynomite.cli.migration import target
from trio_dynomite.cli.migration.arguments import file_of, ignored_in, source_options, target_options
from trio_dynomite.cli.migration.backups import backups_at, merged
from trio_dynomite.cli.migration.comparison import Sample, whole_digest
from trio_dynomite.cli.migration.copying import Copy, in_pieces
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.files import opened
from trio_dynomite.cli.migration.moving import CLUSTER_LOSS, Move
from trio_dynomite.cli.migration.nursery import finishing, open_nursery
from trio_dynomite.cli.migration.outcome import (
    COMPLETE,
    DIFFERENT,
    INTERRUPTED,
    LOG_EVERY_S,
    UNUSABLE,
    FollowStatus,
    Outcome,
    Progress,
    as_data,
    described,
    state,
)
from trio_dynomite.cli.migration.record import Record, path_of
from trio_dynomite.cli.migration.resuming import recognize
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.cli.migration.server import LostError, SourceError, now_ms
from trio_dynomite.client.options import Options
from trio_dynomite.errors import ConfigError, DamagedFile, MigrationError
from trio_dynomite.wording import counted, hide_logins

_MISSING = "So the last changes of the source may be missing in the cluster. Start again to copy them"
_STOPPING = "Copying the last changes. Another Ctrl-C ends the command without them"
Print = Callable[[str], object]


def run(options: Namespace, print_line: Print, print_error: Print) -> int:
    """Copy the data. Returns the exit code."""
    try:
        path = file_of(options.source)
        if path is not None and options.follow:
            raise MigrationError(f"{options.source} is a file: only a running server can be followed")
        if (options.scan or options.replace) and not options.follow:
            raise MigrationError("--scan and --replace need --follow: without it, an import always does both")
        if (options.prefer_source or options.prefer_cluster) and (options.replace or not options.follow):
            raise MigrationError(
                "--prefer-source and --prefer-cluster need --follow without --replace: otherwise, all keys"
                " get the source's values"
            )
        work = _Import(options, path, print_line, print_error)
        trio.run(work.run)
    except DamagedFile as error:
        print_error(f"{options.source}: {error}")
        return UNUSABLE
    except (MigrationError, ConfigError, OSError) as error:  # the last: no room for temporary files
        print_error(hide_logins(str(error)))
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
    move: Move = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.move = Move(self.options, self._print, self.print_line, self.print_error)

    async def run(self) -> None:
        """Run the import. Raises MigrationError and ConfigError."""
        to = self._noted(target_options(self.options.target))
        async with open_nursery() as nursery, target.opened(to, self.print_error) as cluster:
            copy = Copy(cluster, cluster.put, Sample(max(self.options.sample, 0)))
            nursery.start_soon(self._stop_at_signals, nursery.cancel_scope)
            log_every_s = LOG_EVERY_S if self.options.follow else 0.0
            nursery.start_soon(Progress(lambda: self._line(copy), log_every_s, self.move.is_awaited).run)
            try:
                if self.path is not None:
                    await self._from_file(copy, self.path)
                else:
                    options = self._noted(source_options(self.options.source))
                    async with aclosing(Running(options)) as source:
                        await self._open(source)
                        await cluster.inspect()
                        copy.expected = source.size
                        await (self._follow if self.options.follow else self._from_server)(copy, source)
                self.is_interrupted = False
            except MigrationError as error:
                if self.move.feed is None or isinstance(error, SourceError):
                    raise
                raise MigrationError(f"{error}".rstrip(" .") + f". {_MISSING}") from None
            finally:
                self.written = cluster.written
            nursery.cancel_scope.cancel()

    async def _open(self, source: Running) -> None:
        try:
            await source.open()
        except LostError as error:
            if ":" in self.options.source or source.servers:
                raise
            missing = f"{self.options.source}: no such file or directory"  # a bare word may be either
            raise MigrationError(f"{missing}, and as a host, {error}") from None

    def _noted(self, options: Options) -> Options:
        if why := ignored_in(options):
            self.print_error(f"{why}, each into the database with its number")
        return options

    def _line(self, copy: Copy) -> str:
        return self.move.line() or state(copy.read, copy.expected, copy.began_s)

    def _print(self, outcome: Outcome | FollowStatus) -> None:
        self.is_complete = self.is_complete and outcome.is_complete
        if self.options.json:
            indent = None if self.options.follow else 1
            self.print_line(json.dumps(as_data(outcome), indent=indent))
        else:
            self.print_line(described(outcome))

    async def _record(self, cluster: target.Target) -> Record:
        """The record of the imports into a cluster. Without its file, this import works all the same."""
        path = path_of(cluster.ids)
        try:
            record = Record.at(path)
        except (OSError, sqlite3.Error) as error:
            self.print_error(f"{path} cannot be used, so --follow cannot resume from this import: {error}")
            record = Record.at(None)
        await record.forget_flushed(cluster)
        if await record.note_losses(cluster) and self.options.follow and not self.options.replace:
            self.print_error(CLUSTER_LOSS)
        return record

    async def _from_server(self, copy: Copy, source: Running) -> None:
        with closing(await self._record(copy.target)) as record:
            await recognize(source, record)
            copy.put = partial(_put, copy.target, record)
            await copy.run(source.pieces())
        # The server of a node also contains the node's own keys, so the counts cannot be compared.
        self._print(await copy.compare(None if source.is_storage else source.databases, source.read))

    async def _from_file(self, copy: Copy, path: Path) -> None:
        backups, may_be_cut = backups_at(path), self.options.cut
        copy.target.is_restoring = bool(backups)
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
        if source.is_storage:
            raise MigrationError("a node writes to this server, so it cannot be followed: leave out --follow")
        await self.move.run(copy, source, await self._record(copy.target))

    async def _stop_at_signals(self, scope: trio.CancelScope) -> None:
        with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
            async for _ in signals:
                if self.move.may_stop and not self.move.stop.is_set():
                    self.move.stop.set()
                    self.print_error(_STOPPING)
                else:
                    scope.cancel()


async def _put(cluster: target.Target, record: Record, entries: Sequence[Entry]) -> None:
    """Replace keys, and record them for a later --follow. Raises MigrationError."""
    async with finishing():
        await cluster.put(entries)
        for entry in entries:
            if (entry.database, entry.key) not in cluster.refused:
                record.put(entry.database, entry.key, whole_digest(entry))
