"""The frames that nodes exchange.

    4 bytes length (of everything after it) | 1 byte kind | MessagePack body

A length above `SHORT_MAX` is written as `SHORT_MAX + 1`, and then in 8 bytes.

A connection carries the requests and effects of the node that opened it, and the answers of the other node.
`messages.py` has the bodies. The first frame of the opener must be HELLO.
"""

import enum
from collections.abc import Callable, Generator
from struct import Struct
from typing import Any

import msgspec
from attrs import define, field

from trio_dynomite.data.built import Built
from trio_dynomite.errors import ProtocolError

PROTOCOL = 2
SHORT_MAX = 1 << 30
"""The maximum size of a frame with a short length."""
FRAME_MAX = 1 << 40
"""The maximum size of a frame. It is beyond any memory, since a collection has no limit and moves as a whole.
A frame that is refused would be sent again and again, and break the link for all keys."""
PAGE_BYTES = 8 << 20
"""The approximate size up to which records are added to a frame. Larger frames would delay all frames
after them."""
HELLO_MAX = 1 << 16
"""The maximum size of a frame before the sender has identified itself."""
MISTAKES = (
    ProtocolError,
    LookupError,
    TypeError,
    ValueError,
    ArithmeticError,
    AttributeError,
    AssertionError,
)
"""The exceptions that a malformed frame of a peer, or a malformed reply of a storage server, can raise.
They end the connection and have no other effect."""
NOT_AGREED = 0xFFFF_FFFF
"""The number of no view: the peer merges the effects, and its acknowledgement does not count."""
QUORUM_FRAME, JOINT = 1 << 31, 1 << 30
"""Flags in any other view number. A quorum frame that is rejected is not merged. A joint one is a quorum
frame, and has a command on several keys."""
UNREAD = -1
"""In place of the kind of a frame that is decoded in steps. Its one field is these `FrameSteps`."""
LONG_BYTES = 1 << 17
_HEAD, _LONG_HEAD = 4, 12
_VIEW_NUMBER_BYTES = 4


class Ability(enum.IntEnum):
    """What a node can do. That depends on its engine, its settings or its version.

    These bits, `BASELINE` and those of `Condition` are the flags of its report. They are combined as plain
    numbers: operations on an `IntFlag` run in Python."""

    SHARDS = 4  # the node listens at its `shard_port`; no frame depends on it
    # Quorum frames, and the calls that end an uncommitted tail; all nodes of a cluster or none.
    QUORUM_FRAMES = 8192
    PARTS = 1 << 19  # the node compares a huge slot part by part
    # Groups with any commands on keys of one replica set, and groups of reads at any level.
    ANY_GROUPS = 1 << 20
    KEY_LOCKS = 1 << 21  # locks, and requests on keys of several primaries; all nodes of a cluster or none
    SMALL_KEYS = 1 << 25  # always set: without it, nodes of 0.5.0 would count their keys as larger
    # The node records the replies to groups with a request id (`coordinator/once/`), and keeps its grants.
    REQUEST_IDS = 1 << 31
    PROXY = 1 << 40  # the node is a proxy, and no member (`connections/proxies.py`)
    MESSAGE_RECORDS = 1 << 36  # the node records the messages of its writes, and answers `AskMessages`
    ENCODES_ANEW = 1 << 38  # its storage server has a module for a data type, so splices would not fit
    SEARCH = 1 << 39  # the node indexes its records, and answers `AskIndex`
    EXCERPTS = 1 << 41  # its key locks know excerpts and groups, and it heeds `Block.only_looks`
    EVICTS = 1 << 42  # the node knows `internal_commands.EVICT`
    POSTPONES = 1 << 43  # the node sends writes again that were returned (`requests/postponed.py`)


class Condition(enum.IntEnum):
    """The flags of a node's report that change while it runs."""

    NO_QUORUM = 8  # the node may lack acknowledged writes, and must not count for quorums
    CATCHING_UP = 16  # beside NO_QUORUM: it will count soon, so requests wait for it
    COPIES = 32  # the node has yet to copy new slots or missed writes: as a primary, it would let writes wait
    LOW_MEMORY = 128  # the node or its storage server has room for deletes only
    NO_WRITES = 256  # the node's storage is full or failing: as a primary, it refuses writes
    NO_ACKS = 512  # the node cannot store the writes of others either, and acknowledges none
    NO_NEED = 1 << 17  # the node needs no link to the receiver of this report (`liveness/neighbours.py`)
    UNSAVED = 1 << 14  # the node has copied slots that it has not stored yet (`recovery/unsaved.py`)
    ONLY_QUORUMS = 1 << 26  # the node has made no write at DC_ONE in this run or the last
    LACKS_WRITES = 1 << 16  # the node is copying writes that it has missed from the receiver of this report
    NEAR_LIMIT = 1 << 18  # the node's keys nearly fill its `maxmemory`, and it may not evict all of them
    WAS_ALONE = 1 << 30  # the node may have taken writes without most of their local replicas
    OTHER_DISK = (
        1 << 33
    )  # another disk may have writes that the node has acknowledged (`bootstrap/losses.py`)


HANDICAPS = int(Condition.LOW_MEMORY | Condition.NO_WRITES | Condition.NO_ACKS)
"""The flags of a node that cannot write everything. It reports one: the larger, the less it can."""
BASELINE = sum([1 << bit for bit in (0, 1, 6, 10, 12, 15, 23, 24, 28, 29, 32, 37)])
"""The bits that every node of 0.5.0 reports, and tests in its peers. A node that lacks one is refused
(`links/versions.py`)."""
SHORT_SUMS = 1 << 11
"""So is a node of 0.5.0 with this bit. It has yet to recompute digests that were stored before 0.3.0."""


class Kind(enum.IntEnum):
    """The kinds of frames; `messages.py` describes each."""

    HELLO = 1
    WELCOME = 2
    REFUSE = 3
    PING = 4
    PONG = 5
    EFFECTS = 6
    RELAY = 7
    ACK = 8
    GAP = 9
    RUN = 10
    RESULTS = 11
    DIGEST = 12
    DIGESTS = 13
    FETCH = 14
    RECORDS = 15
    SYNC = 16
    SLOTS = 17
    GOODBYE = 18
    REPORT = 19
    MEMBERS = 20
    GROUPS = 21
    ANSWERS = 22
    DELTAS = 23
    BUSY = 24
    GUARD = 25
    REPLIES = 26
    TUNNEL = 27
    TUNNELLED = 28
    KNOCK = 29
    SETTINGS = 30


def _as_received(value: object) -> msgspec.Raw:
    if not isinstance(value, Built):
        raise TypeError(f"a frame cannot hold a {type(value).__name__}")
    return value.encoded


_EFFECTS, _RELAY = int(Kind.EFFECTS), int(Kind.RELAY)
_WITH_RECORDS = frozenset([Kind.EFFECTS, Kind.RELAY, Kind.RECORDS, Kind.SLOTS, Kind.DELTAS])
_pack_head, _pack_effects_head = Struct(">IB").pack, Struct(">IBI").pack
_encoder = msgspec.msgpack.Encoder(enc_hook=_as_received)
_decoder = msgspec.msgpack.Decoder()
encode_body = _encoder.encode
decode_body = _decoder.decode


def _head(length: int) -> bytes:
    if length <= SHORT_MAX:
        return length.to_bytes(_HEAD, "big")
    return (SHORT_MAX + 1).to_bytes(_HEAD, "big") + length.to_bytes(_LONG_HEAD - _HEAD, "big")


def frame(kind: int, body: bytes) -> bytes:
    """Encode a frame with an encoded body."""
    if (length := len(body) + 1) <= SHORT_MAX:
        return _pack_head(length, kind) + body
    return b"%b%c%b" % (_head(length), kind, body)


def effects_head(kind: int, view_number: int, size: int) -> bytes:
    """Encode an EFFECTS or RELAY frame up to its body of `size` bytes, which is the same for all replicas.

    `view_number` is that of the receiver's view of the primaries, as the receiver sent it at the last sync.
    It is 0 for effects that need no primary. A receiver whose view has another primary since then still
    merges the effects, except those of a quorum frame. Its ACK rejects the frame, so that it does not count
    towards a consistency level."""
    if (length := size + 1 + _VIEW_NUMBER_BYTES) <= SHORT_MAX:
        return _pack_effects_head(length, kind, view_number)
    return b"%b%c%b" % (_head(length), kind, view_number.to_bytes(_VIEW_NUMBER_BYTES, "big"))


def encode(kind: int, *fields: Any) -> bytes:
    """Encode a complete frame."""
    return frame(kind, _encoder.encode(fields))


ReadEffects = Callable[[memoryview], tuple[int, Any]]
"""Decodes a body into (origin, effects). Raises ValueError or ProtocolError."""


def decode_effects(body: memoryview) -> tuple[int, Any]:
    """Decode the origin of the effects, and the effects as a flat list."""
    origin, effects = decode_array(body)[:2]
    return origin, effects


ReadEntries = Callable[[memoryview, int], list[Any]]
"""Decodes the entries of a frame, each a list. The field at the given index may stay encoded, and behaves
like a list."""
LISTS = {int(Kind.GROUPS): 6, int(Kind.ANSWERS): 2}
"""The index of the long list in each entry: requests or replies."""


def decode_entries(body: memoryview, place: int) -> list[Any]:
    """Decode all entries as Python lists."""
    entries: list[Any] = decode_array(body)[0]
    return entries


ReadInSteps = Callable[[memoryview], Generator[None, None, list[Any]] | None]
"""Begins to decode the fields of a body; None if it needs no steps."""
FrameSteps = Generator[None, None, tuple[int, list[Any]]]
"""Returns the kind and the fields of a frame."""


@define
class FrameReader:
    """Splits the bytes of one connection into frames."""

    frame_max: int = FRAME_MAX
    """The maximum size of a frame."""
    read_effects: ReadEffects = decode_effects
    """Decodes the body of an EFFECTS or RELAY frame."""
    read_entries: ReadEntries = decode_entries
    """Decodes the body of a GROUPS or ANSWERS frame."""
    read_in_steps: ReadInSteps | None = None
    """Is offered the body of a long frame with records."""
    rest: bytearray = field(factory=bytearray)
    """An incomplete frame. It grows in place, since joining a long one would cause a pause."""
    _wanted: int = 0
    """The size of `rest` at which the frame may be complete."""

    def feed(self, data: bytes | bytearray) -> list[tuple[int, list[Any]]]:
        """Return the (kind, fields) of every frame that `data` completes. Raises ProtocolError."""
        if self.rest:
            self.rest += data
            if len(self.rest) < self._wanted:
                return []
            data, self.rest = self.rest, bytearray()
        frames: list[tuple[int, list[Any]]] = []
        start, size = 0, len(data)
        view = memoryview(data)
        while size - start > _HEAD:
            length, head, most = int.from_bytes(data[start : start + _HEAD], "big"), _HEAD, SHORT_MAX
            if length == SHORT_MAX + 1 <= self.frame_max:
                if size - start < _LONG_HEAD:
                    self._wanted = _LONG_HEAD
                    break
                head, most = _LONG_HEAD, self.frame_max
                length = int.from_bytes(data[start + _HEAD : start + head], "big")
            if not 1 <= length <= most or length > self.frame_max:
                raise ProtocolError(
                    f"peer frame of {length} bytes; the maximum is {min(most, self.frame_max)}"
                )
            end = start + head + length
            if end > size:
                self._wanted = end - start
                break
            whole = view[start + head : end]
            frames.append(self._read(whole) if length < LONG_BYTES else self._read_long(whole))
            start = end
        if start < size:
            self.rest += view[start:]
            self._wanted = max(self._wanted, _HEAD + 1) if size - start > _HEAD else _HEAD + 1
        return frames

    def _read(self, data: memoryview) -> tuple[int, list[Any]]:
        """Decode one frame into (kind, fields). A view number comes after the fields of the body."""
        kind = data[0]
        if kind in LISTS:
            return kind, [self.read_entries(data[1:], LISTS[kind])]
        if kind != _EFFECTS and kind != _RELAY:
            return kind, decode_array(data[1:])
        origin, effects = self.read_effects(data[1 + _VIEW_NUMBER_BYTES :])
        return kind, [origin, effects, int.from_bytes(data[1 : 1 + _VIEW_NUMBER_BYTES], "big")]

    def _read_long(self, data: memoryview) -> tuple[int, list[Any]]:
        kind = data[0]
        if self.read_in_steps is not None and kind in _WITH_RECORDS:
            start = 1 + _VIEW_NUMBER_BYTES if kind in (_EFFECTS, _RELAY) else 1
            if (steps := self.read_in_steps(data[start:])) is not None:
                return UNREAD, [_finished(kind, steps, data[1:start])]
        return self._read(data)


def _finished(kind: int, steps: Generator[None, None, list[Any]], view_number: memoryview) -> FrameSteps:
    fields = yield from steps
    return kind, [fields[0], fields[1], int.from_bytes(view_number, "big")] if view_number else fields


def decode_array(body: memoryview | bytes) -> list[Any]:
    """Decode an array. Raises ProtocolError."""
    try:
        fields = _decoder.decode(body)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
        raise ProtocolError(f"peer frame is not MessagePack: {error}") from None
    if not isinstance(fields, list):
        raise ProtocolError(f"peer frame holds a {type(fields).__name__}, not an array")
    return fields
