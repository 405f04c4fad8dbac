"""Requests whose reply waits for a comparison of replicas.

These are quorum reads and lists of keys, writes that changed nothing, and writes at `DC_SAFE_QUORUM` and
`DC_EACH_SAFE_QUORUM`.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import gather
from trio_dynomite.cluster.links.link import NO_LANE, Link
from trio_dynomite.cluster.replication.batch import Batch, Waiter, nothing_done
from trio_dynomite.commands.long_replies import Pieces
from trio_dynomite.commands.spec import CommandSpec, Gather
from trio_dynomite.coordinator.forwarding.group import Group
from trio_dynomite.coordinator.replication.digest_read import Comparing, DigestRead, not_stored
from trio_dynomite.coordinator.requests.internal_commands import (
    COMPARE,
    INTERNAL,
    TRY_READING,
    VERSIONS,
    WITH_DIGEST,
)
from trio_dynomite.coordinator.requests.request import ReplyTo, Request, over_limit
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.coordinator.requests.safe_levels import compare_keys
from trio_dynomite.coordinator.routing.levels import VERIFIED
from trio_dynomite.coordinator.routing.term import Term
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import CheckView
from trio_dynomite.protocol.replies import error, is_error, is_failure

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.execute import Executor
    from trio_dynomite.coordinator.forwarding.forward import Forwarder
    from trio_dynomite.coordinator.long_replies import LongReplies
    from trio_dynomite.coordinator.replication.leased import LeasedReads
    from trio_dynomite.coordinator.replication.messages import Announcer, HeldMessages
    from trio_dynomite.coordinator.requests.lanes import Lanes
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_LISTS_MAX = 3
"""How often a primary runs a script that lists keys. The time of these runs counts for no deadline."""


@define(eq=False)
class QuorumRead(DigestRead):
    """A read whose reply must agree with a quorum."""

    quorums: Quorums = field(kw_only=True)
    spec: CommandSpec = field(kw_only=True)
    args: list[bytes] = field(kw_only=True)
    resp: int = field(kw_only=True)
    lanes: Lanes | None = field(kw_only=True)
    seen: int = 0
    """The digest of the records that the reply was made from."""
    has_asked_primary: bool = False
    pieces: Pieces | None = None
    """Those of a long reply, which is encoded after the comparison. Until then, `reply` is empty."""
    has_found_keys: bool = False
    """Whether it has read keys that it does not name, as scripts and SORT do. They are compared, too."""
    has_new_keys: bool = False
    """Whether its last run has found some."""
    has_listed: bool = False
    """Whether its last run has listed keys."""
    terms: list[Term] = field(factory=list)
    """Those of the last run of a script, if this node could list keys then."""
    lists: int = 0
    """How often this node has made a list that it could not confirm."""

    def answer(self) -> bytes:
        """Run the command on this node's records."""
        executor = self.quorums.executor
        if self.spec is TRY_READING or self.spec.script is not None:
            self.terms = (
                [self.quorums.term_of(self.replica_set)] if self.replica_set.may_list(self.level) else []
            )
        executor.has_listed, executor.must_be_current = False, True
        read = executor.read(self.spec, self.args, self.resp, self.replica_set)
        self.has_listed, executor.must_be_current = executor.has_listed, False
        if self.has_listed and self.terms:
            self.terms += map(self.quorums.term_of, executor.listed_in_turn[self.replica_set])
        if executor.found or self.has_new_keys:
            self._add_found_keys()
        self.seen = self.comparing.replica.digest_of(self._what)
        reply, self.pieces = (read, None) if isinstance(read, bytes) else (b"", read)
        return reply

    def _add_found_keys(self) -> None:
        new = self.quorums.found_beside(self.replica_set, self.keys)
        self.has_new_keys = bool(new)
        if new:
            self.keys, self.has_found_keys = self.keys + new, True
            # Only a primary is sure to have their earlier writes, unless they are unresolved at a replica.
            replica_set = self.replica_set
            self.has_agreed &= replica_set.is_ready and not any(
                [peer.sync.is_read_in_part for peer in replica_set.copies]
            )
            if self.compared:  # it has begun
                self.comparing.replica.store.pin(new)

    @property
    def _is_for_client(self) -> bool:
        """If not, it is an internal command such as PROBE, which must bring this node's copy up to date."""
        return self.args[0] not in INTERNAL or self.spec is TRY_READING or self.spec is WITH_DIGEST

    @property
    def _may_be_torn(self) -> bool:
        """Whether the reply could show a part of a write, unless other replicas have the same records.

        Repairs bring keys one by one. Only the primary is sure to have the rest."""
        is_joint = len(self.keys) > 1 and self._is_for_client and not is_error(self.reply)
        return is_joint and not self.replica_set.is_ready

    def _is_hard_to_repair(self) -> bool:
        """After each repair, it might find other keys, or differ again."""
        return self.has_found_keys or self._may_be_torn or super()._is_hard_to_repair()

    def _agreed(self) -> None:
        """If a transaction waits for this, the replicas must also have stored what they have. They
        acknowledge an empty frame only then."""
        is_for_write = self.spec is COMPARE and self.level is Level.DC_EACH_SAFE_QUORUM
        if is_for_write and not self.is_outdated:
            self._send_committed([])
        elif self.is_outdated and self._may_be_torn:
            if self.has_asked_primary or (primary := self._reading_primary()) is None:
                self._compare_again()
            else:
                self._ask_primary(primary)
        else:
            super()._agreed()

    def _sent_back(self, complete: bool) -> None:
        if complete and (self.has_new_keys or self._may_be_torn):
            self._go_on()
        else:
            super()._sent_back(complete)

    def _conclude(self) -> None:
        """A comparison misses the keys that a list lacks. So only the primary's list counts."""
        if not self.has_listed:
            super()._conclude()
        elif self.terms:
            self.quorums.confirm_list(self.terms, self._list_confirmed)
        else:
            self._list_again()

    def _list_confirmed(self, is_valid: bool) -> None:
        if self.is_over:
            return
        if is_valid:
            super()._conclude()
        elif self.lists + 1 < _LISTS_MAX:
            self.lists += 1
            self._list_again()
        else:
            self._refuse_list()

    def _list_again(self) -> None:
        """Have the primary run the script, as soon as there is one."""
        if self.is_over:
            return
        if self.replica_set.is_retired or self.replica_set.may_list(self.level):
            self._compare_again()
        elif (primary := self._reading_primary()) is not None:
            self._ask_primary(primary)
        else:
            self.quorums.forwarder.parking.call(self._list_again)

    def _refuse_list(self) -> None:
        self._finish(error(f"NOREPLICAS {no_list(self.level, 'these keys')}"))

    def _time_out(self) -> None:
        if not self.has_listed or self.terms:
            super()._time_out()
        else:
            self._refuse_list()

    def _finish(self, reply: bytes) -> None:
        if reply or self.pieces is None:
            super()._finish(reply)
        else:
            self.quorums.long_replies.finish(self.pieces, self.waiter)
            self._end()

    def _end(self) -> None:
        self.pieces = None
        super()._end()

    def leave_to_primary(self, primary: Peer) -> None:
        """Have the primary serve the read at the same level, unless that has failed before."""
        if self.has_asked_primary or not self._is_for_client:
            self._repair()
        else:
            self._ask_primary(primary)

    def _ask_primary(self, primary: Peer) -> None:
        self.has_asked_primary = True
        forwarder, options = self.quorums.forwarder, (self.level, self.level, self.resp)
        forwarder.on_read_elsewhere(self.spec, self.args)
        group = Group(
            forwarder.groups,
            self.replica_set,
            primary,
            self._primary_answered,
            lambda failure: self._primary_answered(None),
        )
        # Long scripts, here or there, postpone this read's own deadline.
        until_s = forwarder.turn.mono_s + forwarder.deadlines.patience_s
        forwarder.groups.send_one(group, options, self.args, NO_LANE, until_s, writes=False)

    def _primary_answered(self, replies: list[bytes] | None) -> None:
        if self.is_over:
            return
        if replies is not None and (self.has_listed or not is_error(replies[0])):
            self._finish(replies[0])
        elif self.has_listed:
            self.quorums.forwarder.parking.call(self._list_again)
        elif self.replica_set.serves and not self.replica_set.is_changing:
            self._compare_again()
        else:
            self.try_again(f"{self.level.name}: the ring has changed meanwhile")

    def _again(self) -> Request:
        self._end()
        return Request(self.spec, self.args, self.level, self.level, self.resp, self.lanes, self.waiter)

    def leaves_for_lock(self) -> bool:
        """Read again when the key is back: the transaction coordinator may have committed newer writes."""
        if self.quorums.on_lock is None:
            return False
        again = self._again()
        again.deadline_s = self.deadline_s
        self.quorums.on_lock(self.replica_set, self.spec, self.args, self.keys, again)
        return True

    def try_again(self, reason: str) -> None:
        """Route the read again."""
        again, forwarder = self._again(), self.quorums.forwarder
        forwarder.parking.call(lambda: forwarder.wait(self.replica_set, self.spec, self.args, again))

    def is_reply_of(self, digest: int) -> bool:
        """Compare with the digest at the time of the read. Writes later in that turn are in the digest, not
        in the reply."""
        return digest == self.seen

    def failure(self, reason: str) -> bytes:
        """Return an error: nothing was changed."""
        return error(f"TIMEOUT {reason}")


def no_list(level: Level, keys: str) -> str:
    """Return why some keys cannot be listed at this level."""
    return f"{level.name} lists keys at their primary, and none is ready for {keys} (see `status`)"


def nobody_to_compare_with(level: Level) -> str:
    """Return why a write at this level is refused."""
    return f"{level.name} needs replicas that serve reads to compare with"


def why_unreachable(replica_set: ReplicaSet, level: Level) -> str | None:
    """Return why a write cannot reach its level now, or None."""
    if replica_set.acks[level] == VERIFIED and replica_set.read_shortfall[level] is not None:
        return replica_set.write_shortfall[level] or nobody_to_compare_with(level)
    return replica_set.write_shortfall[level]


@define(eq=False)
class WriteReply(DigestRead):
    """The reply of a write that ran here. It is valid while this node stays primary."""

    term: int = field(kw_only=True)
    """The replica set's `term` when the write ran."""

    def answer(self) -> bytes:
        """Return the reply of the write."""
        return self.reply

    def is_reply_of(self, digest: int) -> bool:
        """Accept any digest: later writes make no difference."""
        return True

    @property
    def _is_still_primary(self) -> bool:
        return self.replica_set.is_ready and self.replica_set.succession.term == self.term

    def _answer_in_new_ring(self, reply: bytes, failure: bytes = b"") -> None:
        """Answer a write that a majority has accepted, when the present replicas are compared."""

        def compared(reason: str | None) -> None:
            self.waiter.done(reply if reason is None else self.failure(reason))

        if failure or not self.keys:
            self.waiter.done(failure or reply)
        else:
            compare_keys(self.comparing.router, self.keys, self.level, compared)

    def _if_still_primary(self, reply: bytes) -> bytes:
        if self._is_still_primary:
            return reply
        return self.failure(f"{self.level.name}: another node may have been primary meanwhile")


@define(eq=False)
class Confirmation(WriteReply):
    """The reply of a write that changed nothing.

    A new ring ends the comparison, and the command cannot run again, because the client's later commands may
    have run. The replicas then judge it like the last writes before a switch: by its primary's view
    number."""

    has_request_id: bool = field(default=False, kw_only=True)
    """If so, its client's node knows whether it may run again."""
    _view_numbers: list[tuple[Link, int]] = field(init=False)
    """Those of the replicas that accepted this node when the write ran."""

    def __attrs_post_init__(self) -> None:
        replica_set = self.replica_set
        self._view_numbers = [
            (one.link, one.sync.view_number)
            for one in replica_set.copies
            if one.link and one.agrees(replica_set.number)
        ]

    def _ask_all(self, compared: list[Peer]) -> None:
        """Too few replicas may serve reads for a moment, while the ring changes."""
        if self.replica_set.read_shortfall[self.level] is None:
            super()._ask_all(compared)
        else:
            self.comparing.turn.soon(partial(self.try_again, nobody_to_compare_with(self.level)))

    def try_again(self, reason: str) -> None:
        """Answer when the keys are committed, and a majority says that no other primary has acted."""
        if self.is_over:
            return
        replica_set, verdicts = self.replica_set, Batch(outstanding=len(self._view_numbers))
        is_possible = self.keys and len(self._view_numbers) >= replica_set.others_needed
        if not is_possible or replica_set.succession.term != self.term:
            self._fail(reason)
            return
        self.compared, self.has_repaired, self.waiting_for = [], False, 2  # their digests count no more

        def note(has_failed: object) -> None:
            if self.is_over:
                return
            if has_failed:
                self._fail(reason)
            else:
                self._one_less(self._accepted)

        verdicts.waiting.append((replica_set.others_needed, ReplyTo(note), b""))
        for link, view_number in self._view_numbers:  # ahead of the sync that ends these views
            link.ask_ahead(CheckView(view_number, self.keys), verdicts.count)
        self.comparing.uncommitted.hold_keys(self.keys, partial(note, False), partial(note, True))

    def _accepted(self) -> None:
        if self.level is Level.DC_QUORUM:
            self._conclude()
        else:
            reply = self.reply
            self._end()
            self._answer_in_new_ring(reply)

    def _finish(self, reply: bytes) -> None:
        """Answer. If a replica differed, check that no other node was primary meanwhile."""
        super()._finish(self._if_still_primary(reply) if self.has_repaired else reply)

    def failure(self, reason: str) -> bytes:
        """Return an error: nothing was changed."""
        return UNDONE if self.has_request_id else nothing_done(reason)


@define(eq=False)
class VerifiedWrite(WriteReply):
    """A write whose reply means that a quorum (in each datacenter) has equal records."""

    batch: Batch | None = field(kw_only=True)
    """Has its effects; None after the reply."""
    need: int = field(kw_only=True)
    """With this many acknowledgements of the batch, a majority of this datacenter has accepted it."""

    def failure(self, reason: str) -> bytes:
        """Return an error: the write was executed on this node at least."""
        return error(f"UNKNOWN {reason}; the write may be kept")

    def try_again(self, reason: str) -> None:
        """Let the previous replicas acknowledge the write, and compare the present ones."""
        batch, reply = self.batch, self.reply
        assert batch is not None
        if batch.acks + batch.outstanding < self.need or self.comparing.replica.store.health.has_unstored:
            self._fail(reason)
            return
        self._end()
        self.batch = None
        if batch.acks >= self.need:
            self.comparing.turn.soon(partial(self._answer_in_new_ring, reply))
        else:
            batch.waiting.append((self.need, ReplyTo(partial(self._answer_in_new_ring, reply)), b""))
            self.comparing.uncommitted.in_flight.watch(batch)

    def _finish(self, reply: bytes) -> None:
        """Answer, if no other node was primary meanwhile: equal records could be those of the other one.

        After a lapse of the lease, as in a long script, only the acknowledgements show that. Those of the
        quorums are always awaited: a replica whose storage refuses a record has it in its digest, too."""
        batch, self.batch = self.batch, None
        assert batch is not None
        store = self.comparing.replica.store
        # A blocked client is still connected.
        if store.health.has_unstored and store.health.failure is not None:
            super()._finish(self.failure("the primary's storage refuses writes"))
        elif reply is not self.reply:
            super()._finish(reply)
        else:
            self._end()
            self._await(batch, 0 if self._is_still_primary else self.need, reply)
            if batch.waiting:
                self.comparing.uncommitted.in_flight.watch(batch)

    def _await(self, batch: Batch, need: int, reply: bytes, failure: bytes = b"") -> None:
        """Answer when there are `need` acknowledgements, and each datacenter has as many as were compared.

        The batch calls it after each acknowledgement, or with the `failure` that ends the wait."""
        wanted = [peer.node.datacenter for peer in self.compared]
        has_quorums = all([batch.acked_in.count(one) >= wanted.count(one) for one in wanted])
        if failure or (has_quorums and batch.acks >= need):
            self.waiter.done(failure or reply)
        elif batch.outstanding and batch.acks + batch.outstanding >= max(need, len(wanted)):
            batch.waiting.append((batch.acks + 1, ReplyTo(partial(self._await, batch, need, reply)), b""))
        elif all([peer.is_open and peer.acknowledges for peer in self.compared]):  # they got it another way
            self.waiter.done(self._if_still_primary(reply))
        else:
            self.waiter.done(self.failure(f"{self.level.name}: a replica has not confirmed the write"))


def _waiter(caller: Caller, announcer: Announcer | None) -> Waiter:
    return caller.wait() if announcer is None else announcer.before(caller.wait())


@define(eq=False)
class Quorums:
    """Starts these requests on one node. Each method returns the reply, or None if it comes later."""

    comparing: Comparing
    executor: Executor
    forwarder: Forwarder
    long_replies: LongReplies
    messages: HeldMessages
    leased: LeasedReads
    on_lock: Callable[[ReplicaSet, CommandSpec, list[bytes], list[bytes], Caller], None] | None = None
    """Repeats a read that has met a lock, given its arguments and keys."""

    def is_leased(self, replica_set: ReplicaSet, spec: CommandSpec, level: Level) -> bool:
        """Whether a read needs no comparison. Scripts and SORT may find keys beyond the lease."""
        is_plain = level is Level.DC_QUORUM and spec is not TRY_READING and spec.script is None
        return is_plain and spec.more_keys is None and self.leased.may_answer(replica_set)

    def read(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Read here, and ask the other replicas."""
        keys = spec.keys(args)
        read = QuorumRead(
            self.comparing,
            replica_set,
            caller.read_level,
            keys,
            spec=spec,
            args=args,
            resp=caller.resp,
            lanes=caller.lanes,
            quorums=self,
        )
        read.reply = read.answer()
        compared = replica_set.compared(read.level)
        if compared:
            read.begin(caller.wait(replica_set) if read.pieces is None else caller.stall(), compared)
        elif self.comparing.replica.store.is_unstored(read.keys):
            return read.failure(not_stored(read.level, self.comparing.replica.node.name))
        elif read.pieces is not None:
            self.long_replies.finish(read.pieces, caller.stall())
        else:
            return read.reply
        return None

    def write(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Execute the write, send its effects to the replicas that the level needs, and compare."""
        everywhere = caller.write_level == Level.DC_EACH_SAFE_QUORUM
        batch = replica_set.direct if everywhere else replica_set.batch
        first = len(batch.effects)
        with self.messages.gathering(batch, is_wanted=everywhere and bool(replica_set.remote)) as messages:
            reply = self.executor.execute(spec, args, caller.resp, replica_set, batch)
        self.comparing.uncommitted.mark_quorum(batch, first)
        if not reply:
            return reply
        if (request_id := caller.request_id) is not None:
            request_id.record(batch, [reply])
        self.messages.record(replica_set, batch, messages)
        announcer = self.messages.announcer(messages, reply) if messages else None
        if batch.effects:
            now = self._verify(replica_set, spec, args, caller, reply, announcer, batch)
        else:
            now = self.confirm(replica_set, spec, args, caller, reply, announcer)
        if announcer is not None and now is not None:
            announcer.done(now)
        return now

    def _keys_on(self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes]) -> list[bytes]:
        """Return the keys of a write that its replicas compare. Those of other replica sets were guests."""
        return (
            spec.keys(args) if spec.gather is Gather.NO else self.on_replica_set(replica_set, spec.keys(args))
        )

    def on_replica_set(self, replica_set: ReplicaSet, keys: Iterable[bytes]) -> list[bytes]:
        """Return those of some keys that belong to `replica_set`."""
        of_key = self.forwarder.router.table.of_key
        return [key for key in keys if of_key(key) is replica_set]

    def found_beside(self, replica_set: ReplicaSet, keys: list[bytes]) -> list[bytes]:
        """Return the further keys of `replica_set` that the request which has just run has used."""
        found = self.executor.found
        known = set(keys if found else ())
        return self.on_replica_set(replica_set, [key for key in found if key not in known])

    def _verify(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        reply: bytes,
        announcer: Announcer | None,
        batch: Batch,
    ) -> bytes | None:
        """Compare replicas before answering a write whose effects are in `batch`."""
        everywhere = caller.write_level == Level.DC_EACH_SAFE_QUORUM
        # Without a quorum frame, other datacenters may be the first to acknowledge.
        remote = (
            sum(map(len, replica_set.remote.values()))
            if everywhere and not replica_set.has_quorum_frames
            else 0
        )
        keys, need = self._keys_on(replica_set, spec, args), replica_set.others_needed + remote
        write = VerifiedWrite(
            self.comparing,
            replica_set,
            caller.write_level,
            keys,
            term=replica_set.succession.term,
            batch=batch,
            need=need,
        )
        compared = replica_set.compared(write.level)
        if not compared:
            return reply
        write.reply = reply
        write.begin(_waiter(caller, announcer), compared)
        return None

    def confirm(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        reply: bytes,
        announcer: Announcer | None = None,
    ) -> bytes | None:
        """Compare replicas before answering a write that changed nothing (DEL, SETNX, a transaction that only
        reads).

        They are asked even under a lease, so that no decision depends on a clock: this machine may have been
        paused with its clocks. WATCH decides nothing."""
        if self.executor.keyspace.may_block:
            return reply
        if spec is VERSIONS and self.is_leased(replica_set, spec, caller.write_level):
            return reply
        is_short = replica_set.read_shortfall[caller.write_level] is not None
        if is_short and not replica_set.may_recover:
            return nothing_done(nobody_to_compare_with(caller.write_level))
        compared = replica_set.compared(caller.write_level)
        if not (compared or is_short):
            return reply
        if (full := over_limit(self.comparing.load, caller)) is not None:
            return full
        keys = self._keys_on(replica_set, spec, args)
        keys = keys + self.found_beside(replica_set, keys)
        confirmation = Confirmation(
            self.comparing, replica_set, caller.write_level, keys, term=replica_set.succession.term
        )
        confirmation.reply, confirmation.has_request_id = reply, caller.request_id is not None
        waiter = _waiter(caller, announcer)
        if (others := self.executor.listed_in_turn.get(replica_set)) is not None:
            terms = [self.term_of(one) for one in (replica_set, *others)]
            refusal = confirmation.failure(no_list(caller.write_level, "these keys"))
            waiter = ReplyTo(partial(self._answer_after_list, terms, refusal, waiter))
        confirmation.begin(waiter, compared)
        return None

    def _answer_after_list(self, terms: list[Term], refusal: bytes, waiter: Waiter, reply: bytes) -> None:
        if is_failure(reply) or reply == UNDONE:
            waiter.done(reply)
        else:
            self.confirm_list(terms, lambda is_valid: waiter.done(reply if is_valid else refusal))

    def term_of(self, replica_set: ReplicaSet) -> Term:
        """Return the term in which this primary lists keys now."""
        return Term(replica_set, self.comparing.uncommitted.roster.own)

    def confirm_list(self, terms: list[Term], then: Callable[[bool], None]) -> None:
        """Find out whether a list of keys is valid that this primary has made in these terms, one for each
        replica set: no write in it can be rolled back, and no other node was primary meanwhile."""
        gather([partial(self._confirm_term, term) for term in terms], lambda are_valid: then(all(are_valid)))

    def _confirm_term(self, term: Term, then: Callable[[bool], None]) -> None:
        """As in `confirm`, replicas are always asked."""
        replica_set, level = term.replica_set, Level.DC_QUORUM

        def is_valid() -> bool:
            return term.is_unbroken and not (replica_set.is_unresolved or replica_set.read_shortfall[level])

        def compare() -> None:
            if is_valid() and (compared := replica_set.compared(level)):
                confirmation = Confirmation(
                    self.comparing, replica_set, level, [], term=replica_set.succession.term
                )
                confirmation.begin(ReplyTo(lambda failure: then(not failure and is_valid())), compared)
            else:
                then(is_valid())

        self.comparing.uncommitted.hold_all([replica_set], compare, partial(then, False))
