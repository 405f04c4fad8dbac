"""Run `trio-dynomite export`: from its arguments to the exit code."""

import json
import os
import signal
import tempfile
import time
from argparse import Namespace
from contextlib import aclosing
from pathlib import Path
from typing import IO, Any, TextIO

import trio

from trio_dynomite.admin.words import clean, many, size, span
from trio_dynomite.cli.migration.arguments import SOURCE_PASSWORD, ignored_in, target_options
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.outcome import COMPLETE, INTERRUPTED, LOG_EVERY_S, UNUSABLE, Progress, state
from trio_dynomite.cli.migration.rdb_file import MAGICS
from trio_dynomite.cli.migration.server import Server, is_error
from trio_dynomite.client.options import Options
from trio_dynomite.commands.dump.export import Ask, Export, Format
from trio_dynomite.errors import ConfigError, MigrationError
from trio_dynomite.storage.files import sync_folder
from trio_dynomite.wording import counted, hide_logins


def run(options: Namespace, out: TextIO, errors: TextIO) -> int:
    """Write the file. Returns the exit code."""
    path, export, began_s = Path(options.file), Export(Format(options.format)), time.monotonic()
    try:
        _check_replaceable(path)
        cluster = target_options(options.cluster, SOURCE_PASSWORD)
        if why := ignored_in(cluster):
            raise MigrationError(f"{why}: remove it")
        if (indexes := trio.run(_write, export, cluster, path.resolve(), began_s)) is None:
            errors.write(f"interrupted after {many(export.keys, 'key')}; {path} was not written\n")
            return INTERRUPTED
    except (MigrationError, ConfigError) as error:
        errors.write(f"{error if isinstance(error, ConfigError) else hide_logins(clean(str(error)))}\n")
        return UNUSABLE
    except OSError as error:
        errors.write(hide_logins(f"{path} cannot be written: {error.strerror or error}\n"))
        return UNUSABLE
    seconds = round(time.monotonic() - began_s, 3)
    if options.json:
        facts = {"file": str(path), "keys": export.keys, "bytes": export.size, "seconds": seconds}
        lacking = {"hashes_with_lasting_fields": export.lasting_fields, "indexes_left_out": indexes}
        out.write(json.dumps(facts | lacking, indent=1) + "\n")
    else:
        out.write(f"{many(export.keys, 'key')} written to {path} in {span(seconds)} ({size(export.size)})\n")
    if export.is_restoring:
        errors.write(
            "Warning: a restore of this cluster has not finished, so the file may lack keys. Finish the"
            " restore, and export again.\n"
        )
    if names := clean(", ".join(indexes)):
        errors.write(f"The file has no search indexes. After loading it, create these again: {names}\n")
    if export.lasting_fields:
        errors.write(
            f"Fields of {counted(export.lasting_fields, 'hash', 'hashes')} expire. In this format, only"
            " `trio-dynomite import` reads their expiry times. For a server, use"
            " --format redis-7.4 or --format valkey-9.\n"
        )
    return COMPLETE


def _check_replaceable(path: Path) -> None:
    """Refuse to replace another kind of file, as after swapping the arguments."""
    if not path.exists():
        return
    if path.is_file():
        with path.open("rb") as file:
            if (head := file.read(max(map(len, MAGICS)))).startswith(MAGICS) or not head:
                return
    raise MigrationError(f"{path} exists and is no RDB file: name the file to write first, then the cluster")


async def _write(export: Export, cluster: Options, path: Path, began_s: float) -> list[str] | None:
    """Write the file under another name, and then rename it.

    Returns the names of the cluster's search indexes, or None after a stop signal."""
    indexes = None
    with (
        trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals,
        tempfile.TemporaryDirectory(prefix=f".{path.name}.", dir=path.parent) as folder,
        tempfile.NamedTemporaryFile(dir=folder, delete=False) as file,
    ):
        async with open_nursery() as nursery, aclosing(Server(cluster)) as server:

            async def stop() -> None:
                await anext(signals)
                nursery.cancel_scope.cancel()

            nursery.start_soon(stop)
            nursery.start_soon(
                Progress(lambda: state(export.keys, export.expected, began_s), LOG_EVERY_S).run
            )
            await _read(export, server, file)
            (names,) = await server.read(("FT._LIST",), database=0)
            file.flush()
            os.fsync(file.fileno())
            Path(file.name).replace(path)  # noqa: ASYNC240 - nothing else is left to run
            sync_folder(path.parent)
            indexes = [] if is_error(names) else sorted([one.decode(errors="replace") for one in names])
            nursery.cancel_scope.cancel()
    return indexes


async def _read(export: Export, server: Server, file: IO[bytes]) -> None:
    await server.greet()
    await server.inspect()
    if not server.is_dynomite:
        raise MigrationError(f"{server.name} is no node of trio-dynomite: use redis-cli --rdb")
    steps, first = export.steps(), server.facts
    replies: list[Any] | None = None
    while True:
        try:
            step = steps.send(replies)
        except StopIteration:
            break
        replies = await server.read(*step.requests, database=step.database) if isinstance(step, Ask) else None
        if isinstance(step, bytes):
            file.write(step)
    await server.inspect()
    if not any([first.get(name) == server.facts.get(name) != "" for name in ("cluster_id", "data_id")]):
        raise MigrationError(
            f"{server.name} has restarted without its data, so the file would lack keys. It was not written"
        )
