"""Move the bodies of collections into the native core's containers.

Frames, snapshots and commands make bodies on the `MemoryContainers`. A store in the core converts each one
when it becomes a record's body, as an engine on disk does.
"""

from typing import Any

from trio_dynomite.data.cells import PythonCells
from trio_dynomite.data.containers import MemoryContainers
from trio_dynomite.data.record import COUNTS, Record
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.native.cells import NativeCells
from trio_dynomite.native.entries import Entries
from trio_dynomite.native.sequence import Sequence


class NativeBodies(MemoryContainers):
    """The containers of lists and streams in the core. Its bodies of cells need none."""

    is_in_core = True
    new_cells = NativeCells

    def sequence(self) -> Any:
        """Make an empty sequence."""
        return Sequence()

    def slice(self, sequence: Any, start: int, stop: int) -> list[bytes]:
        """Return a slice of a sequence."""
        elements: list[bytes] = sequence.slice(start, stop)
        return elements

    def entries(self) -> Any:
        """Make empty entries."""
        return Entries()

    def adopted(self, record: Record) -> Record:
        """Return `record` with a native body, if it has a collection. The old body is not changed."""
        body = record[COUNTS]
        if type(body) is PythonCells:
            cells = NativeCells(body.kind)
            cells.merge(body, 0)
            return (*record[:COUNTS], cells)
        if (type(body) is ListBody or type(body) is StreamBody) and body.containers is not self:
            return (*record[:COUNTS], body.on(self))
        return record
