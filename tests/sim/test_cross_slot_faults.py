"""A request on keys of several primaries is whole or absent, whichever node fails.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

import os
from functools import partial
from itertools import product
from math import inf
from random import Random
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
TXN_COORDINATOR = "b1"
BOTH = ("MULTI", "INCR almond", "INCR beet", "EXEC")


@pytest.mark.parametrize(
    ("command", "level"), [("WATCH almond beet", QUORUM), ("SUNIONSTORE beet almond", ONE)]
)
def test_a_read_that_only_the_primary_serves_is_repeated_when_it_dies(command: str, level: str) -> None:
    cluster = SimCluster.started()
    replies = cluster.connect("c1", level).send(command)
    cluster.kill("a1")
    cluster.wait_until(lambda: replies)
    assert replies in (["OK"], [0])


@pytest.mark.parametrize(("command", "reply", "left"), [("DBSIZE", 2, 2), ("FLUSHDB", "OK", 0)])
def test_command_on_all_keys_waits_for_the_next_transaction_coordinator(
    command: str, reply: object, left: int
) -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1")
    client.ask("SELECT 1", "MULTI", "GET almond", "GET beet", "EXEC")
    assert client.ask("MSETNX almond 1 beet 1") == 1
    cluster.kill(TXN_COORDINATOR)
    assert client.pipeline(command, "EXISTS almond beet") == [reply, left]


def test_read_only_script_gets_timeout_if_its_transaction_coordinator_dies() -> None:
    cluster = SimCluster.started()
    cluster.delay(TXN_COORDINATOR, " ".join(cluster.nodes), 0.2, is_one_way=True)
    replies = cluster.connect("a1", ONE).send(["EVAL_RO", "return 1", "2", "almond", "beet"])
    cluster.wait(0.05)
    cluster.kill(TXN_COORDINATOR)
    cluster.wait_until(lambda: replies)
    assert replies[0].startswith("TIMEOUT")


@pytest.mark.parametrize(
    ("nodes", "level", "works"), [("a1 b1", ONE, True), ("a1 b1", QUORUM, False), ("a1 b1 c1", ONE, False)]
)
def test_the_last_rack_runs_transactions_only_if_it_is_one_of_two(
    nodes: str, level: str, works: bool
) -> None:
    cluster = SimCluster.started(nodes)
    client = cluster.connect("a1", level)
    assert client.ask(*BOTH) == [1, 1]
    assert cluster.total("spanning_requests") == 1
    cluster.kill(nodes.removeprefix("a1 "))
    cluster.wait(1.5)
    reply = client.ask(*BOTH)
    assert reply == [2, 2] if works else reply.startswith("NOREPLICAS")


@pytest.mark.thorough
def test_transaction_of_a_minority_of_five_racks_is_whole_or_absent() -> None:
    cluster = SimCluster.started("a1 b1 c1 d1 e1")
    order = cluster.replicas("a1", "{t}")
    first, other = cluster.connect(order[0]), cluster.connect(order[2])
    first.ask("MSET {t}a 100 {t}b 100 {t}c 100")
    cluster.isolate(" ".join(order[:2]))
    assert isinstance(first.ask("MULTI", "SET {t}a 90", "SET {t}b 110", "EXEC"), ErrorReply)
    cluster.wait(1.5)
    assert other.ask("MULTI", "SET {t}a 95", "SET {t}c 105", "EXEC") == ["OK", "OK"]
    cluster.heal()
    cluster.wait(2.5)
    assert first.ask("MGET {t}a {t}b {t}c") == ["95", "100", "105"]


def test_a_transaction_survives_the_restart_of_a_primary_that_could_not_store_it() -> None:
    cluster = SimCluster.started("a1 a2 a3", storage="redis")
    client = cluster.connect("a2", ONE)  # the transaction coordinator
    assert client.ask(*BOTH) == [1, 1]
    cluster.fill_storage("a1")
    assert client.ask(*BOTH) == [2, 2]
    cluster.wait(5.0)

    cluster.kill("a1")
    cluster.fill_storage("a1", after_writes=inf)
    cluster.start("a1")
    cluster.wait(5.0)

    assert client.ask("MGET almond beet") == ["2", "2"]


KEYS = ("almond", "beet", "cocoa")
MESSAGES = 30
"""More than a transaction causes, from its request to the return of its keys."""
STEPS = list(
    product(
        range(MESSAGES), ("kill", "pause", "isolate", "join"), ("almond", "{journal}"), ("memory", "disk")
    )
)
"""A fault strikes a key's primary; that of `{journal}` is the transaction coordinator.

    `LOAN_STEPS=all` runs all steps."""
TOKENS = {
    "nodes.a1.tokens": (63,),
    "nodes.a2.tokens": (31,),
    "nodes.b1.tokens": (63,),
    "nodes.c1.tokens": (63,),
}
"""A ring that a join changes at once. With a map, the transaction would end long before the switch."""


def appending(element: str) -> list[str]:
    return ["MULTI", *[f"RPUSH {key} {element}" for key in KEYS], "EXEC"]


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("messages", "fault", "key", "storage"), STEPS if os.environ.get("LOAN_STEPS") == "all" else STEPS[::71]
)
def test_a_transaction_is_whole_or_absent_after_a_fault_at_any_message(
    messages: int, fault: str, key: str, storage: Any
) -> None:
    cluster = SimCluster.started(
        "a1 a2 b1 c1", seeds="a1 b1 c1", storage=storage, settings=TOKENS, seed=messages
    )
    rng, victim = Random(messages), cluster.replicas("a1", key)[0]
    replies = {"first": cluster.connect(rng.choice(cluster.nodes)).send(*appending("first"))}
    for _ in range(messages):
        sent, end_s = cluster.bytes_sent, cluster.now_s + 0.2
        while cluster.bytes_sent == sent and cluster.now_s < end_s:
            cluster.wait(0.00005)

    if fault == "join":
        cluster.add("b2", settings={"nodes.b2.tokens": (rng.randrange(63),)})
        rings = cluster.logged("ring.adopted", victim)
        cluster.start("b2")
        cluster.wait_until(lambda: cluster.logged("ring.adopted", victim) != rings, 5, every_s=0.0005)
    {"pause": cluster.pause, "isolate": cluster.isolate}.get(
        fault, partial(cluster.kill, power=rng.random() < 0.5)
    )(victim)
    for at in range(rng.choice((1, 3, 12))):
        replies[str(at)] = cluster.connect(rng.choice(cluster.nodes)).send(*appending(str(at)))
        cluster.wait(0.2)
    cluster.heal()
    cluster.resume()
    cluster.start()
    cluster.wait_until(lambda: all(len(some) == 5 for some in replies.values()))
    cluster.wait_settled()
    replies["last"] = cluster.connect(victim).pipeline(*appending("last"))
    cluster.wait_until(lambda: not cluster.total("keys_on_loan"), every_s=0.1)

    found, *others = [cluster.ask(name, f"LRANGE {one} 0 -1") for name in cluster.nodes for one in KEYS]
    assert others == [found] * len(others)
    assert (found[-1], len(set(found))) == ("last", len(found))
    for element, (*_, reply) in replies.items():
        if isinstance(reply, list):
            assert reply == [found.index(element) + 1] * len(KEYS)
        elif not reply.startswith(("UNKNOWN", "DISCONNECTED")):
            assert element not in found, reply
