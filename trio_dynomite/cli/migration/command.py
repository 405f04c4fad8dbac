"""Run `trio-dynomite import`: from its arguments to the exit code."""

from __future__ import annotations

import json
import signal
from argparse import Namespace
from collections.abc import Callable
from math import inf
from pathlib import Path

import trio
from attrs import asdict, define, evolve, field

from trio_dynomite.cli.migration import target
from trio_dynomite.cli.migration.arguments import file_of, source_options, target_options
from trio_dynomite.cli.migration.comparison import Sample
from trio_dynomite.cli.migration.copying import Copy, in_pieces, now_ms
from trio_dynomite.cli.migration.files import mapped, opened
from trio_dynomite.cli.migration.following import Follower
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.outcome import FollowStatus, Outcome, Progress, described, state
from trio_dynomite.cli.migration.rdb_file import RdbFile, verify
from trio_dynomite.cli.migration.replica import Replica
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.errors import ConfigError, DamagedFile, MigrationError

COMPLETE, DIFFERENT, UNUSABLE, INTERRUPTED = 0, 1, 2, 130
_LAST_S = 10.0
"""Seconds to copy the last changes after a stop signal."""
_LOG_EVERY_S = 10.0
_LOOK_S = 0.05
Print = Callable[[str], object]


def run(options: Namespace, print_line: Print, print_error: Print) -> int:
    """Copy the data. Returns the exit code."""
    path = file_of(options.source)
    try:
        if path is not None and options.follow:
            raise MigrationError(f"{options.source} is a file: only a running server can be followed")
        work = _Import(options, path, print_line)
        trio.run(work.run)
    except DamagedFile as error:
        print_error(f"{options.source}: {error}")
        return UNUSABLE
    except (MigrationError, ConfigError) as error:
        print_error(str(error))
        return UNUSABLE
    if work.is_interrupted:
        print_error(f"interrupted after {work.written:,} keys; run the same command to start again")
        return INTERRUPTED
    return COMPLETE if work.is_complete else DIFFERENT


@define(eq=False)
class _Import:
    options: Namespace
    path: Path | None
    print_line: Print
    is_complete: bool = True
    is_interrupted: bool = True
    written: int = 0
    stop: trio.Event = field(factory=trio.Event)
    may_stop: bool = False
    """Whether a signal ends the copy in order: all keys are copied, and only changes follow."""
    followers: list[Follower] = field(factory=list)

    async def run(self) -> None:
        """Run the import. Raises MigrationError and ConfigError."""
        to = target_options(self.options.target)
        async with open_nursery() as nursery, target.opened(to) as cluster:
            copy = Copy(cluster, Sample(max(self.options.sample, 0)))
            nursery.start_soon(self._stop_at_signals, nursery.cancel_scope)
            log_every_s = _LOG_EVERY_S if self.options.follow else 0.0
            nursery.start_soon(Progress(lambda: self._line(copy), log_every_s).run)
            try:
                if self.path is not None:
                    await self._from_file(copy, self.path)
                elif self.options.follow:
                    await self._follow(copy, Running(source_options(self.options.source)))
                else:
                    await self._from_server(copy, Running(source_options(self.options.source)))
                self.is_interrupted = False
            finally:
                self.written = cluster.written
            nursery.cancel_scope.cancel()

    def _line(self, copy: Copy) -> str:
        return self._status().line() if self.may_stop else state(copy.read, copy.expected, copy.began_s)

    def _print(self, outcome: Outcome | FollowStatus) -> None:
        self.is_complete = self.is_complete and outcome.is_complete
        if self.options.json:
            indent = None if self.options.follow else 1
            self.print_line(json.dumps(asdict(outcome) | {"is_complete": outcome.is_complete}, indent=indent))
        else:
            self.print_line(described(outcome) if isinstance(outcome, Outcome) else outcome.line())

    async def _from_server(self, copy: Copy, source: Running) -> None:
        await source.inspect()
        copy.expected = source.size
        await copy.run(source.pieces())
        await source.inspect()
        # The server of a node also contains the node's own keys, so the counts cannot be compared.
        self._print(await copy.compare(None if source.is_storage else source.databases, source.read))

    async def _from_file(self, copy: Copy, path: Path) -> None:
        with opened(path, now_ms(), may_be_cut=self.options.cut) as items:
            await copy.run(in_pieces(items))
        self._print(await copy.compare(None, None))

    async def _follow(self, copy: Copy, source: Running) -> None:
        """Copy the snapshots of all primaries, then every change until a stop signal."""
        await source.inspect()
        copy.expected = source.size
        async with open_nursery() as nursery:
            for address in source.addresses:
                options = source.options if address is None else evolve(source.options, seeds=(address,))
                replica = Replica(options)
                await nursery.start(replica.run)
                with mapped(Path(replica.snapshot.name)) as data:
                    verify(data)
                    await copy.run(in_pieces(RdbFile(data)))
                replica.delete_snapshot()
                self.followers.append(Follower(replica, copy.target, options))
                nursery.start_soon(self.followers[-1].run)
            await self._catch_up(inf)
            await source.inspect()
            self._print(await copy.compare(source.databases, source.read))
            self.may_stop = True
            if not self.options.json:
                self.print_line(
                    "The cluster is up to date. Switch your applications to it, then stop this command."
                )
            await self.stop.wait()
            await self._catch_up(_LAST_S)
            self._print(self._status())
            nursery.cancel_scope.cancel()

    async def _catch_up(self, within_s: float) -> None:
        """Wait for all changes that the sources have made until now. Raises MigrationError."""
        failure = ""
        for follower in self.followers:
            try:
                await follower.replica.ask_offset()
            except MigrationError as error:  # what has arrived is applied all the same
                failure = str(error)
        with trio.move_on_after(within_s):
            while any(follower.replica.behind for follower in self.followers):
                await trio.sleep(_LOOK_S)
        if failure:
            raise MigrationError(f"the last changes of the source may be missing in the cluster: {failure}")

    def _status(self) -> FollowStatus:
        return FollowStatus(
            changes=sum([follower.changes for follower in self.followers]),
            copied_whole=sum([follower.copied for follower in self.followers]),
            behind_bytes=sum([follower.replica.behind for follower in self.followers]),
            behind_seconds=max([follower.replica.behind_s for follower in self.followers], default=0.0),
        )

    async def _stop_at_signals(self, scope: trio.CancelScope) -> None:
        with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
            async for _ in signals:
                if self.may_stop and not self.stop.is_set():
                    self.stop.set()
                else:
                    scope.cancel()
