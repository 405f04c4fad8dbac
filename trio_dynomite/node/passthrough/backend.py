"""The backend of the mode without timestamps: requests go to the server as bytes, and so do its replies to
the client.

A read goes to the server of the node that serves it. A write goes to the primary's server first, whose reply
fixes its place in the order; the other replicas run it in that order. Everything uses one connection, so
clients and peers of a node see the same order.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, ClassVar

import hiredis
from attrs import define, field

from trio_dynomite.cluster.repair.anti_entropy import AntiEntropy
from trio_dynomite.cluster.replication.batch import Waiter, nothing_done, outcome_unknown
from trio_dynomite.commands.memcached.specs import NAMES
from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.coordinator.all_keys import keyspace_commands
from trio_dynomite.coordinator.multi_key import scatter
from trio_dynomite.coordinator.multi_key.atomic import reads_more_keys
from trio_dynomite.coordinator.requests.backend import Backend
from trio_dynomite.coordinator.requests.internal_commands import CROSS_SLOT
from trio_dynomite.coordinator.requests.request import made
from trio_dynomite.coordinator.routing.levels import VERIFIED
from trio_dynomite.data.effect import REQUEST
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level, NodeState
from trio_dynomite.node.passthrough.outcomes import builds, outcome, pieces, probe
from trio_dynomite.node.passthrough.store import ERRORS, PassthroughStore
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.servers.handshake import packed
from trio_dynomite.storage.servers.pipe import LOST

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.dispatch import Dispatcher
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn


@define(eq=False)
class NoRepair(AntiEntropy):
    """Replaces anti-entropy: a replica that may have outdated values deletes them."""

    def tick(self) -> None:
        """Do nothing: there are no digests to compare."""

    def hurry(self, peer: Peer, slots: range | None = None) -> None:
        """Let `peer` delete all keys: its hints are incomplete."""
        clock = self.roster.keyspace.clock.next() >> NODE_BITS
        peer.hints.add_flush((self.roster.node.id, 0, SLOTS - 1), clock)
        peer.hints.repaired()
        self.roster.log("missed more than hints tell: it forgets everything", peer=peer.name)

    def repair(self, slots: range | None) -> int:
        """Return 0: nothing can be compared."""
        return 0

    def ring_changed(self) -> None:
        """Also delete everything if slots became ours again, since their values are outdated."""
        AntiEntropy.ring_changed(self)
        if self.roster.own.data.stale:
            self.roster.store.flush(0, SLOTS - 1, self.roster.keyspace.clock.next())


pack = hiredis.pack_command
_NO_LEVEL = error("ERR a plain cache (redis.stamps) reads at DC_ONE, and writes at DC_ONE or DC_QUORUM")
_EXISTS = (b":1\r\n",)
_NOTHING = packed("EXISTS", "")
_NO_KEYS = error("ERR syntax error")
_BLOCKS = error("ERR commands that wait for a key do not work in a plain cache (redis.stamps)")
_NO_MEMCACHED = error("ERR memcached's clients do not work with a plain cache (redis.stamps)")
_NO_TRANSACTIONS = error("ERR this needs a transaction, which does not work in a plain cache (redis.stamps)")
_SCRIPTS = error("ERR scripts do not work in a plain cache (redis.stamps)")


@define(eq=False)
class Asked:
    """A request that the server is answering."""

    cache: PlainCache
    replica_set: ReplicaSet
    spec: CommandSpec
    args: list[bytes]
    level: Level
    waiter: Waiter
    size: int
    flushes: int
    keys: Sequence[bytes] = ()
    """Keys whose existence is checked first."""

    def replied_all(self, replies: Any) -> None:
        """Take the replies about the keys and to the request."""
        if replies is LOST:
            self.replied(LOST)
        else:
            self.replied(replies[-1], replies[:-1])

    def replied(self, reply: Any, found: Sequence[bytes] = ()) -> None:
        """Take the server's reply. If the server is lost, this session of the node ends."""
        cache = self.cache
        cache.load.end(self.size)
        if reply is LOST:
            return
        if reply[0] in ERRORS:
            cache.store.note_error(reply)
            text = reply[1:].split(b"\r", 1)[0].decode("utf-8", "replace")
            cache.coordinator.executor.on_failed(self.spec, text)
        elif self.spec.write and not self.replica_set.is_alone and self.flushes == cache.store.flushes:
            cache.pass_on(self.replica_set, self.spec, self.args, reply, self.keys, found)
            cache.answer(self.replica_set, self.spec, self.args, reply, self.level, self.waiter)
            return
        self.waiter.done(reply)


@define(eq=False)
class PlainCache(Backend):
    """Has a server that keeps only values run the requests of one node. It dispatches none of them."""

    router: Dispatcher
    coordinator: Coordinator
    store: PassthroughStore
    load: Load = field(init=False)
    turn: Turn = field(init=False)
    holds_any: ClassVar[bool] = True
    joint_refusal: ClassVar[bytes | None] = _NO_TRANSACTIONS

    def __attrs_post_init__(self) -> None:
        self.load, self.turn = self.coordinator.load, self.coordinator.turn
        self.store.may_lack_hints = self._may_lack_hints

    def _may_lack_hints(self) -> bool:
        """Whether a peer that may be running has not answered a sync, which it does after its hints.

        A drained peer does not count, since it may be about to end."""
        peers = [
            peer
            for peer in self.coordinator.roster.peers.values()
            if peer.reported.state is not NodeState.STANDBY
        ]
        return any(
            [peer.is_neighbour and not (peer.sync.synced or peer.presence.was_refused) for peer in peers]
        )

    def submit(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command."""
        if spec.has_one_key:
            return self.submit_to(self.coordinator.table.of_key(args[spec.first]), spec, args, caller)
        if spec.routing is Routing.KEYSPACE:
            return keyspace_commands.submit(self.coordinator.walker, spec, args, caller)
        refusal = self._refusal(spec, args)
        if refusal is not None:
            return refusal
        replica_sets = self.coordinator.table.of_keys(spec.keys(args))
        if not replica_sets:
            return _NO_KEYS
        if len(replica_sets) == 1 or self._are_here(spec, replica_sets, caller):
            return self.submit_to(replica_sets[0], spec, args, caller)
        return CROSS_SLOT if spec.routing is Routing.KEY else scatter.submit(self.router, spec, args, caller)

    def _refusal(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        if spec.script is not None:
            return _SCRIPTS
        try:
            # Readers of streams wait only if an argument says so.
            if spec.blocking is not None and (spec.waits_for != "stream" or spec.blocking(args) >= 0):
                return _BLOCKS
        except CommandError as mistake:
            return error(str(mistake))
        stores_found = spec.patterns is not None and len(spec.keys(args)) > 1 and spec.patterns(args)
        if stores_found and len(self.coordinator.table.replica_sets) > 1:
            return CROSS_SLOT  # a replica that lacks a pattern's key would store another list
        return CROSS_SLOT if reads_more_keys(self.router, spec, args) else None

    def _are_here(self, spec: CommandSpec, replica_sets: list[ReplicaSet], caller: Caller) -> bool:
        """Whether this node's server can answer a read whose keys have different primaries."""
        if spec.write:
            return False
        lanes = caller.lanes
        return all([one.serves and not (lanes and lanes.hold(one)) for one in replica_sets])

    def submit_to(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Route a command whose keys all belong to `replica_set`."""
        if spec.write:
            if replica_set.is_ready and not ((lanes := caller.lanes) and lanes.hold(replica_set)):
                need = replica_set.acks[caller.write_level]
                if need < 0:
                    return self._write_rarely(replica_set, spec, args, caller, need)
                return self._ask(replica_set, spec, args, caller)
        elif caller.read_level:
            return _NO_LEVEL
        elif replica_set.serves and not ((lanes := caller.lanes) and lanes.hold(replica_set)):
            return self._ask(replica_set, spec, args, caller)
        return self.router.elsewhere(replica_set, spec, args, caller)

    def _write_rarely(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller, need: int
    ) -> bytes | None:
        if need == VERIFIED:
            return _NO_LEVEL
        if replica_set.is_changing:
            return self.coordinator.forwarder.until_agreed(replica_set, spec, args, caller)
        self.coordinator.counters.refused += 1
        return nothing_done(replica_set.write_shortfall[caller.write_level] or "the level cannot be reached")

    def _ask(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        refusal = _NO_MEMCACHED if spec.name in NAMES else self.load.over_limit()
        if refusal is not None:
            return refusal
        data = pack(tuple(args))  # type: ignore[arg-type]
        size, store = len(data), self.store
        asked = Asked(self, replica_set, spec, args, caller.write_level, caller.wait(), size, store.flushes)
        self.load.begin(size)
        store.speak(caller.resp)
        store.passed += 1
        if spec.write and not replica_set.is_alone and builds(spec, args):
            asked.keys = keys = spec.keys(args)
            store.connection.send_all(probe(keys) + data, len(keys) + 1, asked.replied_all)
        else:
            store.connection.send(data, asked.replied)
        return None

    # Writes: this node is the primary

    def answer(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        reply: bytes,
        level: Level,
        waiter: Waiter,
    ) -> None:
        """Reply when the level allows it: our server has run the write, and the replicas get it in this
        turn."""
        replica_set = self._now(replica_set, spec, args)
        made(waiter, self.coordinator.keyspace.clock.last >> NODE_BITS)
        need = replica_set.acks[level]
        if need > 0 and replica_set.batch.effects:
            replica_set.batch.waiting.append((need, waiter, reply))
        elif need < 0:
            waiter.done(outcome_unknown(2, 1))
        else:
            waiter.done(reply)

    def pass_on(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        reply: bytes,
        keys: Sequence[bytes],
        found: Sequence[bytes],
    ) -> None:
        """Send the other replicas what our server has run, if it had any effect."""
        for piece in pieces(spec, args):
            request = outcome(spec, piece, reply, keys, found)
            if request is None:
                return
            replica_set = self._now(replica_set, spec, args)
            effects = replica_set.batch.effects
            if not effects:
                self.coordinator.sender.dirty.append(replica_set)
            # A hint has only the key of its effect, so each further key gets an effect that does nothing.
            for key in (args[spec.first],) if spec.has_one_key else spec.keys(args):
                clock = self.coordinator.keyspace.clock.next() >> NODE_BITS
                effects += (REQUEST, self.store.slot_of(key), key, clock, request, 0)
                request = _NOTHING
            found = _EXISTS  # the next piece builds on this one

    def _now(self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes]) -> ReplicaSet:
        """Return the current replica set, in case the ring has changed since the request was sent."""
        return self.coordinator.table.of_key(spec.keys(args)[0]) if replica_set.is_retired else replica_set
