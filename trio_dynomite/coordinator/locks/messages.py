"""How transaction coordinator and participants reach each other, and how each writes to its replicas."""

from collections.abc import Callable, Iterable
from functools import partial
from itertools import groupby, zip_longest
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.cluster.links.packed import encode_effects
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.data.effect import FIELDS, Flat
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import NodeCall
from trio_dynomite.protocol.frames import decode_effects
from trio_dynomite.storage.reads import NOT_READ

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.execute import Executor
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.replication.sending import Sender
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable

Effect = tuple[int, Flat]
"""The id of the node that made an effect, and its values."""
Outcome = Callable[[bytes], None]
"""Called with b"" when a majority has a write, or with the error."""

WINDOW = 1000
"""Very many keys are locked, applied and unlocked so many at a time. More would make long turns."""
_STALL = 2
"""Such work stands still for at most so many request timeouts, as while a participant is replaced."""
_SLOW_S = 0.1
"""A replica beyond the majority is awaited for this long at most."""


def bodies_of(effects: Iterable[Effect]) -> list[bytes]:
    """Encode effects as in frames, which have one origin each."""
    runs = groupby(effects, itemgetter(0))
    return [encode_effects(origin, [value for _, one in run for value in one]) for origin, run in runs]


def effects_of(bodies: Iterable[bytes]) -> list[Effect]:
    """Decode the result of `bodies_of`."""
    return [
        (origin, effects[at : at + FIELDS])
        for origin, effects in [decode_effects(memoryview(body)) for body in bodies]
        for at in range(0, len(effects), FIELDS)
    ]


def level_on(replica_set: ReplicaSet) -> Level:
    """Return the level at which locks and the commit log are written on a replica set.

    Of two racks, one goes on alone, for requests at `DC_ONE`. It has every write of a majority, and no
    request reaches a quorum meanwhile."""
    is_alone = len(replica_set.order) == 2 and replica_set.write_shortfall[Level.DC_QUORUM] is not None
    return Level.DC_ONE if is_alone else Level.DC_QUORUM


def may_write(replica_set: ReplicaSet) -> bool:
    """Whether this node can write locks or the commit log on a replica set now."""
    return replica_set.is_ready and replica_set.acks[level_on(replica_set)] >= 0


@define(eq=False)
class Post:
    """The calls and writes of one node."""

    roster: Roster
    table: RoutingTable
    executor: Executor
    sender: Sender
    deadlines: Deadlines
    commit_log: bytes = field(init=False)
    """The name of this datacenter's commit log."""
    _listeners: dict[type[NodeCall], Callable[[Any, Reply], None]] = field(factory=dict)
    _busy_s: float = 0.0
    """Until when this node says that it is busy."""

    def __attrs_post_init__(self) -> None:
        self.commit_log = commit_log_of(self.roster.node.datacenter)

    def listen[C: NodeCall](self, form: type[C], listener: Callable[[C, Reply], None]) -> None:
        """Pass the calls of this class to `listener`, also those of this node."""
        self._listeners[form] = listener
        self.roster.broadcasts.listen_late(form, lambda acceptor, call, answer: listener(call, answer))

    def call(self, replica_set: ReplicaSet, call: NodeCall, answer: Reply) -> None:
        """Send a call to the primary of a replica set. The answer comes in a later turn; None: try again."""
        primary, soon = replica_set.primary, self.roster.turn.soon
        replica_set.use()
        if replica_set.is_primary:
            soon(partial(self._listeners[type(call)], call, answer))
        elif primary is not None and primary.is_up:
            self.roster.broadcasts.send(primary, call, lambda value: answer(None if value is LOST else value))
        else:
            soon(partial(answer, None))

    def note_progress(self, since_s: float) -> None:
        """Note that work on very many keys has advanced. It may now stand still as long as it has lasted."""
        now_s = max(self.roster.turn.mono_s, self.roster.busy.busy_s)  # this turn may have been long
        self._busy_s = max(self._busy_s, now_s + min(now_s - since_s, _STALL * self.deadlines.patience_s))

    def say_busy(self, *, has_requests: bool) -> None:
        """Have all nodes extend their deadlines while such work advances, or a participant is busy."""
        roster = self.roster
        if has_requests:
            heard_s = [peer.presence.busy_s for peer in roster.awake if not roster.is_far(peer)]
            self._busy_s = max(self._busy_s, max(heard_s, default=0.0) + roster.settings.lease_s / 2)
        if roster.busy.busy_s + roster.settings.heartbeat_s <= roster.turn.mono_s < self._busy_s:
            roster.busy.say_busy(roster.turn.mono_s)

    def by_replica_set(self, keys: Iterable[bytes]) -> dict[ReplicaSet, list[bytes]]:
        """Group keys by replica set."""
        groups: dict[ReplicaSet, list[bytes]] = {}
        of_key = self.table.of_key
        for key in keys:
            groups.setdefault(of_key(key), []).append(key)
        return groups

    def in_order_of_slots(self, keys: list[bytes]) -> list[bytes]:
        """Sort keys as their participants store them, and let the participants take turns.

        A window then changes few slots and neighbouring records, which saves a third of the work."""
        groups = self.by_replica_set(sorted(keys, key=self.roster.store.slot_of))
        return [key for row in zip_longest(*groups.values()) for key in row if key is not None]

    def write(
        self, replica_set: ReplicaSet, change: Callable[[], None], then: Outcome, *, for_all: bool
    ) -> None:
        """Make a quorum write as the primary. `for_all`: as for `_wait`."""
        batch = replica_set.batch
        first = len(batch.effects)
        self.executor.collect(replica_set, batch)
        self.roster.keyspace.looked = NOT_READ
        change()
        if replica_set.acks[level_on(replica_set)]:
            self.sender.uncommitted.mark_quorum(batch, first)
        self._wait(replica_set, batch, then, for_all)

    def pass_on(self, replica_set: ReplicaSet, batches: list[Batch], then: Outcome) -> None:
        """Replicate a transaction's effects. They need no quorum frame: the commit log has them."""
        self._wait(replica_set, batches[-1], then, True)
        if not replica_set.is_alone:
            for batch in batches:
                self.sender.send_apart(replica_set, batch)

    def _wait(self, replica_set: ReplicaSet, batch: Batch, then: Outcome, for_all: bool) -> None:
        """Call `then` when a majority has the batch. `for_all`: also wait for the other replicas, unless they
        are slow, so that reads at `DC_ONE` find the write on any of them."""
        need, now_s = replica_set.acks[level_on(replica_set)], self.roster.turn.mono_s
        links = [peer.link for peer in replica_set.copies if for_all and peer.acknowledges]
        prompt = sum([link is not None and link.lag_s(now_s) < _SLOW_S for link in links])
        if prompt > need:
            everybody = _Everybody(then, is_safe=not need)
            batch.waiting.append((prompt, everybody, b""))
            self.deadlines.watch(everybody, now_s, now_s + _SLOW_S)
            then = everybody.majority
        elif not need:
            then(b"")
        if need:
            batch.waiting.append((need, ReplyTo(then), b""))


@define(eq=False)
class _Everybody:
    """Delays the outcome of a write until the replicas beyond the majority have it, or are late."""

    then: Outcome | None
    is_safe: bool
    is_awaited: bool = True

    def majority(self, failure: bytes) -> None:
        """Take the outcome of the write."""
        self.is_safe = True
        if failure or not self.is_awaited:
            self._end(failure)

    def done(self, reply: bytes) -> None:
        """Stop waiting: all have the write, or some never will."""
        self.expire()

    def expire(self) -> None:
        """Stop waiting for the others."""
        self.is_awaited = False
        if self.is_safe:
            self._end(b"")

    def _end(self, failure: bytes) -> None:
        then, self.then = self.then, None
        if then is not None:
            then(failure)
