"""Measure the workloads: one node beside redis-server, three racks at a quorum beside a Valkey cluster."""

import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence

from attrs import frozen

from benchmarks import servers
from benchmarks.measure import Plan, Sample, Side, take_turns
from benchmarks.pipelines import Pipelines, Site
from benchmarks.servers import ONE_NODE, RACKS_QUORUM, Server
from benchmarks.slots import primary_ports
from benchmarks.tables import Cells, rounded
from benchmarks.wire import Client, pack
from benchmarks.workloads import Workload

HEADINGS = ("workload", "cluster", "in flight", "their µs/op", "our µs/op", "ratio", "target", "met")
HEADINGS += ("their op/s", "our op/s", "their p50/p99 ms", "our p50/p99 ms")


@frozen(kw_only=True)
class Worked:
    """A workload on one kind of cluster. CPU time is that of all processes."""

    name: str
    cluster: str
    in_flight: int
    target: float | None
    theirs: Sample
    ours: Sample

    @property
    def ratio(self) -> float:
        """Our CPU time divided by theirs."""
        return self.ours.cpu_us / self.theirs.cpu_us


def measure(workloads: Sequence[Workload], plan: Plan) -> Iterator[Worked]:
    """Measure workloads on one node, then in a cluster. They share servers, unless they change settings."""
    apart = [one for one in workloads if any(words[0] == "CONFIG" for words in one.setup)]
    for group in filter(None, [[one for one in workloads if one not in apart], *([one] for one in apart)]):
        with servers.redis() as redis, servers.cluster(ONE_NODE) as nodes:
            for one in group:
                both, targets = ([redis], servers.processes(nodes)), {1: one.single_target, 16: one.target}
                yield from _compare(one, ONE_NODE.name, both, targets, plan)
        if group := [one for one in group if one.quorum_target is not None]:
            with servers.valkey_cluster() as valkeys, servers.cluster(RACKS_QUORUM) as nodes:
                for one in group:
                    both, targets = (valkeys, servers.processes(nodes)), {1: None, 16: one.quorum_target}
                    yield from _compare(one, RACKS_QUORUM.name, both, targets, plan)


def _compare(
    workload: Workload,
    cluster: str,
    both: tuple[Sequence[Server], Sequence[Server]],
    targets: Mapping[int, float | None],
    plan: Plan,
) -> Iterator[Worked]:
    with contextlib.ExitStack() as stack:
        sites = [stack.enter_context(prepared(workload, processes)) for processes in both]
        for in_flight, target in targets.items():
            sides = [
                Side(processes, Pipelines(workload, site, in_flight))
                for processes, site in zip(both, sites, strict=True)
            ]
            theirs, ours = take_turns(sides, plan)
            yield Worked(
                name=workload.name,
                cluster=cluster,
                in_flight=in_flight,
                target=target,
                theirs=theirs,
                ours=ours,
            )


@contextlib.contextmanager
def prepared(workload: Workload, processes: Sequence[Server]) -> Iterator[Site]:
    """Give servers their settings, their data, and the client that stands by."""
    for process in processes:
        with Client(process.port) as client:
            client.call_all(b"".join(map(pack, workload.setup)), len(workload.setup))
    port = processes[0].port
    site = Site(primary_ports(port) if len(processes) > 1 else [port])
    site.fill(workload.data())
    with Client(port) as bystander:
        bystander.socket.sendall(b"".join(map(pack, workload.bystander)))
        yield site


def cells(rows: Iterable[Worked]) -> Cells:
    """The table, with headings."""
    return [HEADINGS, *map(_row, rows)]


def _row(row: Worked) -> list[str]:
    both = (row.theirs, row.ours)
    met = "yes" if row.target is not None and row.ratio <= row.target else "NO"
    return [
        *(row.name, row.cluster, str(row.in_flight)),
        *(f"{each.cpu_us:.1f}" for each in both),
        f"{row.ratio:.1f}",
        *(("-", "-") if row.target is None else (f"≤ {row.target:g}", met)),
        *(rounded(each.result.rps) for each in both),
        *(f"{each.result.p50_ms:.2f}/{each.result.p99_ms:.2f}" for each in both),
    ]
