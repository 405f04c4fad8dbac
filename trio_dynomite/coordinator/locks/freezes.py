"""Freezes: the writes of some keys wait for a moment, so that a large read on several shards can finish.

A lock is a replicated write, which is too dear for each key of such a read. A freeze is only in memory, and
promises nothing: the read still compares two rounds (`requests/double_read.py`). So it may end at any time.

A node has one freeze at a time, and lets the writes run between two. A reader asks the transaction
coordinator first, and the primaries then. So no two readers wait for each other.
"""

from collections import deque
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import gather
from trio_dynomite.protocol.calls import Freeze, Thaw

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.coordinator.locks.messages import Post
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_SHARE = 1 / 2
"""A freeze ends after this share of the request timeout, so that the writes still get their replies."""


@define(eq=False)
class Freezes:
    """The freeze of one node, and what waits for its end."""

    post: Post
    keys: set[bytes] = field(factory=set)
    waiting: list[Callable[[], None]] = field(factory=list)
    _reader: tuple[int, int] | None = None
    """The id of its node, and the number of its read there."""
    _reads: int = 0
    _until_s: float = 0.0
    _queue: deque[tuple[Freeze, Reply]] = field(factory=deque)

    def __attrs_post_init__(self) -> None:
        self.post.listen(Freeze, self._on_freeze)
        self.post.listen(Thaw, self._on_thaw)

    def ask(
        self, log: ReplicaSet, parts: dict[ReplicaSet, list[bytes]], then: Callable[[], None]
    ) -> Callable[[], None]:
        """Freeze these keys at the primary of the commit `log`, and at theirs. Return what ends that."""
        self._reads += 1
        post, reader = self.post, (self.post.roster.node.id, self._reads)

        def ask_primaries(answer: object) -> None:
            calls = [partial(post.call, one, Freeze(reader, keys)) for one, keys in parts.items()]
            gather(calls, lambda answers: then())

        def thaw() -> None:
            for replica_set in [*parts, log]:
                post.call(replica_set, Thaw(reader), lambda answer: None)

        post.call(log, Freeze(reader, [key for keys in parts.values() for key in keys]), ask_primaries)
        return thaw

    def has_any(self, keys: Iterable[bytes]) -> bool:
        """Whether a write of these keys must wait."""
        return bool(self.keys) and not self.keys.isdisjoint(keys)

    def _on_freeze(self, call: Freeze, answer: Reply) -> None:
        if self._reader is None:
            self._reader = call.reader
            self._until_s = self.post.roster.turn.mono_s + _SHARE * self.post.deadlines.request_timeout_s
        if call.reader != self._reader:
            self._queue.append((call, answer))
            return
        self.post.roster.store.watched.mark(new := set(call.keys) - self.keys)
        self.keys |= new
        answer(True)

    def _on_thaw(self, call: Thaw, answer: Reply) -> None:
        if call.reader == self._reader:
            self._end()
        answer(True)

    def _end(self) -> None:
        self.post.roster.store.watched.unmark(self.keys)
        waiting, queue = self.waiting, self._queue
        self.keys, self.waiting, self._reader, self._queue = set(), [], None, deque()
        for go_on in waiting:
            go_on()
        for call, answer in queue:
            self._on_freeze(call, answer)

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return self._reader is not None

    def tick(self) -> None:
        """End a freeze whose reader is slow, or has failed."""
        if self.is_busy and self.post.roster.turn.mono_s >= self._until_s:
            self._end()
