"""Clients as real programs are, beside those of `loads.py`, which send one request at a time and wait.

They send several requests at once, write under WATCH, try again, lose patience, wait for jobs and are sent
away, and keep what they have read in a cache. They judge with what judges the clients of the simulator.
"""

import itertools
import random
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

import hiredis
import trio
from attrs import define, field

from tests.chaos.loads import Asker
from tests.chaos.wire import Client
from trio_dynomite.testing.connection import LOST
from trio_dynomite.testing.replies import Result, result_of
from trio_dynomite.testing.storms.calls import Call, History, any_call, note, swap

_KEYS = 3
_serial = itertools.count(1)


@define(eq=False)
class Calls:
    """Strings of one datacenter, of which all that was told must have an order."""

    home: str
    rng: random.Random
    now_s: Callable[[], float]
    name: str = "calls"
    histories: dict[bytes, History] = field(factory=dict)

    def names(self) -> Iterator[str]:
        """Those so far."""
        return (key.decode() for key in self.histories)

    async def step(self, client: Client) -> None:
        """Some requests together, or a transaction."""
        keys = [key for key, history in self.histories.items() if not history.is_full]
        if not keys:
            keys = [f"calls:{self.home}:{len(self.histories) + at}".encode() for at in range(_KEYS)]
            self.histories.update({key: History(key) for key in keys})
        if self.rng.random() < 0.25:
            await self._swap(client, self.rng.choice(keys))
            return
        count = self.rng.choice((1, 2, 4, 7))
        calls = [
            any_call(self.rng, self.rng.choice(keys), self.rng.choice(keys), _value()) for _ in range(count)
        ]
        unsure = [call for call, result in await self._send(client, calls) if result is Result.UNKNOWN]
        if unsure and self.rng.random() < 0.5:
            await self._send(client, unsure)

    async def _send(self, client: Client, calls: list[Call]) -> list[tuple[Call, Result]]:
        if not await client.connect():
            return []
        began_s = self.now_s()
        noted = [note(call, self.histories, client.number, next(_serial), began_s) for call in calls]
        patience_s = self.rng.choice((0.01, 0.5, 4.0, 4.0, 4.0, 4.0))
        replies = await client.ask_all([call.words for call in calls], patience_s)
        fates = [one.end(reply, self.now_s()) for one, reply in zip(noted, replies, strict=True)]
        client.surprises += [
            f"{call.words} was answered with {reply}"
            for call, result, reply in zip(calls, fates, replies, strict=True)
            if result is Result.WRONG
        ]
        return list(zip(calls, fates, strict=True))

    async def _swap(self, client: Client, key: bytes) -> None:
        if not await client.connect():
            return
        is_watching, expected = await client.ask_all([(b"WATCH", key), (b"GET", key)], 4.0)
        if is_watching != b"OK" or not (expected is None or isinstance(expected, bytes)):
            await client.close()  # else it would go on watching
            return
        call = swap(key, expected, _value())
        noted = note(call, self.histories, client.number, next(_serial), self.now_s())
        *_, reply = await client.ask_all([(b"MULTI",), call.words[1:], (b"EXEC",)], 4.0)
        noted.end(reply, self.now_s())

    async def check(self, node: Asker) -> list[str]:
        """Each has an order that ends with what is there."""
        held = {key: await node.ask("GET", key) for key in self.histories}
        told = [history.complaint(held[key], self.now_s()) for key, history in self.histories.items()]
        return [f"{key.decode()} {text}" for key, text in zip(held, told, strict=True) if text]


@define(eq=False)
class Jobs:
    """A list of jobs in one datacenter, and workers who may leave while one is on its way to them."""

    home: str
    rng: random.Random
    name: str = "jobs"
    pushed: set[bytes] = field(factory=set)
    perhaps: set[bytes] = field(factory=set)
    taken: Counter[bytes] = field(factory=Counter)
    lost_max: int = 0

    @property
    def key(self) -> str:
        """The list."""
        return f"jobs:{self.home}"

    def names(self) -> Iterator[str]:
        """The one."""
        return iter([self.key])

    async def step(self, client: Client) -> None:
        """One job more, or one less."""
        if not await client.connect():
            return
        if self.rng.random() < 0.5:
            await self._push(client)
        else:
            await self._take(client)

    async def _push(self, client: Client) -> None:
        job = _value()
        self.perhaps.add(job)
        [reply] = await client.ask_all([(b"RPUSH", self.key.encode(), job)], 4.0)
        if isinstance(reply, int):
            self.pushed.add(job)
        elif reply is not LOST and result_of(b"-" + str(reply).encode()) is Result.UNDONE:
            self.perhaps.discard(job)

    async def _take(self, client: Client) -> None:
        [number] = await client.ask_all([(b"CLIENT", b"ID")], 4.0)
        is_sent_away = self.rng.random() < 0.5
        async with trio.open_nursery() as nursery:
            if is_sent_away and isinstance(number, int):
                nursery.start_soon(self._unblock, client, number)
            patience_s = self.rng.choice((0.02, 4.0, 4.0))
            [reply] = await client.ask_all([(b"BLPOP", self.key.encode(), b"0.2")], patience_s)
            nursery.cancel_scope.cancel()
        if isinstance(reply, list):
            self.taken[reply[1]] += 1
        elif reply is not None:
            is_undone = isinstance(reply, hiredis.ReplyError) and (
                result_of(b"-" + str(reply).encode()) is Result.UNDONE
            )
            self.lost_max += not is_undone

    async def _unblock(self, client: Client, number: int) -> None:
        await trio.sleep(self.rng.uniform(0, 0.05))
        await client.beside((b"CLIENT", b"UNBLOCK", b"%d" % number))

    async def check(self, node: Asker) -> list[str]:
        """Each job is there, or was taken once."""
        left = set(await node.ask("LRANGE", self.key, 0, -1))
        twice = {job for job, count in self.taken.items() if count > 1} | left & set(self.taken)
        lost = self.pushed - left - set(self.taken)
        if twice or len(lost) > self.lost_max:
            return [f"{self.key}: LOST {lost}, {self.lost_max} may be; DOUBLED {twice}"]
        return []


@define(eq=False)
class Cache:
    """The strings of `Calls` that one program has read, and that were not invalidated since."""

    calls: Calls
    client: Client
    name: str = "cache"
    held: dict[bytes, bytes | None] = field(factory=dict)
    _asked: bytes = b""
    _is_tracking: bool = False
    _is_busy: bool = False

    def names(self) -> Iterator[str]:
        """None of its own."""
        return iter(())

    async def step(self, client: Client) -> None:
        """On a connection of its own, read a key that is not cached, or else receive invalidations."""
        if self._is_busy:
            return
        self._is_busy = True
        self.client.count = client.count
        try:
            if not self._is_tracking:
                await self._track()
            missing = [key for key in self.calls.histories if key not in self.held]
            if missing and self._is_tracking:
                await self._read(self.calls.rng.choice(missing))
            else:
                await self._ask(b"PING")
        finally:
            self._is_busy = False

    async def _track(self) -> None:
        if await self.client.connect():
            self.client.on_push = self._heard
            await self._ask(b"HELLO", b"3")
            self._is_tracking = await self._ask(b"CLIENT", b"TRACKING", b"ON") == b"OK"

    async def _read(self, key: bytes) -> None:
        self._asked = key
        value = await self._ask(b"GET", key)
        if self._asked == key and (value is None or isinstance(value, bytes)):
            self.held[key] = value

    async def _ask(self, *request: bytes) -> Any:
        """Return the reply. Drop all values if the connection has ended: invalidations are lost with it."""
        [reply] = await self.client.ask_all([request], 4.0)
        if reply is LOST:
            self._is_tracking = False
            self.held.clear()
        return reply

    def _heard(self, message: Any) -> None:
        kind, keys = message
        if kind == b"invalidate":
            for key in [*self.held, self._asked] if keys is None else keys:
                self.held.pop(key, None)
                self._asked = b"" if key == self._asked else self._asked

    async def check(self, node: Asker) -> list[str]:
        """Check that the cache contains only current values."""
        await self._ask(b"PING")  # pending invalidations arrive before the reply
        return [
            f"STALE in a cache: {value!r} of {key!r}, which is {there!r}"
            for key, value in self.held.items()
            if (there := await node.ask("GET", key)) != value
        ]


def _value() -> bytes:
    return b"%d," % next(_serial)
