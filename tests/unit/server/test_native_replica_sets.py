"""The native core knows the replica sets of the ring that its node uses."""

from attrs import evolve

from tests.conformance.native_subject import NativeSubject


def test_native_core_gets_the_replica_sets_of_a_new_ring_in_the_same_loop_iteration() -> None:
    subject = NativeSubject(is_native=True)
    coordinator = subject.server.coordinator
    first = list(coordinator.table.replica_sets)
    newcomer = evolve(coordinator.node, name="n3", peer_port=13, tokens=(8191,))

    subject.hub.turn(lambda: coordinator.adoption.adopt([*coordinator.table.ring.nodes.values(), newcomer]))
    subject.hub.turn(lambda: None)

    replica_sets = coordinator.table.replica_sets
    assert set(replica_sets).isdisjoint(first)
    assert len(replica_sets) > 1
    assert all(replica_set.native is not None for replica_set in replica_sets)
    subject.close()
