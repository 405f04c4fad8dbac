"""Measure commands on JSON documents: on the database setup, in memory, and on RocksDB beside Kvrocks."""

import contextlib
import time
import timeit
from collections.abc import Callable, Iterator, Mapping, Sequence

import msgspec
from attrs import frozen

from benchmarks import proc, servers
from benchmarks.load import LoadResult, Run, Words, summary
from benchmarks.measure import Plan, Sample, Side, take_turns
from benchmarks.servers import ONE_NODE, Command, Server, StartError
from benchmarks.stored import ROCKSDB
from benchmarks.tables import Figures, markdown_table, paragraph, rounded
from benchmarks.wire import Client, pack
from trio_dynomite.testing.local import HOST, held_ports

SIZES = {"1 KB": (15, 4000), "100 KB": (1450, 64), "1 MB": (14_000, 16)}
"""The rows of a document, and the number of documents. Together they exceed a node's cache of trees."""
Request = Callable[[int, str], Words]
"""Makes a request from the number and the text of a document."""
REQUESTS: Mapping[str, Request] = {
    "`SET` of the text": lambda at, text: ("SET", f"text:{at}", text),
    "`SUBSTR` of all of it": lambda at, text: ("SUBSTR", f"text:{at}", "0", "-1"),
    "`JSON.SET` of the root": lambda at, text: ("JSON.SET", f"document:{at}", "$", text),
    "`JSON.GET` of the root": lambda at, text: ("JSON.GET", f"document:{at}"),
    "`JSON.GET` of a path": lambda at, text: ("JSON.GET", f"document:{at}", "$.rows[3].name"),
    "`JSON.NUMINCRBY`": lambda at, text: ("JSON.NUMINCRBY", f"document:{at}", "$.count", "1"),
    "`JSON.GET` with a filter": lambda at, text: ("JSON.GET", f"document:{at}", "$.rows[?(@.price<3)].id"),
}
"""Each write comes before the reads that need it."""


def document(rows: int, number: int) -> str:
    """A document with so many small objects in an array."""
    each = [
        {"id": at, "name": f"item {at}", "price": at + 0.5, "on": True, "tags": ["x", "y"]}
        for at in range(rows)
    ]
    return msgspec.json.encode({"id": number, "count": 1, "rows": each}).decode()


@frozen
class Rounds:
    """Implements `load.Work`: one connection sends these batches in turn."""

    port: int
    batches: Sequence[bytes]
    batch: int

    @contextlib.contextmanager
    def connected(self) -> Iterator[Run]:
        """As in `Work`."""

        def run(operations: int) -> LoadResult:
            latencies_s = []
            for at in range(operations // self.batch):
                began_s = time.perf_counter()
                client.call_all(self.batches[at % len(self.batches)], self.batch)
                latencies_s.append(time.perf_counter() - began_s)
            return summary(latencies_s, operations, sum(latencies_s))

        with Client(self.port, timeout_s=60) as client:
            yield run


def _samples(
    sides: Sequence[Sequence[Server]], size: str, in_flight: int, plan: Plan
) -> Iterator[list[Sample]]:
    """For each request, the samples of each side. Requests go to its first server."""
    rows, count = SIZES[size]
    texts = [document(rows, at) for at in range(max(in_flight, plan.scaled(count)))]
    for request in REQUESTS.values():
        each = [pack(request(at, text)) for at, text in enumerate(texts)]
        starts = range(0, len(each) - in_flight + 1, in_flight)
        batches = [b"".join(each[at : at + in_flight]) for at in starts]
        loads = [Rounds(side[0].port, batches, in_flight) for side in sides]
        for load in loads:
            with load.connected() as run:
                run(len(batches) * in_flight)
        yield take_turns([*map(Side, sides, loads, strict=True)], plan)


def _kvrocks(port: int) -> Command:
    if (program := servers.installed("kvrocks")) is None:
        raise StartError("Kvrocks is missing: sh scripts/conda.sh kvrocks kvrocks=2.14.0 installs it")
    return Command(
        name="kvrocks", port=port, argv=(program, "--bind", HOST, "--port", str(port), "--dir", ".")
    )


def _parsing_us(size: str) -> float:
    text, json = document(SIZES[size][0], 0).encode(), msgspec.json
    return 1e6 * min(timeit.repeat(lambda: json.encode(json.decode(text)), number=3, repeat=9)) / 3


def _memory(plan: Plan) -> tuple[float, int]:
    """The bytes that a node in memory takes for each small document, and those of its text."""
    texts = [document(SIZES["1 KB"][0], at) for at in range(plan.scaled(50_000))]
    with servers.cluster(ONE_NODE) as cluster, Client((node := servers.processes(cluster)[0]).port) as client:
        before = proc.resident_bytes(node.pid)
        for at, text in enumerate(texts):
            client.call("JSON.SET", f"document:{at}", "$", text)
        return (proc.resident_bytes(node.pid) - before) / len(texts), len(texts[-1])


def measure(plan: Plan) -> Figures:
    """A table of latencies on the database setup, and one of CPU times on single servers."""
    with servers.setup("database") as nodes:
        latencies = [[*_samples([nodes], size, 1, plan)] for size in SIZES]
    on_setup = [["Median on the database setup, ms", *SIZES]]
    for name, *cells in zip(REQUESTS, *latencies, strict=True):
        on_setup.append([name, *(rounded(one.result.p50_ms) for (one,) in cells)])
    with (
        servers.cluster(ONE_NODE) as in_memory,
        servers.cluster(ONE_NODE, ROCKSDB) as on_disk,
        held_ports(1) as (port,),
        servers.running([_kvrocks(port)]) as kvrocks,
    ):
        sides = [servers.processes(in_memory), servers.processes(on_disk), kvrocks]
        costs = [[*_samples(sides, size, 16, plan)] for size in SIZES]
    alone = [["CPU time in memory, on RocksDB and of Kvrocks, µs", *SIZES]]
    for name, *cells in zip(REQUESTS, *costs, strict=True):
        alone.append([name, *(" / ".join(rounded(one.cpu_us) for one in cell) for cell in cells)])
    alone.append(["msgspec alone parses and prints it", *(rounded(_parsing_us(size)) for size in SIZES)])
    memory = paragraph(
        "In memory, a document takes {:,.0f} bytes with its key, for {:,} of text.".format(*_memory(plan))
    )
    return {"documents": f"{markdown_table(on_setup)}\n\n{markdown_table(alone)}\n\n{memory}"}
