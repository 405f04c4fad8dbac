"""The states that an operator may put a node in."""

from typing import TYPE_CHECKING

from trio_dynomite.admin.replies import RefusedError
from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

STATES = (NodeState.NORMAL, NodeState.STANDBY, NodeState.WRITES_ONLY, NodeState.RESUMING)


def refuse_if_starting(coordinator: Coordinator) -> None:
    """Raise RefusedError while the storage is not open, since changes of state and members are stored."""
    if coordinator.own.state is NodeState.INIT:
        raise RefusedError(409, "the node is still opening its storage: try again when that is done")


def enter(coordinator: Coordinator, wanted: NodeState) -> None:
    """Request the state `wanted`, in a turn.

    NORMAL cannot be forced: the node enters it when it is synced. WRITES_ONLY and RESUMING first compare all
    data with the peers."""
    if wanted is NodeState.STANDBY:
        coordinator.failover.set_state(wanted)
    elif wanted is not NodeState.NORMAL:
        for peer in coordinator.roster.peers.values():
            peer.sync.unsync()
        coordinator.failover.set_state(wanted)
    elif coordinator.own.state is NodeState.STANDBY:
        coordinator.failover.set_state(NodeState.RESUMING)
