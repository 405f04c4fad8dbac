"""Statistics of a client: latencies of commands, state of nodes, counts of events."""

from collections.abc import Sequence
from typing import Any

from trio_dynomite.client.core import Core

QUANTILES = {"p50": 0.5, "p95": 0.95, "p99": 0.99}
EVENTS = ("connections", "connections_lost", "retries", "redirections", "hedges", "timeouts", "silent_nodes")


def quantile(buckets: Sequence[int], share: float) -> float:
    """The latency in milliseconds that this share of calls stays below, rounded up to a power of two."""
    wanted, seen = share * sum(buckets), 0
    for at, count in enumerate(buckets):
        seen += count
        if count and seen >= wanted:
            return float(2**at / 1000)
    return 0.0


def statistics(core: Core) -> dict[str, Any]:
    """The current statistics."""
    commands = {
        command.title: {
            "calls": sum(buckets),
            **{f"{name}_ms": quantile(buckets, share) for name, share in QUANTILES.items()},
        }
        for command, buckets in list(core.counts.items())
        if command.name != "question"
    }
    return {
        "commands": commands,
        "events": {name: core.events.get(name, 0) for name in EVENTS},
        "nodes": {str(node): _node(core, node) for node in list(core.directory.nodes.values())},
    }


def _node(core: Core, node: Any) -> dict[str, Any]:
    own = [link for link in core.connections.all() if link.node is node]
    return {
        "datacenter": node.location.datacenter,
        "rack": node.location.rack,
        "is_up": any(link.state.value == "up" for link in own) and node.silent is None,
        "connections": sum(link.state.value == "up" for link in own),
        "in_flight": sum(len(link.waiting) for link in own),
        "problem": node.problem,
    }
