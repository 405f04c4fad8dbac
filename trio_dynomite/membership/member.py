"""A member: the information that gossip spreads about a node, and its encoding.

Of two versions the one with the higher `precedence` wins: the higher incarnation, or within one incarnation
the worse status. Only the node itself raises its incarnation, to refute a report. Incarnations start with the
wall clock, so that a restarted node replaces its former version.
"""

import enum
from typing import Annotated

import msgspec
from attrs import astuple, fields, frozen

from trio_dynomite.errors import ProtocolError
from trio_dynomite.model import Node, NodeState

TEXT_MAX = 255
"""The most characters of a name or host that are accepted."""
TOKENS_MAX = 4096
"""The most tokens of a member that are accepted."""
INCARNATION_MAX = (1 << 62) - 1


_OF_NODE = [each.name for each in fields(Node) if each.name != "id"]


class Status(enum.IntEnum):
    """The status of a member. Within one incarnation the higher number wins."""

    ALIVE = 0
    SUSPECT = 1
    """A member could not reach it. It can refute that."""
    DEAD = 2
    """It did not refute the suspicion in time."""
    LEFT = 3
    """It announced that it stops."""
    FORGOTTEN = 4
    """An operator removed it permanently. Its part of the ring belongs to others."""


@frozen(kw_only=True)
class Member:
    """A node as gossip describes it. Others change only its status, or make it an owner of a new ring."""

    name: str
    datacenter: str
    rack: str
    tokens: tuple[int, ...]
    host: str
    """The address that the node announces."""
    client_port: int
    peer_port: int
    admin_port: int
    incarnation: int
    status: Status = Status.ALIVE
    state: NodeState = NodeState.UNKNOWN
    """The state that the node announces."""
    memcached_port: int = 0
    shard_port: int = 0
    client_tls_port: int = 0
    shard_tls_port: int = 0
    pending: tuple[int, ...] = ()
    """The tokens that a file gives it, while it is not known to own them."""
    is_durable: bool | None = None
    """Whether its data outlives it. Older versions neither announce that nor pass it on."""

    @classmethod
    def of(cls, node: Node, incarnation: int, state: NodeState = NodeState.UNKNOWN) -> Member:
        """`node` as a living member."""
        return cls(incarnation=incarnation, state=state, **{name: getattr(node, name) for name in _OF_NODE})

    @property
    def node(self) -> Node:
        """The node, without the fields that change at run time."""
        return Node(**{name: getattr(self, name) for name in _OF_NODE})

    @property
    def place(self) -> tuple[str, str]:
        """Its datacenter and its rack."""
        return self.datacenter, self.rack

    @property
    def precedence(self) -> tuple[int, int]:
        """The version: a higher one replaces a lower one."""
        return self.incarnation, self.status

    @property
    def is_active(self) -> bool:
        """Whether the member is alive or suspect."""
        return self.status <= Status.SUSPECT


Text = Annotated[str, msgspec.Meta(min_length=1, max_length=TEXT_MAX)]
_Port = Annotated[int, msgspec.Meta(ge=0, le=65535)]
_Token = Annotated[int, msgspec.Meta(ge=0, lt=1 << 32)]
_Tokens = Annotated[tuple[_Token, ...], msgspec.Meta(max_length=TOKENS_MAX)]
Incarnation = Annotated[int, msgspec.Meta(ge=0, le=INCARNATION_MAX)]


def after(incarnation: int) -> int:
    """The incarnation that refutes this one. Other nodes cannot read one above the maximum."""
    return min(incarnation + 1, INCARNATION_MAX)


class WireMember(msgspec.Struct, array_like=True, frozen=True):
    """The fields of `Member` in their order on the wire. Unknown fields after them are ignored."""

    name: Text
    datacenter: Text
    rack: Text
    tokens: _Tokens
    host: Text
    client_port: _Port
    peer_port: _Port
    admin_port: _Port
    incarnation: Incarnation
    status: Status
    state: NodeState
    memcached_port: _Port = 0
    shard_port: _Port = 0
    client_tls_port: _Port = 0
    shard_tls_port: _Port = 0
    pending: _Tokens = ()
    is_durable: bool | None = None

    def member(self) -> Member:
        """Convert this to a `Member`."""
        return Member(**msgspec.structs.asdict(self))


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(WireMember)


def encode_member(member: Member) -> bytes:
    """Encode `member` as MessagePack."""
    values = astuple(member, recurse=False)
    unused = 0 if member.is_durable is not None else 1 if member.pending else 2
    return _encoder.encode(values[: len(values) - unused])


def decode_member(data: bytes) -> Member:
    """Decode a member. Raises ProtocolError."""
    try:
        return _decoder.decode(data).member()
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ProtocolError(f"not a member: {error}") from None
