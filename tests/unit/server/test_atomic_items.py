"""At the quorum levels, memcached's commands on several keys are atomic, too."""

import pytest

from tests.unit.server.session_subject import Pipe
from trio_dynomite.model import Level
from trio_dynomite.server.memcached.service import Memcached
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

SIX = "a1 a2 b1 b2 c1 c2"


@pytest.mark.parametrize("verb", ["get", "gat 0"])
@pytest.mark.parametrize("is_written_meanwhile", [False, True])
def test_get_sees_all_of_an_mset_or_nothing(verb: str, is_written_meanwhile: bool) -> None:
    cluster = SimCluster.started(SIX)
    cluster.start_proxies("p1")
    cluster.wait(1)
    writer, near, far = cluster.connect("a1"), cluster.key_of("a2"), cluster.key_of("c2")
    writer.ask(f"MSET {near} old {far} old")
    cluster.wait(0.5)
    cluster.delay("p1", "c2", 0.1)
    node, pipe = cluster._node("p1"), Pipe()
    connection = Memcached(node.front, 1 << 20).open_session(pipe, "10.0.0.9:1", "here:2")
    connection.set_levels(Level.DC_QUORUM, Level.DC_QUORUM, are_chosen=True)

    node.receive(connection, f"{verb} {near} none {far}\r\ndelete none\r\n".encode())
    cluster.wait(0.05)
    if is_written_meanwhile:
        writer.ask(f"MSET {near} new {far} new")
    cluster.wait(2)

    whole = "VALUE {0} 0 3\r\n{2}\r\nVALUE {1} 0 3\r\n{2}\r\nEND\r\nNOT_FOUND\r\n"
    assert pipe.take().decode() in [whole.format(near, far, value) for value in ("old", "new")]
