"""What all stores have in common whose records are in the native core's table: all of them, or a cache."""

from collections.abc import Callable
from typing import Any

from attrs import define, field

from trio_dynomite.data.built import Built
from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.data.effect import Flat
from trio_dynomite.data.elements import ACTS, CELLS
from trio_dynomite.data.record import STAMP, tombstone, with_body
from trio_dynomite.data.uses import Uses
from trio_dynomite.native import records
from trio_dynomite.native.keyspace import Keyspace
from trio_dynomite.native.merging import Merger
from trio_dynomite.native.records import Table
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.native_bodies import NativeBodies
from trio_dynomite.storage.store import Question, Store


@define(repr=False, slots=False)  # so that it can be mixed with an engine's class
class InCore(Store):
    """A store on which the native core runs requests and merges effects."""

    strings: Keyspace = field(init=False)
    """The native core's view of the store."""
    merger: Merger = field(init=False)
    """Its view of the collections."""
    _table: Table = field(init=False)
    _bodies: NativeBodies = field(factory=NativeBodies, init=False)
    _merge_other: Callable[..., bool] = field(init=False)
    """Merges an effect that the core cannot, as `_apply` does."""

    def _make_table(self) -> None:
        """Make the table, which also has the figures of the slots."""
        self._table = table = records.Table(SLOTS)
        self.sums, self.absent_at = records.Sums(table), records.AbsentAt(table)
        self.dead, self.dated, self.dates = (records.Counts(table, one) for one in ("dead", "dated", "dates"))
        self._merge_other = super()._apply
        self.merger = Merger(table, self, self._bodies, self._merge_other)
        self.strings = Keyspace(table)
        self.strings.merger = self.merger

    @property
    def abilities(self) -> int:
        """As in `Store`."""
        return super().abilities | Ability.ANY_GROUPS

    @property
    def containers(self) -> Containers:
        """As in `Store`. The lists and streams of a storage server note their changes in Python."""
        return MEMORY if self.capabilities.is_remote else self._bodies

    @property
    def is_numbered(self) -> bool:
        """Whether a numbered database was ever used."""
        return self._table.is_numbered or self._is_numbered

    def _total(self, counts: list[int], first: int, last: int) -> int:
        return counts.total(first, last)  # type: ignore[attr-defined, no-any-return]

    def count_as(self, origin: int) -> None:
        """As in `Store`."""
        self.strings.count_as(origin)

    def digests_of(self, questions: list[Question]) -> list[int]:
        """As in `Store`."""
        return self.strings.digests_of(self.slot_of, questions)

    def missing_among(self, questions: list[Question]) -> list[bytes]:
        """As in `Store`. The table does not tell whether a server's record may be used."""
        if self.capabilities.is_remote:
            return super().missing_among(questions)
        return self.strings.missing_among(self.slot_of, questions)

    def read_effects(self, body: memoryview) -> tuple[int, Flat]:
        """Like `Store.read_effects`, but keep the effects as bytes."""
        return self.strings.read_effects(body)

    def missing_in(self, effects: Flat) -> list[bytes]:
        """As in `Store`."""
        return super().missing_in(effects) if type(effects) is list else self.strings.missing_in(effects)

    def uses_in(self, effects: Flat) -> Uses:
        """As in `Store`. It is a generator, since it depends on records that may have to be fetched first."""
        yield from super().uses_in(effects if type(effects) is list else self.strings.reading_disk(effects))

    def may_have_gaps(self, origin: int, effects: Flat) -> bool:
        """As in `Store`."""
        if type(effects) is list:
            return True
        if self.capabilities.is_remote:  # the table cannot load the records of a server
            return not effects.are_all_puts()  # type: ignore[attr-defined]
        return self.strings.may_have_gaps(effects, origin)

    def mark(self) -> object:
        """Return a value that changes when any slot's digest does."""
        return self.sums.mark(), list(self.flush_stamps), list(self.horizons)  # type: ignore[attr-defined]

    def apply(self, origin: int, effects: Flat) -> list[bytes]:
        """Merge effects; those in bytes are merged by the native core."""
        if type(effects) is list or self.on_new is not None:
            return super().apply(origin, effects)
        return self.strings.join(effects, origin, self, self._merge_other)

    def slot_digests(self, slots: list[int]) -> list[int]:
        """Return the digest of each slot."""
        return self.sums.digests(slots, self.flush_stamps)  # type: ignore[attr-defined, no-any-return]

    def _apply(self, slot: int, kind: int, key: bytes, stamp: int, payload: Any, expires_ms: int) -> bool:
        if type(payload) is Built and kind in ACTS:
            body, old = payload.take(), self.get(slot, key)
            is_free = old == tombstone(old[STAMP]) and stamp > max(old[STAMP], self.absent_at[slot])
            if body is not None and kind == CELLS and is_free and not expires_ms:
                body.stamp_draft(stamp)
                self.set(slot, key, with_body(old[STAMP], body))
                return True
            payload = payload.values()
        return self.merger.apply(slot, kind, key, stamp, payload, expires_ms)
