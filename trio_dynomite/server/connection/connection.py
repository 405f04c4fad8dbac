"""A client's connection: run its requests in order, and send replies and messages in order.

Commands are delayed while they must wait, too many replies are pending, or the client does not read.
Meanwhile the server reads little or nothing from it, so that it takes no memory. A reply that waits for
another node takes a place in the queue, and later ones wait behind it.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from attrs import define, field

from trio_dynomite.commands.memcached.specs import shown_as
from trio_dynomite.commands.repeats import LIGHT_BYTES
from trio_dynomite.coordinator.forwarding.waiting_groups import expected_bytes
from trio_dynomite.coordinator.requests.announcements import Unanswered, refusal_after
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.requests.postponed import UNWANTED, Postponed
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import UnreadableError
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.pipe import Lost, Pipe
from trio_dynomite.protocol.replies import OK, QUEUED, is_failure
from trio_dynomite.server.connection.backlog import Backlog, Condition
from trio_dynomite.server.connection.intake import Intake
from trio_dynomite.server.connection.outflow import Outflow
from trio_dynomite.server.connection.output import DEFAULT_LIMITS, OutputLimit, class_of
from trio_dynomite.server.connection.reserve import Reserve
from trio_dynomite.server.connection.skipping import Input, Skipping
from trio_dynomite.server.modes import ABANDONED, GATED, PAUSED, SKIPPING

if TYPE_CHECKING:
    from trio_dynomite.access.user import User
    from trio_dynomite.access.users import Users
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.data.uses import Uses
    from trio_dynomite.model import Level
    from trio_dynomite.native.clients import Client, Rights
    from trio_dynomite.server.connection.state import ClientState
    from trio_dynomite.server.statistics.clients import Statistics

QUEUE_MAX = 2_000
"""Replies that a client may wait for; beyond, its next commands wait until some have come."""
TURN_BYTES = 1 << 20
"""After this many bytes of replies, a client's other commands wait for the next turn, so that other clients
are served."""
STREAM_BYTES = 1 << 12
"""A client that sends this much at once may not pause before its last request."""
_AHEAD = 64
"""Commands whose records are fetched from the disk together."""
BACKLOG_BYTES = 1 << 20
"""The bytes that are read from a client during a blocking command."""
_HALF_CLOSE_S = 0.25
"""A client that closes later than this after a blocking command has given up, and must take nothing."""


class Runner(Protocol):
    """What a connection needs of its session. Each protocol parses and runs its own commands."""

    connection: Connection
    state: ClientState

    @property
    def is_plain(self) -> bool:
        """Whether the native core may run its next request."""

    @property
    def is_within(self) -> bool:
        """Whether it has read a part of a request."""

    @property
    def unfinished(self) -> tuple[int, int]:
        """The received bytes of its incomplete request, and its size as far as it is known."""

    def parse(self, data: bytes) -> None:
        """Pass the commands in bytes that the native core has not taken to `run_or_wait`."""

    def take_start(self, most: int) -> bytes:
        """Take the beginning of an incomplete request out of the reader, unless it is larger than `most`."""

    def end_of_transaction(self, data: bytes) -> int:
        """Return where a transaction that Python is reading seems to end in these bytes; 0 if none does."""

    def describe(self, client: Client) -> None:
        """Tell the native core the options of its requests."""

    def needs_of(self, commands: list[Any]) -> tuple[list[bytes], Uses, bool]:
        """Return the records and elements that these commands need on this node, and whether any writes."""

    def run_ready(self, commands: list[Any]) -> None:
        """Run commands from the backlog in their order, and `put_off` those that are left."""

    def send_failures(self, data: bytes) -> None:
        """Send whole replies, among which may be errors of the cluster. The native core calls it, too."""

    def forget(self) -> None:
        """Clean up after the end of the connection."""


class Native(Protocol):
    """What clients need of the native core (`native.py`)."""

    on_items: Callable[[bytes, int], None]

    def admit(self, connection: Connection) -> None:
        """Take a part in serving a new client."""

    def received(self, connection: Connection, client: Client, data: bytes) -> None:
        """Run the requests in bytes that Python has read."""

    def offer(self, connection: Connection, client: Client) -> None:
        """Serve a client after this turn, if Python has nothing more to do for it."""

    def push(self, client: Client, message: bytes) -> bool:
        """Send a message, if the core has the client's socket."""

    def rights_of(self, user: User, database: int) -> Rights:
        """Return what a limited user may do in a database."""

    def held(self, name: bytes) -> tuple[int, int] | None:
        """As `Held` in `forwarding/waiting_groups.py`."""

    def catch_up(self) -> None:
        """Count what the core has run."""


def _fail(error: Exception) -> None:
    raise error


@define(eq=False, repr=False)
class Connections:
    """The connections of one node, and what they share."""

    coordinator: Coordinator
    statistics: Statistics
    users: Users
    output_max: int
    """What a client may leave unread: `limits.client_output`, or less (`network/hub/unread.py`)."""
    by_id: dict[int, Connection] = field(factory=dict)
    of_redis: dict[int, Connection] = field(factory=dict)
    """Those that speak Redis's protocol. Use it only for what the others lack, such as subscriptions."""
    touched: list[Connection] = field(factory=list)
    """Those for which replies have come in this turn."""
    abandoned: dict[Connection, None] = field(factory=dict)
    """Those that run the last commands of a client that has left."""
    paused: dict[Connection, None] = field(factory=dict)
    """Those whose next command waits for the end of CLIENT PAUSE."""
    full: dict[Connection, None] = field(factory=dict)
    """Those that wait for room for replies."""
    intake: Intake = field(factory=Intake)
    outflow: Outflow = field(init=False)
    modes: int = 0
    """What makes the commands of all take the long path (`modes.py`)."""
    pushes_limits: Mapping[str, OutputLimit] = DEFAULT_LIMITS
    """How much a client may leave unread of what it is sent unasked, by Redis's class of client."""
    native: Native | None = None
    on_error: Callable[[Exception], None] = _fail
    """Called with an exception from a client's request. Its connection is closed, and the turn continues."""

    def __attrs_post_init__(self) -> None:
        self.outflow = Outflow(self.coordinator.turn)

    def end(self) -> None:
        """The turn is over: send the replies that have come, and close those that have nothing to do."""
        while self.touched:
            touched, self.touched = self.touched, []
            for connection in touched:
                connection.drain()
        if self.abandoned:
            for done in [one for one in self.abandoned if not one.has_commands]:
                done.pipe.close()

    def tick(self) -> None:
        """Let those go on that have room by now. So none depends on being told."""
        self.intake.tick(self.coordinator.turn.mono_s)
        full, self.full = self.full, {}
        for connection in full:
            connection.go_on()


@define(eq=False)
class _Nowhere:
    """The pipe of a session whose client has left."""

    close_session: Callable[[str], None]
    unsent: int = 0

    def write(self, data: bytes) -> None:
        """Drop a reply."""

    def close(self, reason: str = "closed here") -> None:
        """End the session."""
        self.close_session(reason)

    def close_when_sent(self) -> None:
        """End the session."""
        self.close()

    def hold(self, held: bool) -> None:
        """Do nothing: there is no input."""


@define(eq=False, repr=False)
class Connection:
    """One client's requests and replies. It is their `Caller`, so it has the options that go with each."""

    shared: Connections
    pipe: Pipe
    state: ClientState
    read_level: Level
    write_level: Level
    resp: int = 2
    session: Runner = field(init=False)
    client: Client | None = None
    """The client in the native core, if there is one."""
    input: Input | None = None
    """Its socket, if it has one."""
    stretch: Callable[[], None] = lambda: None
    """Lets its socket send the unsent replies slowly, until the next one (`network/hub/trickle.py`)."""
    has_unread: Callable[[], bool] = lambda: False
    """Whether its socket has bytes of requests that were not read yet."""
    is_closing: bool = False
    backlog: Backlog = field(factory=Backlog)
    _last_words: bytes | None = None
    """The error that ends the connection after all earlier replies."""
    stalled: Place | None = None
    """Nothing more is run until this has its reply."""
    skipping: Skipping | None = None
    """Set in the mode SKIPPING."""
    queue: deque[Place] = field(factory=deque)
    lanes: Lanes = field(factory=Lanes)
    """This client's requests to other nodes, in order."""
    pending_reads: dict[ReplicaSet, int] = field(factory=dict)
    """Replica sets on which reads are unanswered: a later write waits, so that they cannot see it."""
    unanswered: Unanswered = field(factory=Unanswered)
    """The writes in the queue, for which pushes and messages wait."""
    share: Callable[[ReplicaSet], bool] | None = None
    """The replica sets that its latest command on all keys covers; None: all."""
    pushed: list[bytes] | None = None
    """Messages to this client from the command that it runs: they follow its reply."""
    too_slow_since_s: float = 0.0
    """Since when more messages than the soft limit wait to be read; 0: they do not."""
    _waits_for_store: bool = False
    _endless: Place | None = None
    """The last place whose reply had no deadline."""
    _streams: bool = False
    """Whether Python has run a long piece of the client's bytes, and the native core is to get the next."""
    _keeps_back: bool = False
    """Whether the core has bytes that wait for the delayed commands."""
    _is_touched: bool = False
    _is_apart: bool = False
    """The reply of the running command must have a place of its own."""
    _queued_pushes: int = 0
    """Bytes of messages in the queue, until it is empty again."""
    request_id: ClassVar[None] = None

    def __attrs_post_init__(self) -> None:
        self.lanes.postponed = Postponed(self.touch)

    @property
    def postponed(self) -> Postponed:
        """Its requests that wait for room."""
        assert self.lanes.postponed is not None
        return self.lanes.postponed

    @property
    def database(self) -> int:
        """As in `Caller`."""
        return self.state.database

    def enter(self, user: User) -> None:
        """From now on it is `user`'s."""
        self.state.user = user
        self.state.modes = self.state.modes & ~GATED if user.is_all else self.state.modes | GATED
        self.leave_core()

    def set_levels(self, read: Level, write: Level, *, are_chosen: bool = False) -> None:
        """Change its consistency levels. `are_chosen`: by the client, and not as the node's defaults."""
        self.read_level, self.write_level, self.state.levels_chosen = read, write, are_chosen
        self.leave_core()

    def leave_core(self) -> None:
        """Let Python see its next request, because the native core has outdated options."""
        if self.client is not None:
            self.client.is_free = False

    # Requests

    def received(self, data: bytes) -> None:
        """Run every command in bytes from the client."""
        if (skipping := self.skipping) is not None:
            skipping.has_bytes |= self.input is not None and self.input.marked > 0
            if not (skipping.has_bytes or skipping.requests):
                self._end_skipping()  # before the native core looks at the modes
        if self.state.transaction is not None:
            self.keep_reserve()  # the native core may queue these commands
        if self._last_words is None:  # after a protocol error, a value could be taken for commands
            if self.client is None or (native := self.shared.native) is None:
                self.session.parse(data)
            else:
                native.received(self, self.client, data)
        self.review_reserve()
        self.note_input()

    def note_input(self) -> None:
        """Let a large request wait for its turn (`intake.py`). The native core calls it, too."""
        if not self.is_closing:
            self.shared.intake.note(self, self.shared.coordinator.turn.mono_s)

    @property
    def unfinished(self) -> tuple[int, int]:
        """As in `Sender`."""
        in_core = None if self.client is None else self.client.unfinished()
        received, size = in_core or self.session.unfinished
        queued = 0 if self.state.transaction is None else self.state.transaction.size
        return queued + received, queued + size

    def wait_for_turn(self, waits: bool) -> None:
        """As in `Sender`."""
        if self.input is not None:
            self.input.wait_for_turn(waits)

    def has_room_for(self, requests: list[list[bytes]], database: int, go_on: Callable[[], None]) -> bool:
        """Whether a crowded node runs these requests now (`outflow.py`). The native core calls it, too."""
        native, of_key = self.shared.native, self.shared.coordinator.table.of_key

        def held(key: bytes) -> tuple[int, int] | None:
            name = name_of(database, key) if database else key
            if not of_key(name).serves:
                return 0, 1  # another node decides
            return None if native is None else native.held(name)

        return self.shared.outflow.admits(self, lambda: expected_bytes(requests, held) <= LIGHT_BYTES, go_on)

    def note_output(self, size: int) -> None:
        """Count the long replies of a run of commands. The native core calls it, too."""
        if not self.is_closing:
            self.shared.outflow.note(self, max(size, self.pipe.unsent))

    @property
    def has_sent_all(self) -> bool:
        """As in `Receiver`."""
        return not (self.pipe.unsent or self.queue or (self.client is not None and self.client.has_replies()))

    @property
    def commands_begun(self) -> int:
        """How many of its commands were read and are not delayed."""
        return self.state.commands - len(self.backlog)

    def take_over(self, client: Client, data: bytes, end: int) -> None:
        """Run the requests before `end` in Python. The native core resumes when they are answered."""
        if (name := client.take_last_command()) is not None:  # later, it would replace a newer one
            self.state.last_command = shown_as(name)
        self._streams |= end < len(data)
        self.session.parse(data[:end])
        if end < len(data) and not self.is_closing and self._last_words is None:
            self._keeps_back = True
            client.keep_back(data[end:])
            self._let_core_resume()

    def _let_core_resume(self) -> None:
        """End the wait of the bytes that the core keeps back, unless delayed commands are about to run.

        Behind a wait without a deadline, Python takes those bytes, so that it can go on reading."""
        is_due = not self.backlog.is_put_off or self._may_wait_long
        if self._keeps_back and is_due and self.client is not None:
            self._keeps_back = False
            self.client.go_on()

    @property
    def is_busy(self) -> bool:
        """Whether Python has requests of it, or must see the next ones."""
        is_waiting = self.queue or self.backlog.is_put_off or self.pending_reads or self.lanes.are_busy
        return bool(is_waiting or self._last_words is not None or self.is_closing)

    @property
    def is_blocked(self) -> bool:
        """Whether its command blocks, or CLIENT PAUSE holds it back."""
        blocked = bool(self.queue) and self.queue[-1].is_blocked and self.backlog.is_put_off
        return blocked or self in self.shared.coordinator.blocking.in_core or self in self.shared.paused

    @property
    def is_idle(self) -> bool:
        """Whether it has answered all that it has read."""
        client = self.client
        return not (self.is_busy or (client is not None and (client.has_work() or client.pop)))

    @property
    def is_in_core(self) -> bool:
        """Whether the native core has begun requests of it that have not ended."""
        return self.client is not None and self.client.has_work() and not self._keeps_back

    def places_under_way(self) -> list[Place]:
        """Return the places of its unanswered requests, except one that may wait forever."""
        places = [place for place in self.queue if place.reply is None and place is not self._endless]
        return places[:-1] if self.shared.coordinator.blocking.has(self) else places

    def _run_backlog(self) -> None:
        """Run commands until they must wait. With a disk, some at a time, when it has delivered their records
        and keeps up."""
        self.unanswered.replica_set = None  # these do not travel with the earlier ones
        coordinator = self.shared.coordinator
        most = _AHEAD if coordinator.router.backend.prefetches or coordinator.store.is_congested else None
        while commands := self.backlog.take(most):
            if self.is_closing:
                self.backlog.drop()
            elif self.queue and self.postponed.is_full:
                self.put_off(len(commands))
            elif most is None or self._is_fetched(commands):
                self.session.run_ready(commands)
            else:
                self._waits_for_store = True
                self.put_off(len(commands), lambda: self._waits_for_store)
        if self._streams and not self.backlog.is_put_off:
            # The core takes a client only if Python has nothing of it, which a steady load would prevent.
            self._streams = False
            if self.queue:
                self.put_off(0, self.has_places)

    def _is_fetched(self, commands: list[Any]) -> bool:
        """Whether storage is ready for these commands. If not, it calls `_stored` later."""
        store, backend = self.shared.coordinator.store, self.shared.coordinator.router.backend
        names, uses, writes = self.session.needs_of(commands)
        if writes and not store.when_writable(self._stored):
            return False
        return not backend.prefetches or store.when_here(names, self._stored, uses)

    def _stored(self) -> None:
        self._waits_for_store = False
        self.go_on()

    def run_or_wait(self, commands: list[Any], size: int) -> None:
        """Run parsed commands, or queue them behind others."""
        self._streams |= size >= STREAM_BYTES and self.client is not None
        self.backlog.add(commands, size)
        if not self.backlog.is_put_off:
            self._run_backlog()
        elif self.backlog.size > BACKLOG_BYTES or not self._may_wait_long:
            self.pipe.hold(True)

    @property
    def _may_wait_long(self) -> bool:
        """Whether it waits without a deadline, so that the node must notice if the client leaves."""
        is_endless = self._endless is not None and self._endless.reply is None
        return is_endless or bool(self.shared.modes & PAUSED) or self.shared.coordinator.blocking.has(self)

    def put_off(self, left: int, waits_for: Condition | None = None) -> None:
        """Delay the last `left` of the commands that `run_ready` was given, and all later ones.

        Until they run, read nothing more, or little if that may take long."""
        stall, self.stalled = self.stalled, None
        if self.is_closing:
            return
        self.backlog.put_off(left, waits_for if stall is None else lambda: stall.reply is None)
        if (stall is None or self.backlog) and not self._may_wait_long:
            self.pipe.hold(True)
        if stall is None or stall.reply is not None:  # else `drain` goes on, which saves a turn
            self.shared.coordinator.turn.soon(self.go_on)

    def go_on(self) -> None:
        """Run the delayed commands if nothing prevents it any more."""
        self._repeat_postponed()
        self._resume()
        self.review_reserve()

    drained = go_on
    """Called when the client has read its output."""

    def _repeat_postponed(self) -> None:
        """Send postponed requests again, as far as their replies have room."""
        if not self.postponed.has_requests:
            return
        self.shared.full[self] = None
        is_abandoned = bool(self.state.modes & ABANDONED)
        if is_abandoned or self.pipe.unsent <= self.shared.output_max:
            behind = {*islice(self.queue, 1, None)} if self.postponed.holds_much else ()
            self.postponed.submit(behind, are_wanted=not is_abandoned)

    @property
    def must_pause(self) -> bool:
        """Whether too much waits to run another request, of this client or on the node."""
        queue, load = self.queue, self.shared.coordinator.load
        if not queue:
            return False
        room = TURN_BYTES if load.is_crowded else self.shared.output_max - self.pipe.unsent
        return len(queue) > QUEUE_MAX or self.postponed.is_full or self.postponed.held > room or load.is_high

    @property
    def must_stop(self) -> bool:
        """Whether a run of commands ends at one whose reply comes later."""
        return self.stalled is not None or self.must_pause

    def count_run(self, made: int) -> None:
        """Count the bytes of replies and effects that a run of commands has made."""
        if made > LIGHT_BYTES:
            self.note_output(made)
        if self.queue:
            self.postponed.hold(self.queue[-1], made)

    def _resume(self) -> None:
        is_full = self.must_pause or self.pipe.unsent > self.shared.output_max
        if is_full and self.backlog.is_put_off and not self.is_closing:
            self.shared.full[self] = None
        if self.is_closing or is_full or not self.backlog.resume():
            return
        self.pipe.hold(False)
        try:
            self._run_backlog()
        except Exception as error:
            self.pipe.close("internal error")  # later replies would be taken for the missing ones
            if isinstance(error, UnreadableError):
                self.shared.coordinator.store.health.on_unreadable(error)
            else:
                self.shared.on_error(error)
            return
        self.end_in_error(self._last_words)
        self._let_core_resume()

    def stall(self) -> Place:
        """Return a place for a later reply, and run nothing more before."""
        place = self.stalled = self.wait()
        return place

    def block(self) -> Place:
        """Return a place for the reply of a blocking command: messages do not wait behind it."""
        place = self.stall()
        place.is_blocked = True
        return place

    def wait_long(self) -> None:
        """Note that the reply for which it has just stalled has no deadline: the client is blocked."""
        assert self.stalled is not None
        self._endless, self.stalled.is_blocked = self.stalled, True

    def end_in_error(self, last_words: bytes | None) -> None:
        """End the session after a protocol error, if there was one: earlier requests are answered first."""
        self._last_words = last_words
        if self.backlog.is_put_off or self._last_words is None:
            return
        if self.queue:
            self.queue.append(Place(self, self._last_words))
        else:
            self.pipe.write(self._last_words)
        self.end()

    def end_after_reply(self) -> None:
        """Let the running command be the last."""
        self.is_closing = True

    def end(self) -> None:
        """Close the connection once all replies have come and are sent; run nothing more."""
        self.is_closing, self._last_words = True, None
        self.backlog.drop()
        if self.queue:
            self.pipe.hold(True)
        else:
            self.pipe.close_when_sent()

    def hang_up(self) -> None:
        """Close the connection behind the replies that were sent. All others are dropped."""
        self.queue.clear()
        self.state.modes |= ABANDONED
        if self.client is not None:
            self.client.close()
        self.end()

    def answers_first(self) -> bool:
        """Called when the client sends no more. Return whether the session ends after replies that are due.

        The client may have closed only its own direction, as `nc` does. Replies may wait for other nodes,
        or in the pipe for storage. After delayed commands, reading resumes and meets the end again.
        So it does after the first attempts of a blocking command, which Redis makes at once."""
        coordinator = self.shared.coordinator
        is_prompt = coordinator.turn.mono_s - self.state.last_active_s < _HALF_CLOSE_S
        if is_prompt and coordinator.blocking.is_new(self, lambda: self.pipe.hold(False)):
            self.pipe.hold(True)
            return True
        if not (self.queue or self.pipe.unsent or self.backlog) or self._may_wait_long:
            return False
        if self.backlog or self._last_words is not None:
            self.pipe.hold(True)
        else:
            self.end()
        return True

    @property
    def has_commands(self) -> bool:
        """Whether commands were read that only wait for earlier ones. Redis would have run them already."""
        is_in_core = self.client is not None and self.client.has_work()
        return bool(self.backlog or is_in_core) and not (self.is_closing or self._may_wait_long)

    def closed(self, reason: str) -> None:
        """Called when the connection has ended; later replies are dropped.

        If its client has left, the session goes on while it `has_commands`."""
        self.state.modes |= ABANDONED
        if isinstance(reason, Lost) and self.has_commands:
            self.pipe = _Nowhere(self.closed)
            self.leave_core()
            self.shared.abandoned[self] = None
            self.shared.coordinator.turn.soon(self.go_on)  # unread replies may have delayed them
            return
        self.shared.abandoned.pop(self, None)
        self.is_closing = True
        self.queue.clear()
        self.backlog.drop()
        self.stalled = None
        if self.client is not None:
            self.client.close()
        self.shared.by_id.pop(self.state.id, None)
        self.shared.of_redis.pop(self.state.id, None)
        self.shared.paused.pop(self, None)
        self.shared.intake.forget(self)
        self.shared.outflow.forget(self)
        self.shared.coordinator.blocking.gone(self)
        self.session.forget()

    # Behind a failed write (`skipping.py`)

    def _skip_behind(self, error: bytes) -> None:
        """Called when the error of a failed write is about to be sent."""
        kinds = self.unanswered.kinds | (0 if self.skipping is None else self.skipping.kinds)
        if self.client is not None and not self.client.has_work() and (start := self.client.take_start()):
            self.session.parse(start)
        has_bytes = self.client is not None and self.client.has_input()
        requests = len(self.backlog) + self.session.is_within
        self.skipping = Skipping(kinds, refusal_after(error), requests, has_bytes)
        self.state.modes |= SKIPPING
        if self.input is not None:
            self.input.mark()

    def count_skipping(self, skipping: Skipping) -> None:
        """Count a request that was sent behind the failed write, or else end the mode."""
        if skipping.requests:
            skipping.requests -= 1
        else:
            self._end_skipping()

    def _end_skipping(self) -> None:
        """End the mode, unless a transaction has begun in it."""
        if self.state.transaction is None:
            self.skipping = None
            self.state.modes &= ~SKIPPING

    # Replies

    def has_places(self) -> bool:
        """Whether anything is in the queue."""
        return bool(self.queue)

    def has_replies(self, *, is_blocked: bool) -> bool:
        """Whether replies may have been made, and not sent. A place may wait for the rest of its replies.

        `is_blocked`: it waits for elements. The place of a flush blocks, too, but that has written."""
        is_in_core = self.client is not None and self.client.has_work()
        is_queued = any(not (is_blocked and place.blocks) and place.reading is None for place in self.queue)
        return is_in_core or is_queued or self.pipe.unsent > 0

    def wait(self, reading: ReplicaSet | None = None) -> Place:
        """Append and return a place for a later reply. `reading` is the replica set of a read."""
        place = Place(self, reading=reading)
        self.note(reading, 1)
        self.queue.append(place)
        return place

    def take_from_core(self, writes: Sequence[bool], kinds: int, asked_s: float) -> list[Place]:
        """Return a place for each request that the native core has begun. Later commands wait for all."""
        places = [Place(self, writes=one) for one in writes]
        for place in places:
            place.asked_s = asked_s
        if not self.is_closing:
            self.queue.extend(places)
            self.unanswered.add(kinds, None)
            self.put_off(0, self.has_places)
        return places

    def apart(self, submit: Callable[[], bytes | None]) -> bytes | None:
        """Run `submit`; if its reply comes later, give it a place of its own at the end of the queue."""
        was, self._is_apart = self._is_apart, True
        reply = submit()
        self._is_apart = was
        return reply

    def write_failed(self, kinds: int, error: bytes) -> None:
        """Note that a write whose reply has no place in the queue has failed.

        An empty place stands for it, so that pushes and messages wait until the error is sent."""
        self.queue.append(Place(self, b"", requests=0, writes=True, failure=error))
        self.unanswered.add(kinds, None)
        self.touch()

    def take_back(self) -> Place:
        """Remove and return the last place of the queue, whose reply does not go to the client."""
        self.stalled = None
        return self.queue.pop()

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """`reply` may be sent when `batch` has `need` acknowledgements."""
        queue = self.queue
        if queue:
            last = queue[-1]
            if last.batch is batch and last.need == need and not self._is_apart:
                last.promised.append(reply)
                return
        place = Place(self, batch=batch, need=need, promised=[reply])
        queue.append(place)
        batch.waiting.append((need, place, reply))

    def note(self, reading: ReplicaSet | None, change: int) -> None:
        """Count a read on other nodes that has started (1) or ended (-1)."""
        if reading is None:
            return
        left = self.pending_reads.get(reading, 0) + change
        if left:
            self.pending_reads[reading] = left
        else:
            del self.pending_reads[reading]

    @property
    def is_fetched_for(self) -> bool:
        """Whether its requests may wait for records to be fetched. Then a command on all keys waits for all
        of them."""
        return self.shared.coordinator.router.backend.holds_any

    def is_next(self, place: Place) -> bool:
        """Whether all replies before that of `place` have gone to the pipe."""
        return bool(self.queue) and self.queue[0] is place

    @property
    def is_waiting(self) -> bool:
        """Whether a reply is still missing."""
        return any(place.reply is None for place in self.queue)

    def touch(self) -> None:
        """Schedule `drain` for the end of the turn, because a reply has arrived."""
        if not self._is_touched:
            self._is_touched = True
            self.shared.touched.append(self)

    def drain(self) -> None:
        """Send the replies at the head of the queue that have come."""
        self._is_touched = False
        queue, now_s = self.queue, self.shared.coordinator.turn.mono_s
        late, postponed = self.shared.statistics.durations.late, self.postponed
        out: list[bytes] = []
        failure, may_have_failed = b"", False
        while queue and (reply := queue[0].reply) is not None:
            out.append(reply)
            place = queue.popleft()
            postponed.release(place)
            if not place.is_blocked:
                late.append((now_s - place.asked_s, len(place.promised) or place.requests))
            elif place.messages:
                out += place.messages
            if place.failure or place.specs:
                failure = place.failure_of_write() or failure
                may_have_failed |= bool(failure or place.failure)
            place.reply = b""  # callbacks and deadlines may keep the place for a while
        if failure:
            self._skip_behind(failure)
        data = b"".join(out)
        if not queue:
            postponed.release_all()
            self._queued_pushes = self.unanswered.kinds = 0
        if data:
            if may_have_failed:
                self.session.send_failures(data)
            else:
                self.pipe.write(data)
        self._repeat_postponed()
        if self.is_closing:
            self.end()
        elif self.backlog.is_put_off:
            self.go_on()
        if self.shared.native is not None and self.client is not None and not queue:
            self.shared.native.offer(self, self.client)

    def push(self, data: bytes) -> None:
        """Send a message that answers no request, such as one of a channel. It keeps its order among the
        replies, except that of a blocking command. A client that does not read its messages is
        disconnected."""
        if self.pushed is not None:
            self.pushed.append(data)
        elif not self.is_closing:
            native = self.shared.native
            if native is not None and self.client is not None and native.push(self.client, data):
                return
            queue = self.queue
            if not queue or (len(queue) == 1 and queue[0].blocks):
                self.pipe.write(data)
            else:
                self._queue_message(data)
            self._check_output(self.pipe.unsent + self._queued_pushes)

    @property
    def is_overtaken(self) -> bool:
        """Whether messages go ahead of the reply to its last command."""
        return bool(self.queue) and self.queue[-1].blocks

    def push_after_reply(self, data: bytes) -> None:
        """Send a message behind the reply that `is_overtaken`, once however often it comes."""
        place = self.queue[-1]
        if place.messages is None:
            place.messages = {}
        if data not in place.messages:
            place.messages[data] = None
            self._queued_pushes += len(data)

    def _queue_message(self, data: bytes) -> None:
        queue = self.queue
        self._queued_pushes += len(data)
        queue.insert(len(queue) - queue[-1].blocks, Place(self, data, requests=0))

    def with_messages(self, reply: bytes | None, pushed: list[bytes]) -> bytes | None:
        """Combine a reply and the messages that the same command caused for this client."""
        if reply is None:
            self._queue_message(b"".join(pushed))
            return None
        return b"".join([reply, *pushed])

    def _check_output(self, unread: int) -> None:
        """Disconnect the client if it leaves too many bytes unread of what it is sent."""
        limit = self.shared.pushes_limits[class_of(self.state.modes)]
        if unread <= limit.calm:
            self.too_slow_since_s = 0.0
            return
        now_s = self.shared.coordinator.turn.mono_s
        self.too_slow_since_s = self.too_slow_since_s or now_s
        if limit.is_passed(unread, now_s - self.too_slow_since_s):
            self.shared.statistics.cut_off += 1
            self.pipe.close("it does not read what it is sent (client-output-buffer-limit)")

    # The reserve (`reserve.py`)

    def keep_reserve(self) -> None:
        """In a long transaction, keep back the end of the output until it is reviewed or spent."""
        queued = self.state.transaction
        if (
            queued is not None
            and queued.is_long()
            and not (isinstance(self.pipe, Reserve) or self.is_closing)
        ):
            self.pipe = Reserve(self.pipe)

    def review_reserve(self) -> None:
        """Release the reserve, unless more requests of a long transaction will run without a reply.

        Some clients read every QUEUED before they send EXEC."""
        if not isinstance(pipe := self.pipe, Reserve) or self.is_closing:
            return
        queued, is_in_core = self.state.transaction, self.client is not None and self.client.has_work()
        may_keep = pipe.kept and queued and queued.is_long() and pipe.unsent <= self.shared.output_max
        if is_in_core or not (may_keep and (self.session.is_within or self.backlog or self.has_unread())):
            self.pipe = pipe.release()

    def spend_reserve(self, queued: int) -> bool:
        """Release the reserve at the EXEC of so many commands. Return whether the unsent replies may be
        spread over it: those from before MULTI may not, since they may still depend on storage."""
        if isinstance(self.pipe, Reserve):
            self.pipe = self.pipe.release()
        return self.pipe.unsent <= len(OK) + len(QUEUED) * queued


@define(eq=False)
class Place:
    """A place in a connection's queue: for one reply, or for several writes that one batch answers."""

    connection: Connection
    reply: bytes | None = None
    """The reply, once it is known."""
    is_unheard: bool = False
    """Whether to drop the reply."""
    is_blocked: bool = False
    """Whether it belongs to a blocking command. Messages to the client do not wait behind it."""
    reading: ReplicaSet | None = None
    """The replica set, if it belongs to a read."""
    batch: Batch | None = None
    need: int = 0
    promised: list[bytes] = field(factory=list)
    """The replies of the writes, to be sent when the batch is acknowledged."""

    requests: int = 1
    """The number of requests that it answers; 0 for a message."""
    asked_s: float = field(init=False)
    """Monotonic time of the turn in which they came."""
    then: Callable[[bytes], None] | None = None
    """Receives the reply instead of the client."""
    writes: bool = False
    """Whether it belongs to writes."""
    specs: Sequence[CommandSpec] = ()
    """The specs of its requests, if each has a result of its own."""
    failure: bytes = b""
    """Its reply, if that begins with an error of the cluster. It is also set if the reply is dropped."""
    messages: dict[bytes, None] | None = None
    """Messages that follow its reply, if it `is_blocked`."""

    @asked_s.default
    def _now(self) -> float:
        return self.connection.shared.coordinator.turn.mono_s

    @property
    def blocks(self) -> bool:
        """Whether its command is still blocking."""
        return self.is_blocked and self.reply is None

    def failure_of_write(self) -> bytes:
        """Return the error of the cluster with which one of its writes has ended, if any."""
        if not self.specs:
            return self.failure if self.writes else b""
        if not self.reply or not (self.failure or b"\n-" in self.reply):
            return b""
        results = zip(self.specs, elements(b"*\r\n" + self.reply), strict=True)
        return next((reply for spec, reply in results if spec.write and is_failure(reply)), b"")

    def done(self, reply: bytes) -> None:
        """Set the reply. For several writes it is the first one's, or an error that applies to all."""
        promised, failure = self.promised, reply if is_failure(reply) else b""
        if promised:
            reply = b"".join(promised) if reply is promised[0] else reply * len(promised)
        self.reply = b"" if self.is_unheard else reply
        if self.reading is not None:
            self.connection.note(self.reading, -1)
        if self.then is not None:
            self.then(self.reply)
        else:
            if failure:
                self.failure = failure
                self.connection.unanswered.replica_set = None  # now pushes on that replica set must wait, too
            if (reply[:1] == b"-" and reply is not UNWANTED) or (self.specs and b"\n-" in reply):
                postponed = self.connection.postponed
                postponed.failure = postponed.failure or self.failure_of_write()
                for result in elements(b"*\r\n" + reply):
                    self.connection.shared.statistics.tallies.answered(result)
            if not promised:  # else they were counted when they were made
                self.connection.postponed.hold(self, len(self.reply))
            self.connection.touch()
