"""The keys whose writes somebody wants to know."""

from collections.abc import Set
from typing import Any

from attrs import define, field


@define(eq=False)
class Watched:
    """Refers to the containers of those who read `Store.written`. They change these in place.

    The native core lists a written key only if it is found here, so other keys cost a lookup and no more.
    Python code lists all keys."""

    awaited: dict[bytes, Any] = field(factory=dict)
    """Has the names for which blocked commands wait."""
    tracked: dict[bytes, Any] = field(factory=dict)
    """Has the keys in the caches of clients. They count in all databases."""
    prefixes: dict[bytes, Any] = field(factory=dict)
    """Has the prefixes of such keys."""
    lent: dict[bytes, int] = field(factory=dict)
    """Has the names that the core must leave to Python, for reads as well: they are on loan, or requests wait
    for them (`coordinator/loans/`). This holds also while no written keys are listed."""
    followers: Set[object] = frozenset()
    """The peers that want all written keys."""
