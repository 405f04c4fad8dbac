"""The ring of one datacenter: which node of each rack owns a position, and which rack has its primary.

Every rack holds one full copy, divided among its nodes by their tokens: a node owns the positions after the
previous token of its rack, up to and including its own (Dynomite R2, T2). If all racks used the same order,
the first rack would serve every write. So the ring is cut at every token of any rack, and each section into
as many equal parts as there are racks, with the primary in a different rack for each part.
"""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from itertools import pairwise

from attrs import field, frozen


@frozen
class Rack:
    """The sorted tokens of one rack, and the node of each."""

    tokens: tuple[int, ...]
    owners: tuple[str, ...]

    @classmethod
    def of(cls, rack: str, tokens_by_node: Mapping[str, Sequence[int]]) -> Rack:
        """Make the rack named `rack` of these nodes. Raises ValueError if two of its tokens are equal."""
        pairs = sorted((token, name) for name, tokens in tokens_by_node.items() for token in tokens)
        for (token, name), (following, other) in pairwise(pairs):
            if token == following:
                raise ValueError(
                    f"rack {rack!r}: token {token} is given twice, by node {name!r} and by node {other!r}; "
                    "the tokens of a rack must differ"
                )
        return cls(tuple(token for token, _ in pairs), tuple(name for _, name in pairs))

    def owner(self, position: int) -> str:
        """Return the node with the smallest token not below `position`, otherwise the first one."""
        at = bisect_left(self.tokens, position)
        return self.owners[at] if at < len(self.owners) else self.owners[0]


@frozen
class Stretch:
    """The positions after the previous stretch up to and including `last`, with their replicas in order."""

    last: int
    order: tuple[str, ...]


@frozen(kw_only=True)
class DatacenterRing:
    """The ring of one datacenter, as sections that cover it once, in order."""

    stretches: tuple[Stretch, ...]
    bounds: tuple[int, ...] = field(init=False, eq=False, repr=False)

    @bounds.default
    def _bounds(self) -> tuple[int, ...]:
        return tuple(stretch.last for stretch in self.stretches)

    @classmethod
    def of(cls, racks: Sequence[Rack], ring_size: int, *, spread: bool = True) -> DatacenterRing:
        """Make the ring of these racks, sorted by name. Without `spread`, the first rack has all
        primaries."""
        ends = sorted({token for rack in racks for token in rack.tokens} | {ring_size - 1})
        stretches: list[Stretch] = []
        first = 0
        for end in ends:
            owners = tuple(rack.owner(end) for rack in racks)
            stretches += _parts(first, end, owners) if spread else [Stretch(end, owners)]
            first = end + 1
        return cls(stretches=tuple(stretches))

    def order_at(self, position: int) -> tuple[str, ...]:
        """Return the owner in each rack, the preferred primary first."""
        return self.stretches[bisect_left(self.bounds, position)].order


def _parts(first: int, last: int, owners: tuple[str, ...]) -> list[Stretch]:
    """Divide a section between tokens into one part for each rack.

    The end of the section decides which rack has the primary of its first part, not the number of sections
    before it. So a new token changes the order only in the section that it cuts. Sections that are too short
    to divide still spread the primaries over the racks.
    """
    racks = len(owners)
    size = last + 1 - first
    parts = []
    for part in range(racks):
        begin, end = first + size * part // racks, first + size * (part + 1) // racks
        if begin < end:
            lead = (last + part) % racks
            parts.append(Stretch(end - 1, owners[lead:] + owners[:lead]))
    return parts
