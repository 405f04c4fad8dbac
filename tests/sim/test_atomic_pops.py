"""At the quorum levels, blocking pops and XREADGROUP on several shards are atomic, and wait without locks."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

SIX = "a1 a2 b1 b2 c1 c2"
POPS = {
    "BLPOP {keys} 0": "RPUSH {key} 1",
    "BRPOP {keys} 0": "RPUSH {key} 1",
    "BLMPOP 0 3 {keys} LEFT COUNT 2": "RPUSH {key} 1",
    "BZPOPMIN {keys} 0": "ZADD {key} 1 job",
    "BZPOPMAX {keys} 0": "ZADD {key} 1 job",
    "BZMPOP 0 3 {keys} MIN": "ZADD {key} 1 job",
}
"""Each pop, and a push for it."""


def started(**options: Any) -> tuple[SimCluster, list[str]]:
    """Return a cluster with a proxy, and keys of three primaries."""
    cluster = SimCluster.started(SIX, **options)
    cluster.start_proxies("p1")
    cluster.wait(1)
    return cluster, [cluster.key_of(primary) for primary in ("a2", "b1", "c2")]


@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_pop_does_not_pass_a_key_that_is_filled_while_it_looks_at_later_ones(storage: str) -> None:
    cluster, keys = started(storage=storage)
    worker, client = cluster.connect("p1"), cluster.connect("a1")
    cluster.delay("p1", "c2", 0.1)
    for pop, push in POPS.items():
        popped = worker.send(pop.format(keys=" ".join(keys)))
        cluster.wait(0.05)
        client.ask(push.format(key=keys[0]), push.format(key=keys[2]))
        cluster.wait(1)
        assert popped[0][0] == keys[0]
        assert client.ask(["DEL", *keys]) == 1
        cluster.wait(0.5)


def test_pop_does_not_end_with_null_while_an_element_moves_to_an_earlier_key() -> None:
    cluster, (first, _, last) = started()
    client = cluster.connect("a1")
    client.ask(f"RPUSH {last} job")
    cluster.delay("p1", "c2", 0.1)
    popped = cluster.connect("p1").send(f"BLPOP {first} {last} 0.03")
    cluster.wait(0.04)
    client.ask(f"LMOVE {last} {first} LEFT LEFT")
    cluster.wait(1)
    assert popped == [[first, "job"]]


@pytest.mark.parametrize("node", ["a2", "p1"])
def test_consumer_gets_all_entries_of_a_transaction(node: str) -> None:
    cluster, keys = started()
    client, consumer = cluster.connect("b2"), cluster.connect(node)
    read = f"XREADGROUP GROUP group me BLOCK 0 STREAMS {' '.join(keys)}"
    client.ask(*[f"XGROUP CREATE {key} group $ MKSTREAM" for key in keys[:2]])
    assert consumer.ask(f"{read} > > >").startswith("NOGROUP")
    client.ask(f"XGROUP CREATE {keys[2]} group $ MKSTREAM")
    delivered = consumer.send(f"{read} > > >")
    cluster.wait(0.5)
    assert [client.ask(f"XGROUP CREATECONSUMER {key} group me") for key in keys] == [0, 0, 0]
    client.ask("MULTI", *[f"XADD {key} 1-1 field value" for key in keys], "EXEC")
    cluster.wait(0.5)
    expected = [[key, [["1-1", ["field", "value"]]]] for key in keys]
    assert delivered == [expected]
    assert consumer.ask(f"{read} 0 0 0") == expected

    delivered = consumer.send(f"{read} > > >")
    cluster.wait(0.5)
    client.ask(f"DEL {keys[1]}")
    cluster.wait(0.5)
    assert delivered[0].startswith("NOGROUP")


def test_waiting_and_taking_from_the_first_shard_lock_nothing() -> None:
    cluster, keys = started()
    streams = [f"{{{key}}}stream" for key in keys]
    client = cluster.connect("p1")
    client.ask(*[f"XGROUP CREATE {stream} group $ MKSTREAM" for stream in streams])
    assert client.ask(["XREADGROUP", "GROUP", "group", "me", "BLOCK", 1, "STREAMS", *streams, *">>>"]) is None
    assert client.ask(["BRPOP", *keys, 0.2]) is None
    assert client.ask(f"RPUSH {keys[0]} job", ["BRPOP", *keys, 0]) == [keys[0], "job"]
    assert cluster.total("keys_borrowed") == 0


def test_backlog_of_a_later_key_is_locked_once() -> None:
    cluster, keys = started()
    client = cluster.connect("p1")
    client.ask(["RPUSH", keys[2], *range(30)])
    assert [client.ask(["BLPOP", *keys, 0])[1] for _ in range(30)] == [str(job) for job in range(30)]
    assert cluster.total("keys_borrowed") == len(keys)
    assert client.ask(["BLPOP", *keys, 0.1]) is None


def test_workers_are_served_in_their_order_unless_they_have_left() -> None:
    cluster, keys = started()
    workers, popped = [cluster.connect(node) for node in ("p1", "c2", "a1", "b1", "c2", "a2")], []
    for worker in workers:
        popped.append(worker.send(["BLPOP", *keys, 0]))
        cluster.wait(0.1)
    workers[2].close()
    del popped[2]
    client = cluster.connect("b2")
    client.ask(f"SET {keys[1]} other")
    cluster.wait(0.5)
    client.ask(f"DEL {keys[1]}", f"RPUSH {keys[2]} 1 2 3 4")
    cluster.wait(0.5)
    assert popped == [*[[[keys[2], job]] for job in "1234"], []]
    assert client.ask(f"SET {keys[1]} other", ["BLPOP", *keys, 0]).startswith("WRONGTYPE")


def test_job_for_idle_workers_costs_one_transaction() -> None:
    cluster, keys = started()
    client = cluster.connect("b2")
    popped = [cluster.connect(node).send(["BLPOP", *keys, 0]) for node in ("p1", *cluster.nodes[:6])]
    for _ in range(5):
        cluster.wait(0.3)
        client.ask(f"RPUSH {keys[2]} job")
    cluster.wait(0.3)
    counted = sum([int(cluster.info(node)["spanning_requests"]) for node in {"p1", *cluster.nodes}])
    assert sum(map(len, popped)) == counted == 5


def test_worker_that_leaves_during_its_transaction_takes_nothing() -> None:
    cluster, keys = started()
    cluster.delay("p1", SIX, 0.05)
    client = cluster.connect("b2")
    for leaves_after_s in (0.02, 0.06, 0.1, 0.14):
        worker = cluster.connect("p1")
        worker.send(["BLPOP", *keys, 0])
        cluster.wait(1)
        client.ask(f"RPUSH {keys[2]} job")
        cluster.wait(leaves_after_s)
        worker.close()
        cluster.wait(1)
        assert client.ask(f"LPOP {keys[2]} 9") == ["job"]
