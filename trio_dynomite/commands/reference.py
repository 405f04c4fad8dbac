"""What clients can ask about commands beyond their specs: tips, key specifications, documentation.

`reference.json` has these parts of COMMAND INFO and COMMAND DOCS, one command a line. It is edited by hand,
and loaded on first use. Its facts equal Valkey 9.1's, which `tests/conformance` checks. Its sentences are our
own and describe this product; HELP shows the summaries, too. Costs are those of storage in memory.
"""

import json
from functools import cache
from importlib.resources import files
from typing import Any

_learned_specs: dict[str, list[dict[str, Any]]] = {}
"""Key specifications of module commands."""


@cache
def _reference() -> dict[str, Any]:
    text = files(__package__).joinpath("reference.json").read_text(encoding="utf-8")
    reference: dict[str, Any] = json.loads(text)
    return reference


def tips(name: str) -> list[str]:
    """The hints for clients about command `name`: `request_policy:multi_shard` and the like."""
    found: list[str] = _reference()["commands"].get(name, {}).get("tips", [])
    return found


def key_specs(name: str) -> list[dict[str, Any]]:
    """Return the key specifications of command `name`: where its keys are and how it uses them."""
    reference = _reference()
    command = reference["commands"].get(name)
    if command is None:
        return _learned_specs.get(name, [])
    return [reference["key_specs"][index] for index in command.get("key_specs", [])]


def learn_specs(name: str, specs: list[dict[str, Any]]) -> None:
    """Store the key specifications of a module command. Valkey's own commands keep theirs."""
    _learned_specs[name] = specs


def docs(name: str) -> dict[str, Any]:
    """The documentation of command `name`, a subcommand as `parent|child`; empty when there is none."""
    parent = name.partition("|")[0]
    found: dict[str, Any] = _reference()["docs"].get(parent, {})
    return found if parent == name else found.get("subcommands", {}).get(name, {})
