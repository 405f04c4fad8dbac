"""Compare the replicas of a simulated cluster from outside, so that no read repairs them."""

from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy

from trio_dynomite.data.effect import Flat
from trio_dynomite.testing.contents import record_on
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.storms.soundness import plain

Nodes = Mapping[str, SimNode]
"""Running nodes of one cluster, by their names in it."""


def stored_keys(node: SimNode) -> set[bytes]:
    """The keys of which a node has records, also tombstones."""
    store = node.coordinator.store
    if node.server is None:
        return {key for slot in store.records for key, _ in slot.items()}
    # A slot may be listed before its records are fetched. The server has those.
    fetched = [(slot, key) for slot in store.records for key in [*slot] if not store.missing([key])]
    return {key for slot, key in fetched if slot.get(key) is not None}.union(node.server.held)


def stray_keys(nodes: Nodes) -> Iterator[bytes]:
    """The keys of which one of these nodes has a record, although it is no replica."""
    for name, node in nodes.items():
        table = node.coordinator.table
        yield from [key for key in stored_keys(node) if name not in table.of_key(key).placement.all]


def differences(nodes: Nodes) -> Iterator[str]:
    """The keys of which these nodes are replicas, and have different records."""
    table = next(iter(nodes.values())).coordinator.table
    for key in sorted(set[bytes]().union(*map(stored_keys, nodes.values()))):
        names = [name for name in table.of_key(key).placement.all if name in nodes]
        known = {name: plain(record_on(nodes[name].coordinator)(key)) for name in names}
        if any([record != known[names[0]] for record in known.values()]):
            yield f"replicas differ at {key!r}: {known}"


def remember(node: SimNode, keys: list[bytes]) -> Callable[[], None]:
    """Return what takes a node's records of these keys back to their present state."""
    store, replica = node.coordinator.store, node.coordinator.replica
    effects: Flat = []

    def stored() -> list[bytes]:
        return [key for key in keys if key in store.records[store.slot_of(key)]]

    def take_back() -> None:
        for key in stored():
            store.forget(store.slot_of(key), key)
        replica.merge_records(effects)

    def run(act: Callable[[], None]) -> None:
        node.turn(lambda: act() if store.when_here(keys, act) else None)
        node.simulation.run_for(0.05)

    run(lambda: effects.extend(deepcopy(replica.records_of(stored()))))
    return lambda: run(take_back)


def why_unsettled(nodes: Nodes) -> str:
    """What one of these nodes still has to do with the others; "" if all serve with one ring."""
    if len({node.coordinator.table.ring.digest for node in nodes.values()}) > 1:
        return "the nodes have different rings"
    for name, node in nodes.items():
        coordinator = node.coordinator
        if not coordinator.own.fitness.is_source:
            return f"{name} lacks data, or is {coordinator.own.state.name}"
        if coordinator.moves.from_file.is_waiting or coordinator.moves.is_busy:
            return f"{name} takes part in a move"
        for peer in coordinator.roster.awake:
            if peer.name in nodes and not peer.is_source:
                return f"{name} waits for {peer.name}"
            if peer.name in nodes and (peer.needs_sync or peer.hints):
                return f"{name} and {peer.name} have writes to exchange"
        if any([one.joint_quorums or one.unsynced for one in coordinator.table.replica_sets]):
            return f"{name} waits for former replicas"
    return ""
