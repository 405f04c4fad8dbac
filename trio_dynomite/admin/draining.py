"""Draining: other nodes become primary, and running requests finish."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

import trio

from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine

_POLL_S = 0.01
_FAREWELL_S = 0.6
"""How long to wait until every peer has learned that we leave and has nothing more on its way."""


async def drain(engine: Engine, turn: Callable[..., object]) -> None:
    """Enter STANDBY, and wait for running requests. Requests of connected clients are then forwarded."""
    turn(lambda: engine.set_state(NodeState.STANDBY))
    start_s = engine.turn.mono_s
    with trio.move_on_after(_FAREWELL_S):
        while not engine.roster.have_heard_since(start_s):
            await trio.sleep(_POLL_S)  # the hub has no event for it
    while engine.load.in_flight or unacknowledged(engine):
        await trio.sleep(_POLL_S)
    turn()


def unacknowledged(engine: Engine) -> int:
    """Bytes that peers have not acknowledged, and replies that the storage has not confirmed."""
    links = [peer.link for peer in engine.roster.peers.values() if peer.link is not None]
    gate = engine.store.gate
    waiting = 0 if gate is None else gate.made - gate.safe
    return waiting + sum(link.unacked_bytes for link in links if link.is_open)
