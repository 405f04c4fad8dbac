"""Reads that keep a lease beside steady writes never go back in time, also when their primary fails.

Storms read too rarely to have a lease. Here, each key has one writer with rising numbers. A read must show at
least what any reply before its start has shown or acknowledged.
"""

import random
from itertools import count

import pytest

from tests.items import SHARDED
from tests.sim.test_storms import FIRST, KIND_SEEDS
from trio_dynomite.coordinator.replication import leased
from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.slow
FAULTS = (
    lambda cluster: cluster.kill("a1"),
    lambda cluster: cluster.kill("a1", power=True),
    lambda cluster: cluster.pause("a1"),
    lambda cluster: cluster.isolate("a1"),
    lambda cluster: cluster.cut("a1", "b1 c1", is_one_way=True),
    lambda cluster: cluster.reset_connections("a1"),
    lambda cluster: cluster.kill("b1"),
)


def outdated_reads(seed: int) -> list[str]:
    rng = random.Random(seed)
    nodes, storage = rng.choice(["a1 b1 c1", SHARDED]), rng.choice(["memory", "rocksdb"])
    cluster = SimCluster.started(nodes, storage=storage, seed=seed)
    cluster.start_proxies("p1")
    for replica in ("b1", "c1"):
        cluster.delay("a1", replica, rng.uniform(0.001, 0.012), is_one_way=True)
    keys = [cluster.key_of("a1", name) for name in "xyz"]
    far = cluster.key_of(nodes.split()[1], "far")
    known, outdated = dict.fromkeys(keys, 0), []

    def keep(node, ask) -> None:
        client = cluster.connect(node)

        def go_on() -> None:
            commands, check = ask()

            def replied(replies) -> None:
                has_failed = any(isinstance(reply, ErrorReply) for reply in replies)
                if not has_failed:
                    check(replies)
                cluster.after(0.1 if has_failed else rng.uniform(0, 0.02), go_on)

            client.send(*commands, then=replied)

        go_on()

    def writer(key):
        numbers = count(1)

        def ask():
            number = next(numbers)
            command = f"MSET {key} {number} {far} 0" if rng.random() < 0.1 else f"SET {key} {number}"
            return [command], lambda replies: known.update({key: max(known[key], number)})

        return ask

    def read():
        least = {key: known[key] for key in rng.sample(keys, rng.randint(1, 2))}

        def check(replies) -> None:
            for key, reply in zip(least, replies, strict=True):
                known[key] = max(known[key], int(reply or 0))
                if int(reply or 0) < least[key]:
                    outdated.append(f"{key} is {reply} after {least[key]}, at {cluster.now_s}")

        return [f"GET {key}" for key in least], check

    for key in keys:
        keep(rng.choice(["a1", "b1", "p1"]), writer(key))
    for node in ("a1", "a1", "b1", "c1", "p1"):
        keep(node, read)
    cluster.wait(rng.uniform(0.4, 0.6))
    rng.choice(FAULTS)(cluster)
    cluster.wait(1.5)
    cluster.heal()
    cluster.resume()
    cluster.wait(0.3)
    assert min(known.values()) > 0
    return outdated


@pytest.mark.parametrize("seed", range(FIRST, FIRST + KIND_SEEDS))
def test_no_read_goes_back_in_time(seed):
    assert outdated_reads(seed) == []


def test_a_primary_that_shows_uncommitted_writes_is_found(monkeypatch):
    monkeypatch.setattr(leased, "_keys_written", lambda batch: set())

    assert any(map(outdated_reads, range(20)))
