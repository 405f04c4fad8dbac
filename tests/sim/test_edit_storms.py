"""Edits of `[[nodes]]` lose no quorum write, while nodes start in any order and one has lost its data.

Before each edit, one replica misses a write and another loses it, so that a third has the only copy.
After it, that replica loses its data again, or the edit is undone and repeated.
`EDIT_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os
import random
from functools import partial

import pytest
from attrs import define, evolve, field

from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.admin.states import enter
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Repair
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.replies import bulk
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.disk import SimDisk
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.slow_disk import SlowDisk
from trio_dynomite.topology import changes

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("EDIT_SEEDS", "4"))
Item = tuple[bytes, ...]
"""A key, a key and a field, or MULTI and the keys of a transaction."""
TAGS = [b"{%d}" % number for number in (701, 695, 325, 1459, 1676, 481, 0, 1)]
TOKENS, LAST_TOKEN = (1375429731, 1383429731, 1387429731, 1 << 31), 3530913377
"""With murmur and 64 slots, the first six tags share a slot, which the first three tokens divide."""
ITEMS = [(tag + name,) for tag in TAGS for name in (b"a", b"b")] + [
    (tag + b"hash", name) for tag in TAGS[:6] for name in (b"a", b"b", b"c")
]
COUNTERS = [(tag + b"count",) for tag in TAGS[:6]]
PAIRS = [(b"MULTI", TAGS[at] + b"left", TAGS[at + at % 2] + b"right%d" % at) for at in range(6)]
ABSENT, FAR = b"$-1\r\n", "d2r1n1"
Nodes = list[NodeSettings]


def on(item: Item, command: bytes, *rest: bytes) -> list[list[bytes]]:
    if item in PAIRS:
        return [[command, key, *rest] for key in item[1:]]
    return [[b"H" * (len(item) - 1) + command, *item, *rest]]


def shown(item: Item, value: bytes) -> bytes:
    """Return the reply to a read of an item that has this value."""
    return b"*2\r\n" + 2 * value if item in PAIRS else value


def lists(rng: random.Random, nodes: Nodes, racks: int, *, has_seeds: bool) -> tuple[Nodes, Nodes]:
    """Return `[[nodes]]` before and after an edit that adds racks, and adds, reorders or deletes nodes."""
    width, before, after = rng.choice([1, 1, 2]), Nodes(), Nodes()
    how = rng.choice(["keep", "grow"] if has_seeds else ["keep", "grow", "grow", "swap", "swap", "delete"])
    for number in range(len(nodes) // 2):
        pair = nodes[2 * number : 2 * number + 2]
        before += pair[:width] if number < racks else []
        changed = {"grow": pair, "swap": pair[:width][::-1]}.get(how) if rng.random() < 0.6 else None
        after += changed or pair[:width]
    if how == "delete" and racks >= 3:
        after.remove(rng.choice(before))
    far = [node for node in nodes if node.name == FAR]
    return before + far, after + far


def with_tokens(nodes: Nodes, tokens: dict[str, int]) -> Nodes:
    """Give the first node of each rack its token, and the second the last one."""
    firsts = {(node.datacenter, node.rack): node for node in reversed(nodes)}.values()
    return [evolve(node, tokens=(tokens[node.rack] if node in firsts else LAST_TOKEN,)) for node in nodes]


def back_up(node: SimNode) -> bytes | None:
    return node.disk.back_up() if type(node.disk) is SimDisk else None


def restore(node: SimNode, backup: bytes | None) -> None:
    if node.server is not None:
        node.server = SimServer(node.server.timeline, node.server.rng)
    elif isinstance(node.disk, SlowDisk):
        node.disk = SlowDisk(node.disk.rng, node=node, timeline=node.disk.timeline)
    else:
        node.disk.restore(backup)


@define(eq=False)
class Story:
    """A cluster, and the values that its keys may have."""

    simulation: Simulation
    rng: random.Random
    listed: list[str] = field(factory=list)
    outdated: set[str] = field(factory=set)
    """The nodes that still run with the former list."""
    new: set[str] = field(factory=set)
    """The nodes that were added or wiped."""
    cut: set[str] = field(factory=set)
    leaving: set[str] = field(factory=set)
    backups: dict[str, bytes | None] = field(factory=dict)
    drained: set[str] = field(factory=set)
    in_memory: set[str] = field(factory=set)
    possible: dict[Item, set[bytes]] = field(
        factory=lambda: {item: {shown(item, ABSENT)} for item in ITEMS + PAIRS + COUNTERS}
    )

    @property
    def up(self) -> list[str]:
        return [name for name, node in self.simulation.nodes.items() if node.is_up]

    @property
    def down(self) -> list[str]:
        return [name for name in self.listed if name not in self.up]

    @property
    def ready(self) -> list[str]:
        return [name for name in self.up if not why_not_ready(self.simulation.nodes[name].engine)]

    def some_ready(self, count: int) -> list[str]:
        near = [name for name in self.ready if name != FAR and name not in self.leaving]
        return self.rng.sample(near, min(count, len(near)))

    def edit(self, nodes: Nodes, *, may_run_on: bool = False) -> None:
        for node in self.simulation.nodes.values():
            node.settings = evolve(node.settings, nodes=tuple(nodes))
        self.listed, self.outdated = [node.name for node in nodes], set(self.up)
        self.simulation.note("all")("edit", nodes=self.listed)
        unlisted = [name for name in self.up if name not in self.listed]
        self.stop(*[name for name in unlisted if not may_run_on or self.rng.random() < 0.5])

    def start(self, *names: str) -> None:
        for name in names:
            self.simulation.note(name)("start")
            self.simulation.restart(name)

    def stop(self, *names: str) -> None:
        for name in filter(self.up.__contains__, names):
            self.simulation.note(name)("stop")
            self.simulation.crash(name)
            self.outdated.discard(name)
            self.drained.discard(name)
            self.new.update(self.in_memory & {name})

    def drain(self, name: str) -> None:
        """Drain a node, or let a drained one serve again."""
        node = self.simulation.nodes[name]
        self.drained ^= {name}
        state = NodeState.STANDBY if name in self.drained else NodeState.NORMAL
        node.turn(lambda: enter(node.engine, state))
        self.simulation.note(name)("drain", state=state.name)

    def ask_all(self, name: str, commands: dict[Item, list[list[bytes]]]) -> dict[Item, bytes]:
        simulation, replies = self.simulation, dict[Item, bytes]()
        for item, requests in commands.items():
            on_reply = partial(replies.__setitem__, item)
            if item in PAIRS:
                simulation.transact(name, Level.DC_QUORUM, requests, on_reply, lanes=Lanes())
            else:
                simulation.call(name, Level.DC_QUORUM, *requests, on_reply, Lanes())
        end_s = simulation.timeline.now_s + 6.0
        while len(replies) < len(commands):
            assert simulation.timeline.now_s < end_s, f"{name} does not reply"
            simulation.run_for(0.1)
        errors = {reply for reply in replies.values() if reply.startswith(b"-")}
        simulation.note(name)(commands[ITEMS[0]][0][0].decode(), errors=sorted(errors))
        return replies

    def write(self, name: str) -> None:
        value, deleted = b"%.2f" % self.simulation.timeline.now_s, self.rng.sample(ITEMS + PAIRS, 7)
        commands = {
            item: on(item, b"DEL") if item in deleted else on(item, b"SET", value) for item in ITEMS + PAIRS
        } | {item: on(item, b"INCR") for item in COUNTERS}
        for item, reply in self.ask_all(name, commands).items():
            if item in COUNTERS:
                written = {bulk(b"%d" % (int(parsed(one) or 0) + 1)) for one in self.possible[item]}
            else:
                written = {shown(item, ABSENT if item in deleted else bulk(value))}
            if not reply.startswith(b"-"):
                self.possible[item] = written
            elif reply.startswith(b"-UNKNOWN"):
                self.possible[item] |= written

    def read(self, name: str, *, may_fail: bool) -> None:
        for item, reply in self.ask_all(name, {item: on(item, b"GET") for item in self.possible}).items():
            assert reply in self.possible[item] or (may_fail and reply.startswith(b"-")), (name, item)

    def forget(self, name: str, at: str) -> None:
        replies = list[object]()
        connection = Connection.open(self.simulation.nodes[at], Level.DC_ONE)
        connection.send([[b"CLUSTER", b"FORGET", name.encode()]], [replies.append])
        self.simulation.run_for(3.0)
        (reply,) = replies
        self.simulation.note(at)("forget", name=name, reply=reply)
        if not isinstance(reply, Exception):
            self.listed.remove(name)

    def remove(self, name: str, at: str) -> None:
        node = self.simulation.nodes[at]
        edit = partial(changes.remove, names=[name], whole_racks=True)
        proposal = Proposal(
            edit, lambda why: self.simulation.note(at)("remove", name=name, why=why), leavers=[name]
        )
        node.turn(lambda: node.engine.moves.proposals.add(proposal))
        self.leaving.add(name)

    def leave_one_copy(self, racks: int) -> str:
        """Write all keys twice. Return a node that may have the only copy of the second values."""
        simulation, rng = self.simulation, self.rng
        by_rack = [[name for name in self.listed if name.startswith(f"d1r{at + 1}")] for at in range(racks)]
        holder, *others = [rng.choice(names) for names in rng.sample(by_rack, racks)]
        self.write(holder)
        simulation.run_for(rng.choice([0.1, 2.0, 2.0]))
        self.backups = {name: back_up(simulation.nodes[name]) for name in others[:1]}
        self.stop(*others[1:2])
        simulation.run_for(2.0)
        self.write(*self.some_ready(1))
        simulation.run_for(rng.choice([0.0, 2.0, 2.0]))
        return holder

    def lose_writes(self) -> None:
        """Wipe a node, or give it a backup from before the edit."""
        for name, backup in self.backups.items():
            self.stop(name)
            is_wiped = backup is None or self.rng.random() < 0.3
            self.simulation.note(name)("loses", all=is_wiped)
            restore(self.simulation.nodes[name], None if is_wiped else backup)
            self.new.update([name] if is_wiped else [])

    def step(self, holder: str, *, has_seeds: bool) -> None:
        rng, chance = self.rng, self.rng.random()
        may_shrink = has_seeds and not self.in_memory  # what is left might be in memory only
        early = [name for name in self.down if name != holder or rng.random() < 0.15]
        if set(self.up) <= self.cut | self.new:  # added nodes would take this for a new cluster
            early = [name for name in early if self.simulation.nodes[name].run_number]
        if chance < 0.45 and early:
            self.start(*rng.sample(early, rng.randint(1, len(early))))
        elif 0.45 <= chance < 0.5 and (names := sorted(self.drained) or self.some_ready(1)):
            self.drain(*names)
        elif chance < 0.56:
            self.simulation.network.heal()
            self.cut = {rng.choice(self.listed)}
            self.simulation.isolate(self.cut)
            self.simulation.note("all")("cut", names=self.cut)
        elif chance < 0.68 and self.up:
            self.stop(name := rng.choice(self.up))
            if rng.random() < 0.7 and name in self.listed:
                self.start(name)
        elif chance < 0.78 and may_shrink and self.down and self.ready:
            self.forget(rng.choice(self.down), rng.choice(self.ready))
        elif chance < 0.9 and may_shrink and self.ready:
            self.remove(rng.choice(self.listed), rng.choice(self.ready))
        else:
            for name in self.some_ready(1):
                self.write(name)
        self.simulation.run_for(rng.choice([0.05, 0.5, 2.0, 5.0, 5.0]))
        for name in self.some_ready(2):
            self.read(name, may_fail=True)

    def storm(self, holder: str, *, has_seeds: bool, may_wait: bool = False) -> None:
        for _ in range(self.rng.randrange(3, 10)):
            self.step(holder, has_seeds=has_seeds)
        self.cut = set()
        self.simulation.network.heal()
        for name in sorted(self.drained):
            self.drain(name)
        self.start(*self.down)
        for name in sorted(self.outdated.intersection(self.listed)):
            self.simulation.run_for(5.0)
            self.stop(name)
            self.start(name)
        self.simulation.run_for(12.0)
        assert may_wait or set(self.ready) >= set(self.listed) - self.leaving
        for name in self.some_ready(len(self.listed)):
            self.read(name, may_fail=may_wait)


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_edit_loses_no_quorum_write(seed: int) -> None:
    rng = random.Random(seed)
    racks, has_seeds = rng.choice([1, 2, *[3] * 8]), rng.random() < 0.5
    far = [[1]] if rng.random() < 0.2 else []
    repair = Repair(interval=rng.choice([0, 0.5]), tombstone_grace=0.3)
    near, partitioner = [2] * (racks + rng.choice([0, 0, 1, 2])), rng.choice(["murmur", "slots", "slots"])
    simulation = Simulation(layout(near, *far, partitioner=partitioner, repair=repair), seed=seed)
    kind = rng.choice(["disks", "disks", "disks", "slow_disks", "servers", "memory"])
    getattr(simulation, f"give_{kind.replace('memory', 'disks')}")()
    for node in simulation.nodes.values():
        cluster = evolve(node.settings.cluster, seeds=() if has_seeds else None)
        consistency = evolve(node.settings.consistency, write=Level.DC_QUORUM)
        node.settings = evolve(node.settings, cluster=cluster, consistency=consistency)
    before, after = lists(rng, list(simulation.settings.nodes), racks, has_seeds=has_seeds)
    story = Story(simulation, rng)
    is_whole = set(before) <= set(after)  # a deleted node has taken one copy already
    added = [node.name for node in after if node not in before]
    if partitioner == "murmur":
        tokens = {node.rack: rng.choice(TOKENS) for node in simulation.settings.nodes}
        before, after = with_tokens(before, tokens), with_tokens(after, tokens)
    if kind == "memory" and racks > 1 and is_whole:
        story.in_memory = {name for name in simulation.nodes if name.startswith("d1r1")}
        for name in story.in_memory:
            simulation.nodes[name].disk = None
    simulation.note("all")("storage", kind=kind, partitioner=partitioner, racks=racks, has_seeds=has_seeds)
    try:
        story.edit(before)
        story.start(*story.down)
        simulation.run_for(5.0)
        holder = story.leave_one_copy(racks)
        if is_whole and not story.in_memory and rng.random() < 0.7:
            story.lose_writes()
        if rng.random() < 0.6:
            story.stop(*story.up)
        story.edit(after)
        story.new.update(added)
        story.storm(holder, has_seeds=has_seeds)
        if not has_seeds and rng.random() < 0.5:
            story.edit(before, may_run_on=True)
            story.storm(holder, has_seeds=False, may_wait=True)
            story.edit(after)
            story.storm(holder, has_seeds=False)
        elif not (story.leaving or story.in_memory) and len(story.listed) == len(after) >= len(before):
            story.stop(*rng.sample(story.up, rng.randrange(len(story.up))))
            story.lose_writes()
            story.storm(holder, has_seeds=has_seeds)
    finally:
        print(*simulation.notes, sep="\n")


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS // 2))
def test_edits_that_some_nodes_miss_lose_no_quorum_write(seed: int) -> None:
    rng = random.Random(seed)
    simulation = Simulation(layout([3, rng.choice([1, 2]), 1], repair=Repair(tombstone_grace=0.3)), seed=seed)
    simulation.give_disks()
    story, nodes = Story(simulation, rng), list(simulation.settings.nodes)
    try:
        story.edit(nodes)
        story.start(*story.down)
        simulation.run_for(5.0)
        story.write(nodes[0].name)
        for _ in range(rng.randrange(2, 4)):
            story.stop(*story.up)
            story.edit(nodes := sorted(rng.sample(nodes, len(nodes)), key=lambda node: node.rack))
            for count in rng.randrange(2, 4), rng.randrange(2):
                story.start(*rng.sample(story.down, count))
                simulation.run_for(rng.choice([0.5, 5.0]))
            for name in story.some_ready(1):
                story.read(name, may_fail=True)
                story.write(name)
        story.storm(rng.choice(story.listed), has_seeds=False)
    finally:
        print(*simulation.notes, sep="\n")
