"""Remove the values of expired records and fields; their timestamps stay.

Nothing is replicated for this: the expiry time is part of the record, and digests do not change.
"""

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.merge import refresh_value
from trio_dynomite.data.record import ABSENT, COUNTS, EXPIRES, VALUE, Record, shell
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.store import Store


def expire(store: Store, now_ms: int, limit: int) -> int:
    """Remove the values of up to `limit` expired records. Return how many keys were checked."""
    keys = list(store.expiry_index.take(now_ms, limit))
    expire_keys(store, keys, now_ms)
    return len(keys)


def expire_keys(store: Store, keys: list[bytes], now_ms: int) -> None:
    """Check the keys that were last taken from the calendar."""
    for key in keys:
        try:
            expire_key(store, key, now_ms)
        except UnreadableError as error:
            store.on_unreadable(error)
    store.checked_expiry()


def expire_key(store: Store, key: bytes, now_ms: int) -> None:
    """Remove what has expired of one key, or plan the next check."""
    if key in store.hidden.loans:  # the borrower may have changed its expiry time
        store.check_again(key, now_ms + 1)
        return
    slot = store.slot_of(key)
    record = store.records[slot].get(key, ABSENT)
    is_empty = record[VALUE] is None
    if is_empty and not isinstance(record[COUNTS], Cells):
        return
    if 0 < record[EXPIRES] <= now_ms:
        store.set(slot, key, shell(record))  # an empty one, too: others may have had it full
        if not is_empty:
            store.on_expired("expired", key)
        return
    if record[EXPIRES]:
        store.expiry_index.plan(key, record[EXPIRES])
    if isinstance(record[COUNTS], Cells) and record[COUNTS].due_ms:
        sweep(store, slot, key, record, now_ms)


def sweep(store: Store, slot: int, key: bytes, record: Record, now_ms: int) -> Record:
    """Return the record of a hash without its expired fields."""
    if record[COUNTS].sweep(now_ms):
        record = refresh_value(record)
        store.set(slot, key, record)
        store.on_expired("hexpired", key)
        if record[VALUE] is None:
            store.on_expired("del", key)
    elif record[COUNTS].due_ms:
        store.expiry_index.plan(key, record[COUNTS].due_ms)
    return record
