"""Check a copy: count the keys, and compare the values of a random sample."""

import hashlib
import re
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from random import Random
from typing import Any

import trio
from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry, field_expiries, forms_of, is_fading
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.commands.data_types import DATA_TYPES
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.dump.payloads import unsealed
from trio_dynomite.commands.dump.values import Loaded
from trio_dynomite.errors import CommandError

type Digest = tuple[bytes, int]
"""A hash of a key's value, independent of its encoding, and its expiry time."""
type Chosen = tuple[int, bytes, Digest]
"""A database, a key and its digest at the source."""
type Read = Callable[[int, Sequence[bytes]], Awaitable[list[Entry]]]
"""Reads keys of a database from the source again."""
_DEADLINES_MS = 1000
"""The tolerance for expiry times: servers before Redis 7 only return the time to live."""
_HASH_BYTES = 16
_NUMBER = re.compile(rb"-?\d+(\.\d+)?")
_LARGEST = 1 << 18
_ATTEMPTS = 5
_AGAIN_S = 0.5
_AT_ONCE = 50


def digest(entry: Entry) -> Digest:
    """The digest of an entry: equal values have equal digests."""
    forms = forms_of(entry)
    plain = repr(forms.comparable if forms else _in_order(decode(entry.payload))).encode()
    return hashlib.blake2b(plain, digest_size=16).digest(), entry.expires_ms


def _in_order(loaded: Loaded) -> object:
    """A value without the details of its encoding. Expiring fields are left out, since they may have
    expired."""
    kind, value = loaded
    match kind:
        case "string" | "list":
            return loaded
        case "set" | "zset":
            return kind, sorted(value)
        case "hash":
            return kind, sorted([(field, text) for field, text, expires_ms in value if not expires_ms])
        case "stream":
            groups = sorted([(name, group.last_id, *group.pending) for name, group in value.groups.items()])
            return kind, list(value.entries.items()), value.last_id, groups
    return kind, unsealed(value)[0]


def is_same(one: Digest, other: Digest) -> bool:
    """Whether two digests are equal, with some tolerance for the expiry time."""
    return one[0] == other[0] and abs(one[1] - other[1]) <= _DEADLINES_MS


def is_alike(
    one: Entry | None, other: Entry | None, at_ms: int, tolerance_ms: int, *, is_exact: bool = False
) -> bool:
    """Whether two values of a key are equal at a time, when some of their parts have expired.

    With `is_exact`, the consumers of a stream count, too, and the encoding of a stream or data type."""
    if one and other and one.payload == other.payload and one.expires_ms == other.expires_ms:
        return True
    values = [_left_at(entry, at_ms, is_exact=is_exact) for entry in (one, other)]
    if one and other and values[0] is not None and abs(one.expires_ms - other.expires_ms) > tolerance_ms:
        return False
    return values[0] == values[1]


def whole_digest(entry: Entry) -> Digest:
    """Like `digest`, with the fields that expire, and also of a value of an unknown type."""
    plain = repr(_left_at(entry, 0, is_exact=False)).encode()
    mark = b"~" if any(field_expiries(entry)) else b""
    return hashlib.blake2b(plain, digest_size=_HASH_BYTES).digest() + mark, entry.expires_ms


def has_expiring_fields(known: Digest) -> bool:
    """Whether a `whole_digest` is of a value that changes without a write."""
    return len(known[0]) > _HASH_BYTES


def may_count_writes(entry: Entry) -> bool:
    """Whether the same command may change a value each time, as INCR, HINCRBY, ZINCRBY and RPUSH do."""
    try:
        kind, value = decode(entry.payload)
    except CommandError:
        return False
    if kind == "hash":
        return any(_NUMBER.fullmatch(text) for _, text, _ in value)
    return kind in ("list", "zset", *DATA_TYPES) or (kind == "string" and bool(_NUMBER.fullmatch(value)))


def matches(known: Digest, entry: Entry | None, at_ms: int, tolerance_ms: int) -> bool:
    """Whether a value has a `whole_digest`, or is absent since that value has expired."""
    if entry is None:
        return 0 < known[1] <= at_ms
    if abs(known[1] - entry.expires_ms) > tolerance_ms:
        return False
    return whole_digest(entry)[0][:_HASH_BYTES] == known[0][:_HASH_BYTES]


def _left_at(entry: Entry | None, at_ms: int, *, is_exact: bool) -> object:
    """What is left of a value at a time; None if nothing."""
    if entry is None or 0 < entry.expires_ms <= at_ms:
        return None
    try:
        if forms := forms_of(entry):
            return forms.stored if is_exact else forms.comparable
        kind, value = loaded = decode(entry.payload)
    except CommandError:
        return entry.payload
    if kind == "hash":
        return sorted([timed for timed in value if not 0 < timed[2] <= at_ms]) or None
    return entry.payload if kind == "stream" and is_exact else _in_order(loaded)


@define(eq=False)
class Sample:
    """A random sample of the copied keys. All keys have the same chance."""

    size: int
    rng: Random = field(factory=Random)
    seen: int = 0
    chosen: list[Chosen] = field(factory=list)

    def note(self, entries: Sequence[Entry]) -> None:
        """Offer copied keys to the sample."""
        for entry in entries:
            if len(entry.payload) > _LARGEST:
                continue  # its DUMP would block a node; its elements are counted when it is written
            self.seen += 1
            place = len(self.chosen) if len(self.chosen) < self.size else self.rng.randrange(self.seen)
            if place < self.size:
                self.chosen[place : place + 1] = _comparable([entry]) or self.chosen[place : place + 1]

    async def compare(self, target: Target, read: Read | None) -> list[tuple[int, bytes]]:
        """The keys that differ, as (database, key). Expired and refused keys are left out.

        Different keys are compared again, since replication is asynchronous and a running source changes.
        """
        left = self.chosen = [one for one in self.chosen if one[:2] not in target.refused]
        for attempt in range(_ATTEMPTS):
            if attempt:
                await trio.sleep(_AGAIN_S)
                if read is not None:
                    left = await _again(left, read)
            left = [
                one
                for at in range(0, len(left), _AT_ONCE)
                for one in await _different(target, left[at : at + _AT_ONCE])
            ]
            if not left:
                break
        return [(database, key) for database, key, _ in left]


def _comparable(entries: Sequence[Entry]) -> list[Chosen]:
    """The digests of entries, except for unknown types, and hashes that disappear with their last field."""
    found = []
    for entry in entries:
        with suppress(CommandError):
            if not is_fading(entry):
                found.append((entry.database, entry.key, digest(entry)))
    return found


async def _different(target: Target, some: list[Chosen]) -> list[Chosen]:
    found = []
    for database in sorted({database for database, _, _ in some}):
        here = [one for one in some if one[0] == database]
        requests = [(command, key) for _, key, _ in here for command in ("DUMP", "PEXPIRETIME")]
        replies = await target.execute(database, requests)
        for one, payload, expires_ms in zip(here, replies[::2], replies[1::2], strict=True):
            _, key, expected = one
            has_expired = 0 < expected[1] <= target.now_ms + _DEADLINES_MS
            if not has_expired and not _holds(key, payload, expires_ms, expected):
                found.append(one)
    return found


def _holds(key: bytes, payload: Any, expires_ms: Any, expected: Digest) -> bool:
    """Whether the replies to DUMP and PEXPIRETIME match a digest. An absent key has no payload."""
    if not isinstance(payload, bytes) or not isinstance(expires_ms, int):
        return False
    return is_same(digest(Entry(0, key, payload, max(expires_ms, 0))), expected)


async def _again(some: list[Chosen], read: Read) -> list[Chosen]:
    """The same keys with their present values at the source, without deleted ones."""
    found = []
    for database in sorted({database for database, _, _ in some}):
        entries = await read(database, [key for at, key, _ in some if at == database])
        found += _comparable(entries)
    return found
