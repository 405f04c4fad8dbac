"""The core: it runs the frequent requests in a client's bytes, and writes their replies.

It has no socket and no clock. The loop (`poll.pyx`) or a session (`server/native.py`) passes it bytes and the
time. If the core cannot execute a request, it keeps that request and all later bytes of the client for Python,
which goes on when all earlier replies are there. So a client's requests run in order, and only one of the two
has requests of a client at a time.

The core works on copies of the node's clock and of a few settings: `enter` reads them, and `leave` writes them
back. Python code must not run requests in between.
"""

cimport cython
from cpython.object cimport PyObject
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

from trio_dynomite.native.buffers cimport (
    Buffer, Packed, add, add_array, add_integer, extend, pack_array, pack_bytes, read_array, read_bytes, release,
    skip,
)
from trio_dynomite.native.clients cimport ASKED, AWAY, LONG_BYTES, Bundle, Client, Division, Portion, Route
from trio_dynomite.native.commands cimport ALL, ARRAY, SUM, Command, command_of, commands
from trio_dynomite.native.keys cimport mark_size
from trio_dynomite.native.keyspace cimport EXPIRED, GENERIC, NEW, STRING, Keyspace
from trio_dynomite.native.packed cimport PackedList
from trio_dynomite.native.records cimport IS_OBJECT, Entry, Stamp, stamp_as_int, stamp_from_int
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request, read_request
from trio_dynomite.native.ring cimport Place, Ring
from trio_dynomite.native.tallies cimport Tallies

cdef int64_t _AHEAD_NS = 10_000_000
"""How long after the beginning of Python's turn the core may go on. Only Python checks the node's leases."""
cdef int64_t _DRIFT_MS = 2
"""If the two clocks have moved apart by more, the wall clock has leapt or the machine has slept."""


@cython.final
cdef class Core:
    """The core of one node."""

    def __init__(self, Keyspace keyspace not None, host, turn, sender, limits) -> None:
        """`host` is the Python code's keyspace on the same store. `sender` sends the batches of routes."""
        self.keyspace, self.tallies = keyspace, Tallies()
        self.host, self.turn, self.sender = host, turn, sender
        self.bulk_max, self.multibulk_max = limits.bulk, min(limits.multibulk, ARGUMENTS_MAX)
        self.routes, self.answered, self.resumed, self.bundles, self.unshown = [], [], [], [], []

    def __dealloc__(self) -> None:
        release(&self.names)

    def set_ring(self, Ring ring not None, list routes not None) -> None:
        """Use a new ring, whose indexes refer to these routes."""
        self.ring, self.routes = ring, routes

    # Turns

    cdef int enter(self) except -1:
        """Read what Python code may have changed."""
        cdef Keyspace keyspace = self.keyspace
        host = self.host
        clock = host.clock
        cdef Stamp last = stamp_from_int(clock.last)
        keyspace.clock, keyspace.node = last.clock, last.node
        keyspace.now_ms, self.lead_ms, self.least_clock = clock.now_ms, clock.lead_ms, 0
        self.turn_ms, self.steady_ms = self.turn.now_ms, self.turn.steady_ms
        self.now_ns = self.turn_ns = <int64_t>(<double>self.turn.mono_s * 1e9)
        self.offset_ms = keyspace.now_ms - self.turn_ms
        keyspace.string_max = host.string_max
        keyspace.look_at_watchers(host.store)
        letters = host.event_classes
        if letters is not self.event_letters:
            self.event_letters = letters
            keyspace.event_classes = (
                GENERIC * ("g" in letters) | STRING * ("$" in letters) | NEW * ("n" in letters)
                | EXPIRED * ("x" in letters)
            )
        self.has_effects = False
        return 0

    cdef int leave(self) except -1:
        """Write the last timestamp back to Python's clock, and publish the requests and their events."""
        cdef Keyspace keyspace = self.keyspace
        cdef list events = keyspace.events
        cdef Py_ssize_t at
        self.host.clock.last = stamp_as_int(keyspace.clock, keyspace.node)
        if self.unshown:
            unshown, self.unshown = self.unshown, []
            for session, data in unshown:
                self.show(session, data)
        if events:
            keyspace.events = []
            for at in range(0, len(events), 2):
                self.host.event(events[at], events[at + 1])
        return 0

    cdef bint advance(self, int64_t now_ms, int64_t now_ns) noexcept:
        """Move on to a time after the beginning of Python's turn. Return False if Python must check it."""
        cdef int64_t passed_ns = now_ns - self.turn_ns
        if passed_ns > _AHEAD_NS or abs(now_ms - self.turn_ms - passed_ns // 1_000_000) > _DRIFT_MS:
            return False
        self.now_ns = now_ns
        if now_ms > self.turn_ms:
            self.keyspace.now_ms = now_ms + self.offset_ms
            self.least_clock = <uint64_t>(self.keyspace.now_ms + self.lead_ms) << 16
        return True

    cdef bint needs_python(self) noexcept:
        """Whether the turn has left work for Python, which is to be done before the replies leave."""
        cdef Keyspace keyspace = self.keyspace
        return (
            self.has_effects or self.bundles or self.resumed or self.unshown or keyspace.written or keyspace.events
        )

    cpdef bint may_serve(self, Client client) noexcept:
        """Whether a client's next bytes may be served before Python's turn begins."""
        return self.is_on and client.is_free and not client.has_work()

    def serve(self, Client client not None, bytes data not None, int64_t now_ms, double mono_s, timer) -> bool:
        """Do for bytes from any connection what the loop does for those of a socket. Return False if nothing
        was done, because a turn must begin first. `timer` returns nanoseconds, for the statistics."""
        cdef int64_t started_ns
        cdef size_t size
        self.enter()
        try:
            if not self.advance(now_ms, <int64_t>(mono_s * 1e9)):
                return False
            started_ns = timer()
            size = self.run(client, data, len(data))
            if self.tallies.number:
                self.tallies.ran(client, timer() - started_ns, data, size)
            return True
        finally:
            self.leave()

    def deliver(self) -> None:
        """Give all replies to the clients' connections, where there is no loop that sends them."""
        cdef Client client
        cdef list answered = self.answered
        self.answered = []
        for client in answered:
            client.write_replies()
            self.tallies.answered(client, <int64_t>(<double>self.turn.mono_s * 1e9))

    # Requests of clients

    cdef Py_ssize_t run(self, Client client, const uint8_t* data, size_t size) except -1:
        """Execute requests one after the other, and keep the rest for Python. The client must have no work
        left. Return the size of the requests that were taken, for `tallies.ran`."""
        cdef Keyspace keyspace = self.keyspace
        cdef const uint8_t* at = data
        cdef const uint8_t* end = data + size
        cdef Request request
        cdef Command* command
        cdef size_t before
        cdef uint64_t hits, misses
        client.asked_ns = self.now_ns
        while at < end and _reply_bytes(client) <= LONG_BYTES and read_request(at, end, &request):
            command = _command_of(&request)
            if command == NULL or (command.writes and self.pauses_writes):
                break
            before, hits, misses = client.out.size, keyspace.hits, keyspace.misses
            if not self._run_request(client, command, &request):
                client.out.size, keyspace.hits, keyspace.misses = before, hits, misses
                break
            client.last = <int>(command - commands)
            self.tallies.counts[client.last] += 1
            self.tallies.number += 1
            at = request.end
        if self.show is not None and at > data:
            self.unshown.append((client.session, data[:at - data]))
        if client.out.size:
            self.answered.append(client)
        if client.division is not None and not client.division.missing:
            self._complete(client)
        if at < end:
            client.keep(at[:end - at])
            client.is_held = False
            client.is_declined = client.division is None or _reply_bytes(client) <= LONG_BYTES
        return at - data

    cdef int _run_request(self, Client client, Command* command, Request* request) except -1:
        """Execute a request, or let it wait for other nodes. Return 0 if Python must do it; then no record
        has changed."""
        cdef Place place
        cdef Route route
        if not self._is_within_limits(request):
            return 0
        if command.writes and self.steady_ms + (self.now_ns - self.turn_ns) * 1e-6 >= client.until_ms:
            return 0  # Python refuses it
        if client.rights is not None and not client.rights.allow(
            <int>(command - commands), request, _last_key(command, request), _step(command)
        ):
            return 0  # Python words the refusal, and logs it
        if not self._name_keys(client, command, request):
            return 0
        if _has_many(command, request):
            return client.division is None and self._run_for_many(client, command, request)
        self.ring.locate(request.args[1], request.sizes[1], &place)
        route = <Route>self.routes[place.route]
        if client.division is None and not _need(route, client, command):
            return self._run_on(route, command, place.slot, request, &client.out, client.resp)
        return self._divide(client, command, route, place.slot, request)

    cdef bint _is_within_limits(self, Request* request) noexcept:
        """Whether Python's parser would accept a request, too."""
        cdef int at
        if <size_t>(request.end - request.args[0]) > self.bulk_max:
            for at in range(request.count):
                if request.sizes[at] > self.bulk_max:
                    return False
        return request.count <= self.multibulk_max

    cdef int _name_keys(self, Client client, Command* command, Request* request) except -1:
        """Replace keys by their names in the client's database (`data/databases.py`). Return 0 if a key of
        database 0 looks like such a name, because Python must handle that."""
        cdef int step = _step(command), last = _last_key(command, request), at = 1
        cdef size_t marked, size = 0
        cdef uint8_t* name
        # Not `range`: with a variable step, Cython makes Python objects for each request.
        if client.prefix is None:
            while at <= last:
                if request.args[at][0] == 0xFF and mark_size(request.args[at], request.sizes[at]):
                    return 0
                at += step
            return 1
        marked = len(client.prefix)
        while at <= last:
            size += marked + request.sizes[at]
            at += step
        self.names.size = 0
        name = extend(&self.names, size)
        at = 1
        while at <= last:
            memcpy(name, <const uint8_t*>client.prefix, marked)
            memcpy(name + marked, request.args[at], request.sizes[at])
            request.args[at] = name
            request.sizes[at] += marked
            name += request.sizes[at]
            at += step
        return 1

    cdef int _run_on(
        self, Route route, Command* command, int slot, Request* request, Buffer* out, int resp
    ) except -1:
        """Run a command on one key. Its effects are added to the route's batch."""
        cdef Keyspace keyspace = self.keyspace
        cdef int is_done
        if keyspace.is_lent(request.args[1], request.sizes[1]):
            return 0
        if not command.writes:
            return command.run(keyspace, slot, request, out, resp)
        if keyspace.is_awaited(request.args[1], request.sizes[1]):
            return 0  # the blocked command must run before the next request does
        if self._has_expiry_event(slot, request.args[1], request.sizes[1]):
            return 0  # Python lets it expire first, with its event
        if route.effects is None and not route.is_alone:
            route.effects = route.owner.batch.effects
        keyspace.effects, keyspace.clock = route.effects, max(keyspace.clock, self.least_clock)
        is_done = command.run(keyspace, slot, request, out, resp)
        keyspace.effects = None
        if not route.is_dirty and route.effects is not None and route.effects.count:
            route.is_dirty = self.has_effects = True
            self.sender.dirty.append(route.owner)
        return is_done

    cdef bint _has_expiry_event(self, int slot, const uint8_t* key, size_t size) except -1:
        """Whether a key has expired unnoticed, and somebody wants to hear of that."""
        return self.keyspace.event_classes & (EXPIRED | NEW) and self.keyspace.is_due(slot, key, size)

    cdef int _run_for_many(self, Client client, Command* command, Request* request) except -1:
        """Run a command for each of its keys. Return 0 if that is not possible for all of them."""
        cdef int step = _step(command), at = 1, total = 0
        cdef Place[ARGUMENTS_MAX] places
        cdef Entry* entry
        cdef Request one
        cdef size_t before
        if (request.count - 1) % step:
            return 0
        # Everything that could stop a write is checked first: Python would repeat it for all keys.
        while at < request.count:
            self.ring.locate(request.args[at], request.sizes[at], &places[at])
            entry = self.keyspace.table.find(places[at].slot, request.args[at], request.sizes[at])
            if _need(<Route>self.routes[places[at].route], client, command):
                return 0
            if entry != NULL and entry.form & IS_OBJECT:
                return 0
            if self.keyspace.is_lent(request.args[at], request.sizes[at]):
                return 0
            if command.writes and (
                self.keyspace.is_awaited(request.args[at], request.sizes[at])
                or self._has_expiry_event(places[at].slot, request.args[at], request.sizes[at])
            ):
                return 0
            at += step
        if command.many == ARRAY:
            add_array(&client.out, request.count - 1)
        before = client.out.size
        one.count = 1 + step
        at = 1
        while at < request.count:
            one.args[1], one.sizes[1] = request.args[at], request.sizes[at]
            if step == 2:
                one.args[2], one.sizes[2] = request.args[at + 1], request.sizes[at + 1]
            if not self._run_on(
                <Route>self.routes[places[at].route], command, places[at].slot, &one, &client.out, client.resp
            ):
                assert not command.writes
                return 0
            if command.many == SUM:
                total += client.out.data[before + 1] == c"1"  # the reply was :0 or :1
                client.out.size = before
            elif command.many == ALL:
                client.out.size = before
            at += step
        if command.many == SUM:
            add_integer(&client.out, total)
        elif command.many == ALL:
            add(&client.out, b"+OK\r\n", 5)
        return 1

    # Requests that wait for other nodes, or come from them

    cdef int _divide(self, Client client, Command* command, Route route, int slot, Request* request) except -1:
        """Process a request that must wait for other nodes, or for earlier requests. Return 0 if Python must
        do it.

        If another node executes a request, it also gets all later ones on the same route, so that they stay
        in order."""
        cdef int part
        cdef Py_ssize_t first
        cdef Division division = client.division
        cdef PackedList values
        cdef Entry* entry
        cdef size_t before = client.out.size
        cdef int need = _need(route, client, command)
        if division is not None and division.find(<PyObject*>route, AWAY) >= 0:
            if not command.writes and client.read_level:
                return 0  # the read must see the writes that are on their way to that node
            need = AWAY
        elif command.writes and route.is_away:
            need = AWAY
        elif not command.writes and need > 0:
            need = ASKED
        elif need < 0:
            return 0
        if division is None:
            division = client.division = Division()
        elif command.writes and division.find(<PyObject*>route, ASKED) >= 0:
            return 0  # a read that finds differences is repeated, and must not see this write
        part = division.part(<PyObject*>route if need else NULL, need)
        if part < 0:
            return 0
        if need == ASKED:  # it runs later, and its reply has about this size
            entry = self.keyspace.table.find(slot, request.args[1], request.sizes[1])
            division.size += 0 if entry == NULL else entry.value_size
        if need < 0:
            _pack_request(self._bundle(route, need, client, part).requests, request)
            return 1
        first = route.batch_size() if need else 0
        if not self._run_on(route, command, slot, request, &client.out, client.resp):
            return 0
        if need and not (route.effects is not None and route.effects.count):
            return 0  # nothing has changed here, so Python must find out whether other replicas agree
        if need:
            route.guard(first)
            self._bundle(route, need, client, part)
        else:
            add(&division.order, &part, 1)
        values = <PackedList>division.lists[part]
        pack_bytes(&values.buffer, client.out.data + before, client.out.size - before)
        values.count += 1
        division.size += client.out.size - before
        client.out.size = before
        return 1

    cdef Bundle _bundle(self, Route route, int need, Client client, int part):
        """Add one request of a part to its bundle."""
        cdef Bundle bundle, found = None
        cdef uint8_t at = <uint8_t>part
        cdef list bundles = route.bundles if need > 0 else self.bundles
        for bundle in bundles:
            if bundle.takes(route, need, client):
                found = bundle
                break
        if found is None:
            found = Bundle(self, route.owner, need, client)
            bundles.append(found)
            if need > 0:
                # Immediately, because the batch with the write may be sent before the turn ends.
                route.owner.batch.waiting.append((need, found, b""))
                self.has_effects = True
        found.add(client, part)
        add(&client.division.order, &at, 1)
        return found

    def take_bundles(self) -> list[Bundle]:
        """Return the bundles since the last call that have to be sent or compared."""
        bundles, self.bundles = self.bundles, []
        return bundles

    def read(self, Bundle bundle not None):
        """Execute the reads of a bundle. Return (replies, each client's keys, and the joint digest of
        their records), or None if Python must execute one of them."""
        cdef PackedList replies = PackedList(), asked
        cdef Portion* portions = <Portion*>bundle.portions.data
        cdef Packed data
        cdef Request request
        cdef Place place
        cdef uint64_t digest
        cdef int client, at
        cdef list keys = [], digests = []
        if self.run_group(bundle.route.native, bundle.requests, replies, bundle.resp) < len(bundle.requests):
            return None
        data = Packed(bundle.requests.buffer.data, bundle.requests.buffer.data + bundle.requests.buffer.size)
        for client in range(len(bundle.clients)):
            asked, digest = PackedList(), 0
            for at in range(portions[client].count):
                _read_packed(&data, &request)
                pack_bytes(&asked.buffer, request.args[1], request.sizes[1])
                asked.count += 1
                self.ring.locate(request.args[1], request.sizes[1], &place)
                digest = self.keyspace.chain(digest, place.slot, request.args[1], request.sizes[1])
            keys.append(asked)
            digests.append(digest)
        return replies, keys, digests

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
                self.tallies.errors.append((replies, portions[at].count))
                kept = PackedList()
                kept.extend([replies] * portions[at].count)
                client.division.lists[portions[at].part] = kept
            self._one_less(client)

    def have(self, Client client not None, int part, list replies not None) -> None:
        """Take the replies to one part of a client's requests."""
        cdef PackedList kept = PackedList()
        if client.division is not None:
            self.tallies.errors.extend([(reply, 1) for reply in replies if reply.startswith(b"-")])
            kept.extend(replies)
            client.division.lists[part] = kept
            self._one_less(client)

    cdef int _one_less(self, Client client) except -1:
        if client.division is not None:
            client.division.missing -= 1
            if not client.division.missing:
                self._complete(client)
        return 0

    cdef int _complete(self, Client client) except -1:
        """Write the replies of a client when all parts have them."""
        if not client.is_closed:
            if not client.out.size:
                self.answered.append(client)
            client.division.write(&client.out)
            if client.rest is not None:
                self.resumed.append(client)
        client.division = None
        return 0

    def run_group(
        self, Route route not None, PackedList requests not None, PackedList replies not None, int resp
    ):
        """Execute requests with one key each on this route, and append their replies.

        Return the index of the first request that Python must execute, or their number if there is none."""
        cdef Packed data = Packed(requests.buffer.data, requests.buffer.data + requests.buffer.size)
        cdef Request request
        cdef Command* command
        cdef Buffer out = Buffer(NULL, 0, 0)
        cdef Place place
        cdef int at
        self.enter()
        try:
            for at in range(requests.count):
                if not _read_packed(&data, &request):
                    return at
                command = _command_of(&request)
                if command == NULL or _has_many(command, &request):
                    return at
                out.size = 0
                self.ring.locate(request.args[1], request.sizes[1], &place)
                if not self._run_on(route, command, place.slot, &request, &out, resp):
                    return at
                pack_bytes(&replies.buffer, out.data, out.size)
                replies.count += 1
        finally:
            release(&out)
            self.leave()
        return requests.count


cdef Command* _command_of(Request* request) noexcept nogil:
    """Return the command of a request, or NULL if the core does not have it or the number of arguments is
    wrong."""
    cdef int place = command_of(request.args[0], request.sizes[0])
    if place < 0 or not commands[place].least <= request.count <= commands[place].most:
        return NULL
    return &commands[place]


cdef bint _has_many(Command* command, Request* request) noexcept nogil:
    """Whether the request has several keys, or a reply as if it had."""
    return command.many and (request.count > 2 + (command.many == ALL) or command.many == ARRAY)


cdef inline size_t _reply_bytes(Client client) noexcept:
    """Return the size of the replies that this node has made for a client, and not sent."""
    return client.out.size + (0 if client.division is None else client.division.size)


cdef inline int _step(Command* command) noexcept nogil:
    """Return the distance between the keys of a command."""
    return 2 if command.many == ALL else 1


cdef inline int _last_key(Command* command, Request* request) noexcept nogil:
    """Return the index of the last argument that may be a key."""
    return request.count - 1 if command.many else 1


cdef int _need(Route route, Client client, Command* command) noexcept:
    """Return how many other nodes must acknowledge a write or are asked for a read. A negative number
    leaves the request to Python."""
    return route.acks[client.write_level] if command.writes else route.asks[client.read_level]


cdef int _pack_request(PackedList requests, Request* request) except -1:
    cdef int at
    pack_array(&requests.buffer, request.count)
    for at in range(request.count):
        pack_bytes(&requests.buffer, request.args[at], request.sizes[at])
    requests.count += 1
    return 0


cdef int _read_packed(Packed* data, Request* request) noexcept nogil:
    """Read a request that is an encoded array of bytes. Return 0 if it is invalid or has too many
    arguments."""
    cdef uint32_t count = 0, at
    if not read_array(data, &count) or not 0 < count <= ARGUMENTS_MAX:
        return 0
    for at in range(count):
        if not read_bytes(data, &request.args[at], &request.sizes[at]):
            return 0
    request.count = <int>count
    return 1
