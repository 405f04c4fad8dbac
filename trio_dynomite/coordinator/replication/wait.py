"""WAIT: count the replicas that have acknowledged all writes so far.

Every primary of the datacenter reports the number for its keys when enough replicas have them, or at the
timeout. The lowest number is the reply.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.peers.batch import Batch
from trio_dynomite.protocol.calls import WaitForReplicas

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.acceptor import Acceptor
    from trio_dynomite.cluster.peers.broadcast import Broadcasts
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable
    from trio_dynomite.model import Node
    from trio_dynomite.turn import Turn

_ANY = 1 << 31
"""Reported by a node that is primary for no replicated key."""


@define(eq=False)
class Acknowledgements:
    """Counts them for the clients of this node, and for other nodes."""

    node: Node
    turn: Turn
    table: RouteTable
    broadcasts: Broadcasts
    parking: Parking

    def __attrs_post_init__(self) -> None:
        self.broadcasts.listen_late(WaitForReplicas, self._asked)

    def wait(self, need: int, timeout_s: float, answer: Callable[[int], None]) -> None:
        """Wait until `need` replicas have all writes of this datacenter. Pass the number to `answer`."""
        counts: list[int] = []

        def counted(number: int) -> None:
            counts.append(number)
            if len(counts) > 1:
                answer(min(counts) % _ANY)  # 0 if there are no replicas

        def heard(answers: list[Any]) -> None:
            # A node of another datacenter, or an older one, returns no number.
            counted(min([number for number in answers if type(number) is int], default=_ANY))

        self.broadcasts.send_all(WaitForReplicas(self.node.datacenter, need, timeout_s), heard)
        self._wait_here(need, timeout_s, counted)

    def _asked(self, acceptor: Acceptor, call: WaitForReplicas, answer: Callable[[Any], None]) -> None:
        if call.datacenter == self.node.datacenter:
            self._wait_here(call.need, call.timeout_s, answer)
        else:
            answer(None)

    def _wait_here(self, need: int, timeout_s: float, answer: Callable[[int], None]) -> None:
        _Wait(self, need, self.turn.mono_s + timeout_s, answer).begin()


@define(eq=False)
class _Wait:
    """Waits for the replicas of the keys that this node is primary for."""

    whole: Acknowledgements
    need: int
    until_s: float
    answer: Callable[[int], None]
    batches: list[tuple[Route, Batch]] = field(factory=list)
    """The last batch on each route."""
    is_over: bool = False

    def begin(self) -> None:
        """Check now, after each acknowledgement, and at the timeout."""
        for route in self.whole.table.routes:
            if route.is_primary and not route.is_alone:
                has_more = len(route.batch.effects) > 0
                batch = route.batch if has_more else route.sent
                batch.is_urgent = batch.is_urgent or has_more
                self.batches.append((route, batch))
                batch.waiting.append((self.need, self, b""))
        self._poll()

    def done(self, reply: bytes) -> None:
        """Check again: a batch was acknowledged by enough replicas, or never will be."""
        self._look()

    def _poll(self) -> None:
        self._look()
        if not self.is_over:
            self.whole.parking.call(self._poll)

    def _look(self) -> None:
        """Answer if there are enough replicas, or at the timeout."""
        if self.is_over:
            return
        number = min([_copies(route, batch) for route, batch in self.batches], default=_ANY)
        if number >= self.need or self.whole.turn.mono_s >= self.until_s:
            self.is_over = True
            self.answer(number)


def _copies(route: Route, batch: Batch) -> int:
    """Return how many replicas have a batch and everything before it."""
    known = sum([peer.agrees(route.number) for peer in route.copies])
    return batch.acks if batch.outstanding or len(route.batch.effects) else max(batch.acks, known)
