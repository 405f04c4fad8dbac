"""After a full stop in which all racks but one have lost their data, no key reads as absent.

The nodes have mixed engines, and some get another. `[[nodes]]` is edited, new nodes are added, and all start
and restart in any order. `LOSS_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os
import random

import pytest
from attrs import define, evolve, field

from tests.sim.old.joining import delete_beside, read_together, wait_serving
from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level
from trio_dynomite.testing.disk import SimDirectory, SimDisk
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("LOSS_SEEDS", "8"))
KEYS, VALUE = [b"k%dx" % number for number in range(16)], b"$1\r\nv\r\n"
MEMORY, SNAPSHOTS, SERVER, DISK = "memory", "snapshots", "server", "disk"
LISTED, LISTED_SEEDS, TOKENS, JOINS = "listed", "listed seeds", "tokens", "joins"
"""What the files name. With the last two, each has only its own node."""
REPAIR = Repair(tombstone_grace=1.0)
Nodes = list[NodeSettings]


def give(node: SimNode, engine: str, rng: random.Random) -> None:
    """Give a stopped node an engine without data."""
    own_rng = random.Random(rng.random())
    node.disk = SimDisk(own_rng) if engine in (SNAPSHOTS, DISK) else None
    node.server = SimServer(node.simulation.timeline, own_rng) if engine == SERVER else None
    node.directory = SimDirectory() if engine in (SNAPSHOTS, SERVER) else None


def edited(rng: random.Random, racks: list[Nodes], widths: list[int], files: str) -> Nodes:
    """Return the nodes after an edit. Each rack has a spare node, and the last rack is spare."""
    nodes = racks[-1][: rng.choice([0, 1, 1, 2])]
    for rack, width in reversed(list(zip(racks, widths, strict=False))):
        used, spare = rack[:width], rack[width]
        ways = [used, used, [*used, spare]]
        if files == LISTED:
            ways += [used[::-1], [spare, *used], [*used[1:], spare], used[1:]]
        nodes = rng.choice(ways) + nodes
    return nodes


@define(eq=False)
class Story:
    simulation: Simulation
    rng: random.Random
    files: str
    nodes: Nodes = field(factory=list)
    """The nodes since the last edit."""
    outdated: set[str] = field(factory=set)
    """Those that still have the file from before it."""
    keepers: list[str] = field(factory=list)
    """The nodes that keep their data."""
    new: set[str] = field(factory=set)
    """The nodes whose directory tells nothing of the cluster."""
    unaware: set[str] = field(factory=set)
    """The new nodes that have met no older one, so that they cannot tell their start from a cold one."""
    cut_off: set[str] = field(factory=set)
    clusters: set[int] = field(factory=set)
    """The ids that the nodes have had."""

    @property
    def listed(self) -> list[str]:
        return [node.name for node in self.nodes]

    @property
    def up(self) -> list[str]:
        return [name for name, node in self.simulation.nodes.items() if node.is_up]

    @property
    def down(self) -> list[str]:
        return [name for name in self.listed if name not in self.up]

    @property
    def is_split(self) -> bool:
        """Whether new nodes have begun a cluster of their own, with an id or a plan."""
        rosters = [self.simulation.nodes[name].engine.roster for name in self.unaware.intersection(self.up)]
        has_plan = any([one.members.plans.plan and not one.identity.founders for one in rosters])
        return has_plan or len(self.clusters - {0}) > 1

    def edit(self, nodes: Nodes) -> None:
        self.nodes = nodes
        self.outdated.clear()
        self.simulation.note("all")("EDIT", nodes=self.listed)

    def begin(self, nodes: Nodes) -> None:
        simulation = self.simulation
        self.edit(nodes)
        self.start(*self.down)
        simulation.run_for(7.0)  # until the cluster has its id
        wait_serving(simulation, *self.listed)
        for key in KEYS:
            assert simulation.ask(nodes[0].name, Level.DC_QUORUM, b"SET", key, b"v") == b"+OK\r\n"
        simulation.run_for(2.5)

    def give_file(self, node: SimNode) -> None:
        cluster = evolve(node.settings.cluster, seeds=None if self.files == LISTED else ())
        named = [own for own in self.nodes if own.name == node.name or self.files in (LISTED, LISTED_SEEDS)]
        node.settings = evolve(node.settings, cluster=cluster, nodes=tuple(named))

    def start(self, *names: str) -> None:
        for name in names:
            if self.rng.random() < 0.3:
                self.outdated.discard(name)
            if name not in self.outdated:
                self.give_file(self.simulation.nodes[name])
            self.simulation.note(name)("START_OLD" if name in self.outdated else "START")
            self.simulation.restart(name)

    def stop(self, *names: str) -> None:
        for name in names:
            node = self.simulation.nodes[name]
            self.simulation.note(name)("STOP")
            self.clusters.add(node.engine.roster.identity.cluster)
            self.rng.choice([node.stop, node.crash])()
            if name in self.new and not (node.disk or node.server):
                self.unaware.add(name)

    def lose_data(self, name: str) -> None:
        node, chance = self.simulation.nodes[name], self.rng.random()
        if chance < 0.1:
            give(node, self.rng.choice([MEMORY, DISK]), self.rng)
            node.remembered = b""
            self.new.add(name)
        elif node.directory is not None:
            (node.server or node.disk).restore(None)
            node.directory.has_damaged = node.server is None
        elif chance < 0.3:
            give(node, DISK, self.rng)
        self.simulation.note(name)("LOSES", is_wiped=name in self.new, has_disk=bool(node.disk))

    def replies(self, name: str, level: Level) -> set[bytes]:
        return read_together(self.simulation, name, level, KEYS, step_s=0.05)

    def leave_tombstones(self) -> None:
        if serving := [name for name in self.up if self.simulation.nodes[name].is_serving]:
            delete_beside(self.simulation, serving[0], KEYS)

    def check(self) -> None:
        nodes = self.simulation.nodes
        for name in self.unaware.intersection(self.up):
            met = {peer.name for peer in nodes[name].engine.roster.peers.values() if peer.is_open}
            # A link stays open for a moment after a cut, but brings no news.
            if name not in self.cut_off and met - self.unaware - self.cut_off:
                self.unaware.remove(name)
        serving = [name for name in self.up if nodes[name].is_serving and name not in self.unaware]
        for name in self.rng.sample(serving, min(2, len(serving))):
            replies = self.replies(name, self.rng.choice([Level.DC_ONE, Level.DC_ONE, Level.DC_QUORUM]))
            assert all([one == VALUE or one.startswith(b"-") for one in replies]), f"absent: {name}"

    def step(self) -> None:
        rng, chance = self.rng, self.rng.random()
        early = [name for name in self.down if name not in self.keepers or rng.random() < 0.15]
        if (chance < 0.55 or not self.up) and early:
            self.start(*rng.sample(early, rng.choice([1, rng.randint(1, len(early))])))
        elif chance > 0.9:
            self.simulation.network.heal()
            self.simulation.isolate(names := rng.sample(self.listed, rng.choice([0, 1, 1])))
            self.cut_off = set(names)
            self.simulation.note("all")("CUT", names=names)
        elif self.up:
            self.stop(*(names := rng.sample(self.up, rng.choice([1, rng.randint(1, len(self.up))]))))
            self.start(*[name for name in names if rng.random() < 0.7])
        self.simulation.run_for(rng.choice([0.05, 0.5, 4.0, 4.0, 7.0]))
        self.clusters |= {self.simulation.nodes[name].engine.roster.identity.cluster for name in self.up}
        if not self.is_split:
            self.check()
            self.leave_tombstones()

    def heal(self) -> None:
        simulation = self.simulation
        simulation.network.heal()
        self.stop(*[name for name in self.up if name in self.outdated])
        self.outdated.clear()
        self.start(*self.down)
        simulation.run_for(2.0)
        end_s = simulation.timeline.now_s + 20.0
        for name in self.listed:
            while why := why_not_ready(simulation.nodes[name].engine) or self.why_refused(name):
                assert simulation.timeline.now_s < end_s, f"stuck: {name}: {why}"
                simulation.run_for(0.5)

    def why_refused(self, name: str) -> set[bytes]:
        replies = self.replies(name, Level.DC_QUORUM) - {VALUE}
        assert all([one.startswith(b"-") for one in replies]), f"lost: {name}"
        return replies


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_last_copy_is_awaited_after_a_full_stop(seed: int) -> None:
    rng = random.Random(seed)
    widths = [rng.choice([1, 1, 2]) for _ in range(rng.choice([2, 3, 3]))]
    files = rng.choice([LISTED, LISTED, LISTED_SEEDS, TOKENS, JOINS])
    simulation = Simulation(layout([3] * (len(widths) + 1), repair=REPAIR), seed=seed)
    nodes = list(simulation.settings.nodes)
    if files == TOKENS:
        nodes = [evolve(node, tokens=(63 - 20 * (at % 3),)) for at, node in enumerate(nodes)]
    elif files == JOINS:
        nodes = [evolve(node, joins=at % 3 > 0) for at, node in enumerate(nodes)]
    racks = [nodes[at : at + 3] for at in range(0, len(nodes), 3)]
    before = [node for rack, width in zip(racks, widths, strict=False) for node in rack[:width]]
    kept = rng.randrange(len(widths))
    engines = [rng.choice([MEMORY, MEMORY, MEMORY, SNAPSHOTS, SERVER]) for _ in racks]
    engines[kept], engines[-1] = rng.choice([DISK, DISK, DISK, SERVER]), rng.choice([MEMORY, DISK])
    for rack, engine in zip(racks, engines, strict=True):
        for own in rack:
            give(simulation.nodes[own.name], engine, rng)
            simulation.nodes[own.name].seeds = [one[0].name for one in racks[: len(widths)]]
    simulation.note("all")("LAYOUT", files=files, engines=engines, widths=widths)
    story = Story(simulation, rng, files, keepers=[own.name for own in racks[kept][: widths[kept]]])
    try:
        story.begin(before)
        story.stop(*story.up)
        simulation.run_for(0.1)
        for name in story.listed:
            if name not in story.keepers:
                story.lose_data(name)
        after = edited(rng, racks, widths, files)
        story.new |= {own.name for own in nodes if own not in before}
        story.unaware |= story.new
        story.edit(after)
        story.outdated = {own.name for own in before if own in after and rng.random() < 0.15}
        for _ in range(rng.randrange(3, 10)):
            story.step()
            if story.is_split:
                pytest.skip("the new nodes have begun a cluster of their own")
            if files == LISTED and rng.random() < 0.1:
                story.stop(*story.up)
                story.edit(after := list(dict.fromkeys(edited(rng, racks, widths, files) + after)))
        if deleted := [own for own in before if own not in after and own.name in story.keepers]:
            story.stop(*story.up)
            story.edit([*after, *deleted])
        story.heal()
    finally:
        print(*simulation.notes, sep="\n")


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS // 2))
def test_keys_survive_edits_that_some_nodes_miss(seed: int) -> None:
    rng = random.Random(seed)
    simulation = Simulation(layout([3] * rng.choice([1, 1, 2, 3]), repair=REPAIR), seed=seed)
    simulation.give_disks()
    nodes = simulation.settings.nodes
    racks = [list(nodes[at : at + 3]) for at in range(0, len(nodes), 3)]
    widths = [rng.randint(1, 3) for _ in racks]
    story = Story(simulation, rng, LISTED)
    try:
        story.begin([node for rack, width in zip(racks, widths, strict=True) for node in rack[:width]])
        story.new = set(simulation.nodes).difference(story.listed)
        story.unaware |= story.new
        for _ in range(rng.randrange(2, 5)):
            story.stop(*story.up)
            at = rng.randrange(len(racks))
            widths[at] = rng.randint(widths[at], 3)
            racks[at][: widths[at]] = rng.sample(racks[at][: widths[at]], widths[at])
            story.edit([node for rack, width in zip(racks, widths, strict=True) for node in rack[:width]])
            for _ in range(rng.randrange(1, 5)):
                story.step()
                if story.is_split:
                    pytest.skip("the new nodes have begun a cluster of their own")
        story.heal()
    finally:
        print(*simulation.notes, sep="\n")
