"""The command table: every command this server knows, by name.

`TABLE.get(args[0]) or find(args)` finds the spec of a request. `TABLE` has each plain command in lower and
upper case. `find` handles mixed case and the containers (OBJECT, CLIENT, CONFIG…), whose spec depends on the
second argument.
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType

from trio_dynomite.commands.bits.specs import BIT_SPECS
from trio_dynomite.commands.geo.specs import GEO_SPECS
from trio_dynomite.commands.hashes.specs import HASH_SPECS
from trio_dynomite.commands.hyperloglogs.specs import HYPERLOGLOG_SPECS
from trio_dynomite.commands.keys.specs import GENERIC_SPECS, SORT_SPECS
from trio_dynomite.commands.lists.specs import LIST_SPECS
from trio_dynomite.commands.refusals import quoted, wrong_arity
from trio_dynomite.commands.scripts import SCRIPT_SPECS
from trio_dynomite.commands.sessions.specs import (
    ACL_SPECS,
    KEYSPACE_SPECS,
    PUBSUB_SPECS,
    SESSION_SPECS,
    TOOL_SPECS,
    TRANSACTION_SPECS,
)
from trio_dynomite.commands.sets.specs import SET_SPECS
from trio_dynomite.commands.sorted_sets.specs import SORTED_SET_SPECS
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.streams.specs import STREAM_SPECS
from trio_dynomite.commands.strings.specs import STRING_SPECS
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bytes_of

FAMILIES: Mapping[str, tuple[CommandSpec, ...]] = {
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
    "keyspace": KEYSPACE_SPECS,
    "scripts": SCRIPT_SPECS,
    "transactions": TRANSACTION_SPECS,
    "pubsub": PUBSUB_SPECS,
    "acl": ACL_SPECS,
    "session": SESSION_SPECS,
    "tools": TOOL_SPECS,
}
"""The specs by family, in the order of `docs/commands.md`."""

_ALL = [spec for specs in FAMILIES.values() for spec in specs]
_SHOWN_MAX = 128


def _subcommands() -> dict[str, dict[bytes, CommandSpec]]:
    children: dict[str, dict[bytes, CommandSpec]] = {}
    for spec in _ALL:
        parent, bar, child = spec.name.partition("|")
        if bar:
            children.setdefault(parent, {})[child.encode()] = spec
    return children


_specs = {spec.name.encode(): spec for spec in _ALL if "|" not in spec.name}
_children = _subcommands()

SPECS: Mapping[bytes, CommandSpec] = MappingProxyType(_specs)
"""The commands and containers by lower-case name, as COMMAND lists them."""

SUBCOMMANDS: Mapping[str, Mapping[bytes, CommandSpec]] = MappingProxyType(_children)
"""The subcommands of each container, by lower-case name without the container's."""

TABLE: Mapping[bytes, CommandSpec] = {
    spelling: spec
    for name, spec in SPECS.items()
    if spec.name not in SUBCOMMANDS
    for spelling in (name, name.upper())
}
"""The commands without subcommands, in lower and upper case. A plain dict, because it is on the hot path."""


_learned: list[CommandSpec] = []


def learn(specs: Iterable[CommandSpec]) -> list[CommandSpec]:
    """Replace the module commands in the table by these and return the ones that were added.

    Names of the table's own commands stay as they are.
    """
    for spec in _learned:
        _specs.pop(spec.name.encode(), None)
        _children.pop(spec.name, None)
    own = frozenset([name.decode() for name in _specs])
    _learned[:] = [spec for spec in specs if spec.name.partition("|")[0] not in own]
    for spec in _learned:
        parent, bar, child = spec.name.partition("|")
        if bar:
            _children.setdefault(parent, {})[child.encode()] = spec
        else:
            _specs[spec.name.encode()] = spec
    return list(_learned)


def find(args: list[bytes]) -> CommandSpec | None:
    """Return the spec of the request `args`, or None if the command or subcommand is unknown.

    A container without a subcommand gives its own spec, whose arity rejects the request (except for COMMAND).
    """
    spec = SPECS.get(args[0].lower())
    if spec is None or len(args) == 1 or spec.name not in SUBCOMMANDS:
        return spec
    return SUBCOMMANDS[spec.name].get(args[1].lower())


def named(name: bytes) -> CommandSpec | None:
    """Return the spec called `name`, in any case; `parent|child` for a subcommand."""
    parent, bar, child = name.lower().partition(b"|")
    if not bar:
        return SPECS.get(parent)
    return SUBCOMMANDS.get(parent.decode("utf-8", "replace"), {}).get(child)


def lookup(args: list[bytes]) -> CommandSpec:
    """Return the spec of the request `args`.

    Raises:
        CommandError: the command or subcommand is unknown, or the number of arguments is wrong.
    """
    spec = TABLE.get(args[0]) or find(args)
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


_QUICK_TOO = frozenset(["set", "setex", "psetex", "append", "getrange", "substr", "setrange"])
"""Redis does not flag these as fast, because their values may be long; but so may GET's."""


def _is_quick(spec: CommandSpec) -> bool:
    return spec.has_one_key and ("fast" in spec.flags or spec.name in _QUICK_TOO)


QUICK: Mapping[bytes, CommandSpec] = {name: spec for name, spec in TABLE.items() if _is_quick(spec)}
"""The commands on one key whose cost does not grow with its value, in lower and upper case.

Sessions run them on a short path that counts and times a whole pipeline together (`statistics/tallies.py`),
because none of them is slow on its own. A plain dict, because it is on the hot path.
"""
