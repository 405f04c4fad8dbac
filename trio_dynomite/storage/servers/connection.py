"""A task that keeps one connection to a server, and reconnects with back-off.

The engine is called inside a turn of the hub: `on_up` with a pipe, and `on_down` with the reason, before
waiting requests are answered with LOST. A server that is silent although a reply is due, or that takes too
long, counts as disconnected; an idle one is pinged. The function that connects is passed in: this module
knows nothing of sockets.
"""

import random
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Protocol

import trio
from attrs import define, field

from trio_dynomite.storage.servers.handshake import Greeted, Handshake, Step
from trio_dynomite.storage.servers.pipe import Scanner, ServerPipe

if TYPE_CHECKING:
    from trio_dynomite.protocol.pipe import Handler, PeerPipe

BACKOFF_FIRST_S = 0.05
BACKOFF_MAX_S = 2.0
_STOPPING = "the node stops"
_STRANGE = (
    "the server sent",
    "the server was silent",
    "closed by the other side",
    "connection lost",
    "Connection reset",
)
"""Beginnings of errors that mean that another kind of server uses the port."""
_LOOKS = 4
"""The number of checks during the maximum time of silence."""


class Line(Protocol):
    """A new connection."""

    def open(self, handler: Handler) -> PeerPipe:
        """Add it to the hub. `handler` gets its bytes."""


@define(eq=False, kw_only=True)
class Connection:
    """Keeps one server connected."""

    address: str
    """The server's address for the log."""
    dial: Callable[[], Awaitable[Line]]
    """Makes a connection. Raises OSError."""
    turn: Callable[[Callable[[], None]], object]
    """Runs a function in a turn of the hub."""
    new_scanner: Callable[[], Scanner]
    steps: Callable[[Greeted], Iterable[Step]]
    """The first requests; they fill in what they learn about the server."""
    ping: bytes
    """A request that any live server answers immediately."""
    on_up: Callable[[ServerPipe], None]
    on_down: Callable[[str], None]
    log: Callable[..., None]
    connect_timeout_s: float
    silent_after_s: float
    """How long a server may take for a reply without sending anything."""
    output_max: int
    work_s: Callable[[], float] = lambda: 0.0
    """Returns how much longer it may take for the large requests that are under way."""
    advice: str = ""
    """A hint for the log if the server does not answer as expected."""
    pipe: ServerPipe | None = None
    """The pipe, while the server is connected."""
    greeted: Greeted = field(factory=Greeted)
    """The properties that the server has reported."""
    mistake: str = "not connected yet"
    """Why it is not connected."""
    times_up: int = 0
    wake: trio.Event = field(factory=trio.Event)
    """Set to connect immediately: the server is back."""
    _backoff_s: float = BACKOFF_FIRST_S

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Connect, again and again, until cancelled. The task has started with the first attempt."""
        task_status.started()
        while True:
            try:
                with trio.fail_after(self.connect_timeout_s):
                    line = await self.dial()
            except trio.TooSlowError:
                self._note("connecting timed out")
            except OSError as error:
                self._note(error.strerror or str(error))
            else:
                await self._serve(line)
            await self._pause()

    async def _serve(self, line: Line) -> None:
        ended = trio.Event()
        pipe = ServerPipe(self.new_scanner(), self.output_max)
        greeted = Greeted()

        def end(reason: str) -> None:
            ended.set()
            self._down(reason)

        def greet() -> None:
            pipe.on_closed = end
            pipe.pipe = line.open(pipe)
            handshake = Handshake(self.steps(greeted), lambda mistake: self._welcomed(pipe, greeted, mistake))
            handshake.start(pipe)

        self.turn(greet)
        try:
            await self._watch(pipe, ended)
        finally:
            self.turn(lambda: pipe.close(_STOPPING))

    def _welcomed(self, pipe: ServerPipe, greeted: Greeted, mistake: str) -> None:
        if mistake:
            pipe.close(f"the server {mistake}")
            return
        self.pipe, self.greeted, self.mistake = pipe, greeted, ""
        self.times_up += 1
        self._backoff_s = BACKOFF_FIRST_S
        self.log("storage server connected", address=self.address, kind=greeted.kind)
        self.on_up(pipe)

    def _down(self, reason: str) -> None:
        was_up, self.pipe = self.pipe is not None, None
        is_strange = not was_up and self.advice and reason.startswith(_STRANGE)
        self._note(f"{reason}; {self.advice}" if is_strange else reason)
        if was_up:
            self.on_down(reason)

    def _note(self, reason: str) -> None:
        """Log why it is not connected, once for each reason."""
        if reason not in (self.mistake, _STOPPING):
            consequence = "no clients are served until it is; the node keeps trying"
            self.log("storage server not connected", address=self.address, reason=reason, told=consequence)
        self.mistake = reason

    async def _watch(self, pipe: ServerPipe, ended: trio.Event) -> None:
        """Wait until the connection ends. Close it if the server is silent for too long.

        It counts checks, not seconds: during a long turn, the node itself neither sends nor reads."""
        silent, crowded, signs = 0, 0, pipe.activity
        while not ended.is_set():
            with trio.move_on_after(self.silent_after_s / _LOOKS):
                await ended.wait()
                return
            silent = silent + 1 if pipe.waiting and pipe.activity == signs else 0
            crowded, signs = 0 if pipe.has_room else crowded + 1, pipe.activity
            if crowded >= _LOOKS:
                self.turn(lambda: pipe.close(f"the server is too slow: {pipe.unsent} bytes wait for it"))
                return
            if not pipe.waiting:
                self.turn(lambda: pipe.send(self.ping, lambda reply: None))
            elif silent >= _LOOKS * (1 + self.work_s() / self.silent_after_s):
                silent_s = silent * self.silent_after_s / _LOOKS
                self.turn(partial(pipe.close, f"the server was silent for {silent_s:g} s"))

    async def _pause(self) -> None:
        self.wake = trio.Event()
        with trio.move_on_after(self._backoff_s * random.uniform(0.5, 1.0)):
            await self.wake.wait()
        self._backoff_s = min(self._backoff_s * 2, BACKOFF_MAX_S)
