"""Commands on all keys in scripts."""

from functools import partial

import pytest
from attrs import evolve

from trio_dynomite.model import Level
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

KEYS = b"return redis.call('KEYS', ARGV[1])"
SCAN = b"""
local cursor, found = '0', {}
repeat
    local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', 3)
    cursor = page[1]
    for _, key in ipairs(page[2]) do found[#found + 1] = key redis.call('DEL', key) end
until cursor == '0'
return found"""
TAGGED = [b"page:{a}:%d" % number for number in range(10)]
OTHERS = [b"page:{b}:1", b"page:1", b"page:2", b"x{c}{a}"]


def start(primaries: str, racks: tuple[int, ...] = (1, 1, 1)) -> Simulation:
    settings = layout(racks)
    cluster = Simulation(evolve(settings, cluster=evolve(settings.cluster, primaries=primaries)), 1)
    cluster.start()
    cluster.ask("d1r1n1", Level.DC_ONE, b"MSET", *[word for key in TAGGED + OTHERS for word in (key, b"v")])
    return cluster


@pytest.mark.parametrize("script", [KEYS, SCAN], ids=["KEYS", "SCAN"])
def test_a_script_lists_any_keys_where_one_node_is_primary(script: bytes) -> None:
    reply = start("one rack").ask("d1r3n1", Level.DC_QUORUM, b"EVAL", script, b"0", b"page:*")
    assert sorted(parsed(reply)) == sorted(TAGGED + OTHERS[:3])


@pytest.mark.slow
@pytest.mark.parametrize("racks", [(1, 2, 2), (1, 1, 1, 1)], ids=["several replica sets", "four racks"])
def test_keys_and_scan_in_a_script_list_keys_of_other_ranges_on_the_same_node(racks: tuple[int, ...]) -> None:
    cluster = start("one rack", racks)
    ask = partial(cluster.ask, "d1r3n1", Level.DC_QUORUM, b"EVAL")
    changing = b"redis.call('DEL', 'page:1') redis.call('SET', 'page:3', 'v') " + KEYS

    assert sorted(parsed(ask(KEYS, b"0", b"page:?"))) == [b"page:1", b"page:2"]
    assert sorted(parsed(ask(changing, b"0", b"page:?"))) == [b"page:2", b"page:3"]
    assert sorted(parsed(ask(SCAN, b"0", b"page:*"))) == sorted(
        [*TAGGED, b"page:{b}:1", b"page:2", b"page:3"]
    )
    assert parsed(ask(KEYS, b"0", b"*")) == [b"x{c}{a}"]


@pytest.mark.parametrize("racks", [(1, 1, 1), (1, 2, 2), (1, 1, 1, 1)])
def test_dbsize_and_randomkey_work_in_a_script_where_one_node_is_primary_of_all_keys(
    racks: tuple[int, ...],
) -> None:
    ask = partial(start("one rack", racks).ask, "d1r3n1", Level.DC_QUORUM, b"EVAL")
    both = b"return {redis.call('DBSIZE'), redis.call('RANDOMKEY')}"

    count, key = parsed(ask(b"redis.call('DEL', 'page:1') " + both, b"0"))
    assert count == 13
    assert key in TAGGED + OTHERS
    assert parsed(ask(b"redis.call('SELECT', 1) " + both, b"0")) == [0, None]
    assert parsed(ask(b"redis.call('SELECT', 1) redis.call('SET', 'k', 1) " + both, b"0")) == [1, b"k"]


def test_dbsize_and_randomkey_are_refused_in_a_script_with_several_primaries() -> None:
    ask = partial(start("spread").ask, "d1r3n1", Level.DC_QUORUM, b"EVAL")
    for name in (b"DBSIZE", b"RANDOMKEY"):
        assert ask(b"return redis.call(ARGV[1])", b"1", b"{a}", name).startswith(b"-ERR scripts can list")
    info = ask(b"return redis.call('INFO')", b"1", b"{a}")
    assert b"redis_version:" in info
    assert b"# Keyspace" not in info


@pytest.mark.parametrize("declared", [[b"0"], [b"1", b"{a}"]])
def test_a_script_lists_the_keys_of_a_hash_tag(declared: list[bytes]) -> None:
    cluster = start("spread")
    for script in (KEYS, SCAN):
        reply = cluster.ask("d1r3n1", Level.DC_QUORUM, b"EVAL", script, *declared, b"page:\\{a}:*")
        assert sorted(parsed(reply)) == TAGGED


def test_keys_in_a_script_refuses_a_pattern_that_may_match_keys_of_other_primaries() -> None:
    cluster = start("spread")
    for pattern in (b"page:*", b"*{a}", b"page:{[ab]}:*", b"page:{}{a}*"):
        reply = cluster.ask("d1r3n1", Level.DC_QUORUM, b"EVAL", KEYS, b"1", b"{a}", pattern)
        assert reply.startswith(b"-ERR scripts can list keys only if")
