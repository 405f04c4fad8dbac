"""Sync commits to the disk, so that they survive a loss of power.

Each commit reaches the operating system before its turn ends, so a process that is killed loses nothing. To
survive a loss of power, RocksDB's log must also be synced:

* `always`, or after `CONFIG SET appendfsync always`: within each turn that writes, before its output leaves.
  The requests that arrive meanwhile share the next sync. A thread would cost more than a fast disk.
* `everysec`: each second, in a thread, if there was a commit.
* `none`: when the node stops.

At any durability, a node also syncs for WAITAOF, and before the previous owners delete slots that it has
copied.

A failed sync counts as a failed disk (`coordinator/limits/full_disk.py`). The node then acknowledges nothing
until it has reopened the database, which writes its log into tables.
"""

import time
from collections.abc import Callable
from functools import partial
from math import inf

import trio
from attrs import define, field

from trio_dynomite.storage.rocksdb.opening import EVERY_SECOND
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.saving import OnSaved

_SECOND = 1.0
_LARGE_BYTES, _SYNCED_A_SECOND = 4 << 20, 8 << 20
"""A sync shows no progress, so a large one gets the time that a slow disk needs for its bytes."""


@define(eq=False)
class Syncing:
    """Syncs one store."""

    store: RocksStore
    turn: Callable[[Callable[[], None]], object]
    """Runs a function in a turn of the hub."""
    expect: Callable[[float], None]
    """Called before a sync in a turn, with the time that a slow disk needs for it, if that is long."""
    _wanted: trio.Event = field(factory=trio.Event)
    _callbacks: list[OnSaved] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self.store.sync_now, self.store.sync = self._sync_in_turn, self.want

    async def run(self) -> None:
        """Sync when it is due, until cancelled."""
        durability = self.store.disk.tuning.durability
        while True:
            with trio.move_on_after(_SECOND if durability == EVERY_SECOND else inf):
                await self._wanted.wait()
            callbacks, self._callbacks, self._wanted = self._callbacks, [], trio.Event()
            await self._sync()
            for on_synced in callbacks:
                self.turn(partial(on_synced, self.store.disk.error))

    def want(self, on_synced: OnSaved) -> None:
        """Request a sync of all turns up to this one."""
        self._callbacks.append(on_synced)
        self._wanted.set()

    def _sync_in_turn(self) -> None:
        store = self.store
        if (number := store.begin_sync()) is None:
            return
        if store.disk.unsynced_bytes >= _LARGE_BYTES:
            self.expect(store.disk.unsynced_bytes / _SYNCED_A_SECOND)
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
