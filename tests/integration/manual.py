"""Runs the commands and programs of the manual, as its pages have them.

A test follows one group of pages with a `Reader`, and fails if it leaves out one that `NOT_RUN` lacks.
`tests/tidy/test_guides.py` checks that the other pages have none."""

import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.integration import forking
from tests.needs import need
from tests.servers import listens
from tests.tidy import pages
from tests.tidy.source import ROOT
from trio_dynomite.testing.local import PATIENCE_S, wait_until

NOT_RUN = {
    "need a container runtime or Kubernetes": r"(docker|helm|kubectl|\$run) |run=.kubectl |for pod in ",
    "change the system": r"(systemctl|sudo|useradd|install|git tag) |(ln -s|python3.14 -m venv) /opt/",
    "prepare the reader's shell": r"(mkdir|cd|python3.14 -m venv) ~/tutorial|\. \S*\.venv/bin/activate",
    "need systemd": r"journalctl ",
    "need a package index": r"(/opt/\S+/)?pip (install|wheel) ",
    "need the history of a checkout": r"git show ",
    "need Cassandra": r"cqlsh ",
    "need the search module": r"redis-cli .* FT\.CREATE ",
    "need the sources of other projects": r"(\S+=\S+ )*(\./runtest|go test|perl) |pytest pymemcache/",
    "are this suite, or its storms": r"\./test\b|.* -m (pytest|tests\.chaos|trio_dynomite\.testing \d)",
    "run for minutes": r"\S*python -m (benchmarks|tests\.matrix)\b",
    "install what these need": r"sh scripts/(venv\.sh test|node\.sh|conda\.sh kvrocks)",
}
"""The beginnings of the commands that no test takes from a page, by the reason."""


def _docs(names: str) -> list[Path]:
    return [ROOT / "docs" / f"{name}.md" for name in names.split()]


ON_ONE_MACHINE = [
    ROOT / "README.md",
    *_docs("admin client clients command-line monitoring"),
    *_docs("from-cassandra from-dynomite from-redis importing"),
]
ON_THREE_MACHINES = _docs("containers deployment setup")
ON_OPERATING = _docs("backups runbooks storage storage-servers upgrade")
ON_GROWING = _docs("growing tokens")
ON_DATACENTERS = _docs("datacenters")
WITH_TLS = _docs("memcached security")
WITH_PROXY = _docs("proxy")
WITH_FRAMEWORKS = _docs("frameworks")
ON_KEYS = _docs("keys faq")
WITH_PROGRAMS = _docs("errors recipes transactions")
(TUTORIAL,) = _docs("tutorial")
FOLLOWED = [
    TUTORIAL,
    *ON_OPERATING,
    *ON_GROWING,
    *ON_DATACENTERS,
    *WITH_PROGRAMS,
    *ON_ONE_MACHINE,
    *ON_THREE_MACHINES,
    *WITH_TLS,
    *WITH_PROXY,
    *WITH_FRAMEWORKS,
    *ON_KEYS,
]


def to_run(page: Path) -> list[str]:
    """The commands and programs of a page that a test must run."""
    is_excused = re.compile("|".join(NOT_RUN.values())).match
    return [*(line for line in pages.commands(page) if not is_excused(line)), *pages.blocks(page, "python")]


class Reader:
    """Follows some pages in `path`. `changes` has the test's hosts, ports and paths for theirs."""

    def __init__(self, path: Path, followed: Sequence[Path], changes: Mapping[str, object]) -> None:
        for program in ("redis-cli", "curl", "openssl"):
            need(program)
        self.path, self.changes = path, {**changes}
        self._all = [text for page in followed for text in to_run(page)]
        self.left = {*self._all}
        """What has not been taken yet."""
        programs = path / ".venv/bin"
        programs.mkdir(parents=True)
        for name, words in (("python", ""), ("trio-dynomite", "-m trio_dynomite")):
            (programs / name).write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} {words} "$@"\n')
            (programs / name).chmod(0o755)
        bare = {name: value for name, value in os.environ.items() if not name.startswith("TRIO_DYNOMITE__")}
        self.environment = bare | {"PATH": f"{programs}:{os.environ['PATH']}", "PYTHONPATH": str(ROOT)}

    def adapted(self, text: str) -> str:
        """`text` with the changes."""
        olds = "|".join(map(re.escape, sorted(self.changes, key=len, reverse=True)))
        return re.sub(rf"(?<!\w)({olds})(?!\w)", lambda old: str(self.changes[old[0]]), text)

    def take(self, part: str) -> str:
        """The command or program that is `part`, or else the only one that contains it; adapted."""
        (text,) = {part} if part in self._all else {text for text in self._all if part in text}
        self.left.discard(text)
        return self.adapted(text)

    def run(self, part: str, more: str = "", *, folder: str = ".", given: str = "") -> str:
        """The output of a command of the pages, with `more` after it."""
        return self.shell(f"{self.take(part)} {more}", folder=folder, given=given)

    def shell(self, line: str, *, folder: str = ".", given: str = "") -> str:
        """The output of any command, which must succeed."""
        cwd = self.path / folder
        cwd.mkdir(exist_ok=True)
        if re.fullmatch(r"trio-dynomite [\w ./:=-]*", line):  # needs no shell, and a fork saves the imports
            done = forking.run(*line.split()[1:], cwd=cwd, env=self.environment)
        else:
            done = subprocess.run(
                ["/bin/sh", "-ec", line],
                cwd=cwd,
                env=self.environment,
                input=given,
                capture_output=True,
                text=True,
                timeout=PATIENCE_S,
            )
        assert done.returncode == 0, f"{line}\n{given}\n{done.stdout}{done.stderr}"
        return done.stdout

    @contextmanager
    def running(self, line: str, folder: str = ".") -> Iterator[forking.Command]:
        """Run `trio-dynomite …` until the block ends. Then it gets Ctrl-C, and must exit with 0."""
        words = shlex.split(line)[1:]
        with forking.running(*words, cwd=self.path / folder, env=self.environment) as command:
            yield command
            command.process.send_signal(signal.SIGINT)
            assert command.process.wait(PATIENCE_S) == 0, line

    def wait_well(self, folder: str, *client_ports: int) -> None:
        """Wait until `status` finds no problem in the cluster of that folder."""
        wait_until(lambda: all(map(listens, client_ports)), "the nodes are ready")  # cheaper than `status`
        cwd = self.path / folder
        wait_until(lambda: not forking.run("status", cwd=cwd, env=self.environment).returncode, "all is well")
