"""Gaps: ask a peer for the records that its effects build on, or that it offers.

Questions and answers use the connection of the effects. So an answer includes all effects that came before
it, and each key needs only one question at a time. A frame is not acknowledged before its gaps are filled.
"""

from collections.abc import Callable, Iterable
from functools import partial

from attrs import define, field

from trio_dynomite.cluster.replication.copying import Asker
from trio_dynomite.cluster.replication.deltas import CatchUp
from trio_dynomite.data.effect import FIELDS, Flat, is_whole_record
from trio_dynomite.data.sizes import is_divisible
from trio_dynomite.protocol.messages import Delta, Gap
from trio_dynomite.storage.keyspace import StoreKeyspace


@define(eq=False)
class Filling:
    """A gap in a large record."""

    catch_up: CatchUp
    frame: int
    """The number of the frame that had the gap."""
    next_frame: int = 0
    """The first frame with a gap that came too late for this catch-up; 0: none."""


@define(eq=False)
class Gaps:
    """The open gaps of one connection."""

    keyspace: StoreKeyspace
    is_far: bool = False
    """Each step takes long, and delays the acknowledgements of all later frames."""
    asker: Asker | None = None
    ask_late: Callable[[Gap], None] = field(kw_only=True)
    """Sends a question that has waited for another peer's answer."""
    _is_closed: bool = False
    _wholes: dict[bytes, int] = field(factory=dict)
    """Keys whose whole records were requested, and the first frame that needs each."""
    _fillings: dict[bytes, Filling] = field(factory=dict)

    @property
    def are_open(self) -> bool:
        """Whether records or deltas are expected."""
        return bool(self._wholes or self._fillings)

    def complete_frames(self, frames: int) -> int:
        """Return how many of the received frames come before the first open gap."""
        if not self._wholes and not self._fillings:
            return frames
        return min([*self._wholes.values(), *[one.frame for one in self._fillings.values()]]) - 1

    def merged(self, effects: Flat) -> None:
        """Close the gaps whose whole records are among these effects."""
        if self._wholes:
            for kind, _, key, _, _, expires_ms in zip(*[iter(effects)] * FIELDS, strict=True):
                if is_whole_record(kind, expires_ms) and key in self._wholes:
                    del self._wholes[key]
                    self._answered([key])

    def close(self) -> None:
        """Note that no answer will come."""
        self._is_closed = True
        self._answered([*self._wholes, *self._fillings])

    def _answered(self, keys: Iterable[bytes]) -> None:
        if self.asker is not None:
            self.asker.answered(keys)

    def _may_ask(self, key: bytes) -> bool:
        return self.asker is None or self.asker.may_ask([key], partial(self._ask_late, key))

    def _ask_late(self, key: bytes) -> None:
        is_here = self.keyspace.store.when_here([key], partial(self._ask_late, key))
        if is_here and not self._is_closed and self._may_ask(key):
            self.ask_late(Gap([], (self._fillings[key].catch_up.lack(),)))

    def found(self, keys: list[bytes], frame: int) -> Gap | None:
        """Open gaps for these keys of a frame. Return the question, if one is needed."""
        store, wholes, lacks = self.keyspace.store, [], []
        for key in keys:
            if (filling := self._fillings.get(key)) is not None:
                if filling.catch_up.has_begun and not filling.next_frame:
                    filling.next_frame = frame
            elif key in self._wholes:
                continue
            elif not self._may_ask(key):
                self._fillings[key] = self._filling(key, frame)
            elif is_divisible(key, store.get(store.slot_of(key), key)):
                self._fillings[key] = filling = self._filling(key, frame)
                lacks.append(filling.catch_up.lack())
            else:
                self._wholes[key] = frame
                wholes.append(key)
        return Gap(wholes, tuple(lacks)) if wholes or lacks else None

    def _filling(self, key: bytes, frame: int) -> Filling:
        return Filling(CatchUp(self.keyspace, key, is_urgent=self.is_far), frame)

    def advance(self, deltas: list[Delta]) -> tuple[list[Delta], Gap | None]:
        """Process the deltas that change no record. Return the others, and the next question, if any."""
        rest, lacks = [], []
        for delta in deltas:
            catch_up = self._fillings[delta.key].catch_up
            if catch_up.only_looks(delta):
                catch_up.take(delta)
                lacks.append(catch_up.lack())
            else:
                rest.append(delta)
        return rest, Gap([], tuple(lacks)) if lacks else None

    def is_filled_by(self, delta: Delta) -> bool:
        """Whether no gap of its key is left after one of the deltas that `advance` has returned."""
        filling = self._fillings[delta.key]
        return not filling.next_frame and filling.catch_up.ends_with(delta)

    def fill(self, deltas: list[Delta], on_new: Callable[[bytes], None]) -> Gap | None:
        """Process the peer's deltas, and report each changed key. Return the next question, if any."""
        lacks = []
        for delta in deltas:
            key, filling = delta.key, self._fillings[delta.key]
            if filling.catch_up.take(delta):
                del self._fillings[key]
                self._answered([key])
                if filling.catch_up.is_new:
                    on_new(key)
                if not filling.next_frame:
                    continue
                self._fillings[key] = filling = self._filling(key, filling.next_frame)
            lacks.append(filling.catch_up.lack())
        return Gap([], tuple(lacks)) if lacks else None
