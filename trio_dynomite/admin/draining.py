"""Draining: other nodes become primary, running requests finish, and peers get the last writes."""

from collections.abc import Callable, Iterator
from functools import partial
from math import inf
from typing import TYPE_CHECKING

import trio

from trio_dynomite.model import NodeState
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.connection.connection import Connection
    from trio_dynomite.server.server import Server

_POLL_S, _REPAIR_POLL_S = 0.01, 0.1
_FAREWELL_S = 0.6
"""How long to wait until every peer has learned that we leave and has nothing more on its way."""
_LAST_REPLIES_S = 0.5
"""A client that does not read delays a stop no longer."""
_PATIENCE_S = 10.0
"""How long to wait for what is not needed, such as the repair of a peer if another replica has all."""


async def drain(
    coordinator: Coordinator,
    turn: Callable[..., object],
    *,
    repair_s: float = inf,
    stopping: Server | None = None,
) -> list[str]:
    """Enter STANDBY, and wait until `is_drained`. Requests of connected clients are then forwarded.

    Peers rarely sync with a node in STANDBY. So it first waits up to `repair_s` for those `to_serve`.
    A `stopping` server runs no request that it may not answer: clients such as redis-py would repeat it.
    Returns the peers that are `left_behind` all the same."""
    if peers := dict.fromkeys([*to_serve(coordinator), *to_repair(coordinator)]):
        coordinator.log("drain.waiting", peers=[peer.name for peer in peers], reason="they may lack data")
    patient_until_s = trio.current_time() + _PATIENCE_S
    with trio.move_on_after(repair_s):
        while to_serve(coordinator) or (to_repair(coordinator) and trio.current_time() < patient_until_s):
            turn(lambda: hurry_repair(coordinator))
            await trio.sleep(_REPAIR_POLL_S)
    turn(lambda: coordinator.failover.set_state(NodeState.STANDBY))
    start_s = coordinator.turn.mono_s
    with trio.move_on_after(_FAREWELL_S):
        while not coordinator.cluster.heartbeats.have_heard_since(start_s):
            await trio.sleep(_POLL_S)  # the hub has no event for it
    if stopping is not None:
        turn(partial(stopping.pause.begin, inf, is_for_all=True))
    request_s = coordinator.deadlines.patience_s
    drained_s = (coordinator.turn.now_ms - coordinator.own.state_ms) / 1000
    # A repeated drain does not wait for a long request timeout anew.
    with trio.move_on_after(max(request_s - drained_s, min(request_s, _PATIENCE_S))):
        # A new owner reads this node also in STANDBY, and then reports that it has the data.
        while not is_drained(coordinator) or _successors(coordinator, partial(_takes_over, coordinator)):
            await trio.sleep(_POLL_S)
    if stopping is not None:
        await _dismiss_clients(stopping, turn)
    # A busy node may never be idle. By now, it only passes on new requests and the writes of other nodes.
    gate, start_s = coordinator.store.gate, coordinator.turn.mono_s
    made = 0 if gate is None else gate.made
    called_s: dict[Peer, float] = {}
    while (
        _calls_cut_off(coordinator, turn, called_s)
        or (gate is not None and gate.safe < made)
        or _awaited(coordinator, start_s)
    ):
        await trio.sleep(_POLL_S)
    turn()
    return left_behind(coordinator, start_s)


async def finish_requests(server: Server, turn: Callable[..., object]) -> None:
    """The stop of a proxy: run no more requests, answer those under way, and close the connections."""
    turn(partial(server.pause.begin, inf, is_for_all=True))
    with trio.move_on_after(max(0.0, server.settings.timeouts.stop - _LAST_REPLIES_S)):
        while server.coordinator.load.in_flight or server.coordinator.messages.is_busy:
            await trio.sleep(_POLL_S)
    await _dismiss_clients(server, turn)


async def _dismiss_clients(server: Server, turn: Callable[..., object]) -> None:
    """Close each connection when it has its replies. That takes one turn: a blocked pop may still run."""

    def is_answered(connection: Connection) -> bool:
        is_busy = server.coordinator.load.in_flight or server.coordinator.blocking.is_taking(connection)
        return not (is_busy or server.has_replies(connection))

    def close(*, is_late: bool) -> None:
        for answered in list(filter(is_answered, server.connections.of_redis.values())):
            server.say_goodbye(answered)
        for connection in list(server.connections.by_id.values()):
            if is_late or is_answered(connection):
                connection.pipe.close_when_sent()

    with trio.move_on_after(_LAST_REPLIES_S):
        while server.connections.by_id:
            turn(partial(close, is_late=False))
            await trio.sleep(_POLL_S)
    turn(partial(close, is_late=True))


def _calls_cut_off(
    coordinator: Coordinator, turn: Callable[..., object], called_s: dict[Peer, float]
) -> bool:
    """Call each peer that is `_cut_off` once, and return whether one may still answer.

    What is known of it is as old as the last attempt. Since then, it may have returned or ended."""
    peers, now_s = dict.fromkeys(_cut_off(coordinator)), trio.current_time()
    for peer in peers:
        if peer not in called_s:
            called_s[peer] = now_s
            turn(partial(coordinator.roster.on_called, peer))
    return any([now_s < called_s[peer] + coordinator.roster.settings.down_after_s for peer in peers])


def to_serve(coordinator: Coordinator) -> list[Peer]:
    """Return the peers that need this node in service to get data of which it may have the only copy."""
    if coordinator.own.state is not NodeState.NORMAL:
        return []
    peers, repaired = _successors(coordinator, partial(_lacks_data, coordinator)), to_repair(coordinator)
    return [peer for peer in peers if peer.reported.state.is_warming or peer in repaired]


def to_repair(coordinator: Coordinator) -> list[Peer]:
    """Return the peers that lack writes which would end with this node, and can get them only by repair."""
    if coordinator.own.state is not NodeState.NORMAL:
        return []
    peers = coordinator.roster.peers.values()
    return [
        peer
        for peer in peers
        if peer.is_serving and peer.reported.has_same_ring and _lost_hints(coordinator, peer)
    ]


def hurry_repair(coordinator: Coordinator) -> None:
    """Ask for the next comparison with the peers `to_repair`. One fails while the peer is still syncing."""
    if coordinator.repair.comparison is None:
        for peer in to_repair(coordinator):
            coordinator.repair.hurry(peer)


def is_drained(coordinator: Coordinator) -> bool:
    """Whether requests have ended, the storage has confirmed them, and peers have all writes and messages."""
    gate = coordinator.store.gate
    is_busy = coordinator.load.in_flight or coordinator.messages.is_busy
    return not (is_busy or (gate is not None and gate.made != gate.safe) or _awaited(coordinator))


def left_behind(coordinator: Coordinator, before_s: float = inf) -> list[str]:
    """Return the names of the peers that may lack data of which the only copy ends with this node.

    Writes that were sent after `before_s` do not count."""

    def lacks(peer: Peer) -> bool:
        return _awaits_writes(coordinator, peer, before_s) or _lacks_data(coordinator, peer)

    return sorted({peer.name for peer in [*_successors(coordinator, lacks), *_cut_off(coordinator)]})


def _cut_off(coordinator: Coordinator) -> Iterator[Peer]:
    """Yield the nodes of the replica sets on which all that may be running are unreachable and lack writes.

    Functions are on all nodes, so for them, all peers are the replicas."""
    if coordinator.cluster.identity.is_durable:
        return
    running = dict.fromkeys(
        [one for one in coordinator.roster.peers.values() if one.is_open or not _has_ended(one)]
    )
    if all([peer.common.lacks_libraries for peer in running]):
        yield from running
    for replica_set in coordinator.table.replica_sets:
        peers = [peer for peer in replica_set.everywhere() if peer in running]
        behind = [peer for peer in peers if not peer.is_open and (peer.hints or peer.hints.is_incomplete)]
        if replica_set.is_replica and behind == peers:
            yield from peers


def _has_ended(peer: Peer) -> bool:
    return peer.presence.was_refused or peer.presence.is_unnamed or peer.reported.state is NodeState.STANDBY


def _successors(coordinator: Coordinator, lacks: Callable[[Peer], bool]) -> list[Peer]:
    """Return the peers that lack something, of replica sets in which no connected node has everything."""
    roster, here = coordinator.roster, coordinator.node.datacenter
    if coordinator.cluster.identity.is_durable:
        return []
    behind = [peer for peer in roster.peers.values() if peer.is_open and lacks(peer)]
    found: set[Peer] = set()
    for replica_set in coordinator.table.replica_sets if behind else ():
        if coordinator.node.name in replica_set.holders:  # a new owner copies from the former ones
            peers = [peer for peer in replica_set.everywhere() if peer.is_open]
            # Another datacenter gets its writes through one of its nodes.
            far = {
                peer.node.datacenter for peer in peers if _awaits_writes(coordinator, peer) and peer in behind
            }
            if all([peer in behind or peer.node.datacenter in far - {here} for peer in peers]):
                found.update(peers)
    return [peer for peer in behind if peer in found]


def _awaited(coordinator: Coordinator, before_s: float = inf) -> list[Peer]:
    """Return the peers that must still acknowledge writes. One with a full disk counts only as last copy."""
    peers = [
        peer for peer in coordinator.roster.peers.values() if _awaits_writes(coordinator, peer, before_s)
    ]
    last = [] if all([peer.acknowledges for peer in peers]) else left_behind(coordinator, before_s)
    return [peer for peer in peers if peer.acknowledges or peer.name in last]


def _awaits_writes(coordinator: Coordinator, peer: Peer, before_s: float = inf) -> bool:
    if peer.link is None or not peer.link.is_open:
        return False
    if peer.link.unacked_bytes and peer.link.lag_s(before_s) >= 0:
        return True
    return bool(peer.hints and not coordinator.cluster.delivery.outlasts_stop(peer))


def _lacks_data(coordinator: Coordinator, peer: Peer) -> bool:
    """Whether a peer may lack data that only a sync or a repair brings."""
    # After a change of the ring, this node lacks data for a while, also if it only gives slots away.
    is_needed = coordinator.roster.has_served and peer.reported.state.is_warming
    may_give = is_needed or not coordinator.own.fitness.lacks_data
    is_copying = (may_give and peer.reported.fitness.lacks_data) or _takes_over(coordinator, peer)
    return _lost_hints(coordinator, peer) or (is_copying and coordinator.store.key_count(0, SLOTS - 1) > 0)


def _takes_over(coordinator: Coordinator, peer: Peer) -> bool:
    """Whether a peer that serves has got slots of this node, and has not said that it has their data."""
    if not (coordinator.roster.has_served and peer.is_serving) or peer.is_source:
        return False
    given = [
        one
        for one in coordinator.table.replica_sets
        if not one.is_replica and coordinator.node.name in one.holders
    ]
    return any([peer.name in replica_set.unsynced for replica_set in given])


def _lost_hints(coordinator: Coordinator, peer: Peer) -> bool:
    can_repair = peer.is_open and coordinator.roster.settings.copies
    return can_repair and peer.hints.is_incomplete and not coordinator.cluster.identity.is_durable
