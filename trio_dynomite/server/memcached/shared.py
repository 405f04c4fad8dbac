"""The state that the memcached sessions of one node share."""

from typing import TYPE_CHECKING, Protocol

from attrs import define, field

from trio_dynomite.commands.table import TABLE
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.protocol.replies import is_error
from trio_dynomite.server.connection.connection import Connection
from trio_dynomite.server.memcached.words import spoken

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.server.connection.connection import Place
    from trio_dynomite.server.connection.state import ClientState
    from trio_dynomite.server.server import Server

_MONTH_S = 60 * 60 * 24 * 30


@define(eq=False, repr=False)
class MemcachedConnection(Connection):
    """A connection that translates the replies which come later."""

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """`reply` may be sent when `batch` has `need` acknowledgements. It may be joined with others."""
        super().wait_for(batch, need, spoken(reply))

    def drain(self) -> None:
        """Send the replies at the head of the queue that have come."""
        for place in self.queue:
            if place.reply is None:
                break
            place.reply = spoken(place.reply)
        super().drain()

    def _skip_behind(self, error: bytes) -> None:
        """Do nothing: this protocol has no pushes."""


class Session(Protocol):
    """What the answer to a request uses of its session."""

    service: Shared
    server: Server
    connection: Connection
    state: ClientState

    def submit(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Have the coordinator run a command. Return its reply, or None if it comes later."""

    def last_place(self) -> Place:
        """Return the place of the newest request in the queue."""


@define(eq=False)
class Shared:
    """The counts and the delayed flush of a node's memcached clients."""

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
            self.server.connections.native.on_items = self.count

    def count(self, verb: bytes, count: int) -> None:
        """Count requests for `stats`."""
        self.counts[verb] = self.counts.get(verb, 0) + count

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
