"""For tests that make a node by hand."""

from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.model import NodeState


def serve_at_once(engine: Engine) -> None:
    """Let a node serve its empty ranges without asking its peers for them."""
    engine.failover.set_state(NodeState.NORMAL)
    engine.own.data = engine.own.data.lacking(())
    engine.failover.routes_changed()
