"""Cut long work into slices, by counting steps instead of reading a clock."""

from collections.abc import Callable, Iterable
from itertools import islice

from trio_dynomite.search.found import Sliced

STEPS_A_SLICE = 8192
"""A step is about one lookup in a large table, or 50 to 100 ns."""
_STEPS_A_BATCH = 16


class Pace:
    """The steps that one piece of work has taken in its current slice."""

    __slots__ = ("steps",)

    def __init__(self) -> None:
        self.steps = 0

    def is_due(self, steps: int) -> bool:
        """Count steps, and say whether the caller must yield now."""
        self.steps += steps
        if self.steps < STEPS_A_SLICE:
            return False
        self.steps = 0
        return True

    def gather[Item, Result](
        self, items: Iterable[Item], work: Callable[[list[Item]], Iterable[Result] | None], cost: int = 1
    ) -> Sliced[list[Result]]:
        """Pass the items to `work` in batches, and join its results. Each item takes `cost` steps."""
        results: list[Result] = []
        rest, size = iter(items), STEPS_A_SLICE // cost or 1
        while True:
            batch = list(islice(rest, size))
            results += work(batch) or ()
            if self.is_due(_STEPS_A_BATCH + len(batch) * cost):
                yield
            if len(batch) < size:
                return results


def finished[Result](work: Sliced[Result]) -> Result:
    """Do all slices at once."""
    try:
        while True:
            next(work)
    except StopIteration as end:
        result: Result = end.value
        return result
