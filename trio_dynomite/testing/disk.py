"""Simulated disks: the records and the logs of hints survive a node's process.

Records are stored at the end of each turn. The seed decides how a crash damages the logs: the newest block
may be truncated, and deleted files may reappear. A power failure also cuts them back to their last sync.
"""

import io
import random
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial

from attrs import define, evolve, field

from trio_dynomite.cluster.hints.keeper import HintKeeper
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.data.record import newest
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.on_server import OnServer
from trio_dynomite.storage.start import BEHIND, COMPLETE, LastRun, Start
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.watched import Watched
from trio_dynomite.testing.space import Space
from trio_dynomite.topology.partitioner import Partitioner

_WORK_EVERY_S = 1.0


@define(eq=False)
class SimFolder:
    """Implements `hints.log.Folder` in memory."""

    files: dict[str, bytes] = field(factory=dict)
    deleted: dict[str, bytes] = field(factory=dict)
    """The content of deleted files."""
    synced: dict[str, int] = field(factory=dict)
    """The sizes of the files at their last sync."""

    def names(self) -> list[str]:
        """The names of all files."""
        return list(self.files)

    def read(self, name: str) -> bytes:
        """The content of a file."""
        return self.files[name]

    def append(self, name: str, data: bytes) -> None:
        """Append to a file."""
        self.files[name] = self.files.get(name, b"") + data

    def write(self, name: str, parts: Iterable[bytes]) -> int:
        """Write a file from these parts. Returns its size."""
        self.files[name] = data = b"".join(parts)
        self.sync(name)
        return len(data)

    def sync(self, name: str) -> None:
        """Let what a file has now survive a power failure."""
        self.synced[name] = len(self.files.get(name, b""))

    def delete(self, name: str) -> None:
        """Delete a file if it exists."""
        data = self.files.pop(name, None)
        if data is not None:
            self.deleted[name] = data

    def release(self) -> None:
        """Do nothing: no file is kept open."""


@define(eq=False)
class SimDirectory:
    """The files beside a node's snapshot or storage server. They stay when the data is lost or replaced."""

    state: str = BEHIND
    """What a running node notes."""
    has_damaged: bool = False
    """A snapshot was set aside."""
    last: LastRun | None = None
    members: bytes = b""

    def open_store(self, make: Callable[[Partitioner], Store], partitioner: Partitioner) -> Store:
        """Make a store, and tell it what the files say."""
        store = make(partitioner)
        store.metadata.on_members = partial(setattr, self, "members")
        if isinstance(store, OnServer):
            copy = self.members
        else:
            copy, store.metadata.members = b"", self.members or store.metadata.members
        start = evolve(store.start, has_lost_data=self.has_damaged)
        store.start = start.after(self.last, copy, engine="", place="", boot="")
        if not (isinstance(store, OnServer) or store.metadata.identity):
            store.start = store.start.without_snapshot(self.members)
        return store

    def note_run(self, write_counter: int, *, has_stopped: bool = False) -> None:
        """Write the note on the run."""
        self.last = LastRun("", COMPLETE if has_stopped else self.state, write_counter=write_counter)


@define(eq=False)
class SimDisk:
    """The disk of one node."""

    rng: random.Random
    folders: dict[str, SimFolder] = field(factory=dict)
    is_gentle: bool = False
    """Whether a crash leaves the logs undamaged."""
    is_synced: bool = field(default=True, kw_only=True)
    """False if it only has snapshots."""
    space: Space = field(factory=Space)
    """Only a RocksDB (`SlowDisk`) can fill it."""
    _store: Store | None = None
    _uncommitted: bytes = b""
    """As they were last stored. The store itself would ask the former run, which knows more."""
    _backup: bytes | None = None
    """What the next run starts from."""
    _keeper: HintKeeper | None = None
    _work_s: float = 0.0
    """The time of the next background jobs."""

    def open_store(self, make: Callable[[Partitioner], Store], partitioner: Partitioner) -> Store:
        """The store of the previous run, detached from its coordinator."""
        store = self._store
        if store is None:
            self._store = store = make(partitioner)
            store.metadata.write = partial(self._write, store.metadata.write)
        else:
            store.metadata.uncommitted = partial(bytes, self._uncommitted)
        store.start, store.keeps_every_write = Start(), self.is_synced
        if self._backup is not None:
            snapshot.load(io.BytesIO(self._backup).read, store, "")
            self._backup = None
        self._keep_uncommitted()
        store.written = store.on_new = store.usage = None
        store.watched = Watched()
        stamps = [newest(record) for records in store.records for record in records.values()]
        store.newest = max([*store.absent_at, *stamps])
        store.is_restored = bool(stamps)
        return store

    def note_run(self) -> None:
        """Note that a run has begun. As in a process, call it after the signs of a loss were stored."""

    def _write(self, write: Callable[[Item], None], item: Item) -> None:
        write(item)
        if item is Item.UNCOMMITTED:
            self._keep_uncommitted()

    def _keep_uncommitted(self) -> None:
        assert self._store is not None
        self._uncommitted = self._store.metadata.uncommitted()

    def back_up(self, *, is_last: bool = False) -> bytes:
        """Return a snapshot of the records. With `is_last`, nothing in it shows that later writes exist."""
        if self._backup is not None:
            return self._backup
        assert self._store is not None
        stored = self._store.metadata
        facts = {"identity": stored.identity, "members": stored.members, "is_last": is_last}
        return b"".join(snapshot.pieces(self._store, {"partitioner": "", **facts}))

    def restore(self, backup: bytes | None) -> None:
        """Replace the content of a stopped node's disk by a backup, or by nothing."""
        self._store, self._backup = None, backup
        self.folders.clear()

    @contextmanager
    def reading(self, partitioner: Partitioner) -> Iterator[Store]:
        """A store with the records that the disk has now. Reading it changes nothing for the node."""
        store = self._store or MemoryStore(partitioner.slot)
        if self._backup is not None:
            snapshot.load(io.BytesIO(self._backup).read, store, "")
        yield store

    def attach(self, coordinator: Coordinator, log: Callable[..., None]) -> HintKeeper:
        """Attach the disk to a new run. Its hints continue those of the previous run."""
        self._keeper = HintKeeper(coordinator.roster.hints, self._folder, log)
        self._keeper.match(coordinator.roster.hint_queues())
        return self._keeper

    def _folder(self, target: str) -> SimFolder:
        return self.folders.setdefault(target, SimFolder())

    def work(self, now_s: float) -> None:
        """Run the background jobs that are due. Real nodes run them in a thread."""
        if self._keeper is not None and now_s >= self._work_s:
            self._work_s = now_s + _WORK_EVERY_S
            for log in self._keeper.logs.values():
                job = log.job()
                if job is not None:
                    job()
                    log.worked(None)

    def crash(self) -> None:
        """Handle a crash of the process, and perhaps of the machine."""
        self._keeper = None
        for folder in () if self.is_gentle else self.folders.values():
            if folder.files and self.rng.random() < 0.5:
                name = max(folder.files)
                data = folder.files[name]
                folder.files[name] = data[: self.rng.randint(max(len(data) - 60, 0), len(data))]
            if self.rng.random() < 0.5:
                folder.files = {**folder.deleted, **folder.files}
            folder.deleted.clear()

    def stop(self, *, has_stored_all: bool) -> None:
        """Sync everything, as a process does that ends in order."""
        for folder in self.folders.values():
            for name in folder.files:
                folder.sync(name)

    def lose_power(self) -> None:
        """Drop what the ended process has not synced."""
        for folder in () if self.is_gentle else self.folders.values():
            folder.files = {name: data[: folder.synced.get(name, 0)] for name, data in folder.files.items()}

    def close(self) -> None:
        """Release what the last run holds."""
