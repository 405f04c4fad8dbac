"""Clients that behave like real programs, on a few keys that they share.

They send pipelines, use WATCH and transactions, run scripts that time out, retry after unknown outcomes,
switch to another node after a timeout, and are disconnected at any time. The replies for each key must be
linearizable (`linearizability`).
"""

from collections.abc import Callable
from typing import Any

from attrs import define, field

from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.replies import Result
from trio_dynomite.testing.storms.calls import Call, History, any_call, note, set_call, swap
from trio_dynomite.testing.storms.programs import Program
from trio_dynomite.testing.storms.shared import Shared

_MOMENT_S = 0.005
_LEVEL = (b"DYNO_CONFIG:CONN_CONSISTENCY",)


@define(eq=False)
class Contested(Shared):
    """A string that callers read and write."""

    history: History = field(init=False)
    ends_as: Any = None

    def __attrs_post_init__(self) -> None:
        self.history = History(self.key)

    def verdict(self, held: Any) -> str | None:
        """Check that the history is linearizable."""
        self.ends_as = held
        return self.history.complaint(held, self.workload.simulation.timeline.now_s)


@define(eq=False)
class Caller(Program):
    """A client."""

    keys: list[Contested]
    others: list[Caller] = field(factory=list)
    """All callers. They write keys that this one is about to watch."""
    histories: dict[bytes, History] = field(init=False)
    _sent: int = 0
    """The number of requests sent."""

    def __attrs_post_init__(self) -> None:
        self.histories = {one.key: one.history for one in self.keys}

    def act(self, connection: Connection) -> None:
        """Send a pipeline, or a transaction."""
        rng = self.workload.rng
        keys = [key for key, history in self.histories.items() if not history.is_full]
        if not keys:
            return
        self.leave_after(connection, rng.choice((0.005, 0.3, 3.0, 3.0, 3.0, 3.0)))
        if rng.random() < 0.25:
            self._swap(connection, rng.choice(keys))
        else:
            count = rng.choice((1, 1, 2, 4, 7))
            calls = [any_call(rng, rng.choice(keys), rng.choice(keys), self._value()) for _ in range(count)]
            self._send(connection, calls)

    def _value(self) -> bytes:
        self._sent += 1
        return b"%d.%d," % (self.number, self._sent)

    def _send(self, connection: Connection, calls: list[Call]) -> None:
        """Send a pipeline, and wait for all replies. Some requests with an unknown outcome are sent again."""
        missing = len(calls)

        def replied(call: Call, result: Result, reply: Any) -> None:
            nonlocal missing
            if result is Result.UNKNOWN and reply is not LOST and self.workload.rng.random() < 0.5:
                connection.send([call.words], [self._note(call, replied)])
                return
            missing -= 1
            if not missing:
                self.go_on()

        self.workload.requests += len(calls)
        connection.send([call.words for call in calls], [self._note(call, replied) for call in calls])

    def _swap(self, connection: Connection, key: bytes) -> None:
        """Read a key under WATCH at DC_ONE, then write it in a transaction."""
        replies: list[Any] = []

        def was_read(reply: Any) -> None:
            replies.append(reply)
            if len(replies) < len(reads):
                return
            _, is_watching, expected, _ = replies
            if is_watching == b"OK" and (expected is None or isinstance(expected, bytes)):
                self.workload.simulation.timeline.after(0, lambda: write(expected))
            else:
                connection.leave()  # ends WATCH
                self.go_on()

        def write(expected: bytes | None) -> None:
            value = self._value()
            callbacks = [_nothing, _nothing, self._note(swap(key, expected, value), lambda *_: self.go_on())]
            connection.send([(b"MULTI",), (b"SET", key, value), (b"EXEC",)], callbacks)

        reads = [(*_LEVEL, b"DC_ONE"), (b"WATCH", key), (b"GET", key), (*_LEVEL, b"DC_QUORUM")]
        self.workload.requests += 5
        rng, timeline = self.workload.rng, self.workload.simulation.timeline
        rng.choice(self.others).write(key)
        timeline.after(rng.uniform(0, _MOMENT_S), lambda: connection.send(reads, [was_read] * len(reads)))

    def write(self, key: bytes) -> None:
        """Write a key now, in addition to requests in flight."""
        self.ask(set_call(key, self._value()))

    def ask(self, call: Call) -> None:
        """Send a call now."""
        connection = self.connected()
        if connection is not None and not any([self.histories[key].is_full for key in call.steps]):
            connection.send([call.words], [self._note(call, lambda *_: None)])

    def _note(self, call: Call, on_reply: Callable[[Call, Result, Any], None]) -> Callable[[Any], None]:
        """Record a request. Returns the callback that records its reply."""
        timeline = self.workload.simulation.timeline
        self._sent += 1
        noted = note(call, self.histories, self.number, self._sent, timeline.now_s)

        def record(reply: Any) -> None:
            result = noted.end(reply, timeline.now_s)
            if result is Result.WRONG:
                self.workload.fault(f"{call.words} was answered with {str(reply)!r}")
            on_reply(call, result, reply)

        return record


def _nothing(reply: Any) -> None:
    """Ignore the replies to MULTI and to queued commands, since EXEC reports their errors."""
