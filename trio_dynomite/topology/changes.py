"""What an operator or a new node can ask of a cluster map.

Each function returns the cluster map with new targets; only `forget` and `with_owners` change owners. Each
can be repeated without effect, so a command that has lost its answer simply asks again.
"""

from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from trio_dynomite.errors import DynomiteError
from trio_dynomite.topology.cluster_map import TARGET, WEIGHT_MAX, ClusterMap, Place, Share
from trio_dynomite.topology.planner import balanced, owners_of, with_target


class MapError(DynomiteError):
    """A change of the ring that cannot be made."""


def join(
    cluster_map: ClusterMap, name: str, place: Place, weight: int | None = None, rack_size: int | None = None
) -> ClusterMap:
    """Give a node a share of its rack, or keep one that is leaving."""
    share = cluster_map.share(name)
    if share is not None and not share.is_leaving:
        return cluster_map
    share = replace(share or Share(name, place), is_leaving=False)
    return balanced(
        with_new_rack(cluster_map, _with_weight(share, weight or share.weight), rack_size), [place]
    )


def with_new_rack(cluster_map: ClusterMap, share: Share, rack_size: int | None) -> ClusterMap:
    """Add a share, whose rack may be new.

    A new rack waits for more nodes, or its first one would get all keys. It is complete when it has the
    `rack_size` that the node's file lists, or is as large as the smallest rack. The latter does not cut a
    list of tokens short, since only the planner would divide the rack evenly among fewer nodes."""
    place = share.place
    is_new = all([one.is_leaving and not one.tokens for one in cluster_map.racks().get(place, [])])
    cluster_map = cluster_map.with_shares([share])
    sizes = [] if rack_size is None else [rack_size]
    if not (sizes and cluster_map.follows_files):
        sizes.append(_smallest(cluster_map))
    waits = (is_new or place in cluster_map.incomplete) and len(_staying(cluster_map.racks()[place])) < min(
        sizes
    )
    others = {*cluster_map.incomplete} - {place}
    return replace(cluster_map, incomplete=tuple(sorted(others | {place} if waits else others)))


def take_place(cluster_map: ClusterMap, name: str, place: Place, old: str) -> ClusterMap:
    """Give a new node the slots and the weight of `old`, which leaves."""
    before, share = cluster_map.share(old), cluster_map.share(name)
    is_new = share is None or (share.is_leaving and not share.tokens)
    if before is None or before.is_leaving or not is_new:
        return join(cluster_map, name, place, None if before is None else before.weight)
    if before.place != place:
        raise MapError(
            f"{name} cannot replace {old}, which is in {'/'.join(before.place)}: give it that rack"
        )
    target = [name if owner == old else owner for owner in owners_of(cluster_map.racks()[place], TARGET)]
    share = replace(share or Share(name, place), weight=before.weight, is_leaving=False)
    cluster_map = cluster_map.with_shares([replace(before, is_leaving=True), share])
    return with_target(cluster_map, cluster_map.racks()[place], target)


def remove(cluster_map: ClusterMap, names: Collection[str], *, whole_racks: bool = False) -> ClusterMap:
    """Let nodes hand their slots to the rest of their racks.

    If only new nodes were to stay in a rack, such as a replacement that has failed, its owners stay."""
    leavers = [share for share in _staying(cluster_map.shares) if share.name in names]
    cluster_map = cluster_map.with_shares([replace(share, is_leaving=True) for share in leavers])
    of_new_nodes = {share.place for share in leavers} - {share.place for share in leavers if share.tokens}
    for place in () if whole_racks else of_new_nodes:
        if not _staying(rack := cluster_map.racks()[place]):
            owners = [share for share in rack if share.tokens and share.name not in names]
            cluster_map = cluster_map.with_shares([replace(share, is_leaving=False) for share in owners])
    copies = {
        place: rack for place, rack in cluster_map.racks().items() if any([share.tokens for share in rack])
    }
    places = sorted({share.place for share in leavers})
    if not any(map(_staying, copies.values())):
        raise MapError("no rack with a copy of the keys would be left")
    emptied = ["/".join(place) for place in places if place in copies and not _staying(copies[place])]
    if emptied and not whole_racks:
        raise MapError(
            f"no node would be left in {', '.join(emptied)}, so keys would have fewer replicas: replace"
            " the node instead, or add --whole-racks"
        )
    return balanced(_without_needless_waits(cluster_map), places)


def rebalance(cluster_map: ClusterMap, weights: Mapping[str, int]) -> ClusterMap:
    """Make the shares of all racks equal, with these new weights. New racks no longer wait for nodes."""
    if unknown := sorted(weights.keys() - {share.name for share in cluster_map.shares}):
        raise MapError(f"{', '.join(unknown)} has no share of the ring")
    shares = [_with_weight(one, weights.get(one.name, one.weight)) for one in cluster_map.shares]
    return balanced(replace(cluster_map.with_shares(shares), incomplete=()), cluster_map.racks())


def cancel(cluster_map: ClusterMap) -> ClusterMap:
    """Leave all slots with their present owners, and the weights that go with them. Other nodes leave."""
    shares = [_with_weight(share, share.previous_weight or share.weight) for share in cluster_map.shares]
    shares = [replace(share, target=share.tokens, is_leaving=not share.tokens) for share in shares]
    return replace(cluster_map.with_shares(shares), incomplete=())


def has_heirs(cluster_map: ClusterMap, name: str) -> bool:
    """Whether other nodes of its rack would take slots of this node, or are taking them."""
    share = cluster_map.share(name)
    return (
        share is not None
        and bool(share.tokens or share.previous)
        and len(cluster_map.racks()[share.place]) > 1
    )


def lose(cluster_map: ClusterMap, name: str, running: Collection[str]) -> ClusterMap:
    """Let the rest of its rack copy the slots of a lost node.

    If it was the last that was to stay, those that run stay instead, and so does the rack's replica."""
    share = cluster_map.share(name)
    if share is None or share.is_leaving:
        return cluster_map
    cluster_map = cluster_map.with_shares([replace(share, target=(), is_leaving=True)])
    if cluster_map.follows_files:  # the remaining tokens divide the rack
        return cluster_map
    if not _staying(rack := cluster_map.racks()[share.place]):
        cluster_map = cluster_map.with_shares(
            [replace(one, is_leaving=one.name not in running) for one in rack]
        )
    return balanced(_without_needless_waits(cluster_map), [share.place])


def with_owners(cluster_map: ClusterMap) -> ClusterMap:
    """If all owners are lost, let the learners own their targets: there is nothing left to copy."""
    if any([share.tokens for share in cluster_map.shares]):
        return cluster_map
    return cluster_map.with_shares(
        [replace(one, tokens=one.target, previous=one.target) for one in cluster_map.shares]
    )


def forget(cluster_map: ClusterMap, names: Collection[str]) -> ClusterMap:
    """Even out the racks of nodes that are no members any more.

    If a rack has lost the last node that was to stay, the others stay, and so does its replica."""
    lost = [share for share in cluster_map.shares if share.name in names]
    cluster_map = cluster_map.without(names)
    if cluster_map.follows_files:  # the remaining tokens divide their racks
        return _without_needless_waits(cluster_map)
    for place in {share.place for share in _staying(lost)}:
        if not _staying(rack := cluster_map.racks().get(place, [])):
            cluster_map = cluster_map.with_shares(
                [replace(share, is_leaving=not share.tokens) for share in rack]
            )
    return balanced(_without_needless_waits(cluster_map), sorted({share.place for share in lost}))


def _without_needless_waits(cluster_map: ClusterMap) -> ClusterMap:
    """After nodes have left, let the new racks copy that are as large as the smallest rack."""
    racks, smallest = cluster_map.racks(), _smallest(cluster_map)
    return replace(
        cluster_map,
        incomplete=tuple([one for one in cluster_map.incomplete if len(_staying(racks[one])) < smallest]),
    )


def _smallest(cluster_map: ClusterMap) -> int:
    """Return the number of staying nodes in the smallest rack that has a copy of the keys."""
    copies = [rack for rack in cluster_map.racks().values() if any([share.tokens for share in rack])]
    return min(filter(None, [len(_staying(rack)) for rack in copies]), default=0)


def _staying(shares: Iterable[Share]) -> list[Share]:
    return [share for share in shares if not share.is_leaving]


def _with_weight(share: Share, weight: int) -> Share:
    if not 1 <= weight <= WEIGHT_MAX:
        raise MapError(f"a weight must be from 1 to {WEIGHT_MAX}, not {weight}")
    previous = share.previous_weight or share.weight
    return replace(
        share, weight=weight, previous_weight=previous if share.tokens and previous != weight else 0
    )
