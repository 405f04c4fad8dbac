"""Check the guarantees of a simulated cluster after all faults are healed."""

from collections.abc import Iterator
from functools import reduce
from typing import Any

from trio_dynomite.data.effect import pack_record, unpack_record
from trio_dynomite.data.merge import merge
from trio_dynomite.data.record import Record
from trio_dynomite.testing.contents import contents, record_on
from trio_dynomite.testing.mistakes import mistakes_in
from trio_dynomite.testing.replicas import differences
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.soundness import unsound
from trio_dynomite.testing.storms.workload import Workload


def verdict(simulation: Simulation, workload: Workload) -> list[str]:
    """Every broken guarantee as text; empty if all were kept."""
    return [
        *workload.faults,
        *mistakes_in(simulation.notes),
        *_diverged(simulation),
        *_unsound(simulation),
        *_lost_or_resurrected(simulation, workload),
        *_shared_wrong(simulation, workload),
        *[wrong for cache in workload.caches for wrong in cache.verdict()],
        *_queues_wrong(simulation, workload),
        *_left_over(simulation),
    ]


def are_alike(simulation: Simulation) -> bool:
    """Whether all replicas have the same digests."""
    for node in simulation.nodes.values():
        replica, store = node.coordinator.replica, node.coordinator.store
        for peer in node.coordinator.roster.peers.values():
            other = simulation.nodes.get(peer.name)
            if other is None:
                return False  # it was removed, and some nodes do not know yet
            if peer.name > node.name and other.is_up:
                slots = replica.slots_shared_with(peer)
                if store.slot_digests(slots) != other.coordinator.store.slot_digests(slots):
                    return False
    return True


def _diverged(simulation: Simulation) -> Iterator[str]:
    """Check that all replicas of a key have equal records. Servers without lists of keys converge only on
    reads."""
    if not any(node.coordinator.store.why_unlisted for node in simulation.nodes.values()):
        yield from differences(simulation.nodes)


def _unsound(simulation: Simulation) -> Iterator[str]:
    """Check the incrementally updated sums and counts against the records."""
    for name, node in simulation.nodes.items():
        for fault in unsound(node.coordinator.store):
            yield f"{name}: {fault}"


def _record(simulation: Simulation, key: bytes) -> Record:
    """The merged record of all replicas. They are equal by now, or `_diverged` reports it."""
    names = next(iter(simulation.nodes.values())).coordinator.table.of_key(key).placement.all
    known = [record_on(simulation.nodes[name].coordinator)(key) for name in names]
    return reduce(merge, [unpack_record(pack_record(record)) for record in known])


def _held(simulation: Simulation, key: bytes) -> Any:
    return contents(_record(simulation, key), _now_ms(simulation))


def _now_ms(simulation: Simulation) -> int:
    return next(iter(simulation.nodes.values())).wall_ms()


def _lost_or_resurrected(simulation: Simulation, workload: Workload) -> Iterator[str]:
    """Check that every target has a value that its writer allows."""
    for target in workload.targets:
        held = target.held(lambda key: _record(simulation, key), _now_ms(simulation))
        if not target.is_allowed(held):
            yield f"{target.key!r} ends as {held!r}, allowed {target.allowed}"


def _shared_wrong(simulation: Simulation, workload: Workload) -> Iterator[str]:
    for shared in workload.shared:
        wrong = shared.verdict(shared.held(lambda key: _held(simulation, key)))
        if wrong is not None:
            yield f"{shared.key!r} {wrong}"


def _queues_wrong(simulation: Simulation, workload: Workload) -> Iterator[str]:
    for queue in workload.queues:
        held = [_held(simulation, key) or () for key in queue.keys]
        left = [item if queue.kind == "list" else item[0] for one in held for item in one]
        wrong = queue.verdict(left)
        if wrong is not None:
            yield f"{queue.key!r}: {wrong}"


def _left_over(simulation: Simulation) -> Iterator[str]:
    """Check that nothing waits forever: requests, parked calls, hints, blocked clients."""
    for name, node in simulation.nodes.items():
        coordinator = node.coordinator
        replica_sets, locks = coordinator.table.replica_sets, coordinator.router.locks
        left = {
            "in flight": coordinator.load.in_flight,
            "bytes of what waits": coordinator.load.waiting_bytes,
            "unresolved tails": len(coordinator.uncommitted.unresolved),
            "locks": sum(
                [coordinator.table.of_key(name).is_replica for name in coordinator.store.hidden.records]
            ),
            "locked keys": len(locks.txn_coordinator.ledger.locks)
            if locks and locks.txn_coordinator.ledger
            else 0,
            "waits for locks": len(locks.recalls._awaited) if locks else 0,
            "parked": len(coordinator.parking),
            "calls when something changes": len(coordinator.parking._calls),
            "hints": sum([len(peer.hints) for peer in coordinator.roster.peers.values()]),
            "blocked": len(coordinator.blocking.blocked),
            "connections without a reply": sum([not one.is_idle for one in node.connections]),
            "guests": len(coordinator.blocking._of_peers),
            "keys waited for": len(coordinator.blocking.room),
            "arrivals": sum(map(len, coordinator.read_your_writes._waiting.values())),
            "waiters": sum(
                [
                    len(replica_set.batch.waiting) + len(replica_set.direct.waiting)
                    for replica_set in replica_sets
                ]
            ),
        }
        found = {what: count for what, count in left.items() if count}
        if found:
            yield f"{name}: left over: {found}"
