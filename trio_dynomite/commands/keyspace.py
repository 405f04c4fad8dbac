"""The keyspace that commands work on: keys, and the hash, set, sorted set, list or stream at a key.

Commands are written against these protocols, so they run on every storage engine. A command gets the view of
a collection from the `Keyspace` and does not keep it. Reading an absent key finds an empty collection. The
first write creates the key, and removing the last element deletes it. Every write gets a timestamp, is
applied here and replicated element by element: two replicas that wrote different elements concurrently keep
both.

Access to one element costs O(1) or O(log n), unless a method says otherwise.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol

from trio_dynomite.commands.repeats import Repeats

Pair = tuple[bytes, bytes]
"""A field and its value."""
Scored = tuple[bytes, float]
"""A member and its score."""
Item = tuple[bytes, int, int, int, int]
"""A string as a cache item: its value, client flags (`data/record.py`), version (64 bits that change with the
value), expiry time, and its length before it was counted on (0 if it was not)."""
Pages = tuple[int, Iterator[list[Any]]]
"""A number of elements, and those in lists of up to `PAGE`. They may be read in later turns: writes do not
change them."""
PAGE = 2000


def in_pages(values: list[Any], width: int = 1) -> Pages:
    """Return the pages of elements that are `width` values each."""
    size = PAGE * width
    return len(values) // width, (values[at : at + size] for at in range(0, len(values), size))


class Chance(Protocol):
    """The part of `random.Random` that commands use."""

    def random(self) -> float:
        """In [0, 1)."""

    def randrange(self, stop: int, /) -> int:
        """In 0..stop-1."""


class String(Protocol):
    """A string whose parts can be read without a copy of the whole. It is not used after a write."""

    def __len__(self) -> int: ...

    def __getitem__(self, part: slice, /) -> bytes: ...


class Hash(Protocol):
    """The hash at one key. Expired fields are absent."""

    def __len__(self) -> int: ...

    def __contains__(self, field: bytes) -> bool: ...

    def get(self, field: bytes) -> bytes | None:
        """The value of `field`, or None."""

    def items(self) -> Iterable[Pair]:
        """Iterate over all fields with their values. O(n). The hash must not change meanwhile."""

    def encoded(self, resp: int) -> bytes:
        """Return the same as a reply: a map of bulk strings."""

    def pages(self) -> Pages:
        """Return the same in pages, each field before its value."""

    def timed_pages(self) -> Pages:
        """Return (field, value, expiry time) in pages."""

    def span(self) -> int:
        """Return how many fields a read of all must pass, with the expired ones that are still stored."""

    def has_expiries(self) -> bool:
        """Whether a field has an expiry time."""

    def expires_ms(self, field: bytes) -> int:
        """Return when `field` expires, in Unix milliseconds; 0 if it never does or is absent."""

    def put(self, pairs: Sequence[Pair], expires_ms: int | None = 0) -> int:
        """Set fields, which then expire at `expires_ms` (0: never; None: each as before); how many are new.

        A expires_ms that has passed removes them."""

    def remove(self, fields: Sequence[bytes]) -> int:
        """Remove fields and return how many existed. A field named twice counts once."""

    def count(self, field: bytes, delta: int) -> int:
        """Add to the integer at `field` (absent: 0), keep its expiry time, and return the new value.

        Concurrent increments in two datacenters add up. Raises CommandError if the value is no 64-bit integer
        or the sum would overflow.
        """

    def expire(self, fields: Sequence[bytes], expires_ms: int) -> None:
        """Set the expiry time of existing `fields`; 0: never. A time in the past removes them."""

    def random(self, count: int, *, distinct: bool) -> list[Pair]:
        """Return `count` random fields: at most all of them if `distinct`, otherwise each drawn
        independently."""

    def scan(self, cursor: int, count: int) -> tuple[int, list[Pair]]:
        """Return the next cursor (0: the end) and about `count` fields from a cursor on (0: the start).

        A cursor means the same on every replica. A field that exists during the whole iteration is found at
        least once.
        """


class Set(Protocol):
    """The set at one key."""

    def __len__(self) -> int: ...

    def __contains__(self, member: bytes) -> bool: ...

    def __iter__(self) -> Iterator[bytes]: ...

    def pages(self) -> Pages:
        """Return all members."""

    def add(self, members: Sequence[bytes]) -> int:
        """Add members; how many are new."""

    def remove(self, members: Sequence[bytes]) -> int:
        """Remove members and return how many existed."""

    def take_out(self, members: list[bytes]) -> None:
        """Remove some members that exist, each named once."""

    def random(self, count: int, *, distinct: bool) -> list[bytes]:
        """As `Hash.random`."""

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """As `Hash.scan`."""


class SortedSet(Protocol):
    """The sorted set at one key: members in the order of (score, member). Ranks count from 0, the lowest."""

    def __len__(self) -> int: ...

    def score(self, member: bytes) -> float | None:
        """The score of `member`, or None."""

    def items(self) -> Iterable[Scored]:
        """Every member and score, in no particular order. O(n)."""

    def put(self, pairs: Sequence[Scored]) -> None:
        """Set scores (no NaN) of members, new or not."""

    def remove(self, members: Sequence[bytes]) -> int:
        """Remove members and return how many existed."""

    def take_out(self, members: list[bytes]) -> None:
        """Remove some members that exist, each named once."""

    def increment(self, member: bytes, delta: float) -> float:
        """Add to the score (absent: 0) and return the new one. Raises CommandError if it is not a number.

        Concurrent whole numbers from two datacenters add up; of other sums, the newer one stays.
        """

    def rank(self, member: bytes) -> int | None:
        """Return how many members come before `member`; None if it is absent."""

    def below(self, score: float, *, or_at: bool = False) -> int:
        """Return how many members have a score below `score`, or (`or_at`) up to it."""

    def below_member(self, member: bytes, *, or_at: bool = False) -> int:
        """Return how many members sort before `member` byte by byte, or (`or_at`) up to it.

        This assumes equal scores, like ZRANGEBYLEX. With different scores the result is unspecified, as in
        Redis.
        """

    def slice(self, start: int, stop: int, *, reverse: bool = False) -> list[Scored]:
        """The members of ranks start..stop-1 (both within 0..len), backwards if `reverse`."""

    def pages(self, start: int, stop: int, *, reverse: bool = False) -> Pages:
        """Return the same in pages."""

    def random(self, count: int, *, distinct: bool) -> list[Scored]:
        """As `Hash.random`."""

    def scan(self, cursor: int, count: int) -> tuple[int, list[Scored]]:
        """As `Hash.scan`."""


class List(Protocol):
    """The list at one key. Indexes count from 0 at the left. Callers check that they are within the list."""

    def __len__(self) -> int: ...

    def __getitem__(self, index: int) -> bytes: ...

    def __iter__(self) -> Iterator[bytes]: ...

    def __reversed__(self) -> Iterator[bytes]: ...

    def slice(self, start: int, stop: int) -> list[bytes]:
        """The elements start..stop-1."""

    def pages(self, start: int, stop: int) -> Pages:
        """Return the same in pages, if there are any."""

    def find(self, element: bytes, most: int, *, backwards: bool = False, within: int = 0) -> list[int]:
        """Return the indexes of the first `most` matches among the first `within` elements; 0: all. O(n).

        `backwards`: from the right."""

    def push(self, values: Sequence[bytes], *, left: bool) -> None:
        """Push values at one end, one after the other."""

    def pop(self, count: int, *, left: bool) -> list[bytes]:
        """Pop `count` values (at most all) from one end, in this order."""

    def set(self, index: int, value: bytes) -> None:
        """Replace one element."""

    def insert(self, index: int, value: bytes) -> None:
        """Insert `value` before the element at `index` (0..len). O(n)."""

    def remove(self, indexes: Sequence[int]) -> None:
        """Remove the elements at these ascending indexes. O(n)."""

    def keep(self, start: int, stop: int) -> None:
        """Keep the elements start..stop-1 only."""


class Stream(Protocol):
    """The stream at one key."""

    @property
    def body(self) -> Any:
        """The content of the stream, a read-only `data.stream.StreamBody`; None if the stream is absent."""

    def pages(self, start: int, end: int, most: int | None, *, reverse: bool) -> Pages:
        """Return (id, fields) for the first `most` entries with the ids start..end of an existing stream."""

    def change(self, *operation: Any) -> Any:
        """Apply an operation of `StreamBody.apply` here and on every replica, and return its result.

        This creates an absent stream. The operation must be explicit: ids, times and names are given, and no
        replica decides anything. It consists of bytes, integers, None and lists of those.
        """


BLOCKED = b""
"""The reply of a blocking command that found nothing, if the keyspace `may_block`."""


class Keyspace(Protocol):
    """The keys of one node, as commands see them. Expired keys are absent everywhere.

    Every change gets a timestamp, is applied here and recorded as an effect for the other replicas, in order.
    Methods that read a value raise `CommandError("WRONGTYPE …")` if the key has another type.
    """

    @property
    def call(self) -> Callable[..., bytes]:
        """Runs a command within the running one, from its spec, arguments and protocol."""

    @property
    def has_types(self) -> bool:
        """Whether the storage keeps other types than strings."""

    @property
    def now_ms(self) -> int:
        """Wall-clock milliseconds; the same during a whole command."""

    @property
    def told_ms(self) -> int:
        """The same for a reply from which a script may make the names of keys: TIME, and the id of XADD."""

    resp: int
    """The protocol version of the client: 2 or 3."""

    rng: Chance
    """The source of random choices."""

    may_block: bool
    """Whether a blocking command may return BLOCKED. In transactions and scripts it returns null instead."""

    may_slice: bool
    """Whether a read may leave its reply to later turns (`long_replies.py`)."""

    string_max: int
    """Bytes of the longest string that a command may make."""
    reply_max: int
    """Bytes of the longest reply with several values."""

    scripts: Any
    """The node's script host."""

    wants_events: bool
    """Whether anybody listens to key-space notifications. Check it before calling `event`, to save the
    call."""

    def looks(self) -> None:
        """Count the lookups of this write as reads from now on (INFO: keyspace_hits)."""

    def uncounted(self) -> AbstractContextManager[None]:
        """Count no lookups meanwhile."""

    def event(self, name: str, key: bytes) -> None:
        """Publish the notification `name` (Redis's: "hset", "del"…) for `key`."""

    def hash_at(self, key: bytes) -> Hash:
        """Return the hash at `key`; an absent key gives an empty one, and the first write creates it."""

    def set_at(self, key: bytes) -> Set:
        """Return the set at `key`, as `hash_at` does."""

    def sorted_set_at(self, key: bytes) -> SortedSet:
        """Return the sorted set at `key`, as `hash_at` does."""

    def list_at(self, key: bytes) -> List:
        """Return the list at `key`, as `hash_at` does."""

    def stream_at(self, key: bytes) -> Stream:
        """Return the stream at `key`, as `hash_at` does."""

    def get(self, key: bytes) -> bytes | None:
        """Return the string at `key`, or None if it is absent."""

    def string_at(self, key: bytes) -> String | None:
        """Like `get`, for a command that reads only parts."""

    def kind(self, key: bytes) -> str | None:
        """Return the type of `key` ("string", …) as in TYPE, or None if it is absent."""

    def expires_ms(self, key: bytes) -> int:
        """Return when `key` expires, in Unix milliseconds; 0 if it never does or is absent."""

    def idle_s(self, key: bytes) -> int:
        """Seconds since `key` was last written, touched, or (while that is tracked) read; 0 when absent."""

    def frequency(self, key: bytes) -> int | None:
        """Return the access frequency of the existing `key`, as Redis counts it; None if it is not
        tracked."""

    def put(self, key: bytes, value: bytes, expires_ms: int = 0) -> None:
        """Set `key` to the string `value`, whatever its type was, to expire at `expires_ms` (0: never).

        A time in the past deletes the key.
        """

    def item(self, key: bytes) -> Item | None:
        """Return the string at `key` with its flags, version and expiry time, or None if it is absent."""

    def fetched(self, key: bytes, number: int) -> None:
        """Note on this node only that a client fetched version `number` of the item; 0: it was absent."""

    def was_fetched(self, key: bytes, number: int) -> bool:
        """Whether a client fetched this version before."""

    def put_item(self, key: bytes, value: bytes, expires_ms: int, number: int) -> None:
        """Set `key` like `put`, with client flags: bits stored with the value until `key` is set again."""

    def change_flags(self, key: bytes, number: int) -> None:
        """Change the client flags of the existing string at `key`.

        Concurrent changes for one value must agree, because replicas do not order them.
        """

    def opaque(self, key: bytes, type_: str) -> bytes | None:
        """Return the DUMP payload of the value at `key`, whose type is not built in; None if it is absent.

        Commands use `data_types.DataType` instead of this method and the next."""

    def put_opaque(self, key: bytes, type_: str, payload: bytes, expires_ms: int | None) -> None:
        """Set `key` to such a value, whatever its type was.

        With `expires_ms` None, it is the next version of a value of this type, if there is one. That keeps
        its expiry time, and replicas get only the changes of a large one."""

    def patch(self, key: bytes, *op: bytes | int) -> None:
        """Change a part of the existing string at `key`; its expiry time and client flags stay.

        `op` is `(b"append", suffix)` or `(b"setrange", offset, piece)`, which fills a gap with zeros.
        Replicas repeat it.
        """

    def set_range(self, key: bytes, size: int | None, offset: int, piece: bytes) -> None:
        """Write a piece into the string at `key`, which has `size` bytes; None: it is absent.

        A long gap before the piece takes no memory, unless a storage server has the string."""

    def put_built(self, key: bytes, value: bytes, expires_ms: int = 0, number: int = 0) -> None:
        """Like `put_item`, for a value that builds on the former one or on its absence, where `patch` cannot
        describe the change. A concurrent write of the key is then reported as a conflict."""

    def count(self, key: bytes, delta: int) -> int:
        """Add `delta` to the integer at `key` (absent: 0) and return the sum. Expiry time and client flags
        stay.

        Raises CommandError if the string is no 64-bit integer or the sum would overflow.
        """

    def expire(self, key: bytes, expires_ms: int) -> None:
        """Set the expiry time of the existing `key`; 0: never. A time in the past deletes it."""

    def delete(self, key: bytes) -> bool:
        """Delete `key` and return whether it existed."""

    def replacing(self, key: bytes) -> AbstractContextManager[bool]:
        """Delete `key` for the writes within, which then make no new key. Give whether it existed."""

    def touch(self, key: bytes) -> bool:
        """Reset the idle time of `key` and return whether it exists."""

    def repeats(self) -> Repeats:
        """Return what counts the values that the running command uses again. It asks once."""

    def check_copy(self, count: int, size: int) -> None:
        """Raise CommandError if the running command may not copy so many elements, or so many bytes."""

    def copy(self, source: bytes, target: bytes) -> None:
        """Copy the existing `source` to `target`, with its type and expiry time."""


def removed(ks: Keyspace, name: str, key: bytes) -> None:
    """Publish the notification `name` for removed elements, and "del" if the last one was removed."""
    ks.event(name, key)
    if ks.kind(key) is None:
        ks.event("del", key)


def delete_key(ks: Keyspace, key: bytes) -> bool:
    """Delete `key` with the notification "del", and return whether it existed."""
    was_there = ks.delete(key)
    if was_there and ks.wants_events:
        ks.event("del", key)
    return was_there
