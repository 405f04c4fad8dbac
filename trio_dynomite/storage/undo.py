"""Undo the writes of a script that the node stops.

Nobody has seen them: a script runs in one turn, its effects are sent at the end of the turn, and its events
wait here. The undo keeps each key's record as it was, and notes what each change of its body has replaced. So
it costs as much as the writes do, whatever the size of the collections.

The records that it keeps cannot leave memory, and are written again at the end. So it refuses further keys
once its request has read too much from a disk.

A request that may have to run again has an undo around those of its scripts, which takes theirs over.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any

from attrs import define, field

from trio_dynomite.commands.repeats import TOO_LARGE
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.effect import cut
from trio_dynomite.data.inverses import Replaced
from trio_dynomite.data.merge import refresh_value
from trio_dynomite.data.record import COUNTS
from trio_dynomite.errors import TooMuchToUndoError
from trio_dynomite.storage.keyspace import StoreKeyspace

_KEYS_A_LOOK = 2000


@define(eq=False)
class Undo:
    """The writes and events of one script, from its start until `commit` or `roll_back`."""

    keyspace: StoreKeyspace
    _replaced: dict[bytes, Replaced] = field(factory=dict)
    _held: list[tuple[Callable[[], object], bool]] = field(factory=list)
    """Events and messages in order, and whether each is published even after a rollback."""
    _effects: int = field(init=False)
    _listeners: tuple[Any, Any, Any] = field(init=False)
    _outer: Undo | None = field(init=False)
    _first_held: int = 0
    """Where its own events begin: it shares the list with the undo around it."""
    _loaded_max: int = field(init=False)
    """The limit for `Store.loaded_bytes`."""

    def __attrs_post_init__(self) -> None:
        keyspace, store = self.keyspace, self.keyspace.store
        self._effects, keyspace.replaced = len(keyspace.effects or ()), self._replaced
        on_event, on_new, on_expired = self._listeners = keyspace.on_event, store.on_new, store.on_expired
        self._outer, keyspace.undo = keyspace.undo, self
        if self._outer is not None:
            self._held, self._first_held = self._outer._held, len(self._outer._held)
            self._loaded_max = self._outer._loaded_max
            return
        self._loaded_max = store.loaded_bytes + keyspace.reply_max
        store.keep_bodies()
        if on_event is not None:
            keyspace.on_event = lambda name, key: self.hold(partial(on_event, name, key))
            # Expired fields stay removed. An expired key is restored, and expires again.
            store.on_expired = lambda name, key, at_ms: self._held.append(
                (partial(on_expired, name, key, at_ms), name != "expired" or key not in self._replaced)
            )
        if on_new is not None:
            store.on_new = lambda key: self.hold(partial(on_new, key))

    @property
    def has_written(self) -> bool:
        """Whether the script has called a command that writes."""
        return bool(self._replaced)

    def hold(self, publish: Callable[[], object]) -> None:
        """Call `publish` when the script has ended, unless it is stopped."""
        self._held.append((publish, False))

    def keep(self, keys: Iterable[bytes]) -> None:
        """Keep the records of these keys, which are written next. Raises TooMuchToUndoError."""
        store = self.keyspace.store
        for key in keys:
            if key not in self._replaced:
                slot = store.slot_of(key)
                self._replaced[key] = Replaced(slot, store.records[slot].get(key))
            if store.loaded_bytes > self._loaded_max and len(self._replaced) > 1:  # one key may have any size
                raise TooMuchToUndoError(TOO_LARGE)

    def commit(self) -> None:
        """Keep the writes, and publish the events."""
        for publish in self.close():
            publish()

    def close(self) -> list[Callable[[], object]]:
        """Keep the writes, and return what publishes the events."""
        self._end()
        if self._outer is None:
            return [publish for publish, _ in self._held]
        for key, replaced in self._each():
            self._outer._replaced.setdefault(key, replaced).add(replaced)
        return []

    def roll_back(self) -> None:
        """Restore all records, and drop the effects and events."""
        for key, replaced in self._each():
            self._restore(key, replaced)
        if self.keyspace.effects is not None:
            cut(self.keyspace.effects, self._effects)
        self._end()
        self._held[self._first_held :] = [one for one in self._held[self._first_held :] if one[1]]
        for publish, _ in self._held if self._outer is None else ():
            publish()

    def _each(self) -> Iterator[tuple[bytes, Replaced]]:
        """Iterate over the written keys. If they are many, the scripts' clock sends heartbeats meanwhile."""
        for count, item in enumerate(self._replaced.items(), 1):
            if not count % _KEYS_A_LOOK:
                self.keyspace.scripts.clock()
            yield item

    def _restore(self, key: bytes, replaced: Replaced) -> None:
        store, slot, record = self.keyspace.store, replaced.slot, replaced.record
        if record is None:
            if key in store.records[slot]:
                store.forget(slot, key)
            return
        before = store.digest_here(slot, key)
        for inverse in reversed(replaced.inverses):
            inverse()
        store.restore(
            slot, key, refresh_value(record) if isinstance(record[COUNTS], Cells) else record, before
        )

    def _end(self) -> None:
        keyspace, store = self.keyspace, self.keyspace.store
        keyspace.undo, keyspace.replaced = self._outer, self._outer._replaced if self._outer else None
        keyspace.on_event, store.on_new, store.on_expired = self._listeners
        if self._outer is None:
            store.release_bodies()
