"""Give messages to the subscribers of all nodes. `arrivals.py` has the rules for failures.

A node tells all others before it confirms its first subscription, and tells each again whenever it connects.
So a message that is published after the confirmation is sent to it.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.links.broadcast import Entries, Topic
from trio_dynomite.coordinator.replication.message_records import Search
from trio_dynomite.coordinator.replication.messages import HeldMessages, Message
from trio_dynomite.protocol.calls import Numbered, Publish, Share, Source, read_message
from trio_dynomite.server.messages.arrivals import REMEMBERED, Arrivals

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Common
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.protocol.calls import NodeCall
    from trio_dynomite.server.messages.node_sender import Answers, NodeSender
    from trio_dynomite.server.messages.proxy_sender import ProxySender

AUDIENCE = b"audience"
"""The topic under which a node tells its name, its run, and whether it has subscribers."""
_LINGER_S = 10.0
"""How long a node still gets messages after its last subscriber has left. The next one then need not wait."""


@define(eq=False)
class Audience:
    """The subscribers of all nodes, as one node or proxy sees them."""

    roster: Roster
    identity: Identity
    common: Common
    messages: HeldMessages
    arrivals: Arrivals
    sender: NodeSender | ProxySender
    _is_listening: bool = False
    """What this node has told last."""
    _subscribed_s: float = 0.0
    """When it last had a subscriber."""
    _waiting: list[Callable[[], None]] | None = None
    """The confirmations that wait until all nodes know; None: they do."""
    _unresolved: list[Message] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self.common.topics[AUDIENCE] = Topic(self._entries, self.sender.hear)
        self.messages.outlet = self

    def _entries(self) -> Entries:
        return [self.roster.node.name, self.identity.run, self._is_listening]

    # This node's subscribers

    def listen(self, then: Callable[[], None]) -> None:
        """Call `then` when the nodes that are up send their messages here."""
        self._subscribed_s = self.roster.turn.mono_s
        if not self._is_listening:
            self._is_listening, self._waiting = True, [then]
            self.arrivals.listen()
            self._tell(self._told)
        elif self._waiting is not None:
            self._waiting.append(then)
        else:
            then()

    def _tell(self, then: Callable[[list[Any]], None] = lambda answers: None) -> None:
        self.roster.broadcasts.send_each(self.roster.peers.values(), Share(AUDIENCE, self._entries()), then)

    def _told(self, answers: list[Any]) -> None:
        waiting, self._waiting = self._waiting, None
        for then in waiting or ():
            then()

    def tick(self, *, has_subscribers: bool) -> None:
        """Tell the others when this node has had no subscriber for a while."""
        self.sender.tick()
        self.arrivals.look()
        now_s = self.roster.turn.mono_s
        if has_subscribers or self._waiting is not None:
            self._subscribed_s = now_s
        elif self._is_listening and now_s > self._subscribed_s + _LINGER_S:
            self._is_listening, self.arrivals.listens_since_s = False, inf
            self._tell()

    # The subscribers of peers

    def ask(self, call: NodeCall, answer: Callable[[list[Any]], None]) -> None:
        """Ask the nodes that may have subscribers. `answer` is called with their answers."""
        self.sender.send(Numbered(0, *call.entry(0).args), lambda answers: answer(answers or []))

    def publish(self, call: Publish, answer: Answers, *, is_safe: bool) -> None:
        """Send the message of a PUBLISH. The answers are the numbers of subscribers."""
        values = [call.channel, call.message]
        self.sender.send(Numbered(0, call.name, values, Source.PUBLISH, is_safe), answer)

    # The messages of writes

    @property
    def moment(self) -> tuple[int, float]:
        """As in `Outlet`."""
        return self.identity.run, self.roster.turn.mono_s

    @property
    def is_wanted(self) -> bool:
        """As in `Outlet`."""
        return self._is_listening or not self.sender.is_only_here

    @property
    def is_sending(self) -> bool:
        """As in `Outlet`."""
        return self.sender.is_sending

    def spread(self, message: Message) -> None:
        """As in `Outlet`."""
        if self._is_listening:
            deliver = partial(self.arrivals.deliver, read_message(message.words), None)
            self.arrivals.hand_over(self.roster.node.name, deliver)
        self.sender.spread(message, self.messages.floor)

    def lose(self, message: Message) -> None:
        """As in `Outlet`."""
        made_s = message.made_s or self.roster.turn.mono_s
        self.sender.lose(message.source, made_s, has_record=bool(message.record))
        self.arrivals.disconnect(self.roster.node.name, message.source, made_s)

    def note_unresolved(self, message: Message) -> None:
        """As in `Outlet`. Those that fail together have one search."""
        if not self._unresolved:
            self.roster.turn.soon(self._search)
        self._unresolved.append(message)

    def _search(self) -> None:
        unresolved, self._unresolved, roster = self._unresolved, [], self.roster
        first = min(unresolved, key=lambda message: message.record)
        times = first.made_s, first.made_s, roster.turn.mono_s + REMEMBERED * roster.settings.request_s

        def answered(search: Search) -> None:
            for message in unresolved:
                self.messages.unresolved.pop(message.record, None)
                if message.record in search.found:
                    self.messages.end(message, is_sent=True)
            unresolved[:] = [message for message in unresolved if message.record not in search.found]

        def searched(search: Search) -> None:
            answered(search)
            for message in unresolved:
                if not search.is_complete:
                    self.lose(message)
                self.messages.end(message, is_sent=False)

        about = self.arrivals.records, roster.node, self.identity.run, first.record
        Search(*about, *times, searched, asks_primary=True, on_answer=answered).go_on()
