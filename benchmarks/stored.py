"""Measure the storage engines beside redis-server under the same load.

The load uses 100,000 random keys with values of 32 bytes, on one node, or on three racks where the asked node
is primary for all keys. The CPU times of the node and of its storage server are listed separately.
"""

import statistics
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from attrs import frozen

from benchmarks import servers
from benchmarks.load import RANDOM, RANDOM_KEYS, Load, Words
from benchmarks.measure import Plan, Round, Side, take_turns
from benchmarks.rocksdb_bytes import kvrocks
from benchmarks.servers import Server
from benchmarks.slots import primary_tag
from trio_dynomite.testing.local import LocalCluster, LocalNode

MODES: Mapping[str, Mapping[str, Mapping[str, object]]] = {
    "memory": {},
    "rocksdb": {"storage": {"engine": "rocksdb"}},
    "redis": {"storage": {"engine": "redis"}, "redis": {"append_only": "no"}},
    "redis, no stamps": {"storage": {"engine": "redis"}, "redis": {"stamps": False}},
}
"""The storage modes by their name in the table, with their sections of the configuration."""
SHAPES = (("memory", 1), ("redis", 1), ("redis, no stamps", 1), ("redis, no stamps", 3))
"""The measured modes, with the number of racks."""
CACHE_MIB = 256
"""For Kvrocks: the default of `rocksdb.cache`."""
VALUE = "x" * 32
COMMANDS: Mapping[str, Words] = {
    "SET": ("SET", f"{{key}}:{RANDOM}", VALUE),
    "GET": ("GET", f"{{key}}:{RANDOM}"),
    "HSET": ("HSET", f"{{key}}:h:{RANDOM}", "field", VALUE),
}
IN_FLIGHT = (1, 16)
HEADINGS = (
    *("storage", "racks", "op", "in flight", "redis µs/op", "node µs/op", "server µs/op"),
    *("node", "server", "our op/s"),
)


@frozen(kw_only=True)
class Stored:
    """A row of the table."""

    storage: str
    racks: int
    op: str
    in_flight: int
    rounds: tuple[Round, ...]

    def median(self, pick: Callable[[Round], float]) -> float:
        """The median of `pick` over the rounds."""
        return statistics.median(map(pick, self.rounds))

    def cost(self, process: int) -> float:
        """CPU microseconds per operation of the asked node (0) or of its storage server (1)."""
        return self.median(lambda each: _cpu_us(each, process))

    def ratio(self, process: int) -> float:
        """The `cost` divided by redis-server's."""
        return self.median(lambda each: _cpu_us(each, process) / max(each.theirs.cpu_us[0], 1e-3))


def _cpu_us(each: Round, process: int) -> float:
    return each.ours.cpu_us[process] if process < len(each.ours.cpu_us) else 0.0


def loads(tag: str) -> Iterator[tuple[str, Load]]:
    """The loads by command name, with `tag` in every key."""
    for op, words in COMMANDS.items():
        for in_flight in IN_FLIGHT:
            tagged = tuple(word.replace("{key}", f"{{{tag}}}") for word in words)
            yield op, Load(words=tagged, in_flight=in_flight, random_keys=RANDOM_KEYS)


def measure(plan: Plan) -> Iterator[Stored]:
    """Measure every row, on servers started for it."""
    for storage, racks in SHAPES:
        yield from measure_mode(storage, racks, plan)


def _at(sections: Mapping[str, Mapping[str, object]], path: Path) -> dict[str, dict[str, object]]:
    made = {name: dict(section) for name, section in sections.items()}
    if "storage" in made:
        made["storage"]["path"] = str(path)
    return made


def measure_mode(storage: str, racks: int, plan: Plan) -> Iterator[Stored]:
    """Measure the rows of one of `MODES`."""
    with (
        TemporaryDirectory(prefix="benchmark-stored-") as path,
        LocalCluster({"dc1": [1] * racks}, _at(MODES[storage], Path(path))) as cluster,
    ):
        yield from _compare(storage, racks, _processes(cluster["node1"]), plan)


def measure_kvrocks(plan: Plan) -> Iterator[Stored]:
    """Measure Kvrocks, which must be on the PATH, in the place of a node."""
    with TemporaryDirectory(prefix="benchmark-stored-") as path, kvrocks(Path(path), CACHE_MIB) as server:
        yield from _compare("kvrocks", 1, [server], plan)


def _compare(storage: str, racks: int, processes: Sequence[Server], plan: Plan) -> Iterator[Stored]:
    tag = primary_tag(processes[0].port) if racks > 1 else "t0"
    with servers.redis() as theirs:
        for op, work in loads(tag):
            sides = [Side(servers=some, work=work, prepare=lambda _: None) for some in ([theirs], processes)]
            yield Stored(
                storage=storage, racks=racks, op=op, in_flight=work.in_flight, rounds=take_turns(sides, plan)
            )


def _processes(node: LocalNode) -> list[Server]:
    """The node, and its storage server if there is one."""
    found = [Server(name=node.name, pid=node.pid, port=node.port)]
    below = node.info("stats").get("storage_server_pid")
    return found if below is None else [*found, Server(name="storage", pid=int(below), port=node.port)]


def cells(rows: Sequence[Stored]) -> list[list[str]]:
    """The table, with headings."""
    return [
        list(HEADINGS),
        *(
            [
                row.storage,
                str(row.racks),
                row.op,
                str(row.in_flight),
                f"{row.median(lambda each: each.theirs.cpu_us[0]):.1f}",
                *(f"{row.cost(process):.1f}" for process in (0, 1)),
                *(f"{row.ratio(process):.2f}" for process in (0, 1)),
                f"{row.median(lambda each: each.ours.result.rps):.0f}",
            ]
            for row in rows
        ),
    ]
