"""Transactions: queue commands after MULTI, check watched keys, and run everything at EXEC.

The coordinator runs the commands on keys as one atomic unit and returns one array. Commands that this node
answers itself (PING, PUBLISH, CLIENT…) run after that has succeeded, so that a refused transaction has no
effect at all, and their replies are inserted.

A command on all keys cannot be a part of that unit, because its keys are on all nodes. One that only lists
them moves to an end, if it can (`listings.py`). A flush divides the transaction: it runs in its turn, between
two units. Up to the last write, each unit checks the watched keys, and tells the next which versions it has
left. If that check or a write fails, nothing more is written.

SELECT applies to the commands queued after it, and to the session once EXEC has run. EVALSHA gets its script
from an earlier SCRIPT LOAD of the transaction, although that runs later. A change of functions that an FCALL
follows runs before the unit of that FCALL. CLIENT CACHING applies to the reads behind it, although it runs
later. CLIENT TRACKING ON cannot, so it invalidates what they have read.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterator
from functools import cached_property, partial, reduce
from hashlib import sha1
from operator import or_
from time import perf_counter
from typing import TYPE_CHECKING, Protocol

from attrs import define, field

from trio_dynomite.access import gate
from trio_dynomite.access.user import Readable
from trio_dynomite.commands.spec import CommandSpec, Lua, Request, Routing
from trio_dynomite.commands.table import lookup
from trio_dynomite.commands.transaction_replies import TransactionReplies
from trio_dynomite.coordinator.multi_key import atomic
from trio_dynomite.coordinator.requests.announcements import of_requests
from trio_dynomite.coordinator.requests.internal_commands import TRANSACTION, VERSIONS
from trio_dynomite.coordinator.requests.versions import versions_in
from trio_dynomite.data.databases import split
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import OK, array, error, is_error, is_failure
from trio_dynomite.server import permission
from trio_dynomite.server.connection.state import ClientState, Transaction
from trio_dynomite.server.deferred import finished_by, intercept
from trio_dynomite.server.listings import Command, Listings, arrange, is_on_keys
from trio_dynomite.server.lua import for_nodes
from trio_dynomite.server.modes import GATED, MULTI
from trio_dynomite.server.names import weight
from trio_dynomite.server.tracking import end_caching, may_read

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.server.connection.connection import Connection, Place
    from trio_dynomite.server.server import Server

_CHANGE_WITHIN = (
    "EXECABORT Transaction discarded because of: functions cannot change between an FCALL and an earlier"
    " FCALL or WATCH; send the FUNCTION command outside the transaction"
)
_CHANGED_BETWEEN = error(
    "SKIPPED a watched key has changed after the first steps of this transaction, which stay; send commands"
    " on all keys outside it"
)
_AFTER_FAILURE = error("SKIPPED an earlier step of this transaction has failed or met a changed key of WATCH")
_NULLS = (b"*-1\r\n", b"_\r\n")


class Executor(Protocol):
    """What EXEC needs of a session."""

    server: Server
    connection: Connection
    state: ClientState

    def execute_queued(self, spec: CommandSpec, args: list[bytes], database: int) -> bytes | None:
        """Run a command that is a step of its own. One on all keys runs in `database`."""

    def readable(self, database: int) -> Readable | None:
        """As in `Session`."""

    def share_for(self, spec: CommandSpec) -> Callable[[ReplicaSet], bool] | None:
        """Return the replica sets that a command on all keys covers; None: all."""


def begin(connection: Connection) -> None:
    """MULTI."""
    connection.state.transaction = Transaction(database=connection.state.database)
    connection.state.modes |= MULTI


def discard(connection: Connection) -> Transaction | None:
    """End the transaction, stop watching, and return what was queued, if anything."""
    transaction, connection.state.transaction = connection.state.transaction, None
    connection.state.modes &= ~MULTI
    unwatch(connection)
    return transaction


def note_versions(state: ClientState, keys: list[bytes], versions: list[int]) -> None:
    """Watch keys that have these versions now."""
    state.watched_weight += weight([key for key in keys if key not in state.watched])
    state.watched.update(zip(keys, versions, strict=True))


def unwatch(connection: Connection) -> None:
    """Stop watching all keys."""
    connection.state.watched.clear()
    connection.lanes.is_watching = False
    connection.state.watched_weight = 0


def run(session: Executor, requests: list[Request], watched: list[tuple[bytes, int]]) -> bytes | None:
    """Run the queued commands. Return the array of replies, or None if it comes later.

    Raises CommandError if they cannot run in their order."""
    if all([is_on_keys(spec) for spec, _ in requests]) and requests:
        if not session.state.modes & GATED:
            databases = [session.state.database] * len(requests)
            return _submit(session, requests, databases, watched, is_tracked=_is_tracked(session))
    elif not requests and not watched:
        return array([])
    return Execution(session, requests, watched).start()


def _is_tracked(session: Executor) -> bool:
    return session.state.tracking is not None and session.state.tracking.remembers


def _submit(
    session: Executor,
    requests: list[Request],
    databases: list[int],
    watched: list[tuple[bytes, int]],
    *,
    is_tracked: bool,
    extended: Callable[[list[Command]], list[Command]] = list,
) -> bytes | None:
    connection = session.connection
    started = perf_counter()
    commands: list[Command] = [
        _for_nodes(session, one, database, shares=not watched)
        for one, database in zip(requests, databases, strict=True)
    ]
    try:
        router = _router_of(session, requests, commands, watched)
    except CommandError as refusal:
        return error(str(refusal))
    submit = partial(atomic.submit_transaction, router, extended(commands), watched, connection)
    if watched and (new := [args for spec, args in requests if session.server.scripts.is_new(spec, args)]):
        submit = partial(finished_by, connection, submit, partial(_share_after, session, new))
    reply = (
        session.server.tracking.submit_transaction(connection, requests, submit) if is_tracked else submit()
    )
    if reply is None:
        connection.unanswered.add_requests(router, requests)
    _count(session, requests, perf_counter() - started)
    return reply


def _router_of(
    session: Executor, requests: list[Request], commands: list[Command], watched: list[tuple[bytes, int]]
) -> Router:
    if not session.server.homes.concern(session.connection):
        return session.server.coordinator.router
    names_of = session.server.homes.names_of
    names = [
        one for spec, args in commands if spec and isinstance(args, list) for one in names_of(spec, args)
    ]
    specs = [TRANSACTION, *[spec for spec, _ in requests]]
    return session.server.homes.router(session.connection, specs, [*names, *[name for name, _ in watched]])


def _share_after(session: Executor, evals: list[list[bytes]], reply: bytes) -> bytes:
    """Give all nodes the new scripts of a transaction that has run, unless a watched key has aborted it."""
    for args in () if reply in _NULLS else evals:
        session.server.scripts.add(args)
    return reply


def _for_nodes(session: Executor, request: Request, database: int, *, shares: bool) -> Command:
    spec, args = request
    try:
        return for_nodes(session.server, session.connection, spec, args, database, shares=shares)
    except CommandError as refusal:
        session.server.statistics.tallies.failed(spec.name, str(refusal))
        return None, error(str(refusal))


def _count(session: Executor, requests: list[Request], seconds: float) -> None:
    """Count and time requests that ran together, each with an equal share."""
    tallies = session.server.statistics.tallies
    tallies.add_together(Counter([spec.name for spec, _ in requests]), seconds)
    if seconds >= tallies.slow_s:
        for spec, args in requests:
            tallies.on_slow(session.state, spec.name, args, seconds / len(requests))


@define(eq=False)
class Execution:
    """A transaction that needs more than one step."""

    session: Executor
    requests: list[Request]
    watched: list[tuple[bytes, int]]
    """The watched keys with the versions that the next step on keys expects."""
    _replies: dict[int, bytes] = field(factory=dict)
    """The replies by index in the transaction."""
    _counted: TransactionReplies = field(factory=TransactionReplies)
    """What the replies of all steps repeat. Within a unit, its primary counts."""
    _failure: bytes = b""
    """The error after which the transaction goes on without writes."""
    _last_read: int = -1
    """The highest index of a read that has run."""
    _listings: Listings = field(factory=Listings)
    _steps: deque[list[int]] = field(factory=deque)
    """The remaining steps: several requests on keys together, any other on its own."""
    _place: Place | None = None
    _databases: list[int] = field(init=False)
    """The database of each request."""
    _tracked_from: int = field(init=False)
    """With OPTIN, the index from which CLIENT CACHING applies. The session forgets it after the first
    wait."""

    @_tracked_from.default
    def _find_caching(self) -> int:
        if _is_tracked(self.session):
            return 0
        names = [spec.name for spec, _ in self.requests]
        return names.index("client|caching") if "client|caching" in names else len(names)

    @cached_property
    def _loads(self) -> dict[bytes, tuple[int, bytes]]:
        """By SHA-1, the index of the first SCRIPT LOAD of a script, and its source."""
        loads = [(at, args[2]) for at, (spec, args) in enumerate(self.requests) if spec.name == "script|load"]
        return {sha1(source).hexdigest().encode(): (at, source) for at, source in reversed(loads)}

    @cached_property
    def _last_write(self) -> int:
        """The highest index of a request that may write keys."""
        specs = enumerate([spec for spec, _ in self.requests])
        return max(
            [at for at, spec in specs if spec.write and spec.routing is not Routing.SESSION], default=-1
        )

    @_databases.default
    def _find_databases(self) -> list[int]:
        return self.session.server.databases.of_each(self.session.state.database, self.requests)

    def _plan(self) -> None:
        server, requests, steps = self.session.server, self.requests, self._steps
        number_of = server.databases.number_of
        if listings := arrange(
            server.coordinator,
            requests,
            self._databases,
            number_of,
            self.session.share_for,
            self.session.readable,
        ):
            self._listings = listings
            steps += _steps_around(requests, listings)
            return
        steps += _steps_of(requests, is_watched=bool(self.watched))
        if self.watched and not (steps and self._are_on_keys(steps[0])):
            steps.appendleft([])

    def _are_on_keys(self, step: list[int]) -> bool:
        return all([is_on_keys(self.requests[at][0]) for at in step])

    def start(self) -> bytes | None:
        """Run it; the reply, or None when it comes later."""
        self._plan()
        reply, kinds = self._go_on(), reduce(or_, [spec.write_kind for spec, _ in self.requests], 0)
        if reply is None:
            self._place = self.session.connection.stall()
            if kinds:
                self.session.connection.unanswered.add(kinds, None)
        elif self._failure:
            self.session.connection.write_failed(kinds, self._failure)
        return reply

    def _go_on(self) -> bytes | None:
        """Step after step; the whole reply, or None when a step has yet to be answered."""
        while self._steps:
            step = self._steps.popleft()
            reply = self._run(step)
            if reply is None:
                return None
            if (ended := self._take(step, reply)) is not None:
                return ended
        end_caching(self.session.connection)
        for at, listing in self._listings.moved.items():
            self._replies[at] = listing.corrected(
                self.session.server.coordinator, self._replies[at], self.session.connection.resp
            )
        return array([self._replies[at] for at in range(len(self.requests))])

    def _run(self, step: list[int]) -> bytes | None:
        def then(reply: bytes) -> None:
            ended = self._take(step, reply)
            if ended is None:
                ended = self._go_on()
            if ended is not None and self._place is not None:
                self._place.failure = self._failure
                self._place.done(ended)

        return intercept(self.session.connection, self._starter(step), then)

    def _starter(self, step: list[int]) -> Callable[[], bytes | None]:
        session, watched, queued = self.session, self.watched, self.requests
        if self._failure and self._needs_earlier_writes(step):
            return lambda: _AFTER_FAILURE
        if not self._are_on_keys(step):
            return lambda: self._refusal(step[0]) or self._execute(step[0])
        for at in list(step):
            if (refusal := self._refusal(at)) is not None:
                self._replies[at] = refusal
                step.remove(at)
        if not (step or watched or self._listings.have_names):
            return lambda: array([])
        databases = [self._databases[at] for at in step]
        requests = [self._with_source(at) if queued[at][0].script is Lua.SHA else queued[at] for at in step]
        submit = partial(_submit, session, requests, databases, watched, is_tracked=self._tracks(step))
        return partial(submit, extended=partial(self._extended, step))

    def _extended(self, step: list[int], commands: list[Command]) -> list[Command]:
        """Add the internal commands whose replies other steps need."""
        if self._listings.moved:
            return self._listings.with_probes(step, commands)
        if self._is_guarded(step) and self._writes(step):
            return [*commands, (VERSIONS, [VERSIONS.name.encode(), *[key for key, _ in self.watched]])]
        return commands

    def _writes(self, step: list[int]) -> bool:
        return any([self.requests[at][0].write or self.requests[at][0].changes_functions for at in step])

    def _is_guarded(self, step: list[int]) -> bool:
        """Whether WATCH must guard a write behind this step."""
        return bool(self.watched) and max(step, default=-1) < self._last_write

    def _needs_earlier_writes(self, step: list[int]) -> bool:
        requests = [self.requests[at] for at in step]
        calls = any([spec.script is Lua.FUNCTION for spec, _ in requests])
        return (
            calls or self._writes(step) or bool(of_requests(self.session.server.coordinator.router, requests))
        )

    def _tracks(self, step: list[int]) -> bool:
        """Whether the reads of a step are remembered: all of them, if the client may cache one."""
        tracking = self.session.state.tracking
        if tracking is None or tracking.prefixes is not None or not step:
            return False
        return tracking.remembers or step[-1] >= self._tracked_from

    def _with_source(self, at: int) -> Request:
        """Return an EVALSHA; as EVAL if its script is yet to be loaded."""
        spec, args = self.requests[at]
        load_at, source = self._loads.get(args[1].lower(), (at, b""))
        if load_at >= at or load_at in self._replies or self._refusal(load_at) is not None:
            return spec, args
        args = [b"eval" if spec.write else b"eval_ro", source, *args[2:]]
        return lookup(args), args

    def _execute(self, at: int) -> bytes | None:
        listing = self._listings.moved.get(at)
        spec, args = self.requests[at] if listing is None else listing.to_run
        return self.session.execute_queued(spec, args, self._databases[at])

    def _refusal(self, at: int) -> bytes | None:
        """Check what the replies repeat, and the permission, which may have changed since it was queued."""
        session = self.session
        if (refusal := self._counted.refusal(*self.requests[at])) is not None:
            return refusal
        if not session.state.modes & GATED:
            return None
        denial = gate.denial(
            session.server.users, session.state.user, *self.requests[at], self._databases[at]
        )
        if denial is None:
            return None
        permission.note(session.connection, denial, permission.IN_MULTI)
        return error(denial.reply_since_queued)

    def _take(self, step: list[int], reply: bytes) -> bytes | None:
        """Note the reply to a step; the reply to the whole when it ends with this one."""
        self._last_read = max([self._last_read, *[at for at in step if may_read(self.requests[at][0])]])
        if len(step) == 1 and not is_on_keys(self.requests[step[0]][0]):
            self._keep(step[0], reply)
            if (listing := self._listings.moved.get(step[0])) and listing.tries_again(reply):
                self._steps.appendleft(step)
            self._note_reply(reply, ends_writes=is_failure(reply) and self._writes(step))
            if reply == OK and self._writes(step):
                self._unwatch_flushed(step[0])
            if reply == OK and self._has_missed_reads(step[0]):
                self.session.server.tracking.invalidate_all(self.session.connection)
            return None
        if is_error(reply) or reply in _NULLS:
            if not self._has_done_something():
                self._steps.clear()
                return reply
            reply = _CHANGED_BETWEEN if reply in _NULLS else reply
            self._replies.update(dict.fromkeys(step, reply))
            self._note_reply(reply, ends_writes=self._writes(step) or bool(self.watched))
            return None
        replies = self._listings.take(elements(reply))
        if len(replies) > len(step):
            versions = zip(self.watched, versions_in(replies.pop()), strict=True)
            self.watched = [(key, version) for (key, _), version in versions]
        elif self._writes(step):
            self.watched = []
        for at, one in zip(step, replies, strict=True):
            self._keep(at, one)
        return None

    def _keep(self, at: int, reply: bytes) -> None:
        self._replies[at] = reply
        self._counted.note(*self.requests[at], len(reply))

    def _note_reply(self, reply: bytes, *, ends_writes: bool) -> None:
        """Count a step's error. Within the array of replies, the session would not see it."""
        self.session.server.statistics.tallies.answered(reply)
        if ends_writes:
            self._failure, self.watched = self._failure or reply, []

    def _unwatch_flushed(self, at: int) -> None:
        """Stop watching the keys of a flush, since it cannot tell which versions it has left."""
        spec = self.requests[at][0]
        if spec.name == "flushdb" and self._is_guarded([at]):
            self.watched = [one for one in self.watched if split(one[0])[0] != self._databases[at]]
        elif not spec.changes_functions:
            self.watched = []

    def _has_missed_reads(self, at: int) -> bool:
        """Whether this is a CLIENT TRACKING, and a read behind it has run already."""
        return self.requests[at][0].name == "client|tracking" and self._last_read > at

    def _has_done_something(self) -> bool:
        done = [self.requests[at][0] for at, reply in self._replies.items() if not is_error(reply)]
        return bool(self._failure) or not all(map(_only_reads, done))


def _only_reads(spec: CommandSpec) -> bool:
    return not spec.write and spec.routing is not Routing.SESSION


def _steps_around(requests: list[Request], listings: Listings) -> list[list[int]]:
    """Return the steps of a transaction with one unit. That checks the watched keys, even if it is empty."""
    first = {at: None for at, listing in listings.moved.items() if listing.is_first}
    unit = [at for at, (spec, _) in enumerate(requests) if is_on_keys(spec)]
    after = [[at] for at, (spec, _) in enumerate(requests) if not (is_on_keys(spec) or at in first)]
    return [*[[at] for at in first], unit, *after]


def _steps_of(requests: list[Request], *, is_watched: bool) -> Iterator[list[int]]:
    """Divide a transaction into steps: the requests on keys up to the next command on all keys, then the
    others. FUNCTION commands go first if an FCALL depends on them.

    Raises CommandError if that would change what an earlier FCALL runs, or precede the check of WATCH."""
    together: list[int] = []
    after: list[int] = []
    has_change, is_bound = False, is_watched
    for at, (spec, _) in enumerate(requests):
        if spec.routing is Routing.KEYSPACE and is_watched and not (spec.write or has_change):
            yield from _both(together, [])  # the others wait, since WATCH may still abort it
            yield [at]
            together, is_bound = [], False
        elif spec.routing is Routing.KEYSPACE:
            if is_watched and not together:
                yield []  # it checks the watched keys
            yield from _both(together, after)
            yield [at]
            together, after, has_change, is_bound = [], [], False, False
        elif spec.routing is Routing.SESSION:
            after.append(at)
            has_change |= spec.changes_functions
        else:
            together.append(at)
            if spec.script is Lua.FUNCTION:
                if has_change:
                    if is_bound:
                        raise CommandError(_CHANGE_WITHIN)
                    first = {one: None for one in after if requests[one][0].container == "function"}
                    yield from _both([], list(first))
                    after = [one for one in after if one not in first]
                has_change, is_bound = False, True
    yield from _both(together, after)


def _both(together: list[int], after: list[int]) -> Iterator[list[int]]:
    if together:
        yield together
    for at in after:
        yield [at]
