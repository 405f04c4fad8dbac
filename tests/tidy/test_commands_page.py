"""`docs/commands.md` lists every command there is, with what the table of commands says of it."""

import textwrap
from collections.abc import Iterable

from tests.tidy import pages
from trio_dynomite.commands.reference import docs
from trio_dynomite.commands.spec import CommandSpec, Gather, Routing
from trio_dynomite.commands.table import FAMILIES, SPECS, SUBCOMMANDS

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


def item(title: str, specs: Iterable[CommandSpec]) -> str:
    """An item of a list, with the names of the commands. Subcommands count as their command."""
    names = dict.fromkeys(spec.name.partition("|")[0].upper() for spec in specs)
    line = f"* **{title}**: " + ", ".join(f"`{name}`" for name in names)
    return textwrap.fill(line, 120, subsequent_indent="  ", break_on_hyphens=False) + "\n"


def test_the_page_lists_every_command() -> None:
    items = [item(TITLES.get(name, name.capitalize()), specs) for name, specs in FAMILIES.items()]
    pages.check("commands.md", "families", "".join(items))


def test_the_page_lists_the_commands_that_are_split_or_fetch_keys() -> None:
    specs = [spec for family in FAMILIES.values() for spec in family]
    split = [spec for spec in specs if spec.routing in (Routing.SUM, Routing.GATHER, Routing.SCATTER)]
    fetching = [spec for spec in specs if spec.routing is Routing.KEY and spec.gather is not Gather.NO]
    pages.check("commands.md", "routing", item("Split", split) + item("Fetching", fetching))


def test_the_families_are_all_commands() -> None:
    listed = {spec.name for specs in FAMILIES.values() for spec in specs}
    known = {spec.name for spec in SPECS.values()}
    children = {spec.name for specs in SUBCOMMANDS.values() for spec in specs.values()}
    assert listed == known | children


def test_since_is_known_of_every_command() -> None:
    unknown = [
        spec.name
        for specs in FAMILIES.values()
        for spec in specs
        if not docs(spec.name).get("since") and not spec.name.startswith("dyno_config")
    ]
    assert not unknown
