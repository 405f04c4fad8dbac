"""Collect tombstones that every replica has.

A tombstone is kept so that it can win over an older write that arrives late. When every replica has all
writes up to some time (`repair/tombstones.py` finds out), no older one can arrive. That time is the slot's
**cutoff**, and tombstones that are as old are removed. An unknown key was absent at the cutoff (`Store.get`),
so outdated records from a replica with a lower cutoff are recognised.

Replicas raise a slot's cutoff one after the other. Meanwhile, one may count up from a key's tombstone, and
another from the cutoff. Both mean "from nothing" and are merged (`data/record.py`).

Source: Riak reaps tombstones when all primaries have answered with them; ScyllaDB's `tombstone_gc = repair`.
"""

from collections.abc import Iterable

from attrs import evolve, frozen

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.merge import refresh_value
from trio_dynomite.data.record import ABSENT, COUNTS, EXPIRES, VALUE, Record, newest
from trio_dynomite.data.stamp import milliseconds
from trio_dynomite.storage.store import Store

_LARGE = 1000
"""Collections with more elements are processed in several steps."""


def has_garbage(store: Store, slot: int) -> bool:
    """Whether a slot may have tombstones."""
    return store.dead[slot] > 0 or slot in store.with_dead_cells


def slots_with_garbage(store: Store) -> set[int]:
    """Return the slots that may have tombstones."""
    return {slot for slot, count in enumerate(store.dead[:]) if count > 0} | store.with_dead_cells


@frozen
class Page:
    """A large collection that is being processed, and where to continue."""

    slot: int
    key: bytes
    cutoff: int
    cursor: int = 0


def raise_cutoff(store: Store, slot: int, cutoff: int) -> tuple[int, list[Page]]:
    """Set the cutoff of `slot` and remove the tombstones up to it.

    Return how many records and elements were removed, and the large collections that are left to `purge`."""
    if cutoff <= store.cutoffs[slot]:
        return 0, []
    is_clean = not has_garbage(store, slot)
    store.set_cutoff(slot, cutoff)
    if is_clean:
        return 0, []
    store.with_dead_cells.discard(slot)
    gone, pages = 0, []
    for key, record in store.scan(slot):
        body = record[COUNTS]
        if isinstance(body, Cells) and body.dead and body.live + body.dead > _LARGE:
            pages.append(Page(slot, key, cutoff))
        else:
            gone += _collect(store, slot, key, record, cutoff)
    return gone, pages


def purge(store: Store, page: Page, limit: int) -> tuple[int, Page | None]:
    """Process about `limit` elements of a large collection. Return how many were removed, and what is
    left."""
    record = store.records[page.slot].get(page.key, ABSENT)
    body = record[COUNTS]
    if not isinstance(body, Cells):
        return 0, None
    before = store.digest_here(page.slot, page.key)
    cursor, cells = body.cells.page(page.cursor, limit)
    gone = _purge(body, cells, page.cutoff)
    if gone:
        store.set(page.slot, page.key, refresh_value(record), before)
    if not cursor:
        return gone, None
    return gone, evolve(page, cursor=cursor)


def drop_until(store: Store, slot: int, cutoff: int) -> int:
    """Remove everything in `slot` that is as old as `cutoff`, also live records. Return how many were
    changed.

    This is for a node whose records are older than a collection in which it had no part. Other replicas send
    what is still valid."""
    touched = 0
    for key, record in store.scan(slot):
        body, before = record[COUNTS], store.digest_here(slot, key)
        if newest(record) <= cutoff:
            store.forget(slot, key)
        elif isinstance(body, Cells):
            old = [(element, cell) for element, cell in body.cells.items() if newest(cell) <= cutoff]
            for element, cell in old:
                body.forget(element, cell)
            store.set(slot, key, refresh_value(record), before)
        else:
            continue
        touched += 1
    return touched


def _collect(store: Store, slot: int, key: bytes, record: Record, cutoff: int) -> int:
    """Remove the tombstones of `record` up to `cutoff`. Return how many records and elements were removed."""
    body, gone = record[COUNTS], 0
    if isinstance(body, Cells) and body.dead:
        before = store.digest_here(slot, key)
        gone = _purge(body, body.cells.items(), cutoff)
        if gone:
            record = refresh_value(record)
            store.set(slot, key, record, before)
        elif body.dead:
            store.with_dead_cells.add(slot)
    if record[VALUE] is None and _is_past(record, cutoff) and not (isinstance(body, Cells) and body.dead):
        store.forget(slot, key)
        gone += 1
    return gone


def _purge(body: Cells, cells: Iterable[tuple[bytes, Record]], cutoff: int) -> int:
    """Remove the elements that are tombstones up to `cutoff`. Return how many."""
    dead = [one for one in cells if one[1][VALUE] is None and _is_past(one[1], cutoff)]
    for element, cell in dead:
        body.forget(element, cell)
    return len(dead)


def _is_past(record: Record, cutoff: int) -> bool:
    """Whether a record or cell, with its expiry time, is as old as `cutoff`."""
    return newest(record) <= cutoff and record[EXPIRES] <= milliseconds(cutoff)
