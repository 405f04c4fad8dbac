"""Remove expired keys in the background, in slices, and at least as fast as clients write new ones.

Fields of a hash that expire together are removed in slices, too, and commands do not see them meanwhile.
`HRANDFIELD` passes over them in one turn if few others are left."""

from functools import partial

from attrs import define, field

from trio_dynomite.storage.expiry import FIELDS_A_SLICE, expire_keys
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.turn import Turn

_A_SLICE, _STRINGS_A_SLICE = 300, 8000
"""The keys that Python checks in one turn, and those that the native core does: about 3 ms each."""
_MEANWHILE_MAX = 4000
"""The most new keys that count for the time in which a slice waits for its records. The next one has all of
its own in memory together."""


@define(eq=False)
class Expiry:
    """The background expiry of one node."""

    keyspace: StoreKeyspace
    turn: Turn
    expired: int = 0
    """Keys that were found to have expired on this node's copy."""
    _planned: int | None = None
    """The size of the calendar after the last slice, if that waits for its records or another one follows."""
    _unfinished: dict[bytes, None] = field(factory=dict)
    """The hashes that still had expired fields after the last slice."""
    _dated: int = 0
    """`Store.dated_fields` after the last slice."""

    def tick(self) -> None:
        """Begin with the keys that are due."""
        if self._planned is None:
            self._slice()

    def _slice(self) -> None:
        self.turn.aside("expiry", self._check, self._give_up)

    def _give_up(self) -> None:
        self._planned = None

    def _check(self) -> None:
        """Check some keys and fields, and twice as many as were planned since the last slice."""
        store, now_ms = self.keyspace.store, self.keyspace.now_ms
        more = 0 if self._planned is None else 2 * max(0, len(store.expiry_index) - self._planned)
        fields = FIELDS_A_SLICE + (0 if self._planned is None else 2 * (store.dated_fields - self._dated))
        self._planned = None
        if not store.expires_actively or store.is_congested:
            return
        strings_max = 0 if "x" in self.keyspace.event_classes else _STRINGS_A_SLICE + more
        keys_max = max(1, _A_SLICE + more - len(self._unfinished))
        stripped, keys = 0, list[bytes]()
        with store.beside_damage():
            stripped, keys = store.strip_expired(now_ms, strings_max, keys_max)
        self.expired += stripped
        is_left = not store.fetches or len(keys) == keys_max
        self._planned = len(store.expiry_index)
        expire = partial(self._expire, keys, fields, self._planned, is_left=is_left)
        if store.when_here([*self._unfinished, *keys], expire):
            expire()

    def _expire(self, keys: list[bytes], fields: int, planned: int, *, is_left: bool) -> None:
        """Check keys whose records are in memory. `is_left`: more may be due."""
        store, now_ms = self.keyspace.store, self.keyspace.now_ms
        self._planned, meanwhile = None, min(max(0, len(store.expiry_index) - planned), _MEANWHILE_MAX)
        expire_keys(store, keys, now_ms, self._unfinished, fields)
        if self._unfinished or (is_left and store.expiry_index.next_ms <= now_ms):
            self._planned, self._dated = len(store.expiry_index) - meanwhile, store.dated_fields
            self.turn.soon(self._slice)
