"""Measure transactions on two keys of different shards, and the same with one hash tag."""

from functools import cache
from itertools import count
from random import Random

from benchmarks import servers
from benchmarks.load import CONNECTIONS, Words
from benchmarks.measure import Plan, Side, take_turns
from benchmarks.pipelines import Pipelines, Site
from benchmarks.servers import Shape
from benchmarks.slots import SLOTS, primaries, slot_of
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.workloads import NOW, Workload
from trio_dynomite.model import Level

SIX_NODES = Shape(name="6-nodes", racks=3, nodes=2, level=Level.DC_QUORUM)


@cache
def opposite(tag: str) -> str:
    """A hash tag about half the ring away from `tag`, so that the two have different primaries."""
    wanted = (slot_of(tag.strip("{}")) + SLOTS // 2) % SLOTS
    return next(f"{{{number}}}" for number in count() if abs(slot_of(str(number)) - wanted) < SLOTS // 100)


def _transaction(first: str, second: str) -> list[Words]:
    return [("MULTI",), ("INCR", f"{first}:a:{NOW}"), ("INCR", f"{second}:b:{NOW}"), ("EXEC",)]


def _together(chance: Random, at: int, tag: str) -> list[Words]:
    return _transaction(tag, tag)


def _apart(chance: Random, at: int, tag: str) -> list[Words]:
    return _transaction(tag, opposite(tag))


def measure(plan: Plan) -> Figures:
    """The table of rates, latencies and CPU times."""
    kinds = {"One hash tag": _together, "Different shards": _apart}
    head = ["Keys", "Connections", "Transactions a second", "Median, µs", "99th percentile, µs", "CPU, µs"]
    rows = []
    with servers.cluster(SIX_NODES) as cluster:
        nodes, site = servers.processes(cluster), Site([node.port for node in primaries(cluster)])
        for connections in (1, CONNECTIONS):
            loads = [Workload(name=name, operation=kinds[name], connections=connections) for name in kinds]
            sides = [Side(nodes, Pipelines(load, site, 1)) for load in loads]
            for name, sample in zip(kinds, take_turns(sides, plan.longer()), strict=True):
                result = sample.result
                figures = (result.rps, 1000 * result.p50_ms, 1000 * result.p99_ms, sample.cpu_us)
                rows.append([name, str(connections), *map(rounded, figures)])
    return {"transactions": markdown_table([head, *rows])}
