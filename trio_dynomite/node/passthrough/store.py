"""The store of the mode without timestamps: the server keeps values, and the node knows nothing about them.

Requests go to the server as bytes, and its replies come back as bytes. The primary sends each write to the
other replicas as a REQUEST effect. They acknowledge it when their servers have run it (the gate `applied`).
If a replica may have missed a part of a key, or its server refused a write, the key is deleted there. If
it refuses that, too, the session ends. The database is emptied whenever the node starts, and a mark in it
proves that it belongs to a node.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from importlib.resources import files
from typing import Any, ClassVar, Protocol

import hiredis
from attrs import define, field

from trio_dynomite.commands.table import find
from trio_dynomite.data.effect import FIELDS, FLUSH, RECORD, REQUEST
from trio_dynomite.data.record import Record
from trio_dynomite.errors import ProtocolError
from trio_dynomite.model import PASSTHROUGH, Capabilities
from trio_dynomite.storage.contract import SLOTS, Records
from trio_dynomite.storage.expiry_index import ExpiryIndex, NoExpiryIndex
from trio_dynomite.storage.gate import Gate
from trio_dynomite.storage.on_server import OnServer
from trio_dynomite.storage.servers.handshake import failed, packed
from trio_dynomite.storage.servers.pipe import LOST

ERRORS = frozenset(b"-!")
"""The first byte of error replies."""
_CANNOT_WRITE = (b"-OOM", b"-MISCONF", b"-READONLY")
_FULL = "its storage server has reached its maxmemory, and refuses writes"
FUNCTION = b"trio_dynomite_plain_1"
"""Runs a write if the same keys exist as on the primary. Raise the number with every change."""
SOURCE = (files(__package__) / "library.lua").read_bytes()
MARK = b"\x01trio-dynomite"
"""A key that allows a node to empty this database."""
_PUT_MARK = packed("SET", MARK, "without timestamps")
_MARK_EVERY_S = 1.0
"""How often the mark is written, since the server may evict it."""
_FULL_FOR_S = 5.0
"""For how long a server counts as full after it has refused a write for lack of memory. The keys that the
node then deletes make room for a moment, which must not make it primary again."""
_LIBRARY = packed("FUNCTION", "LIST", "LIBRARYNAME", FUNCTION, "WITHCODE")
_MARKS_DATABASES = b"its mark is a key"
"""A text in the library of nodes that mark their database. Earlier nodes used the library as the mark, but
that is shared by all databases of a server."""
_FLUSH = packed("FLUSHDB", "ASYNC")
_HELLO = {2: packed("HELLO", 2), 3: packed("HELLO", 3)}


class Connection(Protocol):
    """The connection to the server."""

    def send(self, data: bytes, on_reply: Callable[[Any], None]) -> None:
        """Send a request. `on_reply` is called with the reply, or with LOST."""

    def send_all(self, data: bytes, count: int, on_replies: Callable[[Any], None]) -> None:
        """Send several requests. `on_replies` is called with the list of replies, or with LOST."""

    def close(self, reason: str = "") -> None:
        """Close the connection."""


@define(repr=False)
class PassthroughStore(OnServer):
    """The server of one node."""

    capabilities: ClassVar[Capabilities] = PASSTHROUGH
    counted_policies: ClassVar[tuple[str, ...]] = ()
    expiry_index: ExpiryIndex = field(factory=NoExpiryIndex)
    records: Sequence[Records] = field(init=False, factory=lambda: [{}] * SLOTS)
    connection: Connection = field(init=False)
    applied: Gate = field(factory=Gate)
    """Closed until the server has run the effects from peers."""
    passed: int = 0
    """Number of clients' requests that were sent to the server."""
    relayed: int = 0
    """Number of peers' requests that were sent to the server."""
    flushes: int = 0
    """Counts flushes. The effect of a request that was sent before a flush, and answered after it, is
    gone."""
    dropped: int = 0
    """How often keys were deleted because a write was missed or refused."""
    may_lack_hints: Callable[[], bool] = field(init=False)
    """Whether a peer may still have hints for this node."""
    _resp: int = 2
    """The protocol version of the server's replies now."""
    _mark_s: float = 0.0
    """When to write the mark again."""
    _was_full: bool = False
    """Whether the server has lacked memory since the last `recover`."""
    _full_until_s: float = 0.0

    @property
    def peer_gate(self) -> Gate:
        """The gate for acknowledgements: they mean that the server has run the writes."""
        return self.applied

    # Start of a session

    def begin(self, then: Callable[[], None]) -> None:
        """Empty the database, if that is allowed, and call `then`."""

        def looked(replies: Any) -> None:
            if replies is LOST:
                return
            marked, size, library, databases = replies
            if mistake := next(filter(None, map(failed, replies)), ""):
                self.connection.close(f"the server refuses to list its contents: {mistake}")
            elif size == b":0\r\n" or marked == b":1\r\n" or _is_of_earlier_node(library, databases):
                self._empty(then)
            else:
                self.connection.close(
                    "the server's database has keys that no node of a plain cache put there, and would be"
                    " emptied: choose another, or empty it"
                )

        questions = (packed("EXISTS", MARK), packed("DBSIZE"), _LIBRARY, packed("INFO", "keyspace"))
        self.connection.send_all(b"".join(questions), len(questions), looked)

    def _empty(self, then: Callable[[], None]) -> None:
        def emptied(replies: Any) -> None:
            if replies is LOST:
                return
            if mistake := next(filter(None, map(failed, replies)), ""):
                self.connection.close(f"the server refuses to be emptied: {mistake}")
            else:
                then()

        # First of all, so that a server without memory has some for the rest.
        requests = (_FLUSH, _PUT_MARK, packed("FUNCTION", "LOAD", "REPLACE", SOURCE))
        self.connection.send_all(b"".join(requests), len(requests), emptied)

    def recover(self, now_s: float) -> None:
        """Update `shortage`, and write the mark again when it is time. That probes an idle server, too."""
        if self._was_full:
            self._was_full, self._full_until_s = False, now_s + _FULL_FOR_S
        self.health.shortage = _FULL if now_s < self._full_until_s else None
        if now_s >= self._mark_s:
            self._mark_s = now_s + _MARK_EVERY_S
            self.connection.send(_PUT_MARK, self._note_memory)

    def _note_memory(self, reply: Any) -> None:
        self._was_full |= reply is not LOST and reply.startswith(b"-OOM")

    # Requests of clients

    def speak(self, resp: int) -> None:
        """Switch the server's replies to this protocol version."""
        if resp != self._resp:
            self._resp = resp
            self.connection.send(_HELLO[resp], _ignore)

    def note_error(self, reply: bytes) -> None:
        """Count an error of the server if it means that it cannot write."""
        self.health.server_refusals += reply.startswith(_CANNOT_WRITE)
        self._note_memory(reply)

    # Effects from peers

    def apply(self, origin: int, effects: list[Any]) -> list[bytes]:
        """Run what a peer has sent on the server. The keys of refused writes are deleted."""
        requests: list[bytes] = []
        is_behind = self.may_lack_hints()
        for kind, key, payload in zip(effects[::FIELDS], effects[2::FIELDS], effects[4::FIELDS], strict=True):
            if kind == REQUEST:
                requests.append(_without_copying(payload) if is_behind else payload)
            elif kind == RECORD:  # a hint: something of it was missed
                self.dropped += 1
                requests.append(packed("UNLINK", key))
            elif kind == FLUSH:
                requests += (_FLUSH, _PUT_MARK)
            else:
                raise ProtocolError(f"an effect of kind {kind} has no meaning without timestamps")
        if requests:
            self.relayed += len(requests)
            self.applied.made += 1
            ran = partial(self._ran, self.applied.made, requests)
            self.connection.send_all(b"".join(requests), len(requests), ran)
        return []

    def _ran(self, number: int, requests: list[bytes], replies: Any) -> None:
        if replies is LOST:
            return
        for request, reply in zip(requests, replies, strict=True):
            if reply[0] in ERRORS:
                self.note_error(reply)
                if request is _FLUSH:
                    self._deleted(reply)
                else:
                    self._drop(request)
        self.applied.confirm(number)

    def _drop(self, request: bytes) -> None:
        """Delete the keys of a write that the primary's server accepted and ours refused."""
        args = decoded(request)
        spec = find(args)
        if spec is not None and (keys := spec.keys(args)):
            self.dropped += 1
            self.connection.send(packed("UNLINK", *keys), self._deleted)

    def _deleted(self, reply: Any) -> None:
        """End the session if the server keeps old values. The next one begins when it can be emptied."""
        if reply is not LOST and (mistake := failed(reply)):
            self.connection.close(f"the server refuses to delete old values: {mistake}")

    def forget_everything(self) -> None:
        """Empty the server's database."""
        self.connection.send(_FLUSH, self._deleted)
        self.connection.send(_PUT_MARK, _ignore)

    def flush(self, first: int, last: int, stamp: int) -> None:
        """Delete all keys: those of some slots cannot be told apart."""
        self.flushes += 1
        self.forget_everything()

    # Nothing is known of slots

    def slot_digests(self, slots: list[int]) -> list[int]:
        """Return equal digests: nothing is known of slots."""
        return [0] * len(slots)

    def key_count(self, first: int, last: int) -> int:
        """Return 0: the number is unknown."""
        return 0

    def scan(self, slot: int) -> Iterator[tuple[bytes, Record]]:
        """Return nothing."""
        return iter(())


def decoded(data: bytes) -> Any:
    """Decode a whole request or reply."""
    reader = hiredis.Reader()
    reader.feed(data)
    return reader.gets()


def _without_copying(request: bytes) -> bytes:
    """Delete the keys of a write that builds on several: it could copy an old value to one without a hint."""
    name, *args = decoded(request)
    if name != b"FCALL" or (count := int(args[1])) == 1:
        return request
    return packed("UNLINK", *args[2 : 2 + count])


def _is_of_earlier_node(library: bytes, databases: bytes) -> bool:
    """Whether the database belongs to a node of an earlier version, which put no mark there."""
    is_earlier = library != b"*0\r\n" and _MARKS_DATABASES not in library
    return is_earlier and databases.count(b"keys=") == 1


def _ignore(reply: Any) -> None:
    """Ignore a reply: only the order of the requests matters."""
