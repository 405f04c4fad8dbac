"""Open a RocksDB with the configured limits of memory, compression and background work.

One cache holds data blocks, indexes and filters, and write buffers are charged to it. The memory of a
database is therefore limited, whatever its size. Only open files need some kilobytes each on top
(`open_files`). Indexes and filters are cut into blocks: those of a large database do not fit into the cache,
and a whole one would be read for each key.
"""

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from attrs import evolve, frozen
from rocksdict import (
    AccessType,
    BlockBasedIndexType,
    BlockBasedOptions,
    Cache,
    DBCompressionType,
    DBRecoveryMode,
    Options,
    Rdict,
    WriteBufferManager,
)

from trio_dynomite.storage.last_run import note_damage
from trio_dynomite.storage.rocksdb.logs import drop_from, first_break, logs_in

ALWAYS, EVERY_SECOND, NEVER = "always", "everysec", "none"
_COMPRESSIONS = {"none": DBCompressionType.none, "lz4": DBCompressionType.lz4, "zstd": DBCompressionType.zstd}
BLOCK_BYTES = 8 << 10
_BUFFER_FILTER = 0.02
"""The part of a write buffer for a filter that saves searches in it."""
_FLUSHES_A_COMPACTION = 8
"""Each compaction of new tables writes the whole next level again. RocksDB's default is 4."""
_INFO_LOG_BYTES = 4 << 20
_FEW_FILES = 20
"""Without a limit, RocksDB opens every table."""
_DELETES_WINDOW, _DELETES_TRIGGER = 1024, 512
"""If this many of this many successive keys are deletions, a table is compacted soon. Queues cause that."""
_WITHOUT_LOGS = Path(__file__).parent
"""Any directory that exists and has no logs. Nothing is written there."""


@frozen(kw_only=True)
class Tuning:
    """The settings of a RocksDB, which `cluster.toml` explains."""

    durability: str = EVERY_SECOND
    cache: int = 256 << 20
    write_buffer: int = 32 << 20
    write_buffers: int = 4
    compression: str = "lz4"
    bloom_bits: int = 10
    open_files: int = 1000
    background_jobs: int = 2
    level_base: int = 256 << 20
    packed_size: int = 2 << 10
    many: int = 2048
    """So many keys of a container are written and read in several turns. Only tests change it."""


@frozen
class Opened:
    """An open database."""

    database: Rdict
    options: Options
    """The options with which it was opened; they have its statistics."""
    cache: Cache
    log_damage: str = ""
    """Why only a part of its log could be read."""


def open_database(path: str, tuning: Tuning, *, is_read_only: bool = False) -> Opened:
    """Open the RocksDB in the directory `path`, or make it. Raises Exception if that fails.

    It has all writes up to the first that is missing or damaged, and none after that. If there were later
    ones, `log_damage` says so, and a read-only database is refused."""
    folder, damage = Path(path), ""
    access = AccessType.read_only(False) if is_read_only else AccessType.read_write()
    with _locked(folder, is_read_only=is_read_only):
        logs = logs_in(folder) if (folder / "CURRENT").exists() else []
        if logs and (broken := first_break(logs, _sequence_in_tables(path))):
            damage = f"writes are missing at byte {broken.offset} of {broken.log.name}"
            if is_read_only:
                raise OSError(damage)
            note_damage(folder)
            drop_from(broken, logs)
    try:  # the other mode also ends at a wrong checksum, but does not say so
        opened = _open(path, tuning, access, DBRecoveryMode.tolerate_corrupted_tail_records())
    except Exception as why:
        if is_read_only or not (logs and str(why).startswith("Corruption")):
            raise
        note_damage(folder)
        opened, damage = _open(path, tuning, access, DBRecoveryMode.point_in_time()), str(why)
    return evolve(opened, log_damage=damage)


@contextmanager
def _locked(folder: Path, *, is_read_only: bool) -> Iterator[None]:
    """Hold RocksDB's own lock, since the logs of a running node must not be cut."""
    if is_read_only or not folder.is_dir():
        yield
        return
    with (folder / "LOCK").open("ab") as lock:
        try:
            fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError, PermissionError:
            raise OSError(f"another process holds the lock {lock.name}") from None
        yield


def _sequence_in_tables(path: str) -> int:
    options = Options(raw_mode=True)
    options.set_wal_dir(str(_WITHOUT_LOGS))
    options.set_max_open_files(_FEW_FILES)
    tables = Rdict(path, options, {"default": options}, AccessType.read_only(False))
    sequence = tables.latest_sequence_number()
    with suppress(Exception):  # it tries to write
        tables.close()
    return sequence


def _open(path: str, tuning: Tuning, access: AccessType, recovery: DBRecoveryMode) -> Opened:
    cache = Cache.new_hyper_clock_cache(tuning.cache, 0)
    options = Options(raw_mode=True)
    options.create_if_missing(True)
    options.enable_statistics()
    options.set_block_based_table_factory(_blocks(tuning, cache))
    _bound_writes(options, tuning, cache)
    options.set_compression_type(_COMPRESSIONS[tuning.compression]())
    options.set_max_open_files(tuning.open_files)
    options.set_max_background_jobs(tuning.background_jobs)
    options.set_max_bytes_for_level_base(tuning.level_base)
    options.set_level_zero_file_num_compaction_trigger(_FLUSHES_A_COMPACTION)
    options.set_level_compaction_dynamic_level_bytes(True)
    options.add_compact_on_deletion_collector_factory(_DELETES_WINDOW, _DELETES_TRIGGER, 0.0)
    options.set_keep_log_file_num(2)
    options.set_max_log_file_size(_INFO_LOG_BYTES)
    options.set_wal_recovery_mode(recovery)
    # Unless the column family is named, rocksdict takes its options from the last run, with a cache of 8 MB.
    return Opened(Rdict(path, options, {"default": options}, access), options, cache)


def _blocks(tuning: Tuning, cache: Cache) -> BlockBasedOptions:
    blocks = BlockBasedOptions()
    blocks.set_block_cache(cache)
    blocks.set_block_size(BLOCK_BYTES)
    blocks.set_format_version(5)
    blocks.set_cache_index_and_filter_blocks(True)
    blocks.set_index_type(BlockBasedIndexType.two_level_index_search())
    blocks.set_partition_filters(True)
    blocks.set_pin_top_level_index_and_filter(True)
    blocks.set_pin_l0_filter_and_index_blocks_in_cache(True)
    if tuning.bloom_bits:
        blocks.set_bloom_filter(tuning.bloom_bits, False)
    return blocks


def _bound_writes(options: Options, tuning: Tuning, cache: Cache) -> None:
    """Limit the write buffers to a part of the cache, and the logs to a multiple of that."""
    all_buffers = tuning.write_buffer * tuning.write_buffers
    manager = WriteBufferManager.new_write_buffer_manager_with_cache(all_buffers, False, cache)
    options.set_write_buffer_manager(manager)
    options.set_write_buffer_size(tuning.write_buffer)
    options.set_memtable_prefix_bloom_ratio(_BUFFER_FILTER)
    options.set_memtable_whole_key_filtering(True)
    options.set_max_write_buffer_number(tuning.write_buffers)
    options.set_max_total_wal_size(2 * all_buffers)
