"""The task that asks seeds: trouble is told once, tried again with back-off, and ends nothing."""

from __future__ import annotations

import socket
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio
import trio.testing
from attrs import define, field
from structlog.testing import capture_logs

from trio_dynomite.cluster.peers.seeds import Seeds
from trio_dynomite.membership.seeds import Seed
from trio_dynomite.network.seeds.asking import RETRY_FIRST_S, SOURCE, Asking
from trio_dynomite.network.seeds.sources import OFTEN_S, NoSeedsError, SeedsError


@define
class Sources:
    """A source that says in turn what it is told to say."""

    said: list[list[Seed] | str | SeedsError]
    period_s: float = 30.0
    reads: int = 0

    async def read(self) -> list[Seed]:
        self.reads += 1
        said = self.said.pop(0) if len(self.said) > 1 else self.said[0]
        if isinstance(said, SeedsError):
            raise said
        if isinstance(said, str):
            raise SeedsError(said)
        return said


@define
class Everybody:
    """Members of whom one only has to know whom to ask."""

    asked: list[list[tuple[str, int]]] = field(factory=list)
    seeds: Seeds = field(factory=Seeds)
    is_introduced: bool = False
    engine: Any = None

    def to_ask(self, seeds: list[tuple[str, int]]) -> list[tuple[str, int]]:
        self.asked.append(seeds)
        return seeds


class Calls:
    """A caller that only connects, over a hub that runs what it is given."""

    @property
    def hub(self) -> Calls:
        return self

    def turn(self, act: Callable[[], None]) -> None:
        act()

    async def call(self, connect: Callable[[], Awaitable[socket.socket]]) -> None:
        (await connect()).close()


def asking(*said: list[Seed] | str) -> tuple[Asking, Sources, Everybody]:
    source, members = Sources(list(said)), Everybody()
    return Asking(Calls(), members, source), source, members  # type: ignore[arg-type]


async def a_closed_port() -> int:
    listener = (await trio.open_tcp_listeners(0, host="127.0.0.1"))[0]
    port: int = listener.socket.getsockname()[1]
    await listener.aclose()
    return port


async def test_failing_seed_source_is_reported_once_and_retried(
    autojump_clock: trio.testing.MockClock,
) -> None:
    task, source, members = asking("no answer", "no answer", [], [])
    with capture_logs() as logs:
        await task.round()
        await task.round()
        assert source.reads == 1, "not before its time"
        for _ in range(3):
            await trio.sleep(RETRY_FIRST_S * 2)
            await task.round()

    assert [line["event"] for line in logs] == [
        "seeds: no answer; it is read again later",
        "seeds: there are no seeds in it",
    ]
    assert not members.asked[0]


async def test_unread_source_leaves_only_met_addresses_to_ask(
    autojump_clock: trio.testing.MockClock,
) -> None:
    task, _, members = asking("no answer")
    await task.round()
    assert not members.asked

    members.seeds.met["127.0.0.1", await a_closed_port()] = None
    await task.round()
    assert members.asked == [[]]


async def test_a_seed_that_does_not_listen_is_reported_once() -> None:
    port = await a_closed_port()
    task, _, _ = asking([Seed("127.0.0.1", port)])
    with capture_logs() as logs:
        for _ in range(3):
            await task.round()

    (line,) = logs
    assert line["event"].startswith(f"seed 127.0.0.1:{port}: ")
    assert line["event"].endswith("Connection refused")


async def test_list_is_read_again_soon_while_a_seed_is_away(mock_clock: trio.testing.MockClock) -> None:
    moved = [Seed("127.0.0.1", await a_closed_port())]
    task, _, members = asking([Seed("127.0.0.1", await a_closed_port())], moved)
    await task.round()

    mock_clock.jump(OFTEN_S)
    await task.round()

    assert members.asked[-1] == [moved[0].address]


async def test_empty_list_is_read_again_soon_while_a_member_is_away(
    mock_clock: trio.testing.MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    away = "127.0.0.1", await a_closed_port()
    monkeypatch.setattr(Everybody, "to_ask", lambda self, seeds: [away])
    task, source, _ = asking([])
    await task.round()

    mock_clock.jump(OFTEN_S)
    await task.round()

    assert source.reads == 2


async def test_new_seed_is_asked_immediately(autojump_clock: trio.testing.MockClock) -> None:
    task, _, members = asking([])
    members.is_introduced = True
    async with trio.open_nursery() as nursery:
        await nursery.start(task.run)
        await trio.testing.wait_all_tasks_blocked()
        rounds = len(members.asked)
        members.seeds.on_met()
        await trio.testing.wait_all_tasks_blocked()
        assert len(members.asked) == rounds + 1
        await trio.sleep(5.5)
        assert len(members.asked) == rounds + 2, "and patiently otherwise"
        nursery.cancel_scope.cancel()


async def test_a_silent_seed_is_distinguished_from_an_absent_one(
    autojump_clock: trio.testing.MockClock,
) -> None:
    port = await a_closed_port()
    nobody = Seed("127.0.0.1", port)
    for said, silent in (
        ("no answer", {SOURCE}),
        (NoSeedsError("no file"), set()),
        ([nobody], set()),
    ):
        task, source, _ = asking([])
        source.said = [said]
        await task.round()
        assert task.silent == silent


async def test_source_and_seed_are_silent_until_their_first_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    async def hang(*_: object) -> None:
        await trio.sleep_forever()

    monkeypatch.setattr(Calls, "call", hang)
    task, _, _ = asking([Seed("127.0.0.1", 1)])
    assert task.silent == {SOURCE}

    async with trio.open_nursery() as nursery:
        nursery.start_soon(task.round)
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()

    assert task.silent == {("127.0.0.1", 1)}


@pytest.mark.parametrize("trouble", ["no answer", "garbage"])
async def test_known_seeds_survive_a_failing_source(
    trouble: str, autojump_clock: trio.testing.MockClock
) -> None:
    port = await a_closed_port()
    task, _, members = asking([Seed("127.0.0.1", port)], trouble)
    await task.round()
    await trio.sleep(31)
    await task.round()

    assert members.asked == [[("127.0.0.1", port)]] * 2
