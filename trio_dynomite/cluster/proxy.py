"""A proxy is a node without slots, storage or vote. `connections/proxies.py` is the side of the nodes.

It has the parts of any node, and so forwards, queries outcomes and blocks like one that owns no key. But:

1. It keeps a link to every node, and gets their calls within these links.
2. It neither founds nor changes anything. It adopts the ring of a node whole (`choose_ring`).
3. It serves when a serving node has sent the users and scripts.
4. Its time is that of the nodes (`liveness/proxy_time.py`).
"""

from collections.abc import Callable, Iterable
from typing import Any

from msgspec.structs import asdict

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.connections.handshake import Handshake
from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.broadcast import Reply
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.cluster.liveness.proxy_time import ProxyTimekeeper
from trio_dynomite.cluster.map.known_map import is_later
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import Member
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.calls import IsBusy, NewView, NodeCall, Relay
from trio_dynomite.protocol.frames import PROTOCOL
from trio_dynomite.protocol.messages import Claim, Hello, Report, View, Welcome

_CONNECTING_S = 0.5
"""How long a starting proxy waits for the other nodes, when one serves."""


def choose_ring(own: View, others: Iterable[View]) -> View:
    """Return the view whose ring a proxy uses next. `others` are those of the connected nodes.

    A later cluster map wins. Otherwise, the proxy keeps its ring while any node has it: a node that returns
    may have an old one, but so has a cluster in memory that has begun again."""
    views = list(others)
    best = own if not views or any([_ring_of(one) == _ring_of(own) for one in views]) else views[0]
    for view in views:
        if is_later(view.cluster_map, best.cluster_map):
            best = view
    return best


def _ring_of(view: View) -> object:
    return view.members, view.spreads, view.cluster_map


def most_common[T](own: T, others: list[T]) -> T:
    """Return the value that most nodes have; in a tie, the proxy keeps its own."""
    return max([own, *others], key=others.count)


def choose_node(roster: Roster, peers: Iterable[Peer]) -> Peer | None:
    """Return the node that passes on a call: of the nearest that serve, the one that was heard last."""
    heard_s = {peer: peer.link.heard_s for peer in peers if peer.link is not None and peer.is_serving}
    return min(
        heard_s, key=lambda peer: (roster.is_far(peer), peer.reported.rank, -heard_s[peer]), default=None
    )


class ProxyHandshake(Handshake):
    """A proxy has no data, and so nothing to claim but its run."""

    def claim(self, caller: Peer | None = None, *, callee: str | None = None) -> list[Any]:
        """As in `Handshake`."""
        return Claim(self.identity.run).packed()

    def hello(self, peer: Peer, report: Report) -> Hello:
        """Name no member, since a proxy is none."""
        settings, node = self.roster.settings, self.roster.node
        who = PROTOCOL, settings.cluster, settings.fingerprint, node.name, node.datacenter, node.rack
        return Hello(*who, identity=self.claim(), **asdict(report))

    def why_not_welcome(self, peer: Peer, welcome: Welcome, claim: Claim) -> str | None:
        """Take any cluster of this name while none is connected, as a client of Redis would."""
        if not any([one.is_open for one in self.roster.awake]):
            self.identity.founders = frozenset()
        return super().why_not_welcome(peer, welcome, claim)

    def met(self, peer: Peer, claim: Claim) -> None:
        """As in `Handshake`."""
        peer.identity.meet(claim.run, claim.data)
        self.identity.founders = self.identity.founders or claim.founders

    @property
    def news(self) -> object:
        """A proxy has none."""
        return None


class ProxyCluster(Cluster):
    """The parts of a proxy that deal with the nodes."""

    _handshake, _timekeeper = ProxyHandshake, ProxyTimekeeper

    def __init__(self, roster: Roster, known: dict[str, Member], view: View) -> None:
        super().__init__(roster, known)
        self.view = view
        """What it follows now."""
        self.on_view: Callable[[View], None] = lambda before: None
        """Called when that has changed."""
        self._views: dict[Peer, View] = {}
        self._served_s: float | None = None
        """Since when a node serves it, during its start."""
        roster.broadcasts.relay = self._relay
        roster.broadcasts.listen_late(NewView, self._on_view)
        roster.broadcasts.listen(IsBusy, lambda call: roster.busy.hear(call.node))
        self.heartbeats.ring_differs = lambda peer: None  # its view follows

    def state_changed(self) -> None:
        """As in `Cluster`."""
        if self.roster.own.state is NodeState.JOINING:
            self.detector.begin()
            self.members.table.follow_view(self.view.cluster_map)
        self.roster.has_served |= self.roster.own.state is NodeState.NORMAL
        self.timekeeper.advance_clock()

    def _link_opened(self, peer: Peer) -> None:
        assert peer.link is not None
        self._views.pop(peer, None)
        pipe = self.tunnels.way_back(peer.link.pipe, peer.name)
        pipe.handler = incoming = self.callers.accept(pipe)
        incoming.serve(peer, peer.reported.run).pinged_s = self.roster.turn.mono_s
        peer.lease.pinged(self.roster.turn.mono_s)
        self.detector.link_opened(peer)
        peer.sync.unsync()
        self.roster.coordinator.link_events.peer_back(peer)

    def _beat(self) -> None:
        self.heartbeats.beat()
        self.tunnels.beat()
        self._follow_nodes()

    def _look_at_data(self) -> None:
        roster, now_s = self.roster, self.roster.turn.mono_s
        is_starting = roster.own.state.is_warming  # not only JOINING: a change of the ring begins syncs
        if is_starting and any([peer.is_serving and peer.common.has_arrived for peer in self._views]):
            self._served_s = now_s if self._served_s is None else self._served_s
            is_connecting = any([peer.presence.liveness is Liveness.LIMBO for peer in roster.awake])
            if not is_connecting or now_s > self._served_s + _CONNECTING_S:
                roster.coordinator.failover.set_state(NodeState.NORMAL)

    # Views

    def _on_view(self, acceptor: Acceptor, call: NewView, answer: Reply) -> None:
        answer(1)
        self._views[acceptor.peer] = call.view
        self.roster.turn.soon(self._follow_nodes)  # the new ring may end this connection

    def _follow_nodes(self) -> None:
        self._views = {peer: view for peer, view in self._views.items() if peer.is_open}
        self.follow(list(self._views.values()))

    def follow(self, views: list[View]) -> None:
        """Take what these nodes tell."""
        before = self.view
        ring = choose_ring(before, views)
        levels = most_common(before.levels, [one.levels for one in views])
        users = most_common(before.users, [one.users for one in views])
        eviction = {
            name: most_common(value, [one.eviction.get(name, value) for one in views])
            for name, value in before.eviction.items()
        }
        self.view = View(ring.members, ring.spreads, ring.cluster_map, levels, users, eviction)
        if (ring.members, ring.spreads) != (before.members, before.spreads):
            self._adopt(ring)
        if _ring_of(ring) != _ring_of(before):
            self.members.table.follow_view(ring.cluster_map)
        if self.view != before:
            self.on_view(before)

    def _adopt(self, view: View) -> None:
        roster, table = self.roster, self.members.table
        roster.settings.spreads, nodes = view.spreads, [*view.nodes, roster.node]
        table.known.clear()
        table.known.update({node.name: Member.of(node, 0) for node in nodes})
        table.adopt(nodes)

    # Other proxies

    def _relay(self, call: NodeCall, answer: Callable[[list[Any]], None]) -> None:
        """Have a node make a call; another one, if that fails."""

        def answered(answers: Any) -> None:
            if isinstance(answers, list):
                answer(answers)
            else:
                self._relay(call, answer)

        if (via := choose_node(self.roster, self._views)) is not None:
            self.roster.broadcasts.send(via, Relay(*call.entry(0).args), answered)
        else:
            answer([])
