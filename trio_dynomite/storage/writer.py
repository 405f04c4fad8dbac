"""What the view of a collection (`views.py`, `sequences.py`) uses of the keyspace that has made it."""

from typing import Any, Protocol

from trio_dynomite.commands.keyspace import Chance
from trio_dynomite.data.effect import Flat
from trio_dynomite.data.inverses import Replaced
from trio_dynomite.data.record import Record
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.storage.store import Store


class Writer(Protocol):
    """Gives a command's changes their timestamps and effects. `StoreKeyspace` describes the fields."""

    store: Store
    clock: HybridClock
    origin: int
    effects: Flat | None
    replaced: dict[bytes, Replaced] | None
    reply_max: int
    rng: Chance

    @property
    def now_ms(self) -> int:
        """Wall-clock milliseconds for the running request."""

    def add_effect(self, *effect: Any) -> None:
        """Add an effect of the running command."""

    def opened(self, slot: int, key: bytes) -> Record:
        """Return the record at `key` for writing."""

    def reset(self, slot: int, key: bytes, record: Record) -> Record:
        """Replace a record that has expired, or has no elements, by a tombstone, and return that."""

    def end_of(self, record: Record) -> Record:
        """Return the tombstone for a record or cell that is gone."""

    def delete(self, key: bytes) -> bool:
        """Delete `key`, and return whether it existed."""
