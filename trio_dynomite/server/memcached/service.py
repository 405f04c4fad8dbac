"""Accept the memcached clients of one node."""

from functools import partial

from attrs import define

from trio_dynomite.protocol.memcached import RequestReader
from trio_dynomite.protocol.pipe import Pipe
from trio_dynomite.server.connection.connection import Connection
from trio_dynomite.server.memcached.session import MemcachedSession
from trio_dynomite.server.memcached.shared import MemcachedConnection, Shared

_TOO_MANY = b"ERROR Too many open connections\r\n"


@define(eq=False)
class Memcached(Shared):
    """All memcached clients of one node."""

    def open_session(self, pipe: Pipe, address: str, local_address: str) -> Connection:
        """Start the session of a new client, and return its connection."""
        self.connections += 1
        reader = RequestReader(self.item_max, self.server.settings.limits.client_input)
        start = partial(MemcachedSession, self, reader)
        return self.server.admit(MemcachedConnection, start, pipe, address, local_address)

    def refuse_if_too_many(self, connection: Connection) -> None:
        """End a connection that is one too many."""
        self.rejected += self.server.refuse_if_too_many(connection.pipe, _TOO_MANY)
