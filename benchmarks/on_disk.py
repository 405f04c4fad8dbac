"""Measure nodes on RocksDB: their CPU time beside Kvrocks and redis-server, and reads from a slow disk.

    python -m benchmarks.on_disk [--only strings] [--scale 0.25]

`strings` and `collections` have ten times as much data as RocksDB's cache, and need `kvrocks` on the PATH.
The operating system may cache the files. `quorum` has three racks at DC_QUORUM, beside a redis-server with an
append-only file. `slow`, `ranges` and `found` delay each read of a table by 1 ms, and need a C compiler.
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import chain, product
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

from attrs import define

from benchmarks import servers
from benchmarks.load import Words
from benchmarks.pipelines import Pipelines, Site
from benchmarks.proc import cpu_s
from benchmarks.rocksdb_bytes import MIB, kvrocks, sections, wait_quiet
from benchmarks.slots import primary_ports
from benchmarks.wire import Client
from benchmarks.workloads import Workload
from trio_dynomite.testing.local import LocalCluster

Draw = Callable[[Random], Words]
_CACHE_MIB, _STRINGS, _HASHES, _BOARDS, _HOT_KEYS = 16, 320_000, 32_000, 1000, 20_000
_IN_FLIGHT, _RANGED, _CURSOR_BITS = 16, 1000, 44
_NOISE = Random(1).randbytes(1 << 19).hex()
_SLOW_READS = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>
ssize_t pread64(int fd, void *to, size_t size, off64_t at) {
    static ssize_t (*real)(int, void *, size_t, off64_t);
    if (!real) real = dlsym(RTLD_NEXT, "pread64");
    if (!access(getenv("SLOW_WHILE"), F_OK)) usleep(1000);
    return real(fd, to, size, at);
}
ssize_t pread(int fd, void *to, size_t size, off_t at) { return pread64(fd, to, size, at); }
"""


def _value(rng: Random) -> str:
    at = rng.randrange(len(_NOISE) - 500)
    return _NOISE[at : at + 500]


@define
class _Side:
    """A server, or the nodes of a cluster."""

    processes: Sequence[Any]
    site: Site

    def cost(self, draw: Draw, operations: int, seed: int) -> float:
        """CPU microseconds for an operation, with the compactions that it causes."""
        load = _load(draw, self.site, _IN_FLIGHT, operations, seed)
        before = self._quiet_s()
        load.run((), operations)
        return (self._quiet_s() - before) * 1e6 / operations

    def _quiet_s(self) -> float:
        for process in self.processes:
            wait_quiet(process.pid)
        return sum(cpu_s(process.pid) for process in self.processes)


def _load(draw: Draw, site: Site, in_flight: int, operations: int, seed: int) -> Pipelines:
    """A load in which no operation is sent twice, so that caches help only as much as they would."""
    rng = Random(seed)
    workload = Workload(name="", operation=lambda *_: [draw(rng)], target=0)
    return Pipelines(workload, site, in_flight, operations // workload.connections)


def _compare(
    sides: Sequence[_Side],
    data: Callable[[], Iterable[Words]],
    draws: dict[str, Draw],
    options: argparse.Namespace,
) -> None:
    for side in sides:
        side.site.fill(data())
    for name, draw in draws.items():
        costs = [
            [side.cost(draw, options.operations, seed) for side in sides] for seed in range(options.rounds)
        ]
        ours, theirs = map(statistics.median, zip(*costs, strict=True))
        ratio = statistics.median(one / other for one, other in costs)
        print(f"  {name:8} {ours:7.1f} µs, theirs {theirs:7.1f} µs: {ratio:.2f}", flush=True)


@contextlib.contextmanager
def _node(scale: float) -> Iterator[Any]:
    """A node with as much memory as Kvrocks gets: a quarter for its records, and the rest for RocksDB."""
    with tempfile.TemporaryDirectory() as folder:
        chosen, total = sections(Path(folder), _cache_mib(scale)), _cache_mib(scale) * MIB
        chosen["storage"]["cache"], chosen["rocksdb"]["cache"] = total // 4, total - total // 4
        chosen["rocksdb"]["write_buffers"] = 3
        with LocalCluster({"dc1": [1]}, chosen) as cluster:
            yield cluster["node1"]


def _cache_mib(scale: float) -> int:
    return max(8, int(_CACHE_MIB * scale))


@contextlib.contextmanager
def _beside_kvrocks(scale: float) -> Iterator[list[_Side]]:
    with (
        _node(scale) as ours,
        tempfile.TemporaryDirectory() as folder,
        kvrocks(Path(folder), _cache_mib(scale)) as theirs,
    ):
        yield [_Side([server], Site([server.port])) for server in (ours, theirs)]


def _strings(count: int) -> Iterator[Words]:
    rng = Random(2)
    for first in range(0, count, 20):
        yield (
            "MSET",
            *[word for number in range(first, first + 20) for word in (f"app:{number}", _value(rng))],
        )


def strings(options: argparse.Namespace) -> None:
    """Random values of 500 bytes."""
    count = int(_STRINGS * options.scale)
    draws: dict[str, Draw] = {
        "SET": lambda rng: ("SET", f"app:{rng.randrange(count)}", _value(rng)),
        "GET": lambda rng: ("GET", f"app:{rng.randrange(count)}"),
    }
    with _beside_kvrocks(options.scale) as sides:
        _compare(sides, lambda: _strings(count), draws, options)


def collections(options: argparse.Namespace) -> None:
    """Hashes with ten such values, and sorted sets of 100 members."""
    count = int(_HASHES * options.scale)

    def data() -> Iterator[Words]:
        rng = Random(2)
        for number in range(count):
            yield (
                "HSET",
                f"user{number}",
                *[word for at in range(10) for word in (f"field{at}", _value(rng))],
            )
        for number in range(_BOARDS):
            yield ("ZADD", f"z{number}", *[word for at in range(100) for word in (str(at), f"e{at}")])

    draws: dict[str, Draw] = {
        "HSET": lambda rng: ("HSET", f"user{rng.randrange(count)}", f"field{rng.randrange(10)}", _value(rng)),
        "HGETALL": lambda rng: ("HGETALL", f"user{rng.randrange(count)}"),
        "ZADD": lambda rng: (
            "ZADD",
            f"z{rng.randrange(_BOARDS)}",
            str(rng.randrange(10**9)),
            f"e{rng.randrange(100)}",
        ),
    }
    with _beside_kvrocks(options.scale) as sides:
        _compare(sides, data, draws, options)


def quorum(options: argparse.Namespace) -> None:
    """Values of 100 bytes that fit into the caches. Clients send each request to its primary."""
    count, value = int(_HOT_KEYS * options.scale), "v" * 100
    draws: dict[str, Draw] = {
        "SET": lambda rng: ("SET", f"app:{rng.randrange(count)}", value),
        "GET": lambda rng: ("GET", f"app:{rng.randrange(count)}"),
    }
    chosen = {"storage": {"engine": "rocksdb"}, "consistency": {"read": "DC_QUORUM", "write": "DC_QUORUM"}}
    with LocalCluster({"dc1": [1, 1, 1]}, chosen) as cluster, servers.redis() as redis:
        with Client(redis.port) as client:
            client.call("CONFIG", "SET", "appendonly", "yes")
        nodes = list(cluster)
        sides = [_Side(nodes, Site(primary_ports(nodes[0].port))), _Side([redis], Site([redis.port]))]
        _compare(sides, lambda: [("SET", f"app:{number}", value) for number in range(count)], draws, options)


def _large(count: int) -> Iterator[Words]:
    rng = Random(2)
    for first in range(0, count, 20):
        numbers = [str(number) for number in range(first, first + 20)]
        yield ("HSET", "hash", *[word for number in numbers for word in (number, _value(rng))])
        yield ("ZADD", "board", *[word for number in numbers for word in (str(rng.random()), number)])
        yield ("RPUSH", "queue", *[_value(rng) for _ in numbers])


def slow(options: argparse.Namespace) -> None:
    """50 clients use strings and elements of large collections, each one at a time. Another sends PING."""
    count = int(_STRINGS * options.scale)
    draws: dict[str, Draw] = {
        "GET": lambda rng: ("GET", f"app:{rng.randrange(count)}"),
        "HGET": lambda rng: ("HGET", "hash", str(rng.randrange(count // 4))),
        "HSET": lambda rng: ("HSET", "hash", str(rng.randrange(count // 4)), "short"),
        "ZSCORE": lambda rng: ("ZSCORE", "board", str(rng.randrange(count // 4))),
        "LPOP": lambda rng: ("LPOP", "queue"),
    }
    with _slow_node(options.scale, chain(_large(count // 4), _strings(count))) as (node, _):
        for (name, draw), seed in product(draws.items(), range(options.rounds)):
            load = _load(draw, Site([node.port]), 1, 10_000, seed)
            before_s = cpu_s(node.pid)
            with _pinging(node.port) as waits:
                rate = load.run((), 10_000).rps
            cpu_us, wait_ms = (cpu_s(node.pid) - before_s) * 100, statistics.median(waits) * 1000
            print(f"  {name:8} {rate:.0f} a second, {cpu_us:.0f} µs each; a PING waits {wait_ms:.1f} ms")


def _ranged(count: int) -> Iterator[Words]:
    rng = Random(2)
    for number, first in product(range(count), range(0, _RANGED, 20)):
        places = [str(at) for at in range(first + 1, first + 21)]
        yield ("HSET", f"h{number}", *[word for at in places for word in (at, _value(rng))])
        yield ("ZADD", f"z{number}", *[word for at in places for word in (at, _value(rng))])
        yield from [("XADD", f"x{number}", at, "field", _value(rng)) for at in places]


def ranges(options: argparse.Namespace) -> None:
    """Clients read ranges of keys and of elements, from the slow disk and then from the system's cache."""
    count = int(_STRINGS * options.scale) // (4 * _RANGED)
    script = "return redis.call('HGET', KEYS[1], ARGV[1])"

    def of(letter: str, rng: Random) -> str:
        return f"{letter}{rng.randrange(count)}"

    draws: dict[str, tuple[Draw, int, int]] = {  # with the number of clients, and of requests for each
        "SCAN": (lambda rng: ("SCAN", str(rng.getrandbits(_CURSOR_BITS)), "COUNT", "1000"), 1, 50),
        "KEYS": (lambda rng: ("KEYS", "none*"), 1, 1),
        "HGETALL": (lambda rng: ("HGETALL", of("h", rng)), 4, 20),
        "HSCAN": (lambda rng: ("HSCAN", of("h", rng), str(rng.getrandbits(48))), 20, 50),
        "ZRANGE": (
            lambda rng: (
                "ZRANGEBYSCORE",
                of("z", rng),
                str(rng.randrange(_RANGED)),
                "inf",
                "LIMIT",
                "0",
                "10",
            ),
            20,
            50,
        ),
        "XRANGE": (
            lambda rng: ("XRANGE", of("x", rng), str(rng.randrange(_RANGED)), "+", "COUNT", "10"),
            20,
            50,
        ),
        "EVAL": (lambda rng: ("EVAL", script, "1", of("h", rng), str(rng.randrange(_RANGED))), 20, 50),
    }
    _time_each(draws, options.scale, chain(_ranged(count), _strings(int(_STRINGS * options.scale))))


def _unnamed(count: int, strings: int) -> Iterator[Words]:
    rng = Random(2)
    for number, first in product(range(count), range(0, _RANGED, 20)):
        places = [str(at) for at in range(first, first + 20)]
        yield ("SADD", f"s{number}", *[_value(rng) for _ in places])
        yield ("HSET", f"h{number}", *[word for at in places for word in (at, _value(rng))])
        yield ("RPUSH", f"l{number}", *[word for at in places[::2] for word in (at, _value(rng) * 2)])
        yield ("RPUSH", f"ids{number}:{first // 100}", *[str(rng.randrange(strings)) for _ in places])


def found(options: argparse.Namespace) -> None:
    """Clients use keys and elements that their requests do not name."""
    strings = int(_STRINGS * options.scale)
    count = strings // (4 * _RANGED)
    keys = "for at = 1, 10 do redis.call('GET', 'app:' .. (ARGV[1] * at % ARGV[2])) end"
    fields = "for at = 1, 10 do redis.call('HGET', KEYS[1], ARGV[1] * at % ARGV[2]) end"

    def of(letter: str, rng: Random) -> str:
        return f"{letter}{rng.randrange(count)}"

    def place(rng: Random) -> str:
        return str(rng.randrange(0, _RANGED, 2))

    draws: dict[str, Draw] = {
        "keys": lambda rng: ("EVAL", keys, "0", str(rng.randrange(strings)), str(strings)),
        "fields": lambda rng: ("EVAL", fields, "1", of("h", rng), place(rng), str(_RANGED)),
        "SORT": lambda rng: ("SORT", f"{of('ids', rng)}:{rng.randrange(10)}", "BY", "app:*", "ALPHA"),
        "SPOP": lambda rng: ("SPOP", of("s", rng), "10"),
        "LPOS": lambda rng: ("LPOS", of("l", rng), place(rng)),
        "LREM": lambda rng: ("LREM", of("l", rng), "1", place(rng)),
    }
    data = chain(_unnamed(count, strings), _strings(strings))
    _time_each({name: (draw, 4, 30) for name, draw in draws.items()}, options.scale, data)


def _time_each(draws: dict[str, tuple[Draw, int, int]], scale: float, data: Iterable[Words]) -> None:
    with _slow_node(scale, data) as (node, switch):

        def send(draw: Draw, requests: int, seed: int) -> None:
            with Client(node.port, timeout_s=600) as client:
                for rng in [Random(seed)] * requests:
                    client.call(*draw(rng))

        for disk in ("slow", "cached"):
            for name, (draw, clients, requests) in draws.items():
                began_s, before_s = time.perf_counter(), cpu_s(node.pid)
                with _pinging(node.port) as waits, ThreadPoolExecutor(clients) as pool:
                    list(pool.map(partial(send, draw, requests), range(clients)))
                each_ms = 1000 / (clients * requests)
                print(
                    f"  {disk:6} {name:8} {(time.perf_counter() - began_s) * each_ms:8.2f} ms, "
                    f"CPU {(cpu_s(node.pid) - before_s) * each_ms:7.2f} ms; "
                    f"a PING waits {statistics.median(waits) * 1000:.1f} ms, at most {max(waits) * 1000:.0f}"
                )
            switch.unlink(missing_ok=True)


@contextlib.contextmanager
def _slow_node(scale: float, data: Iterable[Words]) -> Iterator[tuple[Any, Path]]:
    """A node with data, and the file that makes its disk slow while it exists."""
    with tempfile.TemporaryDirectory() as folder:
        library, switch = Path(folder, "slow.so"), Path(folder, "slow")
        compiler = ["cc", "-shared", "-fPIC", "-o", str(library), "-x", "c", "-", "-ldl"]
        subprocess.run(compiler, input=_SLOW_READS, text=True, check=True)
        with patch.dict(os.environ, LD_PRELOAD=str(library), SLOW_WHILE=str(switch)), _node(scale) as node:
            Site([node.port]).fill(data)
            wait_quiet(node.pid)
            switch.touch()
            yield node, switch
            switch.unlink(missing_ok=True)


@contextlib.contextmanager
def _pinging(port: int) -> Iterator[list[float]]:
    """Collect the seconds that a PING waits."""
    waits: list[float] = []
    ended = threading.Event()

    def ping() -> None:
        with Client(port) as client:
            while not ended.wait(0.01):
                began_s = time.perf_counter()
                client.call("PING")
                waits.append(time.perf_counter() - began_s)

    thread = threading.Thread(target=ping)
    thread.start()
    try:
        yield waits
    finally:
        ended.set()
        thread.join()


LOADS = {load.__name__: load for load in (strings, collections, quorum, slow, ranges, found)}


def main() -> None:
    """Print some lines for each load."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", choices=LOADS, action="append", help="may be repeated; default: all")
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the data and the caches")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--operations", type=int, default=48_000, help="of a round; a multiple of 800")
    options = parser.parse_args()
    for name in options.only or LOADS:
        print(name, flush=True)
        LOADS[name](options)


if __name__ == "__main__":
    main()
