"""Targets with an expiry time: counters whose expiry each node decides by its own clock.

Clocks are skewed and jump. Therefore a reader may or may not find the number around its expiry time. A writer
learns from its reply whether the number existed: it was incremented, or started again. At all other times the
value must be exact.
"""

from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.testing.contents import Look
from trio_dynomite.testing.replies import Request
from trio_dynomite.testing.sim_node import EPOCH_MS
from trio_dynomite.testing.storms.targets import Outcomes, Read, Target


@define(eq=False)
class Fading(Target):
    """A string that is incremented and expires. A state is (number, expiry time in ms or 0), or None."""

    before: Any = None
    """The state before the write in flight."""
    anew: Any = None
    """The state after the write in flight, if the key had expired."""
    begun_ms: int = 0
    """When the request in flight was sent, by the true time."""
    skews: list[int] = field(factory=lambda: [0, 0])
    """The smallest and the largest skew of any clock so far."""
    base: ClassVar[int] = 100
    """The first value of each counter. It differs from the value of a counter that was lost and restarted."""

    def _true_ms(self) -> int:
        """The true time. Also updates the skews."""
        simulation = self.workload.simulation
        skews = [node.skew_ms for node in simulation.nodes.values()]
        self.skews = [min(self.skews[0], *skews), max(self.skews[1], *skews)]
        return EPOCH_MS + int(simulation.timeline.now_s * 1000)

    def begin(self) -> None:
        """Send the next request, and record the time."""
        self.begun_ms = self._true_ms()
        super().begin()

    def _may_be(self, state: Any) -> set[Any]:
        """The possible forms of a state since the request was sent."""
        if state is None or not state[1]:
            return {state}
        may_be_gone = self._true_ms() + self.skews[1] + 1 >= state[1]
        may_be_there = self.begun_ms + self.skews[0] < state[1]
        return ({state} if may_be_there else set()) | ({None} if may_be_gone else set())

    def next_write(self) -> tuple[Request, Outcomes]:
        """An increment, or another expiry time."""
        self.before, self.anew = self.state, None
        if self._may_be(self.state) == {None}:
            return self._request(self.make), {(self.base, 0): self.made}
        (number, deadline), rng = self.state, self.workload.rng
        if rng.random() < 0.5:
            self.anew = (1, 0)
            more = (number + 1, deadline)
            return self._request(self.count), {more: self.counted(number + 1), self.anew: self.counted(1)}
        if deadline and rng.random() < 0.5:
            return self._request(self.persist), {(number, 0): self.did, None: self.missed}
        later = self.begun_ms + self.skews[1] + rng.randrange(100, 2000)
        return self._request(self.expire, later), {(number, later): self.did, None: self.missed}

    def states_after(self, request: Request, reply: Any, outcomes: Outcomes) -> set[Any]:
        """The possible states after a reply, which shows whether the number had expired."""
        if reply == [2]:
            reply = [1]  # the new expiry time had already passed, which counts as success
        left = super().states_after(request, reply, outcomes)
        found = None if self.anew in left else self.before
        if len(outcomes) == 1:
            return left
        if found not in self._may_be(self.before):
            self.workload.fault(f"{request} was answered {reply!r} where {self.before} was known")
        # A write that missed the number changed nothing: nodes with slower clocks may still find it.
        return left if found or self.anew else {self.before}

    def count_copies(self, crashes: int) -> None:
        """Do nothing: nodes with different clocks have different copies."""

    def next_read(self) -> Read:
        """A read of the number."""
        return Read(self._request(self.look), self.number_in)

    def judge(self, name: str, question: Read, seen: Any) -> None:
        """Check the number, or that it is absent, if it may have expired."""
        if not self.is_allowed(seen):
            self.workload.fault(f"{name} read {seen!r} by {question.request}, allowed {self.allowed}")

    def is_allowed(self, held: Any) -> bool:
        """Whether a reader may find this."""
        possible = {after for state in self.allowed for after in self._may_be(state)}
        return held in {state and state[0] for state in possible}

    def held(self, look: Look, now_ms: int) -> Any:
        """The number in the record that `look` returns."""
        found = super().held(look, now_ms)
        return None if found is None else self.number_in(found)

    def _request(self, text: bytes, *more: int) -> Request:
        return (text % (self.key, *more)).split()

    # Requests and replies, which differ by type

    make: ClassVar[bytes] = b"SET %b 100"
    count: ClassVar[bytes] = b"INCR %b"
    expire: ClassVar[bytes] = b"PEXPIREAT %b %d"
    persist: ClassVar[bytes] = b"PERSIST %b"
    look: ClassVar[bytes] = b"GET %b"
    made: ClassVar[Any] = b"OK"
    did: ClassVar[Any] = 1
    missed: ClassVar[Any] = 0

    def counted(self, number: int) -> Any:
        """The reply to `count`."""
        return number

    def number_in(self, found: Any) -> Any:
        """The number in a reply, or in a replica's record."""
        return None if found is None else int(found)


@define(eq=False)
class FadingHash(Fading):
    """A field of a hash that expires as a whole."""

    kind: ClassVar[str] = "hash"
    make: ClassVar[bytes] = b"HSET %b n 100"
    count: ClassVar[bytes] = b"HINCRBY %b n 1"
    look: ClassVar[bytes] = b"HGET %b n"
    made: ClassVar[Any] = 1

    def number_in(self, found: Any) -> Any:
        """The number in a reply, or in a replica's record."""
        return Fading.number_in(self, dict(found).get(b"n") if isinstance(found, frozenset) else found)


@define(eq=False)
class FadingField(FadingHash):
    """A hash field with its own expiry time."""

    expire: ClassVar[bytes] = b"HPEXPIREAT %b %d FIELDS 1 n"
    persist: ClassVar[bytes] = b"HPERSIST %b FIELDS 1 n"
    did: ClassVar[Any] = [1]
    missed: ClassVar[Any] = [-2]


@define(eq=False)
class FadingScore(Fading):
    """A member of a sorted set that expires."""

    kind: ClassVar[str] = "zset"
    make: ClassVar[bytes] = b"ZADD %b 100 n"
    count: ClassVar[bytes] = b"ZINCRBY %b 1 n"
    look: ClassVar[bytes] = b"ZSCORE %b n"
    made: ClassVar[Any] = 1

    def counted(self, number: int) -> Any:
        """The reply to `count`."""
        return b"%d" % number

    def number_in(self, found: Any) -> Any:
        """The number in a reply, or in a replica's record."""
        return Fading.number_in(self, found[0][1] if isinstance(found, tuple) else found)


@define(eq=False)
class FadingLine(Fading):
    """A list that expires. Its length is the number."""

    kind: ClassVar[str] = "list"
    base: ClassVar[int] = 3
    make: ClassVar[bytes] = b"RPUSH %b x y z"
    count: ClassVar[bytes] = b"RPUSH %b x"
    look: ClassVar[bytes] = b"LLEN %b"
    made: ClassVar[Any] = 3

    def number_in(self, found: Any) -> Any:
        """The number in a reply, or in a replica's record."""
        return (len(found) if isinstance(found, tuple) else found) or None
