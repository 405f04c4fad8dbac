"""Shared keys: many clients write them concurrently, through the nodes of one datacenter or of all.

Sums must be exact in the end. Elements that were added and not removed must exist. Elements that were removed
after the client had seen them must not. Only requests with an unknown outcome allow several results.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ClassVar

from attrs import define, field

from trio_dynomite.model import Level
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.replies import LOCAL, Request, Result, result_of

if TYPE_CHECKING:
    from trio_dynomite.testing.storms.asking import Asking


@define(eq=False)
class Shared:
    """A key, with the clients that write it."""

    workload: Asking
    key: bytes
    nodes: list[str]
    """The nodes through which clients write it."""
    kind: str = "string"

    def begin(self) -> None:
        """Send a request through a random node, and schedule the next without waiting for the reply."""
        workload = self.workload
        if workload.is_running:
            self.act(workload.rng.choice(self.nodes))
            workload.after_pause(self.begin)

    def act(self, name: str) -> None:
        """Send a request to a node."""
        raise NotImplementedError

    def level(self) -> Level:
        """A level whose acknowledged writes must not be lost."""
        return self.workload.rng.choice(LOCAL)

    def send_next(self, name: str, request: Request, on_reply: Callable[[bytes], None], **more: Any) -> None:
        """Send the client's next request, in a turn of its own."""

        def send() -> None:
            self.workload.ask(name, self.level(), request, on_reply, **more)

        self.workload.simulation.timeline.after(0, send)

    def held(self, look: Callable[[bytes], Any]) -> Any:
        """What `verdict` judges. `look` returns the final value of a key."""
        return look(self.key)

    def verdict(self, held: Any) -> str | None:
        """The error in the key's final value, or None."""
        raise NotImplementedError


@define(eq=False)
class SharedTally(Shared):
    """INCR, HINCRBY and ZINCRBY from all datacenters concurrently. The sum must be exact."""

    acknowledged: int = 0
    unknown: int = 0
    kinds: ClassVar[tuple[str, ...]] = ("string", "hash", "zset")

    def act(self, name: str) -> None:
        """Increment the number."""
        requests: dict[str, Request] = {
            "string": [b"INCR", self.key],
            "hash": [b"HINCRBY", self.key, b"n", b"1"],
            "zset": [b"ZINCRBY", self.key, b"1", b"n"],
        }

        def replied(reply: bytes) -> None:
            result = result_of(reply)
            self.unknown += result is Result.UNKNOWN
            self.acknowledged += result is Result.DONE

        self.workload.ask(name, self.level(), requests[self.kind], replied)

    def verdict(self, held: Any) -> str | None:
        """Check the sum against the acknowledged increments."""
        total = 0 if held is None else int(held if self.kind == "string" else dict(held)[b"n"])
        if self.acknowledged <= total <= self.acknowledged + self.unknown:
            return None
        return f"ends as {total}: {self.acknowledged} acknowledged, {self.unknown} unknown"


@define(eq=False)
class SharedSequence(Shared):
    """APPEND or RPUSH through the nodes of one datacenter. Every acknowledged piece must exist once."""

    acknowledged: set[bytes] = field(factory=set)
    unknown: set[bytes] = field(factory=set)
    number: int = 0
    kinds: ClassVar[tuple[str, ...]] = ("string", "list")

    def act(self, name: str) -> None:
        """Append a piece."""
        self.number += 1
        piece = b"%d," % self.number

        def replied(reply: bytes) -> None:
            result = result_of(reply)
            if result is Result.UNKNOWN:
                self.unknown.add(piece)
            elif result is Result.DONE:
                self.acknowledged.add(piece)

        command = b"APPEND" if self.kind == "string" else b"RPUSH"
        self.workload.ask(name, self.level(), [command, self.key, piece], replied)

    def verdict(self, held: Any) -> str | None:
        """Check that every piece exists once."""
        whole = (held or b"") if self.kind == "string" else b"".join(held or ())
        pieces = [piece + b"," for piece in whole.split(b",")[:-1]]
        lost = self.acknowledged - set(pieces)
        if lost or len(pieces) != len(set(pieces)) or set(pieces) - self.acknowledged - self.unknown:
            return f"ends as {pieces}, lost {lost}, unknown {self.unknown}"
        return None


_ADD: dict[str, Any] = {
    "set": lambda key, element: [b"SADD", key, element],
    "hash": lambda key, element: [b"HSET", key, element, b"v"],
    "zset": lambda key, element: [b"ZADD", key, b"1", element],
}
_REMOVE = {"set": b"SREM", "hash": b"HDEL", "zset": b"ZREM"}


@define(eq=False)
class SharedElements(Shared):
    """Elements of a set, hash or sorted set. Each is added once, and perhaps removed by another client."""

    there: set[bytes] = field(factory=set)
    """Acknowledged elements that were not removed."""
    gone: set[bytes] = field(factory=set)
    """Elements removed after they had been seen."""
    open: set[bytes] = field(factory=set)
    """Elements with a request in flight, or with an unknown outcome."""
    number: int = 0
    kinds: ClassVar[tuple[str, ...]] = ("set", "hash", "zset")

    def act(self, name: str) -> None:
        """Add an element, or remove one."""
        rng = self.workload.rng
        if self.there and rng.random() < 0.35:
            self._remove(name, rng.choice(sorted(self.there)))
        else:
            self.number += 1
            self._add(name, b"%d" % self.number)

    def _add(self, name: str, element: bytes) -> None:
        self.open.add(element)

        def replied(reply: bytes) -> None:
            result = result_of(reply)
            if result is not Result.UNKNOWN:
                self._decide(element, is_there=result is Result.DONE)

        self.workload.ask(name, self.level(), _ADD[self.kind](self.key, element), replied)

    def _remove(self, name: str, element: bytes) -> None:
        self.there.discard(element)
        self.open.add(element)

        def replied(reply: bytes) -> None:
            result = result_of(reply)
            if result is not Result.UNKNOWN:
                # A removal that did not see the element had no effect.
                self._decide(element, is_there=result is Result.UNDONE or not parsed(reply))

        self.workload.ask(name, self.level(), [_REMOVE[self.kind], self.key, element], replied)

    def _decide(self, element: bytes, *, is_there: bool) -> None:
        self.open.discard(element)
        (self.there if is_there else self.gone).add(element)

    def verdict(self, held: Any) -> str | None:
        """Check that the right elements exist."""
        found = set(held or ()) if self.kind == "set" else set(dict(held or ()))
        lost, back = self.there - found, found & self.gone
        return f"lost {lost}, has {back} that were removed" if lost or back else None


@define(eq=False)
class Watched(SharedTally):
    """A number that clients of one datacenter increment under WATCH. No update may be lost."""

    def act(self, name: str) -> None:
        """Run WATCH, GET, MULTI, SET, EXEC."""

        def watched(reply: bytes) -> None:
            if result_of(reply) is Result.DONE:
                version = int(reply.rpartition(b":")[2])  # of 64 bits, and without a sign
                self.send_next(name, [b"GET", self.key], lambda held: read(version, held))

        def read(version: int, reply: bytes) -> None:
            if result_of(reply) is Result.DONE:
                number = b"%d" % (int(parsed(reply) or 0) + 1)
                self.send_next(
                    name, [[b"SET", self.key, number]], self._replied, watched=[(self.key, version)]
                )

        self.workload.watch(name, self.level(), [self.key], watched)

    def _replied(self, reply: bytes) -> None:
        result = result_of(reply)
        self.unknown += result is Result.UNKNOWN
        self.acknowledged += result is Result.DONE and parsed(reply) is not None
