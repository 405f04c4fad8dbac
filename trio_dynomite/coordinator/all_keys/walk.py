"""Walk over the ring once, for commands on all keys.

The ring is cut into stretches. Each has one replica set, and is short enough for one answer. A replica that
may answer reads surveys the stretch (`survey.py`). Flushes, and lists at the quorum levels, go to its
primary. Commands that need every stretch divide them among several walks, which run at the same time.
"""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import chain
from math import inf
from statistics import median_low
from typing import TYPE_CHECKING, Any

from attrs import define, evolve, field, frozen

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.replication.batch import Waiter, nothing_done, partly_done
from trio_dynomite.commands.repeats import LIGHT_BYTES, TOO_LONG
from trio_dynomite.coordinator.all_keys import survey
from trio_dynomite.coordinator.forwarding.group import REFUSED, Failure, Group, Unknown, final_reply
from trio_dynomite.coordinator.limits.room import Room, bytes_in
from trio_dynomite.coordinator.multi_key.scatter import failure_of
from trio_dynomite.coordinator.replication.quorum import no_list
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import Matches, ScanPage, Survey
from trio_dynomite.protocol.replies import error, is_error
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.coordinator.forwarding.group import GroupSender
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.storage.store import Store

SLOTS_A_SLICE = 256
KEYS_A_FLUSH = 5000
_WALKS_A_REPLICA_SET = 4


@frozen
class Stretch:
    """A stretch of the ring with one replica set."""

    replica_set: ReplicaSet
    first: int
    last: int
    """Ring positions, inclusive."""


def stretches(
    table: RoutingTable, slots_max: int, start: int = 0, end: int | None = None
) -> Iterator[Stretch]:
    """Cut the ring from position `start` (to `end`) into stretches of at most `slots_max` slots, in order."""
    # As they are now: a replica set that is retired later is cut again.
    ring, of_position = table.ring, table.of_position
    if end is not None:
        for stretch in stretches(table, slots_max, start):
            if stretch.first > end:
                return
            yield evolve(stretch, last=min(stretch.last, end))
        return
    size = slots_max * (ring.partitioner.ring_size // SLOTS)
    for range_ in ring.ranges:
        replica_set = of_position(range_.first)
        for first in range(max(start, range_.first), range_.last + 1, size):
            yield Stretch(replica_set, first, min(first + size - 1, range_.last))


def stretches_to_flush(table: RoutingTable, store: Store) -> Iterator[Stretch]:
    """Cut the whole ring into few stretches. Where there are many keys, they are short enough for a turn."""
    slot_of = table.ring.partitioner.slot_of_position
    ring, slots_max = list(stretches(table, SLOTS)), SLOTS_A_SLICE
    sizes = {
        whole.first: [*map(len, store.records[slot_of(whole.first) : slot_of(whole.last) + 1])]
        for whole in ring
        if whole.replica_set.is_replica
    }
    if sizes and not store.fetches:
        # Other nodes' slots are about as full. The median leaves out those of large hash tags.
        slots_max = min(slots_max, max(1, KEYS_A_FLUSH // (median_low(chain(*sizes.values())) + 1)))
    for whole in ring:
        if whole.first in sizes and sum(sizes[whole.first]) <= KEYS_A_FLUSH:
            yield whole
        else:
            yield from stretches(table, slots_max, whole.first, whole.last)


def divided(ring: Iterator[Stretch], read_level: Level = Level.DC_ONE) -> list[list[Stretch]]:
    """Divide stretches among walks: one for each replica set of other nodes, one for all with a copy here.

    At the quorum levels, each stretch takes round trips. So each replica set gets several walks."""
    parts: dict[object, list[Stretch]] = {}
    for at, stretch in enumerate(ring):
        replica_set = stretch.replica_set
        part = (
            (replica_set, at % _WALKS_A_REPLICA_SET)
            if read_level
            else None
            if replica_set.is_replica
            else replica_set
        )
        parts.setdefault(part, []).append(stretch)
    return list(parts.values())


def _bytes_of(answer: object) -> int:
    if isinstance(answer, Matches):
        return sum([bytes_in(row.fields) + len(row.key) for row in answer.rows])
    keys = answer.keys if isinstance(answer, ScanPage) else answer
    return bytes_in(keys) if isinstance(keys, list) else 0


@define(eq=False)
class Walker:
    """What the walks of one node work with."""

    surveyor: survey.Surveyor
    groups: GroupSender
    parking: Parking
    drop_indexes: Callable[[Level, Callable[[bytes], None]], None] = field(init=False)
    """Ends a flush of database 0, as in Redis, and calls back with its reply."""
    room: Room = field(factory=lambda: Room(unsent=lambda: 0), init=False)
    """The replies that clients have not read have a limit of their own."""

    def serve(self, asked: Survey, answer: survey.Answer) -> None:
        """Serve a peer's survey. A list for the primary is passed on, since the peer may not reach it."""
        replica_set = self.surveyor.table.of_position(asked.first)
        primary = replica_set.primary if survey.is_quorum_list(asked) else None
        if primary is not None and primary.is_open and primary.reported.has_same_ring:
            group = Group(self.groups, replica_set, primary, answer, lambda failure: answer(None))
            self.groups.send_survey(group, asked, inf)
        else:
            survey.perform(self.surveyor, asked, answer)


@define(eq=False)
class Walk:
    """A walk under way: surveys one stretch after the other, and combines the answers."""

    walker: Walker
    survey_of: Callable[[int, int], Survey]
    """Makes the survey from a first to a last position."""
    stretches: Iterator[Stretch]
    fold: Callable[[Any], bool]
    """Takes the answer for a stretch. False ends the walk."""
    finish: Callable[[], bytes]
    """Returns the reply at the end of the walk."""
    read_level: Level = Level.DC_ONE
    """That of a list."""
    is_flush: bool = False
    """Whether it deletes keys."""
    until_ms: float = inf
    """The deadline that the client of a flush has set. No stretch is flushed after it."""
    prefers_others: Callable[[ReplicaSet], bool] = lambda replica_set: False
    """Whether another replica should answer at `DC_ONE`, although this node serves."""
    whole: Walks | None = None
    """The walks that share its command, and so its place in the room."""
    waiter: Waiter | None = None
    stretch: Stretch | None = None
    tried: list[Peer] = field(factory=list)
    reply: bytes | None = None
    has_begun: bool = False
    """Whether one stretch is done."""
    _deadline_s: float = 0.0
    _is_renewed: bool = False
    """Whether this stretch has had a second deadline."""

    def start(self, waiter: Callable[[], Waiter]) -> bytes | None:
        """Start the walk. Return the reply if one turn and this node were enough, else None: it comes
        later."""
        self._renew()
        self._next()
        if self.reply is None:
            self.waiter = waiter()
        return self.reply

    def _renew(self) -> None:
        self._deadline_s = self.walker.groups.turn.mono_s + self.walker.groups.deadlines.patience_s

    def _renew_once(self) -> None:
        if not self._is_renewed:
            self._is_renewed = True
            self._renew()

    def _next(self) -> None:
        self.stretch = next(self.stretches, None)
        self.tried, self._is_renewed = [], False
        if self.stretch is None:
            self._end(self.finish())
        else:
            self._ask(self.stretch)

    def _ask(self, stretch: Stretch) -> None:
        if self.until_ms <= self.walker.groups.turn.steady_ms:
            self._end(nothing_done("the deadline of this connection has passed"))
            return
        if stretch.replica_set.is_retired:
            self._cut_again(stretch)
            return
        request = self.survey_of(stretch.first, stretch.last)
        if not self.tried and self._is_ours(stretch.replica_set):
            survey.perform(self.walker.surveyor, request, self._surveyed_here)
            return
        stretch.replica_set.use()
        peer = self._find(stretch.replica_set)
        if peer is None and self._may_wait(stretch.replica_set):
            self.walker.parking.call(self._again)
            return
        if peer is None:
            self._end(self._refusal(stretch))
            return
        groups = self.walker.groups
        group = Group(groups, stretch.replica_set, peer, self._surveyed, self._failed)
        groups.send_survey(group, request, self.until_ms)

    def _cut_again(self, stretch: Stretch) -> None:
        """Cut the stretch by the new ring."""
        again = list(stretches(self.walker.surveyor.table, SLOTS, stretch.first, stretch.last))
        self.stretches = chain(again, self.stretches)
        self._next()

    def _may_wait(self, replica_set: ReplicaSet) -> bool:
        """Whether a replica may soon be back, as for parked requests."""
        return replica_set.is_primary or any(not peer.is_down for peer in replica_set.copies)

    def _is_ours(self, replica_set: ReplicaSet) -> bool:
        if self.is_flush or self.read_level:
            return replica_set.is_ready
        return replica_set.serves and not self.prefers_others(replica_set)

    def _refusal(self, stretch: Stretch) -> bytes:
        positions = f"positions {stretch.first} to {stretch.last}"
        if self.read_level == Level.DC_ONE:
            return error(f"NOREPLICAS no replica of {positions} can answer")
        shortfall = stretch.replica_set.read_shortfall[self.read_level]
        return error(f"NOREPLICAS {shortfall or no_list(self.read_level, positions)}")

    def _find(self, replica_set: ReplicaSet) -> Peer | None:
        peers = (
            [replica_set.primary] if replica_set.primary is not None and replica_set.primary.is_open else []
        )
        if self.read_level:  # the others pass it on
            peers += replica_set.readers()
        elif not self.is_flush:
            peers = replica_set.readers()
        peers = [peer for peer in peers if peer not in self.tried]
        if not peers:
            return None
        self.tried.append(peers[0])
        return peers[0]

    def _surveyed_here(self, value: Any) -> None:
        # In the next turn, so that a long walk lets others work in between.
        self.walker.groups.turn.soon(lambda: self._surveyed(value))

    def _surveyed(self, value: Any) -> None:
        if self.reply is not None:
            return
        if isinstance(value, bytes) and value[:1] == b"-":
            self._end(value)
        elif value is None:
            self._failed(REFUSED)
        elif (size := self.walker.room.add(self.whole or self, _bytes_of(value))) > self._reply_max:
            self._end(error(TOO_LONG))
        elif self.fold(value):
            self.has_begun = True
            self._go_on(size)
        else:
            self._end(self.finish())

    @property
    def _reply_max(self) -> int:
        return self.walker.surveyor.router.keyspace.reply_max

    def _go_on(self, size: int) -> None:
        """Ask for the next stretch, when there is room for a command with so many bytes."""
        room, now_s = self.walker.room, self.walker.groups.turn.mono_s
        if size <= LIGHT_BYTES or room.admits(self.whole or self, now_s):
            self._renew()
            self._next()
        else:
            self.walker.parking.call(partial(self._go_on, size))

    def _failed(self, failure: Failure) -> None:
        reply = final_reply(failure, is_write=self.is_flush)  # a second flush would delete later writes
        if isinstance(failure, Unknown):
            self._renew_once()  # a primary that hangs has used up the time
        if reply is not None:
            self._end(reply)
        elif self.tried and self.stretch is not None and not self.is_flush:
            self._ask(self.stretch)  # the next replica
        else:
            self.walker.parking.call(self._again)

    def _again(self) -> None:
        self.tried = []
        groups = self.walker.groups
        if self.stretch is not None and groups.turn.mono_s <= groups.deadlines.after_pauses(self._deadline_s):
            self._ask(self.stretch)
        elif self.stretch is not None and self.read_level:
            self._end(self._refusal(self.stretch))
        else:
            self._end(error("TIMEOUT a part of the ring did not answer in time"))

    def _end(self, reply: bytes) -> None:
        if self.is_flush and self.has_begun and is_error(reply):
            reply = partly_done(reply)
        self.walker.room.end(self, self.walker.groups.turn.mono_s)
        self.reply, waiter = reply, self.waiter
        del self.waiter, self.fold, self.finish, self.whole  # a cycle through them would keep the keys
        if waiter is not None:
            waiter.done(reply)


@define(eq=False)
class Walks:
    """Walks that run at the same time. The command has its reply when all have ended."""

    walks: list[Walk]
    finish: Callable[[], bytes]
    """Returns the reply if none has failed."""
    waiter: Waiter | None = None
    _left: int = 0

    def start(self, waiter: Callable[[], Waiter]) -> bytes | None:
        """As `Walk.start`."""
        self._left = len(self.walks)
        for walk in self.walks:
            walk.whole = self
            if (reply := walk.start(lambda: self)) is not None:
                self.done(reply)
        if not self._left:
            return self._reply()
        self.waiter = waiter()
        return None

    def done(self, reply: bytes) -> None:
        """Count a walk that has ended."""
        self._left -= 1
        if not self._left and self.waiter is not None:
            self.waiter.done(self._reply())

    def _reply(self) -> bytes:
        for walk in self.walks[:1]:
            walk.walker.room.end(self, walk.walker.groups.turn.mono_s)
        replies = [walk.reply or b"" for walk in self.walks]
        return failure_of(replies, any([walk.is_flush for walk in self.walks])) or self.finish()
