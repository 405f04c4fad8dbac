"""Draw a story from a seed: a cluster, and then episodes of what happens to clusters, in any order.

The steps are drawn while the story is played, because each depends on the state that the others have left.
Those that are impossible are left out. Stories with odd seeds have the default settings.
"""

import random
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any

from attrs import define, evolve

from trio_dynomite.testing.machine import Storage
from trio_dynomite.testing.sim_cluster import datacenter_of, rack_of
from trio_dynomite.testing.stories.checker import Outcome, begin
from trio_dynomite.testing.stories.clients import DIVIDING_TOKENS
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.story import ImpossibleStepError, Story

_NODES = (
    *["a1 b1 c1"] * 6,
    *["a1 a2 b1 c1", "a1 a2 b1 b2 c1 c2", "a1 b1", "a1 a2 b1 b2", "a1 a2", "a1 b1 c1 d1 e1"],
    *["a1 b1 c1 x1", "a1 b1 c1 x1 y1"],
)
_STORAGES: tuple[Storage, ...] = ("disk", "disk", "memory", "snapshots", "rocksdb", "redis", "synced-redis")
_DEFAULT_NODES = (
    *["a1 b1 c1"] * 13,
    *["a1", "a1", "a1 b1", "a1 a2 b1 c1", "a1 a2 b1 b2 c1 c2", "a1 b1 c1 d1 e1", "a1 b1 c1 x1"],
)
_DEFAULT_STORAGES: tuple[Storage, ...] = ("synced-rocksdb", "disk")
_GAPS_S = (0, 0, 0.05, 0.3, 1.5, 1.5, 4)
"""On both sides of the times after which nodes give up waiting."""
_CACHE = 150_000
_LAST_TOKEN = 3530913377
Steps = Iterator[str]


def draw(seed: int) -> tuple[Story, Outcome]:
    """Draw a story, and play it. Playing the story again has the same outcome."""
    rng = random.Random(f"story {seed}")
    story = (_default_setup if seed % 2 else _setup)(rng, seed)
    outcome = begin(story)
    for step in _Author(outcome.stage, rng).steps():
        if outcome.is_over:
            break
        with suppress(ImpossibleStepError):
            outcome.proofread([step])
            outcome.play(step)
    story = evolve(story, steps=outcome.played)
    if not outcome.is_over:
        outcome.play("settle")
    return story, outcome


def _default_setup(rng: random.Random, seed: int) -> Story:
    nodes, storage = rng.choice(_DEFAULT_NODES), rng.choice(_DEFAULT_STORAGES)
    seeds, settings = _seeds(rng, nodes), _quick_repair(rng)
    uses_core, is_cold = rng.random() < 0.7, rng.random() < 0.2
    story = Story((), nodes, storage, {}, seeds, settings, seed, uses_core, is_cold)
    return evolve(story, has_limits=True, has_defaults=True)


def _seeds(rng: random.Random, nodes: str) -> str | None:
    firsts = [name for name in nodes.split() if name[1:] == "1"]
    return " ".join(firsts[: rng.choice([2, 3])]) if rng.random() < 0.5 else None


def _quick_repair(rng: random.Random) -> dict[str, Any]:
    """With these times, tombstones are collected within a story."""
    quick = {"repair.interval": 0.5, "repair.tombstone_grace": rng.choice([0.3, 1.0])}
    return quick if rng.random() < 0.6 else {}


def _setup(rng: random.Random, seed: int) -> Story:
    nodes, storage = rng.choice(_NODES), rng.choice(_STORAGES)
    racks = sorted(set(map(rack_of, nodes.split())))
    mixed = (
        {rack: rng.choice(_STORAGES) for rack in racks if rng.random() < 0.5} if rng.random() < 0.3 else {}
    )
    seeds = _seeds(rng, nodes)
    settings: dict[str, Any] = {"consistency.read": "DC_QUORUM", "consistency.write": "DC_QUORUM"}
    settings |= _quick_repair(rng)
    if {storage, *mixed.values()} <= {"memory", "snapshots"} and rng.random() < 0.5:
        policy = rng.choice(["volatile-lru", "allkeys-lru"])
        settings |= {"limits.max_memory": _CACHE, "limits.max_memory_policy": policy}
    if seeds is None and rng.random() < 0.3:
        settings["cluster.partitioner"] = "murmur"
        for rack in racks if rng.random() < 0.5 else ():
            settings |= {f"nodes.{rack}1.tokens": (rng.choice(DIVIDING_TOKENS),)}
            settings |= {f"nodes.{rack}{at}.tokens": (_LAST_TOKEN + 1000 * at,) for at in range(2, 6)}
    uses_core, is_cold = rng.random() < 0.7, rng.random() < 0.1
    return Story((), nodes, storage, mixed, seeds, settings, seed, uses_core, is_cold, has_limits=True)


@define(eq=False)
class _Author:
    stage: Stage
    rng: random.Random

    def steps(self) -> Steps:
        rng = self.rng
        if self.stage.story.is_cold:
            yield from self._start(self.stage.stopped)
            yield from ["settle"] * (self.stage.has_memory or rng.random() < 0.5)
        yield from self._work()
        if len(self.stage.members) == 1:
            yield from self._grow()
        elif rng.random() < 0.5 and not self.stage.is_cold:
            yield from self._one_event()
        yield "load" if rng.random() < 0.5 else "load inf"
        episodes: list[Callable[[], Steps]] = [
            *[self._fault, self._lag, self._lag, self._lose_data, self._change_ring] * 2,
            *[self._full_stop, self._restore_all, self._put_back, self._drain, self._move, self._work],
            *[self._unmount, self._power_failure] * (1 + self.stage.story.has_defaults),
        ]
        for _ in range(rng.randint(1, 4)):
            yield from rng.choice(episodes)()
            yield from rng.choice([self._start_some, self._start_some, self._mend, self._look])()
            if rng.random() < 0.4:
                yield "settle"

    def _one_event(self) -> Steps:
        """One fault or action under load, which the clients of the other nodes must not see."""
        name, other = self.rng.sample(self.stage.members, 2)
        events = [[f"{word} {name}"] for word in ("kill", "unplug", "pause", "isolate", "slow", "drain")]
        events.append([f"cut {name} {other}"])
        if self.stage.story.seeds is not None:
            new = self._new_name(rack_of(name))
            events += [[f"add {new} joins=True", f"start {new}"], [f"remove {name}"]]
        yield from ("load 0.05", *self.rng.choice(events), "wait 3", "expect-no-error", "load inf", "settle")

    def _some(self, names: Sequence[str], most: int = 9) -> list[str]:
        return self.rng.sample(names, self.rng.randint(1, min(most, len(names)))) if names else []

    def _one(self, names: Sequence[str]) -> str:
        return self.rng.choice(names) if names else "nobody"

    @property
    def _running(self) -> list[str]:
        return [name for name in self.stage.members if name not in self.stage.stopped]

    def _gap(self) -> Steps:
        if seconds := self.rng.choice(_GAPS_S):
            yield f"wait {seconds}"

    def _end(self, names: Sequence[str]) -> Steps:
        if names := [name for name in names if name in self._running]:
            yield f"{self.rng.choice(['kill', 'unplug', 'stop'])} {' '.join(names)}"

    def _look(self) -> Steps:
        yield f"try-read {self._one(self.stage.serving)}"
        if self.rng.random() < 0.1:
            yield f"expect-true-status {self._one(self.stage.serving)}"

    def _work(self) -> Steps:
        stage, rng = self.stage, self.rng
        yield f"try-write {self._one(stage.serving)}"
        if "limits.max_memory_policy" in stage.story.settings:
            yield f"flood {self._one(stage.serving)}"
        if rng.random() < 0.5:
            yield f"delete-beside {self._one(stage.serving)}"
        yield from self._gap()
        if rng.random() < 0.6:
            yield f"backup {len(stage.backups) + 1}"

    def _start(self, names: Sequence[str]) -> Steps:
        """Start nodes in any order. What they serve meanwhile must be right, too."""
        for name in self.rng.sample(names, len(names)):
            yield f"start {name}"
            yield from self._gap()
            if (chance := self.rng.random()) < 0.3:
                yield from self._look()
            elif chance < 0.4:
                yield from self._work()
            elif chance < 0.5:
                yield from self._end([name])
                yield f"start {name}"

    def _start_some(self) -> Steps:
        yield from self._start(self._some(self.stage.stopped))
        yield from self._look()

    def _mend(self) -> Steps:
        yield from ["heal"] * bool(self.stage.cut)
        yield from ("resume", "free", *[f"undrain {name}" for name in sorted(self.stage.drained)])
        yield from self._start(self.stage.stopped)

    def _fault(self) -> Steps:
        rng, members = self.rng, self.stage.members
        name, other = self._one(self._running), rng.choice(members)
        place = rng.choice([rack_of, datacenter_of])
        together = " ".join([one for one in members if place(one) == place(name)])
        kinds = ["kill", "unplug", "pause", "isolate", "slow", "fill"]
        links = [f"cut {name} {other}", f"cut {name} {other} one-way", f"reset {name} {other}"]
        others = [f"isolate {together}", f"clock {name} {rng.choice([-0.3, 0.3])}"]
        yield rng.choice([*[f"{kind} {name}" for kind in kinds], *links, *others])
        yield from self._work()

    def _lag(self) -> Steps:
        """One replica misses writes, and another loses them. The third, with the only copy, returns last."""
        stage, rng = self.stage, self.rng
        near = [name for name in self._running if datacenter_of(name) == "dc1"]
        lagging = self._one(near)
        others = [name for name in near if rack_of(name) != rack_of(lagging)]
        losing = self._one(others)
        holders = [name for name in others if rack_of(name) != rack_of(losing)]
        yield f"backup {len(stage.backups) + 1} {losing}"
        yield from (f"{rng.choice(['stop', 'stop', 'kill', 'pause', 'isolate'])} {lagging}", "wait 1.5")
        yield f"try-write {losing}"
        yield from self._end([losing])
        yield from self._end(holders) if rng.random() < 0.7 else [f"pause {one}" for one in holders[:1]]
        yield from self._replace_data(losing) if others and rng.random() < 0.8 else ()
        yield from self._change_ring() if rng.random() < 0.3 else ()
        yield from ("heal", f"resume {lagging}")
        yield from self._start_without(holders)

    def _start_without(self, holders: Sequence[str]) -> Steps:
        """The others have time to give up waiting for the nodes with data."""
        yield from self._start([name for name in self.stage.stopped if name not in holders])
        yield from ("wait 4", f"delete-beside {self._one(self.stage.serving)}")
        yield from self._look()

    def _power_failure(self) -> Steps:
        """Most machines lose power as a write is acknowledged, or after a kill. One of them returns last."""
        rng, running = self.rng, self._running
        names = " ".join(running if rng.random() < 0.7 else self._some(running))
        through = self._one(self.stage.serving)
        if rng.random() < 0.8:
            yield f"unplug-at-reply {through} {names}"
        else:
            yield from (f"try-write {through}", f"kill {names}", f"unplug {names}")
        yield from self._start_without([self._one(running)])

    def _unmount(self) -> Steps:
        """Some nodes, or all, start without their volumes. These may come back before the faults end."""
        rng, members = self.rng, self.stage.members
        names = list(members) if rng.random() < 0.3 else self._some(members)
        yield from self._end(members if rng.random() < 0.5 else names)
        yield f"unmount {' '.join(names)}"
        yield from self._start_without(self._some(members, 1) if rng.random() < 0.5 else ())
        yield from self._work() if rng.random() < 0.5 else ()
        yield from self._accept_loss()
        for name in self._some(names) if rng.random() < 0.7 else ():
            yield from self._end([name])
            yield f"mount {name}"

    def _accept_loss(self) -> Steps:
        """An operator does not wait for the nodes that are away."""
        if self.rng.random() < 0.2:
            yield f"accept-loss {self._one(self._running)}"
            yield from self._gap()
            yield from self._look()

    def _grow(self) -> Steps:
        """One node becomes three. The new ones may start first."""
        rng = self.rng
        yield from self._end(["a1"]) if rng.random() < 0.7 else ()
        if self.stage.story.seeds is None:
            yield "edit a1 b1 c1"
        else:
            yield from [f"add {name} joins=True" for name in ("b1", "c1")]
        yield from self._start_without(["a1"]) if rng.random() < 0.6 else self._start(self.stage.stopped)
        yield from self._work()
        yield from ["settle"] * (rng.random() < 0.7)

    def _replace_data(self, name: str) -> Steps:
        rng, stage = self.rng, self.stage
        labels = [label for label, made in stage.backups.items() if name in made]
        if labels and rng.random() < 0.6:
            yield f"restore {rng.choice([*labels, labels[-1]])} {name}"
        elif stage.storages[name] in ("snapshots", "redis", "synced-redis") and rng.random() < 0.6:
            yield f"lose {name}"
        elif rng.random() < 0.2 and not stage.story.has_defaults:
            yield f"change-storage {name} {rng.choice(_STORAGES)}"
        else:
            yield f"{rng.choice(['wipe', 'wipe', 'replace', 'unmount'])} {name}"

    def _lose_data(self) -> Steps:
        """Some nodes of one rack lose data, or of all racks but one."""
        rng, members = self.rng, self.stage.members
        rack, is_spared = rack_of(rng.choice(members)), rng.random() < 0.4
        names = [name for name in members if (rack_of(name) == rack) != is_spared]
        if rng.random() < 0.8:
            yield from self._end(members if rng.random() < 0.5 else names)
        for name in names if rng.random() < 0.7 else self._some(names):
            yield from self._replace_data(name)
        yield from self._change_ring() if rng.random() < 0.3 else ()
        yield from self._start_without([name for name in members if name not in names])
        yield from self._accept_loss()

    def _full_stop(self) -> Steps:
        yield from self._end(self.stage.members)
        if self.rng.random() < 0.5:
            yield from self._change_ring()

    def _restore_all(self) -> Steps:
        stage = self.stage
        if stage.backups:
            yield from self._end(stage.members)
            if self.rng.random() < 0.4:
                yield f"restore {self._one(list(stage.backups))}"
            else:
                for name in stage.members:
                    yield f"restore {self._one(list(stage.backups))} {name}"

    def _put_back(self) -> Steps:
        """All replicas lose data and go on. Then one gets a newer backup, which it may load again later."""
        stage, rng = self.stage, self.rng
        older, newer = f"{len(stage.backups) + 1}", f"{len(stage.backups) + 2}"
        yield from (f"backup {older}", f"try-write {self._one(stage.serving)}", "settle")
        yield f"backup {newer}"
        if newer not in stage.backups:
            return
        yield f"try-write {self._one(stage.serving)}"
        replicas = [name for name in stage.members if name[1:] == "1"]
        are_wiped = len(replicas) < len(stage.members) and rng.random() < 0.6
        yield from self._end(replicas if are_wiped else stage.members)
        yield f"wipe {' '.join(replicas)}" if are_wiped else f"restore {older}"
        name = self._one(replicas)
        work = ("settle", f"try-write {name}", f"delete-beside {name}")
        yield from (*work, "wait 4", f"stop {name}", f"restore {newer} {name}")
        yield from (*work, *self._gap(), f"kill {name}")

    def _drain(self) -> Steps:
        yield f"drain {(name := self._one(self.stage.serving))}"
        yield from self._work()
        yield f"{self.rng.choice(['stop', 'undrain'])} {name}"

    def _new_name(self, rack: str) -> str:
        return f"{rack}{1 + sum([rack_of(name) == rack for name in self.stage.storages])}"

    def _change_ring(self) -> Steps:
        rng, stage = self.rng, self.stage
        racks = sorted({rack_of(name) for name in stage.members if datacenter_of(name) == "dc1"})
        growing = rng.choice([racks, racks, self._some(racks), self._some([*"bcde"], 2)])
        new = [self._new_name(rack) for rack in growing][: max(8 - len(stage.members), 0)]
        yield from self._edit(new) if stage.story.seeds is None else self._plan(new)
        yield from self._gap()
        yield from self._work() if rng.random() < 0.5 else ()

    def _edit(self, new: list[str]) -> Steps:
        rng, members = self.rng, self.stage.members
        if (chance := rng.random()) < 0.2:
            yield from self._end([deleted := rng.choice(members)])
            listed = [name for name in members if name != deleted] or members
        else:
            listed = [*members, *new] if chance < 0.7 else members
            listed = rng.sample(listed, len(listed)) if chance > 0.5 else listed
        yield f"edit {' '.join(sorted(listed, key=rack_of))}"
        for name in self._some(self._running):
            yield from self._end([name])
            yield from self._start([name])

    def _plan(self, new: list[str]) -> Steps:
        rng, stage = self.rng, self.stage
        name, chance = rng.choice(stage.members), rng.random()
        if chance < 0.5:
            yield from [f"add {one} joins=True" for one in new]
            yield from [f"start {one}" for one in new]
        elif chance < 0.6:
            yield f"add {(heir := self._new_name(rack_of(name)))} replaces={name!r}"
            yield f"start {heir}"
        elif chance < 0.75:
            yield f"remove {' '.join([one for one in stage.members if one[1:] == name[1:] != '1'] or [name])}"
        elif chance < 0.9:
            weights = [f"{one}={rng.randint(2, 9)}" for one in stage.members if one[1:] == "1"]
            yield f"rebalance {' '.join(weights)}"
        else:
            yield from self._end([name])
            yield from ("wait 1.5", f"forget {name}")

    def _move(self) -> Steps:
        """Nodes return at other addresses. The seeds may follow, and another cluster may take an old one."""
        rng, strangers = self.rng, self.stage.strangers
        if strangers.seeds is None:
            return
        names, seeds = self._some(self.stage.members, 2), list(filter(strangers.is_seed, self.stage.members))
        yield from self._end(names)
        old = [strangers.host_of(name) for name in names]
        is_swap = len(names) > 1 and rng.random() < 0.3
        for name, host in zip(names, old[::-1] if is_swap else [f"{one}x" for one in old], strict=True):
            yield f"move {name} {host}{' void' * (rng.random() < 0.3)}"
        if is_swap or rng.random() < 0.6:
            yield f"set cluster.seeds {','.join(map(strangers.host_of, seeds))}"
        if rng.random() < 0.3 and not self.stage.story.has_defaults:
            yield f"start-other-cluster {old[0]}"
