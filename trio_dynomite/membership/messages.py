"""The datagrams of gossip, and their encoding.

    1 byte 0xD7 | 1 byte version | 8 bytes of the cluster | MessagePack

The eight bytes are a hash of the cluster's name and its partitioner. They identify datagrams from other
clusters. Every message starts with the same fields: its kind, the sender, the sender's incarnation, and
rumours: first whole members, then statuses. Its last field is the number of the sender's cluster, to
distinguish clusters of the same name. Unknown trailing fields are ignored.
"""

import enum
from typing import Annotated, Any

import msgspec
import xxhash

from trio_dynomite.errors import ProtocolError
from trio_dynomite.membership.member import (
    Incarnation,
    Member,
    Status,
    Text,
    WireMember,
)
from trio_dynomite.membership.suspicion import ACCUSERS_MAX

VERSION = 1
DATAGRAM_MAX = 60_000
"""The longest datagram that is accepted."""
DIGEST_BYTES = 8
HASH_MAX = (1 << 64) - 1
_MAGIC = 0xD7
_HEAD = 10

Address = tuple[str, int]
"""The host and port of a datagram."""


class Kind(enum.IntEnum):
    """The kind of a datagram."""

    PING = 1  # [number, name]: asks for an ACK from `name`
    ACK = 2  # [number]
    NACK = 3  # [number]: a ping on behalf of the receiver was not answered
    PING_REQUEST = 4  # [number, name]: asks the receiver to ping `name`
    RUMOURS = 5  # []: contains only rumours
    COMPARE = 6  # [digests]: of all members, 8 bytes for each equal part of the names' hashes
    PAGE = 7  # [first, last, [[member, age]…], is answer]: the members with these hashes
    BUSY = 8  # []: the sender is busy with long work, and may answer nothing meanwhile


class ForeignError(ProtocolError):
    """A datagram from another cluster, or from another protocol."""


class StatusReport(msgspec.Struct, array_like=True, frozen=True):
    """The status of a member, without its other fields."""

    name: Text
    incarnation: Incarnation
    status: Status
    accusers: Annotated[tuple[Text, ...], msgspec.Meta(max_length=ACCUSERS_MAX)] = ()


_Number = Annotated[int, msgspec.Meta(ge=0, lt=1 << 32)]
_Hash = Annotated[bytes, msgspec.Meta(min_length=8, max_length=8)]
_Age = Annotated[float, msgspec.Meta(ge=0)]
_Cluster = Annotated[int, msgspec.Meta(ge=0)]
"""The number of the sender's cluster, at the end of every message; 0 if it has none yet."""
_Run = Annotated[int, msgspec.Meta(ge=0)]
"""The id of the sender's run, if its cluster has no number."""


class Message(msgspec.Struct, array_like=True, frozen=True):
    """The fields that all datagrams start with."""

    sender: Text
    incarnation: Incarnation
    members: tuple[WireMember, ...]
    statuses: tuple[StatusReport, ...]


class Ping(Message, array_like=True, frozen=True, tag=int(Kind.PING)):
    """Asks the receiver for an `Ack`."""

    number: _Number
    name: Annotated[str, msgspec.Meta(max_length=255)]
    """The member that should answer; empty for any."""
    cluster: _Cluster = 0
    run: _Run = 0


class Ack(Message, array_like=True, frozen=True, tag=int(Kind.ACK)):
    """Answers a `Ping`, possibly on behalf of another member."""

    number: _Number
    cluster: _Cluster = 0
    run: _Run = 0


class Nack(Message, array_like=True, frozen=True, tag=int(Kind.NACK)):
    """Reports that a ping on behalf of the receiver was not answered yet."""

    number: _Number
    cluster: _Cluster = 0
    run: _Run = 0


class PingRequest(Message, array_like=True, frozen=True, tag=int(Kind.PING_REQUEST)):
    """Asks the receiver to ping another member."""

    number: _Number
    name: Text
    cluster: _Cluster = 0
    run: _Run = 0


class RumoursOnly(Message, array_like=True, frozen=True, tag=int(Kind.RUMOURS)):
    """Contains only rumours."""

    cluster: _Cluster = 0
    run: _Run = 0


class Compare(Message, array_like=True, frozen=True, tag=int(Kind.COMPARE)):
    """Contains digests of all members that the sender knows."""

    digests: Annotated[bytes, msgspec.Meta(min_length=DIGEST_BYTES, max_length=DIGEST_BYTES * 4096)]
    cluster: _Cluster = 0
    run: _Run = 0


class Page(Message, array_like=True, frozen=True, tag=int(Kind.PAGE)):
    """Contains the members with hashes from `first` to `last`. An answer contains only those that are
    newer."""

    first: _Hash
    last: _Hash
    entries: tuple[tuple[WireMember, _Age], ...]
    is_answer: bool
    cluster: _Cluster = 0
    run: _Run = 0


class Busy(Message, array_like=True, frozen=True, tag=int(Kind.BUSY)):
    """Says that the sender is alive, although it answers nothing."""

    cluster: _Cluster = 0
    run: _Run = 0


AnyMessage = Ping | Ack | Nack | PingRequest | RumoursOnly | Compare | Page | Busy

_encoder = msgspec.msgpack.Encoder()
_decoder: msgspec.msgpack.Decoder[AnyMessage] = msgspec.msgpack.Decoder(AnyMessage)


def cluster_head(cluster: str, fingerprint: str) -> bytes:
    """The first bytes of every datagram of this cluster; `fingerprint` is the partitioner's."""
    hashed = xxhash.xxh64_digest(f"{cluster}\0{fingerprint}".encode())
    return bytes([_MAGIC, VERSION]) + bytes(hashed)


def encode_status(member: Member, accusers: tuple[str, ...]) -> bytes:
    """Encode a rumour of a member's status."""
    return _encoder.encode((member.name, member.incarnation, member.status, accusers))


def encode(
    head: bytes, kind: Kind, me: Member, members: list[bytes], statuses: list[bytes], fields: tuple[Any, ...]
) -> bytes:
    """Encode a datagram, with rumours that are already encoded."""
    raw = msgspec.Raw
    rumours = ([raw(data) for data in members], [raw(data) for data in statuses])
    return head + _encoder.encode((kind, me.name, me.incarnation, *rumours, *fields))


def decode(head: bytes, data: bytes) -> AnyMessage:
    """Decode a datagram. Raises ForeignError or ProtocolError."""
    if data[:_HEAD] != head:
        raise ForeignError("from another cluster")
    if len(data) > DATAGRAM_MAX:
        raise ProtocolError(f"datagram too long: {len(data)} bytes")
    try:
        return _decoder.decode(memoryview(data)[_HEAD:])
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ProtocolError(f"not gossip: {error}") from None


def place(name: str) -> int:
    """The position of a name in comparisons: its hash."""
    return int(xxhash.xxh64_intdigest(name.encode()))
