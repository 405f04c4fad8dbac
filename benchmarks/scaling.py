"""Measure whether a request costs more in a larger cluster: the CPU time of all nodes, without idle work."""

import time
from collections.abc import Sequence
from random import Random

from attrs import evolve

from benchmarks import proc, servers
from benchmarks.fill import VALUE_BYTES
from benchmarks.load import Words
from benchmarks.measure import Plan, Side, take_turns
from benchmarks.pipelines import Pipelines, Site
from benchmarks.servers import RACKS_QUORUM, Server
from benchmarks.slots import primary_ports
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.workloads import Workload

SIZES = (3, 12, 24)
_CONNECTIONS_OF_NODE = 4
_KEYS = 100_000


def measure(plan: Plan) -> Figures:
    """A table with a row for each size."""
    rows = [["Nodes", "Load on one primary, µs", "Load on all nodes, µs", "An idle node, % of a core"]]
    for size in SIZES:
        with servers.cluster(evolve(RACKS_QUORUM, nodes=size // RACKS_QUORUM.racks)) as cluster:
            nodes = servers.processes(cluster)
            site, idle = Site(primary_ports(nodes[0].port)), _idle_share(nodes, 10 * plan.seconds)
            cells = []
            for connections in (1, _CONNECTIONS_OF_NODE * size):
                workload = Workload(name="SET", operation=_set, connections=connections)
                sides = [Side(nodes, Pipelines(workload, site, in_flight)) for in_flight in (1, 16)]
                costs = [one.cpu_us - 1e6 * idle / one.result.rps for one in take_turns(sides, plan.longer())]
                cells.append("{} ({})".format(*map(rounded, costs)))
            rows.append([str(size), *cells, rounded(100 * idle / size)])
    return {"scaling": markdown_table(rows)}


def _set(chance: Random, at: int, tag: str) -> list[Words]:
    return [("SET", f"key:{chance.randrange(_KEYS):012}", "x" * VALUE_BYTES)]


def _idle_share(nodes: Sequence[Server], seconds: float) -> float:
    time.sleep(seconds)  # for the first comparisons of the replicas
    before_s = sum(proc.cpu_s(node.pid) for node in nodes)
    time.sleep(seconds)
    return (sum(proc.cpu_s(node.pid) for node in nodes) - before_s) / seconds
