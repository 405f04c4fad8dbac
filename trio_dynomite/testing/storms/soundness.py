"""Check that the derived data of a store matches its records.

Digests, counts of tombstones, the order of scores, expiry times and the expiry calendar are updated
incrementally. Here they are computed again and compared.
"""

from collections.abc import Iterator
from typing import Any

import xxhash

from trio_dynomite.data.cells import Cells, score_of
from trio_dynomite.data.containers import MEMORY
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import COUNTS, EXPIRES, STAMP, VALUE, Record, digest, has_body
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.testing.server import held_by, is_simulated


def plain(record: Record) -> Any:
    """A record as comparable values."""
    stamp, value, expiry, deadline, extra = record
    if not has_body(record):
        return (stamp, value, expiry, deadline, None if type(extra) is int else extra)
    if isinstance(extra, Cells):
        return (stamp, value, expiry, deadline, extra.kind, extra.made, sorted(extra.cells.items()))
    return (stamp, value, expiry, deadline, extra.pack())


def unsound(store: Any) -> Iterator[str]:
    """The errors in a store, as text. On a real storage server, slots with records must be loaded."""
    held = held_by(store) if isinstance(store, RemoteStore) and is_simulated(store) else None
    for slot, records in enumerate(store.records):
        if not records and not store.sums[slot] and not store.dead[slot]:
            continue
        found = list(records.items()) if held is None else held.get(slot, [])
        if len(records) != len(found):
            yield f"the count of keys in slot {slot} has drifted"
        weighed = sum([xxhash.xxh3_64_intdigest(key) * digest(record) for key, record in found])
        if (store.sums[slot] - weighed) & SUM_MASK:
            yield f"the digest of slot {slot} has drifted"
        if store.dead[slot] != sum([record[VALUE] is None for _, record in found]):
            yield f"the count of tombstones in slot {slot} has drifted"
        for key, record in found:
            for fault in (*_unsound_body(record), *_unplanned(store, slot, key, record)):
                yield f"{fault} at {key!r}: {plain(record)}"


def _unsound_body(record: Record) -> Iterator[str]:
    body = record[COUNTS]
    if has_body(record) and record[VALUE] not in (None, body.kind):
        yield "the type differs from that of the body"
    if not isinstance(body, Cells):
        return
    again = body.on(MEMORY)
    if (body.sum - again.sum) & SUM_MASK or (body.live, body.due_ms) != (again.live, again.due_ms):
        yield "the body's digest, size or first expiry time has drifted"
    if (record[VALUE] is not None) != (body.live > 0):
        yield "a value without elements, or elements without a value"
    if any(cell[STAMP] < record[STAMP] for _, cell in body.cells.items()):
        yield "a cell is older than the reset"
    yield from _unsound_orders(body)


def _unsound_orders(body: Cells) -> Iterator[str]:
    living = list(body.items())
    if body.kind == "zset" and list(body.scores()) != sorted([(score_of(c), member) for member, c in living]):
        yield "the order of scores has drifted"
    dated = sorted([(cell[EXPIRES], field) for field, cell in living if cell[EXPIRES]])
    if list(body.deadlines(body.live)) != dated:
        yield "the order of expiry times has drifted"


def _unplanned(store: Any, slot: int, key: bytes, record: Record) -> Iterator[str]:
    """Report a record whose expiry is not in the calendar."""
    due_ms = record[COUNTS].due_ms if isinstance(record[COUNTS], Cells) else 0
    first_ms = min(filter(None, (record[EXPIRES], due_ms)), default=0)
    if record[VALUE] is not None and first_ms and not store.expiry_index.has(key, slot, first_ms):
        yield "its expiry time is not in the calendar"
