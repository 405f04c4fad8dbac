"""`[rocksdb]`: settings of storage in RocksDB. Sizes are per node."""

from attrs import frozen

from trio_dynomite.config import kinds


@frozen(kw_only=True)
class RocksDB:
    """The settings of one node's RocksDB."""

    durability: kinds.Durability = "always"
    """When writes are synced to disk (Redis: appendfsync)."""
    cache: kinds.Bytes = 256 * 2**20
    """Memory for data blocks, indexes, filters and write buffers together."""
    write_buffer: kinds.Bytes = 32 * 2**20
    """Size of a write buffer, which becomes a table when it is full."""
    write_buffers: kinds.Count = 4
    """Number of write buffers."""
    compression: kinds.Compression = "lz4"
    bloom_bits: kinds.Count = 10
    """Bits of the Bloom filter per key."""
    open_files: kinds.Count = 1000
    """Number of tables kept open."""
    background_jobs: kinds.Count = 2
    """Number of threads that write and compact tables."""
    level_base: kinds.Bytes = 256 * 2**20
    """Size of the first sorted level; each further level can be ten times as large."""
    packed_size: kinds.Bytes = 2 * 2**10
    """Collections up to this size are one value, which each write replaces."""
    backup_path: kinds.Folder = "backups"
    """The directory of backups, with a subdirectory for each node."""
    backup_every: kinds.SecondsOrZero = 0.0
    """Time between two backups that nobody asked for; 0: there are none."""
    backups: kinds.Count = 2
    """Number of backups to keep per node."""
    backup_max_age: kinds.SecondsOrZero = 8 * 86400.0
    """If a node has backups and the newest is older, `status` warns; 0: never."""
