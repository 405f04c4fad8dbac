"""Remove the values of expired records and fields; their timestamps stay.

Nothing is replicated for this: the expiry time is part of the record, and digests do not change.

Many fields may expire together. They are removed in slices, and `views.ExpiringHashView` hides the rest.
"""

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.merge import refresh_value
from trio_dynomite.data.record import ABSENT, COUNTS, EXPIRES, VALUE, Record, newest, shell
from trio_dynomite.data.stamp import milliseconds
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.store import Store

FIELDS_A_SLICE = 512
"""A hash with no more fields loses its expired ones together, with one event."""


def expire(store: Store, now_ms: int, limit: int) -> int:
    """Remove the values of up to `limit` expired records. Return how many keys were checked."""
    keys = list(store.expiry_index.take(now_ms, limit))
    expire_keys(store, keys, now_ms, {}, FIELDS_A_SLICE)
    return len(keys)


def expire_keys(
    store: Store, keys: list[bytes], now_ms: int, unfinished: dict[bytes, None], fields: int
) -> None:
    """Check the keys that were last taken from the calendar, and remove about so many fields.

    `unfinished` has the hashes with more expired fields, and these come first. They stay in the calendar."""
    taken = dict.fromkeys(keys)
    for key in unfinished | taken:
        if fields <= 0 and key not in taken:
            continue
        unfinished.pop(key, None)
        try:
            removed, due_ms = expire_key(store, key, now_ms, max(fields, FIELDS_A_SLICE) if fields > 0 else 0)
        except UnreadableError as error:
            store.on_unreadable(error)
            continue
        fields -= removed
        if 0 < due_ms <= now_ms:
            store.check_again(key, due_ms)
            unfinished[key] = None
    store.checked_expiry()


def expire_key(store: Store, key: bytes, now_ms: int, fields_max: int | None = None) -> tuple[int, int]:
    """Remove what has expired of one key, or plan the next check. Return how many fields were removed, and
    the earliest expiry time of the others, or 0."""
    if key in store.hidden.loans:  # the borrower may have changed its expiry time
        store.check_again(key, now_ms + 1)
        return 0, 0
    slot = store.slot_of(key)
    record = store.records[slot].get(key, ABSENT)
    is_empty, body = record[VALUE] is None, record[COUNTS]
    if is_empty and not isinstance(body, Cells):
        return 0, 0
    if 0 < record[EXPIRES] <= now_ms:
        store.set(slot, key, shell(record))  # an empty one, too: others may have had it full
        if not is_empty:
            store.on_expired("expired", key)
        return 0, 0
    if record[EXPIRES]:
        store.expiry_index.plan(key, record[EXPIRES])
    if not isinstance(body, Cells) or not body.due_ms:
        return 0, 0
    if fields := body.expired(now_ms, fields_max):
        strip(store, slot, key, record, fields)
    else:
        store.expiry_index.plan(key, body.due_ms)
    return len(fields), body.due_ms


def strip(store: Store, slot: int, key: bytes, record: Record, fields: list[bytes]) -> Record:
    """Remove the values of some expired fields of a hash, and return its record."""
    if fields:
        body = record[COUNTS]
        is_deleted = len(fields) == body.live and not _was_emptied(body, fields)
        body.strip(fields)
        record = refresh_value(record)
        store.set(slot, key, record)
        store.on_expired("hexpired", key)
        if is_deleted:
            store.on_expired("del", key)
    return record


def _was_emptied(body: Cells, fields: list[bytes]) -> bool:
    """Whether another field was removed after these last ones had expired. That command has published the
    deletion of the key, maybe on another node."""
    cells = filter(None, map(body.get, reversed(fields)))
    return all(cell[EXPIRES] <= milliseconds(body.made) and newest(cell) != body.made for cell in cells)
