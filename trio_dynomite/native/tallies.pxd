"""Statistics of the requests that the core has run."""

from libc.stdint cimport int64_t, uint8_t, uint64_t

from trio_dynomite.native.clients cimport Client
from trio_dynomite.native.commands cimport COMMANDS

cdef enum:
    SPANS = 48
    BUCKETS = 96  # as in `server/statistics/durations.py`

cdef struct Tally:
    uint64_t calls
    double usec
    uint64_t[SPANS] spans

cdef class Tallies:
    cdef public int64_t slow_ns
    cdef int[COMMANDS] counts  # of the read that is being served
    cdef int number  # their sum
    cdef Tally[COMMANDS] commands
    cdef uint64_t[BUCKETS] waits  # the number of requests by waiting time
    cdef int64_t waited_ns  # the total of these times
    cdef uint64_t received, sent  # bytes that Python has not seen
    cdef list active  # clients with requests
    cdef list slow
    cdef list errors  # (reply, how often) of the errors for requests that had to wait
    cdef int ran(self, Client client, int64_t ns, const uint8_t* data, size_t size) except -1
    cdef void answered(self, Client client, int64_t now_ns) noexcept
