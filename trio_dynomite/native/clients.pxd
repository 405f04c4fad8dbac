"""Clients, the replica sets of their keys, and requests that wait for other nodes."""

from cpython.object cimport PyObject
from libc.stdint cimport int64_t, uint8_t, uint64_t

from trio_dynomite.native.buffers cimport Buffer, Packed
from trio_dynomite.native.effects cimport Effects
from trio_dynomite.native.packed cimport PackedList
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.table cimport Command, Commands

cdef enum:
    LEVELS = 4
    PARTS_MAX = 64
    SPLIT = 255  # in the order of a division: the next replies belong to one request
    LONG_BYTES = 1 << 20  # with more replies, a client's next requests wait, so that others are served

cdef class Bundle
cdef class Client

cdef class ReplicaSet:
    cdef bint is_away
    cdef bint is_alone
    cdef bint takes_all
    cdef bint has_reader
    cdef int[LEVELS] asks
    cdef int[LEVELS] acks
    cdef object owner
    cdef object uncommitted
    cdef Effects effects  # those of the batch for the next write; None if unknown
    cdef bint is_dirty  # there are unsent writes
    cdef list bundles  # those that wait for the acknowledgements of that batch
    cdef list quorum_writes  # that batch's; None if unknown
    cdef double leased_until_s  # until then, quorum reads need no comparison
    cdef object written  # unless they have keys of these sets
    cdef uint64_t asked_in  # the core's `entries` for which that holds
    cdef Py_ssize_t asked_at  # and the size of the batch
    cdef bint is_ready(self) noexcept
    cdef Py_ssize_t batch_size(self) except -1
    cdef int mark_quorum(self, Py_ssize_t first) except -1

cdef enum Wait:  # the reasons for which a part waits; a number above 0 is that of the missing acknowledgements
    AWAY = -1  # another node executes the requests
    ASKED = -2  # the reads are executed here, and other replicas are asked for their digests
    FETCHED = -3  # another node executes the reads, since this one has no copy
    OF_READS = 1 << 8  # added to the number of acknowledgements, if the requests are reads

cdef struct Part:
    PyObject* replica_set  # kept alive by the core's list of replica sets; NULL: executed without waiting
    int need

cdef struct Portion:
    int part
    int count

cdef class Division:
    cdef Part[PARTS_MAX] parts
    cdef list lists  # the replies of each part
    cdef Buffer order  # the part of each reply
    cdef size_t size  # of the replies that this node makes
    cdef int kinds  # those of the writes that wait (`CommandSpec.write_kind`)
    cdef bytes failure  # the error of the cluster with which one of them has ended
    cdef int missing  # the number of parts that wait
    cdef bytes reads  # its requests as they came, if they are several and all only read; else None
    cdef bint is_void  # its replies are dropped, and Python takes those requests
    cdef object apart  # takes the replies of its parts since one has failed (`forwarding/apart.py`); else None
    cdef int find(self, PyObject* replica_set, int need) noexcept
    cdef int part(self, PyObject* replica_set, int need) except -2
    cdef int write(self, Client client, failure_of, list errors) except -1
    cdef list requests(self)
    cdef bint _writes(self, int part) noexcept
    cdef int _note_error(self, int part, const uint8_t* reply, size_t size) except -1
    cdef size_t _join(self, size_t at, Packed* data, Buffer* out, failure_of, list errors) except 0

cdef class Bundle:
    cdef object core
    cdef readonly object replica_set
    cdef int need
    cdef int read_level, write_level, resp  # those of its clients
    cdef readonly double until_ms  # the same, if another node executes the requests
    cdef readonly PackedList requests
    cdef PackedList keys  # those of requests that ran here while their batch had no effects
    cdef object batch  # the one for whose acknowledgements it waits
    cdef list clients
    cdef Buffer portions
    cdef bint takes(self, ReplicaSet replica_set, int need, Client client) noexcept
    cdef int add(self, Client client, int part) except -1

cdef class Rights:
    cdef object grants_of
    cdef list known  # by the number of a command: its grants, or None
    cdef list _grants(self, Command command)
    cdef bint allow(self, Command command, Request* request) except -1
    cdef bint allow_transactions(self, Commands commands) except -1

cdef class Client:
    cdef readonly object session
    cdef public object resume  # called when Python is to go on with the bytes that were kept
    cdef int fd  # of its socket in the loop; -1 if there is none
    cdef public bint is_free  # Python has no requests and no unsent output of it, so the loop may use its socket
    cdef public int resp, read_level, write_level
    cdef public double until_ms  # its writes must start before this time (`Turn.steady_ms`)
    cdef public bytes prefix  # of the names in its database; None for database 0
    cdef public Rights rights  # None if its user may do everything
    cdef public bint is_watching, is_tracking, is_queueing, is_subscribed  # its session's modes (`modes.pxi`)
    cdef public bint has_written_abroad  # lately, so that it may have to read in another datacenter
    cdef public object remember  # takes the keys of its reads; None unless they are tracked
    cdef public object pop  # its command that waits for an element (`server/waiting_pops.py`), or None
    cdef Buffer out
    cdef public bytes item_max  # `limits.item_size` in digits, if it is a client of memcached; else None
    cdef public object spoken  # translates errors for such a client
    cdef Buffer start  # the beginning of its next request
    cdef size_t wanted  # the size from which that may be complete
    cdef bytes rest  # what it has sent behind the requests that the core has taken
    cdef size_t scripts_size  # of the requests that were taken last, if they end with a script and have to wait
    cdef bint is_ahead  # it has sent more before it had their replies
    cdef int waits  # how often the requests of one read have waited for a push
    cdef readonly Py_ssize_t declined  # so many bytes of `rest` are for Python; 0 if the core may go on with it
    cdef readonly bint is_held  # its connection was not read while the core had work
    cdef bint is_waiting  # `rest` waits for storage
    cdef bint has_fetched  # it has waited for the records of its first request
    cdef list resumed  # the core's
    cdef Division division
    cdef readonly bint is_closed
    cdef int64_t asked_ns  # when its last requests were read, and the number of those without a reply
    cdef int asked
    cdef uint64_t requests
    cdef Command last
    cpdef bint has_work(self) noexcept
    cpdef keep(self, bytes data)
    cpdef hand_over(self)
    cdef int add_reply(self, const uint8_t* reply, size_t size) except -1
    cdef int write_replies(self) except -1
    cdef void clear(self) noexcept
