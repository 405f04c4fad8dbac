"""Messages outlast a link that breaks while both nodes stay healthy. `arrivals.py` receives them.

1. A node numbers its messages. It keeps those that a peer has not answered, and sends them before later ones.
2. It gives them up when the peer's process has ended, when the oldest has waited for too long, or when they
   fill half of `limits.peer_output`. Then it tells the peer what it has missed, before any later message.
3. A node that was cut off itself drops those without a source, such as expiries: other primaries have
   announced them.
"""

from collections.abc import Callable, Collection
from functools import partial
from math import inf
from typing import Any

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import Reply, gather
from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.coordinator.limits.deadlines import Lateness
from trio_dynomite.protocol.calls import Missed, Numbered, Source

_KEPT = 2
"""Times `down_after_s`: enough to open a tunnel after a cut."""
_BYTES_A_CALL = 300
Losses = dict[tuple[int, bool], float]
"""For a `Source`, and for whether they have records: when the last of the messages was made."""


@define(eq=False, repr=False)
class _Unanswered:
    """The messages that one peer may lack."""

    calls: list[tuple[float, float, Numbered]] = field(factory=list)
    """Each with the time at which it was made, and `_running_s` when it first failed."""
    size: int = 0

    def add(self, made_s: float, failed_s: float, call: Numbered) -> None:
        self.calls.append((made_s, failed_s, call))
        self.size += _BYTES_A_CALL + sum([len(one) for one in call.values if isinstance(one, bytes)])


@define(eq=False, repr=False)
class Resending:
    """The messages that one node sends. Times are monotonic."""

    roster: Roster
    lateness: Lateness
    of_writes: int = 0
    """How many messages of writes are on their way."""
    _sent: int = 0
    _missed: dict[Peer, _Unanswered] = field(factory=dict)
    _lost: dict[Peer, Losses] = field(factory=dict)

    def send(
        self,
        peers: Collection[Peer],
        unheard: Collection[Peer],
        call: Numbered,
        answer: Callable[[list[Any]], None],
        made_s: float = 0.0,
    ) -> None:
        """Give a call its number, and send it. `answer` gets what `peers` answer to the first attempts."""
        if self._missed or self._lost:
            self.catch_up()
        call.number = self._sent = self._sent + 1
        made_s = made_s or self.roster.turn.mono_s
        for peer in unheard:
            self._send(peer, made_s, inf, call, lambda value: None)
        gather([partial(self._send, peer, made_s, inf, call) for peer in peers], answer)

    def lose(self, peer: Peer, losses: Losses) -> None:
        """Tell a peer, as soon as it can be reached, that it has missed messages for good."""
        known = self._lost.setdefault(peer, {})
        for sort, made_s in losses.items():
            known[sort] = max(made_s, known.get(sort, made_s))

    def tick(self) -> None:
        """Also give up the old messages. Only a tick knows whether this node itself was paused."""
        self.catch_up(self._running_s - _KEPT * self.roster.settings.down_after_s)

    def catch_up(self, old_s: float = -inf) -> None:
        """Send what peers have missed, or give it up."""
        roster = self.roster
        for peer, missed in list(self._missed.items()):
            has_ended = peer.presence.was_refused and not roster.is_called_by(peer)
            is_old = missed.calls[0][1] < old_s
            if has_ended or is_old or 2 * missed.size > roster.settings.peer_output_max:
                for made_s, _, call in self._missed.pop(peer).calls:
                    if call.source:
                        self.lose(peer, {(call.source, bool(call.record)): made_s})
        for peer in list(self._lost):
            if not roster.knows(peer):
                del self._lost[peer]
            elif peer.is_up:
                self._tell(peer, self._lost.pop(peer))
        for peer in [peer for peer in self._missed if peer.is_up]:
            for made_s, failed_s, call in sorted(self._missed.pop(peer).calls, key=lambda one: one[2].number):
                if call.source or not roster.own.data.is_lagging:
                    self._send(peer, made_s, failed_s, call, lambda value: None)

    @property
    def _running_s(self) -> float:
        return self.roster.turn.mono_s - self.lateness.total_s

    def _tell(self, peer: Peer, losses: Losses) -> None:
        ages = [(*sort, self.roster.turn.mono_s - made_s) for sort, made_s in losses.items()]
        self.roster.broadcasts.send(
            peer, Missed(ages), lambda value: self.lose(peer, losses) if value is LOST else None
        )

    def _send(self, peer: Peer, made_s: float, failed_s: float, call: Numbered, answer: Reply) -> None:
        is_of_write = bool(call.source & ~Source.PUBLISH)

        def answered(value: Any) -> None:
            self.of_writes -= is_of_write
            if value is LOST:
                self._missed.setdefault(peer, _Unanswered()).add(made_s, min(failed_s, self._running_s), call)
            answer(value)

        self.of_writes += is_of_write
        if peer.is_up:
            self.roster.broadcasts.send(peer, call, answered)
        else:
            answered(LOST)
