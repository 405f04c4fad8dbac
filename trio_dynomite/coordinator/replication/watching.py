"""How a primary waits for its last writes in one round of WAIT (`wait.py`) or WAITAOF (`synced.py`)."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn


@define(eq=False)
class WaitRound:
    """Counts after each acknowledgement, and answers once: when the count is enough, or at the timeout."""

    turn: Turn
    parking: Parking
    need: int
    until_s: float
    answer: Callable[[Any], None]
    batches: dict[ReplicaSet, Batch] = field(factory=dict, init=False)
    """The last batch on each replica set."""
    _is_over: bool = field(default=False, init=False)

    def count(self) -> tuple[Any, bool]:
        """Return the answer as of now, and whether it is enough."""
        raise NotImplementedError

    def follow(self, replica_set: ReplicaSet, acks: Iterable[int]) -> None:
        """Hurry the last batch of a replica set, and look when it has these numbers of acknowledgements."""
        has_more = len(replica_set.batch.effects) > 0
        batch = self.batches[replica_set] = replica_set.batch if has_more else replica_set.sent
        batch.is_urgent = batch.is_urgent or has_more
        if has_more or batch.outstanding:
            batch.waiting += [(need, self, b"") for need in acks]

    def done(self, reply: bytes) -> None:
        """Look again: a batch has the acknowledgements, or never will."""
        self.look()

    def poll(self) -> None:
        """Look now, and again until it has answered."""
        self.look()
        if not self._is_over:
            self.parking.call(self.poll)

    def look(self) -> None:
        """Answer if the count is enough, or at the timeout."""
        if self._is_over:
            return
        found, is_enough = self.count()
        if is_enough or self.turn.mono_s >= self.until_s:
            self._is_over = True
            self.answer(found)
