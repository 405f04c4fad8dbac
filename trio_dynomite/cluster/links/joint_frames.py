"""Merge a frame with a transaction only as a whole.

An effect with a gap changes nothing until the gap is filled. If the primary failed meanwhile, this replica
would keep half a transaction. So such a frame waits, with all frames behind it, until the missing records
have arrived. Then all are merged in one turn.

Of a large hash, set or sorted set, only the missed elements are fetched. The steps that look for them change
nothing, and need not wait (`Gaps.advance`).
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.effect import (
    FIELDS,
    FLUSH,
    PUT,
    RECORD,
    WHOLE,
    Flat,
    is_whole_record,
    keys_in,
    missing_base,
    unpack_record,
)
from trio_dynomite.data.record import COUNTS, STAMP
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.protocol.messages import Delta, Deltas, Effects

if TYPE_CHECKING:
    from trio_dynomite.storage.store import Store


@define(eq=False)
class JointFrames:
    """The waiting frames of one connection."""

    store: Store
    held: list[Effects | Deltas] = field(factory=list)
    _awaited: set[bytes] = field(factory=set)
    """Keys of transactions with gaps, whose records have not arrived."""
    _has_gap: dict[bytes, bool] = field(factory=dict)
    """For keys of these frames that have one, or that are replaced and can have none any more."""
    unfinished: set[bytes] = field(factory=set)
    """Keys whose held deltas need another step. No answer is on its way for them."""
    _stamps: set[int] = field(factory=set)
    """The timestamps of their effects, on which later ones may build."""
    _pinned: list[bytes] = field(factory=list)

    def add_effects(self, sent: Effects, *, is_joint: bool) -> list[bytes]:
        """Hold a frame. Return the keys whose gaps must be filled for it."""
        self.held.append(sent)
        store, has_gap, wanted, fields = self.store, self._has_gap, [], iter(sent.effects)
        for kind, slot, key, clock, payload, expires_ms in zip(*[fields] * FIELDS, strict=True):
            stamp = clock << NODE_BITS | sent.origin
            if kind in (PUT, WHOLE) or is_whole_record(kind, expires_ms):
                has_gap[key] = False
                self._awaited.discard(key)
            elif kind == RECORD:
                if isinstance(body := unpack_record(payload)[COUNTS], Cells):
                    self._stamps.update([cell[STAMP] for _, cell in body.cells.items()])
            elif kind != FLUSH and key not in has_gap:
                base = missing_base(store.get(slot, key), kind, stamp, payload, store.horizons[slot])
                if base is not None and base not in self._stamps:
                    has_gap[key] = True
            self._stamps.add(stamp)
            if is_joint and has_gap.get(key) and key not in self._awaited:
                self._awaited.add(key)
                wanted.append(key)
        if self._awaited:
            self._pin(keys_in(sent.effects))
        return [key for key in wanted if key in self._awaited]

    def add_deltas(self, sent: Deltas, is_enough: Callable[[Delta], bool]) -> list[bytes]:
        """Hold deltas. Return the keys whose whole records are needed, since their deltas are not enough."""
        self.held.append(sent)
        self._pin([delta.key for delta in sent.deltas])
        wanted = []
        for delta in sent.deltas:
            if is_enough(delta):
                self._has_gap[delta.key] = False
                self._awaited.discard(delta.key)
            elif delta.key in self._awaited:
                wanted.append(delta.key)
            else:
                self.unfinished.add(delta.key)
        return wanted

    def _pin(self, keys: list[bytes]) -> None:
        self.store.pin(keys)
        self._pinned += keys

    def take(self) -> list[Effects | Deltas]:
        """Return all frames if they can be merged now."""
        return [] if self._awaited else self.clear()

    def clear(self) -> list[Effects | Deltas]:
        """Return all frames. Their records stay in memory until the turn ends."""
        held, self.held = self.held, []
        self.store.unpin(self._pinned)
        for collected in (self._awaited, self.unfinished, self._has_gap, self._stamps, self._pinned):
            collected.clear()
        return held


def has_gaps(store: Store, origin: int, effects: Flat) -> bool:
    """Whether merging these effects may find a gap. Their records must be in memory."""
    frames = JointFrames(store)
    gaps = frames.add_effects(Effects(origin, effects, 0, relay=False), is_joint=True)
    frames.clear()
    return bool(gaps)
