"""The state that the memcached sessions of one node share."""

from collections.abc import Callable
from functools import partial
from time import perf_counter
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.table import TABLE
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.protocol.memcached import RequestReader
from trio_dynomite.protocol.pipe import Pipe
from trio_dynomite.protocol.replies import is_error
from trio_dynomite.server.connection.connection import Connection
from trio_dynomite.server.memcached.requests import ANSWERS
from trio_dynomite.server.memcached.session import MemcachedConnection, MemcachedSession
from trio_dynomite.server.memcached.words import name_of, shown
from trio_dynomite.server.modes import MONITORED

if TYPE_CHECKING:
    from trio_dynomite.protocol.memcached_lines import Request
    from trio_dynomite.server.server import Server

_MONTH_S = 60 * 60 * 24 * 30
_TOO_MANY = b"ERROR Too many open connections\r\n"


@define(eq=False)
class Memcached:
    """All memcached clients of one node."""

    server: Server
    item_max: int
    connections: int = 0
    """Accepted so far."""
    rejected: int = 0
    counts: dict[bytes, int] = field(factory=dict)
    """Requests by their first word."""
    hits_before: int = 0
    """At the last `stats reset`."""
    misses_before: int = 0
    _flushes: int = 0
    """The number of flush requests, immediate or delayed. Only the latest one is executed."""
    _nodes: str = ""
    _version: int = 0

    def __attrs_post_init__(self) -> None:
        if self.server.connections.native is not None:
            self.server.connections.native.on_items = self._count

    def _count(self, verb: bytes, count: int) -> None:
        self.counts[verb] = self.counts.get(verb, 0) + count

    def open_session(self, pipe: Pipe, address: str, local_address: str) -> Connection:
        """Start the session of a new client, and return its connection."""
        self.connections += 1
        reader = RequestReader(self.item_max, self.server.settings.limits.client_input)
        start = partial(MemcachedSession, self, reader)
        return self.server.admit(MemcachedConnection, start, pipe, address, local_address)

    def refuse_if_too_many(self, connection: Connection) -> None:
        """End a connection that is one too many."""
        self.rejected += self.server.refuse_if_too_many(connection.pipe, _TOO_MANY)

    @property
    def sessions(self) -> list[Connection]:
        """The connections of the open sessions."""
        return [one for one in self.server.connections.by_id.values() if isinstance(one, MemcachedConnection)]

    def reset(self) -> None:
        """Count from 0 again."""
        self.server.catch_up()
        self.counts.clear()
        keyspace = self.server.coordinator.keyspace
        self.hits_before, self.misses_before = keyspace.item_hits, keyspace.item_misses

    # What administrators of Redis see of these clients

    def count(
        self,
        session: MemcachedSession,
        counts: dict[bytes, int],
        requests: list[Request],
        seconds: float,
        *,
        is_counted: bool,
    ) -> None:
        """Count requests by verb; `is_counted`: they are already in INFO commandstats."""
        state = session.state
        for verb, count in counts.items():
            self._count(verb, count)
        state.commands += sum(counts.values())
        state.last_command = name_of(next(one.verb for one in reversed(requests) if one.verb in counts))
        if is_counted:
            return
        tallies = self.server.statistics.tallies
        if len(requests) == 1:
            name = name_of(requests[0].verb)
            tallies.single_s[name].append(seconds)
            if seconds >= tallies.slow_s:
                tallies.on_slow(state, name, shown(requests[0]), seconds)
        else:
            tallies.ran_together({name_of(verb): count for verb, count in counts.items()}, seconds)

    def watched(
        self, session: MemcachedSession, request: Request, answer: Callable[[Request], bytes | None]
    ) -> bytes | None:
        """Answer a request that is monitored, or timed on its own."""
        if request.verb not in ANSWERS:
            return answer(request)
        server, name, args = self.server, name_of(request.verb), shown(request)
        if server.connections.modes & MONITORED:
            server.monitors.show_line(session.state.address, args)
        started = perf_counter()
        reply = answer(request)
        server.statistics.tallies.ran(session.state, name, args, perf_counter() - started)
        return reply

    def flush_later(self, delay: int) -> None:
        """Delete everything in this many seconds, or at that date; 0: it is done, so cancel a delayed
        flush."""
        self._flushes += 1
        if delay > _MONTH_S:
            delay = max(0, delay - self.server.coordinator.turn.present_ms // 1000)
        elif not delay:
            return
        number = self._flushes
        self.server.after(delay, lambda: self._flush(number))

    def _flush(self, number: int) -> None:
        if number == self._flushes:
            levels = (self.server.read_level, self.server.write_level)
            ask(
                self.server.coordinator.router,
                TABLE[b"flushdb"],
                [b"flushdb"],
                levels,
                ReplyTo(self._flushed),
            )

    def _flushed(self, reply: bytes) -> None:
        """Handle the result of a delayed flush, which no client waits for."""
        if is_error(reply):
            self.server.statistics.failed_flushes += 1
            self.server.coordinator.log("memcached.flush_failed", error=reply.decode("utf-8", "replace"))

    def version_of(self, nodes: str) -> int:
        """Return a number for the list of nodes `nodes`: the Unix time at which it last changed."""
        if nodes != self._nodes:
            self._nodes = nodes
            self._version = max(self._version + 1, self.server.coordinator.turn.present_ms // 1000)
        return self._version
