"""Make the coordinator of a node from the settings, with its peers and members, but without sockets."""

from collections.abc import Callable
from functools import partial

from attrs import evolve

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.hints.queue import HintBudget
from trio_dynomite.cluster.links.broadcast import Broadcasts, Topic
from trio_dynomite.cluster.liveness import busy
from trio_dynomite.cluster.liveness.neighbours import Neighbours
from trio_dynomite.cluster.liveness.own_state import OwnState, abilities_of
from trio_dynomite.cluster.liveness.peer import make_peer
from trio_dynomite.cluster.liveness.settings import RosterSettings
from trio_dynomite.cluster.proxy import ProxyCluster
from trio_dynomite.cluster.recovery.horizon import LATECOMERS
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.commands.keyspace import Chance
from trio_dynomite.config import Gossip, Settings
from trio_dynomite.config.checks import why_no_homes
from trio_dynomite.config.kinds import AUTO, PRIMARIES
from trio_dynomite.coordinator.assembly import assemble_coordinator
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.limits.deadlines import Deadlines
from trio_dynomite.coordinator.limits.load import Load
from trio_dynomite.coordinator.replication.read_repair import ReadRepair
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.membership.member import Member
from trio_dynomite.membership.settings import GossipSettings
from trio_dynomite.model import Capabilities, Level
from trio_dynomite.native.buffers import bulk_strings
from trio_dynomite.native.ring import slot_function
from trio_dynomite.protocol import replies
from trio_dynomite.protocol.messages import View
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import NativeStore
from trio_dynomite.storage.native_keyspace import keyspace_class
from trio_dynomite.storage.store import Store
from trio_dynomite.topology.cluster_map import with_owner
from trio_dynomite.topology.homes import NO_HOME
from trio_dynomite.topology.partitioner import Partitioner, make
from trio_dynomite.topology.ring import Ring
from trio_dynomite.turn import Turn


def in_memory(partitioner: Partitioner) -> Store:
    """Make a store of the memory engine."""
    return NativeStore(slot_function(partitioner))


def fingerprint_of(primaries: str, partitioner: Partitioner, able: Capabilities) -> str:
    """Return what all nodes of a cluster must have in common, as a readable text."""
    fingerprint = f"{partitioner.fingerprint}, primaries: {primaries}"
    if not able.has_types:
        return fingerprint + ", memcached storage"  # nodes that store more types could not rely on it
    if not able.has_stamps:
        return fingerprint + ", redis.stamps: false"  # nodes with timestamps cannot apply its effects
    return fingerprint


def build_coordinator(
    settings: Settings,
    name: str,
    now_ms: int,
    log: Callable[..., None],
    rng: Chance,
    make_store: Callable[[Partitioner], Store] = in_memory,
    view: View | None = None,
) -> Coordinator:
    """Make the coordinator of node `name`, with everything that belongs to it. A proxy has a `view`."""
    replies.bulk_strings = bulk_strings
    members = settings.members if view is None else (*view.nodes, *settings.members)
    node = next(member for member in members if member.name == name)
    partitioner = make(settings.cluster.partitioner, settings.cluster.hash_tag)
    clock = HybridClock(node.id)
    clock.advance(now_ms)
    store = make_store(partitioner)
    clock.observe(store.newest)
    roster_settings = _roster_settings(settings, name, partitioner, store.capabilities)
    if view is not None:
        roster_settings.is_proxy, roster_settings.spreads = True, view.spreads
    hints = HintBudget(settings.limits.hints, int(settings.hints.max_window * 1000), now_ms=now_ms)
    others = [member for member in members if member.name != name]
    peers = {member.name: make_peer(member, roster_settings, hints) for member in others}
    keyspace = keyspace_class(store)(store, clock, origin=clock.next(), rng=rng)
    _set_limits(keyspace, settings)
    clock.last = node.id  # whether our wall clock is right we shall hear from the others
    clock.observe(store.newest)
    ring = Ring.of(with_owner(members), partitioner, spread=roster_settings.spreads)
    own = OwnState(ring, abilities_of(store, is_proxy=view is not None))
    replica = Replica(node, own, keyspace)
    hints.is_large = replica.is_large
    turn = Turn(now_ms)
    neighbours = Neighbours(name, peers, roster_settings, turn)
    roster = Roster(
        node,
        own,
        turn,
        keyspace,
        replica,
        roster_settings,
        peers,
        hints,
        neighbours,
        Broadcasts(neighbours),
        log,
    )
    known = {member.name: Member.of(member, 0) for member in members}
    known[name] = Member.of(node, now_ms)
    coordinator = _make_coordinator(roster, known, settings, view)
    coordinator.common.topics[LATECOMERS] = Topic(
        coordinator.cluster.horizons.latecomers, coordinator.cluster.horizons.hear
    )
    coordinator.homes.stated = settings.homes.rules
    coordinator.moves.learning.rate = settings.repair.move_rate
    coordinator.cluster.members.table.known_map.note_weights({one.name: one.weight for one in settings.nodes})
    if settings.cluster.seeds is not None:
        coordinator.cluster.members.discovery.open(settings.timeouts.warm_up)
    if roster_settings.copies:
        coordinator.repair.interval_s = settings.repair.interval
        coordinator.repair.repairing.rate = settings.repair.rate
        coordinator.repair.tombstones.grace_s = settings.repair.tombstone_grace
    if settings.repair.read_chance and not coordinator.router.backend.holds_any:
        coordinator.router.read_repair = ReadRepair(
            coordinator.quorums.comparing, rng, settings.repair.read_chance
        )
    _limit_memory(coordinator, settings)
    return coordinator


def _limit_memory(coordinator: Coordinator, settings: Settings) -> None:
    """Keys on a disk have no limit, but their indexes are in memory."""
    limit = settings.limits.max_memory
    if not coordinator.store.evicts:
        coordinator.eviction.index_limit, limit = limit, 0
    coordinator.eviction.configure(limit=limit, policy=settings.memory_policy)


def _make_coordinator(
    roster: Roster, known: dict[str, Member], settings: Settings, view: View | None
) -> Coordinator:
    """Make the coordinator, with the backend for its store. Each backend is imported only if it is needed."""
    store, able = roster.store, roster.store.capabilities
    make = partial(
        assemble_coordinator,
        deadlines=Deadlines(settings.timeouts.request, roster.busy),
        load=Load(settings.limits.requests_in_flight, settings.limits.request_bytes),
    )
    if not able.has_stamps:
        from trio_dynomite.node.passthrough.backend import NoRepair, PlainCache
        from trio_dynomite.node.passthrough.store import PassthroughStore

        assert isinstance(store, PassthroughStore)
        coordinator = make(Cluster(roster, known, NoRepair))
        coordinator.router.use(PlainCache(coordinator.router, coordinator, store))
        return coordinator
    coordinator = make(Cluster(roster, known) if view is None else ProxyCluster(roster, known, view))
    if able.is_remote:
        from trio_dynomite.coordinator.remote.backend import ServerBackend
        from trio_dynomite.storage.remote.store import RemoteStore

        assert isinstance(store, RemoteStore)
        coordinator.router.use(
            ServerBackend(coordinator.router, coordinator, store, settings.memcached.warm_up)
        )
    elif not able.is_in_memory:
        from trio_dynomite.coordinator.disk_backend import DiskBackend

        coordinator.router.use(DiskBackend(coordinator.router, coordinator))
    return coordinator


def _set_limits(keyspace: StoreKeyspace, settings: Settings) -> None:
    keyspace.string_max = min(keyspace.string_max, settings.string_max)
    keyspace.copy_max = busy.copy_max(keyspace.store.copy_max, settings.timeouts.down_after)


def _roster_settings(
    settings: Settings, name: str, partitioner: Partitioner, able: Capabilities
) -> RosterSettings:
    node, cluster = settings.node(name), settings.cluster
    may_have_homes = not why_no_homes({settings.engine_of(node)}, has_stamps=settings.redis.stamps)
    rack_size = sum([one.place == node.place for one in settings.nodes]) if node.may_be_first else None
    has_tokens = node.tokens is not None or not cluster.may_be_planned
    is_divided = not has_tokens and (rack_size or 0) > 1
    here = {one.name for one in settings.nodes if (one.host, one.place) == (node.host, node.place)}
    return RosterSettings(
        cluster=settings.cluster.name,
        fingerprints={primaries: fingerprint_of(primaries, partitioner, able) for primaries in PRIMARIES},
        primaries=cluster.primaries or AUTO,
        states_primaries=cluster.primaries is not None,
        stated_home=settings.homes.rules.default if may_have_homes else NO_HOME,
        copies=able.is_scannable,
        has_tokens=has_tokens,
        weight=node.weight,
        rack_size=rack_size,
        without_seeds=evolve(settings, cluster=evolve(cluster, seeds=None)).members if is_divided else (),
        siblings=frozenset(here - {name} if cluster.processes != 1 else ()),
        replaces=node.replaces or "",
        spreads=settings.cluster.spreads,
        request_s=settings.timeouts.request,
        heartbeat_s=settings.timeouts.heartbeat,
        down_after_s=settings.timeouts.down_after,
        idle_s=settings.timeouts.peer_idle,
        clock_drift_max_ms=int(settings.timeouts.max_clock_drift * 1000),
        warm_up_s=settings.timeouts.warm_up,
        accepts_loss=settings.storage.accept_loss,
        writes_quorums=settings.consistency.write > Level.DC_ONE,
        peer_output_max=settings.limits.peer_output,
        hints_per_peer_max=settings.limits.hints_per_peer,
        hints_rate=settings.hints.rate,
    )


def gossip_settings(settings: Gossip) -> GossipSettings:
    """Convert `[gossip]`."""
    return GossipSettings(
        interval_s=settings.interval,
        probe_timeout_s=settings.probe_timeout,
        datacenter_round_trip_s=settings.datacenter_round_trip,
        indirect_probes=settings.indirect_probes,
        suspicion_multiplier=settings.suspicion_multiplier,
        fanout=settings.fanout,
        exchange_interval_s=settings.exchange_interval,
        dead_interval_s=settings.dead_interval,
        remember_s=settings.remember,
        datagram_bytes=settings.datagram,
    )
