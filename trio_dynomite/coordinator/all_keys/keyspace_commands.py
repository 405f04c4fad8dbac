"""Commands on all keys of the cluster: KEYS, SCAN, DBSIZE, RANDOMKEY, FLUSHALL and FLUSHDB.

Each is a walk over the ring (`walk.py`): what to ask, how to combine the answers, what to reply. A walk takes
several turns. Its client's next commands wait meanwhile: what follows a flush must not be flushed, and what
follows DBSIZE must not be counted.
"""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

from attrs import evolve

from trio_dynomite.cluster.replication.batch import Waiter, nothing_done
from trio_dynomite.commands.dump.modules import may_be_module_type
from trio_dynomite.commands.numeric import bounded_argument, integer_argument
from trio_dynomite.commands.patterns import literal_prefix, pattern_argument
from trio_dynomite.commands.refusals import CLUSTER_DISABLED, SYNTAX
from trio_dynomite.commands.scan_options import cursor_argument
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.all_keys.places import FINE_BITS, PLACE_BITS, cursor_position, position_cursor
from trio_dynomite.coordinator.all_keys.walk import (
    SLOTS_A_SLICE,
    Stretch,
    Walk,
    Walker,
    Walks,
    divided,
    stretches,
    stretches_to_flush,
)
from trio_dynomite.coordinator.multi_key.scatter import shortfall_of
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol import replies
from trio_dynomite.protocol.calls import CountKeys, Empty, Flush, ListKeys, RandomKey, Scan, ScanPage, Survey
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.access.user import Readable
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.topology.partitioner import Partitioner

_SYNTAX = replies.error(SYNTAX)
_COUNT_DEFAULT = 10
_RANDOM_SLICES = 3
_CLUSTER_PREFIX = b"0-{06S}-"
"""Valkey's form, with a hash tag by which clients choose the node. Here any node can continue."""
_CLUSTER_CURSOR = re.compile(rb"0|%b([0-9]+)" % re.escape(_CLUSTER_PREFIX))


def submit(
    walker: Walker, spec: CommandSpec, args: list[bytes], caller: Caller, readable: Readable | None = None
) -> bytes | None:
    """Start the walk of a command. It names only the keys that are `readable`."""
    if (why := walker.surveyor.store.why_unlisted) and not spec.write:
        return replies.error(f"ERR {why}")
    try:
        return _COMMANDS[spec.name](walker, args, caller, readable)
    except CommandError as refusal:
        return replies.error(str(refusal))


def tag_of(partitioner: Partitioner, pattern: bytes | None) -> bytes | None:
    """Return a key with the hash tag of all keys that match a pattern; None if there is none."""
    if not partitioner.hash_tag:
        return None
    prefix, (opening, closing) = literal_prefix(pattern or b""), partitioner.hash_tag.encode()
    start = prefix.find(opening) + 1
    end = prefix.find(closing, start)
    return prefix[start - 1 : end + 1] if 0 < start < end else None


def only(readable: Readable | None, keys: Iterable[bytes]) -> list[bytes]:
    """Return the keys that are readable; with None, all."""
    return list(keys if readable is None else filter(readable, keys))


def _matching(walker: Walker, pattern: bytes | None, slots_max: int, start: int = 0) -> Iterator[Stretch]:
    """Return the stretches from position `start` on in which keys can match a pattern."""
    table = walker.surveyor.table
    if (tag := tag_of(table.ring.partitioner, pattern)) is None:
        return stretches(table, slots_max, start)
    position = table.ring.partitioner.position(tag)
    return stretches(table, slots_max, max(start, position), position)


def _keys(walker: Walker, args: list[bytes], caller: Caller, readable: Readable | None) -> bytes | None:
    pattern = pattern_argument(args[1])
    asked = partial(ListKeys, level=caller.read_level, pattern=pattern, database=caller.database)
    ring = _matching(walker, pattern, SLOTS_A_SLICE)
    return _gather(
        walker, caller, asked, ring, lambda found: replies.bulk_array(only(readable, chain(*found)))
    )


def _dbsize(walker: Walker, args: list[bytes], caller: Caller, readable: Readable | None) -> bytes | None:
    """A transaction adds the names that do not count (`server/listings.py`)."""
    level, database = caller.read_level, caller.database
    position = walker.surveyor.table.ring.partitioner.position
    names = sorted(args[1:], key=position)

    def asked(first: int, last: int) -> CountKeys:
        within = names[bisect_left(names, first, key=position) : bisect_right(names, last, key=position)]
        return CountKeys(first, last, level, database, tuple(within))

    reads_slots = walker.surveyor.store.is_numbered or database or len(names) > SLOTS_A_SLICE
    ring = stretches(walker.surveyor.table, SLOTS_A_SLICE if reads_slots else SLOTS)
    return _gather(walker, caller, asked, ring, lambda counts: replies.integer(sum(counts)))


def _randomkey(walker: Walker, args: list[bytes], caller: Caller, readable: Readable | None) -> bytes | None:
    chosen: list[bytes] = []

    def fold(keys: list[bytes]) -> bool:
        chosen.extend(only(readable, keys))
        return not chosen

    def finish() -> bytes:
        if len(chosen) > 1:
            return replies.bulk(chosen[walker.surveyor.router.keyspace.rng.randrange(len(chosen))])
        return replies.bulk(chosen[0]) if chosen else replies.NULL[caller.resp]

    asked: Callable[[int, int], Survey] = partial(
        RandomKey, level=caller.read_level, database=caller.database
    )
    ring = _shuffled(walker, SLOTS_A_SLICE, caller)
    if readable is not None:  # a stretch's random key may be another user's
        asked = partial(ListKeys, level=caller.read_level, pattern=b"*", database=caller.database)
    elif caller.read_level:  # each stretch takes round trips, and most may be empty
        ring = ring[:_RANDOM_SLICES] + _shuffled(walker, SLOTS, caller)
    return Walk(walker, asked, iter(ring), fold, finish, caller.read_level).start(caller.block)


def _shuffled(walker: Walker, slots_max: int, caller: Caller) -> list[Stretch]:
    ring = _shared(stretches(walker.surveyor.table, slots_max), caller)
    return sorted(ring, key=lambda stretch: walker.surveyor.router.keyspace.rng.random())


def _flush(walker: Walker, args: list[bytes], caller: Caller, readable: Readable | None) -> bytes | None:
    if len(args) > 2 or (len(args) == 2 and args[1].upper() not in (b"SYNC", b"ASYNC")):
        return _SYNTAX
    replica_sets = [
        replica_set
        for replica_set in walker.surveyor.table.replica_sets
        if caller.share is None or caller.share(replica_set)
    ]
    if (reason := shortfall_of(replica_sets, caller.write_level)) is not None:
        return nothing_done(reason)
    asked: Callable[[int, int], Survey] = partial(Flush, level=caller.write_level)
    if args[0].lower() == b"flushdb":
        asked = partial(Empty, level=caller.write_level, database=caller.database)
    ring = _shared(stretches_to_flush(walker.surveyor.table, walker.surveyor.store), caller)
    walks = [_flushing(walker, asked, part, caller) for part in divided(ring)]
    has_indexes, level = args[0].lower() != b"flushdb" or not caller.database, caller.write_level

    def flushed(waiter: Waiter, reply: bytes) -> None:
        if has_indexes and reply == replies.OK:
            walker.drop_indexes(level, waiter.done)
        else:
            waiter.done(reply)

    return Walks(walks, lambda: replies.OK).start(lambda: ReplyTo(partial(flushed, caller.block())))


def _flushing(
    walker: Walker, asked: Callable[[int, int], Survey], part: list[Stretch], caller: Caller
) -> Walk:
    def fold(value: Any) -> bool:
        if isinstance(value, int):  # there are many keys, and this is the first slot that has them yet
            assert walk.stretch is not None
            first = value * (walker.surveyor.table.ring.partitioner.ring_size // SLOTS)
            rest = evolve(walk.stretch, first=max(first, walk.stretch.first))
            walk.stretches = chain([rest], walk.stretches)
        return True

    walk = Walk(walker, asked, iter(part), fold, lambda: replies.OK, is_flush=True)
    if caller.lanes is not None:
        walk.until_ms = caller.lanes.until_ms
    return walk


def _gather(
    walker: Walker,
    caller: Caller,
    asked: Callable[[int, int], Survey],
    ring: Iterator[Stretch],
    finish: Callable[[list[Any]], bytes],
) -> bytes | None:
    """Survey some stretches. `finish` gets their answers, in an order that does not depend on timing."""

    def fold(answers: list[Any], answer: Any) -> bool:
        answers.append(answer)
        return True

    parts = divided(_shared(ring, caller), caller.read_level)
    found: list[list[Any]] = [[] for _ in parts]
    walks = [
        Walk(walker, asked, iter(part), partial(fold, answers), bytes, caller.read_level)
        for part, answers in zip(parts, found, strict=True)
    ]
    return Walks(walks, lambda: finish([*chain(*found)])).start(caller.block)


def _shared(ring: Iterator[Stretch], caller: Caller) -> Iterator[Stretch]:
    """Return the stretches that `caller` covers with its present command."""
    share = caller.share
    return ring if share is None else (part for part in ring if share(part.replica_set))


def _scan(walker: Walker, args: list[bytes], caller: Caller, readable: Readable | None) -> bytes | None:
    return _scan_page(
        walker, place_of(args[1]), args[2:], caller, readable, lambda ring: _shared(ring, caller)
    )


def _cluster_scan(
    walker: Walker, args: list[bytes], caller: Caller, readable: Readable | None
) -> bytes | None:
    """CLUSTERSCAN cursor [SLOT slot] [options of SCAN]: it covers the whole cluster, at every port."""
    if walker.surveyor.table.ring.partitioner.ring_size != SLOTS:
        raise CommandError(CLUSTER_DISABLED)
    if (cursor := _CLUSTER_CURSOR.fullmatch(args[1])) is None:
        raise CommandError("ERR Invalid cursor")
    if len(args) % 2:
        raise CommandError(SYNTAX)
    pairs = list(zip(args[2::2], args[3::2], strict=True))
    slots = [slot_argument(value) for name, value in pairs if name.upper() == b"SLOT"]
    if len(slots) > 1:
        raise CommandError("ERR SLOT option can only be specified once")
    options = [word for pair in pairs if pair[0].upper() != b"SLOT" for word in pair]

    def within(ring: Iterator[Stretch]) -> Iterator[Stretch]:
        for part in ring:
            if not slots:
                yield part
            elif part.first <= slots[0] <= part.last:
                yield evolve(part, first=slots[0], last=slots[0])

    return _scan_page(walker, place_of(cursor[1] or b"0"), options, caller, readable, within, _CLUSTER_PREFIX)


def slot_argument(word: bytes) -> int:
    """Parse the number of a slot. Raises CommandError."""
    return bounded_argument(word, "ERR Invalid or out of range slot", 0, SLOTS - 1)


def _scan_page(
    walker: Walker,
    cursor: int,
    options: list[bytes],
    caller: Caller,
    readable: Readable | None,
    within: Callable[[Iterator[Stretch]], Iterator[Stretch]],
    prefix: bytes = b"",
) -> bytes | None:
    """Find the next keys in the stretches that `within` leaves. Every cursor but 0 begins with `prefix`."""
    pattern, count, kind = scan_options(options)
    partitioner = walker.surveyor.table.ring.partitioner
    found: list[bytes] = []
    database = caller.database  # a transaction selects it only for this call
    ring = within(_matching(walker, pattern, SLOTS, cursor_position(partitioner, cursor)))

    def asked(first: int, last: int) -> Scan:
        return Scan(first, last, caller.read_level, cursor, count, pattern, kind, database)

    def fold(page: ScanPage) -> bool:
        nonlocal cursor, count
        found.extend(only(readable, page.keys))
        assert walk.stretch is not None
        if page.cursor is None:
            cursor = position_cursor(partitioner, walk.stretch.last + 1)
            count -= page.looked
        else:
            cursor, count = page.cursor, count - page.looked
            walk.stretches = chain([walk.stretch], walk.stretches)
        cursor = cursor if cursor < END else 0
        return cursor != 0 and count > 0

    def finish() -> bytes:
        # It is below 2^44, because many clients keep it as a double.
        shown = 0 if walk.stretch is None else cursor >> FINE_BITS
        text = b"%b%d" % (prefix, shown) if shown else b"0"
        return replies.array([replies.bulk(text), replies.bulk_array(found)])

    walk = Walk(walker, asked, ring, fold, finish, caller.read_level)
    return walk.start(caller.block)


END = SLOTS << PLACE_BITS
"""The place behind all keys."""


def place_of(text: bytes) -> int:
    """Return the place that a client's cursor means. Raises CommandError."""
    cursor = cursor_argument(text)
    if cursor >= END or not text.isdigit():
        raise CommandError("ERR invalid cursor")
    return min(cursor << FINE_BITS, END - 1)


_TYPES = frozenset([b"string", b"list", b"set", b"zset", b"hash", b"stream"])


def scan_options(options: list[bytes]) -> tuple[bytes | None, int, bytes | None]:
    """Return the pattern, count and type. Raises CommandError."""
    pattern, count, kind = None, _COUNT_DEFAULT, None
    if len(options) % 2:
        raise CommandError(SYNTAX)
    for name, value in zip(options[::2], options[1::2], strict=True):
        word = name.upper()
        if word == b"COUNT":
            count = integer_argument(value)
            if count < 1:
                raise CommandError(SYNTAX)
        elif word == b"MATCH":
            pattern = pattern_argument(value)
        elif word == b"TYPE":
            kind = value.lower()
            if kind not in _TYPES and not may_be_module_type(kind):
                raise CommandError(f"ERR unknown type name '{replies.text_of(value)}'")
        else:
            raise CommandError(SYNTAX)
    return pattern, count, kind


_COMMANDS = {
    "keys": _keys,
    "dbsize": _dbsize,
    "randomkey": _randomkey,
    "flushall": _flush,
    "flushdb": _flush,
    "scan": _scan,
    "clusterscan": _cluster_scan,
}
