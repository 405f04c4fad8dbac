"""Which nodes have subscribers, so that messages go only there.

A node tells all others before it confirms its first subscription, and tells each again whenever it connects.
So a message that is published after the confirmation is sent to it. A node that has told nothing yet counts
as having subscribers.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.connections.resending import Resending
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.links.broadcast import Entries, Topic

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Common
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.protocol.calls import NodeCall

AUDIENCE = b"audience"
"""The topic under which a node tells its name, its run, and whether it has subscribers."""
_LINGER_S = 10.0
"""How long a node still gets messages after its last subscriber has left. The next one then need not wait."""


@define(eq=False)
class Audience:
    """What one node knows of the subscribers of all."""

    roster: Roster
    identity: Identity
    common: Common
    _is_listening: bool = False
    """What this node has told last."""
    _subscribed_s: float = 0.0
    """When it last had a subscriber."""
    _waiting: list[Callable[[], None]] | None = None
    """The confirmations that wait until all nodes know; None: they do."""
    listening: dict[str, None] = field(factory=dict)
    """The peers that have told that they have subscribers."""
    _deaf: dict[str, int] = field(factory=dict)
    """Those that have none, with the run that has told so: the next has yet to tell."""
    _resending: Resending = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._resending = Resending(self.roster)
        self.common.topics[AUDIENCE] = Topic(self._entries, self._merge)

    def _entries(self) -> Entries:
        return [self.roster.node.name, self.identity.run, self._is_listening]

    def _merge(self, entries: Entries) -> int:
        name, run, is_listening = entries
        if name in self.roster.peers and is_listening:
            self.listening[name] = None
            self._deaf.pop(name, None)
        elif name in self.roster.peers:
            self.listening.pop(name, None)
            self._deaf[name] = run
        return 0

    # This node's subscribers

    def listen(self, then: Callable[[], None]) -> None:
        """Call `then` when the nodes that are up send their messages here."""
        self._subscribed_s = self.roster.turn.mono_s
        if not self._is_listening:
            self._is_listening, self._waiting = True, [then]
            self.common.send(AUDIENCE, self._entries(), self._told)
        elif self._waiting is not None:
            self._waiting.append(then)
        else:
            then()

    def _told(self) -> None:
        waiting, self._waiting = self._waiting, None
        for then in waiting or ():
            then()

    def tick(self, *, has_subscribers: bool) -> None:
        """Tell the others when this node has had no subscriber for a while."""
        self._resending.catch_up()
        now_s = self.roster.turn.mono_s
        if has_subscribers or self._waiting is not None:
            self._subscribed_s = now_s
        elif self._is_listening and now_s > self._subscribed_s + _LINGER_S:
            self._is_listening = False
            self.common.send(AUDIENCE, self._entries())

    # The subscribers of peers

    @property
    def is_only_here(self) -> bool:
        """Whether `send` would send nothing."""
        unsure = [self._deaf.get(one.name) != one.run or self._is_unheard(one) for one in self.roster.awake]
        return not (self.listening or any(unsure))

    def _is_unheard(self, peer: Peer) -> bool:
        """Whether it may have given up its connection to this node, and confirmed a subscription since."""
        return peer.is_open and peer.pinged_s < self.roster.turn.mono_s - self.roster.settings.lease_s

    def send(
        self,
        call: NodeCall,
        answer: Callable[[list[Any]], None] = lambda answers: None,
        *,
        only: Callable[[Peer], bool] | None = None,
    ) -> None:
        """Send a call to the nodes that may have subscribers. `answer` is called with their answers."""
        roster = self.roster
        listening = [roster.peers[name] for name in self.listening if name in roster.peers]
        peers = dict.fromkeys(filter(only, listening))
        for peer in filter(only, roster.awake):
            if self._deaf.get(peer.name) != peer.run:
                peers[peer] = None
            elif self._is_unheard(peer):
                roster.broadcasts.send(peer, call)
        for peer in peers:
            peer.use()
        self._resending.send(peers, call, answer)
