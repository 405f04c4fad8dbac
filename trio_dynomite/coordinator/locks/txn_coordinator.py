"""The transaction coordinator: run the requests on keys of several primaries, on copies of these keys.

A request waits only for its locks, and for earlier requests that share a key or its client. So none starves,
and all that wait for a hot key run in one turn, with one commit. A recall queues like a request. If a script
finds keys that are not locked, the requests behind it are tried as well, so that one round locks for all.

Replies leave after the commit. The effects follow in waves, or immediately if somebody waits for them. A key
is returned when no request has used it for a moment.

A request that lacks very many keys **collects** them a window at a time, and the first time, later requests
pass it. That takes longer than a request may. So while its keys keep coming, the transaction coordinator says
that it is busy, which extends the deadlines here and on the clients' nodes. It does the same while the trials
of a script come further and further, while a backlog advances, and while a participant is busy.
"""

from collections import deque
from collections.abc import Iterable
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from attrs import define, evolve, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.repeats import TOO_LARGE
from trio_dynomite.coordinator.limits.eviction import refusal_when_full
from trio_dynomite.coordinator.locks.commit_log import CommitLog
from trio_dynomite.coordinator.locks.copies import SAMPLE, Copies, Draw, Run
from trio_dynomite.coordinator.locks.group_copies import GroupCopies
from trio_dynomite.coordinator.locks.groups import Purpose, keys_of_all, purpose_of_request
from trio_dynomite.coordinator.locks.hot_keys import OFFERED, HotKeys
from trio_dynomite.coordinator.locks.job import NOT_LOCKED, Groups, Job
from trio_dynomite.coordinator.locks.ledger import Ledger
from trio_dynomite.coordinator.locks.messages import WINDOW, level_on, may_write
from trio_dynomite.coordinator.locks.search import Search
from trio_dynomite.coordinator.requests.internal_commands import (
    BEHIND,
    KEYS_MAX,
    extents_of,
    inner_of,
    is_large,
    note_passed,
)
from trio_dynomite.coordinator.requests.request import over_limit
from trio_dynomite.coordinator.requests.request_id import RECORDS_BYTES, UNDONE
from trio_dynomite.coordinator.requests.safe_levels import compare_keys
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import Recall, Source
from trio_dynomite.protocol.replies import error
from trio_dynomite.topology.partitioner import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.limits.full_disk import FullDisk
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.locks.messages import Post
    from trio_dynomite.coordinator.replication.messages import HeldMessages
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_TOO_MANY = error(
    f"ERR a script or transaction can borrow {KEYS_MAX} keys, and this one needs more; nothing was written."
    " Divide it into smaller ones"
)
_TOO_LARGE = error(TOO_LARGE)
_RECALL_S, _RECALL_CALLS = 0.1, 5
"""A recall waits this long for earlier requests, whose other keys may have no primary; or for the time of
this many calls. A request may need three to get a key back, and must keep its others meanwhile."""
_SEARCH_SHARE = 0.4
"""For a script that was set back, a recall waits up to this share of the request timeout. A command may need
two recalls, one after the other."""
_AHEAD = 200
"""This many requests behind a trial are looked at."""
_FORESEEN_MAX = 6
"""How often a request is tried before its turn. Its keys may depend on values that are not locked yet, also
those of the requests before it. A try costs a fifth of the round of locks that it may save."""
_WINDOWS = 4
"""The oldest collecting request has so many windows under way, so that its participants need not wait."""
_REPLY_BYTES = RECORDS_BYTES // 4
"""While longer replies wait for their commit, no further request runs. Replicas must keep them, too."""


@define(eq=False)
class Recalled:
    """A recall that waits at the transaction coordinator."""

    keys: dict[bytes, None]
    answer: Reply
    since_s: float
    only_changed: bool


@define(eq=False)
class Collected:
    """The keys of the requests that collect them or have groups. They are too many to copy in each turn."""

    jobs: list[Job]

    def __contains__(self, key: object) -> bool:
        for job in self.jobs:  # noqa: SIM110 - a generator would triple the time
            if key in job.keys:
                return True
        return False


@define(eq=False)
class TxnCoordinator:
    """Does nothing on all nodes of a datacenter but one."""

    router: Router
    post: Post
    load: Load
    disk: FullDisk
    messages: HeldMessages
    ledger: Ledger | None = None
    """Its locks, while this node is the ready primary of the commit log."""
    _queue: list[Job | Recalled] = field(factory=list)
    _hot_keys: HotKeys = field(factory=HotKeys)
    _numbers: int = 0
    _collecting: int = 0
    """How many requests have collected keys in the last turn."""
    _is_woken: bool = False

    def __attrs_post_init__(self) -> None:
        self.post.listen(Recall, self._on_recall)

    @property
    def _replica_set(self) -> ReplicaSet:
        return self.post.table.of_key(self.post.commit_log)

    def submit(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Queue a request in its wrapper `SPAN`, or send it to the transaction coordinator."""
        if not self._replica_set.is_primary:
            return self.router.elsewhere(self._replica_set, spec, args, caller)
        inner, inner_args = inner_of(args[1:])
        keys = dict.fromkeys(inner.keys(inner_args))
        if len(keys) > KEYS_MAX:
            return _TOO_MANY
        name, after, origin, until_ms = args[1].split(b" ")
        if (is_offered := after == OFFERED) and not self._hot_keys.has_any(keys):
            return BEHIND
        level = caller.write_level if inner.write else caller.read_level
        if (refusal := over_limit(self.load, caller) or self._why_not(keys, level)) is not None:
            return refusal
        # Its primaries may be no better off, and would leave it without locks until its deadline.
        if self.post.roster.store.health.failure and (refusal := self.disk.refusal(inner, inner_args)):
            return refusal
        self._numbers += 1
        job = Job.of(caller, spec, args, caller.wait(), number=self._numbers, keys=keys, post=self.post)
        job.name, job.after, job.is_offered = name, b"" if is_offered else after, is_offered
        job.origin, job.origin_until_ms = int(origin), float(until_ms)
        job.write_level, deadlines, turn = level, self.post.deadlines, self.router.turn
        job.deadline_s = deadlines.within(job.until_ms, turn, job.deadline_s)
        job.since_s = turn.mono_s
        purpose = purpose_of_request(inner, inner_args) if self._may_group and is_large(len(keys)) else None
        if purpose is None:
            job.extents = extents_of(inner, inner_args)
        else:
            job.groups = Groups(frozenset(keys), purpose)
        job.begin(self.load, deadlines, turn.mono_s)
        self._queue.insert(self._place_for(job), job)
        self.wake()
        return None

    def _place_for(self, job: Job) -> int:
        """Return the end of the queue, or the place behind a request whose groups can serve this one, too.

        Requests with groups run one after the other, so each in between costs a round of locks."""
        if job.groups is not None and not job.after:
            for from_end, one in enumerate(reversed(self._queue)):
                if isinstance(one, Job) and one.groups is not None and one.groups.may_serve(job.groups):
                    return len(self._queue) - from_end
        return len(self._queue)

    @property
    def _may_group(self) -> bool:
        return self.post.table.ring.partitioner.name == SLOTS and self.post.roster.types.may_group_locks

    def _why_not(self, keys: Iterable[bytes], level: Level) -> bytes | None:
        """Return the error if the commit log or some keys have too few replicas."""
        for replica_set in self.post.by_replica_set([self.post.commit_log, *keys]):
            reason = replica_set.write_shortfall[level] or replica_set.write_shortfall[level_on(replica_set)]
            if reason is not None and not replica_set.may_recover:
                self.load.counters.refused += 1
                return nothing_done(reason if level else f"a request on keys of several primaries: {reason}")
        return None

    def _on_recall(self, call: Recall, answer: Reply) -> None:
        now_s = self.router.turn.mono_s
        self._queue.append(Recalled(dict.fromkeys(call.keys), answer, now_s, call.only_changed))
        self.wake()

    # Terms

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        if self._hot_keys.is_busy or (self.ledger is not None and not self.ledger.is_idle):
            return True
        has_commit_log = self.post.commit_log in self.post.roster.store.hidden.records
        return bool(self._queue) or (has_commit_log and may_write(self._replica_set))

    def tick(self) -> None:
        """Do what was left for later."""
        if self.ledger is not None:
            self.ledger.tick()
        self._hot_keys.tick(self.router.turn.mono_s)
        self.post.say_busy(has_requests=bool(self._queue))
        for job in [one for one in self._queue if isinstance(one, Job) and one.is_waiting]:
            job.look_at_sender()
        if self.is_busy:
            self._go_on()

    def wake(self) -> None:
        """Go on in the next turn, with everything that comes in this one."""
        if not self._is_woken:
            self._is_woken = True
            self.router.turn.soon(self._go_on)

    def _go_on(self) -> None:
        self._is_woken = False
        replica_set, store = self._replica_set, self.post.roster.store
        if self.ledger is not None and not self.ledger.goes_on():
            self.ledger = None
            store.unpin([self.post.commit_log])
        if not replica_set.is_primary:
            self._hand_over()
        elif self.ledger is not None and self.ledger.is_open and may_write(replica_set):
            self._serve(self.ledger)
        else:
            self._queue = [one for one in self._queue if self._still_waits(one)]
            if (
                self.ledger is None
                and may_write(replica_set)
                and store.when_here([self.post.commit_log], self.wake)
            ):
                store.pin([self.post.commit_log])
                self.ledger = Ledger(
                    self.post,
                    CommitLog(self.post, replica_set),
                    Copies(self.post.executor, replica_set),
                    GroupCopies(self.post.executor),
                    self.wake,
                )

    def _hand_over(self) -> None:
        queue, self._queue = self._queue, []
        for one in queue:
            if isinstance(one, Recalled):
                one.answer(None)
            elif not one.may_move:
                one.done(NOT_LOCKED)
            elif one.is_waiting and (reply := self.submit(one.spec, one.args, one)) is not None:
                one.done(reply)

    def _still_waits(self, one: Job | Recalled) -> bool:
        now_s = self.router.turn.mono_s
        if isinstance(one, Job):
            if one.request_id is not None and one.request_id.is_void:
                one.done(UNDONE)
            elif now_s >= one.deadline_s:
                one.expire()
            elif one.is_extended and one.is_unheard:  # its client has an error, and may go on
                one.done(NOT_LOCKED)
            return one.is_waiting
        is_late = now_s - one.since_s > self.post.deadlines.patience_s
        if is_late:
            one.answer(None)
        return not is_late

    # Requests

    def _serve(self, ledger: Ledger) -> None:
        """Run what can run, in order, then commit it and call the participants."""
        queue, self._queue = deque(self._queue), []
        behind, names, collecting = set[bytes](), set[bytes](), list[Job]()
        done: list[tuple[Waiter, Job, Run]] = []
        searching: list[Job] = []
        with_groups: Job | None = None
        while queue:
            if not self._still_waits(one := queue.popleft()):
                continue
            if isinstance(one, Job) and with_groups is not None and one.must_leave_to(with_groups):
                names.add(one.name)
                self._queue.append(one)
                continue
            if isinstance(one, Job):
                one.group()
                is_next = not one.is_collecting and one.after not in names
                is_first = is_next and behind.isdisjoint(one.real_keys)
                is_over = is_first and one.is_awaited and self._run(ledger, one, queue, done)
                is_oldest = not collecting
                is_over = is_over or (one.is_collecting and self._collect(ledger, one, is_oldest=is_oldest))
                if not is_over:
                    names.add(one.name)
                    if one.groups is not None:
                        with_groups = one
                    elif not is_first and len(one.keys) <= WINDOW:
                        ledger.expect(one.keys, one.extents)
                    if one.search is not None:
                        searching.append(one)
            else:
                is_over = self._give_back(ledger, one, behind, searching)
            if not is_over:
                self._queue.append(one)
                if isinstance(one, Job) and one.is_collecting:
                    collecting.append(one)
                    if one.collections == 1:
                        continue
                behind.update(one.keys)
        if done or ledger.has_news:
            self._commit(ledger, done)
        self._collecting = len(collecting)
        large = collecting if with_groups is None else [*collecting, with_groups]
        oldest = next((one.keys for one in self._queue if isinstance(one, Job)), ())
        ledger.call_participants(self._numbers, behind, Collected(large) if large else (), oldest)

    def _commit(self, ledger: Ledger, done: list[tuple[Waiter, Job, Run]]) -> None:
        """Commit what has run, with the records of its replies and messages."""
        replica_set = ledger.commit_log.replica_set
        for run in [run for _, _, run in done if run.events]:
            with self.messages.gathering(replica_set.batch, is_wanted=True, with_events=True) as run.messages:
                for publish in run.events:
                    publish()
        ledger.commit(partial(self._committed, ledger, done))
        for _, job, run in done:
            if job.request_id is not None:
                job.request_id.record(replica_set.batch, [run.reply])
            if run.messages:
                self.messages.record(replica_set, replica_set.batch, run.messages)

    def _give_back(self, ledger: Ledger, recall: Recalled, needed: set[bytes], searching: list[Job]) -> bool:
        """Serve a recall, unless it waits for the requests that have `needed`. Return whether it is over."""
        if recall.only_changed:
            recall.keys, recall.only_changed = dict.fromkeys(ledger.changed(recall.keys)), False
        is_first = needed.isdisjoint(recall.keys) and needed.isdisjoint(ledger.groups_with(recall.keys))
        is_due = is_first or self._passes(ledger, recall, searching)
        return is_due and ledger.give_back(recall.keys, recall.answer)

    def _passes(self, ledger: Ledger, recall: Recalled, searching: list[Job]) -> bool:
        """Whether a recall has waited long enough for the earlier requests on its keys.

        A script whose search depends on a hot key starts again after each recall. Once that has happened, it
        keeps its keys for longer, while its trials go on."""
        now_s, patience_s = self.router.turn.mono_s, self.post.deadlines.patience_s
        recall_s = max(_RECALL_S, min(_RECALL_CALLS * ledger.call_s, patience_s / 2))
        if (waited_s := now_s - recall.since_s) <= recall_s:
            return False
        is_held = any([job.holds_on(recall.keys, now_s - recall_s) for job in searching])
        return not is_held or waited_s > _SEARCH_SHARE * patience_s

    def _collect(self, ledger: Ledger, job: Job, *, is_oldest: bool) -> bool:
        """Lock the next keys of a request that lacks very many. Return whether it is refused.

        The later ones share a window, so that a client's repeats do not slow the oldest."""
        job.collect(ledger, _WINDOWS * WINDOW if is_oldest else WINDOW // (self._collecting or 1) or 1)
        if not job.is_collecting:
            self.wake()
        elif (refusal := ledger.refusal(job.asked) or self._if_too_large(ledger, job)) is not None:
            job.done(refusal)
        return not job.is_waiting

    def _if_too_large(self, ledger: Ledger, job: Job) -> bytes | None:
        """Return the error for a request that lacks keys, if those that it has take all that it may."""
        return _TOO_LARGE if ledger.exceed(job.keys, self.router.keyspace.copied_max) else None

    def _run(
        self, ledger: Ledger, job: Job, later: Iterable[Job | Recalled], done: list[tuple[Waiter, Job, Run]]
    ) -> bool:
        """Run a request if it has its keys. Return whether it is over."""
        if job.after and job.after not in self.router.keyspace.passed:
            job.done(BEHIND)
            return True
        if (elsewhere := self.post.executor.why_elsewhere) and (refusal := elsewhere(job.real_keys)):
            job.done(refusal)
            return True
        lacking = job.acquire(ledger)
        if lacking or ledger.commit_log.replica_set.write_shortfall[job.write_level] is not None:
            refusal = ledger.refusal(lacking) or self._why_not(lacking, job.write_level)
            refusal = refusal or self._if_too_large(ledger, job)
            if refusal is not None:
                job.done(refusal)
            return refusal is not None
        if ledger.reply_bytes > _REPLY_BYTES:
            return False
        spec, args = inner_of(job.args[1:])
        is_full = ledger.is_full(job.keys)
        if self.post.roster.store.health.failure is not None:
            refusal = self.disk.refusal(spec, args)
        else:
            refusal = refusal_when_full(spec, args) if is_full else None
            self.disk.counters.out_of_memory += refusal is not None
        if refusal is not None:
            job.done(refusal)
            return True
        if job.groups is None:
            self.disk.eviction.participants_are_full = is_full
            run = self._run_on_copies(ledger, job, (spec, args), later)
            self.disk.eviction.participants_are_full = None
        elif job.groups.purpose is Purpose.REPLACE:
            run = ledger.groups.replace(spec, args, job.keys)
        else:
            run = ledger.groups.read(spec, args, job.resp, job.keys)
        if run is None:
            return not job.is_waiting
        if isinstance(run, bytes):
            job.done(run)
            return True
        ledger.add(run)
        ledger.reply_bytes += len(run.reply)
        if not (job.is_offered or job.groups or len(run.keys) > WINDOW):
            self._hot_keys.note_use(run.keys.keys())
        note_passed(self.router.keyspace, job.name)
        done.append((job.wait(), job, run))
        self._stay_alive(job)
        job.advanced()
        return True

    def _run_on_copies(
        self,
        ledger: Ledger,
        job: Job,
        request: tuple[CommandSpec, list[bytes]],
        later: Iterable[Job | Recalled],
    ) -> Run | bytes | None:
        """Run a request on the copies of its keys. None: that was a trial."""

        def are_locked(keys: Iterable[bytes]) -> bool:
            has_all = job.add_keys(keys, known)
            self._stay_alive(job)
            is_as_before = len(job.keys) == known and not ledger.copies.overdue
            return (is_as_before or (len(job.keys) <= KEYS_MAX and not job.acquire(ledger))) and has_all

        known, look_ahead = len(job.keys), partial(self._look_ahead, ledger, job, later)
        is_small, stand_ins = known < SAMPLE.start, job.stand_ins(ledger)
        run = ledger.copies.run(
            request,
            job.resp,
            job.draw,
            are_locked,
            look_ahead,
            wants_sample=is_small,
            stand_ins=stand_ins,
            extents=job.extents,
        )
        if run is None:
            run = self._run_at_earlier_time(ledger, job, known)
        self._stay_alive(job)
        if run is None:
            self._tried(job, stand_ins.depth if stand_ins else None)
        return run

    def _run_at_earlier_time(self, ledger: Ledger, job: Job, known: int) -> Run | bytes | None:
        """Run a script again whose keys may depend on the time: at the present, it might always lack some."""
        draw = job.draw
        if draw is None or draw.before_time is None or ledger.lacking(draw.before_time, job.number):
            return None
        if len(job.keys) > KEYS_MAX or not job.is_awaited:
            return None

        def are_locked(keys: Iterable[bytes]) -> bool:
            has_all = job.add_keys(keys, known)
            self._stay_alive(job)
            if (lacks := bool(ledger.lacking(keys, job.number))) and len(job.keys) <= KEYS_MAX:
                job.acquire(ledger)
            return has_all and not lacks

        self.load.counters.trials += 1
        earlier = evolve(draw, is_time_fixed=True)
        return ledger.copies.run(inner_of(job.args[1:]), job.resp, earlier, are_locked, lambda: None)

    def _stay_alive(self, job: Job) -> None:
        """Send heartbeats between the long steps around a script on very many keys, as its clock does."""
        if len(job.keys) > WINDOW:
            self.router.keyspace.scripts.clock()
            self.post.note_progress(job.since_s)

    def _look_ahead(self, ledger: Ledger, tried: Job, later: Iterable[Job | Recalled]) -> None:
        """Lock what the requests that wait for a trial will probably need, such as a queue's next jobs.

        A wrong guess costs a lock or another trial: each request runs only on keys that are locked."""
        if tried.is_collecting:  # they pass it, or wait for long
            return
        keys, names = set(tried.keys), {tried.name}
        for job in islice(later, _AHEAD):
            if isinstance(job, Recalled) or not job.is_waiting or job.is_collecting or job.groups:
                continue
            if keys.isdisjoint(job.keys) and job.after not in names:
                continue
            if job.foreseen == _FORESEEN_MAX:
                return
            job.foreseen += 1
            self.load.counters.trials += 1
            found, is_long = ledger.copies.foresee(*inner_of(job.args[1:]), job.resp)
            job.keys |= found
            job.acquire(ledger)
            if is_long:
                job.foreseen = _FORESEEN_MAX
                return
            keys.update(job.keys)
            names.add(job.name)

    def _tried(self, job: Job, depth: int | None) -> None:
        """Count a trial. If a script finds other keys again, its time and chance become repeatable."""
        job.trials += 1
        self.load.counters.trials += 1
        now_s = self.router.turn.mono_s
        if len(job.keys) > KEYS_MAX:
            job.done(_TOO_MANY)
        elif job.trials == 2:
            keyspace = self.router.keyspace
            job.draw = Draw(keyspace.scripts.next_time_us(keyspace.now_ms), keyspace.rng.randrange(1 << 31))
            job.search = Search(now_s)
        elif job.search is not None and depth is not None and job.search.note(depth, now_s):
            job.advanced()

    def _committed(self, ledger: Ledger, done: list[tuple[Waiter, Job, Run]], failure: bytes) -> None:
        if ledger.reply_bytes > _REPLY_BYTES:
            self.wake()
        ledger.reply_bytes -= sum([len(run.reply) for _, _, run in done])
        for waiter, job, run in done:
            if failure:
                for message in run.messages:
                    self.messages.fail(message)
                waiter.done(failure)
            else:
                self._answer(waiter, job.write_level, run)
            run.messages = []

    def _answer(self, waiter: Waiter, level: Level, run: Run) -> None:
        """Publish the events and messages of a committed request, and answer it."""
        everywhere = level is Level.DC_EACH_SAFE_QUORUM and bool(self._replica_set.remote)
        messages = []
        for message in run.messages:
            if everywhere and message.source == Source.SCRIPT:
                messages.append(message)
            else:
                self.messages.end(message, is_sent=True)
        if everywhere:  # also without messages: its client's next script may announce it
            waiter = self.messages.announcer(messages, run.reply).before(waiter)
        # Other datacenters know no locks of this one, so their reads need a majority with the effects.
        if run.keys and (everywhere or (level and run.effects and self._replica_set.remote)):
            self._compare(waiter, level, run.reply, keys_of_all(run.keys))
        else:
            waiter.done(run.reply)

    def _compare(self, waiter: Waiter, level: Level, reply: bytes, keys: list[bytes]) -> None:
        """Answer a request when its keys were given back, and compared at its level."""

        def compared(reason: str | None) -> None:
            waiter.done(
                reply if reason is None else error(f"UNKNOWN {reason}; this datacenter has the write")
            )

        compare_keys(
            self.router, keys, level, compared, partial(self.post.note_progress, self.router.turn.mono_s)
        )
