"""The native core knows the routes of the ring that its node uses."""

import pytest
from attrs import evolve

from tests.conformance.native_subject import NativeSubject
from trio_dynomite.native import why_missing


@pytest.mark.skipif(why_missing() is not None, reason="there is no native core here")
def test_native_core_gets_the_routes_of_a_new_ring_in_the_same_loop_iteration() -> None:
    subject = NativeSubject(is_native=True)
    coordinator = subject.server.coordinator
    first = list(coordinator.table.routes)
    newcomer = evolve(coordinator.node, name="n3", peer_port=13, tokens=(8191,))

    subject.hub.turn(lambda: coordinator.adoption.adopt([*coordinator.table.ring.nodes.values(), newcomer]))
    subject.hub.turn(lambda: None)

    routes = coordinator.table.routes
    assert set(routes).isdisjoint(first)
    assert len(routes) > 1
    assert all(route.native is not None for route in routes)
    subject.close()
