"""A client of the load: one connection at a time, nothing repeated, and every outcome told apart.

ACKED: the server said that it is done. REFUSED: it said that nothing was done, or nothing was sent. UNKNOWN:
it did not say, or said that it does not know. An error that belongs to none of these is a surprise, and a
broken promise.
"""

import enum
import itertools
import random
from collections.abc import Callable, Sequence
from typing import Any

import hiredis
import trio
from attrs import define, field

from trio_dynomite.protocol.replies import REFUSALS
from trio_dynomite.testing.connection import LOST

PATIENCE_S = 6.0
"""Longer than `timeouts.request`: a node that lives has answered by then."""
_CONNECT_S = 1.0
_UNSURE = ("UNKNOWN",)

Argument = bytes | str | int | float
Address = tuple[str, int]


_numbers = itertools.count(1)


class Outcome(enum.Enum):
    """What is known of a request."""

    ACKED = "acknowledged"
    UNKNOWN = "unknown"
    REFUSED = "refused"


class LostError(Exception):
    """The connection was lost, or nobody answered on it."""


@define(eq=False)
class Wire:
    """One connection to a node."""

    stream: trio.SocketStream
    reader: Any = field(factory=hiredis.Reader)

    @classmethod
    async def open(cls, address: Address) -> Wire:
        """Connect. Raises LostError."""
        try:
            with trio.fail_after(_CONNECT_S):
                return cls(await trio.open_tcp_stream(*address))
        except (OSError, trio.TooSlowError) as why:
            raise LostError(str(why)) from why

    async def ask(self, *args: Argument, patience_s: float = PATIENCE_S) -> Any:
        """The reply to one command; an error is returned, not raised. Raises LostError."""
        try:
            with trio.fail_after(patience_s):
                await self.stream.send_all(hiredis.pack_command(args))  # type: ignore[arg-type]
                while (reply := self.reader.gets()) is False:
                    data = await self.stream.receive_some(1 << 16)
                    if not data:
                        raise LostError("closed by the node")
                    self.reader.feed(data)
                return reply
        except (trio.BrokenResourceError, trio.ClosedResourceError, OSError, trio.TooSlowError) as why:
            raise LostError(repr(why)) from why

    async def ask_all(
        self, requests: Sequence[Sequence[Argument]], patience_s: float, on_push: Callable[[Any], None]
    ) -> list[Any]:
        """The replies to commands that are sent together; fewer when the connection or the patience ends."""
        replies: list[Any] = []
        try:
            with trio.fail_after(patience_s):
                await self.stream.send_all(b"".join(hiredis.pack_command(tuple(args)) for args in requests))  # type: ignore[arg-type, misc]
                while len(replies) < len(requests):
                    reply = self.reader.gets()
                    if isinstance(reply, hiredis.PushNotification):
                        on_push(reply)
                    elif reply is not False:
                        replies.append(reply)
                    elif data := await self.stream.receive_some(1 << 16):
                        self.reader.feed(data)
                    else:
                        break
        except trio.BrokenResourceError, trio.ClosedResourceError, OSError, trio.TooSlowError:
            pass
        return replies

    async def close(self) -> None:
        """End it."""
        await trio.aclose_forcefully(self.stream)


@define(eq=False)
class Client:
    """Asks one of several nodes, and changes to another when that fails."""

    addresses: Sequence[Address]
    rng: random.Random
    count: Callable[[Outcome, str], None] = lambda outcome, why: None
    surprises: list[str] = field(factory=list)
    on_push: Callable[[Any], None] = lambda message: None
    number: int = 0
    """Of its connection, among those of all clients."""
    _wire: Wire | None = None
    _address: Address = ("", 0)

    async def ask(self, *args: Argument) -> tuple[Outcome, Any]:
        """What became of a command, and the reply of one that was acknowledged."""
        outcome, reply, why = await self._ask(args)
        self.count(outcome, why)
        return outcome, reply

    async def _ask(self, args: tuple[Argument, ...]) -> tuple[Outcome, Any, str]:
        if not await self.connect():
            return Outcome.REFUSED, None, "no connection"
        assert self._wire is not None
        try:
            reply = await self._wire.ask(*args)
        except LostError:
            await self.close()
            return Outcome.UNKNOWN, None, "connection lost"
        if isinstance(reply, hiredis.ReplyError):
            return self._error(args, str(reply))
        return Outcome.ACKED, reply, "OK"

    async def connect(self) -> bool:
        """Have a connection to some node; False: that one does not answer."""
        if self._wire is None:
            self._address = self.rng.choice(self.addresses)
            try:
                self._wire = await Wire.open(self._address)
            except LostError:
                await trio.sleep(0.05)  # let the load not become a storm of connections
                return False
            self.number = next(_numbers)
        return True

    async def ask_all(self, requests: Sequence[Sequence[Argument]], patience_s: float) -> list[Any]:
        """The replies to commands that are sent together; LOST in place of those that did not come."""
        if self._wire is None:
            return [LOST] * len(requests)
        replies = await self._wire.ask_all(requests, patience_s, self.on_push)
        self.count(Outcome.ACKED if len(replies) == len(requests) else Outcome.UNKNOWN, "gave up")
        if len(replies) < len(requests):
            await self.close()
        return replies + [LOST] * (len(requests) - len(replies))

    async def beside(self, request: Sequence[Argument]) -> None:
        """Somebody else asks this of the same node."""
        try:
            other = await Wire.open(self._address)
            await other.ask(*request)
            await other.close()
        except LostError:
            pass

    def _error(self, args: tuple[Argument, ...], text: str) -> tuple[Outcome, Any, str]:
        word = text.split(" ", 1)[0]
        if word in REFUSALS:
            return Outcome.REFUSED, None, word
        if word not in _UNSURE:
            self.surprises.append(f"{args[:3]} was answered with {text!r}")
        return Outcome.UNKNOWN, None, word

    async def close(self) -> None:
        """Leave the node; the next request goes to any."""
        if self._wire is not None:
            await self._wire.close()
            self._wire = None
