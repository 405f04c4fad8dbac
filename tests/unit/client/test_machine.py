"""A state machine drives each client while nodes die, hang and answer late, and while its calls are
interrupted, cancelled and forked. Threads make each run different. TIMES_EXAMPLES is the number of its
seeds."""

import asyncio
import gc
import os
import sys
import threading
import traceback
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from math import ceil
from random import Random
from typing import Any

import pytest
import trio

from tests.search import TIMES
from tests.unit.client.conftest import Clock
from tests.unit.client.drivers import every_driver, run, together
from trio_dynomite import client as package
from trio_dynomite.client.asyncio_io import AsyncioIO
from trio_dynomite.client.errors import ClientError, LockError, OutcomeUnknown, ResponseError
from trio_dynomite.client.options import Options
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.testing import FakeCluster
from trio_dynomite.client.thread_io import finish

pytestmark = pytest.mark.filterwarnings("ignore:coroutine .* was never awaited", "ignore::ResourceWarning")

TIMEOUT_S = 0.3
NEVER_S = 10.0
"""A call that takes this long on the tests' clock has missed its deadline."""
KEYS = [f"key{number}" for number in range(12)]
FOLDER = os.path.dirname(package.__file__)
DONE, UNKNOWN, NOT_DONE = "done", "unknown", "not done"


@pytest.fixture(autouse=True)
def _collected() -> Iterator[None]:
    """Collect what interruptions have left behind, or its warnings would fail later tests."""
    yield
    gc.collect()


class TimeLimit(TimeoutError):  # noqa: N818 - as in task queues
    """What a signal handler raises. It is an OSError, as the errors of sockets are."""


@contextmanager
def at_step(steps: int, act: Callable[[], None], counts: Callable[[], bool]) -> Iterator[list[bool]]:
    """Call `act` at one of the points in the client's code at which Python runs signal handlers."""
    left, happened = steps, []

    def profile(frame: Any, event: str, argument: object) -> None:
        nonlocal left
        code = frame.f_code
        if event in ("call", "c_return") and code.co_filename.startswith(FOLDER) and counts():
            left -= 1
            # Python drops the exceptions of finalizers.
            if left <= 0 and not happened and code.co_name not in ("__del__", "<genexpr>"):
                happened.append(True)
                act()

    sys.setprofile(profile)
    try:
        yield happened
    finally:
        sys.setprofile(None)


class Machine:
    """One client, its cluster, and what became of each write."""

    def __init__(self, driver: str, cluster: FakeCluster, clock: Clock, seed: int) -> None:
        self.driver, self.cluster, self.clock, self.rng = driver, cluster, clock, Random(seed)
        self.db: Any = None
        self.writes: dict[int, str] = {}
        self.answered = self.interrupted = 0

    # Calls. Each reply contains the number of its call.

    async def read(self, number: int) -> None:
        key = KEYS[number % len(KEYS)]
        assert await self.db.get(key) == key

    async def write(self, number: int) -> None:
        assert await self.db.incr(f"n{number}", number) == number

    async def pipeline(self, number: int) -> None:
        queue = self.db.pipeline().get(KEYS[0]).incr(f"n{number}", number).get(KEYS[number % len(KEYS)])
        assert await queue.execute() == [KEYS[0], number, KEYS[number % len(KEYS)]]

    async def transaction(self, number: int) -> None:
        queue = self.db.pipeline(transaction=True).incr(f"n{number}", number).get(f"n{number}")
        assert await queue.execute() == [number, str(number)]

    async def watched(self, number: int) -> None:
        async with self.db.pipeline() as queue:
            await queue.watch(f"n{number}")
            assert await queue.get(f"n{number}") is None
            queue.multi()
            assert await queue.incr(f"n{number}", number).execute() == [number]

    async def script(self, number: int) -> None:
        source = "return redis.call('INCRBY', KEYS[1], ARGV[1])"
        assert await self.db.eval(source, 1, f"n{number}", number) == number

    async def blocking(self, number: int) -> None:
        assert await self.db.blpop(f"nothing{number}", 0.01) is None

    # What happens to a call

    async def undisturbed(self, call: Awaitable[None]) -> None:
        if self.driver == "threads":
            self.db._io.run(call)
        else:
            await call

    async def interrupt(self, call: Awaitable[None]) -> None:
        def ring() -> None:
            raise TimeLimit

        def counts() -> bool:
            """Event loops do not survive exceptions in their own tasks, so these spare them."""
            return self.driver == "threads" or (self.db._core.is_torn and task() is caller)

        task = {"trio": _trio_task, "asyncio": asyncio.current_task, "threads": object}[self.driver]
        caller = task()
        with at_step(self.rng.randrange(1, 90 if self.driver == "threads" else 25), ring, counts) as happened:
            try:
                await self.undisturbed(call)
            except TimeLimit:
                self.interrupted += 1
                raise
        assert not happened, "the exception was swallowed"

    async def cancel(self, call: Awaitable[None]) -> None:
        seconds = self.rng.choice([0, 0.001, 0.003])
        if self.driver == "threads":
            return await self.interrupt(call)
        if self.driver == "asyncio":
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    return await call
        else:
            with trio.move_on_after(seconds):
                return await call
        raise TimeLimit

    async def fork(self) -> None:
        """Fork during a read, or on a loop between two. Both processes go on reading."""
        children: list[int] = []
        is_right = False
        try:
            if self.driver == "threads":
                with at_step(self.rng.randrange(1, 60), lambda: children.append(os.fork()), lambda: True):
                    await self.call(self.read)
            children = children or [os.fork()]
            if children == [0]:
                is_right = self.read_in_child()
        finally:
            if children == [0]:
                if sys.exception() is not None:
                    traceback.print_exc()
                os._exit(0 if is_right else 1)
        await self.call(self.read)
        assert os.waitpid(children[0], 0)[1] == 0  # noqa: ASYNC222 - no other task runs

    def read_in_child(self) -> bool:
        ended = []

        async def read() -> None:
            with suppress(ClientError):
                async with self.db if self.driver == "trio" else nullcontext():
                    for _ in range(3):
                        await self.call(self.read)
            ended.append(True)

        if self.driver == "threads":
            finish(read())
        else:  # this thread is within the parent's loop
            work = (lambda: trio.run(read)) if self.driver == "trio" else (lambda: asyncio.run(read()))
            thread = threading.Thread(target=work)
            thread.start()
            thread.join()
        return bool(ended)

    # Steps

    async def call(self, kind: Any, fate: Any = None, *, must_not_run: bool = False) -> None:
        number, began = self.rng.randrange(1, 10**12), self.clock()
        try:
            await (fate or self.undisturbed)(kind(number))
        except TimeLimit, OutcomeUnknown:
            outcome = NOT_DONE if must_not_run else UNKNOWN
        except ClientError as error:
            # A node may refuse a read of a pipeline whose write has run.
            outcome = UNKNOWN if kind == self.pipeline and isinstance(error, ResponseError) else NOT_DONE
        else:
            outcome = DONE
            self.answered += 1
        assert self.clock() - began < NEVER_S
        if kind not in (self.read, self.blocking):
            self.writes[number] = outcome

    @property
    def kinds(self) -> list[Any]:
        return [
            self.read,
            self.write,
            self.pipeline,
            self.transaction,
            self.watched,
            self.script,
            self.blocking,
        ]

    async def burst(self, count: int) -> None:
        """One caller is disturbed, and two others share its connections."""

        async def disturbed() -> None:
            for _ in range(count):
                await self.call(self.rng.choice(self.kinds), self.rng.choice([self.interrupt, self.cancel]))

        async def other() -> None:
            for _ in range(count):
                await self.call(self.rng.choice(self.kinds))

        await together(self.driver, disturbed, other, other)

    async def healthy(self, name: str) -> None:
        await self.burst(12)
        await self.fork()

    async def lose_replies(self, name: str) -> None:
        self.cluster.lose_answers(name, "INCRBY", 2)
        await self.burst(4)
        self.cluster.lose_answers(name, count=0)

    async def hang(self, name: str) -> None:
        self.cluster.pause(name)
        await self.burst(2)
        self.cluster.resume(name)  # the replies come late

    async def hang_all(self, name: str) -> None:
        for node in self.cluster.addresses:
            self.cluster.pause(node)
        await together(self.driver, *[lambda k=kind: self.call(k, must_not_run=True) for kind in self.kinds])
        for node in self.cluster.addresses:
            self.cluster.resume(node)

    async def program(self, db: Any) -> None:
        self.db = db.at(timeout=TIMEOUT_S)
        names = list(self.cluster.addresses)
        steps = [self.healthy] * 3 + [self.lose_replies, self.hang, self.hang_all]
        self.rng.shuffle(steps)
        for step in steps:
            await step(self.rng.choice(names))
            await self.recover(db)
        dying = threading.Timer(0.02, self.cluster.kill, [self.rng.choice(names)])
        dying.start()
        await self.burst(6)
        dying.join()
        await self.recover(db)

    async def recover(self, db: Any) -> None:
        """Wait until all keys have a quorum again. A node that hung for long must first catch up."""
        began = self.clock()
        while True:
            queue = db.pipeline()
            for key in KEYS:
                queue.get(key)
            if (values := await queue.execute(raise_on_error=False)) == KEYS:
                return
            assert any(isinstance(value, ResponseError) for value in values), values
            assert self.clock() - began < NEVER_S, values
            await db._io.sleep(0.05)


def _trio_task() -> object:
    return trio.lowlevel.current_task() if trio.lowlevel.in_trio_task() else None


@pytest.mark.thorough
@pytest.mark.slow
@every_driver
@pytest.mark.parametrize("seed", range(ceil(TIMES)))
def test_calls_get_their_own_replies_and_writes_run_once(driver: str, seed: int, clock: Clock) -> None:
    settings = {"level": "DC_QUORUM", "decode_responses": True, "timeout": 60}
    with FakeCluster() as cluster, Dynomite.from_url(cluster.url, **settings) as observer:
        observer.mset({key: key for key in KEYS})
        machine = Machine(driver, cluster, clock, seed)
        run(driver, cluster.url, machine.program, silence=0.1, **settings)
        values = observer.mget([f"n{number}" for number in machine.writes])
    for (number, outcome), value in zip(machine.writes.items(), values, strict=True):
        allowed = {DONE: [str(number)], UNKNOWN: [str(number), None], NOT_DONE: [None]}[outcome]
        assert value in allowed, outcome
    assert machine.answered
    assert machine.interrupted


def test_threads_survive_an_interruption_at_every_step() -> None:
    def ring() -> None:
        raise TimeLimit

    with FakeCluster(1) as cluster, Dynomite.from_url(cluster.url, timeout=60) as db:
        for steps in range(1, 1000):
            with suppress(TimeLimit), at_step(steps, ring, lambda: True) as happened:
                db.incr(f"n{steps}")
                assert not happened, "the exception was swallowed"
                break
            assert db.echo(steps) == b"%d" % steps
            assert db.get(f"n{steps}") in (None, b"1")
        assert 20 < steps < 999


@pytest.mark.parametrize("steps", range(1, 4))
def test_asyncio_deadlines_survive_an_interrupt_while_idle(steps: int) -> None:
    def ring() -> None:
        raise TimeLimit

    async def main() -> None:
        io = AsyncioIO(Options()).begin()
        io.core.maintenance.is_asleep = True
        with suppress(TimeLimit), at_step(steps, ring, lambda: True):
            io.wake()
        assert io._ticking is not None
        assert not io._ticking.cancelled()
        await io.end()

    asyncio.run(main())


@pytest.mark.parametrize("steps", range(1, 6))
def test_asyncio_client_ends_after_an_interruption_while_it_started_a_task(steps: int) -> None:
    def ring() -> None:
        raise TimeLimit

    async def main() -> None:
        io = AsyncioIO(Options()).begin()
        with suppress(TimeLimit), at_step(steps, ring, lambda: True):
            io._start(asyncio.sleep(0))
        await io.end()
        assert not io._tasks

    asyncio.run(main())


@pytest.mark.thorough
@pytest.mark.slow
def test_trio_client_ends_after_interrupt_at_any_closing_step() -> None:
    def ring() -> None:
        raise TimeLimit

    interrupted = []

    async def program(db: Any) -> None:
        assert await db.echo("before") == b"before"
        with suppress(TimeLimit), at_step(len(interrupted) + 1, ring, lambda: True) as happened:
            db._core.change(db._core.connections.cut_all)
        interrupted.append(bool(happened))
        assert await db.echo("after") == b"after"

    with FakeCluster(1) as cluster:
        while all(interrupted):
            run("trio", cluster.url, program, timeout=60)
    assert len(interrupted) > 10


def test_signal_handler_may_use_the_client_that_it_has_interrupted() -> None:
    with FakeCluster(1) as cluster, Dynomite.from_url(cluster.url, timeout=60) as db:
        for steps in range(1, 60):
            inner: list[bytes] = []
            with at_step(steps, lambda: inner.append(db.echo("inner")), lambda: True) as happened:  # noqa: B023
                assert db.echo("outer") == b"outer"
            assert inner == [b"inner"] * len(happened)


def test_client_goes_on_after_a_call_in_a_signal_handler_has_failed() -> None:
    with FakeCluster(1) as cluster, Dynomite.from_url(cluster.url, timeout=3) as db:
        for steps in range(1, 60):
            with suppress(LockError), at_step(steps, db.lock("job").release, lambda: True):
                db.echo("interrupted")
            assert db.echo("next") == b"next"
