"""The memory of a table's keys, their uses, and the choice of a key to evict."""

from libc.stdint cimport int64_t, uint32_t, uint64_t

from trio_dynomite.native.records cimport Entry, Item, Table

cdef enum:
    KEPT = 16

cdef struct Candidate:
    uint64_t worth
    uint32_t at  # in `Table.listed`

cdef class Judge:
    cdef bint allows(self, Entry* entry) except -1

cdef class Usage:
    cdef Table table
    cdef readonly object clock
    cdef public int64_t limit
    cdef public uint64_t log_factor, decay_minutes
    cdef public int draws
    cdef readonly bint by_frequency
    cdef public set read
    cdef public int reads_left
    cdef int order
    cdef bint only_volatile
    cdef uint64_t state  # of the random numbers
    cdef Candidate[KEPT] kept  # the most valuable first
    cdef int kept_count
    cdef uint32_t walk_at

    cdef int64_t excess(self) noexcept
    cdef int wrote(self, int slot, Entry* entry, int64_t now_ms) except -1
    cdef int was_read(self, Entry* entry, int64_t now_ms) except -1
    cdef Entry* choose(self, Judge judge, int64_t now_ms) except? NULL
    cdef Item* _count(self, int slot, Entry* entry) except? NULL
    cdef void _use(self, Item* item, int64_t now_ms) noexcept
    cdef uint64_t _frequency(self, Item* item, int64_t now_ms) noexcept
    cdef uint64_t _worth(self, uint32_t at, int64_t now_ms) noexcept
    cdef int _keep(self, uint32_t at, uint64_t worth, Judge judge) except -1
    cdef uint32_t _below(self, uint64_t bound) noexcept
    cdef Item* _item(self, int slot, bytes key) except? NULL
