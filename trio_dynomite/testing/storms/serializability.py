"""Check a history of transactions that append unique values to lists, and read them, for strict
serializability.

The final lists give the order of all appends. Each read must be a prefix, and so tells which appends came
before it and which after. These dependencies and the order in real time must have no cycle.

Source: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020.
"""

from collections.abc import Iterator, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise

from attrs import define, field

from trio_dynomite.testing.replies import Result

Lists = Mapping[bytes, Sequence[bytes]]


@define(eq=False)
class Transaction:
    """What one client sent and saw. It appends its value to some lists, and then reads some."""

    value: bytes
    appends: list[bytes]
    began: int
    ended: int = 0
    """Like `began`, a place in the order of all requests and replies."""
    result: Result = Result.UNKNOWN
    reads: dict[bytes, list[bytes]] = field(factory=dict)


def anomaly(history: list[Transaction], lists: Lists) -> str | None:
    """Describe the first anomaly; None if there is none."""
    return next(_misplaced(history, lists), None) or _cycle(history, lists)


def _misplaced(history: list[Transaction], lists: Lists) -> Iterator[str]:
    places: dict[bytes, list[bytes]] = {}
    for key in sorted(lists):
        for value in lists[key]:
            places.setdefault(value, []).append(key)
    for one in history:
        found, whole = places.pop(one.value, []), sorted(one.appends)
        if found not in {Result.DONE: [whole], Result.UNKNOWN: [whole, []]}.get(one.result, [[]]):
            yield f"{one.value!r} for {whole} is {one.result.value}, and is in {found}"
        for key, read in one.reads.items():
            if read != list(lists[key][: len(read)]) or (key in one.appends and read[-1:] != [one.value]):
                yield f"{one.value!r} has read {read[-5:]} at {key!r}, which became {lists[key]}"
    if places:
        yield f"nobody has appended {places}"


def _dependencies(history: list[Transaction], lists: Lists) -> Iterator[tuple[bytes | int, bytes | int]]:
    """Iterate over pairs of an earlier and a later transaction. A number stands for a moment."""
    for values in lists.values():
        yield from pairwise(values)
    for one in history:
        for key, read in one.reads.items():
            yield from [(last, one.value) for last in read[-1:] if last != one.value]
            yield from [(one.value, unseen) for unseen in lists[key][len(read) : len(read) + 1]]
        yield one.began, one.value
        if one.result is Result.DONE:
            yield one.value, one.ended
    yield from pairwise(sorted({moment for one in history for moment in (one.began, one.ended)}))


def _cycle(history: list[Transaction], lists: Lists) -> str | None:
    order: TopologicalSorter[bytes | int] = TopologicalSorter()
    for earlier, later in _dependencies(history, lists):
        order.add(later, earlier)
    try:
        order.prepare()
    except CycleError as error:
        return f"no serial order has {[one for one in error.args[1] if isinstance(one, bytes)]}"
    return None
