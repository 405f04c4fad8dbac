"""A session: parse and run the commands of one client of Redis.

Most replies are there at once and leave together. The others take a place in the queue of its `Connection`.
"""

import re
from collections.abc import Callable, Mapping
from functools import partial
from itertools import takewhile
from time import perf_counter
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.access import gate
from trio_dynomite.access.user import Readable
from trio_dynomite.commands.spec import CommandSpec, Gather, Lists, Routing
from trio_dynomite.commands.table import find, lookup
from trio_dynomite.coordinator.all_keys import keyspace_commands
from trio_dynomite.coordinator.forwarding.parts import keys_here
from trio_dynomite.coordinator.requests.internal_commands import uses_of
from trio_dynomite.coordinator.requests.pipelines import Hindrance, Request, of_many_jobs, run_as_one
from trio_dynomite.data.databases import MARK, name_of, prefix_of
from trio_dynomite.data.uses import Uses
from trio_dynomite.errors import CommandError, ProtocolError, TooMuchInputError, UnreadableError
from trio_dynomite.model import Level
from trio_dynomite.protocol import replies
from trio_dynomite.protocol.calls import AskUse
from trio_dynomite.protocol.foreign import ForeignProtocolError
from trio_dynomite.protocol.replies import is_failure
from trio_dynomite.server import (
    current_functions,
    failures,
    guards,
    key_uses,
    libraries,
    permission,
    transaction,
)
from trio_dynomite.server.connection.connection import TURN_BYTES, Connection, Place
from trio_dynomite.server.deferred import intercept, reply_of
from trio_dynomite.server.lua import for_nodes
from trio_dynomite.server.modes import GATED, MONITORED, MULTI, PAUSED, QUIET, SUBSCRIBED, TRACKING
from trio_dynomite.server.requests import Limits, RequestReader

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.native.clients import Client
    from trio_dynomite.server.connection.state import ClientState
    from trio_dynomite.server.server import Server

_CORE_MODES = GATED | MULTI | SUBSCRIBED | TRACKING
"""The modes that the native core knows (`native/modes.pxi`)."""
_ERROR = ord("-")
_SHORT = 32
"""Shorter replies are no errors of the cluster, and are not counted: the 64 KB of commands that a turn reads
cannot make too many of them."""
_find_end_of_transaction = re.compile(rb"\*1\r\n\$(?:4\r\nexec|7\r\ndiscard)\r\n", re.IGNORECASE).search


@define(eq=False, repr=False)
class Session:
    """The `Runner` of a client of Redis."""

    answers: Mapping[str, Callable[[Session, list[bytes]], bytes | None]]
    """The commands on the node itself, by name (`answers/table.py`)."""
    server: Server
    connection: Connection
    state: ClientState = field(init=False)
    reader: RequestReader = field(init=False)
    is_muted: bool = False
    """CLIENT REPLY OFF."""
    skip_replies: int = 0
    """CLIENT REPLY SKIP: this many replies are not sent."""
    is_executing: bool = False
    """Its command is one of those that EXEC runs, and may not take its time."""
    hindrance: Hindrance | None = None
    """It decides whether its delayed commands run as a transaction."""
    _has_failure: bool = False
    """Whether an error of the cluster is among the immediate replies that are not sent yet."""

    def __attrs_post_init__(self) -> None:
        self.state, self.reader = self.connection.state, RequestReader(self.server.limits)

    def send_failures(self, data: bytes, *, is_immediate: bool = False) -> None:
        """As in `Runner`, by the rules of `failures.py`. `is_immediate`: the replies had no places."""
        if self.state.replication or libraries.is_ours(self.state.library):
            self.connection.pipe.write(data)
            return
        would_repeat = data.startswith(failures.REFUSED) and libraries.repeats_pipelines(
            self.state.library, self.connection.resp
        )
        if would_repeat and self._may_write_behind(data, is_immediate=is_immediate):
            data = failures.as_timeout(data)
            self.server.statistics.tallies.reworded("NOREPLICAS", "TIMEOUT")
        may_close = self.server.settings.consistency.close_on_unknown and failures.UNKNOWN in data
        if known := failures.before_unknown(data) if may_close else data:
            self.connection.pipe.write(known)
        if len(known) < len(data):
            self.connection.hang_up()

    def _may_write_behind(self, data: bytes, *, is_immediate: bool) -> bool:
        """Whether a request behind the first one that `data` answers may have written, or may still write."""
        connection = self.connection
        can_write = connection.write_level is Level.DC_ONE or not self.server.majority.is_lost
        if is_immediate and not can_write:
            return False
        begun = [
            data,
            *[place.reply for place in connection.queue if place.requests and place.reading is None],
        ]
        if any(reply is None or failures.may_have_written(reply) for reply in begun):
            return True
        is_in_core = connection.client is not None and connection.client.has_input()
        has_bytes = (
            is_in_core
            or self.reader.is_within
            or (connection.input is not None and connection.input.marked > 0)
        )
        specs = filter(None, map(find, connection.backlog))
        return can_write and (has_bytes or any(spec.write for spec in specs))

    def describe(self, client: Client) -> None:
        """Tell the native core the options of its requests."""
        connection, state = self.connection, self.state
        assert connection.shared.native is not None
        client.read_level, client.write_level = connection.read_level, connection.write_level
        client.resp, client.until_ms = connection.resp, connection.lanes.until_ms
        client.prefix = prefix_of(state.database) if state.database else None
        client.rights = (
            None if state.user.is_all else connection.shared.native.rights_of(state.user, state.database)
        )
        self.describe_modes(client)

    def describe_modes(self, client: Client) -> None:
        """Tell the native core its modes."""
        state = self.state
        tracking, table = state.tracking, self.server.tracking
        client.is_watching = self.connection.lanes.is_watching
        client.is_queueing = state.transaction is not None
        client.has_written_abroad = bool(state.written_abroad)
        client.is_subscribed, client.is_tracking = bool(state.modes & SUBSCRIBED), tracking is not None
        client.remember = (
            partial(table.remember_keys, self.connection) if tracking and tracking.remembers else None
        )

    def requests_in(self, data: bytes) -> list[list[bytes]]:
        """Parse requests that the native core has run."""
        return RequestReader(Limits()).feed(data)

    def parse(self, data: bytes) -> None:
        """Run the commands in bytes that the native core has not taken."""
        connection, state = self.connection, self.state
        mistake: ProtocolError | None = None
        if state.modes & GATED and permission.leaves_too_much_unread(connection):
            connection.pipe.close("it has not logged in and does not read its replies")
            return
        try:
            commands = self.reader.feed(data)
        except ProtocolError as error:
            commands, mistake = getattr(error, "commands_before", []), error
        if (skipping := connection.skipping) is not None and skipping.has_bytes:
            skipping.has_bytes = False
            skipping.requests = len(connection.backlog) + len(commands) + self.reader.is_within
        if commands:
            self._run_all(commands, len(data))
        if mistake is None and state.modes & GATED:
            mistake = permission.announces_too_much(connection, self.reader.announced)
        if mistake is not None and not connection.is_closing:
            self.server.note_mistake(state.address, mistake)
            if isinstance(mistake, TooMuchInputError):
                self.reader = RequestReader(self.reader.limits)
            if isinstance(mistake, ForeignProtocolError):
                connection.end_in_error(b"")
            else:
                self.server.statistics.tallies.gave_error("ERR")
                connection.end_in_error(replies.error(f"ERR Protocol error: {mistake}"))
        connection.review_reserve()

    @property
    def is_plain(self) -> bool:
        """Whether the native core may run its next request: none is pending, and no mode needs Python."""
        needs_python = (self.state.modes and self._needs_python) or self.server.homes.takes_all_writes(
            self.connection
        )
        return not (needs_python or self.connection.is_busy or self.reader.is_within)

    @property
    def _needs_python(self) -> bool:
        state = self.state
        if state.modes & ~_CORE_MODES or state.user is self.server.users.stranger:
            return True
        return state.tracking is not None and (state.tracking.no_loop or state.tracking.caching is not None)

    @property
    def is_within(self) -> bool:
        """As in `Runner`."""
        return self.reader.is_within

    @property
    def unfinished(self) -> tuple[int, int]:
        """As in `Runner`."""
        return self.reader.unfinished

    def take_start(self, most: int) -> bytes:
        """As in `Runner`."""
        return self.reader.take_start(most)

    def end_of_transaction(self, data: bytes) -> int:
        """As in `Runner`."""
        if self.state.transaction is None or self.connection.skipping or self.connection.backlog.is_put_off:
            return 0
        found = _find_end_of_transaction(data)
        return 0 if found is None else found.end()

    @property
    def is_late(self) -> bool:
        """Whether the deadline that the client has set for its writes has passed."""
        return self.connection.lanes.until_ms <= self.server.coordinator.turn.steady_ms

    def _run_all(self, commands: list[list[bytes]], size: int) -> None:
        self.state.last_active_s = self.server.coordinator.turn.mono_s
        self.state.commands += len(commands)
        self.server.statistics.commands += len(commands)
        if not self.connection.backlog.is_put_off:
            self.hindrance = None
        self.connection.run_or_wait(commands, size)

    def needs_of(self, commands: list[list[bytes]]) -> tuple[list[bytes], Uses, bool]:
        """As in `Runner`."""
        coordinator, specs = self.server.coordinator, filter(None, map(find, commands))
        if self.state.user is self.server.users.stranger:
            return [], (), False
        names = [
            name for args in commands for name in keys_here(coordinator.router, args, self.state.database)
        ]
        writes = coordinator.store.is_congested and any([guards.writes(self.state, spec) for spec in specs])
        return names, uses_of(commands, self.state.database), writes

    def run_ready(self, commands: list[list[bytes]]) -> None:
        """As in `Runner`."""
        connection, executor = self.connection, self.server.coordinator.executor
        self.state.last_active_s = self.server.coordinator.turn.mono_s  # they may have been delayed
        would_wait = len(commands) > 1 and (self.hindrance or self.server.homes.concern(connection))
        if would_wait and run_as_one(self, connection, commands):
            return
        out: list[bytes] = []
        size, before = 0, executor.made
        for number, args in enumerate(commands):
            if (waits_for := self._must_wait_for(args)) is not None:
                connection.put_off(len(commands) - number, waits_for)
                break
            reply = self.run(args) if self.state.transaction is None else self._run_within(args, out)
            if reply is not None:
                if connection.queue:
                    connection.queue.append(Place(connection, reply))
                else:
                    out.append(reply)
                if len(reply) > _SHORT:
                    self._note_long_reply(reply)
                    size += len(reply)
            has_made_much = size > TURN_BYTES or executor.made - before > TURN_BYTES
            if has_made_much or (reply is None and connection.must_stop):
                connection.put_off(len(commands) - number - 1)
                break
            if connection.is_closing:
                break
        self._send_replies(out)
        connection.count_run(executor.made - before)

    def for_transaction(self, commands: list[list[bytes]]) -> list[Request]:
        """As in `pipelines.Client`."""
        connection = self.connection
        server = self.server
        if (
            self.state.modes & ~GATED
            or server.connections.modes & MONITORED
            or self.is_late
            or connection.lanes.is_watching
        ):
            return []
        if server.homes.concern(connection):
            requests = server.homes.together(connection, commands)
        else:  # at DC_ONE, a write must not depend on a majority
            may_lock = server.coordinator.router.locks and connection.write_level is Level.DC_QUORUM
            requests = of_many_jobs(commands) if may_lock else []
        return [] if connection is server.functions.late else [*takewhile(self._may_run_now, requests)]

    def _may_run_now(self, request: Request) -> bool:
        if request[0].data_type is not None and self.server.coordinator.roster.types.refusal:
            return False
        if self.state.modes & GATED and permission.refusal(self.connection, *request) is not None:
            return False
        return bool(self.connection.queue) or self._must_wait_for(request[1]) is None

    def transact(self, requests: list[Request], then: Callable[[bytes], None]) -> bytes | None:
        """As in `pipelines.Client`."""
        self.state.last_command = requests[-1][0].name
        return intercept(self.connection, partial(transaction.run, self, requests, []), then)

    def _run_within(self, args: list[bytes], out: list[bytes]) -> bytes | None:
        """Run a command after MULTI. `out` has the replies before it that are not sent yet."""
        connection = self.connection
        queued = self.state.transaction
        if queued is not None and queued.is_long() and args[0].lower() == b"exec":
            self._send_replies(out)
            out.clear()
            if connection.spend_reserve(len(queued.requests)) and not (
                connection.queue or self.state.modes & QUIET
            ):
                connection.stretch()
        return self.run(args)

    def _note_long_reply(self, reply: bytes) -> None:
        """Count an immediate reply, and look for an error of the cluster."""
        connection = self.connection
        if connection.queue:
            connection.postponed.hold(connection.queue[-1], len(reply))
        if reply[0] != _ERROR:
            return
        self.server.statistics.tallies.answered(reply)
        if not is_failure(reply):
            return
        if connection.queue and connection.queue[-1].reply is reply:
            connection.queue[-1].failure = reply
        else:
            self._has_failure = True

    def _send_replies(self, out: list[bytes]) -> None:
        """Send the replies that were there immediately."""
        connection = self.connection
        if out:
            if self.state.transaction is not None:
                connection.keep_reserve()
            self.server.statistics.durations.answered += len(out)
            data = out[0] if len(out) == 1 else b"".join(out)
            if self._has_failure:
                self._has_failure = False
                self.send_failures(data, is_immediate=True)
            else:
                connection.pipe.write(data)
        if connection.is_closing:
            connection.end()

    def run(self, args: list[bytes]) -> bytes | None:
        """Run any command; its reply, or None when a place in the queue was taken for it."""
        connection, state = self.connection, self.state
        if connection.skipping is not None:
            connection.count_skipping(connection.skipping)
        modes = state.modes | self.server.connections.modes
        try:
            spec = lookup(args)
        except CommandError as error:
            return self._unless_muted(guards.refuse_malformed(connection, args, str(error)))
        if spec.data_type is not None and (why := self.server.coordinator.roster.types.refusal):
            return self._unless_muted(guards.refuse_malformed(connection, args, why))
        kinds = guards.writes(state, spec) if spec.write or spec.runs_queue else 0
        if kinds and self.is_late:
            connection.write_failed(kinds, replies.error(guards.LATE))
            return self._unless_muted(guards.refuse(connection, spec, guards.LATE))
        if not modes:
            reply = self.execute(spec, args)
            if kinds:
                self._follow_write(kinds, reply)
            # It may have been CLIENT REPLY.
            return self._unless_muted(reply) if state.modes & QUIET else reply
        pushed = connection.pushed = []
        reply = guards.stands_in_the_way(self.server, connection, spec, args, modes)
        if reply is None:
            is_late = spec.runs_queue and state.transaction is not None and not state.transaction.is_dirty
            if modes & MONITORED and not is_late:  # EXEC is shown after what it runs
                self.server.monitors.show(
                    state.address, spec, args, self.server.databases.after(state.database, spec, args)
                )
            execute = self._execute_tracked if modes & TRACKING else self.execute
            reply = connection.apart(partial(execute, spec, args)) if modes & QUIET else execute(spec, args)
            if kinds:
                self._follow_write(kinds, reply)
        if state.modes & QUIET and not spec.subscribes:  # CLIENT REPLY does not turn off messages
            reply = self._unless_muted(reply)
        connection.pushed = None
        return connection.with_messages(reply, pushed) if pushed else reply

    def _follow_write(self, kinds: int, reply: bytes | None) -> None:
        """Find out, now or with its reply, whether a write has failed."""
        if reply is None:
            self.connection.queue[-1].writes = True
        elif is_failure(reply):
            self.connection.write_failed(kinds, reply)

    def execute(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Run a command that nothing stands in the way of; count and time it."""
        connection, state = self.connection, self.state
        state.last_command = spec.name
        if connection is self.server.functions.late and (
            refusal := self.server.functions.refusal(connection, spec, args)
        ):
            return guards.refuse(connection, spec, refusal)
        tallies, started = self.server.statistics.tallies, perf_counter()
        errors = tallies.error_replies
        if spec.routing is Routing.SESSION:
            reply = self._answer(spec, args)
        else:
            readable = None
            if spec.routing is Routing.KEYSPACE:
                connection.share, readable = self.share_for(spec), self.readable(state.database)
            router: Router = self.server.coordinator.router
            if readable is not None and not spec.write:
                reply = keyspace_commands.submit(
                    self.server.coordinator.walker, spec, args, connection, readable
                )
            elif spec.tells_usage and self.server.coordinator.keyspace.accesses is not None:
                reply = reply_of(connection, partial(self._ask_for_uses, spec, args))
            elif (
                state.database
                or spec.script
                or spec.with_names
                or max(args) >= MARK
                or self.server.homes.concern(connection)
            ):
                router, reply = self._submit_changed(spec, args)
            else:
                reply = router.submit(spec, args, connection)
            if reply is None and spec.blocking is not None:
                state.last_blocking = spec, args
            if reply is None and spec.write:
                connection.unanswered.add_requests(router, [(spec, args)])
        if reply and reply[0] == _ERROR and tallies.error_replies == errors:  # routing has refused it
            tallies.gave_error(replies.text_of(reply[1:-2]))
        tallies.ran(state, spec.name, args, perf_counter() - started)
        return reply

    def execute_queued(self, spec: CommandSpec, args: list[bytes], database: int) -> bytes | None:
        """As in `transaction.Executor`."""
        selected = self.state.database
        if spec.routing is Routing.KEYSPACE:
            self.state.database = database
        self.is_executing = True
        reply = self.execute(spec, args)
        self.is_executing = False
        if spec.routing is Routing.KEYSPACE:
            self.state.database = selected
        return reply

    def note_blocked(self, spec: CommandSpec, args: list[bytes], replica_set: ReplicaSet) -> None:
        """Wait for a blocking command that the native core has begun, and that has just taken a place."""
        self.state.last_blocking = spec, args
        self.connection.unanswered.add(spec.write_kind, replica_set)
        self._follow_write(spec.write_kind, None)
        self.connection.put_off(0)

    def readable(self, database: int) -> Readable | None:
        """Return the keys that this session may list; None: all."""
        return gate.readable(self.server.users, self.state.user, database)

    def share_for(self, spec: CommandSpec) -> Callable[[ReplicaSet], bool] | None:
        """Return the replica sets that a command on all keys covers; None: all."""
        if self.state.is_at_shard_port:
            return self.server.shares.for_command(spec, self.state.created_s)
        if (
            self.state.is_readonly
            and spec.lists is Lists.PAGE
            and libraries.scans_replicas(self.state.library, self.connection.resp)
        ):
            return self.server.shares.as_replica()
        return None

    def _submit_changed(self, spec: CommandSpec, args: list[bytes]) -> tuple[Router, bytes | None]:
        connection = self.connection
        try:
            named, words = for_nodes(self.server, connection, spec, args, self.state.database)
            router = self.server.homes.router(connection, [spec], self.server.homes.names_of(named, words))
        except CommandError as refusal:
            self.server.statistics.tallies.failed(spec.name, str(refusal))
            return self.server.coordinator.router, replies.error(str(refusal))
        return router, router.submit(named, words, connection)

    def _ask_for_uses(self, spec: CommandSpec, args: list[bytes], done: Callable[[bytes], None]) -> None:
        call = AskUse(name_of(self.state.database, args[2]), spec.name == key_uses.FREQ)
        then = partial(key_uses.ask_replicas, self.server.coordinator, call, done)
        if (
            reply := intercept(self.connection, lambda: self._submit_changed(spec, args)[1], then)
        ) is not None:
            then(reply)

    def _execute_tracked(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        table = self.server.tracking
        mark = table.runs(self.connection, spec, args)
        reply = self.execute(spec, args)
        table.ran(self.connection, spec, args, mark, is_answered=reply is not None)
        return reply

    def _answer(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        if spec.handler is not None:
            return self.server.coordinator.executor.execute(spec, args, self.connection.resp)
        self.server.catch_up()
        try:
            return self.answers[spec.name](self, args)
        except CommandError as error:
            self.server.statistics.tallies.failed(spec.name, str(error))
            return replies.error(str(error))
        except UnreadableError as error:
            return self.server.coordinator.executor.report_bug(spec.name, error)

    def _unless_muted(self, reply: bytes | None) -> bytes | None:
        """CLIENT REPLY OFF and SKIP: the command runs, its reply is an empty one."""
        if self.is_muted or self.skip_replies:
            self.skip_replies = max(0, self.skip_replies - 1)
            if not self.is_muted and not self.skip_replies:
                self.state.modes &= ~QUIET
            if reply is None:
                self.connection.queue[-1].is_unheard = True
                self.connection.queue[-1].batch = None
                return None
            self.server.statistics.tallies.answered(reply)
            return b""
        return reply

    def _must_wait_for(self, args: list[bytes]) -> Callable[[], object] | None:
        """What must be answered before this command, so that replies are as if commands ran in order."""
        connection, state = self.connection, self.state
        pause = self.server.pause
        if self.server.connections.modes & PAUSED:
            spec = find(args)
            # One that will be refused need not wait.
            if spec is not None and spec.takes(len(args)) and pause.holds(connection, spec, args):
                held = spec
                return lambda: pause.holds(connection, held, args)
        if self.server.homes.may_hold and (move := self.server.homes.hold(connection, self._names_in(args))):
            return move
        locks = self.server.coordinator.router.locks if connection.lanes.joints else None
        if locks and not locks.spanning.may_follow(connection.lanes, find(args)):
            return lambda: connection.lanes.joints
        if connection.unanswered.kinds and connection.queue and self._announces_too_early(args):
            self.hindrance = self.hindrance or Hindrance.EARLIER_WRITES
            return connection.has_places
        if connection.lanes or connection.pending_reads or (connection.queue and connection.is_fetched_for):
            spec = find(args)
            if spec is None:
                return None
            writes, spreads = spec.write, spec.covers_all_keys
            if spec.runs_queue and state.transaction is not None:
                writes, spreads = bool(state.transaction.writes), state.transaction.spreads
            if spreads and connection.is_fetched_for and connection.is_waiting:
                return lambda: connection.is_waiting
            is_apart = spreads or spec.gather is not Gather.NO or spec.blocking is not None
            waits_for_replicas = spec.routing is Routing.SESSION and "blocking" in spec.flags
            if (is_apart or waits_for_replicas) and connection.lanes.are_busy:
                return lambda: connection.lanes.are_busy
            if writes and connection.pending_reads:
                return lambda: connection.pending_reads
        word = args[0].lower()
        if word in current_functions.COMMANDS and self.server.functions.holds(connection, args):
            return lambda: self.server.functions.has(connection)
        if (outflow := self.server.connections.outflow).is_crowded and not self._has_room_for(args):
            return lambda: outflow.holds(connection)
        return None

    def _has_room_for(self, args: list[bytes]) -> bool:
        spec, queued = find(args), self.state.transaction
        if spec is None or not spec.takes(len(args)) or (queued is not None and not spec.runs_queue):
            return True
        requests = [args] if queued is None else [words for _, words in queued.requests]
        return self.connection.has_room_for(requests, self.state.database, self.connection.go_on)

    def _names_in(self, args: list[bytes]) -> list[bytes] | None:
        """Return the names of the keys that a command uses now; None if it does not name them all."""
        spec, queued = find(args), self.state.transaction
        if spec is None or not spec.takes(len(args)) or (queued is not None and not spec.runs_queue):
            return []
        requests = [(spec, args)] if queued is None else queued.requests
        if any(
            [
                one.with_names or one.more_keys or (one.script is not None and not one.keys(words))
                for one, words in requests
            ]
        ):
            return None
        each = zip(requests, self.server.databases.of_each(self.state.database, requests), strict=True)
        names = [name_of(database, key) for (one, words), database in each for key in one.keys(words)]
        return names if queued is None else [*names, *self.state.watched]

    def _announces_too_early(self, args: list[bytes]) -> bool:
        """Whether a command is a push or a message that would overtake earlier writes."""
        connection, state = self.connection, self.state
        spec = find(args)
        if spec is None or not spec.takes(len(args)):
            return False
        locks = self.server.coordinator.router.locks
        if locks and locks.spanning.are_at_txn_coordinator(connection.lanes, len(connection.queue)):
            return False
        if state.transaction is not None and not spec.runs_queue:
            return False
        requests = [(spec, args)] if state.transaction is None else state.transaction.requests
        return connection.unanswered.hold_requests(
            self.server.homes.likely_router(connection, requests), requests
        )

    def forget(self) -> None:
        """As in `Runner`."""
        self.server.forget(self.connection)
