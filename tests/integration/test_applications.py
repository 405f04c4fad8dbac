"""Applications as they come, on three racks of two nodes: task queues, caches, sessions, locks."""

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.clusters import PatientCluster
from tests.integration import others
from tests.integration.cluster import QUORUM
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.testing.local import LocalCluster, LocalNode, wait_until
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.integration

INTERRUPTED = {
    "applications/celery_job.py": ["celery", "celery worker"],
    "applications/rq_job.py": ["rq"],
    "applications/arq_job.py": ["arq"],
    "applications/dramatiq_job.py": ["dramatiq", "dramatiq worker"],
    "applications/django_job.py": ["django"],
    "node/bullmq_job.mjs": ["bullmq"],
}
"""The programs that lose a node, with the parts of each that call `outage` (`applications/place.py`)."""
_PATIENCE_S = 200


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    sections = {"cluster": {"name": "applications"}, "consistency": {"read": QUORUM, "write": QUORUM}}
    with PatientCluster({"dc1": [2, 2, 2]}, sections) as cluster:
        yield cluster


def txn_coordinator(cluster: LocalCluster) -> LocalNode:
    """The node that runs the transactions on keys of several primaries."""
    slot = redis_slot(commit_log_of("dc1"))
    ranges = cluster["node1"].command("CLUSTER", "SLOTS")
    port = next(primary[1] for first, last, primary, *_ in ranges if first <= slot <= last)
    return next(node for node in cluster if node.shard_port == port)


def survivors(cluster: LocalCluster) -> list[LocalNode]:
    """A node of each rack. None is the transaction coordinator."""
    victim = txn_coordinator(cluster)
    return list({node.rack: node for node in cluster if node is not victim}.values())


def finishes(program: str, nodes: list[LocalNode], **environment: str) -> None:
    """The program comes to its end, and nothing in it was wrong."""
    ports = " ".join(str(node.port) for node in nodes)
    done = others.run(program, environment={"PORTS": ports, **environment}, timeout_s=_PATIENCE_S)
    assert done.returncode == 0, f"{program}:\n{done.stdout[-6000:]}"


@pytest.mark.sampled("lock_job")
@pytest.mark.parametrize("job", ["huey_job", "flask_job", "lock_job", "limits_job", "databases_job"])
def test_third_party_application_finishes_its_job_on_the_cluster(cluster: LocalCluster, job: str) -> None:
    finishes(f"applications/{job}.py", survivors(cluster))


@pytest.mark.sampled("celery")
@pytest.mark.parametrize("job", ["rq_job", "celery_job", "django_job"])
def test_third_party_applications_run_over_our_client(cluster: LocalCluster, job: str) -> None:
    assert cluster["node1"].command("FLUSHALL") == b"OK"
    finishes(f"applications/{job}.py", survivors(cluster), COMPAT="yes")


@pytest.mark.thorough
def test_no_acknowledged_job_is_lost_with_a_node(cluster: LocalCluster, tmp_path: Path) -> None:
    """Every worker is within a job, and more are queued. A pop under way could get UNKNOWN."""
    victim, nodes = txn_coordinator(cluster), survivors(cluster)
    parts = [tmp_path / part for named in INTERRUPTED.values() for part in named]
    assert victim.command("FLUSHALL") == b"OK"
    with ThreadPoolExecutor(len(INTERRUPTED)) as pool:
        runs = [pool.submit(finishes, program, nodes, OUTAGE=str(tmp_path)) for program in INTERRUPTED]
        try:
            wait_until(
                lambda: all(map(Path.exists, parts)) or any(run.done() for run in runs),
                "all workers are within a job",
                timeout_s=_PATIENCE_S,
            )
            for run in filter(Future.done, runs):
                run.result()
            victim.kill()
            rest = [node for node in cluster if node is not victim]
            wait_until(lambda: not any(node.sees(victim.name) for node in rest), "the node is missed")
        finally:
            (tmp_path / "over").touch()
    try:
        for run in runs:
            run.result()
    finally:
        cluster.start()
