"""Delta rollbacks: undo writes of a large value by exchanging only what differs from a peer's record.

A catch-up (`deltas.py`) adds what the peer has. A rollback also removes what only this node has:

* A list, stream or string goes back to an earlier version (`storage/rollback_log.py`), and takes the peer's
  patches since.
* A hash, set or sorted set searches for the ranges that differ, and takes the peer's cells there.

Nothing changes before `finish`, so that all keys of a transaction are rolled back in one turn.
"""

from attrs import define, field

from trio_dynomite.cluster.replication.deltas import CatchUp, takes_patches
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.effect import unpack_record
from trio_dynomite.data.merge import merge, refresh_value
from trio_dynomite.data.ranges import elements_in
from trio_dynomite.data.record import ABSENT, COUNTS, STAMP, VALUE, Record, has_body, newest, with_expiry
from trio_dynomite.data.sizes import is_divisible
from trio_dynomite.data.stamp import NODE_BITS, NODE_MASK, pack
from trio_dynomite.protocol.messages import Delta, Lack
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.patches import stamp_of


@define(eq=False)
class SequenceRollback(CatchUp):
    """The rollback of a list, stream or string. It needs one answer."""

    until: int = 0
    """The clock of the last write that is rolled back."""
    _question: Lack = field(init=False)
    _answer: Delta = field(init=False)

    def lack(self) -> Lack:
        """Ask for the patches since the oldest version that this node can reach."""
        lack = super().lack()
        self._question = Lack(self.key, lack.base or lack.stamp, lack.type)
        return self._question

    def note(self, delta: Delta) -> None:
        """Keep the answer."""
        self._answer = delta

    def _is_later(self, stamp: int) -> bool:
        """Whether another node has made this version after the writes. It has replaced them as a whole."""
        return stamp >> NODE_BITS > self.until and stamp & NODE_MASK != self.keyspace.clock.node

    @property
    def fits(self) -> bool:
        """Whether `finish` works on the present record. If not, the whole record is needed."""
        own, head, patches = self._own(), self._answer.record, self._answer.patches
        if (has_body(own) or takes_patches(own)) and self._is_later(own[STAMP]):
            return True
        if patches is None:
            return head is not None and head[VALUE] is not None
        if own[STAMP] != self._stamp or not takes_patches(own):
            return False
        if not patches:
            return bool(head[STAMP] == self._question.stamp)
        last = stamp_of(patches[-1])
        return self._may_apply(patches) and (pack(last) == head[STAMP] or self._is_later(last))

    def finish(self) -> None:
        """Roll back the writes."""
        store, own = self.keyspace.store, self._own()
        if own is not ABSENT and not self._is_later(own[STAMP]):
            if self._answer.patches is None:
                store.forget(store.slot_of(self.key), self.key)
            else:
                self._roll_back(with_expiry(own, 0, 0))
        self.take(self._answer)


@define(eq=False)
class CellsRollback(CatchUp):
    """The rollback of a hash, set or sorted set. It needs answers while it `is_searching`."""

    _heads: set[tuple[int, str]] = field(factory=set)
    """The resets and types that the two records had during the search."""
    _differing: list[bytes] = field(factory=list)

    @property
    def is_searching(self) -> bool:
        """Whether ranges are left to compare."""
        return bool(self._ranges)

    def lack(self) -> Lack:
        """Ask about the next ranges."""
        lack = super().lack()
        lack.wants_leaves = True
        self._heads.add(_head_of(self._own()))
        return lack

    def note(self, delta: Delta) -> None:
        """Keep the peer's cells, and the elements whose cells differ here."""
        self._ranges += self._left_by(delta)
        if delta.record is None:
            return
        own, theirs = self._own(), unpack_record(delta.record) if delta.compared else ABSENT
        self._heads.add(_head_of(theirs))
        if not self.fits:
            self._ranges.clear()
            return
        here, there = own[COUNTS].cells.get, theirs[COUNTS].cells.get
        for leaf in delta.leaves:
            self._differing += [one for one in elements_in(own[COUNTS], leaf) if here(one) != there(one)]
        self._cells = theirs if self._cells is None else merge(self._cells, theirs)

    @property
    def fits(self) -> bool:
        """As in `SequenceRollback`."""
        own = self._own()
        return isinstance(own[COUNTS], Cells) and self._heads == {_head_of(own)}

    def finish(self) -> None:
        """Roll back the writes."""
        store, clock, own, theirs = self.keyspace.store, self.keyspace.clock, self._own(), self._cells
        assert theirs is not None
        slot, body = store.slot_of(self.key), own[COUNTS]
        before = store.digest_here(slot, self.key)
        for element in self._differing:
            if (cell := body.cells.get(element)) is not None:
                body.forget(element, cell)
        if body.made & NODE_MASK == clock.node:
            body.made = theirs[COUNTS].made
        store.set(slot, self.key, refresh_value(with_expiry(own, 0, 0)), before)
        clock.hear(newest(theirs))
        self._merge(theirs)


DeltaRollback = SequenceRollback | CellsRollback


def delta_rollback_of(keyspace: StoreKeyspace, key: bytes, until: int) -> DeltaRollback | None:
    """Begin the rollback of this node's writes up to a clock; None if the record is small."""
    store = keyspace.store
    slot = store.slot_of(key)
    record, horizon = store.get(slot, key), store.horizons[slot]
    if not is_divisible(key, record):
        return None
    if isinstance(record[COUNTS], Cells):
        return CellsRollback(keyspace, key, horizon)
    return SequenceRollback(keyspace, key, horizon, until=until)


def _head_of(record: Record) -> tuple[int, str]:
    return record[STAMP], record[COUNTS].kind if has_body(record) else ""
