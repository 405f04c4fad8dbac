"""Run `trio-dynomite restore --cluster`: check a backup, and import its parts one after the other.

Until the end, a key in the cluster names the backup. So a repetition may find the keys of the first attempt,
and takes the same backup. That key also keeps the cluster from making backups. `--keys` needs no such key,
since the cluster stays whole.
"""

import json
import os
import shutil
import signal
import sys
import tempfile
import time
from argparse import Namespace
from collections import Counter
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import trio
from attrs import define
from msgspec.structs import replace

from trio_dynomite.admin import words
from trio_dynomite.backup import catalog
from trio_dynomite.backup.addresses import of_file, opened, split
from trio_dynomite.backup.destination import Destination
from trio_dynomite.backup.manifest import SUFFIX, Manifest, Part
from trio_dynomite.backup.uploading import in_thread
from trio_dynomite.cli.migration import target
from trio_dynomite.cli.migration.arguments import is_configuration, target_options
from trio_dynomite.cli.migration.backups import of_part
from trio_dynomite.cli.migration.comparison import Sample
from trio_dynomite.cli.migration.copying import Copy, in_pieces
from trio_dynomite.cli.migration.entries import Entry, Index, Item, Library
from trio_dynomite.cli.migration.fitting import Fit
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.outcome import (
    COMPLETE,
    DIFFERENT,
    INTERRUPTED,
    LOG_EVERY_S,
    UNUSABLE,
    Outcome,
    Progress,
    as_data,
    described,
    say_waiting,
    state,
)
from trio_dynomite.cli.migration.server import now_ms
from trio_dynomite.client.errors import ClientError
from trio_dynomite.commands.dump.export import Request
from trio_dynomite.commands.patterns import compile_glob
from trio_dynomite.config import load
from trio_dynomite.config.checks import lack_of_rocksdict
from trio_dynomite.data import databases
from trio_dynomite.data.databases import RESTORING
from trio_dynomite.errors import BackupError, ConfigError, MigrationError
from trio_dynomite.storage.backup_names import time_in
from trio_dynomite.storage.files import free_bytes
from trio_dynomite.wording import counted

_SAMPLE = 1000
_FLUSH_S = 1.0
"""Other datacenters get a flush a moment later, and their clocks may be behind its timestamp."""
_AGAIN = "Run the same command to begin again."
_ANYWAY = "To restore as much as possible, run FLUSHALL, and then this command without --replace"
_PROBES: Mapping[str, Request] = {
    "RESTORE": ("RESTORE", RESTORING, 0, ""),
    "SET": ("SET", RESTORING, "", "NX", "XX"),
    "FUNCTION FLUSH": ("FUNCTION", "FLUSH", "NEVER"),
    "FUNCTION LOAD": ("FUNCTION", "LOAD", ""),
    "FT.CREATE": ("FT.CREATE", RESTORING, "ON", "NOTHING", "SCHEMA", "field", "TAG"),
}
"""Requests with a mistake, which change nothing. Their errors show whether the user may run the command."""


def run(options: Namespace) -> int:
    """Restore the backup. Returns the exit code."""
    work = _Restore(options)
    try:
        outcome = trio.run(work.run)
    except (BackupError, MigrationError, ConfigError, OSError) as error:
        why = f"{error}; TMPDIR chooses the folder for a part" if isinstance(error, OSError) else str(error)
        _say(f"{why.rstrip('. ')}.\n{_AGAIN if work.has_begun else 'The cluster was not changed.'}")
        return UNUSABLE
    if outcome is None:
        _say(f"Interrupted. {_AGAIN}")
        return INTERRUPTED
    facts = as_data(outcome) | {"backup": work.path}
    sys.stdout.write(f"{json.dumps(facts, indent=1) if options.json else described(outcome)}\n")
    return COMPLETE if outcome.is_complete else DIFFERENT


def _say(text: str) -> None:
    sys.stderr.write(("\r\x1b[K" if sys.stderr.isatty() else "") + text + "\n")


@define(eq=False)
class _Restore:
    options: Namespace
    path: str = ""
    has_begun: bool = False
    _doing: str = ""
    """The progress, unless keys are being copied."""
    _fetched: Part | None = None
    """The part that is in the temporary folder."""

    async def run(self) -> Outcome | None:
        """Return None after a signal."""
        address, name = self._source()
        to, outcome = target_options(self.options.file, base_port=self.options.port), None
        async with open_nursery() as nursery, target.opened(to, _say) as cluster:
            cluster.is_restoring = True
            copy = Copy(cluster, cluster.put, Sample(_SAMPLE))
            nursery.start_soon(_stop_at_signal, nursery.cancel_scope)
            progress = Progress(
                lambda: self._doing or state(copy.read, copy.expected, copy.began_s), LOG_EVERY_S
            )
            self._doing = f"Reading {address}"
            nursery.start_soon(progress.run)
            source = await in_thread(opened, address, say_waiting)
            with tempfile.TemporaryDirectory(prefix="restore-") as folder:
                outcome = await self._restore(copy, source, name, Path(folder, "part"))
            nursery.cancel_scope.cancel()
        return outcome

    def _source(self) -> tuple[str, str]:
        """The destination, and the name of the backup or "". A name alone is what `backup --list` shows."""
        given = self.options.source
        if given and time_in(given) is not None and not os.path.exists(given + SUFFIX):
            return self._configured(), given
        return split(given or self._configured())

    def _configured(self) -> str:
        file = self.options.file
        found = (
            load(file, os.environ, self.options.set).backup.destination if is_configuration(file) else None
        )
        if found is None:
            raise MigrationError("there is no source: give it with --from, or set backup.destination")
        return of_file(found, file)

    async def _restore(self, copy: Copy, source: Destination, name: str, folder: Path) -> Outcome:
        cluster, found = copy.target, await in_thread(catalog.catalog, source)
        await cluster.inspect()
        marked = None if self.options.keys else await _ask(cluster, "GET", RESTORING)
        begun = (marked or b"").decode(errors="replace")
        own = await _restored(cluster)
        backup = catalog.chosen(found, name or (begun if begun in found else ""), str(source), own)
        self.path, copy.expected = f"{source}/{backup.name}", backup.keys
        _say(words.clean(f"Restoring {self.path}: about {counted(backup.keys, 'key')} of {backup.cluster}"))
        if backup.cluster == own.name and backup.cluster_id not in own.ids:
            _say(words.clean(f"Another cluster with the same name has made it (id {backup.cluster_id})."))
        if self.options.keys:
            return await self._restore_keys(copy, source, backup, folder)
        may_have_keys = self.options.replace or begun == backup.name
        await self._refuse_keys(cluster, may_have_keys=may_have_keys)
        await self._check(cluster, source, backup, folder)
        await self._refuse_keys(cluster, may_have_keys=may_have_keys)
        self.has_begun = True
        if self.options.replace:
            await _ask(cluster, "FLUSHALL")
            await _ask(cluster, "SET", RESTORING, backup.name)
            await _ask(cluster, "FUNCTION", "FLUSH")
            await trio.sleep(_FLUSH_S)
        await _ask(cluster, "SET", RESTORING, backup.name)
        copy.began_s = time.monotonic()
        await copy.run(self._pieces(source, backup, folder))
        await _ask(cluster, "DEL", RESTORING)
        return await copy.compare(None, None)

    async def _restore_keys(self, copy: Copy, source: Destination, backup: Manifest, folder: Path) -> Outcome:
        """Replace the keys that match. All others stay, and so do the functions and indexes."""
        counts = await self._check(copy.target, source, backup, folder)
        if not (parts := [part for part in backup.parts if counts[part.node]]):
            patterns = " or ".join(map(repr, self.options.keys))
            raise MigrationError(
                f"no key of database {self.options.db or 0} in the backup matches {patterns}"
            )
        self.has_begun, copy.expected, copy.began_s = True, counts.total(), time.monotonic()
        await copy.run(self._pieces(source, replace(backup, parts=parts), folder))
        return await copy.compare(None, None)

    @contextmanager
    def _items(self, backup: Manifest, part: Part, folder: Path) -> Iterator[Iterator[Item]]:
        """What is restored of the part in `folder`."""
        patterns = [compile_glob(os.fsencode(one)) for one in self.options.keys or ()]

        def is_chosen(name: bytes) -> bool:
            if not patterns:
                return True
            database, key = databases.split(name)
            return database == (self.options.db or 0) and any([matches(key) for matches in patterns])

        has_definitions = part is backup.parts[0] and not patterns  # each part has all functions and indexes
        with of_part(folder, part.spans, backup.commit_logs, now_ms(), is_chosen) as items:
            yield (one for one in items if has_definitions or isinstance(one, Entry))

    async def _refuse_keys(self, cluster: target.Target, *, may_have_keys: bool) -> None:
        if not may_have_keys and await cluster.used_databases():
            raise MigrationError(
                f"the cluster at {cluster.name} has keys."
                " To delete all its keys, functions and indexes, add --replace"
            )

    async def _check(
        self, cluster: target.Target, source: Destination, backup: Manifest, folder: Path
    ) -> Counter[str]:
        """Open all parts. Before keys are deleted or replaced, also read them, and see whether they fit.

        Returns the number of items that were read of each node."""
        _check_readable(backup)
        some, whole, counts = bool(self.options.keys), self.options.replace, Counter[str]()
        await _check_allowed(cluster, *["RESTORE", "SET"] * (not some), *["FUNCTION FLUSH"] * whole)
        anyway = "" if some else _ANYWAY
        fit = Fit([*cluster.nodes.values()], {*cluster.databases}, cluster.longest)
        for part in reversed(backup.parts):  # the first stays, so it is fetched only once
            await self._fetch(source, part, folder)
            self._doing = f"Checking the part of {part.node}"
            with self._items(backup, part, folder) as items:
                async for piece in in_pieces(items if some or whole else ()):
                    counts[part.node] += len(piece)
                    if any([isinstance(one, Library) for one in piece]):
                        await _check_allowed(cluster, "FUNCTION LOAD")
                    if any([isinstance(one, Index) for one in piece]):
                        await _check_allowed(cluster, "FT.CREATE")
                    if why := fit.add(piece):
                        raise MigrationError(words.clean(f"The backup does not fit, for {why}. {anyway}"))
        if why := fit.why_no_room():
            raise MigrationError(f"The backup does not fit, since {why}. {anyway}")
        if len(backup.parts) > 1 and backup.name not in await in_thread(catalog.listed, source):
            raise BackupError(f"{self.path} was deleted meanwhile, perhaps by a newer backup")
        return counts

    async def _fetch(self, source: Destination, part: Part, folder: Path) -> None:
        if self._fetched is not part:
            await in_thread(shutil.rmtree, folder, True)
            await in_thread(folder.mkdir)
            done, total = 0, words.size(_size_of(part))
            sizes = catalog.download(source, part, folder)
            while (size := await in_thread(next, sizes, None)) is not None:
                done += size
                self._doing = f"Fetching the part of {part.node}: {words.size(done)} of {total}"
        self._fetched, self._doing = part, ""

    async def _pieces(
        self, source: Destination, backup: Manifest, folder: Path
    ) -> AsyncIterator[Sequence[Item]]:
        for part in backup.parts:
            await self._fetch(source, part, folder)
            with self._items(backup, part, folder) as items:
                async for piece in in_pieces(items):
                    yield piece


async def _restored(cluster: target.Target) -> catalog.Restored:
    names = [facts.get("cluster_name", "") for facts in cluster.nodes.values()]
    ids = {cluster.ids.cluster, *cluster.ids.data}
    return catalog.Restored(max(names, default=""), ids, bool(await cluster.used_databases()))


def _size_of(part: Part) -> int:
    return sum([chunk.size for _, chunk in part.chunks()])


def _check_readable(backup: Manifest) -> None:
    """Raise MigrationError if this machine cannot read a part."""
    if any(["CURRENT" in part.files for part in backup.parts]) and (why := lack_of_rocksdict("this backup")):
        raise MigrationError(why)
    needed = max(map(_size_of, backup.parts))
    if (free := free_bytes(Path(tempfile.gettempdir()))) < needed:
        raise MigrationError(
            f"a part needs {words.size(needed)} in {tempfile.gettempdir()}, which has {words.size(free)}."
            " TMPDIR chooses another folder"
        )


async def _check_allowed(cluster: target.Target, *commands: str) -> None:
    replies = await cluster.execute(0, [_PROBES[command] for command in commands])
    for command, reply in zip(commands, replies, strict=True):
        if str(reply).startswith("NOPERM"):
            raise MigrationError(f"{cluster.name} has refused {command}: {reply}")


async def _ask(cluster: target.Target, *words: bytes | str) -> bytes | None:
    (reply,) = await cluster.execute(0, [words])
    if isinstance(reply, ClientError):
        raise MigrationError(f"{cluster.name} has refused {words[0]!s}: {reply}")
    return reply if isinstance(reply, bytes) else None


async def _stop_at_signal(scope: trio.CancelScope) -> None:
    with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
        async for _ in signals:
            scope.cancel()
