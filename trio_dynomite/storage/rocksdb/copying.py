"""Back up the records of a Redis: the node copies them into a new RocksDB, a few slots at a time.

The result has the format of every other backup, so `import` merges it into any cluster. The server's own
files would not do: an external server keeps them elsewhere, and only a node can merge their timestamps.

Each slot is of one moment, but the whole is not. Journals come first (`coordinator/locks/`): a transaction
that has left its journal by then is in its keys.
"""

import shutil
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import trio
from attrs import define

from trio_dynomite.data.effect import pack_record, unpack_record
from trio_dynomite.errors import BackupError, NoRoomError
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.files import free_bytes
from trio_dynomite.storage.rocksdb.backups import Series, unfinished
from trio_dynomite.storage.rocksdb.opening import Tuning
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.storage.saving import read_in_turn
from trio_dynomite.storage.store import Store

_FOR_WRITING = Tuning(cache=32 << 20, write_buffer=8 << 20, open_files=64)
_RECORDS_A_STEP, _SLOTS_A_STEP = 100, 256
_STALL_S = 0.01

Copy = tuple[int, int, int, list[tuple[bytes, Any]]]
"""A slot, its flush timestamp and GC horizon, and its packed records."""


@define(eq=False, kw_only=True)
class Copies(Series):
    """Makes the backups of a store on a server."""

    partitioner: str
    ring: Callable[[], object]
    """Returns the present ring. After a change, the node may delete slots that a backup claims to have."""
    reserve: int
    """Bytes that must stay free on the disk."""

    async def make(self, time_ms: int) -> dict[str, Any]:
        """Copy all slots."""
        ids, path = self.ids(), await trio.to_thread.run_sync(self.next_path, time_ms)
        made = unfinished(path)
        try:
            await self.write_into(made)
            await trio.to_thread.run_sync(self.finish, made, path, ids)
        finally:
            shutil.rmtree(made, ignore_errors=True)
        return {"path": str(path)}

    async def write_into(self, folder: Path) -> None:
        """As in `Saver`."""
        folder.parent.mkdir(parents=True, exist_ok=True)
        target = open_target(folder, self.store, self.partitioner)
        with closing(target):
            await self._fill(target, folder)
        if target.disk.error is not None:  # of the last commit
            raise OSError(target.disk.error)

    async def _fill(self, target: RocksStore, folder: Path) -> None:
        store, ring = self.store, self.ring()
        target.metadata.keep_identity(store.metadata.identity)
        target.metadata.keep_members(store.metadata.members)
        target.metadata.keep_libraries(store.metadata.libraries)
        for slots in self._steps():
            copies = await self._read(slots)
            if self.ring() != ring:
                raise BackupError("the ring has changed meanwhile")
            if (free := free_bytes(folder)) < self.reserve:
                raise NoRoomError(f"{free} bytes are free, fewer than storage.reserve ({self.reserve})")
            write_copies(target, copies)
            while target.disk.stall_s() > _STALL_S:
                await trio.sleep(_STALL_S)

    def _steps(self) -> Iterator[list[int]]:
        first = sorted(self.store.hidden.slots)
        slots, at = list(dict.fromkeys([*first, *range(SLOTS)])), 0
        while some := self.store.leading(slots[at : at + _SLOTS_A_STEP], _RECORDS_A_STEP):
            at += len(some)
            yield some

    async def _read(self, slots: list[int]) -> list[Copy]:
        store = self.store
        when_open = partial(store.when_open, slots)
        return await read_in_turn(self.turn, when_open, lambda: [copy_of(store, slot) for slot in slots])


def open_target(folder: Path, source: Store, partitioner: str) -> RocksStore:
    """Make a RocksDB that is only filled with the records of `source`."""
    return open_store(str(folder), source.slot_of, partitioner, tuning=_FOR_WRITING, cache_bytes=0)


def copy_of(store: Store, slot: int) -> Copy:
    """Read an open slot."""
    records = [(key, pack_record(record)) for key, record in store.walk(slot)]
    return slot, store.flush_stamps[slot], store.horizons[slot], records


def write_copies(target: RocksStore, copies: list[Copy]) -> None:
    """Write and commit some slots. Raises OSError."""
    for slot, flush_stamp, horizon, records in copies:
        if flush_stamp:
            target.flush(slot, slot, flush_stamp)
        if horizon:
            target.set_horizon(slot, horizon)
        for key, packed in records:
            target.set(slot, key, unpack_record(packed))
    target.commit()
    if target.disk.error is not None:
        raise OSError(target.disk.error)
