"""The class of `redis_writes.pyx` that Python code uses."""

from collections.abc import Callable
from typing import Any

from trio_dynomite.data.record import Record

class Writes:
    changed: list[bytes]
    size: int

    def __init__(
        self,
        library: bytes,
        blind: dict[bytes, int],
        replaced: set[bytes],
        encode_cell: Callable[..., Any],
        native_of: Callable[..., Any],
    ) -> None: ...
    def add_usual(self, changes: list[Any], size_max: int) -> tuple[int, list[Any]]: ...
    def add_cells(self, key: bytes, slot: int, record: Record, is_whole: bool) -> bytes: ...
    def take(self) -> tuple[bytes, int, bytes]: ...
