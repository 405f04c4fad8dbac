"""Queues: producers push items through any node, consumers block for them on any other, and some disconnect.

At most one consumer may get an acknowledged item. Items that no consumer got must still be in the queue. Only
consumers whose reply was lost or unknown may have removed an item. Some consumers wait without a timeout
during all faults. In the end each of them must get an item.
"""

from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, ClassVar

from attrs import define, field

from trio_dynomite.protocol.replies import NULL_ARRAY
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.replies import LOCAL, PATIENCE_S, Request, Result, result_of

if TYPE_CHECKING:
    from trio_dynomite.testing.storms.asking import Asking, SentRequest

CONSUMERS = 4
PATIENT = 6
_COMMANDS = {"list": (b"BLPOP", b"BRPOP"), "zset": (b"BZPOPMIN", b"BZPOPMAX")}


@define(eq=False)
class Queue:
    """Two lists or sorted sets in one datacenter, with the items pushed and taken."""

    workload: Asking
    key: bytes
    home: list[str]
    kind: str = "list"
    pushed: set[bytes] = field(factory=set)
    """Acknowledged items."""
    perhaps: set[bytes] = field(factory=set)
    """Items in flight, or with an unknown outcome."""
    taken: Counter[bytes] = field(factory=Counter)
    lost_max: int = 0
    """Consumers with an unknown outcome. Each may have removed one item."""
    waiting: list[tuple[SentRequest, list[bytes]]] = field(factory=list)
    """Consumers without a timeout, with their keys."""
    number: int = 0
    kinds: ClassVar[tuple[str, ...]] = ("list", "zset")

    @property
    def keys(self) -> list[bytes]:
        """Both keys, which may have different primaries."""
        return [b"%b:a" % self.key, b"%b:b" % self.key]

    def begin(self) -> None:
        """Start all producers and consumers."""
        self._produce()
        for _ in range(CONSUMERS):
            self._consume()

    def _later(self, act: Callable[[], None], pace: float = 1.0) -> None:
        if self.workload.is_running:
            self.workload.after_pause(act, pace)

    # Producers

    def _produce(self) -> None:
        self.push(self.workload.rng.choice(self.keys))
        self._later(self._produce, 2.0)

    def push(self, key: bytes) -> None:
        """Push one item or two."""
        rng, items = self.workload.rng, [b"%d" % (self.number + 1), b"%d" % (self.number + 2)]
        items = items[: rng.choice((1, 1, 2))]
        self.number += len(items)
        self.perhaps.update(items)

        def replied(reply: bytes) -> None:
            result = result_of(reply)
            if result is not Result.UNKNOWN:
                self.perhaps.difference_update(items)
            if result is Result.DONE:
                self.pushed.update(items)

        self.workload.ask(rng.choice(self.home), rng.choice(LOCAL), self._request(key, items), replied)

    def _request(self, key: bytes, items: list[bytes]) -> Request:
        if self.kind == "list":
            return [b"RPUSH", key, *items]
        return [b"ZADD", key, *[part for item in items for part in (b"1", item)]]

    # Consumers

    def _consume(self) -> None:
        """Wait for an item, with or without a timeout. One consumer in eight disconnects while it waits."""
        rng = self.workload.rng
        timeout_s = rng.uniform(0.2, 2.0)
        keys = rng.choice(([self.keys[0]], [self.keys[1]], self.keys))
        if rng.random() < 0.1 and len(self.waiting) < PATIENT:
            self._wait(keys)
        sent = self._block(keys, timeout_s, lambda: self._later(self._consume))
        if rng.random() < 0.125:
            self.workload.simulation.timeline.after(rng.uniform(0, timeout_s), lambda: self._walk_away(sent))

    def _wait(self, keys: list[bytes]) -> None:
        """Wait for an item without a timeout."""
        self.waiting.append((self._block(keys, 0, lambda: None), keys))

    def _block(self, keys: list[bytes], timeout_s: float, then: Callable[[], None]) -> SentRequest:
        rng = self.workload.rng

        def replied(reply: bytes) -> None:
            result = result_of(reply)
            self.lost_max += result is Result.UNKNOWN
            found = parsed(reply) if result is Result.DONE else None
            if found is not None:
                self.taken[found[1]] += 1
            then()

        command = rng.choice(_COMMANDS[self.kind])
        args = [command, *keys, b"%.3f" % timeout_s]
        patience_s = timeout_s + PATIENCE_S if timeout_s else None
        return self.workload.ask(
            rng.choice(self.home), rng.choice(LOCAL), args, replied, patience_s=patience_s
        )

    def _walk_away(self, sent: SentRequest) -> None:
        """Disconnect a client. If it was only waiting, it has taken nothing."""
        node = sent.node

        def leave() -> None:
            client = sent.client
            blocked = node.coordinator.blocking.blocked.get(client) if client is not None else None
            if blocked is None:
                return
            waits = not blocked.executed and not any(key_wait.is_asking for key_wait in blocked.key_waits)
            node.coordinator.blocking.gone(blocked.owner)
            sent.end(NULL_ARRAY[2] if waits else b"")

        node.turn(leave)

    # The end

    def finish(self) -> None:
        """Start more consumers after the other clients have stopped, and push enough items for all."""
        for _ in range(CONSUMERS):
            self._wait(self.keys)
        for round_ in range(1, 5):
            self.workload.simulation.timeline.after(round_ / 2, self._feed)

    def _feed(self) -> None:
        for keys in self._waiting():
            for key in keys:
                self.push(key)

    def _waiting(self) -> list[list[bytes]]:
        """The keys that consumers wait for. Consumers of crashed nodes do not count."""
        return [keys for sent, keys in self.waiting if not sent.is_over and sent.is_reachable]

    def verdict(self, left: list[bytes]) -> str | None:
        """The error in the queue, if `left` are the items in both keys at the end; otherwise None."""
        # Consumers of a crashed node got no reply, but may have taken an item.
        gone = [sent for sent, _ in self.waiting if not sent.is_over and not sent.is_reachable]
        lost_max = self.lost_max + len(gone)
        twice = {item for item, count in self.taken.items() if count > 1}
        back = set(left) & set(self.taken)
        strange = (set(left) | set(self.taken)) - self.pushed - self.perhaps
        lost = self.pushed - set(left) - set(self.taken)
        if twice or back or strange or len(left) != len(set(left)) or len(lost) > lost_max:
            result = f"taken twice {twice}, taken and there {back}, never pushed {strange}, lost {lost}"
            return f"{result} with {lost_max} unknown; {left} left"
        waiting = self._waiting()
        return f"consumers still wait for {waiting}" if waiting else None
