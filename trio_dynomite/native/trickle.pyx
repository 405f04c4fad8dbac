"""The loop of `network/hub/trickle.py`, which needs no GIL."""

from libc.errno cimport EAGAIN, errno

cdef extern from "<poll.h>" nogil:
    cdef struct pollfd:
        int fd
        short events
        short revents

    int poll(pollfd* fds, unsigned long count, int timeout)
    enum: POLLIN
    enum: POLLOUT

cdef extern from "<sys/socket.h>" nogil:
    ssize_t send(int fd, const void* data, size_t size, int flags)
    enum: MSG_NOSIGNAL


def send_slowly(int fd, bytes data not None, size_t at_once, size_t piece, int pause_ms, int stop) -> int:
    """Send `at_once` bytes, and then `piece` bytes after each pause, until the descriptor `stop` is readable or the
    connection fails. Return how many bytes were sent."""
    cdef const char* start = data
    cdef size_t sent = 0, size = len(data)
    cdef ssize_t taken
    cdef bint is_fast
    cdef pollfd[2] waiting
    with nogil:
        while sent < size:
            is_fast = sent < at_once
            waiting[0], waiting[1] = pollfd(stop, POLLIN, 0), pollfd(fd, POLLOUT if is_fast else 0, 0)
            poll(waiting, 2, -1 if is_fast else pause_ms)
            if waiting[0].revents:
                break
            taken = send(fd, start + sent, min(at_once if is_fast else sent + piece, size) - sent, MSG_NOSIGNAL)
            if taken < 0 and errno != EAGAIN:
                break
            sent += max(taken, 0)
    return sent
