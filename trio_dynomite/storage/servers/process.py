"""The process of a server, which cannot outlive the node.

The kernel kills it when the node dies (PR_SET_PDEATHSIG). That depends on the thread that started it, so the
main thread does, where Trio runs. A small Python process sets the signal and then becomes the server: running
code between fork and exec would cost a large node a copy of its page tables. A thread waits for its end,
since some builds of Python lack pidfds, and some kernels and sandboxes refuse them.
"""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress

import trio
from attrs import define

from trio_dynomite.storage.servers.folder import ServerFolder

_LOOK_S = 0.02
_BECOME = """
import ctypes, os, signal, sys
ctypes.CDLL(None).prctl(1, int(signal.SIGKILL), 0, 0, 0)
if os.getppid() != int(sys.argv[1]):
    sys.exit("the node is gone")
os.execv(sys.argv[2], sys.argv[2:])
"""


@define(eq=False)
class ServerProcess:
    """A running server."""

    process: subprocess.Popen[bytes]

    @property
    def pid(self) -> int:
        """Its process id."""
        return self.process.pid

    @property
    def is_running(self) -> bool:
        """Whether it has not ended."""
        return self.process.poll() is None

    @property
    def ended_with(self) -> str:
        """Describe how it ended."""
        code = self.process.returncode
        if code is None:
            return "runs"
        return f"signal {signal.Signals(-code).name}" if code < 0 else f"code {code}"

    async def wait(self) -> None:
        """Wait for its end."""
        while self.is_running:
            await trio.to_thread.run_sync(self._block, abandon_on_cancel=True)

    def _block(self) -> None:
        """Only `is_running` reaps it, so no signal can reach another process with its id."""
        with suppress(ChildProcessError):
            os.waitid(os.P_PID, self.pid, os.WEXITED | os.WNOWAIT)

    def kill(self) -> None:
        """Kill it."""
        self.process.kill()

    async def stop(self, grace_s: float) -> None:
        """Stop it in order; kill it after `grace_s`. Cannot be cancelled."""
        with trio.CancelScope(shield=True):
            self.process.terminate()
            with trio.move_on_after(grace_s):
                await self.wait()
            self.process.kill()
            await self.wait()


def start(program: str, arguments: Sequence[str], folder: ServerFolder, lock: int) -> ServerProcess:
    """Start a server in its directory; it inherits `lock`. Raises OSError."""
    log = folder.open_log()
    try:
        process = subprocess.Popen(
            [sys.executable, "-I", "-S", "-c", _BECOME, str(os.getpid()), program, *arguments],
            cwd=folder.path,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            pass_fds=(lock,),
            process_group=0,  # Ctrl-C in a terminal is for the node, which then stops it
        )
    finally:
        os.close(log)
    return ServerProcess(process)


async def end_others(folder: ServerFolder, grace_s: float) -> list[int]:
    """End the processes that an earlier run has left in this directory. Return their ids."""
    pids = folder.holders()
    for sent in (signal.SIGTERM, signal.SIGKILL):
        for pid in folder.holders(pids):  # just before the signal, since an id may pass to another process
            with suppress(OSError):  # it has gone meanwhile
                os.kill(pid, sent)
        with trio.move_on_after(grace_s):
            while folder.holders(pids):
                await trio.sleep(_LOOK_S)
    return pids
