"""Effects: what a write did, ready to be merged by every other replica.

The primary executes a command once and sends its effects. An effect is six values; the effects of a turn
stand one after another in a flat list, which is encoded once and sent to every replica:

    kind, slot, key, clock, payload, expires_ms

`slot` is the key's, so that it is hashed once in the cluster; `clock` is the stamp without the node's id
(64 bits), which the frame has once.

| kind    | payload                         | is merged as                                               |
| ------- | ------------------------------- | ---------------------------------------------------------- |
| PUT     | value, or None for a delete     | a whole new record under the stamp                         |
| EXPIRE  | None                            | the expiry cell                                            |
| COUNT   | [base, origin, sequence, total] | that origin's total, if the cell is still under `base`     |
| PATCH   | [parent, operation, …]          | the operation, if the cell is under `parent`               |
| RECORD  | the packed record               | the record                                                 |
| FLUSH   | [first slot, last slot]         | deletes everything older in those slots                    |
| WHOLE   | the packed body                 | a whole new body under the stamp                           |
| CELLS   | [type, element, value, …]       | cells under the stamp, all with that expires_ms            |
| GONE    | [type, element, …]              | tombstones under the stamp                                 |
| DATES   | [type, field, …]                | the fields' expiry cells                                   |
| TALLY   | [type, element, base, …]        | COUNT for one element                                      |
| REQUEST | an encoded request              | nothing: a server below runs it (`passthrough/store.py`)   |
| OFFER   | the digest of a large record    | nothing; with another digest, it is a gap                  |

Every effect but REQUEST is idempotent. All but COUNT, PATCH and TALLY also commute. Those build on a cell: a
replica that has not got it yet reports a **gap**, and the sender answers with the record, or with what the
replica lacks of it (`replication/deltas.py`). What cannot be merged exactly, because the body of an expired
record is gone, is a gap as well.
"""

from collections.abc import Callable, Iterable
from typing import Any

from trio_dynomite.data import elements
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.data.digests import mixed
from trio_dynomite.data.long_string import LONG, LongString, divided, joined
from trio_dynomite.data.merge import merge
from trio_dynomite.data.opaque import OpaqueBody
from trio_dynomite.data.record import (
    COUNTS,
    EXPIRES,
    EXPIRY,
    FLAGS_ORIGIN,
    STAMP,
    VALUE,
    Record,
    digest,
    has_body,
    is_absent_at_horizon,
    is_stripped,
    merge_counts,
    newest,
    with_body,
    with_expiry,
    written,
)
from trio_dynomite.data.stamp import NODE_BITS, pack, unpack
from trio_dynomite.data.types import unpack_body
from trio_dynomite.errors import ProtocolError

PUT, EXPIRE, COUNT, PATCH, RECORD, FLUSH, WHOLE, CELLS, GONE, DATES, TALLY, REQUEST, OFFER = range(13)
FIELDS = 6
"""Values per effect in a flat list."""

type Flat = list[Any]
"""The native core has a type of its own that behaves like this list."""


def newest_clock(effects: Flat) -> int:
    """Return the newest clock of some effects."""
    return max(effects[3::FIELDS]) if type(effects) is list else effects.newest_clock  # type: ignore[attr-defined, no-any-return]


def last_clock(effects: Flat) -> int:
    """Return the clock of the last effect."""
    return int(effects[-3]) if type(effects) is list else effects.last_clock  # type: ignore[attr-defined]


def bytes_of(effects: Flat | None) -> int:
    """Return the bytes that some effects have copied. Python's list only refers to the values."""
    return 0 if effects is None or type(effects) is list else effects.size  # type: ignore[attr-defined]


def first_of(effects: Flat) -> Flat:
    """Return at least the kind, slot and key of the first effect."""
    return effects if type(effects) is list else effects.first_effect()  # type: ignore[attr-defined]


def each_key(effects: Flat, first: int = 0) -> list[bytes]:
    """Return what each effect has in the place of its key, from the one with this index on."""
    return effects[first * FIELDS + 2 :: FIELDS] if type(effects) is list else effects.keys(first)  # type: ignore[attr-defined]


def keys_in(effects: Flat) -> list[bytes]:
    """Return the keys of some effects. A flush has an empty name in that place, but so may a key."""
    keys = each_key(effects)
    if b"" not in keys:
        return keys
    return [key for kind, key in zip(effects[::FIELDS], keys, strict=True) if kind != FLUSH]


def selected(effects: Flat, is_wanted: Callable[[Flat], bool]) -> Flat:
    """Return the effects that are wanted."""
    each = (effects[at : at + FIELDS] for at in range(0, len(effects), FIELDS))
    return [value for one in each if is_wanted(one) for value in one]


def drop_decoded(effects: Flat) -> None:
    """Free the second copy of all values, which the native core's effects keep once they were read."""
    if type(effects) is not list:
        cut(effects, len(effects))


def cut(effects: Flat, size: int) -> None:
    """Keep only the first values."""
    if type(effects) is list:
        del effects[size:]
    else:
        effects.cut(size)  # type: ignore[attr-defined]


def apply(
    record: Record,
    kind: int,
    stamp: int,
    payload: Any,
    expires_ms: int,
    horizon: int = 0,
    containers: Containers = MEMORY,
    *,
    may_divide: bool = True,
) -> Record | None:
    """Return `record` after an effect; the same object if nothing changed; None for a gap.

    An unknown element counts as absent at the `horizon`. A body is changed in place. `may_divide` is as in
    `patched`.
    """
    if kind == PUT:
        return _changed(record, written(stamp, payload, expires_ms))
    if kind in elements.ACTS:
        return elements.apply(record, kind, stamp, payload, expires_ms, horizon)
    if kind == EXPIRE:
        return _apply_expire(record, stamp, expires_ms)
    if kind == COUNT:
        return _apply_count(record, payload)
    if kind == PATCH:
        return _apply_patch(record, stamp, payload, expires_ms, may_divide)
    if kind == RECORD:
        return _changed(record, unpack_record(payload))
    if kind == WHOLE:
        return _changed(record, with_body(stamp, unpack_body(payload, containers), expires_ms))
    raise ProtocolError(f"effect of unknown kind {kind}; is the peer newer?")


def missing_base(record: Record, kind: int, stamp: int, payload: Any, horizon: int) -> int | None:
    """Whether `apply` may find a gap: None if not, else the timestamp that the effect builds on, or 0."""
    if kind == PATCH:
        parent = unpack(payload[0])
        return (
            parent if record[STAMP] < stamp and (record[STAMP] != parent or record[VALUE] is None) else None
        )
    if kind == COUNT and record[STAMP] < (base := unpack(payload[0])):
        return base
    if kind not in (EXPIRE, COUNT, *elements.ACTS) or stamp < record[STAMP]:
        return None
    if is_stripped(record) or type(record[COUNTS]) is int:
        return 0
    return elements.missing_base(record, kind, stamp, payload, horizon) if kind in elements.ACTS else None


def _changed(record: Record, other: Record) -> Record:
    merged = merge(record, other)
    return record if merged == record else merged


def _apply_expire(record: Record, stamp: int, expires_ms: int) -> Record | None:
    if stamp <= record[EXPIRY] or stamp < record[STAMP]:
        return record
    if is_stripped(record):
        return None  # and now it lives on
    return with_expiry(record, stamp, expires_ms)


def _apply_count(record: Record, payload: Any) -> Record | None:
    base, origin, sequence, total = unpack(payload[0]), unpack(payload[1]), payload[2], payload[3]
    if record[STAMP] != base and not (record[STAMP] > base and is_absent_at_horizon(record)):
        return record if record[STAMP] > base else None
    if is_stripped(record):
        return None  # it is counted on where it has not expired yet
    if origin == FLAGS_ORIGIN and (record[VALUE] is None or record[STAMP] != base):
        return None  # there is nothing here that they could mark
    return counted(record, origin, sequence, total)


def counted(record: Record, origin: int, sequence: int, total: int) -> Record:
    """`record` with an origin's running total; a total that is not news changes nothing."""
    if has_body(record) or type(record[COUNTS]) is int:
        return record  # another type has won meanwhile
    counts = merge_counts(record[COUNTS], ((origin, sequence, total),))
    if counts == record[COUNTS]:
        return record
    value = b"" if record[VALUE] is None else record[VALUE]
    return (record[STAMP], value, record[EXPIRY], record[EXPIRES], counts)


def _apply_patch(
    record: Record, stamp: int, payload: Any, expires_ms: int, may_divide: bool
) -> Record | None:
    if record[STAMP] >= stamp:
        return record
    value, body = record[VALUE], record[COUNTS]
    if record[STAMP] != unpack(payload[0]) or value is None:
        return None
    if type(value) is not str:
        if body is not None:
            return None
        value = patched(value, payload[1:], may_divide=may_divide)
        return _still_dated(record, written(stamp, value, expires_ms))
    if body.made or (type(body) is OpaqueBody and not body.fits(payload[1:])):
        return None
    body.apply(payload[1:])
    return _still_dated(record, with_body(stamp, body, expires_ms))


def _still_dated(before: Record, after: Record) -> Record:
    """Keep an expiry time that is newer than the patch but arrived before it."""
    if before[EXPIRY] <= after[STAMP]:
        return after
    return (after[STAMP], after[VALUE], before[EXPIRY], before[EXPIRES], after[COUNTS])


def patched(value: bytes | LongString, operation: Any, *, may_divide: bool) -> bytes | LongString:
    """`value` after a patch's operation: `append suffix` or `setrange offset piece`.

    A long one is divided into segments, unless storage takes it only as a whole."""
    if operation[0] == b"append":
        offset, piece = len(value), operation[1]
    elif operation[0] == b"setrange":
        offset, piece = operation[1], operation[2]
    else:
        raise ProtocolError(f"patch of unknown operation {operation[0]!r}; is the peer newer?")
    if isinstance(value, LongString):
        return value.with_piece(offset, piece)
    if may_divide and len(value) > LONG:
        return divided(value).with_piece(offset, piece)
    old = memoryview(value)
    return b"".join([old[:offset], bytes(max(0, offset - len(old))), piece, old[offset + len(piece) :]])


def pack_record(record: Record, only: Iterable[bytes] | None = None) -> list[Any]:
    """Encode a record as values for a frame; of a collection of cells `only` these elements, if given."""
    stamp, value, expiry, expires_ms, extra = record
    packed: Any = None
    if type(extra) is tuple:
        packed = [[pack(origin), seq, total] for origin, seq, total in extra]
    elif type(extra) is int:
        packed = pack(extra)
    elif extra is not None:
        packed = extra.pack() if only is None or not isinstance(extra, Cells) else extra.pack(only)
    return [pack(stamp), joined(value), pack(expiry) if expiry else b"", expires_ms, packed]


def unpack_record(packed: Any) -> Record:
    """Decode a record from a frame's values."""
    stamp, value, expiry, expires_ms, extra = packed
    if type(extra) is bytes:
        extra = unpack(extra)
    elif extra is not None and (not extra or type(extra[0]) is list):
        extra = tuple([(unpack(origin), seq, total) for origin, seq, total in extra])
    elif extra is not None:
        extra = unpack_body(extra)
    return (unpack(stamp), value, unpack(expiry), expires_ms, extra)


def record_effect(slot: int, key: bytes, record: Record, only: Iterable[bytes] | None = None) -> Flat:
    """Return an effect with the whole `record`, or with `only` these elements of a collection."""
    return [RECORD, slot, key, newest(record) >> NODE_BITS, pack_record(record, only), int(only is not None)]


def as_partial(effects: Flat) -> Flat:
    """Mark records as partial, since later effects may be sent before them. Return the same list."""
    effects[FIELDS - 1 :: FIELDS] = [int(kind == RECORD) for kind in effects[::FIELDS]]
    return effects


def is_whole_record(kind: int, expires_ms: int) -> bool:
    """Whether an effect has a record that fills a gap. A partial one has 1 instead of an expiry time."""
    return kind == RECORD and not expires_ms


def offer_effect(slot: int, key: bytes, record: Record) -> Flat:
    """Return an effect that makes a replica with another version of `record` ask for what it lacks."""
    return [OFFER, slot, key, newest(record) >> NODE_BITS, mixed(digest(record)), 0]
