"""The cluster as one node sees it at one moment: which nodes own which part of the ring, in which order.

A `Ring` never changes; a change of membership makes a new one with a higher generation. It depends only on
the nodes and the partitioner, so nodes that know the same members agree on every placement. Each datacenter
has its own racks and tokens (Dynomite T1), so the ranges are cut at the boundaries of all.
"""

from bisect import bisect_left
from collections.abc import Iterable, Mapping
from types import MappingProxyType

import xxhash
from attrs import evolve, field, frozen

from trio_dynomite.model import Node, Replicas
from trio_dynomite.topology.datacenter_ring import DatacenterRing, Rack
from trio_dynomite.topology.partitioner import Partitioner


@frozen(cache_hash=True)
class Placement:
    """The replicas of one part of the ring: for each datacenter, the owner in each rack in order.

    The first one is the preferred primary of the datacenter.
    """

    replicas: Replicas
    _by_datacenter: dict[str, tuple[str, ...]] = field(init=False, eq=False, repr=False)
    all: tuple[str, ...] = field(init=False, eq=False, repr=False)

    @_by_datacenter.default
    def _index(self) -> dict[str, tuple[str, ...]]:
        return dict(self.replicas)

    def __attrs_post_init__(self) -> None:
        names = tuple(name for _, names in self.replicas for name in names)
        object.__setattr__(self, "all", names)

    def in_datacenter(self, datacenter: str) -> tuple[str, ...]:
        """Return the replicas in a datacenter, in order; none if it has no part in the ring."""
        return self._by_datacenter.get(datacenter, ())


@frozen
class Range:
    """The positions `first` to `last`, both included, which have the same placement."""

    first: int
    last: int
    placement: Placement

    @property
    def size(self) -> int:
        """The number of positions."""
        return self.last - self.first + 1


@frozen(kw_only=True)
class Ring:
    """Some members, and the placement that follows from them. Use `Ring.of` to create one.

    `ranges` are in order and cover the ring, 0 to `ring_size` - 1, exactly once. `bounds` has the last
    position of each range, for bisection."""

    generation: int
    partitioner: Partitioner
    nodes: Mapping[str, Node] = field(hash=False)
    ranges: tuple[Range, ...]
    bounds: list[int] = field(init=False, eq=False, repr=False)
    digest: int = field(init=False, eq=False)
    """The same number for equal rings. Values that depend on the ring are compared only if it is equal."""

    @bounds.default
    def _bounds(self) -> list[int]:
        return [part.last for part in self.ranges]

    @digest.default
    def _digest(self) -> int:
        placed = [(part.last, part.placement.replicas) for part in self.ranges]
        return int(xxhash.xxh3_64_intdigest(repr((self.partitioner.fingerprint, placed)).encode())) >> 1

    @classmethod
    def of(
        cls,
        nodes: Iterable[Node],
        partitioner: Partitioner,
        generation: int = 0,
        *,
        spread: bool | None = True,
    ) -> Ring:
        """Make the ring of these nodes, in any order; without `spread`, one rack has all primaries.

        If it is None, they are spread once any rack has several owners. Until then, all keys have one primary
        in each datacenter, and work together at no extra cost.

        A node without tokens is a member that owns nothing. Raises ValueError if two nodes have the same
        name, if a token is not on the ring or appears twice in a rack, or if no node has a token.
        """
        by_name = _by_name(nodes)
        rings = _rings(by_name.values(), partitioner.ring_size, spread)
        return cls(
            generation=generation,
            partitioner=partitioner,
            nodes=MappingProxyType(by_name),
            ranges=tuple(_ranges(rings)),
        )

    @property
    def owning_datacenters(self) -> list[str]:
        """The datacenters that have a part in the ring, and so a replica of every key."""
        return [datacenter for datacenter, _ in self.ranges[0].placement.replicas]

    def range_at(self, position: int) -> Range:
        """Return the range that contains a position."""
        return self.ranges[bisect_left(self.bounds, position)]

    def placement_at(self, position: int) -> Placement:
        """Return the replicas at a position."""
        return self.range_at(position).placement


def owned_share(ring: Ring, datacenter: str) -> dict[str, float]:
    """Return the fraction of the ring that each node of the datacenter has a replica of; 1.0 for a rack."""
    return _shares(ring, datacenter, None)


def primary_share(ring: Ring, datacenter: str) -> dict[str, float]:
    """Return the fraction of the ring for which each node is the preferred primary; 1.0 for the
    datacenter."""
    return _shares(ring, datacenter, 1)


def _shares(ring: Ring, datacenter: str, among: int | None) -> dict[str, float]:
    """Return the fraction of the ring for which each node is among the first so many replicas."""
    counts = {name: 0 for name, node in ring.nodes.items() if node.datacenter == datacenter}
    for part in ring.ranges:
        for name in part.placement.in_datacenter(datacenter)[:among]:
            counts[name] += part.size
    return {name: count / ring.partitioner.ring_size for name, count in counts.items()}


def _by_name(nodes: Iterable[Node]) -> dict[str, Node]:
    by_name: dict[str, Node] = {}
    for node in sorted(nodes, key=lambda node: node.name):
        if node.name in by_name:
            raise ValueError(f"two nodes have the name {node.name!r}; every node of a cluster needs its own")
        by_name[node.name] = node
    return by_name


def _rings(nodes: Iterable[Node], ring_size: int, spread: bool | None) -> dict[str, DatacenterRing]:
    """Return the ring of each datacenter that owns anything, by name."""
    tokens: dict[str, dict[str, dict[str, tuple[int, ...]]]] = {}
    for node in nodes:
        _check_tokens(node, ring_size)
        if node.tokens:
            tokens.setdefault(node.datacenter, {}).setdefault(node.rack, {})[node.name] = node.tokens
    if not tokens:
        raise ValueError("no node has a token, so nobody would own any key; give at least one node a token")
    if spread is None:
        spread = any(len(owners) > 1 for racks in tokens.values() for owners in racks.values())
    return {
        datacenter: DatacenterRing.of(
            [Rack.of(rack, racks[rack]) for rack in sorted(racks)], ring_size, spread=spread
        )
        for datacenter, racks in sorted(tokens.items())
    }


def _check_tokens(node: Node, ring_size: int) -> None:
    for token in node.tokens:
        if not 0 <= token < ring_size:
            raise ValueError(
                f"node {node.name!r}: token {token} is not on the ring; it must be 0 to {ring_size - 1}"
            )


def _ranges(rings: Mapping[str, DatacenterRing]) -> list[Range]:
    """Combine the rings of all datacenters; neighbouring ranges with the same placement become one."""
    known: dict[Replicas, Placement] = {}
    ranges: list[Range] = []
    first = 0
    for last in sorted({bound for ring in rings.values() for bound in ring.bounds}):
        replicas = tuple((datacenter, ring.order_at(last)) for datacenter, ring in rings.items())
        placement = known.setdefault(replicas, Placement(replicas))
        if ranges and ranges[-1].placement is placement:
            ranges[-1] = evolve(ranges[-1], last=last)
        else:
            ranges.append(Range(first, last, placement))
        first = last + 1
    return ranges
