"""Under faults, a list of keys at `DC_QUORUM` has every acknowledged write, and none that is withdrawn.

Each key is set once, and some are deleted later. `LIST_SEEDS` and `SIM_FIRST` choose the seeds of a long
search."""

import os
import random
from functools import partial
from math import inf

import pytest
from attrs import define, field

from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.model import Level
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("LIST_SEEDS", "4"))
LAYOUTS = [(1, 1, 1), (2, 1, 2), (1, 1, 1), (1, 1, 1, 1, 1)]
TAG, SCRIPT = b"{t}", b"return redis.call('KEYS', '{t}*')"
LISTINGS = [
    *[(b"", [b"KEYS", b"*"])] * 2,
    *[(TAG, [name, SCRIPT, b"1", TAG]) for name in (b"EVAL", b"EVAL_RO")],
    (TAG, [b"EVAL_RO", SCRIPT, b"0"]),
]


@define(eq=False)
class Call:
    sent_s: float = inf
    done_s: float = inf
    """When it succeeded."""
    reply: bytes = b""
    prefix: bytes = b""
    """That of the keys that it lists."""


@define(eq=False)
class Storm:
    simulation: Simulation
    rng: random.Random
    sets: dict[bytes, Call] = field(factory=dict)
    deletes: dict[bytes, Call] = field(factory=dict)
    lists: list[Call] = field(factory=list)

    def send(self, *commands: list[bytes]) -> Call:
        simulation = self.simulation
        name = self.rng.choice([name for name, node in simulation.nodes.items() if node.is_up])
        call = Call(simulation.timeline.now_s)

        def answered(reply: bytes) -> None:
            call.reply = reply
            if not reply.startswith(b"-"):
                call.done_s = simulation.timeline.now_s

        if len(commands) > 1:
            simulation.transact(name, Level.DC_QUORUM, list(commands), answered, lanes=Lanes())
        else:
            simulation.call(name, Level.DC_QUORUM, commands[0], answered, Lanes())
        return call

    def work(self, seconds: float) -> None:
        for _ in range(int(seconds * 10)):
            count = self.rng.choice([1, 1, 1, 2])
            keys = [b"%bk%d" % (self.rng.choice([b"", TAG]), len(self.sets) + at) for at in range(count)]
            self.sets |= dict.fromkeys(keys, self.send(*[[b"SET", key, b"v"] for key in keys]))
            old = self.rng.choice(list(self.sets))
            if self.sets[old].done_s < inf and old not in self.deletes and self.rng.random() < 0.5:
                self.deletes[old] = self.send([b"DEL", old])
            self.simulation.run_for(0.1)
            if self.rng.random() < 0.5:
                prefix, command = self.rng.choice(LISTINGS)
                self.lists.append(self.send(command))
                self.lists[-1].prefix = prefix

    def disturb(self) -> None:
        simulation, network = self.simulation, self.simulation.network
        name, other = self.rng.sample(list(simulation.nodes), 2)
        node = simulation.nodes[name]
        begin, end = self.rng.choice(
            [
                (partial(simulation.crash, name), partial(simulation.restart, name)),
                (node.pause, node.resume),
                (partial(simulation.isolate, [name]), network.heal),
                (partial(network.cut, name, other), network.heal),
                (partial(network.distances.__setitem__, (name, other), 0.4), network.distances.clear),
            ]
        )
        begin()
        self.work(self.rng.uniform(0.5, 4.0))
        end()
        self.work(self.rng.uniform(0.2, 2.0))

    def wrong_keys(self, listed: Call, last: set[bytes]) -> list[bytes]:
        """Return the keys that a list must not have, or must not lack. `last` are those that stay."""
        found, wrong = set(parsed(listed.reply)), []
        for key, made in self.sets.items():
            deleted = self.deletes.get(key, Call())
            if key in found:
                is_wrong = deleted.done_s < listed.sent_s or (key not in last and key not in self.deletes)
            elif not key.startswith(listed.prefix):
                continue
            else:
                is_wrong = made.done_s < listed.sent_s and (key in last or listed.done_s < deleted.sent_s)
            wrong += [key] * is_wrong
        return wrong


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_lists_agree_with_quorum_writes(seed: int) -> None:
    simulation = Simulation(layout(LAYOUTS[seed % len(LAYOUTS)]), seed)
    simulation.give_disks()
    simulation.start()
    storm = Storm(simulation, random.Random(seed))

    for _ in range(6):
        storm.disturb()
    simulation.run_for(10.0)

    last = set(parsed(simulation.ask("d1r1n1", Level.DC_QUORUM, b"KEYS", b"*")))
    answered = [listed for listed in storm.lists if listed.done_s < inf]
    assert len(answered) > len(storm.lists) // 3
    assert [(one.sent_s, wrong) for one in answered if (wrong := storm.wrong_keys(one, last))] == []
