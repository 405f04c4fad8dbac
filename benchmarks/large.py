"""Measure how long other clients wait while a node works on a collection of a million elements.

A pause is the CPU time that the node spends while a PING is unanswered, so a busy machine does not add to it.
"""

import select
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from attrs import frozen

from benchmarks.load import Words
from benchmarks.slots import primary_ports, slot_of
from benchmarks.tables import Cells, verdict
from benchmarks.wire import Client, pack, parse_info
from trio_dynomite.testing.local import LocalCluster, wait_until

ELEMENTS = 1_000_000
TARGET_MS = 30.0
_AT_ONCE = 200  # elements in a command that fills a collection
_AFTERWARDS_S = 1.0  # for the work that a command leaves to later turns
_PATIENCE_S = 120.0


@frozen
class Kind:
    """A type of collection: how it is written, and how it is read whole."""

    name: str
    add: Words
    element: Callable[[int], Words]
    read: Words
    at_once: int = _AT_ONCE


KINDS = (
    Kind("hash", ("HSET", "k"), lambda at: (f"field:{at}", f"value:{at}"), ("HGETALL", "k")),
    Kind("set", ("SADD", "k"), lambda at: (f"member:{at}",), ("SMEMBERS", "k")),
    Kind(
        "sorted set", ("ZADD", "k"), lambda at: (str(at), f"m:{at}"), ("ZRANGE", "k", "0", "-1", "WITHSCORES")
    ),
    Kind("list", ("RPUSH", "k"), lambda at: (f"element:{at}",), ("LRANGE", "k", "0", "-1")),
    Kind("stream", ("XADD", "k", "*"), lambda at: ("field", f"value:{at}"), ("XRANGE", "k", "-", "+"), 1),
)


@frozen
class Pause:
    """The longest pause during some work on one type."""

    kind: str
    work: str
    ms: float


def measure(kind: Kind, elements: int = ELEMENTS) -> Iterator[Pause]:
    """Measure each work on a new node."""
    with (
        LocalCluster({"dc1": [1]}, {"storage": {"snapshot_every": "1h"}}) as (node,),
        Client(node.port, timeout_s=_PATIENCE_S) as client,
    ):

        def during(name: str, work: Callable[[], object]) -> Pause:
            return Pause(kind.name, name, _longest_pause_ms(node.pid, node.port, work))

        _fill(client, kind, elements)
        yield during("snapshot", lambda: _save(client))
        yield during("read whole", lambda: client.call(*kind.read))
        dumped: list[bytes] = []
        yield during("DUMP", lambda: dumped.append(client.call("DUMP", "k")))
        yield during("DEL", lambda: client.call("DEL", "k"))
        yield during("RESTORE", lambda: client.call("RESTORE", "k", "0", dumped[0]))
        yield during("expiry", lambda: client.call("PEXPIRE", "k", "1"))
        _fill(client, kind, elements)
        yield during("FLUSHALL", lambda: client.call("FLUSHALL"))
    yield from _at_replica(kind, dumped[0])


def _at_replica(kind: Kind, payload: bytes) -> Iterator[Pause]:
    """Measure a replica that gets the collection whole. For a COPY, it gets the same record as in a sync."""
    with LocalCluster({"dc1": [1, 1]}, {"timeouts": {"request": "60s", "down_after": "60s"}}) as cluster:
        cluster.wait_stable()
        primary, replica = cluster
        if primary_ports(primary.port)[slot_of("k")] not in (primary.port, primary.shard_port):
            primary, replica = replica, primary
        with Client(primary.port, timeout_s=_PATIENCE_S) as client:
            for words in (("RESTORE", "k", "0", payload), ("COPY", "k", "{k}2")):
                work = partial(client.call_all, pack(words) + pack(("WAIT", "1", "0")), 2)
                ms = _longest_pause_ms(replica.pid, replica.port, work)
                yield Pause(kind.name, f"{words[0]}, at a replica", ms)


def _fill(client: Client, kind: Kind, elements: int) -> None:
    for start in range(0, elements, 10_000):
        numbers = range(start, min(start + 10_000, elements))
        commands = [
            pack(
                (
                    *kind.add,
                    *[word for number in numbers[at : at + kind.at_once] for word in kind.element(number)],
                )
            )
            for at in range(0, len(numbers), kind.at_once)
        ]
        client.call_all(b"".join(commands), len(commands))


def _save(client: Client) -> None:
    client.call("BGSAVE")
    wait_until(
        lambda: parse_info(client.call("INFO", "persistence").decode())["rdb_bgsave_in_progress"] == "0",
        "the snapshot is written",
        timeout_s=_PATIENCE_S,
    )


def _longest_pause_ms(pid: int, port: int, work: Callable[[], object]) -> float:
    has_ended = threading.Event()
    with Client(port, timeout_s=_PATIENCE_S) as client, ThreadPoolExecutor(1) as pool:
        longest = pool.submit(max, _pauses_ms(pid, client, has_ended))
        try:
            work()
            time.sleep(_AFTERWARDS_S)
        finally:
            has_ended.set()
        return float(longest.result())


def _pauses_ms(pid: int, client: Client, has_ended: threading.Event) -> Iterator[float]:
    stat = Path(f"/proc/{pid}/schedstat")  # of the thread that runs turns
    while not has_ended.wait(0.001):
        client.socket.sendall(pack(("PING",)))
        began_ns = seen_ns = now_ns = int(stat.read_text().split()[0])
        # A reading counts only if the reply is still missing after it.
        while not select.select([client.socket], [], [], 0.001)[0]:
            seen_ns, now_ns = now_ns, int(stat.read_text().split()[0])
        client.receive()
        yield (seen_ns - began_ns) / 1e6


def cells(rows: Iterable[Pause]) -> Cells:
    """The table, with headings."""
    return [
        ("type", "work", "longest pause, ms", "target", "met"),
        *(
            [row.kind, row.work, f"{row.ms:.0f}", f"≤ {TARGET_MS:g}", verdict(row.ms <= TARGET_MS)]
            for row in rows
        ),
    ]
