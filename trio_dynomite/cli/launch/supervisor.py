"""The supervisor runs all nodes of this machine, each in its own process.

It stops after a signal, if a node finds the configuration invalid at its first start, or when no node is
running. To stop, it sends SIGTERM to every node, waits, and finally sends SIGKILL, but not while a node
writes its snapshot. If one node has crashed too often, the others keep running, because a cluster works
without one of its nodes. SIGHUP is passed on to all nodes.
"""

import os
import signal
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from random import Random

import trio
from attrs import define, field

from trio_dynomite.cli.launch.backoff import Backoff
from trio_dynomite.cli.launch.child import Child
from trio_dynomite.cli.launch.foreground import SIGNALS, receive_hangups
from trio_dynomite.logs import get_logger

KILL_MARGIN_S = 2.0
"""The supervisor kills a node this long after the node's own deadline."""
SNAPSHOT_MARGIN_S = 60.0
"""The same for a node with snapshots. A long command may delay its last one, and its data would be lost."""

log = get_logger()


@define(kw_only=True)
class Supervisor:
    """Runs `commands`: for each node's name, the command that runs it. Two options are added to each."""

    commands: Mapping[str, Sequence[str]]
    first_options: tuple[str, ...] = ()
    """Added to a node's command until it has been ready."""
    grace_s: float
    """The nodes' own deadline for stopping."""
    on_all_ready: Callable[[Mapping[str, int]], None]
    """Called once, with the process ids of all nodes, when all have become ready."""
    on_ready_again: Callable[[str, int], None] = lambda name, pid: None
    """Called with name and process id when a restarted node has become ready after that."""
    has_snapshots: Callable[[str], bool] = lambda name: False
    """Whether the node with this name writes a snapshot when it stops."""
    is_saving: Callable[[str], bool] = lambda name: False
    """Whether the node with this name is writing a snapshot."""
    new_backoff: Callable[[], Backoff] = field(default=lambda: Backoff(rng=Random()))
    stop: trio.Event = field(factory=trio.Event, init=False)
    _is_urgent: trio.Event = field(factory=trio.Event, init=False)
    children: list[Child] = field(factory=list, init=False)
    ready: dict[str, int] = field(factory=dict, init=False)

    async def run(self) -> int:
        """Supervise until all nodes have ended, and return the exit code."""
        parent_fd, alive_fd = os.pipe()
        self.children = [self._child(name, parent_fd) for name in self.commands]
        try:
            with trio.open_signal_receiver(*SIGNALS) as signals, receive_hangups() as hangups:
                async with trio.open_nursery() as watchers:
                    watchers.start_soon(self._watch_signals, signals)
                    watchers.start_soon(self._pass_on, hangups)
                    for child in self.children:
                        watchers.start_soon(self._kill_straggler, child)
                    async with trio.open_nursery() as nodes:
                        for child in self.children:
                            nodes.start_soon(child.keep_running)
                    watchers.cancel_scope.cancel()
        finally:
            os.close(parent_fd)
            os.close(alive_fd)
        return max(child.code for child in self.children)

    def _child(self, name: str, parent_fd: int) -> Child:
        return Child(
            name=name,
            command=tuple(self.commands[name]),
            first_options=self.first_options,
            backoff=self.new_backoff(),
            parent_fd=parent_fd,
            stop=self.stop,
            on_ready=self._child_is_ready,
        )

    def _child_is_ready(self, name: str, pid: int) -> None:
        log.info("ready", child=name)
        first_time = len(self.ready) < len(self.commands)
        self.ready[name] = pid
        if first_time and len(self.ready) == len(self.commands) and not self.stop.is_set():
            self.on_all_ready(self.ready)
        elif not first_time:
            self.on_ready_again(name, pid)

    async def _watch_signals(self, signals: AsyncIterator[int]) -> None:
        async for signum in signals:
            if self.stop.is_set():
                log.warning("stopping at once", signal=signal.Signals(signum).name)
                self._is_urgent.set()
                for child in self.children:
                    child.interrupt()
            else:
                log.info("stopping all nodes", signal=signal.Signals(signum).name)
                self.stop.set()

    async def _pass_on(self, hangups: AsyncIterator[int]) -> None:
        async for _ in hangups:
            log.info("all nodes read their configuration again", signal=signal.SIGHUP.name)
            for child in self.children:
                child.reload()

    async def _kill_straggler(self, child: Child) -> None:
        await self.stop.wait()
        if self.has_snapshots(child.name):
            with trio.move_on_after(SNAPSHOT_MARGIN_S - KILL_MARGIN_S):
                await self._is_urgent.wait()
        await trio.sleep(self.grace_s + KILL_MARGIN_S)
        if self.is_saving(child.name):
            while self.is_saving(child.name):
                await trio.sleep(KILL_MARGIN_S)
            await trio.sleep(self.grace_s + KILL_MARGIN_S)  # to free its memory and end
        child.kill()
