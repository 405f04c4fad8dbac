"""The workloads, their pipelines, and their table."""

from random import Random

import pytest
from attrs import evolve

from benchmarks.load import LoadResult
from benchmarks.measure import Sample
from benchmarks.pipelines import Pipelines, Site
from benchmarks.real_work import Worked, cells
from benchmarks.slots import SLOTS
from benchmarks.workloads import WORKLOADS, Workload, key_of
from tests.unit.benchmarks.commands import sent
from trio_dynomite.commands.table import lookup

IN_A_CLUSTER = [workload for workload in WORKLOADS if workload.quorum_target is not None]


@pytest.mark.parametrize("workload", WORKLOADS, ids=lambda workload: workload.name)
def test_operation_is_routed_by_its_first_key(workload: Workload) -> None:
    commands = workload.operation(Random(1), 0, "{7}")
    requests = [[word.encode() for word in words] for words in commands]

    assert next(key for args in requests for key in lookup(args).keys(args)) == key_of(commands).encode()


@pytest.mark.parametrize("workload", IN_A_CLUSTER, ids=lambda workload: workload.name)
def test_workload_connection_sends_only_keys_of_its_primary(workload: Workload) -> None:
    site = Site([7001 + 3 * slot // SLOTS for slot in range(SLOTS)])

    prepared = Pipelines(evolve(workload, connections=3), site, 16).prepared

    assert [port for port, _ in prepared] == [7001, 7002, 7003]
    for port, ((data, count), *_) in prepared:
        requests = sent(data)
        assert len(requests) == count
        assert {site.port_of(key.decode()) for args in requests for key in lookup(args).keys(args)} == {port}


def test_workload_table_shows_whether_the_cpu_ratio_meets_its_target() -> None:
    result = LoadResult(rps=1234, p50_ms=0.5, p99_ms=1.25)
    theirs, ours = (Sample(result=result, cpu_us=cpu_us) for cpu_us in (2.0, 12.0))

    _, row = cells(
        [Worked(name="cache", cluster="3-racks", in_flight=16, target=5, theirs=theirs, ours=ours)]
    )

    assert row[:9] == ["cache", "3-racks", "16", "2.0", "12.0", "6.0", "≤ 5", "NO", "1,200"]
