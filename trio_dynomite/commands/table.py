"""The command table: every command this server knows, by name.

`TABLE.get(args[0]) or find(args)` finds the row of a request. `TABLE` has each plain command in lower and
upper case. `find` handles mixed case and the containers (OBJECT, CLIENT, CONFIG…), whose row depends on the
second argument.
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType

from trio_dynomite.commands.bits.rows import BIT_ROWS
from trio_dynomite.commands.geo.rows import GEO_ROWS
from trio_dynomite.commands.hashes.rows import HASH_ROWS
from trio_dynomite.commands.hyperloglogs.rows import HYPERLOGLOG_ROWS
from trio_dynomite.commands.keys.rows import GENERIC_ROWS, SORT_ROWS
from trio_dynomite.commands.lists.rows import LIST_ROWS
from trio_dynomite.commands.refusals import quoted, wrong_arity
from trio_dynomite.commands.row import Row
from trio_dynomite.commands.scripts import SCRIPT_ROWS
from trio_dynomite.commands.sessions.rows import (
    ACL_ROWS,
    KEYSPACE_ROWS,
    PUBSUB_ROWS,
    SESSION_ROWS,
    TOOL_ROWS,
    TRANSACTION_ROWS,
)
from trio_dynomite.commands.sets.rows import SET_ROWS
from trio_dynomite.commands.sorted_sets.rows import SORTED_SET_ROWS
from trio_dynomite.commands.streams.rows import STREAM_ROWS
from trio_dynomite.commands.strings.rows import STRING_ROWS
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bytes_of

FAMILIES: Mapping[str, tuple[Row, ...]] = {
    "strings": STRING_ROWS,
    "generic": GENERIC_ROWS,
    "hashes": HASH_ROWS,
    "sets": SET_ROWS,
    "sorted sets": SORTED_SET_ROWS,
    "geo": GEO_ROWS,
    "lists": LIST_ROWS,
    "sort": SORT_ROWS,
    "streams": STREAM_ROWS,
    "bits": BIT_ROWS,
    "hyperloglogs": HYPERLOGLOG_ROWS,
    "keyspace": KEYSPACE_ROWS,
    "scripts": SCRIPT_ROWS,
    "transactions": TRANSACTION_ROWS,
    "pubsub": PUBSUB_ROWS,
    "acl": ACL_ROWS,
    "session": SESSION_ROWS,
    "tools": TOOL_ROWS,
}
"""The rows by family, in the order of `docs/commands.md`."""

_ALL = [row for rows in FAMILIES.values() for row in rows]
_SHOWN_MAX = 128


def _subcommands() -> dict[str, dict[bytes, Row]]:
    children: dict[str, dict[bytes, Row]] = {}
    for row in _ALL:
        parent, bar, child = row.name.partition("|")
        if bar:
            children.setdefault(parent, {})[child.encode()] = row
    return children


_rows = {row.name.encode(): row for row in _ALL if "|" not in row.name}
_children = _subcommands()

ROWS: Mapping[bytes, Row] = MappingProxyType(_rows)
"""The commands and containers by lower-case name, as COMMAND lists them."""

SUBCOMMANDS: Mapping[str, Mapping[bytes, Row]] = MappingProxyType(_children)
"""The subcommands of each container, by lower-case name without the container's."""

TABLE: Mapping[bytes, Row] = {
    spelling: row
    for name, row in ROWS.items()
    if row.name not in SUBCOMMANDS
    for spelling in (name, name.upper())
}
"""The commands without subcommands, in lower and upper case. A plain dict, because it is on the hot path."""


_learned: list[Row] = []


def learn(rows: Iterable[Row]) -> list[Row]:
    """Replace the module commands in the table by these and return the ones that were added.

    Names of the table's own commands stay as they are.
    """
    for row in _learned:
        _rows.pop(row.name.encode(), None)
        _children.pop(row.name, None)
    own = frozenset([name.decode() for name in _rows])
    _learned[:] = [row for row in rows if row.name.partition("|")[0] not in own]
    for row in _learned:
        parent, bar, child = row.name.partition("|")
        if bar:
            _children.setdefault(parent, {})[child.encode()] = row
        else:
            _rows[row.name.encode()] = row
    return list(_learned)


def find(args: list[bytes]) -> Row | None:
    """Return the row of the request `args`, or None if the command or subcommand is unknown.

    A container without a subcommand gives its own row, whose arity rejects the request (except for COMMAND).
    """
    row = ROWS.get(args[0].lower())
    if row is None or len(args) == 1 or row.name not in SUBCOMMANDS:
        return row
    return SUBCOMMANDS[row.name].get(args[1].lower())


def named(name: bytes) -> Row | None:
    """Return the row called `name`, in any case; `parent|child` for a subcommand."""
    parent, bar, child = name.lower().partition(b"|")
    if not bar:
        return ROWS.get(parent)
    return SUBCOMMANDS.get(parent.decode("utf-8", "replace"), {}).get(child)


def lookup(args: list[bytes]) -> Row:
    """Return the row of the request `args`.

    Raises:
        CommandError: the command or subcommand is unknown, or the number of arguments is wrong.
    """
    row = TABLE.get(args[0]) or find(args)
    if row is None:
        raise CommandError(unknown(args))
    if not row.takes(len(args)):
        raise CommandError(wrong_arity(row.name))
    return row


def unknown(args: list[bytes]) -> str:
    """Return the error for a request that `find` does not find."""
    if args[0].lower() in ROWS:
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


def _is_quick(row: Row) -> bool:
    return row.has_one_key and ("fast" in row.flags or row.name in _QUICK_TOO)


QUICK: Mapping[bytes, Row] = {name: row for name, row in TABLE.items() if _is_quick(row)}
"""The commands on one key whose cost does not grow with its value, in lower and upper case.

Sessions run them on a short path that counts and times a whole pipeline together (`statistics/tallies.py`),
because none of them is slow on its own. A plain dict, because it is on the hot path.
"""
