"""What the nodes' files ask of a cluster map: the ring of `[[nodes]]`, or with seeds, one node's tokens.

As in `changes.py`, these functions only set targets, and can be repeated without effect.
"""

from collections.abc import Collection, Iterable

import xxhash
from msgspec.structs import replace

from trio_dynomite.model import Node
from trio_dynomite.topology.changes import MapError, with_new_rack
from trio_dynomite.topology.cluster_map import ClusterMap, Place, Share

NONE_STAYS = (
    "[[nodes]] keeps no node of the cluster, so the new nodes would begin an empty one: first add them, and"
    " delete the former ones in a second edit"
)


def digest_of(nodes: Iterable[Node]) -> int:
    """Return a positive number that is equal for lists that give the same ring."""
    text = repr(sorted([(node.name, *node.place, node.tokens) for node in nodes]))
    return int(xxhash.xxh3_64_intdigest(text.encode())) >> 1 | 1


def renamed_places(shares: Collection[Share], nodes: Iterable[Node]) -> dict[Place, Place]:
    """Return the names that a list gives to the racks of these shares.

    Raises MapError if it moves a node to other racks or datacenters: a share cannot be in two at once."""
    before = {share.name: share.place for share in shares}
    staying = [(node.name, before[node.name], node.place) for node in nodes if node.name in before]
    datacenters = {old[0]: new[0] for _, old, new in staying}
    places = {old: (datacenters.get(old[0], old[0]), old[1]) for old in before.values()}
    places |= {old: new for _, old, new in staying}
    is_renaming = all([places[old] == new and datacenters[old[0]] == new[0] for _, old, new in staying])
    counts = [(len({*some}), len({one[0] for one in some})) for some in (places, places.values())]
    if not is_renaming or counts[0] != counts[1]:
        name, old, new = next(one for one in staying if one[1] != one[2])
        raise MapError(
            f"the ring has {name} in {'/'.join(old)}, and the file in {'/'.join(new)}: change the file back."
            " To move the node, first delete it from [[nodes]], and add it again when it has left"
        )
    return places


def with_list(cluster_map: ClusterMap, nodes: Collection[Node], *, spreads: bool | None) -> ClusterMap:
    """Aim at the ring of a list. The nodes that it lacks leave."""
    places = renamed_places(cluster_map.shares, nodes)
    shares = {
        one.name: replace(one, place=places[one.place], target=(), is_leaving=True)
        for one in cluster_map.shares
    }
    for node in [node for node in nodes if node.tokens]:
        share = shares.get(node.name) or Share(node.name, node.place)
        shares[node.name] = replace(share, target=node.tokens, is_leaving=False)
    return replace(
        cluster_map.with_shares(shares.values()), incomplete=(), spreads=spreads, follows_files=True
    )


def with_tokens(cluster_map: ClusterMap, node: Node, rack_size: int | None) -> ClusterMap:
    """Aim at the tokens of one node. `rack_size` is as for `with_new_rack`."""
    place = node.place
    for other in cluster_map.racks().get(place, []):
        if other.name != node.name and (taken := set(other.target).intersection(node.tokens)):
            raise MapError(
                f"token {min(taken)} in {'/'.join(place)} belongs to {other.name}: give nodes of one rack"
                f" different tokens, or remove {other.name} with CLUSTER FORGET. To exchange two tokens,"
                " first give one node a free one"
            )
    share = replace(
        cluster_map.share(node.name) or Share(node.name, place), target=node.tokens, is_leaving=False
    )
    return with_new_rack(replace(cluster_map, follows_files=True), share, rack_size)
