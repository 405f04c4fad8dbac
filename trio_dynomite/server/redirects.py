"""Deliver invalidations to the client that CLIENT TRACKING REDIRECT names, which may be on another node.

If one may have been lost between the nodes, that client is told to drop all keys as soon as its node can be
reached. Until then, the tracking client has a broken redirect.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.protocol.calls import FindClient, TellClient
from trio_dynomite.protocol.replies import NULL, bulk
from trio_dynomite.server.modes import SUBSCRIBED

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.connection.connection import Connection
    from trio_dynomite.server.connection.state import Tracking

CHANNEL = b"__redis__:invalidate"
_AGAIN_S = 0.2


def invalidation(keys: bytes | None) -> bytes:
    """Return the message of RESP3 for an encoded array of keys; None stands for all."""
    return b">2\r\n$10\r\ninvalidate\r\n" + (keys or NULL[3])


@define(eq=False)
class Redirects:
    """Both ends of the redirects of one node."""

    coordinator: Coordinator
    sessions: Mapping[int, Connection]
    after: Callable[[float, Callable[[], None]], object]
    _unconfirmed: set[Connection] = field(factory=set)
    """The tracking sessions whose target may have missed an invalidation."""

    def __attrs_post_init__(self) -> None:
        name, listen = self.coordinator.node.name, self.coordinator.broadcasts.listen
        listen(FindClient, lambda call: name if call.client in self.sessions else None)
        listen(TellClient, lambda call: self._push(call.client, call.keys))

    def find(self, client: int, then: Callable[[str | None], None]) -> None:
        """Call `then` with the name of the other node that has a client; None if there is none."""
        self.coordinator.broadcasts.send_all(FindClient(client), lambda names: then(min(names, default=None)))

    def send(self, connection: Connection, tracking: Tracking, keys: bytes | None) -> None:
        """Send an invalidation to the target of a session."""
        if tracking.redirect_node is None:
            self._delivered(connection, tracking, self._push(tracking.redirect, keys))
        elif connection not in self._unconfirmed:
            self._tell(connection, tracking, keys)

    def _push(self, client: int, keys: bytes | None) -> bool:
        """Notify a client of this node. Return whether it is connected."""
        if (target := self.sessions.get(client)) is None:
            return False
        if target.resp == 3:
            target.push(invalidation(keys))
        elif target.state.modes & SUBSCRIBED:
            target.push(b"*3\r\n$7\r\nmessage\r\n" + bulk(CHANNEL) + (keys or NULL[2]))
        return True

    def _tell(self, connection: Connection, tracking: Tracking, keys: bytes | None) -> None:
        coordinator, then = self.coordinator, partial(self._delivered, connection, tracking)
        peer = coordinator.roster.peers.get(tracking.redirect_node or "")
        if peer is not None and peer.is_up:
            coordinator.broadcasts.send(peer, TellClient(tracking.redirect, keys), then)
        else:
            then(False if peer is None else LOST)

    def _delivered(self, connection: Connection, tracking: Tracking, answer: object) -> None:
        is_news = answer is False or (answer is not True and not tracking.is_broken)
        tracking.is_broken = answer is not True
        if is_news and connection.resp == 3 and connection.state.tracking is tracking:
            connection.push(b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % tracking.redirect)
        if answer is LOST and connection not in self._unconfirmed:
            self._unconfirmed.add(connection)
            self.after(_AGAIN_S, partial(self._try_again, connection))

    def _try_again(self, connection: Connection) -> None:
        self._unconfirmed.discard(connection)
        if connection.state.tracking is not None and connection.state.tracking.redirect:
            self.send(connection, connection.state.tracking, None)
