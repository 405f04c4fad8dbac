"""A remote store that reads and writes many keys with one request."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from attrs import define, field

from trio_dynomite.data.record import Record, newest
from trio_dynomite.protocol.frames import MISTAKES
from trio_dynomite.storage.remote.cache import Commit, Entry
from trio_dynomite.storage.remote.driver import Bundle, Change, FullError, ListingDriver, Reply, Was
from trio_dynomite.storage.remote.store import Read, RemoteStore, cut
from trio_dynomite.storage.servers.pipe import LOST

UNANSWERED_MAX = 16 << 20
"""With more bytes of unanswered writes, writers wait: the node keeps several copies of them."""
_LONG = 20_000
"""A request for more elements or keys may keep the server silent."""
_ELEMENT_S = 1e-5
"""The time that a server gets for each of them: about ten times what it needs."""
_ELEMENT_BYTES = 100
"""Large values count as one element for so many bytes, as in `library.lua`."""


@define(eq=False)
class Parcel:
    """A bundle, and what waits for its reply."""

    bundle: Bundle
    entries: list[tuple[bytes, Entry]] = field(factory=list)
    commits: list[Commit] = field(factory=list)
    changes: list[Change] = field(factory=list)
    sending: int | None = None
    """The number of the sending that it ends (`in_core.py`)."""


@define(repr=False)
class BatchedStore(RemoteStore):
    """The records of one node, on a server that has transactions."""

    driver: ListingDriver = field(kw_only=True)
    has_peers: bool = False
    _parcel: Parcel | None = None
    """The one that is being filled."""
    _unanswered: int = 0
    """Bytes of the parcels that are on their way."""
    _is_paused: bool = False
    _delayed: Commit | None = None
    """The one commit of all turns whose changes wait to be sent together."""
    _long_work: int = 0
    """The elements of the long requests that are on their way."""

    def work_s(self) -> float:
        """Return how long the server may be silent because of this store's requests."""
        return self._long_work * _ELEMENT_S

    def _taking(self, elements: int, then: Callable[[Read], None]) -> Callable[[Read], None]:
        """Count a request's elements until the function that is returned passes its result to `then`."""
        if elements <= _LONG:
            return then
        self._long_work += elements

        def ended(result: Read) -> None:
            self._long_work -= elements
            then(result)

        return ended

    # Fetching

    def _read_all(self, keys: list[bytes]) -> None:
        """Ask for the keys as strings first, which costs both sides a fraction of a full read."""
        if not keys:
            return
        request, count = self.driver.read_strings(keys)
        checks: list[Callable[[Reply], None]] = []
        if (room := self.room) is not None:
            # A primary that took flushed keys for absent would overwrite them on all replicas.
            witness = room.witness.request(), room.witness.check
            for asking, check in (witness, (self._evictions_request(), room.note_evictions)):
                if asking is not None:
                    request += asking
                    checks.append(check)

        def read(replies: list[Reply]) -> dict[bytes, Record | None]:
            for check, reply in zip(checks, replies[count:], strict=True):
                check(reply)
            return self.driver.strings_in(keys, replies[:count])

        replied = self._reader(read, partial(self._found_strings, keys))
        self.connection.send_all(request, count + len(checks), replied)

    def _evictions_request(self) -> bytes | None:
        """Return what must follow a read, so that an evicted key is not taken for one that nobody has."""
        return self.room.evictions_request() if self.has_peers and self.room is not None else None

    def _read(self, key: bytes) -> None:
        """Learn the size of a large collection first. Otherwise, the server would seem to hang."""
        found = self._reader(partial(self.driver.found, key), partial(self._found, key))

        def replied(reply: Reply) -> None:
            if reply is not LOST and (size := self.driver.size_in(reply)):
                self.connection.send(self.driver.read(key), self._taking(size, found))
            else:
                found(reply)

        self.connection.send(self.driver.read(key, _LONG), replied)

    def _found(self, key: bytes, found: Entry) -> None:
        """As in `RemoteStore`. The server may have evicted a part since the key was read as a string."""
        is_early = found.vanished is not None and found.vanished.expires_ms > self.now_ms()
        check = self._evictions_request() if found.is_partial or is_early else None
        if check is None or self.room is None or self.cache.has(key):
            super()._found(key, found)
        else:
            self.ask(check, self.room.note_evictions, lambda _: RemoteStore._found(self, key, found))

    def _found_strings(self, keys: list[bytes], strings: dict[bytes, Record | None]) -> None:
        floors = self.floors
        self.observe(max([newest(record) for record in strings.values() if record is not None], default=0))
        for key in keys:
            if not self.cache.has(key):  # a flush may have added it
                record = strings.get(key)
                if key not in strings or cut(record, floors[self.slot_of(key)]) is not record:
                    self._read(key)
                    continue
                self._keep_string(key, record)
            if key not in self.cache.locked:
                self._serve(key)

    def _keep_string(self, key: bytes, record: Record | None) -> None:
        self.cache.keep(key, self.driver.entry_of(record))

    # Sending

    def commit(self) -> None:
        """Send the keys of each command in one transaction, so that a crash leaves no part of it.

        A key can be sent only after the reply to its last change. Until then, the other keys wait, too."""
        if self._must_wait:
            self._delayed = self._delayed or self._new_commit(1)
            self.cache.end_turn()
            return
        self._begin_sending()
        super().commit()
        self._send_parcel()
        self.has_joint_writes = False
        delayed, self._delayed = self._delayed, None
        if delayed is not None:
            delayed.left -= 1
            self._confirm_commits()

    @property
    def _must_wait(self) -> bool:
        return self.unwritten.why is None and any(entry.is_sent for entry in self.cache.dirty.values())

    def _new_commit(self, left: int) -> Commit:
        if self._delayed is None:
            return super()._new_commit(left)
        self._delayed.left += left
        return self._delayed

    def _send_all(self, changed: list[tuple[bytes, Entry]]) -> None:
        """Send the changes in a few requests."""
        for sent in changed:
            key, entry = sent
            parcel = self._parcel
            if parcel is None or not parcel.bundle.room:
                self._send_parcel()
                parcel = self._parcel = Parcel(self._new_bundle())
            parcel.bundle.add(key, entry)
            entry.is_dirty, entry.is_blind, entry.is_sent = False, False, True
            entry.is_partial = False
            parcel.entries.append(sent)
            parcel.commits += entry.commits
            entry.commits.clear()
        self._send_parcel()

    def _new_bundle(self) -> Bundle:
        """Make a bundle. What a full server has refused goes in small ones, so that deletes get through."""
        return self.driver.bundle(is_whole=self.has_joint_writes and not self.has_unstored)

    def _send_parcel(self) -> None:
        parcel, self._parcel = self._parcel, None
        if parcel is not None:
            self.sent += len(parcel.entries) + len(parcel.changes)
            request, count = self._forced(*parcel.bundle.request())
            self._unanswered += len(request)
            self.is_congested |= self._unanswered > self._unanswered_max or self._is_newly_full
            # Each argument has two line ends, and at least six bytes.
            arguments = request.count(b"\r\n") // 2 if len(request) > 6 * _LONG else 0
            elements = max(arguments, len(request) // _ELEMENT_BYTES)
            replied = self._taking(elements, partial(self._replied, parcel, len(request)))
            self.connection.send_all(request, count, replied)
            if self.room is not None and (measure := self.room.wrote(len(request))) is not None:
                self.ask(measure, self.room.received, lambda _: None)

    @property
    def _unanswered_max(self) -> float:
        return UNANSWERED_MAX if self.room is None else min(UNANSWERED_MAX, 2 * self.room.step)

    @property
    def _is_newly_full(self) -> bool:
        """Whether the server is nearly full, and writes are not refused yet. They would use up the room for
        deletes."""
        return self.room is not None and self.room.shortage is not None and self.shortage is None

    def recover(self, now_s: float) -> None:
        """As in `RemoteStore`. Writers go on first: the node acts on a new shortage only after this call."""
        self._release_writers()
        super().recover(now_s)

    def pause(self, *, is_paused: bool) -> None:
        """Let writers wait until keys are evicted, or go on."""
        self._is_paused = is_paused
        self.is_congested |= is_paused
        self._release_writers()

    def _release_writers(self) -> None:
        must_wait = self._is_paused or self._is_newly_full
        if self.is_congested and not must_wait and self._unanswered <= self._unanswered_max // 2:
            for go_on in self._end_congestion():
                go_on()

    def _replied(self, parcel: Parcel, size: int, replies: Reply) -> None:
        if replies is LOST:
            return
        self._unanswered -= size
        self._delivered(parcel, replies)
        self._release_writers()

    def _delivered(self, parcel: Parcel, replies: Reply) -> None:
        sent, commits = parcel.entries, parcel.commits
        try:
            outcome = parcel.bundle.done(replies)
        except FullError as why:
            self._overwrote(why.was)
            self._answered(parcel, is_full=True)
            self._not_taken(sent, commits, str(why))
            return
        except MISTAKES as mistake:
            self.connection.close(str(mistake) or repr(mistake))
            return
        self._answered(parcel, outcome.refused)
        if outcome.leftovers is not None:
            self.connection.send(outcome.leftovers, lambda reply: None)
        if outcome.was:
            self._overwrote(outcome.was)
        if outcome.refused:
            sent = self._refused(set(outcome.refused), sent, set(commits))
        self._arrived(sent, commits)

    def _begin_sending(self) -> None:
        """Put the turn's changes of keys without an entry into parcels. Here, all have one."""

    def _answered(self, parcel: Parcel, refused: Sequence[bytes] = (), *, is_full: bool = False) -> None:
        """Process the server's answer for those keys. It has `refused` some, or all if it `is_full`."""

    def _refused(
        self, keys: set[bytes], sent: list[tuple[bytes, Entry]], commits: set[Commit]
    ) -> list[tuple[bytes, Entry]]:
        """Read the keys of which the server has other versions."""
        for key, entry in sent:
            if key in keys:
                entry.hold_up(commits)
                self._read_again(key)
        return [(key, entry) for key, entry in sent if key not in keys]

    def _overwrote(self, before: Sequence[Was]) -> None:
        raise NotImplementedError
