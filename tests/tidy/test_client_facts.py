"""Generate `client/facts.py` from the command table, and check that it is current."""

import os
import textwrap

from tests.tidy.source import ROOT
from trio_dynomite.commands.reference import key_specs
from trio_dynomite.commands.spec import MESSAGE, TO_LIST, TO_SORTED_SET, TO_STREAM, CommandSpec, Routing
from trio_dynomite.commands.table import FAMILIES

PATH = ROOT / "trio_dynomite" / "client" / "facts.py"
KINDS = {TO_LIST: "list", TO_SORTED_SET: "sorted set", TO_STREAM: "stream", MESSAGE: "message"}


def code(spec: CommandSpec) -> str:
    """How a command is routed: reads or writes, blocks, and where its first key stands."""
    kind = "read" if "readonly" in spec.flags else "write" if spec.write else "other"
    if "blocking" in spec.flags:
        kind = f"blocking-{kind}"
    return f"{kind} {place(spec)}"


def place(spec: CommandSpec) -> str:
    """The index of the first key; `count N` if the number of keys stands at N; `streams` behind that word."""
    if spec.first:
        return str(spec.first)
    for key_spec in key_specs(spec):
        if key_spec["begin_search"]["type"] == "keyword":
            return "streams"
        if key_spec["find_keys"]["type"] == "keynum":
            return f"count {key_spec['begin_search']['spec']['index']}"
    return "0"


def wanted() -> str:
    groups: dict[str, list[str]] = {}
    spreads: dict[str, list[str]] = {}
    announcing: dict[str, list[str]] = {}
    several = []
    for spec in (spec for specs in FAMILIES.values() for spec in specs):
        groups.setdefault(code(spec), []).append(spec.name)
        if spec.first and not spec.has_one_key:
            several.append(spec.name)
        if spec.announces:
            announcing.setdefault(KINDS[spec.announces], []).append(spec.name)
        if spec.routing in (Routing.SUM, Routing.GATHER, Routing.SCATTER) and spec.last == -1:
            spreads.setdefault(spec.routing.value, []).append(spec.name)
    return (
        '"""How to route each command; `tests/tidy/test_client_facts.py` generates this table.\n\n'
        'Importing the table itself would take a quarter of a second and five megabytes."""\n\n'
        + literal("GROUPS", groups)
        + '"""Kind of command and position of its first key → names of commands."""\n'
        + literal("SPREADS", spreads)
        + '"""How to combine the replies for keys on several nodes → names of commands."""\n'
        + literal("ANNOUNCING", announcing)
        + '"""What a command enqueues to or publishes → names of commands."""\n'
        + "SEVERAL_KEYS = (\n"
        + "".join(f'    "{row} "\n' for row in textwrap.wrap(" ".join(several), 98, break_on_hyphens=False))
        + ')\n"""Commands that may name keys besides their first argument."""\n'
    )


def literal(name: str, groups: dict[str, list[str]]) -> str:
    lines = [f"{name} = {{"]
    for key, names in groups.items():
        rows = textwrap.wrap(" ".join(names), 98, break_on_hyphens=False)
        if len(rows) == 1 and len(key) + len(rows[0]) < 96:
            lines.append(f'    "{key}": "{rows[0]}",')
            continue
        lines.append(f'    "{key}": (')
        lines += [f'        "{row} "' for row in rows[:-1]]
        lines += [f'        "{rows[-1]}"', "    ),"]
    return "\n".join([*lines, "}", ""])


def test_the_client_knows_the_command_table() -> None:
    text = wanted()
    if os.environ.get("REWRITE_DOCS"):
        PATH.write_text(text, encoding="utf-8")
    assert PATH.read_text(encoding="utf-8") == text, f"{PATH.name} is stale: REWRITE_DOCS=1 pytest tests/tidy"
