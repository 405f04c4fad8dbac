"""Scripts that use more undeclared keys than the 1000 that the transaction coordinator locks at a time."""

import pytest

from trio_dynomite.testing.sim_client import SimClient
from trio_dynomite.testing.sim_cluster import SimCluster

SIX = "a1 a2 b1 b2 c1 c2"
JOBS = 1100
CLEAN = [
    "EVAL",
    """local ids = redis.call('LRANGE', KEYS[1], 0, -1)
    for _, id in ipairs(ids) do redis.call('DEL', 'job:' .. id, 'job:' .. id .. ':logs') end
    redis.call('DEL', KEYS[1])
    redis.call('INCR', KEYS[2])
    return #ids""",
    *("2", "jobs", "events"),
]
EXISTS = ["EXISTS", "jobs", *[f"job:{at}" for at in range(JOBS)]]


def with_jobs(nodes: str) -> tuple[SimCluster, SimClient]:
    """Return a cluster with jobs, and a client of another node than the transaction coordinator."""
    cluster = SimCluster.started(nodes)
    cluster.set_script_speed("", 0)
    client = cluster.connect("c1")
    client.ask(*[f"SET job:{at} 1" for at in range(JOBS)], ["RPUSH", "jobs", *range(JOBS)])
    return cluster, client


@pytest.mark.thorough
@pytest.mark.parametrize("victim", ["a1", "c2"], ids=["transaction coordinator", "participant"])
@pytest.mark.parametrize("moment", ["locking", "applying"])
def test_a_large_script_runs_once_despite_a_kill(victim: str, moment: str) -> None:
    cluster, client = with_jobs(SIX)
    replies = client.send(CLEAN)
    if moment == "applying":
        cluster.wait_until(lambda: replies, every_s=0.0005)
    else:
        cluster.wait_until(lambda: int(cluster.info("a1", "stats")["keys_borrowed"]) > JOBS, every_s=0.0005)
        assert replies == []
    cluster.kill(victim)

    cluster.wait_until(lambda: replies and not cluster.total("keys_on_loan"), 15, every_s=0.2)
    assert replies == [JOBS]
    assert client.ask(EXISTS) == 0


def test_script_that_ends_at_the_first_job_does_not_lock_its_whole_queue() -> None:
    cluster, client = with_jobs(SIX)
    client.ask(["RPUSH", "jobs", *map(str, range(JOBS, 5000))], "DEL job:0")
    script = """for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
        if redis.call('EXISTS', 'job:' .. id) == 1 then return id end
    end"""
    cluster.set_script_speed("", 0)

    assert client.ask(["EVAL", script, "1", "jobs"]) == "1"
    assert cluster.total("keys_borrowed") < 1000


def test_other_datacenter_reads_all_writes_of_a_script() -> None:
    cluster, client = with_jobs("a1 b1 c1 x1")
    assert client.ask(CLEAN) == JOBS
    assert cluster.ask("x1", EXISTS, level="DC_EACH_SAFE_QUORUM") == 0
