"""The first minute of a new user: a configuration, a start on a terminal, what it says to type, Ctrl-C."""

import os
import re
import select
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.servers import HoldPorts
from trio_dynomite.testing.local import PATIENCE_S

pytestmark = pytest.mark.integration

TOP = Path(__file__).parents[2]


ON_TERMINAL = """
import fcntl, os, sys, termios
os.setsid()
fcntl.ioctl(0, termios.TIOCSCTTY, 0)
os.execv(sys.argv[1], sys.argv[1:])
"""
"""Makes standard input the terminal whose Ctrl-C a program hears."""


class Terminal:
    """A program on a terminal of its own."""

    def __init__(self, directory: Path, *words: str) -> None:
        self.text = ""
        self._fd, end = os.openpty()
        command = [sys.executable, "-c", ON_TERMINAL, *words]
        self._process = subprocess.Popen(
            command, stdin=end, stdout=end, stderr=end, cwd=directory, env=environment()
        )
        os.close(end)

    def wait_for(self, pattern: str) -> re.Match[str]:
        """The match of `pattern`, once it is there."""
        deadline = time.monotonic() + PATIENCE_S
        while (found := re.search(pattern, self.text)) is None:
            assert time.monotonic() < deadline, f"no {pattern} in:\n{self.text}"
            self._read(0.2)
        return found

    def press(self, keys: bytes) -> None:
        os.write(self._fd, keys)

    def wait_end(self) -> int:
        """The exit code."""
        while self._read(PATIENCE_S):
            pass
        return self._process.wait(PATIENCE_S)

    def end(self) -> None:
        """Leave nothing behind: nodes end with the process that started them."""
        self._process.kill()
        self._process.wait()
        os.close(self._fd)

    def _read(self, within_s: float) -> bool:
        if not select.select([self._fd], [], [], within_s)[0]:
            return False
        try:
            read = os.read(self._fd, 1 << 16)
        except OSError:  # Linux's way to say that nobody writes any more
            return False
        self.text += read.decode().replace("\r\n", "\n")
        return bool(read)


def environment() -> dict[str, str]:
    """Without redis-cli."""
    bare = {name: value for name, value in os.environ.items() if not name.startswith("TRIO_DYNOMITE__")}
    return bare | {"PATH": "/nonexistent", "PYTHONPATH": str(TOP), "TERM": "dumb"}


def program(*words: str) -> tuple[str, ...]:
    return sys.executable, "-m", "trio_dynomite", *words


@pytest.fixture
def terminals() -> Iterator[list[Terminal]]:
    started: list[Terminal] = []
    yield started
    for terminal in started:
        terminal.end()


def test_a_new_user_starts_reads_writes_kills_and_stops(
    tmp_path: Path, terminals: list[Terminal], hold_ports: HoldPorts
) -> None:
    init = program("init", "--nodes", "2", "--port", str(hold_ports(20)[0]))
    subprocess.run(init, cwd=tmp_path, env=environment(), check=True)
    terminals.append(terminal := Terminal(tmp_path, *program()))
    write, read = (terminal.wait_for(rf"{what}: +(.+)\n")[1] for what in ("Write", "Read"))
    terminal.wait_for(r"Stop: +Ctrl-C\n")
    assert len(terminal.text.splitlines()) < 15
    assert "refused" not in terminal.text

    for command, reply in ((write, "OK\n"), (read, "hello\n")):
        words = shlex.split(command)
        done = subprocess.run(words, cwd=tmp_path, env=environment(), capture_output=True, text=True)
        assert (done.stdout, done.stderr) == (reply, "")

    os.kill(int(terminal.wait_for(r"kill -9 (\d+)")[1]), signal.SIGKILL)
    terminal.wait_for(r"node1 serves again \(process \d+\)\n")

    before = len(terminal.text)
    terminal.press(b"\x03")
    assert terminal.wait_end() == 0
    assert (
        terminal.text[before:].split() == ["^C", "Stopped."]
        or terminal.text[before:].strip("^C\n") == "Stopped."
    )
