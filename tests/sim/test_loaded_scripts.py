"""EVALSHA and FCALL find a script that came earlier in its transaction or pipeline."""

from hashlib import sha1

import pytest

from tests.sim.old.spanning import Cluster, started

SOURCE = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end return 7"
SHA = sha1(SOURCE.encode()).hexdigest()


def load(number: int) -> list[str]:
    """Return the request that makes `f` return `number`."""
    code = f"#!lua name=lib\nredis.register_function('f', function() return {number} end)"
    return ["FUNCTION", "LOAD", "REPLACE", code]


@pytest.fixture
def cluster() -> Cluster:
    return started()


@pytest.mark.parametrize("keys", [["$a"], ["$b"], ["$c"], ["$a", "$b"]], ids=" ".join)
def test_a_script_is_known_behind_the_command_that_brings_it(cluster: Cluster, keys: list[str]) -> None:
    client, rest = cluster.client(), [str(len(keys)), *keys]
    for first in (["SCRIPT", "LOAD", SOURCE], ["EVAL", SOURCE, "1", "$c"], ["EVAL", SOURCE, "0"]):
        both = [first, ["EVALSHA", SHA.upper(), *rest]]
        assert client("SCRIPT FLUSH", *both) == 7, first
        for before in ([], ["WATCH $a"]):
            assert client("SCRIPT FLUSH", *before, "MULTI", *both, "EXEC")[1] == 7, (first, before)
            assert client(both[1]) == 7


def test_a_script_is_unknown_before_its_load(cluster: Cluster) -> None:
    replies = cluster.client()("MULTI", f"EVALSHA {SHA} 1 $a", ["SCRIPT", "LOAD", SOURCE], "EXEC")

    assert str(replies[0]).startswith("NOSCRIPT")


def test_an_aborted_transaction_loads_nothing(cluster: Cluster) -> None:
    client = cluster.client()
    client("WATCH $a")
    cluster.client()("SET $a 1")

    assert client("MULTI", ["SCRIPT", "LOAD", SOURCE], f"EVALSHA {SHA} 1 $a", "EXEC") is None
    assert client(f"SCRIPT EXISTS {SHA}") == [0]


@pytest.mark.parametrize("call", ["FCALL f 0", "FCALL f 1 $a", "FCALL f 1 $b", "FCALL f 2 $b $c"])
def test_fcall_sees_the_earlier_changes_of_its_transaction(cluster: Cluster, call: str) -> None:
    client = cluster.client()

    replies = client("MULTI", "INCR $a", "FUNCTION LIST", load(1), "PING", call, load(2), "EXEC")
    assert replies == [1, [], b"lib", b"PONG", 1, b"lib"]
    assert client("MULTI", call, load(3), "DBSIZE", load(4), call, "EXEC") == [2, b"lib", 1, b"lib", 4]
    assert "not found" in str(client("MULTI", "FUNCTION DELETE lib", call, "EXEC")[1])


@pytest.mark.parametrize("before", [["WATCH $a", "MULTI"], ["MULTI", "FCALL f 1 $a"]], ids=" ".join)
def test_a_change_of_functions_within_an_atomic_step_is_refused(cluster: Cluster, before: list[str]) -> None:
    client = cluster.client()
    client(load(1))

    assert client(*before, "SET $a 1", load(2), "FCALL f 1 $a", "EXEC").startswith("EXECABORT")
    assert client.all("EXISTS $a", "FCALL f 1 $a") == [0, 1]
