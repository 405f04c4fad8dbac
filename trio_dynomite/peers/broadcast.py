"""Messages between nodes that are not about one key, and the data that all nodes share.

A message has a name and values. The listener of that name returns the answer; a `late` listener gets an
`answer` function and calls it later. Messages travel as RUN frames, so they keep their order with other
requests to the same peer. If the connection ends, the answer is LOST.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from attrs import define, field, frozen

from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.peers.link import LOST

if TYPE_CHECKING:
    from trio_dynomite.peers.acceptor import Acceptor
    from trio_dynomite.peers.peer import Peer


MESSAGE_HOPS = -2
"""Marks a message in a RUN frame, in the field that has the hops of a command."""

Answers = Callable[[list[Any]], None]
Listener = Callable[[list[Any]], Any]
LateListener = Callable[["Acceptor", list[Any], Callable[[Any], None]], None]
"""Called also with the connection on which the message came."""


@define(eq=False)
class Broadcasts:
    """Sends and receives the messages of one node."""

    peers: Mapping[str, Peer]
    """The roster's."""
    listeners: dict[bytes, Listener] = field(factory=dict)
    """By name, the functions that return the answer."""
    late: dict[bytes, LateListener] = field(factory=dict)
    """By name, the functions that answer later."""

    def send(self, peer: Peer, what: bytes, values: list[Any], answer: Callable[[Any], None]) -> None:
        """Send a message to a connected peer. `answer` is called with its answer, or with LOST."""
        assert peer.link is not None
        peer.link.run([0, 0, 2, MESSAGE_HOPS, [what, values]], lambda value, clock=0: answer(value))

    def send_all(self, what: bytes, values: list[Any], answer: Answers) -> None:
        """Send a message to all connected peers. `answer` is called with the list of their answers."""
        peers = [peer for peer in self.peers.values() if peer.is_open]
        answers: list[Any] = []
        waiting = len(peers)

        def answered(value: Any) -> None:
            nonlocal waiting
            waiting -= 1
            if value is not LOST and value is not None:
                answers.append(value)
            if not waiting:
                answer(answers)

        for peer in peers:
            self.send(peer, what, values, answered)
        if not peers:
            answer(answers)

    def hear(self, acceptor: Acceptor, message: list[Any], answer: Callable[[Any], None]) -> None:
        """Pass a peer's message to its listener. Unknown names, from newer versions, are answered with
        None."""
        what, values = message[0], message[1]
        if what in self.late:
            self.late[what](acceptor, values, answer)
        elif what in self.listeners:
            answer(self.listeners[what](values))
        else:
            answer(None)


COMMON, ALL_SENT = b"common", b"all told"
Entries = list[Any]
"""Entries of a topic, as they are packed in a frame."""


@frozen
class Topic:
    """One map that all nodes share."""

    everything: Callable[[], Entries]
    """Packs the whole map."""
    merge: Callable[[Entries], int]
    """Merges another node's map, or a part of it. Returns the newest timestamp in it."""


@define(eq=False)
class Common:
    """Data that all nodes share: scripts, libraries and users.

    Each topic is a small map from a name to a timestamp and a value, None if it was deleted. The newer
    timestamp wins. A change is sent to every connected peer, and two nodes that connect exchange their maps.
    So all nodes converge, and a starting node has everything before it serves."""

    broadcasts: Broadcasts
    clock: HybridClock
    topics: dict[bytes, Topic] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self.broadcasts.late[COMMON] = self._heard
        self.broadcasts.late[ALL_SENT] = self._heard_all

    def send(self, topic: bytes, message: Entries, then: Callable[[], None] = lambda: None) -> None:
        """Send a change to all connected peers. `then` is called when all of them have it."""
        self.broadcasts.send_all(COMMON, [topic, message], lambda answers: then())

    def peer_opened(self, peer: Peer) -> None:
        """Send everything to a peer that has connected."""
        send = self.broadcasts.send
        for name, topic in self.topics.items():
            send(peer, COMMON, [name, topic.everything()], lambda answer: None)
        send(peer, ALL_SENT, [], lambda answer: None)

    def _heard(self, acceptor: Acceptor, values: list[Any], answer: Callable[[Any], None]) -> None:
        topic = self.topics.get(values[0])
        if topic is not None:
            self.clock.hear(topic.merge(values[1]))
        answer(1)

    def _heard_all(self, acceptor: Acceptor, values: list[Any], answer: Callable[[Any], None]) -> None:
        assert acceptor.peer is not None
        acceptor.peer.has_sent_common = True
        answer(1)
