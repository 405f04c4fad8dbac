"""Make snapshots of a node's memory, and load the last one at the start.

A snapshot is made in short slices, with a turn of the hub after each; threads write the bytes. It replaces
the one before when it is complete. If it is damaged, it is renamed and the node starts empty.

A node that catches up gets transactions key by key. If the other snapshots are older, nothing could complete
them after a crash of all nodes. So a snapshot waits for that, and begins again if its moment fell into it.

The members of the cluster must not be as old as the last snapshot. So each change is also written to a file
beside it: their checksum (CRC-32, 4 bytes), then the members.
"""

import gc
import os
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, ClassVar

import trio
from attrs import define, evolve, field

from trio_dynomite.errors import ConfigError, ConfigProblem, ForeignSnapshotError, SnapshotError
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.files import WholeFile, free_bytes, make_folder
from trio_dynomite.storage.folder import SNAPSHOT
from trio_dynomite.storage.members_file import keep_members_in
from trio_dynomite.storage.saving import Saver
from trio_dynomite.storage.store import Store

DAMAGED = "snapshot.damaged"
_SLICE_MIN_S, _SLICE_MAX_S = 0.0005, 0.01
"""Within these, a slice is as long as the turn before it. So a snapshot keeps its share under any load."""
_UNSAVED_A_SHARE, _SHARE_MAX = 20_000, 4
"""For so many keys that were written meanwhile, a slice is once more as long, so that it catches up."""
_WRITE_BYTES = 4 << 20
_STAY_S = 0.04
"""A busy hub takes 20 ms or more whenever this task awaits. So it awaits rarely, and runs turns itself."""
_ROOM_MIN = 1 << 20
_CATCH_UP_S, _PAUSE_S = 60.0, 0.1
"""A sync may wait for a node that is down. After this time, a snapshot is made anyway."""


@define(eq=False, kw_only=True)
class Snapshotter(Saver):
    """Makes the snapshots of one store."""

    what: ClassVar[str] = "snapshot"
    store: Store
    folder: Path
    node: str
    partitioner: str
    is_catching_up: Callable[[], bool] = field(kw_only=True)
    _is_last: bool = False
    _has_damaged: bool = True
    _size: int = 0
    """Of the last snapshot."""
    _slice_s: float = _SLICE_MIN_S
    _saved: object = None
    """The store's `_state` in the last snapshot of this run."""

    def __attrs_post_init__(self) -> None:
        path = self.folder / SNAPSHOT
        if path.exists():
            facts = path.stat()
            self.saved_ms, self._size = int(facts.st_mtime * 1000), facts.st_size

    def damaged(self) -> str:
        """As in `Saver`. Only a start makes that file, so the disk is not asked once it is gone."""
        self._has_damaged = self._has_damaged and os.path.exists(self.folder / DAMAGED)
        return str(self.folder / DAMAGED) if self._has_damaged else ""

    def why_no_room(self) -> str:
        """As in `Saver`. The next snapshot is written beside the last, and is about as large."""
        with suppress(OSError):  # the attempt reports other faults
            folder = next(one for one in (self.folder, *self.folder.absolute().parents) if one.exists())
            free, needed = free_bytes(folder), max(self._size, _ROOM_MIN)
            if free < needed and not self.is_running:
                return f"{free} bytes are free, and it needs about {needed}"
        return ""

    def _state(self) -> object:
        """Return what changes with the data. GC horizons also move on without writes, and may be older."""
        store = self.store
        return store.slot_digests(list(range(SLOTS))), snapshot.facts_of(store), store.metadata.uncommitted()

    async def wait_due(self) -> None:
        """Wait until a snapshot is due that would differ from the last. Until then, that counts as new."""
        await super().wait_due()
        with suppress(OSError):  # the file is gone
            while (
                self.failure is None
                and not self.store.health.members_failure
                and self._state() == self._saved
            ):
                os.utime(self.folder / SNAPSHOT)
                self.saved_ms = time.time_ns() // 1_000_000
                await super().wait_due()

    async def make(self, time_ms: int) -> dict[str, Any]:
        """Write the file, slice by slice."""
        make_folder(self.folder)
        until_s = trio.current_time() + _CATCH_UP_S

        def must_wait() -> bool:
            return not self._is_last and trio.current_time() < until_s and self.is_catching_up()

        while True:
            while must_wait():
                await trio.sleep(_PAUSE_S)
            size, state = await self._write(self.folder, time_ms, must_wait)
            if size:
                if self.store.health.members_failure:  # the disk works again
                    self.store.metadata.keep_members(self.store.metadata.members)
                self._size, self._saved = size, state
                return {"bytes": size}

    async def write_into(self, folder: Path) -> None:
        """As in `Saver`."""
        await trio.Path(folder).mkdir(parents=True)
        await self._write(folder, time.time_ns() // 1_000_000, lambda: False)

    async def _write(self, folder: Path, time_ms: int, must_wait: Callable[[], bool]) -> tuple[int, object]:
        """Return the size of the file, or 0 if its moment was a bad one; and the `_state` in it."""
        file, watched = WholeFile(folder / SNAPSHOT), self.store.watched
        try:
            if not self._is_last:  # no turn runs during the last one
                self.turn(self.store.list_unsaved)
            pieces, state = snapshot.pieces(self.store, self._facts(time_ms)), None
            unwritten, until_s = list[bytes](), time.perf_counter() + _STAY_S
            while made := self._slice(pieces):
                if watched.unsaved is None and state is None:  # its moment was in this slice
                    if must_wait():
                        return 0, None
                    state = self._state()
                unwritten.append(b"".join(made))
                if sum(map(len, unwritten)) < _WRITE_BYTES and time.perf_counter() < until_s:
                    self._serve()
                else:
                    await trio.to_thread.run_sync(file.write, b"".join(unwritten))
                    unwritten, until_s = list[bytes](), time.perf_counter() + _STAY_S * self._share
            await trio.to_thread.run_sync(file.write, b"".join(unwritten))
            await trio.to_thread.run_sync(file.finish)
            return file.size, state
        finally:
            watched.unsaved = None
            file.abort()

    def _facts(self, time_ms: int) -> dict[str, Any]:
        return {
            "node": self.node,
            "time_ms": time_ms,
            "partitioner": self.partitioner,
            **snapshot.facts_of(self.store),
            "is_last": self._is_last,
        }

    async def last(self) -> None:
        """Make the last snapshot before the process ends. No client is served meanwhile.

        Raises SnapshotError if it cannot be written."""
        self._is_last = True
        try:
            await self.take()
        except trio.Cancelled:
            self.log("snapshot.given_up", told="the node was stopped immediately; the one before stays")
            raise
        if self.failure is not None:
            raise SnapshotError(f"the last snapshot was not written, so the one before stays: {self.failure}")

    def _serve(self) -> None:
        began_s = time.perf_counter()
        self.turn(lambda: None)
        self._slice_s = self._share * min(max(time.perf_counter() - began_s, _SLICE_MIN_S), _SLICE_MAX_S)

    @property
    def _share(self) -> float:
        return min(1 + len(self.store.watched.unsaved or ()) / _UNSAVED_A_SHARE, _SHARE_MAX)

    def _slice(self, pieces: Iterator[bytes]) -> list[bytes]:
        began_s, made, size = time.perf_counter(), [], 0
        for piece in pieces:
            made.append(piece)
            size += len(piece)
            if size > _WRITE_BYTES or time.perf_counter() - began_s > self._slice_s:
                break
        self.slice_ms_max = max(self.slice_ms_max, (time.perf_counter() - began_s) * 1000)
        return made


def restored(
    folder: Path, make_store: Callable[[], Store], partitioner: str, log: Callable[..., None]
) -> Store:
    """Return a store with the records of the snapshot in `folder`, or an empty one if there is none that can
    be read. It has the last known members in both cases.

    Raises ConfigError if the snapshot was made with other settings, or the node may not read it."""
    store = make_store()
    if why := read_snapshot(folder, store, partitioner, log):
        (folder / SNAPSHOT).replace(folder / DAMAGED)
        log("snapshot.refused", reason=why, told=f"the node starts empty; the file is {DAMAGED} now")
        store = make_store()
    store.start = evolve(store.start, has_lost_data=(folder / DAMAGED).exists())
    keep_members_in(folder, store, log)
    return store


def read_snapshot(folder: Path, store: Store, partitioner: str, log: Callable[..., None]) -> str:
    """Read the snapshot in `folder` into an empty store, if there is one. Return its damage, or "".

    Raises ConfigError like `restored`."""
    path, began_s = folder / SNAPSHOT, time.monotonic()
    gc.disable()  # all that is made here stays
    try:
        with path.open("rb", 1 << 20) as file:
            facts = snapshot.load(file.read, store, partitioner)
    except FileNotFoundError:
        return ""
    except PermissionError as why:  # not damaged: perhaps another user has put it back
        problem = f"{why.strerror}: let the node's user read the file, or move it away to start empty"
        raise ConfigError(str(path), (ConfigProblem("storage.path", problem),)) from None
    except ForeignSnapshotError as why:
        problem = f"{why}: change the setting back, or move the file away to start empty"
        raise ConfigError(str(path), (ConfigProblem("cluster.partitioner", problem),)) from None
    except (SnapshotError, OSError, ValueError, LookupError, TypeError, AttributeError) as why:
        return str(why) or repr(why)
    finally:
        gc.enable()
    seconds = round(time.monotonic() - began_s, 2)
    age_s = time.time() - facts["time_ms"] / 1000
    keys = store.key_count(0, len(store.records) - 1)
    log("snapshot.restored", keys=keys, age_s=round(age_s), seconds=seconds)
    return ""
