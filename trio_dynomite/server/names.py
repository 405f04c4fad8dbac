"""Limit the names that a node stores for a client: channels, patterns and watched keys."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from trio_dynomite.errors import CommandError

if TYPE_CHECKING:
    from trio_dynomite.server.connection.state import ClientState

ENTRY_BYTES = 100
"""The approximate memory of a name besides its bytes."""


def weight(names: Iterable[bytes]) -> int:
    """Return the approximate memory of some names."""
    return sum([len(name) + ENTRY_BYTES for name in names])


def refuse_too_many(state: ClientState, names: Iterable[bytes], most: int) -> None:
    """Raises CommandError when a client that has these new names kept would have more than it may."""
    held = state.subscriptions.weight + state.watched_weight
    if held + weight(names) > most:
        raise CommandError(
            "ERR too many channels, patterns and watched keys on this connection: limits.client_names"
        )
