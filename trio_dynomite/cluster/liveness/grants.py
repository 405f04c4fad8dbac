"""Grants: the leases that this node has given. A primary answers reads under them without asking anybody.

So when this node stops accepting a primary, it answers no sync until that primary knows, its lease has ended,
or its process has. No other primary can become ready without such an answer. After `down_after_s` of silence,
the lease has ended already, so only a handover waits, for one round trip.
"""

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import Broadcasts
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.protocol.calls import Reaches
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.turn import Turn


@define(eq=False)
class Grants:
    """Those of one node."""

    turn: Turn
    broadcasts: Broadcasts
    lease_s: float
    _ends_s: dict[object, tuple[Peer, float]] = field(factory=dict)
    """For each withdrawal that is not confirmed, the former primary and the end of its lease."""
    _waiting: list[Callable[[], None]] = field(factory=list)

    def withdraw(self, former: Peer) -> None:
        """Note that this node has just reported a view in which a peer is primary no more."""
        if not former.flags & Ability.TICKETS:
            return
        withdrawal = object()
        self._ends_s[withdrawal] = former, former.granted_s + self.lease_s

        def answered(answer: object) -> None:
            if answer is True:  # the report came before it on the same link
                self._ends_s.pop(withdrawal, None)
                self.tick()

        if former.is_open:
            self.broadcasts.send(former, Reaches(former.name), answered)

    def when_ended(self, act: Callable[[], None]) -> None:
        """Call `act` as soon as no former primary can rely on this node."""
        self._waiting.append(act)
        self.tick()

    def tick(self) -> None:
        """Forget the leases that have ended."""
        if self._ends_s:
            now_s, ends_s = self.turn.mono_s, self._ends_s.items()
            self._ends_s = {one: end for one, end in ends_s if now_s < end[1] and not end[0].was_refused}
        while self._waiting and not self._ends_s:
            self._waiting.pop(0)()

    @property
    def are_awaited(self) -> bool:
        """Whether a tick may have work."""
        return bool(self._waiting)
