"""The loop around the core: wait for sockets, read, let the core serve the bytes, send the replies.

The core gets the sockets of clients that are free: Python has no request of theirs and no unsent output. If a
turn leaves work for Python, or other sockets are ready, the loop runs the rest of it as the hub would
(`hub/hub.py`), but leaves out the steps that have nothing to do. So a frame of a peer costs little more than its
handler. Turns follow each other here for up to ten milliseconds.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.object cimport PyObject
from libc.errno cimport EAGAIN, EINTR, errno
from libc.stdint cimport int64_t, uint8_t, uint32_t

from trio_dynomite.native.buffers cimport Buffer, add, extend
from trio_dynomite.native.clients cimport LONG_BYTES, Client
from trio_dynomite.native.core cimport Core
from trio_dynomite.native.fields cimport Field, assign, field_of, is_none, read
from trio_dynomite.native.tls cimport Tls

cdef extern from "<sys/epoll.h>" nogil:
    ctypedef union epoll_data_t:
        int fd

    cdef struct epoll_event:
        uint32_t events
        epoll_data_t data

    int epoll_wait(int epfd, epoll_event* events, int maxevents, int timeout)
    enum: EPOLLIN

cdef extern from "<sys/socket.h>" nogil:
    ssize_t recv(int fd, void* data, size_t size, int flags)
    ssize_t send(int fd, const void* data, size_t size, int flags)
    int shutdown(int fd, int how)
    enum: MSG_NOSIGNAL
    enum: SHUT_RDWR

cdef extern from "<sys/ioctl.h>" nogil:
    int ioctl(int fd, unsigned long request, ...)
    enum: FIONREAD

cdef extern from "<time.h>" nogil:
    cdef struct timespec:
        int64_t tv_sec
        int64_t tv_nsec

    int clock_gettime(int clock, timespec* result)
    enum: CLOCK_MONOTONIC
    enum: CLOCK_REALTIME

cdef enum:
    EVENTS = 1024
    READ_BYTES = 1 << 16
    NEXT_BYTES = 1 << 10
    UNEVEN_BYTES = 1 << 9
    APART_BYTES = 1 << 15  # a shorter rest is read with what follows, or each request would take a turn
    PLAIN_BYTES = READ_BYTES + (1 << 15)  # with the rest of an incomplete record that TLS may have kept

cdef int64_t STAY_NS = 10_000_000
"""The maximum time of consecutive turns in the loop. Then Python's other tasks run."""

cdef epoll_event[EVENTS] _events
cdef uint8_t[READ_BYTES] _input
cdef uint8_t[PLAIN_BYTES] _plain  # of clients with TLS


cdef int64_t _now_ns(int clock) noexcept nogil:
    cdef timespec time
    clock_gettime(clock, &time)
    return time.tv_sec * 1_000_000_000 + time.tv_nsec


cdef int64_t _monotonic_ns() noexcept nogil:
    return _now_ns(CLOCK_MONOTONIC)


include "channels.pxi"


@cython.final
cdef class Socket:
    """A client's connection."""

    cdef int fd
    cdef Client client
    cdef Tls tls  # None without TLS
    cdef object write  # gives Python the bytes that the socket did not accept
    cdef bytearray spool  # as in `Channel`


cdef size_t _share(Socket socket) noexcept:
    """Return how many bytes to read from a client.

    Its socket is not read while its replies wait for other nodes. So the scripts of a worker form two groups: it
    works on the replies to one while the nodes run the other. Left alone, one group is a single script, and
    nothing overlaps. Reading only the average of both groups makes them equal, and costs no further commit."""
    cdef size_t last = socket.client.scripts_size if socket.client.is_ahead else 0
    cdef int waiting = 0
    socket.client.is_ahead = False
    if not last or ioctl(socket.fd, FIONREAD, &waiting) or <size_t>waiting < 2 * last + UNEVEN_BYTES:
        return READ_BYTES
    return min((last + waiting) // 2, <size_t>READ_BYTES)


cdef inline bint _has_much_to_come(Client client) noexcept:
    """Whether the core waits for a request that may have to take turns (`server/connection/intake.py`)."""
    return client.start.size and client.wanted > 2 * READ_BYTES


@cython.final
cdef class Loop:
    """Runs the turns of one node while they follow each other."""

    cdef Core core
    cdef object hub, keep_pace, set_time, is_unfinished, fail
    cdef object waiting  # as in `Turn`
    cdef Field end, after, touched, turns, took_s  # the hub's
    cdef dict channels  # the hub's
    cdef list sockets  # by file descriptor

    def __init__(self, Core core not None, hub, keep_pace, set_time, is_unfinished, fail) -> None:
        """`keep_pace` is the coordinator's. `set_time` tells the node the time, so that it checks its leases. It
        must run no request. `is_unfinished` is the raw node's. `fail` takes a session whose request has raised an
        exception, and that exception."""
        self.core, self.hub, self.channels, self.sockets = core, hub, hub.channels, []
        self.keep_pace, self.set_time, self.is_unfinished, self.fail = keep_pace, set_time, is_unfinished, fail
        self.waiting, core.tallies.stopwatch = core.turn.waiting, _monotonic_ns
        self.end, self.after, self.touched = field_of(hub, "end"), field_of(hub, "after"), field_of(hub, "touched")
        self.turns, self.took_s = field_of(hub, "turns"), field_of(hub, "took_s")

    def add(self, int fd, Client client not None, Tls tls, write, bytearray spool not None) -> None:
        """Serve a client whenever it is free."""
        cdef Socket socket = Socket()
        socket.fd, socket.client, socket.tls, socket.write, socket.spool = fd, client, tls, write, spool
        client.fd = fd
        while len(self.sockets) <= fd:
            self.sockets.append(None)
        self.sockets[fd] = socket

    def remove(self, int fd) -> None:
        """Stop serving the client with this file descriptor, which may be reused."""
        cdef Socket socket = self._socket(fd)
        if socket is not None:
            socket.client.fd = -1
            self.sockets[fd] = None

    cdef Socket _socket(self, int fd):
        return <Socket>self.sockets[fd] if 0 <= fd < len(self.sockets) else None

    def wait(self, int epoll, int wait_ms, bint once):
        """Wait for sockets and run turns, until the hub must run one or the maximum time has passed. With `once`,
        only serve the core's clients.

        Return (file descriptor, events) of each socket that is left to the hub, or None if no turn is due."""
        cdef Core core = self.core
        cdef int count, at, left
        cdef int64_t now_ms, now_ns, until_ns = _now_ns(CLOCK_MONOTONIC) + STAY_NS
        cdef bint needs_python, is_due = False
        cdef Socket socket
        if core.resumed or core.bundles:
            wait_ms = 0
        core.enter()
        try:
            while True:
                with nogil:
                    count = epoll_wait(epoll, _events, EVENTS, wait_ms)
                if count <= 0:
                    return [] if is_due else None
                now_ns, now_ms, left = _now_ns(CLOCK_MONOTONIC), _now_ns(CLOCK_REALTIME) // 1_000_000, 0
                if not core.advance(now_ms, now_ns):
                    core.leave()
                    self.set_time()
                    core.enter()
                    once = True  # Python may have something to send
                for at in range(count):
                    socket = self._socket(_events[at].data.fd)
                    try:
                        if socket is None or _events[at].events != EPOLLIN or not self._read(socket):
                            _events[left] = _events[at]
                            left += 1
                    except Exception as error:
                        core.leave()
                        self.fail(socket.client.session, error)
                        core.enter()
                        once = True
                needs_python = core.needs_python()
                is_due = not (left or needs_python)
                if not (needs_python or self._send_all()) or once or not (is_due or wait_ms):
                    return [(_events[at].data.fd, _events[at].events) for at in range(left)]
                if not (is_due or self._turn(left)) or now_ns > until_ns:
                    return []
        finally:
            core.leave()

    cdef bint _turn(self, int count) except -1:
        """As `Hub.turn`, for the first events. Return False if another turn must follow at once."""
        cdef int64_t began_ns = _now_ns(CLOCK_MONOTONIC)
        cdef int at
        hub = self.hub
        self.core.leave()
        try:
            if not self.keep_pace(_now_ns(CLOCK_REALTIME) // 1_000_000, began_ns / 1e9):
                self.set_time()
            for at in range(count):
                if (channel := self.channels.get(_events[at].data.fd)) is not None:
                    try:
                        _on_ready(channel, _events[at].events)
                    except Exception as error:
                        hub.on_error(error)
                        channel.close("internal error")
                    if _now_ns(CLOCK_MONOTONIC) - began_ns > STAY_NS:
                        hub.between()
            read(self.end)()
            if not self._flush_all() or self.is_unfinished():
                hub.finish()
            assign(self.turns, read(self.turns) + 1)
            assign(self.took_s, (_now_ns(CLOCK_MONOTONIC) - began_ns) / 1e9)
            read(self.after)()
            return not (self.core.resumed or self.core.bundles or self.waiting)
        finally:
            self.core.enter()

    cdef bint _flush_all(self) except -1:
        """Send the output of a turn. Return False if that may have caused more work."""
        cdef bint is_all = True
        self._send_all()
        cdef list touched = read(self.touched)
        if touched:
            assign(self.touched, [])
            for channel in touched:
                is_all &= _flush(channel)
        return is_all

    cdef bint _read(self, Socket socket) except -1:
        """Read once from a client, and let the core serve it. Return False if Python must read."""
        cdef Client client = socket.client
        cdef const uint8_t* data = _input
        if socket.spool or not self.core.may_serve(client):
            return False
        cdef bint is_long = socket.tls is None and client.start.size and client.wanted > client.start.size + APART_BYTES
        cdef ssize_t size = self._read_on(socket) if is_long else recv(socket.fd, _input, _share(socket), 0)
        if size <= 0:
            return size < 0 and (errno == EAGAIN or errno == EINTR)
        self.core.tallies.received += size
        if is_long:
            size = 0
        elif socket.tls is not None:
            data, size = _plain, socket.tls.decrypt(_input, size, _plain, PLAIN_BYTES)
        cdef bint had_much_to_come = _has_much_to_come(client)
        self.core.receive(client, data, size)
        if had_much_to_come or _has_much_to_come(client):
            client.session.connection.note_input()
        if socket.tls is not None and socket.tls.is_pythons:
            client.keep(b"")
        return True

    cdef ssize_t _read_on(self, Socket socket) except -2:
        """Read a long argument straight to its place, with the beginning of what follows."""
        cdef Buffer* start = &socket.client.start
        cdef size_t room = min(socket.client.wanted - start.size, LONG_BYTES) + NEXT_BYTES
        cdef ssize_t size = recv(socket.fd, extend(start, room), room, 0)
        start.size -= room - max(size, 0)
        return size

    def flush(self) -> None:
        """Send all replies of the core."""
        self._send_all()

    cdef bint _send_all(self) except -1:
        """Send all replies. Return False if Python has to send some."""
        cdef list answered = self.core.answered
        cdef Client client
        cdef bint is_all = True
        cdef int64_t now_ns
        if not answered:
            return True
        self.core.answered = []
        for client in answered:
            if not client.out.size:
                continue
            if client.is_free and client.fd >= 0 and not self.core.is_gated:
                is_all &= self._send(<Socket>self.sockets[client.fd])
            else:
                client.hand_over()
                is_all = False
        now_ns = _now_ns(CLOCK_MONOTONIC)
        for client in answered:
            self.core.tallies.answered(client, now_ns)
        return is_all

    cdef bint _send(self, Socket socket) except -1:
        """Send a client's replies. Return False if its socket did not accept all of them."""
        cdef Client client = socket.client
        if socket.tls is not None and not socket.tls.encrypt(&client.out):
            client.clear()
            shutdown(socket.fd, SHUT_RDWR)  # Python sees the end, and closes it
            return True
        cdef size_t sent = max(send(socket.fd, client.out.data, client.out.size, MSG_NOSIGNAL), 0)
        self.core.tallies.sent += sent
        if sent < client.out.size:
            client.is_free = False
            socket.write(client.out.data[sent:client.out.size])
        client.clear()
        return client.is_free
