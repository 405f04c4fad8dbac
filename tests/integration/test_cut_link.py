"""A cut link between real processes runs through a third node, and is direct again afterwards."""

import pytest

from benchmarks.six_nodes import SixNodes
from trio_dynomite.testing.local import wait_until

pytestmark = pytest.mark.integration


@pytest.mark.thorough
def test_a_tunnel_ends_when_its_link_is_repaired(tmp_path):
    sections = {"cluster": {"seeds": []}, "timeouts": {"down_after": "4s", "connect": "4s"}}
    with SixNodes(sections, tmp_path) as cluster:
        node = cluster["node1"]
        cluster.cut_link(node)
        wait_until(lambda: _tunnels(node), "a tunnel opens")

        cluster.mend()

        wait_until(lambda: not any(map(_tunnels, cluster)), "all links are direct")


def _tunnels(node):
    return [name for name, value in node.info("dynomite").items() if ",via=" in value]
