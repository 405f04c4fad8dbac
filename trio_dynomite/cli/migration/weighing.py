"""Weigh keys as a node does for `maxmemory`: with its store and its count. No I/O."""

from random import Random

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.commands.dump.dump import decode_stored, put_loaded
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import NativeStore


class Weigher:
    """Holds one key at a time. Its clock stands before all expiry times."""

    def __init__(self) -> None:
        clock, rng = HybridClock(1), Random(0)
        clock.advance(1)
        self._store = store = NativeStore(lambda name: 0)
        store.usage = self._usage = store.new_usage(clock, rng)
        self._keyspace = StoreKeyspace(store, clock, clock.next(), effects=None, rng=rng)

    def weigh(self, entry: Entry) -> int:
        """Return the bytes that a key adds to `used_memory_keys`. Raises CommandError."""
        put_loaded(self._keyspace, entry.name, decode_stored(entry.payload), entry.expires_ms)
        used = self._usage.used
        self._store.forget(0, entry.name)
        self._store.commit()
        return used - self._usage.used
