"""The beacon (`membership/beacon.py`) and the loop of its thread, which needs no GIL.

The core and RocksDB keep the GIL for as long as their work takes, so a thread in Python would stay silent.
"""

cimport cython
from cpython.pythread cimport (
    WAIT_LOCK,
    PyThread_acquire_lock,
    PyThread_allocate_lock,
    PyThread_free_lock,
    PyThread_release_lock,
    PyThread_type_lock,
)
from libc.math cimport INFINITY
from libc.string cimport memset
from posix.time cimport CLOCK_MONOTONIC, CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID, clock_gettime, timespec

from trio_dynomite.membership.beacon import WORKING_SHARE

cdef extern from "<poll.h>" nogil:
    cdef struct pollfd:
        int fd
        short events
        short revents

    int poll(pollfd* fds, unsigned long count, int timeout)
    enum: POLLIN

cdef extern from "<netdb.h>" nogil:
    cdef struct sockaddr:
        pass

    cdef struct addrinfo:
        int ai_flags
        unsigned int ai_addrlen
        sockaddr* ai_addr

    int getaddrinfo(const char* host, const char* port, const addrinfo* hints, addrinfo** found)
    void freeaddrinfo(addrinfo* found)
    ssize_t sendto(int fd, const void* data, size_t size, int flags, const sockaddr* to, unsigned int to_size)
    enum: AI_NUMERICHOST


cdef double _seconds(int clock) noexcept nogil:
    cdef timespec time
    clock_gettime(clock, &time)
    return time.tv_sec + time.tv_nsec / 1e9


cdef double _others_cpu_s() noexcept nogil:
    return _seconds(CLOCK_PROCESS_CPUTIME_ID) - _seconds(CLOCK_THREAD_CPUTIME_ID)


cdef struct Records:
    # Strings one after the other, each behind two bytes of its size.
    const unsigned char* at
    const unsigned char* end


cdef size_t _take(Records* records) noexcept nogil:
    """Move behind the next string, and return its size."""
    cdef size_t size = records.at[0] << 8 | records.at[1]
    records.at += 2 + size
    return size


cdef bytes _joined(strings):
    return b"".join([len(one).to_bytes(2, "big") + one for one in strings])


cdef Records _records(bytes joined):
    cdef const unsigned char* start = joined
    return Records(start, start + len(joined))


cdef bytes _socket_address(str host, int port):
    cdef addrinfo hints
    cdef addrinfo* found
    memset(&hints, 0, sizeof(hints))
    hints.ai_flags = AI_NUMERICHOST
    if getaddrinfo(host.encode(), b"%d" % port, &hints, &found):
        return b""  # sending to it fails, as to any address that is out of reach
    try:
        return (<const char*>found.ai_addr)[:found.ai_addrlen]
    finally:
        freeaddrinfo(found)


@cython.final
cdef class Speaker:
    """As `network.beacon.Speaker`. It takes the place of its beacon, too."""

    cdef public double ticked_s, patience_s
    cdef readonly double look_s, late_s, said_s
    cdef readonly int most
    cdef int fd, forms
    cdef double working_s
    cdef PyThread_type_lock lock  # of the following
    cdef Records datagrams, addresses
    cdef tuple memory  # of both

    def __cinit__(self, beacon, sock) -> None:
        self.look_s, self.late_s, self.most = beacon.look_s, beacon.late_s, beacon.most
        self.ticked_s, self.said_s, self.working_s = INFINITY, -INFINITY, WORKING_SHARE * beacon.look_s
        self.fd, self.lock = sock.fileno(), PyThread_allocate_lock()
        if self.lock == NULL:
            raise MemoryError

    def __dealloc__(self) -> None:
        if self.lock != NULL:
            PyThread_free_lock(self.lock)

    @property
    def beacon(self):
        return self

    def load(self, list messages, list addresses) -> None:
        """Replace what it may send. Each message is sent once, in all its forms, to all numeric addresses."""
        memory = (
            _joined([form for message in messages for form in message]),
            _joined([_socket_address(host, port) for host, port in addresses]),
        )
        cdef Records datagrams = _records(memory[0]), to = _records(memory[1])
        cdef int forms = len(messages[0]) if messages else 0
        PyThread_acquire_lock(self.lock, WAIT_LOCK)
        self.datagrams, self.addresses, self.forms = datagrams, to, forms
        PyThread_release_lock(self.lock)
        self.memory = memory

    def run(self, int stop) -> None:
        """Look at the node again and again, until the descriptor `stop` is readable."""
        cdef pollfd stopping = pollfd(stop, POLLIN, 0)
        cdef double before_s, cpu_s, now_s, worked_s = -INFINITY
        with nogil:
            cpu_s = _others_cpu_s()
            while poll(&stopping, 1, <int>(self.look_s * 1000) + 1) <= 0:
                before_s, cpu_s, now_s = cpu_s, _others_cpu_s(), _seconds(CLOCK_MONOTONIC)
                if cpu_s - before_s >= self.working_s:
                    worked_s = now_s
                if now_s - self.ticked_s > self.late_s and now_s - worked_s <= self.patience_s:
                    PyThread_acquire_lock(self.lock, WAIT_LOCK)
                    if self.datagrams.at < self.datagrams.end:
                        self.said_s = now_s
                        self._speak()
                    PyThread_release_lock(self.lock)

    cdef void _speak(self) noexcept nogil:
        cdef Records to
        cdef size_t size, to_size
        cdef int form
        for form in range(self.forms):
            size, to = _take(&self.datagrams), self.addresses
            while to.at < to.end:
                to_size = _take(&to)
                sendto(self.fd, self.datagrams.at - size, size, 0, <const sockaddr*>(to.at - to_size), to_size)
