"""Run a placed request on this node's copy."""

from libc.stdint cimport int64_t, uint8_t, uint64_t

from trio_dynomite.native.buffers cimport Buffer
from trio_dynomite.native.clients cimport ReplicaSet
from trio_dynomite.native.effects cimport Effects
from trio_dynomite.native.eviction cimport Evictor
from trio_dynomite.native.fields cimport Field
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.placing cimport Placer
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.server_cache cimport ServerCache
from trio_dynomite.native.table cimport Command

cdef class Runner:
    cdef Keyspace keyspace
    cdef Placer placer
    cdef Evictor evictor
    cdef ServerCache cache  # None unless the records are on a server
    cdef object executor, sender, notice, not_read
    cdef object host, clock  # those of the Python code
    cdef Field last, now_ms, lead_ms  # of that clock
    cdef Field store, string_max, event_classes  # of that keyspace
    cdef object event_letters  # those from which the keyspace has its classes of events
    cdef bint wants_events
    cdef bint is_in_transaction, has_held_time  # whether one runs, and whether the executor has had a part in it
    cdef bint is_pythons  # whether Python's clock has the newest timestamp, and not the core's copy
    cdef int64_t began_ms  # the time of Python's clock at `enter`
    cdef uint64_t least_clock  # that a new timestamp has at this time
    cdef Py_ssize_t noticed  # the number of written keys when blocked commands were last called
    cdef size_t grown  # the bytes by which all its requests so far have grown their batch or the table
    cdef bint has_news  # whether Python has something to send since `enter`

    cdef int enter(self) except -1
    cdef int leave(self) except -1
    cdef int to_python(self) except -1
    cdef int to_core(self) except -1
    cdef int keep_time(self) except -1
    cdef int _follow_time(self) except -1
    cdef int make_room(self, Request* request) except -1
    cdef int run(self, ReplicaSet replica_set, Request* request, Buffer* out, int resp) except -1
    cdef int wake(self) except -1
    cdef int _run_transaction(self, ReplicaSet replica_set, Request* request, Buffer* out, int resp) except -1
    cdef int run_natively(self, Effects effects, Command command, Request* request, Buffer* out, int resp) except -1
    cdef int _run_on_strings(self, Command command, Request* request, Buffer* out, int resp) except -1
    cdef int _run_on_collection(self, Command command, Request* request, Buffer* out, int resp) except -1
    cdef int _run_for_each(self, Command command, Request* request, Buffer* out, int resp) except -1
    cdef bint _has_expiry_event(self, int slot, const uint8_t* key, size_t size) except -1
    cdef int call(self, ReplicaSet replica_set, Command command, Request* request, Buffer* out, int resp) except -1
