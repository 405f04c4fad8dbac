"""Two datacenters that cannot see each other write every type, and are one again when they can."""

from random import Random
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

SIDES = {"here": ["a1", "b1", "c1"], "there": ["x1", "y1", "z1"]}
UNIONS = {"HSET hash {} v": "HKEYS hash", "SADD set {}": "SMEMBERS set", "ZADD zset 1 {}": "ZRANGE zset 0 -1"}
COUNTERS = {"INCRBY n {}": "GET n", "HINCRBY hn n {}": "HGET hn n", "ZINCRBY zn {} n": "ZSCORE zn n"}
WHOLE = ("SET string {}", "RPUSH list {}", "XADD stream * f {}")


class Datacenters:
    """Two of three racks each, whose clocks differ a little."""

    def __init__(self, seed: int) -> None:
        self.cluster, self.rng = SimCluster.started("a1 b1 c1 x1 y1 z1", seed=seed), Random(seed)
        for node in self.cluster.nodes:
            self.cluster.set_clock(node, self.rng.uniform(-0.3, 0.3))

    def part(self) -> None:
        self.cluster.isolate(" ".join(SIDES["here"]))
        self.cluster.wait(2)

    def write(self, side: str, command: str) -> None:
        assert not isinstance(self.cluster.ask(self.rng.choice(SIDES[side]), command), ErrorReply)

    def heal(self) -> None:
        self.cluster.heal()
        self.cluster.wait(5)
        assert self.cluster.why_unsettled() == ""
        assert self.cluster.differences() == []
        assert self.cluster.total("digests_drifted") == self.cluster.total("internal_errors") == 0

    def copies(self, command: str) -> list[Any]:
        return [self.cluster.ask(node, command, level="DC_ONE") for node in self.cluster.nodes]


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(3))
def test_partitioned_datacenters_merge_their_elements_and_add_up_their_counters(seed: int) -> None:
    both = Datacenters(seed)
    both.write("here", "SADD removed gone stays")
    both.cluster.wait(0.1)
    both.part()

    for number in range(4):
        for side, step in (("here", 1), ("there", 10)):
            for add in UNIONS:
                both.write(side, add.format(f"{side}{number}"))
            for count in COUNTERS:
                both.write(side, count.format(step))
            for put in WHOLE:
                both.write(side, put.format(side))
    both.write("there", "SREM removed gone")
    both.heal()

    everything = {f"{side}{number}" for side in SIDES for number in range(4)}
    for read in UNIONS.values():
        assert list(map(set, both.copies(read))) == [everything] * 6, read
    for read in COUNTERS.values():
        assert both.copies(read) == ["44"] * 6, read
    assert both.copies("SMEMBERS removed") == [["stays"]] * 6


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(3))
def test_the_datacenter_that_wrote_last_wins_strings_lists_and_streams(seed: int) -> None:
    both = Datacenters(seed)
    both.part()

    for side in ("here", "there", "here"):
        for put in WHOLE:
            both.write(side, put.format(side))
        both.cluster.wait(1)
    both.heal()

    assert both.copies("GET string") == ["here"] * 6
    assert both.copies("LRANGE list 0 -1") == [["here", "here"]] * 6
    for entries in both.copies("XRANGE stream - +"):
        assert [fields for _, fields in entries] == [["f", "here"]] * 2
