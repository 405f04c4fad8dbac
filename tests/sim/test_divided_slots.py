"""With Dynomite's partitioners, the two parts of a slot have different replicas, and one GC horizon."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

TOKEN, FAR = 1383429731, 3530913377
LOW, HIGH = ("k3461", "k33775", "k44717"), ("k81686", "k171026", "k193401")
"""Keys in the slot of TOKEN, before and after it."""
SIX, FOUR = "a1 a2 b1 b2 c1 c2", "a1 a2 b1 c1"


def tokens(nodes: str, first: int, second: int = FAR) -> dict[str, tuple[int]]:
    """The tokens of the first and of the second node of each rack."""
    return {f"nodes.{name}.tokens": (first if name.endswith("1") else second,) for name in nodes.split()}


def filled(nodes: str, token: int = TOKEN) -> SimCluster:
    settings = {"cluster.partitioner": "murmur", "repair.interval": 0.5, "repair.tombstone_grace": 0.3}
    cluster = SimCluster(nodes, storage="disk", settings=settings)
    cluster.configure(tokens(nodes, token))
    cluster.start()
    cluster.wait_settled()
    assert (cluster.replicas("a1", LOW[0]) != cluster.replicas("a1", HIGH[0])) == (token == TOKEN)
    assert set(cluster.ask_each("a1", [f"SET {key} v" for key in LOW + HIGH])) == {"OK"}
    cluster.wait(1)
    return cluster


def restart(cluster: SimCluster, nodes: str = "") -> None:
    """Kill and start these nodes, or all."""
    if running := set(nodes.split() or cluster.nodes) & set(cluster.running):
        cluster.kill(" ".join(sorted(running)))
    cluster.start(nodes)
    cluster.wait(5)


def delete(cluster: SimCluster, *keys: str) -> None:
    """Delete keys one by one, and wait until their replicas have collected them.

    A round takes 7 s with five peers, and a second more for each comparison that finds a difference."""
    for key in keys:
        assert cluster.ask("a1", f"DEL {key}") == 1
        cluster.wait(0.1)
        cluster.wait_until(
            lambda key=key: all(key not in cluster.stored_keys(name) for name in cluster.running), 12
        )


def assert_only_deleted(cluster: SimCluster, *deleted: str) -> None:
    expected = [None if key in deleted else "v" for key in LOW + HIGH]
    for level in ("DC_ONE", "DC_QUORUM"):
        for name in cluster.running:
            assert cluster.ask_each(name, [f"GET {key}" for key in LOW + HIGH], level) == expected, name


@pytest.mark.thorough
@pytest.mark.parametrize("nodes", ["a1 a2", SIX, FOUR])
def test_restarts_lose_no_key_of_a_divided_slot_and_bring_none_back(nodes: str) -> None:
    cluster = filled(nodes)
    restart(cluster)  # the nodes copy each other's part
    delete(cluster, LOW[0], HIGH[0])

    for names in ("a1", "a2", nodes):
        restart(cluster, names)
        assert_only_deleted(cluster, LOW[0], HIGH[0])


@pytest.mark.thorough
@pytest.mark.parametrize(("before", "after"), [(TOKEN, TOKEN // 2), (TOKEN // 2, TOKEN)])
@pytest.mark.parametrize("parts", [(LOW, HIGH), (HIGH, LOW)])
def test_a_token_that_moves_and_returns_keeps_keys_and_deletions(
    before: int, after: int, parts: tuple
) -> None:
    cluster, deleted = filled("a1 a2", before), []
    for token, *keys in zip((after, before), *parts, strict=False):
        delete(cluster, *keys)
        deleted += keys
        cluster.configure(tokens("a1 a2", token))
        restart(cluster)
        cluster.wait(5)
        assert_only_deleted(cluster, *deleted)


@pytest.mark.thorough
@pytest.mark.parametrize("nodes", [SIX, FOUR])
@pytest.mark.parametrize("is_wiped", [False, True])
def test_a_restored_node_gets_both_keys_and_deletions_of_a_divided_slot(nodes: str, is_wiped: bool) -> None:
    cluster = filled(nodes)
    restart(cluster)
    backup = cluster.back_up("b1")
    delete(cluster, LOW[0], HIGH[0])
    cluster.kill("b1")
    if is_wiped:
        cluster.wipe("b1")
    else:
        cluster.restore("b1", backup)

    restart(cluster)

    assert_only_deleted(cluster, LOW[0], HIGH[0])


@pytest.mark.thorough
def test_a_backup_from_before_its_partners_swapped_their_parts_brings_no_key_back() -> None:
    cluster = filled(SIX)
    backup = cluster.back_up("b1")
    cluster.configure(tokens("a1 a2 c1 c2", FAR, TOKEN))
    restart(cluster)
    delete(cluster, LOW[0])
    cluster.kill("b1")
    cluster.restore("b1", backup)

    restart(cluster, "b1")

    assert_only_deleted(cluster, LOW[0])


@pytest.mark.thorough
@pytest.mark.parametrize("deleted", [(LOW[0], HIGH[0]), (HIGH[0], LOW[0])])
@pytest.mark.parametrize("restarts", ["a1 a2 a3", "a3,a1,a2"])
def test_an_added_node_gets_both_parts_of_a_slot(deleted: tuple[str, ...], restarts: str) -> None:
    cluster = filled("a1 a2")
    delete(cluster, *deleted)

    cluster.edit("a1 a2 a3")
    cluster.configure(tokens("a1 a2", TOKEN // 2) | {"nodes.a3.tokens": (TOKEN * 2,)})
    for names in restarts.split(","):
        restart(cluster, names)

    assert_only_deleted(cluster, *deleted)
    restart(cluster)
    assert_only_deleted(cluster, *deleted)


@pytest.mark.thorough
@pytest.mark.parametrize("is_restarted", [False, True])
def test_rolled_back_write_does_not_return_from_the_other_part_of_a_divided_slot(is_restarted: bool) -> None:
    cluster, (first, second, third) = filled(SIX), LOW
    primary, successor, _ = cluster.replicas("a1", first)
    beside = primary.replace("1", "2")
    cluster.isolate(f"{primary} {beside}")
    assert cluster.ask(primary, "MULTI", f"DEL {first}", f"DEL {second}", "EXEC").startswith("UNKNOWN")
    cluster.wait(6)
    if is_restarted:
        restart(cluster, beside)
    assert cluster.ask(beside, f"GET {HIGH[0]}", level="DC_ONE") == "v"
    assert cluster.ask(successor, f"DEL {third}") == 1

    cluster.heal()
    cluster.wait(10)

    assert_only_deleted(cluster, third)


def test_the_only_replica_of_a_part_takes_no_old_copies_when_it_restarts_empty() -> None:
    cluster = filled("a1 a2")
    cluster.wait(3)
    assert set(LOW) <= cluster.stored_keys("a2")
    assert cluster.ask("a1", f"DEL {LOW[0]}", level="DC_ONE") == 1
    cluster.kill("a1")
    cluster.wipe("a1")
    cluster.start("a1")
    cluster.wait(4)

    cluster.admin("a2", "/api/accept-loss")

    cluster.wait_settled()
    assert_only_deleted(cluster, *LOW)


@pytest.mark.thorough
def test_script_lists_a_hash_tag_while_its_node_has_the_copy_of_a_lock_in_the_other_part() -> None:
    """A sync brings such a copy, and only anti-entropy its end."""
    settings = {"cluster.partitioner": "murmur", **tokens(SIX, TOKEN)}
    cluster = SimCluster.started(SIX, storage="disk", settings=settings)
    low, high = f"{{{LOW[0]}}}", f"{{{HIGH[0]}}}"
    cluster.kill(primary := cluster.replicas("a1", low)[0])
    cluster.wait(2)
    cluster.after(0.1, lambda: cluster.start(primary))
    for _ in range(50):
        cluster.connect("a2").send("MULTI", f"SET {low} v", f"SET {high} v", "EXEC")
        cluster.wait(0.02)
    cluster.wait(1)

    assert cluster.ask("a1", ["EVAL", "return redis.call('KEYS', KEYS[1] .. '*')", "1", low]) == [low]
