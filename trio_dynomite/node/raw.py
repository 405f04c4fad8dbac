"""A node without sockets, tasks or a clock: bytes and the time go in, and bytes come out.

This is the only place where a node is put together. The process (`process.py`) and the simulator
(`testing/sim_node.py`) drive it in the same way:

1. `begin` with the time;
2. bytes for the handlers of connections (`open_session`, `Callers.accept`, `Dialer.open_link`), and datagrams
   for `gossip`;
3. `end`, then send what was written to the connections, until nothing is left (`turn.end_turn`, and
   `is_unfinished`);
4. `flushed`. If `has_more`, another turn follows; otherwise `ticker.look` sets the alarm.
"""

from collections.abc import Callable, Container
from functools import partial
from random import Random
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.gossip_view import GossipView
from trio_dynomite.coordinator.replication.uncommitted import UncommittedWrites
from trio_dynomite.coordinator.ticker import Ticker
from trio_dynomite.membership.endpoint import Endpoint
from trio_dynomite.membership.gossip import make_gossip
from trio_dynomite.membership.member import Member
from trio_dynomite.membership.messages import cluster_head
from trio_dynomite.model import NodeState
from trio_dynomite.native.steps import Step, filled, in_order, present, reached
from trio_dynomite.native.watch import Watch
from trio_dynomite.node import following
from trio_dynomite.node.coordinator_factory import build_coordinator, gossip_settings, in_memory
from trio_dynomite.node.services import SideJobs
from trio_dynomite.server import shortcuts
from trio_dynomite.server.answers import proxy
from trio_dynomite.server.answers.client import listing
from trio_dynomite.server.answers.config import eviction, reload
from trio_dynomite.server.answers.info.command import info_for_script
from trio_dynomite.server.answers.table import ANSWERS
from trio_dynomite.server.leaving import Leaving
from trio_dynomite.server.lua import host_scripts, recall_libraries
from trio_dynomite.server.native import NativeServer, native_server
from trio_dynomite.server.report import report
from trio_dynomite.server.requests import Limits
from trio_dynomite.server.sentinel.port import SentinelPort
from trio_dynomite.server.server import Server
from trio_dynomite.server.session import Session

if TYPE_CHECKING:
    from trio_dynomite.cluster.hints.keeper import HintKeeper
    from trio_dynomite.config import Settings
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.protocol.messages import View
    from trio_dynomite.storage.store import Store
    from trio_dynomite.topology.partitioner import Partitioner


@define(eq=False, repr=False)
class RawNode:
    """The parts of one node, and the order of their work in a turn. `assemble` makes one."""

    coordinator: Coordinator
    server: Server
    native: NativeServer | None
    gossip: Endpoint
    gossip_view: GossipView
    sentinel_port: SentinelPort = field(init=False)
    ticker: Ticker = field(init=False)
    """Its driver sets `set_alarm`, and calls `begin`."""
    fit_limits: Callable[[], None] | None = field(default=None, init=False)
    """Only a real process has limits that follow its memory (`memory_limits.py`)."""
    side_jobs: SideJobs = field(init=False)
    keeper: HintKeeper | None = None
    """Of the hints on a disk."""
    on_state: Callable[[NodeState], None] = lambda state: None
    is_unfinished: Callable[[], bool] = lambda: True
    """Whether another `end` may have work, although the last one's output was sent without trouble."""
    end: Callable[[], None] = field(init=False)
    """Ends a turn: does the periodic work that is due, and writes everything to storage and connections."""
    flushed: Callable[[], None] = field(init=False)
    """Called when the connections have sent what they could."""
    _end_in_core: Callable[[], None] = field(init=False)

    def __attrs_post_init__(self) -> None:
        turn = self.coordinator.turn
        self.side_jobs = SideJobs(lambda: turn.mono_s)
        turn.attempt, self.server.troubles.failing_jobs = self.side_jobs.attempt, self.side_jobs.why_failing
        self.sentinel_port = SentinelPort(self.server)
        self.server.majority.on_look.append(Leaving(self.server).look)
        self.ticker = Ticker(
            self._tick,
            lambda: self.server.due_s,
            self._beat,
            self._beat_due_s,
            on_late=self.coordinator.was_late,
        )
        self.coordinator.failover.on_state = self._on_state
        self.coordinator.roster.busy.on_busy = self.gossip.say_busy
        self.coordinator.disk.on_unstored = self.server.withhold
        self.end = in_order(*self._last_steps())
        outflow, of_core = self.server.connections.outflow, self.native and self.native.steps_when_flushed()
        self.flushed = in_order((outflow.go_on, filled(outflow, "is_crowded")), *(of_core or []))
        if self.native is not None and self.coordinator.store.gate is None:
            self.is_unfinished = self._watch_leftovers().has_any

    def _watch_leftovers(self) -> Watch:
        """Watch where a late step of `end` can leave work for an earlier one."""
        coordinator = self.coordinator
        assert isinstance(coordinator.uncommitted, UncommittedWrites)
        return Watch(
            (self.server.connections, "touched abandoned"),
            (coordinator.roster, "unflushed_links unflushed_acceptors"),
            (coordinator.sender, "dirty"),
            (coordinator.messages, "waiting"),
            (coordinator.store, "written"),
            (coordinator.uncommitted.tails, "has_changed"),
        )

    def begin(self, now_ms: int, mono_s: float) -> None:
        """Begin a turn at this wall-clock and monotonic time."""
        self.coordinator.begin(now_ms, mono_s)

    def _last_steps(self) -> list[Step]:
        coordinator, native = self.coordinator, self.native
        of_core = [] if native is None else native.last_steps()
        self._end_in_core = in_order(*of_core)
        return [
            *of_core,
            (self._do_periodic_work, reached(coordinator.turn, "mono_s", self.ticker, "may_s")),
            *coordinator.last_steps(),
            (self._end_sessions, filled(self.server.connections, "touched abandoned")),
            *[(self._tell_core_of_gate, present(coordinator.store, "gate"))] * (native is not None),
            (self._store_hints, filled(coordinator.roster.hints, "touched")),
        ]

    def _do_periodic_work(self) -> None:
        self.ticker.go_on(self.coordinator.turn.mono_s)
        if (native := self.native) is not None and native.core.is_congested:
            self._end_in_core()  # if writers were released: the next commit may congest the disk again

    def _end_sessions(self) -> None:
        """A reply may let commands run that waited for it, and those have effects to send."""
        self.server.connections.end()
        self.coordinator.end()

    def _tell_core_of_gate(self) -> None:
        native, gate = self.native, self.coordinator.store.gate
        assert native is not None
        assert gate is not None
        native.core.is_gated = gate.is_shut

    def _store_hints(self) -> None:
        if self.keeper is not None:
            try:
                self.keeper.commit()
            except Exception as error:  # the log has its own backoff, and must see each turn's changes
                self.side_jobs.failed("hint files", error)

    def has_more(self) -> bool:
        """Whether another turn must follow, even if no bytes arrive."""
        if self.coordinator.turn.has_more:
            return True
        native = self.native
        return native is not None and bool(native.core.resumed or native.core.bundles)

    def has_stored_all(self, *, has_opened: bool) -> bool:
        """Whether a stop may be noted as orderly. `has_opened`: this run has read its store."""
        store = self.coordinator.store
        is_whole = self.coordinator.roster.has_served or (has_opened and store.start.is_whole)
        return is_whole and not store.health.has_unstored

    def _tick(self) -> None:
        if self.fit_limits is not None:
            self.fit_limits()
        self.server.tick()
        self.coordinator.turn.aside("gossip", self.gossip.tick)

    def _beat(self) -> None:
        self.coordinator.cluster.tick()
        self.coordinator.turn.aside("gossip", self.gossip.tick)

    def _beat_due_s(self) -> float:
        return min(self.coordinator.cluster.due_s, self.gossip.due_s)

    def _on_state(self, state: NodeState) -> None:
        if state is NodeState.JOINING:  # the store is open
            recall_libraries(self.server)
        elif state is NodeState.NORMAL:
            self.server.shared_users.begin()
            if self.server.is_proxy:  # only now it knows the time, which LASTSAVE tells
                self.server.started_ms = self.coordinator.turn.present_ms
        self.gossip.gossip.announce(self.gossip.clock(), state=state)
        self.on_state(state)


def _kind_of_sessions(coordinator: Coordinator) -> type[Session]:
    if coordinator.store.capabilities.has_stamps:
        return Session
    from trio_dynomite.node.passthrough.session import PassthroughSession  # few nodes need it

    return PassthroughSession


def assemble(
    settings: Settings,
    name: str,
    now: tuple[int, float],
    *,
    read_mono_s: Callable[[], float],
    run_id: str,
    rng: Random,
    log: Callable[..., None],
    make_store: Callable[[Partitioner], Store] = in_memory,
    view: View | None = None,
    keeps: Container[str] = (),
) -> RawNode:
    """Make the node `name` of a cluster at this wall-clock and monotonic time.

    `run_id` has 40 hexadecimal digits, which are new at every start. With the `view` of a node, it makes a
    proxy, which follows the nodes' levels unless it `keeps` these settings."""
    now_ms, mono_s = now
    durable_nodes, settings = settings.durable_nodes, settings.of_node(name)
    coordinator = build_coordinator(settings, name, now_ms, log, rng, make_store, view)
    roster, limits = coordinator.roster, settings.limits
    coordinator.read_mono_s = read_mono_s
    coordinator.cluster.identity.run = int(run_id[:16], 16)
    coordinator.cluster.identity.durable_nodes = durable_nodes
    server = Server(
        coordinator,
        settings,
        Limits(
            bulk=settings.string_max,
            multibulk=limits.multibulk,
            inline=limits.inline,
            unfinished=limits.client_input,
        ),
        run_id,
        now_ms,
        settings.consistency.read,
        settings.consistency.write,
        partial(_kind_of_sessions(coordinator), ANSWERS if view is None else {**ANSWERS, **proxy.ANSWERS}),
        host_scripts,
        info_for_script,
    )
    reload.start(server)
    if view is None:
        following.lead(server)
    else:
        following.follow(server, keeps)
    eviction.listen(server)
    listing.listen(server)
    report.listen(server)
    native = server.connections.native = native_server(server)
    if native is not None:
        native.core.shortcuts = shortcuts
    gossip = make_gossip(
        Member.of(coordinator.node, now_ms, coordinator.own.state),
        [Member.of(peer.node, 0) for peer in roster.peers.values()],
        gossip_settings(settings.gossip),
        (roster.settings.cluster, roster.settings.fingerprint),
        Random(rng.random()),  # when gossip draws must not change what commands draw
        mono_s,
    )
    others = roster.settings.fingerprints.values()
    gossip.other_heads = tuple([cluster_head(roster.settings.cluster, other) for other in others])
    rumours = GossipView(
        roster, coordinator.cluster.identity, coordinator.cluster.members.table.known, gossip
    )
    if view is None:  # a proxy never gossips
        coordinator.cluster.detector.gossip_view = rumours
    return RawNode(
        coordinator, server, native, Endpoint(gossip, lambda: coordinator.turn.mono_s, rumours.hear), rumours
    )
