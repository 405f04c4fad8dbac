"""A connection that this node opens: what follows when its link opens, hears a heartbeat, or ends."""

from collections import deque
from collections.abc import Callable
from math import inf

from attrs import define, field

from trio_dynomite.cluster.connections.handshake import Handshake
from trio_dynomite.cluster.connections.heartbeats import Heartbeats
from trio_dynomite.cluster.connections.tunnels import Knocker, Tunnels
from trio_dynomite.cluster.links.link import LATE_S, Asked, Link
from trio_dynomite.cluster.links.outbox import Heartbeat
from trio_dynomite.cluster.liveness.failure_detector import FailureDetector
from trio_dynomite.cluster.liveness.leases import Leases
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.timekeeper import Timekeeper
from trio_dynomite.cluster.recovery.lag import Lag
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.data.effect import Flat
from trio_dynomite.protocol.frames import NOT_AGREED, QUORUM_FRAME
from trio_dynomite.protocol.messages import (
    Busy,
    Claim,
    Fields,
    Gap,
    Goodbye,
    Ping,
    Pong,
    Refuse,
    Report,
    Tunnelled,
    Welcome,
    report_in,
)
from trio_dynomite.protocol.pipe import LinkPipe


@define(eq=False)
class Dialer:
    """Opens the links of one node."""

    roster: Roster
    handshake: Handshake
    heartbeats: Heartbeats
    detector: FailureDetector
    leases: Leases
    timekeeper: Timekeeper
    lag: Lag
    tunnels: Tunnels
    on_opened: Callable[[Peer], None]
    _untunnelled_s: float = -inf
    """When a direct link last replaced a tunnel. Writes under way fail if that hits all replicas at once."""

    def connected(self, peer: Peer, pipe: LinkPipe) -> Link | Knocker:
        """Use a new direct connection. The caller closes a `Knocker` that gets no answer."""
        now_s = self.roster.turn.mono_s
        if peer.link is not None and peer.link.via:
            if not peer.link.may_be_direct or now_s < self._untunnelled_s + self.roster.settings.lease_s / 2:
                return Knocker(peer.link, pipe, self.roster.node.name)
            self._untunnelled_s = now_s
        return self.open_link(peer, pipe)

    def open_link(self, peer: Peer, pipe: LinkPipe) -> Link:
        """Start the handshake on a new connection to `peer`."""
        if peer.link is not None:
            peer.link.close_as_replaced("replaced by a newer connection")
        return Outgoing(self, self.roster, peer).start(pipe)


@define(eq=False, repr=False)
class Outgoing:
    """The owner of one link."""

    dialer: Dialer
    roster: Roster
    peer: Peer
    link: Link = field(init=False)
    _told: object = None
    """`Handshake.news` as last sent."""
    _asked_s: deque[tuple[float, float]] = field(factory=deque)
    """When the unanswered HELLO and pings were sent, and when this node had last said that it is busy."""

    def start(self, pipe: LinkPipe) -> Link:
        """Make the link, and send HELLO."""
        roster, peer, handshake = self.roster, self.peer, self.dialer.handshake
        here = roster.turn, roster.store, roster.replica.digest_of, roster.unflushed_links
        self.link = link = Link(self, peer.node, pipe, *here, heard_s=roster.turn.mono_s)
        peer.link_started(link)
        self._told = handshake.news
        self._asked_s.append((roster.turn.mono_s, -inf))
        link.outbox.write(handshake.hello(peer, self.dialer.heartbeats.report(peer)).encoded())
        return link

    def ping(self) -> None:
        """Send a heartbeat; with this node's claim if that has changed since the last one."""
        roster, dialer, peer, outbox = self.roster, self.dialer, self.peer, self.link.outbox
        if self._asked_s and roster.turn.mono_s - self._asked_s[0][0] > LATE_S:
            outbox.pass_heartbeats()  # or a node with slow storage would take its peers for silent
        self._asked_s.append((roster.turn.mono_s, roster.busy.busy_s))
        told, self._told = self._told, dialer.handshake.news
        claim = None if told == self._told else dialer.handshake.claim()
        report, accepts = dialer.heartbeats.report(peer), roster.coordinator.failover.accepts(peer)
        outbox.write(
            Heartbeat(Ping.of(report, claim, dialer.timekeeper.stamp_ms_for(peer), accepts).encoded())
        )

    def handle(self, message: Fields) -> None:
        """As in `LinkOwner`."""
        match message:
            case Pong():
                self._on_pong(message)
            case Report():
                self.dialer.heartbeats.hear(self.peer, self.peer.identity.run, message)
            case Welcome():
                self._on_welcome(message)
            case Gap():
                self.roster.coordinator.uncommitted.fill_gaps(self.peer, self.link, message)
            case Tunnelled():
                self.dialer.tunnels.on_data(self.link.pipe, message)
            case Busy():
                self.peer.presence.said_busy(self.roster.turn.mono_s)
            case Refuse() | Goodbye():
                self._on_end(message)

    def _on_welcome(self, welcome: Welcome) -> None:
        dialer, peer, link, claim = self.dialer, self.peer, self.link, Claim.read(welcome.identity)
        if reason := dialer.handshake.why_not_welcome(peer, welcome, claim):
            link.close(reason)
            return
        dialer.handshake.hear_takeover(welcome)
        if link.is_closed:
            return
        report = report_in(welcome)
        dialer.lag.heard(peer, report)
        link.is_open = link.was_welcome = True
        peer.link_welcomed(link)
        asked_s, _ = self._asked_s.popleft()
        dialer.leases.renew(peer, asked_s)
        dialer.heartbeats.hear(peer, claim.run, report, asked_s=asked_s)
        dialer.on_opened(peer)
        dialer.handshake.met(peer, claim)

    def _on_pong(self, pong: Pong) -> None:
        dialer, peer = self.dialer, self.peer
        self.link.ponged_s = self.roster.turn.mono_s
        asked_s, busy_s = self._asked_s.popleft()
        peer.presence.heard_busy(busy_s)
        if pong.view_number != peer.sync.view_number:  # it is equal after long work: nobody has taken over
            dialer.lag.heard(peer, pong)
        dialer.leases.renew(peer, asked_s)
        dialer.heartbeats.hear(peer, peer.identity.run, pong, pong.accepts, asked_s=asked_s)
        if self.link.is_open:
            if self.roster.settings.is_proxy:  # the peer's calls come within this link, so it sends no pings
                peer.lease.pinged(self.roster.turn.mono_s)
                peer.lease.grant(self.roster.turn.mono_s)
            dialer.tunnels.offer(peer, self.link, asked_s)

    def _on_end(self, end: Refuse | Goodbye) -> None:
        if isinstance(end, Refuse):
            self.dialer.handshake.refused(self.peer, end)
        elif not self.link.was_welcome:
            self.peer.presence.handshake_failed(end.reason)
        self.link.close(f"{self.peer.name} said: {end.reason}")

    def rejected(self, effects: Flat, view_number: int) -> None:
        """Read the peer again: it may have followed another primary that did not have these effects."""
        if QUORUM_FRAME <= view_number < NOT_AGREED:
            self.roster.coordinator.uncommitted.dropped(self.peer, effects)
        self.roster.disagree(self.peer)

    def closed(self, reason: str) -> None:
        """Tell the failure detector."""
        self.dialer.detector.link_lost(self.peer, self.link, reason)
        self.dialer.tunnels.carrier_closed(self.link.pipe)

    def unacknowledged(self, batch: Batch, view_number: int) -> None:
        """Turn effects into hints."""
        if view_number and batch.is_counted and not batch.quorum_writes:
            self.roster.coordinator.uncommitted.spare(batch.effects, batch.acks)
        if not batch.is_hinted:
            self.peer.hints.append(batch.origin or self.roster.node.id, batch.effects)

    def unanswered(self, asked: list[Asked]) -> None:
        """Fail requests as soon as the peer can no longer execute them."""
        for one in asked:  # a busy peer extends their deadlines
            one.until_s = one.until_s and max(
                one.until_s, self.peer.presence.busy_s + self.roster.settings.request_s
            )
        self.peer.leave_unanswered(asked, self.roster.turn.mono_s)
