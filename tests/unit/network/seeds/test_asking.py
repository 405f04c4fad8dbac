"""The task that asks seeds: trouble is told once, tried again with back-off, and ends nothing."""

import socket
from collections.abc import Awaitable, Callable
from math import inf
from typing import Any
from unittest.mock import Mock

import pytest
import trio
import trio.testing
from attrs import define, field
from structlog.testing import capture_logs

from trio_dynomite.cluster.map.seeds import SOURCE, Seeds
from trio_dynomite.membership.seeds import Seed
from trio_dynomite.network.calling import Caller
from trio_dynomite.network.seeds.asking import HURRIED_S, PATIENT_S, RETRY_FIRST_S, Asking
from trio_dynomite.network.seeds.sources import NoSeedsError, SeedsError


@define
class Sources:
    """A source that says in turn what it is told to say."""

    said: list[list[Seed] | str | SeedsError]
    period_s: float = 30.0
    reads: int = 0
    is_listed: bool = False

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
    needs_no_seeds: bool = False
    coordinator: Any = None
    table = discovery = property(lambda self: self)

    def to_ask(self, seeds: list[tuple[str, int]]) -> list[tuple[str, int]]:
        self.asked.append(seeds)
        return seeds or []


class Calls:
    """A caller that only connects, over a hub that runs what it is given."""

    @property
    def hub(self) -> Calls:
        return self

    def turn(self, act: Callable[[], None]) -> None:
        act()

    async def call(self, connect: Callable[[float], Awaitable[socket.socket]]) -> None:
        (await connect(inf)).close()


def asking(*said: list[Seed] | str) -> tuple[Asking, Sources, Everybody]:
    source, members = Sources(list(said)), Everybody()
    return Asking(Calls(), members, None, source), source, members  # type: ignore[arg-type]


async def hang(*_: object) -> None:
    await trio.sleep_forever()


async def a_round(task: Asking) -> None:
    async with trio.open_nursery() as questions:
        await task.round(questions)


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
        await a_round(task)
        await a_round(task)
        assert source.reads == 1, "not before its time"
        for _ in range(3):
            await trio.sleep(RETRY_FIRST_S * 2)
            await a_round(task)

    assert [line["event"] for line in logs] == [
        "seeds: no answer; it is read again later",
        "seeds: the list is empty, but must name at least this node; it is read again later",
    ]
    assert members.asked == [None] * 5, "an empty list is no sign that this node is alone"


async def test_single_node_with_data_may_have_an_empty_list() -> None:
    task, _, members = asking([])
    members.needs_no_seeds = True

    await a_round(task)

    assert members.asked == [[]]


@pytest.mark.parametrize("is_ourselves", [False, True])
async def test_seed_name_that_resolves_to_this_node_adds_its_other_addresses_as_seeds(
    is_ourselves, autojump_clock, monkeypatch
) -> None:
    async def resolve(host, port, **_):
        four = [(socket.AF_INET, one) for one in ("127.0.0.1", "127.0.1.1", "192.0.2.7")]
        return [(family, 0, 0, "", (one, port)) for family, one in [*four, (socket.AF_INET6, "2001:db8::7")]]

    monkeypatch.setattr(trio.socket, "getaddrinfo", resolve)
    monkeypatch.setattr(Calls, "call", hang)
    task, _, members = asking([Seed("service", 1)])
    members.seeds.ourselves.update([("service", 1)] * is_ourselves)

    with trio.move_on_after(0.1):
        await task.run()

    assert members.asked[-1] == [("service", 1), *[("192.0.2.7", 1)] * is_ourselves]


async def test_new_addresses_of_a_seed_name_are_found_with_a_slow_resolver(
    autojump_clock, monkeypatch
) -> None:
    answers = [[], ["192.0.2.7"]]

    async def resolve(host):
        await trio.sleep(6.0)
        return answers.pop(0)

    monkeypatch.setattr("trio_dynomite.network.seeds.asking.other_machines", resolve)
    monkeypatch.setattr(Calls, "call", hang)
    task, _, members = asking([Seed("service", 1)])
    members.seeds.ourselves.add(("service", 1))

    with trio.move_on_after(15.0):
        await task.run()

    assert members.asked[-1] == [("service", 1), ("192.0.2.7", 1)]


async def test_seed_name_that_resolved_to_this_node_is_asked_again_when_its_address_changes(
    autojump_clock, monkeypatch
) -> None:
    here, now, asked = "127.0.0.1", ["127.0.0.1"], []

    async def resolve(host, port, **_):
        return [(socket.AF_INET, 0, 0, "", (now[0], port))]

    async def question(self, address):
        asked.append(now[0])
        if now == [here]:
            members.seeds.ourselves.add(address)

    monkeypatch.setattr(trio.socket, "getaddrinfo", resolve)
    monkeypatch.setattr(Asking, "_question", question)
    monkeypatch.setattr(Everybody, "to_ask", lambda self, seeds: self.seeds.check(seeds, ("me", 1), {}, ()))
    task, _, members = asking([Seed("other", 1)])

    with trio.move_on_after(10.0):
        await task.run()
    assert asked == [here]
    now[0] = "127.0.0.2"
    with trio.move_on_after(10.0):
        await task.run()

    assert "127.0.0.2" in asked


async def test_seed_is_reached_although_the_resolver_takes_longer_than_a_call_may(monkeypatch) -> None:
    async def resolve(host, port, **_):
        await trio.sleep(0.3)
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", port))]

    async def greet(self, sock, *_):
        sock.close()
        raise ConnectionError("it was reached")

    task, _, _ = asking([])
    task.caller = Caller(Calls(), Mock(), Mock(), Mock(), 0, timeout_s=0.2)  # type: ignore[arg-type]
    (listener,) = await trio.open_tcp_listeners(0, host="127.0.0.1")
    task.source = Sources([[Seed("seed", port := listener.socket.getsockname()[1])]])
    monkeypatch.setattr(trio.socket, "getaddrinfo", resolve)
    monkeypatch.setattr(Caller, "_try", greet)
    async with listener:
        with capture_logs() as logs:
            await a_round(task)

    assert [line["event"] for line in logs] == [f"seed seed:{port}: it was reached"]


@pytest.mark.parametrize("first", ["127.0.0.1", "192.0.2.6"])
async def test_other_addresses_of_a_seed_name_are_seeds_before_it_answers(
    first, autojump_clock, monkeypatch
) -> None:
    async def resolve(host, port, **_):
        return [(socket.AF_INET, 0, 0, "", (one, port)) for one in (first, "192.0.2.7")]

    async def reach(*_):
        return Mock()

    monkeypatch.setattr(trio.socket, "getaddrinfo", resolve)
    monkeypatch.setattr(Calls, "call", reach)
    monkeypatch.setattr("trio_dynomite.network.seeds.asking.Question", Mock())
    task, _, members = asking([Seed("service", 1)])

    await a_round(task)

    assert members.asked[-1] == [("service", 1), *[("192.0.2.7", 1)] * (first == "127.0.0.1")]


async def test_a_seed_that_does_not_listen_is_reported_once() -> None:
    port = await a_closed_port()
    task, _, _ = asking([Seed("127.0.0.1", port)])
    with capture_logs() as logs:
        for _ in range(3):
            await a_round(task)

    (line,) = logs
    assert line["event"].startswith(f"seed 127.0.0.1:{port}: ")
    assert line["event"].endswith("Connection refused")


@pytest.mark.parametrize(("are_all_away", "within_s"), [(True, HURRIED_S), (False, PATIENT_S)])
@pytest.mark.parametrize("between", [[], [[]], [NoSeedsError("no such name")] * 6])
async def test_moved_seed_is_asked_soon_although_its_former_address_hangs(
    are_all_away, within_s, between, autojump_clock, monkeypatch
) -> None:
    asked = []

    async def note_and_hang(self, connect) -> None:
        asked.append(connect.args)
        await trio.sleep_forever()

    monkeypatch.setattr(Calls, "call", note_and_hang)
    task, _, members = asking([Seed("old", 1)], *between, [Seed("new", 1)])
    members.is_introduced, members.seeds.are_all_away = True, are_all_away

    with trio.move_on_after((len(between) + 1) * within_s + 0.1):
        await task.run()

    assert asked == [("old", 1), ("new", 1)]


async def test_empty_seed_list_is_read_often_while_a_member_is_down(autojump_clock, monkeypatch) -> None:
    monkeypatch.setattr(Calls, "call", hang)
    monkeypatch.setattr(Everybody, "to_ask", lambda self, seeds: [("away", 1)])
    task, source, members = asking([])
    members.is_introduced = members.needs_no_seeds = True

    with trio.move_on_after(2.5 * HURRIED_S):
        await task.run()

    assert source.reads == 3


async def test_seed_list_is_read_once_a_period_if_no_seed_needs_asking(
    autojump_clock: trio.testing.MockClock, monkeypatch
) -> None:
    monkeypatch.setattr(Everybody, "to_ask", lambda self, seeds: [])
    task, source, members = asking([Seed("connected", 1)])
    members.is_introduced = True

    with trio.move_on_after(source.period_s * 1.5):
        await task.run()

    assert source.reads == 2


async def test_cluster_meet_makes_the_node_ask_its_seeds_immediately(
    autojump_clock: trio.testing.MockClock, monkeypatch
) -> None:
    asked_s = []

    async def refuse(*_: object) -> None:
        asked_s.append(trio.current_time())
        raise ConnectionRefusedError

    monkeypatch.setattr(Calls, "call", refuse)
    task, _, members = asking([Seed("seed", 1)])
    members.is_introduced = True
    async with trio.open_nursery() as nursery:
        await nursery.start(task.run)
        await trio.sleep(0.25)
        members.seeds.on_met()
        await trio.sleep(PATIENT_S + 1)
        nursery.cancel_scope.cancel()

    assert asked_s == [0, 0.25, 0.25 + PATIENT_S]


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
        await a_round(task)
        assert task.silent == silent


async def test_source_and_seed_are_silent_until_their_first_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Calls, "call", hang)
    task, _, _ = asking([Seed("127.0.0.1", 1)])
    assert task.silent == {SOURCE}

    async with trio.open_nursery() as nursery:
        await task.round(nursery)
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()

    assert task.silent == {("127.0.0.1", 1)}


@pytest.mark.parametrize("trouble", ["no answer", "garbage"])
async def test_known_seeds_survive_a_failing_source(
    trouble: str, autojump_clock: trio.testing.MockClock
) -> None:
    port = await a_closed_port()
    task, _, members = asking([Seed("127.0.0.1", port)], trouble)
    await a_round(task)
    await trio.sleep(31)
    await a_round(task)

    assert members.asked == [[("127.0.0.1", port)]] * 2
