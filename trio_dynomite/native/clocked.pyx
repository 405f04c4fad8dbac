"""A table as the cache of a store. Records leave as in a clock cache: a hand goes round the slots, and removes
those that were not used since it last came by."""

from libc.stdint cimport int64_t, uint32_t

from trio_dynomite.native.records cimport DELETED, IS_CHANGED, WAS_USED, Entry, Places, Source, Table

from trio_dynomite.native.records import Slot


cdef class Clocked(Source):
    """The source of a table that keeps about `bytes_max`."""

    def __init__(self, Table table not None, int64_t bytes_max) -> None:
        self.table, self.bytes_max = table, bytes_max
        self.slots = [Slot(table, slot) for slot in range(table.slot_count)]
        table.source = self

    @property
    def used(self) -> int:
        return self.table.used + self.table.garbage

    def record(self, int slot, bytes key not None):
        """Return the record of a key that the table does not have now, or None."""
        return self.slots[slot].get(key)

    def trim(self, int64_t taken=0) -> None:
        cdef int _
        for _ in range(2 * self.table.slot_count):
            if self.table.used + self.table.garbage + taken <= self.bytes_max:
                return
            self.hand = (self.hand + 1) % self.table.slot_count
            self.sweep(self.hand, WAS_USED | IS_CHANGED)

    def clear(self) -> None:
        cdef int slot
        for slot in range(self.table.slot_count):
            self.sweep(slot, IS_CHANGED)

    cdef bint lets_go(self, int slot, Entry* entry) except -1:
        """Return whether an entry may leave now. If so, it does."""
        raise NotImplementedError

    cdef int sweep(self, int slot, uint32_t kept) except -1:
        """Remove the entries of a slot that have none of the flags `kept`."""
        cdef Places* places = &self.table.places[slot]
        cdef uint32_t at = 0
        cdef Entry* entry
        while at < places.size:  # which is 0 after the last entry has gone
            entry = places.entries[at]
            if places.tags[at] <= DELETED:
                pass
            elif entry.listed & kept:
                entry.listed &= ~WAS_USED
            elif self.lets_go(slot, entry):
                self.table.forget_at(slot, at)
            at += 1
        return 0
