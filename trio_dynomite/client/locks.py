"""Locks for the whole cluster, renewed while they are held, with fencing tokens."""

import secrets
from functools import lru_cache
from itertools import count
from math import ceil
from time import monotonic
from typing import Any, Self

from trio_dynomite.client.calls import Exchange
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.core import Core
from trio_dynomite.client.errors import DataError, LockError, LockLost, OutcomeUnknown, ResponseError
from trio_dynomite.client.sending import Sender
from trio_dynomite.client.wire import as_key, packed
from trio_dynomite.topology.partitioner import redis_slot

# An owner that repeats its request because the reply was lost gets the same lock, for the whole time.
_ACQUIRE = """
local owner = redis.call('GET', KEYS[1])
if owner and owner ~= ARGV[1] then return false end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
if owner then return redis.call('GET', KEYS[2]) end
return tostring(redis.call('INCR', KEYS[2]))
"""
_RENEW = """
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('PEXPIRE', KEYS[1], ARGV[2])
"""
_RELEASE = """
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('DEL', KEYS[1])
"""
_RENEWALS = 3
"""Renewals within the time to live of a lock."""
_TTL_S = 10.0


def token_key(name: bytes, *, needs_slot: bool) -> bytes:
    """The key that counts a lock's fencing tokens, in the same slot if its name has a tag or can be one.

    Other names get a tag only with `needs_slot`: tokens would begin again at 1 under another key."""
    start = name.find(b"{")
    end = name.find(b"}", start + 1)
    key = (name if start >= 0 and end > start + 1 else b"{%b}" % name) + b":token"
    if needs_slot and redis_slot(key) != (slot := redis_slot(name)):
        return _tag_in(slot) + key
    return key


@lru_cache(maxsize=1024)
def _tag_in(slot: int) -> bytes:
    return next(tag for number in count() if redis_slot(tag := b"{%d}" % number) == slot)


def make_lock(
    client: Sender[Any],
    name: str | bytes,
    ttl: float | None,
    sleep: float,
    wait: float | None,
    renew: bool | None,
    *,
    timeout: float | None = None,
    blocking: bool = True,
    blocking_timeout: float | None = None,
    thread_local: bool = False,
    raise_on_release_error: bool = True,
) -> AsyncLock:
    """A lock from this client's arguments or redis-py's. As there, one with a `timeout` is not renewed."""
    if thread_local:
        raise DataError("thread_local is not supported; make a lock for each thread")
    seconds = next(given for given in (ttl, timeout, _TTL_S) if given is not None)
    wait = 0 if not blocking else blocking_timeout if wait is None else wait
    lock = AsyncLock(client, name, seconds, sleep, wait, renew=timeout is None if renew is None else renew)
    lock.adds_time, lock.reports_loss = timeout is not None, raise_on_release_error
    return lock


def _checked(ttl: float) -> float:
    if not ttl >= 0.001:
        raise DataError(f"a lock needs a time to live of at least a millisecond, not {ttl!r} s")
    return ttl


class AsyncLock:
    """A lock for the whole cluster. `db.lock(name)` makes one, and describes the arguments.

    `async with` acquires and releases it. While it is held, it is renewed three times in its `ttl`. A
    disconnected holder may not know yet that another client has acquired the lock. Therefore send `token`,
    which grows with each acquisition, to the resource that the lock protects, and reject smaller tokens
    there.

    Raises:
        LockError: When the block begins, if another client still holds the lock after `wait` seconds.
        LockLost: When the block ends, if the lock has expired or was taken away.

    Example:
        >>> async with db.lock("report", ttl=10, wait=5) as held:
        ...     print(held.token, await db.lock("report").acquire(blocking=False))
        1 False
    """

    def __init__(
        self,
        client: Sender[Any],
        name: str | bytes,
        ttl: float,
        sleep: float,
        wait: float | None,
        *,
        renew: bool,
    ) -> None:
        self._client = client
        self.name = name
        self.ttl = _checked(ttl)
        self.token = 0
        """The fencing token of this holder; 0 while the lock is not held here."""
        self.adds_time = False
        """`extend` adds to the remaining time by default, as in redis-py."""
        self.reports_loss = True
        """The end of `async with` raises LockLost."""
        self._sleep = sleep
        self._wait = wait
        self._renews = renew
        self._owner = ""
        self._until_s = 0.0
        self._turn = 0
        """Counts changes of the owner or the time to live. Renewals of an earlier turn are void."""

    async def __aenter__(self) -> Self:
        if not await self.acquire():
            raise LockError(f"another client still holds the lock {self.name!r} after {self._wait:g} s")
        return self

    async def __aexit__(self, error: type[BaseException] | None, *_: object) -> None:
        try:
            if self._owner:
                await self.release()
        except LockError:
            if error is None and self.reports_loss:
                raise

    @property
    def is_held(self) -> bool:
        """Whether the lock is certainly held, by this machine's clock."""
        return bool(self.token) and monotonic() < self._until_s

    async def acquire(
        self, blocking: bool = True, wait: float | None = None, *, blocking_timeout: float | None = None
    ) -> bool:
        """Acquire the lock, and wait for it if necessary. Returns whether that succeeded.

        Attempts without an answer or without a quorum are repeated, which is safe for the same owner. If that
        goes on for the client's timeout, or until the time is over, their error is raised."""
        wait = next((given for given in (wait, blocking_timeout, self._wait) if given is not None), 1e9)
        until, owner = monotonic() + (wait if blocking else 0), secrets.token_hex(16)
        failing_since: float | None = None
        while True:
            began, ttl = monotonic(), self.ttl
            try:
                fencing_token = await self._call(_ACQUIRE, owner, ttl)
                if fencing_token and monotonic() >= began + ttl:
                    raise OutcomeUnknown(
                        f"the lock {self.name!r} expired before the reply came; raise its ttl"
                    )
            except (OutcomeUnknown, ResponseError) as error:
                if isinstance(error, ResponseError) and not str(error).startswith("NOREPLICAS"):
                    raise
                if failing_since is None:
                    failing_since = monotonic()
                elif monotonic() >= min(until, failing_since + self._client._timeout):
                    raise
            else:
                if fencing_token:
                    self._until_s, self._owner, self.token = began + ttl, owner, int(fencing_token)
                    self._begin_turn()
                    return True
                if monotonic() + self._sleep > until:
                    return False
                failing_since = None
            await self._client._io.sleep(self._sleep)

    async def release(self) -> None:
        """Release the lock. Raises LockLost when it was not held any more."""
        owner, self._owner, self.token = self._owner, "", 0
        if not owner:
            raise LockError(f"the lock {self.name!r} is not held here")
        self._turn += 1
        try:
            was_held = await self._call(_RELEASE, owner)
        except OutcomeUnknown:
            was_held = await self._call(_RELEASE, owner) or monotonic() < self._until_s
        if not was_held:
            raise LockLost(f"the lock {self.name!r} had expired, or was taken away, before it was released")

    async def extend(self, ttl: float, replace_ttl: bool | None = None) -> bool:
        """Let the lock expire in `ttl` seconds. If `replace_ttl` is false, add them to its remaining time.

        Raises LockLost when it is not held any more."""
        if not self._owner:
            raise LockError(f"the lock {self.name!r} is not held here")
        began = monotonic()
        if self.adds_time if replace_ttl is None else not replace_ttl:
            ttl += max(self._until_s - began, 0)
        elif not self.adds_time:
            self.ttl = _checked(ttl)
        self._turn += 1
        self._until_s = min(self._until_s, began + _checked(ttl))  # the reply may be lost
        try:
            if not await self._call(_RENEW, self._owner, ttl):
                self.token = 0
                raise LockLost(f"the lock {self.name!r} has expired, or was taken away")
            self._until_s = began + ttl
        finally:
            self._begin_turn()
        return True

    async def reacquire(self) -> bool:
        """Give the lock its whole time to live again. Raises LockLost when it is not held any more."""
        return await self.extend(self.ttl, replace_ttl=True)

    async def locked(self) -> bool:
        """Whether any client holds the lock."""
        return await self._holder() is not None

    async def owned(self) -> bool:
        """Whether the servers have this object as the holder."""
        holder = await self._holder()
        return holder is not None and as_key(holder) == self._owner.encode()

    async def _holder(self) -> Any:
        key = self._client.get_encoder().encode(self.name)
        return await self._client._send(COMMANDS["get"], ("GET", key), key)  # never from the cache

    def _words(self, script: str, owner: str, ttl: float) -> tuple[Any, ...]:
        key = self._client.get_encoder().encode(self.name)
        counter = token_key(key, needs_slot=self._client._core.directory.is_redis_cluster)
        return ("EVAL", script, 2, key, counter, owner, ceil(ttl * 1000))

    async def _call(self, script: str, owner: str, ttl: float = 0.0) -> Any:
        await self._client._connected()  # the kind of cluster decides the counter's key
        return await self._client.execute_command(*self._words(script, owner, ttl))

    def _begin_turn(self) -> None:
        self._turn += 1
        if self._renews and self.token and not self._client._core.is_ended:
            io = self._client._io.begin()
            io.change(self._renew_later, io.core, self._turn)

    def _renew_later(self, core: Core, turn: int) -> None:
        core.at(monotonic() + self.ttl / _RENEWALS, lambda: self._renew(core, turn))

    def _renew(self, core: Core, turn: int) -> None:
        """Send a renewal, and handle the reply when it arrives. No caller waits for it."""
        began, ttl = monotonic(), self.ttl
        if turn != self._turn or not self.token or began >= self._until_s:
            return
        self._renew_later(core, turn)
        if self._until_s > began + ttl:
            return  # `extend` has given it more

        def renewed(replies: Any) -> None:
            if turn == self._turn and replies == [1]:
                self._until_s = max(self._until_s, began + ttl)
            elif turn == self._turn and replies == [0]:
                self.token = 0

        words = self._words(_RENEW, self._owner, ttl)
        place = 0 if core.directory.topology is None else core.directory.topology.place_of(words[3])
        level, times = self._client._level, (began, began + ttl / _RENEWALS)
        core.submit(Exchange(core, level, COMMANDS["eval"], place, [packed(words)], times, renewed))
