"""`docs/command-line.md` lists every command, and each explains itself with `--help`."""

import textwrap

from tests.tidy import pages
from trio_dynomite import cli
from trio_dynomite.cli import _parsers


def test_the_page_has_every_command() -> None:
    summaries = _parsers.summaries()
    assert {*cli.names()} <= {*summaries}
    names = ", ".join(f"`{name}`" for name in summaries)
    pages.check("command-line.md", "commands", textwrap.fill(f"{names}.", 120) + "\n")


def test_every_command_explains_itself() -> None:
    for name in cli.names():
        said = _parsers.parser_of(name).format_help()
        assert f"trio-dynomite {name}" in said.partition("\n\n")[2], f"the help of {name} has no example"
        assert "xit code" in said, f"the help of {name} does not tell its exit codes"
        assert "--json" in said, name
