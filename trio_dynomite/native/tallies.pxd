"""Statistics of the requests that the core has run."""

from libc.stdint cimport int64_t, uint8_t, uint64_t

from trio_dynomite.native.clients cimport Client
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.table cimport Command

cdef enum:
    BUCKETS = 96  # as in `server/statistics/durations.py`

ctypedef int64_t (*Stopwatch)() noexcept nogil

cdef class Tallies:
    cdef public int64_t slow_ns  # a request that takes so long is slow
    cdef public bint times_each  # whether native commands are timed one by one, too
    cdef object timer
    cdef Stopwatch stopwatch  # the loop's, which is quicker than `timer`; or NULL
    cdef int64_t lap_ns  # when the current lap began
    cdef list untimed  # the commands of that lap
    cdef int number  # its requests
    cdef list used  # the commands with calls
    cdef uint64_t[BUCKETS] waits  # the number of requests by waiting time
    cdef int64_t waited_ns  # the total of these times
    cdef uint64_t received, sent  # bytes that Python has not seen
    cdef list active  # clients with requests
    cdef list slow  # the arguments for `Core.on_slow`
    cdef list errors  # the errors for requests that had to wait
    cdef int64_t now_ns(self) except? -1
    cdef int count(self, Command command) except -1
    cdef int lap(self, Client client, const uint8_t* alone, size_t size) except -1
    cdef int count_requests(self, Client client, int number) except -1
    cdef int took(self, Client client, Command command, Request* request, int64_t ns) except -1
    cdef int _add(self, Command command, int calls, double usec) except -1
    cdef void answered(self, Client client, int64_t now_ns) noexcept
