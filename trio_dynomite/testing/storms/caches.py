"""Clients with a local cache, which servers invalidate (CLIENT TRACKING)."""

from collections.abc import Iterator
from typing import Any

from attrs import define, field

from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.storms.callers import Contested
from trio_dynomite.testing.storms.programs import Program


@define(eq=False)
class Cache(Program):
    """The cache of one client, with keys that callers write."""

    keys: list[Contested]
    held: dict[bytes, bytes | None] = field(factory=dict)
    _asked: set[bytes] = field(factory=set)
    """Keys that are being read and were not invalidated since."""

    def opened(self, connection: Connection) -> None:
        """Enable tracking, and clear the cache, since invalidations are lost with a connection."""
        self.held.clear()
        connection.send([(b"HELLO", b"3"), (b"CLIENT", b"TRACKING", b"ON")], [self._ignore] * 2)

    def pushed(self, message: Any) -> None:
        """Handle an invalidation of some keys, or of all."""
        kind, keys = message
        if kind == b"invalidate":
            for key in [*self.held, *self._asked] if keys is None else keys:
                self.held.pop(key, None)
                self._asked.discard(key)

    def act(self, connection: Connection) -> None:
        """Read a key that is not in the cache."""
        missing = [one.key for one in self.keys if one.key not in self.held]
        if not missing:
            self.go_on()
            return
        key = self.workload.rng.choice(missing)
        self._asked.add(key)

        def was_read(reply: Any) -> None:
            if key in self._asked and (reply is None or isinstance(reply, bytes)):
                self.held[key] = reply
            self._asked.discard(key)
            self.go_on()

        self.leave_after(connection, 3.0)
        connection.send([(b"GET", key)], [was_read])

    def _ignore(self, reply: Any) -> None:
        """Ignore the replies to HELLO and CLIENT TRACKING."""

    def verdict(self) -> Iterator[str]:
        """Check that the cache contains only current values."""
        if self.connection is None or not self.connection.is_open:
            return
        for one in self.keys:
            if one.key in self.held and self.held[one.key] != one.ends_as:
                yield f"a cache holds {self.held[one.key]!r} of {one.key!r}, which ends as {one.ends_as!r}"
