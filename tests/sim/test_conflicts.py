"""A write that loses against a concurrent one is counted and reported, and one that is merged is not."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE, EACH = "DC_ONE", "DC_EACH_SAFE_QUORUM"
MERGING = {"homes.default": "none"}
CONFLICTS = [
    *[
        (before, write, write)
        for write in ("RPUSH k v", "XADD k * f v", "APPEND k v", "SETRANGE k 1 v", "PFADD k NODE")
        for before in ("GET k", write)
    ],
    ("GET k", "SETBIT k 1 1", "BITFIELD k SET u8 8 1"),
    ("INCR k", "APPEND k 1", "SET k v"),
    ("SET k v", "APPEND k v", "DEL k"),
    ("RPUSH k v", "RPUSH k v", "LPOP k"),
    ("RPUSH k v", "LPOP k", "RPUSH k v"),
    ("RPUSH k v w", "LTRIM k 1 0", "LPOP k"),
    ("XADD k * f v", "XADD k * f v", "XTRIM k MAXLEN 0"),
    ("RPUSH k v", "RPUSH k v", "SET k v"),
    ("GET k", "RPUSH k v", "HSET k f v"),
    ("GET k", "SADD k v", "RPUSH k v"),
    ("GET k", "HSET k f v", "SET k v"),
    ("GET k", "SET k v", "HSET k f v"),
]
MERGED = [
    ("APPEND k v", "SET k v", "SET k w"),
    ("RPUSH k v", "DEL k", "SET k v"),
    ("RPUSH k v", "RPUSH k v", "EXPIRE k 100"),
    ("HSET k f v", "HSET k g v", "DEL k"),
    ("GET k", "SADD k v", "SADD k w"),
    ("GET k", "INCR k", "INCR k"),
]


def discarded(cluster: SimCluster, nodes: str = "") -> float:
    names = nodes.split() or cluster.nodes
    return sum([cluster.metric(name, 'incidents_total{kind="writes_discarded"}') for name in names])


def is_reported(cluster: SimCluster) -> bool:
    return "writes_discarded" in cluster.problems("a1")


@pytest.mark.thorough
@pytest.mark.parametrize("is_cut", [False, True])
def test_conflicts_are_counted_and_other_concurrent_writes_are_not(is_cut: bool) -> None:
    cluster, counted, count = SimCluster.started("a1 x1", settings=MERGING), [], 0.0
    cluster.delay("a1", "x1", 0.02)

    for before, earlier, later in MERGED + CONFLICTS:
        cluster.ask("a1", "DEL k", level=EACH)
        cluster.ask("a1", before.replace("NODE", "first"), level=EACH)
        cluster.wait(0.5)
        if is_cut:
            cluster.isolate("x1")
            cluster.wait(2.0)
        for name, command in (("a1", earlier), ("x1", later)):
            cluster.connect(name, ONE).send(command.replace("NODE", name))
            cluster.wait(0.005)
        cluster.heal()
        cluster.wait(2.0 if is_cut else 0.5)
        if count < (count := discarded(cluster)):
            counted.append((before, earlier, later))

    assert counted == CONFLICTS
    assert cluster.problems("a1").keys() == {"writes_discarded"}
    assert "'key': 'k'" in cluster.logged("write.discarded")[0]


@pytest.mark.parametrize("expires_twice", [False, True])
@pytest.mark.parametrize(("count", "read"), [("INCR k", "GET k"), ("HINCRBY k f 1", "HGET k f")])
def test_increments_after_an_expiry_add_up_or_are_a_conflict(
    count: str, read: str, expires_twice: bool
) -> None:
    cluster = SimCluster.started("a1 x1", settings=MERGING)

    def hit(name: str, seconds: int) -> None:
        for command in (count, f"EXPIRE k {seconds}"):
            cluster.ask(name, command, level=ONE)
            cluster.wait(0.002)

    hit("a1", 2)
    cluster.wait(0.5)
    cluster.isolate("x1")
    if expires_twice:
        hit("x1", 2)
    cluster.wait(3.0)
    for name in cluster.nodes:
        hit(name, 100)
    cluster.heal()
    cluster.wait(3.0)

    is_lost = cluster.ask("a1", read, level=ONE) != "2"
    assert is_reported(cluster) == is_lost == expires_twice


@pytest.mark.parametrize("is_in_time", [False, True])
@pytest.mark.parametrize("expire", ["PEXPIRE k %d", "HPEXPIRE k %d FIELDS 1 f"])
def test_an_extension_that_arrives_after_the_expiry_is_a_conflict(expire: str, is_in_time: bool) -> None:
    cluster = SimCluster.started("a1 x1", settings=MERGING)
    cluster.delay("a1", "x1", 0.1)
    cluster.ask("a1", "HINCRBY k f 1", level=ONE)
    cluster.wait(0.002)
    cluster.ask("a1", expire % 1000, level=ONE)
    cluster.wait(0.5 if is_in_time else 0.97)
    cluster.ask("x1", expire % 99_000, level=ONE)
    cluster.wait(0.6 if is_in_time else 0.05)

    is_lost = cluster.ask("a1", "HINCRBY k f 1", level=ONE) == 1
    cluster.wait(2.0)

    assert bool(discarded(cluster, "x1")) == is_lost != is_in_time


@pytest.mark.parametrize("write", ["RPUSH k v", "XADD k * f v", "APPEND k v"])
def test_appends_in_turns_are_no_conflict_even_across_a_partition(write: str) -> None:
    cluster = SimCluster.started("a1 x1", settings=MERGING)
    for writer, other in (("a1", "x1"), ("x1", "a1")):
        cluster.ask(other, write, level=EACH)
        cluster.isolate("x1")
        cluster.wait(2.0)
        cluster.ask(writer, write, level=ONE)
        cluster.heal()
        cluster.wait(2.0)
    assert cluster.problems("a1") == {}


def test_a_conflict_at_the_very_start_of_a_cut_is_reported() -> None:
    cluster = SimCluster.started("a1 x1", seed=7)
    cluster.isolate("x1")
    for name in cluster.nodes:
        cluster.connect(name, ONE).send(f"RPUSH new {name}")
        cluster.wait(0.002)
    cluster.wait(5.0)
    cluster.heal()
    cluster.wait(3.0)
    assert is_reported(cluster)


@pytest.mark.parametrize("is_first", [False, True])
def test_the_push_of_a_minority_at_dc_one_conflicts_with_one_of_the_quorum(is_first: bool) -> None:
    cluster = SimCluster.started()
    cluster.ask("a1", "RPUSH k 0")
    cluster.isolate("a1")
    cluster.wait(3.0)
    for name, level in [("a1", ONE), ("b1", "DC_QUORUM")][:: 1 if is_first else -1]:
        assert cluster.ask(name, f"RPUSH k {name}", level=level) == 2
        cluster.wait(0.1)
    cluster.heal()
    cluster.wait(2.0)
    assert is_reported(cluster)


def test_a_conflict_is_reported_although_the_writer_at_dc_one_has_restarted() -> None:
    cluster = SimCluster.started(storage="disk")
    cluster.isolate("a1")
    cluster.wait(3.0)
    for name, level in [("b1", "DC_QUORUM"), ("a1", ONE)]:
        assert cluster.ask(name, f"RPUSH k {name}", level=level) == 1
        cluster.wait(0.5)
    cluster.kill("a1")
    cluster.start("a1")
    cluster.wait(4.0)
    cluster.heal()
    cluster.wait(2.0)
    assert is_reported(cluster)


def run_only(cluster: SimCluster, *names: str, end: str = "stop") -> None:
    for name in cluster.nodes:
        if (name in cluster.running) != (name in names):
            (cluster.start if name in names else getattr(cluster, end))(name)
    cluster.wait(4.0)


@pytest.mark.sampled
@pytest.mark.parametrize("second", ["b1", "x1"])
@pytest.mark.parametrize("story", ["in turn", "after a full stop", "synced between"])
def test_a_list_that_is_discarded_after_its_writer_has_restarted_is_reported(second: str, story: str) -> None:
    cluster = SimCluster.started(f"a1 {second}", storage="disk")
    if story == "after a full stop":
        run_only(cluster)
    run_only(cluster, "a1")
    assert cluster.ask("a1", "RPUSH jobs 1", level=ONE) == 1
    if story == "synced between":
        run_only(cluster, "a1", second)
    run_only(cluster, second)
    cluster.ask(second, "RPUSH jobs 2", level=ONE)
    run_only(cluster, "a1", second)

    is_lost = cluster.ask("a1", "LLEN jobs", level=ONE) == 1
    assert is_reported(cluster) == is_lost == (story != "synced between")


@pytest.mark.sampled
@pytest.mark.parametrize("does_c1_stay", [True, False])
def test_crashes_in_turn_are_a_conflict_only_without_a_replica_that_stays(does_c1_stay: bool) -> None:
    cluster = SimCluster.started(storage="disk")
    for names in (["b1", "c1"], ["a1", "c1"] if does_c1_stay else ["a1"], ["a1", "b1", "c1"]):
        run_only(cluster, *names, end="kill")
        cluster.ask_each(names[0], [f"RPUSH jobs{number} x" for number in range(20)], ONE)
        cluster.wait(0.1)

    assert is_reported(cluster) != does_c1_stay


@pytest.mark.sampled
@pytest.mark.parametrize(("near", "far"), [("a1", "x1"), ("a1 b1 c1", "x1 y1 z1")])
@pytest.mark.parametrize("is_cut", [True, False])
def test_a_push_that_is_discarded_after_an_unnoticed_cut_is_counted(
    near: str, far: str, is_cut: bool
) -> None:
    cluster = SimCluster.started(f"{near} {far}", storage="disk")
    cluster.ask("a1", "RPUSH jobs 1")
    cluster.wait(1.0)
    if is_cut:
        cluster.isolate(near)
    cluster.ask("a1", "RPUSH jobs 2")
    cluster.wait(0.1)
    cluster.kill(near)
    cluster.wait(3.0)
    cluster.ask("x1", "RPUSH jobs 3")
    cluster.kill(far)  # or the network would still deliver the second push

    cluster.heal()
    cluster.start()
    cluster.wait(4.0)

    is_lost = cluster.ask("a1", "LLEN jobs") == 2
    # The other datacenter may never see the discarded list.
    assert bool(discarded(cluster, near)) == is_lost == is_cut
