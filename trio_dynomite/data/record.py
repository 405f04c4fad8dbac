"""A record: everything that a replica knows of one key, and the merge of strings.

A string's record is one cell (a value under a timestamp), its expiry time and, if it was counted, a running
total per origin. It is a plain tuple of atoms, because Python's garbage collector ignores those, so a million
keys cause no pauses. A cell of a hash, a set or a sorted set is such a tuple, too.

    (stamp, value, expiry_stamp, expires_ms, counts)

Only this module and the hot paths depend on the positions. Others use `written`, `with_body`, `tombstone`,
`with_expiry` and the functions that read a record.

The record of another type has the type's name as its value (None without elements) and its **body** in the
last place (`types.py`). `merge.py` merges those. For hashes, sets and sorted sets, `stamp` is the reset:
older cells are dead. Any other body is one cell that is replaced or patched, and `stamp` is its timestamp, as
for a string. If an expired record of the first kind lost its body, the last place holds the timestamp `made`
of that body.

* Writing a string replaces it completely, so the cell's timestamp is also the record's reset: everything
  older is dead. A value of None is a tombstone, or what is left of an expired record.
* The value of a long string that was patched may be a `long_string.LongString`. `text` returns its bytes.
* `expires_ms` is the expiry time, 0 if there is none. `expiry_stamp` says when it was set, and is 0 or at
  least `stamp`.
* `counts` is None or a tuple of (origin, sequence, total), sorted by origin. The totals add to the value
  under `stamp`. For each origin the larger sequence wins, so a total may arrive late, twice, or without
  earlier ones.
* The total of origin 0, which is no node's, is not a count but the **client flags** of the value
  (`Keyspace.put_item`). They are written with the value, under sequence 1. Later changes under the same
  timestamp must all be the same, so that a sequence always has the same flags.
* A value that was counted up **from nothing** is b"" (a cell of a sorted set 0, not 0.0) with counts. Its
  base is the timestamp at which it is known to be absent. Where the tombstone was collected that is a GC
  horizon (`storage/tombstones.py`), and the counts on both bases belong together.
* An expired record keeps its timestamps and loses only its value, so replicas agree without a message,
  whenever each of them notices. Readers do not see it.

`merge_cells` is commutative, associative and idempotent; a property test checks that.
"""

from typing import Any, Final

import xxhash

from trio_dynomite.data.long_string import LONG, LongString, joined
from trio_dynomite.data.stamp import NODE_BITS, NODE_MASK, is_horizon, pack
from trio_dynomite.errors import WrongTypeError

WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"

type Count = tuple[int, int, int]
"""(origin, sequence, total): `origin` is the timestamp at which a run of a node began."""
type Record = tuple[int, Any, int, int, Any]

STAMP: Final = 0
VALUE: Final = 1
EXPIRY: Final = 2
EXPIRES: Final = 3
COUNTS: Final = 4
ABSENT: Record = (0, None, 0, 0, None)

FLAGS_ORIGIN: Final = 0
"""The origin of the count that holds the client flags."""

_EXPIRY_WEIGHT = 0xC2B2AE3D27D4EB4F  # odd, and tells the expiry's stamp from the value's
DIGEST_MASK = (1 << 64) - 1


def written(stamp: int, value: Any, expires_ms: int = 0, extra: Any = None) -> Record:
    """Make the record (or cell) of a value written at `stamp`; `extra` is its body or counts."""
    return (stamp, value, stamp if expires_ms else 0, expires_ms, extra)


def with_body(stamp: int, body: Any, expires_ms: int = 0) -> Record:
    """Make the record of a whole value with a body, such as a list, written at `stamp`."""
    return (stamp, body.kind, stamp if expires_ms else 0, expires_ms, body)


def tombstone(stamp: int) -> Record:
    """Make the record (or cell) of what is absent since `stamp`."""
    return (stamp, None, 0, 0, None)


def with_expiry(record: Record, stamp: int, expires_ms: int) -> Record:
    """Return `record` with the expiry time that was set at `stamp`; 0: none."""
    return (record[STAMP], record[VALUE], stamp, expires_ms, record[COUNTS])


def merge_cells(a: Record, b: Record) -> Record:
    """Merge two strings' records, or two cells."""
    newer, older = (a, b) if a[STAMP] >= b[STAMP] else (b, a)
    stamp, value, _, _, counts = newer
    if older[STAMP] == stamp:
        value = older[VALUE] if value is None else value
        counts = merge_counts(counts, older[COUNTS])
    elif is_horizon(stamp) and is_from_nothing(older):
        value, counts = older[VALUE], merge_counts(counts, older[COUNTS])
    expiry, expires_ms = max((a[EXPIRY], a[EXPIRES]), (b[EXPIRY], b[EXPIRES]))
    if expiry < stamp:
        expiry = expires_ms = 0
    return (stamp, value, expiry, expires_ms, counts)


def is_from_nothing(record: Record) -> bool:
    """Whether the value was counted up from nothing."""
    return is_counted(record[COUNTS]) and _is_nothing(record[VALUE])


def is_counted(counts: Any) -> bool:
    """Whether `counts` has a count, and not only client flags."""
    return type(counts) is tuple and counts[-1][0] != FLAGS_ORIGIN


def client_flags(record: Record) -> int:
    """Return the client flags of a string's record; 0 if it has none."""
    counts = record[COUNTS]
    return int(counts[0][2]) if type(counts) is tuple and counts[0][0] == FLAGS_ORIGIN else 0


def flags_count(number: int) -> tuple[Count, ...] | None:
    """Return the counts of a value written with these client flags."""
    return ((FLAGS_ORIGIN, 1, number),) if number else None


def version(record: Record) -> int:
    """Return 64 bits that grow with every change of a string's value, equal on all replicas and never 0.

    Client flags and expiry times do not change it.
    """
    stamp, _, _, _, counts = record
    if counts is None:
        return int((stamp >> NODE_BITS) << 5 | stamp & 31) & DIGEST_MASK
    steps = sum([count[1] for count in counts if count[0] != FLAGS_ORIGIN])
    return int(((stamp >> NODE_BITS) + steps) << 5 | stamp & 31) & DIGEST_MASK


def is_absent_at_horizon(record: Record) -> bool:
    """Whether the base of the counts is only that the key was absent at a GC horizon.

    A replica that counts on an older base has not collected the tombstone yet, and means the same.
    """
    return is_horizon(record[STAMP]) and _is_nothing(record[VALUE])


def _is_nothing(value: Any) -> bool:
    """Whether the counts have no base value. A score of 0.0 is one."""
    return not value and type(value) is not float


def merge_counts(a: tuple[Count, ...] | None, b: tuple[Count, ...] | None) -> tuple[Count, ...] | None:
    """Per origin the larger sequence."""
    if a is None or b is None or a == b:
        return b if a is None else a
    best: dict[int, Count] = {}
    for count in (*a, *b):
        held = best.get(count[0])
        if held is None or held[1] < count[1]:
            best[count[0]] = count
    return tuple(sorted(best.values()))


def digest(record: Record) -> int:
    """Return a sum that is equal for equal records; for a record that was only set, its timestamp.

    The sum of a slot is updated by the differences of these. `digests.py` reduces sums to 64 bits.
    """
    stamp, _, expiry, _, extra = record
    total = stamp + expiry * _EXPIRY_WEIGHT if expiry else stamp
    if extra is None or type(extra) is int:
        return total
    if type(extra) is tuple:
        return int(total + sum([_origin_weight(origin) * sequence for origin, sequence, _ in extra]))
    return total + int(extra.digest)


def _origin_weight(origin: int) -> int:
    return xxhash.xxh3_64_intdigest(pack(origin)) | 1


def newest(record: Record) -> int:
    """Return the newest timestamp in `record`."""
    return max(record[STAMP], record[EXPIRY], made(record))


def author(record: Record) -> int:
    """Return the id of a node that has written `record`. Increments leave their id only in the counts."""
    return int(record[COUNTS][-1][0] if is_counted(record[COUNTS]) else newest(record)) & NODE_MASK


def made(record: Record) -> int:
    """Return the newest timestamp among the cells of a hash, set or sorted set; 0 for other records."""
    extra = record[COUNTS]
    if extra is None or type(extra) is tuple:
        return 0
    return int(extra if type(extra) is int else extra.made)


def has_body(record: Record) -> bool:
    """Whether this is the record of a collection."""
    return record[COUNTS] is not None and type(record[COUNTS]) not in (tuple, int)


def is_long_string(record: Record) -> bool:
    """Whether it has a long string, in either form, whose changes are sent as patches."""
    value = record[VALUE]
    return record[COUNTS] is None and isinstance(value, bytes | LongString) and len(value) > LONG


def is_stripped(record: Record) -> bool:
    """Whether it (or a cell) expired and lost its value. A node with a slower clock may still have it."""
    return record[VALUE] is None and record[EXPIRES] > 0 and not has_body(record)


def is_live(record: Record, now_ms: int) -> bool:
    """Whether a reader sees this record at `now_ms`."""
    return record[VALUE] is not None and not 0 < record[EXPIRES] <= now_ms


def total(record: Record) -> int:
    """Return the number that a counted record represents."""
    counts = record[COUNTS] or ()
    base = int(joined(record[VALUE]) or 0)
    return int(base + sum([count[2] for count in counts if count[0] != FLAGS_ORIGIN]))


def text(record: Record) -> bytes:
    """Return the string of a live record. Raises CommandError if it has another type."""
    counts = record[COUNTS]
    if counts is None:
        return joined(record[VALUE])
    if type(counts) is not tuple:
        raise WrongTypeError(WRONG_TYPE)
    return b"%d" % total(record) if is_counted(counts) else joined(record[VALUE])


def kind(record: Record) -> str:
    """Return the type of a live record, as in TYPE."""
    return record[VALUE] if type(record[VALUE]) is str else "string"


def shell(record: Record) -> Record:
    """Remove the value of an expired record, to save memory. The digest of a string or a cell stays the
    same."""
    extra = record[COUNTS]
    if has_body(record):
        extra = made(record) or None
    return (record[STAMP], None, record[EXPIRY], record[EXPIRES], extra)
