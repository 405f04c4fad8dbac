"""Racks join while replicas lag, hang and restart. No quorum write is lost, and `status` explains each error.

`JOIN_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os
import random
from functools import partial
from itertools import product
from operator import setitem

import pytest
from attrs import define, field

from tests.sim.old.joining import a_node, nobody_yet
from tests.sim.old.start_storms import FIRST, MEMORY, Cluster, Story
from trio_dynomite.admin.availability import Levels, availability_of
from trio_dynomite.model import Level
from trio_dynomite.server.report.report import report_of
from trio_dynomite.server.report.troubles import Troubles
from trio_dynomite.testing.disk import SimDisk
from trio_dynomite.testing.sim_node import SimNode

SEEDS = int(os.environ.get("JOIN_SEEDS", "3"))
QUORUMS = Levels(Level.DC_QUORUM, Level.DC_QUORUM)
PROBES = [b"probe:%d" % number for number in range(6)]
GAPS_S = [0.0, 0.0, 0.02, 0.3, 2.0, 4.0]


class Running(Cluster):
    @property
    def up(self) -> list[SimNode]:
        """A node that hangs would run its clients' writes out of order."""
        return [node for node in super().up if not node.is_paused]


@define(eq=False, repr=False)
class Joins(Story):
    coming: list[SimNode] = field(factory=list)

    def note(self, node: SimNode, what: str) -> None:
        self.simulation.note(node.name)(what)

    def hang(self, node: SimNode) -> None:
        self.note(node, "HANG")
        node.pause()

    def resume(self, node: SimNode) -> None:
        self.note(node, "RESUME")
        node.resume()

    def join(self) -> None:
        self.ours.nodes.append(node := self.coming.pop(0))
        self.ours.start(node)

    def storm(self) -> None:
        """Only two replicas get the last writes. One of them restarts, and the other is away."""
        ours, rng = self.ours, self.rng
        lagging, restarting, away = rng.sample(ours.nodes, 3)
        self.hang(lagging)
        self.wait(4.0)
        is_stopped = away.disk is not None and rng.random() < 0.5  # in memory, its writes would be lost
        (ours.stop if is_stopped else self.hang)(away)
        ours.stop(restarting)
        steps = [lambda: self.resume(lagging), lambda: ours.start(restarting)]
        steps += [self.join] * rng.randint(0, len(self.coming))
        for step in rng.sample(steps, len(steps)):
            step()
            self.wait(rng.choice(GAPS_S))
        self.wait(6.0)
        self.assert_errors_are_explained()
        self.assert_status_predicts(b"GET", "is_readable")
        self.assert_status_predicts(b"DEL", "is_writable")
        self.resume(away)
        self.heal()

    def assert_errors_are_explained(self) -> None:
        running = self.ours.up
        kinds = {trouble.kind for node in running for trouble in Troubles(node.front).look()}
        if 2 * len(running) <= len(self.ours.nodes) or kinds:
            return
        for node in [node for node in running if node.is_serving]:
            reply = self.simulation.ask(node.name, Level.DC_QUORUM, b"GET", b"any")
            assert not reply.startswith(b"-"), f"unexplained: {node.name}: {reply!r}"

    def assert_status_predicts(self, command: bytes, promise: str) -> None:
        """Through each node, the command works on the keys of which its `status` says so, and no others."""
        running, said, replies = self.ours.up, {}, {}
        for node in running:
            node.front.read_level = node.front.write_level = Level.DC_QUORUM
        reports = {node.name: report_of(node.front) for node in running}
        for node, key in product([node for node in running if node.is_serving], PROBES):
            availability = availability_of(node.engine, node.engine.node.datacenter, QUORUMS, reports)
            (part,) = availability.at(node.engine.table.view.partitioner.position(key))["ranges"]
            said[what := (node.name, key)] = part[promise]
            self.simulation.call(node.name, Level.DC_QUORUM, [command, key], partial(setitem, replies, what))
        self.wait(2.5)
        wrong = {what: replies[what] for what in said if said[what] == replies[what].startswith(b"-")}
        assert not wrong, f"{promise} is wrong: {wrong}"


@pytest.mark.parametrize("seed", sorted({48, *range(FIRST, FIRST + SEEDS)}))
def test_racks_that_join_keep_the_quorum_writes(seed: int) -> None:
    rng, simulation = random.Random(seed), nobody_yet(seed)
    disks = rng.choice([0.0, 0.0, 0.5, 0.5, 1.0])
    nodes = [simulation.add(a_node(name, f"rack of {name}"), [*"abc"]) for name in "abcde"]
    for node in nodes:
        node.disk = SimDisk(random.Random(rng.random())) if rng.random() < disks else None
    simulation.note("all")("DISKS", on=[node.name for node in nodes if node.disk])
    ours = Running(simulation, rng, "ours", MEMORY, nodes[:3], listed=[*"abc"])
    story = Joins(simulation, rng, ours, coming=nodes[3:])
    try:
        story.start(ours, ours.nodes, [0.0])
        story.heal()
        story.wait(4.0)
        ours.send_requests()
        story.storm()
    finally:
        print(*simulation.notes, sep="\n")
