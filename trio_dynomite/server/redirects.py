"""Deliver invalidations to the client that CLIENT TRACKING REDIRECT names, which may be on another node.

If one may have been lost between the nodes, that client is told to drop all keys as soon as its node can be
reached. Until then, the tracking client has a broken redirect.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Protocol

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.protocol.calls import FindClient, TellClient
from trio_dynomite.protocol.replies import NULL, bulk
from trio_dynomite.server.modes import SUBSCRIBED

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

CHANNEL = b"__redis__:invalidate"
_AGAIN_S = 0.2


class Tracking(Protocol):
    """What a redirect needs of `tracking.Tracking`."""

    redirect: int
    redirect_node: str | None
    is_broken: bool


class Session(Protocol):
    """What it needs of the clients at its ends."""

    resp: int
    modes: int

    @property
    def tracking(self) -> Tracking | None:
        """The options of CLIENT TRACKING."""

    def push(self, data: bytes) -> None:
        """Send a message."""


def invalidation(keys: bytes | None) -> bytes:
    """Return the message of RESP3 for an encoded array of keys; None stands for all."""
    return b">2\r\n$10\r\ninvalidate\r\n" + (keys or NULL[3])


@define(eq=False)
class Redirects:
    """Both ends of the redirects of one node."""

    coordinator: Coordinator
    sessions: Mapping[int, Session]
    after: Callable[[float, Callable[[], None]], object]
    _in_doubt: set[Session] = field(factory=set)
    """The tracking sessions whose target may have missed an invalidation."""

    def __attrs_post_init__(self) -> None:
        name, listen = self.coordinator.node.name, self.coordinator.broadcasts.listen
        listen(FindClient, lambda call: name if call.client in self.sessions else None)
        listen(TellClient, lambda call: self._push(call.client, call.keys))

    def find(self, client: int, then: Callable[[str | None], None]) -> None:
        """Call `then` with the name of the other node that has a client; None if there is none."""
        self.coordinator.broadcasts.send_all(FindClient(client), lambda names: then(min(names, default=None)))

    def send(self, session: Session, tracking: Tracking, keys: bytes | None) -> None:
        """Send an invalidation to the target of a session."""
        if tracking.redirect_node is None:
            self._delivered(session, tracking, self._push(tracking.redirect, keys))
        elif session not in self._in_doubt:
            self._tell(session, tracking, keys)

    def _push(self, client: int, keys: bytes | None) -> bool:
        """Notify a client of this node. Return whether it is connected."""
        if (target := self.sessions.get(client)) is None:
            return False
        if target.resp == 3:
            target.push(invalidation(keys))
        elif target.modes & SUBSCRIBED:
            target.push(b"*3\r\n$7\r\nmessage\r\n" + bulk(CHANNEL) + (keys or NULL[2]))
        return True

    def _tell(self, session: Session, tracking: Tracking, keys: bytes | None) -> None:
        coordinator, then = self.coordinator, partial(self._delivered, session, tracking)
        peer = coordinator.roster.peers.get(tracking.redirect_node or "")
        if peer is not None and peer.is_up:
            coordinator.broadcasts.send(peer, TellClient(tracking.redirect, keys), then)
        else:
            then(False if peer is None else LOST)

    def _delivered(self, session: Session, tracking: Tracking, answer: object) -> None:
        is_news = answer is False or (answer is not True and not tracking.is_broken)
        tracking.is_broken = answer is not True
        if is_news and session.resp == 3 and session.tracking is tracking:
            session.push(b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % tracking.redirect)
        if answer is LOST and session not in self._in_doubt:
            self._in_doubt.add(session)
            self.after(_AGAIN_S, partial(self._try_again, session))

    def _try_again(self, session: Session) -> None:
        self._in_doubt.discard(session)
        if session.tracking is not None and session.tracking.redirect:
            self.send(session, session.tracking, None)
