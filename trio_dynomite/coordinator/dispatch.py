"""Decide where a request runs, and run it if that is here.

A write runs once, on the key's ready primary, which sends the effect to the other replicas. A read runs on
this node's copy or the nearest one; at a quorum level it compares digests first, unless this node is the
primary and has a lease. No request overtakes an earlier one of its lane, or uses a locked key.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.long_replies import Pieces
from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.coordinator.all_keys import keyspace_commands
from trio_dynomite.coordinator.all_keys.walk import Walker
from trio_dynomite.coordinator.blocking.blocking import Blocking
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.forwarding.forward import Forwarder
from trio_dynomite.coordinator.limits.deadlines import Deadlines
from trio_dynomite.coordinator.limits.eviction import Eviction
from trio_dynomite.coordinator.limits.full_disk import FullDisk
from trio_dynomite.coordinator.limits.load import Load
from trio_dynomite.coordinator.locks.parts import Locks
from trio_dynomite.coordinator.long_replies import LongReplies
from trio_dynomite.coordinator.long_restores import LongRestores
from trio_dynomite.coordinator.multi_key import atomic, scatter
from trio_dynomite.coordinator.replication.quorum import Quorums, why_unreachable
from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
from trio_dynomite.coordinator.requests import primary_reads
from trio_dynomite.coordinator.requests.backend import Backend
from trio_dynomite.coordinator.requests.internal_commands import CROSS_SLOT, SPAN, script_of
from trio_dynomite.coordinator.requests.request import over_limit
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.coordinator.routing.levels import VERIFIED
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.coordinator.routing.table import RoutingTable
from trio_dynomite.protocol import replies
from trio_dynomite.storage.keyspace import StoreKeyspace

if TYPE_CHECKING:
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.coordinator.replication.read_repair import ReadRepair
    from trio_dynomite.coordinator.requests.request import Caller, Request
    from trio_dynomite.coordinator.requests.router import FirstRounds
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn


@define(eq=False, repr=False)
class Dispatcher:
    """The `Router` of one node for one datacenter. The parts that use it are set after it is made."""

    table: RoutingTable
    keyspace: StoreKeyspace
    turn: Turn
    deadlines: Deadlines
    load: Load
    executor: Executor
    uncommitted: WriteGate
    eviction: Eviction
    disk: FullDisk
    long_replies: LongReplies
    read_repair: ReadRepair | None = None
    """Compares some reads at DC_ONE, with `repair.read_chance`."""
    forwarder: Forwarder = field(init=False)
    quorums: Quorums = field(init=False)
    blocking: Blocking = field(init=False)
    written_keys: WrittenKeys = field(init=False)
    long_restores: LongRestores = field(init=False)
    walker: Walker = field(init=False)
    locks: Locks | None = None
    """None if the storage cannot keep key locks. Nodes that differ in this refuse each other."""
    first_rounds: FirstRounds = field(factory=dict, init=False)
    store: Store = field(init=False)
    locked: dict[bytes, int] = field(init=False)
    """Empty unless keys are locked."""
    backend: Backend = field(init=False)
    submit: Callable[[CommandSpec, list[bytes], Caller], bytes | None] = field(init=False)
    submit_to: Callable[[ReplicaSet, CommandSpec, list[bytes], Caller], bytes | None] = field(init=False)
    """Both as in `Router`. They are the backend's; with records in memory, a request saves that call."""

    def __attrs_post_init__(self) -> None:
        self.store, self.locked = self.keyspace.store, self.keyspace.store.watched.locked
        self.backend, self.submit, self.submit_to = Backend(self), self.dispatch, self.dispatch_to

    def use(self, backend: Backend) -> None:
        """Give all requests to this backend first. Call it before the first turn."""
        self.backend, self.submit, self.submit_to = backend, backend.submit, backend.submit_to

    def dispatch(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command with the right number of arguments. Return the reply, or None if it comes later."""
        if spec.has_one_key:
            return self.submit_to(self.table.locate(args[spec.first]), spec, args, caller)
        if spec.routing is Routing.KEY:
            if spec.blocking is not None:
                return self.blocking.submit(self, spec, args, caller)
            submit = self._submit_without_locks if self.locks is None else self.locks.spanning.submit
            return submit(spec, args, caller, script_of(self.keyspace, spec, args))
        if spec.routing is Routing.KEYSPACE:
            return keyspace_commands.submit(self.walker, spec, args, caller)
        if self.locks is not None:
            return self.locks.spanning.submit_divisible(spec, args, caller)
        return scatter.submit(self, spec, args, caller)

    def dispatch_to(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Run or forward a command whose keys all belong to `replica_set`, and whose records are here."""
        if spec.write:
            if spec.waits_if is not None and spec.waits_if(args):
                return self.long_restores.submit(replica_set, spec, args, caller)
            if replica_set.is_ready and not ((lanes := caller.lanes) and lanes.hold(replica_set)):
                if self.locked and self.locks and self.locks.recalls.holds(replica_set, spec, args, caller):
                    return None
                if self.eviction.is_limited and (refusal := self.disk.refusal(spec, args)) is not None:
                    return refusal
                need = replica_set.acks[caller.write_level]
                if (request_id := caller.request_id if need else None) is not None and request_id.is_void:
                    return UNDONE
                if need < 0:
                    return self._write_rarely(replica_set, spec, args, caller, need)
                batch = replica_set.batch
                first = need and len(batch.effects)
                reply = self.executor.execute(spec, args, caller.resp, replica_set, batch)
                if need:
                    self.uncommitted.mark_quorum(batch, first)
                    if reply and request_id is not None:
                        request_id.record(batch, [reply])
                if self.store.written:
                    self.written_keys.notice()
                if need == 0 or not reply:
                    return reply
                if not batch.effects:
                    return self.quorums.confirm(replica_set, spec, args, caller, reply)
                caller.wait_for(batch, need, reply)
                return None
        elif replica_set.serves and not ((lanes := caller.lanes) and lanes.hold_read(replica_set)):
            if self.locked and self.locks and self.locks.recalls.holds(replica_set, spec, args, caller):
                return None
            if not caller.read_level or self.quorums.is_leased(replica_set, spec, caller.read_level):
                if self.read_repair is not None:
                    self.read_repair.sample(replica_set, spec, args)
                read = self.executor.read(spec, args, caller.resp, replica_set)
                return read if isinstance(read, bytes) else self._finish_later(read, caller)
            return self._quorum_read(replica_set, spec, args, caller)
        return self.elsewhere(replica_set, spec, args, caller)

    def elsewhere(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        *,
        blocks: bool = False,
    ) -> bytes | None:
        """Forward a request, or let it wait. `blocks`: the caller sends nothing more before it has the
        reply."""
        return over_limit(self.load, caller) or self.forwarder.submit(
            replica_set, spec, args, caller, blocks=blocks
        )

    def _write_rarely(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller, need: int
    ) -> bytes | None:
        reason = why_unreachable(replica_set, caller.write_level)
        if need != VERIFIED or reason is not None:
            if replica_set.may_recover and not self.keyspace.may_block:
                return self.forwarder.until_agreed(replica_set, spec, args, caller)
            self.load.counters.refused += 1
            return nothing_done(reason or "the level cannot be reached")
        if (full := over_limit(self.load, caller)) is not None:
            return full
        return self.quorums.write(replica_set, spec, args, caller)

    def _quorum_read(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        reason = replica_set.read_shortfall[caller.read_level]
        if reason is not None:
            # Another node's read goes back undone: another replica may have finished the change already.
            is_returned = replica_set.is_changing and caller.lanes is None
            if (replica_set.may_recover or is_returned) and not self.keyspace.may_block:
                return self.forwarder.until_agreed(replica_set, spec, args, caller)
            self.load.counters.refused += 1
            return replies.error(f"NOREPLICAS {reason}")
        return over_limit(self.load, caller) or self.quorums.read(replica_set, spec, args, caller)

    def _finish_later(self, pieces: Pieces, caller: Caller) -> bytes | None:
        if (full := over_limit(self.load, caller)) is not None:
            return full
        self.long_replies.finish(pieces, caller.stall())
        return None

    # Requests that may need keys of several primaries

    def submit_joint(
        self, spec: CommandSpec, args: list[bytes], caller: Caller, script: bytes
    ) -> bytes | None:
        """As in `Router`."""
        if self.locks is None:
            return self.backend.joint_refusal or self._submit_without_locks(spec, args, caller, script)
        return self.locks.spanning.submit(spec, args, caller, script)

    def _submit_without_locks(
        self, spec: CommandSpec, args: list[bytes], caller: Caller, script: bytes
    ) -> bytes | None:
        if spec is SPAN:
            return CROSS_SLOT
        if primary_reads.compares_first(self, spec, args, caller, script):
            primary_reads.submit(self, spec, args, caller, partial(atomic.submit, self, spec, args))
            return None
        return atomic.submit(self, spec, args, caller)

    def is_for_txn_coordinator(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """As in `Router`."""
        return self.locks is not None and self.locks.spanning.is_for_txn_coordinator(spec, args, caller)

    def may_span(self, request: Request) -> bool:
        """As in `Router`."""
        return self.locks is not None and self.locks.spanning.may_span(request)

    def submit_alone(self, request: Request) -> bytes | None:
        """As in `Router`."""
        if self.locks is None:
            return self.submit(request.spec, request.args, request)
        return self.locks.spanning.submit_alone(request)

    @property
    def may_lock(self) -> bool:
        """As in `Router`."""
        return self.locks is not None

    def offer(self, request: Request) -> bytes | None:
        """As in `Router`."""
        assert self.locks is not None
        return self.locks.spanning.offer(request)

    def has_excerpts(self, keys: list[bytes]) -> bool:
        """As in `Router`."""
        return self.locks is not None and self.locks.spanning.has_excerpts(keys)

    def are_free(self, keys: list[bytes]) -> bool:
        """As in `Router`."""
        return self.locks is None or self.locks.recalls.are_free(keys)
