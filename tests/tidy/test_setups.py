"""The files in docs/setup.md are those that its commands write."""

import re
from pathlib import Path

import pytest

from tests.tidy import pages
from tests.tidy.source import ROOT
from trio_dynomite.cli import _parsers, init
from trio_dynomite.config import load

PAGE = ROOT / "docs/setup.md"


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def written(part: str) -> str:
    """The file that the page's only command with `part` writes."""
    (command,) = [line for line in pages.commands(PAGE) if part in line]
    assert init.run(_parsers.parser_of("init").parse_args(command.split()[2:])) == 0
    return Path("cluster.toml").read_text(encoding="utf-8")


@pytest.mark.parametrize("purpose", ["cache", "queue", "database"])
def test_the_page_shows_each_preset(purpose: str) -> None:
    text = written(f"--for {purpose} --hosts 10.0.0.1")
    pages.check(PAGE.name, purpose, f"```toml\n{text}```\n")


def test_two_datacenters_are_the_database_with_one_more_line_for_each_node_and_a_home() -> None:
    text = written("--hosts 10.1.0.1")
    for network, name in (("10.1", "west"), ("10.2", "east")):
        text = re.sub(rf'(host = "{network}\..*\n)', rf'\1datacenter = "{name}" # added\n', text)
    text += '\n[homes] # added\ndefault = "west" # the datacenter in which keys are written\n'
    Path("cluster.toml").write_text(text, encoding="utf-8")

    places = [node.place for node in load("cluster.toml", {}).nodes]

    assert places == [(name, f"rack{at}") for name in ("west", "east") for at in (1, 2, 3)]
    pages.check(PAGE.name, "datacenters", f"```toml\n{text}```\n")
