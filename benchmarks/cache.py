"""Measure a cache beside redis-server: hits at one limit of memory, growth, and the rate of expiry."""

import time
from collections.abc import Callable, Iterable, Iterator
from random import Random

from attrs import frozen

from benchmarks import proc, servers
from benchmarks.fill import ELEMENT, Fill
from benchmarks.scenarios import ONE_NODE
from benchmarks.servers import Server
from benchmarks.tables import Cells
from benchmarks.wire import Client, pack, parse_info
from benchmarks.workloads import skewed

LIMIT_MB = 16
_KEYS, _READS, _AT_ONCE = 1_000_000, 300_000, 100
_NEW_KEYS = 200_000
_KEY = "app:timeline:fragment:"
_VALUE = "v" * 200
_LIFE_MS = 200
Figures = dict[str, float]


@frozen
class Cached:
    """One figure of both servers."""

    what: str
    theirs: float
    ours: float


def hit_rate(server: Server, scale: float) -> Figures:
    """Read keys by Zipf's law, and write those that are missing. The last third of the reads counts."""
    chance, hits = Random(1), []
    with Client(server.port) as client:
        _limit(client, scale)
        for _ in range(int(_READS * scale) // _AT_ONCE):
            keys = [f"{_KEY}{skewed(chance, int(_KEYS * scale)):012}" for _ in range(_AT_ONCE)]
            missing = [key for key, value in zip(keys, client.call("MGET", *keys), strict=True) if not value]
            client.call_all(b"".join([pack(("SET", key, _VALUE)) for key in missing]), len(missing))
            hits.append(1 - len(missing) / _AT_ONCE)
    last = hits[2 * len(hits) // 3 :]
    return {f"hits in {LIMIT_MB * scale:g} MB, %": 100 * sum(last) / len(last)}


def eviction(server: Server, scale: float) -> Figures:
    """Write only new keys, and see whether the process stops growing."""
    with Client(server.port) as client:
        _limit(client, scale)
    empty, keys, figures = proc.resident_bytes(server.pid), int(_NEW_KEYS * scale), {}
    for number in (1, 2, 3):
        Fill(words=("SET", f"{_KEY}{number}:{ELEMENT}", _VALUE), elements=keys).write(server.port)
        what = f"growth with a limit of {LIMIT_MB * scale:g} MB after {number * keys:,} keys, MB"
        figures[what] = (proc.resident_bytes(server.pid) - empty) / 2**20
    return figures


def expiry(server: Server, scale: float) -> Figures:
    """Write short-lived keys as fast as one client can, and wait until all are removed."""
    keys = int(3 * _NEW_KEYS * scale)
    began_cpu_s, began_s = proc.cpu_s(server.pid), time.monotonic()
    Fill(words=("SET", f"{_KEY}{ELEMENT}", _VALUE, "PX", str(_LIFE_MS)), elements=keys).write(server.port)
    written_s = time.monotonic()
    with Client(server.port) as client:
        while _expired(client) < keys and time.monotonic() < written_s + servers.START_S:
            time.sleep(0.02)
        return {
            "keys that are written and expire, per second": _expired(client) / (written_s - began_s),
            "the same, per second of CPU time": _expired(client) / (proc.cpu_s(server.pid) - began_cpu_s),
            "delay until the last one is removed, ms": 1000 * (time.monotonic() - written_s) - _LIFE_MS,
        }


MEASURES = {"hit-rate": hit_rate, "eviction": eviction, "expiry": expiry}


def _limit(client: Client, scale: float) -> None:
    limit = str(int(LIMIT_MB * scale * 2**20))
    client.call("CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", "allkeys-lru")


def _expired(client: Client) -> int:
    return int(parse_info(client.call("INFO", "stats").decode())["expired_keys"])


def measure(figures: Callable[[Server, float], Figures], scale: float = 1.0) -> Iterator[Cached]:
    """Take one of `MEASURES` on new servers. `scale` multiplies the keys and the memory."""
    with servers.redis() as redis, servers.cluster(ONE_NODE) as (node,):
        theirs, ours = figures(redis, scale), figures(node, scale)
    return (Cached(what, theirs[what], ours[what]) for what in ours)


def cells(rows: Iterable[Cached]) -> Cells:
    """The table, with headings."""
    return [("what", "redis", "ours"), *([row.what, f"{row.theirs:.1f}", f"{row.ours:.1f}"] for row in rows)]
