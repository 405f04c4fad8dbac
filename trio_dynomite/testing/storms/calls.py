"""Requests to strings that many clients share, their effects, and the history of their replies.

Tests with simulated clients and with real nodes use them.
"""

import random
from collections.abc import Callable, Mapping
from math import inf
from typing import Any

import hiredis
from attrs import define, field, frozen

from trio_dynomite.testing.connection import LOST
from trio_dynomite.testing.replies import Result, result_of
from trio_dynomite.testing.storms.linearizability import Operation, State, Step, has_order

HISTORY_MAX = 60
"""The most requests for one key, since checking linearizability takes long."""
_LOOP = b"redis.call('SET', KEYS[1], ARGV[1]) while true do redis.call('GET', KEYS[1]) end"
_READ = b"return redis.call('GET', KEYS[1])"
_OFTEN = b"local told for _ = 1, 300 do told = redis.call('SET', KEYS[1], ARGV[1]) end return told"
_STOPPED = "ERR Script ran for too long"


@frozen
class Call:
    """A request, with its effect on each of its keys."""

    words: tuple[bytes, ...]
    steps: Mapping[bytes, Step]
    writes: bool = True

    def result(self, reply: Any) -> Result:
        """The outcome of the request, according to its reply."""
        if reply is LOST:
            return Result.UNKNOWN
        if not isinstance(reply, hiredis.ReplyError):
            return Result.DONE
        text = str(reply)
        return Result.UNDONE if text.startswith(_STOPPED) else result_of(b"-" + text.encode())


def any_call(rng: random.Random, key: bytes, other: bytes, value: bytes) -> Call:
    """A random request for a key, and perhaps for a second one."""
    makers: list[Callable[[], Call]] = [
        lambda: Call((b"GET", key), {key: _get}, writes=False),
        lambda: Call((b"GET", key), {key: _get}, writes=False),
        lambda: set_call(key, value),
        lambda: set_call(key, value),
        lambda: Call((b"SET", key, value, b"NX"), {key: _set_new(value)}),
        lambda: Call((b"GETSET", key, value), {key: _exchange(value)}),
        lambda: Call((b"APPEND", key, value), {key: _append(value)}),
        lambda: Call((b"STRLEN", key), {key: _length}, writes=False),
        lambda: Call((b"DEL", key), {key: _delete}),
        lambda: look_call(key),
        lambda: Call((b"EVAL", _LOOP, b"1", key, value), {key: _set(value)}),
        lambda: both_call(key, other, value),
    ]
    return rng.choice(makers)()


def set_call(key: bytes, value: bytes) -> Call:
    """A SET."""
    return Call((b"SET", key, value), {key: _set(value)})


def look_call(key: bytes) -> Call:
    """A script that reads. It runs on the primary, as writes do."""
    return Call((b"EVAL", _READ, b"1", key), {key: _get}, writes=False)


def often_call(key: bytes, value: bytes) -> Call:
    """A script that writes a key hundreds of times."""
    return Call((b"EVAL", _OFTEN, b"1", key, value), {key: _set(value)})


def both_call(key: bytes, other: bytes, value: bytes) -> Call:
    """An MSET of two keys, which may have different primaries."""
    return Call((b"MSET", key, value, other, value), {key: _set(value), other: _set(value)})


def swap(key: bytes, expected: bytes | None, value: bytes) -> Call:
    """The EXEC of a SET under WATCH, which succeeds only if the key still has the value `expected`."""
    step: Step = lambda held: (value, [b"OK"]) if held == expected else (held, None)  # noqa: E731
    return Call((b"EXEC", b"SET", key, value), {key: step})


@define(eq=False)
class History:
    """All requests for one key, with their replies."""

    key: bytes
    operations: list[Operation] = field(factory=list)

    @property
    def is_full(self) -> bool:
        """Whether the history has as many requests as can be checked."""
        return len(self.operations) >= HISTORY_MAX

    def complaint(self, held: Any, now_s: float) -> str | None:
        """The history if it is not linearizable and ends with the value `held`; otherwise None."""
        last = Operation(-1, 0, "the end", _get, now_s, inf, held, is_known=True, writes=False)
        if has_order([*self.operations, last]):
            return None
        history = "\n  ".join(map(str, sorted(self.operations, key=lambda one: one.began_s)))
        return f"ends as {held}, and this is not linearizable:\n  {history}"


@define(eq=False)
class Noted:
    """A request that was sent."""

    call: Call
    operations: list[tuple[History, Operation]]

    def end(self, reply: Any, now_s: float) -> Result:
        """Record the reply, or that none will arrive. An EXEC that was refused had no effect."""
        result = self.call.result(reply)
        if self.call.words[0] == b"EXEC" and reply is None:
            result = Result.UNDONE
        for history, operation in self.operations:
            operation.reply, operation.is_known = reply, result is Result.DONE
            if reply is not LOST:
                operation.ended_s = now_s
            if result is Result.UNDONE:
                history.operations.remove(operation)
        return result


def note(call: Call, histories: Mapping[bytes, History], connection: int, number: int, now_s: float) -> Noted:
    """Record a call that is being sent as the `number`th of its connection."""
    what = b" ".join(call.words).decode()
    made = []
    for key, step in call.steps.items():
        operation = Operation(connection, number, what, step, now_s, writes=call.writes)
        histories[key].operations.append(operation)
        made.append((histories[key], operation))
    return Noted(call, made)


def _get(held: State) -> tuple[State, Any]:
    return held, held


def _length(held: State) -> tuple[State, Any]:
    return held, len(held or b"")


def _delete(held: State) -> tuple[State, Any]:
    return None, int(held is not None)


def _set(value: bytes) -> Step:
    return lambda held: (value, b"OK")


def _set_new(value: bytes) -> Step:
    return lambda held: (value, b"OK") if held is None else (held, None)


def _exchange(value: bytes) -> Step:
    return lambda held: (value, held)


def _append(value: bytes) -> Step:
    return lambda held: ((held or b"") + value, len(held or b"") + len(value))
