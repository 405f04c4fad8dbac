"""The server: the sessions of one node, and what they share."""

from collections.abc import Callable, Sized
from heapq import heappop, heappush
from math import ceil, inf

from attrs import define, field

from trio_dynomite.access.users import Users
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.commands.memcached.specs import shown_as
from trio_dynomite.commands.scripting.host import ScriptHost
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.config import Settings
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.replication.message_records import MessageRecords
from trio_dynomite.errors import ProtocolError, TooMuchInputError
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import AskPubSub, KeyEvents, Publish
from trio_dynomite.protocol.foreign import ForeignProtocolError
from trio_dynomite.protocol.pipe import Pipe
from trio_dynomite.search.indexes import Indexes
from trio_dynomite.server import key_uses, libraries
from trio_dynomite.server.answers.info.census import Census
from trio_dynomite.server.client_ids import ClientIds
from trio_dynomite.server.connection.connection import Connection, Connections, Runner
from trio_dynomite.server.connection.state import ClientState
from trio_dynomite.server.current_functions import CurrentFunctions
from trio_dynomite.server.databases import Databases
from trio_dynomite.server.homes import Homeward
from trio_dynomite.server.idle import IdleClients
from trio_dynomite.server.majority import Majority
from trio_dynomite.server.messages.arrivals import Arrivals
from trio_dynomite.server.messages.audience import Audience
from trio_dynomite.server.messages.missable import may_miss, possible_sources
from trio_dynomite.server.messages.node_sender import NodeSender
from trio_dynomite.server.messages.proxy_sender import ProxySender
from trio_dynomite.server.messages.pubsub import PubSub
from trio_dynomite.server.modes import MONITORED
from trio_dynomite.server.monitor import Monitors
from trio_dynomite.server.notifications import Notifications
from trio_dynomite.server.pause import Pause
from trio_dynomite.server.report.proxies import ProxyTroubles
from trio_dynomite.server.report.troubles import Troubles
from trio_dynomite.server.report.work import Work
from trio_dynomite.server.requests import Limits
from trio_dynomite.server.sentinel.choice import Sentinel
from trio_dynomite.server.shared_users import SharedUsers
from trio_dynomite.server.shares import Shares
from trio_dynomite.server.statistics.clients import Statistics
from trio_dynomite.server.statistics.memory import resident_bytes
from trio_dynomite.server.tracking import TrackingTable
from trio_dynomite.storage.saving import Saver
from trio_dynomite.topology.partitioner import SLOTS

_FOREIGN_LOG_S = 60.0


@define(eq=False, repr=False)
class Server:
    """All clients of one node."""

    coordinator: Coordinator
    settings: Settings
    limits: Limits
    run_id: str
    """40 hexadecimal digits, new at every start."""
    started_ms: int
    """Wall-clock milliseconds."""
    read_level: Level
    """Of sessions that chose none."""
    write_level: Level
    make_session: Callable[[Server, Connection], Runner]
    """For a client of Redis."""
    make_scripts: Callable[[Server], ScriptHost]
    info_for_script: Callable[[Server, list[bytes], int], bytes]
    snapshots: Saver | None = None
    """Makes snapshots or backups, if the storage has any."""
    connections: Connections = field(init=False)
    sentinel_clients: Sized = ()
    """Those at `sentinel_port`, which count for `limits.clients`, too."""
    statistics: Statistics = field(init=False)
    work: Work = field(init=False)
    """The progress of syncs, comparisons and hint delivery."""
    troubles: Troubles = field(init=False)
    """The problems of this node."""
    proxy_troubles: ProxyTroubles = field(init=False)
    certificate_days: Callable[[float], float] = lambda now_s: inf
    """Given the Unix time: days until a certificate of this node expires."""
    disk_space: Callable[[], tuple[int, int] | None] = lambda: None
    """Returns the free and all bytes of the disk with its data; None if it keeps none in files."""
    cpu_s: Callable[[], float] = lambda: 0.0
    """Returns the CPU time of the process."""
    backup_time: Callable[[], float] = lambda: 0.0
    """As `Usage.backup_time`; 0 if unknown."""
    _logs_foreign_s: float = 0.0
    """Monotonic time from which on a foreign protocol is logged again."""
    config: dict[str, bytes] = field(factory=dict)
    """The values of CONFIG SET, which CONFIG GET returns."""
    raised_levels: set[str] = field(factory=set)
    """Of "read" and "write", those that a parameter of Redis has raised to DC_QUORUM."""
    databases: Databases = field(init=False)
    census: Census = field(init=False)
    shared_users: SharedUsers = field(init=False)
    scripts: ScriptHost = field(init=False)
    functions: CurrentFunctions = field(init=False)
    indexes: Indexes = field(init=False)
    rewrite: Callable[[Callable[[bytes], None]], None] | None = None
    """CONFIG REWRITE: writes the configuration file, and calls what it is given with the reply."""
    set_log_level: Callable[[str], None] = lambda level: None
    """Takes a level as `--log-level` does."""
    pubsub: PubSub = field(factory=PubSub)
    audience: Audience = field(init=False)
    majority: Majority = field(init=False)
    sentinel: Sentinel = field(init=False)
    tracking: TrackingTable = field(init=False)
    pause: Pause = field(init=False)
    homes: Homeward = field(init=False)
    shares: Shares = field(init=False)
    idle: IdleClients = field(init=False)
    keepalive_s: int = field(init=False)
    """After how much silence the system asks whether a client is there; of those that connect from now on."""
    monitors: Monitors = field(init=False)
    notifications: Notifications = field(init=False)
    _ids: ClientIds = field(init=False)
    _alarms: list[tuple[float, int, Callable[[], None]]] = field(factory=list)
    _alarms_set: int = 0

    def __attrs_post_init__(self) -> None:
        self.statistics = Statistics(self.coordinator.turn, resident_bytes(), self.coordinator.counters)
        self.connections = Connections(
            self.coordinator, self.statistics, Users(), self.settings.limits.client_output
        )
        self.users.most = self.settings.limits.users
        self.users.configure(self.settings.access.definitions)
        self.databases = Databases(self.coordinator, self.settings.cluster.databases)
        self.census = Census(self.coordinator)
        self.shared_users = SharedUsers(self.connections, self.after)
        self.scripts, self.functions = self.make_scripts(self), CurrentFunctions(self.coordinator)
        self.indexes = Indexes(self.coordinator, self.scripts.shared)
        key_uses.listen(self.coordinator)
        self.majority = Majority(self.coordinator.roster)
        self.audience = self._make_audience()
        self.coordinator.roster.lacks_majority = lambda: self.majority.lacks_own(
            self.coordinator.table.replica_sets
        )
        self.sentinel = Sentinel(
            self.coordinator, self.majority, lambda: self.write_level, self.settings.sentinel.names
        )
        self.sentinel.audiences.append(self.pubsub.tell)
        self.coordinator.failover.on_replica_sets = self._follow_replica_sets
        self.majority.on_look.append(self.sentinel.look)
        self.shares = Shares(self.coordinator, self.is_cluster)
        self.notifications = Notifications(self.coordinator, self.pubsub, self.audience, self.shares)
        self.tracking = TrackingTable(self.connections, self.scripts, self.after)
        self.work, self.troubles = Work(self.coordinator, self.indexes), Troubles(self)
        self.proxy_troubles = ProxyTroubles(self.coordinator, self.troubles)
        self.troubles.reasons["users_unstored"] = self.shared_users.why_unstored
        self._ids = ClientIds(self.coordinator)
        self.pause = Pause(self.connections, self.scripts)
        self.homes = Homeward(
            self.coordinator, self.coordinator.homes.routing, self.connections.by_id, self.after
        )
        self.idle = IdleClients(self.connections, self.after, self.catch_up)
        self.idle.set_timeout(ceil(self.settings.timeouts.idle))
        self.keepalive_s = ceil(self.settings.timeouts.keepalive)
        self.monitors = Monitors(self.connections)
        tallies = self.statistics.tallies
        self.coordinator.executor.on_failed = lambda spec, text: tallies.failed(shown_as(spec.name), text)
        self.coordinator.acknowledgements.on_primary_failed = self._mark_writes_unresolved
        self.statistics.set_slow()

    @property
    def users(self) -> Users:
        """The users of this node. A new run after a lost storage server takes over those of the last."""
        return self.connections.users

    @property
    def is_proxy(self) -> bool:
        """Whether this node is a proxy."""
        return self.coordinator.roster.settings.is_proxy

    @property
    def is_cluster(self) -> bool:
        """Whether it supports Redis Cluster clients: only if they can compute the positions of keys.

        Those of a proxy would leave it."""
        return self.coordinator.table.ring.partitioner.name == SLOTS and not self.is_proxy

    def _make_audience(self) -> Audience:
        coordinator = self.coordinator
        roster, cluster = coordinator.roster, coordinator.cluster
        roster.broadcasts.listen(AskPubSub, lambda call: self.pubsub.ask(call.subcommand, *call.names))
        arrivals = Arrivals(
            roster,
            MessageRecords(roster, coordinator.table, coordinator.uncommitted, coordinator.parking),
            lambda peer: cluster.detector.gossip_view.has_left(peer),
            self._deliver,
            self.pubsub.receivers_of,
            self._disconnect_subscribers,
            lambda: possible_sources(self.scripts, coordinator.keyspace.event_classes),
        )
        sender = ProxySender(roster) if self.is_proxy else NodeSender(coordinator, arrivals, self.majority)
        return Audience(roster, cluster.identity, coordinator.common, coordinator.messages, arrivals, sender)

    def _deliver(self, call: Publish | KeyEvents, sender: Peer | None) -> int:
        if isinstance(call, KeyEvents):
            self.notifications.deliver(call)
            return 0
        coordinator, receivers = self.coordinator, self.pubsub.deliver(call)
        for replica_set in coordinator.table.replica_sets if receivers and sender else ():
            if replica_set.primary is sender and not replica_set.is_replica:  # they may read what it wrote
                coordinator.read_your_writes.read_at_primary(replica_set, coordinator.turn.mono_s)
        return receivers

    def _disconnect_subscribers(self, sender: str, sources: int, before_s: float) -> None:
        sessions = [
            connection
            for connection in self.connections.of_redis.values()
            if (own := connection.state.subscriptions)
            and connection.state.created_s <= before_s
            and not connection.is_closing
            if may_miss(own.channels | own.shards, own.patterns, sources, self.notifications.letters)
        ]
        if sessions:
            self.coordinator.log("subscribers.disconnected", clients=len(sessions), missed_from=sender)
        for connection in sessions:
            if self.has_replies(connection):
                connection.end()
            else:
                connection.hang_up()

    def _follow_replica_sets(self) -> None:
        self.majority.note_change(self.coordinator.table.replica_sets)
        self.coordinator.cluster.proxies.follow_majority()
        self.audience.arrivals.look()
        self.sentinel.look()

    def _mark_writes_unresolved(self) -> None:
        self.catch_up()
        for connection in self.connections.of_redis.values():
            connection.state.unconfirmed.primary_failed(connection.state.commands)

    def open_session(self, pipe: Pipe, address: str, local_address: str) -> Connection:
        """Start the session of a new client of Redis, and return its connection."""
        connection = self.admit(Connection, self.make_session, pipe, address, local_address)
        connection.enter(connection.state.user)
        self.connections.of_redis[connection.state.id] = connection
        return connection

    def new_id(self) -> int:
        """Count a connection, and return its id."""
        self.statistics.connections += 1
        return self._ids.of(self.statistics.connections)

    def admit(
        self,
        kind: type[Connection],
        start: Callable[[Server, Connection], Runner],
        pipe: Pipe,
        address: str,
        local_address: str,
    ) -> Connection:
        """Add a client of any protocol. `start` makes its session."""
        number, now_s = self.new_id(), self.coordinator.turn.mono_s
        state = ClientState(number, address, local_address, self.users.newcomer(), now_s, now_s)
        connection = kind(self.connections, pipe, state, self.read_level, self.write_level)
        connection.session, self.connections.by_id[number] = start(self, connection), connection
        if self.connections.native is not None:
            self.connections.native.admit(connection)
        return connection

    def refuse_if_too_many(self, pipe: Pipe, last_words: bytes) -> bool:
        """End the connection of a new session that exceeds `limits.clients`. Return whether it does."""
        if len(self.connections.by_id) + len(self.sentinel_clients) <= self.settings.limits.clients:
            return False
        self.statistics.rejected += 1
        pipe.write(last_words)
        pipe.close_when_sent()
        return True

    @property
    def due_s(self) -> float:
        """When a tick has something to do, as far as is known now; what has passed: at the next chance."""
        due_s = 0.0 if self.connections.full else min(self.coordinator.due_s, self.majority.due_s)
        if self._alarms:
            due_s = min(due_s, self._alarms[0][0])
        return min(due_s, self.pause.until_s) if self.pause.is_on else due_s

    def tick(self) -> None:
        """Called a few times a second, inside a turn."""
        self.coordinator.tick()
        self.majority.look(self.coordinator.table.replica_sets)
        now = self.coordinator.turn.mono_s
        while self._alarms and self._alarms[0][0] <= now:
            heappop(self._alarms)[2]()
        self.pause.tick()
        self.connections.tick()
        self.shares.look()
        self.tracking.tick()
        self.audience.tick(has_subscribers=self.pubsub.has_subscribers)
        self.statistics.tallies.count_single()
        self.catch_up()
        self.coordinator.turn.aside("statistics", self._keep_statistics)

    def _keep_statistics(self) -> None:
        self.statistics.rates.tick(self.coordinator.turn.mono_s)
        self.work.tick()
        if is_due := self.statistics.history.tick(self.coordinator.turn.mono_s):
            self.statistics.durations.forget_longest()
            self.troubles.look()
        self.proxy_troubles.tick(is_due=is_due)

    def catch_up(self) -> None:
        """Count what the native core has run, and how long clients waited."""
        self.statistics.durations.catch_up()
        if self.connections.native is not None:
            self.connections.native.catch_up()

    def after(self, seconds: float, act: Callable[[], None]) -> None:
        """Run a function in a turn after a delay in seconds, up to a tick late."""
        self._alarms_set += 1
        heappush(self._alarms, (self.coordinator.turn.after(seconds), self._alarms_set, act))

    def has_replies(self, connection: Connection) -> bool:
        """Whether a connection has replies to send, now or soon."""
        return connection.has_replies(is_blocked=self.coordinator.blocking.only_waits(connection))

    def is_cut_off(self, connection: Connection) -> bool:
        """Whether a client needs the majority, from which this node is cut off."""
        return self.majority.is_cut_off and connection.write_level is not Level.DC_ONE

    def must_leave(self, connection: Connection) -> bool:
        """Whether a client is to be shown the other side of a cut (`majority.py`)."""
        return self.is_cut_off(connection) and not libraries.is_ours(connection.state.library)

    def say_goodbye(self, connection: Connection) -> None:
        """End a connection that has all its replies, so that our own client can send the rest elsewhere."""
        if connection.resp == 3 and libraries.is_ours(connection.state.library) and not connection.is_closing:
            self.coordinator.blocking.gone(connection)
            connection.pipe.write(libraries.GOODBYE)
            connection.hang_up()

    def withhold(self) -> None:
        """Close the connections that have replies to send, now or later: writes could not be stored."""
        for connection in list(self.connections.by_id.values()):
            if self.has_replies(connection):
                self.statistics.tallies.failures += 1  # storage may recover before anybody looks
                connection.pipe.close("a write could not be stored")

    def forget(self, connection: Connection) -> None:
        """A session of Redis's protocol has ended."""
        self.coordinator.acknowledgements.waiting.pop(connection, None)
        self.pubsub.forget(connection)
        self.tracking.disable(connection)
        self.monitors.remove(connection)

    def note_mistake(self, address: str, mistake: ProtocolError) -> None:
        """Count an error that ends a client's connection. HTTP or TLS is logged, once a minute at most."""
        if isinstance(mistake, TooMuchInputError):
            self.statistics.too_much_input += 1
        else:
            self.statistics.protocol_errors += 1
        if isinstance(mistake, ForeignProtocolError) and self.coordinator.turn.mono_s >= self._logs_foreign_s:
            self._logs_foreign_s = self.coordinator.turn.mono_s + _FOREIGN_LOG_S
            self.coordinator.log("client.foreign_protocol", address=address, reason=str(mistake))

    def tls_failed(self, address: str, reason: str) -> None:
        """A client could not agree on TLS."""
        refusals = self.coordinator.cluster.strangers.refusals
        refusals.log("client.tls_failed", address=address, reason=reason)

    @property
    def script_holds_locks(self) -> bool:
        """Whether the running script works on the transaction coordinator's copies, not this node's own."""
        return self.scripts.keyspace is not self.coordinator.keyspace

    def script_runs(self, spec: CommandSpec, args: list[bytes]) -> None:
        """A script runs a command on this node: it is counted, seen, and what it reads is tracked."""
        self.statistics.tallies.of(spec.name).calls += 1
        self.tracking.script_runs(spec, args)
        if self.connections.modes & MONITORED:
            self.monitors.show("lua", spec, args, self.scripts.calls.database)

    def set_levels(self, read: Level, write: Level) -> None:
        """Change the levels of this node's sessions, but for those whose client chose its own."""
        self.read_level, self.write_level = read, write
        self.coordinator.roster.settings.writes_quorums = write > Level.DC_ONE
        self.sentinel.look()
        for connection in list(self.connections.by_id.values()):
            if not connection.state.levels_chosen:
                connection.set_levels(read, write)
