"""Apply changes: a peer connects, disconnects or changes its state, or the members of the cluster change.

A change of the members is applied in one turn (`adopt`). A node that has not served yet knows no former ring:
it takes that of the nodes that serve.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from trio_dynomite.coordinator.routing.table import make_routes
from trio_dynomite.model import Node, NodeState
from trio_dynomite.topology.view import View

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.coordinator.routing.table import RouteTable
    from trio_dynomite.peers.peer import Peer


def routes_changed(engine: Engine) -> None:
    """Update all routes after a peer connected, disconnected or changed its state."""
    table = engine.table
    table.refresh(engine.node.name, engine.own)
    primaries = [engine.node.name if route.is_primary else route.primary_name for route in table.routes]
    if primaries != engine.own.primaries:
        _primaries_changed(engine, primaries)
    retry_all(engine)


def _primaries_changed(engine: Engine, primaries: list[str]) -> None:
    engine.own.view_number += 1
    engine.own.primaries = primaries
    for route, primary in zip(engine.table.routes, primaries, strict=True):
        route.note_primary(primary, engine.own.view_number)
    for peer in engine.roster.peers.values():
        peer.synced = False
    synced(engine)
    engine.roster.report_state()


def synced(engine: Engine) -> None:
    """Check which routes are ready, after this node has read a peer's records, or a peer's agreement has
    changed."""
    for route in engine.table.routes:
        route.check_ready()
    retry_all(engine)


def retry_all(engine: Engine) -> None:
    """Try again what waits: something may be possible now."""
    engine.turn.soon(engine.parking.retry)
    engine.turn.soon(engine.blocking.reroute)


def set_table(engine: Engine, table: RouteTable) -> None:
    """Use this route table from now on.

    Effects that were written before go to the former replicas. If the ring is another one, all agreements
    between replicas are void, and whatever waits is routed again."""
    engine.sender.send_all()
    held = engine.replica.own_slots()
    is_same = table.view.ring == engine.table.view.ring
    kept = set(table.routes)
    for route in engine.table.routes:
        if route not in kept:
            route.retire()
    engine.table.become(table)
    engine.own.view = table.view
    engine.replica.forget_shared()
    if not is_same:
        engine.own.has_all_data = False
        engine.replica.regained |= engine.replica.own_slots() - held
        engine.read_your_writes.forget()
        engine.repair.ring_changed()
        engine.own.primaries = []
        engine.roster.ring_changed()
    routes_changed(engine)


def adopt(engine: Engine, nodes: list[Node]) -> None:
    """Use these nodes as the members of the cluster; this node is one of them."""
    roster, me = engine.roster, engine.node.name
    joined = [roster.make_peer(node) for node in nodes if node.name not in (me, *roster.peers)]
    names = {node.name for node in nodes}
    left = [peer for name, peer in roster.peers.items() if name not in names]
    for peer in left:
        del roster.peers[peer.name]
    roster.peers.update({peer.name: peer for peer in joined})
    for node in nodes:
        if node.name != me:
            roster.peers[node.name].node = node
    view = _view(engine, nodes, engine.table.view.epoch + 1)
    set_table(engine, make_routes(view, engine.node, roster.peers, engine.keyspace, _before(engine, nodes)))
    changes = {"joined": [peer.name for peer in joined], "left": [peer.name for peer in left]}
    engine.log("ring.adopted", epoch=view.epoch, members=len(nodes), ring=f"{view.ring:x}", **changes)
    for peer in joined:
        roster.members.on_joined(peer)
    for peer in left:
        _let_go(engine, peer)


def _view(engine: Engine, nodes: list[Node], epoch: int) -> View:
    return View.of(nodes, engine.table.view.partitioner, epoch, spread=engine.roster.settings.spreads)


def _before(engine: Engine, nodes: list[Node]) -> RouteTable | None:
    """Return the route table of the former ring."""
    if engine.roster.has_served:
        return engine.table
    members = engine.roster.members
    serving = [node for node in nodes if members.state_of(members.known[node.name]) is NodeState.NORMAL]
    if not any(node.tokens for node in serving):
        return None
    return make_routes(_view(engine, serving, 0), engine.node, engine.roster.peers, engine.keyspace)


def _let_go(engine: Engine, peer: Peer) -> None:
    """Remove a peer that has left the cluster, and its hints."""
    if peer.link is not None:
        peer.link.close("it was forgotten")
    for acceptor in list(engine.roster.acceptors):
        if acceptor.peer is peer:
            acceptor.pipe.close("it was forgotten")
    peer.fail_unanswered(engine.turn.mono_s, is_gone=True)
    peer.hints.clear()
    engine.roster.members.on_left(peer)
