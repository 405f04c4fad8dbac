"""The cached records of a store on a server."""

from libc.stdint cimport int64_t, uint8_t, uint32_t

from trio_dynomite.native.clocked cimport Clocked
from trio_dynomite.native.records cimport Entry
from trio_dynomite.native.requests cimport Request

cdef enum Home:  # as in `storage/remote/split.py`
    IN_MEMORY = 0
    ON_SERVER = 1
    AWAITED = 2

cdef class ServerCache(Clocked):
    cdef object cache, home_of, plan, refusal
    cdef list listed  # the store's slots
    cdef dict pins
    cdef frozenset passed
    cdef list changed, outgrown
    cdef int64_t body_max  # bytes
    cdef uint32_t sent, answered  # numbers of sendings

    cdef Home find_home(self, int slot, const uint8_t* key, size_t size) except? AWAITED
    cdef bint is_here(self, Request* request, int slot, int at) except -1
    cdef bint may_fetch(self, Request* request, bint is_compared) except -1
    cdef bint begin_overwrite(self, Request* request) except -1
    cdef int end_overwrite(self, Request* request) except -1
    cdef bint has_others_changed(self) except -1
    cdef Entry* _held(self, int slot, bytes key) except? NULL
    cdef bint _fits(self, bytes key, tuple record) except -1
    cdef Entry* _keep(self, int slot, bytes key, tuple record) except NULL
    cdef int _count(self, int slot, bytes key, Entry* entry) except -1
    cdef int _weigh(self, Entry* entry, tuple record) except -1
    cdef bint _is_sent(self, Entry* entry) noexcept
