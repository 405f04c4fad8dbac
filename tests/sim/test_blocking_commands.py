"""Blocking commands lose no element when their client leaves, and tell of missing replicas."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

LEVELS = pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
LIST = ("RPUSH jobs a b job", "LRANGE jobs 0 -1")
SORTED_SET = ("ZADD jobs 1.5 job 2 a", "ZRANGE jobs 0 -1 WITHSCORES")
POPS = {
    "BLPOP jobs 0": LIST,
    "BRPOP jobs 0": LIST,
    "BLMPOP 0 1 jobs RIGHT COUNT 2": LIST,
    "BZPOPMIN jobs 0": SORTED_SET,
    "BZMPOP 0 1 jobs MAX COUNT 2": SORTED_SET,
}
"""For each, the write that serves it and the read of the whole key."""


@pytest.mark.sampled
@LEVELS
@pytest.mark.parametrize("leaves", ["is unblocked", "hangs up"])
@pytest.mark.parametrize("pop", POPS)
def test_a_client_that_leaves_while_it_is_served_has_the_element_or_leaves_it(
    pop: str, leaves: str, level: str
) -> None:
    push, look = POPS[pop]
    cluster = SimCluster.started()
    primary, home, _ = cluster.replicas("a1", "jobs")
    whole, outcomes = cluster.ask(primary, push, look), set()
    for after_ms in (0.1, 1, 2, 3, 4, 6, 12):
        cluster.ask(primary, "DEL jobs")
        client = cluster.connect(home, level)
        number = client.ask("CLIENT ID")
        replies = client.send(pop)
        cluster.wait(0.1)

        cluster.connect(primary, level).send(push)
        cluster.wait(after_ms / 1000)
        if leaves == "hangs up":
            client.close()
        else:
            cluster.ask(home, f"CLIENT UNBLOCK {number}")
        cluster.wait(0.3)

        was_served = isinstance(replies[0], list)
        assert (cluster.ask(primary, look) != whole) == was_served, f"{after_ms} ms: {replies}"
        outcomes.add(was_served)
    assert True in outcomes


@LEVELS
@pytest.mark.parametrize("is_waiting", [False, True])
def test_a_blocking_command_fails_without_the_replicas_of_its_level(level: str, is_waiting: bool) -> None:
    commands = [
        "XREAD BLOCK 2000 STREAMS s $",
        "XREAD BLOCK 2000 STREAMS s a b c 0 0 0 0",
        "XREADGROUP GROUP g me BLOCK 2000 STREAMS s >",
        *[f"{pop} {key} 2" for pop in ("BLPOP", "BZPOPMIN") for key in "abcdef"],
        "BLMPOP 2 1 a LEFT",
        "BLMOVE {a}1 {a}2 LEFT LEFT 2",
    ]
    cluster = SimCluster.started()
    cluster.ask("a1", "XGROUP CREATE s g $ MKSTREAM")
    cluster.wait(1)
    if is_waiting:
        cluster.after(0.5, lambda: cluster.kill("b1 c1"))
    else:
        cluster.kill("b1 c1")
        cluster.wait(0.5)

    replies = cluster.ask_each("a1", commands, level)

    assert {reply and reply.split()[0] for reply in replies} == {None if level == "DC_ONE" else "NOREPLICAS"}


@LEVELS
def test_a_key_whose_only_node_is_down_does_not_count_as_empty(level: str) -> None:
    cluster = SimCluster.started("a1 a2")
    key = cluster.key_of("a2")
    cluster.kill("a2")
    cluster.wait(3)

    assert cluster.ask("a1", f"BLPOP {key} 0.1", level=level).startswith("NOREPLICAS")
