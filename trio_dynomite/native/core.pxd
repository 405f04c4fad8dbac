"""The core: requests go in as bytes, and replies come out."""

from libc.stdint cimport int64_t, uint8_t, uint64_t

from trio_dynomite.native.buffers cimport Buffer
from trio_dynomite.native.clients cimport PARTS_MAX, Bundle, Client, Part, ReplicaSet
from trio_dynomite.native.fields cimport Field
from trio_dynomite.native.items cimport Item
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.placing cimport Placer
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request
from trio_dynomite.native.running cimport Runner
from trio_dynomite.native.table cimport Command
from trio_dynomite.native.tallies cimport Tallies

cdef class Core:
    cdef readonly Keyspace keyspace
    cdef readonly Tallies tallies
    cdef readonly Placer placer
    cdef Runner runner
    cdef public bint is_on  # whether it may run the requests of clients
    cdef public bint pauses_writes  # CLIENT PAUSE WRITE
    cdef public bint is_gated  # whether replies must wait for storage (`storage/gate.py`)
    cdef public bint is_congested  # as in the store
    cdef public bint is_crowded, takes_light  # `server/connection/outflow.py`
    cdef public object when_here, when_writable, is_wary  # the store's
    # Whether quorum writes of several keys are for the transaction coordinator (`locks/spanning.py`).
    cdef public bint is_wide
    cdef public object show  # for MONITOR: called with a session and the requests that the core has taken; or None
    cdef list unshown  # the arguments for those calls
    cdef public double read_chance  # `repair.read_chance`
    cdef readonly list sampled  # the keys of each read that chance has chosen
    cdef public object script_announces  # `announcements.of_script`, for the arguments that nodes run
    cdef public object shortcuts  # `server/shortcuts.py`
    cdef public object make_pop  # `waiting_pops.Pop`, with its first fields
    cdef public object lease_of  # that of `LeasedReads`
    cdef uint64_t entries  # how often `enter` was called
    cdef int unanswered  # the kinds of the writes that wait, among the bytes that are being served
    cdef ReplicaSet unanswered_replica_set  # that of all of them; None if they have several
    cdef object turn, on_slow, failure_of
    cdef Field turn_now_ms, turn_mono_s, turn_steady_ms  # the slots of `turn`
    cdef list answered  # clients with unsent replies
    cdef readonly list resumed  # clients with requests that have to go on
    cdef readonly list bundles  # that Python has yet to take
    cdef int64_t turn_ms, turn_ns  # the wall clock and the monotonic one when Python's turn began
    cdef int64_t kept_ns  # when `Coordinator.keep_time` was last called from here
    cdef double steady_ms  # the clock of deadlines at that time
    cdef int64_t offset_ms, lead_ms  # from the wall clock to the keyspace's time, and on to that of timestamps
    cdef int64_t now_ns
    cdef const uint8_t* end  # of the bytes that are being served
    cdef const uint8_t* last_write  # where the last write among them ends; NULL if unknown
    cdef Buffer reply  # of the last request, unless it went straight to its client
    cdef int pieces  # the number of replica sets of the last request that had several
    cdef Part[PARTS_MAX] piece_replica_sets
    cdef uint8_t[ARGUMENTS_MAX] piece_of  # for each of its keys

    cdef int enter(self) except -1
    cdef int leave(self) except -1
    cdef bint advance(self, int64_t now_ms, int64_t now_ns) except -1
    cdef bint needs_python(self) noexcept
    cpdef bint may_serve(self, Client client) noexcept
    cdef int receive(self, Client client, const uint8_t* data, size_t size) except -1
    cdef int run(self, Client client, const uint8_t* data, size_t size) except -1
    cdef int _keep_time(self, int64_t now_ns) except -1
    cdef int _keep(self, Client client, const uint8_t* at, size_t wanted, int need) except -1
    cdef const uint8_t* _fetch(self, Client client, Request* request, list missing) except NULL
    cdef bint _waits_to_write(self, Client client, ReplicaSet replica_set, Request* request) except -1
    cdef bint _waits_for_room(self, Client client, ReplicaSet replica_set, Request* request) except -1
    cdef list _missing(self, Request* request, list missing)
    cdef int _queue(self, Client client, Command asked) except -1
    cdef int _need(self, Client client, ReplicaSet replica_set, Request* request) except? -100
    cdef bint _announces_too_early(self, ReplicaSet replica_set) except -1
    cdef int _note_unanswered(self, ReplicaSet replica_set) except -1
    cdef int _need_on(self, Client client, ReplicaSet replica_set, Request* request) except? -100
    cdef int _need_of_write(self, Client client, ReplicaSet replica_set) noexcept
    cdef int _need_of_read(self, Client client, ReplicaSet replica_set, Request* request) except? -100
    cdef bint _is_leased(self, ReplicaSet replica_set, Request* request) except -1
    cdef bint _writes_after(self, Request* request) except -1
    cdef int _take(self, Client client, ReplicaSet replica_set, int need, Request* request) except -1
    cdef int _need_of_item(self, Client client, ReplicaSet replica_set, Request* request, Item item) except? -100
    cdef int _get_items(self, Client client, ReplicaSet replica_set, Request* request) except -1
    cdef int _reply_to(self, ReplicaSet replica_set, Request* request, int resp) except -1
    cdef int _say(self, Client client, const uint8_t* reply, size_t size) except -1
    cdef size_t _size_of(self, Request* request) except? 0
    cdef int _sample(self, Request* request) except -1
    cdef int _need_of_pieces(self, Client client, Request* request) except? -100
    cdef int _split(self, Client client, Request* request) except -1
    cdef Bundle _bundle(self, ReplicaSet replica_set, int need, Client client, int part)
    cdef int _read(self, ReplicaSet replica_set, Request* request, int resp, Client client) except -1
    cdef int _one_less(self, Client client) except -1
    cdef int _complete(self, Client client) except -1
