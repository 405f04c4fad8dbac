"""A replica gets the cutoffs of slots that do not differ, so that it still recognises deleted keys."""

from functools import partial

import pytest

from tests.sim.old import moves
from tests.sim.old.missing_data import ABSENT, KEYS, OK, SECOND, THIRD, VALUE, A, fill, restart, values
from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level
from trio_dynomite.storage.contract import SLOTS_OPEN
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.topology import changes

SOON = Repair(interval=0.5, tombstone_grace=0.3)


@pytest.mark.parametrize("has_other_keys", [False, True])
def test_backup_brings_no_deleted_key_back_after_the_other_replicas_were_rebuilt(
    has_other_keys: bool,
) -> None:
    simulation = Simulation(layout([1, 1, 1], repair=SOON), seed=1)
    simulation.give_disks()
    simulation.start()
    others = [b"{%s}other" % key for key in KEYS if has_other_keys]
    for key in others:
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"v") == OK
    simulation.run_for(0.2)
    backups = {name: simulation.nodes[name].disk.back_up() for name in (SECOND, THIRD)}
    fill(simulation, A)
    backups[A] = simulation.nodes[A].disk.back_up()
    for key in KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"DEL", key) == b":1\r\n"
    simulation.run_for(15.0)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)

    for name, backup in backups.items():
        simulation.crash(name)
        simulation.nodes[name].disk.restore(backup)
        restart(simulation, name)
        simulation.run_for(3.0)

    for name in backups:
        assert values(simulation, name, Level.DC_QUORUM) == {ABSENT}
        assert all(simulation.ask(name, Level.DC_ONE, b"GET", key) == VALUE for key in others)


def test_former_owner_hands_no_deleted_key_over_from_its_backup() -> None:
    simulation = moves.cluster(repair=SOON)
    moves.add(simulation, "new")
    moves.settle(simulation)
    simulation.run_for(15.0)
    backup = simulation.nodes[A].disk.back_up()
    for key in moves.KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"DEL", key) == b":1\r\n"
    simulation.run_for(15.0)
    assert simulation.nodes[SECOND].engine.repair.tombstones.collected == len(moves.KEYS)
    moves.ask(simulation, A, partial(changes.rebalance, weights={"new": 9}))
    moves.settle(simulation)

    simulation.crash(A)
    simulation.nodes[A].disk.restore(backup)
    simulation.restart(A)
    simulation.run_for(10.0)

    assert values(simulation, "new") == {ABSENT}


def test_new_replica_takes_no_cutoff_without_the_keys_in_doubt() -> None:
    simulation, far = Simulation(layout([1, 1, 1], [1], repair=SOON), seed=1), "d2r1n1"
    simulation.give_disks()
    simulation.start()
    assert simulation.ask(A, Level.DC_QUORUM, b"HSET", b"{t}hash", b"old", b"v") == b":1\r\n"
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"{t}brief", b"v", b"PX", b"1") == OK
    simulation.run_for(8.0)
    first, *others = simulation.nodes[A].engine.table.of_key(b"{t}").local_names
    for name in (*others, far):
        simulation.crash(name)
    assert simulation.ask(first, Level.DC_QUORUM, b"HSET", b"{t}hash", b"new", b"v").startswith(b"-UNKNOWN")
    simulation.nodes[far].disk.restore(None)
    restart(simulation, far)
    theirs, ours = (simulation.nodes[name].engine.store for name in (first, far))
    slot = ours.slot_of(b"{t}")

    assert ours.cutoffs[slot] == 0 < theirs.cutoffs[slot]  # or the next HSET would delete the older fields
    restart(simulation, *others)
    assert ours.cutoffs[slot]
    assert {simulation.ask(name, Level.DC_ONE, b"HGET", b"{t}hash", b"old") for name in (A, far)} == {VALUE}


def with_old_server() -> tuple[Simulation, list[bytes]]:
    """A is down, and its server has keys of which all but ten were deleted long ago."""
    simulation = Simulation(layout([1, 1], repair=SOON), seed=1)
    simulation.give_servers()
    simulation.start()
    keys, server = [b"%d" % number for number in range(300)], simulation.nodes[A].server
    assert simulation.ask(A, Level.DC_QUORUM, b"MSET", *[word for key in keys for word in (key, b"v")]) == OK
    dump = server.back_up()
    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", *keys[10:]) == b":290\r\n"
    simulation.run_for(15.0)
    simulation.crash(A)
    server.restore(dump)
    return simulation, keys


def test_a_server_never_has_a_cutoff_without_its_removals(monkeypatch) -> None:
    simulation, keys = with_old_server()
    server, dumps = simulation.nodes[A].server, []
    answer = type(server)._answer

    def watched(asked, data: bytes):
        reply = answer(asked, data)
        if asked is server and not dumps and any(name.startswith(b"C") for name in server.notes):
            dumps.append(server.back_up())
        return reply

    monkeypatch.setattr(type(server), "_answer", watched)
    restart(simulation, A)
    simulation.run_for(3.0)
    simulation.crash(A)
    server.restore(dumps[0])
    restart(simulation, A)
    simulation.run_for(3.0)

    assert simulation.ask(A, Level.DC_QUORUM, b"EXISTS", *keys) == b":10\r\n"


def test_an_old_server_drops_deleted_keys_from_few_slots_at_a_time(monkeypatch) -> None:
    simulation, keys = with_old_server()
    look, sizes = ListedStore.look, []

    def counted(store, slots, then, **options) -> None:
        sizes.append(sum(bool(store.records[slot]) for slot in slots) if options["is_full"] else 0)
        look(store, slots, then, **options)

    monkeypatch.setattr(ListedStore, "look", counted)
    restart(simulation, A)
    simulation.run_for(3.0)

    assert simulation.ask(A, Level.DC_ONE, b"EXISTS", *keys) == b":10\r\n"
    assert max(sizes) == SLOTS_OPEN
