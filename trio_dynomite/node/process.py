"""A node in this process: it gives a `RawNode` sockets and disks, and starts every task, by name.

Optional parts (memcached's protocol, seeds, storage servers) are imported only by nodes that use them.

`_start_services` shows all tasks, in the order of their start; `docs/architecture.md` draws them. A service
owns a socket, a file or a kind of work for as long as it runs. The work itself happens in turns.
"""

import os
import random
import secrets
import sys
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

import trio
from attrs import define, field

from trio_dynomite import __version__, logs
from trio_dynomite.admin.advice import KUBERNETES, SYSTEMD
from trio_dynomite.admin.draining import drain, left_behind
from trio_dynomite.admin.observer import Observer
from trio_dynomite.admin.task import AdminTask
from trio_dynomite.backup.sending import Sender
from trio_dynomite.backup.service import ClusterBackups
from trio_dynomite.cluster.hints.keeper import HintKeeper
from trio_dynomite.cluster.hints.task import HintTask
from trio_dynomite.config import Settings
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.errors import (
    ConfigError,
    ConfigProblem,
    NoRoomError,
    TakenError,
    UnreadableError,
    UnsentError,
)
from trio_dynomite.logs import get_logger
from trio_dynomite.membership.seeds import DnsSeeds, HttpSeeds
from trio_dynomite.model import NodeState
from trio_dynomite.network.calling import Caller
from trio_dynomite.network.certificates import Certificates, InFiles
from trio_dynomite.network.entrance import Entrance
from trio_dynomite.network.gossip import GossipTask
from trio_dynomite.network.hub.alarm import Alarm
from trio_dynomite.network.hub.clock import both_clocks
from trio_dynomite.network.hub.handshakes import Handshakes
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.network.sealing import Seal
from trio_dynomite.network.supervisor import Supervisors
from trio_dynomite.node import allocator, collector, store_factory
from trio_dynomite.node.events import log_event
from trio_dynomite.node.leftovers import uses_files
from trio_dynomite.node.listeners import Listeners
from trio_dynomite.node.memory_limits import fit_to_memory
from trio_dynomite.node.raw import RawNode, assemble
from trio_dynomite.node.record import Record
from trio_dynomite.node.services import Services, unless_set
from trio_dynomite.node.sockets import make_hub
from trio_dynomite.server.listener import endpoint
from trio_dynomite.server.native import core_of
from trio_dynomite.server.server import Server
from trio_dynomite.server.statistics.memory import resident_bytes
from trio_dynomite.storage.files import disk_space
from trio_dynomite.storage.last_run import update_write_counter
from trio_dynomite.storage.on_server import OnServer
from trio_dynomite.storage.start import FIRST_NOTE_S, NOTE_S
from trio_dynomite.storage.users_file import read_users, write_users

if TYPE_CHECKING:
    from trio_dynomite.coordinator.replication.read_repair import ReadRepair
    from trio_dynomite.node.storage_session import StorageSession
    from trio_dynomite.storage.rocksdb.backups import Series
    from trio_dynomite.storage.rocksdb.syncing import Syncing
    from trio_dynomite.storage.rocksdb.tidying import Tidying
    from trio_dynomite.storage.saving import OnSaved, Saver
    from trio_dynomite.storage.servers.managed import ManagedServer
    from trio_dynomite.storage.snapshotter import Snapshotter

_LINGER_S = 1.0
"""How long clients get to read their last replies: after the exit, more input would reset the connection."""
_LOOK_S = 0.05
_REDIS_SYNC_S = 3.0
"""With `everysec`, a Redis delays a write for up to two seconds while the sync before it runs."""

log = get_logger()


@define(eq=False, repr=False)  # its parts refer to each other, so that would take minutes
class NodeProcess:
    """One node in this process: the coordinator, the hub, the listeners and the tasks."""

    settings: Settings
    name: str
    managed: ManagedServer | None = None
    """The node's own storage server, if it has one. It outlives a session with it."""
    certificates: Certificates | None = None
    """Where TLS is used; made here unless they are given."""
    record: Record | None = None
    """Beside the configuration, if that is a file."""
    raw: RawNode = field(init=False)
    coordinator: Coordinator = field(init=False)
    hub: Hub = field(init=False)
    alarm: Alarm = field(init=False)
    server: Server = field(init=False)
    keeper: HintKeeper | None = field(init=False)
    """Of the hints in files."""
    snapshots: Snapshotter | None = field(init=False)
    """Of a store in memory."""
    storage: StorageSession | None = field(init=False)
    """The server that keeps its records, if it does not keep them itself."""
    disk_tasks: tuple[Syncing, Tidying] | None = field(init=False)
    """Of a RocksDB."""
    backups: Series | None = field(init=False)
    """Of a RocksDB or a Redis."""
    cluster_backups: ClusterBackups = field(init=False)
    services: Services = field(init=False)
    """All tasks of the running node."""
    supervisors: Supervisors = field(init=False)
    handshakes: Handshakes = field(init=False)
    """Of clients."""
    peer_handshakes: Handshakes = field(init=False)
    listeners: Listeners = field(init=False)
    caller: Caller = field(init=False)
    """Connects to other nodes."""
    admin: AdminTask = field(init=False)
    gossip: GossipTask = field(init=False)
    _map_changed: trio.Event = field(factory=trio.Event, init=False)
    """Set by the next change of the cluster map."""
    is_normal: trio.Event = field(factory=trio.Event)
    _has_noted_start: bool = field(default=False, init=False)
    _left_behind: list[str] = field(factory=list, init=False)
    """The peers that lack data which ends with this process."""

    def __attrs_post_init__(self) -> None:
        startup_bytes = resident_bytes()  # without the keys of a snapshot
        self.raw = raw = assemble(
            self.settings,
            self.name,
            both_clocks(),
            read_mono_s=time.monotonic,
            run_id=secrets.token_hex(20),
            rng=random.Random(),
            log=log_event,
            make_store=store_factory.store_maker(self.settings.of_node(self.name), self.name),
        )
        self.coordinator, self.server = coordinator, server = raw.coordinator, raw.server
        self.settings = settings = server.settings
        folder = store_factory.folder_of(settings, self.name)
        server.shared_users.open(
            read_users(folder), partial(write_users, folder), uses_files=uses_files(settings)
        )
        fit_to_memory(raw, self.name)
        self.keeper = raw.keeper = store_factory.make_keeper(settings, coordinator)
        if self.keeper is not None:
            server.troubles.reasons["hints_unstored"] = self.keeper.failure
        self.hub = make_hub(raw, self._on_error)
        raw.side_jobs.on_failed = self._on_job_failed
        self.alarm = Alarm(self.hub)
        raw.ticker.set_alarm = self.alarm.set
        self.snapshots = store_factory.make_snapshotter(settings, coordinator, self._turn)
        if self.snapshots is not None:
            coordinator.cluster.unsaved.save = self.snapshots.want
        self.storage = self._make_storage()
        self.disk_tasks = store_factory.make_disk_tasks(settings, coordinator, self.hub.turn)
        self.backups = store_factory.make_backups(settings, coordinator, self.hub.turn)
        server.snapshots = self.backups or self.snapshots
        coordinator.cluster.unsaved.sync = self._how_to_sync()
        self._make_connections()
        raw.on_state, coordinator.cluster.recognition.on_taken = self._on_state, self._on_taken
        coordinator.moves.on_map = self._on_map
        coordinator.cluster.creation.why_only_by_command = self._why_only_by_command
        if (record := self.record) is not None:
            coordinator.cluster.creation.record = record.keep
            coordinator.cluster.creation.recorded = record.find()
            server.troubles.reasons["cluster_unrecorded"] = lambda: record.failure
        self._make_gossip()
        observer = Observer(self.server, self._turn, _platform(self.name))
        server.cpu_s, server.statistics.startup_bytes = time.process_time, startup_bytes
        if uses_files(settings):
            server.disk_space = partial(disk_space, folder)
        self._make_cluster_backups()
        drain_node = partial(drain, coordinator, self.hub.turn)
        self.admin = AdminTask(observer, drain_node, self.certificates, self.cluster_backups)

    def _make_cluster_backups(self) -> None:
        settings, coordinator = self.settings, self.coordinator

        def saver() -> Saver:
            return self.server.snapshots or store_factory.make_saver(settings, coordinator, self._turn)

        folder = store_factory.folder_of(settings, f"{self.name}.sending")
        sender = Sender(coordinator, self._turn, saver, folder, settings.backup.rate)
        self.cluster_backups = backups = ClusterBackups(settings, sender, log_event)
        self.server.troubles.reasons |= backups.reasons()
        self.server.backup_time = backups.newest_s

    def _make_storage(self) -> StorageSession | None:
        """Make the session with the storage server, if the node has one."""
        if not isinstance(self.coordinator.store, OnServer):
            return None
        from trio_dynomite.node.storage_session import open_session

        return open_session(self.settings, self.name, self.managed, self.hub, self.coordinator.store)

    def _how_to_sync(self) -> Callable[[OnSaved], None] | None:
        """As `Unsaved.sync`."""
        if self.disk_tasks is not None:
            syncing, _ = self.disk_tasks
            return syncing.want
        if store_factory.syncs_later(self.settings):
            # WAITAOF would block the connection, and an older Redis lacks it.
            return lambda then: self.server.after(_REDIS_SYNC_S, partial(then, None))
        return None

    def _make_connections(self) -> None:
        """Make the listeners, and the caller of other nodes."""
        settings, server = self.settings, self.server
        self.certificates = certificates = self.certificates or certificates_if_needed(settings, self.name)
        if certificates is not None:
            certificates.share(self.coordinator.common)
        if isinstance(certificates, InFiles):
            server.certificate_days = certificates.days_left
            server.troubles.reasons["certificates_unused"] = lambda: certificates.failure
            if settings.serves_tls(self.name):
                host = settings.node(self.name).announced
                server.troubles.reasons["certificate_lacks_host"] = lambda: certificates.lacked(host)
        node, cluster = self.coordinator.node, self.coordinator.cluster
        self.handshakes = Handshakes(self.hub)
        traffic = server.statistics.peer_traffic
        self.caller = Caller.of(self.hub, settings, node.place, self.certificates, traffic)
        self.supervisors = Supervisors(self.caller, cluster, lambda name, run: self.services.keep(name, run))
        self.listeners = Listeners(
            server, self.raw.sentinel_port, self.hub, self.certificates, self.handshakes
        )
        # Strangers at the ports of clients take no places from peers.
        self.peer_handshakes = Handshakes(self.hub)
        security, handshakes = self.caller.security, self.peer_handshakes
        self.listeners.make(
            Entrance(cluster, security, certificates, handshakes, self._lacks_secret, settings.is_alone)
        )

    def _lacks_secret(self) -> bool:
        """As in `Entrance`. A command may have set the password."""
        peers, node = self.settings.peers, self.settings.node(self.name)
        return peers.secret is None and peers.strict and (node.is_reachable or not self.server.users.is_open)

    def _make_gossip(self) -> None:
        own, peers = self.settings.node(self.name), self.settings.peers
        is_closed = self.settings.is_alone and self._lacks_secret()
        secret = secrets.token_bytes() if is_closed else peers.secret  # then one that nobody knows
        seal = None if secret is None else Seal(secret, self.settings.encrypts_gossip, peers.strict)
        aside = partial(self.coordinator.turn.aside, "gossip")
        busy = self.coordinator.roster.busy
        self.gossip = GossipTask(self.raw.gossip, self.hub, own.host, own.peer_port, aside, seal, busy)

    def _on_error(self, error: Exception) -> None:
        """A handler ran into a mistake of ours; its connection is closed and the others go on."""
        if isinstance(error, NoRoomError):  # no mistake: the node ends for it
            return
        if isinstance(error, UnreadableError):
            self.coordinator.store.health.on_unreadable(error)
            return
        self.coordinator.counters.internal_errors += 1
        log.error("a connection was closed by a mistake in the node", exc_info=error)

    def _on_job_failed(self, name: str, error: Exception) -> None:
        log.error("a side job has failed", job=name, exc_info=error)
        if isinstance(error, UnreadableError):
            self.coordinator.store.health.on_unreadable(error)

    # Callbacks

    def _why_only_by_command(self) -> str:
        if isinstance(self.settings.cluster.seeds, DnsSeeds | HttpSeeds):
            return "seeds from DNS or HTTP may leave out the nodes of a cluster"
        return "" if self.record is None else self.record.objection()

    def _on_state(self, state: NodeState) -> None:
        if state is NodeState.NORMAL:
            self.is_normal.set()

    def _on_map(self) -> None:
        self._map_changed.set()

    def _on_taken(self, reason: str) -> None:
        self.services.end(TakenError(reason))

    def _turn(self, act: Callable[[], None]) -> None:
        if not self.hub.is_closed:  # as during the last snapshot, which may have a SAVE to answer
            self.hub.turn(act)

    # Tasks

    async def run(self, stop: trio.Event, task_status: trio.TaskStatus[None]) -> None:
        """Start all services, serve until `stop`, and end in order. It has started when it serves clients.

        Raises UnsentError if it may have had the only copy of data that running peers lack, or drops writes
        that its storage has refused."""
        log.info("starting", version=__version__, core=core_of(self.server))
        allocator.keep_buffers()
        pauses = collector.tune(self.coordinator.store.freeze)
        self.server.statistics.more = self._statistics(pauses)
        try:
            async with trio.open_nursery() as nursery:
                self.services = Services(nursery, self.raw.side_jobs)
                self.hub.on_broken = self.services.end
                await unless_set(stop, self._start_services)
                if not stop.is_set():
                    log.info(
                        "ready",
                        clients=endpoint((self.coordinator.node.host, self.coordinator.node.client_port)),
                    )
                    task_status.started()
                    await stop.wait()
                if "ticker" in self.services.names:  # otherwise it still waits for its storage server
                    await self._drain()
                self.services.end()
            if self.services.failure is not None:
                raise self.services.failure
            self.hub.close()  # no turn runs any more, so whoever is still connected would wait in vain
            # Before the node has begun, only the loaded snapshot shows whether writes are missing.
            if self.snapshots is not None and self.coordinator.own.state is not NodeState.INIT:
                await self.snapshots.last()
        finally:
            self.hub.close()
            if self.keeper is not None:
                self.keeper.commit()
            self.coordinator.store.close()
            collector.forget(pauses)
            if self._left_behind:
                log_event("stop.unsent", peers=self._left_behind)
                if not isinstance(sys.exc_info()[1], Exception):  # do not hide a crash
                    raise UnsentError("the node has stopped, and data that only it had may be lost")
        if stop.is_set() and self.coordinator.store.health.has_unstored:
            raise UnsentError("the node has stopped with writes that its storage has refused")
        if stop.is_set() and self.managed is None:  # a managed server has yet to write its files
            await self.note_stop()

    async def note_stop(self) -> None:
        """Note that the files have every write, if the node has stored them all."""
        if not uses_files(self.settings):
            self.coordinator.store.metadata.copy_members_again()
        if self.raw.has_stored_all(has_opened=self._has_noted_start):
            await self._note_run(has_stopped=True)

    async def _start_services(self) -> None:
        """Start the whole tree of tasks."""
        start, start_soon = self.services.start, self.services.start_soon
        await start("hub", self.hub.run)
        start_soon("admin", self.admin.run)
        if self.certificates is not None:
            start_soon("certificates", self.certificates.run)
        if self.storage is not None:
            await start("storage connection", partial(self._keep_storage, self.storage))
        last = self.coordinator.cluster.members.stored.last_ring
        checks = {
            "cluster.seeds": last.why_no_seeds,
            "cluster.name": last.why_no_copy,
            "nodes": last.why_not_listed,
        }
        for setting, why_not in checks.items():
            if reason := why_not():
                raise ConfigError("the configuration", (ConfigProblem(setting, reason),))
        await start("ticker", self._ticker)  # it stores the signs of lost writes, which the note replaces
        await start("start note", self._note_start)
        if self.snapshots is not None:
            start_soon("snapshots", self.snapshots.run)
        if self.disk_tasks is not None:
            syncing, tidying = self.disk_tasks
            start_soon("disk reading", self._read_disk)
            start_soon("disk syncing", syncing.run)
            start_soon("disk tidying", tidying.run)
        if self.backups is not None:
            start_soon("backups", self.backups.run)
        start_soon("backup leading", self.cluster_backups.run)
        start_soon("backup sending", self.cluster_backups.sender.run)
        if self.certificates is not None:
            start_soon("client handshakes", self.handshakes.run)
            start_soon("peer handshakes", self.peer_handshakes.run)
        start_soon("hinted handoff", self._hand_off_hints)
        if self.keeper is not None:
            start_soon(
                "hint files", HintTask(self.keeper, self.coordinator.roster.hint_queues, self.hub.turn).run
            )
        if self.coordinator.router.read_repair is not None:
            start_soon("read repair", partial(self._repair_reads, self.coordinator.router.read_repair))
        await start("peer listener", self.listeners.serve_peers)
        await start("gossip", self.gossip.run)
        await start("peer connections", self.supervisors.run)
        if self.settings.cluster.seeds is not None:
            await start("seeds", self._ask_seeds)
        await self.is_normal.wait()
        if self.admin.was_drained:  # not earlier: peers take a node in STANDBY to have its data
            self.admin.was_drained = False
            self.hub.turn(lambda: self.coordinator.failover.set_state(NodeState.STANDBY))
        while self.coordinator.moves.awaits_rack:
            self._map_changed = trio.Event()
            await self._map_changed.wait()
        await start("client listener", self.listeners.serve_clients)

    async def _read_disk(self) -> None:
        """Let threads fetch the records that requests wait for."""

        def failed(error: Exception) -> None:
            if isinstance(error, UnreadableError):  # as if it had not waited; else it would never go on
                self.coordinator.store.abandon_turn(error)
            else:
                self._on_error(error)

        await store_factory.make_reading(self.coordinator, failed).run(self.hub.add, self.hub.remove)

    async def _keep_storage(self, storage: StorageSession, *, task_status: trio.TaskStatus[None]) -> None:
        """Keep the connection to the storage server. A node cannot serve without it, so its end ends all."""
        storage.on_lost = self.services.end
        await storage.run(task_status=task_status)

    async def _note_start(self, *, task_status: trio.TaskStatus[None]) -> None:
        """Note this run before the node takes writes. Files that it cannot read stay the newest until it
        serves."""
        if self.coordinator.store.start.other_data:
            task_status.started()
            task_status = trio.TASK_STATUS_IGNORED
            await self.is_normal.wait()
        store, write_counter = self.coordinator.store, self.coordinator.store.write_counter
        self._has_noted_start = True
        await self._note_run(has_stopped=False)
        if write_counter or (store.can_lose_keys and not store.why_unlisted and uses_files(self.settings)):
            self.services.start_soon("witness notes", partial(self._note_write_counter, write_counter))
        task_status.started()

    async def _note_write_counter(self, noted: int) -> None:
        """Keep the directory's write counter recent, so that a killed node notices a copy from this run."""
        folder = store_factory.folder_of(self.settings, self.name)
        while True:
            await trio.sleep(NOTE_S if noted else FIRST_NOTE_S)
            if self.coordinator.store.write_counter > noted:
                noted = self.coordinator.store.write_counter
                await trio.to_thread.run_sync(update_write_counter, folder, noted)

    async def _note_run(self, *, has_stopped: bool) -> None:
        note = partial(store_factory.note_run, self.settings, self.name, has_stopped=has_stopped)
        await trio.to_thread.run_sync(partial(note, write_counter=self.coordinator.store.write_counter))

    async def _ticker(self, *, task_status: trio.TaskStatus[None]) -> None:
        """Begin to join the cluster, and wake the node for its periodic work."""
        if self.storage is not None:
            self.coordinator.keyspace.clock.observe(self.coordinator.store.newest)
        self.hub.turn(lambda: self.coordinator.failover.set_state(NodeState.JOINING))
        self.raw.ticker.begin()
        await self.alarm.run(task_status=task_status)

    async def _hand_off_hints(self) -> None:
        """Let turns deliver hints, until cancelled."""
        self.coordinator.cluster.delivery.is_on = True
        try:
            await trio.sleep_forever()
        finally:
            self.coordinator.cluster.delivery.is_on = False

    async def _repair_reads(self, repair: ReadRepair) -> None:
        """Let turns compare replicas after reads, until cancelled. That ends the comparisons under way."""
        repair.is_on = True
        try:
            await trio.sleep_forever()
        finally:
            self.hub.turn(repair.cancel)

    async def _ask_seeds(self, *, task_status: trio.TaskStatus[None]) -> None:
        """Ask the seeds for the members, until cancelled."""
        from trio_dynomite.network.seeds.asking import Asking
        from trio_dynomite.network.seeds.sources import Source

        assert self.settings.cluster.seeds is not None
        source = Source(self.settings.cluster.seeds)
        asking = Asking(
            self.caller, self.coordinator.cluster.members, self.coordinator.cluster.handshake, source
        )
        self.coordinator.cluster.members.discovery.seeds.silent = asking.silent
        await asking.run(task_status=task_status)

    async def _drain(self) -> None:
        """Take no more, finish what clients wait for, and say goodbye."""
        self.admin.is_stopping = True
        self.services.start_soon("unsent data", self._watch_unsent)
        await self.services.stop("client listener")
        self.hub.lingering.is_limited = False
        await self.services.stop("read repair")
        stop_s = self.settings.timeouts.stop
        peers = None
        with trio.move_on_after(stop_s):  # the last snapshot follows anyway
            peers = await drain(
                self.coordinator, self.hub.turn, repair_s=stop_s * 2 / 3, stopping=self.server
            )
            with trio.move_on_after(_LINGER_S):
                while self.server.connections.by_id or any(
                    [one.is_sending for one in self.hub.lingering.leaving]
                ):
                    await trio.sleep(_LOOK_S)
        await self.services.stop("unsent data")
        if peers is None:
            log.warning("stopped before it had finished")
        self._left_behind = left_behind(self.coordinator) if peers is None else peers
        self.hub.turn(lambda: self.gossip.aside(self.raw.gossip.leave))

    async def _watch_unsent(self) -> None:
        """Keep `_left_behind` up to date: if the stop is cancelled, the links are gone before it can look."""
        while True:
            self._left_behind = left_behind(self.coordinator)
            await trio.sleep(_LOOK_S)

    def _statistics(self, pauses: collector.Pauses) -> Mapping[str, object]:
        return {
            "turns": lambda: self.hub.turns,
            "turn_ms_max": lambda: round(self.server.statistics.durations.longest_ever_s * 1000, 2),
            "log_lines_dropped": logs.dropped,
            **(self.keeper.statistics() if self.keeper is not None else {}),
            "gc_pauses": lambda: pauses.count,
            "gc_pause_ms_max": lambda: round(pauses.ms_max, 2),
            "gc_pause_ms_total": lambda: round(pauses.ms_total, 2),
            **(self.storage.statistics() if self.storage is not None else {}),
            **self.raw.gossip_view.facts(),
            **(self._tls_facts(self.certificates) if self.certificates is not None else {}),
        }

    def _tls_facts(self, certificates: Certificates) -> Mapping[str, object]:
        handshakes = self.handshakes
        return {
            "tls_handshakes": lambda: handshakes.done,
            "tls_handshakes_waiting": lambda: len(handshakes),
            "tls_handshakes_failed": lambda: handshakes.failed,
            "tls_handshakes_dropped": lambda: handshakes.dropped,
            "tls_certificate_expires": lambda: int(certificates.now.expires_s),
        }


def certificates_if_needed(settings: Settings, name: str) -> Certificates | None:
    """Return those of a node that uses TLS. Raises ConfigError."""
    if not settings.uses_tls(name):
        return None
    from trio_dynomite.network.issuing import certificates_of  # its library takes a while to import

    return certificates_of(settings, name)


def _platform(name: str) -> str:
    """Our chart names a node after its pod, and our unit asks for notifications."""
    if "KUBERNETES_SERVICE_HOST" in os.environ and os.environ.get("POD_NAME") == name:
        return KUBERNETES
    return SYSTEMD if "NOTIFY_SOCKET" in os.environ else ""
