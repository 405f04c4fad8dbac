"""Write a whole cluster as an RDB file, from the replies to ordinary commands. No I/O.

`Export.steps` is a generator. It yields requests, and is sent their replies, or it yields bytes of the file.
`trio-dynomite export` runs it over a connection, and SYNC within a node. Every step is short, so that no node
pauses: large collections are read in pages. The memory that it needs is that of the largest key.
"""

import enum
import struct
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from typing import Any

from attrs import define, field, frozen

from trio_dynomite.commands.dump import streams, values
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.dump.payloads import crc64, unsealed
from trio_dynomite.commands.dump.rdb import Code, length_bytes, string_bytes
from trio_dynomite.commands.dump.values import Timed
from trio_dynomite.commands.refusals import NO_DATABASE
from trio_dynomite.commands.streams.ids import id_argument, spelled
from trio_dynomite.data.databases import RESTORING
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.data.stream_groups import Group
from trio_dynomite.errors import MigrationError

FIELD_EXPIRY = b"trio-dynomite-field-expiry"
"""The name of a remark that servers skip: the expiry times of the next hash's fields, eight bytes each."""

_KEYS, _PAGE = 250, 1000
_BYTES = 4 << 20
_ELEMENT_BYTES = 512
"""An element takes a node about as long as this many bytes of a string."""
_GONE = -2
_DOUBLE = struct.Struct("<d")
_SIZES: Mapping[bytes, str] = {
    b"string": "STRLEN",
    b"list": "LLEN",
    b"set": "SCARD",
    b"zset": "ZCARD",
    b"hash": "HLEN",
    b"stream": "XLEN",
}
type Request = Sequence[bytes | str | int]


class Format(enum.Enum):
    """The oldest server that loads a file. They differ only in hashes whose fields expire."""

    REDIS_7 = "redis-7.0"
    """All later servers load it, also Valkey, but their fields no longer expire."""
    REDIS_7_4 = "redis-7.4"
    VALKEY_9 = "valkey-9"


_HEADERS = {Format.REDIS_7: b"REDIS0010", Format.REDIS_7_4: b"REDIS0012", Format.VALKEY_9: b"VALKEY080"}


@frozen
class Ask:
    """Requests that change nothing. Their replies are as hiredis decodes them, including errors."""

    database: int
    requests: Sequence[Request]


type Steps[T] = Generator[Ask | bytes, Any, T]


@frozen
class _Value:
    """A value as the file has it."""

    code: int
    pieces: Iterable[bytes]
    field_expiry: bytes = b""


class _ChangedError(Exception):
    """A key has got another type while it was read."""


@define(eq=False)
class Export:
    """One export, and its progress."""

    format: Format = Format.REDIS_7
    expected: int = 0
    """The number of keys at the start."""
    keys: int = 0
    size: int = 0
    lasting_fields: int = 0
    """The number of hashes whose fields will not expire in a server that loads the file."""
    is_restoring: bool = False
    """Whether the cluster has the key of an unfinished restore."""
    _database: int = 0
    _count: int = field(default=_PAGE, init=False)
    """The number of elements in a page of the present collection."""
    _checksum: int = field(default=0, init=False)

    def steps(self) -> Steps[None]:
        """Everything, in order. Raises MigrationError if a request is refused."""
        databases = yield from self._databases()
        (functions,) = yield from self._ask(("FUNCTION", "DUMP"))
        yield self._written(_HEADERS[self.format], unsealed(functions)[0])
        for database in databases:
            self._database, cursor, before = database, b"0", set[bytes]()
            yield self._written(bytes([Code.DATABASE]), length_bytes(database))
            while True:
                ((cursor, keys),) = yield from self._ask(("SCAN", cursor, "COUNT", _KEYS))
                # Nodes of different versions can both list a key at a cursor, and Redis refuses such a file.
                yield from self._keys([key for key in keys if key not in before])
                before = set(keys)
                if cursor == b"0":
                    break
        end = self._written(bytes([Code.END]))
        yield end + self._written(self._checksum.to_bytes(8, "little"))

    def _databases(self) -> Steps[list[int]]:
        """The databases that have keys."""
        found: list[int] = []
        number = 0
        while True:
            requests = (
                [("SELECT", number), ("DBSIZE",), ("SELECT", 0)] if number else [("PING",), ("DBSIZE",)]
            )
            selected, size, *_ = yield Ask(0, requests)
            if isinstance(selected, Exception) and str(selected).startswith(NO_DATABASE):
                return found
            if number:
                _check(requests[0], selected)
            _check(requests[1], size)
            found += [number] if size else []
            self.expected += size
            number += 1

    def _ask(self, *requests: Request) -> Steps[list[Any]]:
        replies: list[Any] = (yield Ask(self._database, requests)) if requests else []
        for request, reply in zip(requests, replies, strict=True):
            _check(request, reply)
        return replies

    def _written(self, *pieces: bytes) -> bytes:
        data = b"".join(pieces)
        self._checksum, self.size = crc64(data, self._checksum), self.size + len(data)
        return data

    def _keys(self, keys: list[bytes]) -> Steps[None]:
        """Write keys: small ones together, as far as a step allows, and large ones by themselves."""
        kinds = yield from self._ask(*[("TYPE", key) for key in keys])
        requests = [(_SIZES.get(kind, "EXISTS"), key) for key, kind in zip(keys, kinds, strict=True)]
        sizes = yield from self._sizes(requests)
        found = dict(zip(keys, zip(kinds, sizes, strict=True), strict=True))
        strings = {key: size for key, (kind, size) in found.items() if kind == b"string"}
        for batch in _batches(strings):
            yield from self._dumped(batch)
        others = {
            key: min(size, _PAGE) * _ELEMENT_BYTES for key, (_, size) in found.items() if key not in strings
        }
        for batch in _batches(others):
            # A few elements can be long, so their number does not limit the bytes of a step.
            usages = yield from self._sizes([("MEMORY", "USAGE", key, "SAMPLES", _PAGE) for key in batch])
            small: dict[bytes, int] = {}
            for key, usage in zip(batch, usages, strict=True):
                kind, size = found[key]
                self._count = max(1, min(_PAGE, size * _BYTES // max(usage, 1)))
                if size <= self._count or not (yield from self._large(key, kind)):
                    small[key] = usage
            for part in _batches(small):
                yield from self._dumped(part)

    def _sizes(self, requests: Sequence[Request]) -> Steps[list[int]]:
        """The numbers in the replies. An error counts as 0: DUMP reports it, if it lasts."""
        replies = (yield Ask(self._database, requests)) if requests else []
        return [reply if isinstance(reply, int) else 0 for reply in replies]

    def _dumped(self, keys: list[bytes]) -> Steps[None]:
        replies = yield from self._ask(*[(name, key) for key in keys for name in ("DUMP", "PEXPIRETIME")])
        pieces = []
        for key, payload, expires_ms in zip(keys, replies[::2], replies[1::2], strict=True):
            if payload is None or expires_ms == _GONE:
                continue
            value = _Value(payload[0], [unsealed(payload)[0][1:]])
            if value.code == values.HASH_2:
                value = self._hash(decode(payload)[1])
            pieces += [self._head(key, value, expires_ms), *value.pieces]
        if pieces:
            yield self._written(*pieces)

    def _head(self, key: bytes, value: _Value, expires_ms: int) -> bytes:
        """What precedes a value."""
        self.keys += 1
        self.is_restoring |= key == RESTORING and not self._database
        pieces = []
        if value.field_expiry:
            self.lasting_fields += 1
            pieces += [bytes([Code.AUX]), string_bytes(FIELD_EXPIRY), string_bytes(value.field_expiry)]
        if expires_ms > 0:
            pieces += [bytes([Code.EXPIRES_MS]), expires_ms.to_bytes(8, "little")]
        return b"".join([*pieces, bytes([value.code]), string_bytes(key)])

    def _hash(self, fields: list[Timed]) -> _Value:
        times = [expires_ms for _, _, expires_ms in fields]
        if not any(times) or self.format is Format.REDIS_7:
            remark = struct.pack(f"<{len(times)}q", *times) if any(times) else b""
            return _Value(values.HASH, _paged(fields, values.field_bytes), remark)
        if self.format is Format.VALKEY_9:
            return _Value(values.HASH_2, _paged(fields, values.timed_field_bytes))
        first = min(filter(None, times))

        def encoded(one: Timed) -> bytes:
            return length_bytes(one[2] and one[2] - first + 1) + values.field_bytes(one)

        return _Value(values.HASH_METADATA, _paged(fields, encoded, first.to_bytes(8, "little")))

    def _large(self, key: bytes, kind: bytes) -> Steps[bool]:
        """Write a collection that is read in pages. Returns False if it was replaced meanwhile."""
        read = {b"list": self._list, b"set": self._set, b"zset": self._sorted_set, b"hash": self._large_hash}
        try:
            value = yield from read.get(kind, self._stream)(key)
        except _ChangedError:
            return False
        (expires_ms,) = yield from self._ask(("PEXPIRETIME", key))
        if expires_ms != _GONE:
            yield self._written(self._head(key, value, expires_ms))
            for piece in value.pieces:
                yield self._written(piece)
        return True

    def _page(self, *request: bytes | str | int) -> Steps[Any]:
        (reply,) = yield Ask(self._database, [request])
        if isinstance(reply, Exception) and str(reply).startswith(("WRONGTYPE", "ERR no such key")):
            raise _ChangedError
        _check(request, reply)
        return reply

    def _scanned(self, command: str, key: bytes, width: int) -> Steps[dict[bytes, bytes]]:
        """The first word of each element, with its last."""
        found: dict[bytes, bytes] = {}
        cursor = b"0"
        while True:
            cursor, words = yield from self._page(command, key, cursor, "COUNT", self._count)
            found.update(zip(words[::width], words[width - 1 :: width], strict=True))
            if cursor == b"0" and not found:
                raise _ChangedError
            if cursor == b"0":
                return found

    def _set(self, key: bytes) -> Steps[_Value]:
        return _Value(values.SET, _paged(list((yield from self._scanned("SSCAN", key, 1))), string_bytes))

    def _sorted_set(self, key: bytes) -> Steps[_Value]:
        scores = yield from self._scanned("ZSCAN", key, 2)
        pieces = _paged(
            list(scores), lambda member: string_bytes(member) + _DOUBLE.pack(float(scores[member]))
        )
        return _Value(values.ZSET_2, pieces)

    def _large_hash(self, key: bytes) -> Steps[_Value]:
        found = yield from self._scanned("HSCAN", key, 2)
        names, fields = list(found), list[Timed]()
        for at in range(0, len(names), self._count):
            some = names[at : at + self._count]
            times = yield from self._page("HPEXPIRETIME", key, "FIELDS", len(some), *some)
            pairs = zip(some, times, strict=True)
            fields += [(name, found[name], max(time_ms, 0)) for name, time_ms in pairs if time_ms != _GONE]
        if not fields:
            raise _ChangedError
        return self._hash(fields)

    def _list(self, key: bytes) -> Steps[_Value]:
        """A change shifts the pages of a list. So they are read twice, and if they differ, all at once."""
        elements: list[bytes] = []
        while len(elements) % self._count == 0 and (page := (yield from self._range(key, len(elements)))):
            elements += page
        for at in range(0, len(elements) + 1, self._count):
            if (yield from self._range(key, at)) != elements[at : at + self._count]:
                elements = yield from self._page("LRANGE", key, 0, -1)
                break
        if not elements:
            raise _ChangedError
        return _Value(values.LIST, _paged(elements, string_bytes))

    def _range(self, key: bytes, at: int) -> Steps[Any]:
        return (yield from self._page("LRANGE", key, at, at + self._count - 1))

    def _stream(self, key: bytes) -> Steps[_Value]:
        """The counters and groups at one moment, and then the entries that existed at that moment."""
        most = needed = 1
        while needed:
            facts = _facts((yield from self._page("XINFO", "STREAM", key, "FULL", "COUNT", most)))
            pending = max([_facts(group)[b"pel-count"] for group in facts[b"groups"]], default=0)
            needed = most = 2 * pending if pending > most else 0
        body, nodes = _stream_without_entries(facts), list[bytes]()
        length = first_id = last_id = 0
        while last_id < body.last_id:
            bounds = spelled(last_id + 1), spelled(body.last_id)
            page = yield from self._page("XRANGE", key, *bounds, "COUNT", self._count)
            if not page:
                break
            entries = [(id_argument(entry_id), tuple(words)) for entry_id, words in page]
            nodes += streams.nodes_of(entries)
            length, first_id, last_id = length + len(entries), first_id or entries[0][0], entries[-1][0]
        body.added = max(body.added, length)
        return _Value(
            streams.STREAM, _paged(nodes, bytes, after=streams.summary_bytes(body, length, first_id))
        )


def _check(request: Request, reply: Any) -> None:
    if isinstance(reply, Exception):
        words = [repr(word[:100]) if isinstance(word, bytes) else str(word) for word in request[:2]]
        raise MigrationError(f"{' '.join(words)} fails: {reply}")


def _batches(weights: Mapping[bytes, int]) -> Iterator[list[bytes]]:
    """Divide keys into as many as a step allows."""
    batch: list[bytes] = []
    total = 0
    for key, weight in weights.items():
        batch.append(key)
        total += weight
        if total > _BYTES:
            yield batch
            batch, total = [], 0
    if batch:
        yield batch


def _paged[T](
    elements: Sequence[T], encode: Callable[[T], bytes], before: bytes = b"", after: bytes = b""
) -> Iterator[bytes]:
    """The number of elements, and then their bytes, a page at a time."""
    yield before + length_bytes(len(elements))
    page: list[bytes] = []
    size = 0
    for piece in map(encode, elements):
        page.append(piece)
        size += len(piece)
        if len(page) == _PAGE or size > _BYTES:
            yield b"".join(page)
            page, size = [], 0
    yield b"".join([*page, after])


def _facts(words: list[Any]) -> dict[bytes, Any]:
    return dict(zip(words[::2], words[1::2], strict=True))


def _stream_without_entries(facts: dict[bytes, Any]) -> StreamBody:
    """The stream in a reply to XINFO STREAM FULL."""
    body = StreamBody(
        last_id=id_argument(facts[b"last-generated-id"]),
        max_deleted_id=id_argument(facts[b"max-deleted-entry-id"]),
        added=facts[b"entries-added"],
    )
    for about in map(_facts, facts[b"groups"]):
        group = Group(id_argument(about[b"last-delivered-id"]), about[b"entries-read"])
        for consumer in map(_facts, about[b"consumers"]):
            group.see(consumer[b"name"], consumer[b"seen-time"], None)
        for entry_id, owner, time_ms, count in about[b"pending"]:
            group.assign(group.consumers[owner], [id_argument(entry_id)], time_ms, [count])
        body.groups[about[b"name"]] = group
    return body
