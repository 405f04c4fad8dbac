"""A remote store that writes the changes of a turn with one request."""

from collections.abc import Callable, Collection, Container, Iterable, Sequence
from functools import partial

from attrs import define, field

from trio_dynomite.protocol.frames import MISTAKES
from trio_dynomite.storage.remote.batched_reads import LONG, BatchedReader
from trio_dynomite.storage.remote.cache import Commit, Entry
from trio_dynomite.storage.remote.driver import Bundle, Change, FullError, Reply, Was
from trio_dynomite.storage.remote.unwritten import Unwritten
from trio_dynomite.storage.servers.pipe import LOST

UNCOMMITTED, FLUSH_STAMP, TRIAL = b"U", b"F", b"T"
"""Names of notes. That of a flush timestamp goes on with its slots."""
UNANSWERED_MAX = 16 << 20
"""With more bytes of unanswered writes, writers wait: the node keeps several copies of them."""
_ELEMENT_BYTES = 100
"""Large values count as one element for so many bytes, as in `library.lua`."""


@define(eq=False)
class Parcel:
    """A bundle, and what waits for its reply."""

    bundle: Bundle
    entries: list[tuple[bytes, Entry]] = field(factory=list)
    commits: list[Commit] = field(factory=list)
    changes: list[Change] = field(factory=list)
    notes: Collection[bytes] = ()
    bound_notes: dict[bytes, Callable[[], bytes]] = field(factory=dict)
    sending: int | None = None
    """The number of the sending that it ends (`in_core.py`)."""


@define(repr=False)
class BatchedStore(BatchedReader):
    """The records of one node, on a server that has transactions."""

    unwritten: Unwritten = field(factory=Unwritten)
    _notes: dict[bytes, bytes] = field(factory=dict)
    """Notes that have changed since they were sent."""
    _requests: dict[bytes, bytes] = field(factory=dict)
    """The last request for each note. An earlier one is never sent again."""
    _bound_notes: dict[bytes, Callable[[], bytes]] = field(factory=dict)
    """Notes that are true only together with the changed records, and what encodes them."""
    _parcel: Parcel | None = None
    """The one that is being filled."""
    _unanswered: int = 0
    """Bytes of the parcels that are on their way."""
    _is_paused: bool = False
    _delayed: Commit | None = None
    """The one commit of all turns whose changes wait to be sent together."""

    def commit(self) -> None:
        """Send the changes in one transaction, so that a crash leaves no part of a command.

        A key can be sent only after the reply to its last change. Until then, the other keys wait, too."""
        if self.unwritten.is_refusing:
            self._keep_back(self._take_notes([*self._notes]))
            return
        # Slots are wiped without waiting, and a crash must not leave a part of a flush.
        if self._notes and (flush_stamps := [name for name in self._notes if name.startswith(FLUSH_STAMP)]):
            self._write_notes(self._take_notes(flush_stamps), self._new_commit(0))
        if self._must_wait:
            self._delayed = self._delayed or self._new_commit(1)
            self.cache.end_turn()
            return
        if self._notes:
            self._add_notes()
        if UNCOMMITTED in self._bound_notes:
            self._add_bound_notes([UNCOMMITTED])
        self._begin_sending()
        if self.cache.dirty:
            self._pack(self._take_dirty())
        # The records may take several parcels, of which a full server takes only some.
        if self._bound_notes and not self.health.has_unstored:
            self._add_bound_notes([*self._bound_notes])
        self._send_parcel()
        self.cache.end_turn()
        delayed, self._delayed = self._delayed, None
        if delayed is not None:
            delayed.left -= 1
            self._confirm_commits()

    def _add_notes(self) -> None:
        """They go with the records, or the identity could call slots complete that a crash leaves empty."""
        parcel = self._open_parcel()
        parcel.notes = self._take_notes([*self._notes])
        parcel.commits.append(self._new_commit(1))
        for name in parcel.notes:
            parcel.bundle.add_note(self._requests[name])

    def _add_bound_notes(self, names: list[bytes]) -> None:
        parcel = self._parcel or self._open_parcel()
        parcel.commits.append(self._new_commit(1))
        for name in names:
            encode = parcel.bound_notes[name] = self._bound_notes.pop(name)
            parcel.bundle.add_note(self.driver.note(name, encode()))

    def _take_notes(self, names: list[bytes]) -> list[bytes]:
        """Make the requests for these changed notes, and return their names."""
        self._requests |= {name: self.driver.note(name, self._notes.pop(name)) for name in names}
        return names

    @property
    def _must_wait(self) -> bool:
        return any(entry.is_sent for entry in self.cache.dirty.values())

    def _write_notes(self, names: Iterable[bytes], commit: Commit) -> None:
        """Send the last value of these notes. Each must succeed eventually."""

        def written(_: None) -> None:
            commit.left -= 1
            self._confirm_commits()

        def refused(name: bytes, why: str) -> None:
            self.unwritten.notes[name] = None
            self._not_taken([], [commit], why)

        for name in names:
            commit.left += 1
            request, _ = self._forced(self._requests[name], 1)
            self.ask(request, self.driver.done, written, partial(refused, name))

    def _new_commit(self, left: int) -> Commit:
        if self._delayed is None:
            return super()._new_commit(left)
        self._delayed.left += left
        return self._delayed

    def _send_all(self, changed: list[tuple[bytes, Entry]]) -> None:
        """Send the changes in a few requests."""
        self._pack(changed)
        self._send_parcel()

    def _pack(self, changed: list[tuple[bytes, Entry]]) -> None:
        """Put changes into parcels. The last one stays open."""
        for sent in changed:
            key, entry = sent
            parcel = self._open_parcel()
            parcel.bundle.add(key, entry)
            entry.is_dirty, entry.is_blind, entry.is_sent = False, False, True
            entry.is_partial = False
            parcel.entries.append(sent)
            parcel.commits += entry.commits
            entry.commits.clear()

    def _open_parcel(self) -> Parcel:
        """Return a parcel that has room."""
        if self._parcel is None or not self._parcel.bundle.room:
            self._send_parcel()
            self._parcel = Parcel(self.driver.bundle(self.unwritten.why))
        return self._parcel

    def _send_parcel(self) -> None:
        parcel, self._parcel = self._parcel, None
        if parcel is not None:
            self.sent += len(parcel.entries) + len(parcel.changes)
            request, count = self._forced(*parcel.bundle.request())
            self._unanswered += len(request)
            self.is_congested |= self._unanswered > self._unanswered_max or self._is_newly_full
            # Each argument has two line ends, and at least six bytes.
            arguments = request.count(b"\r\n") // 2 if len(request) > 6 * LONG else 0
            elements = max(arguments, len(request) // _ELEMENT_BYTES)
            replied = self._taking(elements, partial(self._replied, parcel, len(request)))
            self.connection.send_all(request, count, replied)
            if self.room is not None and (measure := self.room.wrote(len(request))) is not None:
                self.ask(measure, self.room.received)

    @property
    def _unanswered_max(self) -> float:
        return UNANSWERED_MAX if self.room is None else min(UNANSWERED_MAX, 2 * self.room.step)

    @property
    def _is_newly_full(self) -> bool:
        """Whether the server is nearly full, and writes are not refused yet. They would use up the room for
        deletes."""
        return self.room is not None and self.room.shortage is not None and self.health.shortage is None

    def recover(self, now_s: float) -> None:
        """As in `RemoteStore`. Writers go on first: the node acts on a new shortage only after this call."""
        self._release_writers()
        super().recover(now_s)
        if self.unwritten.begin_trial(now_s):
            self._try(lambda _: self._accepted())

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
            self._bound_notes |= parcel.bound_notes
            self.unwritten.notes |= dict.fromkeys(parcel.notes)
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

    # If the server refuses writes

    def _not_taken(self, changed: list[tuple[bytes, Entry]], commits: list[Commit], why: str) -> None:
        """Keep what the server refused, and give no replies for it."""
        for _, entry in changed:
            commits = commits + entry.commits
            entry.commits = []
            entry.is_sent, entry.is_dirty, entry.held = False, True, None
        self.health.has_unstored = True
        self.unwritten.refused(changed, why)
        for commit in commits:
            commit.left -= 1
        if commits:
            self.gate.refuse(min([commit.number for commit in commits]))
        self._confirm_commits()
        self._judge()
        self.health.on_refused()

    def _keep_back(self, notes: Iterable[bytes]) -> None:
        """Send nothing: a key of this turn may have a part of a refused command."""
        unwritten, dirty, self.cache.dirty = self.unwritten, self.cache.dirty, {}
        unwritten.entries.update(dirty)
        unwritten.notes |= dict.fromkeys(notes)
        if unwritten.is_news and (dirty or notes or self._delayed or UNCOMMITTED in self._bound_notes):
            commit, self._delayed = self._delayed or self._new_commit(1), None
            # The replies of this turn reach the gate after this call, so they are refused in a later one.
            self._try(lambda _: self._not_taken([], [commit], unwritten.why), commit)
        unwritten.is_news = False
        self.cache.end_turn()

    @property
    def _kept_back(self) -> Container[bytes]:
        return self.unwritten.entries

    def try_writing(self) -> None:
        """Find out whether the server refuses all writes, as it has one that this store did not send."""
        if not self.unwritten.is_refusing:
            self._try(lambda _: None)

    def _try(self, then: Callable[[None], None], *commits: Commit) -> None:
        """Write a note without a meaning."""
        request, _ = self._forced(self.driver.note(TRIAL, b""), 1)
        self.ask(request, self.driver.done, then, partial(self._not_taken, [], [*commits]))

    def _forced(self, request: bytes, count: int) -> tuple[bytes, int]:
        """As `Room.forced`. But a trial must not succeed if the server would refuse all the rest."""
        room, unwritten = self.room, self.unwritten
        if room is None or (unwritten.is_trying and room.is_spent and not unwritten.frees_memory):
            return request, count
        return room.forced(request, count)

    def _accepted(self) -> None:
        """Add what the server lacks to the changes of this turn: it accepts writes again."""
        entries, notes = self.unwritten.take()
        self._judge()
        for entry in entries.values():
            entry.is_dirty = True
        self.cache.dirty = entries | self.cache.dirty
        self._delayed = self._delayed or self._new_commit(1)
        self.unwritten.commit = self._delayed.number
        self._write_notes(notes, self._delayed)

    def _confirm_commits(self) -> None:
        super()._confirm_commits()
        if (
            self.health.has_unstored
            and not self.unwritten.is_refusing
            and self.gate.safe >= self.unwritten.commit
        ):
            self.health.has_unstored, self.unwritten.why = False, ""

    def _judge(self) -> None:
        super()._judge()
        if self.unwritten.is_refusing:
            self.health.failure = f"its storage server says: {self.unwritten.why}"
