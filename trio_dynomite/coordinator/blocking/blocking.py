"""Blocking commands, such as BLPOP, on any node and for keys of any primary.

The command is tried at the primary of its keys. If there is nothing to take, it waits there (`wait_queue.py`)
and is tried again when it is called. So it runs once, as if the client had sent it at that moment, and a
client that has disconnected takes nothing. If the keys have several replica sets, it is split (`split.py`),
and each part waits at its primary (`KeyWait`). The parts are tried one after the other, in the order of the
keys. At the quorum levels, `joint_pops.py` and `joint_streams.py` make the command atomic all the same.

Nodes exchange three messages. `block` tries a command, and queues it if there is nothing to take. `ready`
calls a waiting command. `leave` removes it from its queues. A place in a queue is lost with the connection on
which it was requested; the other node then queues again. Calls use the connection in the other direction.
While that is down, other commands are called, and when it is back, so are those that were passed over.
"""

import heapq
from collections.abc import Callable, Container
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import Factory, define, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.keyspace import BLOCKED, Keyspace
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.streams.read_options import parse
from trio_dynomite.commands.streams.reads import has_new_entries, is_drained, resolve_ids
from trio_dynomite.commands.table import find, lookup
from trio_dynomite.coordinator.blocking import joint_streams
from trio_dynomite.coordinator.blocking.joint_pops import CALL_S, Backlogs, JointPop, has_reply, must_be_joint
from trio_dynomite.coordinator.blocking.moves import Move
from trio_dynomite.coordinator.blocking.split import check_groups, joined, split
from trio_dynomite.coordinator.blocking.undo import to_put_back
from trio_dynomite.coordinator.blocking.wait_queue import HOLD_S, QueueEntry, WaitingRoom
from trio_dynomite.coordinator.forwarding.group import REFUSED, Failure, Group, final_reply
from trio_dynomite.coordinator.forwarding.unserved import may_wait
from trio_dynomite.coordinator.requests.internal_commands import AWAIT, CROSS_SLOT, INTERNAL, uses_of
from trio_dynomite.coordinator.requests.lanes import NO_LANES
from trio_dynomite.coordinator.requests.primary_reads import compare, reads_everywhere
from trio_dynomite.coordinator.requests.request import NOBODY, ReplyTo, Request, options_of
from trio_dynomite.coordinator.requests.request_id import RequestId
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.data.effect import last_clock
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import Block, Leave, Queued, Ready
from trio_dynomite.protocol.replies import NULL_ARRAY, OK, error, is_error

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Broadcasts, Respond
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.coordinator.forwarding.group import GroupSender
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.data.uses import Uses
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

UNBLOCKED = error("UNBLOCKED client unblocked via CLIENT UNBLOCK")


@define(eq=False)
class KeyWait:
    """The keys of a blocking command that have one replica set, and where it waits for them."""

    replica_set: ReplicaSet
    args: list[bytes]
    waiter_id: int
    """Names it between nodes."""
    number: int = 0
    """Its number in the queues there; 0 before the first attempt."""
    entry: QueueEntry | None = None
    """Its place in the queues, if it waits on this node."""
    peer: Peer | None = None
    """The node on which it waits or is tried, if that is another one."""
    is_asking: bool = False
    """Whether it is being tried on another node."""
    is_due: bool = True
    """Whether it must be tried: it is new, was called, or has lost its place."""
    is_parked: bool = False
    """Whether it cannot be tried now, because its primary or its records are missing."""
    awaited_until_s: float = 0.0
    """Until when it holds up the later keys while it is parked."""
    was_tried: bool = False
    """Whether any primary has found its keys empty."""
    reply: bytes | None = None
    """What it has read from its streams."""

    def note_tried(self) -> None:
        """Note that its primary has tried it. If it is parked again, it has all its time."""
        self.awaited_until_s, self.was_tried = 0.0, True


@define(eq=False)
class Blocked(Request):
    """One blocking command of a client of this node. It is the caller of its attempts, and gets their
    replies."""

    blocking: Blocking = field(kw_only=True)
    owner: Caller = field(kw_only=True)
    router: Router = field(kw_only=True)
    """That of its keys' home."""
    next_router: Router | None = field(
        default=Factory(lambda self: self.router, takes_self=True), kw_only=True
    )
    """Another one after a change of the homes; None while its home moves."""
    key_waits: list[KeyWait] = field(factory=list)
    place: Waiter | None = None
    """Gets the reply; None while the command is being submitted."""
    reply: bytes | None = None
    ending: bytes | None = None
    """The reply if the attempt under way gets nothing, since there will be no other."""
    is_gone: bool = False
    """Whether the client has disconnected: what the command still takes is put back."""
    executed: bool = False
    """Whether it has run and waits for acknowledgements: only its own reply ends it now."""
    is_trying: bool = False
    """Whether it runs at this moment: its own writes must not call it."""
    is_checking: bool = False
    """Whether the groups of its streams are being checked, or the streams compared or read together."""
    waits: bool = True
    """False for XREADGROUP without BLOCK."""
    is_expired: bool = False
    """Whether its timeout has passed. Keys that were never tried still are."""
    is_overdue: bool = False
    """Whether the request timeout has passed since then, so that no parked key wait holds it up."""
    has_waited: bool = False
    """Whether its first attempts have found nothing, so that Redis would have blocked it."""
    on_waiting: Callable[[], None] | None = None
    """Called at that moment."""
    move: Move | None = None
    """Its command, if the transaction coordinator must run that. This one is AWAIT then."""
    joint: JointPop | None = None
    """Set if its parts must not take elements one by one."""
    _running: KeyWait = field(init=False)
    """The key wait that ran here last."""
    _asked: KeyWait | None = field(default=None, init=False)
    """The key wait that was tried on another node last."""
    _passed: int = field(default=0, init=False)
    """So many of the first key waits are not due. There may be thousands, so attempts do not go over all."""
    _replica_sets: set[ReplicaSet] = field(factory=set, init=False)
    """The replica sets of the key waits that have no reply."""
    _given_up: set[KeyWait] = field(factory=set, init=False)
    """The key waits that peers have refused for too long. That takes time, so the others are tried first."""

    @property
    def is_over(self) -> bool:
        """Whether it has its reply."""
        return self.reply is not None

    @property
    def is_busy(self) -> bool:
        """Whether an attempt is under way. Later calls wait for its end."""
        return self.is_trying or self.is_checking or self._is_asking

    @property
    def _is_asking(self) -> bool:
        return self._asked is not None and self._asked.is_asking

    @property
    def _reads_together(self) -> bool:
        """Whether it is an XREAD whose parts must show one moment."""
        is_split = _reads_stream(self.spec) and len(self.key_waits) > 1
        return is_split and bool(self.read_level) and self.router.may_lock

    def _only_looks(self, key_wait: KeyWait) -> bool:
        """Whether a key wait must leave it to the transaction coordinator to take what it finds."""
        return self.joint is not None and (_reads_group(self.spec) or key_wait is not self.key_waits[0])

    def _choose_joint(self) -> None:
        """Decide whether it is a joint pop. It cannot be if a part has read entries already."""
        is_split = len(self.key_waits) > 1 and not any([one.reply for one in self.key_waits])
        is_joint = is_split and must_be_joint(self.router, self.spec, self.args, self)
        self.joint = JointPop(self, self.blocking.backlogs) if is_joint else None

    def start(self) -> bytes | None:
        """Try all key waits in the order of the keys. Return the reply, or None if it comes later."""
        self._choose_joint()
        if self.joint is not None and self.joint.expect_backlog(self.blocking.turn.mono_s):
            self._go_on()
        elif _reads_group(self.spec) and len(self.key_waits) > 1:
            self.is_checking = True
            check_groups(self.router, self.args, (self.read_level, self.write_level), self._checked)
        elif _reads_stream(self.spec) and reads_everywhere(self.router, self.read_level):
            self.is_checking = True  # a primary that finds nothing asks nobody
            compare(self.router, self.spec.keys(self.args), self.read_level, self._fix_ids)
        else:
            self._fix_ids()
        if self.reply is None:
            self.place = self.owner.block()
        return self.reply

    def resume(self, replica_set: ReplicaSet, entry: QueueEntry | None) -> None:
        """Go on for the native core, where it has waited in this place. Without one, it has run there."""
        key_wait = KeyWait(replica_set, self.args, self.blocking.next_id(), is_due=False, was_tried=True)
        self.key_waits, self._replica_sets, self._running = [key_wait], {replica_set}, key_wait
        self.has_waited, self.executed, self.place = True, entry is None, self.owner.block()
        if entry is not None:
            key_wait.number, key_wait.entry = entry.number, entry
            entry.call, entry.in_core = partial(self._called_here, key_wait), None

    def _fix_ids(self, refusal: bytes | None = None) -> None:
        if refusal is None and self._reads_together and b"$" in parse(self.args).ids:
            self.is_checking = True
            joint_streams.fix_ids(self.router, self, [one.args for one in self.key_waits], self._checked)
        else:
            self._checked(refusal)

    def _checked(self, reply: bytes | None) -> None:
        self.is_checking = False
        if reply is not None:
            self.finish(reply)
        self._go_on()

    def wait(self, reading: ReplicaSet | None = None) -> Waiter:
        """Wait for acknowledgements: the command has run here."""
        self.executed = True
        self._leave_all()
        return self

    def done(self, reply: bytes) -> None:
        """Take the reply."""
        self.executed = False
        self._replied(self._running, reply)
        self._go_on()

    def call(self, key_wait: KeyWait) -> None:
        """Try a key wait whose keys were written. A pop tries the keys before them first."""
        is_heard = not self.is_expired or self._is_null_early
        if is_heard and key_wait in self.key_waits:
            earlier = (
                [] if self.spec.waits_for == "stream" else self.key_waits[: self.key_waits.index(key_wait)]
            )
            self._make_due(*earlier, key_wait)
            if self.move is not None:
                self.move.is_due = self.move.has_waited = True
            elif self.joint is not None and self._only_looks(key_wait):
                self.joint.make_due(key_wait.args, is_sure=False)
        self._go_on()

    def _make_due(self, *key_waits: KeyWait) -> None:
        for key_wait in key_waits:
            key_wait.is_due = True
        self._passed = 0

    def _go_on(self) -> None:
        """Try the key waits that are due, one at a time."""
        while not (self.is_over or self.executed or self.is_busy):
            key_wait = self._next_due()
            if self.ending is not None or self.until_ms <= self.blocking.turn.steady_ms:
                # Take nothing for a client that has given up. After a pause, a write may precede the timeout.
                late = self.null if self.waits else nothing_done("the deadline of this connection has passed")
                self.finish(late if self.ending is None else self.ending)
            elif self.next_router is None:
                self._leave_all()
                self._make_due(*self.key_waits)
                if self.is_expired:
                    self.finish(self.null)
                return
            elif self.next_router is not self.router or any([one.is_retired for one in self._replica_sets]):
                self.router = self.next_router
                self._wait_again()
            elif self.joint is not None and self.joint.due:
                self.executed = self.is_checking = True
                self.joint.attempt(
                    self.router, self.key_waits[0].args, is_last=self.is_expired, then=self._popped
                )
            elif key_wait is not None and not key_wait.is_parked:
                self._attempt(key_wait)
            elif key_wait is not None and not self.has_waited:
                return  # even after the timeout, since null would say that these keys have nothing
            elif key_wait is None and self._passed < len(self.key_waits) and not self.waits:
                self.finish(nothing_done("no primary became ready in time"))
            elif key_wait is None and self.joint is not None and self.joint.null_from_s == inf:
                self.joint.null_from_s = self.blocking.turn.after(CALL_S)
            elif self.is_expired and key_wait is None and self.joint is not None and self._is_null_early:
                self.is_expired = False
                self.blocking.end_at(self, self.joint.null_from_s)
            elif self.is_expired or (key_wait is None and any([one.reply for one in self.key_waits])):
                self.finish(self._at_end())
            elif key_wait is None and not self.has_waited:
                self.has_waited = True
                if self.on_waiting is not None:
                    self.on_waiting()
            elif key_wait is None and self._given_up:
                self._given_up.clear()
            else:
                return

    @property
    def _is_null_early(self) -> bool:
        """Whether a call may yet show that its keys were never all empty at one moment."""
        is_early = self.joint is not None and self.blocking.turn.mono_s < self.joint.null_from_s
        return is_early and not self.is_overdue

    def _at_end(self) -> bytes:
        """Return null; an error if some keys may not be empty."""
        for key_wait in self.key_waits if self.is_expired else ():
            if reason := self._why_unsure(key_wait):
                self.blocking.groups.counters.refused += 1
                return nothing_done(reason) if self.spec.write else error(f"NOREPLICAS {reason}")
        return self.null

    def _why_unsure(self, key_wait: KeyWait) -> str | None:
        """Nobody may have looked at its keys. If its queue has no quorum, they may be written elsewhere."""
        replica_set, level = key_wait.replica_set, self.write_level if self.spec.write else self.read_level
        reason = (replica_set.write_shortfall if self.spec.write else replica_set.read_shortfall)[level]
        if not (key_wait.was_tried or any([one.reply for one in self.key_waits])):
            return reason or "no primary became ready in time"
        return reason if level and (key_wait.entry or key_wait.peer) and not replica_set.may_recover else None

    def _next_due(self) -> KeyWait | None:
        """Return the first key wait that must be tried, or waited for."""
        for at in range(self._passed, len(self.key_waits)):
            key_wait = self.key_waits[at]
            if key_wait.reply is not None or not key_wait.is_due:
                self._passed += at == self._passed
            elif key_wait not in self._given_up and (not key_wait.is_parked or self._is_awaited(key_wait)):
                return key_wait
        return None

    def _is_awaited(self, key_wait: KeyWait) -> bool:
        """Whether a parked key wait holds up the later keys. It does during a failover, but not for long."""
        now_s, deadlines = self.blocking.turn.mono_s, self.blocking.groups.deadlines
        is_in_time = now_s < deadlines.after_pauses(key_wait.awaited_until_s)
        is_wanted = not self.is_overdue or deadlines.was_paused(now_s)
        return is_in_time and is_wanted and may_wait(key_wait.replica_set)

    def _attempt(self, key_wait: KeyWait) -> None:
        """Try a key wait on its primary, or park it until there is one."""
        primary = key_wait.replica_set.primary
        key_wait.replica_set.use()
        if self.move is not None and self.move.is_due:
            self.executed = self.is_checking = True
            self.move.attempt(self.router, self, self._moved)
        elif key_wait.replica_set.may_block(self.write_level if self.spec.write else self.read_level):
            if self.blocking.when_usable(self.spec.keys(key_wait.args), partial(self._unpark, key_wait)):
                self._attempt_here(key_wait)
            else:
                self._note_parked(key_wait)
        elif key_wait.entry is None and primary is not None and primary.is_open:
            self._attempt_there(key_wait, primary)
        else:
            self.park(key_wait)

    def _moved(self, reply: bytes | None) -> None:
        self.executed = self.is_checking = False
        if reply is not None or self.is_expired:
            self.finish(reply or self.null)
        self._go_on()

    def _popped(self, reply: bytes | None) -> None:
        self.executed = False
        self._checked(reply)

    def park(self, key_wait: KeyWait) -> None:
        """Try a key wait when something has changed."""
        self._note_parked(key_wait)
        self.blocking.parking.call(partial(self._unpark, key_wait))

    def _note_parked(self, key_wait: KeyWait) -> None:
        until_s = self.blocking.turn.mono_s + self.blocking.groups.deadlines.patience_s
        key_wait.is_parked, key_wait.awaited_until_s = True, key_wait.awaited_until_s or until_s
        self._make_due(key_wait)

    def _unpark(self, key_wait: KeyWait) -> None:
        key_wait.is_parked = False
        self._go_on()

    def _attempt_here(self, key_wait: KeyWait) -> None:
        blocking = self.blocking
        key_wait.is_due = False
        key_wait.note_tried()
        self._running, self.is_trying = key_wait, True
        try:
            reply = blocking.run(
                self.spec,
                key_wait.args,
                key_wait.replica_set,
                self,
                is_queued=key_wait.entry is not None,
                only_looks=self._only_looks(key_wait),
            )
        finally:
            self.is_trying = False
        if reply is None:
            return
        if key_wait.entry is not None and reply is BLOCKED:
            blocking.release(key_wait.entry)
        elif reply is BLOCKED:
            key_wait.args = blocking.resolved(self.spec, key_wait.args)
            key_wait.number = key_wait.number or blocking.room.next_number()
            call = partial(self._called_here, key_wait)
            key_wait.entry = entry_of(key_wait.number, self.spec, key_wait.args, call)
            blocking.enqueue(key_wait.entry)
        else:
            self._replied(key_wait, reply)

    def _called_here(self, key_wait: KeyWait) -> bool:
        was_busy = self.is_busy
        self.call(key_wait)
        if key_wait.entry is not None and (self.is_busy or key_wait.is_parked) and not was_busy:
            # Else the commands behind it would ask other nodes, too, or pass it while its key is locked.
            self.blocking.reserve(key_wait.entry)
        return key_wait.entry is None

    def _attempt_there(self, key_wait: KeyWait, primary: Peer) -> None:
        if key_wait.peer is not primary:
            self._leave(key_wait)
        self._asked, key_wait.peer, key_wait.is_asking, key_wait.is_due = key_wait, primary, True, False
        call = Block(key_wait.waiter_id, key_wait.number, *options_of(self), key_wait.args)
        call.only_looks = self._only_looks(key_wait)
        groups, link = self.blocking.groups, primary.link

        def answered(answers: list[bytes | Queued]) -> None:
            key_wait.is_asking, answer = False, answers[0]
            if not isinstance(answer, Queued):
                key_wait.peer = None
                self._replied(key_wait, answer)
            elif primary.link is link:
                key_wait.number, key_wait.args = answer.number, answer.args
                key_wait.note_tried()
                if self.is_over:
                    self._leave(key_wait)
            else:  # its place was lost with the link, while the answer waited for this node's copy
                self._failed(key_wait, REFUSED)
            self._go_on()

        group = Group(groups, key_wait.replica_set, primary, answered, partial(self._failed, key_wait))
        groups.send_block(group, call, self.until_ms, writes=self.spec.write)

    def _failed(self, key_wait: KeyWait, failure: Failure) -> None:
        """Try again later, unless the command may have taken something."""
        key_wait.peer, key_wait.is_asking = None, False
        self.ending = final_reply(failure, is_write=self.spec.write) or self.ending
        self.park(key_wait)
        if not self._is_awaited(key_wait):
            self._given_up.add(key_wait)
        self._go_on()

    def _replied(self, key_wait: KeyWait, reply: bytes) -> None:
        """Take the reply of a key wait. That of streams is kept until the others were tried."""
        if self.move is not None and not is_error(reply):  # its source has elements
            self.move.is_due = True
            self._make_due(key_wait)
        elif self.joint is not None and reply == OK:
            self.joint.make_due(key_wait.args, is_sure=True)
            self._make_due(key_wait)
        elif self._reads_together and not (is_error(reply) or self.is_over):
            self._leave_all()
            self._make_due(*self.key_waits)
            self.is_checking, parts = True, [(one.replica_set, one.args) for one in self.key_waits]
            joint_streams.read_all(self.router, self, parts, self._checked)
        elif self.spec.waits_for == "stream" and len(self.key_waits) > 1 and not is_error(reply):
            key_wait.reply, self.joint = reply, None
            self._replica_sets = {one.replica_set for one in self.key_waits if one.reply is None}
            self._leave(key_wait)
        else:
            self.finish(reply)

    def expire(self) -> None:
        """End it: the timeout has passed."""
        self.is_expired = True
        self._go_on()

    def give_up(self) -> None:
        """Wait for no parked key any more: the request timeout has passed since it has expired."""
        self.is_overdue = True
        self._go_on()

    def end_with(self, reply: bytes) -> None:
        """End it with `reply`, unless an attempt that is under way gets something."""
        if self.is_over:
            return
        self.ending = reply
        if not self.executed and not self._is_asking:
            self.finish(reply)

    @property
    def null(self) -> bytes:
        """The reply if it gets nothing."""
        return NULL_ARRAY[self.resp]

    def finish(self, reply: bytes) -> None:
        """Answer, and leave all queues."""
        if self.is_over:
            return
        read = [key_wait.reply for key_wait in self.key_waits if key_wait.reply is not None]
        # A group does not deliver entries twice, so they count more than a later error that is certain.
        if read and (not is_error(reply) or (self.spec.write and not reply.startswith(b"-UNKNOWN"))):
            reply = joined(self.spec.keys(self.args), read, self.resp) or reply
        self.reply = reply
        self._leave_all()
        self.blocking.forget(self)
        if self.place is not None:
            self.place.done(reply)
        elif self.is_gone and (request := to_put_back(self.spec, self.args, reply)) is not None:
            ask(self.router, lookup(request), request, (self.read_level, self.write_level), NOBODY)

    def _leave_all(self) -> None:
        for key_wait in self.key_waits:
            self._leave(key_wait)

    def _leave(self, key_wait: KeyWait) -> None:
        blocking = self.blocking
        if key_wait.entry is not None:
            blocking.room.leave(key_wait.entry)
            blocking.release(key_wait.entry)
            key_wait.entry = None
        if key_wait.peer is not None and not key_wait.is_asking:
            blocking.leave(key_wait.peer, key_wait.waiter_id)
            key_wait.peer = None

    def _wait_again(self) -> None:
        """Wait in the queues of the new primaries: the ring or the home has changed."""
        self._leave_all()
        old, self.key_waits, self._passed, self._replica_sets = self.key_waits, [], 0, set()
        for key_wait in old:
            if key_wait.reply is None:
                self.key_wait(key_wait.args, was_tried=key_wait.was_tried)
            else:
                self.key_waits.append(key_wait)
        self._choose_joint()
        if len(self.key_waits) > 1 and self.spec.waits_to_move:
            self.finish(CROSS_SLOT)

    def key_wait(self, args: list[bytes], *, was_tried: bool = False) -> None:
        """Wait for the keys of `args`, each at its replica set."""
        if self.spec.waits_to_move and self.router.is_for_txn_coordinator(self.spec, args, self):
            self.move, self.spec = Move(self.spec, args), AWAIT
            self.args = args = [AWAIT.name.encode(), args[1]]
        parts = split(self.router, self.spec, args)
        for replica_set, part in parts:
            self.key_waits.append(KeyWait(replica_set, part, self.blocking.next_id(), was_tried=was_tried))
            self._replica_sets.add(replica_set)

    def reroute(self) -> None:
        """Move to the queue of the current primary."""
        for key_wait in self.key_waits:
            moved_here = key_wait.entry is not None and not key_wait.replica_set.is_ready
            moved_there = key_wait.peer is not None and key_wait.peer is not key_wait.replica_set.primary
            if (moved_here or moved_there) and not key_wait.is_asking:
                self._leave(key_wait)
                key_wait.number = 0
                self._make_due(key_wait)
        self._go_on()


def _reads_group(spec: CommandSpec) -> bool:
    return spec.waits_for == "stream" and spec.write


def _reads_stream(spec: CommandSpec) -> bool:
    return spec.waits_for == "stream" and not spec.write


def _has_only_other_types(keyspace: Keyspace, spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a key has got another type, and no key has something to take. The command waits on then."""
    wanted = spec.waits_for
    if not wanted or _reads_group(spec):
        return False  # a reader of a group hears that its stream has gone, however it went
    keys = spec.keys(args)[:1] if spec.waits_to_move else spec.keys(args)
    kinds = {keyspace.kind(key) for key in keys}
    if kinds <= {None, wanted}:
        return False
    return not (has_new_entries(keyspace, args) if _reads_stream(spec) else wanted in kinds)


def entry_of(number: int, spec: CommandSpec, args: list[bytes], call: Callable[[], bool]) -> QueueEntry:
    """Return a place for a command. A move waits only for its source, or each one would call all others."""
    keys = args[1:2] if spec.waits_to_move else spec.keys(args)
    return QueueEntry(number, keys, call, parse(args).group if _reads_group(spec) else None)


@define(eq=False)
class Blocking:
    """The blocking commands of one node."""

    router: Router
    store: Store
    turn: Turn
    broadcasts: Broadcasts
    parking: Parking
    groups: GroupSender
    revoked: Container[int]
    on_queued: Callable[[], None] = field(init=False)
    """Called when a command starts to wait here: writes must be noticed from then on."""
    call_again: Callable[[list[bytes], int], None] = field(init=False)
    """Has the commands behind a number in the queues of these keys called."""
    when_free: Callable[[list[bytes], Callable[[], None]], bool] = lambda keys, then: True
    """As in `locks/recalls.py`."""
    room: WaitingRoom = field(factory=WaitingRoom)
    backlogs: Backlogs = field(factory=Backlogs)
    blocked: dict[object, Blocked] = field(factory=dict)
    """The commands of this node's clients, by their callers."""
    in_core: dict[object, Callable[[], object]] = field(factory=dict)
    """For the callers whose commands wait in the native core instead: what takes each over."""
    _last_id: int = 0
    _deadlines: list[tuple[float, int, Blocked]] = field(factory=list)
    _of_peers: dict[tuple[Acceptor, int], QueueEntry] = field(factory=dict)
    """The places of other nodes' commands, by connection and waiter id."""
    _reserved: dict[QueueEntry, None] = field(factory=dict)
    """The places of this node's commands that were called, and wait for other nodes."""

    def __attrs_post_init__(self) -> None:
        broadcasts = self.broadcasts
        broadcasts.listen_late(Block, self._on_block)
        broadcasts.listen_late(Ready, self._on_ready)
        broadcasts.listen_late(Leave, self._on_leave)
        broadcasts.neighbours.holders.append(self._hold_links)

    @property
    def is_quiet(self) -> bool:
        """Whether no command waits here."""
        return not self.room.queues

    def next_id(self) -> int:
        """Return a new name for a key wait."""
        self._last_id += 1
        return self._last_id

    def enqueue(self, entry: QueueEntry) -> None:
        """Add a command to its queues. Writes are noticed from now on."""
        self.room.enqueue(entry)
        self.on_queued()

    def reserve(self, entry: QueueEntry) -> None:
        """Keep the keys for a command of this node that was called."""
        entry.held_until_s = self.turn.mono_s + HOLD_S
        self._reserved[entry] = None

    def release(self, entry: QueueEntry) -> None:
        """End its reservation, if it has one."""
        if entry in self._reserved:
            del self._reserved[entry]
            entry.held_until_s = 0.0
            self._call_next(entry)

    def when_usable(self, keys: list[bytes], then: Callable[[], None], uses: Uses = ()) -> bool:
        """Whether these keys are in memory, and not locked. If not, `then` is called to try again."""
        return self.when_free(keys, then) and self.store.when_here(keys, then, uses)

    def run(
        self,
        spec: CommandSpec,
        args: list[bytes],
        replica_set: ReplicaSet,
        caller: Caller,
        *,
        is_queued: bool,
        only_looks: bool,
    ) -> bytes | None:
        """Try a command; this node is the primary. Return BLOCKED if there is nothing to take.

        `only_looks`: if there is something, return OK instead of taking it."""
        if is_queued and _has_only_other_types(self.router.keyspace, spec, args):
            return BLOCKED  # it must not run: its error could wait for a quorum, and would be final then
        if only_looks and has_reply(self.router.keyspace, spec, args):
            return OK
        with self.router.executor.blocking():
            if spec.write or not caller.read_level or replica_set.read_shortfall[caller.read_level]:
                return self.router.submit_to(replica_set, spec, args, caller)
            reply = self.router.executor.read(spec, args, caller.resp, replica_set)
        if isinstance(reply, bytes) and (reply is BLOCKED or is_error(reply)):
            return reply
        # There is something to read: a quorum must stand for it, as for any other read.
        return self.router.submit_to(replica_set, spec, args, caller)

    def resolved(self, spec: CommandSpec, args: list[bytes]) -> list[bytes]:
        """Return the arguments for the next attempt. "From now on" becomes the id of this moment."""
        return resolve_ids(self.router.keyspace, args) if _reads_stream(spec) else args

    # This node's clients

    def submit(self, router: Router, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Run a blocking command; let it wait if there is nothing to take."""
        assert spec.blocking is not None
        replica_sets = router.table.of_keys(spec.keys(args))
        if not replica_sets:
            return router.executor.execute(spec, args, caller.resp)
        try:
            timeout_s = spec.blocking(args)
        except CommandError:
            # The handler refuses it, unless something else is wrong first. It reads no key before.
            return router.submit_to(replica_sets[0], spec, args, caller)
        if len(replica_sets) > 1 and spec.waits_to_move and not router.may_lock:
            return CROSS_SLOT
        if timeout_s < 0 and len(replica_sets) == 1:
            return router.submit_to(replica_sets[0], spec, args, caller)
        if timeout_s < 0 and (not spec.write or must_be_joint(router, spec, args, caller)):
            return router.submit_joint(spec, args, caller, b"")
        levels = (caller.read_level, caller.write_level)
        blocked = Blocked(
            spec, args, *levels, caller.resp, NO_LANES, NOBODY, owner=caller, blocking=self, router=router
        )
        blocked.waits, timeout_s = timeout_s >= 0, max(timeout_s, 0)
        if spec.write and (timeout_s or not blocked.waits) and caller.lanes is not None:
            blocked.until_ms = caller.lanes.until_ms + timeout_s * 1000
        blocked.key_wait(args)
        return self.start(blocked, timeout_s)

    def start(self, blocked: Blocked, timeout_s: float) -> bytes | None:
        """Try a command. Return the reply, or None if it comes later, at the timeout at the latest (0:
        never)."""
        self.blocked[blocked.owner] = blocked
        reply = blocked.start()
        if reply is None and timeout_s:
            self.end_at(blocked, self.turn.after(timeout_s))
        return reply

    def adopt(self, spec: CommandSpec, args: list[bytes], caller: Caller, until_s: float) -> Blocked:
        """Return a command that has waited in the native core so far, and has yet to `resume`."""
        blocked = self.blocked[caller] = Blocked(
            spec, args, *options_of(caller), NO_LANES, NOBODY, owner=caller, blocking=self, router=self.router
        )
        if until_s < inf:
            self.end_at(blocked, until_s)
        return blocked

    def end_at(self, blocked: Blocked, until_s: float) -> None:
        """Let a command expire at this time."""
        heapq.heappush(self._deadlines, (until_s, self.next_id(), blocked))

    def of(self, owner: object) -> Blocked | None:
        """Return a client's command, if that is blocked."""
        if owner in self.in_core:
            self.in_core[owner]()
        return self.blocked.get(owner)

    def _take_over_all(self) -> None:
        for take_over in list(self.in_core.values()):
            take_over()

    def has(self, owner: object) -> bool:
        """Whether a client's command is blocked."""
        return self.of(owner) is not None

    def is_taking(self, owner: object) -> bool:
        """Whether an attempt of a client's command is under way."""
        blocked = self.of(owner)
        return blocked is not None and (blocked.executed or blocked.is_busy)

    def only_waits(self, owner: object) -> bool:
        """Whether a client's command is blocked, and keeps no entries that a group has delivered to it."""
        blocked = self.of(owner)
        return blocked is not None and not (
            blocked.spec.write and any([one.reply for one in blocked.key_waits])
        )

    def is_new(self, owner: Caller, on_waiting: Callable[[], None]) -> bool:
        """Whether a client's command is in its first attempts. If they find nothing, call `on_waiting`."""
        blocked = self.of(owner)
        if blocked is None or blocked.has_waited:
            return False
        blocked.on_waiting = on_waiting
        return True

    def forget(self, blocked: Blocked) -> None:
        """Remove a command that has its reply."""
        if self.blocked.get(blocked.owner) is blocked:
            del self.blocked[blocked.owner]

    def gone(self, owner: Caller) -> None:
        """End the command of a client that has disconnected."""
        blocked = self.of(owner)
        if blocked is not None:
            blocked.place, blocked.is_gone = None, True
            blocked.end_with(b"")

    def unblock(self, owner: Caller, *, as_error: bool) -> bool:
        """End a client's wait like a timeout, or with an error. Return whether it waited."""
        blocked = self.of(owner)
        if blocked is None or blocked.place is None or blocked.executed or blocked.ending is not None:
            return False
        blocked.end_with(UNBLOCKED if as_error else blocked.null)
        return True

    @property
    def due_s(self) -> float:
        """When the next timeout is due, or the next reservation of a key ends."""
        due_s = 0.0 if self.in_core else self._deadlines[0][0] if self._deadlines else inf
        for entry in (*self._of_peers.values(), *self._reserved):
            if 0 < entry.held_until_s < due_s:
                due_s = entry.held_until_s
        return due_s

    def tick(self) -> None:
        """End timeouts, and reservations of nodes that did not answer."""
        self._take_over_all()
        now = self.turn.mono_s
        while self._deadlines and self._deadlines[0][0] <= now:
            _, waiter_id, blocked = heapq.heappop(self._deadlines)
            if blocked.is_expired:
                blocked.give_up()
                continue
            blocked.expire()
            if not blocked.is_over:  # its keys may never become usable
                heapq.heappush(self._deadlines, (now + self.groups.deadlines.patience_s, waiter_id, blocked))
        for entry in (*self._of_peers.values(), *self._reserved):
            if 0 < entry.held_until_s <= now:
                entry.held_until_s = 0.0  # it has its place still, and may come late
                self._call_next(entry)

    def reroute(self) -> None:
        """Move the commands to the queues of the current primaries."""
        self._take_over_all()
        for blocked in list(self.blocked.values()):
            blocked.reroute()

    def rehome(self, router_of: Callable[[Blocked], Router | None]) -> None:
        """Move the commands to the homes that their keys have now."""
        self._take_over_all()
        for blocked in list(self.blocked.values()):
            blocked.next_router = router_of(blocked)
            blocked.reroute()

    @property
    def is_rehoming(self) -> bool:
        """Whether a command whose home moves is still being tried in the former one."""
        return any([one.next_router is None and self.is_taking(owner) for owner, one in self.blocked.items()])

    def _hold_links(self) -> None:
        for blocked in self.blocked.values():
            for key_wait in blocked.key_waits:
                key_wait.replica_set.use()

    def leave(self, peer: Peer, waiter_id: int) -> None:
        """Remove a command from the queues of another node."""
        if peer.is_open:
            self.broadcasts.send(peer, Leave(waiter_id))

    def _on_ready(self, acceptor: Acceptor, call: Ready, answer: Callable[[Any], None]) -> None:
        answer(1)
        peer = acceptor.peer
        assert peer is not None
        for blocked in list(self.blocked.values()):
            for key_wait in blocked.key_waits:
                if key_wait.waiter_id == call.waiter_id and key_wait.peer is peer:
                    blocked.call(key_wait)
                    return
        self.leave(peer, call.waiter_id)

    # Commands of other nodes that wait here

    def _on_block(self, acceptor: Acceptor, call: Block, answer: Respond) -> None:
        waiter_id, number, args, until_ms = call.waiter_id, call.number, call.args, call.until_ms
        spec = INTERNAL.get(args[0]) or find(args)
        assert spec is not None
        keys = spec.keys(args)
        replica_set = self.router.table.of_key(keys[0])
        level = call.write_level if spec.write else call.read_level
        may_run = replica_set.may_block(level) and (until_ms is None or until_ms > self.turn.steady_ms)
        again = partial(self._on_block, acceptor, call, answer)
        if acceptor.is_closed or (may_run and not self.when_usable(keys, again, uses_of([args]))):
            return
        was_held = self._dequeue(acceptor, waiter_id)
        if not may_run:
            answer(None)
            return

        def done(reply: bytes | None) -> None:
            answer(reply, 0 if reply is None or spec.write else self._last_shown(keys[0]))

        # The reply is None if this node is no longer primary for the keys.
        options = (call.read_level, call.write_level, call.resp)
        attempt = Request(spec, args, *options, None, ReplyTo(done))
        attempt.request_id = RequestId(call.request_id, acceptor, self.revoked) if call.request_id else None
        reply = self.run(spec, args, replica_set, attempt, is_queued=bool(number), only_looks=call.only_looks)
        if reply is BLOCKED:
            number = number or self.room.next_number()
            entry = entry_of(number, spec, args, partial(self._call, acceptor, waiter_id))
            self._of_peers[acceptor, waiter_id] = entry
            self.enqueue(entry)
            answer(Queued(entry.number, self.resolved(spec, args)))
        elif reply is not None:
            done(acceptor.unless_outdated(reply))
        if was_held is not None:
            self._call_next(was_held)

    def _last_shown(self, key: bytes) -> int:
        """Return the clock of the last write that a read of a key may show, or 0 if all replicas have it.

        The peer waits for its copy, so that its client finds what an entry announces."""
        replica_set = self.router.table.of_key(key)
        batches = replica_set.sent, replica_set.batch, replica_set.direct
        return max([last_clock(one.effects) for one in batches if one.effects and not one.origin], default=0)

    def _call_next(self, held: QueueEntry) -> None:
        """Call the next command in the queues: a reservation has ended.

        The copy of a locked key may still have the element that a transaction has just taken."""
        keys = [key for key in held.keys if key in self.room.queues]
        if not (keys and self.when_usable(keys, partial(self._call_next, held))):
            return
        kind = self.router.keyspace.kind
        left = [key for key in keys if kind(key) is not None]
        if left:
            self.turn.soon(partial(self.call_again, left, held.number))

    def _call(self, acceptor: Acceptor, waiter_id: int) -> bool:
        peer = acceptor.peer
        assert peer is not None
        if peer.is_up:
            self._of_peers[acceptor, waiter_id].held_until_s = self.turn.mono_s + HOLD_S
            self.broadcasts.send(peer, Ready(waiter_id))
        return False

    def _on_leave(self, acceptor: Acceptor, call: Leave, answer: Callable[[Any], None]) -> None:
        answer(1)
        self._drop(acceptor, call.waiter_id)

    def _drop(self, acceptor: Acceptor, waiter_id: int) -> None:
        entry = self._dequeue(acceptor, waiter_id)
        if entry is not None:
            self._call_next(entry)

    def _dequeue(self, acceptor: Acceptor, waiter_id: int) -> QueueEntry | None:
        entry = self._of_peers.pop((acceptor, waiter_id), None)
        if entry is not None:
            self.room.leave(entry)
        return entry

    def connection_gone(self, acceptor: Acceptor) -> None:
        """Remove the commands of a peer whose connection to this node has ended. The peer notices it."""
        for where, waiter_id in list(self._of_peers):
            if where is acceptor:
                self._drop(acceptor, waiter_id)

    def peer_back(self, peer: Peer) -> None:
        """Call the commands of a peer that were passed over while it was disconnected."""
        for (acceptor, _), entry in list(self._of_peers.items()):
            if acceptor.peer is peer:
                entry.held_until_s = 0.0
                self.turn.soon(partial(self.call_again, entry.keys, 0))

    def peer_gone(self, peer: Peer) -> None:
        """Queue again the commands that waited on a peer which has disconnected."""
        for blocked in list(self.blocked.values()):
            for key_wait in blocked.key_waits:
                if key_wait.peer is peer and not key_wait.is_asking:
                    key_wait.peer = None
                    blocked.park(key_wait)

    def wake(self, keys: list[bytes], after: int = 0) -> None:
        """Call the commands that wait for these keys, behind the number `after`."""
        keyspace, now_s = self.router.keyspace, self.turn.mono_s
        for key in keys:
            again = partial(self.call_again, [key], after)
            if key in self.room.queues and self.store.when_here([key], again):
                drained = partial(is_drained, keyspace)
                self.room.written(key, now_s, lambda key: keyspace.kind(key) is not None, drained, after)
