"""Compare the bytes that a node on RocksDB writes to its disk, and the size of its files, with Kvrocks.

    python -m benchmarks.rocksdb_bytes --keys 1000000 --cache 64

Both get the same commands, in random order of their keys, and have the same cache, write buffers and
compression. `kvrocks` must be on the PATH, and the folder on a real disk. Sizes are without the logs, which
hold the last writes and do not grow with the data.
"""

import argparse
import contextlib
import tempfile
import time
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from random import Random
from typing import Any

import hiredis

from benchmarks import servers
from benchmarks.proc import cpu_s, written_bytes
from benchmarks.wire import Client
from trio_dynomite.testing.local import LocalCluster, held_ports

MIB = 1 << 20
_A_BATCH = 200
_KEY_SPACE, _STRIDE = 10**12, 618_033_988_749
"""Multiples of the stride are different, and spread evenly."""
_FIELDS = 10
_QUIET_S, _QUIET_SHARE = 0.5, 0.03

Commands = Iterator[list[bytes]]


def key_of(number: int) -> bytes:
    """A key of 16 bytes."""
    return b"key:%012d" % (number * _STRIDE % _KEY_SPACE)


def strings(elements: int, rng: Random) -> Commands:
    """Values of 100 bytes."""
    return ([b"SET", key_of(number), rng.randbytes(100)] for number in range(elements))


def hashes(elements: int, rng: Random) -> Commands:
    """Ten fields of 20 bytes, written together."""
    for number in range(elements // _FIELDS):
        pairs = [word for field in range(_FIELDS) for word in (b"field%d" % field, rng.randbytes(20))]
        yield [b"HSET", key_of(number), *pairs]


def fields(elements: int, rng: Random) -> Commands:
    """The same, written one at a time."""
    for field in range(_FIELDS):
        for number in range(elements // _FIELDS):
            yield [b"HSET", key_of(number), b"field%d" % field, rng.randbytes(20)]


def members(elements: int, rng: Random) -> Commands:
    """Sorted sets of ten members, written one at a time."""
    for _ in range(_FIELDS):
        for number in range(elements // _FIELDS):
            yield [b"ZADD", key_of(number), b"%d" % rng.randrange(10**6), key_of(rng.randrange(10**9))]


LOADS: dict[str, Callable[[int, Random], Commands]] = {
    load.__name__: load for load in (strings, hashes, fields, members)
}


def main() -> None:
    """Print a line for each load."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--keys", type=int, default=1_000_000, help="strings, or elements of collections")
    parser.add_argument("--cache", type=int, default=64, help="MiB")
    parser.add_argument("--only", choices=LOADS, action="append", help="may be repeated; default: all")
    parser.add_argument("--folder", type=Path, help="directory for the data; default: a temporary one")
    options = parser.parse_args()
    print("load      written MiB: ours  Kvrocks  ratio   size MiB: ours  Kvrocks  ratio")
    for name in options.only or LOADS:
        ours, theirs = [measured(server, name, options) for server in (_ours, kvrocks)]
        cells = [f"{a / MIB:17.1f} {b / MIB:8.1f} {a / b:6.2f}" for a, b in zip(ours, theirs, strict=True)]
        print(f"{name:9} {cells[0]}{cells[1]}", flush=True)


def measured(server: Callable[[Path, int], Any], load: str, options: argparse.Namespace) -> tuple[int, int]:
    """The bytes that a new server writes for a load, and the size of its tables after a restart."""
    with tempfile.TemporaryDirectory(dir=options.folder) as folder:
        with server(Path(folder), options.cache) as running, Client(running.port, timeout_s=600) as client:
            before = written_bytes(running.pid)
            for request, count in batches(LOADS[load](options.keys, Random(1))):
                client.call_all(request, count)
            wait_quiet(running.pid)
            written = written_bytes(running.pid) - before
        with server(Path(folder), options.cache) as running:  # it turns its log into tables
            wait_quiet(running.pid)
            return written, disk_bytes(Path(folder), "*.sst")


def sections(folder: Path, cache_mib: int) -> dict[str, dict[str, Any]]:
    """The settings of a node with this cache."""
    rocksdb = {"cache": cache_mib * MIB, "write_buffer": cache_mib * MIB // 8}
    return {"storage": {"engine": "rocksdb", "path": str(folder)}, "rocksdb": rocksdb}


@contextlib.contextmanager
def _ours(folder: Path, cache_mib: int) -> Iterator[Any]:
    with LocalCluster({"dc1": [1]}, sections(folder, cache_mib)) as cluster:
        yield cluster["node1"]


@contextlib.contextmanager
def kvrocks(folder: Path, cache_mib: int) -> Iterator[Any]:
    """A Kvrocks with this cache."""
    with held_ports(1) as (port,):
        settings = {"bind": servers.HOST, "port": port, "dir": folder, "workers": 1}
        settings |= {"rocksdb.block_cache_size": cache_mib, "rocksdb.write_buffer_size": cache_mib // 8}
        words = [str(word) for name, value in settings.items() for word in (f"--{name}", value)]
        argv = ("kvrocks", *words, "--rocksdb.compression", "lz4")
        with servers.running([servers.Command(name="kvrocks", port=port, argv=argv)]) as (server,):
            yield server


def batches(commands: Commands) -> Iterator[tuple[bytes, int]]:
    """Encoded commands for one pipeline, and their number."""
    while some := list(islice(commands, _A_BATCH)):
        yield b"".join([hiredis.pack_command(tuple(words)) for words in some]), len(some)  # type: ignore[arg-type]


def wait_quiet(pid: int) -> None:
    """Wait until a server has finished its compactions."""
    before_s = -_QUIET_S
    while (now_s := cpu_s(pid)) - before_s > _QUIET_S * _QUIET_SHARE:
        before_s = now_s
        time.sleep(_QUIET_S)


def disk_bytes(folder: Path, pattern: str = "*") -> int:
    """The size of the files."""
    total = 0
    for file in folder.rglob(pattern):
        with contextlib.suppress(FileNotFoundError):  # a compaction has removed it
            total += file.stat().st_size
    return total


if __name__ == "__main__":
    main()
