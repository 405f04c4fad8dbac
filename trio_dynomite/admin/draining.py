"""Draining: other nodes become primary, running requests finish, and peers get the last writes."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

import trio

from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.coordinator.engine import Engine

_POLL_S, _REPAIR_POLL_S = 0.01, 0.1
_FAREWELL_S = 0.6
"""How long to wait until every peer has learned that we leave and has nothing more on its way."""


async def drain(engine: Engine, turn: Callable[..., object], *, repair_s: float = inf) -> None:
    """Enter STANDBY, and wait until `is_drained`. Requests of connected clients are then forwarded.

    Peers do not sync with a node in STANDBY. So it first waits up to `repair_s` for those `to_repair`."""
    if peers := to_repair(engine):
        engine.log("drain.waiting", peers=[peer.name for peer in peers], reason="hints were dropped")
    with trio.move_on_after(repair_s):
        while to_repair(engine):
            turn(lambda: hurry_repair(engine))
            await trio.sleep(_REPAIR_POLL_S)
    turn(lambda: engine.set_state(NodeState.STANDBY))
    start_s = engine.turn.mono_s
    with trio.move_on_after(_FAREWELL_S):
        while not engine.roster.have_heard_since(start_s):
            await trio.sleep(_POLL_S)  # the hub has no event for it
    while not is_drained(engine):
        await trio.sleep(_POLL_S)
    turn()


def to_repair(engine: Engine) -> list[Peer]:
    """Return the peers that lack writes which would end with this node, and can get them only by repair."""
    if engine.own.state is not NodeState.NORMAL:
        return []
    peers = engine.roster.peers.values()
    return [peer for peer in peers if peer.is_serving and peer.has_same_ring and _lost_hints(engine, peer)]


def hurry_repair(engine: Engine) -> None:
    """Ask for the next comparison with the peers `to_repair`. One fails while the peer is still syncing."""
    if engine.repair.comparison is None:
        for peer in to_repair(engine):
            engine.repair.hurry(peer)


def is_drained(engine: Engine) -> bool:
    """Whether requests have ended, the storage has confirmed them, and connected peers have all writes."""
    gate = engine.store.gate
    if engine.load.in_flight or (gate is not None and gate.made != gate.safe):
        return False
    return not any(_awaits_writes(engine, peer) for peer in engine.roster.peers.values())


def left_behind(engine: Engine) -> list[str]:
    """Return the names of the connected peers that may lack writes which end with this node."""
    if engine.roster.identity.is_durable:
        return []
    peers = engine.roster.peers.values()
    return [peer.name for peer in peers if _awaits_writes(engine, peer) or _lost_hints(engine, peer)]


def _awaits_writes(engine: Engine, peer: Peer) -> bool:
    if peer.link is None or not peer.link.is_open:
        return False
    return bool(peer.link.unacked_bytes or (peer.hints and not engine.roster.delivery.outlasts_stop(peer)))


def _lost_hints(engine: Engine, peer: Peer) -> bool:
    can_repair = peer.is_open and engine.store.capabilities.can_list
    return can_repair and peer.hints.is_incomplete and not engine.roster.identity.is_durable
