"""The ring changes, and then nodes go back to backups from before, during and after the moves.

All keys are older than the first backup, so none may ever be absent. All must be served if the backups are of
one moment, or if a rack has kept its data. `RESTORE_SEEDS` and `SIM_FIRST` choose the seeds."""

import os
import random
from functools import partial

import pytest

from tests.sim.old.joining import read_together
from tests.sim.old.missing_data import ABSENT, reason
from tests.sim.old.moves import FOUND, KEYS, A, B, add, ask, cluster, settle, until
from tests.sim.planting import SEEDS_MAX
from trio_dynomite.cluster.peers import sync
from trio_dynomite.model import Level
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.topology import changes

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("RESTORE_SEEDS", "2"))
RACKS = [[2], [3], [3], [1, 1], [2, 2], [2, 2], [3, 3], [1, 2, 2]]
Backups = dict[str, bytes]


def running(simulation: Simulation) -> list[str]:
    return [name for name, node in simulation.nodes.items() if node.is_up]


def racks_of(simulation: Simulation) -> list[list[str]]:
    racks: dict[str, list[str]] = {}
    for name in running(simulation):
        racks.setdefault(simulation.nodes[name].engine.node.rack, []).append(name)
    return list(racks.values())


def back_up(simulation: Simulation) -> Backups:
    simulation.note("all")("BACKUP")
    return {name: simulation.nodes[name].disk.back_up() for name in running(simulation)}


def change(simulation: Simulation, rng: random.Random) -> list[Backups]:
    """Change all racks alike, so that ranges lose all their replicas. Back up meanwhile and afterwards."""
    racks, kind, place = racks_of(simulation), rng.choice(["join", "weigh", "remove"]), rng.randrange(6)
    chosen = [rack[place % len(rack)] for rack in racks if len(rack) > 1]
    leaving = [name for name in chosen if kind == "remove" and name not in (A, B)]
    simulation.note("all")(kind.upper(), names=chosen)
    if leaving:
        ask(simulation, A, partial(changes.remove, names=leaving))
    elif chosen and kind != "join":
        ask(simulation, A, partial(changes.rebalance, weights=dict.fromkeys(chosen, rng.randint(2, 9))))
    else:
        for number in range(len(racks)):
            add(simulation, f"new{len(simulation.nodes)}", f"d1r{number + 1}n1")
    simulation.run_for(rng.uniform(1.0, 4.0))
    meanwhile = back_up(simulation)
    settle(simulation)
    for name in leaving:
        simulation.crash(name)
    until(simulation, lambda: simulation.nodes[A].engine.roster.peers.keys().isdisjoint(leaving))
    return [meanwhile, back_up(simulation)]


def replies(simulation: Simulation) -> set[bytes]:
    ready = [name for name in running(simulation) if not reason(simulation, name)]
    read = partial(read_together, simulation, level=Level.DC_ONE, keys=KEYS, within_s=20.0)
    return {reply for name in ready for reply in read(name, lanes=simulation.nodes[name].lanes)}


def check_other_commands(simulation: Simulation, rng: random.Random) -> None:
    """Lists of keys and writes must not miss a key either."""
    for name in running(simulation):
        if simulation.nodes[name].is_serving:
            level = rng.choice([Level.DC_ONE, Level.DC_QUORUM])
            count = simulation.ask(name, level, b"DBSIZE")
            assert count.startswith((b"-", b":%d\r" % len(KEYS))), f"absent in a count at {name}"
            for key in rng.sample(KEYS, 3):
                assert simulation.ask(name, level, b"SETNX", key, b"v") != b":1\r\n", (
                    f"absent in a write at {name}"
                )


def restore(simulation: Simulation, rng: random.Random, moments: list[Backups]) -> None:
    names, is_one_moment = running(simulation), rng.random() < 0.25
    if is_one_moment:
        given = dict.fromkeys(moments[moment := rng.randrange(len(moments))], moment)
    else:
        restored = rng.sample(names, rng.randint(len(names) // 2, len(names)))
        given = {name: rng.choice([at for at, one in enumerate(moments) if name in one]) for name in restored}
    is_whole = is_one_moment or any([given.keys().isdisjoint(rack) for rack in racks_of(simulation)])
    stopped = names if is_one_moment or rng.random() < 0.7 else list(given)
    simulation.note("all")("RESTORE", given=given, stopped=stopped, is_whole=is_whole)
    for name in stopped:
        simulation.crash(name)
    for name, moment in given.items():
        simulation.nodes[name].disk.restore(moments[moment][name])
    starting = list(given) if is_one_moment else stopped
    for name in rng.sample(starting, len(starting)):
        simulation.note(name)("START")
        simulation.restart(name)
        if rng.random() < 0.4:
            simulation.run_for(4.0)
            assert ABSENT not in replies(simulation), f"absent after the start of {name}"
    simulation.run_for(10.0)
    found = replies(simulation)
    assert ABSENT not in found, "absent at the end"
    check_other_commands(simulation, rng)
    if is_whole:
        waits = [simulation.nodes[name].engine.roster.holdings.waits_for for name in running(simulation)]
        assert (found, set(waits)) == (FOUND, {""}), f"not served: {waits}"


def storm(seed: int) -> None:
    rng = random.Random(seed)
    simulation = cluster(*rng.choice(RACKS))
    try:
        simulation.run_for(0.5)
        moments = [back_up(simulation)]
        for _ in range(rng.randint(1, 3)):
            moments += change(simulation, rng)
        restore(simulation, rng, moments)
    finally:
        print(*simulation.notes, sep="\n")


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_restored_nodes_read_no_moved_key_as_absent(seed: int) -> None:
    storm(seed)


def test_former_owner_that_vouches_for_deleted_slots_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sync, "common", lambda ours, theirs: ours)

    def search() -> None:
        for seed in (30, *range(SEEDS_MAX)):
            storm(seed)

    with pytest.raises(AssertionError, match=r"^absent"):
        search()
