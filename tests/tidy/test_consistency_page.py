"""`docs/consistency.md` says what every level waits for and when it refuses.

The tables are made from `coordinator/routing/levels.py`. `tests/sim/test_levels.py` has a cluster do what
they say.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import groupby

from tests.tidy import pages
from trio_dynomite.coordinator.routing.levels import needed, shortfall
from trio_dynomite.model import Level

RACKS = (1, 2, 3, 5)
HERE, AWAY = "dc1", "dc2"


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


def verdict(level: Level, racks: dict[str, int], alive: dict[str, int]) -> str:
    """A cell: `yes`, or what is missing."""
    reason = shortfall(level, racks, HERE, alive)
    if reason is None:
        return "yes"
    missing = reason.removeprefix(f"{level.name} needs ").replace("replicas", "replica")
    return f"no: {missing}".replace(" replica in", " needed in").replace(f" in {HERE}", "")


def down_table() -> str:
    def cells(racks: int, level: Level) -> list[str]:
        return [verdict(level, {HERE: racks}, {HERE: racks - down}) for down in range(racks + 1)]

    most = max(RACKS)
    rows = [
        [str(racks), *row, *[""] * (most - racks)]
        for racks in RACKS
        for row in grouped(partial(cells, racks))
    ]
    return pages.table(["Racks", "Level", *(f"{down} down" for down in range(most + 1))], rows)


def two_table() -> str:
    rows = [
        [
            f"{here} down in {HERE}",
            *(
                verdict(Level.DC_EACH_SAFE_QUORUM, {HERE: 3, AWAY: 3}, {HERE: 3 - here, AWAY: 3 - away})
                for away in range(4)
            ),
        ]
        for here in range(3)
    ]
    return pages.table(["", *(f"{away} down in {AWAY}" for away in range(4))], rows)


def test_the_page_tells_what_each_level_waits_for() -> None:
    pages.check("consistency.md", "needed", needed_table())


def test_the_page_tells_what_happens_with_replicas_down() -> None:
    pages.check("consistency.md", "down", down_table())


def test_the_page_tells_what_happens_with_replicas_down_in_two_datacenters() -> None:
    pages.check("consistency.md", "two", two_table())
