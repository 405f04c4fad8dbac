"""A change without any fault leaves no outcome unknown and stalls no client, also with more than three racks.

`CHANGE_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os
import random
from functools import partial

import pytest
from attrs import define, field

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "1")), int(os.environ.get("CHANGE_SEEDS", "1"))
KEYS = [f"key:{number}" for number in range(50)]
THREE, FOUR, FIVE = "a1 b1 c1", "a1 b1 c1 d1", "a1 b1 c1 d1 e1"
STEP_S = 0.25
"""The next step of a change comes within this time, except for the copying."""


@define(eq=False, repr=False)
class Clients:
    """Count at a quorum level, in pipelines, through a1, b1 and c1."""

    cluster: SimCluster
    rng: random.Random
    has_transactions: bool
    increments: int = 0
    longest_s: float = 0.0
    errors: list[str] = field(factory=list)
    running: int = 0
    is_ending: bool = False
    hurry_until_s: float = 0.0
    lines_seen: int = 0

    def begin(self):
        self.hurry_until_s, self.lines_seen = self.cluster.now_s + 0.07, len(self.cluster.log)
        for node in THREE.split() * 2:
            self.running += 1
            self.send(self.cluster.connect(node))

    def send(self, client):
        if self.is_ending:
            self.running -= 1
            return
        rng = self.rng
        keys = rng.sample(KEYS, rng.randint(1, 4))
        commands = [f"{rng.choice(['INCR', 'INCR', 'GET'])} {key}" for key in keys]
        if self.has_transactions and rng.random() < 0.3:
            commands = ["MULTI", *commands, "EXEC"]
        client.send(*commands, then=partial(self.replied, client, commands, self.cluster.now_s))

    def replied(self, client, commands, sent_s, replies):
        if commands[0] == "MULTI":
            commands = commands[1:-1]
            replies = replies[-1] if isinstance(replies[-1], list) else replies[-1:] * len(commands)
        for command, reply in zip(commands, replies, strict=True):
            if isinstance(reply, ErrorReply):
                self.errors.append(f"{self.cluster.now_s:.4f} {command}: {reply}")
            else:
                self.increments += command.startswith("INCR")
        self.longest_s = max(self.longest_s, self.cluster.now_s - sent_s)
        self.cluster.after(self.pause_s(), partial(self.send, client))

    def pause_s(self):
        """There is none while a switch may come. The time before that would take too long to simulate."""
        log, now_s = self.cluster.log, self.cluster.now_s
        if any([" plan." in line for line in log[self.lines_seen :]]):
            self.hurry_until_s = now_s + STEP_S
        self.lines_seen = len(log)
        return 0.0 if now_s < self.hurry_until_s else 0.03

    def end(self):
        self.is_ending = True
        self.cluster.wait_until(lambda: not self.running)
        # Requests that are under way at a switch may be refused, if later ones have overtaken them.
        assert [one for one in self.errors if "UNKNOWN" in one] == []
        assert len(self.errors) <= 8
        assert self.longest_s < 1.0
        assert sum(self.cluster.ask_each("a1", [f"INCRBY {key} 0" for key in KEYS])) == self.increments


def is_owner(cluster, node, at="a1"):
    return any([node in cluster.replicas(at, key) for key in KEYS])


def start_new(cluster, node, **table):
    cluster.add(node, settings={f"nodes.{node}.{key}": value for key, value in table.items()})
    cluster.start(node)
    cluster.wait_until(lambda: cluster.accepts_clients(node) and is_owner(cluster, node))


def add_rack(cluster):
    start_new(cluster, "n1")


def join_rack(cluster):
    start_new(cluster, "b2", joins=True)


def replace_node(cluster):
    start_new(cluster, "c2", replaces="c1")


def remove_rack(cluster):
    assert "error" not in cluster.admin("a1", "/api/plan", remove="c1", whole_racks=True)
    cluster.wait_until(lambda: not is_owner(cluster, "c1"))


def move_primaries(cluster):
    assert cluster.admin("a1", "/api/plan", primaries="one rack")["primaries"] == "one rack"


def drain_and_serve(cluster):
    for state in ("STANDBY", "NORMAL"):
        assert "error" not in cluster.admin("c1", "/api/state", state=state)
        cluster.wait(0.3)


def run_under_load(change, nodes, seed, *, has_transactions):
    cluster = SimCluster.started(nodes, seeds=THREE, seed=seed)
    clients = Clients(cluster, random.Random(seed), has_transactions)
    clients.begin()
    cluster.wait(0.05)
    try:
        change(cluster)
        cluster.wait(0.2)
        clients.end()
    finally:
        print(*cluster.log, *clients.errors, sep="\n")


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
@pytest.mark.parametrize(("nodes", "has_transactions"), [(THREE, True), (FOUR, False), (FIVE, True)])
@pytest.mark.parametrize(
    "change", [add_rack, join_rack, replace_node, remove_rack, move_primaries, drain_and_serve]
)
def test_a_change_under_load_stalls_no_client_and_loses_no_increment(change, nodes, has_transactions, seed):
    run_under_load(change, nodes, seed, has_transactions=has_transactions)


@pytest.mark.thorough
@pytest.mark.parametrize(("nodes", "seed"), [(THREE, 3), (FIVE, 5)])
def test_reads_of_keys_in_transactions_follow_a_new_ring(nodes, seed):
    run_under_load(add_rack, nodes, seed, has_transactions=True)


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(3))
def test_the_last_rack_writes_only_after_the_one_that_leaves(seed):
    cluster = SimCluster.started("a1 b1", seeds="a1 b1", seed=seed)
    cluster.delay("a1 b1", "a1 b1", 0.02)
    key, rng, replies = cluster.key_of("b1"), random.Random(seed), []

    def send(client, last=()):
        replies.extend(last)
        count = partial(client.send, f"INCR {key}", then=partial(send, client))
        if cluster.now_s < end_s:
            cluster.after(rng.uniform(0, 0.05), count)

    end_s = cluster.now_s + 1.5
    for node in ["a1", "b1"] * 8:
        send(cluster.connect(node))
    cluster.wait(0.3)
    assert "error" not in cluster.admin("a1", "/api/plan", remove="b1", whole_racks=True)
    cluster.wait(2)

    assert cluster.replicas("a1", key) == ["a1"]
    assert set(replies) == set(range(1, len(replies) + 1))
