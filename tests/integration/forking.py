"""Starts nodes and commands as copies of one process that has imported their code.

Importing the code takes a new interpreter several times as long as the node then takes to start. So each
process of tests has a template, `python -m tests.integration.forking FD`. It forks for each node or command,
and the copy goes on like `python -m trio_dynomite`. In every other respect, it is a process of its own.

A copy can enter a network namespace, and nodes with libfaketime have a template of their own. A node with
another command in front of its own, or with variables for the interpreter, gets a new interpreter.
"""

import atexit
import fcntl
import gc
import json
import os
import select
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from attrs import asdict, define

from trio_dynomite.testing import local

PROGRAM = (sys.executable, "-m", "trio_dynomite")
_READ_LATE = ("TRIO_DYNOMITE__", "FAKETIME_TIMESTAMP_FILE")
"""How variables begin that a process still reads after its imports."""
_OF_FAKETIME = ("LD_PRELOAD", "FAKETIME_", "DONT_FAKE_")
_IN_NETWORK = ("ip", "netns", "exec")
_TOP = Path(__file__).parents[2]
_MESSAGE_MAX = 1 << 20
_FORKING = threading.Lock()
"""Two threads must not get each other's process."""
_IMPORTED = """streams cli.launch.command_line cli.launch.commands cli.launch.foreground node.lifecycle
    node.reload node.storage_session coordinator.remote.backend storage.snapshotter storage.rocksdb.backups
    storage.rocksdb.store storage.redis.driver server.memcached.service network.seeds.asking admin.application
    admin.metrics topology.describe cli.launch.restore cli.migration.command cli.migration.exporting"""
_COMPILED = "native.core native.poll native.expiry native.merging native.views native.lua"


@define
class Request:
    """The process that a template shall start."""

    arguments: list[str]
    variables: dict[str, str]
    directory: str
    network: str = ""
    """The name of a network namespace."""


@define
class ForkedProcess:
    """A process that the template started, with the part of `subprocess.Popen` that clusters use."""

    pid: int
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
                os.kill(self.pid, signum)
            except ProcessLookupError:  # it has ended since
                pass

    def _end(self) -> int:
        self.returncode = int(os.read(self.ended, 16))
        os.close(self.ended)
        return self.returncode


def launch(
    command: Sequence[str], variables: Mapping[str, str], log: int, fds: Sequence[int]
) -> local.Process:
    """Like `local.launch`, but forks the node if that makes no difference to it."""
    network, own = (command[3], command[4:]) if tuple(command[:3]) == _IN_NETWORK else ("", command)
    early = {name: value for name, value in variables.items() if not name.startswith(_READ_LATE)}
    if tuple(own[:3]) != PROGRAM or not all(name.startswith(_OF_FAKETIME) for name in early):
        return local.launch(command, variables, log, fds)
    request = Request([*own[3:]], local.environment(variables), os.getcwd(), network)
    return _fork(template(**early), request, {1: log, 2: log} | {fd: fd for fd in fds})


@contextmanager
def for_nodes() -> Iterator[None]:
    """Inside the block, clusters start their nodes with `launch`."""
    template()  # before a test changes the environment
    usual, local.LAUNCH = local.LAUNCH, launch
    try:
        yield
    finally:
        local.LAUNCH = usual


@define
class Command:
    """A command that runs. Its output can be read meanwhile."""

    process: ForkedProcess
    stdout: IO[str]
    _stderr: IO[str]

    def finish(self) -> subprocess.CompletedProcess[str]:
        """Wait for the end. The result has the output that was not read yet."""
        rest, code = self.stdout.read(), self.process.wait()
        self._stderr.seek(0)
        return subprocess.CompletedProcess(PROGRAM, code, rest, self._stderr.read())


@contextmanager
def running(
    *words: str | Path, cwd: Path | None = None, env: Mapping[str, str] = os.environ
) -> Iterator[Command]:
    """Start `trio-dynomite` with these words. It is killed if it outlasts the block."""
    reading, writing = os.pipe()
    with open(reading, encoding="utf-8") as stdout, TemporaryFile("a+", encoding="utf-8") as stderr:
        request = Request([*map(str, words)], {**env}, str(cwd or Path.cwd()))
        process = _fork(template(), request, {1: writing, 2: stderr.fileno()})
        os.close(writing)
        command = Command(process, stdout, stderr)
        try:
            yield command
        finally:
            process.send_signal(signal.SIGKILL)
            process.wait()
            stderr.seek(0)
            sys.stderr.write(stderr.read())  # for the report of a test that fails


def run(
    *words: str | Path, cwd: Path | None = None, env: Mapping[str, str] = os.environ
) -> subprocess.CompletedProcess[str]:
    """Run `trio-dynomite` with these words to its end."""
    with running(*words, cwd=cwd, env=env) as command:
        return command.finish()


@contextmanager
def on_terminal(
    *words: str, cwd: Path, env: Mapping[str, str]
) -> Iterator[tuple[ForkedProcess, Iterator[str]]]:
    """Like `running`, but the command prints to a terminal. Yields its lines as they stay on the screen."""

    def lines(screen: IO[bytes]) -> Iterator[str]:
        with suppress(OSError):  # a terminal reports its end as an error
            for line in screen:
                yield line.decode().removesuffix("\r\n").rpartition("\r")[2] + "\n"

    reading, writing = os.openpty()
    with open(reading, "rb") as screen:
        process = _fork(template(), Request([*words], {**env}, str(cwd)), {1: writing, 2: writing})
        os.close(writing)
        try:
            yield process, lines(screen)
        finally:
            process.send_signal(signal.SIGKILL)
            process.wait()


def _fork(wire: socket.socket, request: Request, fds: Mapping[int, int]) -> ForkedProcess:
    """`fds` maps each descriptor of the new process to one of this process."""
    ended, ending = os.pipe()
    with _FORKING:
        socket.send_fds(wire, [json.dumps([asdict(request), [*fds]]).encode()], [ending, *fds.values()])
        pid = int(wire.recv(16))
    os.close(ending)
    return ForkedProcess(pid, ended)


@cache
def template(**variables: str) -> socket.socket:
    """The connection to the template that has these further variables. It ends with this process."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        process = subprocess.Popen(
            [sys.executable, "-m", "tests.integration.forking", str(theirs.fileno())],
            stdin=subprocess.DEVNULL,
            pass_fds=[theirs.fileno()],
            cwd=_TOP,
            env=os.environ | variables,
            process_group=0,
        )
    atexit.register(process.wait)
    atexit.register(ours.close)
    return ours


def serve(tests: socket.socket) -> list[str]:
    """Fork for each request. Returns its arguments in each copy, and never in the template."""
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
        fields, wanted = json.loads(text)
        request = Request(**fields)
        ending, *inherited = received
        pid = os.fork()
        if pid == 0:
            signal.set_wakeup_fd(-1)
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            _become(request, inherited, wanted)
            return request.arguments
        nodes[pid] = ending
        tests.send(b"%d" % pid)
        for fd in inherited:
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


def _become(request: Request, received: Sequence[int], wanted: Sequence[int]) -> None:
    """Set up this process as `subprocess.Popen` and `ip netns exec` would."""
    os.setpgid(0, 0)
    os.environ.clear()
    os.environ.update(request.variables)
    os.chdir(request.directory)
    if request.network:
        with open(f"/run/netns/{request.network}", "rb") as network:
            os.setns(network)
    # They wait above all others until the numbers that they shall have are free.
    above = max(*received, *wanted) + 1
    waiting = [fcntl.fcntl(fd, fcntl.F_DUPFD, above) for fd in received]
    os.closerange(3, above)
    for fd, at in zip(waiting, wanted, strict=True):
        os.dup2(fd, at)
        os.close(fd)


def _main() -> int:
    gc.disable()
    from trio_dynomite import __main__, config

    for name in _IMPORTED.split():
        import_module(f"trio_dynomite.{name}")
    with suppress(ModuleNotFoundError):
        for name in _COMPILED.split():
            import_module(f"trio_dynomite.{name}")
    config.load(_TOP / "cluster.toml", {})  # the first call makes the code that reads each section
    gc.freeze()  # else each node would copy all of these objects to look at them
    gc.enable()
    tests = socket.socket(fileno=int(sys.argv[1]))
    sys.argv[1:] = serve(tests)
    tests.detach()
    return __main__.main()


if __name__ == "__main__":
    sys.exit(_main())
