"""On every way through a cluster, a request that repeats too much is refused."""

import pytest

from tests.items import CREATE, SHARDED
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]
with_and_without_core = pytest.mark.parametrize("uses_core", [True, False])
TOO_MUCH = "ERR a request can repeat 128 MB of values, and this one needs more"
MB = 1 << 20
VALUE = "v" * MB


@with_and_without_core
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_a_read_that_names_a_value_too_often_is_refused(level: str, uses_core: bool) -> None:
    cluster = SimCluster.started(SHARDED, uses_core=uses_core)
    near, far = cluster.key_of("a1"), cluster.key_of("a2")
    cluster.ask("a1", ["MSET", near, VALUE, far, "short"], ["HSET", "h", "f", VALUE])
    cluster.wait(0.5)
    for times in (200, 2000):
        assert cluster.ask("a1", ["MGET", *[near] * times], level=level) == TOO_MUCH
        assert cluster.ask("a1", ["MGET", *[near, far] * times], level=level) == TOO_MUCH
        assert cluster.ask("a1", ["HMGET", "h", *["f"] * times], level=level) == TOO_MUCH
    assert cluster.ask("a1", ["MGET", *[far, near] * 2, *[far] * 600], level=level) == [
        *["short", VALUE] * 2,
        *["short"] * 600,
    ]


@with_and_without_core
@pytest.mark.parametrize("times", [200, 600])
@pytest.mark.parametrize(
    "command", ["GET k", ["EVAL_RO", "return redis.call('GET', KEYS[1])", "1", "k"]], ids=str
)
def test_a_transaction_refuses_only_the_commands_that_repeat_too_much(
    command: str | list[str], times: int, uses_core: bool
) -> None:
    cluster = SimCluster.started("a1", uses_core=uses_core)
    cluster.ask("a1", ["SET", "k", VALUE])
    *values, length, count = cluster.ask("a1", "MULTI", *[command] * times, "STRLEN k", "INCR n", "EXEC")
    assert values == [VALUE] * 143 + [TOO_MUCH] * (times - 143)
    assert (length, count) == (MB, 1)
    assert cluster.ask("a1", "MGET k k") == [VALUE] * 2


@with_and_without_core
@pytest.mark.parametrize(
    "take", ["HGET h {0}", "HGET h {0}; HDEL h {0}", "LPOP l", "LINDEX l 0; LTRIM l 1 -1"]
)
def test_a_transaction_that_reads_each_value_once_has_no_limit(take: str, uses_core: bool) -> None:
    cluster = SimCluster.started("a1", uses_core=uses_core)
    for number in range(160):
        cluster.ask("a1", ["HSET", "h", str(number), VALUE] if take[0] == "H" else ["RPUSH", "l", VALUE])
    commands = [command for number in range(160) for command in take.format(number).split("; ")]
    assert cluster.ask("a1", "MULTI", *commands, "EXEC").count(VALUE) == 160


@with_and_without_core
def test_the_commands_of_a_transaction_share_one_limit(uses_core: bool) -> None:
    cluster = SimCluster.started("a1", uses_core=uses_core)
    keys = [f"k{number}" for number in range(20)]
    cluster.ask("a1", *[["SET", key, VALUE] for key in keys])
    replies = cluster.ask("a1", "MULTI", *[["MGET", *[key] * 10] for key in keys], "EXEC")
    assert replies == [[VALUE] * 10] * 16 + [TOO_MUCH] * 4


def test_a_transaction_in_steps_has_the_limit_too() -> None:
    cluster = SimCluster.started("a1")
    cluster.ask("a1", ["SET", VALUE, "v"])
    assert cluster.ask("a1", "MULTI", *["KEYS *"] * 140, "EXEC") == [[VALUE]] * 128 + [TOO_MUCH] * 12


def test_a_search_does_not_return_a_field_too_often() -> None:
    cluster = SimCluster.started("a1")
    cluster.ask("a1", CREATE, ["HSET", "item:1", "color", "red", "text", VALUE])
    search = "FT.SEARCH items * RETURN {} {}"
    names = [f"text AS name{number}" for number in range(200)]
    assert cluster.ask("a1", search.format(600, " ".join(names))) == TOO_MUCH
    assert cluster.ask("a1", search.format(3, names[0])) == [1, "item:1", ["name0", VALUE]]


@pytest.mark.parametrize(("storage", "uses_core"), [("memory", True), ("rocksdb", True), ("rocksdb", False)])
def test_replicas_get_a_string_with_a_long_gap(storage: str, uses_core: bool) -> None:
    cluster = SimCluster.started(storage=storage, uses_core=uses_core)
    assert cluster.ask("a1", "SET old ab EX 100", f"SETRANGE old {2 * MB} x") == 2 * MB + 1
    assert cluster.ask("a1", f"SETRANGE new {2 * MB} x") == 2 * MB + 1
    cluster.wait(0.5)
    for node in cluster.nodes:
        values = cluster.ask(node, "MGET old new", level="DC_ONE")
        assert values == [start.ljust(2 * MB, "\0") + "x" for start in ("ab", "")]
        assert cluster.ask(node, "TTL old", level="DC_ONE") > 0
