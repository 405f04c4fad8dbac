"""Pipelines with large replies, over real sockets: each gets all replies, in bounded memory."""

import socket
from collections.abc import Iterator
from contextlib import ExitStack, closing

import pytest

from tests.integration import setups
from tests.integration.hostile import MB, Bystander, Peak, command, connect, resident
from trio_dynomite.coordinator.requests.postponed import HELD_BYTES
from trio_dynomite.server.connection.connection import QUEUE_MAX, TURN_BYTES
from trio_dynomite.testing.local import LocalNode, wait_until

pytestmark = pytest.mark.integration

CLIENT_OUTPUT, PAGES = 64 * MB, 400
GET, SMALL = command(b"GET", b"page"), command(b"GET", b"absent")
PROXY, PRIMARY, OTHER = 0, 1, 2
at_each_place = pytest.mark.parametrize("place", [PROXY, PRIMARY, OTHER], ids=["proxy", "primary", "other"])


@pytest.fixture(scope="module")
def processes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[LocalNode]]:
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(tmp_path_factory.mktemp("pipelines"))
        with setups.started("database") as setup, setups.proxy() as proxy:
            yield [proxy, *setup.nodes]


def read_pages(wire: socket.socket, count: int) -> list[int]:
    """The sizes of the next replies that are values. Any other reply but OK fails."""
    sizes: list[int] = []
    with wire.makefile("rb") as replies:
        while len(sizes) < count:
            line = replies.readline()
            if line not in (b"$-1\r\n", b"+OK\r\n"):
                assert line.startswith(b"$"), line
                sizes.append(len(replies.read(int(line[1:]) + 2)) - 2)
    return sizes


@at_each_place
@pytest.mark.parametrize("limit", [TURN_BYTES, HELD_BYTES, CLIENT_OUTPUT])
def test_replies_around_each_limit_all_come(processes: list[LocalNode], place: int, limit: int) -> None:
    with closing(connect(processes[place])) as wire:
        for size in (limit // QUEUE_MAX - 20, limit // QUEUE_MAX + 20):
            assert processes[place].command("SET", "page", "x" * size) == b"OK"
            wire.sendall(GET * (QUEUE_MAX + 200))
            assert read_pages(wire, QUEUE_MAX + 200) == [size] * (QUEUE_MAX + 200)


def unread(node: LocalNode) -> list[int]:
    words = node.command("CLIENT", "LIST").split()
    return [int(word.removeprefix(b"omem=")) for word in words if word.startswith(b"omem=")]


def growth_by_late_reader(processes: list[LocalNode], place: int, requests: bytes) -> int:
    """The most bytes that a process gains while a client asks for pages, and reads them only later."""
    entry = processes[place]
    assert entry.command("SET", "page", "x" * MB) == b"OK"
    peaks, sizes = [Peak(one) for one in processes], list(map(resident, processes))

    with ExitStack() as stack:
        for watched in (*peaks, bystander := Bystander(entry)):
            stack.enter_context(watched.watching())
        wire = stack.enter_context(closing(connect(entry)))
        wire.sendall(requests)
        wait_until(lambda: max(unread(entry)) > CLIENT_OUTPUT // 2, "replies wait for the client")
        bystander.wait_more()
        assert read_pages(wire, PAGES) == [MB] * PAGES

    return max([peak.bytes - size for peak, size in zip(peaks, sizes, strict=True)])


@at_each_place
@pytest.mark.parametrize(
    "before",
    [
        b"",
        pytest.param(SMALL * 1000, marks=pytest.mark.thorough),
        pytest.param(command(b"SET", b"other", b"1"), marks=pytest.mark.thorough),
        pytest.param(command(b"SELECT", b"0") + command(b"SET", b"other", b"1"), marks=pytest.mark.thorough),
        pytest.param(command(b"DYNO_CONFIG:CONN_CONSISTENCY", b"DC_SAFE_QUORUM"), marks=pytest.mark.thorough),
    ],
    ids=["alone", "after small reads", "after a write", "after a command without keys", "with comparisons"],
)
def test_client_that_reads_late_fills_no_process(
    processes: list[LocalNode], place: int, before: bytes
) -> None:
    assert growth_by_late_reader(processes, place, before + GET * PAGES) < 200 * MB


@pytest.mark.parametrize(
    "place", [PROXY, pytest.param(OTHER, marks=pytest.mark.thorough)], ids=["proxy", "other"]
)
def test_scripts_whose_replies_become_large_fill_no_process(processes: list[LocalNode], place: int) -> None:
    small, large = [
        command(b"EVAL", b"return redis.call('GET', KEYS[1])", b"1", key) for key in (b"absent", b"page")
    ]

    assert growth_by_late_reader(processes, place, small * 300 + large * PAGES) < 200 * MB


@pytest.mark.thorough
@pytest.mark.parametrize("place", [PROXY, OTHER], ids=["proxy", "other"])
def test_many_clients_that_read_late_leave_little_unread(processes: list[LocalNode], place: int) -> None:
    entry, clients, pages = processes[place], 8, 80
    assert entry.command("SET", "page", "x" * MB) == b"OK"

    with ExitStack() as stack:
        stack.enter_context((bystander := Bystander(entry)).watching())
        wires = [stack.enter_context(closing(connect(entry))) for _ in range(clients)]
        for wire in wires:
            wire.sendall(GET * pages)
        wait_until(lambda: sum(unread(entry)) > CLIENT_OUTPUT // 4, "replies wait for the clients")
        bystander.wait_more()
        assert sum(unread(entry)) < 2 * CLIENT_OUTPUT
        for wire in wires:
            assert read_pages(wire, pages) == [MB] * pages
