"""`import --follow` changes nothing in how its source works, and drops no write of the cluster silently.

FOLLOW_SERVERS chooses the servers, as for `test_follow.py`.
"""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
import redis

from tests.clusters import PatientCluster
from tests.integration.moving import (
    HIDDEN,
    HOSTED,
    accepts_writes,
    contents,
    facts,
    following,
    outcome_of,
    plain,
    run,
    serving,
    stop,
)
from tests.servers import REDIS, VALKEY, HoldPorts, binary_of
from trio_dynomite.testing.local import HOST, LocalCluster, wait_until

pytestmark = pytest.mark.integration

KINDS = pytest.mark.parametrize("kind", os.environ.get("FOLLOW_SERVERS", "").split() or [VALKEY])


@pytest.fixture(scope="module")
def shared_cluster() -> Iterator[LocalCluster]:
    with PatientCluster({"dc1": [2]}, {"cluster": {"databases": 2}}) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster: LocalCluster) -> LocalCluster:
    """Two empty nodes that each have half of the keys."""
    shared_cluster["node1"].command("FLUSHALL")
    return shared_cluster


@KINDS
def test_a_followed_primary_does_not_rely_on_the_import(
    kind: str, cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with (
        serving(kind, tmp_path, port, "--shutdown-timeout", "3600") as source,
        following(port, cluster) as running,
    ):
        outcome_of(running)
        run(source, "FAILOVER")
        wait_until(lambda: facts(source)["master_failover_state"] == "no-failover", "it is aborted")
        assert run(source, "SET first 1; WAIT 1 1200") == 0  # a replica confirms once a second

        run(source, "CONFIG SET min-replicas-to-write 1")
        wait_until(lambda: not accepts_writes(source), "the import is not counted")
        run(source, "CONFIG SET min-replicas-to-write 0; SET second 1")
        wait_until(lambda: cluster["node1"].command("EXISTS", "first", "second") == 2, "it has come back")

        with pytest.raises(redis.ConnectionError):
            run(source, "SET last 1; SHUTDOWN")
        wait_until(lambda: cluster["node1"].command("EXISTS", "last"), "the last write has arrived")


@KINDS
def test_sentinel_and_failover_know_only_the_real_replica(
    kind: str, cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    first, second, third = hold_ports(3)
    with ExitStack() as stack:
        source = stack.enter_context(serving(kind, tmp_path / "source", first))
        running = stack.enter_context(following(first, cluster))
        outcome_of(running)
        replica = stack.enter_context(
            serving(kind, tmp_path / "replica", second, "--replicaof", HOST, str(first))
        )
        wait_until(lambda: run(source, "INCR count; WAIT 1 100"), "the replica is in step")

        file = tmp_path / "sentinel.conf"
        file.write_text(f"port {third}\nbind {HOST}\nsentinel monitor main {HOST} {first} 1\n")
        with subprocess.Popen([binary_of(kind), file, "--sentinel"], stdout=subprocess.DEVNULL) as sentinel:
            try:
                wait_until(lambda: f"{HOST} {second}" in file.read_text(), "Sentinel has found the replica")
            finally:
                sentinel.kill()
        assert file.read_text().count("known-replica") == 1

        run(source, "INCR count; FAILOVER")
        wait_until(lambda: accepts_writes(replica), "the replica has taken over")
        wait_until(lambda: cluster["node1"].command("EXISTS", "writes"), "the import follows the successor")
        assert stop(running)[0] == 0


def test_commands_and_deletions_of_the_source_keep_the_elements_that_only_the_cluster_has(
    cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with (
        serving(REDIS, tmp_path, port) as source,
        plain(cluster["node1"].port) as moved,
        plain(port, 1) as other,
    ):
        run(source, "RPUSH jobs a b c d; ZADD due 5 old 9 later; SADD open x; SADD tmp y; SET session 1")
        run(source, "SADD pool a b; SADD refilled a; RPUSH batch a a; ZADD ranks 1 a")
        run(other, "SET flushed 1")
        with following(port, cluster) as running:
            outcome_of(running)
            run(moved, "LPUSH jobs first; RPUSH jobs last; ZADD due 1 new; SADD done z; SADD tmp z")
            run(moved, "SADD pool own; SADD refilled own; RPUSH batch own; ZADD ranks 2 own")
            run(moved, "SELECT 1; SET own 1; SELECT 0")
            run(source, "RPOPLPUSH jobs working; LPOP jobs; LTRIM jobs 1 -1; ZREMRANGEBYSCORE due 0 5")
            run(source, "ZPOPMIN due; SMOVE open done x; RENAME tmp final; SUNIONSTORE all done final")
            run(source, "SPOP pool 100; MULTI; SPOP refilled 100; SADD refilled b; EXEC; DEL batch ranks")
            run(other, "FLUSHDB")
            code, last = stop(running)
    assert (code, last["overwrites"]) == (0, [])
    assert {key: value for key, ((_, value), _) in contents(cluster["node1"].port, 2).items()} == {
        (0, b"jobs"): [b"first", b"c", b"last"],
        (0, b"working"): [b"d"],
        (0, b"due"): [(b"new", 1.0)],
        (0, b"done"): [b"x", b"z"],
        (0, b"final"): [b"y", b"z"],
        (0, b"all"): [b"x", b"y", b"z"],
        (0, b"session"): b"1",
        (0, b"pool"): [b"own"],
        (0, b"refilled"): [b"b", b"own"],
        (0, b"batch"): [b"own"],
        (0, b"ranks"): [(b"own", 2.0)],
        (1, b"own"): b"1",
    }


CONFLICTS = {
    "deleted": ("HSET {} a 1", "HSET {} b 1", "DEL {}"),
    "rescored": ("ZADD {} 1 a", "ZINCRBY {} 1 a", "DEL {}"),
    "renamed": ("SET {} a", "APPEND {} b", "SET tmp c; RENAME tmp {}"),
    "stored": ("SADD {} a", "SADD {} b", "SADD tmp c; SUNIONSTORE {} tmp; DEL tmp"),
    "copied": ("SET {} a", "SET {} b", "SET tmp c; COPY tmp {} REPLACE; DEL tmp"),
    "float": ("SET {} 1", "INCRBYFLOAT {} 0.5", "INCRBYFLOAT {} 0.25"),
    "positional": ("RPUSH {} a", "LPUSH {} b", "LSET {} 0 c"),
    "refused": ("XADD {} 1 f a", "XADD {} 9 f b", "XADD {} 2 f c"),
    "trimmed": ("XADD {} 1 f a", "XADD {} 2 f b", "XTRIM {} MAXLEN 0"),
    "skipped": (
        "XGROUP CREATE {} group 0 MKSTREAM",
        "XADD {} 1 f a",
        "XADD {0} 2 f b; XREADGROUP GROUP group one STREAMS {0} >",
    ),
    "delayed": ("SET {} a", "SET {} b", "SET {} c"),
    "retyped": ("RPUSH {} a", "RPUSH {} b", "SET {} text"),
    "revived": ("SET {} 1", "DEL {}", "SET {} 2 KEEPTTL"),
}
"""For each key, what the source has, what the cluster writes, and what the source does then."""


@pytest.mark.thorough
@pytest.mark.parametrize("options", [(), HOSTED], ids=["replica", "events"])
def test_a_key_is_named_only_if_it_loses_a_write_of_either_side(
    options: tuple[str, ...], cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with serving(REDIS, tmp_path, port, *options) as source, plain(cluster["node1"].port) as moved:

        def write(server: Any, step: int, prefix: str = "") -> None:
            for key, lines in CONFLICTS.items():
                run(server, lines[step].format(prefix + key))

        write(source, 0)
        write(source, 0, "unshared:")
        run(source, "SET equal 1; SET untouched 1; SELECT 1; SET flushed a; SELECT 0")
        run(moved, "SET equal 1; RPUSH absent a")
        with following(port, cluster) as running:
            outcome_of(running)
            write(moved, 1)
            run(source, "SET renewed old PX 1100")
            wait_until(lambda: run(moved, "EXISTS renewed") or not run(source, "EXISTS renewed"), "the copy")
            run(moved, "SET renewed new EX 3600")
            run(moved, "INCR untouched; SELECT 1; SET flushed b; SELECT 0")
            running.process.send_signal(signal.SIGSTOP)
            write(source, 2)
            write(source, 2, "unshared:")
            run(source, "SET clock 1 PX 1100")
            wait_until(lambda: not run(source, "EXISTS renewed clock"), "the changes are late")
            running.process.send_signal(signal.SIGCONT)
            run(source, "RPUSH absent b; SELECT 1; FLUSHDB")
            code, last = stop(running)
        assert run(moved, "MGET untouched renewed") == [b"2", b"new"]
    lost, kept = ({one["key"] for one in last[name]} for name in ("overwrites", "conflicts"))
    assert (code, lost | kept) == (1, {*CONFLICTS, "absent", "flushed"})
    assert not lost if options else kept == {"absent", "refused"}


@pytest.mark.parametrize("hidden", [HIDDEN, HIDDEN[:-3]], ids=["without CONFIG", "with CONFIG"])
def test_a_source_without_enough_events_is_refused_and_left_as_it_is(
    hidden: tuple[str, ...], cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with serving(REDIS, tmp_path, port, *hidden, "--notify-keyspace-events", "Eg$") as source:
        with following(port, cluster) as running:
            done = running.finish()
        assert (done.returncode, run(source, "DBSIZE")) == (2, 0)
    assert "set notify-keyspace-events to EA" in done.stderr


def test_changes_without_an_event_are_found_by_a_scan(
    cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with serving(REDIS, tmp_path, port, "--notify-keyspace-events", "KA") as source:
        run(
            source,
            "XADD stream 1 f v; XGROUP CREATE stream group 0; XREADGROUP GROUP group one STREAMS stream >",
        )
        with following(port, cluster, "--scan") as running:
            outcome_of(running)
            run(source, "SELECT 1; SET flushed 1")
            wait_until(lambda: (1, b"flushed") in contents(cluster["node1"].port, 2), "the event has come")
            run(source, "FLUSHDB; SELECT 0")
            wait_until(lambda: len(contents(cluster["node1"].port, 2)) == 1, "the flush is noticed")
            run(source, "XACK stream group 1")
            assert stop(running)[0] == 0
        assert facts(source)["sync_full"] == "0"
        assert contents(cluster["node1"].port, 2) == contents(port, 2)
