"""`docs/commands.md` lists every command there is, with what the table of commands says of it."""

import textwrap
from collections.abc import Iterable

from tests.tidy import pages
from trio_dynomite.commands.reference import docs
from trio_dynomite.commands.row import Gather, Row, Spread
from trio_dynomite.commands.table import FAMILIES, ROWS, SUBCOMMANDS

TITLES = {
    "generic": "Keys",
    "hyperloglogs": "HyperLogLog",
    "keyspace": "All keys",
    "pubsub": "Pub/sub",
    "acl": "Users",
    "session": "Connection and server",
    "tools": "Administration",
}
"""The families whose names do not suit as titles."""


def item(title: str, rows: Iterable[Row]) -> str:
    """An item of a list, with the names of the commands. Subcommands count as their command."""
    names = dict.fromkeys(row.name.partition("|")[0].upper() for row in rows)
    line = f"* **{title}**: " + ", ".join(f"`{name}`" for name in names)
    return textwrap.fill(line, 120, subsequent_indent="  ", break_on_hyphens=False) + "\n"


def test_the_page_lists_every_command() -> None:
    items = [item(TITLES.get(name, name.capitalize()), rows) for name, rows in FAMILIES.items()]
    pages.check("commands.md", "families", "".join(items))


def test_the_page_lists_the_commands_that_are_split_or_fetch_keys() -> None:
    rows = [row for family in FAMILIES.values() for row in family]
    split = [row for row in rows if row.spread in (Spread.SUM, Spread.GATHER, Spread.SCATTER)]
    fetching = [row for row in rows if row.spread is Spread.KEY and row.gather is not Gather.NO]
    pages.check("commands.md", "routing", item("Split", split) + item("Fetching", fetching))


def test_the_families_are_all_commands() -> None:
    listed = {row.name for rows in FAMILIES.values() for row in rows}
    known = {row.name for row in ROWS.values()}
    children = {row.name for rows in SUBCOMMANDS.values() for row in rows.values()}
    assert listed == known | children


def test_since_is_known_of_every_command() -> None:
    unknown = [
        row.name
        for rows in FAMILIES.values()
        for row in rows
        if not docs(row.name).get("since") and not row.name.startswith("dyno_config")
    ]
    assert not unknown
