"""The proxies of one node. `cluster/proxy.py` is the other side.

1. A proxy is no member. It is only in `Roster.proxies`, so it has no slots, hints or vote, and its clock
   counts for nothing. Each of its runs has a name of its own.
2. It has no peer port. A node calls it through a tunnel that its connection has from the beginning.
3. Only the proxy sends heartbeats. A node ends the connection after `down_after_s` of silence, and forgets a
   proxy that has not returned.
4. It takes no part in gossip or in exchanges of members. So a node tells it its **view** whenever that
   changes, and which nodes are busy.
5. Proxies have no links to each other. A node **relays** their calls.
"""

from collections.abc import Callable
from math import inf
from typing import Any

from attrs import define, field
from msgspec.structs import asdict

from trio_dynomite.cluster.connections.handshake import Handshake
from trio_dynomite.cluster.connections.heartbeats import Heartbeats
from trio_dynomite.cluster.connections.tunnels import Tunnels
from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.broadcast import Reply
from trio_dynomite.cluster.links.link import LOST, Asked, Link
from trio_dynomite.cluster.liveness.peer import Peer, make_proxy
from trio_dynomite.cluster.liveness.timekeeper import Timekeeper
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.model import Node
from trio_dynomite.protocol.calls import IsBusy, NewView, NodeCall, Relay
from trio_dynomite.protocol.messages import (
    ClusterSettings,
    Fields,
    Goodbye,
    Hello,
    Ping,
    Pong,
    Report,
    View,
    Welcome,
)

_REMEMBERED = 15
"""Times `down_after_s`: how long a proxy without a connection is known."""


@define(eq=False, repr=False)
class Proxies:
    """Welcomes the proxies of one node, and keeps them informed."""

    roster: Roster
    handshake: Handshake
    heartbeats: Heartbeats
    timekeeper: Timekeeper
    tunnels: Tunnels
    view: Callable[[], View] = field(init=False)
    settings: Callable[[], dict[str, Any]] = field(init=False)
    """As in `ClusterSettings`."""
    on_forgotten: Callable[[Peer], object] = field(init=False)
    _acceptors: dict[Peer, Acceptor] = field(factory=dict)
    """Of those that are connected."""
    _told: View | None = None
    """The view that these have."""
    _lacks_majority: bool = False

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(Relay, self._on_relay)
        self.roster.busy.on_heard = lambda name: self._tell(IsBusy(name))

    def __len__(self) -> int:
        return len(self._acceptors)

    # The handshake

    def answer(self) -> ClusterSettings | Goodbye:
        """Answer a proxy that starts."""
        if not self.roster.has_served:
            return Goodbye("it is still starting")
        return ClusterSettings(self.roster.node.name, self.settings(), self.view())

    def why_refuse(self, hello: Hello) -> str | None:
        """Why a caller cannot be a proxy of this cluster; None if it can."""
        if hello.name == self.roster.node.name or hello.name in self.roster.peers:
            return f"{hello.name!r} is the name of a node"
        admission = self.handshake.members.admission
        return admission.why_foreign(hello.protocol, hello.cluster, hello.fingerprint, is_proxy=True)

    def expect(self, name: str, datacenter: str, rack: str) -> Peer:
        """Return the proxy of this name, which may be new, and not connected yet."""
        roster = self.roster
        if (peer := roster.proxies.get(name)) is None:
            ports = {"client_port": 0, "peer_port": 0, "admin_port": 0}
            node = Node(name=name, datacenter=datacenter, rack=rack, tokens=(), host="", **ports)
            peer = roster.proxies[name] = make_proxy(node, roster.settings, roster.hints, roster.turn.mono_s)
        return peer

    def welcome(self, acceptor: Acceptor, report: Report) -> None:
        """Accept a proxy's connection, and open the link within it."""
        roster, peer, now_s = self.roster, acceptor.peer, self.roster.turn.mono_s
        self.tell_view()
        self._acceptors[peer], acceptor.heard_s = acceptor, now_s
        self._hear(acceptor, report)
        own = asdict(self.heartbeats.report(peer))
        acceptor.write(Welcome(roster.node.name, identity=self.handshake.claim(), **own))
        pipe = self.tunnels.way_back(acceptor.pipe, peer.name)
        here = roster.turn, roster.store, roster.replica.digest_of, roster.unflushed_links
        link = pipe.handler = Link(_WayBack(self, peer), peer.node, pipe, *here, is_open=True)
        peer.proxy_connected(link, acceptor.run, now_s)
        roster.log("proxy.connected", proxy=peer.name, address=peer.identity.called_from)
        if roster.has_served:
            self._told = self.view()
            roster.broadcasts.send(peer, NewView(self._told), is_ahead=True)
        roster.coordinator.link_events.peer_back(peer)

    def left(self, peer: Peer, reason: str) -> None:
        """Note that the link to a proxy has ended, and so must its connection."""
        peer.link_ended()
        peer.presence.follow_link(self.roster.turn.mono_s, is_open=False)
        self.roster.log("proxy.left", proxy=peer.name)
        self._acceptors.pop(peer).pipe.close(reason)

    # Heartbeats

    def on_ping(self, acceptor: Acceptor, ping: Ping) -> None:
        """Answer a heartbeat."""
        self._hear(acceptor, ping)
        acceptor.write(Pong.of(self.heartbeats.report(acceptor.peer)))

    def _hear(self, acceptor: Acceptor, report: Report) -> None:
        peer, now_s = acceptor.peer, self.roster.turn.mono_s
        acceptor.pinged_s = now_s
        peer.lease.pinged(now_s)
        peer.reported.take_flags(report.flags, now_s)
        if report.steady_ms is not None:  # for its deadlines
            self.timekeeper.clocks.add_reading(peer.clock, report.steady_ms, now_s, is_prompt=True)
        if peer.reported.ring_digest != report.ring_digest:
            changed_s = now_s if peer.reported.ring_digest else -inf  # its first ring is no change
            peer.rings_changed(report.ring_digest, self.roster.own.ring.digest, changed_s)

    def beat(self) -> None:
        """Give up the proxies that are silent or gone, and tell the others what has changed."""
        roster, down_after_s = self.roster, self.roster.settings.down_after_s
        then_s = roster.turn.mono_s - down_after_s
        for peer in list(roster.proxies.values()):
            if (acceptor := self._acceptors.get(peer)) is not None:
                if max(acceptor.heard_s, roster.busy.busy_s) < then_s:
                    acceptor.pipe.close("it is silent")
                elif peer.presence.heard_busy_s < roster.busy.busy_s:
                    self._confirm_busy(peer)
            elif peer.presence.since_s < roster.turn.mono_s - _REMEMBERED * down_after_s:
                del roster.proxies[peer.name]
                self.on_forgotten(peer)
        self.tell_view()

    def _confirm_busy(self, peer: Peer) -> None:
        """Find out that a proxy knows of long work here, and so still waits for its requests.

        A node shows that by answering a later ping, but a proxy gets no regular ones."""
        busy_s = self.roster.busy.busy_s

        def answered(answer: object) -> None:
            if answer is not LOST:
                peer.presence.heard_busy(busy_s)

        self.roster.broadcasts.send(peer, IsBusy(self.roster.node.name), answered, is_ahead=True)

    def follow_majority(self) -> None:
        """End the connections once when this node loses the majority, which the proxies may still reach.

        They then find the outcomes of their requests as after any failure, and return with its new report."""
        roster, lacked = self.roster, self._lacks_majority
        self._lacks_majority = bool(roster.proxies) and roster.lacks_majority()
        if self._lacks_majority and not lacked and roster.settings.writes_quorums:
            for acceptor in list(self._acceptors.values()):
                acceptor.pipe.close("this node has lost the majority")

    def extend_deadlines(self, late_s: float) -> None:
        """Give the proxies more time, after this node was paused for `late_s`."""
        for acceptor in self._acceptors.values():
            acceptor.heard_s = min(self.roster.turn.mono_s, acceptor.heard_s + late_s)

    # Calls

    def tell_view(self) -> None:
        """Send this node's view, if it has changed. Before a node has served, its ring may be a guess."""
        if self._acceptors and self.roster.has_served and (view := self.view()) != self._told:
            self._told = view
            self._tell(NewView(view))

    def _tell(self, call: NodeCall) -> None:
        for peer in self._acceptors:
            self.roster.broadcasts.send(peer, call, is_ahead=True)

    def _on_relay(self, acceptor: Acceptor, relay: Relay, answer: Reply) -> None:
        if (call := relay.call()) is None:
            answer([])
        else:
            others = [peer for peer in self._acceptors if peer is not acceptor.peer]
            self.roster.broadcasts.send_each(others, call, answer)


@define(eq=False, repr=False)
class _WayBack:
    """The owner of the link to a proxy, which carries only calls."""

    proxies: Proxies
    peer: Peer

    def ping(self) -> None:
        """Tell the proxy of a new state."""
        assert self.peer.link is not None
        self.peer.link.outbox.write(Ping.of(self.proxies.heartbeats.report(self.peer), None).encoded())

    def handle(self, message: Fields) -> None:
        """As in `LinkOwner`."""
        if isinstance(message, Pong) and self.peer.link is not None:
            self.peer.link.ponged_s = self.proxies.roster.turn.mono_s

    def closed(self, reason: str) -> None:
        """As in `LinkOwner`."""
        self.proxies.left(self.peer, reason)

    def unanswered(self, asked: list[Asked]) -> None:
        """Fail the calls."""
        for one in asked:
            one.answer(LOST)

    def rejected(self, *effects: Any) -> None:
        """A proxy gets no effects."""

    unacknowledged = rejected
