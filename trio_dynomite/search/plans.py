"""The ways to find the documents that match each kind of condition.

A plan can list its matches, or keep them among some documents. So an intersection lists only its smallest
part, and its time does not depend on the other documents.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, compress
from typing import Any

from trio_dynomite.search.found import Sliced
from trio_dynomite.search.index import Index
from trio_dynomite.search.numbers import NUMBER_MASK, NumberColumn
from trio_dynomite.search.pace import Pace
from trio_dynomite.search.query import Near, Range
from trio_dynomite.search.terms import Postings, Terms
from trio_dynomite.search.texts import TextColumn, positions_in

_FEW = 1024
_STEPS_A_LOOKUP = 8


class Run(Pace):
    """What the plans of one search share."""

    __slots__ = ("index", "positions")

    def __init__(self, index: Index, positions: range | None) -> None:
        self.steps = 0
        self.index = index
        self.positions = positions

    def marks(self, count: int) -> Any:
        """Return a table of zeros for `count` numbers. A large dictionary would pause as it grows."""
        if count <= _FEW:
            return defaultdict(int)
        self.steps += len(self.index.ties) // 256
        return bytearray(len(self.index.ties))

    def distinct(self, numbers: Iterable[int], count: int, cost: int = 2) -> Sliced[list[int]]:
        """Return each of about `count` numbers once."""
        return self.unseen(numbers, self.marks(count), cost)

    def unseen(self, numbers: Iterable[int], seen: Any, cost: int = 2) -> Sliced[list[int]]:
        """Return the numbers that have no mark yet, and mark them."""

        def work(batch: list[int]) -> Iterator[int]:
            for number in batch:
                if not seen[number]:
                    seen[number] = 1
                    yield number

        return self.gather(numbers, work, cost)

    def compared(self, numbers: list[int], others: list[int], *, is_among: bool) -> Sliced[list[int]]:
        """Return the numbers that are among the others, or those that are not."""
        marks = self.marks(len(numbers) + len(others))

        def mark(batch: list[int]) -> None:
            for number in batch:
                marks[number] = 1

        yield from self.gather(others, mark)
        return (yield from self.gather(numbers, lambda batch: [n for n in batch if marks[n] == is_among]))


class Plan:
    """A condition in one index. Lists of numbers have no repeats, and nobody changes them."""

    __slots__ = ("count", "run")
    run: Run
    count: int
    """At least the number of matches, and about the work of listing them."""

    def listed(self) -> Sliced[list[int]]:
        """Return all matches."""
        everything = yield from All(self.run).listed()
        return (yield from self.kept(everything))

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """Return those of the numbers that match. A subclass overrides at least this or `listed`."""
        matches = yield from self.listed()
        return (yield from self.run.compared(numbers, matches, is_among=True))


class All(Plan):
    """All documents. Those that match the optional part get its score."""

    __slots__ = ("optional",)

    def __init__(self, run: Run, optional: Plan | None = None) -> None:
        self.run, self.count, self.optional = run, run.index.count, optional

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        is_searched = self.run.index.is_searched

        def searched(starts: list[int]) -> Iterable[int]:
            start, stop = (starts[0], starts[-1] + _FEW) if starts else (0, 0)
            return compress(range(start, stop), is_searched[start:stop])

        return self.run.gather(range(0, len(is_searched), _FEW), searched, _FEW)

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        yield from ()
        return numbers


class Among(Plan):
    """The documents of one dictionary."""

    __slots__ = ("postings",)

    def __init__(self, run: Run, postings: Postings) -> None:
        self.run, self.count, self.postings = run, len(postings), postings

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        return self.run.gather(self.postings, iter)

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        postings = self.postings
        return self.run.gather(numbers, lambda batch: [n for n in batch if n in postings], 2)


class AnyTerm(Plan):
    """The documents that have one of some terms in a field."""

    __slots__ = ("names", "terms")

    def __init__(self, run: Run, terms: Terms[Any], names: list[Any], count: int) -> None:
        self.run, self.count, self.terms, self.names = run, count, terms, names

    def is_probed(self, numbers: list[int]) -> bool:
        """Whether it is less work to look for each of the numbers, than to read all postings."""
        return len(self.names) * len(numbers) < self.count

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        if len(self.names) == 1:
            return Among(self.run, self.terms.postings(self.names[0])).listed()
        numbers = chain.from_iterable(map(self.terms.postings, self.names))
        return self.run.distinct(numbers, self.count, _STEPS_A_LOOKUP)

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        if len(self.names) == 1:
            return Among(self.run, self.terms.postings(self.names[0])).kept(numbers)
        return self._probed(numbers) if self.is_probed(numbers) else super().kept(numbers)

    def _probed(self, numbers: list[int]) -> Sliced[list[int]]:
        found: list[int] = []
        for name in self.names:
            found += yield from Among(self.run, self.terms.postings(name)).kept(numbers)
        return (yield from self.run.distinct(found, len(found)))


class Between(Plan):
    """The documents that have a number in a range."""

    __slots__ = ("_column", "_node", "_places")

    def __init__(self, run: Run, node: Range) -> None:
        self._column: NumberColumn = run.index.columns[node.field.name]
        self._node, self._places = node, self._column.between(node.low, node.high)
        self.run, self.count = run, len(self._places)

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        entries = self._column.entries.islice(self._places.start, self._places.stop)
        if self._column.arrays:
            return self.run.distinct(map(NUMBER_MASK.__and__, entries), self.count, 4)
        return self.run.gather(entries, lambda batch: [entry & NUMBER_MASK for entry in batch], 2)

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        values, low, high = self._column.values, self._node.low, self._node.high
        if self._column.arrays:
            return self._kept_of_arrays(numbers)
        return self.run.gather(
            numbers, lambda batch: [n for n in batch if (x := values[n]) is not None and low <= x <= high], 2
        )

    def _kept_of_arrays(self, numbers: list[int]) -> Sliced[list[int]]:
        values, low, high = self._column.values, self._node.low, self._node.high
        found = []
        for number in numbers:
            value = values[number]
            elements = value if type(value) is tuple else (value,)
            for one in elements or (None,):  # an empty array costs a step, too
                if self.run.is_due(4):
                    yield
                if one is not None and low <= one <= high:
                    found.append(number)
                    break
        return found


class Within(Plan):
    """The documents whose vector is near another. It counts as the largest, so it is tested last."""

    __slots__ = ("_all", "node")

    def __init__(self, run: Run, node: Near) -> None:
        self.run, self.count, self.node = run, run.index.count + 1, node
        self._all: dict[int, float] | None = None

    def distances(self, among: list[int] | None) -> Sliced[dict[int, float]]:
        """Return the distances of the matches, at least of those among some numbers."""
        if self._all is not None:
            return self._all
        node, run = self.node, self.run
        found = yield from run.index.vectors[node.field.name].within(
            node.vector, node.radius, among, run.positions
        )
        if among is None:
            self._all = found
        if run.is_due(_FEW + len(run.index.ties if among is None else among)):
            yield
        return found

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        return (yield from Among(self.run, (yield from self.distances(None))).listed())

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        return (yield from Among(self.run, (yield from self.distances(numbers))).kept(numbers))


class Intersection(Plan):
    """The documents that match all of at least one part."""

    __slots__ = ("parts", "written")

    def __init__(self, run: Run, parts: Sequence[Plan]) -> None:
        self.written = parts
        """In the order of the query, in which scores are added, so that they are rounded alike everywhere."""
        self.parts = sorted(parts, key=lambda part: part.count)
        self.run, self.count = run, self.parts[0].count

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        numbers = yield from self.parts[0].listed()
        return (yield from _kept_by(self.parts[1:], numbers))

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        return _kept_by(self.parts, numbers)


def _kept_by(parts: list[Plan], numbers: list[int]) -> Sliced[list[int]]:
    for part in parts:
        if numbers:
            numbers = yield from part.kept(numbers)
    return numbers


class Union(Plan):
    """The documents that match one of the parts."""

    __slots__ = ("parts",)

    def __init__(self, run: Run, parts: Sequence[Plan]) -> None:
        self.run, self.count, self.parts = run, sum(part.count for part in parts), parts

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        return self._joined(None)

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        return super().kept(numbers) if self.count < len(numbers) else self._joined(numbers)

    def _joined(self, among: list[int] | None) -> Sliced[list[int]]:
        if len(self.parts) == 1:
            return (yield from self.parts[0].listed() if among is None else self.parts[0].kept(among))
        seen = self.run.marks(self.count if among is None else len(among))
        found: list[int] = []
        for part in self.parts:
            matches = yield from part.listed() if among is None else part.kept(among)
            found += yield from self.run.unseen(matches, seen)
        return found


class Complement(Plan):
    """The documents that do not match a part."""

    __slots__ = ("_part",)

    def __init__(self, run: Run, part: Plan) -> None:
        self.run, self.count, self._part = run, run.index.count, part

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        part = self._part
        matches = yield from part.listed() if part.count < len(numbers) else part.kept(numbers)
        return (yield from self.run.compared(numbers, matches, is_among=False))


class Sequel(Plan):
    """The documents in which words follow each other in one field."""

    __slots__ = ("_candidates", "_postings")

    def __init__(self, run: Run, column: TextColumn, words: list[str]) -> None:
        self._postings = [column.terms.postings(word) for word in words]
        self._candidates = Intersection(run, [Among(run, postings) for postings in self._postings])
        self.run, self.count = run, self._candidates.count

    def listed(self) -> Sliced[list[int]]:
        """As in `Plan`."""
        return self._in_order(self._candidates.listed())

    def kept(self, numbers: list[int]) -> Sliced[list[int]]:
        """As in `Plan`."""
        return self._in_order(self._candidates.kept(numbers))

    def _in_order(self, candidates: Sliced[list[int]]) -> Sliced[list[int]]:
        found = []
        for number in (yield from candidates):
            words = [positions_in(postings[number]) for postings in self._postings]
            rarest = min(words, key=len)
            before = [word is rarest for word in words].index(True)
            for position in rarest:
                if self.run.is_due(2 * _STEPS_A_LOOKUP * len(words)):
                    yield
                if all(_has(word, at) for at, word in enumerate(words, position - before)):
                    found.append(number)
                    break
        return found


def _has(positions: Sequence[int], position: int) -> bool:
    at = bisect_left(positions, position)
    return at < len(positions) and positions[at] == position


class Words(Union):
    """A word or a phrase in some fields, which adds to the score."""

    __slots__ = ("scored",)

    def __init__(self, run: Run, parts: Sequence[Plan], scored: list[list[tuple[float, AnyTerm]]]) -> None:
        super().__init__(run, parts)
        self.scored = scored
        """For each word, its forms in each field, with the weight of that."""
