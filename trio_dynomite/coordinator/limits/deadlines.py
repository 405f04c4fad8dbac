"""Deadlines of requests, and how they are extended when this process itself is late.

A process may be paused, wait for the processor, or be busy with one thing. Answers that arrived meanwhile
have not been read, so that time counts for no deadline. A node that is late again and again runs on an
overloaded machine, and so may its peers: new requests get more time.

A node that is busy with long work says so (`cluster/liveness/busy.py`). A request may wait for any node, as
its primary, a replica or the holder of a lock. So it has the request timeout after the last of them.
"""

from heapq import heappop, heappush
from math import exp, inf
from typing import ClassVar, Protocol

from attrs import define, field

from trio_dynomite.turn import Turn

_AT_ONCE_S = 1e-9
_MEMORY_S = 5.0
_PAUSE_S = 1.0
"""One pause counts as this much at most, since it may not happen again."""
_SHARE_MAX = 0.8
_LATER_MAX_S = 300.0
"""A primary and then its replicas may each be busy for as long as they can say so."""


class Operation(Protocol):
    """Something under way that has a deadline."""

    def expire(self) -> None:
        """End the operation at its deadline."""


class Busy(Protocol):
    """What deadlines need of `BusyNodes`."""

    @property
    def busy_s(self) -> float:
        """When this node last said that it is busy."""

    def peers_busy_s(self) -> float:
        """Return when a peer last said so."""

    def last_s(self) -> float:
        """Return the later of both."""


@define
class Lateness:
    """How late this node was recently."""

    total_s: float = 0.0
    patience: float = 1.0
    """The factor for the time that new requests get."""
    _recent_s: float = 0.0
    """Time lost recently; it decays."""
    _seen_s: float = 0.0

    def add(self, late_s: float, now_s: float) -> None:
        """Add the time of one delay."""
        self.fade(now_s)
        self.total_s += late_s
        self._recent_s += min(late_s, _PAUSE_S)
        self._judge()

    def fade(self, now_s: float) -> None:
        """Let the time lost decay."""
        if self._recent_s:
            self._recent_s *= exp((self._seen_s - now_s) / _MEMORY_S)
            self._judge()
        self._seen_s = now_s

    def _judge(self) -> None:
        """Update `patience`: a process that runs half of the time needs twice as long."""
        share = min(self._recent_s / _MEMORY_S, _SHARE_MAX)
        self.patience = 1 / (1 - share) if share > 0.02 else 1.0


@define(eq=False)
class Deadlines:
    """The deadlines of one node, in monotonic time without the time in which it was late."""

    FOR_THE_ANSWER: ClassVar[float] = 1 / 40
    """The share of its time by which another node's request ends early. Without an answer, that node could
    only report UNKNOWN."""

    request_timeout_s: float
    busy: Busy
    lateness: Lateness = field(factory=Lateness)
    _new: dict[Operation, float] = field(factory=dict)
    """Operations with the request timeout that have begun since the last tick. Most end before the next."""
    _heap: list[tuple[float, int]] = field(factory=list)
    """The deadlines of all others, each with a number. Those of forgotten operations stay until they pass."""
    _operations: dict[int, Operation] = field(factory=dict)
    _numbers: dict[Operation, int] = field(factory=dict)
    _count: int = 0
    _last_s: float = 0.0
    """The latest deadline by the request timeout. Such operations end in their order, even if it shrinks."""

    @property
    def patience_s(self) -> float:
        """The timeout of a request that starts now."""
        return self.request_timeout_s * self.lateness.patience

    def watch(self, operation: Operation, now_s: float, deadline_s: float = 0.0) -> float:
        """Call `operation.expire` at `deadline_s`; 0: after the request timeout. Return the deadline.

        It replaces an earlier deadline of that operation."""
        self.forget(operation)
        if deadline_s:
            self._push(operation, deadline_s - self.lateness.total_s)
            return deadline_s
        deadline_s = now_s + self.patience_s
        self._new[operation] = deadline_s - self.lateness.total_s
        return deadline_s

    def _push(self, operation: Operation, until_s: float) -> None:
        self._count += 1
        self._operations[self._count] = operation
        self._numbers[operation] = self._count
        heappush(self._heap, (until_s, self._count))

    def forget(self, operation: Operation) -> None:
        """Let go of an operation, and so of its requests and replies."""
        if operation in self._new:
            del self._new[operation]
        elif operation in self._numbers:
            del self._operations[self._numbers.pop(operation)]

    def within(self, until_ms: float, turn: Turn, deadline_s: float = 0.0) -> float:
        """The argument for `watch` if a client's own deadline must hold, too."""
        left_s = (until_ms - turn.steady_ms) / 1000
        is_earlier = turn.mono_s + left_s < deadline_s if deadline_s else left_s < self.patience_s
        return max(turn.mono_s + left_s, _AT_ONCE_S) if is_earlier else deadline_s

    def after_pauses(self, deadline_s: float) -> float:
        """Return a deadline, or the request timeout after the last long work of any node if that is later."""
        return min(max(deadline_s, self.busy.last_s() + self.patience_s), deadline_s + _LATER_MAX_S)

    def was_paused(self, now_s: float) -> bool:
        """Whether any node has been busy within the request timeout."""
        return now_s < self.busy.last_s() + self.patience_s

    def extend(self, operation: Operation, now_s: float) -> float:
        """Give an operation that waits for answers the request timeout after the last long work of any node.

        Return the new deadline; 0 if that has passed, too."""
        later_s = self.busy.last_s() + self.patience_s
        return self.watch(operation, now_s, later_s) if now_s < later_s else 0.0

    def extend_for_self(self, operation: Operation, until_ms: float, turn: Turn) -> float:
        """The same after long work here, for a request that has not run. Its client's node waits a
        little longer. `until_ms` is the client's own deadline."""
        more_s = self.request_timeout_s * (1 - self.FOR_THE_ANSWER)
        later_s = self.within(until_ms, turn, self.busy.busy_s + more_s)
        return self.watch(operation, turn.mono_s, later_s) if turn.mono_s < later_s else 0.0

    def may_repeat(self, since_s: float, until_ms: float, turn: Turn) -> bool:
        """Whether a peer's long work has used up an attempt that began at `since_s`, and the client has
        time for another."""
        return self.busy.peers_busy_s() > since_s and turn.steady_ms < until_ms

    def tick(self, now_s: float) -> None:
        """End the operations whose deadline has passed."""
        self.lateness.fade(now_s)
        for operation, until_s in self._new.items():
            self._last_s = max(self._last_s, until_s)
            self._push(operation, self._last_s)
        self._new.clear()
        own_s = now_s - self.lateness.total_s
        while self._heap and self._heap[0][0] <= own_s:
            if (due := self._operations.get(heappop(self._heap)[1])) is not None:
                self.forget(due)
                due.expire()

    @property
    def due_s(self) -> float:
        """When the next deadline passes."""
        first_s = self._heap[0][0] if self._heap else inf
        return min(first_s, next(iter(self._new.values()), inf)) + self.lateness.total_s
