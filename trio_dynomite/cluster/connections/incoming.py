"""A connection that another node has opened: read its frames, and give each to the part that handles it."""

from collections.abc import Callable
from functools import partial
from typing import Any

from attrs import define, field
from msgspec.structs import asdict

from trio_dynomite.cluster.connections.handshake import Certified, Handshake
from trio_dynomite.cluster.connections.heartbeats import Heartbeats
from trio_dynomite.cluster.connections.proxies import Proxies
from trio_dynomite.cluster.connections.tunnels import Tunnels
from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.frame_queue import FrameQueue, Handlers
from trio_dynomite.cluster.links.long_frames import reader_in_steps
from trio_dynomite.cluster.links.strangers import Strangers
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.rhythm import Rhythm
from trio_dynomite.cluster.liveness.timekeeper import Timekeeper
from trio_dynomite.cluster.recovery.lag import Lag
from trio_dynomite.cluster.recovery.record_server import RecordServer
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.cluster.replication.inflow import Inflow
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.config.security import NONE
from trio_dynomite.errors import ProtocolError
from trio_dynomite.model import PROXY
from trio_dynomite.native.packed import read_entries
from trio_dynomite.protocol.frames import FRAME_MAX, HELLO_MAX, MISTAKES, Ability, FrameReader, Kind
from trio_dynomite.protocol.messages import (
    AskMembers,
    AskSettings,
    Claim,
    ClusterSettings,
    Deltas,
    Digest,
    Effects,
    Fetch,
    Fields,
    Goodbye,
    Groups,
    Guard,
    Hello,
    Knock,
    MemberList,
    OpenTunnel,
    Ping,
    Pong,
    Refuse,
    ReplyRecords,
    Run,
    SyncSlots,
    Tunnelled,
    Welcome,
    read_request,
    report_in,
)
from trio_dynomite.protocol.pipe import PeerPipe
from trio_dynomite.wording import reason_of

_GREETINGS = Kind.HELLO, Kind.MEMBERS, Kind.SETTINGS, Kind.KNOCK


@define(eq=False)
class Callers:
    """Accepts the connections to one node's peer port."""

    roster: Roster
    strangers: Strangers
    handshake: Handshake
    heartbeats: Heartbeats
    timekeeper: Timekeeper
    rhythm: Rhythm
    lag: Lag
    delivery: Delivery
    tunnels: Tunnels
    proxies: Proxies
    make_server: Callable[[Acceptor], RecordServer]

    def accept(self, pipe: PeerPipe, caller: str = "") -> Incoming:
        """Serve a new connection, opened from the address `caller`."""
        incoming = Incoming(self, self.roster, pipe, caller)
        self.strangers.came(incoming, self.roster.turn.mono_s)
        return incoming

    def accept_tunnel(self, pipe: PeerPipe, source: str) -> Incoming:
        """Serve a connection that a peer has passed on for the node `source`."""
        known = self.roster.peers.get(source)
        incoming = self.accept(pipe, known.identity.called_from if known else "")
        incoming.why_not = lambda name, host, place: None if name == source else f"the tunnel is {source}'s"
        return incoming


@define(eq=False, repr=False)
class Incoming:
    """The handler of one such connection."""

    callers: Callers
    roster: Roster
    pipe: PeerPipe
    caller: str
    """The address from which it was opened."""
    why_not: Certified = lambda name, host, place: None
    peer_tls: str = NONE
    """This node's `peers.tls`."""
    acceptor: Acceptor | None = None
    """Set when its HELLO is accepted."""
    is_closed: bool = False
    _inflow: Inflow | None = None
    _handlers: Handlers = field(init=False)
    _alive_s: float = 0.0
    """When this node last showed the peer that it is alive."""
    _line: FrameQueue = field(init=False)

    def __attrs_post_init__(self) -> None:
        store, serving = self.roster.store, self.roster.coordinator.serving
        fetching = serving.keys_to_fetch, serving.uses_to_fetch
        self._line = FrameQueue(
            store, self.roster.turn, self.pipe, self._read_first, self._handle, self._broke, *fetching
        )
        self._line.reader = FrameReader(HELLO_MAX, store.read_effects, read_entries, reader_in_steps(store))
        self._handlers = {
            Hello: self._on_hello,
            AskMembers: self._on_members,
            AskSettings: self._on_settings,
            Knock: self._on_knock,
        }

    def received(self, data: bytes) -> None:
        """Process bytes from the peer."""
        if self.roster.store.health.has_unstored and not self.roster.coordinator.receiver.takes(len(data)):
            self._end(Goodbye("my disk is full, and I hold all that I may until there is room"))
            return
        try:
            may_be_long = self._line.feed(data)
        except MISTAKES as mistake:
            self._broke(mistake)
        else:
            if may_be_long:
                self._show_progress()

    def _read_first(self, kind: int, fields: list[Any]) -> Fields | None:
        if kind not in _GREETINGS:
            raise ProtocolError("the first frame must be HELLO")
        return read_request(kind, fields)

    def _show_progress(self) -> None:
        """Repeat the last acknowledgement while a long frame arrives, since pings wait behind it.

        On a slow line, the peer cannot see that its bytes are read: buffers on the way hold megabytes.
        A node whose storage hangs stays silent, so that its peers take over."""
        now_s = self.roster.turn.mono_s
        if self.acceptor is not None:
            self.acceptor.heard_s = now_s
        is_due = now_s - self._alive_s > self.roster.settings.down_after_s / 4
        if is_due and self._inflow is not None and not self._line.holds_heartbeats:
            self._alive_s = now_s
            self._inflow.acknowledge_again()

    def _handle(self, message: Fields) -> None:
        if not self.is_closed:
            self._handlers[type(message)](message)
        elif isinstance(message, Effects) and self._inflow is not None:
            self._inflow.on_late_effects(message)

    def _on_knock(self, knock: Knock) -> None:
        self._end(Knock(self.roster.node.name, knock.peer_tls and self.peer_tls))

    def _on_members(self, asked: AskMembers) -> None:
        handshake = self.callers.handshake
        if (refusal := handshake.why_refuse(asked, Claim.read(asked.identity), self.why_not)) is not None:
            self._refuse("?", refusal)
        else:
            self._end(handshake.member_list())

    def _on_settings(self, asked: AskSettings) -> None:
        place = asked.datacenter or self.roster.node.datacenter, ""
        if reason := self.why_not(PROXY, PROXY, place):
            self._refuse(PROXY, Refuse(reason))
        else:
            self._end(self.callers.proxies.answer())

    def _on_proxy(self, hello: Hello, run: int) -> None:
        proxies = self.callers.proxies
        place = hello.datacenter, hello.rack
        if reason := proxies.why_refuse(hello) or self.why_not(hello.name, PROXY, place):
            self._refuse(hello.name, Refuse(reason))
            return
        acceptor = self.serve(proxies.expect(hello.name, *place), run)
        acceptor.is_of_proxy, self._handlers[Ping] = True, partial(proxies.on_ping, acceptor)
        proxies.welcome(acceptor, report_in(hello))

    def _on_hello(self, hello: Hello) -> None:
        roster, callers, claim = self.roster, self.callers, Claim.read(hello.identity)
        if self.acceptor is not None:
            raise ProtocolError("only the first frame may be HELLO")
        if claim.run and claim.run == callers.handshake.identity.run:  # it has the former address of a peer
            self._end(Goodbye(f"its address leads to {hello.name} itself"))
            return
        if hello.flags & Ability.PROXY:
            self._on_proxy(hello, claim.run)
            return
        if (refusal := callers.handshake.why_refuse(hello, claim, self.why_not)) is not None:
            self._refuse(hello.name, refusal)
            return
        peer, report = roster.peers[hello.name], report_in(hello)
        if callers.handshake.lacks_takeover(hello):
            self._end(Goodbye("I lack your cluster map, and call you for it"))
            roster.neighbours.call(peer)
            roster.on_called(peer)
            return
        self.serve(peer, claim.run)
        identity = callers.handshake.welcome(peer, claim)
        callers.lag.heard(peer, report)
        welcome = Welcome(roster.node.name, identity=identity, **asdict(callers.heartbeats.report(peer)))
        welcome.takeover = callers.handshake.takeover
        self.pipe.write(welcome.encoded())
        callers.heartbeats.hear(peer, claim.run, report)
        roster.on_called(peer)
        callers.delivery.expect([peer])

    def serve(self, peer: Peer, run: int) -> Acceptor:
        """Take all frames from now on. The connection replaces an older one of the same peer."""
        roster, callers = self.roster, self.callers
        self._line.reader.frame_max, self._line.read = FRAME_MAX, read_request
        self._alive_s = roster.turn.mono_s
        peer.identity.called(self.caller)
        peer.lease.grant(roster.turn.mono_s)
        callers.strangers.left(self)
        for older in [other for other in roster.acceptors if other.peer is peer]:
            older.pipe.close("replaced by a newer connection")
        here = roster.keyspace.clock, roster.settings, roster.unflushed_acceptors, callers.heartbeats.report
        self.acceptor = acceptor = Acceptor(peer, run, self.pipe, self._line, roster.own, *here)
        roster.acceptors[acceptor] = None
        self._inflow = inflow = Inflow(roster, callers.delivery, acceptor)
        records = callers.make_server(acceptor)
        usual: Handlers = {
            Effects: inflow.on_effects,
            ReplyRecords: inflow.on_replies,
            Digest: records.on_digest,
            Groups: partial(roster.coordinator.serving.serve_groups, acceptor),
        }
        self._line.let_core_read(usual)
        self._handlers |= usual | {
            Guard: inflow.on_guard,
            Deltas: inflow.on_deltas,
            Fetch: records.on_fetch,
            SyncSlots: records.on_sync,
            Run: partial(self._on_run, acceptor),
            Ping: partial(self._on_ping, acceptor),
            OpenTunnel: partial(callers.tunnels.on_open, acceptor),
            Tunnelled: partial(callers.tunnels.on_data, self.pipe),
            Goodbye: lambda goodbye: self.pipe.close(f"{peer.name} said: {goodbye.reason}"),
        }
        return acceptor

    def _on_run(self, acceptor: Acceptor, run: Run) -> None:
        self.roster.coordinator.calls.serve(acceptor, run.entries)

    def _on_ping(self, acceptor: Acceptor, ping: Ping) -> None:
        callers, peer = self.callers, acceptor.peer
        self._alive_s = acceptor.pinged_s = callers.rhythm.pinged_s = now_s = self.roster.turn.mono_s
        peer.lease.pinged(now_s)
        peer.lease.grant(now_s)
        callers.heartbeats.hear(peer, acceptor.run, ping, ping.accepts)
        if ping.stamp_ms:
            callers.timekeeper.follow_stamps(ping.stamp_ms)
        if ping.identity is not None:
            callers.handshake.hear_news(acceptor, Claim.read(ping.identity))
        accepts = self.roster.coordinator.failover.accepts(peer)
        self.pipe.write(Pong.of(callers.heartbeats.report(peer), accepts).encoded())

    def _broke(self, mistake: Exception) -> None:
        refusals = self.callers.strangers.refusals
        name = self.acceptor.peer.name if self.acceptor else "?"
        refusals.log("peer.protocol_error", peer=name, address=self.caller, error=repr(mistake))
        self._end(Goodbye(f"you broke the peer protocol: {reason_of(mistake)}"))

    def _refuse(self, name: str, refusal: Refuse) -> None:
        refusals = self.callers.strangers.refusals
        refusals.log("peer.refused", peer=name, address=self.caller, reason=refusal.reason)
        self._end(refusal)

    def _end(self, last: Refuse | Goodbye | MemberList | ClusterSettings | Knock) -> None:
        self.pipe.write(last.encoded())
        self.pipe.close_when_sent()

    def drained(self) -> None:
        """Do nothing: output is not limited here."""

    def closed(self, reason: str) -> None:
        """Forget the connection. Effects that still wait are merged, except those of quorum frames."""
        self.is_closed = self._line.is_closed = True
        acceptor = self.acceptor
        self.callers.strangers.left(self)
        if acceptor is not None and self._inflow is not None and not acceptor.is_closed:
            acceptor.is_closed = True
            self._inflow.closed()
            del self.roster.acceptors[acceptor]
            acceptor.peer.lease.caller_gone()
            acceptor.peer.common.caller_gone()
            self.roster.coordinator.link_events.caller_gone(acceptor)
            self.callers.tunnels.carrier_closed(self.pipe)
