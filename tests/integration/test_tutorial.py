"""The tutorial: each command prints on a terminal what the page shows."""

import re
import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import pytest

from tests.integration import forking
from tests.integration.manual import TUTORIAL, Reader
from tests.servers import HoldPorts
from tests.tidy import pages
from trio_dynomite.testing.local import PATIENCE_S, wait_until

pytestmark = pytest.mark.integration

SKIPPED = "…"
"""Stands for any lines."""
VARYING = (
    r"\d+T[\d.]+Z",
    r"\b\d[\d.]* (ms|s|min|(Ki|Mi)?B)\b",
    r"\(\S+ a second\)",
    r"(?<=%) .*",
    r"(?<=primary for) .*",
)
"""Names of backups, times, sizes, and the load in the table of `status`."""
LOOKS = ("trio-dynomite status", "trio-dynomite where")
"""These change nothing, and show another state for a while if the machine is busy."""
WAITS = "a new cluster needs all its nodes and seeds: no answer has come"
"""A node rightly warns of this if a busy machine starts another one seconds later."""


def dialogue(page: Path) -> Iterator[tuple[str, str]]:
    """The commands of a page, with what it shows after each."""
    for block in pages.blocks(page, ""):
        yield from re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", block, re.MULTILINE)


def shape(text: str) -> str:
    """Output without colours, alignment, empty lines, and what differs between runs."""
    text = re.sub("|".join(VARYING), "X", re.sub(r"\x1b\[[\d;]*[mK]", "", text))
    return "".join(" ".join(line.split()) + "\n" for line in text.splitlines() if line.strip())


def matches(printed: str, shown: str) -> bool:
    pattern = r"(?:.*\n)*".join(map(re.escape, shape(shown).split(f"{SKIPPED}\n")))
    return bool(re.fullmatch(pattern, shape(printed)))


@contextmanager
def supervisor(reader: Reader) -> Iterator[str]:
    """The first terminal, which gets Ctrl-C at the end. Yields what it shows after the start."""
    with forking.on_terminal(cwd=reader.path, env=reader.environment) as (process, lines):
        printed = ""
        while "Stop:" not in printed and (line := next(lines, "")):
            printed += "" if WAITS in line else line
        try:
            yield printed
        finally:  # the supervisor also ends a node that is still frozen
            process.send_signal(signal.SIGINT)
            code = process.wait(PATIENCE_S)
        assert code == 0, "".join(lines)


def typed(reader: Reader, line: str) -> str:
    """What the second terminal shows after a command."""
    program, *words = line.split()
    if program == "trio-dynomite":
        with forking.on_terminal(*words, cwd=reader.path, env=reader.environment) as (_, lines):
            return "".join(lines)
    if variable := re.match(r"(\w+)=", line):
        reader.environment[variable[1]] = reader.shell(f"{line}; printf %s ${variable[1]}")
        return ""
    return reader.shell(line.replace("redis-cli", "redis-cli --no-raw"))


def shows(reader: Reader, line: str, shown: str) -> bool:
    print(printed := typed(reader, line))  # for the report of a failure
    return matches(printed, shown)


def test_the_tutorial_prints_what_it_shows(tmp_path: Path, hold_ports: HoldPorts) -> None:
    port = hold_ports(30)[0]
    changes = {str(7100 + step): port + step for step in (0, 2, 10, 20)}
    changes |= {"dynomite init": f"dynomite init --port {port}", "/home/you/tutorial": tmp_path}
    reader = Reader(tmp_path, [TUTORIAL], changes)
    reader.environment |= {"COLUMNS": "80", "TRIO_DYNOMITE__TIMEOUTS__REQUEST": str(PATIENCE_S)}
    reader.environment["TRIO_DYNOMITE__TIMEOUTS__STOP"] = str(PATIENCE_S / 2)  # or a slow exit is killed
    with ExitStack() as stack:
        for command, text in dialogue(TUTORIAL):
            line, shown = reader.take(command), reader.adapted(text)
            if line == "trio-dynomite":
                assert matches(printed := stack.enter_context(supervisor(reader)), shown), printed
            elif line.startswith(LOOKS):
                wait_until(partial(shows, reader, line, shown), f"{line} prints:\n{shown}")
            else:
                assert shows(reader, line, shown), f"{line} must print:\n{shown}"
    assert not reader.left
