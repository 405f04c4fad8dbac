"""One whole simulated node among many peers that only answer: a large cluster as one of its nodes sees it.

The other members are **extras**. They have no data, accept the node's primaries, and send it as many
heartbeats and probes as it sends them, as real nodes do on average.
"""

from __future__ import annotations

from collections.abc import Callable
from time import thread_time

from attrs import define, evolve, field
from msgspec.structs import asdict

from trio_dynomite.cluster.peers.peer import Peer
from trio_dynomite.config.settings import Timeouts
from trio_dynomite.membership import messages as datagrams
from trio_dynomite.membership.member import Member, Status, encode_member
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.calls import AllShared, Share
from trio_dynomite.protocol.frames import PROTOCOL, Ability, FrameReader
from trio_dynomite.protocol.messages import (
    Claim,
    Hello,
    Ping,
    Pong,
    Report,
    Result,
    Results,
    Run,
    Slots,
    SyncSlots,
    Welcome,
    read_request,
)
from trio_dynomite.server.audience import AUDIENCE
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.network import Nobody, SimPipe
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

_IDENTITY = Claim(1, 1, frozenset([1]))


@define(eq=False)
class Extra:
    """A peer that only answers."""

    crowd: Crowd
    node: Node
    is_dead: bool = False
    has_announced: bool = False
    _link: SimPipe = field(init=False)
    """Its end of the node's link."""
    _back: SimPipe = field(init=False)
    """Its own link to the node."""
    _reader: FrameReader = field(init=False)

    def accept(self, link: SimPipe, back: SimPipe) -> None:
        """Answer a new connection, and call back."""
        self._link, self._back, self._reader = link, back, FrameReader()
        link.handler, back.handler = self, Nobody()
        settings, node = self.crowd.engine.roster.settings, self.node
        who = (settings.cluster, settings.fingerprint, node.name, node.datacenter, node.rack)
        back.write(Hello(PROTOCOL, *who, **asdict(self._report())).encoded())
        back.write(
            Run([Share(AUDIENCE, [node.name, _IDENTITY.run, False]).entry(1), AllShared().entry(2)]).encoded()
        )
        back.flush()

    def _report(self) -> Report:
        own, turn = self.crowd.engine.own, self.crowd.engine.turn
        abilities = own.abilities | Ability.NO_NEED
        return Report(
            NodeState.NORMAL, self.crowd.wall_ms(), 1, own.view.ring, True, abilities, int(turn.steady_ms)
        )

    def received(self, data: bytes) -> None:
        """Answer the node's frames."""
        own = self.crowd.engine.own
        self.crowd.traffic += len(data)
        for kind, fields in self._reader.feed(data):
            match read_request(kind, fields):
                case Hello():
                    self._link.write(
                        Welcome(
                            self.node.name, identity=_IDENTITY.packed(), **asdict(self._report())
                        ).encoded()
                    )
                case Ping():
                    self._link.write(Pong.of(self._report()).encoded())
                    self._back.write(Ping.of(self._report(), None).encoded())
                case Run(entries):
                    self._link.write(Results([Result(one.number, None, 0) for one in entries]).encoded())
                case SyncSlots(number, slots):
                    page = Slots(number, len(slots), [], [], 1, own.primaries, own.view.ring)
                    self._link.write(page.encoded())
        self._link.flush()
        self._back.flush()

    def closed(self, reason: str) -> None:
        """Close its own link, too."""
        self._back.close()


@define(eq=False, repr=False)
class Crowd(SimNode):
    """The one whole node, which counts what it costs."""

    extras: dict[str, Extra] = field(factory=dict)
    turns_s: list[float] = field(factory=list)
    """The CPU time of each turn."""
    traffic: int = 0
    """The bytes that it has sent on its links and in datagrams."""

    @classmethod
    def of(cls, nodes: int) -> Crowd:
        """Start a node among this many in three racks, with the default timeouts."""
        settings = evolve(layout([nodes // 3] * 3), timeouts=Timeouts())
        crowd = cls(Simulation(settings, 1), settings.nodes[0].name, settings)
        crowd.start()
        crowd.extras = {name: Extra(crowd, peer.node) for name, peer in crowd.engine.roster.peers.items()}
        return crowd

    @property
    def sockets(self) -> int:
        """The number of its connections to and from peers."""
        return sum([pipe.owner == self.name and not pipe.is_closed for pipe in self.simulation.network.pipes])

    def kill(self, name: str) -> None:
        """Let an extra without a link die, and a neighbour report that."""
        extra, witness = self.extras[name], next(iter(self.engine.roster.neighbours.chosen))
        extra.is_dead = True
        status = datagrams.encode_status(evolve(_member(extra.node), status=Status.DEAD), ())
        self._gossip(witness.node, datagrams.Kind.RUMOURS, statuses=[status])

    def turn(self, act: Callable[[], None]) -> None:
        """Run a turn, and note its CPU time."""
        began_s = thread_time()
        super().turn(act)
        self.turns_s.append(thread_time() - began_s)

    def _dial(self, peer: Peer, callee: str) -> bool:
        extra, network = self.extras[peer.name], self.simulation.network
        if extra.is_dead:
            return False
        near, link = network.pair(self.name, peer.name, self.run_turn(), _now)
        called, back = network.pair(self.name, peer.name, self.run_turn(), _now)

        def open_both() -> None:
            near.handler = self.engine.roster.open_link(peer, near)
            called.handler = self.engine.roster.accept(called)

        self.turn(open_both)
        extra.accept(link, back)
        if not extra.has_announced:
            extra.has_announced = True
            self._gossip(peer.node, datagrams.Kind.RUMOURS, members=[encode_member(_member(peer.node))])
        return True

    def _send_datagram(self, host: str, port: int, data: bytes) -> None:
        self.traffic += len(data)
        self.simulation.timeline.after(0, lambda: self._answer(self.extras[host], data))

    def _answer(self, extra: Extra, data: bytes) -> None:
        message = datagrams.decode(self.raw.gossip.gossip.head, data)
        if isinstance(message, datagrams.Ping) and not extra.is_dead:
            self._gossip(extra.node, datagrams.Kind.ACK, message.number)
            self._gossip(extra.node, datagrams.Kind.PING, message.number + (1 << 31) & 0xFFFFFFFF, self.name)

    def _gossip(
        self,
        sender: Node,
        kind: datagrams.Kind,
        *fields: object,
        members: list[bytes] | None = None,
        statuses: list[bytes] | None = None,
    ) -> None:
        endpoint, address = self.raw.gossip, (sender.host, sender.peer_port)
        data = datagrams.encode(
            endpoint.gossip.head, kind, _member(sender), members or [], statuses or [], fields
        )
        self.simulation.network.send_datagram(
            sender.name, self.name, lambda: self.turn(lambda: endpoint.receive(data, address))
        )


def _member(node: Node) -> Member:
    return Member.of(node, 1, NodeState.NORMAL)


def _now(act: Callable[[], None]) -> None:
    act()
