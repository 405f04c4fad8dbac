"""For tests that make a node by hand."""

from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.model import NodeState


def serve_at_once(coordinator: Coordinator) -> None:
    """Let a node serve its empty ranges without asking its peers for them."""
    coordinator.failover.set_state(NodeState.NORMAL)
    coordinator.own.data = coordinator.own.data.lacking(())
    coordinator.failover.replica_sets_changed()
