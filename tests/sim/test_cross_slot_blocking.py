"""Blocking commands on keys of several primaries, and on keys that are locked.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"
TXN_COORDINATOR = "b1"


@pytest.mark.parametrize(
    ("push", "take"),
    [
        ("RPUSH almond x", "BLPOP almond 0.001"),
        ("ZADD almond 1 x", "BZPOPMIN beet almond 0.001"),
        ("XADD almond * f v", "XREAD BLOCK 1 STREAMS almond 0"),
    ],
)
@pytest.mark.parametrize("has_failed", [False, True])
def test_blocking_command_with_a_short_timeout_tries_its_key_after_an_unlock_or_failover(
    push: str, take: str, has_failed: bool
) -> None:
    cluster = SimCluster.started()
    client = cluster.connect(TXN_COORDINATOR) if has_failed else cluster.connect("a1", ONE)
    client.ask("MULTI", push, "INCR cocoa", "EXEC")
    if has_failed:
        cluster.wait_until(lambda: not cluster.total("keys_on_loan"))
        cluster.kill("a1")
        cluster.wait(0.004)  # until the end of its connections has arrived
    else:
        cluster.delay(TXN_COORDINATOR, " ".join(cluster.nodes), 0.05, is_one_way=True)
    assert isinstance(client.ask(take), list)
    assert client.ask("DEL almond", take) is None


@pytest.mark.thorough
def test_blocking_commands_fail_if_they_need_keys_that_a_transaction_cannot_unlock() -> None:
    cluster = SimCluster.started(SIX)
    # The transaction coordinator keeps its commit log on these nodes.
    commit_log = cluster.replicas("a1", "cocoa")
    by_primary = {cluster.replicas("a1", key)[0]: key for key in [f"k{at}" for at in range(60)]}
    (name, own), (_, x), (_, y) = [pair for pair in by_primary.items() if pair[0] not in commit_log]
    expected = {
        f"BRPOP {x} {y} 0.1": "NOREPLICAS no primary became ready in time; nothing was written",
        f"XREAD BLOCK 100 STREAMS {x} {y} 0 0": "NOREPLICAS no primary became ready in time",
        f"BRPOP {own} {x} {y} 0": [own, "job"],
    }
    clients = [cluster.connect(name) for _ in expected]
    clients[0].ask(f"RPUSH {own} other job", "MULTI", f"DEL {x} {y}", "EXEC")
    for victim in commit_log[:2]:
        cluster.kill(victim)
    replies = [client.send(command) for client, command in zip(clients, expected, strict=True)]
    behind = cluster.connect(name).send(f"BRPOP {x} {y} {own} 0")
    cluster.wait_until(lambda: all(replies), 9.0)
    assert replies == [[reply] for reply in expected.values()]
    cluster.wait_until(lambda: behind, 9.0)
    assert behind[0].startswith("NOREPLICAS")
    assert clients[0].ask(f"LRANGE {own} 0 -1") == ["other"]


def test_blocking_command_without_replicas_fails_without_waiting_for_each_locked_key() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    client.ask("MULTI", "DEL almond beet cocoa", "EXEC")
    cluster.isolate("a1")
    cluster.wait(3.0)
    replies = client.send("BRPOP almond beet cocoa 0.1")
    cluster.wait_until(lambda: replies, 2.5)
    assert replies[0].startswith("NOREPLICAS")


@pytest.mark.thorough
def test_blocked_moves_are_served_in_their_order() -> None:
    cluster = SimCluster.started(SIX)
    waiting = []
    for name in cluster.nodes:
        waiting.append(cluster.connect(name, ONE).send("BRPOPLPUSH almond beet 0"))
        cluster.wait(0.05)
    client, popper = cluster.connect("b1", ONE), cluster.connect("b1", ONE).send("BLPOP beet 0")
    client.ask(
        "SET almond other",
        "DEL almond",
        "LPUSH almond 1 2 3",
        "RPUSH cocoa 4",
        "LMOVE cocoa almond LEFT LEFT",
    )
    cluster.wait(0.2)

    assert waiting == [["1"], ["2"], ["3"], ["4"], [], []]
    assert popper[0][1] == "1"
    assert client.ask("BLMOVE almond cocoa LEFT LEFT 0.05") is None
    assert client.ask("SET cocoa text", "BLMOVE beet cocoa LEFT LEFT 0").startswith("WRONGTYPE")


@pytest.mark.sampled
@pytest.mark.parametrize("database", [0, 1])
def test_blocked_move_fails_for_the_type_of_its_destination_but_not_of_its_source(database: int) -> None:
    cluster = SimCluster.started()
    for name in cluster.nodes:
        client, mover, popper = (
            cluster.connect("a1", ONE),
            cluster.connect(name, ONE),
            cluster.connect("a1", ONE),
        )
        for one in (client, mover, popper):
            one.ask(f"SELECT {database}")
        client.ask("SET beet text")
        moved = mover.send("BLMOVE almond beet LEFT LEFT 0")
        cluster.wait(0.3)
        popped = popper.send("BLPOP almond 0")
        for write in ("PING", "SET almond text", "DEL almond", "RPUSH almond x"):
            assert (moved, popped) == ([], [])
            client.ask(write)
            cluster.wait(0.3)
        assert [reply[:9] for reply in moved] == ["WRONGTYPE"]
        assert popped == [["almond", "x"]]


def test_blocked_move_does_not_overtake_an_earlier_pop_while_a_transaction_locks_the_key() -> None:
    cluster = SimCluster.started()
    client, waiting = cluster.connect("a1", ONE), []
    for request in ("BLPOP almond 0", "BLMOVE almond beet LEFT LEFT 0"):
        waiting.append(cluster.connect("a1", ONE).send(request))
        cluster.wait(0.2)
    client.ask("MULTI", "RPUSH almond 1 2", "INCR cocoa", "EXEC")
    cluster.wait_until(lambda: all(waiting), within_s=0.5)

    assert waiting == [[["almond", "1"]], ["2"]]


FIRST = [("MSETNX almond 1 beet 1", True), ("BLPOP almond beet 0", False), ("WAIT 9 0", False)]


"""Requests, and whether what follows them still runs."""


@pytest.mark.parametrize("is_one_piece", [True, False])
@pytest.mark.parametrize(("first", "runs"), FIRST)
def test_commands_run_after_their_client_has_left_unless_it_is_blocked(
    first: str, runs: bool, is_one_piece: bool
) -> None:
    cluster = SimCluster.started()
    client = cluster.connect(TXN_COORDINATOR, ONE)
    for piece in [(first, "INCR cocoa")] if is_one_piece else [(first,), ("INCR cocoa",)]:
        client.send(*piece)
    cluster.wait(0.0001)
    client.close()
    cluster.wait(0.1)
    assert cluster.connect("a1", ONE).ask("GET cocoa") == ("1" if runs else None)
    assert cluster.info(TXN_COORDINATOR)["connected_clients"] == "1"  # that of INFO


def test_client_that_has_left_takes_nothing_by_a_later_blocking_command() -> None:
    cluster = SimCluster.started()
    gone, other = cluster.connect("a1", ONE), cluster.connect("a1", ONE)
    gone.send(*["SET beet 1", "RPUSH cocoa x"] * 3, "BLPOP almond 0", "DEL cocoa")
    gone.close()
    cluster.wait(0.1)

    assert other.pipeline("RPUSH almond x", "LLEN almond", "LLEN cocoa") == [1, 1, 3]
