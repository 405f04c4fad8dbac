"""The core: requests go in as bytes, and replies come out."""

from libc.stdint cimport int64_t, uint8_t, uint64_t

from trio_dynomite.native.buffers cimport Buffer
from trio_dynomite.native.clients cimport Bundle, Client, Route
from trio_dynomite.native.commands cimport Command
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.ring cimport Ring
from trio_dynomite.native.tallies cimport Tallies

cdef class Core:
    cdef readonly Keyspace keyspace
    cdef readonly Tallies tallies
    cdef public bint is_on  # whether it may run the requests of clients
    cdef public bint pauses_writes  # CLIENT PAUSE WRITE
    cdef public object show  # for MONITOR: called with a session and the requests that the core has taken; or None
    cdef list unshown  # the arguments for those calls
    cdef object host  # the keyspace of the Python code
    cdef object turn, sender
    cdef object event_letters  # those from which the keyspace has its classes of events
    cdef size_t bulk_max
    cdef int multibulk_max
    cdef Ring ring
    cdef list routes
    cdef list answered  # clients with unsent replies
    cdef readonly list resumed  # clients with requests that have to go on in Python
    cdef list bundles
    cdef bint has_effects  # whether the sender has learned of new writes since `enter`
    cdef Buffer names  # the names of the running request's keys, if its client is in a numbered database
    cdef int64_t turn_ms, turn_ns  # the wall clock and the monotonic one when Python's turn began
    cdef double steady_ms  # the clock of deadlines at that time
    cdef int64_t offset_ms, lead_ms  # from the wall clock to the keyspace's time, and on to that of timestamps
    cdef int64_t now_ns
    cdef uint64_t least_clock  # that a new timestamp has at this time

    cdef int enter(self) except -1
    cdef int leave(self) except -1
    cdef bint advance(self, int64_t now_ms, int64_t now_ns) noexcept
    cdef bint needs_python(self) noexcept
    cpdef bint may_serve(self, Client client) noexcept
    cdef Py_ssize_t run(self, Client client, const uint8_t* data, size_t size) except -1
    cdef int _run_request(self, Client client, Command* command, Request* request) except -1
    cdef bint _is_within_limits(self, Request* request) noexcept
    cdef int _name_keys(self, Client client, Command* command, Request* request) except -1
    cdef int _run_on(
        self, Route route, Command* command, int slot, Request* request, Buffer* out, int resp
    ) except -1
    cdef bint _has_expiry_event(self, int slot, const uint8_t* key, size_t size) except -1
    cdef int _run_for_many(self, Client client, Command* command, Request* request) except -1
    cdef int _divide(self, Client client, Command* command, Route route, int slot, Request* request) except -1
    cdef Bundle _bundle(self, Route route, int need, Client client, int part)
    cdef int _one_less(self, Client client) except -1
    cdef int _complete(self, Client client) except -1
