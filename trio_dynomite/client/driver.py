"""What the drivers for Trio, asyncio and threads have in common, and what the client asks of them."""

import os
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Self
from weakref import WeakSet, finalize

from trio_dynomite.client.core import Core
from trio_dynomite.client.link import Call, Driver, Link, State
from trio_dynomite.client.options import Options
from trio_dynomite.client.transport import Transport

_all: WeakSet[IO] = WeakSet()


class IO(Driver):
    """Gives a core its sockets and its time, and lets callers wait."""

    new_call: type[Call]
    """Makes a call for the running task or thread."""

    def __init__(self, options: Options) -> None:
        self._use(options)
        self.guard: AbstractContextManager[Any] = nullcontext()
        """Held during each change of the core."""
        self.is_abandoned = False
        """The program has dropped the client without closing it. The next tick does that."""
        _all.add(self)

    def end_with(self, owner: object) -> None:
        """Close the connections after an object is collected as garbage, which may happen at any point."""
        finalize(owner, setattr, self, "is_abandoned", True).atexit = False

    def begin(self) -> Self:
        """Start the background work, unless it runs already. Returns the driver for the running caller."""
        raise NotImplementedError

    def change[T](self, act: Callable[..., T], *arguments: Any) -> T:
        """As `Core.change`, for the running task or thread."""
        return self.core.change(act, *arguments)

    def reply(self, call: Any, parts: Iterable[Call] = ()) -> Awaitable[Any]:
        """Wait for the reply, which comes from `parts` if there are any. Raises the call's error."""
        raise NotImplementedError

    async def sleep(self, seconds: float) -> None:
        """Wait for some seconds."""
        raise NotImplementedError

    def forked(self) -> None:
        """Leave the connections to the parent process, and start again with an empty core."""
        for link in self.core.connections.all():
            transport, link.transport = link.transport, None
            if transport is not None:
                transport.sock.close()  # only this process's copy
            link.state, link.is_up = State.DOWN, False
        self.core.is_ended = True
        self._renew()

    def _renew(self) -> None:
        """Start again with an empty core."""
        self._use(self.core.options)

    def _use(self, options: Options) -> None:
        self.core = Core(options, self)
        if type(self).change is IO.change:  # every command would pay for the call in between
            self.change = self.core.change  # type: ignore[method-assign]

    def _connected(self, transport: Transport, now: float) -> None:
        """Give a link its socket, unless it was closed or has got another one meanwhile."""
        link = transport.link
        if link.state is State.OPENING and link.transport is None:
            link.transport = transport
            self.core.opened(link, now)
        else:
            transport.sock.close()

    def _not_connected(self, link: Link, why: str, now: float) -> None:
        if link.state is State.OPENING and link.transport is None:
            self.core.lost(link, why, now)

    def _ended(self, transport: Transport, why: str, now: float) -> None:
        link = transport.link
        if link.transport is transport:
            self.close(link)
            self.core.lost(link, why, now)

    def _write_failed(self, transport: Transport, why: str, now: float) -> None:
        if transport.link.transport is transport and transport.is_untouched:
            transport.link.unsend()
        self._ended(transport, why, now)


def _forked() -> None:
    for io in list(_all):
        io.forked()


os.register_at_fork(after_in_child=_forked)
