"""The core: it runs the requests in a client's bytes, and writes their replies.

It has no socket and no clock. The loop (`poll.pyx`) or a session (`server/native.py`) passes it bytes and the
time. Each request is placed (`placing.pyx`). Then it runs here (`running.pyx`), or joins a bundle that waits for
other nodes (`clients.pyx`). If the core cannot take a request, it **declines** it, and keeps it and all later bytes
of the client. Python runs it when all earlier replies are there, and the core resumes when Python has answered. So a
client's requests run in order, and only one of the two has requests of a client at a time. The same holds while a
request waits for storage.

The core works on copies of the node's clock and of a few settings: `enter` reads them, and `leave` writes them
back. Only the core may start Python code that runs requests in between.
"""

cimport cython
from cpython.object cimport PyObject
from cpython.pyport cimport PY_SSIZE_T_MAX
from libc.math cimport INFINITY
from libc.stdint cimport int64_t, uint8_t, uint64_t
from libc.string cimport memcmp

from trio_dynomite.native.buffers cimport Buffer, Packed, add, as_bytes, emptied, pack_bytes, release, skip
from trio_dynomite.native.cells cimport is_native
from trio_dynomite.native.clients cimport (
    ASKED, AWAY, FETCHED, LONG_BYTES, OF_READS, PARTS_MAX, SPLIT, Bundle, Client, Division, Part, Portion, ReplicaSet,
)
from trio_dynomite.native.collections cimport EMPTY, FULL, UNSURE, Supply
from trio_dynomite.native.commands cimport ARRAY
from trio_dynomite.native.fields cimport field_of, read
from trio_dynomite.native.items cimport META_GET, ONE, OTHER, SEVERAL, UNHEARD, Item, read_item
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.packed cimport PackedList
from trio_dynomite.native.placing cimport Placer
from trio_dynomite.native.records cimport IS_COUNTED, IS_OBJECT, Entry, count_of
from trio_dynomite.native.requests cimport Request, arguments_of, pack_request, read_packed, read_request
from trio_dynomite.native.ring cimport Place
from trio_dynomite.native.running cimport Runner
from trio_dynomite.native.table cimport EXEC, MULTI, PING, REGULAR, SESSION, TRANSACTION, Command
from trio_dynomite.native.tallies cimport Tallies

from trio_dynomite.commands.long_replies import LongReply
from trio_dynomite.commands.repeats import LIGHT_BYTES
from trio_dynomite.commands.spec import MESSAGE
from trio_dynomite.data.containers import is_on_disk
from trio_dynomite.data.record import COUNTS, has_body
from trio_dynomite.data.sizes import weight_of_any
from trio_dynomite.errors import TooLargeError

cdef enum:  # beside `clients.Wait`
    DECLINED = -4  # Python takes the request
    LATER = -5  # the core takes it when the client's earlier requests have their replies
    WAITING = -6  # it is a pop that has to wait for its keys
    JOINT = -7  # it is a read that must show one moment with those of other replica sets (`joint_reads.py`)

cdef enum:
    DC_QUORUM = 1
    UNKNOWN_BYTES = 1 << 12  # the size that is assumed for a reply that is not made yet
    WAITS_MAX = 4  # of one read's requests for their pushes
    RUN_MIN = 4  # fewer requests cost less in Python than the turn in which the core would resume
    WAITED_RUN_MIN = 16  # the same if each change between the two also waits for other nodes
    AHEAD = 64  # requests whose records are fetched together
    PUSHED_BYTES = 1 << 16  # more unsent messages are left to Python, which limits them
    GROUP_BYTES = 4 * LONG_BYTES  # when a group has made more, Python decides about its other requests
    BUNDLE_BYTES = 64 * LONG_BYTES  # the same for the reads of all clients: both rooms of `outflow.py`

cdef int _MESSAGE = MESSAGE
cdef size_t _LIGHT_BYTES = LIGHT_BYTES
cdef int64_t _AHEAD_NS = 10_000_000
"""How long after the beginning of Python's turn the core may go on. Only Python checks the node's leases."""
cdef int64_t _DRIFT_MS = 2
"""If the two clocks have moved apart by more, the wall clock has leapt or the machine has slept."""
cdef bytes _DIGEST = b"\x91\xc4\x07\x00digest"
"""The internal command DIGEST, as it is packed at the end of a group."""

include "modes.pxi"
include "pops.pxi"


@cython.final
cdef class Core:
    """The core of one node."""

    def __init__(self, Runner runner not None, Tallies tallies not None, turn, on_slow, failure_of) -> None:
        """`on_slow` takes a session, a slow request or transaction as bytes or as arguments, and its seconds.
        `failure_of` is `multi_key.scatter.failure_of`."""
        self.runner, self.placer, self.keyspace = runner, runner.placer, runner.keyspace
        self.tallies, self.turn, self.on_slow, self.failure_of = tallies, turn, on_slow, failure_of
        self.answered, self.resumed, self.bundles, self.unshown, self.sampled = [], [], [], [], []
        self.turn_now_ms, self.turn_mono_s = field_of(turn, "now_ms"), field_of(turn, "mono_s")
        self.turn_steady_ms = field_of(turn, "steady_ms")

    def __dealloc__(self) -> None:
        release(&self.reply)

    # Turns

    cdef int enter(self) except -1:
        """Read what Python code may have changed."""
        self.runner.enter()
        self.entries += 1
        self.turn_ms, self.steady_ms = read(self.turn_now_ms), read(self.turn_steady_ms)
        self.now_ns = self.turn_ns = <int64_t>(<double>read(self.turn_mono_s) * 1e9)
        self.offset_ms, self.lead_ms = self.keyspace.now_ms - self.turn_ms, read(self.runner.lead_ms)
        return 0

    cdef int leave(self) except -1:
        """Give the clock back to Python, and publish the requests and their events."""
        if self.unshown:
            unshown, self.unshown = self.unshown, []
            for session, data in unshown:
                self.show(session, data)
        self.runner.leave()
        if self.tallies.slow:
            slow, self.tallies.slow = self.tallies.slow, []
            for session, requests, seconds in slow:
                self.on_slow(session, requests, seconds)
        return 0

    cdef bint advance(self, int64_t now_ms, int64_t now_ns) except -1:
        """Move on to a time after the beginning of Python's turn. Return False if Python must check it."""
        cdef int64_t passed_ns = now_ns - self.turn_ns
        if passed_ns > _AHEAD_NS or abs(now_ms - self.turn_ms - passed_ns // 1_000_000) > _DRIFT_MS:
            return False
        self.now_ns = now_ns
        if now_ms > self.turn_ms and now_ms + self.offset_ms != self.keyspace.now_ms:
            self.runner.to_core()
            self.keyspace.now_ms = now_ms + self.offset_ms
            self.runner.least_clock = <uint64_t>(self.keyspace.now_ms + self.lead_ms) << 16
        return True

    cdef bint needs_python(self) noexcept:
        """Whether the turn has left work for Python, which is to be done before the replies leave."""
        cdef Keyspace keyspace = self.keyspace
        return (
            self.runner.has_news or self.bundles or self.resumed or self.unshown or self.sampled
            or keyspace.written or keyspace.events or self.is_gated
            or (keyspace.table.source is not None and keyspace.table.source.has_changes)
        )

    cpdef bint may_serve(self, Client client) noexcept:
        """Whether a client's next bytes may be served before Python's turn begins."""
        return self.is_on and client.is_free and client.pop is None and not client.has_work()

    def serve(self, Client client not None, bytes data not None, int64_t now_ms, double mono_s) -> bool:
        """Do for bytes from any connection what the loop does for those of a socket. Return False if nothing
        was done, because a turn must begin first."""
        self.enter()
        try:
            if not self.advance(now_ms, <int64_t>(mono_s * 1e9)):
                return False
            self.receive(client, data, len(data))
            return True
        finally:
            self.leave()

    def resume(self, list clients not None, fail) -> list[Client]:
        """Go on with the clients whose records have come, if Python has had no part in them. Return the others.
        `fail` takes a session whose request has raised an exception, and that exception."""
        cdef Client client
        cdef list others = []
        cdef bytes rest
        self.enter()
        try:
            for client in clients:
                if not (client.has_fetched and client.is_free) or client.is_waiting or client.is_held:
                    others.append(client)
                elif client.rest is not None and client.division is None:
                    rest, client.rest = client.rest, None
                    try:
                        self.run(client, rest, len(rest))
                    except Exception as error:
                        self.leave()
                        fail(client.session, error)
                        self.enter()
        finally:
            self.leave()
        return others

    def deliver(self) -> None:
        """Give all replies to the clients' connections, where there is no loop that sends them."""
        cdef Client client
        cdef list answered = self.answered
        self.answered = []
        for client in answered:
            client.write_replies()
            self.tallies.answered(client, <int64_t>(<double>read(self.turn_mono_s) * 1e9))

    def push(self, Client client not None, bytes message not None) -> bool:
        """Send a message with a client's replies. Return False if Python must send it; those replies go first."""
        if not client.is_free or client.out.size + len(message) > PUSHED_BYTES:
            client.hand_over()
            self.runner.has_news = True
            return False
        if not client.out.size:
            self.answered.append(client)
        add(&client.out, <const char*>message, len(message))
        return True

    # Requests of clients

    cdef int receive(self, Client client, const uint8_t* data, size_t size) except -1:
        """Take a client's next bytes, which may complete a request. The client must have no work left."""
        cdef Buffer whole
        cdef size_t wanted
        if not client.start.size:
            return self.run(client, data, size)
        add(&client.start, data, size)
        if client.start.size < client.wanted:
            return 0
        if client.item_max is None:
            # Its next argument may be incomplete, too. `run` would copy all earlier ones to keep them.
            wanted = self.placer.wanted(client.start.data, client.start.data + client.start.size)
            if wanted and self.placer.may_wait_for(wanted):
                client.wanted = wanted
                return 0
        whole, client.start = client.start, Buffer(NULL, 0, 0)
        try:
            return self.run(client, whole.data, whole.size)
        finally:
            release(&whole)

    cdef int run(self, Client client, const uint8_t* data, size_t size) except -1:
        """Take requests one after the other, and keep the rest."""
        cdef Tallies tallies = self.tallies
        cdef const uint8_t* at = data
        cdef const uint8_t* lap = data
        cdef Request request
        cdef ReplicaSet replica_set
        cdef Command asked
        cdef int need = DECLINED
        cdef bint is_alone, is_transaction, is_script, may_block
        cdef Item item = ONE
        cdef size_t wanted = 0
        cdef const uint8_t* fetched = data + size  # the records of the requests up to here were asked for
        cdef list missing
        cdef const uint8_t* divided = data  # where the requests of the division begin
        cdef int unmade = 0  # those of them whose replies are not made yet
        cdef bint has_write = False
        cdef size_t grown = self.runner.grown
        if self.keyspace.table.source is not None:
            # A turn can wait for a disk, but not for a server, whose key may be locked again by now.
            fetched = data + <int>(client.has_fetched and self.runner.cache is None)
        client.has_fetched = False
        while tallies.untimed:  # an exception has ended another client's lap
            (<Command>tallies.untimed.pop()).untimed = tallies.number = 0
        self.end, self.last_write, self.unanswered = data + size, NULL, 0
        client.asked_ns, tallies.lap_ns = self.now_ns, tallies.now_ns()
        self._keep_time(tallies.lap_ns)
        while at < self.end and _reply_bytes(client) <= LONG_BYTES and not client.is_subscribed:
            if client.item_max is not None:
                item = read_item(at, self.end, client.item_max, &request, &wanted)
                if item == OTHER or self.show is not None or not client.session.state.user.is_all:
                    break
            elif not read_request(at, self.end, &request):
                wanted = 0 if client.is_queueing else self.placer.wanted(at, self.end)  # Python looks for its EXEC
                break
            if client.is_queueing:
                asked = self.placer.commands.find(&request)
            else:
                replica_set = (
                    self.placer.place_items(client, &request) if item == SEVERAL
                    else self.placer.place(client, &request)
                )
                asked = self.placer.asked
            is_transaction = asked is not None and asked.form == (EXEC if client.is_queueing else MULTI)
            if _is_for_session(client, asked, &request, self.end):
                if tallies.number:
                    tallies.lap(client, lap if tallies.number == 1 else NULL, at - lap)
                if not _answer_in_session(self, client, asked, at, &request):
                    break
                at = lap = request.end
                continue
            if is_transaction:
                replica_set = _place_transaction(self, client, &request)
            may_block = replica_set is None and asked is not None and asked.find_keys != NULL
            if may_block and self.runner.cache is None:
                replica_set = self.placer.place_pop(client, &request)
            if client.division is None:
                divided, unmade, has_write = at, 0, False
            if self.is_congested and replica_set is not None and self._waits_to_write(client, replica_set, &request):
                break
            missing = None if replica_set is None or at < fetched else self._missing(&request, None)
            if missing is not None and not _may_fetch(self, &request, client.read_level):
                replica_set = None
            elif missing is not None:
                fetched = self._fetch(client, &request, missing)
                if client.is_waiting:
                    break
                continue
            if self.is_crowded and replica_set is not None and self._waits_for_room(client, replica_set, &request):
                break
            if replica_set is None:
                need = 0 if _is_ping(client, asked, &request) else DECLINED
            elif is_transaction and (client.is_watching or client.is_queueing):
                need = _take_over_transaction(self, client, replica_set, &request)
            elif client.is_watching or client.is_tracking:
                need = _need_in_mode(self, client, asked, replica_set, &request)
            elif may_block:
                need = _need_of_pop(self, client, replica_set, &request)
            elif item == ONE:
                need = self._need(client, replica_set, &request)
            else:
                need = self._need_of_item(client, replica_set, &request, item)
            if need == WAITING and not _begin_to_wait(self, client, replica_set, at, &request):
                need = DECLINED
            if need == DECLINED or need == LATER:
                break
            is_alone = asked.native == NULL or tallies.times_each
            if is_alone and tallies.number:
                tallies.lap(client, lap if tallies.number == 1 else NULL, at - lap)
                lap = at
            tallies.count(asked)
            client.last = asked
            if is_transaction:
                self._queue(client, asked)
            if need and (<Command>request.command).writes:
                self._note_unanswered(replica_set)  # before it runs: a transaction places its commands again
            if replica_set is None:
                self._say(client, b"+PONG\r\n", 7)
            elif need == WAITING:
                client.asked -= 1  # its wait is no latency
            elif need == SPLIT:
                self._split(client, &request)
            elif item == SEVERAL:
                self._get_items(client, replica_set, &request)
            elif item == UNHEARD:
                self._reply_to(replica_set, &request, client.resp)
                _wake(self)
            elif self._take(client, replica_set, need, &request) == DECLINED:
                tallies.untimed.pop()  # Python counts it
                asked.untimed, tallies.number, need = 0, 0, DECLINED
                break
            elif client.remember is not None and not asked.writes:
                _remember(client, &request)
            has_write |= is_transaction or asked.writes
            unmade += need < 0 or need == SPLIT
            at = request.end
            if is_alone:
                if asked.form == EXEC:
                    _lap_of_exec(self, client)
                else:
                    tallies.lap(client, lap, at - lap)
                lap = at
                self._keep_time(tallies.lap_ns)
            if self.runner.grown - grown > <size_t>(at - data) + LONG_BYTES:
                need = LATER
                break
        is_script = client.division is not None and client.last is not None and client.last.runs_script
        client.scripts_size = at - data if is_script else 0
        if tallies.number:
            tallies.lap(client, lap if tallies.number == 1 else NULL, at - lap)
        if self.show is not None and at > data:
            self.unshown.append((client.session, data[:at - data]))
        if client.out.size:
            self.answered.append(client)
        if at > data and _reply_bytes(client) > _LIGHT_BYTES:
            client.session.connection.note_output(_reply_bytes(client))
            self.runner.has_news |= self.is_crowded  # only a turn of Python ends that
        if client.division is not None:
            client.division.kinds |= self.unanswered
            if unmade and not has_write:
                client.division.reads = divided[:at - divided]
            if not client.division.missing:
                self._complete(client)
        if need != LATER:
            client.waits = 0
        return self._keep(client, at, wanted, need) if at < self.end else 0

    cdef int _keep_time(self, int64_t now_ns) except -1:
        """Let the time move on behind slow requests. Those with a native function are never slow."""
        if now_ns - max(self.turn_ns, self.kept_ns) > _AHEAD_NS:
            self.kept_ns = now_ns
            self.runner.keep_time()
        return 0

    cdef int _keep(self, Client client, const uint8_t* at, size_t wanted, int need) except -1:
        """Keep the bytes from `at` on. `wanted`: they are the beginning of a request with at least that size."""
        if wanted and self.placer.may_wait_for(wanted):
            client.wanted = wanted
            return add(&client.start, at, self.end - at)
        client.keep(at[:self.end - at])
        client.is_held = False
        client.declined = 0
        if client.is_waiting:
            return 0
        if client.division is None or (need != LATER and _reply_bytes(client) <= LONG_BYTES):
            client.declined = _bytes_for_python(self, client, at)
        return 0

    cdef bint _waits_to_write(self, Client client, ReplicaSet replica_set, Request* request) except -1:
        """Let a write that would run here wait until storage has caught up."""
        if (<Command>request.command).writes and not replica_set.is_away:
            client.is_waiting = not self.when_writable(client.go_on)
        return client.is_waiting

    cdef bint _waits_for_room(self, Client client, ReplicaSet replica_set, Request* request) except -1:
        """Let a request wait while the node has many long replies to send. Short strings need no estimate."""
        if replica_set.asks[0] < 0 or (self.takes_light and self._size_of(request) < UNKNOWN_BYTES):
            return False
        client.is_waiting = not client.session.connection.has_room_for([arguments_of(request)], 0, client.go_on)
        self.runner.has_news = True
        return client.is_waiting

    cdef list _missing(self, Request* request, list missing):
        """Add the keys of a placed request whose records this node needs and has not wholly in memory. `missing`
        may be None, and stays so if there are none."""
        cdef bint writes = (<Command>request.command).writes
        cdef int at = request.first
        cdef Place place
        cdef ReplicaSet replica_set
        while at <= request.last:
            self.placer.ring.locate(request.args[at], request.sizes[at], &place)
            replica_set = <ReplicaSet>self.placer.replica_sets[place.replica_set]
            if replica_set.is_ready() if writes else replica_set.asks[0] >= 0:
                if not _is_here(self, request, place.slot, at):
                    if missing is None:
                        missing = []
                    missing.append(request.args[at][:request.sizes[at]])
            at += request.step
        return missing

    cdef const uint8_t* _fetch(self, Client client, Request* request, list missing) except NULL:
        """Ask storage for missing records, and for those of the client's next requests. Return where these end."""
        cdef const uint8_t* at = request.end
        cdef Item item = ONE
        cdef size_t wanted = 0
        cdef ReplicaSet replica_set
        cdef int index = request.first
        cdef Py_ssize_t count
        cdef list requests = [arguments_of(request)] if _uses_elements(self, request) else []
        while self.runner.cache is not None and request.first < request.last >= index:
            missing.append(request.args[index][:request.sizes[index]])  # so that none leaves while the others come
            index += request.step
        for _ in range(AHEAD):
            if at >= self.end or len(missing) >= AHEAD:
                break
            if client.item_max is not None:
                item = read_item(at, self.end, client.item_max, request, &wanted)
                if item == OTHER:
                    break
            elif not read_request(at, self.end, request):
                break
            at = request.end
            replica_set = (
                self.placer.place_items(client, request) if item == SEVERAL else self.placer.place(client, request)
            )
            if replica_set is not None and _may_fetch(self, request, client.read_level):
                count = len(missing)
                if len(self._missing(request, missing)) > count and _uses_elements(self, request):
                    requests.append(arguments_of(request))
        if not self.when_here(missing, client.go_on, requests):
            client.is_waiting = client.has_fetched = self.runner.has_news = True
        return at

    cdef int _queue(self, Client client, Command asked) except -1:
        """Count the commands of the transaction that was placed. If it came whole, answer MULTI and them."""
        cdef Command command
        for command in self.placer.queued:
            self.tallies.count(command)
        if asked.form == EXEC:
            return 0
        self._say(client, b"+OK\r\n", 5)
        for command in self.placer.queued:
            self._say(client, b"+QUEUED\r\n", 9)
        client.last = self.placer.commands.exec
        return self.tallies.count(client.last)

    cdef int _need(self, Client client, ReplicaSet replica_set, Request* request) except? -100:
        """Return for what a placed request waits: the number of acknowledgements, a `Wait`, or SPLIT if it
        is taken in pieces. DECLINED or LATER if the core cannot take it."""
        cdef Command command = <Command>request.command
        if command.writes:
            if self.pauses_writes or self.steady_ms + (self.now_ns - self.turn_ns) * 1e-6 >= client.until_ms:
                return DECLINED
            if client.write_level and request.last >= request.first + request.step:
                if self.is_wide or replica_set is self.placer.several:
                    return DECLINED  # it needs the transaction coordinator
        elif self.pauses_writes and command.native == NULL:
            return DECLINED  # a pause holds PFCOUNT, too
        if client.division is not None and len(client.division.lists) > PARTS_MAX - 2:
            return LATER
        # Joint reads may run again. Only others like them, which would run with them, cannot overtake them.
        if _is_joint(client) and (command.writes or not (command.many or command.name == b"get")):
            return LATER
        if self.unanswered and command.writes and self._announces_too_early(replica_set):
            return _later_unless_often(client, command)
        if replica_set is self.placer.several:
            return self._need_of_pieces(client, request) if command.many else DECLINED
        cdef int need = self._need_on(client, replica_set, request)
        return JOINT if need != DECLINED and _is_joint(client) else need

    cdef bint _announces_too_early(self, ReplicaSet replica_set) except -1:
        """Whether the placed write must wait for earlier ones, as in `coordinator/requests/announcements.py`.

        A script counts like any write, since the core takes none that may leave its replica set."""
        cdef Command command = self.placer.asked
        cdef int announces = command.announces
        if replica_set is self.unanswered_replica_set:
            return False
        if command.form == EXEC:
            for command in self.placer.queued:
                announces |= _MESSAGE if command.runs_script else command.announces
        elif command.runs_script:
            announces = self.script_announces(self.placer.words)
        cdef bint has_one_kind = not announces & (announces - 1)
        return announces and self.unanswered & ~(announces if has_one_kind else announces & _MESSAGE)

    cdef int _note_unanswered(self, ReplicaSet replica_set) except -1:
        """Note that the reply to the placed write comes later."""
        cdef Command command = self.placer.asked
        cdef int kinds = command.write_kind
        if command.form == EXEC:
            for command in self.placer.queued:
                kinds |= command.write_kind
        if replica_set is self.placer.several:
            replica_set = None
        self.unanswered_replica_set = (
            replica_set if replica_set is self.unanswered_replica_set or not self.unanswered else None
        )
        self.unanswered |= kinds
        return 0

    cdef int _need_on(self, Client client, ReplicaSet replica_set, Request* request) except? -100:
        cdef Command command = <Command>request.command
        cdef int need = (
            self._need_of_write(client, replica_set)
            if command.writes
            else self._need_of_read(client, replica_set, request)
        )
        if need == AWAY and not replica_set.takes_all and not (command.is_quick and request.last < 1 + request.step):
            return DECLINED
        if command.writes and need >= 0 and not self.runner.make_room(request):
            return DECLINED
        return need

    cdef int _need_of_write(self, Client client, ReplicaSet replica_set) noexcept:
        cdef Division division = client.division
        if division is not None:
            if division.find(<PyObject*>replica_set, ASKED) >= 0 or division.find(<PyObject*>replica_set, FETCHED) >= 0:
                return LATER  # a read may be repeated, and must not see this write
            if division.find(<PyObject*>replica_set, AWAY) >= 0:
                return AWAY
        if replica_set.is_away:
            return AWAY
        return replica_set.acks[client.write_level] if replica_set.acks[client.write_level] >= 0 else DECLINED

    cdef int _need_of_read(self, Client client, ReplicaSet replica_set, Request* request) except? -100:
        cdef int asks = replica_set.asks[client.read_level], acks = replica_set.acks[client.write_level]
        if client.division is not None and client.division.find(<PyObject*>replica_set, AWAY) >= 0:
            return LATER if client.read_level else AWAY  # it must see the writes that are on their way
        if asks <= 0:
            return 0 if not asks else FETCHED if replica_set.has_reader else DECLINED
        # The primary need not hold the client's next write until the read has been compared. The replicas
        # confirm both together, as they do for a transaction.
        cdef bint may_confirm = acks > 0 and client.read_level == client.write_level == DC_QUORUM
        cdef bint joins_batch = may_confirm and replica_set.batch_size() and self._writes_after(request)
        if client.read_level == DC_QUORUM and replica_set.is_ready() and not joins_batch:
            # A read that is compared may run again, so no later one may be answered before.
            if client.division is None or client.division.find(<PyObject*>replica_set, ASKED) < 0:
                if self._is_leased(replica_set, request):
                    return 0
        if may_confirm and self._writes_after(request) and replica_set.owner.is_in_step:
            return acks + OF_READS
        return ASKED

    cdef bint _is_leased(self, ReplicaSet replica_set, Request* request) except -1:
        """Ask `LeasedReads.lease_of`. Between `enter` and `leave`, only a write or the time can change a lease.

        The time is that after the client's bytes have come: the process may have been paused since it asked."""
        if replica_set.asked_in != self.entries or replica_set.asked_at != replica_set.batch_size():
            replica_set.asked_in, replica_set.asked_at = self.entries, replica_set.batch_size()
            replica_set.leased_until_s, replica_set.written = self.lease_of(replica_set.owner)
            self.runner.has_news |= <bint>self.turn.has_more  # the lease may need a renewal
        cdef int64_t now_ns = self.now_ns if self.tallies.stopwatch == NULL else self.tallies.lap_ns
        return now_ns * 1e-9 < replica_set.leased_until_s and not _has_key_in(request, replica_set.written)

    cdef bint _writes_after(self, Request* request) except -1:
        """Whether a write follows a request in the client's bytes."""
        cdef Request later
        cdef Command command
        if self.last_write == NULL:
            self.last_write = later.end = request.end
            while read_request(later.end, self.end, &later):
                command = self.placer.commands.find(&later)
                if command is not None and command.writes:
                    self.last_write = later.end
        return request.end < self.last_write

    cdef int _take(self, Client client, ReplicaSet replica_set, int need, Request* request) except -1:
        """Run a request, or add it to the bundle that it needs. Return DECLINED if its reply is long."""
        cdef Command command = <Command>request.command
        cdef Bundle bundle
        cdef Py_ssize_t first
        cdef int part
        if not need:
            if client.division is None and client.spoken is None:
                if not _run_short(self.runner, replica_set, request, &client.out, client.resp):
                    return DECLINED
            elif _run_short(self.runner, replica_set, request, emptied(&self.reply), client.resp):
                self._say(client, self.reply.data, self.reply.size)
            else:
                return DECLINED
            if command.writes:
                return _wake(self)
            return self._sample(request) if self.read_chance else 0
        if need > 0 and not command.writes:
            if not _run_short(self.runner, replica_set, request, emptied(&self.reply), client.resp):
                return DECLINED
        if client.division is None:
            client.division = Division()
        part = client.division.part(<PyObject*>replica_set, need)
        bundle = self._bundle(replica_set, need, client, part)
        if need < 0:
            pack_request(&bundle.requests.buffer, request)
            bundle.requests.count += 1
            if need == ASKED or (need == JOINT and replica_set.asks[0] >= 0):
                client.division.size += self._size_of(request)
            return 0
        first = replica_set.batch_size()
        if command.writes:
            self._reply_to(replica_set, request, client.resp)
        _add_reply(client.division, part, self.reply.data, self.reply.size)
        if replica_set.batch_size():
            replica_set.mark_quorum(first)
        else:
            _add_keys(bundle.keys, request)
        return _wake(self)

    cdef int _reply_to(self, ReplicaSet replica_set, Request* request, int resp) except -1:
        """Run a request, and leave its reply in `reply`."""
        return self.runner.run(replica_set, request, emptied(&self.reply), resp)

    cdef int _say(self, Client client, const uint8_t* reply, size_t size) except -1:
        """Add a reply that waits only for the earlier ones."""
        cdef uint8_t part
        if client.division is None:
            return client.add_reply(reply, size)
        part = client.division.part(NULL, 0)
        add(&client.division.order, &part, 1)
        return _add_reply(client.division, part, reply, size)

    cdef size_t _size_of(self, Request* request) except? 0:
        """Estimate the size of the reply to a read."""
        cdef int at = request.first
        cdef size_t size = 0
        cdef Place place = Place(request.slot, 0)
        cdef Entry* entry
        while at <= request.last:
            if request.last > request.first:
                self.placer.ring.locate(request.args[at], request.sizes[at], &place)
            entry = self.keyspace.table.held(place.slot, request.args[at], request.sizes[at])
            if entry != NULL:
                size += UNKNOWN_BYTES if entry.form & IS_OBJECT else entry.value_size
            elif self.keyspace.table.source is not None:
                size += UNKNOWN_BYTES
            at += request.step
        return size

    cdef int _sample(self, Request* request) except -1:
        """Note the keys of a read at DC_ONE for read repair, if chance says so."""
        cdef PackedList keys
        if <double>self.runner.host.rng.random() < self.read_chance:
            keys = PackedList()
            _add_keys(keys, request)
            self.sampled.append(list(keys))
        return 0

    # Requests of memcached's clients that the core takes only if it can answer them now

    cdef int _need_of_item(self, Client client, ReplicaSet replica_set, Request* request, Item item) except? -100:
        cdef int at
        cdef Entry* entry
        if item == SEVERAL:
            for at in range(1, request.last + 1):
                if self._need(client, self.placer.replica_set_of(request.args[at], request.sizes[at]), request):
                    return DECLINED
            return 0
        if item == META_GET:  # it may have to write if the item is stale
            entry = self.keyspace.table.held(request.slot, request.args[1], request.sizes[1])
            if entry == NULL and self.keyspace.table.source is not None:
                return DECLINED
            if entry != NULL and (entry.form & IS_OBJECT or (entry.form & IS_COUNTED and count_of(entry).total >> 32)):
                return DECLINED
        return DECLINED if self._need(client, replica_set, request) else 0

    cdef int _get_items(self, Client client, ReplicaSet replica_set, Request* request) except -1:
        """Run a get for each key. Only the last one ends the reply."""
        cdef Request one
        cdef Place place
        cdef int at
        one.command, one.count, one.first, one.last, one.step = request.command, 3, 1, 1, 1
        one.args[0], one.sizes[0], one.args[2] = request.args[0], request.sizes[0], request.args[request.last + 1]
        for at in range(1, request.last + 1):
            self.placer.ring.locate(request.args[at], request.sizes[at], &place)
            one.args[1], one.sizes[1], one.slot = request.args[at], request.sizes[at], place.slot
            one.sizes[2] = request.sizes[at + 1] if at == request.last else 0
            self._take(client, replica_set, 0, &one)
        return 0

    # Requests on several replica sets

    cdef int _need_of_pieces(self, Client client, Request* request) except? -100:
        """Group the keys of a request by replica set. Return 0 for a read that this node can answer for all of them
        now."""
        cdef bint writes = (<Command>request.command).writes
        cdef ReplicaSet replica_set
        cdef int at = 1, piece, its, need = SPLIT if writes else 0
        cdef int room = PARTS_MAX - 1 - (0 if client.division is None else len(client.division.lists))
        self.pieces = 0
        while at < request.count:
            replica_set = self.placer.replica_set_of(request.args[at], request.sizes[at])
            piece = 0
            while piece < self.pieces and self.piece_replica_sets[piece].replica_set != <PyObject*>replica_set:
                piece += 1
            if piece == self.pieces:
                its = self._need_on(client, replica_set, request)
                if its == DECLINED or its == LATER:
                    return its
                if piece == room or (writes and replica_set.owner.write_shortfall[client.write_level] is not None):
                    return DECLINED  # Python refuses all of it before anything is written
                self.piece_replica_sets[piece] = Part(<PyObject*>replica_set, its)
                self.pieces += 1
                if its:
                    need = SPLIT
            self.piece_of[at] = piece
            at += request.step
        if writes or not client.read_level or not (need or _is_joint(client)):
            return need
        if client.division is not None and not _is_joint(client):
            return LATER
        for piece in range(self.pieces):
            self.piece_replica_sets[piece].need = JOINT
        return SPLIT

    cdef int _split(self, Client client, Request* request) except -1:
        """Take a request for each replica set of the keys that were grouped. The division joins their replies."""
        cdef Command command = <Command>request.command
        cdef int keys = request.count - 1 if command.many == ARRAY else 0, piece, at, word
        cdef uint8_t[6] head = [SPLIT, command.many, command.writes, self.pieces, keys >> 8, keys & 0xFF]
        cdef Request one
        cdef Place place
        if client.division is None:
            client.division = Division()
        add(&client.division.order, head, sizeof(head))
        add(&client.division.order, &self.piece_of[1], keys)
        one.command, one.args[0], one.sizes[0] = request.command, request.args[0], request.sizes[0]
        for piece in range(self.pieces):
            one.count = at = 1
            while at < request.count:
                for word in range(at, at + request.step if self.piece_of[at] == piece else at):
                    one.args[one.count], one.sizes[one.count] = request.args[word], request.sizes[word]
                    one.count += 1
                at += request.step
            self.placer.ring.locate(one.args[1], one.sizes[1], &place)
            one.first, one.last, one.step, one.slot = 1, one.count - 1, request.step, place.slot
            self._take(
                client, <ReplicaSet>self.piece_replica_sets[piece].replica_set, self.piece_replica_sets[piece].need,
                &one
            )
        return 0

    # Bundles

    cdef Bundle _bundle(self, ReplicaSet replica_set, int need, Client client, int part):
        """Add one request of a part to its bundle."""
        cdef Bundle bundle, found = None
        cdef uint8_t at = <uint8_t>part
        cdef list bundles = replica_set.bundles if need > 0 else self.bundles
        for bundle in bundles:
            if bundle.takes(replica_set, need, client):
                found = bundle
                break
        if found is None:
            found = Bundle(self, replica_set.owner, need, client)
            bundles.append(found)
            if need > 0:
                # Immediately, because the batch with the write may be sent before the turn ends.
                found.batch, found.keys = replica_set.owner.batch, PackedList()
                found.batch.waiting.append((need % OF_READS, found, b""))
                self.bundles.append(found)
        found.add(client, part)
        add(&client.division.order, &at, 1)
        return found

    def take_bundles(self) -> tuple[list[Bundle], list[Bundle]]:
        """Return the bundles that are new since the last call: the independent ones, and those of joint reads."""
        cdef Bundle bundle
        cdef list independent = [], joint = []
        for bundle in self.bundles:
            (joint if bundle.need == JOINT else independent).append(bundle)
        self.bundles = []
        return independent, joint

    def read(self, ReplicaSet replica_set not None, PackedList requests not None, int resp, Bundle bundle):
        """Execute reads that are compared with other replicas: those of a bundle, or else of a peer's group.

        Return their replies, and the keys and the joint digest of each client's records. Return None if the
        reads must go on one by one, or raise TooLargeError if their bytes are the reason."""
        cdef PackedList replies = PackedList(), asked
        cdef Packed data = Packed(requests.buffer.data, requests.buffer.data + requests.buffer.size)
        cdef Request request
        cdef uint64_t digest
        cdef int clients = 1 if bundle is None else len(bundle.clients), number
        cdef list keys = [], digests = []
        cdef size_t most = GROUP_BYTES, grown = self.runner.grown
        self.enter()
        try:
            for number in range(clients):
                asked, digest = PackedList(), 0
                if bundle is not None:  # what was foreseen has found room already
                    most = min(most + LONG_BYTES + _reply_bytes(bundle.clients[number]), <size_t>BUNDLE_BYTES)
                for _ in range(requests.count if bundle is None else (<Portion*>bundle.portions.data)[number].count):
                    if _is_digest(data.at, data.end):
                        replies.append(b":%d\r\n" % digest)
                        break
                    if not _place_next(self, &data, &request, replica_set):
                        return None
                    if (<Command>request.command).writes:
                        return None
                    if replies.buffer.size + self.runner.grown - grown > most:
                        raise TooLargeError
                    if not self._read(replica_set, &request, resp, None if bundle is None else bundle.clients[number]):
                        raise TooLargeError
                    pack_bytes(&replies.buffer, self.reply.data, self.reply.size)
                    replies.count += 1
                    _add_keys(asked, &request)
                    digest = _chain(self, digest, &request)
                keys.append(asked.raw())
                digests.append(digest)
        finally:
            self.leave()
        return replies, keys, digests

    cdef int _read(self, ReplicaSet replica_set, Request* request, int resp, Client client) except -1:
        """Run a read that was counted before, and add its time if it is no native command. Return 0 if its reply is
        long."""
        cdef Command command = <Command>request.command
        cdef int64_t began_ns, now_ns
        if command.native != NULL:
            return _run_short(self.runner, replica_set, request, emptied(&self.reply), resp)
        began_ns = self.tallies.now_ns()
        cdef bint has_run = _run_short(self.runner, replica_set, request, emptied(&self.reply), resp)
        now_ns = self.tallies.now_ns()
        if client is not None:
            self.tallies.took(client, command, request, now_ns - began_ns)
        self._keep_time(now_ns)
        return has_run

    def answer(self, Bundle bundle not None, replies) -> None:
        """Process the replies to a bundle: one for each request, or one error for all. An empty value
        means that the replies kept here are valid."""
        cdef Portion* portions = <Portion*>bundle.portions.data
        cdef PackedList collected = None
        cdef Packed data
        cdef Client client
        cdef int at
        cdef const uint8_t* start
        if type(replies) is PackedList:
            collected = replies
        elif type(replies) is list:
            collected = PackedList()
            collected.extend(replies)
        if collected is not None:
            data = Packed(collected.buffer.data, collected.buffer.data + collected.buffer.size)
        for at in range(len(bundle.clients)):
            client = bundle.clients[at]
            if collected is not None:
                start = data.at
                for _ in range(portions[at].count):
                    if not skip(&data):
                        raise ValueError("a bundle has too few replies")
                if client.division is not None:
                    (<PackedList>client.division.lists[portions[at].part]).take(
                        start, data.at - start, portions[at].count
                    )
            elif replies and client.division is not None:
                kept = PackedList()
                kept.extend([replies] * portions[at].count)
                client.division.lists[portions[at].part] = kept
            self._one_less(client)

    def have(self, Client client not None, int part, list replies not None) -> None:
        """Take the replies to one part of a client's requests."""
        cdef PackedList kept = PackedList()
        if client.division is not None:
            kept.extend(replies)
            client.division.lists[part] = kept
            self._one_less(client)

    def leave_to_python(self, Client client not None) -> bool:
        """Drop the replies that a client waits for, and have Python run those requests when all parts have ended.
        Return False if they are not only reads."""
        if client.division is None or client.division.reads is None or client.division.apart is not None:
            return False
        client.division.is_void = True
        return True

    def hand_on(self, Client client not None, make_apart):
        """Return what takes the replies of a client's parts from now on; None if they are dropped. `make_apart` is
        called once, as `Bundles._apart`."""
        cdef Division division = client.division
        if division.apart is None and not division.is_void:
            client.hand_over()
            client.asked = 0  # Python counts them
            division.apart = make_apart(client, division.requests(), division.kinds, client.asked_ns * 1e-9)
        return division.apart

    def join(self, bytes split not None, replies) -> bytes:
        """Return the reply to a request in pieces. `split` is as in `Division.requests`."""
        cdef Division division = Division()
        cdef PackedList pieces = PackedList()
        cdef bytes order = split + bytes(len(replies))
        cdef Buffer out = Buffer(NULL, 0, 0)
        pieces.extend(replies)
        cdef Packed data = Packed(pieces.buffer.data, pieces.buffer.data + pieces.buffer.size)
        add(&division.order, <const char*>order, len(order))
        try:
            division._join(0, &data, &out, self.failure_of, [])
            return as_bytes(&out)
        finally:
            release(&out)

    cdef int _one_less(self, Client client) except -1:
        cdef Division division = client.division
        if division is None:
            return 0
        division.missing -= 1
        return 0 if division.missing else self._complete(client)

    cdef int _complete(self, Client client) except -1:
        """Write the replies of a client when all parts have them."""
        if client.division.apart is not None:
            for part, replies in enumerate(client.division.lists):
                if replies:  # else the part has failed
                    client.division.apart.have(part, replies)
            if client.rest is not None:
                self.resumed.append(client)
        elif client.division.is_void and not client.is_closed:
            client.rest = client.division.reads + client.take_start() + (client.rest or b"")
            client.declined, client.has_fetched = PY_SSIZE_T_MAX, False
            self.resumed.append(client)
        elif not client.is_closed:
            if not client.out.size:
                self.answered.append(client)
            client.division.write(client, self.failure_of, self.tallies.errors)
            if client.division.failure is not None and client.item_max is None:
                client.hand_over()
                client.session.connection.write_failed(client.division.kinds, client.division.failure)
            if client.rest is not None:
                self.resumed.append(client)
        client.division = None
        return 0

    # Requests of other nodes

    @property
    def grown(self) -> int:
        """The bytes of all effects and records that its requests have made, or have read from a disk."""
        return self.runner.grown

    def missing(self, PackedList requests not None, int read_level) -> list[bytes]:
        """Return the keys of a peer's requests whose records must be fetched."""
        cdef Packed data = Packed(requests.buffer.data, requests.buffer.data + requests.buffer.size)
        cdef Request request
        cdef list missing = []
        while read_packed(&data, &request):
            if self.placer.place(None, &request) is not None and _may_fetch(self, &request, read_level):
                self._missing(&request, missing)
        return missing

    def reads_any(self, PackedList requests not None, written) -> bool:
        """Whether a peer's reads may have a key of one of these sets."""
        cdef Packed data = Packed(requests.buffer.data, requests.buffer.data + requests.buffer.size)
        cdef Request request
        for _ in range(requests.count if written else 0):
            if _is_digest(data.at, data.end):
                break
            if not read_packed(&data, &request) or self.placer.place(None, &request) is None:
                return True
            if _has_key_in(&request, written):
                return True
        return False

    def held(self, bytes key not None) -> tuple[int, int] | None:
        """Return about the bytes of a key's value, and the number of its elements, which is at least 1. Return None
        if only storage knows them."""
        cdef Place place
        self.placer.ring.locate(key, len(key), &place)
        cdef Entry* entry = self.keyspace.table.held(place.slot, key, len(key))
        if entry == NULL:
            return (0, 1) if self.keyspace.table.source is None and self.runner.cache is None else None
        if not entry.form & IS_OBJECT:
            return entry.value_size, 1
        record = self.keyspace.table.record(entry)
        return weight_of_any(key, record), max(len(record[COUNTS]), 1) if has_body(record) else 1

    def place(self, PackedList requests not None) -> tuple[object, bool]:
        """Return the replica set of a peer's first request, and whether it writes; None if Python must take it."""
        cdef Packed data = Packed(requests.buffer.data, requests.buffer.data + requests.buffer.size)
        cdef Request request
        cdef ReplicaSet replica_set = self.placer.place(None, &request) if read_packed(&data, &request) else None
        if replica_set is None or replica_set is self.placer.several:
            return None, False
        return replica_set.owner, (<Command>request.command).writes

    def run_group(
        self, ReplicaSet replica_set not None, PackedList requests not None, PackedList replies not None, int resp,
        int need
    ) -> bool:
        """Execute a peer's requests on this replica set, up to the first that Python must execute, and append their
        replies. `need` is the number of acknowledgements for a write; -1 if the group may only read.

        Return whether it has stopped because of the bytes that they have made."""
        cdef Packed data = Packed(requests.buffer.data, requests.buffer.data + requests.buffer.size)
        cdef Request request
        cdef Py_ssize_t first
        cdef size_t last = len(_DIGEST)
        cdef bint writes, has_digest = requests.buffer.size > last and _is_digest(data.end - last, data.end)
        cdef uint64_t digest = 0
        cdef size_t grown = self.runner.grown
        self.enter()
        try:
            while replies.count < requests.count:
                if replies.buffer.size + self.runner.grown - grown > requests.buffer.size + GROUP_BYTES:
                    return True
                if _is_digest(data.at, data.end):
                    replies.append(b":%d\r\n" % digest)
                    break
                if not _place_next(self, &data, &request, replica_set):
                    break
                writes = (<Command>request.command).writes
                if writes and (need < 0 or not self.runner.make_room(&request)):
                    break
                first = replica_set.batch_size() if writes and need else 0
                if not _run_short(self.runner, replica_set, &request, emptied(&self.reply), resp):
                    return True
                pack_bytes(&replies.buffer, self.reply.data, self.reply.size)
                replies.count += 1
                if has_digest:
                    digest = _chain(self, digest, &request)
                if writes:
                    if need:
                        replica_set.mark_quorum(first)
                    _wake(self)
                elif self.read_chance:
                    self._sample(&request)
                if (<Command>request.command).native == NULL:
                    self._keep_time(self.tallies.now_ns())
        finally:
            self.leave()
        return False


cdef Py_ssize_t _bytes_for_python(Core core, Client client, const uint8_t* start) except -1:
    """Return how many bytes Python takes from a declined request on. They end where a run of regular requests
    begins, outside of transactions. A run has none of the declined command, which might be declined again."""
    cdef Request request
    cdef Command command, declined = None
    cdef const uint8_t* at = start
    cdef const uint8_t* run_start = start
    cdef int run = 0, least = RUN_MIN if client.division is None else WAITED_RUN_MIN
    cdef bint is_queueing = client.is_queueing
    while client.item_max is None and read_request(at, core.end, &request):
        command = core.placer.commands.find(&request)
        if at == start:
            declined = command
        at = request.end
        if command is not None and command.form in (MULTI, EXEC):
            is_queueing = command.form == MULTI
        if is_queueing or command is None or command is declined or command.form != REGULAR:
            run, run_start = 0, at
            continue
        run += 1
        if run == least:
            return run_start - start
    return PY_SSIZE_T_MAX


cdef bint _has_key_in(Request* request, sets) except -1:
    """Whether one of some sets has a key of a placed request."""
    cdef set keys
    cdef int at = request.first
    while sets and at <= request.last:
        key = request.args[at][:request.sizes[at]]
        for keys in sets:
            if key in keys:
                return True
        at += request.step
    return False


cdef inline bint _is_ping(Client client, Command asked, Request* request) noexcept:
    return asked is not None and asked.form == PING and request.count == 1 and client.rights is None


cdef inline bint _is_joint(Client client) noexcept:
    """Whether a client waits for joint reads. It then waits for nothing else."""
    return client.division is not None and client.division.parts[0].need == JOINT


cdef inline bint _is_digest(const uint8_t* at, const uint8_t* end) noexcept:
    """Whether the rest of a group is the request for the digest of its keys."""
    return end - at == len(_DIGEST) and not memcmp(at, <const char*>_DIGEST, end - at)


cdef uint64_t _chain(Core core, uint64_t digest, Request* request) except? 0:
    """Add the records of a placed request's keys to a joint digest."""
    cdef Place place = Place(request.slot, 0)
    cdef int at = request.first
    while at <= request.last:
        if at > request.first:
            core.placer.ring.locate(request.args[at], request.sizes[at], &place)
        digest = core.keyspace.chain(digest, place.slot, request.args[at], request.sizes[at])
        at += request.step
    return digest


cdef inline bint _is_here(Core core, Request* request, int slot, int at) except -1:
    """Whether a placed request needs no fetch for its key at an index."""
    if core.runner.cache is not None:
        return core.runner.cache.is_here(request, slot, at)
    cdef Entry* entry = core.keyspace.table.held(slot, request.args[at], request.sizes[at])
    if entry == NULL or not entry.form & IS_OBJECT:
        return entry != NULL
    _, value, _, _, body = <tuple>core.keyspace.table.record(entry)
    return is_native(body) or not (_uses_elements(core, request) and is_on_disk(value if body is None else body))


cdef int _later_unless_often(Client client, Command command) noexcept:
    """Leave a pipeline that waits for push after push to Python, which may run it as a transaction."""
    if command.runs_script or command.form != REGULAR or client.write_level != DC_QUORUM:
        return LATER
    client.waits += 1
    return LATER if client.waits < WAITS_MAX else DECLINED


cdef inline bint _uses_elements(Core core, Request* request) except -1:
    """Whether a placed request may read elements that a store on disk can fetch."""
    cdef Command command = <Command>request.command
    if core.runner.cache is not None:
        return False
    if command.form == TRANSACTION:
        return True
    if command.is_internal or command.spec.walks:  # an internal one may wrap a script
        return core.is_wary()
    return command.spec.uses is not None


cdef inline bint _may_fetch(Core core, Request* request, int read_level) except -1:
    return core.runner.cache is None or core.runner.cache.may_fetch(request, read_level != 0)


cdef bint _place_next(Core core, Packed* data, Request* request, ReplicaSet replica_set) except -1:
    """Place the next of some packed requests. Return whether it can run on this replica set now."""
    if not read_packed(data, request) or core.placer.place(None, request) is not replica_set:
        return False
    cdef int at = request.first
    cdef Place place
    while core.runner.cache is not None and at <= request.last:
        core.placer.ring.locate(request.args[at], request.sizes[at], &place)
        if not core.runner.cache.is_here(request, place.slot, at):
            return False
        at += request.step
    return True


cdef inline bint _run_short(Runner runner, ReplicaSet replica_set, Request* request, Buffer* out, int resp) except -1:
    """Run a request. Return False for a read with a long reply: Python runs it again, and in slices."""
    cdef Command command = <Command>request.command
    if command.native != NULL or command.writes or not (command.has_one_key or command.spec.may_slice):
        runner.run(replica_set, request, out, resp)
        return True
    cdef bint is_in_memory = runner.keyspace.table.source is None
    if is_in_memory and runner.run_natively(None, command, request, out, resp):
        return True
    hits, misses = runner.host.hits, runner.host.misses
    runner.host.may_slice = True
    try:
        if is_in_memory:
            runner.call(replica_set, command, request, out, resp)
        else:
            runner.run(replica_set, request, out, resp)
    except LongReply:
        runner.host.hits, runner.host.misses = hits, misses
        return False
    finally:
        runner.host.may_slice = False
    return True


cdef inline size_t _reply_bytes(Client client) noexcept:
    """Return the size of the replies that this node has made for a client, and not sent."""
    return client.out.size + (0 if client.division is None else client.division.size)


cdef int _add_reply(Division division, int part, const uint8_t* reply, size_t size) except -1:
    cdef PackedList replies = <PackedList>division.lists[part]
    replies.count += 1
    division.size += size
    return pack_bytes(&replies.buffer, reply, size)


cdef int _add_keys(PackedList keys, Request* request) except -1:
    cdef int at = request.first
    while at <= request.last:
        pack_bytes(&keys.buffer, request.args[at], request.sizes[at])
        keys.count += 1
        at += request.step
    return 0
