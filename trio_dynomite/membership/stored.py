"""The members as a node stores them with its data, so that it knows its cluster after a restart."""

from collections.abc import Iterable

import msgspec
from attrs import evolve

from trio_dynomite.membership.member import Member, decode_member, encode_member
from trio_dynomite.model import NodeState


class _Stored(msgspec.Struct, frozen=True):
    """The stored form. Unknown fields are ignored."""

    cluster: str
    node: str
    members: list[bytes]
    plan: bytes = b""
    founders: tuple[int, ...] = ()
    is_beside_disks: bool = False
    since_ms: int = 0
    """As in `Runs`, which is lost with the data."""
    saved_syncs: int = 0
    """As in `DataRing`."""


_decoder = msgspec.msgpack.Decoder(_Stored)


def encode_members(
    cluster: str,
    node: str,
    members: Iterable[Member],
    plan: bytes = b"",
    founders: Iterable[int] = (),
    *,
    is_beside_disks: bool = False,
    since_ms: int = 0,
    saved_syncs: int = 0,
) -> bytes:
    """Encode the members that `node` knows, forgotten ones too. Their states end with their processes."""
    packed = [encode_member(evolve(member, state=NodeState.UNKNOWN)) for member in members]
    ids = tuple(sorted(founders))
    return msgspec.msgpack.encode(
        _Stored(cluster, node, packed, plan, ids, is_beside_disks, since_ms, saved_syncs)
    )


def is_beside_disks(data: bytes) -> bool:
    """Whether these are the members of a node that keeps no data, while others do. They must outlive it."""
    return bool(data) and _decoder.decode(data).is_beside_disks


def founders_of(data: bytes, cluster: str) -> tuple[int, ...]:
    """Return the founders of the cluster that the members belong to, if it has this name."""
    stored = _decoder.decode(data)
    return stored.founders if stored.cluster == cluster else ()


def since_ms_of(data: bytes) -> int:
    """Return the age of the cluster that was stored with the members."""
    return _decoder.decode(data).since_ms


def saved_syncs_of(data: bytes) -> int:
    """Return how many initial syncs had reached the disk when the members were stored."""
    return _decoder.decode(data).saved_syncs if data else 0


def plan_of_other_cluster(data: bytes, cluster: str) -> bytes:
    """Return what a node knew of the plan, if its data was copied to begin a cluster with another name."""
    stored = _decoder.decode(data)
    return b"" if stored.cluster == cluster else stored.plan


def decode_members(data: bytes, cluster: str) -> tuple[str, list[Member], bytes]:
    """Return the node that stored the members, the members, and what it knew of the plan.

    There are none if the data was copied to begin a cluster with another name."""
    stored = _decoder.decode(data)
    if stored.cluster != cluster:
        return stored.node, [], b""
    return stored.node, [decode_member(packed) for packed in stored.members], stored.plan
