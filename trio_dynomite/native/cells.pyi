"""The class of `cells.pyx` that Python code uses."""

from typing import Any

from trio_dynomite.data.cells import PythonCells

class NativeCells(PythonCells):  # only a `Cells`, with all its abstract methods
    size: int
    """About the bytes that it takes, without its tombstones."""

    def __init__(self, kind: str) -> None: ...
    def draft(self, values: list[Any]) -> None: ...
    def load_plain(self, flat: list[Any]) -> list[Any]: ...
    def stamp_draft(self, stamp: int) -> None: ...
