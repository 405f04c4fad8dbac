"""Keep one index equal to this node's records, and run its searches between the changes.

The work goes in rounds. A round indexes the keys that were marked before it began, and then runs the searches
that had arrived by then, side by side. So a search sees every earlier write, and an index that stands still.

Writers must not outrun the index, or searches would time out. So while they keep adding to a backlog, each
turn takes twice as many slices as the last. A single burst thus pauses nobody. A sync waits between its pages
instead.
"""

from collections.abc import Callable, Collection
from itertools import islice
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.refusals import quoted
from trio_dynomite.coordinator.limits.room import Room
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import UnreadableError
from trio_dynomite.protocol.calls import Indexed, Matches
from trio_dynomite.protocol.replies import error
from trio_dynomite.search.documents import BYTES_A_SLICE, KEYS_A_READ, document_at, keys_among, size_of
from trio_dynomite.search.found import Document, Scope
from trio_dynomite.search.index import Index
from trio_dynomite.search.jobs import Job, Jobs, Pause, Work
from trio_dynomite.search.query import And, Search
from trio_dynomite.search.schema import Definition

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

_NAMES_A_SLICE = 1000
_BACKLOG_MAX = 32
"""With more keys to index, writers must wait for the index."""
_STRIDE_MAX = 256
"""So many slices take about 0.2 s."""


@define(eq=False)
class Indexer:
    """One index on one replica."""

    coordinator: Coordinator
    definition: Definition
    mark_turn: Callable[[], None]
    """Marks what the turn has written so far."""
    on_change: Callable[[], None]
    """Called after a slice that has changed the index."""
    on_unreadable: Callable[[Indexer], None]
    """Called when it must start over because of this node's disk."""
    room: Room
    index: Index = field(init=False)
    built: float = 0.0
    """The part of the slots that has been read."""
    size: int = 0
    """The bytes of the index after its last slice. Each slice of each index needs the sum of all."""
    is_stopped: bool = False
    _job_name: str = field(init=False)
    """Each index is a side job of its own, so that its backoff stops no other."""
    _marked: dict[bytes, None] = field(factory=dict)
    _flushed: set[int] = field(factory=set)
    _jobs: Jobs = field(init=False)
    _work: Work | None = None
    _is_ticking: bool = False
    """Whether a call of `_tick` is parked."""
    _slice_bytes: int = 0
    """The bytes that this slice may still read."""
    _news: int = 0
    """The keys that were marked since the last slice."""
    _stride: int = 1
    """How many slices a turn takes, while there is a backlog."""
    _behind: int = 0
    """The keys that this round has yet to index."""
    _is_at_work: bool = False
    """Whether a slice of indexing is due in the next turn."""

    def __attrs_post_init__(self) -> None:
        self._jobs = Jobs(
            self.coordinator, self.document, lambda key: key in self._marked, self._go_on, self.room
        )
        self._job_name = f"indexing of '{quoted(self.definition.name)}'"
        self.index = Index(self.definition)
        self._start()

    @property
    def is_idle(self) -> bool:
        """Whether the index has all that was marked."""
        return self._work is None and not self._marked

    @property
    def current_share(self) -> float:
        """The part of the index that stays, even if all changed keys were deleted."""
        count = self.index.count
        return max(0, count - self._backlog) / max(1, count + len(self.index.leaving))

    @property
    def _backlog(self) -> int:
        return len(self._marked) + self._behind

    @property
    def is_behind(self) -> bool:
        """Whether it works off more keys than writers have just marked."""
        return self._is_at_work and self.built == 1 and self._backlog - self._news > _BACKLOG_MAX

    def take_time(self) -> None:
        """Keep the next slice short, since the writer of the marked keys waits while `is_behind`."""
        self._news = 0

    def mark(self, names: list[bytes]) -> None:
        """Note records that have changed."""
        if keys := keys_among(self.definition, names):
            before = len(self._marked)
            self._marked.update(dict.fromkeys(keys))
            self._news += len(self._marked) - before
            if len(self._marked) >= KEYS_A_READ:
                self._start()
            elif not self._is_ticking:  # a turn for each write would cost more than indexing it
                self._tick_later()

    def mark_slots(self, slots: range) -> None:
        """Note that any record of these slots may be gone."""
        self._flushed.update(slots)
        self._start()

    def submit(self, job: Job) -> None:
        """Run a search when the index has the writes so far."""
        self._jobs.waiting.append(job)
        if self._work is None:
            self._work = self._rounds()
            self._go_on()
        if self._work is not None and not self._is_ticking:
            self._tick_later()

    def describe(self, scope: Scope, answer: Callable[[Indexed | bytes], None]) -> None:
        """Answer FT.INFO: during the build at once, and otherwise like a search."""

        def counted(found: Matches | bytes) -> None:
            if isinstance(found, bytes):
                answer(found)
                return
            described = self.index.described(scope.positions, self.built)
            if scope.may_read and described.last_failure and not scope.may_read(described.last_failure[0]):
                described.last_failure = None
            answer(described)

        if self.built < 1:
            counted(Matches(0, []))
        else:
            until_s = self.coordinator.turn.after(self.coordinator.deadlines.patience_s)
            self.submit(
                Job(Search(condition=And(())), scope, has_content=False, until_s=until_s, answer=counted)
            )

    def stop(self, reply: bytes) -> None:
        """End all work, and answer the searches."""
        self.is_stopped, self._is_at_work = True, False
        self._jobs.fail(reply)

    def document(self, key: bytes, fields: Collection[bytes] | None) -> Document | None:
        """As `document_at`, now."""
        coordinator = self.coordinator
        partitioner, now_ms = coordinator.table.ring.partitioner, coordinator.keyspace.now_ms
        return document_at(coordinator.store, partitioner, self.definition, key, now_ms, fields)

    # Slices

    def _start(self) -> None:
        if self._work is None:
            self._work, self._is_at_work = self._rounds(), True
            self.coordinator.turn.soon(self._go_on)

    def _go_on(self) -> None:
        if not self.is_stopped:
            self.coordinator.turn.aside(self._job_name, self._slice, self._start_over)

    def _slice(self) -> None:
        assert self._work is not None
        self.mark_turn()
        self._jobs.time_out(self._timeout)
        self._is_at_work = False
        may_change = self.built < 1 or self._marked or self._flushed or self._behind or self.index.leaving
        try:
            pause = self._step(self._work)
        except UnreadableError as why:
            self.coordinator.store.health.on_unreadable(why)
            self.built = 0.0
            self.on_unreadable(self)
            raise
        self._is_at_work = pause is None
        if pause is Pause.ENDED:
            self._work = None
        elif pause is not Pause.DISK:
            self.coordinator.turn.soon(self._go_on)
        if may_change:
            self.size = self.index.size
            self.on_change()

    def _step(self, work: Work) -> Pause | None:
        is_outrun = self._news and self._backlog > _BACKLOG_MAX
        self._stride = min(2 * self._stride, _STRIDE_MAX) if is_outrun else max(self._stride // 2, 1)
        self._news, pause = 0, None
        for _ in range(self._stride):
            self._slice_bytes = BYTES_A_SLICE
            pause = next(work, Pause.ENDED)
            if pause is not None or self._backlog <= _BACKLOG_MAX:
                break
        return pause

    def _start_over(self) -> None:
        """A record was unreadable, or a change is half done. An index that lacks it must not answer."""
        self._jobs.fail(error(f"ERR {self.coordinator.node.name} cannot build this index; see `status`"))
        self.index, self.built, self._work = Index(self.definition), 0.0, self._rounds()
        self._marked, self._behind, self._is_at_work, self.size = {}, 0, False, 0
        self.coordinator.parking.call(self._go_on)

    def _tick_later(self) -> None:
        self._is_ticking = True
        self.coordinator.parking.call(self._tick)

    def _tick(self) -> None:
        """Index the few keys that are marked. Time searches out also if the disk hangs, and no slice runs."""
        self._is_ticking = False
        self._jobs.time_out(self._timeout)
        if self._marked:
            self._start()
        if self._jobs.running or self._jobs.waiting:
            self._tick_later()

    def _timeout(self) -> bytes:
        name = quoted(self.definition.name)
        if self.built < 1:
            return error(f"TIMEOUT the index '{name}' is being built ({int(self.built * 100)} %); try again")
        if self._behind:
            return error(f"TIMEOUT the index '{name}' has yet to take {self._backlog} writes; try again")
        return error("TIMEOUT the search has taken too long; narrow it, or give it a longer TIMEOUT")

    def _rounds(self) -> Work:
        if self.built < 1:
            yield from self._build()
        while self._marked or self._flushed or self._jobs.waiting or self.index.leaving:
            self._jobs.admit(self.index)
            yield from self._catch_up()
            while self._jobs.running:
                if due := self.index.take_due(self.coordinator.keyspace.now_ms):  # an expiry is a change, too
                    self._marked.update(dict.fromkeys(due))
                pause = self._jobs.run()
                if self._jobs.running:
                    yield pause
            if self.index.leaving:
                yield None
                next(self.index.sweep(len(self.index.leaving)), None)

    # Indexing

    def _read_ahead(self, keys: list[bytes]) -> Work:
        store = self.coordinator.store
        if store.fetches:
            names, fields = [name_of(0, key) for key in keys], list(self.definition.sources)
            if not store.when_here(names, self._go_on, [(name, fields) for name in names]):
                yield Pause.DISK

    def _build(self) -> Work:
        store = self.coordinator.store
        slots, done = store.filled(range(len(store.records))), 0
        while done < len(slots):
            some = store.leading(islice(slots, done, None), _NAMES_A_SLICE)
            if not store.when_open(some, self._go_on, is_full=False):
                yield Pause.DISK
            for slot in some:
                names = store.keys(slot)
                while read := [*islice(names, _NAMES_A_SLICE)]:
                    self._marked.update(dict.fromkeys(keys_among(self.definition, read)))
                    if len(read) == _NAMES_A_SLICE:
                        yield from self._catch_up()
                        yield None
            yield from self._catch_up()
            yield None
            done += len(some)
            self.built = done / (len(slots) + 1)
        self.built = 1.0

    def _catch_up(self) -> Work:
        """Index what was marked so far, and what has expired."""
        slots, self._flushed = self._flushed, set()
        keys, self._marked = [*self._marked], {}
        keys += self.index.take_due(self.coordinator.keyspace.now_ms)
        for slot in slots:
            keys += self.index.keys_in(slot)
        slot_of = self.coordinator.store.slot_of
        for at in range(0, len(keys), KEYS_A_READ):
            some, self._behind = keys[at : at + KEYS_A_READ], len(keys) - at
            yield from self._read_ahead(some)
            for key in some:
                if self._slice_bytes <= 0:
                    yield None
                document = self.document(key, self.definition.sources)
                if document is None:
                    self.index.remove(slot_of(name_of(0, key)), key)
                else:
                    yield from self.index.put(document)
                self._slice_bytes -= size_of(document)
                self._behind -= 1
