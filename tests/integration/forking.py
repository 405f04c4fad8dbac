"""Starts nodes as copies of one process that has imported their code.

Importing the code takes a new interpreter several times as long as the node then takes to start. So each
process of tests has a template, `python -m tests.integration.forking FD`. It forks for each node, and the
copy goes on like `python -m trio_dynomite`. In every other respect, the node is a process of its own.

A node with a command in front of its own, or with variables for the interpreter, gets a new interpreter.
"""

from __future__ import annotations

import fcntl
import gc
import json
import os
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from importlib import import_module
from pathlib import Path

from attrs import define

from trio_dynomite.testing import local

PROGRAM = (sys.executable, "-m", "trio_dynomite")
SETTINGS = "TRIO_DYNOMITE__"
_MESSAGE_MAX = 1 << 20
_IMPORTED = """streams cli.launch.command_line cli.launch.commands cli.launch.foreground node.lifecycle
    node.reload node.storage_session coordinator.remote.fetching storage.snapshotter storage.rocksdb.backups
    storage.rocksdb.store storage.redis.driver server.memcached.service network.seeds.asking admin.application
    admin.metrics topology.describe"""
_COMPILED = "native.core native.poll"


@define
class ForkedProcess:
    """A node that the template started, with the part of `subprocess.Popen` that clusters use."""

    pid: int
    pidfd: int
    ended: int
    """A pipe that gets the exit code."""
    returncode: int | None = None

    def poll(self) -> int | None:
        """The exit code, or None while the process runs."""
        if self.returncode is None and select.select([self.ended], [], [], 0)[0]:
            self._end()
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the end of the process, and return its exit code."""
        if self.returncode is None and not select.select([self.ended], [], [], timeout)[0]:
            raise subprocess.TimeoutExpired(PROGRAM, timeout or 0)
        return self._end() if self.returncode is None else self.returncode

    def send_signal(self, signum: int) -> None:
        """Send a signal, unless the process has ended."""
        if self.poll() is None:
            try:
                signal.pidfd_send_signal(self.pidfd, signum)
            except ProcessLookupError:  # it has ended since
                pass

    def _end(self) -> int:
        self.returncode = int(os.read(self.ended, 16))
        os.close(self.ended)
        os.close(self.pidfd)
        return self.returncode


@define
class Template:
    """Launches nodes for one process of tests."""

    wire: socket.socket

    def launch(
        self, command: Sequence[str], variables: Mapping[str, str], log: int, fds: Sequence[int]
    ) -> local.Process:
        """Fork a node if that makes no difference to it."""
        if tuple(command[:3]) != PROGRAM or not all(name.startswith(SETTINGS) for name in variables):
            return local.launch(command, variables, log, fds)
        ended, ending = os.pipe()
        request = {"arguments": command[3:], "variables": local.environment(variables), "fds": fds}
        socket.send_fds(self.wire, [json.dumps(request).encode()], [ending, log, *fds])
        os.close(ending)
        pid, (pidfd,), _, _ = socket.recv_fds(self.wire, 16, 1)
        return ForkedProcess(int(pid), pidfd, ended)


@contextmanager
def template() -> Iterator[Template]:
    """The template, which ends with this process at the latest."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    command = [sys.executable, "-m", "tests.integration.forking", str(theirs.fileno())]
    top = Path(__file__).parents[2]
    with subprocess.Popen(command, pass_fds=[theirs.fileno()], cwd=top, process_group=0):
        theirs.close()
        with ours:
            yield Template(ours)


def serve(tests: socket.socket) -> list[str]:
    """Fork a node for each request. Returns its arguments in each node, and never in the template."""
    nodes: dict[int, int] = {}
    waking, woken = os.pipe()
    os.set_blocking(woken, False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.set_wakeup_fd(woken)
    while True:
        readable, _, _ = select.select([tests, waking], [], [])
        if waking in readable:
            os.read(waking, 1 << 10)
            _report_ended(nodes)
        if tests not in readable:
            continue
        text, received, _, _ = socket.recv_fds(tests, _MESSAGE_MAX, 16)
        if not text:
            os._exit(0)
        request = json.loads(text)
        ending, *inherited = received
        pid = os.fork()
        if pid == 0:
            signal.set_wakeup_fd(-1)
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            _become(request["variables"], inherited, [1, *request["fds"]])
            return [*request["arguments"]]
        nodes[pid] = ending
        pidfd = os.pidfd_open(pid)
        socket.send_fds(tests, [b"%d" % pid], [pidfd])
        for fd in (pidfd, *inherited):
            os.close(fd)


def _report_ended(nodes: dict[int, int]) -> None:
    for pid in [*nodes]:
        ended, status = os.waitpid(pid, os.WNOHANG)
        if ended:
            ending = nodes.pop(pid)
            try:
                os.write(ending, b"%d" % os.waitstatus_to_exitcode(status))
            except BrokenPipeError:  # the tests have ended
                pass
            os.close(ending)


def _become(variables: Mapping[str, str], received: Sequence[int], wanted: Sequence[int]) -> None:
    """Set up this process as `subprocess.Popen` would: its variables, process group and descriptors."""
    os.setpgid(0, 0)
    os.environ.clear()
    os.environ.update(variables)
    # They wait above all others until the numbers that they shall have are free.
    above = max(*received, *wanted) + 1
    waiting = [fcntl.fcntl(fd, fcntl.F_DUPFD, above) for fd in received]
    os.closerange(3, above)
    for fd, at in zip(waiting, wanted, strict=True):
        os.dup2(fd, at)
        os.close(fd)
    os.dup2(1, 2)


def _main() -> int:
    gc.disable()
    from trio_dynomite import __main__

    for name in _IMPORTED.split():
        import_module(f"trio_dynomite.{name}")
    with suppress(ModuleNotFoundError):
        for name in _COMPILED.split():
            import_module(f"trio_dynomite.{name}")
    gc.freeze()  # else each node would copy all of these objects to look at them
    gc.enable()
    tests = socket.socket(fileno=int(sys.argv[1]))
    sys.argv[1:] = serve(tests)
    tests.detach()
    return __main__.main()


if __name__ == "__main__":
    sys.exit(_main())
