"""Measure the workloads: one node beside redis-server, three racks at a quorum beside a Valkey cluster."""

import contextlib
import statistics
from collections.abc import Iterable, Iterator, Mapping, Sequence

from attrs import frozen

from benchmarks import servers
from benchmarks.measure import Plan, Round, Side, take_turns
from benchmarks.pipelines import Pipelines, Site
from benchmarks.scenarios import ONE_NODE, RACKS_QUORUM
from benchmarks.servers import Server
from benchmarks.slots import primary_ports
from benchmarks.tables import NONE, Cells, verdict
from benchmarks.wire import Client, pack
from benchmarks.workloads import Workload

HEADINGS = ("workload", "cluster", "in flight", "their µs/op", "our µs/op", "ratio", "target", "met")


@frozen(kw_only=True)
class Worked:
    """A workload on one kind of cluster, with its rounds. CPU time is that of all processes."""

    name: str
    cluster: str
    in_flight: int
    target: float | None
    rounds: tuple[Round, ...]

    @property
    def ratio(self) -> float:
        """The median ratio of our CPU time to theirs."""
        return statistics.median(sum(each.ours.cpu_us) / sum(each.theirs.cpu_us) for each in self.rounds)


def measure(workload: Workload, plan: Plan) -> Iterator[Worked]:
    """Measure a workload on new servers."""
    with servers.redis() as redis, servers.cluster(ONE_NODE) as nodes:
        targets = {1: workload.single_target, 16: workload.target}
        yield from _compare(workload, ONE_NODE.name, ([redis], nodes), targets, plan)
    if workload.quorum_target is not None:
        with servers.valkeys(RACKS_QUORUM) as valkeys, servers.cluster(RACKS_QUORUM) as nodes:
            both = valkeys, nodes
            yield from _compare(
                workload, RACKS_QUORUM.name, both, {1: None, 16: workload.quorum_target}, plan
            )


def _compare(
    workload: Workload,
    cluster: str,
    both: tuple[Sequence[Server], Sequence[Server]],
    targets: Mapping[int, float | None],
    plan: Plan,
) -> Iterator[Worked]:
    with contextlib.ExitStack() as stack:
        sites = [stack.enter_context(_prepared(workload, processes)) for processes in both]
        for in_flight, target in targets.items():
            sides = [
                Side(servers=processes, work=Pipelines(workload, site, in_flight), prepare=lambda _: None)
                for processes, site in zip(both, sites, strict=True)
            ]
            rounds = take_turns(sides, plan)
            yield Worked(
                name=workload.name, cluster=cluster, in_flight=in_flight, target=target, rounds=rounds
            )


@contextlib.contextmanager
def _prepared(workload: Workload, processes: Sequence[Server]) -> Iterator[Site]:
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
    return [
        HEADINGS,
        *(
            [
                row.name,
                row.cluster,
                str(row.in_flight),
                f"{statistics.median(sum(each.theirs.cpu_us) for each in row.rounds):.1f}",
                f"{statistics.median(sum(each.ours.cpu_us) for each in row.rounds):.1f}",
                f"{row.ratio:.1f}",
                NONE if row.target is None else f"≤ {row.target:g}",
                verdict(None if row.target is None else row.ratio <= row.target),
            ]
            for row in rows
        ),
    ]
