"""The native core's place in the server.

All bytes of a client pass here before Python parses them, or they pass the loop around the core, which is a
shortcut for the same. The core takes the requests that it can run, and declines the others for Python. Only
one of the two has requests of a client at a time, so replies leave in order.

After a read of 4 KB or more, Python reads on only when it has answered, and gives an incomplete request back.
So a client that never pauses returns to the core.

After each write, the core runs the blocked commands that wait for its keys. It publishes key-space events and
its requests for MONITOR itself. For clients' caches, it reports a written key only if `storage/watched.py`
has it.
"""

from collections.abc import Callable
from functools import partial
from itertools import takewhile
from time import perf_counter_ns
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary, proxy

from attrs import define, field

from trio_dynomite.access import gate
from trio_dynomite.access.grants import grants
from trio_dynomite.commands.memcached.specs import NAMES, shown_as
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import EVERY_SPEC, find, lookup
from trio_dynomite.coordinator.forwarding.bundles import Bundles
from trio_dynomite.coordinator.multi_key.scatter import failure_of
from trio_dynomite.coordinator.requests.announcements import of_script
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL, TRY_READING, script_of, uses_of
from trio_dynomite.coordinator.requests.primary_reads import compares_first
from trio_dynomite.data.databases import MARK, prefix_of
from trio_dynomite.errors import CommandError
from trio_dynomite.native import ring, running
from trio_dynomite.native.clients import Client, ReplicaSet, Rights
from trio_dynomite.native.core import Core
from trio_dynomite.native.effects import Effects
from trio_dynomite.native.placing import Placer
from trio_dynomite.native.script_calls import ScriptCalls
from trio_dynomite.native.steps import Step, filled, told
from trio_dynomite.native.table import Commands
from trio_dynomite.native.tallies import Tallies
from trio_dynomite.native.watch import Watch
from trio_dynomite.server.connection.connection import STREAM_BYTES, TURN_BYTES, Connection, Runner
from trio_dynomite.server.core_commands import core_commands, is_on_keys
from trio_dynomite.server.lua import for_nodes, why_not_call
from trio_dynomite.server.modes import MONITORED
from trio_dynomite.server.requests import ARGUMENT_BYTES
from trio_dynomite.server.waiting_pops import Pop
from trio_dynomite.storage.in_core import InCore
from trio_dynomite.storage.reads import NOT_READ
from trio_dynomite.topology.homes import NO_HOME

if TYPE_CHECKING:
    from trio_dynomite.access.user import User
    from trio_dynomite.coordinator.homes.routing import HomeRouting
    from trio_dynomite.coordinator.replication.sending import Sender
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session
    from trio_dynomite.topology.ring import Ring

_NEVER_S = 1e9
_PIPELINE_S = 0.001
"""If commands count as slow below this, the core times each one, even those with a native function."""
_LATE = 1 / 8
"""If records take longer than this part of the timeout, Python takes the requests: only there they can time
out. That costs more, so a node that is merely busy must not get there."""


@define(eq=False)
class NativeServer:
    """The core of one node."""

    core: Core
    server: Server
    bundles: Bundles
    commands: Commands
    on_items: Callable[[bytes, int], None] = lambda verb, count: None
    """Counts requests of memcached's clients."""
    declines_all: bool = False
    """Whether Python runs all requests, as it does in trouble. So the simulator tries that route, too."""
    _ring: Ring | None = field(default=None, init=False)
    """The ring whose replica sets the core knows."""
    _served: dict[Connection, Client] = field(factory=dict, init=False)
    """The clients that Python has served in this turn."""
    _rights: WeakKeyDictionary[User, tuple[object, dict[int, Rights]]] = field(factory=WeakKeyDictionary)
    """For each user: its selectors, and the rights that follow from them in each database."""
    _fetches: dict[object, tuple[float, Callable[[], None]]] = field(factory=dict, init=False)
    """For each wait for a storage server: when it began, and what lets its client go on."""
    _is_late: bool = field(default=False, init=False)
    """Whether such clients go on in this turn without their records."""
    _is_troubled: bool = field(default=False, init=False)
    _withholds: bool = field(default=False, init=False)
    """Whether Python gets the commands of data types, to refuse them or to give them to a module."""
    _modes: Watch = field(init=False)
    """All that `_learn_modes` and `_learn_ring` depend on."""

    def __attrs_post_init__(self) -> None:
        server, coordinator = self.server, self.server.coordinator
        self._modes = Watch(
            (self, "_is_late declines_all"),
            (server.connections, "modes"),
            (server.pause, "is_for_all"),
            (server.limits, "unfinished"),
            (server.statistics.tallies, "slow_s"),
            (server.homes.routing, "homing"),
            (coordinator.table, "ring"),
            (coordinator.eviction, "is_limited limit"),
            (coordinator.store, "is_congested may_forget encodes_anew"),
            (coordinator.store.health, "failure shortage"),
        )

    # Clients

    def admit(self, connection: Connection) -> None:
        """Give the core a part in serving a new client."""
        connection.client = client = Client(connection.session, self.core.resumed)
        client.resume = partial(self._resume, connection, client)

    def received(self, connection: Connection, client: Client, data: bytes) -> None:
        """Run the requests in bytes that Python has read from a client."""
        if client.pop is not None:
            client.pop.take_over()
        if client.has_work():
            client.keep(data)
            connection.pipe.hold(True)
            return
        client.is_free = False
        self._served[connection] = client
        session = connection.session
        if len(data) >= STREAM_BYTES:  # such pieces rarely end with a request or a transaction
            data = session.take_start(len(data)) + data
            if 0 < (end := session.end_of_transaction(data)) < len(data):
                connection.take_over(client, data, end)
                return
        # Python delays the requests of a client that does not read its replies.
        if not (session.is_plain and connection.pipe.unsent < TURN_BYTES and self._learn()):
            data = client.take_start() + data
            connection.take_over(client, data, len(data))
            return
        turn = self.server.coordinator.turn
        session.describe(client)
        is_served = self.core.serve(client, data, turn.now_ms, turn.mono_s)
        assert is_served, "the time of the turn needs no check"
        client.hand_over()
        if rest := client.take_rest():
            connection.take_over(client, rest, client.declined or len(rest))

    def fail(self, session: Runner, error: Exception) -> None:
        """Report an exception from a client's request, and close its connection."""
        self.server.connections.on_error(error)
        session.connection.pipe.close("internal error")

    def offer(self, connection: Connection, client: Client) -> None:
        """Let the loop serve a client after this turn, if Python has nothing more to do for it."""
        self._served[connection] = client

    def push(self, client: Client, message: bytes) -> bool:
        """Let the core send a message, if it has the client's socket. If not, it gets that later."""
        if self.core.push(client, message):
            return True
        self._served[client.session.connection] = client
        return False

    def _resume(self, connection: Connection, client: Client) -> None:
        """Go on with the bytes that the core has kept."""
        data = client.take_rest()
        if data is None or connection.is_closing:
            return
        self._served[connection] = client
        if client.is_held:
            connection.pipe.hold(False)
        if client.declined:
            connection.take_over(client, data, client.declined)
        elif data:
            self.received(connection, client, data)

    def when_here(self, keys: list[bytes], go_on: Callable[[], None], requests: list[list[bytes]]) -> bool:
        """As `Store.when_here`, with the elements of these requests. `go_on` is called early if a storage
        server is late."""
        coordinator, wait = self.server.coordinator, object()
        if not coordinator.router.backend.holds_any:
            return coordinator.store.when_here(keys, go_on, uses_of(requests) if requests else ())
        if coordinator.store.when_here(keys, partial(self._end_wait, wait)):
            return True
        self._fetches[wait] = coordinator.turn.mono_s, go_on
        return False

    def _end_wait(self, wait: object) -> None:
        if wait in self._fetches:
            self._fetches.pop(wait)[1]()

    def _end_late_waits(self) -> bool:
        """Let the clients go on whose records are late. Return whether there are any."""
        fetches, coordinator = self._fetches, self.server.coordinator
        late_s = coordinator.turn.mono_s - _LATE * coordinator.deadlines.request_timeout_s
        late = list(takewhile(lambda wait: fetches[wait][0] < late_s, fetches))
        for wait in late:
            self._end_wait(wait)
        return bool(late)

    def rights_of(self, user: User, database: int) -> Rights:
        """Return what a limited user may do in a database, as the core checks it."""
        selectors, known = self._rights.get(user, (None, {}))
        if selectors is not user.selectors:
            selectors, known = self._rights[user] = user.selectors, {}
        if database not in known:
            known[database] = Rights(partial(grants, proxy(user), database=database))
        return known[database]

    def held(self, name: bytes) -> tuple[int, int] | None:
        """As in `Native`."""
        self._learn()
        return self.core.held(name)

    def for_groups(self) -> Bundles | None:
        """Return what runs the groups of peers, if the core may run any."""
        self._learn()
        return None if self._is_troubled else self.bundles

    def _learn(self) -> bool:
        """Tell the core what concerns all clients, if that has changed. Return whether it may serve any."""
        if self._modes.has_changed():
            self._learn_all()
        return self.core.is_on

    def _learn_all(self) -> None:
        self._learn_ring()
        self._learn_modes()

    def _learn_modes(self) -> None:
        core, modes, pause = self.core, self.server.connections.modes, self.server.pause
        core.show = self._show if modes & MONITORED else None
        core.pauses_writes, core.placer.input_max = pause.is_on, self.server.limits.unfinished
        core.is_congested = self.server.coordinator.store.is_congested
        slow_s = self.server.statistics.tallies.slow_s
        core.tallies.times_each = slow_s < _PIPELINE_S
        core.tallies.slow_ns = int(min(slow_s, _NEVER_S) * 1e9)
        self._is_troubled = self.declines_all or self._has_trouble()
        coordinator = self.server.coordinator
        withholds = bool(coordinator.roster.types.refusal) or coordinator.store.encodes_anew
        if withholds is not self._withholds:
            self._withholds = withholds
            self.commands.withhold(
                [name for name, spec in EVERY_SPEC.items() if withholds and spec.data_type]
            )
        core.is_on = not ((pause.is_on and pause.is_for_all) or self._is_late or self._is_troubled)

    def _show(self, session: Session, data: bytes) -> None:
        for args in session.requests_in(data):
            self.server.monitors.show(session.state.address, lookup(args), args, session.state.database)

    def _has_trouble(self) -> bool:
        """Whether storage may refuse writes or has lost keys, or a home moves."""
        eviction, store = self.server.coordinator.eviction, self.server.coordinator.store
        may_refuse = eviction.is_limited and bool(not eviction.limit or store.health.refusal)
        return may_refuse or store.may_forget or self.server.homes.routing.is_moving

    # Turns

    def last_steps(self) -> list[Step]:
        """Return the steps that go on with the requests which the core has kept, or send them to others."""
        core = self.core
        return [
            (self._go_on, filled(core, "resumed") + filled(self, "_fetches")),
            (self.bundles.send, filled(core, "bundles")),
            (self._repair_reads, filled(core, "sampled")),
        ]

    def _go_on(self) -> None:
        self._is_late = bool(self._fetches) and self._end_late_waits()
        if resumed := self.core.resumed:
            clients = resumed[:]
            resumed.clear()
            if self.server.coordinator.store.fetches and self._learn():
                clients = self.core.resume(clients, self.fail)
            for client in clients:
                try:
                    if not client.is_closed:
                        client.resume()
                except Exception as error:
                    self.fail(client.session, error)
        self._is_late = False

    def _repair_reads(self) -> None:
        coordinator = self.server.coordinator
        assert coordinator.router.read_repair is not None
        for keys in self.core.sampled:
            for replica_set in coordinator.table.of_keys(keys):
                coordinator.router.read_repair.compare(
                    replica_set, [key for key in keys if coordinator.table.of_key(key) is replica_set]
                )
        self.core.sampled.clear()

    def steps_when_flushed(self) -> list[Step]:
        """Return the steps that prepare the core for turns without Python."""
        return [(self._learn_all, told(self._modes.has_changed)), (self._free, filled(self, "_served"))]

    def _free(self) -> None:
        for connection, client in self._served.items():
            if connection.session.is_plain and not connection.pipe.unsent:
                connection.session.describe(client)
                client.is_free = True
        self._served.clear()

    def _learn_ring(self) -> None:
        table = self.server.coordinator.table
        if table.ring is not self._ring:
            self._ring = table.ring
            _set_ring(self.core, table, self.server.coordinator.sender)
            locks = self.server.coordinator.router.locks
            self.core.is_wide = locks is not None and locks.spanning.is_wide

    def catch_up(self) -> None:
        """Count what the core has run since the last time."""
        server, ran, strings = self.server, self.core.tallies, self.core.keyspace
        if strings.hits or strings.misses:
            keyspace = server.coordinator.keyspace
            keyspace.hits, keyspace.misses = keyspace.hits + strings.hits, keyspace.misses + strings.misses
            strings.hits = strings.misses = 0
        if not ran.has_any():  # each PING of a pipeline comes here
            return
        statistics = server.statistics
        tallies, traffic = statistics.tallies, statistics.traffic
        received, sent = ran.take_traffic()
        traffic.received, traffic.sent = traffic.received + received, traffic.sent + sent
        statistics.durations.learn(*ran.take_waits())
        for client, count in ran.take_clients():
            client.session.state.commands += count
            client.session.state.last_active_s = server.coordinator.turn.mono_s
            if (last := client.take_last_command()) is not None:
                client.session.state.last_command = shown_as(last)
            if client.item_max is None:  # memcached's requests are counted by command only
                statistics.commands += count
                statistics.native_commands += count
        for reply in ran.take_errors():
            tallies.answered(reply)
        for name, (calls, usec, spans) in ran.take_commands().items():
            tallies.of(shown_as(name)).add(calls, usec, spans)
            if name in NAMES:
                self.on_items(NAMES[name][1:], calls)


def _prepare(
    server: Server, session: Session | None, args: list[bytes]
) -> tuple[str, CommandSpec, list[bytes], list[bytes]] | None:
    """Return the name of an irregular command, and the spec, arguments and keys with which nodes run it.

    Return None if it needs more than one run on one replica set, or may be refused. `session` is None for a
    request of another node. Nothing is changed or counted, since the request may never run."""
    try:
        asked = spec = INTERNAL.get(args[0]) or lookup(args)
        if not is_on_keys(spec) or (spec.blocking is not None and spec.blocking(args) >= 0):
            return None
        if spec.waits_if is not None and spec.waits_if(args):
            return None
        if spec.more_keys is not None:
            return None  # the core fetches, recalls and compares only the keys that a request names
        if server.coordinator.router.backend.may_hold_for_more(spec, args):
            return None
        may_compare = not spec.write and (session is None or session.connection.read_level)
        if may_compare and (spec is TRY_READING or script_of(server.coordinator.keyspace, spec, args)):
            return None  # likewise
        if session is not None:
            if server.connections.modes & MONITORED and spec.script is not None:
                return None  # it must be shown before its commands are
            locks = server.coordinator.router.locks
            if locks and script_of(server.coordinator.keyspace, spec, args) and locks.spanning.may_stray():
                return None  # it may have to go on to the transaction coordinator
            if server.scripts.is_new(spec, args):
                return None  # all nodes get it when it is submitted
            if why_not_call(server, session.connection, spec, args) or server.functions.may_be_outdated(
                session.connection, spec, args
            ):
                return None
            state = session.state
            is_free = state.user.is_all
            if not is_free and gate.denial(server.users, state.user, spec, args, state.database):
                return None
            if not is_free or state.database or spec.with_names or max(args) >= MARK:
                spec, args = for_nodes(server, session.connection, spec, args, state.database)
                if compares_first(server.coordinator.router, spec, args, session.connection):
                    return None
    except CommandError:
        return None
    return asked.name, spec, args, spec.keys(args)


def _log_slow(server: Server, session: Session, slow: bytes | list[bytes], seconds: float) -> None:
    """Log a slow request, or the requests of a transaction with an equal share each."""
    requests = session.requests_in(slow) if isinstance(slow, bytes) else [slow]
    for args in requests:
        spec = find(args)
        name = shown_as(args[0].decode()) if spec is None else spec.name
        shown = [name.encode(), *args[1:]] if spec is None else args
        server.statistics.tallies.on_slow(session.state, name, shown, seconds / len(requests))


def _set_ring(core: Core, table: RoutingTable, sender: Sender) -> None:
    natives = []
    for replica_set in table.replica_sets:
        if replica_set.native is None:
            replica_set.native = ReplicaSet(replica_set, sender.uncommitted)
            written, replica_set.batch.effects = replica_set.batch.effects, Effects()
            replica_set.batch.effects.extend(written)
            replica_set.note()
        natives.append(replica_set.native)
    bounds = table.ring.bounds
    numbers = [table.of_position(bound).number for bound in bounds]
    core.placer.set_ring(ring.Ring(table.ring.partitioner, bounds, numbers), natives)


def _rules_for_core(routing: HomeRouting) -> list[tuple[bytes | None, bytes, bool]] | None:
    """Return the homes as `Placer.set_homes` takes them."""
    rules: list[tuple[bytes | None, bytes, bool]] = []
    for scope, home in routing.homing.now.rules():
        marks = [prefix_of(scope), *[b""] * (not scope)] if isinstance(scope, int) else [None]
        prefix = scope if isinstance(scope, bytes) else b""
        rules += [(mark, prefix, home not in (NO_HOME, routing.here)) for mark in marks]
    return rules if routing.is_divided else None


def native_server(server: Server) -> NativeServer | None:
    """Make the core for a server, where it can be of use."""
    coordinator = server.coordinator
    store = coordinator.store
    if not isinstance(store, InCore):
        return None

    store.count_as(coordinator.keyspace.origin)
    commands = core_commands()
    placer = Placer(store.strings, commands, partial(_prepare, server), server.limits, ARGUMENT_BYTES)
    runner = running.Runner(
        placer,
        coordinator.executor,
        coordinator.sender,
        coordinator.eviction,
        coordinator.written_keys.notice,
        NOT_READ,
    )
    core = Core(runner, Tallies(perf_counter_ns), coordinator.turn, partial(_log_slow, server), failure_of)
    script_calls = ScriptCalls(runner, core.tallies, server.scripts.calls)

    def begin_script(keyspace: object, may_write: bool) -> object:
        is_observed = server.connections.modes & MONITORED or server.tracking.follows_scripts
        return None if is_observed or native.declines_all else script_calls.begin(keyspace, may_write)

    server.scripts.native_calls = begin_script
    routing = coordinator.homes.routing
    routing.on_change.append(lambda: placer.set_homes(_rules_for_core(routing)))
    placer.set_homes(_rules_for_core(routing))
    core.make_pop = partial(Pop, core, coordinator.blocking)
    core.lease_of = coordinator.quorums.leased.lease_of
    server.connections.outflow.core = core
    core.script_announces = partial(of_script, coordinator.router)
    core.read_chance = (
        0.0 if coordinator.router.read_repair is None else coordinator.router.read_repair.chance
    )
    native = NativeServer(core, server, Bundles(core, coordinator.forwarder, coordinator.quorums), commands)
    core.when_here, core.when_writable, core.is_wary = native.when_here, store.when_writable, store.is_wary
    coordinator.serving.bundles, coordinator.adoption.send_bundles = native.for_groups, native.bundles.send
    return native


def core_of(server: Server) -> str:
    """Describe which core runs commands, and why, if it is not the native one."""
    if server.connections.native is not None:
        return "native"
    return "Python: the native core does not serve memcached or a plain cache"
