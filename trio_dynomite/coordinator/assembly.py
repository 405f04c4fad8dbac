"""Make the parts of a coordinator, and give each the others that it uses."""

from collections.abc import Callable
from functools import partial

from attrs import evolve

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.links.broadcast import Common, Topic
from trio_dynomite.coordinator.adoption import Adoption
from trio_dynomite.coordinator.all_keys.survey import Surveyor
from trio_dynomite.coordinator.all_keys.walk import Walker
from trio_dynomite.coordinator.all_keys.windows import Windows
from trio_dynomite.coordinator.blocking.blocking import Blocking
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.dispatch import Dispatcher
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.expirations import Expirations
from trio_dynomite.coordinator.failover import Failover
from trio_dynomite.coordinator.forwarding.forward import Forwarder
from trio_dynomite.coordinator.forwarding.group import GroupSender
from trio_dynomite.coordinator.forwarding.serving import Serving
from trio_dynomite.coordinator.homes.demotion import Demotion
from trio_dynomite.coordinator.homes.moving import HomeMoves
from trio_dynomite.coordinator.homes.routing import HomeRouting
from trio_dynomite.coordinator.homes.steps import HomeSteps
from trio_dynomite.coordinator.limits.deadlines import Deadlines
from trio_dynomite.coordinator.limits.eviction import Eviction
from trio_dynomite.coordinator.limits.expiry import Expiry
from trio_dynomite.coordinator.limits.full_disk import FullDisk
from trio_dynomite.coordinator.limits.full_memory import FullMemory
from trio_dynomite.coordinator.limits.garbage import EarlyCollection
from trio_dynomite.coordinator.limits.load import Load
from trio_dynomite.coordinator.limits.remote_evictions import RemoteEvictions
from trio_dynomite.coordinator.link_events import LinkEvents
from trio_dynomite.coordinator.locks.messages import Post
from trio_dynomite.coordinator.locks.participant import Participant
from trio_dynomite.coordinator.locks.parts import Locks
from trio_dynomite.coordinator.locks.recalls import Recalls
from trio_dynomite.coordinator.locks.spanning import Spanning
from trio_dynomite.coordinator.locks.txn_coordinator import TxnCoordinator
from trio_dynomite.coordinator.long_replies import LongReplies
from trio_dynomite.coordinator.long_restores import LongRestores
from trio_dynomite.coordinator.moves.moves import Moves
from trio_dynomite.coordinator.once.early import EarlyReplies
from trio_dynomite.coordinator.once.outcome_query import OutcomeQueries
from trio_dynomite.coordinator.once.reply_lookup import ReplyLookup
from trio_dynomite.coordinator.once.revocation import Revocation
from trio_dynomite.coordinator.peer_calls import PeerCalls
from trio_dynomite.coordinator.replication.digest_read import Comparing
from trio_dynomite.coordinator.replication.gate import WriteGate
from trio_dynomite.coordinator.replication.in_flight import InFlight
from trio_dynomite.coordinator.replication.leased import LeasedReads
from trio_dynomite.coordinator.replication.quorum import Quorums
from trio_dynomite.coordinator.replication.receiving import Receiver
from trio_dynomite.coordinator.replication.reply_log import ReplyLog
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.replication.synced import Disks
from trio_dynomite.coordinator.replication.tails import UncommittedTails
from trio_dynomite.coordinator.replication.terms import TERMS, Terms
from trio_dynomite.coordinator.replication.uncommitted import UncommittedWrites
from trio_dynomite.coordinator.replication.unconfirmed import UnconfirmedWrites
from trio_dynomite.coordinator.replication.verdicts import Verdicts
from trio_dynomite.coordinator.replication.wait import Acknowledgements
from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.coordinator.routing.table import RoutingTable, make_replica_sets
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.native.steps import in_order
from trio_dynomite.protocol.calls import CheckView
from trio_dynomite.protocol.frames import Ability


def assemble_coordinator(cluster: Cluster, deadlines: Deadlines, load: Load) -> Coordinator:
    """Make a coordinator whose records are in memory. `Dispatcher.use` gives it another backend."""
    roster = cluster.roster
    table = make_replica_sets(roster.own.ring, roster.node, roster.peers, roster.keyspace)
    coordinator = roster.coordinator = Coordinator(roster, cluster, table, deadlines, load, cluster.repair)
    coordinator.common = Common(roster.broadcasts, roster.keyspace.clock)
    able = roster.store.capabilities
    in_flight = InFlight(deadlines, roster.turn)
    uncommitted = (
        _make_uncommitted(cluster, table, coordinator.common, in_flight) if able.has_stamps else None
    )
    coordinator.uncommitted = uncommitted or WriteGate(roster, in_flight)
    _add_writing(coordinator, uncommitted.tails.terms.supersede if uncommitted else lambda replica_set: None)
    _add_requests(coordinator)
    _add_all_keys(coordinator)
    _add_changes(coordinator)
    _add_peers(coordinator, uncommitted.unconfirmed if uncommitted else None)
    if uncommitted is not None:
        _add_outcome_queries(coordinator, uncommitted)
    if roster.own.abilities & Ability.KEY_LOCKS:
        _add_locks(coordinator)
    coordinator.early = EarlyReplies(roster, coordinator.forwarder.groups.answerable)
    coordinator.receiver.on_replies = coordinator.early.note
    _add_homes(coordinator)
    coordinator.end = in_order(*coordinator.last_steps())
    return coordinator


def _make_uncommitted(
    cluster: Cluster, table: RoutingTable, common: Common, in_flight: InFlight
) -> UncommittedWrites:
    """Make what keeps a quorum write whole if its primary fails."""
    roster = cluster.roster
    terms = Terms(roster, cluster.syncs)
    tails = UncommittedTails(roster, cluster.syncs, cluster.conflicts, table, terms, ReplyLog(roster.turn))
    uncommitted = UncommittedWrites(roster, in_flight, table, tails, UnconfirmedWrites(roster, tails))
    Verdicts(roster, table, terms, tails, uncommitted.is_writing).listen()
    common.topics[TERMS] = Topic(terms.written, terms.merge)
    return uncommitted


def _add_writing(coordinator: Coordinator, supersede: Callable[[ReplicaSet], None]) -> None:
    """Add what runs commands, sends their effects, and makes room for them."""
    roster, table = coordinator.roster, coordinator.table
    turn, keyspace = coordinator.turn, coordinator.keyspace
    sender = coordinator.sender = Sender(coordinator.node, turn, table, coordinator.uncommitted)
    executor = coordinator.executor = Executor(
        keyspace, sender.mark_dirty, coordinator.counters, coordinator.log
    )
    executor.keep_time = coordinator.keep_time
    garbage = EarlyCollection(
        roster,
        coordinator.cluster.horizons,
        coordinator.cluster.clocks,
        table,
        coordinator.repair.tombstones,
        supersede,
    )
    eviction = coordinator.eviction = Eviction(
        keyspace, turn, table, executor, coordinator.broadcasts, garbage
    )
    coordinator.disk = FullDisk(roster, sender, eviction, coordinator.counters)
    coordinator.memory = FullMemory(roster, eviction)
    disks = Disks(roster, table, coordinator.broadcasts, coordinator.parking)
    coordinator.acknowledgements = Acknowledgements(
        coordinator.node, turn, table, coordinator.broadcasts, coordinator.parking, disks
    )


def _add_requests(coordinator: Coordinator) -> None:
    """Add the dispatcher, and the parts in which a request waits."""
    turn, load = coordinator.turn, coordinator.load
    deadlines, executor = coordinator.deadlines, coordinator.executor
    parking, eviction = coordinator.parking, coordinator.eviction
    long_replies = LongReplies(turn, load, executor.keyspace, executor.report_bug)
    coordinator.roster.busy.long_work.append(long_replies.is_encoding)
    router = coordinator.router = Dispatcher(
        coordinator.table,
        coordinator.keyspace,
        turn,
        deadlines,
        load,
        executor,
        coordinator.uncommitted,
        eviction,
        coordinator.disk,
        long_replies,
    )
    groups = GroupSender(
        turn,
        load,
        deadlines,
        coordinator.read_your_writes,
        coordinator.counters,
        coordinator.cluster.identity,
    )
    blocking = Blocking(
        router, coordinator.store, turn, coordinator.broadcasts, parking, groups, coordinator.roster.revoked
    )
    written = WrittenKeys(coordinator.store, blocking, evicted=lambda: eviction.evicted)
    blocking.on_queued, blocking.call_again = written.listen, written.call_again
    waiting = (load, deadlines, turn, coordinator.counters)
    forwarder = Forwarder(
        router,
        groups,
        parking,
        *waiting,
        coordinator.node.rack,
        written.run_late,
        written.read_elsewhere,
        coordinator.cluster.initial_sync,
    )
    comparing = Comparing(
        coordinator.replica, coordinator.cluster.horizons, *waiting, coordinator.uncommitted, router
    )
    leased = LeasedReads(coordinator.roster, coordinator.uncommitted, lambda: coordinator.read_mono_s())
    coordinator.quorums = router.quorums = Quorums(
        comparing, executor, forwarder, long_replies, coordinator.messages, leased
    )
    coordinator.blocking = router.blocking = blocking
    coordinator.written_keys = router.written_keys = eviction.written = written
    eviction.remote_evictions = RemoteEvictions(router)
    coordinator.forwarder = router.forwarder = forwarder
    router.long_restores = LongRestores(forwarder)


def _add_all_keys(coordinator: Coordinator) -> None:
    """Add what goes through all keys: commands such as SCAN, and expiry."""
    router, table, store, turn = coordinator.router, coordinator.table, coordinator.store, coordinator.turn
    windows = Windows(coordinator.written_keys, turn)
    surveyor = Surveyor(
        router, table, store, turn, coordinator.disk, windows, coordinator.quorums, coordinator.counters
    )
    coordinator.walker = router.walker = Walker(surveyor, coordinator.forwarder.groups, coordinator.parking)
    coordinator.expiry = Expiry(coordinator.keyspace, turn)
    expirations = Expirations(
        coordinator.node,
        table,
        coordinator.keyspace,
        coordinator.executor,
        coordinator.expiry,
        coordinator.written_keys,
    )
    store.on_expired, store.written_ms = expirations.expired, expirations.written_ms
    coordinator.repair.horizons.collector.on_emptied = expirations.emptied


def _add_changes(coordinator: Coordinator) -> None:
    """Add what follows changes of the primaries and of the ring."""
    roster, table, router = coordinator.roster, coordinator.table, coordinator.router
    coordinator.failover = Failover(
        roster,
        coordinator.cluster.syncs,
        coordinator.cluster.state_changed,
        table,
        coordinator.uncommitted,
        coordinator.retry_waiting,
        on_serving=lambda: router.backend.serve(),
    )
    coordinator.adoption = Adoption(
        roster,
        coordinator.cluster,
        table,
        coordinator.sender,
        coordinator.failover,
        coordinator.uncommitted,
        coordinator.read_your_writes,
        on_adopted=partial(_on_adopted, router),
    )
    coordinator.moves = Moves(
        roster, coordinator.cluster, table, coordinator.repair.handoff, coordinator.uncommitted
    )
    coordinator.cluster.members.table.adopt = coordinator.adoption.adopt


def _add_peers(coordinator: Coordinator, unconfirmed: UnconfirmedWrites | None) -> None:
    """Add what answers the frames of other nodes."""
    turn, uncommitted = coordinator.turn, coordinator.uncommitted
    coordinator.serving = Serving(
        coordinator.router,
        coordinator.roster,
        turn,
        coordinator.counters,
        coordinator.load,
        coordinator.node.name,
        coordinator.update_time,
    )
    coordinator.calls = PeerCalls(
        coordinator.keyspace, coordinator.broadcasts, coordinator.walker, uncommitted, coordinator.update_time
    )
    coordinator.receiver = Receiver(
        coordinator.own,
        coordinator.table,
        coordinator.sender,
        coordinator.read_your_writes,
        unconfirmed,
        coordinator.disk.takes,
    )
    coordinator.broadcasts.listen(CheckView, coordinator.receiver.check_view)
    coordinator.link_events = LinkEvents(
        turn,
        coordinator.failover,
        coordinator.common,
        uncommitted,
        coordinator.blocking,
        coordinator.acknowledgements,
    )


def _add_outcome_queries(coordinator: Coordinator, uncommitted: UncommittedWrites) -> None:
    """Add what finds the outcome of forwarded writes after a failover."""
    roster = coordinator.roster
    revocation = Revocation(roster, coordinator.table, uncommitted.tails.terms, coordinator.receiver)
    outcome_queries = OutcomeQueries(
        roster, coordinator.router, coordinator.parking, revocation, ReplyLookup(roster, uncommitted)
    )
    coordinator.forwarder.groups.query_outcome = outcome_queries.add


def _add_locks(coordinator: Coordinator) -> None:
    """Add what runs requests on keys of several primaries."""
    router, blocking = coordinator.router, coordinator.blocking
    post = Post(
        coordinator.roster, coordinator.table, coordinator.executor, coordinator.sender, coordinator.deadlines
    )
    recalls = Recalls(post, coordinator.forwarder)
    txn_coordinator = TxnCoordinator(router, post, coordinator.load, coordinator.disk, coordinator.messages)
    spanning = Spanning(
        router,
        coordinator.roster,
        coordinator.load,
        post.commit_log,
        txn_coordinator.submit,
        coordinator.parking,
    )
    participant = coordinator.walker.surveyor.participant = Participant(post, recalls, coordinator.disk)
    router.locks = Locks(spanning, txn_coordinator, participant, recalls)
    coordinator.calls.locked_among = recalls.locked_among
    coordinator.quorums.on_lock = recalls.read_again
    blocking.when_free = recalls.when_free


def _on_adopted(router: Dispatcher, slots_before: set[int]) -> None:
    if router.locks is not None:
        router.locks.recalls.follow_ring()
    router.backend.ring_changed(slots_before)


def _add_homes(coordinator: Coordinator) -> None:
    """Add what sends requests to other datacenters, and changes the homes."""
    roster, cluster, gate = coordinator.roster, coordinator.cluster, coordinator.uncommitted
    routing = HomeRouting(roster, coordinator.router, partial(_make_router_abroad, coordinator))
    demotion, locks = Demotion(roster, cluster, routing, gate), coordinator.router.locks
    steps = HomeSteps(roster, cluster, routing, demotion, gate)
    coordinator.homes = HomeMoves(
        roster, cluster.members, coordinator.moves.proposals, routing, steps, demotion, cluster.choices
    )

    def on_map() -> None:
        if not roster.settings.is_proxy:
            coordinator.moves.follow()
        coordinator.homes.follow()
        cluster.proxies.tell_view()
        coordinator.executor.why_elsewhere = routing.refusal if routing.is_divided else None
        if locks is not None:
            is_binding = routing.is_divided and routing.homing.number
            locks.participant.is_elsewhere = routing.is_elsewhere if is_binding else None

    cluster.members.table.on_map = on_map
    coordinator.executor.why_not_in_sort = routing.why_not_in_sort
    cluster.conflicts.is_taken = lambda key: routing.homing.is_taken(key)


def _make_router_abroad(coordinator: Coordinator, datacenter: str) -> Dispatcher:
    """Make the dispatcher for the keys whose home is another datacenter. It only ever forwards."""
    roster, local = coordinator.roster, coordinator.router
    table = make_replica_sets(local.table.ring, roster.node, roster.peers, roster.keyspace, None, datacenter)
    local.table.abroad[datacenter] = table
    for replica_set in table.replica_sets:
        replica_set.refresh(roster.own)
    router = evolve(local, table=table, locks=None)
    router.backend, router.blocking, router.quorums = local.backend, local.blocking, local.quorums
    router.forwarder = evolve(local.forwarder, router=router)
    router.long_restores = LongRestores(router.forwarder)
    if local.locks is not None:
        spanning = evolve(
            local.locks.spanning, router=router, commit_log=commit_log_of(datacenter), scripts={}
        )
        router.locks = evolve(local.locks, spanning=spanning)
    return router
