"""Whether a RocksDB advances in long work that takes many turns. Its node is then busy, not stalled."""

from attrs import define

from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.turn import Turn

_SYNCED_A_SECOND = 8 << 20
"""A sync shows no progress, so a large commit gets the time that a slow disk needs for its bytes."""


@define(eq=False)
class Progress:
    """Watches one store."""

    store: RocksStore
    turn: Turn
    _fetched: int = 0
    _large: int = 0
    """The number of the last large commit."""
    _synced_s: float = 0.0
    """When its sync should have ended."""

    def is_made(self) -> bool:
        """Whether the store reads very many keys for one request or frame, or syncs a large commit."""
        fetcher, disk, gate = self.store.fetcher, self.store.disk, self.store.gate
        before, self._fetched = self._fetched, fetcher.fetched
        number, size = disk.large_commit
        if number != self._large:
            self._large = number
            self._synced_s = max(self._synced_s, self.turn.mono_s + size / _SYNCED_A_SECOND)
        is_syncing = gate is not None and gate.safe < number and self.turn.mono_s < self._synced_s
        is_fetching = len(fetcher.wanted) >= disk.tuning.many and fetcher.fetched > before
        return is_syncing or is_fetching or bool(disk.kept)
