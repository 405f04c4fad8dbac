"""Whether the core may take a request, the names of its keys, and their replica set."""

from libc.stdint cimport uint8_t

from trio_dynomite.native.buffers cimport Buffer, Packed
from trio_dynomite.native.clients cimport Client, ReplicaSet
from trio_dynomite.native.collections cimport UNSURE, Supply
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.ring cimport Ring
from trio_dynomite.native.table cimport Command, Commands

cdef class Placer:
    cdef Keyspace keyspace
    cdef Commands commands
    cdef object prepare
    cdef size_t bulk_max, argument_bytes
    cdef public double input_max  # `limits.client_input`, which CONFIG SET may raise beyond any integer type
    cdef int multibulk_max
    cdef Ring ring
    cdef list replica_sets
    cdef list homes  # as in `set_homes`
    cdef ReplicaSet several  # stands for the replica sets of keys that have more than one
    cdef Command asked  # the command of the last request as its client sent it
    cdef list words, keys  # the arguments and keys of the last request that Python has prepared; else None
    cdef set scripts  # those that it has let pass as they are since `Runner.enter`, and whether for a client
    cdef Buffer names  # those of the last request's keys, if its client is in a numbered database
    cdef list queued  # the commands of the last transaction
    cdef Buffer queue, queued_keys
    cdef Buffer spelled  # the requests of the last one that came in pieces, as a client sends them

    cdef ReplicaSet place(self, Client client, Request* request)
    cdef ReplicaSet place_pop(self, Client client, Request* request)
    cdef Supply supply_at(self, Request* request, int at) except? UNSURE
    cdef ReplicaSet _place_keys(self, Client client, Request* request)
    cdef bint _is_known_script(self, Client client, Request* request) except -1
    cdef ReplicaSet place_items(self, Client client, Request* request)
    cdef size_t wanted(self, const uint8_t* at, const uint8_t* end) noexcept
    cdef bint may_wait_for(self, size_t size) noexcept
    cdef ReplicaSet replica_set_of(self, const uint8_t* name, size_t size)
    cdef ReplicaSet _place(self, Client client, Command command, Request* request)
    cdef ReplicaSet _unless_abroad(self, ReplicaSet replica_set, Client client, Request* request)
    cdef bint is_within_limits(self, Request* request) noexcept
    cdef int _name_keys(self, Client client, Request* request) except -1
    cdef int _prepare(self, Client client, Request* request) except -1
    cdef ReplicaSet _replica_set_of_keys(self, Request* request)
    cdef ReplicaSet place_queued(self, Client client, Request* request, list requests, watched)
    cdef ReplicaSet place_transaction(self, Client client, Request* request, const uint8_t* end, watched)
    cdef ReplicaSet _check_transaction(self, Request* request)

cdef int open_transaction(Request* request, Packed* commands) noexcept nogil
