"""Keep the cluster's search indexes like those of a running source, by comparing its definitions.

Its commands would not do: the modules replicate them in forms of their own, drop indexes in a flush, and tell
other shards on a separate channel.
"""

from contextlib import suppress

import trio
from attrs import define, field

from trio_dynomite.cli.migration.entries import Index
from trio_dynomite.cli.migration.indexes import create, drop, indexes_at, refusal_of
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.cli.migration.server import GapError, LostError
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.wording import quoted_text

_POLL_S, _POLL_SHARE = 1.0, 0.05
"""The shortest pause between two comparisons, and the most of the time that they may take."""
_ANSWER_S = 10.0
_STAYS = "The source may have lost writes, and lacks the index {}. It stays in the cluster"
type _Indexes = dict[tuple[int, bytes], Index]


@define(eq=False)
class IndexFollower:
    """Creates, replaces and drops indexes as the source does. Its methods raise MigrationError."""

    source: Running
    target: Target
    _seen: _Indexes | None = None
    """What the source had last; None if it cannot search."""
    _copied: _Indexes = field(factory=dict)
    """What the cluster has of it. Only these indexes are ever dropped."""
    _lock: trio.Lock = field(factory=trio.Lock)

    async def copy(self, *, may_be_older: bool = False) -> int:
        """Copy the changes until now. Returns how many of the source's indexes the cluster has."""
        async with self._lock:
            if (now := await self._read()) is not None:
                for place in self._copied.keys() - now.keys() if may_be_older else ():
                    self.target.warn_once(_STAYS.format(quoted_text(self._copied.pop(place).request[1])))
                await self._apply(now)
            return len(self._copied)

    async def poll(self) -> None:
        """Copy changes until cancelled. The feed of the keys reports a server that has failed."""
        took_s = 0.0
        while self._seen is not None:
            await trio.sleep(max(_POLL_S, took_s / _POLL_SHARE))
            async with self._lock:
                began_s, took_s, now = trio.current_time(), 0.0, None
                with suppress(LostError, GapError), trio.move_on_after(_ANSWER_S):
                    now = await self._read()
                    took_s = trio.current_time() - began_s
                if now is not None:
                    await self._apply(now)

    async def _read(self) -> _Indexes | None:
        if (listed := await indexes_at(self.source.servers)) is None:
            return None
        now = {one.place: one for one in listed}
        if any([one.name is None for one in listed]):  # the source may still have the others
            now = (self._seen or {}) | now
        if self._copied and now != self._seen:  # a server that has restarted empty has dropped nothing
            await self.source.check_runs(self.source.servers)
        return now

    async def _apply(self, now: _Indexes) -> None:
        seen = self._seen or {}
        for place in seen.keys() - now.keys():
            self.target.refused.pop(place, None)
            if place in self._copied:
                await drop(self.target, self._copied.pop(place))
        for place, index in now.items():
            if index != seen.get(place):
                await self._replace(self._copied.get(place), index)
        self._seen = now

    async def _replace(self, former: Index | None, index: Index) -> None:
        """Applications may use the former index, so it stays if the cluster cannot have the new one."""
        dropped = None if index.obstacle or former == index else former
        if dropped is not None:
            await drop(self.target, dropped)
        if await create(self.target, index):
            self._copied[index.place] = index
        elif dropped is not None:
            await refusal_of(self.target, dropped)
