"""A node sends its messages to each peer that may have subscribers.

A node that has told nothing yet counts as having some. A proxy tells the nodes that it reaches, and these
tell the others. So a node that starts, or that the proxy does not reach yet, keeps its messages for it.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import Topic
from trio_dynomite.protocol.calls import Numbered, Share, Source
from trio_dynomite.server.messages.resending import Resending

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Entries, Respond
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.replication.messages import Message
    from trio_dynomite.server.majority import Majority
    from trio_dynomite.server.messages.arrivals import Arrivals

LISTENING_PROXIES = b"listening proxies"
"""The topic under which a node tells the name, datacenter and rack of each one that is connected to it."""
Answers = Callable[[list[Any] | None], None]
"""Gets what the receivers of a call have answered; None if it may never reach some of them."""
_Receivers = tuple[dict["Peer", None], list["Peer"]]


@define(eq=False, repr=False)
class NodeSender:
    """Sends the messages of one node, and those of its proxies."""

    coordinator: Coordinator
    arrivals: Arrivals
    majority: Majority
    roster: Roster = field(init=False)
    resending: Resending = field(init=False)
    listening: dict[str, None] = field(factory=dict)
    """The nodes that have told that they have subscribers."""
    _deaf: dict[str, int] = field(factory=dict)
    """Those that have none, with the run that has told so: the next has yet to tell."""
    _proxies: dict[Peer, None] = field(factory=dict)
    """The proxies with subscribers."""
    _unsent: Message | None = None
    """Events without a record, which later ones of this turn may join."""

    def __attrs_post_init__(self) -> None:
        coordinator, self.arrivals.spread = self.coordinator, self._spread_for_proxy
        self.roster = coordinator.roster
        self.resending = Resending(self.roster, coordinator.deadlines.lateness)
        coordinator.common.topics[LISTENING_PROXIES] = Topic(
            lambda: [_entry(peer) for peer in self._proxies if peer.is_open], self._hear_of_proxies
        )
        coordinator.cluster.proxies.on_forgotten = lambda peer: self._proxies.pop(peer, None)

    # Who has subscribers

    def hear(self, entries: Entries) -> int:
        """Merge what a peer tells under `AUDIENCE`."""
        name, run, is_listening = entries
        if name in self.roster.peers and is_listening:
            self.listening[name] = None
            self._deaf.pop(name, None)
        elif name in self.roster.peers:
            self.listening.pop(name, None)
            self._deaf[name] = run
        elif (proxy := self.roster.proxies.get(name)) and not is_listening:
            self._proxies.pop(proxy, None)
        elif proxy and proxy not in self._proxies:
            self._add_proxy(proxy)
        return 0

    def _add_proxy(self, proxy: Peer) -> None:
        roster, self._proxies[proxy] = self.roster, None
        roster.broadcasts.send_each(roster.peers.values(), Share(LISTENING_PROXIES, [_entry(proxy)]))
        # It has connected with subscribers of which no node had told.
        if proxy.common.arrived_s == -inf and roster.has_served and not roster.lacks_majority():
            self.resending.lose(proxy, {(sum(Source), False): roster.turn.mono_s})

    def _hear_of_proxies(self, entries: Entries) -> int:
        for entry in entries:
            proxy = self.coordinator.cluster.proxies.expect(*entry)
            if proxy.common.arrived_s == -inf:  # else its own word may be newer
                self._proxies[proxy] = None
        return 0

    @property
    def is_only_here(self) -> bool:
        """Whether no message would go to a peer."""
        return not any(self._peers())

    @property
    def is_sending(self) -> bool:
        """As in `Outlet`."""
        return bool(self.resending.of_writes or self._unsent)

    def _peers(self) -> _Receivers:
        """Return the peers that may have subscribers, and those of which only a silence suggests it."""
        roster, unheard = self.roster, []
        peers = {roster.peers[name]: None for name in self.listening if name in roster.peers} | self._proxies
        for peer in roster.awake:
            if self._deaf.get(peer.name) != peer.identity.run:
                peers[peer] = None
            elif self._is_unheard(peer):
                unheard.append(peer)
        return peers, unheard

    def _is_unheard(self, peer: Peer) -> bool:
        """Whether it may have given up its connection to this node, and confirmed a subscription since."""
        if not peer.is_up:
            return not peer.presence.was_refused
        return peer.is_open and peer.lease.pinged_s < self.roster.turn.mono_s - self.roster.settings.lease_s

    # Sending

    def send(self, call: Numbered, answer: Answers) -> None:
        """Give a call its number, and send it to all that may have subscribers."""
        self._flush()
        self._send(call, self._peers(), answer)

    def spread(self, message: Message, floor: int) -> None:
        """The same for the message of a write or a script. `floor` is as in `Numbered`."""
        if message.record or message.source == Source.SCRIPT:
            self._flush()
            self._send_message(message, floor)
        elif self._unsent is None or not self._unsent.joins(message):
            self._flush()
            self._unsent = message
            self.roster.turn.soon(self._flush)

    def _flush(self) -> None:
        if (message := self._unsent) is not None:
            self._unsent = None
            self._send_message(message, 0)

    def _send_message(self, message: Message, floor: int) -> None:
        if any(receivers := self._peers()):
            call = message.call(self.roster, floor)
            self._send(call, receivers, lambda answers: None, message.made_s, is_local=message.is_local)

    def _spread_for_proxy(self, acceptor: Acceptor, call: Numbered, answer: Respond) -> None:
        if call.is_safe and self._may_be_cut_off():
            answer(None)
            return

        def heard(own: Any, clock: int = 0) -> None:
            ours = [] if own is None else [own]
            self._send(call, self._peers(), lambda others: answer(None if others is None else ours + others))

        self._flush()
        call.origin = acceptor.run, call.number
        self.arrivals.take(acceptor, call, call.call(), heard)

    def _send(
        self,
        call: Numbered,
        receivers: _Receivers,
        answer: Answers,
        made_s: float = 0.0,
        *,
        is_local: bool = False,
    ) -> None:
        """Send a call to all that may have subscribers, except the proxy that has made it."""
        roster, (wanting, unheard) = self.roster, receivers
        if not (wanting or unheard):
            answer([])
            return
        far = {*roster.own.ring.owning_datacenters} - {roster.node.datacenter} if is_local else ()
        origin = call.origin and call.origin[0]
        peers = [peer for peer in wanting if peer.node.datacenter not in far and peer.identity.run != origin]
        unheard = [peer for peer in unheard if peer.node.datacenter not in far]
        for peer in peers:
            peer.use()
        self.resending.send(peers, unheard, call, partial(self._answered, call, peers, answer), made_s)

    def _answered(self, call: Numbered, peers: list[Peer], answer: Answers, answers: list[Any]) -> None:
        """A safe message without a record that a running node has missed needs a node that can resend it."""
        if call.is_safe and (call.origin or call.source == Source.PUBLISH) and len(answers) < len(peers):
            running = sum([peer.is_up or not peer.presence.was_refused for peer in peers])
            if len(answers) < running and self._may_be_cut_off():
                call.source = 0
                answer(None)
                return
        answer(answers)

    def _may_be_cut_off(self) -> bool:
        return self.majority.may_be_cut_off(self.coordinator.table.replica_sets)

    def lose(self, source: int, made_s: float, *, has_record: bool) -> None:
        """Tell them that they have missed a message for good."""
        for peers in self._peers():
            for peer in peers:
                self.resending.lose(peer, {(source, has_record): made_s})
        self.resending.catch_up()

    def tick(self) -> None:
        """Send again what they may lack, or give it up."""
        self.resending.tick()


def _entry(proxy: Peer) -> list[str]:
    return [proxy.name, proxy.node.datacenter, proxy.node.rack]
