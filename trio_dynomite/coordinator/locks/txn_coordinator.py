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
from math import inf
from typing import TYPE_CHECKING

from attrs import define, evolve, field

from trio_dynomite.cluster.links.acceptor import Answer
from trio_dynomite.cluster.links.clocks import PROMPT_S
from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.coordinator.limits.eviction import refusal_when_full
from trio_dynomite.coordinator.locks.commit_log import CommitLog
from trio_dynomite.coordinator.locks.copies import SAMPLE, Copies, Draw, Run
from trio_dynomite.coordinator.locks.ledger import Ledger
from trio_dynomite.coordinator.locks.messages import WINDOW, level_on, may_write
from trio_dynomite.coordinator.locks.search import Search, StandIns
from trio_dynomite.coordinator.requests.internal_commands import (
    BEHIND,
    KEYS_MAX,
    extents_of,
    inner_of,
    note_passed,
)
from trio_dynomite.coordinator.requests.request import Request, over_limit
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.coordinator.requests.safe_levels import compare_keys
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import Recall, Source
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.limits.full_disk import FullDisk
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.locks.freezes import Freezes
    from trio_dynomite.coordinator.locks.messages import Post
    from trio_dynomite.coordinator.replication.messages import HeldMessages
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.data.excerpts import Extent

NOT_LOCKED = nothing_done("the keys could not be borrowed from their primaries in time")
_TOO_MANY = error(
    f"ERR a script or transaction can borrow {KEYS_MAX} keys, and this one needs more; nothing was written."
    " Divide it into smaller ones"
)
_ADVICE = "pass the keys in KEYS, give them one hash tag, or divide the work"
_TOO_LONG = nothing_done(f"borrowing the keys takes too long; {_ADVICE}")
_KEEPS_FINDING = nothing_done(f"the script uses other undeclared keys each time that it runs; {_ADVICE}")
_TRIALS_MANY = 10
"""A request that ends after this many trials has not just waited for a participant."""
_ROUNDS_MAX = 20
"""A request has at most so many times the timeouts of a request and a script: it may find keys forever."""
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
_SLOW_SHARE = 1 / 8
"""A request is slow after this share of the request timeout. A failover may have taken half of it before."""


@define(eq=False)
class Job(Request):
    """A request that waits at the transaction coordinator."""

    number: int = field(kw_only=True)
    keys: dict[bytes, None] = field(kw_only=True)
    """The keys that it has declared, and those that its trials have found."""
    post: Post = field(kw_only=True)
    extents: dict[bytes, Extent] = field(factory=dict)
    """For the keys of which excerpts are enough, how much it needs."""
    name: bytes = b""
    after: bytes = b""
    """The name of its client's request that must run first."""
    origin: int = 0
    """The id of its client's node."""
    origin_until_ms: float = inf
    """The deadline that its client has set, by that node's clock."""
    draw: Draw | None = None
    search: Search | None = None
    """Like `draw`, from its second trial on."""
    trials: int = 0
    foreseen: int = 0
    """Its trials behind those of earlier requests."""
    since_s: float = 0.0
    is_extended: bool = False
    """Whether it has outlasted its first deadline."""
    asked: list[bytes] = field(factory=list)
    """While it collects keys, those of the window that it still lacks."""
    missing: list[bytes] = field(factory=list)
    """Those for later windows."""
    collections: int = 0

    @property
    def is_unheard(self) -> bool:
        """Whether the connection to its client's node has ended."""
        return isinstance(self.waiter, Answer) and self.waiter.acceptor.is_closed

    @property
    def _sender(self) -> Peer | None:
        return self.waiter.acceptor.peer if isinstance(self.waiter, Answer) else None

    @property
    def _last_ms(self) -> float:
        """The time by this node's clock beyond which its first deadline is not extended.

        If another node has passed it on, its client's node may not hear that this one is busy."""
        sender, turn = self._sender, self.post.roster.turn
        if sender is None:
            return self.until_ms
        if sender.node.id != self.origin:
            return -inf
        latest_ms = sender.clock.at(turn.mono_s + PROMPT_S)  # a reading may have been under way so long
        return turn.steady_ms + self.origin_until_ms - latest_ms

    @property
    def is_awaited(self) -> bool:
        """Whether its client cannot have got `UNKNOWN` or given up, so that it may run.

        The client's node waits beyond the first deadline only while it hears that this node is busy."""
        roster, sender = self.post.roster, self._sender
        now_s = max(roster.turn.mono_s, roster.busy.busy_s)  # this turn may have been long
        if sender is None or (not self.is_extended and now_s < self.deadline_s):
            return True
        is_in_time = roster.turn.steady_ms + 1000 * (now_s - roster.turn.mono_s) < self._last_ms
        return is_in_time and now_s < sender.presence.heard_busy_s + self.post.deadlines.request_timeout_s

    @property
    def may_move(self) -> bool:
        """Whether it may go to a new transaction coordinator, which would take its deadline for the first."""
        return not self.is_extended or self._sender is None

    def look_at_sender(self) -> None:
        """Keep the link to its client's node. End the request if that is silent and may have given up."""
        if (sender := self._sender) is None:
            return
        sender.use()
        heard_s = sender.presence.since_s if sender.link is None else sender.link.heard_s
        is_silent = self.post.roster.turn.mono_s - heard_s > self.post.deadlines.patience_s / 2
        if (is_silent or not sender.is_up) and not self.is_awaited:
            self.done(NOT_LOCKED)

    @property
    def is_collecting(self) -> bool:
        """Whether it locks very many keys."""
        return bool(self.asked or self.missing)

    def advanced(self) -> None:
        """Have deadlines extended if it is slow: it needs more time, or the requests behind it do."""
        if self.post.roster.turn.mono_s - self.since_s > _SLOW_SHARE * self.post.deadlines.patience_s:
            self.post.note_progress(self.since_s)

    def holds_on(self, keys: Iterable[bytes], since_s: float) -> bool:
        """Whether it was set back, has had a trial since that time, and would lose one of these keys."""
        search = self.search
        is_finding = search is not None and search.is_set_back and search.tried_s > since_s
        return is_finding and not self.keys.keys().isdisjoint(keys)

    def stand_ins(self, ledger: Ledger) -> StandIns | None:
        """Return those for its next run. Wrong guesses must not use up the keys that it may lock."""
        if self.search is None:
            return None
        return self.search.stand_ins(
            partial(ledger.lacking, number=self.number), (KEYS_MAX - len(self.keys)) // 2
        )

    def add_keys(self, keys: Iterable[bytes], known: int) -> bool:
        """Add the keys of a run, before which it had `known` keys. Return whether it has all of them now.

        A trial that finds too many proves nothing, since a search may end at a key that counted as absent.
        So only the first of them are added, until it has all that it may lock. They double its keys at
        most, and leave room for those that it needs after the search."""
        new = [key for key in keys if key not in self.keys]
        is_cut = known < KEYS_MAX < len(self.keys) + len(new)
        if is_cut:
            more = max(SAMPLE.start, min(known, (KEYS_MAX - known) // 2))
            del new[max(0, min(KEYS_MAX, known + more) - len(self.keys)) :]
        self.keys |= dict.fromkeys(new)
        return not is_cut

    def _lacking(self, ledger: Ledger, keys: Iterable[bytes]) -> list[bytes]:
        return ledger.lacking(keys, self.number, self.extents)

    def acquire(self, ledger: Ledger) -> list[bytes]:
        """Lock the keys that it lacks, or begin to collect them. Return the first ones."""
        lacking = self._lacking(ledger, self.keys)
        if len(lacking) > WINDOW:
            self.collections += not self.is_collecting
            self.asked, self.missing = [], self.post.in_order_of_slots(lacking)
            return lacking[:WINDOW]
        ledger.want(lacking, self.extents)
        return lacking

    def collect(self, ledger: Ledger, window: int) -> None:
        """Ask for more keys when half of the window has come, so that calls stay large."""
        asked = self._lacking(ledger, self.asked)
        if len(asked) < len(self.asked) or not self.asked:
            self.post.note_progress(self.since_s)
        while self.missing and len(asked) <= window // 2:
            room = window - len(asked)
            asked += self._lacking(ledger, self.missing[:room])
            del self.missing[:room]
        self.asked = asked
        ledger.want(asked, self.extents)

    def expire(self) -> None:
        """Answer with an error: it has not run.

        After long work here, such as its own trial, its client's node waits longer."""
        deadlines, turn = self.post.deadlines, self.post.roster.turn
        if not self.is_waiting or turn.mono_s < self.deadline_s:
            return
        round_s = deadlines.request_timeout_s + self.post.roster.keyspace.scripts.time_max_s
        if turn.mono_s > self.since_s + _ROUNDS_MAX * round_s:
            self.done(_TOO_LONG)
        elif not self.is_unheard and (later_s := deadlines.extend_for_self(self, self._last_ms, turn)):
            self.deadline_s, self.is_extended = later_s, True
        elif self.trials >= _TRIALS_MANY and self.search and self.search.is_set_back:
            self.done(_KEEPS_FINDING)
        else:
            self.done(NOT_LOCKED)


@define(eq=False)
class Recalled:
    """A recall that waits at the transaction coordinator."""

    keys: dict[bytes, None]
    answer: Reply
    since_s: float
    only_changed: bool


@define(eq=False)
class Collected:
    """The keys of the collecting requests. They are too many to copy in each turn."""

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
    freezes: Freezes
    load: Load
    disk: FullDisk
    messages: HeldMessages
    ledger: Ledger | None = None
    """Its locks, while this node is the ready primary of the commit log."""
    _queue: list[Job | Recalled] = field(factory=list)
    _frozen: set[bytes] = field(factory=set)
    """The names of the requests that wait for the end of a freeze."""
    _numbers: int = 0
    _window: int = WINDOW
    """The share of each request that collects keys."""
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
        level = caller.write_level if inner.write else caller.read_level
        if (refusal := over_limit(self.load, caller) or self._why_not(keys, level)) is not None:
            return refusal
        # Its primaries may be no better off, and would leave it without locks until its deadline.
        if self.post.roster.store.health.failure and (refusal := self.disk.refusal(inner, inner_args)):
            return refusal
        self._numbers += 1
        job = Job.of(caller, spec, args, caller.wait(), number=self._numbers, keys=keys, post=self.post)
        job.name, job.after, origin, until_ms = args[1].split(b" ")
        job.origin, job.origin_until_ms = int(origin), float(until_ms)
        job.write_level, deadlines, turn = level, self.post.deadlines, self.router.turn
        job.deadline_s = deadlines.within(job.until_ms, turn, job.deadline_s)
        job.since_s, job.extents = turn.mono_s, extents_of(inner, inner_args)
        job.begin(self.load, deadlines, turn.mono_s)
        if self.freezes.has_any(keys) or job.after in self._frozen:
            self._frozen.add(job.name)
            self.freezes.waiting.append(partial(self._add, job))
        else:
            self._add(job)
        return None

    def _add(self, job: Job) -> None:
        self._frozen.discard(job.name)
        self._queue.append(job)
        if self.ledger is not None and len(job.keys) <= WINDOW:
            self.ledger.expect(job.keys, job.extents)
        self.wake()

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
        if self.ledger is not None and not self.ledger.is_idle:
            return True
        has_commit_log = self.post.commit_log in self.post.roster.store.hidden.records
        return bool(self._queue) or (has_commit_log and may_write(self._replica_set))

    def tick(self) -> None:
        """Do what was left for later."""
        if self.ledger is not None:
            self.ledger.tick()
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
        while queue:
            if not self._still_waits(one := queue.popleft()):
                continue
            if isinstance(one, Job):
                is_first = not one.is_collecting and one.after not in names and behind.isdisjoint(one.keys)
                is_over = is_first and one.is_awaited and self._run(ledger, one, queue, done)
                # Repeats of the oldest must not slow it.
                window = self._window if collecting else _WINDOWS * WINDOW
                is_over = is_over or (one.is_collecting and self._collect(ledger, one, window))
                if not is_over:
                    names.add(one.name)
                    if not (is_first or one.is_collecting):
                        ledger.widen(one.extents)
                    if one.search is not None:
                        searching.append(one)
            else:
                if one.only_changed:
                    one.keys, one.only_changed = dict.fromkeys(ledger.changed(one.keys)), False
                is_due = behind.isdisjoint(one.keys) or self._passes(ledger, one, searching)
                is_over = is_due and ledger.give_back(one.keys, one.answer)
            if not is_over:
                self._queue.append(one)
                if isinstance(one, Job) and one.is_collecting:
                    collecting.append(one)
                    if one.collections == 1:
                        continue
                behind.update(one.keys)
        if done or ledger.has_news:
            self._commit(ledger, done)
        self._window = WINDOW // (len(collecting) or 1) or 1
        ledger.call_participants(self._numbers, behind, Collected(collecting) if collecting else ())

    def _commit(self, ledger: Ledger, done: list[tuple[Waiter, Job, Run]]) -> None:
        """Commit what has run, with the records of its replies and messages."""
        replica_set = ledger.commit_log.replica_set
        for run in [run for _, _, run in done if run.events]:
            with self.messages.gathering(replica_set.batch, is_wanted=True, with_events=True) as run.messages:
                for publish in run.events:
                    publish()
        ledger.commit(partial(self._committed, done))
        for _, job, run in done:
            if job.request_id is not None:
                job.request_id.record(replica_set.batch, [run.reply])
            if run.messages:
                self.messages.record(replica_set, replica_set.batch, run.messages)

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

    def _collect(self, ledger: Ledger, job: Job, window: int) -> bool:
        """Lock the next keys of a request that lacks very many. Return whether it is refused."""
        job.collect(ledger, window)
        if not job.is_collecting:
            self.wake()
        elif (refusal := ledger.refusal(job.asked)) is not None:
            job.done(refusal)
        return not job.is_waiting

    def _run(
        self, ledger: Ledger, job: Job, later: Iterable[Job | Recalled], done: list[tuple[Waiter, Job, Run]]
    ) -> bool:
        """Run a request if it has its keys. Return whether it is over."""
        if job.after and job.after not in self.router.keyspace.passed:
            job.done(BEHIND)
            return True
        if (elsewhere := self.post.executor.why_elsewhere) and (refusal := elsewhere(job.keys)) is not None:
            job.done(refusal)
            return True
        lacking = job.acquire(ledger)
        if lacking or ledger.commit_log.replica_set.write_shortfall[job.write_level] is not None:
            refusal = ledger.refusal(lacking) or self._why_not(lacking, job.write_level)
            if refusal is not None:
                job.done(refusal)
            return refusal is not None
        spec, args = inner_of(job.args[1:])
        eviction, is_full = self.disk.eviction, ledger.is_full(job.keys)
        if self.post.roster.store.health.failure is not None:
            refusal = self.disk.refusal(spec, args)
        else:
            refusal = refusal_when_full(spec, args) if is_full else None
            self.disk.counters.out_of_memory += refusal is not None
        if refusal is not None:
            job.done(refusal)
            return True

        def are_locked(keys: Iterable[bytes]) -> bool:
            has_all = job.add_keys(keys, known)
            self._stay_alive(job)
            is_as_before = len(job.keys) == known and not ledger.copies.overdue
            return (is_as_before or (len(job.keys) <= KEYS_MAX and not job.acquire(ledger))) and has_all

        known, look_ahead = len(job.keys), partial(self._look_ahead, ledger, job, later)
        eviction.participants_are_full = is_full
        is_small, stand_ins = known < SAMPLE.start, job.stand_ins(ledger)
        run = ledger.copies.run(
            (spec, args),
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
        eviction.participants_are_full = None
        self._stay_alive(job)
        if run is None:
            self._tried(job, stand_ins.depth if stand_ins else None)
            return not job.is_waiting
        if isinstance(run, bytes):
            job.done(run)
            return True
        ledger.add(run)
        note_passed(self.router.keyspace, job.name)
        done.append((job.wait(), job, run))
        self._stay_alive(job)
        job.advanced()
        job.args, job.keys, job.extents = [], {}, {}  # its deadline keeps this object for a while
        return True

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
            if isinstance(job, Recalled) or not job.is_waiting or job.is_collecting:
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

    def _committed(self, done: list[tuple[Waiter, Job, Run]], failure: bytes) -> None:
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
            self._compare(waiter, level, run.reply, list(run.keys))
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
