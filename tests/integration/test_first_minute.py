"""The first minute of a new user: `init` or `./run`, and the commands and programs that the docs offer."""

import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest

from tests.servers import HoldPorts
from tests.tidy.pages import blocks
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


class Checkout:
    """`./run` and `cluster.toml` in a directory, on other ports, with this Python as its `.venv`."""

    def __init__(self, path: Path, first_port: int) -> None:
        self.path = path
        usual = (8102, 8101, 22222, 8202, 8201, 22322, 8302, 8301, 22422)
        self._ports = {str(port): str(first_port + at) for at, port in enumerate(usual)}
        for folder in ("scripts", ".venv/bin", "elsewhere"):
            (path / folder).mkdir(parents=True)
        shutil.copy(TOP / "run", path)
        (path / "cluster.toml").write_text(self.adapted((TOP / "cluster.toml").read_text(encoding="utf-8")))
        (path / "scripts/venv.sh").touch()
        (path / ".venv/bin/python").write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n')
        (path / ".venv/bin/python").chmod(0o755)

    def adapted(self, text: str) -> str:
        """`text` with this cluster's ports, and its address in the place of the docs' hosts."""
        text = text.replace("db1,db2", "127.0.0.1:8102").replace('"db1"', '"127.0.0.1", 8102')
        return re.sub(r"\b\d{4,5}\b", lambda found: self._ports.get(found[0], found[0]), text)

    def start(self, folder: str) -> Terminal:
        command = f"PATH={os.defpath} exec {shlex.quote(str(self.path / 'run'))}"
        return Terminal(self.path / folder, "/bin/sh", "-c", command)

    def shell(self, line: str, folder: str = ".", given: str = "") -> str:
        """The output of a command, which must succeed."""
        done = subprocess.run(
            ["/bin/sh", "-c", self.adapted(line)],
            cwd=self.path / folder,
            env=environment() | {"PATH": os.defpath},
            input=self.adapted(given),
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )
        assert done.returncode == 0, f"{line}\n{given}\n{done.stdout}{done.stderr}"
        return done.stdout


NOT_RUN = re.compile(r"import (coredis|glide)|rq\.Queue|dyno\+http|ssl=True")
"""Programs that need other packages or servers. The tests of clients and of TLS do the same."""
IN_TRIO = """
import ast, sys, trio
names = {}
for text in sys.stdin.read().split("\\0"):
    code = compile(text, text, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    if (waiting := eval(code, names)) is not None:
        trio.run(lambda: waiting)
"""
"""Runs the programs on standard input, one after the other. They may `await` outside of a function."""


def follow_the_readme(checkout: Checkout) -> None:
    first, *others = blocks(TOP / "README.md", "")
    commands = [line for line in first.splitlines() if line.startswith("./run cli")]
    assert [checkout.shell(line) for line in commands] == ["OK\n", "hello\n"]
    steps = [
        step for block in others for step in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", block, re.MULTILINE)
    ]
    assert steps
    for line, shown in steps:
        assert checkout.shell(line) == shown.replace('"', "")  # only a terminal gets the quotes


def run_the_programs(checkout: Checkout) -> None:
    pages = [TOP / "README.md", *sorted((TOP / "docs").glob("*.md"))]
    programs = [text for page in pages for text in blocks(page, "python") if not NOT_RUN.search(text)]
    (checkout.path / "users.csv").write_text("id,name\n7,Ada\n")
    checkout.shell(f".venv/bin/python -c {shlex.quote(IN_TRIO)}", given="\0".join(programs))


def type_the_first_commands(checkout: Checkout) -> None:
    """Those in the first table of the page, from another directory."""
    table = (TOP / "docs/command-line.md").read_text(encoding="utf-8").partition("| To | Type |")[2]
    commands = re.findall(r"`trio-dynomite (?!top)(.*?)`", table.partition("\n\n")[0])
    assert {"repair now", "drain node2", "backup"} <= {*commands}
    for command in [*commands, "drain node2 --undo"]:
        checkout.shell(f"../run {command}", "elsewhere")
    checkout.shell("../run export dump.rdb", "elsewhere")
    assert [path.name for path in (checkout.path / "elsewhere").iterdir()] == ["dump.rdb"]


def test_the_commands_and_programs_of_the_docs_work_on_the_cluster_of_run(
    tmp_path: Path, terminals: list[Terminal], hold_ports: HoldPorts
) -> None:
    checkout = Checkout(tmp_path, hold_ports(9)[0])
    terminals.append(terminal := checkout.start("elsewhere"))
    terminal.wait_for(r"Stop: +Ctrl-C\n")
    run_the_programs(checkout)
    for port in ("22222", "22322", "22422"):  # on a busy machine, admin ports open later than commands wait
        with closing(HTTPConnection("127.0.0.1", int(checkout.adapted(port)), timeout=PATIENCE_S)) as admin:
            admin.request("GET", "/")
            admin.getresponse().read()
    type_the_first_commands(checkout)
    follow_the_readme(checkout)
