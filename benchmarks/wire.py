"""A small blocking Redis client for single commands and for buffers of commands."""

import socket
from types import TracebackType
from typing import Any

import hiredis


class ReplyError(Exception):
    """The server returned an error."""


class Client:
    """A connection, as a context manager. Raises ReplyError for error replies, OSError when disconnected."""

    def __init__(self, port: int, *, timeout_s: float = 10.0) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=timeout_s)
        self._reader = hiredis.Reader()

    def __enter__(self) -> Client:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.socket.close()

    def call(self, *words: str) -> Any:
        """Send a command, and return its reply."""
        self.socket.sendall(pack(words))
        return self._reply()

    def call_all(self, request: bytes, commands: int) -> None:
        """Send a buffer with this number of commands, and wait for all replies."""
        self.socket.sendall(request)
        for _ in range(commands):
            self._reply()

    def _receive(self) -> bytes:
        """The next received bytes, at least one."""
        data = self.socket.recv(1 << 16)
        if not data:
            raise ConnectionError("the server closed the connection")
        return data

    def count_replies(self) -> int:
        """Read the received bytes, and return how many replies they complete."""
        self._reader.feed(self._receive())
        count = 0
        while (reply := self._reader.gets()) is not False:
            checked(reply)
            count += 1
        return count

    def _reply(self) -> Any:
        while (reply := self._reader.gets()) is False:
            self._reader.feed(self._receive())
        return checked(reply)


def checked(reply: Any) -> Any:
    """Return the reply. Raises ReplyError if it is an error, or a list that contains one, as EXEC's may."""
    for each in reply if isinstance(reply, list) else (reply,):
        if isinstance(each, hiredis.ReplyError):
            raise ReplyError(str(each))
    return reply


def pack(words: tuple[str, ...]) -> bytes:
    """Encode a command. Messages have the same form, since they are arrays of strings, too."""
    # The stub's tuple[T] means a tuple of one.
    return bytes(hiredis.pack_command(words))  # type: ignore[arg-type]


def parse_info(text: str) -> dict[str, str]:
    """The fields of an INFO reply, without headings."""
    pairs = (line.partition(":") for line in text.splitlines() if line and not line.startswith("#"))
    return {name: value for name, colon, value in pairs if colon}
