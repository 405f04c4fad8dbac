"""Check linearizability: whether one order of the requests for a key explains all replies.

In that order each request takes effect at one moment between its sending and its reply. Requests on one
connection take effect in the order in which they were sent. Each reply matches the value that the previous
request left.

A request with an unknown outcome takes effect once or never. It cannot take effect after a write that started
after that outcome was reported, since that write has a newer timestamp.

The search is Wing and Gong's, with Lowe's cache of visited states.
"""

from collections.abc import Callable, Sequence
from math import inf
from typing import Any

from attrs import define

State = Any
Step = Callable[[State], tuple[State, Any]]
"""Maps the value before a request to the value after it, and to the reply."""


@define(eq=False)
class Operation:
    """A request for one key."""

    connection: int
    number: int
    """The position among the requests of the connection."""
    what: str
    """The request as text, for error messages."""
    step: Step
    began_s: float
    ended_s: float = inf
    """When the reply arrived, even if it reported an unknown outcome."""
    reply: Any = None
    is_known: bool = False
    writes: bool = True

    def __str__(self) -> str:
        reply = repr(self.reply) if self.is_known else "unknown"
        return (
            f"{self.began_s:.4f}-{self.ended_s:.4f} #{self.connection}.{self.number} {self.what} -> {reply}"
        )


def has_order(operations: Sequence[Operation], state: State = None) -> bool:
    """Whether one order explains all known replies, starting with the value `state`."""
    ranked = sorted(operations, key=lambda one: (not one.is_known, one.ended_s))
    before = [_mask(ranked, lambda other, one=one: _precedes(other, one)) for one in ranked]  # type: ignore[misc]
    after = [_mask(ranked, lambda other, one=one: _supersedes(other, one)) for one in ranked]  # type: ignore[misc]
    known = _mask(ranked, lambda other: other.is_known)
    stack, seen = [(0, state)], {(0, state)}
    while stack:
        done, state = stack.pop()
        if done & known == known:
            return True
        for at, one in enumerate(ranked):
            if done >> at & 1 or before[at] & ~done or after[at] & done:
                continue
            left, reply = one.step(state)
            if reply != one.reply if one.is_known else left == state:
                continue
            following = (done | 1 << at, left)
            if following not in seen:
                seen.add(following)
                stack.append(following)
    return False


def _mask(operations: list[Operation], holds: Callable[[Operation], bool]) -> int:
    return sum([1 << at for at, one in enumerate(operations) if holds(one)])


def _precedes(other: Operation, one: Operation) -> bool:
    """Whether `other` must have taken effect before `one`."""
    if other is one or not other.is_known:
        return False
    return other.ended_s < one.began_s or _follows(one, other)


def _supersedes(other: Operation, one: Operation) -> bool:
    """Whether `one`, whose outcome is unknown, cannot take effect after `other`."""
    if one.is_known or not other.is_known or not other.writes:
        return False
    return one.ended_s < other.began_s or _follows(other, one)


def _follows(one: Operation, other: Operation) -> bool:
    return one.connection == other.connection and one.number > other.number
