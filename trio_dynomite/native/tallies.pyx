"""Statistics of the requests that the core has run. Each `take` method returns those since its last call."""

cimport cython
from libc.math cimport frexp
from libc.stdint cimport int64_t, uint8_t, uint64_t
from libc.string cimport memset

from trio_dynomite.native.clients cimport Client
from trio_dynomite.native.commands cimport COMMANDS, commands

cdef extern from * nogil:
    int __builtin_clzll(unsigned long long value)


cdef int _bucket_of(int64_t ns) noexcept nogil:
    """Return the bucket of a duration. There are four buckets for each power of two of microseconds."""
    cdef uint64_t usec = <uint64_t>max(ns, 0) // 1000
    cdef int power
    if usec < 4:
        return <int>usec
    power = 63 - __builtin_clzll(usec)
    return min(4 * (power - 1) + <int>(usec >> (power - 2) & 3), BUCKETS - 1)


@cython.final
cdef class Tallies:
    """The statistics of one core."""

    def __init__(self) -> None:
        self.active, self.slow, self.errors = [], [], []

    cdef int ran(self, Client client, int64_t ns, const uint8_t* data, size_t size) except -1:
        """Add the time of one read, in equal shares for its commands."""
        cdef int number = self.number, span = 0, place
        if not number:
            return 0
        cdef double usec = ns / 1e3 / number
        # A single request needs no search: `last` is its command.
        cdef int first = client.last if number == 1 else 0
        cdef int end = first + 1 if number == 1 else COMMANDS
        frexp(usec, &span)
        span = min(max(span + 16, 0), SPANS - 1)
        for place in range(first, end):
            if self.counts[place]:
                self.commands[place].calls += self.counts[place]
                self.commands[place].usec += usec * self.counts[place]
                self.commands[place].spans[span] += self.counts[place]
                self.counts[place] = 0
        self.number = 0
        if number == 1 and self.slow_ns and ns >= self.slow_ns:
            self.slow.append((client.session, data[:size], ns / 1e9))
        if not client.requests:
            self.active.append(client)
        client.requests += number
        client.asked += number
        return 0

    cdef void answered(self, Client client, int64_t now_ns) noexcept:
        """Add the time for which a client has waited, if it has all its replies now."""
        if client.division is None:
            self.waits[_bucket_of(now_ns - client.asked_ns)] += client.asked
            self.waited_ns += max(now_ns - client.asked_ns, 0) * client.asked
            client.asked = 0

    def take_clients(self) -> list[tuple]:
        """Return (session, requests, name of the last command) of each client."""
        cdef Client client
        cdef list found = []
        for client in self.active:
            found.append((client.session, client.requests, commands[client.last].name.decode()))
            client.requests = 0
        self.active = []
        return found

    def take_commands(self) -> dict[str, tuple]:
        """Return name → (calls, microseconds, calls by duration) of each command."""
        cdef int place, span
        cdef Tally* tally
        found = {}
        for place in range(COMMANDS):
            tally = &self.commands[place]
            if tally.calls:
                spans = {span - 16: tally.spans[span] for span in range(SPANS) if tally.spans[span]}
                found[commands[place].name.decode()] = (tally.calls, tally.usec, spans)
                memset(tally, 0, sizeof(Tally))
        return found

    def take_slow(self) -> list[tuple]:
        """Return (session, request, seconds) of each slow request."""
        slow, self.slow = self.slow, []
        return slow

    def take_errors(self) -> list[tuple[bytes, int]]:
        """Return (reply, how often) of the errors for requests that had to wait."""
        errors, self.errors = self.errors, []
        return errors

    def take_waits(self) -> tuple[list[int], float]:
        """Return the number of requests by waiting time, and the sum in seconds."""
        cdef int at
        found = [self.waits[at] for at in range(BUCKETS)], self.waited_ns / 1e9
        memset(self.waits, 0, sizeof(self.waits))
        self.waited_ns = 0
        return found

    def take_traffic(self) -> tuple[int, int]:
        """Return the bytes from and to clients that Python has not seen."""
        found = self.received, self.sent
        self.received = self.sent = 0
        return found
