"""Draining: other nodes become primary, running requests finish, and peers get the last writes."""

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
    """Enter STANDBY, and wait until `is_drained`. Requests of connected clients are then forwarded."""
    turn(lambda: engine.set_state(NodeState.STANDBY))
    start_s = engine.turn.mono_s
    with trio.move_on_after(_FAREWELL_S):
        while not engine.roster.have_heard_since(start_s):
            await trio.sleep(_POLL_S)  # the hub has no event for it
    while not is_drained(engine):
        await trio.sleep(_POLL_S)
    turn()


def is_drained(engine: Engine) -> bool:
    """Whether all requests have ended, the storage has confirmed them, and connected peers have all writes.

    Hints in files need not be delivered: they outlast a stop."""
    gate = engine.store.gate
    if engine.load.in_flight or (gate is not None and gate.made != gate.safe):
        return False
    return not any(
        peer.link.unacked_bytes or (peer.hints and not peer.hints.is_logged)
        for peer in engine.roster.peers.values()
        if peer.link is not None and peer.link.is_open
    )
