"""The hub: the event loop for all sockets of clients, peers and storage servers.

One Trio task waits for one epoll set with all these sockets. When some are ready, it runs a **turn**: read
each ready socket, call its handler, and then write each channel with new output once. Nothing in a turn
awaits, so a turn is atomic and needs no locks and no new tasks. The hub moves bytes and does not interpret
them.

Switching to another Trio task costs more than a turn, so the hub stays in its loop for up to 10 ms.
"""

import select
import time
from collections.abc import Callable
from typing import Protocol

import trio
from attrs import define, field

from trio_dynomite.errors import is_half_done
from trio_dynomite.native.steps import Step, filled, in_order
from trio_dynomite.network.hub.lingering import LingeringClose
from trio_dynomite.turn import end_turn


class Ready(Protocol):
    """A socket in the set."""

    fd: int

    def on_ready(self, event: int) -> None:
        """Handle readiness; `event` is a mask of epoll's flags."""

    def close(self, reason: str = "") -> None:
        """Close the socket."""


class Flushable(Protocol):
    """A channel with unsent bytes."""

    def flush(self) -> None:
        """Send the bytes."""


class Quick(Protocol):
    """The loop around the native core. It serves simple requests, and runs turns that follow each other."""

    def wait(self, epoll: int, wait_ms: int, once: bool) -> list[tuple[int, int]] | None:
        """Wait for sockets and serve some. Returns the others, or None if no turn is due."""

    def flush(self) -> None:
        """Send the core's replies, or write them to their channels."""

    def remove(self, fd: int) -> None:
        """Stop serving a socket."""


READ = select.EPOLLIN | select.EPOLLRDHUP
WRITE = select.EPOLLOUT
_STAY_S = 0.01
_LINGER_S = 0.005


@define(eq=False)
class Hub:
    """The readiness set and its turns."""

    begin: Callable[[], None]
    """Called when a turn begins, to read the clock."""
    end: Callable[[], None]
    """Called at the end of a turn, before channels are flushed, to send what the turn has collected."""
    has_more: Callable[[], bool] = lambda: False
    """Whether another turn must follow immediately, even if no socket is ready."""
    on_error: Callable[[Exception], None] = lambda error: None
    """Called with an exception from a handler. Its socket is closed, and the turn continues."""
    on_broken: Callable[[Exception], None] = lambda error: None
    """Called with an exception that has kept a turn from ending, whichever task has run that."""
    quick: Quick | None = None
    after: Callable[[], None] = field(init=False)
    """Called when a turn has sent its output."""
    on_wait: Callable[[], None] = lambda: None
    """Called when there is no more work, before the hub waits."""
    between: Callable[[], None] = lambda: None
    """Called after the handler of each socket, which may have taken long."""
    turns: int = 0
    took_s: float = 0.0
    """The duration of the last turn, until it had sent its output."""
    is_closed: bool = False
    """No turn may run any more."""
    _poller: select.epoll = field(factory=select.epoll)
    channels: dict[int, Ready] = field(factory=dict)
    """By file descriptor."""
    touched: list[Flushable] = field(factory=list)
    """Channels with new output."""
    lingering: LingeringClose = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.lingering = LingeringClose(self)
        self.follow_turns()

    def follow_turns(self, *steps: Step) -> None:
        """Take these steps whenever a turn has sent its output."""
        self.after = in_order((self.lingering.look, filled(self.lingering, "leaving")), *steps)

    def add(self, channel: Ready) -> None:
        """Add a channel's socket to the set."""
        self.channels[channel.fd] = channel
        self._poller.register(channel.fd, READ)

    def watch(self, channel: Ready, *, read: bool, write: bool) -> None:
        """Choose the events for a channel's socket."""
        if channel.fd in self.channels:
            self._poller.modify(channel.fd, (READ if read else 0) | (WRITE if write else 0))

    def remove(self, channel: Ready) -> None:
        """Remove a channel's socket from the set."""
        if self.quick is not None:
            self.quick.remove(channel.fd)
        if self.channels.pop(channel.fd, None) is not None:
            self._poller.unregister(channel.fd)

    def turn(self, act: Callable[[], None] | None = None, wait_s: float = 0) -> bool:
        """Run one turn, in which `act` is called, if given. Returns whether a socket was ready.

        `wait_s` limits the wait for a first event. It should be very short, because all tasks
        wait. An exception of `act` is raised when the turn has ended, since that has served others, too."""
        try:
            # Work in slices gets one in each turn, so the core must not go on with turns of its own.
            has_more = self.has_more()
            events = self._wait(0 if has_more else wait_s, act is not None or has_more)
            if events is None and act is None and not self.has_more():
                return False
            started = time.perf_counter()
            self.begin()
            channels = self.channels
            for fd, event in events or ():
                channel = channels.get(fd)
                if channel is not None:
                    try:
                        channel.on_ready(event)
                    except Exception as error:
                        self.on_error(error)
                        channel.close("internal error")
                    self.between()
            failure = None if act is None else _failure_of(act)
            self.finish()
            self.turns, self.took_s = self.turns + 1, time.perf_counter() - started
            self.after()
            if not wait_s:
                self.on_wait()
        except Exception as error:
            self.on_broken(error)
            raise
        if failure is not None:
            raise failure
        return events is not None

    def finish(self) -> None:
        """End a turn, and send its output."""
        end_turn(self.end, self._flush)

    def _wait(self, wait_s: float, once: bool) -> list[tuple[int, int]] | None:
        """Return the ready sockets, or None if there are none."""
        if self.quick is None:
            return self._poller.poll(wait_s, 1024) or None
        return self.quick.wait(self._poller.fileno(), int(wait_s * 1000), once)

    def _flush(self) -> bool:
        if self.quick is not None:
            self.quick.flush()
        touched, self.touched = self.touched, []
        for channel in touched:
            channel.flush()
        return bool(touched)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run turns until cancelled."""
        task_status.started()
        fd = self._poller.fileno()
        while True:
            if self.has_more():
                await trio.lowlevel.checkpoint()
            else:
                await trio.lowlevel.wait_readable(fd)
            # Returning to Trio costs more than a turn. So turns follow each other while requests arrive, with
            # short waits in the kernel, and the other tasks run every 10 ms.
            until = time.perf_counter() + _STAY_S
            while (self.turn(wait_s=_LINGER_S) or self.has_more()) and time.perf_counter() < until:
                pass
            self.on_wait()

    def close(self) -> None:
        """Close all channels and the set."""
        for channel in list(self.channels.values()):
            channel.close()
        self._poller.close()
        self.is_closed = True


def _failure_of(act: Callable[[], None]) -> Exception | None:
    try:
        act()
    except Exception as error:
        if is_half_done(error):
            raise
        return error
    return None
