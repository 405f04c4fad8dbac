"""Surveys: what a replica does with one stretch of the ring for a command on all keys.

FLUSHDB deletes the keys one by one, some in each turn (`Emptying`), if other databases have keys, too. A
flush timestamp (`storage/store.py`) would also delete writes to those that have not arrived here yet.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.patterns import compile_glob
from trio_dynomite.coordinator.all_keys.scanner import Scanner
from trio_dynomite.coordinator.requests.internal_commands import DROP
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.coordinator.routing.levels import needed
from trio_dynomite.data.databases import MARK, key_of
from trio_dynomite.errors import UnreadableError
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import AskIndex, CountKeys, Empty, Flush, ListKeys, RandomKey, Scan, Survey
from trio_dynomite.protocol.replies import OK, error, is_error
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.wording import cannot_read

if TYPE_CHECKING:
    from trio_dynomite.coordinator.all_keys.windows import Windows
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.limits.full_disk import FullDisk
    from trio_dynomite.coordinator.locks.participant import Participant
    from trio_dynomite.coordinator.replication.quorum import Quorums
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

_UNSTORED = error("UNKNOWN storage has not accepted the flush yet; it may be kept")
_LISTED_A_TURN = 1000

Answer = Callable[[Any], None]


@define(eq=False)
class Surveyor:
    """What the surveys of one node work with."""

    router: Router
    table: RoutingTable
    store: Store
    turn: Turn
    disk: FullDisk
    windows: Windows
    quorums: Quorums
    counters: Counters
    participant: Participant | None = None
    """None in a cache, which has no locks."""
    ask_index: Callable[[AskIndex, Answer], None] = field(init=False)

    def scanner(self, asked: Scan) -> Scanner:
        """Begin one step of SCAN."""
        return Scanner(self.store, self.windows, self.table.ring.partitioner, asked)

    def locked(self, first: int, last: int) -> list[bytes]:
        """Return the locked keys of a stretch.

        A divided slot also has copies of the locks in its other parts, which no recall ends here."""
        slots, position = _slots(self, first, last), self.table.ring.partitioner.position
        keys = self.participant.recalls.between(slots[0], slots[-1]) if self.participant else []
        return [key for key in keys if first <= position(key) <= last] if _edges(self, slots) else keys


def perform(surveyor: Surveyor, survey: Survey, answer: Answer) -> None:
    """Survey a stretch. The answer None means that this node cannot do it now."""
    if is_quorum_list(survey):
        _list_as_primary(surveyor, survey, answer)
    else:
        _recall_first(surveyor, survey, answer)


def is_quorum_list(survey: Survey) -> bool:
    """Whether a survey lists keys at a level at which only their primary may."""
    return survey.level != Level.DC_ONE and not isinstance(survey, Flush | Empty)


def _list_as_primary(surveyor: Surveyor, survey: Survey, answer: Answer) -> None:
    replica_set, quorums = surveyor.table.of_position(survey.first), surveyor.quorums
    shortfall = replica_set.read_shortfall[survey.level]
    if replica_set.may_list(survey.level):
        terms = [quorums.term_of(replica_set)]

        def listed(found: Any) -> None:
            quorums.confirm_list(terms, lambda is_valid: answer(found if is_valid else None))

        _recall_first(surveyor, survey, listed)
    elif shortfall and replica_set.is_primary and not replica_set.may_recover:
        answer(error(f"NOREPLICAS {shortfall}"))
    else:
        answer(None)


def _recall_first(surveyor: Surveyor, survey: Survey, answer: Answer) -> None:
    """Survey a stretch, when it has the effects of the transactions on its locked keys."""
    participant = surveyor.participant
    if (
        participant
        and not isinstance(survey, Flush)
        and (locked := surveyor.locked(survey.first, survey.last))
    ):
        participant.recalls.recall_many(
            locked, lambda: _perform(surveyor, survey, answer), lambda: answer(None), only_changed=True
        )
    else:
        _perform(surveyor, survey, answer)


def _perform(surveyor: Surveyor, survey: Survey, answer: Answer) -> None:
    first, last = survey.first, survey.last
    until_ms = survey.until_ms if isinstance(survey, Flush | Empty) else None
    is_late = until_ms is not None and until_ms <= surveyor.turn.steady_ms
    if is_late or not _is_one_stretch(surveyor, first, last):
        answer(None)
    elif isinstance(survey, Flush | Empty) and not _has_keys_back(surveyor, survey, answer):
        return
    elif isinstance(survey, Flush):
        surveyor.counters.flushall_steps += 1
        _flush(surveyor, first, last, survey.level, answer)
    elif isinstance(survey, Empty):
        surveyor.counters.flushdb_steps += 1
        _empty(surveyor, first, last, survey.level, survey.database, answer)
    elif isinstance(survey, Scan):
        _scan(surveyor, surveyor.scanner(survey), answer)
    elif isinstance(survey, ListKeys | RandomKey):
        _Search(surveyor, survey, slots_to_list(surveyor, survey), answer).go_on()
    elif isinstance(survey, CountKeys):
        _count(surveyor, survey, answer)
    elif isinstance(survey, AskIndex):  # the slots may move away while it waits
        surveyor.ask_index(
            survey, lambda found: answer(found if _is_one_stretch(surveyor, first, last) else None)
        )


def _count(surveyor: Surveyor, survey: CountKeys, answer: Answer) -> None:
    store, slots = surveyor.store, _slots(surveyor, survey.first, survey.last)
    if store.count_ahead(slots, surveyor.turn.present_ms):
        surveyor.turn.soon(lambda: _perform(surveyor, survey, answer))
        return
    untallied = filter(store.uncounted, slots) if store.is_numbered else ()
    read = sorted({*store.filled(_edges(surveyor, slots)), *untallied})
    if not store.divides:  # it reads single keys only with their slots
        read = sorted({*read, *store.filled([*map(store.slot_of, survey.without)])})
    if store.when_open(read, lambda: _perform(surveyor, survey, answer), is_full=False):
        found: int | bytes
        try:
            found = count_keys(surveyor, survey)
        except UnreadableError as why:
            found = _unreadable(surveyor, why)
        answer(found)


def _scan(surveyor: Surveyor, scanner: Scanner, answer: Answer) -> None:
    if not _is_one_stretch(surveyor, scanner.asked.first, scanner.asked.last):
        answer(None)
        return
    try:
        page = scanner.page(lambda: _scan(surveyor, scanner, answer))
    except UnreadableError as why:
        answer(_unreadable(surveyor, why))
        return
    if page is not None:
        answer(page)


def _unreadable(surveyor: Surveyor, why: UnreadableError) -> bytes:
    surveyor.store.health.on_unreadable(why)
    return error(f"ERR {cannot_read(surveyor.disk.roster.node.name)}")


def _has_keys_back(surveyor: Surveyor, survey: Flush | Empty, answer: Answer) -> bool:
    """Whether a flush can run: its flush timestamp would end the locks, while the transaction coordinator has
    copies. If not, it is tried again until its deadline."""
    turn, replica_set = surveyor.turn, surveyor.table.of_position(survey.first)
    if not replica_set.is_ready or (
        isinstance(survey, Empty) and (surveyor.store.is_numbered or survey.database)
    ):
        return True
    slots, asked_ms = _slots(surveyor, survey.first, survey.last), turn.steady_ms

    def again() -> None:
        if survey.until_ms is None:
            survey.until_ms = int(asked_ms + surveyor.router.deadlines.patience_s * 1000)
        if survey.until_ms <= turn.steady_ms:
            answer(nothing_done("keys are on loan for a transaction, and did not come back in time"))
        else:
            _perform(surveyor, survey, answer)

    return surveyor.participant is None or surveyor.participant.when_back(replica_set, slots, again)


def _edges(surveyor: Surveyor, slots: range) -> list[int]:
    """Return those slots of a stretch that may also have keys of other stretches."""
    return [] if surveyor.table.ring.partitioner.ring_size == SLOTS else sorted({slots[0], slots[-1]})


def _is_one_stretch(surveyor: Surveyor, first: int, last: int) -> bool:
    """Whether the stretch has one replica set here, too, and this node has a complete copy. The sender may
    use another ring, or not know that this node has gone back to a backup."""
    ring, replica_set = surveyor.table.ring, surveyor.table.of_position(first)
    at = bisect_left(ring.bounds, first)
    return ring.ranges[at].last >= last and replica_set.is_replica and not replica_set.lacks_keys


def _slots(surveyor: Surveyor, first: int, last: int) -> range:
    slot_of = surveyor.table.ring.partitioner.slot_of_position
    return range(slot_of(first), slot_of(last) + 1)


def _live_names(
    surveyor: Surveyor, slot: int, first: int, last: int, database: int, pattern: bytes = b"*"
) -> Iterator[bytes]:
    """Iterate over a database's live keys in a slot that match, within these ring positions."""
    partitioner, store, now_ms = surveyor.table.ring.partitioner, surveyor.store, surveyor.turn.present_ms
    names = store.names_in(database, slot)
    if pattern != b"*":
        matches = compile_glob(pattern)
        names = [name for name in names if matches(name if name < MARK else key_of(name))]
    if partitioner.ring_size != SLOTS:
        names = [name for name in names if first <= partitioner.position(name) <= last]
    return (name for name in names if store.kind_at(slot, name, now_ms))


def slots_to_list(surveyor: Surveyor, survey: ListKeys | RandomKey) -> list[int]:
    """Return the slots of a stretch that have records, in the order in which they are read."""
    slots = surveyor.store.filled(_slots(surveyor, survey.first, survey.last))
    rng = surveyor.router.keyspace.rng
    return slots if isinstance(survey, ListKeys) else sorted(slots, key=lambda slot: rng.random())


def list_keys(surveyor: Surveyor, survey: ListKeys, slots: list[int]) -> list[bytes]:
    """Return the keys that match in some open slots of a stretch."""
    return [
        key_of(name)
        for slot in slots
        for name in _live_names(surveyor, slot, survey.first, survey.last, survey.database, survey.pattern)
    ]


def count_keys(surveyor: Surveyor, survey: CountKeys) -> int:
    """Count the keys of a stretch."""
    first, last, database = survey.first, survey.last, survey.database
    slots = _slots(surveyor, first, last)
    store, edges = surveyor.store, _edges(surveyor, slots)
    count = sum(1 for slot in store.filled(edges) for _ in _live_names(surveyor, slot, first, last, database))
    whole = slots[1:-1] if edges else slots
    for name in survey.without:  # in whole slots, expired keys count until they are removed
        if len(store.records[slot := store.slot_of(name)]):
            count -= bool(store.kind_at(slot, name, surveyor.turn.present_ms if slot in edges else 0))
    return count + (store.count_in(database, whole, surveyor.turn.present_ms) if whole else 0)


def random_key(surveyor: Surveyor, survey: RandomKey, slots: list[int]) -> list[bytes]:
    """Return a random key from the first of some open slots that has any, in a list; or an empty list."""
    first, last, store = survey.first, survey.last, surveyor.store
    rng, position = surveyor.router.keyspace.rng, surveyor.table.ring.partitioner.position
    for slot in slots:
        names = store.names_in(survey.database, slot)
        while names:
            at = rng.randrange(len(names))
            names[at], names[-1] = names[-1], names[at]
            name = names.pop()
            if first <= position(name) <= last and store.kind_at(slot, name, surveyor.turn.present_ms):
                return [key_of(name)]
    return []


def _flush(surveyor: Surveyor, first: int, last: int, level: Level, answer: Answer) -> None:
    replica_set = surveyor.table.of_position(first)
    if not replica_set.is_ready:
        answer(None)
        return
    if (reason := replica_set.write_shortfall[level]) is not None:
        answer(nothing_done(reason))
        return
    if (refusal := surveyor.disk.refusal_of_flush()) is not None:
        answer(refusal)
        return
    batch = replica_set.direct if level == Level.DC_EACH_SAFE_QUORUM else replica_set.batch
    surveyor.router.executor.collect(replica_set, batch)
    slots = _slots(surveyor, first, last)
    surveyor.router.keyspace.flush(slots[0], slots[-1])
    need = _flush_acks(replica_set, level)
    if need:
        batch.waiting.append((need, ReplyTo(answer), OK))
    else:
        answer(OK)


def _empty(surveyor: Surveyor, first: int, last: int, level: Level, database: int, answer: Answer) -> None:
    """Delete the keys of one database."""
    store = surveyor.store
    if not store.is_numbered and not database:
        _flush(surveyor, first, last, level, answer)
    elif store.why_unlisted:
        answer(error(f"ERR {store.why_unlisted}: use FLUSHALL to delete all keys"))
    elif not surveyor.table.of_position(first).is_ready:
        answer(None)
    else:

        def names(slot: int) -> Iterator[bytes]:
            return _live_names(surveyor, slot, first, last, database)

        Emptying(surveyor, store.filled(_slots(surveyor, first, last)), names, level, answer).go_on()


@define(eq=False)
class _Search:
    """Looks for the keys that match, or for a random one, in some slots in each turn."""

    surveyor: Surveyor
    survey: ListKeys | RandomKey
    slots: list[int]
    answer: Answer
    _found: list[bytes] = field(factory=list)
    _has_begun: bool = False

    def go_on(self) -> None:
        """Read the next slots."""
        surveyor, survey = self.surveyor, self.survey
        if not _is_one_stretch(surveyor, survey.first, survey.last):
            self.answer(None)
            return
        is_random = isinstance(survey, RandomKey)
        # As a rule, the first slot has a random key.
        some = surveyor.store.leading(self.slots, 0 if is_random and not self._has_begun else _LISTED_A_TURN)
        if not surveyor.store.when_open(some, self.go_on, is_full=False):
            return
        try:
            if isinstance(survey, ListKeys):
                self._found += list_keys(surveyor, survey, some)
            else:
                self._found = random_key(surveyor, survey, some)
        except UnreadableError as why:
            self.answer(_unreadable(surveyor, why))
            return
        self.slots, self._has_begun = self.slots[len(some) :], True
        if self.slots and not (is_random and self._found):
            surveyor.turn.soon(self.go_on)
        else:
            self.answer(self._found)


_A_TURN = 500
_A_REQUEST = 20_000
"""Keys that are deleted before progress is reported, because the request has a deadline."""


@define(eq=False)
class Emptying:
    """Deletes the keys of one database in some slots, at their primary."""

    surveyor: Surveyor
    slots: list[int]
    names: Callable[[int], Iterable[bytes]]
    """Returns the keys in a slot that is open."""
    level: Level
    answer: Callable[[Any], None]
    """Called with OK, with the first slot that is left, or with an error."""
    _found: deque[bytes] = field(factory=deque)
    """Keys from the slots that were read, still to be deleted."""
    _deleted: int = 0

    def go_on(self) -> None:
        """Delete the next keys."""
        store = self.surveyor.store
        while self.slots and len(self._found) < _A_TURN:
            opened = store.leading(self.slots[: store.slots_at_once(len(self.slots))], _LISTED_A_TURN)
            if not store.when_open(opened, self.go_on, is_full=False):
                return
            for slot in opened:
                try:
                    self._found += self.names(slot)
                except UnreadableError as why:
                    self.answer(_unreadable(self.surveyor, why))
                    return
                self.slots = self.slots[1:]
                if len(self._found) >= _A_TURN:
                    break
        some = [self._found.popleft() for _ in range(min(len(self._found), _A_TURN))]
        if not some:  # in a later turn than the last deletes, so their refusal has not withheld it
            self.answer(_UNSTORED if self._deleted and store.health.has_unstored else OK)
            return
        self._deleted += len(some)
        levels = (self.level, self.level)
        ask(self.surveyor.router, DROP, [DROP.name.encode(), *some], levels, ReplyTo(self._dropped))

    def _dropped(self, reply: bytes) -> None:
        if is_error(reply):
            self.answer(reply)
        elif self.slots and not self._found and self._deleted >= _A_REQUEST:
            self.answer(self.slots[0])
        else:
            self.surveyor.turn.soon(self.go_on)


def _flush_acks(replica_set: ReplicaSet, level: Level) -> int:
    """Return how many acknowledgements a flush waits for, at a level that can be reached."""
    if level == Level.DC_EACH_SAFE_QUORUM:
        return sum(peer.is_open and peer.acknowledges for peer in replica_set.everywhere())
    return needed(level, replica_set.racks, replica_set.local)[replica_set.local] - 1
