"""The cost of a node against the size of its cluster."""

from xml.etree import ElementTree

import pytest

from benchmarks.growth import idle, plot


@pytest.mark.usefixtures("frozen_again")
def test_an_idle_node_sends_as_much_among_30_nodes_as_among_9() -> None:
    small, large = found = [idle(nodes, seconds=5.0) for nodes in (9, 30)]

    assert small.sockets == large.sockets == 4
    assert 0 < large.sent < 1.2 * small.sent
    assert len(ElementTree.fromstring(plot(found)).findall("{*}polyline")) == 3
