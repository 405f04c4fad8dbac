"""The command table: every command this server knows, by name.

`TABLE.get(args[0]) or find(args)` finds the spec of a request. `TABLE` has each plain command in lower and
upper case. `find` handles mixed case and the containers (OBJECT, CLIENT, CONFIG…), whose spec depends on the
second argument.
"""

from collections.abc import Iterable
from typing import Any

from attrs import evolve

from trio_dynomite.commands.bits.specs import BIT_SPECS
from trio_dynomite.commands.data_types import DATA_TYPES, DataType
from trio_dynomite.commands.geo.specs import GEO_SPECS
from trio_dynomite.commands.hashes.specs import HASH_SPECS
from trio_dynomite.commands.hyperloglogs.specs import HYPERLOGLOG_SPECS
from trio_dynomite.commands.json.specs import JSON_SPECS
from trio_dynomite.commands.keys.specs import GENERIC_SPECS, SORT_SPECS
from trio_dynomite.commands.lists.specs import LIST_SPECS
from trio_dynomite.commands.refusals import quoted, wrong_arity
from trio_dynomite.commands.scripts import SCRIPT_SPECS
from trio_dynomite.commands.sessions.specs import (
    ACL_SPECS,
    KEYSPACE_SPECS,
    PUBSUB_SPECS,
    SEARCH_SPECS,
    SESSION_SPECS,
    TOOL_SPECS,
    TRANSACTION_SPECS,
)
from trio_dynomite.commands.sets.specs import SET_SPECS
from trio_dynomite.commands.sorted_sets.specs import SORTED_SET_SPECS
from trio_dynomite.commands.spec import VALKEYS_CATEGORIES, CommandSpec
from trio_dynomite.commands.streams.specs import STREAM_SPECS
from trio_dynomite.commands.strings.specs import STRING_SPECS
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bytes_of

FAMILIES: dict[str, tuple[CommandSpec, ...]] = {
    "strings": STRING_SPECS,
    "generic": GENERIC_SPECS,
    "hashes": HASH_SPECS,
    "sets": SET_SPECS,
    "sorted sets": SORTED_SET_SPECS,
    "geo": GEO_SPECS,
    "lists": LIST_SPECS,
    "sort": SORT_SPECS,
    "streams": STREAM_SPECS,
    "bits": BIT_SPECS,
    "hyperloglogs": HYPERLOGLOG_SPECS,
    "json": JSON_SPECS,
    "search": SEARCH_SPECS,
    "keyspace": KEYSPACE_SPECS,
    "scripts": SCRIPT_SPECS,
    "transactions": TRANSACTION_SPECS,
    "pubsub": PUBSUB_SPECS,
    "acl": ACL_SPECS,
    "session": SESSION_SPECS,
    "tools": TOOL_SPECS,
}
"""The specs by family, in the order of `docs/commands.md`."""

_SHOWN_MAX = 128

# Only this module changes these tables. They are plain dicts, because some are on the hot path.
SPECS: dict[bytes, CommandSpec] = {}
"""The commands and containers by lower-case name, as COMMAND lists them."""
EVERY_SPEC: dict[str, CommandSpec] = {}
"""The node's own specs by their names, with subcommands. Users' rules cannot name those of modules, which a
node learns after it has read its users, and which its peers may lack."""
CATEGORIES: dict[str, frozenset[str]] = {}
"""The names of the node's own commands in each category, in the order of ACL CAT. The subcommands of a
container in a category belong to it, too."""
TABLE: dict[bytes, CommandSpec] = {}
"""The node's own commands without subcommands, in lower and upper case."""


def index() -> None:
    """Fill the tables from `FAMILIES`. The commands of modules are forgotten."""
    for table in (SPECS, EVERY_SPEC, CATEGORIES, TABLE, DATA_TYPES):
        table.clear()
    _enter([spec for specs in FAMILIES.values() for spec in specs])
    children = [child for spec in SPECS.values() for child in spec.subcommands.values()]
    EVERY_SPEC.update({spec.name: spec for spec in [*SPECS.values(), *children]})
    CATEGORIES.update(dict.fromkeys(VALKEYS_CATEGORIES, frozenset()))
    for spec in EVERY_SPEC.values():
        for category in spec.categories:
            CATEGORIES[category] = CATEGORIES.get(category, frozenset()) | with_subcommands(spec)
    for name, spec in SPECS.items():
        if not spec.subcommands:
            TABLE[name] = TABLE[name.upper()] = spec
    DATA_TYPES.update({spec.data_type.name: spec.data_type for spec in EVERY_SPEC.values() if spec.data_type})


def _enter(specs: list[CommandSpec]) -> None:
    SPECS.update({spec.name.encode(): spec for spec in specs if not spec.container})
    for spec in specs:
        if spec.container:
            SPECS[spec.container.encode()].subcommands[spec.name.partition("|")[2].encode()] = spec


def with_subcommands(spec: CommandSpec) -> frozenset[str]:
    """Return the names of `spec` and of its subcommands."""
    return frozenset([spec.name, *(child.name for child in spec.subcommands.values())])


def learn(specs: Iterable[CommandSpec]) -> list[CommandSpec]:
    """Replace the module commands in the table by these and return the ones that were added.

    They take the place of search and of a data type's commands, and RESTORE then leaves its values to the
    module, too. The table's other commands stay as they are.
    """
    index()
    added = []
    for spec in specs:
        own = SPECS.get((spec.container or spec.name).encode())
        if (spec.container or spec.name) not in EVERY_SPEC:
            added.append(spec)
        elif own is not None and ((data_type := _type_of(own)) or own.module):
            added.append(_in_place_of_own(spec))
            DATA_TYPES.pop(data_type.name if data_type else "", None)
    for name in [spec.name.encode() for spec in added]:
        TABLE.pop(name, None)
        TABLE.pop(name.upper(), None)
    _enter(added)
    return added


def _type_of(spec: CommandSpec) -> DataType[Any] | None:
    return next(filter(None, [one.data_type for one in (spec, *spec.subcommands.values())]), None)


def _in_place_of_own(spec: CommandSpec) -> CommandSpec:
    """Return a module's command with the categories of ours, and with our function.

    That runs the transactions from nodes without the module, and from proxies."""
    own = EVERY_SPEC.get(spec.name) or EVERY_SPEC[spec.container]
    more = [category for category in own.categories if category not in VALKEYS_CATEGORIES]
    return evolve(spec, categories=(*spec.categories, *more), handler=own.handler or spec.handler)


def find(args: list[bytes]) -> CommandSpec | None:
    """Return the spec of the request `args`, or None if the command or subcommand is unknown.

    A container without a subcommand gives its own spec, whose arity rejects the request (except for COMMAND).
    """
    spec = TABLE.get(args[0]) or SPECS.get(args[0].lower())
    if spec is None or len(args) == 1 or not spec.subcommands:
        return spec
    return spec.subcommands.get(args[1].lower())


def named(name: bytes) -> CommandSpec | None:
    """Return the spec called `name`, in any case; `parent|child` for a subcommand."""
    parent, bar, child = name.lower().partition(b"|")
    spec = SPECS.get(parent)
    return spec.subcommands.get(child) if spec is not None and bar else spec


def lookup(args: list[bytes]) -> CommandSpec:
    """Return the spec of the request `args`.

    Raises:
        CommandError: the command or subcommand is unknown, or the number of arguments is wrong.
    """
    spec = find(args)
    if spec is None:
        raise CommandError(unknown(args))
    if not spec.takes(len(args)):
        raise CommandError(wrong_arity(spec.name))
    return spec


def unknown(args: list[bytes]) -> str:
    """Return the error for a request that `find` does not find."""
    if args[0].lower() in SPECS:
        return f"ERR unknown subcommand '{quoted(args[1])}'. Try {quoted(args[0]).upper()} HELP."
    shown, size = "", 0
    for argument in args[1:]:
        if size >= _SHOWN_MAX:
            break
        piece = f"'{quoted(argument, _SHOWN_MAX - size)}' "
        shown += piece
        size += len(bytes_of(piece))
    return f"ERR unknown command '{quoted(args[0])}', with args beginning with: {shown}"


index()
