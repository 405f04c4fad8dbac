"""Repair sends about what a replica has missed, in every way in which the replica can learn of it.

With three racks, the replicas of the key `k` are `a1`, which is its primary, `b1` and `c1`.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

SIZE, LONG = 1500, "-" * 200
NAMES = [f"{at}{LONG}" for at in range(SIZE)]
COPY = SIZE * len(LONG)
LITTLE = COPY // 5
"""Heartbeats take a part of it."""
FILL = {
    "list": [f"RPUSH k {' '.join(NAMES)}"],
    "stream": [f"XADD k * f {name * 15}" for name in NAMES[: SIZE // 15]],
    "hash": [f"HSET k {' 1 '.join(NAMES)} 1"],
    "set": [f"SADD k {' '.join(NAMES)}"],
    "zset": [f"ZADD k 1 {' 1 '.join(NAMES)}"],
}
CHANGE = {
    "list": ["RPUSH k new", "LPOP k", "EXPIRE k 1000", "LSET k 7 new", "PERSIST k"],
    "stream": ["XADD k * f new", "XGROUP CREATE k g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS k >"],
    "hash": ["HSET k new 1", f"HDEL k {NAMES[3]}", "HINCRBY k n 7", "EXPIRE k 1000"],
    "set": ["SADD k new", f"SREM k {NAMES[3]}"],
    "zset": ["ZADD k 5 new", f"ZREM k {NAMES[3]}", f"ZINCRBY k 7 {NAMES[5]}"],
}
REPLACE = ["DEL k", "RPUSH k new"]
NEXT = {
    "list": "RPUSH k next",
    "stream": "XADD k * f next",
    "hash": "HINCRBY k new 1",
    "zset": "ZINCRBY k 1 new",
}
"""A write that builds on one of `CHANGE`."""


def filled(
    kind: str, nodes: str = "a1 b1 c1", *, has_servers: bool = False, comparing: str = ""
) -> SimCluster:
    """Only the node `comparing` runs anti-entropy."""
    cluster = SimCluster(nodes, storage="redis" if has_servers else "memory", seed=7)
    if comparing:
        cluster.configure({"repair.interval": 0.5}, on=comparing)
    cluster.start()
    cluster.wait_settled()
    assert nodes != "a1 b1 c1" or cluster.replicas("a1", "k") == nodes.split()
    write(cluster, *FILL[kind])
    return cluster


def write(cluster: SimCluster, *commands: str, node: str = "a1") -> None:
    client = cluster.connect(node)
    for command in commands:
        assert not isinstance(client.ask(command), ErrorReply)
    cluster.wait(0.3)


def write_unnoticed(cluster: SimCluster, *commands: str) -> None:
    """`c1` acknowledges the writes, and loses them."""
    with cluster.losing_writes("c1", ["k"]):
        write(cluster, *commands)
    assert cluster.differences()


def write_apart(cluster: SimCluster, *commands: str) -> None:
    """Write while `c1` is cut off, and let it return."""
    cluster.isolate("c1")
    cluster.wait(2.0)
    write(cluster, *commands)
    cluster.heal()
    cluster.wait_settled()


@contextmanager
def repairing(cluster: SimCluster, most_bytes: int = LITTLE) -> Iterator[None]:
    """The block must make all replicas equal, with less traffic than that."""
    before = cluster.bytes_sent
    yield
    cluster.wait(0.3)
    assert not cluster.differences()
    assert not [line for line in cluster.log if "protocol" in line]
    assert cluster.bytes_sent - before < most_bytes


def by_a_sync(cluster: SimCluster, kind: str) -> None:
    write_apart(cluster)


def by_a_read(cluster: SimCluster, kind: str) -> None:
    cluster.isolate("b1")
    assert cluster.ask("a1", "EXISTS k", level="DC_SAFE_QUORUM") == 1


def by_a_gap(cluster: SimCluster, kind: str) -> None:
    write(cluster, NEXT[kind])


def by_a_transactions_gap(cluster: SimCluster, kind: str) -> None:
    cluster.ask("a1", "MULTI", NEXT[kind], "INCR {k}n", "EXEC")


Way = Callable[[SimCluster, str], None]
CASES = [(kind, way) for kind in FILL for way in (by_a_sync, by_a_read)]
CASES += [(kind, way) for kind in NEXT for way in (by_a_gap, by_a_transactions_gap)]


@pytest.mark.sampled
@pytest.mark.parametrize(("kind", "way"), CASES)
def test_repair_of_a_large_collection_sends_only_the_lost_elements(kind: str, way: Way) -> None:
    cluster = filled(kind, has_servers=kind in ("stream", "set"))
    write_unnoticed(cluster, *CHANGE[kind])
    with repairing(cluster):
        way(cluster, kind)


@pytest.mark.sampled
@pytest.mark.parametrize("comparing", ["a1", "c1"])
@pytest.mark.parametrize("kind", [*FILL, "replaced list"])
def test_anti_entropy_on_a_large_collection_sends_only_the_lost_elements(kind: str, comparing: str) -> None:
    cluster = filled(kind.split()[-1], has_servers=kind in ("stream", "set"), comparing=comparing)
    write_unnoticed(cluster, *CHANGE.get(kind, REPLACE))
    with repairing(cluster):
        cluster.wait(3.0)


@pytest.mark.parametrize("way", [by_a_sync, by_a_read])
def test_a_collection_whose_deletion_was_lost_is_not_sent(way: Way) -> None:
    cluster = filled("list")
    write_unnoticed(cluster, *REPLACE)
    with repairing(cluster):
        way(cluster, "list")


@pytest.mark.sampled
@pytest.mark.parametrize("kind", FILL)
def test_a_returning_replica_is_sent_the_elements_that_it_missed(kind: str) -> None:
    cluster = filled(kind, has_servers=kind in ("stream", "set"))
    with repairing(cluster):
        write_apart(cluster, *CHANGE[kind])
    assert 0 < int(cluster.info("a1")["hints_delivered_bytes"]) < 6000


@pytest.mark.parametrize("change", ["PERSIST k", "EXPIRE k 100"])
def test_a_replica_on_which_a_collection_has_expired_gets_all_of_it_again(change: str) -> None:
    cluster = filled("hash")
    cluster.ask("a1", "EXPIRE k 3")
    cluster.isolate("c1")
    cluster.wait(2.0)
    write(cluster, f"HSET k {NAMES[1]} new", change)
    cluster.wait(3.0)
    write(cluster, f"HDEL k {NAMES[2]}")

    cluster.heal()
    cluster.wait(3.0)

    assert not cluster.differences()
    assert cluster.ask("c1", "HLEN k", level="DC_ONE") == SIZE - 1


@pytest.mark.sampled
@pytest.mark.parametrize("kind", FILL)
def test_commit_of_an_unknown_write_does_not_send_the_whole_collection(kind: str) -> None:
    cluster = filled(kind, has_servers=kind in ("stream", "set"))
    client = cluster.connect("a1")
    with repairing(cluster):
        cluster.isolate("a1")
        client.send("MULTI", *CHANGE[kind], "EXEC")
        cluster.wait(2.0)
        cluster.reset_connections("a1 b1 c1")  # so that the write does not arrive late
        cluster.heal()
        cluster.wait(3.0)
    assert cluster.logged("doubt.kept")


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("kind", "nodes"), [*[(kind, "a1 b1 c1") for kind in NEXT], ("list", "a1 b1 c1 d1 e1")]
)
def test_a_primary_that_was_killed_after_a_write_fetches_only_the_later_ones(kind: str, nodes: str) -> None:
    cluster = filled(kind, nodes, has_servers=True)
    primary = cluster.replicas("a1", "k")[0]
    *others, away = [name for name in cluster.nodes if name != primary]
    with repairing(cluster, LITTLE * len(cluster.nodes) // 3):  # more nodes send more heartbeats
        cluster.cut(primary, away, is_one_way=True)
        cluster.ask(primary, CHANGE[kind][0])
        cluster.kill(primary)
        cluster.wait(2.0)
        cluster.heal()
        write(cluster, NEXT[kind], node=away)
        cluster.delay(" ".join(others), primary, 0.03, is_one_way=True)  # so that `away` answers first
        cluster.start(primary)
        cluster.wait(3.0)
    assert cluster.logged("doubt.kept")


def test_a_primary_that_was_cut_off_waits_for_the_replica_with_its_write() -> None:
    cluster = filled("list")
    with repairing(cluster):
        cluster.cut("a1", "c1", is_one_way=True)
        cluster.cut("b1", "a1", is_one_way=True)
        cluster.connect("a1").send(CHANGE["list"][0])
        cluster.wait(0.05)
        cluster.isolate("a1")
        cluster.wait(3.0)
        write(cluster, NEXT["list"], node="c1")
        cluster.delay("b1", "a1", 0.03, is_one_way=True)
        cluster.heal()
        cluster.wait(3.0)


ROLLED_BACK = {
    "list": ["RPUSH k a", "LPOP k 2", "RPOP k 3", "LSET k 7 a", "LTRIM k 1 -3", f"LREM k 1 {NAMES[20]}"],
    "stream": [
        "XADD k MAXLEN 95 * f a",
        "XREADGROUP GROUP g d COUNT 2 STREAMS k >",
        "XGROUP DELCONSUMER k g c",
    ],
    "hash": ["HSET k a 1 new 5", f"HDEL k {NAMES[4]}", "HINCRBY k n 7"],
    "set": ["SADD k a", f"SREM k {NAMES[4]}"],
    "zset": ["ZADD k 5 a", "ZPOPMIN k", "ZINCRBY k 3 new"],
}


@pytest.mark.sampled
@pytest.mark.parametrize("is_killed", [False, True], ids=["cut off", "killed"])
@pytest.mark.parametrize(("kind", "later"), [*NEXT.items(), *[(kind, "SET {k}other 1") for kind in FILL]])
def test_rollback_of_an_unknown_write_sends_only_the_differing_elements(
    kind: str, later: str, is_killed: bool
) -> None:
    cluster = filled(kind, has_servers=is_killed)
    write(cluster, *CHANGE[kind])
    cluster.isolate("a1")
    cluster.connect("a1").send("MULTI", *ROLLED_BACK[kind], "EXPIRE k 50", "INCR {k}n", "EXEC")
    cluster.wait(0.05)
    if is_killed:
        cluster.kill("a1")
    cluster.wait(3.0)
    write(cluster, later, node="c1")
    reads = ["DEBUG DIGEST-VALUE k", "PEXPIRETIME k", "GET {k}n", *["XPENDING k g"] * (kind == "stream")]
    expected = cluster.connect("c1", "DC_ONE").pipeline(*reads)

    with repairing(cluster):
        cluster.heal()
        cluster.start()
        cluster.wait_settled()

    assert cluster.logged("doubt.withdrawn")
    assert cluster.connect("a1", "DC_ONE").pipeline(*reads) == expected


@pytest.mark.sampled
@pytest.mark.parametrize("is_back", [False, True])
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_cross_shard_rpoplpush_sends_the_whole_list_only_if_a_late_write_may_replace_it(
    level: str, is_back: bool
) -> None:
    cluster = SimCluster.started(seed=7)
    cluster.ask("a1", *FILL["list"], level=level)
    cluster.wait(1.0)
    cluster.isolate("a1")
    cluster.wait(3.0)
    if is_back:
        cluster.heal()
        cluster.wait(3.0)
    other, before = next(key for key in NAMES if cluster.replicas("a1", key)[0] != "a1"), cluster.bytes_sent

    assert cluster.ask("c1", f"RPOPLPUSH k {other}", level=level) == NAMES[-1]
    cluster.wait(0.5)

    copies = (cluster.bytes_sent - before) // COPY
    assert (copies > 1) == (level == "DC_ONE" and not is_back)  # the node that runs the command may need one


@pytest.mark.parametrize("kind", ["list", "zset"])
def test_remote_datacenter_fetches_a_missed_write_without_the_whole_collection(kind: str) -> None:
    cluster = filled(kind, "a1 b1 x1 y1")
    with cluster.losing_writes("x1 y1", ["k"]):
        write(cluster, *CHANGE[kind])
    assert cluster.differences()
    with repairing(cluster):
        write(cluster, NEXT[kind])


@pytest.mark.parametrize("later", [[], [NEXT["list"]]])
def test_undone_script_does_not_make_a_later_repair_send_the_whole_list(later: list[str]) -> None:
    cluster = filled("list")
    write_unnoticed(cluster, *CHANGE["list"])
    script = "redis.call('RPUSH', KEYS[1], 'undone') pcall(error, 'not enough memory', 0)"
    cluster.isolate("c1")
    assert isinstance(cluster.ask("a1", ["EVAL", script, 1, "k"]), ErrorReply)

    with repairing(cluster):
        write_apart(cluster, *later)

    assert cluster.ask("c1", "LPOS k undone", level="DC_ONE") is None


@pytest.mark.sampled
@pytest.mark.parametrize("storage", ["memory", "redis"])
@pytest.mark.parametrize("form", ["{k}%d", "{k%d}"], ids=["one slot", "all slots"])
def test_a_sync_sends_only_the_keys_that_differ(form: str, storage: str) -> None:
    cluster, keys = SimCluster.started(storage=storage, seed=7), [form % at for at in range(SIZE)]
    with cluster.losing_writes("c1", keys[::100]):
        write(cluster, *[f"SET {key} {LONG * 4}" for key in keys])
    assert len(cluster.stored_keys("c1")) == SIZE - 15
    with repairing(cluster, 2 * LITTLE):
        write_apart(cluster)


def test_a_large_list_that_two_datacenters_wrote_is_replaced_and_reported() -> None:
    cluster = filled("list", "a1 x1")
    cluster.isolate("x1")
    cluster.wait(2.0)
    for name in cluster.nodes:
        write(cluster, f"RPUSH k {name}", node=name)

    with repairing(cluster, 5 * COPY):
        cluster.heal()
        cluster.wait(3.0)

    assert cluster.ask("a1", "LINDEX k -1") == "x1"
    assert cluster.metric("a1", 'incidents_total{kind="writes_discarded"}')
