"""Freezes: the writes of some keys wait for a moment, so that a large read on several shards can finish.

A lock is a replicated write, which is too dear for each key of such a read. A freeze is only in memory, and
promises nothing: the read still compares two rounds (`requests/double_read.py`). So it may end at any time.

A node has one freeze at a time, and lets the writes run between two. A reader asks the transaction
coordinator first, and the primaries then. So no two readers wait for each other.

Single commands go on after a moment. Transactions wait while the read advances, since the transaction
coordinator can extend their deadlines, and the locks that the read would take instead cost them more.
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
"""Single commands wait for this share of the request timeout, so that they still get their replies. So do
transactions after the reader's last call."""


@define(eq=False)
class Frozen:
    """A reader's freeze at the transaction coordinator, which is the primary of `log`, and at the `parts`."""

    post: Post
    reader: tuple[int, int]
    log: ReplicaSet
    parts: list[ReplicaSet]

    def renew(self) -> None:
        """Say that the read advances."""
        self.post.call(self.log, Freeze(self.reader, []), lambda answer: None)

    def thaw(self) -> None:
        """End it."""
        for replica_set in [*self.parts, self.log]:
            self.post.call(replica_set, Thaw(self.reader), lambda answer: None)


@define(eq=False)
class Freezes:
    """The freeze of one node, and what waits for its end."""

    post: Post
    keys: set[bytes] = field(factory=set)
    commands: list[Callable[[], None]] = field(factory=list)
    transactions: list[Callable[[], None]] = field(factory=list)
    _marked: set[bytes] = field(factory=set)
    """The keys for which single commands still wait."""
    _reader: tuple[int, int] | None = None
    """The id of its node, and the number of its read there."""
    _reads: int = 0
    _since_s: float = 0.0
    _heard_s: float = 0.0
    _queue: deque[tuple[Freeze, Reply]] = field(factory=deque)

    def __attrs_post_init__(self) -> None:
        self.post.listen(Freeze, self._on_freeze)
        self.post.listen(Thaw, self._on_thaw)

    def ask(self, log: ReplicaSet, parts: dict[ReplicaSet, list[bytes]], then: Callable[[], None]) -> Frozen:
        """Freeze these keys at the primary of the commit `log`, and at theirs."""
        self._reads += 1
        post, reader = self.post, (self.post.roster.node.id, self._reads)

        def ask_primaries(answer: object) -> None:
            calls = [partial(post.call, one, Freeze(reader, keys)) for one, keys in parts.items()]
            gather(calls, lambda answers: then())

        post.call(log, Freeze(reader, [key for keys in parts.values() for key in keys]), ask_primaries)
        return Frozen(post, reader, log, [*parts])

    def has_any(self, keys: Iterable[bytes]) -> bool:
        """Whether a single command that writes these keys must wait."""
        return bool(self._marked) and not self._marked.isdisjoint(keys)

    def _on_freeze(self, call: Freeze, answer: Reply) -> None:
        now_s = self.post.roster.turn.mono_s
        if self._reader is None and call.keys:
            self._reader, self._since_s = call.reader, now_s
        if call.reader == self._reader:
            self.post.roster.store.watched.mark(new := set(call.keys) - self.keys)
            self.keys |= new
            self._marked |= new
            self._heard_s = now_s
            if self.transactions:
                self.post.note_progress(self._since_s)
        elif call.keys:  # else it renews a freeze that has ended
            self._queue.append((call, answer))
            return
        answer(True)

    def _on_thaw(self, call: Thaw, answer: Reply) -> None:
        if call.reader == self._reader:
            self._end()
        answer(True)

    def _release_commands(self) -> None:
        self.post.roster.store.watched.unmark(self._marked)
        commands, self.commands, self._marked = self.commands, [], set()
        for go_on in commands:
            go_on()

    def _end(self) -> None:
        transactions, queue = self.transactions, self._queue
        self.keys, self.transactions, self._reader, self._queue = set(), [], None, deque()
        self._release_commands()
        for go_on in transactions:
            go_on()
        for call, answer in queue:
            self._on_freeze(call, answer)

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return self._reader is not None

    def tick(self) -> None:
        """Let go what has waited for long, or for a reader that has failed."""
        oldest_s = self.post.roster.turn.mono_s - _SHARE * self.post.deadlines.request_timeout_s
        if self.is_busy and self._heard_s <= oldest_s:
            self._end()
        elif self._marked and self._since_s <= oldest_s:
            self._release_commands()
