"""The calendar of a table (`storage.expiry_index.Calendar`), and the removal of expired strings."""

cimport cython
from libc.stdint cimport int64_t, uint8_t

from math import inf

from trio_dynomite.native.buffers cimport Buffer, add, release
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.records cimport (
    HAS_VALUE, IS_COUNTED, IS_OBJECT, MOMENT_MS, SLOT_BITS, SLOT_MASK, Count, Date, Entry, Item, Stamp, Table,
    count_of, date_of, key_of, planned_at, set_count, set_date,
)


@cython.final
cdef class Calendar:
    """Lists the keys to check, by time. A key must have its record before it is planned."""

    cdef Keyspace keyspace
    cdef Table table
    cdef object slot_of
    cdef Buffer key

    def __init__(self, Keyspace keyspace not None, slot_of) -> None:
        self.keyspace, self.table, self.slot_of = keyspace, keyspace.table, slot_of

    def __dealloc__(self) -> None:
        release(&self.key)

    def __len__(self) -> int:
        return self.table.due.count

    @property
    def next_ms(self):
        return (self.table.due.items[0].word >> SLOT_BITS) * MOMENT_MS if self.table.due.count else inf

    def plan(self, bytes key not None, int64_t expires_ms) -> None:
        cdef int slot = self.table.checked(self.slot_of(key))
        cdef Entry* entry = self.table.find(slot, key, len(key))
        if entry != NULL:
            self.table.plan(slot, entry, expires_ms)

    def discard(self, key) -> None:
        """Do nothing: the table does that when the record is removed."""

    def has(self, bytes key not None, int slot, expires_ms) -> bool:
        cdef Entry* entry = self.table.find(self.table.checked(slot), key, len(key))
        return entry != NULL and planned_at(entry) != 0

    def all_keys(self) -> set[bytes]:
        cdef Item* items = self.table.due.items
        return {key_of(items[at].entry)[:items[at].entry.key_size] for at in range(self.table.due.count)}

    def take(self, int64_t now_ms, Py_ssize_t limit):
        cdef list keys = []
        cdef Item item
        while len(keys) < limit and self._take(now_ms, &item):
            keys.append(key_of(item.entry)[:item.entry.key_size])
        return iter(keys)

    def strip(self, store, int64_t now_ms, Py_ssize_t strings_max, Py_ssize_t others_max):
        """As `Store.strip_expired`."""
        cdef list others = []
        cdef Py_ssize_t stripped = 0
        cdef int64_t expires_ms
        cdef Item item
        self.keyspace.look_at_watchers(store)
        while strings_max > 0 and len(others) < others_max and self._take(now_ms, &item):
            if item.entry.form & IS_OBJECT or self.keyspace.is_locked(key_of(item.entry), item.entry.key_size):
                others.append(key_of(item.entry)[:item.entry.key_size])
                continue
            strings_max -= 1
            expires_ms = date_of(item.entry).expires_ms
            if 0 < expires_ms <= now_ms:
                self._strip(item.word & SLOT_MASK, item.entry)
                stripped += 1
            elif expires_ms:
                self.table.plan(item.word & SLOT_MASK, item.entry, expires_ms)
        return stripped, others

    cdef bint _take(self, int64_t now_ms, Item* item) noexcept:
        """Remove the first item, if it is due."""
        cdef Table table = self.table
        table.next_moment = now_ms // MOMENT_MS + 1
        if not table.due.count or <int64_t>(table.due.items[0].word >> SLOT_BITS) >= table.next_moment:
            return False
        item[0] = table.due.items[0]
        table.unplan(item.entry)
        return True

    cdef int _strip(self, int slot, Entry* entry) except -1:
        """Remove the value of a string, as `data.record.shell` does."""
        cdef Stamp stamp = Stamp(entry.clock, entry.node)
        cdef Date date = date_of(entry)
        cdef Count count = count_of(entry)
        cdef size_t size = entry.key_size
        self.key.size = 0
        add(&self.key, key_of(entry), size)
        add(&self.key, b"", 1)  # so that an empty key has an address, too
        self.table.date(slot, entry, -1)
        entry = self.table.renew(slot, self.key.data, size, entry, <uint8_t>(entry.form & ~HAS_VALUE), 0)
        entry.clock, entry.node = stamp.clock, stamp.node
        set_date(entry, date)
        if entry.form & IS_COUNTED:
            set_count(entry, count)
        self.table.dead[slot] += 1
        return self.keyspace.note(self.key.data, size)
