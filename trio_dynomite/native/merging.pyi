"""The class of `merging.pyx` that Python code uses."""

from collections.abc import Callable
from typing import Any

from trio_dynomite.native.records import Table

class Merger:
    def __init__(
        self,
        table: Table,
        store: object,
        containers: object,
        fallback: Callable[[int, int, bytes, int, Any, int], bool],
    ) -> None: ...
    def apply(self, slot: int, kind: int, key: bytes, stamp: int, payload: Any, expires_ms: int) -> bool: ...
