"""Measure searches and indexed writes, one request at a time, and what it costs to build an index."""

import contextlib
import itertools
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

import msgspec
from attrs import Factory, frozen

from benchmarks import proc, servers
from benchmarks.documents import Rounds
from benchmarks.large import longest_wait_s
from benchmarks.load import LoadError, LoadResult, Run, Words, summary
from benchmarks.measure import Plan, Sample, Side, take_turns, timed
from benchmarks.servers import ONE_NODE, Server
from benchmarks.stored import ROCKSDB
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.wire import Client, ReplyError, pack

COUNTS = 10_000, 100_000
DIMENSIONS = 768
_GROUPS, _COLOURS, _PAGE = 100, 10, 10
_BATCH, _PATIENCE_S = 100, 300.0
Column = dict[str, str]
"""Cells, by the heading of their row."""


@frozen
class Kind:
    """An index, and the request that writes a document with a number and a price into it."""

    title: str
    create: str
    write: Callable[[int, int], tuple[Any, ...]]


def _fields(first: int, at: int, price: int) -> dict[str, Any]:
    """Only the `first` documents have the groups that are searched, so later ones match neither condition."""
    group = f"g{at % _GROUPS + at // first * _GROUPS}"
    return {
        "group": group,
        "colour": f"c{(at + price // 7) % _COLOURS}",
        "price": price,
        "name": f"item {at}",
    }


def _kinds(first: int) -> tuple[Kind, Kind]:
    def of_hash(at: int, price: int) -> Words:
        return "HSET", f"item:{at}", *map(str, itertools.chain(*_fields(first, at, price).items()))

    def of_json(at: int, price: int) -> Words:
        return "JSON.SET", f"item:{at}", "$", msgspec.json.encode(_fields(first, at, price)).decode()

    paths = "$.group AS group TAG $.colour AS colour TAG $.price AS price NUMERIC SORTABLE"
    return (
        Kind("Hashes", "ON HASH PREFIX 1 item: SCHEMA group TAG colour TAG price NUMERIC SORTABLE", of_hash),
        Kind("JSON", f"ON JSON PREFIX 1 item: SCHEMA {paths}", of_json),
    )


def _fill(port: int, kind: Kind, count: int) -> None:
    with Client(port, timeout_s=_PATIENCE_S) as client:
        for start in range(0, count, _BATCH):
            numbers = range(start, min(count, start + _BATCH))
            client.call_all(b"".join(pack(kind.write(at, at)) for at in numbers), len(numbers))
        client.call("SET", "plain", "x" * 100)


def _build(port: int, kind: Kind, count: int) -> None:
    with Client(port, timeout_s=_PATIENCE_S) as client:
        client.call("FT.CREATE", "items", *kind.create.split())
    _await_index(port, count)


def _await_index(port: int, count: int) -> None:
    """Search until the index answers, which a long build may take several request timeouts to do."""
    deadline_s = time.monotonic() + _PATIENCE_S
    with Client(port, timeout_s=_PATIENCE_S) as client:
        while True:
            try:
                (found,) = client.call("FT.SEARCH", "items", "*", "LIMIT", "0", "0")
                break
            except ReplyError:
                if time.monotonic() > deadline_s:
                    raise
                time.sleep(0.01)
    if found != count:
        raise LoadError(f"the index has {found} of {count} documents")


@frozen
class Writes:
    """Implements `load.Work`: each request gives another document a new price.

    A node may index after its reply. So a run ends with `last`, which waits for that, and counts in the rate.
    """

    port: int
    kind: Kind
    count: int
    last: Words
    batch: int = 1
    _numbers: Iterator[int] = Factory(itertools.count)

    @contextlib.contextmanager
    def connected(self) -> Iterator[Run]:
        """As in `Work`."""

        def run(operations: int) -> LoadResult:
            numbers = itertools.islice(self._numbers, operations)
            requests = [pack(self.kind.write(at * 7919 % self.count, self.count + at)) for at in numbers]
            return _one_by_one(partial(client.call_all, one, 1) for one in [*requests, pack(self.last)])

        with Client(self.port, timeout_s=_PATIENCE_S) as client:
            yield run


@frozen
class Calls:
    """Implements `load.Work`: a function of this process."""

    function: Callable[[], object]
    batch: int = 1

    @contextlib.contextmanager
    def connected(self) -> Iterator[Run]:
        """As in `Work`."""
        yield lambda operations: _one_by_one([self.function] * operations)


def _one_by_one(actions: Iterable[Callable[[], object]]) -> LoadResult:
    latencies_s = [*map(timed, actions)]
    return summary(latencies_s, len(latencies_s), sum(latencies_s))


def _beside(ours: float, other: float) -> str:
    return f"{rounded(ours)} / {rounded(other)} = {ours / other:.1f}"


def _medians_us(ours: Sample, other: Sample) -> str:
    return _beside(ours.result.p50_ms * 1000, other.result.p50_ms * 1000)


def _requests(
    indexed: Sequence[Server], plain: Sequence[Server], kind: Kind, count: int, plan: Plan
) -> Column:
    """Compare nodes that have the index with nodes that have the same keys without it."""

    def reads(nodes: Sequence[Server], requests: Iterable[Words]) -> Side:
        return Side(nodes, Rounds(nodes[0].port, [*map(pack, requests)], 1))

    def queries(tag: str, tags: int, below: int) -> Side:
        texts = [f"@{tag}:{{{tag[0]}{at}}} @price:[0 ({below}]" for at in range(tags)]
        return reads(indexed, [("FT.SEARCH", "items", text, "SORTBY", "price", "DESC") for text in texts])

    narrow, wide = (
        queries("group", _GROUPS, plan.scaled(COUNTS[0]) // 2),
        queries("colour", _COLOURS, count // 2),
    )
    few, many, get = take_turns([narrow, wide, reads(plain, [("GET", "plain")])], plan)
    search = "FT.SEARCH", "items", "@group:{none}"
    loads = Writes(indexed[0].port, kind, count, search), Writes(plain[0].port, kind, count, ("PING",))
    write, bare = take_turns([*map(Side, (indexed, plain), loads, strict=True)], plan)
    return {
        "narrow query / `GET`, µs": _medians_us(few, get),
        "wide query / `GET`, µs": _medians_us(many, get),
        "indexed / plain write, µs": _beside(1e6 / write.result.rps, 1e6 / bare.result.rps),
        "the same in CPU time, µs": _beside(write.cpu_us, bare.cpu_us),
    }


def _built(node: Server, kind: Kind, count: int) -> Column:
    before = proc.resident_bytes(node.pid)
    took_s: list[float] = []
    build = partial(_build, node.port, kind, count)
    wait_s = longest_wait_s(node.port, lambda: took_s.append(timed(build)))
    return {
        "build, s": rounded(took_s[0]),
        "longest wait of another client during the build, ms": rounded(wait_s * 1000),
        "memory of the index, MB": rounded((proc.resident_bytes(node.pid) - before) / 1e6),
    }


def _restart(kind: Kind, count: int) -> Column:
    with servers.cluster(ONE_NODE, ROCKSDB) as cluster:
        (node,) = cluster
        _fill(node.port, kind, count)
        node.stop()
        plain_s = timed(cluster.start)
        _build(node.port, kind, count)
        node.stop()
        indexed_s = timed(cluster.start) + timed(partial(_await_index, node.port, count))
    seconds = f"{rounded(indexed_s)} / {rounded(plain_s)}"
    return {"start on RocksDB until a search answers / without an index, s": seconds}


def _on_one_node(kind: Kind, count: int, plan: Plan) -> Column:
    with servers.cluster(ONE_NODE) as one, servers.cluster(ONE_NODE) as other:
        indexed, plain = servers.processes(one), servers.processes(other)
        for nodes in (indexed, plain):
            _fill(nodes[0].port, kind, count)
        built = _built(indexed[0], kind, count)
        column = _requests(indexed, plain, kind, count, plan) | built
    return column | _restart(kind, count)


def _on_setup(kind: Kind, plan: Plan) -> Column:
    with servers.setup("database") as indexed, servers.setup("database") as plain:
        for nodes in (indexed, plain):
            _fill(nodes[0].port, kind, count := plan.scaled(COUNTS[0]))
        _build(indexed[0].port, kind, count)
        return _requests(indexed, plain, kind, count, plan)


def _of_vectors(count: int, plan: Plan) -> Column:
    import numpy as np  # after `prepare` has limited it to one thread

    matrix = np.random.default_rng(0).standard_normal((count + 1, DIMENSIONS), np.float32)
    matrix, query = matrix[:-1], matrix[-1]
    space = f"VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC COSINE"
    kind = Kind(
        "Vectors",
        f"ON HASH PREFIX 1 item: SCHEMA v {space}",
        lambda at, _: ("HSET", f"item:{at}", "v", matrix[at].tobytes()),
    )
    knn: tuple[Any, ...] = ("FT.SEARCH", "items", f"*=>[KNN {_PAGE} @v $q AS far]", "SORTBY", "far")
    knn += ("RETURN", "1", "far", "PARAMS", "2", "q", query.tobytes(), "DIALECT", "2")
    with servers.cluster(ONE_NODE) as cluster:
        (node,) = nodes = servers.processes(cluster)
        _fill(node.port, kind, count)
        built = _built(node, kind, count)
        scan = Calls(lambda: np.argpartition(matrix @ query, _PAGE))
        ours, bare = take_turns(
            [Side(nodes, work := Rounds(node.port, [pack(knn)], 1)), Side([], scan)], plan
        )
        with work.connected() as run:
            wait_s = longest_wait_s(node.port, partial(run, _PAGE))
    return {
        "`KNN` / NumPy, ms": _beside(ours.result.p50_ms, bare.result.p50_ms),
        "longest wait of another client during a scan, ms": rounded(wait_s * 1000),
        **built,
        **_restart(kind, count),
    }


def _table(corner: str, columns: Mapping[str, Column]) -> str:
    names = next(iter(columns.values()))
    rows = [[name[0].upper() + name[1:], *(column[name] for column in columns.values())] for name in names]
    return markdown_table([[corner, *columns], *rows])


def measure(plan: Plan) -> Figures:
    """Tables of one node with tags and numbers and with vectors, and one of the database setup."""
    counts = [plan.scaled(count) for count in COUNTS]
    kinds = _kinds(counts[0])
    alone = {f"{one.title}, {count:,}": _on_one_node(one, count, plan) for one in kinds for count in counts}
    tables = [
        _table("One node", alone),
        _table("One node", {f"{count:,} vectors": _of_vectors(count, plan) for count in counts}),
        _table("Database setup", {f"{one.title}, {counts[0]:,}": _on_setup(one, plan) for one in kinds}),
    ]
    return {"search": "\n\n".join(tables)}
