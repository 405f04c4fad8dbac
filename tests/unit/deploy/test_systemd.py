"""systemd hears when a node serves, reads its configuration again, and stops."""

import os
import signal
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from trio_dynomite.cli.launch import exits, foreground
from trio_dynomite.cli.launch.systemd import Service
from trio_dynomite.config import NodeSettings, Settings
from trio_dynomite.testing.local import PATIENCE_S

NODE = NodeSettings(name="node1", rack="rack1", client_port=1, peer_port=2, admin_port=3)


@pytest.fixture
def manager(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[trio.socket.SocketType]:
    """The socket at which systemd would listen."""
    path = str(tmp_path / "notify")
    monkeypatch.setenv("NOTIFY_SOCKET", path)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
        sock.bind(path)
        yield trio.socket.from_stdlib_socket(sock)


async def heard(manager: trio.socket.SocketType) -> list[str]:
    """The lines of the next datagram."""
    with trio.fail_after(PATIENCE_S):
        return (await manager.recv(4096)).decode().splitlines()


async def serve(
    settings: Settings, name: str, *, stop: trio.Event, task_status: trio.TaskStatus[Any]
) -> None:
    task_status.started()
    await stop.wait()


async def test_systemd_is_notified_when_a_node_is_ready_and_when_it_stops(
    manager: trio.socket.SocketType,
) -> None:
    codes = []

    async def run() -> None:
        codes.append(await foreground.run(serve, Settings(nodes=(NODE,)), "node1"))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(run)
        assert await heard(manager) == ["READY=1", "STATUS=Serving clients"]

        os.kill(os.getpid(), signal.SIGHUP)
        begun, since, _ = await heard(manager)
        assert begun == "RELOADING=1"
        assert since.removeprefix("MONOTONIC_USEC=").isdecimal()
        assert await heard(manager) == ["READY=1", "STATUS=Serving clients"]

        os.kill(os.getpid(), signal.SIGTERM)
        assert await heard(manager) == ["STOPPING=1", "STATUS=Stopping: SIGTERM"]
    assert codes == [exits.CLEAN]


async def test_systemd_watchdog_is_pinged_periodically_from_the_event_loop(
    manager: trio.socket.SocketType, autojump_clock: MockClock
) -> None:
    env = {**os.environ, "WATCHDOG_USEC": "30000000", "WATCHDOG_PID": str(os.getpid())}
    start_s = trio.current_time()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(Service.of(env).watchdog)
        for _ in range(3):
            assert (await manager.recv(100)) == b"WATCHDOG=1"
        assert trio.current_time() - start_s == pytest.approx(30)
        nursery.cancel_scope.cancel()


def test_systemd_watchdog_is_off_if_watchdog_pid_names_another_process() -> None:
    assert Service.of({"WATCHDOG_USEC": "1000", "WATCHDOG_PID": "1"}) == Service()


def test_systemd_notification_to_a_missing_socket_raises_nothing(tmp_path: Path) -> None:
    Service(str(tmp_path / "nobody")).ready()
