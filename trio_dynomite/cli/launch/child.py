"""One supervised node: a process that is started, watched, and restarted after a crash.

The child has its own process group, so that Ctrl-C in a terminal reaches only the supervisor, which stops the
child. The child inherits two pipes. It writes to the first one when it is ready. The second one is closed
when the supervisor ends.
"""

import os
import signal
import subprocess
from collections.abc import Callable

import trio
from attrs import define, field

from trio_dynomite.cli.launch import exits
from trio_dynomite.cli.launch.backoff import Backoff
from trio_dynomite.cli.launch.foreground import READY, SIGNALS
from trio_dynomite.logs import get_logger

log = get_logger()


@define(kw_only=True)
class Child:
    """Keeps one node running until `stop` is set. `code` is the resulting exit code (`launch.exits`)."""

    name: str
    command: tuple[str, ...]
    first_options: tuple[str, ...] = ()
    """Added to the command until the node has been ready."""
    backoff: Backoff
    parent_fd: int
    """The reading end of a pipe. Only the supervisor has the writing end."""
    stop: trio.Event
    on_ready: Callable[[str, int], None]
    """Called with the node's name and process id each time it becomes ready."""
    code: int = exits.CLEAN
    process: trio.Process | None = field(default=None, init=False)
    _is_ready: bool = field(default=False, init=False)
    """Whether the present process is ready."""
    _was_ready: bool = field(default=False, init=False)
    _must_reload: bool = field(default=False, init=False)

    async def keep_running(self) -> None:
        """Run the node, and restart it after crashes, until it stops in order or has crashed too often."""
        while not self.stop.is_set():
            started_at = trio.current_time()
            returncode = await self._run_once()
            if self.stop.is_set() and returncode == exits.FAILED:
                self.code = exits.FAILED
            is_killed = returncode < 0 and -returncode not in SIGNALS  # those end a node that is starting
            if self.stop.is_set() and is_killed and self.code == exits.CLEAN:
                log.error("crashed", child=self.name, ended_with=f"signal {-returncode}")
                self.code = exits.FAILED  # its last snapshot may be missing
            if self.stop.is_set() or not self._crashed(returncode):
                return
            ran_s = trio.current_time() - started_at
            delay_s = self.backoff.next_delay_s(ran_s, may_pass=returncode in (exits.NO_ROOM, exits.MISUSE))
            if delay_s is None:
                log.error(
                    "given up",
                    child=self.name,
                    crashes=self.backoff.crashes,
                    todo="remove the cause of the crashes above, then restart the supervisor",
                )
                self.code = exits.FAILED
                return
            log.warning("starting again", child=self.name, in_s=round(delay_s, 2))
            with trio.move_on_after(delay_s):
                await self.stop.wait()

    def reload(self) -> None:
        """Have the node reload its configuration. If the node is still starting, this happens when it is
        ready."""
        if self._is_ready and self.process is not None:
            self.process.send_signal(signal.SIGHUP)
        else:
            self._must_reload = True

    def interrupt(self) -> None:
        """Make a stopping node stop immediately."""
        if self.process is not None:
            self.process.send_signal(signal.SIGINT)

    def kill(self) -> None:
        """Kill a process that did not stop in time."""
        if self.process is not None and self.process.poll() is None:
            log.error("did not stop in time, killed", child=self.name, pid=self.process.pid)
            self.process.kill()
            self.code = exits.FAILED

    async def _run_once(self) -> int:
        """Start the process, wait for its end, and return its exit code."""
        try:
            return await self._run_process()
        except OSError as why:  # for example, because of too many processes or open files
            log.error("cannot be started", child=self.name, reason=str(why))
            return exits.NO_ROOM
        finally:
            self._is_ready = False

    async def _run_process(self) -> int:
        ready_fd, write_fd = os.pipe()
        command = [*self.command, "--ready-fd", str(write_fd), "--parent-fd", str(self.parent_fd)]
        command += () if self._was_ready else self.first_options
        try:
            self.process = await trio.lowlevel.open_process(
                command, stdin=subprocess.DEVNULL, pass_fds=(write_fd, self.parent_fd), process_group=0
            )
        except BaseException:
            os.close(ready_fd)
            raise
        finally:
            os.close(write_fd)
        log.info("started", child=self.name, pid=self.process.pid)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._terminate_on_stop, self.process)
            nursery.start_soon(self._wait_ready, ready_fd, self.process.pid)
            returncode = await self.process.wait()
            nursery.cancel_scope.cancel()
        return returncode

    async def _terminate_on_stop(self, process: trio.Process) -> None:
        await self.stop.wait()
        process.terminate()

    async def _wait_ready(self, ready_fd: int, pid: int) -> None:
        received = b""
        async with trio.lowlevel.FdStream(ready_fd) as pipe:
            async for some in pipe:
                received += some
        if received == READY:
            self._is_ready = self._was_ready = True
            self.on_ready(self.name, pid)
            if self._must_reload:
                self._must_reload = False
                self.reload()

    def _crashed(self, returncode: int) -> bool:
        """Whether to restart the node after an end that the supervisor did not request."""
        if returncode == exits.CLEAN:
            log.info("stopped by itself, not started again", child=self.name)
            return False
        if returncode == exits.MISUSE and not self._was_ready:
            self.code = exits.MISUSE
            self.stop.set()
            return False
        how = f"signal {-returncode}" if returncode < 0 else f"code {returncode}"
        log.error("crashed", child=self.name, ended_with=how)
        return True
