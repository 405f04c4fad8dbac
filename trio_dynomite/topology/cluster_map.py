"""The cluster map: the ring as a stored value with an epoch, and the moves that lead to its next shape.

A cluster map describes the ring by tokens. So epoch 0 can be the ring that nodes announce or list, and no key
moves when a later epoch replaces it. `planner.py` computes shares. `changes.py`, `listed.py` and `steps.py`
make the next epoch, and `coordinator/moves/` agrees on it and carries it out.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import zip_longest
from operator import attrgetter
from typing import Annotated

import msgspec
from attrs import evolve, frozen
from msgspec.structs import replace

from trio_dynomite.errors import ProtocolError
from trio_dynomite.model import Node
from trio_dynomite.topology.datacenter_ring import Rack
from trio_dynomite.topology.homes import Homing
from trio_dynomite.topology.partitioner import SLOT_COUNT

VOTERS_MAX = 5
WEIGHT_MAX = 1000
Place = tuple[str, str]
"""A datacenter and a rack."""
Tokens = tuple[Annotated[int, msgspec.Meta(ge=0, lt=1 << 32)], ...]


class Share(msgspec.Struct, array_like=True, frozen=True):
    """One node's part of its rack."""

    name: str
    place: Place
    weight: Annotated[int, msgspec.Meta(ge=1, le=WEIGHT_MAX)] = 1
    tokens: Tokens = ()
    """The slots that it owns."""
    target: Tokens = ()
    """Those that it will own when its rack has switched."""
    previous: Tokens = ()
    """Those that it owned before the last switch; equal to `tokens` once the new owners have taken over."""
    is_leaving: bool = False
    previous_weight: Annotated[int, msgspec.Meta(ge=0, le=WEIGHT_MAX)] = 0
    """If its weight has changed and its rack has not switched yet, the weight before; otherwise 0."""


Layout = Callable[[Share], tuple[int, ...]]
OWNED: Layout = attrgetter("tokens")
TARGET: Layout = attrgetter("target")
PREVIOUS: Layout = attrgetter("previous")


@frozen
class Move:
    """Slots that get another owner in one rack."""

    slots: range
    source: str | None
    """None: the rack is new."""
    learner: str


class ClusterMap(msgspec.Struct, array_like=True, frozen=True):
    """The map of one epoch."""

    origin: int
    """When epoch 1 was made, in milliseconds."""
    epoch: int
    """0: the ring that tokens give, which is neither stored nor sent."""
    spreads: bool | None
    """As in `Ring.of`. Only clusters with `primaries = "auto"` have None."""
    shares: tuple[Share, ...]
    """In the order of their names."""
    incomplete: tuple[Place, ...] = ()
    """New racks that wait for more nodes before they copy."""
    forgotten: tuple[tuple[str, int], ...] = ()
    """The members that this epoch forgets, with their incarnations."""
    may_lack_owners: bool = False
    """It was begun by nodes that may have been wiped. Owners that it lacks were not removed."""
    follows_files: bool = False
    """The nodes' files give the targets, not the planner."""
    ring_size: int = 0
    """The stored form of `positions`: 0 for the slots, as in the cluster maps of 0.3.0."""
    homing: Homing | None = None
    """None until a command has changed the homes, which the nodes' files give."""

    @property
    def positions(self) -> int:
        """The number of positions on the ring."""
        return self.ring_size or SLOT_COUNT

    @classmethod
    def of(cls, nodes: Iterable[Node], origin: int, *, spreads: bool | None) -> ClusterMap:
        """Describe the ring of these nodes."""
        shares = [
            Share(node.name, node.place, 1, node.tokens, node.tokens, node.tokens)
            for node in nodes
            if node.tokens
        ]
        return cls(origin, 0, spreads, ()).with_shares(shares)

    def supersedes(self, other: ClusterMap) -> bool:
        """Whether this map is used in place of another.

        A node that has lost its data and met nobody may begin a cluster map of its own, so the older origin
        wins. Equal epochs differ only if voters were lost with their votes; all nodes then choose the
        same. Nobody has voted on epoch 0, so it yields to any map, and replaces no later one."""
        if not (self.epoch and other.epoch):
            return not other.epoch
        ours, theirs = (-self.origin, self.epoch), (-other.origin, other.epoch)
        return self.encoded() > other.encoded() if ours == theirs else ours > theirs

    def encoded(self) -> bytes:
        """Encode the cluster map for a frame or for storage."""
        return msgspec.msgpack.encode(self)

    def share(self, name: str) -> Share | None:
        """Return the share of a node, if it has one."""
        return next((share for share in self.shares if share.name == name), None)

    def racks(self) -> dict[Place, list[Share]]:
        """Return the shares of each rack."""
        racks: dict[Place, list[Share]] = {}
        for share in self.shares:
            racks.setdefault(share.place, []).append(share)
        return dict(sorted(racks.items()))

    def with_shares(self, shares: Iterable[Share]) -> ClusterMap:
        """Return the cluster map with these shares added, or in place of those with the same names."""
        by_name = {share.name: share for share in (*self.shares, *shares)}
        return replace(self, shares=tuple([by_name[name] for name in sorted(by_name)]))

    def without(self, names: Collection[str]) -> ClusterMap:
        """Return the cluster map without these nodes. Their slots belong to the next token of their rack."""
        shares = tuple([share for share in self.shares if share.name not in names])
        places = {share.place for share in shares}
        return replace(self, shares=shares, incomplete=tuple(sorted(places.intersection(self.incomplete))))

    @property
    def is_moving(self) -> bool:
        """Whether any step is left."""
        return any([one.is_leaving or not one.previous == one.tokens == one.target for one in self.shares])

    def moves(self) -> list[Move]:
        """Return the slots that are being copied."""
        racks = [rack for place, rack in self.racks().items() if place not in self.incomplete]
        return [move for rack in racks for move in self.moves_between(rack, OWNED, TARGET)]

    def slot_counts(self, rack: Collection[Share], layout: Layout) -> dict[str, int]:
        """Return how many slots each node of a rack has. A divided one counts for all its owners."""
        counts = dict.fromkeys([share.name for share in rack], 0)
        for positions, name in stretches(rack, layout, self.positions):
            counts[name] += len(self._slots_of(positions[0], positions[-1]))
        return counts

    def _slots_of(self, first: int, last: int) -> range:
        size = self.positions // SLOT_COUNT or 1
        return range(first // size, last // size + 1)

    def moves_between(self, rack: Collection[Share], before: Layout, after: Layout) -> Iterator[Move]:
        """Iterate over the slots of a rack whose owners differ in two layouts."""
        if all([before(share) == after(share) for share in rack]) or not any(map(after, rack)):
            return
        old, new = (Rack.of("", {share.name: layout(share) for share in rack}) for layout in (before, after))
        first = 0
        for last in sorted({*old.tokens, *new.tokens, self.positions - 1}):
            source = old.owner(last) if old.tokens else None
            if source != new.owner(last):
                yield Move(self._slots_of(first, last), source, new.owner(last))
            first = last + 1

    def voters(self) -> list[str]:
        """Return the owners that decide on the next epoch: an odd number, spread over the racks."""
        datacenters: dict[str, list[list[str]]] = {}
        for (datacenter, _), rack in self.racks().items():
            datacenters.setdefault(datacenter, []).append([share.name for share in rack if share.tokens])
        owners = _in_turn([_in_turn(racks) for racks in datacenters.values()])[:VOTERS_MAX]
        return owners if len(owners) % 2 else owners[:-1]


def with_owner(nodes: Sequence[Node]) -> list[Node]:
    """Return these nodes. If none has a token, the first one owns the ring."""
    if any([node.tokens for node in nodes]):
        return list(nodes)
    return [evolve(nodes[0], tokens=(SLOT_COUNT - 1,)), *nodes[1:]]


def _in_turn[T](lists: Iterable[list[T]]) -> list[T]:
    return [item for items in zip_longest(*lists) for item in items if item is not None]


def stretches(rack: Iterable[Share], layout: Layout, positions: int) -> Iterator[tuple[range, str]]:
    """Iterate over the positions of a rack in order, with their owners. A rack without tokens has none."""
    ends = sorted([(token, share.name) for share in rack for token in layout(share)])
    first = 0
    for last, name in [*ends, (positions - 1, ends[0][1])] if ends else ():
        if first <= last:
            yield range(first, last + 1), name
        first = last + 1


_decoder = msgspec.msgpack.Decoder(ClusterMap)


def decode_map(data: bytes) -> ClusterMap:
    """Decode a cluster map. Raises ProtocolError."""
    try:
        cluster_map = _decoder.decode(data)
        for (_, name), rack in cluster_map.racks().items():
            for layout in (OWNED, TARGET, PREVIOUS):
                tokens = Rack.of(name, {share.name: layout(share) for share in rack}).tokens
                if max(tokens, default=0) >= cluster_map.positions:
                    raise ValueError(f"token {max(tokens)} is not on the ring")
    except (ValueError, RecursionError) as error:
        raise ProtocolError(f"not a plan: {error}") from None
    return cluster_map
