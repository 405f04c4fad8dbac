"""What Python code uses of `watch.pyx`."""

from collections.abc import Callable, Sequence
from typing import Any

FILLED: int
PRESENT: int
REACHED: int
TOLD: int

class Steps:
    def __init__(self, steps: Sequence[tuple[Callable[[], object], Sequence[Any]]]) -> None: ...
    def take(self) -> None: ...

class Watch:
    def __init__(self, *owners: tuple[object, str]) -> None: ...
    def has_any(self) -> bool: ...
    def has_changed(self) -> bool: ...
