"""Sync commits to the disk in a thread, so that they survive a loss of power.

Each commit reaches the operating system before its turn ends, so a process that is killed loses nothing. To
survive a loss of power, RocksDB's log must also be synced:

* `always`: after each commit, as soon as no other sync runs. The store's gate holds back the replies of a
  turn until a sync that began after it has ended. One sync covers all turns since the last.
* `everysec`: each second, if there was a commit.
* `none`: when the node stops.

After `CONFIG SET appendfsync always`, each turn that writes waits for a sync instead.

At any durability, a node also syncs for WAITAOF, and before the previous owners delete slots that it has
copied.

A failed sync counts as a failed disk (`coordinator/limits/full_disk.py`). The node then acknowledges nothing
until it has reopened the database, which writes its log into tables.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from math import inf

import trio
from attrs import define, field

from trio_dynomite.storage.rocksdb.opening import ALWAYS, EVERY_SECOND
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.saving import OnSaved

_SECOND = 1.0


@define(eq=False)
class Syncing:
    """Syncs one store."""

    store: RocksStore
    turn: Callable[[Callable[[], None]], object]
    """Runs a function in a turn of the hub."""
    _wanted: trio.Event = field(factory=trio.Event)
    _callbacks: list[OnSaved] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self.store.sync_now, self.store.sync = self._sync_in_turn, self.want

    async def run(self) -> None:
        """Sync when it is due, until cancelled."""
        durability = self.store.disk.tuning.durability
        if durability == ALWAYS:
            self.store.on_commit = self.wake
            self.wake()
        while True:
            with trio.move_on_after(_SECOND if durability == EVERY_SECOND else inf):
                await self._wanted.wait()
            callbacks, self._callbacks, self._wanted = self._callbacks, [], trio.Event()
            await self._sync()
            for on_synced in callbacks:
                self.turn(partial(on_synced, self.store.disk.error))

    def wake(self) -> None:
        """Sync soon: something was committed."""
        self._wanted.set()

    def want(self, on_synced: OnSaved) -> None:
        """Request a sync of all turns up to this one."""
        self._callbacks.append(on_synced)
        self.wake()

    def _sync_in_turn(self) -> None:
        store = self.store
        if (number := store.begin_sync()) is None:
            return
        began_s, failure = time.monotonic(), None
        try:
            store.disk.database.flush_wal(True)
        except Exception as why:
            failure = str(why)
        store.synced(number, time.monotonic() - began_s, failure)

    async def _sync(self) -> None:
        """Sync all commits so far."""
        store = self.store
        number = store.begin_sync()
        if number is None:
            return
        began_s, failure = time.monotonic(), None
        with store.disk.held() as database:
            try:
                await trio.to_thread.run_sync(database.flush_wal, True)
            except Exception as why:
                failure = str(why)
        took_s = time.monotonic() - began_s
        self.turn(lambda: store.synced(number, took_s, failure))
