"""Uncommitted writes: a quorum write leaves its primary only as a whole, until a majority has it.

A batch with quorum writes travels in a **quorum frame**. When this node has stored it, it goes only to the
replicas that accept this node as primary, and a replica that follows another primary by then drops it. It is
**committed** when a majority has acknowledged it. Only then it goes to the other replicas and datacenters.

Hints, syncs and repairs send single records, which could be half a transaction. So what they have read while
a batch was uncommitted waits here, too. If the batch does not commit, its writes are **unresolved**
(`tails.py`). The keys and reply records of uncommitted writes are stored with the data, so the tail survives
a crash.

With one or two racks, no primary can reach a quorum without this node, and there are no quorum frames.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import zip_longest
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.frame_queue import keys_of
from trio_dynomite.cluster.links.packed import encode_effects, raw
from trio_dynomite.cluster.replication.batch import Batch, non_quorum_keys, quorum_keys
from trio_dynomite.coordinator.replication.gate import Act, WriteGate
from trio_dynomite.coordinator.replication.in_flight import BatchQueue
from trio_dynomite.coordinator.replication.tail import KEYS_AND_SINCE, RACKS, UncommittedTail
from trio_dynomite.data.effect import FIELDS, Flat, each_key, newest_clock, selected
from trio_dynomite.model import NodeState
from trio_dynomite.native.steps import Step, filled
from trio_dynomite.protocol.calls import AwaitCommits, Confirm
from trio_dynomite.protocol.frames import (
    decode_body,
    encode,
    encode_body,
)
from trio_dynomite.protocol.messages import Gap, Guard, ReplyRecords, Slots
from trio_dynomite.topology.divided import parts_beside

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.replication.tails import UncommittedTails
    from trio_dynomite.coordinator.replication.unconfirmed import UnconfirmedWrites
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable

_STANDBY = NodeState.STANDBY
_REPLIES_KEPT = 5
"""For so many request timeouts. On an overloaded machine, a request has up to five."""


@define(eq=False)
class Held:
    """Records that wait until some batches are committed."""

    left: int
    send: Act
    again: Act

    def done(self, reply: bytes) -> None:
        """Count a batch that is committed, or give up if `reply` is an error."""
        if reply and self.left > 0:
            self.left = -1
            self.again()
        self.left -= 1
        if not self.left:
            self.send()


@define(eq=False)
class UncommittedWrites(WriteGate):
    """The uncommitted writes of one node."""

    table: RoutingTable
    tails: UncommittedTails
    unconfirmed: UnconfirmedWrites
    _queues: dict[ReplicaSet, BatchQueue] = field(factory=dict)
    _pending: dict[ReplicaSet, BatchQueue] = field(init=False)
    """`InFlight.uncommitted`."""
    _has_stored_keys: bool = False
    _unsent: list[tuple[Batch, int]] = field(factory=list)
    """The batches behind `_pending` at the end of the last turn, with their sizes."""
    _has_written_alone: bool = False
    """Whether this run has made a write at `DC_ONE`. It is stored: the conflict may come after a restart."""
    _is_open: bool = False

    def __attrs_post_init__(self) -> None:
        self._pending = self.in_flight.uncommitted
        self.roster.broadcasts.listen_late(Confirm, self._on_confirm)
        self.roster.broadcasts.listen_late(AwaitCommits, self._on_await_commits)

    # Batches

    def takes(self, replica_set: ReplicaSet, batch: Batch) -> bool:
        """Send a batch to the agreeing replicas; `spread` serves the rest. False: it is no quorum frame."""
        # A majority has the commit log's effects already.
        if not (self._has_written_alone or batch.is_all_quorum or batch.origin):
            self._has_written_alone = self.tails.has_changed = True
            self.roster.own.has_only_quorums = False
        queue = self._pending.get(replica_set)
        if queue is None and not (batch.quorum_writes and replica_set.has_quorum_frames):
            if replica_set.is_unresolved:
                self.tails.spare(self.tails.on([replica_set]), each_key(batch.effects))
            return False
        self.roster.store.rollback_log.is_on = True  # a connection can raise its level
        if queue is None:
            queue = self._pending[replica_set] = self._queues.get(replica_set) or self._new_queue(replica_set)
        self._enqueue(queue, batch)
        # With one replica, this node is a majority only for what it has stored.
        if not (replica_set.is_unresolved or self.roster.store.health.has_unstored):
            for peer in replica_set.copies:
                if _agrees(peer, replica_set):
                    queue.send_missing(peer)
        if batch.outstanding < batch.majority:
            batch.expire()
        return True

    def _new_queue(self, replica_set: ReplicaSet) -> BatchQueue:
        return self._queues.setdefault(replica_set, BatchQueue(replica_set, self._committed, self._failed))

    def _enqueue(self, queue: BatchQueue, batch: Batch) -> None:
        replica_set, me = queue.replica_set, self.roster.node.id
        batch.body, batch.since = encode_effects(batch.origin or me, batch.effects), self._since(replica_set)
        if len(replica_set.local_names) > RACKS:
            began = self.tails.terms.writing(replica_set, newest_clock(batch.effects))
            batch.before = Guard(began, batch.quorum_writes).encoded()
        if batch.quorum_writes:
            batch.majority = replica_set.others_needed
            if batch.reply_records:
                batch.replies, batch.reply_records = _replies_of(batch), {}
                self.tails.replies.add(me, ReplyRecords(dict(batch.replies)))
                batch.before += encode(ReplyRecords.kind, batch.replies)
        batch.queue = queue
        batch.number = queue.count = queue.count + 1
        queue.batches.append(batch)
        self.in_flight.watch(batch)

    def _since(self, replica_set: ReplicaSet) -> int:
        return max(replica_set.succession.ready_clock, self.tails.terms.last_committed(replica_set))

    def _first_since(self, replica_set: ReplicaSet) -> int:
        """Return a clock before all uncommitted writes of a replica set."""
        queue = self._pending.get(replica_set)
        return self._since(replica_set) if queue is None else queue.batches[0].since

    def _committed(self, queue: BatchQueue, last: Batch) -> None:
        """Send these and all earlier writes to the remaining replicas."""
        replica_set, batches = queue.replica_set, queue.batches
        self.tails.terms.committed(replica_set, newest_clock(last.effects))
        while batches and (batches[0].number <= last.number or not batches[0].quorum_writes):
            batch = replica_set.released = batches.popleft()
            if replica_set.is_retired:
                self.hint(batch.effects)
            else:
                self.spread(queue, batch)
            batch.leave_queue()
            if batch.waiting or batch.acks < batch.majority:
                self.in_flight.keep(batch)
        if not batches:
            del self._pending[replica_set]

    def _failed(self, queue: BatchQueue) -> None:
        """Mark a replica set's uncommitted writes as unresolved: each may build on the others."""
        batches = list(self._pending.pop(queue.replica_set).batches)
        queue.batches.clear()
        first, last = batches[0], batches[-1]
        queue.replica_set.released = last
        tail = UncommittedTail.on(
            queue.replica_set, _unresolved(batches), first.since, newest_clock(last.effects)
        )
        tail.effects = all_effects = [batch.effects for batch in batches]
        # A transaction coordinator's clocks are in no order with these.
        tail.is_one_queue = not last.origin
        for batch in batches:
            batch.leave_queue()
            self.in_flight.keep(batch)
        self.tails.add(tail)
        for batch, effects in zip(batches, all_effects, strict=True):
            self.hint(effects)
            batch.expire()

    def _on_confirm(self, acceptor: Acceptor, call: Confirm, answer: Reply) -> None:
        replica_sets = self.table.of_spans(call.spans)
        # After a change of the ring, its replica sets also have copies of other primaries' writes.
        is_unresolved = any([not tail.is_copy for tail in self.tails.on(replica_sets)])
        if is_unresolved or not self.tails.terms.has_own_writes(call.since):
            answer(None)
        else:
            self._hold(replica_sets, [], partial(answer, True), partial(answer, None))

    def _on_await_commits(self, acceptor: Acceptor, call: AwaitCommits, answer: Reply) -> None:
        self._hold(self.table.of_spans(call.spans), [], partial(answer, True), partial(answer, None))

    def spare(self, effects: Flat, acks: int) -> None:
        """Never roll back the keys of these writes at `DC_ONE`, which came before the uncommitted ones,
        unless they are on a majority."""
        # The ring may have changed since.
        for replica_set, group in self.table.by_replica_set(effects).items():
            if acks >= replica_set.others_needed:
                continue
            if queue := self._pending.get(replica_set):
                queue.batches[-1].spared += tuple(group[2::FIELDS])
            if replica_set.is_unresolved:
                self.tails.spare(self.tails.on([replica_set]), group[2::FIELDS])

    def hint(self, effects: Flat) -> None:
        """Keep hints for all replicas that the keys of these effects have now."""
        for replica_set, group in self.table.by_replica_set(effects).items():
            for peer in replica_set.everywhere():
                peer.use()
                peer.hints.append(self.roster.node.id, group)

    def dropped(self, peer: Peer, effects: Flat) -> None:
        """Send a replica that has dropped a quorum frame no more of them, until it agrees again."""
        peer.sync.withdraw({replica_set.number for replica_set in self.table.by_replica_set(effects)})
        peer.hints.append(self.roster.node.id, effects)

    @property
    def unresolved(self) -> Sequence[UncommittedTail]:
        """The writes that may have to be rolled back."""
        return self.tails.open

    def primaries_changed(self) -> None:
        """Find out what has become of the last writes of the former primaries."""
        self.unconfirmed.ask()

    def ring_changed(self) -> None:
        """Move the writes whose outcome is open to their new replica sets."""
        self._queues = {one: queue for one, queue in self._queues.items() if not one.is_retired}
        self.tails.ring_changed()
        self.unconfirmed.ring_changed()

    # Records

    def is_writing(self, replica_set: ReplicaSet) -> bool:
        """Whether a replica set has quorum writes on their way."""
        has_any = (
            replica_set in self._pending
            or replica_set.batch.quorum_writes
            or replica_set.direct.quorum_writes
        )
        return bool(has_any and self._quorum_writes(replica_set))

    def _quorum_writes(self, replica_set: ReplicaSet) -> list[Batch]:
        """Return the batches after which all writes of a replica set so far are committed."""
        if unsent := [
            one
            for one in (replica_set.batch, replica_set.direct)
            if one.quorum_writes and replica_set.has_quorum_frames
        ]:
            return unsent
        if (queue := self._pending.get(replica_set)) is None:
            return []
        return next(([batch] for batch in reversed(queue.batches) if batch.quorum_writes), [])

    def hold_keys(self, keys: Sequence[bytes], send: Act, again: Act) -> None:
        """Call `send` when the present records of these keys may leave, or `again` if they must be read
        anew."""
        if self.is_withheld is not None and any(map(self.is_withheld, keys)):
            self._after_demotion.append(again)
        elif any([not tail.keys.keys().isdisjoint(keys) for tail in self.tails.open]):
            self.tails.when_ended(again)
        else:
            self._hold(self.table.of_keys(keys), self.unconfirmed.of_keys(keys), send, again)

    def hold_page(self, peer: Peer, page: Slots, send: Act, again: Act) -> None:
        """Like `hold_keys`, for a page of a sync.

        A replica of this datacenter may become primary by it, so it waits for the end of an uncommitted tail.
        That may take long, so other datacenters and a minority go without the unresolved keys, and the page
        names their slots. So does a node that holds only another part of a divided slot, or none of these
        keys. The same holds during this node's demotion, which needs another datacenter to serve first."""
        is_near = not self.roster.is_far(peer)
        if self.is_withheld is not None and is_near:
            self._after_demotion.append(again)
            return
        replica_sets, beside = self._shared(peer), self._beside(peer)
        if tails := self.tails.on(replica_sets):
            its_own = self.tails.on([one for one in replica_sets if _may_hold(peer, one)])
            if is_near and its_own and not self.tails.may_be_left_out(its_own):
                self.tails.when_ended(again)
                return
        keys = {key for tail in tails for key in tail.keys} | self._unresolved(beside)
        if self.is_withheld is not None:
            keys.update(filter(self.is_withheld, page.effects[2::FIELDS]))
        if keys:
            page.effects = selected(page.effects, lambda one: one[2] not in keys)
            page.withheld = tuple(sorted(set(map(self.roster.store.slot_of, keys))))
        self.hold_all(list(dict.fromkeys([*replica_sets, *beside.values()])), send, again)

    def hold_answer(self, peer: Peer, answer: Callable[[Any], None], value: Any) -> None:
        """Answer a call with any records of the slots of `peer`, or with None if they are unresolved."""
        replica_sets, beside = self._shared(peer), self._beside(peer)
        if self.is_withheld or any([one.is_unresolved for one in replica_sets]) or self._unresolved(beside):
            answer(None)
        else:
            replica_sets = list(dict.fromkeys([*replica_sets, *beside.values()]))
            self.hold_all(replica_sets, partial(answer, value), partial(answer, None))

    def _shared(self, peer: Peer) -> list[ReplicaSet]:
        is_moving = self.table.is_changing
        return [one for one in self.table.replica_sets if is_moving or _may_hold(peer, one)]

    def _beside(self, peer: Peer) -> dict[int, ReplicaSet]:
        """Return the replica sets of the other parts of a peer's slots, by their last positions.

        The peer keeps copies of them, which would restore a write that was rolled back."""
        return {end: self.table.of_position(end) for end in parts_beside(self.table.ring, peer.name)}

    def _unresolved(self, parts: dict[int, ReplicaSet]) -> set[bytes]:
        """Return the unresolved keys in the slots of these parts."""
        slots = set(map(self.table.ring.partitioner.slot_of_position, parts))
        tails, slot_of = self.tails.on(parts.values()), self.roster.store.slot_of
        return {key for tail in tails for key in tail.keys if slot_of(key) in slots}

    def hold_all(self, replica_sets: list[ReplicaSet], send: Act, again: Act) -> None:
        """Like `hold_keys`, for all keys of replica sets without unresolved writes."""
        self._hold(replica_sets, [one for one in replica_sets if one.has_unconfirmed], send, again)

    def _hold(
        self, replica_sets: Iterable[ReplicaSet], unconfirmed: list[ReplicaSet], send: Act, again: Act
    ) -> None:
        retired = [replica_set for replica_set in self._pending if replica_set.is_retired]
        batches = [(one, batch) for one in (*replica_sets, *retired) for batch in self._quorum_writes(one)]
        if not (batches or unconfirmed):
            send()
            return
        held = Held(len(batches) + len(unconfirmed), send, lambda: self.roster.turn.soon(again))
        for replica_set, batch in batches:
            batch.waiting.append((replica_set.others_needed, held, b""))
            batch.is_urgent = True
        for replica_set in unconfirmed:
            self.unconfirmed.wait(replica_set, held)

    def fill_gaps(self, peer: Peer, link: Link, gap: Gap) -> None:
        """Send a replica the records that it asks for, one replica set at a time, so that they keep their
        place among that replica set's frames."""
        of_key = self.table.of_key
        for replica_set in self.table.of_keys(keys_of(gap)):
            keys = [key for key in gap.keys if of_key(key) is replica_set]
            self._fill(
                peer,
                link,
                replica_set,
                Gap(keys, tuple([lack for lack in gap.lacks if of_key(lack.key) is replica_set])),
            )

    def _fill(self, peer: Peer, link: Link, replica_set: ReplicaSet, gap: Gap) -> None:
        """The acknowledgement of an agreeing replica may depend on the records. So it gets them immediately,
        behind all uncommitted writes. It does not take them if it has dropped one of those."""
        filling = self.roster.replica.filling
        agrees = _agrees(peer, replica_set)
        if agrees and self._quorum_writes(replica_set) and not any([one.is_retired for one in self._pending]):
            self.roster.coordinator.sender.send_all()
            if not replica_set.is_unresolved:
                if (queue := self._pending.get(replica_set)) is not None:
                    queue.send_missing(peer)
                filling(peer, link, gap)()
                return
        send, again = filling(peer, link, gap), partial(link.again, gap)
        # If it agrees by then, it has had later frames, which the records must include.
        self.hold_keys(
            keys_of(gap), lambda: again() if _agrees(peer, replica_set) and not agrees else send(), again
        )

    # Storage

    def open(self) -> None:
        """Take over what an earlier run has stored. Called when the store is open."""
        if self._is_open:
            return
        store, self._is_open = self.roster.store, True
        self.tails.replies.began_s = self.roster.turn.mono_s
        if stored := store.metadata.uncommitted():
            tails, terms, *more = decode_body(stored)
            if more and more[0]:
                self.roster.own.has_only_quorums = False
            store.rollback_log.load(more[1] if more[1:] else [])
            self.tails.terms.load(terms)
            for packed, replies in zip_longest(tails, more[2] if more[2:] else []):
                self.tails.add(UncommittedTail.read(packed, replies))
        store.metadata.uncommitted = self._packed

    def last_steps(self) -> list[Step]:
        """Return the step that stores the changes with the records of a turn."""
        signs = filled(self, "_pending _unsent _has_stored_keys has_changed")
        for part in (self.unconfirmed, self.tails, self.tails.terms):
            signs += filled(part, "has_changed")
        return [(self.end_turn, signs)]

    def end_turn(self) -> None:
        """Store the changes. It is only called if `last_steps` has a sign for them."""
        tails = self.tails
        if self._pending or self._unsent:
            self._note_unsent()
        # It may stop before the next tick. The next run would take committed writes for unresolved, and fetch
        # whole values.
        if self._has_stored_keys and self.roster.own.state is _STANDBY and not self._has_keys:
            tails.has_changed = True
        if self.unconfirmed.has_changed:
            self.has_changed, self.unconfirmed.has_changed = True, False
        if (self.has_changed or tails.has_changed or tails.terms.has_changed) and self._is_open:
            self._has_stored_keys = self.has_changed or self._has_keys
            self.has_changed = tails.has_changed = tails.terms.has_changed = False
            self.roster.store.metadata.keep_uncommitted()

    def _note_unsent(self) -> None:
        """A write at DC_ONE may spare a key that is stored. A batch that only waits is no change: each commit
        to a server makes the hub end the turn once more."""
        unsent = [(one.batch, len(one.batch.effects)) for one in self._pending if one.batch.effects]
        if self._has_stored_keys and unsent and unsent != self._unsent:
            self.has_changed = True
        self._unsent = unsent

    def tick(self) -> None:
        """Do the periodic work. Keys that are committed by now are removed from storage."""
        self.tails.terms.tick()
        if self.is_withheld is None:  # a tail offers its records to other replicas
            self.tails.tick()
        self.tails.replies.drop_before(
            self.roster.turn.mono_s - _REPLIES_KEPT * self.roster.settings.request_s
        )
        self.roster.revoked.expire(self.roster.turn.mono_s)
        self.unconfirmed.ask()
        self.tails.has_changed |= self._has_stored_keys and not self._has_keys
        rollback_log = self.roster.store.rollback_log
        if self.roster.settings.writes_quorums and not rollback_log.is_on:
            rollback_log.is_on = any([one.has_quorum_frames for one in self.table.replica_sets])
        for key in list(rollback_log.steps):
            rollback_log.keep_after(key, self._uncommitted_since(key))

    def _uncommitted_since(self, key: bytes) -> int | None:
        """Return a clock before the uncommitted or unresolved writes that a key may have."""
        replica_set = self.table.of_key(key)
        clocks = [tail.since for tail in self.tails.open if key in tail.keys]
        if self.is_writing(replica_set):
            clocks.append(self._first_since(replica_set))
        return min(clocks, default=None)

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return self.tails.is_busy or bool(self.unconfirmed.open)

    @property
    def _has_keys(self) -> bool:
        return bool(self._pending or self.unconfirmed.open)

    def _packed(self) -> bytes:
        """Encode what a restart needs. The batches under way count as one tail for each replica set."""
        packed: list[list[Any]] = []
        replies: list[list[dict[int, bytes]] | None] = []
        if self.tails.open or self.unconfirmed.open:
            for tail in (*self.tails.open, *self.unconfirmed.as_tails()):
                packed.append(tail.packed())
                replies.append(tail.replies)
        for replica_set, queue in self._pending.items():
            unsent = [one for one in (replica_set.batch, replica_set.direct) if one.effects]
            self._pack(replica_set, [*queue.batches], unsent, packed, replies)
        for replica_set in self.table.replica_sets:
            batch, direct = replica_set.batch, replica_set.direct
            has_writes = (batch.quorum_writes or direct.quorum_writes) and replica_set.has_quorum_frames
            if has_writes and replica_set not in self._pending:
                self._pack(
                    replica_set, [], [one for one in (batch, direct) if one.quorum_writes], packed, replies
                )
        log = self.roster.store.rollback_log
        steps = log.packed(map(KEYS_AND_SINCE, packed)) if log.steps else []
        return encode_body([packed, self.tails.terms.packed(), self._has_written_alone, steps, replies])

    def _pack(
        self,
        replica_set: ReplicaSet,
        sent: list[Batch],
        unsent: list[Batch],
        packed: list[Any],
        replies: list[Any],
    ) -> None:
        """Add the tail of these batches to `packed`, and their reply records to `replies`."""
        until, records = 0, [one.replies for one in sent if one.replies] if sent else []
        for batch in unsent or sent[-1:]:
            until = max(until, newest_clock(batch.effects))
            if unsent and batch.reply_records:
                records.append(_replies_of(batch))
        keys, since = _unresolved(sent + unsent), sent[0].since if sent else self._since(replica_set)
        is_one_queue = len(unsent) == 1 or not (unsent or sent[-1].origin)
        packed.append(UncommittedTail.packed_on(replica_set, keys, since, until, is_one_queue=is_one_queue))
        replies.append(records)


def _replies_of(batch: Batch) -> dict[int, bytes]:
    return {
        sender: encode_body([(request_id, at, raw(replies)) for request_id, at, replies in records])
        for sender, records in batch.reply_records.items()
    }


def _may_hold(peer: Peer, replica_set: ReplicaSet) -> bool:
    return (
        peer.name in replica_set.placement.all
        or peer in replica_set.learners
        or not peer.reported.has_same_ring
    )


def _agrees(peer: Peer, replica_set: ReplicaSet) -> bool:
    return (
        peer.is_open
        and replica_set.number in peer.sync.agreed
        and peer in replica_set.copies
        and not peer.sync.is_read_in_part
    )


def _unresolved(batches: Sequence[Batch]) -> list[bytes]:
    """Return the keys that only quorum writes have changed."""
    keys: list[bytes] = []
    spared: list[bytes] = []
    for batch in batches:
        spared += batch.spared
        if batch.is_all_quorum:
            keys += each_key(batch.effects)
        else:
            keys += quorum_keys(batch.effects, batch.quorum_writes)
            spared += non_quorum_keys(batch.effects, batch.quorum_writes)
    distinct = dict.fromkeys(keys)
    for key in spared:
        distinct.pop(key, None)
    return [*distinct]
