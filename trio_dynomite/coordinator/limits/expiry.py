"""Remove expired keys in the background, in slices, and at least as fast as clients write new ones."""

from attrs import define

from trio_dynomite.storage.expiry import expire_key
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.turn import Turn

_A_SLICE, _STRINGS_A_SLICE = 300, 8000
"""The keys that Python checks in one turn, and those that the native core does: about 3 ms each."""


@define(eq=False)
class Expiry:
    """The background expiry of a node that needs not wait for its records."""

    keyspace: StoreKeyspace
    turn: Turn
    expired: int = 0
    """Keys that were found to have expired on this node's copy."""
    _planned: int | None = None
    """The size of the calendar after the last slice, if another one follows."""

    def tick(self) -> None:
        """Begin with the keys that are due."""
        if self._planned is None:
            self._slice()

    def _slice(self) -> None:
        """Check some keys, and twice as many as were planned since the last slice."""
        store, now_ms = self.keyspace.store, self.keyspace.now_ms
        more = 0 if self._planned is None else 2 * max(0, len(store.expiry_index) - self._planned)
        self._planned = None
        if not store.expires_actively:
            return
        strings_max = 0 if "x" in self.keyspace.event_classes else _STRINGS_A_SLICE + more
        stripped, keys = store.strip_expired(now_ms, strings_max, _A_SLICE + more)
        self.expired += stripped
        for key in keys:
            expire_key(store, key, now_ms)
        is_left = store.capabilities.is_in_memory or len(keys) == _A_SLICE + more
        if is_left and store.expiry_index.next_ms <= now_ms:
            self._planned = len(store.expiry_index)
            self.turn.soon(self._slice)
