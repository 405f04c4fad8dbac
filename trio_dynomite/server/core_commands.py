"""The commands that the native core takes.

A command is **regular** if its row says where its keys are. The core then checks the user's rights and names
the keys itself. For the others, it asks Python (`native.py`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from trio_dynomite.commands.databases import MOVE
from trio_dynomite.commands.memcached import rows as items
from trio_dynomite.commands.row import Row, Spread
from trio_dynomite.commands.table import QUICK, ROWS, SUBCOMMANDS
from trio_dynomite.coordinator.requests.internal_commands import AS, IN, TRANSACTION

if TYPE_CHECKING:
    from trio_dynomite.native.table import Commands

NAME_DATABASES = frozenset(["copy", "move"])
_FORMS = (AS, IN, MOVE, TRANSACTION, items.GET, items.SET, items.MG, items.MS)
"""What nodes send each other in the place of a client's requests."""
_OF_TRANSACTIONS = (b"multi", b"exec")


def is_on_keys(row: Row) -> bool:
    """Whether this node's function runs a command, on the keys that it names."""
    is_routed = row.spread not in (Spread.SESSION, Spread.KEYSPACE) and not row.is_module
    return is_routed and row.handler is not None and (row.first > 0 or row.keys_of is not None)


def _is_regular(row: Row) -> bool:
    has_places = row.first > 0 and not (row.keys_of or row.more_keys or row.blocking)
    return has_places and "|" not in row.name and row.name not in NAME_DATABASES and row.waits_if is None


def core_commands() -> Commands:
    """Make the table of one core."""
    from trio_dynomite.native.table import Command, Commands  # compiled, or not

    children = [row for rows in SUBCOMMANDS.values() for row in rows.values() if is_on_keys(row)]
    others = {*_OF_TRANSACTIONS, *[row.name.partition("|")[0].encode() for row in children]}
    rows = [row for name, row in ROWS.items() if is_on_keys(row) or name in others]
    commands = [
        Command(row, is_regular=_is_regular(row), is_internal=False, is_quick=row.name.encode() in QUICK)
        for row in [*rows, *children]
    ]
    commands += [Command(row, is_regular=row.has_one_key, is_internal=True, is_quick=False) for row in _FORMS]
    return Commands(commands)
