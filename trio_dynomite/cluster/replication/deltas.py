"""Deltas: a replica that has a large value gets only what it lacks of another replica's version.

The replica describes what it has (`Lack`), and the other one answers (`Delta`):

* Of a value that takes patches, it names its timestamp, and gets the patches since (`storage/patches.py`).
  A former primary also names the version before its uncommitted writes, to which it can go back
  (`storage/rollback_log.py`).
* Of a hash, a set or a sorted set, it sends digests of ranges, in several steps (`data/ranges.py`).
* If neither works, it gets the whole record. So it does if a transaction builds on more than `PATCHES_A_STEP`
  missed patches, or on a collection that the replica is repairing.

The receiver builds a whole record incrementally, unless it has a large version of its own, or the write was
unresolved. The sender encodes it in one turn.

The answering node keeps no state. Steps are limited, so that no turn takes long. The replica that lacks
something always asks: after a gap (`gaps.py`), or in a sync or repair (`pull.py`). To send a large record, a
node therefore only **offers** it.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.effect import pack_record, unpack_record
from trio_dynomite.data.inverses import unpatched
from trio_dynomite.data.merge import merge
from trio_dynomite.data.ranges import ROOT, Range, RangeReader, branches_of
from trio_dynomite.data.record import (
    ABSENT,
    COUNTS,
    EXPIRY,
    STAMP,
    VALUE,
    Record,
    has_body,
    is_long_string,
    kind,
    newest,
    shell,
)
from trio_dynomite.data.sizes import is_divisible, weight_of_any
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.protocol.frames import PAGE_BYTES
from trio_dynomite.protocol.messages import Delta, Lack
from trio_dynomite.storage.patches import effects_of, stamp_of
from trio_dynomite.storage.rollback_log import Step

if TYPE_CHECKING:
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.storage.store import Store

CELLS_A_STEP, PATCHES_A_STEP = 32_768, 5000
CELL_BYTES = 64
"""Reading a cell counts like sending this many bytes."""
_URGENT_BYTES = 1 << 20
"""So many bytes are worth the last steps for an urgent lack."""


def takes_patches(record: Record) -> bool:
    """Whether it has a value of which each version builds on the one before."""
    return not isinstance(record[COUNTS], Cells) if has_body(record) else is_long_string(record)


def deltas_for(
    store: Store, lacks: Iterable[Lack], record_of: Callable[[bytes], Record]
) -> tuple[Delta, ...]:
    """Answer each lack. After about a page, the answers are empty, and the peer asks again."""
    deltas, room = [], PAGE_BYTES
    for lack in lacks:
        delta, cost = _delta_for(store, lack, record_of(lack.key)) if room > 0 else (Delta(lack.key), 0)
        deltas.append(delta)
        room -= cost
    return tuple(deltas)


def _delta_for(store: Store, lack: Lack, record: Record) -> tuple[Delta, int]:
    """Return the answer, and its cost in bytes."""
    key, body, theirs = lack.key, record[COUNTS], unpack(lack.stamp)
    # A string does not show how it was written. So its timestamp goes to a node that may find a conflict.
    if (has_body(record) or (is_long_string(record) and lack.type != "string")) and newest(record) < theirs:
        return Delta(key, pack_record(ABSENT)), 0  # all of it was deleted or replaced there
    if is_divisible(key, record) and kind(record) == lack.type:
        if isinstance(body, Cells):
            return _cells_for(lack, record)
        patches = store.patches.between(key, theirs, record[STAMP], PATCHES_A_STEP)
        if lack.base and not patches and theirs < record[STAMP]:
            patches = store.patches.between(key, unpack(lack.base), record[STAMP], PATCHES_A_STEP)
        if patches or theirs >= record[STAMP]:
            return Delta(key, pack_record(shell(record)), patches=patches), sum(map(len, patches))
    return Delta(key, pack_record(record)), weight_of_any(key, record)


def _cells_for(lack: Lack, record: Record) -> tuple[Delta, int]:
    body: Cells = record[COUNTS]
    reader, compared, cost = RangeReader(body), 0, 0
    element_bytes = weight_of_any(lack.key, record) // (body.live + body.dead)
    for range_, digests in lack.ranges:
        reader.compare(range_, digests)
        compared += 1
        if lack.is_urgent and compared == len(lack.ranges):
            reader.take_deeper(_URGENT_BYTES // max(element_bytes, CELL_BYTES))
        cost = reader.work * CELL_BYTES + len(reader.elements) * element_bytes
        if reader.work > CELLS_A_STEP or cost > PAGE_BYTES:
            break
    leaves = reader.leaves if lack.wants_leaves else []
    return Delta(lack.key, pack_record(record, reader.elements), None, compared, reader.deeper, leaves), cost


@define(eq=False)
class CatchUp:
    """Gets what this node lacks of one key from one peer. The key's record must be in memory at each step."""

    keyspace: StoreKeyspace
    key: bytes
    horizon_there: int = 0
    """The peer's horizon of the slot, if it is known."""
    is_urgent: bool = False
    """As in `Lack`."""
    is_new: bool = False
    """Whether the peer had anything that was new here."""
    cost: int = 0
    """About the bytes that were received, and the work on them."""
    _ranges: list[Range] = field(init=False)
    """The ranges that are left to compare, the next one last."""
    _asked: list[Range] = field(factory=list)
    _cells: Record | None = None
    """The peer's cells so far. They are merged together, so that no reader sees a part of a write."""
    _wants_whole: bool = False
    _stamp: int = 0
    """That of this node's record at the last question."""
    _way_back: list[Step] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self._ranges = branches_of(ROOT) if self.is_urgent else [ROOT]

    @property
    def has_begun(self) -> bool:
        """Whether the peer has read a part of its record, so that its later writes may be left out."""
        return self._cells is not None

    def _own(self) -> Record:
        store = self.keyspace.store
        return store.records[store.slot_of(self.key)].get(self.key, ABSENT)

    def lack(self) -> Lack:
        """Return the next question."""
        record, self._asked = self._own(), []
        body, stamp, self._stamp = record[COUNTS], pack(record[STAMP]), record[STAMP]
        # A storage server takes a string only as a whole, so each patch would copy it.
        is_copied = body is None and not self.keyspace.store.divides
        if self._wants_whole or is_copied or not is_divisible(self.key, record):
            return Lack(self.key, stamp)
        if not isinstance(body, Cells):
            way = self._way_back = self.keyspace.store.rollback_log.way_back(self.key, record[STAMP])
            return Lack(self.key, stamp, kind(record), base=pack(way[-1][1]) if way else b"")
        reader, ranges = RangeReader(body), []
        while self._ranges and reader.work < CELLS_A_STEP:
            range_ = self._ranges.pop()
            digests = reader.digests(range_)
            if digests is None:
                self._ranges += branches_of(range_)
            else:
                self._asked.append(range_)
                ranges.append((range_, digests))
        self.cost += reader.work * CELL_BYTES
        return Lack(self.key, stamp, body.kind, ranges, self.is_urgent)

    def _left_by(self, delta: Delta) -> list[Range]:
        """Return the ranges that an answer has not compared, or has divided."""
        return [*self._asked[delta.compared :], *delta.deeper]

    def only_looks(self, delta: Delta) -> bool:
        """Whether taking this answer changes no record, since more steps follow."""
        is_left = bool(self._ranges or self._left_by(delta))
        return delta.record is None or (delta.compared > 0 and is_left)

    def ends_with(self, delta: Delta) -> bool:
        """Whether this node lacks nothing after an answer that changes its record."""
        if delta.compared:
            return isinstance(own := self._own()[COUNTS], Cells) and own.kind == delta.record[VALUE]
        return not delta.patches or (len(delta.patches) < PATCHES_A_STEP and self._may_apply(delta.patches))

    def take(self, delta: Delta) -> bool:
        """Process the answer to the last question. Return whether this node lacks nothing more."""
        self._ranges += self._left_by(delta)
        if delta.record is None:
            return False
        theirs = unpack_record(delta.record)
        self.keyspace.clock.hear(newest(theirs))
        self.cost += weight_of_any(self.key, theirs)
        if delta.patches is not None:
            return self._take_patches(theirs, delta.patches)
        if delta.compared:
            return self._take_cells(theirs)
        self._merge(theirs)
        return True

    def _take_patches(self, head: Record, patches: list[bytes]) -> bool:
        store, before = self.keyspace.store, self._own()[STAMP]
        if self._must_roll_back(patches):
            store.on_record(self.key, self._own(), head)
            self._roll_back(self._own())
        for origin, effects in effects_of(store.slot_of(self.key), self.key, patches):
            store.apply(origin, effects)
        self.cost += sum(map(len, patches))
        own = self._own()
        self.is_new |= own[STAMP] > before
        if takes_patches(own) and own[STAMP] >= head[STAMP]:
            self._merge(head)  # for its expiry time
            return True
        self._wants_whole = not patches or own[STAMP] <= self._stamp  # another catch-up may have been faster
        return False

    def _may_apply(self, patches: list[bytes]) -> bool:
        """Whether the store would take all of these after a rollback. It ignores those up to its horizon."""
        store = self.keyspace.store
        return not self._way_back or stamp_of(patches[0]) > store.absent_at[store.slot_of(self.key)]

    def _must_roll_back(self, patches: list[bytes]) -> bool:
        """Whether the patches lead from the earlier version to one that would replace this node's."""
        way, own = self._way_back, self._own()
        if not (way and patches and takes_patches(own) and own[STAMP] == way[0][0]):
            return False
        is_newer = stamp_of(patches[-1]) > own[STAMP]
        return is_newer and patches[0].startswith(pack(way[-1][1])) and self._may_apply(patches)

    def _roll_back(self, record: Record) -> None:
        """Store `record` as it was before the steps, but with its expiry time."""
        store, stamp, value = self.keyspace.store, record[STAMP], record[VALUE]
        slot = store.slot_of(self.key)
        before = store.digest_here(slot, self.key)
        for _, parent, inverse in self._way_back:
            if has_body(record):
                record[COUNTS].take_back(inverse)
            else:
                value = unpatched(value, inverse)
            stamp = parent
        store.restore(slot, self.key, (stamp, value, *record[EXPIRY:]), before)

    def _take_cells(self, theirs: Record) -> bool:
        self._cells = theirs if self._cells is None else merge(self._cells, theirs)
        if self._ranges:
            return False
        own = self._own()[COUNTS]
        if not isinstance(own, Cells) or own.kind != theirs[COUNTS].kind:
            self._wants_whole = True  # it has expired or was replaced here, so the equal cells are gone
            return False
        self._merge(self._cells)
        return True

    def _merge(self, theirs: Record) -> None:
        store = self.keyspace.store
        self.is_new |= store.merge(store.slot_of(self.key), self.key, theirs, self.horizon_there)
