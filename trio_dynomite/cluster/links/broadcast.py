"""Calls between nodes that are not about one key (`protocol/calls.py`), and the data that all nodes share.

The listener of a call returns the answer; a late listener gets an `answer` function and calls it later. Calls
travel in RUN frames, so they keep their order with each other. If the connection ends, the answer is LOST.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define, field, frozen

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.protocol.calls import AllShared, NodeCall, Share

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.liveness.neighbours import Neighbours
    from trio_dynomite.cluster.liveness.peer import Peer


Reply = Callable[[Any], None]


class Respond(Protocol):
    """How a late listener answers."""

    def __call__(self, value: Any, clock: int = 0, /) -> None:
        """Answer. `clock` is that of the last write which the value may show: the peer waits for its copy."""


def _ignore(answer: Any) -> None:
    """Ignore the answer."""


def gather(asks: Sequence[Callable[[Reply], None]], answer: Callable[[list[Any]], None]) -> None:
    """Make several calls. When all have ended, call `answer` with the answers that have come."""
    answers: list[Any] = []
    waiting = len(asks)

    def answered(value: Any) -> None:
        nonlocal waiting
        waiting -= 1
        if value is not LOST and value is not None:
            answers.append(value)
        if not waiting:
            answer(answers)

    for ask in asks:
        ask(answered)
    if not asks:
        answer(answers)


@define(eq=False)
class Broadcasts:
    """Sends and receives the calls of one node."""

    neighbours: Neighbours[Peer]
    """The roster's."""
    proxies: dict[str, Peer] = field(factory=dict)
    """As in `Roster`."""
    relay: Callable[[NodeCall, Callable[[list[Any]], None]], None] | None = None
    """On a proxy: makes a call to the other proxies, to which it has no links."""
    _listeners: dict[type[NodeCall], Callable[[Acceptor, Any, Respond], None]] = field(factory=dict)
    _untold: dict[str, list[NodeCall]] = field(factory=dict)
    """The calls of `tell_all` that each peer has missed."""
    _unsent: dict[Peer, list[tuple[NodeCall, Reply, bool]]] = field(factory=dict)
    """The calls that wait for a link."""

    def listen[C: NodeCall](self, form: type[C], listener: Callable[[C], Any]) -> None:
        """Answer the calls of this class with what `listener` returns."""
        self._listeners[form] = lambda acceptor, call, answer: answer(listener(call))

    def listen_late[C: NodeCall](
        self, form: type[C], listener: Callable[[Acceptor, C, Respond], None]
    ) -> None:
        """Pass the calls of this class to `listener`, with their connection and the function that answers."""
        self._listeners[form] = listener

    def send(self, peer: Peer, call: NodeCall, answer: Reply = _ignore, *, is_ahead: bool = False) -> None:
        """Send a call to a peer that is up. `answer` is called with its answer, or with LOST.

        `is_ahead`: it must arrive before the requests that are sent with it."""
        if peer.is_presumed or peer in self._unsent:
            self._unsent.setdefault(peer, []).append((call, answer, is_ahead))
            peer.use()
        else:
            assert peer.link is not None
            ask = peer.link.ask_ahead if is_ahead else peer.link.ask
            ask(call, lambda value, clock=0: answer(value))

    def peer_changed(self, peer: Peer) -> None:
        """Send the calls that wait for a peer whose link has opened; or fail them, since it has not."""
        unsent = self._unsent.pop(peer, ())
        for call in self._untold.pop(peer.name, ()) if peer.is_open else ():  # these are older
            self._tell(peer, call)
        for call, answer, is_ahead in unsent:
            if peer.is_open:
                self.send(peer, call, answer, is_ahead=is_ahead)
            else:
                self.neighbours.turn.soon(partial(answer, LOST))

    def tell_all(self, call: NodeCall, *, but: str = "", then: Callable[[], None] = lambda: None) -> None:
        """Send a call to all peers except `but`. Those that miss it get it when they return during this run.

        `then` is called when those that are up have answered, or are lost."""
        peers = [peer for peer in self.neighbours.peers.values() if peer.name != but]
        gather([partial(self._tell, peer, call) for peer in peers], lambda answers: then())

    def _tell(self, peer: Peer, call: NodeCall, answer: Reply = _ignore) -> None:
        is_awaited = peer.is_up

        def answered(value: Any) -> None:
            if value is LOST:  # a call that clients repeat is kept once
                others = [one for one in self._untold.get(peer.name, ()) if one != call]
                self._untold[peer.name] = [*others, call]
            if is_awaited:
                answer(value)

        if peer.is_up or peer.is_open:
            self.send(peer, call, answered)
        else:
            answered(LOST)
        if not is_awaited:
            answer(None)

    def send_all(self, call: NodeCall, answer: Callable[[list[Any]], None] = _ignore) -> None:
        """Send a call to all peers that are up. `answer` is called with the list of their answers."""
        peers = self.neighbours.peers.values()
        if not call.is_for_proxies:
            self.send_each(peers, call, answer)
        elif self.relay is None:
            self.send_each([*peers, *self.proxies.values()], call, answer)
        else:
            asks = partial(self.send_each, peers, call), partial(self.relay, call)
            gather(asks, lambda both: answer([*both[0], *both[1]]))

    def send_each(
        self, among: Iterable[Peer], call: NodeCall, answer: Callable[[list[Any]], None] = _ignore
    ) -> None:
        """Like `send_all`, for some of the peers."""
        gather([partial(self.send, peer, call) for peer in among if peer.is_up], answer)

    def hear(self, acceptor: Acceptor, call: NodeCall, answer: Respond) -> None:
        """Pass a peer's call to its listener. Without one, the answer is None."""
        listener = self._listeners.get(type(call))
        if listener is None:
            answer(None)
        else:
            listener(acceptor, call, lambda value, clock=0: answer(call.write_answer(value), clock))


Entries = list[Any]
"""Entries of a topic, as they are packed in a frame."""


@frozen
class Topic:
    """One map that all nodes share."""

    everything: Callable[[], Entries]
    """Packs the whole map."""
    merge: Callable[[Entries], int]
    """Merges another node's map, or a part of it. Returns the newest timestamp in it."""


@frozen
class StoredTopic:
    """A topic whose owner sees who sends a change, and answers it itself, as when it has stored it."""

    everything: Callable[[], Entries | None]
    """None: nothing is sent."""
    hear: Callable[[Peer, Entries, Reply], None]


@define(eq=False)
class Common:
    """Data that all nodes share: scripts, libraries and users.

    Each topic is a small map from a name to a timestamp and a value, None if it was deleted. The newer
    timestamp wins. A change is sent to every peer that is up, these pass it on, and two nodes that connect
    exchange their maps. So all nodes converge, and a starting node has everything before it serves."""

    broadcasts: Broadcasts
    clock: HybridClock
    topics: dict[bytes, Topic | StoredTopic] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self.broadcasts.listen_late(Share, self._heard)
        self.broadcasts.listen_late(AllShared, self._heard_all)

    def send(
        self,
        topic: bytes,
        message: Entries,
        then: Callable[[], None] = lambda: None,
        *,
        is_data: bool = False,
    ) -> None:
        """Send a change to all peers that are up. `then` is called when all of them have it.

        `is_data`: it is of libraries, so a node that stops must know who has missed it."""
        self.broadcasts.send_all(Share(topic, message), lambda answers: self._sent(then, is_data=is_data))

    def _sent(self, then: Callable[[], None] = lambda: None, *, is_data: bool) -> None:
        """Note who has missed data. A peer that has not answered is not up, or gets everything anew."""
        for peer in self.broadcasts.neighbours.peers.values() if is_data else ():
            if not peer.is_up:
                peer.common.miss_libraries()
        then()

    def send_ahead(self, topic: bytes, message: Entries) -> None:
        """Like `send`, before the requests of this turn, which may need the change."""
        for peer in self.broadcasts.neighbours.peers.values():
            if peer.is_up:
                self.broadcasts.send(peer, Share(topic, message), is_ahead=True)

    def pass_on(self, topic: bytes, news: Entries, *, is_data: bool = False) -> None:
        """Send what a peer has just changed here to the connected peers. The others get it with their link.

        Its author may not reach all of them, or may have died while it sent the change."""
        broadcasts = self.broadcasts
        if not broadcasts.neighbours.settings.is_proxy:
            peers = [
                one for one in (*broadcasts.neighbours.awake, *broadcasts.proxies.values()) if one.is_open
            ]
            broadcasts.send_each(peers, Share(topic, news), lambda answers: self._sent(is_data=is_data))

    def peer_opened(self, peer: Peer) -> None:
        """Send everything to a peer that has connected, before the requests that have waited for it."""
        send = partial(self.broadcasts.send, is_ahead=True)
        for name, topic in self.topics.items():
            if (entries := topic.everything()) is not None:
                send(peer, Share(name, entries))
        send(peer, AllShared(), partial(self._has_all, peer))

    def _has_all(self, peer: Peer, answer: Any) -> None:
        if answer is not LOST:
            peer.common.catch_up()

    def _heard(self, acceptor: Acceptor, shared: Share, answer: Reply) -> None:
        topic = self.topics.get(shared.topic)
        if isinstance(topic, StoredTopic):
            topic.hear(acceptor.peer, shared.entries, answer)
            return
        if topic is not None:
            self.clock.hear(topic.merge(shared.entries))
        answer(1)

    def _heard_all(self, acceptor: Acceptor, call: AllShared, answer: Reply) -> None:
        acceptor.peer.common.arrive(self.broadcasts.neighbours.turn.mono_s)
        answer(1)
