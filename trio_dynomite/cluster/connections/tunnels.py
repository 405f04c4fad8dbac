"""Tunnels: a link that cannot be opened runs within connections that work.

The link is the same as any other, so requests, replication, locks and messages need no rules of their own.

1. A node takes a tunnel when its direct link has failed, or is silent for as long as a lease. So the tunnel
   is there before the peer would be down, and no primary changes.
2. A peer whose own link works **offers** one within that link. So a firewall that passes only the calls of
   one side cannot make two nodes disagree about who is up.
3. A node also asks for one through a node of its datacenter that reaches both ends. That node vouches for
   the caller's name.
4. Only links that have lasted for a while, and are answered, carry tunnels. So none opens to a node that
   hangs, or between nodes that are just connecting after a start or a partition.
5. A tunnel ends with any link that carries it. A peer that has refused a node gets none.
6. The direct link replaces it only after the peer has answered a **knock**. A network can accept connections
   and pass no data, and each attempt would then stall the link.
7. While a node replaces a link by a tunnel, or a tunnel by a link, requests that need the peer wait
   (`Peer.is_returning`).
"""

from collections import deque
from collections.abc import Callable
from functools import partial

from attrs import define, field

from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.broadcast import Reply
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.links.tunnel import Splice, TunnelPipe
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.protocol.calls import Reaches
from trio_dynomite.protocol.messages import Knock, OpenTunnel, Tunnelled
from trio_dynomite.protocol.pipe import Handler, PeerPipe, Pipe

_ASKED_MAX = 4
"""So many peers are asked with one heartbeat."""


@define(eq=False, repr=False)
class Tunnels:
    """The tunnels that begin at one node, end there, or pass through it."""

    roster: Roster
    open_link: Callable[[Peer, TunnelPipe], Link] = field(init=False)
    accept: Callable[[TunnelPipe, str], Handler] = field(init=False)
    """Serves a connection of the node with this name."""
    is_on: bool = True
    """The simulator turns them off, so that a cut link stays cut."""
    _pipes: dict[tuple[PeerPipe, int], TunnelPipe] = field(factory=dict)
    """By their carrier and number."""
    _numbers: int = 0
    _beats: int = 0

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(Reaches, self._on_reaches)
        self.roster.neighbours.holders.append(self._hold_links)

    # At the caller

    def beat(self) -> None:
        """Ask who reaches the peers that this node does not."""
        lost = [*filter(self._wants_tunnel, self.roster.awake)]
        if not lost:
            return
        self._beats += 1
        able = deque(
            [one for one in self.roster.awake if self._may_carry(one) and not self.roster.is_far(one)]
        )
        able.rotate(self._beats)
        for peer in lost:
            sharing = {name for names in self.roster.groups_of(peer.node) for name in names}
            for via in sorted(able, key=lambda one: one.name not in sharing)[:_ASKED_MAX]:
                self.roster.broadcasts.send(via, Reaches(peer.name), partial(self._open, peer, via))

    def _is_lost(self, peer: Peer) -> bool:
        if peer.identity.refusal or peer.is_tunnelled or peer.is_asleep:
            return False
        if peer.is_up:
            heard_s = peer.presence.since_s if peer.link is None else peer.link.heard_s
            heard_s = max(heard_s, self.roster.busy.busy_s)  # a busy node sends no pings
            return self.roster.turn.mono_s - heard_s > self.roster.settings.lease_s
        return peer.is_down or self._is_unanswered(peer)

    def _wants_tunnel(self, peer: Peer) -> bool:
        """Whether its link is lost, and no direct one is about to open, which a tunnel would replace."""
        then_s = self.roster.turn.mono_s - 2 * self.roster.settings.heartbeat_s
        return self._is_lost(peer) and (peer.link is None or peer.link.heard_s <= then_s)

    def _may_carry(self, peer: Peer) -> bool:
        roster, link = self.roster, peer.link
        if link is None or not link.is_open or link.via not in ("", peer.name):
            return False
        then_s = roster.turn.mono_s - roster.settings.lease_s
        return self.is_on and peer.presence.since_s < then_s < link.heard_s

    def _open(self, peer: Peer, via: Peer, reaches: object) -> None:
        if reaches is True and via.link and self._is_lost(peer) and peer.name in self.roster.peers:
            self._use(peer, self._dial(via.link, self.roster.node.name, peer.name))

    def _use(self, peer: Peer, pipe: TunnelPipe) -> None:
        self.roster.log("peer.tunnel", peer=peer.name, via=pipe.via)
        pipe.handler = self.open_link(peer, pipe)

    def _dial(self, link: Link, source: str, target: str) -> TunnelPipe:
        self._numbers += 1
        link.pipe.write(OpenTunnel(self._numbers, source, target).encoded())
        return self._add(link.pipe, self._numbers, link.node.name)

    # In the middle, and at the peer

    def offer(self, peer: Peer, link: Link, asked_s: float) -> None:
        """Offer a tunnel to a peer that has answered the ping of `asked_s`, if its own pings do not arrive.

        Later silence proves nothing: this node may have been busy since, with those pings still unread."""
        silent_s = asked_s - max(peer.lease.granted_s, peer.presence.since_s, peer.presence.busy_s)
        if self.is_on and silent_s > self.roster.settings.lease_s and not link.via:
            pipe = self._dial(link, peer.name, self.roster.node.name)
            pipe.send, pipe.handler = link.write_when_stored, self.accept(pipe, peer.name)

    def _on_reaches(self, acceptor: Acceptor, call: Reaches, answer: Reply) -> None:
        if call.peer == self.roster.node.name:
            answer(True)
        elif self._link_to(call.peer) is None:
            answer(False)
        else:
            self.roster.broadcasts.send(self.roster.peers[call.peer], call, lambda its: answer(its is True))

    def _link_to(self, name: str) -> Link | None:
        if (peer := self.roster.peers.get(name)) is None:
            return None
        peer.use()
        return peer.link if self._may_carry(peer) else None

    def on_open(self, acceptor: Acceptor, opened: OpenTunnel) -> None:
        """Serve a new tunnel, take an offered one, or pass one on."""
        me, peer = self.roster.node.name, acceptor.peer
        if opened.target == me:
            pipe = self._add(acceptor.pipe, opened.number, peer.name)
            pipe.handler = self.accept(pipe, opened.source)
            self._open_back(self.roster.peers.get(opened.source), peer)
        elif opened.source == me and self._wants_tunnel(peer):
            self._use(peer, self._add(acceptor.pipe, opened.number, peer.name))
        elif opened.source != me and (link := self._link_to(opened.target)) is not None:
            pipe = self._add(acceptor.pipe, opened.number, peer.name)
            onward = self._dial(link, peer.name, opened.target)
            pipe.handler, onward.handler = Splice(onward), Splice(pipe)
        else:
            acceptor.write(Tunnelled(opened.number, None))

    def _open_back(self, peer: Peer | None, via: Peer) -> None:
        """If only the way to the peer is cut, its late answers would keep the link from looking silent."""
        if peer and peer.link and peer.is_open and not peer.is_tunnelled and self._is_unanswered(peer):
            peer.link.close_as_replaced("it answers no ping, and calls through a tunnel")
            self._open(peer, via, self._may_carry(via))

    # Everywhere

    def _is_unanswered(self, peer: Peer) -> bool:
        return self.roster.turn.mono_s - peer.lease.leased_s > self.roster.settings.lease_s

    def way_back(self, carrier: PeerPipe, via: str) -> TunnelPipe:
        """Return either end of the tunnel that a proxy's connection has from its beginning."""
        return self._add(carrier, 0, via)

    def _add(self, carrier: PeerPipe, number: int, via: str) -> TunnelPipe:
        forget = partial(self._pipes.pop, (carrier, number))
        pipe = self._pipes[carrier, number] = TunnelPipe(carrier, number, via, carrier.write, forget)
        return pipe

    def on_data(self, carrier: PeerPipe, sent: Tunnelled) -> None:
        """Give bytes to their tunnel, unless that has ended."""
        if (pipe := self._pipes.get((carrier, sent.number))) is not None:
            pipe.take(sent.data)

    def carrier_closed(self, carrier: PeerPipe) -> None:
        """End the tunnels within a connection."""
        for pipe in [pipe for pipe in self._pipes.values() if pipe.carrier is carrier]:
            pipe.take(None)

    def _hold_links(self) -> None:
        """Keep carriers and tunnels awake. After a sleep, requests would wait to find the cut again."""
        carriers = {pipe.via for pipe in self._pipes.values()}
        for peer in list(self.roster.awake) if carriers else ():
            if peer.name in carriers or peer.is_tunnelled:
                peer.use()


@define(eq=False)
class Knocker:
    """Tries a direct connection beside a tunnel. To the task that has opened it, it is a short link."""

    tunnelled: Link
    pipe: Pipe
    caller: str
    on_closed: Callable[[], None] = lambda: None
    was_welcome: bool = False
    _received: bytes = b""

    def __attrs_post_init__(self) -> None:
        self.pipe.write(Knock(self.caller).encoded())

    def received(self, data: bytes) -> None:
        """Take the peer's answer."""
        self._received += data
        if len(self._received) >= len(expected := Knock(self.tunnelled.node.name).encoded()):
            self.was_welcome = self.tunnelled.may_be_direct = self._received == expected
            self.close("it has answered")

    def close(self, reason: str) -> None:
        """End the connection."""
        self.pipe.close(reason)

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        """Let the task go on."""
        self.on_closed()
