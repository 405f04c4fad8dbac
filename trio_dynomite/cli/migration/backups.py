"""Read the backups and snapshots of a cluster's nodes as keys with their values.

The backups are merged as replicas are, one slot at a time. So the newest version of each key is copied, and
a key that one of them knows to be deleted is not.
"""

import os
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from itertools import pairwise
from pathlib import Path
from random import Random
from typing import Any

import msgspec
from attrs import evolve, frozen

from trio_dynomite.backup.manifest import PARTS
from trio_dynomite.cli.migration.entries import Entry, Index, Item, Library
from trio_dynomite.cluster.recovery.runs import was_wiped_without
from trio_dynomite.commands.dump.dump import payload_of
from trio_dynomite.commands.scripting.shared import INDEX, LIBRARY, Shared
from trio_dynomite.coordinator.locks.commit_log import effects_in
from trio_dynomite.coordinator.locks.messages import Effect
from trio_dynomite.data.databases import is_hidden, split
from trio_dynomite.data.effect import pack_record, unpack_record
from trio_dynomite.data.record import COUNTS, STAMP, VALUE
from trio_dynomite.data.sequence import LIST
from trio_dynomite.data.stamp import HybridClock, milliseconds, unpack
from trio_dynomite.errors import MigrationError
from trio_dynomite.membership.member import decode_member
from trio_dynomite.storage.backup_names import backups_in, time_in, why_no_newest
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.folder import SNAPSHOT
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.snapshot import MARK
from trio_dynomite.storage.snapshot_slots import SnapshotSlots
from trio_dynomite.storage.store import OUTDATED, Store
from trio_dynomite.topology import partitioner
from trio_dynomite.topology.divided import holds, part_ends
from trio_dynomite.topology.ring import Ring

_DEPTH = 2
"""`rocksdb.backup_path` has a directory for each node, and that has one for each backup."""
_UNUSED = (".tmp", ".damaged", ".sending")


@frozen
class _Backup:
    path: Path
    store: Store
    fingerprint: str
    identity: dict[str, Any]
    """As `cluster/identity.py` stores it."""
    slots: set[int] | None
    """The slots that it has completely; None: an older version has made it, which stored no ring."""
    ring: Ring | None
    snapshot: SnapshotSlots | None
    """Fills the store, if it is of a snapshot."""
    is_apart: bool = False
    """Its node had not met the cluster of the other backups. It may have been wiped."""

    def has(self, slot: int) -> bool:
        return self.slots is None or slot in self.slots

    def has_at(self, position: int) -> bool:
        """Like `has`, for a part of a slot."""
        return self.slots is None or holds(self.ring, self.identity["holdings"].get("owner", ""), position)

    def may_predate(self, horizon: int) -> bool:
        """Whether it may have counters that were deleted before `horizon`. Only its name tells its time."""
        return (time_in(self.path.name) or 0) <= milliseconds(horizon)

    def horizon(self, slot: int) -> int:
        """Its GC horizon, or 0 if that may be of a part of the slot, and nothing says of which one.

        Without a ring, only records on both sides show that the node's range does not end in the slot."""
        if self.is_apart:  # decided without the others, whose keys it may never have had
            return 0
        if self.slots is not None or self.fingerprint.startswith("slots/"):
            return self.store.horizons[slot]
        is_inside = all([len(self.store.records[(slot + step) % SLOTS]) for step in (-1, 1)])
        return self.store.horizons[slot] if is_inside else 0


def backups_at(path: Path, depth: int = _DEPTH) -> list[Path]:
    """The backup at `path`, or the newest one of each node below it."""
    if os.path.isfile(path / "CURRENT") or _is_snapshot(path):  # no error in a directory of another user
        return [path]
    if os.path.isdir(path / PARTS):
        raise MigrationError(f"{path} has backups of a whole cluster: use `restore --cluster --from {path}`")
    if depth and os.path.isdir(path) and (why := why_no_newest(path)) is not None:
        raise MigrationError(f"{why}; move the unwanted ones away")
    inner = (backups_in(path)[-1:] or sorted(path.glob("*"))) if depth and os.path.isdir(path) else []
    return [found for one in inner if one.suffix not in _UNUSED for found in backups_at(one, depth - 1)]


def _is_snapshot(path: Path) -> bool:
    if not os.path.isfile(path):
        return False
    with suppress(OSError), path.open("rb") as file:
        return file.read(len(MARK)) == MARK
    return False


@contextmanager
def merged(paths: list[Path], now_ms: int, warn: Callable[[str], object]) -> Iterator[Iterator[Item]]:
    """The items of some backups, which are not changed. Raises MigrationError if they are not those of one
    whole cluster."""
    with ExitStack() as stack:
        backups = _with_apart([_opened(path, stack) for path in paths])
        _check(backups, warn)
        yield _items(backups, now_ms, _commit_logs(backups), range(SLOTS), lambda name: True)


@contextmanager
def of_part(
    folder: Path,
    spans: Sequence[tuple[int, int]],
    commit_logs: list[bytes],
    now_ms: int,
    is_chosen: Callable[[bytes], bool] = lambda name: True,
) -> Iterator[Iterator[Item]]:
    """The items in a part of a cluster's backup (`backup/`), at these positions. Raises MigrationError.

    `is_chosen` is asked about the names of keys."""
    with ExitStack() as stack:
        backup = _opened(folder / SNAPSHOT if (folder / SNAPSHOT).exists() else folder, stack)
        hashing, firsts = partitioner.make(*backup.fingerprint.split("/", 1)), [first for first, _ in spans]

        def is_wanted(name: bytes) -> bool:
            at = bisect_right(firsts, position := hashing.position(name))
            return at > 0 and position <= spans[at - 1][1] and is_chosen(name)

        slot_of = hashing.slot_of_position
        slots = sorted({slot for first, last in spans for slot in range(slot_of(first), slot_of(last) + 1)})
        yield _items([backup], now_ms, commit_logs, slots, is_wanted)


def _opened(path: Path, stack: ExitStack) -> _Backup:
    store: Store
    snapshot = None
    try:
        if path.is_dir():
            from trio_dynomite.storage.rocksdb.backups import open_backup

            store, fingerprint = stack.enter_context(open_backup(path))
        else:
            snapshot = SnapshotSlots(stack.enter_context(path.open("rb")))
            store, fingerprint = snapshot.store, snapshot.fingerprint
    except Exception as why:  # RocksDB's errors have no type of their own
        raise MigrationError(f"the backup {path} cannot be read: {why}") from None
    identity = msgspec.msgpack.decode(store.metadata.identity) if store.metadata.identity else {}
    holdings = identity.get("holdings")
    if holdings is None or "ring" not in holdings:  # as `cluster/recovery/data_ring.py` stores them
        return _Backup(
            path, store, fingerprint, identity, None if holdings is None else set(), None, snapshot
        )
    nodes = [decode_member(packed).node for packed in holdings["ring"]]
    ring = Ring.of(nodes, partitioner.make(*fingerprint.split("/", 1)))
    return _Backup(path, store, fingerprint, identity, _held(ring, holdings["owner"]), ring, snapshot)


def _with_apart(backups: list[_Backup]) -> list[_Backup]:
    has_founders = any([one.identity.get("founders") for one in backups])

    def is_apart(own: dict[str, Any]) -> bool:
        if own["holdings"].get("is_guess") or (has_founders and not own.get("founders")):
            return True
        # A cluster has no founders while one of its seeds was never connected.
        return any([was_wiped_without(own, other.identity) for other in backups])

    return [evolve(one, is_apart=one.ring is not None and is_apart(one.identity)) for one in backups]


def _held(ring: Ring, owner: str) -> set[int]:
    parts = [part for part in ring.ranges if owner in part.placement.all]
    slot_of = ring.partitioner.slot_of_position
    return {slot for part in parts for slot in range(slot_of(part.first), slot_of(part.last) + 1)}


def _check(backups: list[_Backup], warn: Callable[[str], object]) -> None:
    first = backups[0]
    for other in backups:
        founders = [set(one.identity.get("founders", ())) for one in (first, other)]
        if other.fingerprint != first.fingerprint or (all(founders) and founders[0].isdisjoint(founders[1])):
            raise MigrationError(f"{first.path} and {other.path} are backups of different clusters")
        if other.slots is None:
            warn(f"{other.path} does not say which slots it has: make sure that a whole rack is there")
        elif other.is_apart:
            warn(f"{other.path} is of a node that had not met the others: it may lack keys of its slots")
    if missing := [slot for slot in range(SLOTS) if not _is_covered(backups, slot)]:
        raise MigrationError(
            f"no backup has slot {missing[0]}, or {len(missing) - 1} others: name a directory with the"
            " backups of all nodes, or at least of one rack; if the ring was changing, take other backups"
        )


def _is_covered(backups: list[_Backup], slot: int) -> bool:
    """Whether the backups have every part of a slot. With crc32, one slot has all keys."""
    ends = part_ends([one.ring for one in backups if one.ring is not None], slot)
    if len(ends) < 2:
        return any([one.has(slot) for one in backups])
    return all([any([one.has_at(end) for one in backups]) for end in ends])


def _items(
    backups: list[_Backup],
    now_ms: int,
    commit_logs: list[bytes],
    slots: Iterable[int],
    is_wanted: Callable[[bytes], bool],
) -> Iterator[Item]:
    yield from _definitions(backups)
    store, clock = MemoryStore(backups[0].store.slot_of), HybridClock(1)
    clock.advance(now_ms)
    keyspace = StoreKeyspace(store, clock, origin=clock.next(), effects=None, rng=Random())
    committed = defaultdict[int, list[Effect]](list)
    snapshots = [*filter(None, [one.snapshot for one in backups])]
    for origin, effect in effects_in(commit_logs):
        committed[effect[1]].append((origin, effect))
    for slot in slots:
        for snapshot in snapshots:
            snapshot.load(slot)
        _merge(backups, slot, store)
        for snapshot in snapshots:
            snapshot.drop(slot)
        for origin, effect in committed.get(slot, ()):
            store.apply(origin, effect)
        for name in list(store.records[slot]):
            if is_wanted(name) and (payload := payload_of(keyspace, name)) is not None:
                yield Entry(*split(name), payload, keyspace.expires_ms(name))
            store.forget(slot, name)
        store.records[slot].clear()  # an emptied dictionary keeps its size


def _definitions(backups: list[_Backup]) -> Iterator[Library | Index]:
    """The newest libraries and indexes, without those that a backup knows to be deleted."""
    shared = Shared()
    for stored in filter(None, [one.store.metadata.libraries for one in backups]):
        shared.merge({name: (unpack(stamp), value) for name, stamp, value in msgspec.msgpack.decode(stored)})
    for name, (_, value) in shared.entries.items():
        if value and name.startswith(LIBRARY):
            yield Library(value)
        elif value and name.startswith(INDEX):
            yield Index(name.removeprefix(INDEX), msgspec.msgpack.decode(value))


def _commit_logs(backups: list[_Backup]) -> list[bytes]:
    """The elements of the newest commit logs: transactions that their keys' nodes may still lack."""
    elements: list[bytes] = []
    hidden = {(slot, name) for one in backups for name, (slot, _) in one.store.hidden.records.items()}
    for slot, name in sorted(hidden):
        record = max([one.store.get(slot, name) for one in backups], key=lambda record: record[STAMP])
        elements += record[COUNTS].items if record[VALUE] == LIST else ()
    return elements


def _merge(backups: list[_Backup], slot: int, store: Store) -> None:
    """Merge a slot, part by part if a token divides it (`topology/divided.py`)."""
    store.flush(slot, slot, max([one.store.flush_stamps[slot] for one in backups]))
    rings = [one.ring for one in backups if one.ring is not None]
    if len(ends := sorted(part_ends(rings, slot))) < 2:
        _merge_keys(backups, slot, store, lambda one: one.has(slot), lambda name: True)
        return
    position = rings[0].partitioner.position

    def merge_part(after: int, end: int) -> None:
        _merge_keys(
            backups, slot, store, lambda one: one.has_at(end), lambda name: after < position(name) <= end
        )

    for after, end in pairwise([-1, *ends]):
        merge_part(after, end)


def _merge_keys(
    backups: list[_Backup],
    slot: int,
    store: Store,
    has_them: Callable[[_Backup], bool],
    is_wanted: Callable[[bytes], bool],
) -> None:
    """The highest horizon comes first, because it shows which older records were deleted."""
    sources = sorted(backups, key=lambda one: (has_them(one), one.horizon(slot)), reverse=True)
    store.set_horizon(slot, sources[0].horizon(slot))
    for source in [one for one in sources if len(one.store.records[slot])]:
        # A previous owner has missed the deletions, whatever its GC horizon says.
        horizon = source.store.horizons[slot] if has_them(source) == has_them(sources[0]) else 0
        if horizon < store.horizons[slot] and source.may_predate(store.horizons[slot]):
            horizon = OUTDATED
        try:
            for name, record in source.store.walk(slot):
                if not is_hidden(name) and is_wanted(name):
                    store.merge(slot, name, unpack_record(pack_record(record)), horizon)
        except Exception as why:  # as above
            raise MigrationError(f"a backup is damaged in slot {slot}: {why}") from why
