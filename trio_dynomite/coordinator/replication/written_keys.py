"""Notify those who want to know which keys a turn has written.

Blocking commands are called immediately after the write. Client-side caches are notified at the end of the
turn. The store lists written keys only while somebody needs them.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.data.databases import MARK, is_hidden

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.blocking.blocking import Blocking
    from trio_dynomite.storage.store import Store

Mark = tuple[int, int]
"""A moment within a turn: how many keys were written, and how many writes of others had begun."""


@define(eq=False)
class WrittenKeys:
    """Passes on the written keys of one node."""

    store: Store
    blocking: Blocking
    listeners: dict[Callable[[list[bytes]], None], None] = field(factory=dict)
    """Called at the end of a turn with the keys that were written or expired on this node. A listener
    must enter the keys that it needs in `Store.watched`."""
    on_own: Callable[[Waiter, list[bytes]], None] | None = None
    """Called immediately with the keys that a held request has written, and who gets its reply."""
    evicted: Callable[[], int] = field(kw_only=True)
    """Returns the number of evicted keys."""
    _others: int = 0
    """Counts the writes that a request can cause although they are not its own."""
    _noticed: int = 0
    """How many of this turn's keys were handled already; -1 while commands are being called."""
    _read_elsewhere: list[bytes] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self.store.watched.awaited = self.blocking.room.queues

    def listen(self) -> None:
        """Start to list written keys."""
        if self.store.written is None:
            self.store.written = []

    def notice(self) -> None:
        """Call the commands that wait for the keys written since the last call."""
        written = self.store.written
        assert written is not None
        if self._noticed < 0:
            return
        at, self._noticed = self._noticed if self.blocking.room.queues else len(written), -1
        before = len(written)
        while at < len(written):
            key = written[at]
            at += 1
            self.blocking.wake([key])
        self._noticed = at
        self._others += len(written) > before

    def call_again(self, keys: list[bytes], after: int) -> None:
        """Like `notice`, for keys that are free again: call the commands behind the number `after`."""
        at, self._noticed = self._noticed, -1
        self._others += 1
        self.blocking.wake(keys, after)
        self._noticed = at
        if self.store.written is not None:
            self.notice()

    def note_expiry(self) -> None:
        """Note that a key or field has expired, perhaps because a request has looked at it."""
        self._others += 1

    def mark(self) -> Mark:
        """Return the moment before a request, for `own_since`."""
        return len(self.store.written or ()), self._others + self.evicted()

    def own_since(self, mark: Mark) -> list[bytes]:
        """Return the keys that a request has written. Return none if they are mixed with others: those of
        blocked commands that it has woken, expired or evicted ones, or those of a request within it."""
        before, others = mark
        own = (self.store.written or [])[before:] if others == self.mark()[1] else []
        self._others += bool(own)
        return own

    def run_late(self, waiter: Waiter, run: Callable[[], None]) -> None:
        """Run a request that was held, and report its writes as those of `waiter`."""
        mark = self.mark()
        run()
        if self.on_own is not None and (own := self.own_since(mark)):
            self.on_own(waiter, own)

    def read_elsewhere(self, spec: CommandSpec, args: list[bytes]) -> None:
        """Invalidate the keys of a read that another replica answers, although this node has a copy.

        This copy may be newer than the reply. Then no later write here would invalidate the reply."""
        if self.listeners:
            self._read_elsewhere += spec.keys(args)

    def end_turn(self) -> None:
        """Notify the listeners."""
        self.notice()
        store, blocking = self.store, self.blocking
        written, self._noticed = store.written, 0
        if store.was_flushed:
            store.was_flushed = False
            blocking.wake(list(blocking.room.queues))
        unsaved, recount, indexes = store.watched.unsaved, store.watched.recount, store.watched.indexes
        if unsaved is not None and written:
            unsaved.update(written)
        if recount is not None and written:
            recount.written(written)
        if indexes is not None and written:
            indexes.written(written)
        is_needed = self.listeners or not blocking.is_quiet or unsaved is not None or recount or indexes
        store.written = [] if is_needed else None
        if self._read_elsewhere:
            written, self._read_elsewhere = [*(written or ()), *self._read_elsewhere], []
        if written and self.listeners and max(written) >= MARK:
            written = [name for name in written if not is_hidden(name)]
        if written:
            for listener in list(self.listeners):
                listener(written)
