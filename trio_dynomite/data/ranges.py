"""Compare two copies of a hash, a set or a sorted set by ranges of their elements' places (`buckets.py`).

The root range has all places, and every range has 16 **branches** of equal width. One replica sends the
digests of a range's branches. The other answers with its elements in each small branch that differs, and
names the larger ones, which are compared next. So a difference costs about a kilobyte, whatever the size of
the collection.
"""

from typing import Final

from attrs import define, field

from trio_dynomite.data.buckets import PLACE_BITS
from trio_dynomite.data.cells import PART_BITS, PARTS_FROM, Cells
from trio_dynomite.data.digests import DIGEST_BYTES, packed_digest
from trio_dynomite.errors import ProtocolError

type Range = tuple[int, int]
"""How many leading bits its places have in common, and these bits."""
ROOT: Final[Range] = (0, 0)

_BRANCH_BITS = 4
_BRANCHES = 1 << _BRANCH_BITS
_FEW = 16
"""A branch with this many cells is sent, not divided."""
_EMPTY = packed_digest(0)


def branches_of(range_: Range) -> list[Range]:
    """Return the branches of a range."""
    bits, prefix = range_
    return [(bits + _BRANCH_BITS, prefix << _BRANCH_BITS | at) for at in range(_BRANCHES)]


def elements_in(body: Cells, range_: Range) -> list[bytes]:
    """Return the elements of a range, with those that are removed."""
    shift, prefix = PLACE_BITS - range_[0], range_[1]
    terms = body.terms(prefix << shift, prefix + 1 << shift)
    return [element for element, place, _ in terms if place >> shift == prefix]


@define(eq=False)
class RangeReader:
    """Reads ranges of one body, and counts the work."""

    body: Cells
    work: int = 0
    """The number of cells that were read."""
    elements: list[bytes] = field(factory=list)
    """The elements of the small branches that differ."""
    deeper: list[Range] = field(factory=list)
    """The branches to compare next."""
    leaves: list[Range] = field(factory=list)
    """The other branches that differ."""

    def digests(self, range_: Range) -> bytes | None:
        """Return the digests of a range's branches; None if it has too many cells to read in one step."""
        found = self._read(range_)
        return None if found is None else b"".join(map(packed_digest, found[0]))

    def compare(self, range_: Range, theirs: bytes) -> None:
        """Compare a range with another replica's `digests` of it."""
        found = self._read(range_)
        if found is None:
            self.deeper += branches_of(range_)
            return
        sums, elements = found
        for at, branch in enumerate(branches_of(range_)):
            there = theirs[at * DIGEST_BYTES : (at + 1) * DIGEST_BYTES]
            if packed_digest(sums[at]) == there:
                continue
            if not sums[at]:
                self.leaves.append(branch)
            elif elements and (len(elements[at]) <= _FEW or there == _EMPTY or branch[0] == PLACE_BITS):
                self.leaves.append(branch)
                self.elements += elements[at]
            else:
                self.deeper.append(branch)

    def take_deeper(self, most: int) -> None:
        """Take the elements of the branches to compare next, unless there are probably more than `most`."""
        cells = self.body.live + self.body.dead
        if sum([cells >> bits for bits, _ in self.deeper]) > most:
            return
        branches, self.deeper = self.deeper, []
        for branch in branches:
            self.compare(branch, _EMPTY * _BRANCHES)

    def _read(self, range_: Range) -> tuple[list[int], list[list[bytes]]] | None:
        """Return the sum of each branch, and its elements if they had to be read for that."""
        (bits, prefix), body = range_, self.body
        if bits not in range(0, PLACE_BITS, _BRANCH_BITS) or prefix not in range(1 << bits):
            raise ProtocolError(f"no range of places: {range_}")
        self.work += _BRANCHES
        if bits < PART_BITS and (parts := body.parts):
            width = len(parts) >> bits + _BRANCH_BITS
            return [sum(parts[at * width : (at + 1) * width]) for _, at in branches_of(range_)], []
        if body.live + body.dead >> bits > PARTS_FROM:
            return None
        shift = PLACE_BITS - bits - _BRANCH_BITS
        first, sums = prefix << _BRANCH_BITS, [0] * _BRANCHES
        elements: list[list[bytes]] = [[] for _ in sums]
        for element, place, term in body.terms(first << shift, first + _BRANCHES << shift):
            self.work += 1
            if 0 <= (at := (place >> shift) - first) < _BRANCHES:
                sums[at] += term
                elements[at].append(element)
        return sums, elements
