"""The parts that locks need. A cache has none of them, since it may lose the record of a lock."""

from attrs import frozen

from trio_dynomite.coordinator.locks.participant import Participant
from trio_dynomite.coordinator.locks.recalls import Recalls
from trio_dynomite.coordinator.locks.spanning import Spanning
from trio_dynomite.coordinator.locks.txn_coordinator import TxnCoordinator


@frozen(eq=False)
class Locks:
    """The roles of one node in requests on keys of several primaries."""

    spanning: Spanning
    txn_coordinator: TxnCoordinator
    participant: Participant
    recalls: Recalls

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return self.txn_coordinator.is_busy or self.recalls.is_busy

    def tick(self) -> None:
        """Do the periodic work."""
        self.txn_coordinator.tick()
        self.recalls.tick()
        self.participant.trails.tick()
