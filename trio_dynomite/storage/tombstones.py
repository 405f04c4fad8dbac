"""Collect tombstones that every replica has.

A tombstone is kept so that it can win over an older write that arrives late. When every replica has all
writes up to some time (`repair/tombstones.py` finds out), no older one can arrive. That time is the slot's
**horizon**, and tombstones that are as old are removed. An unknown key was absent at the horizon
(`Store.get`), so outdated records from a replica with a lower horizon are recognised.

Replicas raise a slot's horizon one after the other. Meanwhile, one may count up from a key's tombstone, and
another from the horizon. Both mean "from nothing" and are merged (`data/record.py`).

A **partial** horizon was decided without some replicas (`coordinator/limits/garbage.py`). These lack
tombstones that are gone, so they take it only after all records of the slot (`copy_afresh`).

A collection that has lost its last element keeps its expiry time for concurrent writes. Its primary ends that
time at the next horizon, and the following round removes the record. A partial horizon is part of its slot's
digest.

Source: Riak reaps tombstones when all primaries have answered with them; ScyllaDB's `tombstone_gc = repair`.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import compress, islice

from attrs import evolve, frozen

from trio_dynomite.data.cells import Cells, Element
from trio_dynomite.data.databases import is_hidden
from trio_dynomite.data.merge import refresh_value, still_counted
from trio_dynomite.data.record import ABSENT, COUNTS, EXPIRES, STAMP, VALUE, Record, digest, newest, tombstone
from trio_dynomite.data.stamp import CLOCKS_MS, MINORITY, NODE_MASK, is_partial, milliseconds
from trio_dynomite.storage.contract import KEYS_A_STEP
from trio_dynomite.storage.expiry import expire_key
from trio_dynomite.storage.store import Store

_LARGE = 1000
"""Collections with more elements are processed in several steps."""
_RECORDS_A_TOMBSTONE = 20


def has_garbage(store: Store, slot: int) -> bool:
    """Whether a slot may have tombstones."""
    return store.dead[slot] > 0 or slot in store.with_dead_cells


def slots_with_garbage(store: Store) -> set[int]:
    """Return the slots that may have tombstones."""
    dead = store.dead[:]
    return set(compress(range(len(dead)), dead)) | store.with_dead_cells


def worth_reading(store: Store, slots: set[int], records_max: int) -> set[int]:
    """Return those of some slots whose tombstones should be collected now.

    On disk, finding them reads the whole slot. Slots with few tombstones take turns, up to about
    `records_max` records; otherwise a few deletions would make each round read the whole disk."""
    if not store.walks_on_disk:
        return slots
    chosen = set()
    for slot in sorted(slots, key=store.horizons.__getitem__):
        size = len(store.records[slot])
        if size <= _RECORDS_A_TOMBSTONE * max(1, store.dead[slot]):
            chosen.add(slot)
        elif records_max >= 0:
            chosen.add(slot)
            records_max -= size
    return chosen


@frozen
class Page:
    """A large collection that is being processed, and where to continue."""

    slot: int
    key: bytes
    horizon: int
    cursor: int = 0


@frozen
class Sweep:
    """A huge slot that is being processed, and the keys that are left."""

    slot: int
    horizon: int
    keys: Iterator[bytes]


@frozen
class Emptied:
    """A collection that had no elements at the horizon, and is kept only for its expiry time.

    No replica may drop it by itself: its next write there would not end that time on the others."""

    key: bytes
    horizon: int


Left = Page | Sweep | Emptied


def raise_horizon(store: Store, slot: int, horizon: int) -> tuple[int, list[Left]]:
    """Set the horizon of `slot` and remove the tombstones up to it.

    Return how many records and elements were removed, and what is left to do."""
    if horizon <= store.horizons[slot]:
        return 0, []
    is_clean = not has_garbage(store, slot) and not (store.usage is not None and store.dated[slot])
    store.set_horizon(slot, horizon)
    if is_clean:
        return 0, []
    store.with_dead_cells.discard(slot)
    if store.is_huge(slot):
        return 0, [Sweep(slot, horizon, store.keys(slot))]
    gone, rest = 0, list[Left]()
    with store.beside_damage():
        gone, rest = _collect_all(store, slot, horizon, store.walk_garbage(slot, horizon))
    return gone, rest


def sweep(store: Store, left: Sweep) -> tuple[int, list[Left]]:
    """Process the next keys of a huge slot. The result is like that of `raise_horizon`."""
    gone, rest = 0, list[Left]()
    with store.beside_damage():
        keys = list(islice(left.keys, KEYS_A_STEP))
        gone, rest = _collect_all(store, left.slot, left.horizon, store.found(left.slot, keys))
        rest += [left] if keys else []
    return gone, rest


def _collect_all(
    store: Store, slot: int, horizon: int, records: Iterable[tuple[bytes, Record]]
) -> tuple[int, list[Left]]:
    gone, rest = 0, list[Left]()
    for key, record in [one for one in records if _may_be_garbage(one[1], horizon)]:
        if record[VALUE] is not None and 0 < record[EXPIRES] <= milliseconds(horizon):
            expire_key(store, key, milliseconds(horizon))  # other replicas collect what is left of it
            record = store.records[slot][key]
        body = record[COUNTS]
        if isinstance(body, Cells) and body.dead and body.live + body.dead > _LARGE:
            rest.append(Page(slot, key, horizon))
        else:
            gone += _collect(store, slot, key, record, horizon)
            if _is_emptied(record, horizon):
                rest.append(Emptied(key, horizon))
    return gone, rest


def _is_emptied(record: Record, horizon: int) -> bool:
    """Whether the record is as in `Emptied`, and does not expire soon anyway."""
    body = record[COUNTS]
    is_empty = isinstance(body, Cells) and not body.live and not body.dead
    return is_empty and newest(record) <= horizon and record[EXPIRES] > milliseconds(horizon) + CLOCKS_MS


def _may_be_garbage(record: Record, horizon: int) -> bool:
    """Whether the record has expired by `horizon`, or is or has a tombstone."""
    if record[VALUE] is None or 0 < record[EXPIRES] <= milliseconds(horizon):
        return True
    return isinstance(record[COUNTS], Cells) and record[COUNTS].dead > 0


def purge(store: Store, page: Page, limit: int) -> tuple[int, Page | None]:
    """Process about `limit` elements of a large collection. Return how many were removed, and what is
    left."""
    gone = cursor = 0
    with store.beside_damage():
        record = store.records[page.slot].get(page.key, ABSENT)
        if isinstance(body := record[COUNTS], Cells):
            following, cells = body.cells.page(page.cursor, limit)
            gone, cursor = _purge(store, page.slot, page.key, record, cells, page.horizon), following
    return gone, evolve(page, cursor=cursor) if cursor else None


def drop_until(
    store: Store, slot: int, horizon: int, keys: Iterable[bytes] | None = None, since: int | None = None
) -> int:
    """Remove everything in `slot`, or of these keys, that is as old as `horizon`, also live records. Return
    how many were changed.

    This is for a node whose records are older than a collection in which it had no part. Other replicas send
    what is still valid. With `since`, some counts stay (`still_counted`)."""
    records = store.scan(slot) if keys is None else store.found(slot, keys)
    return sum([_drop(store, slot, key, record, horizon, ABSENT, since) for key, record in records])


def copy_afresh(
    store: Store, slot: int, horizon: int, theirs: Mapping[bytes, Record], keys: Iterable[bytes] | None = None
) -> int:
    """Prepare `slot`, or these keys, for the partial horizon of a replica that has these records there.
    Return how many were changed.

    What is as old, and unknown there, was deleted, or written only here, and is removed. The rest stays,
    also tombstones, since the other replica may lack them. The caller sets the horizon, and merges `theirs`.

    A minority may lack quorum writes, so a collection that would lose elements to it is evicted whole."""
    own, touched = store.horizons[slot], 0
    if is_partial(own) and MINORITY in (own & NODE_MASK, horizon & NODE_MASK):
        touched += _evict_disputed(store, slot, theirs)
    for key, record in store.scan(slot) if keys is None else store.found(slot, keys):
        other, has_cells = theirs.get(key, ABSENT), isinstance(record[COUNTS], Cells)
        if horizon & NODE_MASK == MINORITY and is_hidden(key):
            continue  # a transaction of the other side may need it
        if horizon & NODE_MASK == MINORITY and _would_be_torn(record, horizon, other):
            store.set(slot, key, tombstone(max(newest(record), newest(other)) + 1))
            touched += 1
        elif other is not ABSENT:
            if has_cells and isinstance(other[COUNTS], Cells):
                touched += _drop(store, slot, key, record, horizon, other)
        elif has_cells or record[VALUE] is None:
            touched += _drop(store, slot, key, record, horizon, ABSENT)
        elif record[STAMP] < horizon:  # even if it was counted or got an expiry time since
            store.forget(slot, key)
            touched += 1
    return touched


def _would_be_torn(record: Record, horizon: int, other: Record) -> bool:
    """Whether `_drop` would remove live elements of a collection, and not the whole key."""
    body, theirs = record[COUNTS], other[COUNTS]
    if not isinstance(body, Cells):
        return False
    old = (one for one, cell in body.cells.items() if cell[VALUE] is not None and newest(cell) <= horizon)
    if isinstance(theirs, Cells):
        return any(theirs.cells.get(element) is None for element in old)
    return other is ABSENT and newest(record) > horizon and any(True for _ in old)


def _evict_disputed(store: Store, slot: int, theirs: Mapping[bytes, Record]) -> int:
    """Delete the keys of which this node may have deleted something, if both sides have collected without
    the other. That happens only if all keys may be evicted."""
    evicted = 0
    for key, other in theirs.items():
        mine = store.records[slot].get(key, ABSENT)
        if isinstance(other[COUNTS], Cells):
            is_disputed = digest(mine) != digest(other)
        else:
            is_disputed = mine is ABSENT and other[STAMP] < store.horizons[slot]
        if is_disputed and other[VALUE] is not None and not is_hidden(key):
            store.set(slot, key, tombstone(max(newest(mine), newest(other)) + 1))
            evicted += 1
    return evicted


def _drop(
    store: Store, slot: int, key: bytes, record: Record, horizon: int, kept: Record, since: int | None = None
) -> bool:
    """Remove what is as old as `horizon` of a record, except for the elements that `kept` has. Return whether
    there was any."""

    def left_of(old: Record) -> Record:
        return ABSENT if since is None else still_counted(old, horizon, since)

    if kept is ABSENT and newest(record) <= horizon:
        if (left := left_of(record)) is ABSENT:
            store.forget(slot, key)
        elif left != record:
            store.set(slot, key, left)
        return left != record
    body, before = record[COUNTS], store.digest_here(slot, key)
    if not isinstance(body, Cells):
        return False
    old = [(element, cell) for element, cell in body.cells.items() if newest(cell) <= horizon]
    if kept is not ABSENT:
        old = [one for one in old if kept[COUNTS].cells.get(one[0]) is None]
    old = [one for one in old if left_of(one[1]) != one[1]]
    for element, cell in old:
        if (left := left_of(cell)) is ABSENT:
            body.forget(element, cell)
        else:
            body.replace(element, cell, left)
    store.set(slot, key, refresh_value(record), before)
    return bool(old)


def _collect(store: Store, slot: int, key: bytes, record: Record, horizon: int) -> int:
    """Remove the tombstones of `record` up to `horizon`. Return how many records and elements went."""
    body, gone = record[COUNTS], 0
    if isinstance(body, Cells) and body.dead:
        gone = _purge(store, slot, key, record, body.cells.items(), horizon)
        record = refresh_value(record) if gone else record
    if record[VALUE] is None and _is_past(record, horizon) and not (isinstance(body, Cells) and body.dead):
        store.forget(slot, key)
        gone += 1
    return gone


def _purge(
    store: Store, slot: int, key: bytes, record: Record, cells: Iterable[Element], horizon: int
) -> int:
    """Remove those of a record's cells that are tombstones up to `horizon`. Return how many."""
    body, before = record[COUNTS], store.digest_here(slot, key)
    dead = [one for one in cells if one[1][VALUE] is None and _is_past(one[1], horizon)]
    for element, cell in dead:
        body.forget(element, cell)
    if dead:
        store.set(slot, key, refresh_value(record), before)
    elif body.dead:
        store.with_dead_cells.add(slot)
    return len(dead)


def _is_past(record: Record, horizon: int) -> bool:
    """Whether a record or cell, with its expiry time, is as old as `horizon`."""
    return newest(record) <= horizon and record[EXPIRES] <= milliseconds(horizon)
