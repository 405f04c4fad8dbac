"""The classes of `records.pyx` that Python code uses. They are neither dictionaries nor lists, but have
the same methods.
"""

from collections.abc import Sequence

from trio_dynomite.data.record import Record

class Table:
    is_numbered: bool
    def marked(self, slot: int) -> list[bytes]: ...
    def tally(self, slots: Sequence[int], now_ms: int) -> dict[int, tuple[int, int, int]]: ...

class Slot(dict[bytes, Record]):
    def __init__(self, table: Table, slot: int) -> None: ...

class Sums(list[int]):
    def __init__(self, table: Table) -> None: ...
    def mark(self) -> bytes: ...

class Dead(list[int]):
    def __init__(self, table: Table) -> None: ...

class Dated(list[int]):
    def __init__(self, table: Table) -> None: ...

class Dates(list[int]):
    def __init__(self, table: Table) -> None: ...

class AbsentAt(list[int]):
    def __init__(self, table: Table) -> None: ...
