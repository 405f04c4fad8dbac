"""Inverses: what takes back one change of a body (`storage/undo.py`, `storage/rollback_log.py`).

An inverse is made before its change, and keeps only what the change replaces. It must be called when the body
is again as the change has left it.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

from attrs import define, field

from trio_dynomite.data.buckets import Buckets
from trio_dynomite.data.cells import Cells, cells_of
from trio_dynomite.data.long_string import LongString, divided
from trio_dynomite.data.record import COUNTS, Record

Inverse = Callable[[], object]
Operations = list[list[Any]]
"""The inverse of an operation on a body or a string, as values that can be stored."""


@define(eq=False)
class Replaced:
    """What one key was before a script. Bodies that the script has made need no inverses."""

    slot: int
    record: Record | None
    inverses: list[Inverse] = field(factory=list)
    """One for each change of that record's body, in order."""
    _ordered: dict[int, object] = field(factory=dict)
    """The buckets whose order the inverses restore."""

    def before_cells(self, body: Any, elements: Iterable[bytes]) -> None:
        """Note the cells of some elements, which are written next."""
        if isinstance(body, Cells) and self._has(body):
            elements, cells = list(elements), body.cells
            # A script that runs again must draw the same elements, if it makes the names of keys from them.
            if isinstance(cells, Buckets):
                self.inverses += [
                    partial(cells.reorder, one) for one in cells.orders(elements, self._ordered)
                ]
            self.inverses.append(_of_cells(body, elements))

    def before_operation(self, body: Any, operation: Sequence[Any]) -> None:
        """Note what the next operation on a `types.PatchedBody` replaces."""
        if self._has(body):
            self.inverses.append(partial(body.take_back, body.inverse(operation)))

    def add(self, later: Replaced) -> None:
        """Take over the inverses of later changes, if these are of the same body."""
        if later is not self and later.record is not None and self._has(later.record[COUNTS]):
            self.inverses += later.inverses

    def _has(self, body: Any) -> bool:
        return self.record is not None and self.record[COUNTS] is body


def _of_cells(body: Cells, elements: list[bytes]) -> Inverse:
    """Return the inverse of any change to these elements."""
    return partial(restore_cells, body, body.made, elements, cells_of(body, elements))


def restore_cells(body: Cells, made: int, elements: list[bytes], cells: list[Record | None]) -> None:
    """Give elements their former cells."""
    for element, cell in zip(elements, cells, strict=True):
        if cell is not None:
            body.put(element, cell)
        elif (added := body.cells.get(element)) is not None:
            body.forget(element, added)
    body.made = made


def inverse_of_patch(value: bytes | LongString, operation: Sequence[Any]) -> Operations:
    """Return what takes back the next patch of a long string, for `unpatched`."""
    offset, length = len(value) if operation[0] == b"append" else operation[1], len(operation[-1])
    return [[offset, length, value[offset : offset + length], len(value)]]


def unpatched(value: bytes | LongString, inverse: Operations) -> LongString:
    """Return the version before a patch."""
    return (value if isinstance(value, LongString) else divided(value)).without_piece(*inverse[0])
