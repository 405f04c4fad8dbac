"""The tasks of a node, and what follows from an exception in one.

An exception in a service of `ESSENTIAL` ends the node. All other work is a **side job**, also the steps of a
turn that run through `Turn.aside`. An exception there is logged and reported in `status`, and the job is
tried again after a backoff. So a side job must release what it holds when it fails, and answer whoever waits.

A side job may run turns. If the node's own work in such a turn fails, that still ends the node (`Hub.turn`).
"""

from collections.abc import Awaitable, Callable

import trio
from attrs import define, field, frozen

from trio_dynomite.errors import is_half_done

ESSENTIAL = frozenset(
    {
        *("hub", "ticker", "client listener", "peer listener", "peer connections"),
        *("storage connection", "start note", "disk reading", "disk syncing"),
    }
)
"""The services without which a node cannot serve requests, or would acknowledge writes that it may lose."""
BACKOFF_FIRST_S, BACKOFF_MAX_S = 1.0, 30.0
WORKS_AFTER_S = 15.0
"""A job works again when it has not failed for so long after its backoff. Most have nothing to do at once."""

Run = Callable[..., Awaitable[None]]


@frozen
class _Failure:
    kind: str
    """The type of the exception. Its text may quote a key or a secret, so only the log has that."""
    backoff_s: float
    again_s: float
    """The monotonic time at which the backoff ends."""


def _raise(name: str, error: Exception) -> None:
    raise error


@define(eq=False)
class SideJobs:
    """The failures of one node's side jobs. It has no tasks, so the simulator runs it, too."""

    clock: Callable[[], float]
    """Returns the monotonic time."""
    on_failed: Callable[[str, Exception], None] = _raise
    """Logs a failure. Unless it is set, the exception is raised, so that no simulation hides a bug."""
    _failures: dict[str, _Failure] = field(factory=dict)

    def attempt(self, name: str, step: Callable[[], object], give_up: Callable[[], None]) -> None:
        """As `Turn.aside`."""
        if name in self._failures and self.clock() < self._failures[name].again_s:
            give_up()
            return
        try:
            step()
        except Exception as error:
            if is_half_done(error):
                raise
            self.failed(name, error)
            give_up()

    def failed(self, name: str, error: Exception) -> float:
        """Log and report a failure. Return the seconds until the job may be tried again."""
        self._forget_old()
        last = self._failures.get(name)
        backoff_s = BACKOFF_FIRST_S if last is None else min(2 * last.backoff_s, BACKOFF_MAX_S)
        self._failures[name] = _Failure(_kind_of(error), backoff_s, self.clock() + backoff_s)
        self.on_failed(name, error)
        return backoff_s

    def why_failing(self) -> str:
        """Return the jobs that fail, each with the type of its exception; "" if all work."""
        self._forget_old()
        return ", ".join([f"{name} ({failure.kind})" for name, failure in self._failures.items()])

    def _forget_old(self) -> None:
        since_s = self.clock() - WORKS_AFTER_S
        self._failures = {name: one for name, one in self._failures.items() if one.again_s > since_s}


def _kind_of(error: Exception) -> str:
    return _kind_of(error.exceptions[0]) if isinstance(error, ExceptionGroup) else type(error).__name__


@define
class FirstStart:
    """The task status of work that may start several times."""

    status: trio.TaskStatus[None]
    is_reported: bool = False

    def started(self, value: None = None) -> None:
        """Report the first start; ignore later calls."""
        if not self.is_reported:
            self.is_reported = True
            self.status.started()


@define(eq=False)
class Services:
    """Starts all tasks of a node, each in its own cancel scope, and starts side jobs again when they fail."""

    _nursery: trio.Nursery
    side_jobs: SideJobs
    failure: Exception | None = None
    """What the node has to raise when its tasks have ended."""
    _running: dict[trio.CancelScope, tuple[str, trio.Event]] = field(factory=dict)
    """The name of each service, and the event of its end."""

    @property
    def names(self) -> list[str]:
        """The services that run or wait for their next attempt, in the order of their start."""
        return [name for name, _ in self._running.values()]

    async def start(self, name: str, run: Run) -> None:
        """Start a service, and wait until it calls `task_status.started`.

        An exception before that is raised here, since a node must not start with a taken port."""
        serve = self._scoped(name)

        async def begin(task_status: trio.TaskStatus[None]) -> None:
            start = FirstStart(task_status)
            await serve(lambda: self.keep(name, lambda: run(task_status=start), lambda: start.is_reported))

        await self._nursery.start(begin, name=name)

    def start_soon(self, name: str, run: Run) -> None:
        """Start a service that no other one waits for."""
        self._nursery.start_soon(self._scoped(name), lambda: self.keep(name, run), name=name)

    def start_once(self, name: str, run: Run) -> None:
        """Start a side job for a client, which gets the error and decides whether to try again."""

        async def once() -> None:
            try:
                await run()
            except Exception as error:
                self.side_jobs.failed(name, error)

        self.start_soon(name, once)

    def try_again(self, name: str, run: Run, error: Exception) -> None:
        """Take over a side job that has failed in a task outside the node."""
        backoff_s = self.side_jobs.failed(name, error)

        async def later() -> None:
            await trio.sleep(backoff_s)
            await self.keep(name, run)

        if not self._nursery.cancel_scope.cancel_called:
            self.start_soon(name, later)

    async def keep(self, name: str, run: Run, has_started: Callable[[], bool] = lambda: True) -> None:
        """Run a service in this task until it returns."""
        if name in ESSENTIAL:
            return await run()
        while True:
            try:
                return await run()
            except* Exception as group:  # also one that comes together with the cancellation at a stop
                if self.failure is not None or not has_started():
                    raise
                backoff_s = self.side_jobs.failed(
                    name, group if group.exceptions[1:] else group.exceptions[0]
                )
            await trio.sleep(backoff_s)

    async def stop(self, name: str) -> None:
        """Cancel a service, if it runs, and wait for its end."""
        for scope, (running, ended) in list(self._running.items()):
            if running == name:
                scope.cancel()
                await ended.wait()

    def end(self, failure: Exception | None = None) -> None:
        """Cancel all services."""
        self.failure = self.failure or failure
        self._nursery.cancel_scope.cancel()

    def _scoped(self, name: str) -> Run:
        scope, ended = trio.CancelScope(), trio.Event()
        self._running[scope] = name, ended

        async def serve(run: Run) -> None:
            try:
                with scope:
                    await run()
            finally:
                del self._running[scope]
                ended.set()

        return serve


async def unless_set(event: trio.Event, work: Callable[[], Awaitable[None]]) -> None:
    """Do `work`, but cancel it when `event` is set."""

    async def cancel_when_set(scope: trio.CancelScope) -> None:
        await event.wait()
        scope.cancel()

    if event.is_set():  # the work would get some steps before the cancellation
        return
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cancel_when_set, nursery.cancel_scope)
        await work()
        nursery.cancel_scope.cancel()
