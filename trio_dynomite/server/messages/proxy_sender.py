"""A proxy has no links to other proxies, so one node sends its messages for it.

The proxy keeps each message until that node has answered. If the node fails, it sends all that it keeps
through another one, in order. They carry their **origin**, by which receivers drop the repeated ones.

After the request timeout, PUBLISH fails. A script has had its reply, so `Missed` replaces its message, and is
kept in the same way.
"""

from collections.abc import Container
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from attrs import define, field

from trio_dynomite.cluster.proxy import choose_node
from trio_dynomite.protocol.calls import Missed, Numbered, Source

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Entries
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.messages import Message
    from trio_dynomite.server.messages.node_sender import Answers


@define(eq=False, repr=False)
class ProxySender:
    """Sends the messages of one proxy. It need not know who has subscribers."""

    listening: ClassVar[Container[str]] = ()
    is_only_here: ClassVar[bool] = False

    roster: Roster
    _sent: int = 0
    _kept: dict[int, tuple[Numbered, Answers, float]] = field(factory=dict)
    """By their numbers, each with the monotonic time at which it is given up."""
    _via: Peer | None = None
    _attempt: int = 0
    """Counts the changes of `_via`."""
    _failed: set[Peer] = field(factory=set)
    """The nodes that have not sent a message since the last tick."""

    def hear(self, entries: Entries) -> int:
        """Ignore what a node tells under `AUDIENCE`."""
        return 0

    @property
    def is_sending(self) -> bool:
        """As in `NodeSender`."""
        return bool(self._kept)

    def send(self, call: Numbered, answer: Answers) -> None:
        """As in `NodeSender`."""
        self._choose()
        if call.source == Source.SCRIPT:  # it needs no record, since it is kept here
            call.is_safe = self.roster.settings.writes_quorums
        call.number = self._sent = self._sent + 1
        self._kept[call.number] = call, answer, self.roster.turn.mono_s + self.roster.settings.request_s
        self._pass_on(call)

    def spread(self, message: Message, floor: int) -> None:
        """As in `NodeSender`."""
        self.send(message.call(self.roster, floor), lambda answers: None)

    def lose(self, source: int, made_s: float, *, has_record: bool) -> None:
        """As in `NodeSender`."""
        missed = Missed([(source, has_record, self.roster.turn.mono_s - made_s)])
        self.send(Numbered(0, missed.name, [missed.losses], source), lambda answers: None)

    def tick(self) -> None:
        """Try the nodes again, and give up the messages that none has sent in time."""
        self._failed.clear()
        now_s = self.roster.turn.mono_s
        late = [self._kept.pop(number) for number, kept in list(self._kept.items()) if kept[2] < now_s]
        for _, answer, _ in late:
            answer(None)
        if any([call.source == Source.SCRIPT for call, _, _ in late]):
            self.lose(Source.SCRIPT, now_s, has_record=False)
        self._choose()

    def _choose(self) -> None:
        """Stay with one node while it serves, which keeps the messages in order."""
        if (via := self._via) is None or via in self._failed or not via.is_serving:
            untried = [one for one in self.roster.awake if one not in self._failed]
            self._via = choose_node(self.roster, untried)
            self._attempt += 1
            for call, _, _ in self._kept.values():
                self._pass_on(call)

    def _pass_on(self, call: Numbered) -> None:
        if (via := self._via) is not None:
            self.roster.broadcasts.send(via, call, partial(self._on_answer, via, self._attempt, call.number))

    def _on_answer(self, via: Peer, attempt: int, number: int, answers: Any) -> None:
        if attempt != self._attempt or number not in self._kept:
            return
        if isinstance(answers, list):
            self._kept.pop(number)[1](answers)
        else:
            self._failed.add(via)
            self._choose()
