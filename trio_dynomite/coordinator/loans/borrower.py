"""The borrower: run the requests on keys of several primaries, on copies of these keys.

A request waits only for its loans, and for earlier requests that share a key or its client. So none starves,
and all that wait for a hot key run in one turn, with one commit. A recall queues like a request. If a script
finds keys that are not borrowed, the requests behind it are tried as well, so that one round borrows for all.

Replies leave after the commit. The effects follow in waves, or immediately if somebody waits for them. A key
is returned when no request has used it for a moment.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.peers.acceptor import Answer
from trio_dynomite.cluster.peers.batch import nothing_done
from trio_dynomite.coordinator.limits.eviction import refusal_when_full
from trio_dynomite.coordinator.loans.copies import Copies, Draw, Run
from trio_dynomite.coordinator.loans.journal import Journal
from trio_dynomite.coordinator.loans.ledger import Ledger
from trio_dynomite.coordinator.loans.messages import level_on, may_write
from trio_dynomite.coordinator.requests.internal_commands import BEHIND, COMPARE, inner_of, note_passed
from trio_dynomite.coordinator.requests.request import ReplyTo, Request, over_limit
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import Recall
from trio_dynomite.protocol.replies import error, is_error

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.batch import Waiter
    from trio_dynomite.cluster.peers.broadcast import Reply
    from trio_dynomite.commands.row import Row
    from trio_dynomite.coordinator.limits.full_disk import FullDisk
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.loans.messages import Post
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.routes import Route

NOT_BORROWED = nothing_done("the keys could not be borrowed from their primaries in time")
_RECALL_S, _RECALL_CALLS = 0.1, 5
"""A recall waits this long for earlier requests, whose other keys may have no primary; or for the time of
this many calls. A request may need three to get a key back, and must keep its others meanwhile."""
_AHEAD = 200
"""This many requests behind a trial are looked at."""
_FORESEEN_MAX = 2
"""How often a request is tried before its turn. Its keys may depend on values that are not borrowed yet."""


@define(eq=False)
class Job(Request):
    """A request that waits at the borrower."""

    number: int = field(kw_only=True)
    keys: dict[bytes, None] = field(kw_only=True)
    """The keys that it has declared, and those that its trials have found."""
    post: Post = field(kw_only=True)
    name: bytes = b""
    after: bytes = b""
    """The name of its client's request that must run first."""
    draw: Draw | None = None
    trials: int = 0
    foreseen: int = 0
    """Its trials behind those of earlier requests."""

    def expire(self) -> None:
        """Answer with an error: it has not run.

        After a long script here, such as its own trial, its client's node waits longer."""
        if not self.is_waiting:
            return
        is_unheard = isinstance(self.waiter, Answer) and self.waiter.acceptor.is_closed
        deadlines, turn = self.post.deadlines, self.post.roster.turn
        if not is_unheard and (later_s := deadlines.extend_for_self(self, self.until_ms, turn)):
            self.deadline_s = later_s
        else:
            self.done(NOT_BORROWED)


@define(eq=False)
class Recalled:
    """A recall that waits at the borrower."""

    keys: dict[bytes, None]
    answer: Reply
    since_s: float


@define(eq=False)
class Borrower:
    """Does nothing on all nodes of a datacenter but one."""

    router: Router
    post: Post
    load: Load
    disk: FullDisk
    ledger: Ledger | None = None
    """Its loans, while this node is the ready primary of the journal."""
    _queue: list[Job | Recalled] = field(factory=list)
    _numbers: int = 0
    _is_woken: bool = False

    def __attrs_post_init__(self) -> None:
        self.post.listen(Recall, self._on_recall)

    @property
    def _route(self) -> Route:
        return self.post.table.of_key(self.post.journal)

    def submit(self, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Queue a request in its wrapper `SPAN`, or send it to the borrower."""
        if not self._route.is_primary:
            return self.router.elsewhere(self._route, row, args, caller)
        inner, inner_args = inner_of(args[1:])
        keys = dict.fromkeys(inner.keys(inner_args))
        level = caller.write_level if inner.write else caller.read_level
        if (refusal := over_limit(self.load, caller) or self._why_not(keys, level)) is not None:
            return refusal
        self._numbers += 1
        job = Job.of(caller, row, args, caller.wait(), number=self._numbers, keys=keys, post=self.post)
        job.name, _, job.after = args[1].partition(b" ")
        job.write_level, deadlines, turn = level, self.post.deadlines, self.router.turn
        job.deadline_s = deadlines.within(job.until_ms, turn, job.deadline_s)
        job.begin(self.load, deadlines, turn.mono_s)
        self._queue.append(job)
        if self.ledger is not None:
            self.ledger.expect(keys)
        self.wake()
        return None

    def _why_not(self, keys: Iterable[bytes], level: Level) -> bytes | None:
        """Return the error if the journal or some keys have too few replicas."""
        for route in self.post.by_route([self.post.journal, *keys]):
            reason = route.write_shortfall[level] or route.write_shortfall[level_on(route)]
            if reason is not None and not route.is_changing:
                self.load.counters.refused += 1
                return nothing_done(reason if level else f"a request on keys of several primaries: {reason}")
        return None

    def _on_recall(self, call: Recall, answer: Reply) -> None:
        self._queue.append(Recalled(dict.fromkeys(call.keys), answer, self.router.turn.mono_s))
        self.wake()

    # Terms

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        if self.ledger is not None and (self.ledger.loans or not self.ledger.is_valid):
            return True
        has_journal = self.post.journal in self.post.roster.store.hidden.records
        return bool(self._queue) or (has_journal and may_write(self._route))

    def tick(self) -> None:
        """Do what was left for later."""
        if self.ledger is not None:
            self.ledger.tick()
        if self.is_busy:
            self._go_on()

    def wake(self) -> None:
        """Go on in the next turn, with everything that comes in this one."""
        if not self._is_woken:
            self._is_woken = True
            self.router.turn.soon(self._go_on)

    def _go_on(self) -> None:
        self._is_woken = False
        route, store = self._route, self.post.roster.store
        if self.ledger is not None and not self.ledger.is_valid:
            self.ledger = None
            store.unpin([self.post.journal])
        if not route.is_primary:
            self._hand_over()
        elif self.ledger is not None and self.ledger.is_open and may_write(route):
            self._serve(self.ledger)
        else:
            self._queue = [one for one in self._queue if self._still_waits(one)]
            if self.ledger is None and may_write(route) and store.when_here([self.post.journal], self.wake):
                store.pin([self.post.journal])
                self.ledger = Ledger(
                    self.post, Journal(self.post, route), Copies(self.post.executor, route), self.wake
                )

    def _hand_over(self) -> None:
        queue, self._queue = self._queue, []
        for one in queue:
            if isinstance(one, Recalled):
                one.answer(None)
            elif one.is_waiting and (reply := self.submit(one.row, one.args, one)) is not None:
                one.done(reply)

    def _still_waits(self, one: Job | Recalled) -> bool:
        now_s = self.router.turn.mono_s
        if isinstance(one, Job):
            if now_s >= one.deadline_s:
                one.expire()
            return one.is_waiting
        is_late = now_s - one.since_s > self.post.deadlines.patience_s
        if is_late:
            one.answer(None)
        return not is_late

    # Requests

    def _serve(self, ledger: Ledger) -> None:
        """Run what can run, in order, then commit it and call the lenders."""
        queue, self._queue = deque(self._queue), []
        behind, names = set[bytes](), set[bytes]()
        done: list[tuple[Waiter, Level, Run]] = []
        recall_s = max(_RECALL_S, min(_RECALL_CALLS * ledger.call_s, self.post.deadlines.patience_s / 2))
        while queue:
            if not self._still_waits(one := queue.popleft()):
                continue
            is_first = behind.isdisjoint(one.keys)
            if isinstance(one, Job):
                is_over = is_first and one.after not in names and self._run(ledger, one, queue, done)
                if not is_over:
                    names.add(one.name)
            else:
                is_due = is_first or self.router.turn.mono_s - one.since_s > recall_s
                is_over = is_due and ledger.give_back(one.keys, one.answer)
            if not is_over:
                self._queue.append(one)
                behind.update(one.keys)
        if done or ledger.has_news:
            ledger.commit(partial(self._committed, done))
        ledger.call_lenders(self._numbers, behind)

    def _run(
        self, ledger: Ledger, job: Job, later: Iterable[Job | Recalled], done: list[tuple[Waiter, Level, Run]]
    ) -> bool:
        """Run a request if it has its keys. Return whether it is over."""
        if job.after and job.after not in self.router.keyspace.passed:
            job.done(BEHIND)
            return True
        route = ledger.journal.route
        if route.write_shortfall[job.write_level] is not None or not ledger.has(job.keys, job.number):
            refusal = ledger.refusal(job.keys) or self._why_not(job.keys, job.write_level)
            if refusal is not None:
                job.done(refusal)
            return refusal is not None
        row, args = inner_of(job.args[1:])
        eviction, is_full = self.disk.eviction, ledger.is_full(job.keys)
        if self.post.roster.store.failure is not None:
            refusal = self.disk.refusal(row, args)
        else:
            refusal = refusal_when_full(row, args) if is_full else None
        if refusal is not None:
            job.done(refusal)
            return True

        def are_lent(keys: Iterable[bytes]) -> bool:
            job.keys |= dict.fromkeys(keys)
            return len(job.keys) == known or ledger.has(job.keys, job.number)

        known, look_ahead = len(job.keys), partial(self._look_ahead, ledger, job, later)
        eviction.lenders_are_full = is_full
        run = ledger.copies.run((row, args), job.resp, job.draw, are_lent, look_ahead)
        eviction.lenders_are_full = None
        if run is None:
            self._tried(job)
            return False
        if isinstance(run, bytes):
            job.done(run)
            return True
        ledger.add(run)
        note_passed(self.router.keyspace, job.name)
        done.append((job.wait(), job.write_level, run))
        job.args = []  # its deadline keeps this object for a while
        return True

    def _look_ahead(self, ledger: Ledger, tried: Job, later: Iterable[Job | Recalled]) -> None:
        """Borrow what the requests that wait for a trial will probably need, such as a queue's next jobs.

        A wrong guess costs a loan or another trial: each request runs only on keys that are borrowed."""
        keys = set(tried.keys)
        for job in islice(later, _AHEAD):
            if isinstance(job, Recalled) or not job.is_waiting or keys.isdisjoint(job.keys):
                continue
            if job.foreseen == _FORESEEN_MAX:
                return
            job.foreseen += 1
            self.load.counters.trials += 1
            found, is_long = ledger.copies.foresee(*inner_of(job.args[1:]), job.resp)
            job.keys |= found
            ledger.has(job.keys, job.number)
            if is_long:
                job.foreseen = _FORESEEN_MAX
                return
            keys.update(job.keys)

    def _tried(self, job: Job) -> None:
        """Count a trial. If a script finds other keys again, time and chance stand still for it."""
        job.trials += 1
        self.load.counters.trials += 1
        if job.trials == 2:
            keyspace = self.router.keyspace
            job.draw = Draw(keyspace.now_ms, keyspace.rng.randrange(1 << 31))

    def _committed(self, done: list[tuple[Waiter, Level, Run]], failure: bytes) -> None:
        for waiter, level, run in done:
            if failure:
                waiter.done(failure)
                continue
            for publish in run.events:
                publish()
            # Other datacenters know no loans of this one, so their reads need a majority with the effects.
            if (
                level
                and (run.effects or level is Level.DC_EACH_SAFE_QUORUM)
                and run.keys
                and self._route.remote
            ):
                compared = ReplyTo(partial(_compared, waiter, run.reply))
                ask(self.router, COMPARE, [COMPARE.name.encode(), *run.keys], (level, level), compared)
            else:
                waiter.done(run.reply)


def _compared(waiter: Waiter, reply: bytes, outcome: bytes) -> None:
    """Answer a request whose keys were given back, and compared at its level."""
    if is_error(outcome):
        reply = error(f"UNKNOWN {outcome[1:-2].decode().partition(' ')[2]}; this datacenter has the write")
    waiter.done(reply)
