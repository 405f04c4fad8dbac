"""Track what a node copies, compares, delivers and indexes, with the progress and the remaining time.

It is updated a few times a second, which is cheap, so that the speed is known on request.
"""

from collections import deque
from collections.abc import Hashable, Mapping
from typing import TYPE_CHECKING

import msgspec
from attrs import define, field

from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.search.indexes import Indexes

INITIAL_SYNC, COMPARISON, HINTS, MOVE, BUILD = "warm_up", "comparison", "hints", "move", "index"
_SPEED_S = 10.0
"""The speed is measured over this time."""
_UNSURE_S = 3.0
"""Before this time has passed, the speed is unknown."""
_MARK_S = 0.5
_LONG_S = 5.0
"""Comparisons run all the time. One that finds no difference is reported only if it takes longer than
this."""


class Job(msgspec.Struct, array_like=True, frozen=True, kw_only=True):
    """A running sync, comparison, move, delivery of hints, or build of indexes."""

    kind: str
    peers: list[str]
    began: float
    """Unix time."""
    slots: int
    """For hints: the number of keys."""
    slots_left: int
    records: int
    bytes: int
    remaining_seconds: int | None


@define(eq=False)
class Progress:
    """The progress of one job, now and before."""

    kind: str
    peers: list[str]
    began_s: float
    """Monotonic."""
    bytes_before: int
    """The value of `bytes_now` when the job began."""
    records_before: int = 0
    slots: int = 0
    left: int = 0
    records: int = 0
    bytes_now: int = 0
    is_reported: bool = True
    """Whether to report it."""
    marks: deque[tuple[float, int]] = field(factory=deque)
    """(monotonic time, slots left) of the last seconds."""

    def mark(self, now_s: float) -> None:
        """Remember how much is left."""
        if not self.marks or now_s - self.marks[-1][0] >= _MARK_S:
            self.marks.append((now_s, self.left))
        while len(self.marks) > 1 and self.marks[1][0] <= now_s - _SPEED_S:
            self.marks.popleft()

    def remaining_s(self, now_s: float) -> int | None:
        """Return the remaining time at the current speed; None if it is unknown."""
        since_s, before = self.marks[0]
        if now_s - self.began_s < _UNSURE_S or before <= self.left or now_s <= since_s:
            return None
        return round(self.left * (now_s - since_s) / (before - self.left))

    def job(self, now_s: float, wall_s: float) -> Job:
        """Return the job as reported to others."""
        return Job(
            kind=self.kind,
            peers=self.peers,
            began=wall_s - (now_s - self.began_s),
            slots=self.slots,
            slots_left=self.left,
            records=self.records - self.records_before,
            bytes=self.bytes_now - self.bytes_before,
            remaining_seconds=self.remaining_s(now_s),
        )


@define(eq=False)
class Work:
    """The jobs of one node."""

    coordinator: Coordinator
    indexes: Indexes
    _progress: dict[Hashable, Progress] = field(factory=dict)

    def tick(self) -> None:
        """Called a few times a second."""
        before, self._progress = self._progress, {}
        self._initial_sync(before)
        self._comparison(before)
        self._hints(before)
        self._move(before)
        self._build(before)
        for progress in self._progress.values():
            progress.mark(self.coordinator.turn.mono_s)

    def jobs(self) -> list[Job]:
        """Return the jobs to report."""
        self.tick()
        now_s, wall_s = self.coordinator.turn.mono_s, self.coordinator.turn.now_ms / 1000
        return [progress.job(now_s, wall_s) for progress in self._progress.values() if progress.is_reported]

    def _initial_sync(self, before: Mapping[Hashable, Progress]) -> None:
        coordinator = self.coordinator
        syncs = list(coordinator.cluster.syncs) if coordinator.own.fitness.lacks_data else []
        if not syncs:
            return
        moved = sum([peer.link.received_bytes for peer in coordinator.roster.awake if peer.link is not None])
        began_s = coordinator.turn.mono_s - max(0, coordinator.turn.now_ms - coordinator.own.state_ms) / 1000
        now = before.get(INITIAL_SYNC) or Progress(INITIAL_SYNC, [], began_s, moved)
        now.peers = [sync.peer.name for sync in syncs]
        # Each peer is asked for all slots, starting at a different one. When one has sent its part, the
        # others find it already there.
        now.slots = len(set[int]().union(*[sync.slots for sync in syncs]))
        left = sum([sync.slots_left for sync in syncs]) / max(1, sum([len(sync.slots) for sync in syncs]))
        now.left = round(now.slots * left)
        now.records = max(now.records, sum([sync.records for sync in syncs]))
        now.bytes_now = max(now.bytes_now, moved)
        self._progress[INITIAL_SYNC] = now

    def _comparison(self, before: Mapping[Hashable, Progress]) -> None:
        one = self.coordinator.repair.comparison
        if one is None:
            return
        moved = one.link.received_bytes
        now = before.get(id(one)) or Progress(COMPARISON, [one.peer.name], one.began_s, moved)
        now.slots = len(one.differing) + sum(one.huge.values()) - len(one.huge) or len(one.slots)
        now.left, now.records, now.bytes_now = min(now.slots, one.slots_left), one.records, moved
        now.is_reported = bool(one.differing) or self.coordinator.turn.mono_s - one.began_s > _LONG_S
        self._progress[id(one)] = now

    def _move(self, before: Mapping[Hashable, Progress]) -> None:
        learning = self.coordinator.moves.learning
        if not learning.slots:
            return
        now = before.get(MOVE) or Progress(
            MOVE, [], self.coordinator.turn.mono_s, learning.received_bytes, learning.records
        )
        now.peers = now.peers if learning.sync is None else [learning.sync.peer.name]
        now.slots, now.left = len(learning.slots), len(learning.uncopied)
        now.records, now.bytes_now = learning.records, learning.received_bytes
        self._progress[MOVE] = now

    def _build(self, before: Mapping[Hashable, Progress]) -> None:
        """Indexes are built side by side, so the slowest one tells how long it takes."""
        building = [one for one in self.indexes.indexers.values() if one.built < 1]
        if not building:
            return
        now = before.get(BUILD) or Progress(BUILD, [], self.coordinator.turn.mono_s, 0, slots=SLOTS)
        now.left = round(SLOTS * (1 - min([one.built for one in building])))
        now.records = sum([one.index.count for one in building])
        now.bytes_now = sum([one.index.size for one in building])
        self._progress[BUILD] = now

    def _hints(self, before: Mapping[Hashable, Progress]) -> None:
        for peer in self.coordinator.roster.awake:
            if not (peer.is_open and peer.hints):
                continue
            key, done = (HINTS, peer.name), peer.hints.delivered
            now = before.get(key) or Progress(
                HINTS, [peer.name], self.coordinator.turn.mono_s, peer.hints.sent_bytes, done
            )
            now.left, now.records, now.bytes_now = len(peer.hints), done, peer.hints.sent_bytes
            now.slots = now.left + done - now.records_before
            self._progress[key] = now
