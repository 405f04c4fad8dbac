"""Remove expired keys in the background, in slices, and at least as fast as clients write new ones."""

from functools import partial

from attrs import define

from trio_dynomite.storage.expiry import expire_keys
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.turn import Turn

_A_SLICE, _STRINGS_A_SLICE = 300, 8000
"""The keys that Python checks in one turn, and those that the native core does: about 3 ms each."""


@define(eq=False)
class Expiry:
    """The background expiry of one node."""

    keyspace: StoreKeyspace
    turn: Turn
    expired: int = 0
    """Keys that were found to have expired on this node's copy."""
    _planned: int | None = None
    """The size of the calendar after the last slice, if that waits for its records or another one follows."""

    def tick(self) -> None:
        """Begin with the keys that are due."""
        if self._planned is None:
            self._slice()

    def _slice(self) -> None:
        """Check some keys, and twice as many as were planned since the last slice."""
        store, now_ms = self.keyspace.store, self.keyspace.now_ms
        more = 0 if self._planned is None else 2 * max(0, len(store.expiry_index) - self._planned)
        self._planned = None
        if not store.expires_actively or store.is_congested:
            return
        strings_max = 0 if "x" in self.keyspace.event_classes else _STRINGS_A_SLICE + more
        stripped, keys = store.strip_expired(now_ms, strings_max, _A_SLICE + more)
        self.expired += stripped
        is_left = store.capabilities.is_in_memory or len(keys) == _A_SLICE + more
        self._planned = len(store.expiry_index)
        if store.when_here(keys, partial(self._expire, keys, is_left=is_left)):
            self._expire(keys, is_left=is_left)

    def _expire(self, keys: list[bytes], *, is_left: bool) -> None:
        """Check keys whose records are in memory. `is_left`: more may be due."""
        store, now_ms = self.keyspace.store, self.keyspace.now_ms
        self._planned = None
        expire_keys(store, keys, now_ms)
        if is_left and store.expiry_index.next_ms <= now_ms:
            self._planned = len(store.expiry_index)
            self.turn.soon(self._slice)
