"""Whether enough nodes have a change that all of them store: of functions, indexes or users."""

from typing import TYPE_CHECKING

from trio_dynomite.coordinator.routing.levels import shortfall
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.model import Level


def why_too_few(coordinator: Coordinator, level: Level) -> str | None:
    """Return why too few nodes can store a shared change. The replicas of any range may confirm that it is
    current (`current_functions.py`), so a quorum level needs those of every range."""
    replica_sets = coordinator.table.replica_sets
    if all([replica_set.write_shortfall[level] for replica_set in replica_sets]):
        return replica_sets[0].write_shortfall[level]
    reasons = [shortfall(level, one.racks, one.local, one.writers) for one in replica_sets if level]
    return next(filter(None, reasons), None)


def confirmed(coordinator: Coordinator, level: Level, reply: bytes) -> bytes:
    """Return the reply to a change that was sent. A peer that has not answered is no longer up."""
    reason = why_too_few(coordinator, level)
    return reply if reason is None else error(f"UNKNOWN {reason}; the write may be kept")
