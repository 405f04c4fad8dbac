"""Clients, the replica sets of their keys, and requests that wait for other nodes.

The core answers all requests of one read from a client's socket together. If some of them must wait, the
client has a `Division`. It has one part for each combination of replica set and reason to wait. The parts of all
clients with the same replica set and reason form a `Bundle`. It waits with a batch for acknowledgements, or is sent
at the end of the turn (`coordinator/forwarding/bundles.py`).
"""

cimport cython
from cpython.object cimport PyObject
from libc.math cimport INFINITY
from libc.stdint cimport int64_t, uint8_t
from libc.string cimport memchr, memcmp

from trio_dynomite.native.buffers cimport (
    Buffer, Packed, add, add_array, add_integer, as_bytes, read_bytes, release,
)
from trio_dynomite.native.commands cimport ALL, SUM
from trio_dynomite.native.packed cimport PackedList
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.table cimport Command, Commands

from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import is_failure

cdef tuple _LEVELS = tuple(Level)
cdef bytes _NO_QUORUM = b"-TIMEOUT DC_QUORUM: not enough replicas answered in time\r\n"


@cython.final
cdef class ReplicaSet:
    """The fields of a `coordinator.routing.replica_sets.ReplicaSet` that the core needs. The replica set keeps them up
    to date."""

    def __init__(self, owner, uncommitted=None) -> None:
        self.owner, self.uncommitted, self.bundles = owner, uncommitted, []
        self.set(False, False, False, False, [-1] * LEVELS, [-1] * LEVELS)

    def set(self, bint is_alone, bint is_away, bint takes_all, bint has_reader, list asks, list acks) -> None:
        """Update the fields.

        `is_alone`: no other node has a replica. `is_away`: another node is primary, and accepts groups of
        requests; with `takes_all`, of any commands. `has_reader`: this node has no copy, and a replica accepts
        groups of reads. For each level, `asks` has the number of replicas that a read asks, and `acks` the
        number of acknowledgements for which a write waits; -1 if this node cannot serve it."""
        cdef int level
        self.is_alone, self.is_away, self.takes_all, self.has_reader = is_alone, is_away, takes_all, has_reader
        for level in range(LEVELS):
            self.asks[level], self.acks[level] = asks[level], acks[level]

    def sent(self) -> None:
        """Take note that the batch was sent, so that the next write goes into a new one."""
        self.effects, self.quorum_writes, self.is_dirty, self.leased_until_s = None, None, False, -INFINITY
        self.bundles.clear()

    cdef bint is_ready(self) noexcept:
        """Whether this node may act as primary. Then it can write at the lowest level."""
        return self.acks[0] >= 0

    cdef Py_ssize_t batch_size(self) except -1:
        """Return the number of values in the batch's effects."""
        return len(self.owner.batch.effects) if self.effects is None else self.effects.count

    cdef int mark_quorum(self, Py_ssize_t first) except -1:
        """As `UncommittedWrites.mark_quorum`."""
        if self.effects is None or self.effects.count == first:
            return 0
        self.uncommitted.has_changed = True
        if self.quorum_writes is None:
            self.quorum_writes = self.owner.batch.quorum_writes
        if self.quorum_writes and <Py_ssize_t>self.quorum_writes[-1] == first:
            self.quorum_writes[-1] = self.effects.count
        else:
            self.quorum_writes += (first, self.effects.count)
        return 0


@cython.final
cdef class Division:
    """The replies to one read from a client, in parts, if some of them must wait."""

    def __cinit__(self) -> None:
        self.lists = []

    def __dealloc__(self) -> None:
        release(&self.order)

    cdef int find(self, PyObject* replica_set, int need) noexcept:
        """Return the index of a part, or -1 if there is none."""
        cdef int at
        for at in range(len(self.lists)):
            if self.parts[at].replica_set == replica_set and self.parts[at].need == need:
                return at
        return -1

    cdef int part(self, PyObject* replica_set, int need) except -2:
        """Return the index of a part, which is made if necessary, or -1 if there are too many."""
        cdef int at = self.find(replica_set, need)
        if at < 0 and len(self.lists) < PARTS_MAX:
            at = len(self.lists)
            self.parts[at] = Part(replica_set, need)
            self.lists.append(PackedList())
        return at

    cdef int write(self, Client client, failure_of, list errors) except -1:
        """Write all replies in their order, and list the `errors`. Raises ValueError if a part has too few."""
        cdef Packed[PARTS_MAX] data
        cdef const uint8_t* reply = NULL
        cdef size_t size = 0, at = 0
        cdef Py_ssize_t known = len(errors)
        cdef Buffer* replies
        cdef int part
        for part in range(len(self.lists)):
            replies = &(<PackedList>self.lists[part]).buffer
            data[part] = Packed(replies.data, replies.data + replies.size)
        while at < self.order.size:
            if self.order.data[at] == SPLIT:
                at = self._join(at + 1, data, &client.out, failure_of, errors)
                continue
            if not read_bytes(&data[self.order.data[at]], &reply, &size):
                raise ValueError(f"reply {at} of {self.order.size} is missing")
            if size and reply[0] == c"-":
                errors.append(reply[:size])
                self._note_error(self.order.data[at], reply, size)
            client.add_reply(reply, size)
            at += 1
        if len(errors) > known and any(map(is_failure, errors[known:])):
            written, client.is_free = as_bytes(&client.out), False
            client.clear()
            client.session.send_failures(written)
        return 0

    cdef int _note_error(self, int part, const uint8_t* reply, size_t size) except -1:
        """Keep an error if it is one of the cluster, in a part with writes."""
        if self._writes(part) and is_failure(reply[:size]):
            self.failure = reply[:size]
        return 0

    cdef bint _writes(self, int part) noexcept:
        return self.parts[part].need == AWAY or 0 < self.parts[part].need < OF_READS

    cdef list requests(self):
        """Return its requests in their order, as `Divided` in `coordinator/forwarding/apart.py`."""
        cdef bytes order = as_bytes(&self.order)
        cdef list requests = []
        cdef Py_ssize_t at = 0, parts_at, end
        while at < len(order):
            if order[at] == SPLIT:  # as in `_join`
                parts_at = at + 6 + (order[at + 4] << 8 | order[at + 5])
                end = parts_at + order[at + 3]
                requests.append((order[at + 2] != 0, order[parts_at:end], order[at + 1:parts_at]))
            else:
                end = at + 1
                requests.append((self._writes(order[at]), order[at:end], b""))
            at = end
        return requests

    cdef size_t _join(self, size_t at, Packed* data, Buffer* out, failure_of, list errors) except 0:
        """Write the reply to a request that was split into pieces. Return where the order goes on.

        From `at` on, the order has: how to join, whether it writes, the number of pieces, the number of values
        in an array in two bytes, the piece of each value, and the part of each piece."""
        cdef const uint8_t* order = self.order.data + at
        cdef int count = order[2], keys = order[3] << 8 | order[4], piece, key
        cdef Packed[PARTS_MAX] pieces
        cdef Packed* one
        cdef const uint8_t* start = NULL
        cdef size_t size = 0
        cdef int64_t total = 0, length
        for piece in range(count):
            if not read_bytes(&data[order[5 + keys + piece]], &start, &size) or not size:
                raise ValueError("the reply to a piece of a request is missing")
            pieces[piece] = Packed(start, start + size)
        at += 5 + keys + count
        for piece in range(count):
            if pieces[piece].at[0] == c"-":
                replies = [pieces[key].at[:pieces[key].end - pieces[key].at] for key in range(count)]
                failure = <bytes>failure_of(replies, order[1] != 0)
                errors.append(failure)
                if order[1] and is_failure(failure):
                    self.failure = failure
                add(out, <const char*>failure, len(failure))
                return at
        if order[0] == ALL:
            add(out, b"+OK\r\n", 5)
            return at
        for piece in range(count):
            total += _read_head(&pieces[piece])
        if order[0] == SUM:
            add_integer(out, total)
            return at
        add_array(out, keys)
        for key in range(keys):
            one = &pieces[order[5 + key]]
            start = one.at
            length = _read_head(one)
            if length >= 0:
                if length + 2 > one.end - one.at:
                    raise ValueError("a value in the reply to a piece of a request ends early")
                one.at += length + 2
            add(out, start, one.at - start)
        return at


cdef int64_t _read_head(Packed* reply) except -2:
    """Read a line of RESP that has a type and a number. Return the number; -1 for a null."""
    cdef const uint8_t* digit = reply.at + 1
    cdef const uint8_t* end = <const uint8_t*>memchr(reply.at, c"\n", reply.end - reply.at)
    cdef int64_t number = 0
    if end == NULL or not 2 <= end - reply.at <= 14:
        raise ValueError("the reply to a piece of a request is malformed")
    reply.at = end + 1
    if not c"0" <= digit[0] <= c"9":
        return -1
    while c"0" <= digit[0] <= c"9":
        number = 10 * number + (digit[0] - c"0")
        digit += 1
    return number


@cython.final
cdef class Bundle:
    """The requests of all clients that wait on the same replica set for the same reason."""

    def __init__(self, core, replica_set, int need, Client client not None) -> None:
        """`client` is the first one. The others have the same levels and protocol."""
        self.core, self.replica_set, self.need, self.clients, self.requests = core, replica_set, need, [], PackedList()
        self.read_level, self.write_level, self.resp = client.read_level, client.write_level, client.resp
        self.until_ms = client.until_ms

    def __dealloc__(self) -> None:
        release(&self.portions)

    cdef bint takes(self, ReplicaSet replica_set, int need, Client client) noexcept:
        """Whether a client's request belongs here."""
        return (
            self.replica_set is replica_set.owner
            and self.need == need
            and self.read_level == client.read_level
            and self.write_level == client.write_level
            and self.resp == client.resp
            and (need != AWAY or self.until_ms == client.until_ms)
        )

    cdef int add(self, Client client, int part) except -1:
        """Add one request of a client."""
        cdef Portion* portions = <Portion*>self.portions.data
        cdef int count = len(self.clients)
        cdef Portion portion
        if count and self.clients[count - 1] is client and portions[count - 1].part == part:
            portions[count - 1].count += 1
            return 0
        portion = Portion(part, 1)
        add(&self.portions, &portion, sizeof(Portion))
        self.clients.append(client)
        client.division.missing += 1
        return 0

    def done(self, reply) -> None:
        """Answer the requests that ran here: their batch is acknowledged, or `reply` is the error."""
        self.core.answer(self, _NO_QUORUM if reply and self.need & OF_READS else reply)

    def withdraw(self) -> list[bytes] | None:
        """Stop waiting for a batch that has no effects, and so is never sent. Return the keys of the requests;
        None if the batch has effects."""
        if self.batch is not self.replica_set.batch or self.batch.effects:
            return None
        self.batch.waiting[:] = [entry for entry in self.batch.waiting if entry[1] is not self]
        (<ReplicaSet>self.replica_set.native).bundles.remove(self)
        return list(self.keys)

    @property
    def options(self) -> tuple:
        """The read level, write level and protocol of its clients."""
        return _LEVELS[self.read_level], _LEVELS[self.write_level], self.resp

    @property
    def is_away(self) -> bool:
        """Whether another node, the primary, executes the requests."""
        return self.need == AWAY

    @property
    def is_fetched(self) -> bool:
        """Whether these are reads that any other replica executes."""
        return self.need == FETCHED

    @property
    def is_asked(self) -> bool:
        """Whether these are reads, whose results are compared with other replicas."""
        return self.need == ASKED

    def each(self) -> list[tuple[Client, int, list]]:
        """Return (client, part, its requests) for each part, if the requests were kept."""
        cdef Portion* portions = <Portion*>self.portions.data
        cdef int at, start = 0
        requests = list(self.requests)
        parts = []
        for at in range(len(self.clients)):
            parts.append((self.clients[at], portions[at].part, requests[start:start + portions[at].count]))
            start += portions[at].count
        return parts


@cython.final
cdef class Rights:
    """The requests for the core that a user may make in one database (`access/grants.py`)."""

    def __init__(self, grants_of) -> None:
        """`grants_of` returns the grants for a spec."""
        self.grants_of, self.known = grants_of, []

    cdef list _grants(self, Command command):
        while len(self.known) <= command.number:
            self.known.append(None)
        if self.known[command.number] is None:
            self.known[command.number] = [(tuple(one.prefixes), one.lets_touch) for one in self.grants_of(command.spec)]
        return <list>self.known[command.number]

    cdef bint allow(self, Command command, Request* request) except -1:
        """Whether one grant covers all keys of a request."""
        cdef tuple grant
        cdef int at
        for grant in self._grants(command):
            at = request.first
            while at <= request.last and _covers(grant, request.args[at], request.sizes[at]):
                at += request.step
            if at > request.last:
                return True
        return False

    cdef bint allow_transactions(self, Commands commands) except -1:
        """Whether MULTI and EXEC are allowed."""
        return bool(self._grants(commands.multi)) and bool(self._grants(commands.exec))


cdef bint _covers(tuple grant, const uint8_t* key, size_t size) except -1:
    cdef bytes prefix
    for prefix in <tuple>grant[0]:
        if <size_t>len(prefix) <= size and not memcmp(<const char*>prefix, key, len(prefix)):
            return True
    return grant[1] is not None and grant[1](key[:size])


@cython.final
cdef class Client:
    """A client's work in the core, and the fields of its session that the core needs."""

    def __init__(self, session, list resumed not None) -> None:
        """`resumed` is the core's list of clients with which Python has to go on."""
        self.session, self.resumed, self.fd = session, resumed, -1
        self.until_ms = INFINITY

    def __dealloc__(self) -> None:
        release(&self.out)
        release(&self.start)

    cpdef bint has_work(self) noexcept:
        """Whether the core has requests or replies of this client. Its next bytes must wait behind them."""
        return self.division is not None or self.rest is not None or self.out.size > 0

    def has_input(self) -> bool:
        """Whether the core keeps bytes of requests that it has not taken."""
        return bool(self.rest) or self.start.size > 0

    def unfinished(self) -> tuple[int, int] | None:
        """Return the received and the wanted bytes of the request whose rest the core waits for, if any."""
        return (self.start.size, self.wanted) if self.start.size else None

    cpdef keep(self, bytes data):
        """Keep bytes until all earlier requests have their replies. Then `resume` is called."""
        self.is_held = True
        if self.rest is not None:
            self.rest += data
            return
        self.rest, self.declined = data, 0
        if self.division is None and not self.is_waiting:
            self.resumed.append(self)

    def take_rest(self) -> bytes | None:
        """Return the bytes that were kept, after the earlier replies were given to the session's connection.
        Return None if there are none, or if they still have to wait."""
        if self.rest is None or self.division is not None or self.is_waiting:
            return None
        self.hand_over()
        rest, self.rest, self.is_ahead = self.rest, None, self.is_held
        return rest

    def keep_back(self, bytes data not None) -> None:
        """Keep bytes until `go_on` is called."""
        self.is_waiting = True
        self.keep(data)

    def has_replies(self) -> bool:
        """Whether replies are made or awaited, and not sent."""
        return self.out.size > 0 or self.division is not None

    def go_on(self) -> None:
        """End the wait for storage or room, or that of `keep_back`."""
        self.is_waiting = False
        self.resumed.append(self)

    def take_start(self) -> bytes:
        """Return the beginning of a request whose rest the core has waited for, since Python is to read that."""
        start = as_bytes(&self.start)
        release(&self.start)
        return start

    def take_last_command(self) -> str | None:
        """Return the name of the last command that the core has taken since the last call, if any."""
        last, self.last = self.last, None
        return None if last is None else last.spec.name

    cdef int add_reply(self, const uint8_t* reply, size_t size) except -1:
        """Append a reply in the client's protocol."""
        cdef bytes translated
        if self.spoken is None or not size or reply[0] not in (c"-", 0):
            return add(&self.out, reply, size)
        translated = self.spoken(reply[:size])
        return add(&self.out, <const char*>translated, len(translated))

    cpdef hand_over(self):
        """Leave the socket to Python, which is about to write to it. The core's replies go first."""
        self.is_free = False
        self.write_replies()

    cdef int write_replies(self) except -1:
        if self.out.size:
            replies = as_bytes(&self.out)
            self.clear()
            self.session.connection.pipe.write(replies)
        return 0

    cdef void clear(self) noexcept:
        """Drop the replies, and free a large buffer."""
        self.out.size = 0
        if self.out.room > LONG_BYTES:
            release(&self.out)

    def close(self) -> None:
        """Drop all work: the connection has ended."""
        self.is_closed, self.is_free, self.rest, self.resume, self.remember = True, False, None, None, None
        self.clear()
        release(&self.start)
