"""Run one node in the foreground: report when it is ready, and stop it in order.

A node stops after SIGINT or SIGTERM, or when its supervisor has ended. To notice the latter, it watches a
pipe. Linux's own mechanism (PR_SET_PDEATHSIG) watches the thread that started the child, not the process. The
first reason to stop sets the `stop` event, and gives the node `timeouts.stop` seconds. After that time, or
after a second signal, the node is cancelled. A node with snapshots has as much time as its last one takes.
All of this also works while the node starts. After SIGHUP, it reloads its configuration.
"""

import math
import os
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any, Protocol

import trio
from attrs import define, field

from trio_dynomite.cli.launch import exits
from trio_dynomite.cli.launch.systemd import Service
from trio_dynomite.config import Settings
from trio_dynomite.errors import ConfigError, DynomiteError, NoRoomError, TakenError, UnreadableError
from trio_dynomite.logs import get_logger
from trio_dynomite.storage.files import UMASK
from trio_dynomite.wording import REPLACE_DATA

READY = b"ready\n"
SIGNALS = (signal.SIGINT, signal.SIGTERM)

_LAST_WORDS_S = 0.5
"""After `timeouts.stop`, a node still logs what it has not sent, and notifies its peers."""

log = get_logger()


class Serve(Protocol):
    """Runs a node, like `trio_dynomite.node.run`."""

    async def __call__(
        self, settings: Settings, name: str, *, stop: trio.Event, task_status: trio.TaskStatus[Any]
    ) -> None:
        """Serve until `stop` is set, then end in order. Call `task_status.started()` when the node is
        ready."""


@define
class ReadyNotice:
    """Reports to the supervisor or to systemd that the node is ready."""

    fd: int | None
    service: Service = field(factory=Service)

    def started(self, value: object = None) -> None:
        """Report it."""
        self.service.ready()
        if self.fd is None:
            return
        fd, self.fd = self.fd, None
        try:
            os.write(fd, READY)
        except OSError:  # the supervisor has ended, and the other pipe shows that, too
            pass
        os.close(fd)


@define(kw_only=True)
class Stopper:
    """Sets the `stop` event for any reason to stop, and cancels the node if that takes too long."""

    grace_s: float
    is_supervised: bool = False
    service: Service = field(factory=Service)
    stop: trio.Event = field(factory=trio.Event)
    scope: trio.CancelScope = field(factory=trio.CancelScope)

    async def watch_signals(self, signals: AsyncIterator[int]) -> None:
        """Stop after the first signal, and cancel after the second.

        Under a supervisor, only SIGINT cancels: when a machine shuts down, a node gets SIGTERM from both."""
        async for signum in signals:
            if not self.stop.is_set():
                self.begin(signal.Signals(signum).name)
            elif signum == signal.SIGINT or not self.is_supervised:
                log.warning("stopping at once", signal=signal.Signals(signum).name)
                self.scope.cancel()

    async def watch_parent(self, fd: int) -> None:
        """Stop when the other end of the pipe `fd` is closed. Nothing is written to it.

        All nodes share the pipe, so none may read it: an `FdStream` that closes makes it blocking for all."""
        await trio.lowlevel.wait_readable(fd)
        self.begin("the supervisor is gone")

    def begin(self, reason: str) -> None:
        """Ask the node to stop, and set its deadline."""
        if not self.stop.is_set():
            log.info("stopping", reason=reason)
            self.service.stopping(reason)
            self.stop.set()
            self.scope.deadline = min(self.scope.deadline, trio.current_time() + self.grace_s)


@contextmanager
def receive_hangups() -> Iterator[AsyncIterator[int]]:
    """Receive SIGHUP, also one that has waited since the start: the file may have been read before it."""
    with trio.open_signal_receiver(signal.SIGHUP) as hangups:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGHUP])
        yield hangups


async def _reload_at(
    hangups: AsyncIterator[int], reload: Callable[[], Awaitable[None]], service: Service
) -> None:
    async for _ in hangups:
        with service.reloading():
            await reload()


async def _nothing_to_reload() -> None:
    pass


async def run(
    serve: Serve,
    settings: Settings,
    name: str,
    *,
    ready_fd: int | None = None,
    parent_fd: int | None = None,
    reload: Callable[[], Awaitable[None]] = _nothing_to_reload,
) -> int:
    """Run node `name` until it stops, and return the exit code.

    Args:
        serve: Runs the node.
        settings: The cluster's settings. They contain the node `name`, unless that is a proxy.
        name: The node to run.
        ready_fd: Where to write `READY` when the node is ready.
        parent_fd: A pipe whose other end is closed when the supervisor ends.
        reload: Called after SIGHUP."""
    os.umask(UMASK)
    service = Service.of(os.environ) if parent_fd is None else Service()
    has_snapshots = any(
        [one.name == name and settings.of_node(name).storage.snapshot_every for one in settings.nodes]
    )
    grace_s = math.inf if has_snapshots else settings.timeouts.stop + _LAST_WORDS_S
    stopper = Stopper(grace_s=grace_s, is_supervised=parent_fd is not None, service=service)
    with trio.open_signal_receiver(*SIGNALS) as signals, receive_hangups() as hangups:
        async with trio.open_nursery() as watchers:
            watchers.start_soon(stopper.watch_signals, signals)
            watchers.start_soon(_reload_at, hangups, reload, service)
            watchers.start_soon(service.watchdog)
            if parent_fd is not None:
                watchers.start_soon(stopper.watch_parent, parent_fd)
            try:
                with stopper.scope:
                    ready = ReadyNotice(ready_fd, service)
                    await serve(settings, name, stop=stopper.stop, task_status=ready)
                if stopper.scope.cancelled_caught:
                    log.warning("stopped before it had finished")
                code = exits.FAILED if stopper.scope.cancelled_caught and has_snapshots else exits.CLEAN
            except Exception as error:
                code = report(error)
            watchers.cancel_scope.cancel()
    if code == exits.CLEAN:
        log.info("stopped")
    return code


def report(error: Exception) -> int:
    """Log why a node ended, and return the exit code. Errors that the user can fix are logged without a
    traceback."""
    leaves = list(_leaves(error))
    if not all(isinstance(leaf, DynomiteError) for leaf in leaves):
        log.exception("crashed", exc_info=error)
        return exits.FAILED
    for leaf in leaves:
        advice = f"; {REPLACE_DATA}" if isinstance(leaf, UnreadableError) else ""
        log.error("cannot go on", reason=f"{leaf}{advice}")
    if any(isinstance(leaf, ConfigError | TakenError) for leaf in leaves):
        return exits.MISUSE
    return exits.NO_ROOM if any(isinstance(leaf, NoRoomError) for leaf in leaves) else exits.FAILED


def _leaves(error: BaseException) -> Iterator[BaseException]:
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            yield from _leaves(inner)
    else:
        yield error
