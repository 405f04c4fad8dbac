"""Measure the storage engines: the CPU time of a request, and the space of a key."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from benchmarks import latency, proc, servers
from benchmarks.fill import VALUE_BYTES, strings
from benchmarks.load import RANDOM, Load, Words
from benchmarks.measure import Plan, Side, take_turns
from benchmarks.pipelines import Site
from benchmarks.servers import ONE_NODE, Server
from benchmarks.tables import Figures, markdown_table, paragraph, rounded
from trio_dynomite.testing.local import Sections

KEYS = 100_000
COMMANDS: Mapping[str, Words] = {
    **latency.COMMANDS,
    "HSET": ("HSET", f"hash:{RANDOM}", "field", "x" * VALUE_BYTES),
}
SNAPSHOTS: Sections = {"storage": {"snapshot_every": "1h"}}
"""Snapshots only at a stop, and when they are asked for."""
ROCKSDB: Sections = {"storage": {"engine": "rocksdb"}}
_LARGE_BYTES = 1000


def _on_valkey(*, stamps: bool) -> Sections:
    return {"storage": {"engine": "redis"}, "redis": {"server": servers.valkey_program(), "stamps": stamps}}


def measure_cpu(plan: Plan) -> Figures:
    """The CPU time of one node with its storage server, for each engine."""
    engines = {
        "Memory": {},
        "RocksDB": ROCKSDB,
        "Redis as storage": _on_valkey(stamps=True),
        "Pass-through cache": _on_valkey(stamps=False),
    }
    rows = [["Engine", *(f"`{command}`, µs" for command in COMMANDS)]]
    for name, sections in engines.items():
        with servers.cluster(ONE_NODE, sections) as cluster:
            rows.append([name, *_costs(servers.processes(cluster), plan)])
    with servers.valkey() as valkey:
        rows.append(["Valkey alone, without persistence", *_costs(valkey, plan)])
    data = f"The requests use {plan.scaled(KEYS):,} keys with values of {VALUE_BYTES} bytes."
    return {"storage": f"{markdown_table(rows)}\n\n{data}"}


def _costs(processes: Sequence[Server], plan: Plan) -> Iterable[str]:
    port, keys = processes[0].port, plan.scaled(KEYS)
    Site([port]).fill(strings(keys, VALUE_BYTES))
    for words in COMMANDS.values():
        loads = [Load(port=port, words=words, in_flight=count, random_keys=keys) for count in (1, 16)]
        one, many = take_turns([Side(processes, load) for load in loads], plan.longer())
        yield f"{rounded(one.cpu_us)} ({rounded(many.cpu_us)})"


def measure_space(plan: Plan) -> Figures:
    """The bytes of a string or a hash field on the disk, and in the memory of a storage server."""
    keys = plan.scaled(KEYS // 2)
    small = list(strings(keys, VALUE_BYTES))
    kinds = {
        f"String of {VALUE_BYTES} bytes": small,
        "The same with an expiry time": [(*words, "EX", "86400") for words in small],
        f"String of {_LARGE_BYTES:,} bytes": list(strings(keys // 5, _LARGE_BYTES)),
        f"Field of {VALUE_BYTES} bytes, in a hash of 10": [
            ("HSET", f"hash:{at // 10}", name, value) for at, (_, name, value) in enumerate(small)
        ],
    }
    snapshot, rocksdb, redis = (
        [_space(sections, writes) for writes in kinds.values()]
        for sections in (SNAPSHOTS, ROCKSDB, _on_valkey(stamps=True))
    )
    sizes = {
        "Memory: the snapshot": [disk for disk, _ in snapshot],
        "RocksDB: its files": [disk for disk, _ in rocksdb],
        "Redis as storage: the append-only file": [disk for disk, _ in redis],
        "Redis as storage: the server's memory": [memory for _, memory in redis],
    }
    rows = [[name, *(f"{size:,.0f}" for size in row)] for name, row in sizes.items()]
    data = paragraph(
        f"Each string or field has a name of {len(small[0][1])} bytes, and was written once. There are "
        f"{keys:,} small ones, or {keys // 5:,} large ones."
    )
    return {"disk": f"{markdown_table([['Bytes for each', *kinds], *rows])}\n\n{data}"}


def _space(sections: Sections, writes: Sequence[Words]) -> tuple[float, float]:
    """The bytes for each write in the node's directory, and in the memory of its storage server."""
    with servers.cluster(ONE_NODE, sections) as cluster:
        (node,) = cluster
        _, *below = servers.processes(cluster)
        before = sum(proc.resident_bytes(server.pid) for server in below)
        Site([node.port]).fill(writes)
        memory = sum(proc.resident_bytes(server.pid) for server in below) - before
        node.stop()
        return _size(servers.data_of(node)) / len(writes), memory / len(writes)


def _size(directory: Path) -> int:
    return sum(path.stat().st_size for path in directory.rglob("*") if path.is_file())
