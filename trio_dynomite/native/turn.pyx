"""The turn of a node for frequent commands: wait for sockets, read, execute, reply, and repeat.

The core serves only clients that Python has marked as `is_free`. They have no waiting requests and no special
state. If the core cannot execute a request, it leaves that request and all later ones of the client to
Python. All requests of a client are therefore executed in order.

Python begins and ends a turn (`hub/hub.py`). Turns that leave nothing to Python follow each other here for up
to ten milliseconds.
"""

cimport cython
from cpython.object cimport PyObject
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.errno cimport EAGAIN, EINTR, errno
from libc.math cimport frexp
from libc.stdint cimport int64_t, uint8_t, uint16_t, uint32_t, uint64_t
from libc.string cimport memcpy, memmove, memset

from trio_dynomite.native.buffers cimport (
    Buffer, Packed, View, add, add_array, add_integer, as_bytes, extend, pack_array, pack_bytes, read_array,
    read_bytes, release, skip,
)
from trio_dynomite.native.clients cimport ASKED, AWAY, Bundle, Client, Division, Portion, Route
from trio_dynomite.native.commands cimport ALL, ARRAY, COMMANDS, SUM, Command, command_of, commands
from trio_dynomite.native.effects cimport Effects
from trio_dynomite.native.keys cimport mark_size, slot_of
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.packed cimport PackedList
from trio_dynomite.native.records cimport IS_OBJECT, SLOTS, Entry, Stamp, stamp_as_int, stamp_from_int
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request, read_request

cdef extern from "<sys/epoll.h>" nogil:
    ctypedef union epoll_data_t:
        int fd

    cdef struct epoll_event:
        uint32_t events
        epoll_data_t data

    int epoll_wait(int epfd, epoll_event* events, int maxevents, int timeout)
    int epoll_ctl(int epfd, int op, int fd, epoll_event* event)
    enum: EPOLLIN
    enum: EPOLLRDHUP
    enum: EPOLLERR
    enum: EPOLLHUP
    enum: EPOLL_CTL_MOD

cdef extern from "<sys/socket.h>" nogil:
    ssize_t recv(int fd, void* data, size_t size, int flags)
    ssize_t send(int fd, const void* data, size_t size, int flags)
    int shutdown(int fd, int how)
    enum: MSG_NOSIGNAL
    enum: SHUT_RDWR

cdef extern from "<time.h>" nogil:
    cdef struct timespec:
        int64_t tv_sec
        int64_t tv_nsec

    int clock_gettime(int clock, timespec* result)
    enum: CLOCK_MONOTONIC
    enum: CLOCK_REALTIME

cdef extern from * nogil:
    int __builtin_clzll(unsigned long long value)

cdef enum:
    EVENTS = 1024
    READ_BYTES = 1 << 16
    PLAIN_BYTES = READ_BYTES + (1 << 15)  # with the rest of an incomplete record that TLS may have kept
    SPANS = 48
    BUCKETS = 96  # as in `server/statistics/durations.py`

cdef int64_t STAY_NS = 10_000_000
"""The maximum time of consecutive turns in the core. Then Python checks the time, its peers and its other
tasks."""
cdef size_t LONG_BYTES = 1 << 20
"""When a client has more bytes of replies than this, its next requests wait, so that other clients are
served."""

cdef epoll_event[EVENTS] _events
cdef uint8_t[READ_BYTES] _input
cdef uint8_t[PLAIN_BYTES] _plain  # of clients with TLS


cdef int64_t _now_ns(int clock) noexcept nogil:
    cdef timespec time
    clock_gettime(clock, &time)
    return time.tv_sec * 1_000_000_000 + time.tv_nsec


cdef int _bucket_of(int64_t ns) noexcept nogil:
    """Return the bucket of a duration. There are four buckets for each power of two of microseconds."""
    cdef uint64_t usec = <uint64_t>max(ns, 0) // 1000
    cdef int power
    if usec < 4:
        return <int>usec
    power = 63 - __builtin_clzll(usec)
    return min(4 * (power - 1) + <int>(usec >> (power - 2) & 3), BUCKETS - 1)


cdef struct Tally:
    uint64_t calls
    double usec
    uint64_t[SPANS] spans


@cython.final
cdef class Core:
    """Runs the turns of one node that need no Python code."""

    cdef readonly Keyspace keyspace
    cdef object clock
    cdef object begin
    cdef list clients  # by file descriptor
    cdef list routes
    cdef uint16_t[SLOTS] route_of
    cdef list dirty
    cdef list answered  # clients with unsent replies
    cdef list stuck  # clients whose socket did not accept all of their replies
    cdef list active  # clients with requests since the last `report`
    cdef list slow
    cdef list bundles
    cdef list errors  # (reply, how often) of the errors for requests that had to wait
    cdef list resumed  # file descriptors of clients whose unread requests Python can process now
    cdef Buffer names  # the names of the running request's keys, if its client is in a numbered database
    cdef int epoll
    cdef Tally[COMMANDS] tallies
    cdef uint64_t received  # bytes from clients since the last `take_counts`
    cdef uint64_t sent
    cdef int64_t begun_ns
    cdef int64_t lead_ms  # by how much the clock of timestamps is ahead of the machine's
    cdef int64_t ready_ns  # when the sockets of this turn were ready
    cdef int done  # the number of requests whose replies are sent at the end of this turn
    cdef bint has_late  # whether requests of earlier turns are answered, too
    cdef uint64_t[BUCKETS] waits  # the number of requests by waiting time, since the last `report`
    cdef int64_t waited_ns  # the total of these times
    cdef public int64_t slow_ns
    cdef public bint is_on
    cdef readonly uint64_t turns

    def __init__(self, Keyspace keyspace not None, clock, begin) -> None:
        """`clock` generates the node's timestamps. `begin` starts a turn."""
        self.keyspace, self.clock, self.begin = keyspace, clock, begin
        self.clients, self.routes, self.dirty, self.answered, self.active, self.slow = [], [], [], [], [], []
        self.bundles, self.resumed, self.errors, self.stuck = [], [], [], []

    def __dealloc__(self) -> None:
        release(&self.names)

    def set_routes(self, list routes, object numbers) -> None:
        """Set the routes of a new ring, and the index of each slot's route."""
        cdef int slot, number
        for slot in range(SLOTS):
            number = numbers[slot]
            if not 0 <= number < len(routes):
                raise IndexError(number)
            self.route_of[slot] = <uint16_t>number
        self.routes = routes

    def add(self, Client client not None) -> None:
        """Serve a client whenever it is free."""
        while len(self.clients) <= client.fd:
            self.clients.append(None)
        self.clients[client.fd] = client

    def remove(self, int fd) -> None:
        """Stop serving the client with this file descriptor, which may be reused."""
        cdef Client client = self._client(fd)
        if client is not None:
            client._is_free = False
            client.fd = -1
            self.clients[fd] = None

    cdef Client _client(self, int fd):
        return <Client>self.clients[fd] if 0 <= fd < len(self.clients) else None

    def wait(self, int epoll, int wait_ms, bint once):
        """Wait for sockets and run turns, until Python has something to do or the maximum time has passed.
        With `once`, run only one turn.

        Return (file descriptor, events) of each socket that is left to Python, or None if no socket was
        ready."""
        cdef int count, at
        cdef int64_t now_ns, until_ns = _now_ns(CLOCK_MONOTONIC) + STAY_NS
        cdef list rest = []
        cdef bint has_come = False
        cdef Client client
        self.epoll = epoll
        self._look_at_clock()
        try:
            while True:
                with nogil:
                    count = epoll_wait(epoll, _events, EVENTS, wait_ms)
                if count <= 0:
                    return [] if has_come else None
                has_come = True
                self.ready_ns = now_ns = _now_ns(CLOCK_MONOTONIC)
                if now_ns - self.begun_ns > STAY_NS:
                    self._store_clock()
                    self.begin()
                    self.begun_ns = now_ns
                    self._look_at_clock()
                else:
                    self._go_on_at(_now_ns(CLOCK_REALTIME) // 1_000_000)
                for at in range(count):
                    client = self._client(_events[at].data.fd) if self.is_on else None
                    if client is not None and client._is_free and _events[at].events == EPOLLIN:
                        self._serve(client, rest)
                    elif client is not None and client.division is not None and not (
                        _events[at].events & (EPOLLERR | EPOLLHUP)
                    ):
                        self._mute(client, True)
                    else:
                        rest.append((_events[at].data.fd, _events[at].events))
                self.turns += 1
                if self.dirty or self.bundles:
                    return rest  # what was written leaves before the replies
                self._send_all()
                # What was not sent comes before all that Python has for these clients.
                rest += [(client.fd, EPOLLIN) for client in self.stuck]
                if rest or self.resumed or once or now_ns > until_ns:
                    return rest
        finally:
            self._store_clock()

    cdef int _look_at_clock(self) except -1:
        """Read Python's clock, which may have generated timestamps or received newer ones from peers."""
        cdef Stamp last = stamp_from_int(self.clock.last)
        self.keyspace.clock, self.keyspace.node = last.clock, last.node
        self.lead_ms = self.clock.lead_ms
        self._go_on_at(_now_ns(CLOCK_REALTIME) // 1_000_000)
        return 0

    cdef void _go_on_at(self, int64_t now_ms) noexcept:
        """Move the clocks on to `now_ms`."""
        cdef Keyspace keyspace = self.keyspace
        keyspace.now_ms = now_ms
        keyspace.clock = max(keyspace.clock, <uint64_t>(now_ms + self.lead_ms) << 16)

    cdef int _store_clock(self) except -1:
        """Write the last timestamp back to Python's clock."""
        self.clock.last = stamp_as_int(self.keyspace.clock, self.keyspace.node)
        return 0

    cdef int _serve(self, Client client, list rest) except -1:
        """Read once from a client, and execute the requests that the core can handle."""
        cdef ssize_t size = recv(client.fd, _input, READ_BYTES, 0)
        cdef const uint8_t* at = _input
        cdef const uint8_t* start = _input
        cdef const uint8_t* end
        cdef int[COMMANDS] counts
        cdef int64_t started_ns
        cdef int number = 0
        cdef bint is_pythons = False
        if size <= 0:
            if size < 0 and (errno == EAGAIN or errno == EINTR):
                return 0
            client._is_free = False
            rest.append((client.fd, EPOLLIN))  # Python handles errors and closed connections
            return 0
        self.received += size
        if client.tls is not None:
            size = client.tls.decrypt(_input, size, _plain, PLAIN_BYTES)
            at, start, is_pythons = _plain, _plain, client.tls.is_pythons
        end = at + size
        memset(counts, 0, sizeof(counts))
        started_ns = _now_ns(CLOCK_MONOTONIC)
        at = self._run(client, at, end, counts, &number)
        if number:
            self._count(client, counts, number, _now_ns(CLOCK_MONOTONIC) - started_ns, start, size)
            if not client.requests:
                self.active.append(client)
            client.requests += number
        if client.division is not None:
            client.asked_ns, client.asked = self.ready_ns, number
            client._is_free = False
            if at < end or is_pythons:
                client.rest = PyBytes_FromStringAndSize(<char*>at, end - at)
            if client.out.size:
                self.answered.append(client)
            if not client.division.missing:
                self._complete(client)
            return 0
        self.done += number
        if at < end or is_pythons:
            client._is_free = False
            client.rest = PyBytes_FromStringAndSize(<char*>at, end - at)
            rest.append((client.fd, EPOLLIN))
        elif client.out.size:
            self.answered.append(client)
        return 0

    cdef const uint8_t* _run(
        self, Client client, const uint8_t* at, const uint8_t* end, int* counts, int* number
    ) except NULL:
        """Execute requests one after the other. Return where the first one begins that was not executed."""
        cdef Request request
        cdef Command* command
        cdef int place, slot
        cdef size_t before
        cdef bint is_done
        while at < end and read_request(at, end, &request):
            command = _command_of(&request)
            if command == NULL:
                break
            place = <int>(command - commands)
            before = client.out.size
            if before > LONG_BYTES:
                break
            is_done = 0
            if not self._name_keys(client, command, &request):
                break
            if _has_many(command, &request):
                if client.division is None:
                    is_done = self._run_for_many(client, command, &request)
            else:
                slot = slot_of(request.args[1], request.sizes[1])
                if client.division is None:
                    is_done = self._run_for_one(client, command, slot, &request)
                if not is_done:
                    client.out.size = before
                    is_done = self._divide(client, command, slot, &request)
            if not is_done:
                client.out.size = before
                break
            counts[place] += 1
            number[0] += 1
            client.last = place
            at = request.end
        return at

    cdef int _name_keys(self, Client client, Command* command, Request* request) except -1:
        """Replace keys by their names in the client's database (`data/databases.py`). Return 0 if a key of
        database 0 looks like such a name, because Python must handle that."""
        cdef int step = 2 if command.many == ALL else 1, last = request.count if command.many else 2, at = 1
        cdef size_t marked, size = 0
        cdef uint8_t* name
        # Not `range`: with a variable step, Cython makes Python objects for each request.
        if client.prefix is None:
            while at < last:
                if request.args[at][0] == 0xFF and mark_size(request.args[at], request.sizes[at]):
                    return 0
                at += step
            return 1
        marked = len(client.prefix)
        while at < last:
            size += marked + request.sizes[at]
            at += step
        self.names.size = 0
        name = extend(&self.names, size)
        at = 1
        while at < last:
            memcpy(name, <const uint8_t*>client.prefix, marked)
            memcpy(name + marked, request.args[at], request.sizes[at])
            request.args[at] = name
            request.sizes[at] += marked
            name += request.sizes[at]
            at += step
        return 1

    cdef Route _route(self, Client client, Command* command, int slot):
        """Return the route of a slot, or None if the client's level needs other nodes or Python."""
        cdef Route route = <Route>self.routes[self.route_of[slot]]
        return None if _need(route, client, command) else route

    cdef int _run_for_one(self, Client client, Command* command, int slot, Request* request) except -1:
        """Run a command with one key. Return 0 if Python must do it."""
        cdef Route route = self._route(client, command, slot)
        if route is None:
            return 0
        return self._run_on(route, command, slot, request, &client.out, client.resp)

    cdef int _run_on(
        self, Route route, Command* command, int slot, Request* request, Buffer* out, int resp
    ) except -1:
        """Run a command on a route. Its effects are added to the route's batch."""
        cdef int is_done
        if not command.writes:
            return command.run(self.keyspace, slot, request, out, resp)
        if route.effects is None and not route.is_alone:
            route.effects = route.owner.batch.effects
        self.keyspace.effects = route.effects
        is_done = command.run(self.keyspace, slot, request, out, resp)
        self.keyspace.effects = None
        if not route.is_dirty and route.effects is not None and route.effects.count:
            route.is_dirty = True
            self.dirty.append(route.owner)
        return is_done

    cdef int _run_for_many(self, Client client, Command* command, Request* request) except -1:
        """Run a command for each of its keys. Return 0 if that is not possible for all of them."""
        cdef int step = 2 if command.many == ALL else 1, at = 1, slot, total = 0
        cdef Entry* entry
        cdef Request one
        cdef size_t before
        if (request.count - 1) % step:
            return 0
        while at < request.count:
            slot = slot_of(request.args[at], request.sizes[at])
            entry = self.keyspace.table.find(slot, request.args[at], request.sizes[at])
            if self._route(client, command, slot) is None or (entry != NULL and entry.form & IS_OBJECT):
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
            slot = slot_of(one.args[1], one.sizes[1])
            if not self._run_for_one(client, command, slot, &one):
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

    cdef int _divide(self, Client client, Command* command, int slot, Request* request) except -1:
        """Process a request that must wait for other nodes, or for earlier requests. Return 0 if Python must
        do it.

        If another node executes a request, it also gets all later ones on the same route, so that they stay
        in order."""
        cdef int part
        cdef Route route = <Route>self.routes[self.route_of[slot]]
        cdef Division division = client.division
        cdef PackedList values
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
        elif need < 0 or (not need and division is None):
            return 0
        if division is None:
            division = client.division = Division()
        elif command.writes and division.find(<PyObject*>route, ASKED) >= 0:
            return 0  # a read that finds differences is repeated, and must not see this write
        if need < 0:
            part = division.part(<PyObject*>route, need)
            if part < 0:
                return 0
            _pack_request(self._bundle(route, need, client, part).requests, request)
            return 1
        if not self._run_on(route, command, slot, request, &client.out, client.resp):
            return 0
        if need and not (route.effects is not None and route.effects.count):
            client.out.size = before
            return 0  # nothing has changed here, so Python must find out whether other replicas agree
        part = division.part(<PyObject*>route if need else NULL, need)
        if part < 0:
            raise IndexError("more parts than routes")
        if need:
            self._bundle(route, need, client, part)
        else:
            add(&division.order, &part, 1)
        values = <PackedList>division.lists[part]
        pack_bytes(&values.buffer, client.out.data + before, client.out.size - before)
        values.count += 1
        client.out.size = before
        return 1

    cdef Bundle _bundle(self, Route route, int need, Client client, int part):
        """Add one request of a part to its bundle."""
        cdef Bundle bundle, found = None
        cdef uint8_t at = <uint8_t>part
        for bundle in self.bundles:
            if bundle.takes(route, need, client):
                found = bundle
                break
        if found is None:
            found = Bundle(route.owner, need, client)
            self.bundles.append(found)
        found.add(client, part)
        add(&client.division.order, &at, 1)
        return found

    def take_bundles(self) -> list[Bundle]:
        """Return the bundles since the last call."""
        bundles, self.bundles = self.bundles, []
        return bundles

    def read(self, Bundle bundle not None):
        """Execute the reads of a bundle. Return (replies, each client's keys, and the joint digest of
        their records), or None if Python must execute one of them."""
        cdef PackedList replies = PackedList(), asked
        cdef Portion* portions = <Portion*>bundle.portions.data
        cdef Packed data
        cdef Request request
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
                digest += <uint64_t>(at + 1) * self.keyspace.digest(
                    slot_of(request.args[1], request.sizes[1]), request.args[1], request.sizes[1]
                )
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
                self.errors.append((replies, portions[at].count))
                kept = PackedList()
                kept.extend([replies] * portions[at].count)
                client.division.lists[portions[at].part] = kept
            self._one_less(client)

    def have(self, Client client not None, int part, list replies not None) -> None:
        """Take the replies to one part of a client's requests."""
        cdef PackedList kept = PackedList()
        if client.division is not None:
            self.errors.extend([(reply, 1) for reply in replies if reply.startswith(b"-")])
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
        """Send the replies of a client when all parts have them."""
        if client.fd >= 0:
            if not client.out.size:
                self.answered.append(client)
            client.division.write(&client.out)
            self.has_late = True
        client.division = None
        if client.fd < 0:
            return 0
        if client.is_muted:
            self._mute(client, False)
        if client.rest is not None:
            self.resumed.append(client.fd)
        else:
            client._is_free = not client.is_barred
        return 0

    cdef int _mute(self, Client client, bint is_muted) except -1:
        """Stop or resume reading from a client's socket."""
        cdef epoll_event event
        event.events = 0 if is_muted else EPOLLIN | EPOLLRDHUP
        event.data.fd = client.fd
        epoll_ctl(self.epoll, EPOLL_CTL_MOD, client.fd, &event)
        client.is_muted = is_muted
        return 0

    def take_resumed(self) -> list[int]:
        """Return the clients whose unread requests Python can process now."""
        resumed, self.resumed = self.resumed, []
        return resumed

    def run_group(
        self, Route route, PackedList requests not None, PackedList replies not None, int resp
    ):
        """Execute requests with one key each on this route, and append their replies.

        Return the index of the first request that Python must execute, or their number if there is none."""
        cdef Packed data = Packed(requests.buffer.data, requests.buffer.data + requests.buffer.size)
        cdef Request request
        cdef Command* command
        cdef Buffer out = Buffer(NULL, 0, 0)
        cdef int at
        if not self.is_on:
            return 0
        self._look_at_clock()
        try:
            for at in range(requests.count):
                if not _read_packed(&data, &request):
                    return at
                command = _command_of(&request)
                if command == NULL or _has_many(command, &request):
                    return at
                out.size = 0
                if not self._run_on(
                    route, command, slot_of(request.args[1], request.sizes[1]), &request, &out, resp
                ):
                    return at
                pack_bytes(&replies.buffer, out.data, out.size)
                replies.count += 1
        finally:
            self._store_clock()
            release(&out)
        return requests.count

    cdef int _count(
        self, Client client, int* counts, int number, int64_t ns, const uint8_t* data, ssize_t size
    ) except -1:
        """Add the time of one read to the statistics, in equal shares for its commands."""
        cdef double usec = ns / 1e3 / number
        cdef int span = 0, place
        # A single request needs no search: `last` is its command.
        cdef int first = client.last if number == 1 else 0
        cdef int end = first + 1 if number == 1 else COMMANDS
        frexp(usec, &span)
        span = min(max(span + 16, 0), SPANS - 1)
        for place in range(first, end):
            if counts[place]:
                self.tallies[place].calls += counts[place]
                self.tallies[place].usec += usec * counts[place]
                self.tallies[place].spans[span] += counts[place]
        if number == 1 and self.slow_ns and ns >= self.slow_ns:
            self.slow.append((client.session, PyBytes_FromStringAndSize(<char*>data, size), ns / 1e9))
        return 0

    cdef int _send_all(self) except -1:
        """Send all replies. If a socket does not accept all of them, its client is left to Python."""
        cdef list answered = self.answered
        cdef Client client
        cdef ssize_t sent
        self.answered = []
        for client in answered:
            if client.fd < 0 or not client.out.size:
                continue
            if client.tls is not None and not client.tls.encrypt(&client.out):
                client.out.size = 0
                shutdown(client.fd, SHUT_RDWR)  # Python sees the end, and closes it
                continue
            sent = max(send(client.fd, client.out.data, client.out.size, MSG_NOSIGNAL), 0)
            self.sent += sent
            if sent == <ssize_t>client.out.size:
                client.out.size = 0
                if client.out.room > LONG_BYTES:
                    release(&client.out)
            else:
                client.out.size -= sent
                memmove(client.out.data, client.out.data + sent, client.out.size)
                client._is_free, client.is_stuck = False, True
                self.stuck.append(client)
        if self.done or self.has_late:
            self._count_waits(answered)
        return 0

    cdef int _count_waits(self, list answered) except -1:
        """Add the waiting times of this turn's clients to the statistics, with a single call of the clock."""
        cdef int64_t now_ns = _now_ns(CLOCK_MONOTONIC)
        cdef Client client
        self.waits[_bucket_of(now_ns - self.ready_ns)] += self.done
        self.waited_ns += (now_ns - self.ready_ns) * self.done
        self.done = 0
        if self.has_late:
            self.has_late = False
            for client in answered:
                if client.asked and client.division is None:
                    self.waits[_bucket_of(now_ns - client.asked_ns)] += client.asked
                    self.waited_ns += (now_ns - client.asked_ns) * client.asked
                    client.asked = 0
        return 0

    cdef tuple _take_waits(self):
        """Return the number of requests by waiting time, and the sum in seconds, since the last call."""
        cdef int at
        collected = [self.waits[at] for at in range(BUCKETS)], self.waited_ns / 1e9
        memset(self.waits, 0, sizeof(self.waits))
        self.waited_ns = 0
        return collected

    def flush(self) -> list[tuple[int, bytes]]:
        """Send all replies. Return (file descriptor, the rest) for each socket that did not accept all of
        them. Python then serves these clients."""
        cdef Client client
        self._send_all()
        stuck, self.stuck = self.stuck, []
        return [(client.fd, client.take()[0]) for client in stuck if client.fd >= 0 and client.is_stuck]

    def take_dirty(self) -> list:
        """Return the routes with new writes since the last call."""
        dirty, self.dirty = self.dirty, []
        return dirty

    def take_counts(self) -> tuple:
        """Return counts since the last call: reads of existing and of missing keys, bytes from and to
        clients, and then (reply, how often) of errors for requests that had to wait."""
        cdef Keyspace keyspace = self.keyspace
        counts = keyspace.hits, keyspace.misses, self.received, self.sent, *self.errors
        self.errors = []
        keyspace.hits = keyspace.misses = self.received = self.sent = 0
        return counts

    def report(self) -> tuple:
        """Return statistics since the last call:

        * (session, requests, name of the last command) of each client;
        * name → (calls, microseconds, calls by duration) of each command;
        * (session, request, seconds) of each slow request;
        * waiting times: (requests by bucket, total seconds)."""
        cdef Client client
        cdef int place, span
        cdef Tally* tally
        sessions, self.active = self.active, []
        slow, self.slow = self.slow, []
        collected = []
        for client in sessions:
            collected.append((client.session, client.requests, commands[client.last].name.decode()))
            client.requests = 0
        ran = {}
        for place in range(COMMANDS):
            tally = &self.tallies[place]
            if tally.calls:
                spans = {span - 16: tally.spans[span] for span in range(SPANS) if tally.spans[span]}
                ran[commands[place].name.decode()] = (tally.calls, tally.usec, spans)
                memset(tally, 0, sizeof(Tally))
        return collected, ran, slow, self._take_waits()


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
