"""No write starts after the deadline that its client has set, with the native core and without."""

import pytest

from trio_dynomite.testing.sim_client import ErrorReply, SimClient
from trio_dynomite.testing.sim_cluster import SimCluster

DEADLINE = "DYNO_CONFIG:CONN_DEADLINE"
WRITES = [
    "SET $key v",
    "SET $key v; INCR {$key}n",
    "HSET $key f v",
    "MSET $key v {$key}n v",
    "MULTI; SET $key v; EXEC",
    "EVAL return(redis.call('SET',KEYS[1],1)) 1 $key",
]


@pytest.fixture(params=[True, False], ids=["core", "Python"])
def cluster(request: pytest.FixtureRequest) -> SimCluster:
    """A cluster whose nodes are patient with requests and with each other."""
    settings = {"timeouts.request": 4.0, "timeouts.down_after": 30.0}
    return SimCluster.started(settings=settings, uses_core=request.param)


def with_deadline(cluster: SimCluster, in_ms: int) -> SimClient:
    client = cluster.connect("a1")
    client.ask(f"{DEADLINE} {client.ask(DEADLINE) + in_ms}")
    return client


@pytest.mark.parametrize("primary", ["a1", "b1"], ids=["at the primary", "forwarded"])
@pytest.mark.parametrize(("pause_s", "runs"), [(0.4, True), (0.9, False)])
def test_a_write_runs_only_before_its_deadline(
    cluster: SimCluster, primary: str, pause_s: float, runs: bool
) -> None:
    for number, write in enumerate(WRITES):
        key, client = cluster.key_of(primary, f"key{number}:"), with_deadline(cluster, 600)
        cluster.pause(primary)
        replies = client.send(*write.replace("$key", key).split(";"))
        cluster.wait(pause_s)
        cluster.resume(primary)
        cluster.wait(0.5)

        assert (isinstance(replies[-1], ErrorReply), client.ask(f"EXISTS {key}")) == (not runs, runs), write


@pytest.mark.parametrize(("pause_s", "runs"), [(0.4, True), (1.1, False)])
def test_a_forwarded_flush_or_blocking_command_runs_only_before_its_deadline(
    cluster: SimCluster, pause_s: float, runs: bool
) -> None:
    key = cluster.key_of("b1")
    for command in ["FLUSHALL", "FLUSHDB", f"BLPOP {key} 0.1", f"BLMOVE {key} {{{key}}}n LEFT LEFT 0.1"]:
        assert cluster.ask("a1", f"DEL {key}", f"RPUSH {key} job") == 1
        client = with_deadline(cluster, 600)
        cluster.pause("b1")
        client.send(command)
        cluster.wait(pause_s)
        cluster.resume("b1")
        cluster.wait(0.5)

        assert client.ask(f"EXISTS {key}") == (not runs), command


def test_a_blocked_command_takes_nothing_when_its_node_wakes_too_late(cluster: SimCluster) -> None:
    key, producer = cluster.key_of("a1"), cluster.connect("a1")
    replies = with_deadline(cluster, 200).send(f"BLPOP {key} 0.3")
    cluster.wait(0.1)
    cluster.pause("a1")
    producer.send(f"RPUSH {key} job")
    cluster.wait(0.7)
    cluster.resume("a1")
    cluster.wait(0.5)

    assert (replies, producer.ask(f"LLEN {key}")) == ([None], 1)


def test_a_deadline_ends_with_zero_and_with_reset(cluster: SimCluster) -> None:
    client = cluster.connect("a1", "DC_ONE")
    for end in (f"{DEADLINE} 0", "RESET"):
        replies = client.pipeline(f"{DEADLINE} 1", "SET k v", end, "SET k v")
        assert replies[1::2] == ["LATE the deadline of this connection has passed; nothing was written", "OK"]
    assert "must be a Unix time" in client.ask(f"{DEADLINE} -1")
