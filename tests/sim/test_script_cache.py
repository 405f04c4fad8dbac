"""Which scripts a node knows: after a restart, and later in a transaction or pipeline.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from hashlib import sha1

import pytest

from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"
SOURCE = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end return 7"
SHA = sha1(SOURCE.encode()).hexdigest()


def load(number: int) -> list[str]:
    """Return the request that makes `f` return `number`."""
    code = f"#!lua name=lib\nredis.register_function('f', function() return {number} end)"
    return ["FUNCTION", "LOAD", "REPLACE", code]


@pytest.fixture
def cluster() -> SimCluster:
    return SimCluster.started()


@pytest.mark.parametrize("keys", [["almond"], ["beet"], ["cocoa"], ["almond", "beet"]], ids=" ".join)
def test_evalsha_finds_a_script_loaded_earlier_in_its_pipeline_or_transaction(
    cluster: SimCluster, keys: list[str]
) -> None:
    client, rest = cluster.connect("a1", ONE), [str(len(keys)), *keys]
    for first in (["SCRIPT", "LOAD", SOURCE], ["EVAL", SOURCE, "1", "cocoa"], ["EVAL", SOURCE, "0"]):
        both = [first, ["EVALSHA", SHA.upper(), *rest]]
        assert client.ask("SCRIPT FLUSH", *both) == 7, first
        for before in ([], ["WATCH almond"]):
            assert client.ask("SCRIPT FLUSH", *before, "MULTI", *both, "EXEC")[1] == 7, (first, before)
            assert client.ask(both[1]) == 7


def test_a_script_is_unknown_before_its_load(cluster: SimCluster) -> None:
    replies = cluster.connect("a1", ONE).ask(
        "MULTI", f"EVALSHA {SHA} 1 almond", ["SCRIPT", "LOAD", SOURCE], "EXEC"
    )

    assert str(replies[0]).startswith("NOSCRIPT")


def test_an_aborted_transaction_loads_nothing(cluster: SimCluster) -> None:
    client = cluster.connect("a1", ONE)
    client.ask("WATCH almond")
    cluster.connect("a1", ONE).ask("SET almond 1")

    assert client.ask("MULTI", ["SCRIPT", "LOAD", SOURCE], f"EVALSHA {SHA} 1 almond", "EXEC") is None
    assert client.ask(f"SCRIPT EXISTS {SHA}") == [0]


@pytest.mark.parametrize("call", ["FCALL f 0", "FCALL f 1 almond", "FCALL f 1 beet", "FCALL f 2 beet cocoa"])
def test_fcall_sees_the_earlier_changes_of_its_transaction(cluster: SimCluster, call: str) -> None:
    client = cluster.connect("a1", ONE)

    replies = client.ask("MULTI", "INCR almond", "FUNCTION LIST", load(1), "PING", call, load(2), "EXEC")
    assert replies == [1, [], "lib", "PONG", 1, "lib"]
    assert client.ask("MULTI", call, load(3), "DBSIZE", load(4), call, "EXEC") == [2, "lib", 1, "lib", 4]
    assert "not found" in str(client.ask("MULTI", "FUNCTION DELETE lib", call, "EXEC")[1])


@pytest.mark.parametrize("before", [["WATCH almond", "MULTI"], ["MULTI", "FCALL f 1 almond"]], ids=" ".join)
def test_a_change_of_functions_within_an_atomic_step_is_refused(
    cluster: SimCluster, before: list[str]
) -> None:
    client = cluster.connect("a1", ONE)
    client.ask(load(1))

    assert client.ask(*before, "SET almond 1", load(2), "FCALL f 1 almond", "EXEC").startswith("EXECABORT")
    assert client.pipeline("EXISTS almond", "FCALL f 1 almond") == [0, 1]


@pytest.mark.parametrize(("nodes", "uses_core"), [("a1 b1 c1", False), (SIX, True)])
def test_evalsha_finds_the_script_of_an_eval_in_its_pipeline(nodes: str, uses_core: bool) -> None:
    cluster = SimCluster.started(nodes, uses_core=uses_core)
    for run, name in enumerate(cluster.nodes, 1):
        source = f"return redis.call('INCR', KEYS[1]) -- {name}"
        by_sha = [f"EVALSHA {sha1(source.encode()).hexdigest()} 1 {key}" for key in ("beet", "cocoa")]
        assert cluster.connect(name, ONE).pipeline(["EVAL", source, "1", "almond"], *by_sha) == [run] * 3


def test_restarted_node_gets_the_scripts_of_eval_unless_they_were_flushed() -> None:
    cluster = SimCluster.started()
    first, second, _ = cluster.nodes
    shas = [sha1(source.encode()).hexdigest() for source in ("return(1)", "return(2)")]
    cluster.connect(first, ONE).ask("EVAL return(1) 0")
    cluster.isolate(first)
    cluster.wait(3.0)
    cluster.connect(second, ONE).ask("SCRIPT FLUSH", "EVAL return(2) 0")
    cluster.heal()
    cluster.wait(2.0)
    for name in cluster.nodes:
        cluster.kill(name)
        cluster.start(name)
        cluster.wait(2.0)
    assert all(
        cluster.connect(name, ONE).ask(["SCRIPT", "EXISTS", *shas]) == [0, 1] for name in cluster.nodes
    )


def test_restarted_node_keeps_the_order_in_which_scripts_are_evicted() -> None:
    cluster = SimCluster.started()
    cluster.ask("a1", "EVAL return(1) 0", "EVAL return(2) 0")
    cluster.kill("b1")
    cluster.start("b1")
    cluster.wait(2.0)

    cluster.ask("b1", *[f"EVAL return(-{at}) 0" for at in range(499)])  # a node keeps 500

    shas = [sha1(source).hexdigest() for source in (b"return(1)", b"return(2)")]
    assert cluster.ask("b1", ["SCRIPT", "EXISTS", *shas]) == [0, 1]


def test_a_script_that_is_skipped_after_an_error_is_still_cached() -> None:
    cluster = SimCluster.started()
    for name in cluster.nodes[1:]:
        cluster.kill(name)
    cluster.wait(3.0)
    client, source = cluster.connect(cluster.nodes[0], QUORUM), "redis.call('RPUSH', KEYS[1], 1)"
    assert client.ask("SET almond 1", ["EVAL", source, "1", "beet"]).startswith("SKIPPED")
    assert client.ask(["SCRIPT", "EXISTS", sha1(source.encode()).hexdigest()]) == [1]


@pytest.mark.parametrize("more", [[], ["PING"]])
def test_script_of_a_watching_transaction_is_kept_only_if_it_runs(more: list[str]) -> None:
    cluster = SimCluster.started()
    for run, name in enumerate(cluster.nodes, 1):
        client, source = cluster.connect(name, ONE), f"return redis.call('INCR', KEYS[1]) -- {name}"
        sha = sha1(source.encode()).hexdigest()
        pipeline = ("MULTI", ["EVAL", source, "1", "almond"], *more, "EXEC", f"EVALSHA {sha} 1 beet")
        *_, aborted, missed = client.pipeline("WATCH cocoa", "INCR cocoa", *pipeline)
        assert (aborted, missed[:8]) == (None, "NOSCRIPT")
        *_, ran, found = client.pipeline("WATCH cocoa", *pipeline)
        assert (ran[0], found) == (run, run)
