"""The machine of a simulated node: its storage, and what that keeps at a stop, a crash and a restore."""

import random
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Any, Literal, NamedTuple, get_args

from attrs import define, field

from trio_dynomite.data.record import ABSENT, COUNTS, STAMP, VALUE, has_body, text
from trio_dynomite.data.stamp import is_horizon
from trio_dynomite.storage.start import BEHIND, COMPLETE
from trio_dynomite.testing.contents import Look, record_on
from trio_dynomite.testing.disk import SimDirectory, SimDisk
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.space import Space

Storage = Literal["memory", "snapshots", "disk", "rocksdb", "synced-rocksdb", "redis", "synced-redis"]
"""`synced-rocksdb` is the default of real nodes: a real RocksDB, here with slow reads. `disk` keeps every
write as that does, but is quicker to simulate. `rocksdb` has `durability = "everysec"`. `snapshots` are
written at a stop and with each backup. `synced-redis` is a storage server with `append_only = "always"`."""
SYNCED = ("disk", "synced-rocksdb")
"""They keep every write, as the default settings do."""
_ON_VOLUME = ("disk", "server", "directory", "remembered", "users")
"""The fields of a `SimNode` that are in its data directory."""


class Stored(NamedTuple):
    """What a node has stored of a string, or of a hash's field."""

    stamp: int
    value: str | None


@define(eq=False, repr=False)
class Machine:
    """A node and its storage."""

    node: SimNode
    storage: Storage
    _snapshot: bytes | None = field(default=None, init=False)
    _disks: int = field(default=0, init=False)
    _unmounted: tuple[dict[str, Any], bytes | None] | None = field(default=None, init=False)
    """Those fields and the snapshot of its own volume, while that is absent."""

    def wipe(self) -> None:
        """Give the stopped node empty storage and an empty directory."""
        node, timeline = self.node, self.node.simulation.timeline
        assert self.storage in get_args(Storage), f"{self.storage!r} is none of {get_args(Storage)}"
        self._disks += 1
        rng = random.Random(f"disk {self._disks} of {node.name} {node.simulation.seed}")
        if node.disk is not None:
            node.disk.close()
        node.disk = node.server = node.directory = self._snapshot = None
        node.remembered = node.users = b""
        if self.storage.endswith("rocksdb"):
            from trio_dynomite.testing.slow_disk import SlowDisk  # it needs rocksdict

            node.disk = SlowDisk(rng, node=node, timeline=timeline, is_synced=self.storage in SYNCED)
        elif self.storage in ("snapshots", "disk"):
            node.disk = SimDisk(rng, is_synced=self.storage in SYNCED)
        elif self.storage != "memory":
            node.server = SimServer(timeline, rng)
        if self.storage == "snapshots" or node.server is not None:
            node.directory = SimDirectory(COMPLETE if self.storage == "synced-redis" else BEHIND)

    def unmount(self) -> None:
        """Take the stopped node's volume away, so that it finds an empty directory."""
        assert self._unmounted is None, f"the volume of {self.node.name} is not mounted"
        self._unmounted = {name: getattr(self.node, name) for name in _ON_VOLUME}, self._snapshot
        self.wipe()

    def mount(self) -> None:
        """Give the stopped node its volume back. That hides what it has stored meanwhile."""
        assert self._unmounted is not None, f"the volume of {self.node.name} is mounted"
        if self.node.disk is not None:
            self.node.disk.close()
        (fields, self._snapshot), self._unmounted = self._unmounted, None
        for name, value in fields.items():
            setattr(self.node, name, value)

    def stop(self) -> None:
        """End the process in order."""
        if self.node.disk is not None:
            self.node.disk.stop(has_stored_all=self.node.raw.has_stored_all(has_opened=self.node.is_open))
        if self.storage == "snapshots":
            self._snapshot = self._disk.back_up(is_last=True)
        self.node.stop()
        self._load_snapshot()

    def kill(self, *, power: bool) -> None:
        """End the process at once."""
        self.node.crash(power=power)
        self._load_snapshot()
        if power:
            self.lose_power()

    def lose_power(self) -> None:
        """Drop what the ended process has not synced."""
        if self.node.disk is not None:
            self.node.disk.lose_power()

    def _load_snapshot(self) -> None:
        if self.storage == "snapshots":
            self._disk.restore(self._snapshot)

    def back_up(self, *, is_plain_copy: bool = False) -> bytes:
        """Return a copy of the data."""
        if self.node.server is not None:
            return self.node.server.back_up()
        if self.storage != "snapshots":
            return self._disk.back_up(is_last=is_plain_copy)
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

    def stored(self, places: Collection[str]) -> dict[str, Stored]:
        """What it has of these keys, or keys with a field, if it was their replica when it last ran."""
        if not self.node.run_number or (self.storage == "memory" and not self.node.is_up):
            return {}
        coordinator, found = self.node.coordinator, {}
        with self._reading() as look:
            for place in places:
                key, _, name = place.encode().partition(b" ")
                if coordinator.node.name not in coordinator.table.of_key(key).placement.all:
                    continue
                record = look(key)
                if has_body(record):
                    record = record[COUNTS].cells.get(name) or ABSENT
                if record[VALUE] is not None:
                    found[place] = Stored(record[STAMP], text(record).decode())
                elif coordinator.own.fitness.is_source or not is_horizon(record[STAMP]):
                    found[place] = Stored(record[STAMP], None)  # an unfinished copy has horizons, too
        return found

    @contextmanager
    def _reading(self) -> Iterator[Look]:
        node = self.node
        if (server := node.server) is not None:
            yield lambda key: server.record_of(key) or ABSENT
        elif node.disk is None:
            yield record_on(node.coordinator)
        else:
            with node.disk.reading(node.coordinator.table.ring.partitioner) as store:
                yield lambda key: store.get(store.slot_of(key), key)

    @property
    def space(self) -> Space:
        """The free space of its RocksDB or storage server."""
        if self.node.server is not None:
            return self.node.server.space
        assert self.storage.endswith("rocksdb"), f"{self.storage} never fills"
        assert self.node.disk is not None
        return self.node.disk.space

    @property
    def _disk(self) -> SimDisk:
        assert self.node.disk is not None, f"{self.storage} has no backups"
        return self.node.disk
