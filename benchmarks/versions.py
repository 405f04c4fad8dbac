"""What a change costs: the CPU time of three racks at a quorum, over that of another checkout.

A few percent are less than the difference between two runs. So both clusters run together and take turns, and
each round gives a ratio.
"""

import statistics
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import product
from pathlib import Path

from benchmarks import servers
from benchmarks.measure import Plan, Side, rounds_of
from benchmarks.pipelines import Pipelines
from benchmarks.real_work import prepared
from benchmarks.workloads import Workload


def rows(workload: Workload, checkout: Path, plan: Plan, engine: str = "memory") -> Iterator[list[str]]:
    """The table, with headings. If all clients use one node, that forwards two thirds of their writes."""
    yield ["workload", "clients use", "in flight", "ratio", "quartiles"]
    with ExitStack() as stack:
        storage = {"storage": {"engine": engine}}
        clusters = [servers.cluster(servers.RACKS_QUORUM, storage, one) for one in (checkout, None)]
        both = [servers.processes(stack.enter_context(one)) for one in clusters]
        sites = [stack.enter_context(prepared(workload, nodes)) for nodes in both]
        for target, in_flight in product(("primaries", "one node"), (1, 16)):
            sides = []
            for nodes, site in zip(both, sites, strict=True):
                if target == "one node":
                    site.primaries = [nodes[0].port]
                sides.append(Side(nodes, Pipelines(workload, site, in_flight)))
            ratios = sorted([ours.cpu_us / theirs.cpu_us for theirs, ours in rounds_of(sides, plan)])
            quartiles = f"{ratios[len(ratios) // 4]:.2f} to {ratios[3 * len(ratios) // 4]:.2f}"
            yield [workload.name, target, str(in_flight), f"{statistics.median(ratios):.2f}", quartiles]
