"""Steps that every turn takes in the same order, although most of them have nothing to do.

A step is a function with some **signs**. It runs if one of them holds when its place in the order comes, or
if it has none. The core looks at signs without running any Python code (`watch.pyx`).
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from trio_dynomite.native.watch import FILLED, PRESENT, REACHED, TOLD, Steps


class Sign(NamedTuple):
    """Something about a field that shows work."""

    kind: int
    owner: Any
    name: str = ""
    limit: tuple[object, str] = (None, "")


Step = tuple[Callable[[], object], list[Sign]]


def filled(owner: object, names: str) -> list[Sign]:
    """One of these fields is true, such as a list that is not empty. Spaces separate the names."""
    return [Sign(FILLED, owner, name) for name in names.split()]


def present(owner: object, name: str) -> list[Sign]:
    """A field is not None."""
    return [Sign(PRESENT, owner, name)]


def reached(owner: object, name: str, other: object, limit: str) -> list[Sign]:
    """A number is at least that in a field of another object, or that field is None."""
    return [Sign(REACHED, owner, name, (other, limit))]


def told(ask: Callable[[], bool]) -> list[Sign]:
    """A function returns True."""
    return [Sign(TOLD, ask)]


def in_order(*steps: Step) -> Callable[[], None]:
    """Return a function that takes these steps."""
    return Steps(steps).take
