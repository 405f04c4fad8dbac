"""Nodes are wiped, go back to copies of their data, and get newer copies back, as in `docs/storage.md`.

A model knows the values in each copy. After each outage, a key must have the newest value with which one of
its replicas has started. `Story.is_binding` has the exceptions of the sections "Lost files" and "Restore".
`COPY_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os
import random
from collections.abc import Callable, Iterable
from itertools import combinations
from typing import Any

import pytest
from attrs import define, evolve, field, frozen

from tests.sim.old.equal_slots import SOON
from tests.sim.old.joining import wait_serving
from tests.sim.old.status import problems
from tests.sim.planting import SEEDS_MAX
from trio_dynomite.cluster.peers.lost_ranges import LostRanges
from trio_dynomite.cluster.peers.returns import Returns
from trio_dynomite.cluster.peers.setbacks import Setbacks
from trio_dynomite.model import Level
from trio_dynomite.storage.tombstones import slots_with_garbage
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("COPY_SEEDS", "1"))
RACKS = [[1, 1], [1, 1], [1, 1, 1], [1, 1, 1], [2, 1], [2, 1], [2, 2], [2, 2], [1, 2, 2], [2, 3], [2, 2, 2]]
TAGS = [b"{k%dx}" % number for number in range(6)]
KEYS = [b"%b%d" % (tag, number) for tag in TAGS for number in range(5)]
OUTAGES, HEALING_S = 6, 10.0
GAPS_S = [0.0, 0.0, 0.05, 0.3, 1.5]
"""Between two starts. After the longest, a node has stopped waiting for the others."""


@frozen(order=True)
class Value:
    """The last SET or DEL of a key, and the increments since."""

    written_ms: int = 0
    is_set: bool = False
    increments: int = 0
    """Each adds a bit of its own."""

    @property
    def number(self) -> int:
        return self.is_set * self.written_ms * 10**9 + self.increments

    @property
    def reply(self) -> bytes:
        return b"$%d\r\n%d\r\n" % (len(str(self.number)), self.number) if self.number else b"$-1\r\n"


def merged(values: Iterable[Value]) -> Value:
    result = Value()
    for one in sorted(values):
        is_same = one.written_ms == result.written_ms
        result = evolve(one, increments=one.increments | result.increments * is_same)
    return result


@define(eq=False)
class Copy:
    """The data of one node at one time. By default, an empty directory."""

    taken_ms: int = 0
    values: dict[bytes, Value] = field(factory=dict)
    changed_ms: int = 0
    """The time of its newest SET or DEL."""
    content: bytes | None = None
    is_abandoned: bool = False
    """All replicas of one of its ranges have gone back to older data."""
    given_up: set[bytes] = field(factory=set)
    """The keys for which it may not be put back alone."""

    @property
    def newest_ms(self) -> int:
        return max([one.written_ms for one in self.values.values() if one.is_set], default=0)

    def of(self, key: bytes) -> Value:
        return self.values.get(key, Value())


@define(eq=False, repr=False)
class Story:
    simulation: Simulation
    rng: random.Random
    has_snapshots: bool
    """A kill sets a node back to its `last` copy."""
    replicas: dict[bytes, tuple[str, ...]]
    values: dict[bytes, Value] = field(factory=lambda: dict.fromkeys(KEYS, Value()))
    next_increments: dict[bytes, int] = field(factory=lambda: dict.fromkeys(KEYS, 1))
    copies: list[tuple[str, Copy]] = field(factory=list)
    collected_ms: int = 0
    last: dict[str, Copy] = field(factory=dict)
    """The copy that each node has last written or loaded."""
    returned: dict[str, Copy] = field(factory=dict)
    """The abandoned copies that were put back in the last outage."""
    returned_ms: dict[str, int] = field(factory=dict)
    """When each node last got such a copy."""

    @property
    def names(self) -> list[str]:
        return list(self.simulation.nodes)

    @property
    def up(self) -> list[str]:
        return [name for name, node in self.simulation.nodes.items() if node.is_up]

    def tick(self) -> int:
        self.simulation.run_for(0.002)
        return int(self.simulation.timeline.now_s * 1000)

    def some(self, names: list[str]) -> list[str]:
        return self.rng.sample(names, self.rng.randint(1, len(names)))

    def ask(self, *args: bytes) -> None:
        reply = self.simulation.ask(self.rng.choice(self.up), Level.DC_QUORUM, *args)
        assert not reply.startswith(b"-"), f"refused: {args}: {reply!r}"

    def write(self) -> None:
        rng, up = self.rng, set(self.up)
        commands = rng.choice([[b"SET"], [b"DEL"], [b"INCRBY"], [b"SET", b"SET", b"DEL", b"INCRBY"]])
        for key in rng.sample(KEYS, rng.choice([1, 6, 12])):
            command, old = rng.choice(commands), self.values[key]
            if 2 * len(up.intersection(self.replicas[key])) <= len(self.replicas[key]):
                continue
            if command == b"SET":
                self.values[key] = Value(self.tick(), is_set=True)
                self.ask(command, key, b"%d" % self.values[key].number)
            elif command == b"DEL" and old.number:
                self.values[key] = Value(self.tick())
                self.ask(command, key)
            elif command == b"INCRBY" and old.number:
                self.values[key] = evolve(old, increments=old.increments | self.next_increments[key])
                self.ask(command, key, b"%d" % self.next_increments[key])
                self.next_increments[key] *= 2
            if self.values[key] != old:
                self.simulation.note("all")(command.decode(), key=key, number=self.values[key].number)
        self.simulation.run_for(0.2)

    def collect(self) -> None:
        self.simulation.note("all")("COLLECT")
        for tag in TAGS:
            self.ask(b"SET", tag, b"v")
            self.ask(b"DEL", tag)
        self.collected_ms = self.tick()
        while any([slots_with_garbage(node.engine.store) for node in self.simulation.nodes.values()]):
            assert self.tick() < self.collected_ms + 1000 * HEALING_S, "tombstones stay"
            self.simulation.run_for(0.1)

    def data_of(self, name: str, now_ms: int) -> Copy:
        values = {key: self.values[key] for key in KEYS if name in self.replicas[key]}
        return Copy(now_ms, values, max(self.collected_ms, *[one.written_ms for one in values.values()]))

    def back_up(self, names: list[str], *, is_last: bool = False) -> None:
        now_ms = self.tick()
        self.simulation.note("all")("COPY", names=names, is_last=is_last)
        for name in names:
            self.last[name] = copy = self.data_of(name, now_ms)
            copy.content = self.simulation.nodes[name].disk.back_up(is_last=is_last)
            self.copies.append((name, copy))

    def work(self) -> None:
        for _ in range(self.rng.randint(1, 3)):
            self.write()
            if self.rng.random() < (0.1 if self.returned else 0.5):
                self.back_up(self.rng.choice([self.names, self.some(self.names)]))
        if self.rng.random() < 0.7:
            self.collect()

    def draw_outage(self) -> tuple[list[str], dict[str, Copy]]:
        """Return the nodes that stop, and the other data that some of them get."""
        rng, chance = self.rng, self.rng.random()
        abandoned = [(name, copy) for name, copy in self.copies if copy.is_abandoned]
        if self.returned and self.has_snapshots and rng.random() < 0.7:
            return [rng.choice(list(self.returned))], {}
        if abandoned and chance < 0.4:
            given = dict(rng.choices(abandoned, k=rng.choice([1, 1, 2])))
        else:
            replicas = list(self.replicas[rng.choice(KEYS)])
            one, some = [rng.choice(self.names)], self.some(self.names)
            names = rng.choice(
                [self.names, replicas, *([[], one, one, some] if abandoned else [replicas, some])]
            )
            wiping = rng.choice([0.0, 0.0, 0.3, 1.0, 1.0])
            given = {name: Copy() if rng.random() < wiping else self.draw_copy(name) for name in names}
        others = rng.choice([[], [], self.some(self.names), self.names])
        return list(dict.fromkeys([*given, *others])), given

    def draw_copy(self, name: str) -> Copy:
        copies = [copy for owner, copy in self.copies if owner == name]
        return self.rng.choice(copies[: self.rng.randint(1, len(copies))])

    def outage(self) -> None:
        simulation, rng = self.simulation, self.rng
        stopped, given = self.draw_outage()
        if sum([copy.content is None for copy in given.values()]) == len(self.names):
            given.popitem()  # or they would begin another cluster
        is_mere_kill = not given and len(stopped) == 1 and stopped[0] in self.returned
        if not is_mere_kill and rng.random() < 0.3:  # an orderly stop
            self.back_up(stopped, is_last=True)
        if self.has_snapshots:
            given = {name: self.last[name] for name in stopped} | given
        now_ms = self.tick()
        data = {name: given.get(name) or self.data_of(name, now_ms) for name in stopped}
        simulation.note("all")("STOP", names=stopped, given={name: given[name].taken_ms for name in given})
        for name in stopped:
            simulation.crash(name)
        for name, copy in given.items():
            simulation.nodes[name].disk.restore(copy.content)
        simulation.run_for(0.5)
        if rng.random() < 0.3:
            self.write()
        now_ms = self.tick()
        data |= {name: self.data_of(name, now_ms) for name in self.up}
        self.start(stopped, data)
        self.last |= given
        self.returned = {name: copy for name, copy in given.items() if copy.is_abandoned}
        if not is_mere_kill:
            self.returned_ms |= dict.fromkeys(self.returned, self.tick())
        self.check(data)
        self.note_returns()
        self.note_losses(data)
        if wiped := [name for name, copy in given.items() if copy.content is None]:
            self.back_up(wiped)

    def start(self, names: list[str], data: dict[str, Copy]) -> None:
        order = self.rng.sample(names, len(names))
        while not self.up and not data[order[0]].taken_ms:
            order.append(order.pop(0))  # wiped nodes must reach an older one
        for name in order:
            self.simulation.note(name)("START")
            self.simulation.restart(name)
            self.simulation.run_for(self.rng.choice(GAPS_S))
            if self.rng.random() < 0.15:
                self.simulation.note(name)("START_AGAIN")
                self.simulation.crash(name)
                if self.has_snapshots:
                    self.simulation.nodes[name].disk.restore(data[name].content)
                self.simulation.restart(name)
        wait_serving(self.simulation)
        self.simulation.run_for(1.0)

    def note_losses(self, data: dict[str, Copy]) -> None:
        """Mark the copies that have more than the `data` with which the nodes have started."""
        is_shown = "range_lost" in problems(self.simulation)
        # With uneven racks, a node shares other ranges with neighbours. These must have gone back, too.
        is_uneven = sum(map(len, set(self.replicas.values()))) > len(self.names)
        newest_ms = max([one.taken_ms if is_uneven else one.changed_ms for one in data.values()])
        for key, names in self.replicas.items():
            left_ms = max([data[name].taken_ms for name in names])
            for name, copy in self.copies:
                is_lost = merged([copy.of(key), self.values[key]]) != self.values[key]
                if name in names and (copy.taken_ms > left_ms or is_lost):
                    copy.is_abandoned = True
                if name in names and copy.taken_ms > left_ms:
                    if self.returned.get(name) is copy:
                        del self.returned[name]
                    if not ((is_shown and not left_ms) or copy.newest_ms > newest_ms):
                        copy.given_up.add(key)

    def note_returns(self) -> None:
        """A copy that has only increments beyond one that was put back passes for that one."""
        for name, copy in self.copies:
            returned = self.returned.get(name)
            if returned and returned.newest_ms == copy.newest_ms:
                copy.given_up.update([key for key in KEYS if copy.of(key) != returned.of(key)])

    def is_binding(self, key: bytes, copy: Copy, data: dict[str, Copy]) -> bool:
        """Whether a copy's value or deletion must win over older ones in the replicas' `data`."""
        value = copy.of(key)
        if value.number:
            later = [one.of(key) for one in data.values() if one.taken_ms > value.written_ms]
            return key not in copy.given_up or all([merged([one, value]) == one for one in later])
        is_one_wiped = not all([one.taken_ms for one in data.values()])  # it may copy a backup's value
        return not any(
            is_one_wiped or max(self.returned_ms.get(name, 0), one.taken_ms) > value.written_ms
            for name, one in data.items()
            if one.of(key).number
        )

    def allowed(self, key: bytes, data: dict[str, Copy]) -> dict[bytes, Value]:
        """The values that a key may have after its replicas have started with this data, by reply."""
        copies = list(data.values())
        binding = [one.of(key) for one in copies if self.is_binding(key, one, data)]
        choices = [some for size in range(len(copies) + 1) for some in combinations(copies, size)]
        values = [merged([*binding, *[one.of(key) for one in some]]) for some in choices]
        return {value.reply: value for value in sorted(values)}

    def check(self, data: dict[str, Copy]) -> None:
        for key, names in self.replicas.items():
            allowed = self.allowed(key, {name: data[name] for name in names})
            replies = [self.simulation.ask(name, Level.DC_ONE, b"GET", key) for name in names]
            had = {name: (data[name].taken_ms, data[name].of(key).number) for name in names}
            assert len(set(replies)) == 1, f"differs: {key!r} is {replies}, from {had}"
            kind = "lost" if max(allowed.values()).number else "undeleted"
            assert replies[0] in allowed, f"{kind}: {key!r} is {replies[0]!r}, from {had}"
            self.values[key] = allowed[replies[0]]


def storm(seed: int) -> None:
    rng = random.Random(seed)
    racks, has_snapshots = rng.choice(RACKS), rng.random() < 0.5
    settings = layout(racks, repair=SOON)
    timeouts = evolve(settings.timeouts, down_after=0.5, warm_up=1.0)
    simulation = Simulation(evolve(settings, timeouts=timeouts), seed=seed)
    simulation.note("all")("LAYOUT", seed=seed, racks=racks, has_snapshots=has_snapshots)
    simulation.give_disks()
    simulation.start()
    table = simulation.nodes["d1r1n1"].engine.table
    story = Story(simulation, rng, has_snapshots, {key: table.of_key(key).placement.all for key in KEYS})
    try:
        story.collect()
        story.write()
        story.back_up(story.names)
        for _ in range(OUTAGES):
            story.work()
            story.outage()
    finally:
        print(*simulation.notes, sep="\n")


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_copies_keep_writes_and_bring_no_deleted_key_back(seed: int) -> None:
    storm(seed)


def notice_no_return(patch: pytest.MonkeyPatch, kind: Any) -> None:
    patch.setattr(kind, "note_return", lambda *args: False)


def count_every_return(patch: pytest.MonkeyPatch, kind: Any) -> None:
    note = kind.note_return
    patch.setattr(kind, "note_return", lambda self, *args: note(evolve(self, returns=Returns()), *args))


@pytest.mark.parametrize(
    ("plant", "kind", "fault", "known"),
    [
        (notice_no_return, Setbacks, "lost", 4),
        (notice_no_return, LostRanges, "lost", 30),
        (count_every_return, Setbacks, "undeleted", 18),
        (count_every_return, LostRanges, "undeleted", 80),
    ],
)
def test_planted_fault_is_found(
    plant: Callable[..., None], kind: type, fault: str, known: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`known` is as in `planting.find`."""
    plant(monkeypatch, kind)

    def search() -> None:
        for seed in (known, *range(SEEDS_MAX)):
            storm(seed)

    with pytest.raises(AssertionError, match=f"^{fault}: "):
        search()
