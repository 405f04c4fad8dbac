"""The planner: move the fewest slots that make the shares of a rack equal, by weight.

Only nodes above their quota give slots, and only those below it take any, so no other choice moves fewer.
That leaves open which slots move. The planner follows a **guide**, another rack: if racks have the same
bounds, a node shares its keys with only one node of each. Then it prefers the slots that are being copied
already.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import reduce

from attrs import evolve
from msgspec.structs import replace

from trio_dynomite.model import Node
from trio_dynomite.topology.cluster_map import OWNED, TARGET, ClusterMap, Layout, Place, Share, stretches
from trio_dynomite.topology.partitioner import SLOT_COUNT

Owners = list[str]
"""The owner of each slot."""
_NOBODY = ""


def balanced(cluster_map: ClusterMap, places: Iterable[Place]) -> ClusterMap:
    """Return the map with even targets for these racks. If all nodes of one leave, its target is empty."""
    return reduce(_with_even_rack, places, cluster_map)


def _with_even_rack(cluster_map: ClusterMap, place: Place) -> ClusterMap:
    racks = cluster_map.racks()
    rack = racks.pop(place, [])
    weights = {share.name: share.weight for share in rack if not share.is_leaving}
    if not weights:
        return cluster_map.with_shares([replace(share, target=()) for share in rack])
    guide = _guide(list(racks.values()), len(weights))
    return with_target(
        cluster_map, rack, _assigned(weights, owners_of(rack, OWNED), owners_of(rack, TARGET), guide)
    )


def with_even_shares(nodes: Sequence[Node], weights: Mapping[str, int]) -> list[Node]:
    """Return the nodes with the tokens that they have when all have joined."""
    shares = [Share(node.name, node.place, weights[node.name]) for node in nodes]
    cluster_map = ClusterMap(0, 0, spreads=True, shares=()).with_shares(shares)
    targets = {share.name: share.target for share in balanced(cluster_map, cluster_map.racks()).shares}
    return [evolve(node, tokens=targets[node.name]) for node in nodes]


def with_target(cluster_map: ClusterMap, rack: Sequence[Share], target: Owners) -> ClusterMap:
    """Return the cluster map with this target for a rack. If no slot moves, the tokens stay as they are."""
    if target == owners_of(rack, OWNED):
        return cluster_map.with_shares(
            [replace(share, target=share.tokens, previous_weight=0) for share in rack]
        )
    tokens: dict[str, list[int]] = {share.name: [] for share in rack}
    for slot, (name, following) in enumerate(zip(target, [*target[1:], _NOBODY], strict=True)):
        if name != following:
            tokens[name].append(slot)
    return cluster_map.with_shares([replace(share, target=tuple(tokens[share.name])) for share in rack])


def owners_of(rack: Sequence[Share], layout: Layout) -> Owners:
    """Return the owner of each slot in a layout."""
    return [name for slots, name in stretches(rack, layout, SLOT_COUNT) for _ in slots] or [
        _NOBODY
    ] * SLOT_COUNT


def _quotas(
    weights: Mapping[str, int], counts: Mapping[str, int], guided: Mapping[str, int]
) -> dict[str, int]:
    """Return the number of slots of each node. It is rounded up first if it or its partner has that many."""
    total = sum(weights.values())
    found = {name: SLOT_COUNT * weight // total for name, weight in weights.items()}
    rounded = [name for name, weight in weights.items() if SLOT_COUNT * weight % total]
    rounded.sort(key=lambda name: (counts[name] <= found[name], guided.get(name, 0) <= found[name]))
    for name in rounded[: SLOT_COUNT - sum(found.values())]:
        found[name] += 1
    return found


def _guide(racks: Sequence[Sequence[Share]], size: int) -> Owners:
    """Return the target of the rack whose number of nodes is nearest to `size`."""
    sized = [(sum([bool(share.target) for share in rack]), rack) for rack in racks]
    _, rack = min(sized, key=lambda one: (one[0] < size, abs(one[0] - size)), default=(0, ()))
    return owners_of(rack, TARGET)


def _partners(names: Collection[str], owners: Owners, guide: Owners) -> dict[str, str]:
    """Pair nodes with nodes of the guide, first those that have most in common."""
    partners: dict[str, str] = {}
    unmatched = dict.fromkeys(reversed(guide))
    for (name, partner), _ in Counter(zip(owners, guide, strict=True)).most_common():
        if name in names and name not in partners and partner in unmatched:
            partners[name] = partner
            del unmatched[partner]
    return partners | dict(zip([name for name in names if name not in partners], unmatched, strict=False))


def _assigned(weights: Mapping[str, int], owned: Owners, planned: Owners, guide: Owners) -> Owners:
    """Return new owners, so that each node has its quota."""
    target, counts, sizes = list(owned), Counter(owned), Counter(guide)
    partners = _partners(weights, planned, guide)
    quotas = _quotas(weights, counts, {name: sizes[partner] for name, partner in partners.items()})
    lacks = {name: quotas.get(name, 0) - counts[name] for name in (*quotas, *counts)}
    backwards = range(SLOT_COUNT - 1, -1, -1)

    def give(slot: int, taker: str) -> None:
        if lacks.get(taker, 0) > 0 > lacks[target[slot]]:
            lacks[target[slot]] += 1
            lacks[taker] -= 1
            target[slot] = taker

    followers = {partner: name for name, partner in partners.items()}
    guided = [followers.get(partner, _NOBODY) for partner in guide]
    agreed = [one if one == other else _NOBODY for one, other in zip(planned, guided, strict=True)]
    for wishes in (agreed, guided, planned):
        for slot in backwards:
            give(slot, wishes[slot])
    takers = [name for name in reversed(quotas) if lacks[name] > 0]
    for slot in sorted(backwards, key=lambda slot: guided[slot] == target[slot]):
        if takers:
            give(slot, takers[-1])
            if not lacks[takers[-1]]:
                takers.pop()
    return target
