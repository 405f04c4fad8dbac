"""Make a node's storage from the settings: its store, hint logs, snapshots and backups.

A storage engine is imported only by nodes that use it. That saves time and memory, and its packages need not
be installed elsewhere.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import attrs

from trio_dynomite.cluster.hints.folder import DiskFolder
from trio_dynomite.cluster.hints.keeper import HintKeeper
from trio_dynomite.config import Settings, kinds
from trio_dynomite.config.checks import lack_of_rocksdict
from trio_dynomite.config.servers import NO_FILE
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.errors import BackupError, ConfigError, ConfigProblem, DynomiteError
from trio_dynomite.native.ring import slot_function
from trio_dynomite.network.hub.clock import wall_ms
from trio_dynomite.node import allocator
from trio_dynomite.node.coordinator_factory import in_memory
from trio_dynomite.node.events import log_event
from trio_dynomite.node.leftovers import (
    check_leftovers,
    directory_engine,
    is_cache,
    place_of,
    takes_snapshot_over,
    uses_files,
)
from trio_dynomite.storage import last_run
from trio_dynomite.storage.files import free_bytes, keep_private, make_folder
from trio_dynomite.storage.folder import (
    EXTERNAL,
    converting,
    has_data,
    has_stray_tables,
    read_damage,
    write_damage,
)
from trio_dynomite.storage.members_file import (
    copy_members,
    drop_stray_members,
    last_members,
    remember_members,
)
from trio_dynomite.storage.saving import Saver, Turn
from trio_dynomite.storage.start import BEHIND, COMPLETE, WRITTEN
from trio_dynomite.storage.store import Store
from trio_dynomite.topology.partitioner import Partitioner, make

if TYPE_CHECKING:
    from trio_dynomite.storage.rocksdb.backups import Series
    from trio_dynomite.storage.rocksdb.reading import Reading
    from trio_dynomite.storage.rocksdb.syncing import Syncing
    from trio_dynomite.storage.rocksdb.tidying import Tidying
    from trio_dynomite.storage.snapshotter import Snapshotter

_STRAY_TABLES = (
    "has tables, but no file CURRENT: write the name of the newest MANIFEST file into that, or move the"
    " directory away to start empty"
)


def folder_of(settings: Settings, name: str) -> Path:
    """Return the data directory of node `name`."""
    return Path(settings.storage.path, name)


def backups_of(settings: Settings, name: str) -> Path:
    """Return the directory for the backups of node `name`."""
    return Path(settings.rocksdb.backup_path, name)


def _hints_of(settings: Settings, name: str) -> Path:
    path = settings.hints.path
    return folder_of(settings, name) / "hints" if path is None else Path(path, name)


def store_maker(settings: Settings, name: str) -> Callable[[Partitioner], Store]:
    """Return a function that makes the store of node `name`. Raises ConfigError if its directory cannot be
    used, or has the only copy of the data in the files of another engine."""
    path, engine = folder_of(settings, name), directory_engine(settings)
    for folder in (path, backups_of(settings, name), _hints_of(settings, name)):
        keep_private(folder)
    if takes_snapshot_over(settings, name):
        with converting(path):
            if takes_snapshot_over(settings, name):  # another process may have done it meanwhile
                _take_snapshot_over(settings, path)
    files, last = check_leftovers(settings, name), last_run.read_last_run(path)

    def make_store(partitioner: Partitioner) -> Store:
        store = _open(settings, path, partitioner)
        store.start = store.start.beside(files.text, is_newer=files.are_newer)
        if engine == kinds.ROCKSDB:
            store.health.damage, store.health.keep_damage = read_damage(path), partial(write_damage, path)
        in_file = last_members(path)
        members = in_file if files.text else b""  # or it could begin another cluster
        if settings.storage.engine in (kinds.REDIS, kinds.ROCKSDB) and settings.records_outlive_node:
            members = in_file
            copy_members(path, store)
        if not is_cache(settings):
            boot = last_run.boot_id()
            store.start = store.start.after(last, members, engine=engine, place=place_of(settings), boot=boot)
            store.start = store.start.remembering(in_file)
            if not uses_files(settings):
                remember_members(path, store, log_event)
            elif settings.storage.engine not in kinds.SERVED:
                never_syncs = engine == kinds.ROCKSDB and settings.rocksdb.durability == "none"
                write_counter = store.write_counter or has_data(path, engine)
                store.start = store.start.on_disk(write_counter, counts_unsynced=never_syncs)
                if engine == kinds.MEMORY and not has_data(path, engine):
                    store.start = store.start.without_snapshot(in_file)
        if store.start.lost_files:
            log_event("disk.lost_data", reason=store.start.lost_files)
        return store

    return make_store


def _take_snapshot_over(settings: Settings, path: Path) -> None:
    from trio_dynomite.storage.rocksdb.from_snapshot import take_snapshot_over

    partitioner = make(settings.cluster.partitioner, settings.cluster.hash_tag)
    take_snapshot_over(path, in_memory(partitioner), partitioner.fingerprint, log_event)


def note_run(settings: Settings, name: str, *, has_stopped: bool, write_counter: int = 0) -> None:
    """Note in the directory of node `name`, if it has one, what its files lack if the process ends now."""
    path, engine, state = folder_of(settings, name), directory_engine(settings), BEHIND
    if engine == EXTERNAL:  # only the note tells another engine that the node has data
        with suppress(OSError):
            make_folder(path)
    if is_cache(settings):  # a full stop now begins another cluster
        drop_stray_members(path)
    elif engine == kinds.MEMORY:  # a node that is killed before its next snapshot must still know of a loss
        last = last_run.read_last_run(path)
        write_counter = int(
            has_data(path, engine) or bool(last and last.engine == engine and last.write_counter)
        )
    if has_stopped and uses_files(settings):
        state = COMPLETE
    elif engine == kinds.ROCKSDB:
        from trio_dynomite.storage.rocksdb.opening import ALWAYS

        state = COMPLETE if settings.rocksdb.durability == ALWAYS else WRITTEN
    elif engine == EXTERNAL or (engine == kinds.REDIS and settings.redis.append_only == "always"):
        # Otherwise it is killed with its node, and while the disk syncs, it replies before it writes.
        # The store notices the restart of an external server by itself.
        state = COMPLETE
    last_run.update_last_run(
        path, engine, state, place_of(settings), write_counter if uses_files(settings) else 0
    )


def _open(settings: Settings, path: Path, partitioner: Partitioner) -> Store:
    """Open the store of the node's engine."""
    if settings.is_passthrough:
        from trio_dynomite.node.passthrough.store import PassthroughStore

        return PassthroughStore(slot_function(partitioner))
    if settings.storage.engine == kinds.REDIS:
        return _on_redis(settings, path, partitioner)
    if settings.storage.engine == kinds.MEMCACHED:
        return _on_memcached(settings, partitioner)
    if settings.storage.engine == kinds.ROCKSDB:
        return _on_disk(settings, path, partitioner)
    return _from_snapshot(path, partitioner) if settings.storage.snapshot_every else in_memory(partitioner)


def _on_disk(settings: Settings, path: Path, partitioner: Partitioner) -> Store:
    from trio_dynomite.storage.rocksdb.name_lists import DiskNameLists
    from trio_dynomite.storage.rocksdb.opening import Tuning
    from trio_dynomite.storage.rocksdb.store import open_store

    chosen = {name: getattr(settings.rocksdb, name) for name in attrs.fields_dict(Tuning) if name != "many"}
    _make(path)
    if has_stray_tables(path):
        raise ConfigError(str(path), (ConfigProblem("storage.path", _STRAY_TABLES),))
    allocator.use_one_arena()
    store = open_store(
        str(path),
        slot_function(partitioner),
        partitioner.fingerprint,
        partial(_room_in, path),
        settings.storage.reserve,
        Tuning(**chosen),
        cache_bytes=settings.storage.cache,
    )
    store.name_lists = partial(DiskNameLists, str(path))
    return store


def _room_in(path: Path) -> int:
    """Return the free bytes. Without its directory, the node must end, or it would lose writes."""
    try:
        return free_bytes(path)
    except OSError as why:
        advice = "check its disk, and start the node again"
        raise DynomiteError(f"the data directory {path} cannot be used ({why.strerror}): {advice}") from why


def _from_snapshot(path: Path, partitioner: Partitioner) -> Store:
    from trio_dynomite.storage.snapshotter import restored

    _make(path)
    return restored(path, lambda: in_memory(partitioner), partitioner.fingerprint, log_event)


def _on_redis(settings: Settings, path: Path, partitioner: Partitioner) -> Store:
    from trio_dynomite.storage.redis.driver import RedisDriver
    from trio_dynomite.storage.redis.room import Room
    from trio_dynomite.storage.remote.listed import ListedStore

    # Of a server that has a file, and was started by the node, the disk is looked at.
    has_disk = settings.redis.address is None and settings.redis.append_only != NO_FILE
    room = Room(partial(_room_in, path), settings.storage.reserve) if has_disk else Room()
    room.is_external = settings.redis.address is not None
    if settings.redis.is_limited_by_node:
        room.managed = settings.redis.memory, settings.redis.memory_policy
    slot_of = slot_function(partitioner)
    store = ListedStore(
        slot_of,
        driver=RedisDriver(slot_of),
        cache_bytes=settings.storage.cache,
        now_ms=wall_ms,
        room=room,
        partitioner=partitioner.fingerprint.encode(),
    )
    if has_disk:
        store.has_file(appendfsync=settings.redis.append_only)
    return store


def _on_memcached(settings: Settings, partitioner: Partitioner) -> Store:
    from trio_dynomite.storage.memcached.driver import MemcachedDriver
    from trio_dynomite.storage.remote.unlisted import UnlistedStore

    driver = MemcachedDriver(settings.memcached.item_size, settings.repair.tombstone_grace)
    return UnlistedStore(
        slot_function(partitioner), driver=driver, cache_bytes=settings.storage.cache, now_ms=wall_ms
    )


def _make(path: Path) -> None:
    try:
        make_folder(path)
    except OSError as why:
        raise ConfigError(str(path), (ConfigProblem("storage.path", str(why)),)) from why


def make_keeper(settings: Settings, coordinator: Coordinator) -> HintKeeper | None:
    """Make the node's hint logs; None if hints are kept in memory only."""
    if not settings.hints_are_durable:
        return None
    folder = _hints_of(settings, coordinator.node.name)
    keeper = HintKeeper(coordinator.roster.hints, lambda target: DiskFolder(folder / target), log_event)
    keeper.match(coordinator.roster.hint_queues())
    return keeper


def make_snapshotter(settings: Settings, coordinator: Coordinator, turn: Turn) -> Snapshotter | None:
    """Make the task for snapshots; None if they are turned off."""
    return _snapshotter(settings, coordinator, turn) if settings.storage.snapshot_every else None


def _snapshotter(settings: Settings, coordinator: Coordinator, turn: Turn) -> Snapshotter:
    from trio_dynomite.storage.snapshotter import Snapshotter

    return Snapshotter(
        store=coordinator.store,
        folder=folder_of(settings, coordinator.node.name),
        node=coordinator.node.name,
        partitioner=coordinator.table.ring.partitioner.fingerprint,
        every_s=settings.storage.snapshot_every,
        is_catching_up=coordinator.cluster.syncs.reads_nearby,
        turn=turn,
        log=log_event,
    )


def make_reading(coordinator: Coordinator, on_error: Callable[[Exception], None]) -> Reading:
    """Make the threads that read from the node's RocksDB."""
    from trio_dynomite.storage.rocksdb.reading import Reading
    from trio_dynomite.storage.rocksdb.store import RocksStore

    assert isinstance(coordinator.store, RocksStore)
    return Reading(coordinator.store.fetcher, on_error)


def syncs_later(settings: Settings) -> bool:
    """Whether the node's records are in a Redis that may sync them some time after it has confirmed them."""
    is_later = settings.redis.address is not None or settings.redis.append_only == "everysec"
    return settings.storage.engine == kinds.REDIS and not settings.is_passthrough and is_later


def make_disk_tasks(
    settings: Settings, coordinator: Coordinator, turn: Turn
) -> tuple[Syncing, Tidying] | None:
    """Make the tasks for the node's RocksDB; None if it has none."""
    if settings.storage.engine != kinds.ROCKSDB:
        return None
    from trio_dynomite.storage.rocksdb.store import RocksStore
    from trio_dynomite.storage.rocksdb.syncing import Syncing
    from trio_dynomite.storage.rocksdb.tidying import Tidying

    store = coordinator.store
    assert isinstance(store, RocksStore)
    return Syncing(store, turn, coordinator.roster.busy.expect), Tidying(store.disk)


def make_backups(settings: Settings, coordinator: Coordinator, turn: Turn) -> Series | None:
    """Make the task for backups. A Redis has one only if they are scheduled, since they need rocksdict."""
    if settings.storage.engine == kinds.ROCKSDB:
        from trio_dynomite.storage.rocksdb.backups import Backups
        from trio_dynomite.storage.rocksdb.store import RocksStore

        assert isinstance(coordinator.store, RocksStore)
        return Backups(store=coordinator.store, **_series(settings, coordinator, turn))
    if settings.storage.engine != kinds.REDIS or settings.is_passthrough or not settings.rocksdb.backup_every:
        return None
    return _copies(settings, coordinator, turn)


def make_saver(settings: Settings, coordinator: Coordinator, turn: Turn) -> Saver:
    """Make what copies a store that has no snapshots or backups of its own. Raises BackupError."""
    if settings.storage.engine == kinds.MEMORY:
        return _snapshotter(settings, coordinator, turn)
    if settings.storage.engine != kinds.REDIS or settings.is_passthrough:
        raise BackupError("memcached and a pass-through cache have no backups")
    if why := lack_of_rocksdict("a backup of a Redis"):
        raise BackupError(why)
    return _copies(settings, coordinator, turn)


def _copies(settings: Settings, coordinator: Coordinator, turn: Turn) -> Series:
    from trio_dynomite.storage.rocksdb.copying import Copies

    return Copies(
        store=coordinator.store,
        partitioner=coordinator.table.ring.partitioner.fingerprint,
        ring=lambda: coordinator.table.ring.digest,
        reserve=settings.storage.reserve,
        **_series(settings, coordinator, turn),
    )


def _series(settings: Settings, coordinator: Coordinator, turn: Turn) -> dict[str, Any]:
    """Return the arguments that all backups have."""
    return {
        "folder": backups_of(settings, coordinator.node.name),
        "users_from": folder_of(settings, coordinator.node.name),
        "kept": settings.rocksdb.backups,
        "every_s": settings.rocksdb.backup_every or math.inf,
        "max_age_s": settings.rocksdb.backup_max_age,
        "is_complete": lambda: coordinator.roster.has_served and not coordinator.own.fitness.lacks_data,
        "ids": lambda: coordinator.cluster.identity.ids,
        "turn": turn,
        "log": log_event,
    }
