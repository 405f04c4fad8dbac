"""Read requests, and check whether their bytes can be sent to a Redis server unchanged.

They can if they are complete requests in the one form that Redis accepts: an array of bulk strings. hiredis
accepts a little more, so whatever may be in another form is encoded again. A server that finds an error in
one client's bytes would close the connection that all clients share.
"""

import re

from attrs import define

from trio_dynomite.protocol.requests import RequestReader

find_odd = re.compile(rb"\n[+=(~|]").search
"""Finds what hiredis also accepts as a string or an array."""


@define
class WholeReader(RequestReader):
    """A `RequestReader` that keeps the bytes."""

    whole: bytes = b""
    """The bytes of the last read, if they are complete requests that may be sent unchanged."""
    _requests: list[list[bytes]] | None = None
    """Those in `whole`."""

    def feed(self, data: bytes) -> list[list[bytes]]:
        """Return the requests in `data`, as `RequestReader` does."""
        if self._rest or self._unfinished is not None or data[:1] != b"*" or self._is_careful:
            self.whole = b""
            return RequestReader.feed(self, data)
        self._wanted = self._announced = 0
        self.whole = data
        self._requests = requests = self._quick(data, [])
        return requests

    def _careful(self, data: bytes, start: int, commands: list[list[bytes]]) -> list[list[bytes]]:
        self.whole = b""
        return RequestReader._careful(self, data, start, commands)

    def take_whole(self, requests: list[list[bytes]]) -> bytes:
        """Return the bytes of the last read once, if they are just these requests and may be sent unchanged.

        Requests that were delayed can be of several reads."""
        whole = self.whole if requests == self._requests else b""
        self.whole, self._requests = b"", None
        return b"" if find_odd(whole) is not None else whole
