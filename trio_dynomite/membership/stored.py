"""The members as a node stores them with its data, so that it knows its cluster after a restart."""

from collections.abc import Iterable

import msgspec
from attrs import evolve

from trio_dynomite.membership.member import Member, decode_member, encode_member
from trio_dynomite.model import NodeState


class Stored(msgspec.Struct, frozen=True):
    """The stored form. Unknown fields are ignored."""

    cluster: str
    node: str
    members: list[bytes]
    cluster_map: bytes = msgspec.field(default=b"", name="plan")
    founders: tuple[int, ...] = ()
    is_beside_disks: bool = False
    saved_syncs: int = 0
    """As in `DataRing`."""
    is_other_disk: bool | None = None
    """As in `ReplicaState`; None from earlier versions. It is here because it must outlive the data."""


_decoder = msgspec.msgpack.Decoder(Stored)


def encode_members(
    cluster: str,
    node: str,
    members: Iterable[Member],
    cluster_map: bytes = b"",
    founders: Iterable[int] = (),
    *,
    is_beside_disks: bool = False,
    saved_syncs: int = 0,
    is_other_disk: bool = False,
) -> bytes:
    """Encode the members that `node` knows, forgotten ones too. Their states end with their processes."""
    packed = [encode_member(evolve(member, state=NodeState.UNKNOWN)) for member in members]
    ids = tuple(sorted(founders))
    stored = Stored(cluster, node, packed, cluster_map, ids, is_beside_disks, saved_syncs, is_other_disk)
    return msgspec.msgpack.encode(stored)


def decode_stored(data: bytes) -> Stored:
    """Return all that was stored with the members; the defaults if nothing was."""
    return _decoder.decode(data) if data else Stored("", "", [])


def is_beside_disks(data: bytes) -> bool:
    """Whether these are the members of a node that keeps no data, while others do. They must outlive it."""
    return decode_stored(data).is_beside_disks


def founders_of(data: bytes, cluster: str) -> tuple[int, ...]:
    """Return the founders of the cluster that the members belong to, if it has this name."""
    stored = decode_stored(data)
    return stored.founders if stored.cluster == cluster else ()


def map_of_other_cluster(data: bytes, cluster: str) -> bytes:
    """Return what a node knew of the map, if its data was copied to begin a cluster with another name."""
    stored = decode_stored(data)
    return b"" if stored.cluster == cluster else stored.cluster_map


def decode_members(data: bytes, cluster: str) -> tuple[str, list[Member], bytes]:
    """Return the node that stored the members, the members, and what it knew of the cluster map.

    There are none if the data was copied to begin a cluster with another name."""
    stored = decode_stored(data)
    if stored.cluster != cluster:
        return stored.node, [], b""
    return stored.node, [decode_member(packed) for packed in stored.members], stored.cluster_map
