"""After CONFIG REWRITE, a user counts as one of the file on all nodes."""

from collections.abc import Iterable
from typing import Any

import pytest
from attrs import evolve

from trio_dynomite.access.passwords import hashed
from trio_dynomite.config.settings import Access, UserSettings
from trio_dynomite.model import Level
from trio_dynomite.server.answers.config import rewrite
from trio_dynomite.server.answers.config.reload import put_in_force
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")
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
        simulation.run_for(1.0)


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


def change_and_rewrite(simulation: Simulation, name: str = A) -> None:
    """Make "second" the password at run time, and then in the file."""
    say(simulation, name, "ACL", "SETUSER", "shop", "reset", "on", ">second")
    edit(simulation, "second")
    node = simulation.nodes[name]
    node.turn(lambda: rewrite.written(node.front, node.settings, lambda: None))
    simulation.run_for(0.1)


def test_a_rewritten_user_ends_node_by_node_with_its_removal_from_the_file() -> None:
    simulation = with_file(None)
    change_and_rewrite(simulation)
    edit(simulation, None)
    restart(simulation, [A])
    say(simulation, B, "ACL", "SETUSER", "other")  # sends all changes again
    assert accepted(simulation) == ["", "second", "second"]
    restart(simulation, [B, C])
    assert accepted(simulation) == [""] * 3


def test_a_rewritten_password_outlasts_restarts() -> None:
    simulation = with_file("first")
    change_and_rewrite(simulation)
    restart(simulation, NAMES)
    assert accepted(simulation) == ["second"] * 3


def test_user_deleted_after_it_got_into_the_file_stays_deleted() -> None:
    simulation = with_file(None)
    unread = simulation.nodes[C].settings
    change_and_rewrite(simulation)
    say(simulation, B, "ACL", "DELUSER", "shop")
    restart(simulation, [A])
    assert accepted(simulation) == [""] * 3
    simulation.nodes[C].settings = unread
    edit(simulation, "second", [C])
    assert accepted(simulation) == [""] * 3


def test_user_changed_after_a_rewrite_ends_with_its_removal_from_the_file() -> None:
    simulation = with_file(None)
    change_and_rewrite(simulation)
    say(simulation, A, "ACL", "SETUSER", "shop", ">third")
    edit(simulation, None)
    restart(simulation, NAMES)
    assert accepted(simulation) == [""] * 3


@pytest.mark.slow
@pytest.mark.parametrize(("file", "is_refused"), [("third", True), (None, True), ("first", False)])
def test_rewrite_is_refused_if_it_would_undo_an_edit(file: str | None, is_refused: bool) -> None:
    simulation = with_file("first")
    change_and_rewrite(simulation, B)
    edit(simulation, file)
    restart(simulation, [A])
    simulation.nodes[C].front.rewrite = lambda done: done(b"+OK\r\n")

    assert ("is different" in str(say(simulation, C, "CONFIG", "REWRITE"))) is is_refused
