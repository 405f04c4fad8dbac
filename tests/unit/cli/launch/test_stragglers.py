"""The supervisor kills a node that does not stop, but leaves it time for its snapshot."""

import os
import signal
from functools import partial
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock

from trio_dynomite.cli.launch.child import Child
from trio_dynomite.cli.launch.supervisor import Supervisor
from trio_dynomite.storage.files import WholeFile
from trio_dynomite.storage.folder import SNAPSHOT, is_saving


@pytest.mark.parametrize("end", ["finished", "stalled"])
async def test_supervisor_does_not_kill_a_stopping_node_while_its_snapshot_grows(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, end: str
) -> None:
    killed: list[str] = []

    async def hang(child: Child) -> None:
        while child.name not in killed:
            await trio.sleep(1)

    monkeypatch.setattr(Child, "keep_running", hang)
    monkeypatch.setattr(Child, "kill", lambda child: killed.append(child.name))
    (tmp_path / "saves").mkdir()
    file = WholeFile(tmp_path / "saves" / SNAPSHOT)
    file.write(b"the first slots")
    supervisor = Supervisor(
        commands={"saves": [], "hangs": [], "is busy": []},
        grace_s=3,
        on_all_ready=print,
        has_snapshots="hangs".__ne__,
        is_saving=partial(is_saving, str(tmp_path)),
    )
    supervisor.stop.set()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(supervisor.run)
        await trio.sleep(50)
        assert killed == ["hangs"]
        await trio.sleep(50)
        assert killed == ["hangs", "is busy"]
        if end == "finished":
            file.finish()
        else:
            os.utime(next((tmp_path / "saves").iterdir()), (0, 0))

    file.abort()
    assert killed == ["hangs", "is busy", "saves"]


@pytest.mark.parametrize(("returncode", "code"), [(0, 0), (-signal.SIGTERM, 0), (-signal.SIGKILL, 1), (1, 1)])
async def test_supervisor_fails_if_a_node_dies_while_it_stops(
    monkeypatch: pytest.MonkeyPatch, returncode: int, code: int
) -> None:
    async def end(child: Child) -> int:
        child.stop.set()
        return returncode

    monkeypatch.setattr(Child, "_run_process", end)
    assert await Supervisor(commands={"n1": []}, grace_s=3, on_all_ready=print).run() == code
