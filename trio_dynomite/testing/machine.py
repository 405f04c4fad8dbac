"""The machine of a simulated node: its storage, and what that keeps at a stop, a crash and a restore."""

from __future__ import annotations

import random
from typing import Literal, get_args

from attrs import define, field

from trio_dynomite.storage.start import BEHIND, COMPLETE
from trio_dynomite.testing.disk import SimDirectory, SimDisk
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.space import Space

Storage = Literal["memory", "snapshots", "disk", "rocksdb", "redis", "synced-redis"]
"""`disk` keeps every write as RocksDB does, but is quicker to simulate. `rocksdb` is a real one with slow
reads, and has no backups. `snapshots` are written at a stop and with each backup. `synced-redis` is a
storage server with `append_only = "always"`."""


@define(eq=False, repr=False)
class Machine:
    """A node and its storage."""

    node: SimNode
    storage: Storage
    _snapshot: bytes | None = field(default=None, init=False)
    _disks: int = field(default=0, init=False)

    def wipe(self) -> None:
        """Give the stopped node empty storage and an empty directory."""
        node, timeline = self.node, self.node.simulation.timeline
        assert self.storage in get_args(Storage), f"{self.storage!r} is none of {get_args(Storage)}"
        self._disks += 1
        rng = random.Random(f"disk {self._disks} of {node.name} {node.simulation.seed}")
        node.disk = node.server = node.directory = self._snapshot = None
        node.remembered = node.users = b""
        if self.storage == "rocksdb":
            from trio_dynomite.testing.slow_disk import SlowDisk  # it needs rocksdict

            node.disk = SlowDisk(rng, node=node, timeline=timeline)
        elif self.storage in ("snapshots", "disk"):
            node.disk = SimDisk(rng)
        elif self.storage != "memory":
            node.server = SimServer(timeline, rng)
        if self.storage == "snapshots" or node.server is not None:
            node.directory = SimDirectory(COMPLETE if self.storage == "synced-redis" else BEHIND)

    def stop(self) -> None:
        """End the process in order."""
        if self.storage == "snapshots":
            self._snapshot = self._disk.back_up(is_last=True)
        self.node.stop()
        self._load_snapshot()

    def kill(self, *, power: bool) -> None:
        """End the process at once."""
        self.node.crash(power=power)
        self._load_snapshot()

    def _load_snapshot(self) -> None:
        if self.storage == "snapshots":
            self._disk.restore(self._snapshot)

    def back_up(self) -> bytes:
        """Return a copy of the data."""
        if self.node.server is not None:
            return self.node.server.back_up()
        if self.storage != "snapshots":
            return self._disk.back_up()
        if self.node.is_up:
            self._snapshot = self._disk.back_up()
        assert self._snapshot is not None, f"{self.node.name} has no snapshot"
        return self._snapshot

    def restore(self, backup: bytes | None) -> None:
        """Replace the data by a backup, or lose them. Other files of the directory stay.

        Only a storage server can get other data while its node runs."""
        node = self.node
        if node.server is not None:
            (node.replace_server if node.is_up else node.server.restart)(backup)
            return
        assert not node.is_up, f"{node.name} still runs"
        if backup is None and node.directory is None:
            self.wipe()
            return
        self._snapshot = backup
        self._disk.restore(backup)
        if node.directory is not None:
            node.directory.has_damaged = backup is None

    @property
    def space(self) -> Space:
        """The free space of its RocksDB or storage server."""
        if self.node.server is not None:
            return self.node.server.space
        assert self.storage == "rocksdb", f"{self.storage} never fills"
        assert self.node.disk is not None
        return self.node.disk.space

    @property
    def _disk(self) -> SimDisk:
        assert self.storage in ("disk", "snapshots"), f"{self.storage} has no backups"
        assert self.node.disk is not None
        return self.node.disk
