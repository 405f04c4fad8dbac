"""`docs/consistency.md` says what every level waits for.

The table is made from `coordinator/routing/levels.py`. `tests/sim/test_levels.py` has a cluster do what
it says.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import groupby

from tests.tidy import pages
from trio_dynomite.coordinator.routing.levels import needed
from trio_dynomite.model import Level

RACKS = (1, 2, 3, 5)
HERE = "dc1"


def grouped(cells: Callable[[Level], Iterable[str]]) -> Iterator[list[str]]:
    """A row for all levels with the same cells, so that no two rows are equal."""
    for row, levels in groupby(Level, key=lambda level: list(cells(level))):
        names = [f"`{level.name}`" for level in levels]
        label = ", ".join(names) if len(names) == 1 else "all others" if len(names) < len(Level) else "all"
        yield [label, *row]


def needed_table() -> str:
    rows = grouped(
        lambda level: (f"{needed(level, {HERE: racks}, HERE)[HERE]} of {racks}" for racks in RACKS)
    )
    return pages.table(["Level", *(f"{racks} rack{'s' * (racks > 1)}" for racks in RACKS)], rows)


def test_the_page_has_the_replicas_that_each_level_needs() -> None:
    pages.check("consistency.md", "needed", needed_table())
