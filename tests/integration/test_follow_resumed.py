"""`import --follow` writes a key only if the source has changed it, also after a gap or a second start."""

import os
import signal
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.clusters import PatientCluster
from tests.integration import forking
from tests.integration.moving import HOSTED, contents, following, outcome_of, plain, serving, stop
from tests.integration.test_follow_harmless import accepts_writes, facts, run
from tests.servers import REDIS, HoldPorts
from trio_dynomite.testing.local import HOST, LocalCluster, wait_until

pytestmark = pytest.mark.integration

MODES = pytest.mark.parametrize("options", [(), HOSTED], ids=["replica", "events"])
DATA = "SET count 5; RPUSH jobs a b; HSET session user 1; SET stays 1; SET both 1; SET gone 1; XADD log 1 f v"
MOVED = "INCRBY count 100; LPOP jobs 2; DEL session; XADD log 9 f v; DEL both"
LATER = "INCR stays; INCR both; DEL gone"


@pytest.fixture(scope="module")
def shared_cluster() -> Iterator[LocalCluster]:
    with PatientCluster({"dc1": [2]}, {"cluster": {"databases": 2}}) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster: LocalCluster) -> LocalCluster:
    shared_cluster["node1"].command("FLUSHALL")
    return shared_cluster


@pytest.fixture
def moved(cluster: LocalCluster) -> Iterator[Any]:
    """An application that uses the cluster."""
    with plain(cluster["node1"].port) as client:
        yield client


def check_merged(moved: Any, code: int, last: Any, *, may_be_older: bool = False) -> None:
    """After DATA, MOVED and LATER, the cluster has all its own writes, and names what it has not copied."""
    assert run(moved, "MGET count stays both") == [b"105", b"1" if may_be_older else b"2", None]
    assert (run(moved, "EXISTS jobs session"), run(moved, "XLEN log")) == (0, 2)
    named = sorted([one["key"] for one in last["conflicts"]])
    assert (code, last["overwrites"], named) == (1, [], ["both", "stays"] if may_be_older else ["both"])


@MODES
def test_a_second_start_copies_only_what_the_source_has_changed(
    options: tuple[str, ...], cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with serving(REDIS, tmp_path, port, *options) as source:
        run(source, DATA)
        with following(port, cluster) as running:
            outcome_of(running)
            run(source, "RPUSH replayed a; SADD members b a; XADD events 1 f v; XGROUP CREATE events group 0")
            assert stop(running)[0] == 0
        run(moved, f"{MOVED}; DEL replayed members events")
        run(source, LATER)
        with following(port, cluster) as running:
            assert outcome_of(running)["is_complete"]
            check_merged(moved, *stop(running))
    assert run(moved, "EXISTS gone replayed members events") == 0


@MODES
def test_a_restarted_source_is_followed_again_unless_it_has_lost_its_data(
    options: tuple[str, ...], cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    durable = (*options, "--appendonly", "yes", "--appendfsync", "always")
    with ExitStack() as stack:
        with serving(REDIS, tmp_path, port, *durable) as source:
            run(source, DATA)
            running = stack.enter_context(following(port, cluster))
            outcome_of(running)
            run(moved, MOVED)
            running.process.send_signal(signal.SIGSTOP)
        with serving(REDIS, tmp_path, port, *durable) as source:
            run(source, LATER)
            running.process.send_signal(signal.SIGCONT)
            code, last = stop(running)
            check_merged(moved, code, last, may_be_older=True)
            assert ([one["key"] for one in last["refusals"]], run(moved, "GET gone")) == (["gone"], b"1")
            running = stack.enter_context(following(port, cluster))
            outcome_of(running)
        before = contents(cluster["node1"].port, 2)
        with serving(REDIS, tmp_path / "empty", port, *options):
            assert "may have lost its data" in running.finish().stderr
    assert (running.process.returncode, contents(cluster["node1"].port, 2)) == (2, before)


@pytest.mark.parametrize("flags", [(), ("--scan",)], ids=["replica", "events"])
def test_a_source_that_restarts_from_an_older_snapshot_takes_nothing_back(
    flags: tuple[str, ...], cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    options = ("--notify-keyspace-events", "EA")
    with ExitStack() as stack:
        with serving(REDIS, tmp_path, port, *options) as source:
            run(source, "SET count 1; RPUSH jobs a; SET stays 1")
            running = stack.enter_context(following(port, cluster, *flags))
            outcome_of(running)
            run(source, "SAVE; INCR count; RPUSH jobs b")
            wait_until(lambda: (run(moved, "GET count"), run(moved, "LLEN jobs")) == (b"2", 2), "the copy")
            running.process.send_signal(signal.SIGSTOP)
        with serving(REDIS, tmp_path, port, *options):
            running.process.send_signal(signal.SIGCONT)
            code, last = stop(running)
    assert (code, sorted([one["key"] for one in last["conflicts"]])) == (1, ["count", "jobs"])
    assert (run(moved, "GET count"), run(moved, "LLEN jobs")) == (b"2", 2)


def test_a_primary_that_is_demoted_after_its_last_writes_takes_nothing_back(
    cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    """Sentinel promotes a replica first, and demotes the old primary seconds later."""
    old_port, new_port = hold_ports(2)
    with serving(REDIS, tmp_path / "old", old_port) as old, serving(REDIS, tmp_path / "new", new_port) as new:
        run(old, "SET count 1")
        run(new, f"REPLICAOF {HOST} {old_port}")
        wait_until(lambda: run(new, "EXISTS count"), "the replica has the key")
        with following(old_port, cluster) as running:
            outcome_of(running)
            run(new, "REPLICAOF NO ONE; SET other 1")
            run(old, "INCRBY count 10; SET order paid")
            wait_until(lambda: run(moved, "EXISTS order"), "the copy")
            run(old, f"REPLICAOF {HOST} {new_port}")
            wait_until(lambda: run(moved, "EXISTS other"), "the new primary's key is copied")
            code, last = stop(running)
    assert run(moved, "MGET count order") == [b"11", b"paid"]
    assert (code, [one["key"] for one in last["conflicts"]]) == (1, ["count"])


def test_a_killed_primary_is_replaced_while_the_other_shard_keeps_its_stream(
    cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    ports = hold_ports(3)
    with ExitStack() as stack, ExitStack() as doomed:
        primary, healthy, replica = (
            owner.enter_context(serving(REDIS, tmp_path / str(port), port, "--cluster-enabled", "yes"))
            for owner, port in zip((doomed, stack, stack), ports, strict=True)
        )
        run(primary, "CLUSTER ADDSLOTSRANGE 0 5000")  # with {b}
        run(healthy, "CLUSTER ADDSLOTSRANGE 5001 16383")  # with {c}
        for one, port in [(primary, ports[1]), (primary, ports[2]), (healthy, ports[2])]:
            run(one, f"CLUSTER MEET {HOST} {port}")
        own = run(primary, "CLUSTER MYID").decode()
        wait_until(lambda: own.encode() in run(replica, "CLUSTER NODES"), "they have met")
        run(replica, f"CLUSTER REPLICATE {own}")
        wait_until(
            lambda: all(
                b"state:ok" in run(one, "CLUSTER INFO") and b"slave" in run(one, "CLUSTER NODES")
                for one in (primary, healthy, replica)
            ),
            "all know the replica",
        )
        wait_until(lambda: facts(replica)["master_link_status"] == "up", "the replica is in step")
        run(primary, "RPUSH {b} old; WAIT 1 0")
        run(healthy, "SET {c} 1")
        with following(ports[0], cluster) as running:
            outcome_of(running)
            run(moved, "RPUSH {b} own; INCRBY {c} 100")
            running.process.send_signal(signal.SIGSTOP)
            doomed.close()
            run(replica, "CLUSTER FAILOVER TAKEOVER")
            wait_until(lambda: facts(replica)["role"] == "master", "the failover")
            run(replica, "RPUSH {b} new")
            run(healthy, "INCR {c}")
            running.process.send_signal(signal.SIGCONT)
            wait_until(lambda: run(moved, "LLEN {b}") == 3, "the new primary is followed")
            assert stop(running)[1]["overwrites"] == []
        assert (run(moved, "GET {c}"), facts(healthy)["sync_full"]) == (b"102", "1")
    assert run(moved, "LRANGE {b} 0 -1") == [b"old", b"own", b"new"]


def test_the_new_primary_of_a_shard_is_followed(
    cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    first, second = hold_ports(2)
    with (
        serving(REDIS, tmp_path / "primary", first, "--cluster-enabled", "yes") as primary,
        serving(REDIS, tmp_path / "replica", second, "--cluster-enabled", "yes") as replica,
    ):
        run(primary, f"CLUSTER ADDSLOTSRANGE 0 16383; CLUSTER MEET {HOST} {second}")
        own = run(primary, "CLUSTER MYID").decode()
        wait_until(lambda: own.encode() in run(replica, "CLUSTER NODES"), "they have met")
        run(replica, f"CLUSTER REPLICATE {own}")
        wait_until(lambda: accepts_writes(primary) and run(primary, "WAIT 1 100"), "the replica is in step")
        run(primary, f"{DATA}; WAIT 1 0")
        with following(first, cluster) as running:
            outcome_of(running)
            run(moved, MOVED)
            running.process.send_signal(signal.SIGSTOP)
            run(replica, "CLUSTER FAILOVER TAKEOVER")
            wait_until(lambda: accepts_writes(replica) and facts(primary)["role"] == "slave", "the failover")
            run(replica, LATER)
            running.process.send_signal(signal.SIGCONT)
            check_merged(moved, *stop(running))
    assert run(moved, "EXISTS gone") == 0


def test_other_values_are_overwritten_only_with_a_record_or_with_replace(
    cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)

    def follow(*flags: str) -> tuple[int, Any]:
        with following(port, cluster, *flags) as running:
            outcome_of(running)
            return stop(running)[0], run(moved, "MGET key other")

    with serving(REDIS, tmp_path, port) as source:
        run(source, "MSET key 1 other 1")
        run(moved, "SET key 7")
        with following(port, cluster) as running:
            assert "Add --replace" in running.finish().stderr
        assert (running.process.returncode, run(moved, "MGET key other")) == (2, [b"7", None])
        assert follow("--replace") == (0, [b"1", b"1"])
        run(moved, "FLUSHALL")
        assert follow() == (0, [b"1", b"1"])
        run(source, "INCR key")
        assert forking.run("import", f"{HOST}:{port}", f"{HOST}:{cluster['node1'].port}").returncode == 0
        run(source, "INCR key")
        assert follow() == (0, [b"3", b"1"])
        run(moved, "DEL key other")
        assert follow() == (0, [None, None])
    file = Path(os.environ["XDG_STATE_HOME"], "trio-dynomite", f"import-{facts(moved)['cluster_id']}.db")
    assert file.stat().st_mode & 0o777 == 0o600


def test_a_deletion_takes_only_the_elements_of_the_source_and_a_lost_list_is_named(
    cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with serving(REDIS, tmp_path, port) as source:
        run(source, "SADD pool a b; SADD refilled a; RPUSH batch a a; ZADD due 1 a")
        with following(port, cluster) as running:
            outcome_of(running)
            run(moved, "SADD pool own; SADD refilled own; RPUSH batch own; ZADD due 2 own; RPUSH list own")
            run(source, "SPOP pool 100; MULTI; SPOP refilled 100; SADD refilled b; EXEC")
            run(source, "DEL batch due; SET list text")
            code, last = stop(running)
    assert (code, [one["key"] for one in last["overwrites"]]) == (1, ["list"])
    assert {key: value for (_, key), ((_, value), _) in contents(cluster["node1"].port, 1).items()} == {
        b"pool": [b"own"],
        b"refilled": [b"b", b"own"],
        b"batch": [b"own"],
        b"due": [(b"own", 2.0)],
        b"list": b"text",
    }


def test_a_user_who_cannot_abort_a_failover_does_not_become_a_replica(
    cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    with serving(REDIS, tmp_path, port) as source:
        run(source, "ACL SETUSER default -failover")
        with following(port, cluster) as running:
            assert "allow +failover" in running.finish().stderr
        assert (running.process.returncode, facts(source)["sync_full"]) == (2, "0")


@pytest.mark.parametrize("flags", [(), ("--scan",)], ids=["replica", "events"])
def test_the_user_of_the_manual_goes_on_after_changes_were_missed(
    flags: tuple[str, ...], cluster: LocalCluster, moved: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    manual = (Path(__file__).parents[2] / "docs" / "from-redis.md").read_text().splitlines()
    (user,) = [line for line in manual if line.startswith("ACL SETUSER")]
    addresses = f"redis://import:PASSWORD@{HOST}:{port}", f"{HOST}:{cluster['node1'].port}"
    options = ("--repl-backlog-size", "16kb", "--notify-keyspace-events", "EA")
    with serving(REDIS, tmp_path, port, *options) as source:
        run(source, f"{user}; {DATA}")
        with forking.running("import", "--follow", "--json", *flags, *addresses) as running:
            outcome_of(running)
            run(moved, MOVED)
            running.process.send_signal(signal.SIGSTOP)
            run(source, f"CLIENT KILL USER import; {LATER}")
            for _ in range(50):
                source.set("filler", "x" * 20_000)
            running.process.send_signal(signal.SIGCONT)
            wait_until(lambda: not run(moved, "EXISTS gone"), "the deletion has arrived")
            check_merged(moved, *stop(running))
        assert (int(facts(source)["sync_full"]) > 1) == (not flags)
