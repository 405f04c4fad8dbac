"""EVALSHA finds a script that came earlier in its transaction or pipeline."""

from hashlib import sha1

import pytest

from tests.sim.spanning import Cluster, started

SOURCE = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end return 7"
SHA = sha1(SOURCE.encode()).hexdigest()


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
