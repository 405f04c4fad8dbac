"""The searches of one index at a replica: their deadlines, their slices, and the fields of their rows."""

from collections.abc import Callable, Collection, Generator
from enum import Enum, auto
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.repeats import TOO_LONG, Repeats
from trio_dynomite.commands.uses import WHOLE
from trio_dynomite.coordinator.limits.room import Room, bytes_in
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import Matches, Row
from trio_dynomite.protocol.replies import error
from trio_dynomite.search.documents import BYTES_A_SLICE, KEYS_A_READ, size_of
from trio_dynomite.search.found import Document, Scope
from trio_dynomite.search.index import Index
from trio_dynomite.search.matching import find, satisfies
from trio_dynomite.search.query import Search
from trio_dynomite.search.replies import repeated_bytes, returned_fields

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator


class Pause(Enum):
    """Why work has stopped, other than at the end of a slice of indexing."""

    SEARCHING = auto()
    DISK = auto()
    """The disk or the next tick will call back."""
    ENDED = auto()


type Work = Generator[Pause | None]
"""It yields at the end of each slice."""


@define(eq=False)
class Job:
    """A search at a replica."""

    search: Search
    scope: Scope
    has_content: bool
    until_s: float
    answer: Callable[[Matches | bytes], None]
    is_repeated: bool = False


@define(eq=False)
class Jobs:
    """Its indexer decides when they run."""

    coordinator: Coordinator
    document: Callable[[bytes, Collection[bytes] | None], Document | None]
    has_changed: Callable[[bytes], bool]
    """Whether the index lacks a write of this key."""
    wake: Callable[[], None]
    """Asks for a slice, after all running searches have waited for the disk."""
    room: Room
    waiting: list[Job] = field(factory=list)
    running: dict[Job, Work] = field(factory=dict)
    _is_asleep: bool = False
    _slice_bytes: int = 0
    """The bytes that this slice may still read."""

    def admit(self, index: Index) -> None:
        """Let the waiting searches run from the next slice on."""
        self.running, self.waiting = {job: self._search(index, job) for job in self.waiting}, []

    def fail(self, reply: bytes) -> None:
        """End all searches."""
        jobs, self.waiting, self.running, self._is_asleep = [*self.waiting, *self.running], [], {}, False
        for job in jobs:
            job.answer(reply)

    def time_out(self, reply: Callable[[], bytes]) -> None:
        """End those that are late."""
        now_s = self.coordinator.turn.mono_s
        if late := [job for job in (*self.running, *self.waiting) if job.until_s < now_s]:
            self.waiting = [job for job in self.waiting if job.until_s >= now_s]
            for job in late:
                self.running.pop(job, None)
                job.answer(reply())

    def run(self) -> Pause:
        """Give each running search a slice. Return DISK if some are left, and all these wait for the disk."""
        can_go_on = False
        for job, work in [*self.running.items()]:
            self._slice_bytes = BYTES_A_SLICE
            try:
                pause = next(work, Pause.ENDED)
            except Exception as failure:  # the index is unchanged, and can serve the others
                is_refusal = isinstance(failure, CommandError)
                report = self.coordinator.executor.report_bug
                job.answer(error(str(failure)) if is_refusal else report("ft.search", failure))
                pause = Pause.ENDED
            if pause is Pause.ENDED:
                self.running.pop(job, None)
            can_go_on |= pause is None
        self._is_asleep = bool(self.running) and not can_go_on
        return Pause.DISK if self._is_asleep else Pause.SEARCHING

    def _search(self, index: Index, job: Job) -> Work:
        matches = yield from find(index, job.search, job.scope)
        try:
            rows = (yield from self._fill_all(index, job, matches.rows)) if job.has_content else matches.rows
        finally:
            self.room.end(job, self.coordinator.turn.mono_s)
        if rows is None:
            job.is_repeated = True
            self.waiting.append(job)
        else:
            matches.total, matches.rows = matches.total - len(matches.rows) + len(rows), rows
            job.answer(matches)

    def _fill_all(
        self, index: Index, job: Job, found: list[Row]
    ) -> Generator[Pause | None, None, list[Row] | None]:
        """Return the rows with their fields. None: another document may belong in the place of one."""
        rows, repeats = [], Repeats()
        for at in range(0, len(found), KEYS_A_READ):
            some = found[at : at + KEYS_A_READ]
            yield from self._wait_for_rows(some)
            yield from self._wait_for_room(job)
            for row in some:
                if self._slice_bytes <= 0:
                    yield None
                    yield from self._wait_for_room(job)
                if self._fill(index, job.search, row, repeats):
                    rows.append(row)
                elif not job.is_repeated:
                    return None
                if self.room.add(job, bytes_in(row.fields)) > self.coordinator.keyspace.reply_max:
                    raise CommandError(TOO_LONG)
        return rows

    def _wait_for_room(self, job: Job) -> Work:
        while not self.room.admits(job, self.coordinator.turn.mono_s):
            yield from self._wait_for(self.coordinator.parking.call)

    def _wait_for_rows(self, rows: list[Row]) -> Work:
        store = self.coordinator.store
        if store.fetches:
            names = [name_of(0, row.key) for row in rows]
            yield from self._wait_for(partial(store.when_here, names, uses=[(one, WHOLE) for one in names]))

    def _wait_for(self, ask: Callable[[Callable[[], None]], bool | None]) -> Work:
        """Let the other searches go on until `ask` calls back, unless it returns True."""
        has_come = list[bool]()

        def arrived() -> None:
            has_come.append(True)
            if self._is_asleep:
                self._is_asleep = False
                self.wake()

        if not ask(arrived):
            while not has_come:
                yield Pause.DISK

    def _fill(self, index: Index, search: Search, row: Row, repeats: Repeats) -> bool:
        """Give a row its fields. False if its document has changed during the search, and matches no more."""
        returned = search.returned
        fields = None if returned is None else [*index.definition.sources, *[name for name, _ in returned]]
        document = self.document(row.key, fields)
        if document is None:
            return False
        if self.has_changed(row.key) and not satisfies(index.definition, search, document):
            return False
        row.fields = returned_fields(index.definition, search, row, document.content)
        stored = size_of(document)
        repeated = 0 if returned is None else repeated_bytes(row.fields, stored)
        repeats.spend(repeated)
        self._slice_bytes -= stored // 4 + repeated
        return True
