"""Writes by commands of server modules: the primary's server runs them, and the result is replicated.

The keys are locked meanwhile, so other requests on them wait, in order. First all earlier writes are sent to
the server. If the server's value is not the one known here, it is restored and the command runs again.
Afterwards each changed key is written like any other, with a new timestamp, and sent whole to the replicas:
its record has the payload of DUMP.
"""

from typing import TYPE_CHECKING, Any

from attrs import define, evolve, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.dump.dump import decode, put_loaded
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.replication.quorum import why_unreachable
from trio_dynomite.coordinator.requests.request import NOBODY, Request, run_late
from trio_dynomite.coordinator.routing.levels import VERIFIED
from trio_dynomite.data.record import COUNTS, is_live
from trio_dynomite.data.types import BUILT_IN
from trio_dynomite.errors import CommandError, ProtocolError
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.redis.modules import (
    OTHER_PROTOCOL,
    Became,
    Outcome,
    Place,
    note_stored,
    outcome_in,
    requests,
)
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.servers.handshake import failed, takes_no_writes
from trio_dynomite.storage.servers.pipe import LOST

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_TRIES_MAX = 3
_NONE = "none"
_NOT_AS_IT_WAS = "the storage server has not got the key as it was, or cannot read it"
_TOO_SLOW = "the storage server did not answer in time"


@define(eq=False)
class ModuleWrite(Request):
    """One such command. It is also the caller of the write that follows."""

    coordinator: Coordinator = field(kw_only=True)
    store: ListedStore = field(kw_only=True)
    replica_set: ReplicaSet = field(kw_only=True)
    term: int = field(kw_only=True)
    """The replica set's `term` at the beginning: while it is equal, no other node was primary."""
    keys: list[bytes] = field(kw_only=True)
    places: list[Place] = field(factory=list)
    errors: list[bytes] = field(factory=list)
    """Errors from the commands before EXEC."""
    tries: int = 0
    stamp: int = 0

    @classmethod
    def start(
        cls,
        coordinator: Coordinator,
        store: ListedStore,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
    ) -> None:
        """Run the command: all of its keys are here."""
        waiter = caller.wait() if len(spec.keys(args)) == 1 else caller.block()
        keys = list(dict.fromkeys(spec.keys(args)))
        write = cls.of(
            caller,
            spec,
            args,
            waiter,
            coordinator=coordinator,
            store=store,
            replica_set=replica_set,
            term=replica_set.succession.term,
            keys=keys,
        )
        write.deadline_s = coordinator.deadlines.within(write.until_ms, coordinator.turn, write.deadline_s)
        write.begin(coordinator.load, coordinator.deadlines, coordinator.turn.mono_s)
        store.lock(write.keys, write._send)

    def _send(self) -> None:
        """Send the command: the server has all earlier writes to the keys."""
        if self.deadline_s <= self.coordinator.turn.mono_s:
            self.done(nothing_done(_TOO_SLOW))
            self.store.unlock(self.keys)
            return
        self.tries += 1
        self.stamp = self.coordinator.keyspace.clock.next()
        self.places = [self._place(key) for key in self.keys]
        self.errors.clear()
        *first, last = requests(self.args, self.places, self.stamp)
        send = self.store.connection.send
        if self.resp > 2:
            send(OTHER_PROTOCOL[0], ignored)
        for request in first:
            send(request, self._queued)
        send(last, self._ran)
        if self.resp > 2:
            send(OTHER_PROTOCOL[1], ignored)

    def _place(self, key: bytes) -> Place:
        slot, entry = self.store.slot_of(key), self.store.cache.find(key)
        assert entry is not None
        is_there = entry.record is not None and is_live(entry.record, self.coordinator.turn.present_ms)
        return Place(key, slot, entry.version, is_there)

    def _queued(self, reply: Any) -> None:
        if reply is not LOST and failed(reply):
            self.errors.append(reply)

    def _ran(self, reply: Any) -> None:
        """Take the server's result. If the server is lost, this session of the node ends."""
        if reply is LOST:
            return
        try:
            outcome = outcome_in(reply, self.errors, len(self.places))
        except ProtocolError as mistake:
            self.store.connection.close(str(mistake))
            return
        if takes_no_writes(failed(outcome.reply)):
            self.store.try_writing()
        refusal = _refusal(outcome)
        if not outcome.was_as_thought or refusal is not None:
            self._put_back()
            if refusal is None and self.tries < _TRIES_MAX:
                self.store.lock(self.keys, self._send)
                return
            outcome = Outcome(refusal or nothing_done(_NOT_AS_IT_WAS))
        self.end()
        self.coordinator.written_keys.run_late(self.waiter, lambda: self._replicate(outcome))
        self.store.unlock(self.keys)

    def _put_back(self) -> None:
        """Restore the records of this node on the server."""
        for key in self.keys:
            entry = self.store.cache.find(key)
            assert entry is not None
            note_stored(key, entry, None, b"")
            self.store.cache.changed(key, entry)

    # What it has made

    def _replicate(self, outcome: Outcome) -> None:
        run_late(self.coordinator.keyspace.clock, self.waiter, lambda: self._written(outcome))

    def _written(self, outcome: Outcome) -> bytes | None:
        """Write the changed keys. Return the reply, or None if it comes later."""
        if not any(outcome.became):
            return outcome.reply
        coordinator, replica_set = self.coordinator, self.replica_set
        spec = evolve(self.spec, handler=lambda ks, args: self._apply(ks, outcome))
        if not self.spec.write or not replica_set.is_ready or replica_set.succession.term != self.term:
            coordinator.executor.execute(spec, self.args, self.resp)
            return self._unknown("another node may have been primary meanwhile")
        need = replica_set.acks[self.write_level]
        if need == VERIFIED and why_unreachable(replica_set, self.write_level) is None:
            return coordinator.quorums.write(replica_set, spec, self.args, self)
        first = len(replica_set.batch.effects)
        reply = coordinator.executor.execute(spec, self.args, self.resp, replica_set, replica_set.batch)
        if need:
            coordinator.uncommitted.mark_quorum(replica_set.batch, first)
        if coordinator.store.written:
            coordinator.written_keys.notice()
        if need < 0:
            return self._unknown(
                replica_set.write_shortfall[self.write_level] or "the level cannot be reached"
            )
        if need == 0 or not replica_set.batch.effects:
            return reply
        self.wait_for(replica_set.batch, need, reply)
        return None

    def _apply(self, ks: Any, outcome: Outcome) -> bytes:
        for place, became in zip(self.places, outcome.became, strict=True):
            if became is not None:
                self._become(ks, place, became)
        return outcome.reply

    def _become(self, ks: Any, place: Place, became: Became) -> None:
        key, entry = place.key, self.store.cache.find(place.key)
        assert entry is not None
        is_ours = entry.version == place.head and not entry.is_sent and not entry.is_dirty
        if became.head:
            ks.put_opaque(key, became.type, became.payload, became.expires_ms)
        elif became.type == _NONE:
            ks.delete(key)
        else:
            put_loaded(ks, key, decode(became.payload), became.expires_ms)
        entry = self.store.cache.find(key)
        assert entry is not None
        record = None
        if became.head and is_ours and entry.record is not None:
            dated = self.stamp if became.expires_ms else 0
            record = (self.stamp, became.type, dated, became.expires_ms, entry.record[COUNTS])
        note_stored(key, entry, record, became.head if record else b"")
        self.store.cache.changed(key, entry)
        if ks.wants_events:
            ks.event("del" if became.type == _NONE else self.spec.name, key)

    # Its end

    def _unknown(self, reason: str) -> bytes:
        return error(f"UNKNOWN {reason}; the write may be kept")

    def expire(self) -> None:
        """Answer with an error: the deadline has passed. A command that was sent still ends in order."""
        if self.is_waiting:
            waiter, self.waiter = self.waiter, NOBODY
            waiter.done(self._unknown(_TOO_SLOW) if self.tries else nothing_done(_TOO_SLOW))


def _refusal(outcome: Outcome) -> bytes | None:
    """Return why the result cannot be kept, or None."""
    for became in filter(None, outcome.became):
        if became.head or became.type == _NONE:
            continue
        if became.type not in BUILT_IN:
            return error(
                f"ERR the server cannot DUMP a value of type {became.type}, so it cannot be replicated;"
                " nothing was done"
            )
        try:
            decode(became.payload)
        except CommandError:
            return error(
                f"ERR this node cannot read the {became.type} that the module has made; nothing was done"
            )
    return None


def ignored(reply: Any) -> None:
    """Ignore a reply: if it is an error, the others are, too."""
