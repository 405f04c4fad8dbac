"""Functions and users through restarts: functions are data, and a changed file replaces changed users."""

from collections.abc import Iterable
from typing import Any

import pytest
from attrs import evolve

from tests.sim.old.joining import wait_serving
from trio_dynomite.access.passwords import hashed
from trio_dynomite.config.settings import Access, UserSettings
from trio_dynomite.model import Level
from trio_dynomite.server.answers.config import rewrite
from trio_dynomite.server.answers.config.reload import put_in_force
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

NAMES = A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"


def say(simulation: Simulation, name: str, *words: str) -> Any:
    replies: list[Any] = []
    connection = Connection.open(simulation.nodes[name], Level.DC_QUORUM)
    connection.send([[word.encode() for word in words]], [replies.append])
    simulation.run_for(0.1)
    return replies[0]


def restart(simulation: Simulation, names: Iterable[str]) -> None:
    for name in names:
        simulation.crash(name)
        simulation.restart(name)
        wait_serving(simulation)


def load(simulation: Simulation, name: str) -> Any:
    code = f"#!lua name={name}\nredis.register_function('{name}', function() return 7 end)"
    return say(simulation, A, "FUNCTION", "LOAD", code)


@pytest.mark.parametrize("give", [Simulation.give_disks, Simulation.give_servers])
@pytest.mark.parametrize("removal", [("DELETE", "old"), ("FLUSH",)])
def test_functions_and_their_removal_survive_a_full_stop(give: Any, removal: tuple[str, ...]) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    give(simulation)
    simulation.start()
    load(simulation, "old")
    simulation.crash(C)
    say(simulation, A, "FUNCTION", *removal)
    load(simulation, "new")
    simulation.crash(A)
    simulation.crash(B)
    for name in (C, B):
        simulation.restart(name)
    simulation.run_for(4.0)
    for name in (B, C):
        assert [library[1] for library in say(simulation, name, "FUNCTION", "LIST")] == [b"new"]
        assert say(simulation, name, "FCALL", "new", "0") == 7


def test_function_that_no_node_can_store_is_refused() -> None:
    simulation = Simulation(layout([1]), 1)
    simulation.start()
    store = simulation.nodes[A].engine.store
    store.failure, store.has_unstored = "No space left on device", True
    assert str(load(simulation, "new")).startswith("MISCONF")
    assert say(simulation, A, "FUNCTION", "LIST") == []


@pytest.mark.parametrize("change", [("FLUSH",), ("DELETE", "old")])
def test_change_of_functions_needs_the_level_of_writes(change: tuple[str, ...]) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    simulation.crash(C)
    assert load(simulation, "old") == b"old"
    simulation.crash(B)
    simulation.run_for(1.0)
    assert str(load(simulation, "new")).startswith("NOREPLICAS DC_QUORUM needs 2 replicas")
    assert str(say(simulation, A, "FUNCTION", *change)).startswith("NOREPLICAS")
    simulation.restart(B)
    simulation.run_for(4.0)
    assert [library[1] for library in say(simulation, A, "FUNCTION", "LIST")] == [b"old"]


@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
@pytest.mark.parametrize("asked", ["FCALL old 0", "MULTI,FCALL old 0,EXEC", "FUNCTION LIST", "FUNCTION DUMP"])
def test_use_of_functions_needs_the_level_of_reads(asked: str, level: Level) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    load(simulation, "old")
    simulation.crash(B)
    simulation.crash(C)
    simulation.run_for(1.0)
    requests, replies = [one.encode().split() for one in asked.split(",")], list[Any]()
    Connection.open(simulation.nodes[A], level).send(requests, [replies.append] * len(requests))
    simulation.run_for(0.1)
    assert ("NOREPLICAS DC_QUORUM needs 2" in str(replies[-1])) is (level is Level.DC_QUORUM)


def test_change_of_functions_that_no_peer_answers_has_an_unknown_outcome() -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    simulation.isolate([A])
    replies: list[Any] = []
    Connection.open(simulation.nodes[A], Level.DC_QUORUM).send([[b"FUNCTION", b"FLUSH"]], [replies.append])
    simulation.run_for(5.0)
    assert str(replies[0]).startswith("UNKNOWN")


def access(password: str | None) -> Access:
    """A file in which `shop` has this password, or is absent."""
    if password is None:
        return Access()
    return Access(users=(UserSettings(name="shop", rules=(b"on",), password=hashed(password.encode())),))


def with_file(password: str | None) -> Simulation:
    simulation = Simulation(evolve(layout([1, 1, 1]), access=access(password)), 1)
    simulation.start()
    return simulation


def edit(simulation: Simulation, password: str | None, hung_up: Iterable[str] = ()) -> None:
    """Change the file, and have some nodes read it."""
    now = evolve(simulation.settings, access=access(password))
    for name, node in simulation.nodes.items():
        if name in hung_up:
            node.turn(lambda node=node: put_in_force(node.front, node.settings, now))  # type: ignore[arg-type,misc]
        node.settings = now
    simulation.run_for(0.1)


def accepted(simulation: Simulation) -> list[str]:
    """The passwords of `shop` that each node accepts."""
    words = ("first", "second", "third")
    return [
        " ".join(word for word in words if node.front.users.authenticate(b"shop", word.encode()))
        for node in simulation.nodes.values()
    ]


def test_file_that_is_read_again_before_its_node_serves_takes_effect_everywhere() -> None:
    simulation = with_file("first")
    name = min(simulation.nodes)
    simulation.crash(name)
    simulation.restart(name)

    edit(simulation, None, hung_up=[name])
    simulation.run_for(2.0)

    assert accepted(simulation) == ["", "", ""]


def test_user_that_is_deleted_after_such_a_reading_stays_deleted() -> None:
    simulation = with_file("first")
    name, *_, other = sorted(simulation.nodes)
    simulation.isolate([name])
    simulation.crash(name)
    simulation.run_for(3.0)
    simulation.restart(name)
    edit(simulation, "second", hung_up=[name])

    assert say(simulation, other, "ACL", "DELUSER", "shop") == 1
    simulation.network.heal()
    simulation.run_for(3.0)

    assert accepted(simulation) == ["", "", ""]


def change(simulation: Simulation, how: str, name: str = A) -> None:
    """Make "second" the password at run time."""
    if how.startswith("SIGHUP"):
        edit(simulation, "second", NAMES if how == "SIGHUP to all" else [name])
        return
    say(simulation, name, "ACL", "SETUSER", "shop", "reset", "on", ">second")
    if how == "REWRITE":
        edit(simulation, "second")
        node = simulation.nodes[name]
        node.turn(lambda: rewrite.written(node.front, node.settings, lambda: None))
        simulation.run_for(0.1)


@pytest.mark.parametrize(
    ("how", "first", "last"),
    [
        ("SETUSER", "first", "third"),
        ("SETUSER", "first", None),
        ("SETUSER", None, "third"),
        ("SIGHUP to all", "first", "third"),
        ("SIGHUP to all", None, None),
        ("SIGHUP to one", "first", "first"),
        ("REWRITE", None, None),
    ],
)
def test_changed_file_wins_with_a_rolling_restart(how: str, first: str | None, last: str | None) -> None:
    simulation = with_file(first)
    change(simulation, how)
    assert accepted(simulation) == ["second"] * 3
    edit(simulation, last)
    restart(simulation, [A])
    say(simulation, B, "ACL", "SETUSER", "other")  # sends all changes again
    assert accepted(simulation) == [last or "", "second", "second"]
    restart(simulation, [B, C])
    assert accepted(simulation) == [last or ""] * 3
    assert all(node.front.users.find(b"other") for node in simulation.nodes.values())


@pytest.mark.parametrize("how", ["SETUSER", "SIGHUP to one", "REWRITE"])
def test_change_stays_while_the_file_does(how: str) -> None:
    simulation = with_file("first")
    change(simulation, how)
    restart(simulation, NAMES)
    assert accepted(simulation) == ["second"] * 3


@pytest.mark.parametrize("how", ["SIGHUP to one", "REWRITE"])
def test_user_deleted_after_it_got_into_the_file_stays_deleted(how: str) -> None:
    simulation = with_file(None)
    unread = simulation.nodes[C].settings
    change(simulation, how)
    say(simulation, B, "ACL", "DELUSER", "shop")
    restart(simulation, [A])
    assert accepted(simulation) == [""] * 3
    simulation.nodes[C].settings = unread
    edit(simulation, "second", [C])
    assert accepted(simulation) == [""] * 3


def test_user_changed_after_a_rewrite_ends_with_its_removal_from_the_file() -> None:
    simulation = with_file(None)
    change(simulation, "REWRITE")
    say(simulation, A, "ACL", "SETUSER", "shop", ">third")
    edit(simulation, None)
    restart(simulation, NAMES)
    assert accepted(simulation) == [""] * 3


@pytest.mark.parametrize("racks", [[1, 1, 1], [2, 2, 2]])
def test_changes_reach_a_node_that_their_author_cannot_reach(racks: list[int]) -> None:
    simulation = Simulation(evolve(layout(racks), access=access("first")), 1)
    simulation.start()
    load(simulation, "old")
    simulation.network.cut(A, C)
    simulation.network.cut(C, A)
    simulation.run_for(2.0)

    assert say(simulation, A, "FUNCTION", "FLUSH") == b"OK"
    assert load(simulation, "new") == b"new"
    assert say(simulation, A, "ACL", "DELUSER", "shop") == 1
    assert say(simulation, A, "CONFIG", "SET", "notify-keyspace-events", "Kg") == b"OK"

    assert [library[1] for library in say(simulation, C, "FUNCTION", "LIST")] == [b"new"]
    assert set(accepted(simulation)) == {""}
    assert say(simulation, C, "CONFIG", "GET", "notify-keyspace-events")[1] == b"gK"


def test_change_during_a_rolling_restart_applies_to_all_nodes() -> None:
    simulation = with_file("first")
    edit(simulation, "third")
    restart(simulation, [A])
    change(simulation, "SETUSER", C)
    assert accepted(simulation) == ["second"] * 3
    restart(simulation, [B, C])
    assert accepted(simulation) == ["second"] * 3


def test_node_that_was_cut_off_brings_no_old_password_back() -> None:
    simulation = with_file("first")
    change(simulation, "SETUSER")
    simulation.isolate([C])
    edit(simulation, "third")
    for name in (A, B):
        simulation.crash(name)
    for name in (A, B):
        simulation.restart(name)
    simulation.run_for(4.0)
    simulation.network.heal()
    wait_serving(simulation)
    assert accepted(simulation) == ["third", "third", "second"]


@pytest.mark.parametrize("last", ["third", None])
@pytest.mark.parametrize("was_changed", [False, True])
def test_change_that_would_spread_the_old_file_is_refused(last: str | None, was_changed: bool) -> None:
    simulation = with_file("first")
    if was_changed:
        change(simulation, "SETUSER")
    edit(simulation, last)
    restart(simulation, [A])

    assert f"'shop' is different on {A}," in str(say(simulation, C, "ACL", "SETUSER", "shop", "+get"))
    restart(simulation, [B, C])

    assert say(simulation, C, "ACL", "SETUSER", "shop", "+get") == b"OK"
    assert accepted(simulation) == [last or ""] * 3


def test_change_without_permission_waits_for_no_peer() -> None:
    simulation = with_file("first")
    say(simulation, A, "ACL", "SETUSER", "default", "reset", "on", "nopass", "+@all", "-acl")
    simulation.isolate([C])

    assert str(say(simulation, A, "ACL", "SETUSER", "shop", "+get")).startswith("NOPERM")


def test_change_with_one_result_for_both_files_is_accepted() -> None:
    simulation = with_file("first")
    edit(simulation, "third")
    restart(simulation, [A])

    assert say(simulation, C, "ACL", "SETUSER", "shop", "resetpass", ">second") == b"OK"
    assert say(simulation, C, "ACL", "SETUSER", "shop", "+get") == b"OK"
    assert accepted(simulation) == ["second"] * 3


@pytest.mark.parametrize(("file", "is_refused"), [("third", True), (None, True), ("first", False)])
def test_rewrite_is_refused_if_it_would_undo_an_edit(file: str | None, is_refused: bool) -> None:
    simulation = with_file("first")
    change(simulation, "REWRITE", B)
    edit(simulation, file)
    restart(simulation, [A])
    simulation.nodes[C].front.rewrite = lambda done: done(b"+OK\r\n")

    assert ("is different" in str(say(simulation, C, "CONFIG", "REWRITE"))) is is_refused


def test_user_of_the_new_file_can_be_deleted_on_a_node_with_the_old_one() -> None:
    simulation = with_file(None)
    edit(simulation, "third")
    restart(simulation, [A])

    assert [say(simulation, C, "ACL", "DELUSER", "shop", "nobody") for _ in range(2)] == [1, 0]
    assert accepted(simulation) == [""] * 3
