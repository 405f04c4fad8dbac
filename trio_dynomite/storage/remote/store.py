"""A store whose records are on a server: fetch before use, write afterwards, and reply when the server has
it.

A key that changes while it is being sent is sent again after the reply, so there is one request for each key
at a time. If the server has another version than the one read (another writer, or an eviction), it is fetched
and merged like another replica's record, and the result is written.
"""

import sys
from collections import deque
from collections.abc import Callable, Container, Iterable, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.data.containers import MEMORY
from trio_dynomite.data.merge import merge
from trio_dynomite.data.record import COUNTS, STAMP, Record, newest, tombstone
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.data.uses import Uses
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.frames import MISTAKES
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.gate import Gate
from trio_dynomite.storage.on_server import OnServer
from trio_dynomite.storage.remote.cache import Cache, CachedSlot, Commit, Entry
from trio_dynomite.storage.remote.driver import Connection, Driver, FullError, Reply
from trio_dynomite.storage.servers.pipe import LOST

if TYPE_CHECKING:
    from trio_dynomite.storage.redis.room import Room


@define(eq=False)
class _Waiter:
    """A request that waits for some keys."""

    left: int
    then: Callable[[], None]
    is_ahead: bool
    """Whether it reads ahead, as for a peer's frame. Requests of earlier frames may come after it."""
    keys: list[bytes] = field(factory=list)
    """The keys that have arrived."""


@define(repr=False)
class RemoteStore(OnServer):
    """The records of one node, on a server that no one else writes to."""

    driver: Driver = field(kw_only=True)
    cache_bytes: int = field(kw_only=True)
    now_ms: Callable[[], int] = field(kw_only=True)
    gate: Gate = field(factory=Gate)
    cache: Cache = field(init=False)
    records: Sequence[CachedSlot] = field(init=False)
    connection: Connection = field(init=False)
    fetched: int = 0
    sent: int = 0
    room: Room | None = None
    """Checks whether the server is full, if that is possible."""
    conflicts: int = 0
    """How often the server had another version than the one read."""
    observe: Callable[[int], None] = field(init=False)
    """Called with the newest timestamp of whatever is fetched, so that new ones are higher."""
    _wanted: dict[bytes, list[_Waiter]] = field(factory=dict)
    """Keys that are being fetched, and the requests that wait for them."""
    _when_idle: dict[bytes, list[Callable[[], None]]] = field(factory=dict)
    """For locked keys, what to call when all of their changes are on the server."""
    _commits: deque[Commit] = field(factory=deque)
    """Commits that the server has not confirmed, in order."""
    _counted: int = 0
    """The value of `sent` when the write counter was last advanced."""

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()
        self.cache = self._make_cache()
        self.records = self._make_slots()

    def _make_cache(self) -> Cache:
        return Cache(self.cache_bytes)

    def _make_slots(self) -> Any:
        return [CachedSlot(self.cache, self.driver.check) for _ in range(SLOTS)]

    def begin(self, then: Callable[[], None]) -> None:
        """Read what the server has, if it can list its keys, and call `then`."""
        then()

    # Before a turn's work

    def missing(self, keys: Iterable[bytes]) -> list[bytes]:
        """As in `Store`."""
        has, locked = self.cache.has, self.cache.locked
        return [key for key in keys if key in locked or not has(key)]

    def busy(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return the keys with changes that the server has not confirmed."""
        return [key for key in keys if self.cache.find(key) is not None and key in self.cache.busy]

    def refusal(self, keys: Iterable[bytes]) -> str | None:
        """As in `Store`."""
        return next(filter(None, map(self.driver.refusal, keys)), None)

    def when_here(self, keys: Sequence[bytes], then: Callable[[], None], uses: Uses = ()) -> bool:
        """As in `Store`."""
        if all(map(self.cache.has, keys)) and self.cache.locked.keys().isdisjoint(keys):
            return True
        self.fetch(keys, then, is_ahead=True)
        return False

    def when_readable(self, keys: Iterable[bytes], then: Callable[[], None]) -> bool:
        """As in `Store`."""
        return self.when_here(list(keys), then)

    def why_unreadable(self, keys: Iterable[bytes]) -> str | None:
        """As in `Store`."""
        try:
            for key in keys:
                self.get(self.slot_of(key), key)
        except CommandError as refusal:
            return str(refusal)
        return None

    def keys_at_once(self, most: int) -> int:
        """As in `Store`: all, since a slot is open for one turn only."""
        return sys.maxsize

    def fetch(self, keys: Iterable[bytes], then: Callable[[], None], *, is_ahead: bool = False) -> None:
        """Fetch the missing ones of these keys, and call `then` in a later turn."""
        waiter, wanted, cache, new = _Waiter(0, then, is_ahead), self._wanted, self.cache, []
        for key in dict.fromkeys(keys):
            if key not in cache.locked and cache.has(key):
                cache.pin(key)
                waiter.keys.append(key)
                continue
            waiter.left += 1
            if key in wanted:
                wanted[key].append(waiter)
            else:
                wanted[key] = [waiter]
                new.append(key)
        self.fetched += len(new)
        self._read_all(new)

    def lock(self, keys: Iterable[bytes], then: Callable[[], None]) -> None:
        """Hide these cached keys from requests until `unlock`.

        `then` is called when the server has all of their changes: immediately, or in a later turn."""
        busy = set(self.busy(keys))

        def is_idle(key: bytes) -> None:
            busy.discard(key)
            if not busy:
                then()

        for key in keys:
            self._wanted.setdefault(key, [])
            self.cache.lock(key)
            if key in busy:
                self._when_idle.setdefault(key, []).append(partial(is_idle, key))
        if not busy:
            then()

    def unlock(self, keys: Iterable[bytes]) -> None:
        """Make the keys visible again."""
        for key in keys:
            self.cache.unlock(key)
        for key in keys:
            if key not in self.cache.locked:
                self._serve(key)

    def pin(self, keys: Iterable[bytes]) -> None:
        """As in `Store`."""
        for key in keys:
            self.cache.has(key)  # an entry that is only among the changed ones would leave when it is sent
            self.cache.pin(key)

    def unpin(self, keys: Iterable[bytes]) -> None:
        """As in `Store`."""
        for key in keys:
            self.cache.unpin(key)

    def ask[Read](
        self,
        request: bytes,
        read: Callable[[Reply], Read],
        then: Callable[[Read], None] = lambda _: None,
        refused: Callable[[str], None] | None = None,
    ) -> None:
        """Send a request. `then` is called with what `read` returns for its reply; if that fails, the
        connection is closed.

        `refused`: called with the error, if the server accepts no writes now."""
        self.connection.send(request, self._reader(read, then, refused))

    def _reader[Read](
        self,
        read: Callable[[Reply], Read],
        then: Callable[[Read], None],
        refused: Callable[[str], None] | None = None,
    ) -> Callable[[Reply], None]:
        def replied(reply: Reply) -> None:
            if reply is LOST:
                return
            try:
                result = read(reply)
            except MISTAKES as mistake:
                if refused is not None and isinstance(mistake, FullError):
                    refused(str(mistake))
                else:
                    self.connection.close(str(mistake) or repr(mistake))
                return
            then(result)

        return replied

    def _read_all(self, keys: list[bytes]) -> None:
        for key in keys:
            self._read(key)

    def _read_again(self, key: bytes) -> None:
        """Fetch a key of which the server has another version than expected."""
        self.conflicts += 1
        self.fetched += 1
        self._read(key)

    def _read(self, key: bytes) -> None:
        self.ask(self.driver.read(key), partial(self.driver.found, key), partial(self._found, key))

    def _found(self, key: bytes, found: Entry) -> None:
        found.record = cut(found.record, self.flush_stamps[self.slot_of(key)])
        if found.record is not None:
            self.observe(newest(found.record))
        entry = self.cache.find(key)
        if entry is None:
            self._keep(key, found)
        else:
            self._reconcile(key, entry, found)
        if key not in self.cache.locked:
            self._serve(key)

    def _keep(self, key: bytes, found: Entry) -> None:
        self.cache.keep(key, found)
        if found.vanished is not None:
            self._vanished(key, found)

    def _vanished(self, key: bytes, entry: Entry) -> None:
        """Count a key whose value the server has removed by itself. Only listed keys are counted."""

    def _serve(self, key: bytes) -> None:
        """Notify the requests that wait for a key: it is here. Those that have begun come first."""
        waiters = self._wanted.pop(key, [])
        if len(waiters) > 1:
            waiters.sort(key=lambda waiter: waiter.is_ahead)
        for waiter in waiters:
            self.cache.pin(key)
            waiter.keys.append(key)
            waiter.left -= 1
        for waiter in waiters:
            if not waiter.left:
                waiter.then()
                self.unpin(waiter.keys)

    def _reconcile(self, key: bytes, entry: Entry, found: Entry) -> None:
        """Merge the server's version of a changed key, and write the whole result.

        The server did not have the expected version, so it would refuse another change that builds on it."""
        entry.version, entry.held = found.version, None
        if found.record is not None:
            entry.record = found.record if entry.record is None else merge(entry.record, found.record)
        self._send_all([(key, entry)])

    # After a turn's work

    def commit(self) -> None:
        """Send what the turn changed."""
        if self.cache.dirty:
            self._send_all(self._take_dirty())
        self.cache.end_turn()

    def _take_dirty(self) -> list[tuple[bytes, Entry]]:
        """Make a commit of the changed entries, and return those that can be sent now."""
        dirty, self.cache.dirty = self.cache.dirty, {}
        commit = self._new_commit(len(dirty))
        ready, weigh = [], self.cache.weigh
        for changed in dirty.items():
            key, entry = changed
            weigh(key, entry)
            entry.commits.append(commit)
            if not entry.is_sent:
                ready.append(changed)
        return ready

    def _new_commit(self, left: int) -> Commit:
        self.gate.made += 1
        commit = Commit(self.gate.made, left)
        self._commits.append(commit)
        return commit

    def _send_all(self, changed: list[tuple[bytes, Entry]]) -> None:
        raise NotImplementedError

    def _arrived(self, changed: list[tuple[bytes, Entry]], commits: list[Commit]) -> None:
        """Process a confirmed write."""
        again, dirty, kept = [], self.cache.dirty, self._kept_back
        for sent in changed:
            entry = sent[1]
            entry.is_sent = False
            if entry.commits:
                again.append(sent)
            elif not (entry.is_dirty or sent[0] in dirty or sent[0] in kept):  # those are sent again
                self._idle(*sent)
        for commit in commits:
            commit.left -= 1
        self._confirm_commits()
        self._send_all(again)
        if self._when_idle:
            self._notify_idle([key for key, _ in changed])

    @property
    def _kept_back(self) -> Container[bytes]:
        """The keys whose changes wait until the server accepts writes again."""
        return ()

    def _idle(self, key: bytes, entry: Entry) -> None:
        """Note that the server has all changes of a key."""
        self.cache.busy.pop(key, None)

    def _notify_idle(self, keys: list[bytes]) -> None:
        """Notify those who have locked keys whose changes are now all on the server."""
        for key in keys:
            if key not in self.cache.busy:
                for act in self._when_idle.pop(key, ()):
                    act()

    def _confirm_commits(self) -> None:
        safe = 0
        while self._commits and not self._commits[0].left:
            safe = self._commits.popleft().number
        if safe:
            self.gate.confirm(safe)

    def figures(self) -> dict[str, object]:
        """As in `Store`."""
        return {} if self.room is None else self.room.figures()

    @property
    def due_s(self) -> float:
        """As in `Store`."""
        return inf if self.room is None else self.room.due_s

    def recover(self, now_s: float) -> None:
        """Check now and then how much room the server has."""
        if self.room is not None and (request := self.room.request(now_s)) is not None:
            self.ask(request, self.room.received)
            if self.sent > self._counted:
                self._advance_write_counter()
            else:
                self._check_write_counter()
        self._judge()

    @property
    def write_counter(self) -> int:
        """As in `Store`."""
        return 0 if self.room is None else self.room.write_counter.value

    def _advance_write_counter(self) -> None:
        """Make the server's data differ from all earlier copies of it. That checks the write counter, too."""
        self._counted = self.sent
        if self.room is not None:
            self.ask(self.room.write_counter.advance_request(), self.room.write_counter.note_advance)

    def _check_write_counter(self) -> None:
        """End the session before any later reply, if another program has replaced the server's data."""
        if self.room is not None and (request := self.room.write_counter.request()) is not None:
            self.ask(request, self.room.write_counter.check)

    def _judge(self) -> None:
        """Update the reason for refusing writes."""
        if self.room is not None:
            self.health.failure, self.health.shortage = self.room.failure, self.room.shortage
            self.health.server_fullness = self.room.fullness
            self.health.server_memory, self.health.server_limit = self.room.used, self.room.limit
        else:
            self.health.failure = None

    def flush(self, first: int, last: int, stamp: int) -> None:
        """Delete everything older than `stamp`: first in the cache, then on the server."""
        for key, entry in self.cache.items():
            slot = self.slot_of(key)
            if first <= slot <= last and stamp > self.flush_stamps[slot]:
                before, entry.record = entry.record, cut(entry.record, stamp)
                if entry.record is not before and key in self.cache.busy:
                    self.cache.changed(key, entry)
        super().flush(first, last, stamp)

    def restore(self, slot: int, key: bytes, record: Record, before: int) -> None:
        """As in `Store`. A stream is written whole, because the server adds entries only at its end."""
        if type(record[COUNTS]) is StreamBody:
            record[COUNTS].containers = MEMORY
        super().restore(slot, key, record, before)

    def lock_keys(self, slot: int, key: bytes, record: Record) -> Any:
        """As in `Store`."""
        entry = self.cache.find(key)
        self.cache.young[key] = Entry(record)
        return entry

    def take_back(self, slot: int, key: bytes, own: Any) -> None:
        """As in `Store`."""
        if own is None or key in self.cache.locked:
            del self.cache.young[key]
        else:
            self.cache.young[key] = own


def cut(record: Record | None, flush_stamp: int) -> Record | None:
    """Return what a flush has left of a record."""
    if record is None or not flush_stamp or record[STAMP] > flush_stamp:
        return record
    flushed = tombstone(flush_stamp)
    left = merge(record, flushed) if newest(record) >= flush_stamp else flushed
    return None if left == flushed else left
