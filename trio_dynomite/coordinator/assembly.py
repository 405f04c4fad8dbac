"""Make the parts of a coordinator, and give each the others that it uses."""

from __future__ import annotations

from collections.abc import Callable

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.links.broadcast import Common, Topic
from trio_dynomite.coordinator.adoption import Adoption
from trio_dynomite.coordinator.all_keys.survey import Surveyor
from trio_dynomite.coordinator.all_keys.walk import Walker
from trio_dynomite.coordinator.all_keys.windows import Windows
from trio_dynomite.coordinator.blocking.blocking import Blocking
from trio_dynomite.coordinator.dispatch import Dispatcher
from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.expirations import Expirations
from trio_dynomite.coordinator.failover import Failover
from trio_dynomite.coordinator.forwarding.forward import Forwarder
from trio_dynomite.coordinator.forwarding.group import GroupSender
from trio_dynomite.coordinator.forwarding.serving import Serving
from trio_dynomite.coordinator.limits.deadlines import Deadlines
from trio_dynomite.coordinator.limits.eviction import Eviction
from trio_dynomite.coordinator.limits.expiry import Expiry
from trio_dynomite.coordinator.limits.full_disk import FullDisk
from trio_dynomite.coordinator.limits.full_memory import FullMemory
from trio_dynomite.coordinator.limits.garbage import EarlyCollection
from trio_dynomite.coordinator.limits.load import Load
from trio_dynomite.coordinator.link_events import LinkEvents
from trio_dynomite.coordinator.loans.borrower import Borrower
from trio_dynomite.coordinator.loans.lender import Lender
from trio_dynomite.coordinator.loans.messages import Post
from trio_dynomite.coordinator.loans.parts import Loans
from trio_dynomite.coordinator.loans.recalls import Recalls
from trio_dynomite.coordinator.loans.spanning import Spanning
from trio_dynomite.coordinator.long_replies import LongReplies
from trio_dynomite.coordinator.long_restores import LongRestores
from trio_dynomite.coordinator.moves.moves import Moves
from trio_dynomite.coordinator.peer_calls import PeerCalls
from trio_dynomite.coordinator.replication.comparison import Comparing
from trio_dynomite.coordinator.replication.doubts import Doubts
from trio_dynomite.coordinator.replication.gate import WriteGate
from trio_dynomite.coordinator.replication.quorum import Quorums
from trio_dynomite.coordinator.replication.receiving import Receiver
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.replication.terms import TERMS, Terms
from trio_dynomite.coordinator.replication.unconfirmed import UnconfirmedWrites
from trio_dynomite.coordinator.replication.unsettled import Unsettled
from trio_dynomite.coordinator.replication.verdicts import Verdicts
from trio_dynomite.coordinator.replication.wait import Acknowledgements
from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
from trio_dynomite.coordinator.routing.routes import Route
from trio_dynomite.coordinator.routing.table import RouteTable, make_routes
from trio_dynomite.protocol.calls import CheckToken
from trio_dynomite.protocol.frames import LOANS_IN_USE, Ability


def assemble_engine(cluster: Cluster, deadlines: Deadlines, load: Load) -> Engine:
    """Make an engine whose records are in memory. `Dispatcher.use` gives it another backend."""
    roster = cluster.roster
    table = make_routes(roster.own.ring, roster.node, roster.peers, roster.keyspace)
    engine = roster.coordinator = Engine(roster, cluster, table, deadlines, load, cluster.repair)
    engine.common = Common(roster.broadcasts, roster.keyspace.clock)
    able = roster.store.capabilities
    unsettled = _make_unsettled(cluster, table, engine.common) if able.has_stamps else None
    engine.unsettled = unsettled or WriteGate(roster)
    _add_writing(engine, unsettled.doubts.terms.overrule if unsettled else lambda route: None)
    _add_requests(engine)
    _add_all_keys(engine)
    _add_changes(engine)
    _add_peers(engine, unsettled.unconfirmed if unsettled else None)
    if able.is_scannable and able.has_stamps and able.has_types:
        _add_loans(engine)
    return engine


def _make_unsettled(cluster: Cluster, table: RouteTable, common: Common) -> Unsettled:
    """Make what keeps a quorum write whole if its primary fails."""
    roster = cluster.roster
    terms = Terms(roster, cluster.syncs)
    doubts = Doubts(roster, cluster.syncs, cluster.conflicts, table, terms)
    unsettled = Unsettled(roster, table, doubts, UnconfirmedWrites(roster, doubts))
    Verdicts(roster, table, terms, doubts, unsettled.is_writing).listen()
    common.topics[TERMS] = Topic(terms.written, terms.merge)
    return unsettled


def _add_writing(engine: Engine, overrule: Callable[[Route], None]) -> None:
    """Add what runs commands, sends their effects, and makes room for them."""
    roster, table, turn, keyspace = engine.roster, engine.table, engine.turn, engine.keyspace
    sender = engine.sender = Sender(engine.node, turn, table, engine.deadlines, engine.unsettled)
    executor = engine.executor = Executor(keyspace, sender.mark_dirty, engine.counters, engine.log)
    executor.keep_time = engine.keep_time
    garbage = EarlyCollection(
        roster, engine.cluster.horizon, engine.cluster.clocks, table, engine.repair.tombstones, overrule
    )
    eviction = engine.eviction = Eviction(keyspace, turn, table, executor, engine.broadcasts, garbage)
    engine.disk = FullDisk(roster, sender, eviction, engine.counters)
    engine.memory = FullMemory(roster, eviction)
    engine.acknowledgements = Acknowledgements(engine.node, turn, table, engine.broadcasts, engine.parking)


def _add_requests(engine: Engine) -> None:
    """Add the dispatcher, and the parts in which a request waits."""
    turn, load, deadlines, executor = engine.turn, engine.load, engine.deadlines, engine.executor
    parking, eviction = engine.parking, engine.eviction
    long_replies = LongReplies(turn, load, executor.report_bug)
    router = engine.router = Dispatcher(
        engine.table,
        engine.keyspace,
        turn,
        deadlines,
        load,
        executor,
        engine.unsettled,
        eviction,
        engine.disk,
        long_replies,
    )
    groups = GroupSender(turn, load, deadlines, engine.read_your_writes, engine.counters)
    blocking = Blocking(router, engine.store, turn, engine.broadcasts, parking, groups)
    written = WrittenKeys(engine.store, blocking, evicted=lambda: eviction.evicted)
    blocking.on_queued, blocking.call_again = written.listen, written.call_again
    waiting = (load, deadlines, turn, engine.counters)
    forwarder = Forwarder(
        router,
        groups,
        parking,
        *waiting,
        engine.node.rack,
        written.run_late,
        written.read_elsewhere,
        engine.cluster.initial_sync,
    )
    comparing = Comparing(engine.replica, engine.cluster.horizon, *waiting, engine.unsettled)
    engine.quorums = router.quorums = Quorums(comparing, executor, forwarder, long_replies, engine.messages)
    engine.blocking = router.blocking = blocking
    engine.written_keys = router.written_keys = written
    engine.forwarder = router.forwarder = forwarder
    router.long_restores = LongRestores(forwarder)


def _add_all_keys(engine: Engine) -> None:
    """Add what goes through all keys: commands such as SCAN, and expiry."""
    router, table, store, turn = engine.router, engine.table, engine.store, engine.turn
    windows = Windows(engine.written_keys, turn)
    surveyor = Surveyor(router, table, store, turn, engine.disk, windows, engine.quorums)
    engine.walker = router.walker = Walker(
        surveyor, engine.forwarder.groups, engine.parking, engine.roster.peers
    )
    engine.expiry = Expiry(engine.keyspace, turn)
    expirations = Expirations(
        engine.node, table, engine.keyspace, engine.executor, engine.expiry, engine.written_keys
    )
    store.on_expired, store.written_ms = expirations.expired, expirations.written_ms
    engine.repair.horizon.collector.on_emptied = expirations.emptied


def _add_changes(engine: Engine) -> None:
    """Add what follows changes of the primaries and of the ring."""
    roster, table, router = engine.roster, engine.table, engine.router

    def on_serving() -> None:
        router.backend.serve()

    def on_adopted(before: set[int]) -> None:
        router.backend.ring_changed(before)

    engine.failover = Failover(
        roster,
        engine.cluster.syncs,
        engine.cluster.state_changed,
        table,
        engine.unsettled,
        engine.retry_waiting,
        on_serving,
    )
    engine.adoption = Adoption(
        roster,
        engine.cluster,
        table,
        engine.sender,
        engine.failover,
        engine.unsettled,
        engine.read_your_writes,
        on_adopted,
    )
    engine.moves = Moves(roster, engine.cluster, table, engine.repair.handoff, engine.unsettled)
    members = engine.cluster.members.table
    members.adopt, members.on_map = engine.adoption.adopt, engine.moves.follow


def _add_peers(engine: Engine, unconfirmed: UnconfirmedWrites | None) -> None:
    """Add what answers the frames of other nodes."""
    turn, unsettled = engine.turn, engine.unsettled
    engine.serving = Serving(
        engine.router, engine.roster, turn, engine.counters, engine.node.name, engine.update_time
    )
    engine.calls = PeerCalls(engine.keyspace, engine.broadcasts, engine.walker, unsettled, engine.update_time)
    engine.receiver = Receiver(
        engine.own, engine.table, engine.sender, engine.read_your_writes, unconfirmed, engine.disk.takes
    )
    engine.broadcasts.listen(CheckToken, engine.receiver.check_token)
    engine.link_events = LinkEvents(
        turn, engine.failover, engine.common, unsettled, engine.blocking, engine.acknowledgements
    )


def _add_loans(engine: Engine) -> None:
    """Add what runs requests on keys of several primaries."""
    router, blocking = engine.router, engine.blocking
    post = Post(engine.roster, engine.table, engine.executor, engine.sender, engine.deadlines)
    recalls = Recalls(post, engine.forwarder)
    borrower = Borrower(router, post, engine.load, engine.disk, engine.messages)
    spanning = Spanning(router, engine.roster, engine.load, borrower, engine.parking)
    lender = engine.walker.surveyor.lender = Lender(post, recalls, engine.disk)
    router.loans = Loans(spanning, borrower, lender, recalls)
    engine.own.flags |= Ability.LOANS | LOANS_IN_USE
    engine.calls.lent_among = recalls.lent_among
    engine.quorums.on_loan = recalls.read_again
    blocking.when_free, blocking.is_for_borrower = recalls.when_free, spanning.is_for_borrower
