"""At the quorum levels, a list of keys has all acknowledged writes and no unknown ones, or it fails."""

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = sorted(f"key:{number}" for number in range(40))
LISTINGS = ["DBSIZE", "KEYS *", "SCAN 0 COUNT 1000", "RANDOMKEY"]
COUNT = "#redis.call('KEYS', KEYS[1] .. '*')"


def fill(cluster: SimCluster) -> SimCluster:
    assert set(cluster.connect("a1").pipeline(*[f"SET {key} v" for key in KEYS])) == {"OK"}
    cluster.wait(0.2)
    return cluster


def filled(nodes: str = "a1 b1 c1", **options: object) -> SimCluster:
    return fill(SimCluster.started(nodes, storage="disk", **options))


def filled_without_c1() -> SimCluster:
    cluster = SimCluster.started(storage="disk")
    cluster.isolate("c1")
    cluster.wait(3)
    return fill(cluster)


def key_led_by_a1(cluster: SimCluster) -> str:
    return next(key for key in KEYS if cluster.replicas("a1", key)[0] == "a1")


def test_key_listings_on_a_replica_that_started_alone_work_only_at_dc_one() -> None:
    cluster = filled_without_c1()
    cluster.kill()
    cluster.heal()

    cluster.start("c1")
    cluster.wait(5)

    for reply in cluster.ask_each("c1", LISTINGS):
        assert reply.startswith("NOREPLICAS DC_QUORUM needs 2 replicas")
    assert cluster.ask_each("c1", LISTINGS, level="DC_ONE") == [0, [], ["0", []], None]


def test_dbsize_on_a_replica_whose_peers_have_stopped_works_only_at_dc_one() -> None:
    cluster = filled_without_c1()

    cluster.kill("b1")
    cluster.wait(3)

    assert (
        cluster.ask("a1", "DBSIZE", within_s=0.1) == "NOREPLICAS DC_QUORUM needs 2 replicas in dc1, 1 alive"
    )
    assert cluster.ask("a1", "DBSIZE", level="DC_ONE") == len(KEYS)


def test_quorum_dbsize_on_a_lagging_replica_includes_every_acknowledged_write() -> None:
    cluster = filled()
    cluster.delay("a1", "c1", 0.4, is_one_way=True)

    assert cluster.ask("a1", f"DEL {key_led_by_a1(cluster)}") == 1

    assert cluster.ask("c1", "DBSIZE", level="DC_ONE") == len(KEYS)
    assert cluster.ask("c1", "DBSIZE") == len(KEYS) - 1


@pytest.mark.parametrize("script", [f"return {COUNT}", f"return redis.error_reply('found ' .. {COUNT})"])
def test_a_read_only_script_at_a_replica_that_lags_lists_every_acknowledged_write(script: str) -> None:
    cluster = filled()
    cluster.delay("a1", "c1", 0.4, is_one_way=True)
    tag = f"{{{key_led_by_a1(cluster)}}}"

    assert cluster.ask("a1", f"SET {tag}new v") == "OK"

    assert str(cluster.ask("c1", ["EVAL_RO", script, 1, tag])).split()[-1] == "1"


def with_one_primary() -> tuple[SimCluster, str, str]:
    """a1 is primary for two ranges, whose other replicas differ. Return a key of each.

    Scripts without keys run in the first of them."""
    cluster = fill(SimCluster.started("a1 b1 b2 c1 c2", settings={"cluster.primaries": "one rack"}))
    own, other = (next(key for key in KEYS if name in cluster.replicas("a1", key)) for name in ("b1", "b2"))
    return cluster, own, other


def count_of_all(name: str, *keys: str) -> list[str | int]:
    return [name, "return redis.call('DBSIZE')", len(keys), *keys]


@pytest.mark.sampled
@pytest.mark.parametrize("name", ["EVAL", "EVAL_RO"])
def test_a_script_counts_all_keys_through_any_node_beside_writes(name: str) -> None:
    cluster, own, other = with_one_primary()

    for declared in ([], [own], [own, other]):
        for node in cluster.nodes:
            cluster.connect("a1").send(f"SET {other} v")
            assert cluster.ask(node, count_of_all(name, *declared)) == len(KEYS)


@pytest.mark.sampled
@pytest.mark.parametrize("after_s", [0.0, 4.0])
@pytest.mark.parametrize("declared", [0, 1])
@pytest.mark.parametrize("name", ["EVAL", "EVAL_RO"])
def test_a_script_counts_no_keys_of_a_range_that_is_cut_off(name: str, declared: int, after_s: float) -> None:
    cluster, own, other = with_one_primary()
    cluster.forbid_tunnels()
    cluster.cut("a1", " ".join(cluster.replicas("a1", other)))

    cluster.connect("a1").send(f"SET {{{other}}}new v")
    cluster.wait(after_s)

    for node in cluster.replicas("a1", own)[:2]:
        assert isinstance(cluster.ask(node, count_of_all(name, *[own][:declared])), ErrorReply)


def test_keys_and_scan_work_on_every_node_while_one_link_is_cut() -> None:
    cluster = filled()
    cluster.cut("a1", "b1")
    cluster.wait(4)

    for name in cluster.nodes:
        assert sorted(cluster.ask(name, "KEYS *")) == KEYS
        assert cluster.ask(name, "SCAN 0 COUNT 1000")[0] == "0"


@pytest.mark.parametrize("name", ["EVAL", "EVAL_RO"])
def test_a_script_at_a_primary_that_is_just_replaced_misses_no_write(name: str) -> None:
    cluster = filled()
    tag = f"{{{key_led_by_a1(cluster)}}}"
    _, second, third = cluster.replicas("a1", tag)
    cluster.pause("a1")
    cluster.wait(4)
    cluster.delay(f"a1 {third}", second, 0.6, is_one_way=True)
    cluster.resume()
    cluster.wait(0.2)

    assert cluster.ask("a1", f"SET {tag}new v") == "OK"

    assert cluster.ask(second, [name, f"return {COUNT}", 1, tag]) != 0


def test_script_counts_all_keys_at_dc_one_on_the_last_running_node() -> None:
    cluster = filled()
    cluster.kill("b1 c1")
    cluster.wait(3)

    assert cluster.ask("a1", count_of_all("EVAL"), level="DC_ONE") == len(KEYS)


def test_keys_and_randomkey_take_few_round_trips() -> None:
    cluster = filled()
    cluster.delay("a1 b1", "b1 c1", 0.004)

    assert len(cluster.ask("a1", "KEYS *", within_s=0.15)) == len(KEYS)
    assert cluster.ask("a1", "FLUSHALL") == "OK"
    assert cluster.ask("a1", "RANDOMKEY", within_s=0.15) is None


@pytest.mark.parametrize("after_s", [0.0, 3.0])
def test_a_primary_that_is_cut_off_lists_no_write_of_unknown_outcome(after_s: float) -> None:
    cluster = filled()
    tag = f"{{{key_led_by_a1(cluster)}}}"
    cluster.isolate("a1")

    cluster.connect("a1").send(f"SET {tag}new v")
    cluster.wait(after_s)

    assert cluster.ask("a1", f"KEYS {tag}*").startswith("NOREPLICAS")


@pytest.mark.parametrize("command", LISTINGS)
def test_key_listing_succeeds_when_a_hanging_primary_is_replaced(command: str) -> None:
    cluster = filled()

    cluster.pause("b1")

    assert not isinstance(cluster.ask("a1", command), ErrorReply)


def test_quorum_dbsize_does_not_count_a_replica_that_has_lost_writes() -> None:
    cluster = SimCluster.started(storage="disk")
    cluster.wait(2)
    backup = cluster.back_up("b1")
    cluster.kill("c1")
    cluster.wait(2)
    fill(cluster).kill()
    cluster.restore("b1", backup)

    cluster.start("b1 c1")
    cluster.wait(6)

    for name in ("b1", "c1"):
        assert cluster.ask(name, "DBSIZE", level="DC_ONE") == 0
        assert cluster.ask(name, "DBSIZE").startswith("NOREPLICAS")


def test_quorum_dbsize_works_on_a_replica_whose_peers_have_another_list() -> None:
    cluster = filled()
    cluster.wait(2)
    cluster.edit("a1 a2 b1 c1")

    cluster.kill("b1 c1")
    cluster.start("b1 c1")
    cluster.wait(5)

    assert cluster.ask("a1", "DBSIZE") == len(KEYS)
