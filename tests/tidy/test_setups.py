"""The settings in docs/setup.md are those that its commands write."""

import json
import re
import tomllib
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
    text = Path("cluster.toml").read_text(encoding="utf-8")
    Path("cluster.toml").unlink()
    return text


def settings(text: str) -> dict[str, object]:
    """The values of a file, by names such as `storage.engine`. All nodes are one value."""
    sections = tomllib.loads(text)
    nodes = sections.pop("nodes")
    named = {f"{name}.{key}": value for name, section in sections.items() for key, value in section.items()}
    return named | {"nodes": nodes}


def test_the_page_shows_the_file_of_a_database() -> None:
    text = written("--for database --hosts 10.0.0.1")
    pages.check(PAGE.name, "database", f"```toml\n{text}```\n")


def test_the_page_shows_how_the_setups_differ() -> None:
    purposes = ("cache", "queue", "database")
    files = [settings(written(f"--for {purpose} --hosts 10.0.0.1")) for purpose in purposes]
    rows = [
        [f"`{name}`", *(f"`{json.dumps(file[name])}`" if name in file else "" for file in files)]
        for name in sorted({name for file in files for name in file})
        if any(file.get(name) != files[0].get(name) for file in files)
    ]
    pages.check(PAGE.name, "differences", pages.table(["Setting", *map(str.capitalize, purposes)], rows))


def test_two_datacenters_are_the_database_with_one_more_line_for_each_node() -> None:
    text = written("--hosts 10.1.0.1")
    for network, name in (("10.1", "west"), ("10.2", "east")):
        text = re.sub(rf'(host = "{network}\..*\n)', rf'\1datacenter = "{name}" # added\n', text)
    Path("cluster.toml").write_text(text, encoding="utf-8")

    places = [node.place for node in load("cluster.toml", {}).nodes]

    assert places == [(name, f"rack{at}") for name in ("west", "east") for at in (1, 2, 3)]
    last_node = text[text.rindex("[[nodes]]") :]
    pages.check(PAGE.name, "datacenters", f"```toml\n{last_node}```\n")
