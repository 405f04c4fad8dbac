"""Nodes before 0.5.0 are refused, and peers of 0.5.0 get their bits."""

import pytest

from trio_dynomite.protocol.frames import BASELINE, SHORT_SUMS, Ability, Condition
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")
WAY = "through each release to 0.5.0 first"


@pytest.mark.parametrize(
    "flags",
    [0, 7, 0xFFFF_FFFF, 0x1_3180_9443, BASELINE | SHORT_SUMS],
    ids=["0.1.0", "0.2.0", "0.3.0", "0.4.0", "converting"],
)
def test_older_peer_is_refused_in_both_directions(flags: int) -> None:
    cluster = SimCluster.started()
    cluster.kill("c1")

    cluster.start("c1")
    cluster._node("c1").coordinator.own.abilities = flags
    cluster.wait(3)

    assert WAY in cluster.why_not_ready("c1")
    roster = cluster._node("a1").coordinator.roster
    assert not roster.peers["c1"].is_up
    assert "c1" not in [acceptor.peer.name for acceptor in roster.acceptors]
    assert (
        "c1 runs a version before 0.5.0"
        in cluster._node("a1").coordinator.cluster.recognition.refusals()["c1"]
    )
    assert cluster.ask("a1", "SET k v") == "OK"


def test_report_has_the_bits_that_the_last_release_tests() -> None:
    flags = SimCluster.started()._node("a1").coordinator.roster.peers["b1"].reported.flags
    expected = 0x3180_9443 | 1 << 13 | 1 << 21 | 1 << 25 | 1 << 32 | 1 << 37

    assert flags & expected == expected
    assert not any([bit & (BASELINE | SHORT_SUMS) for bit in (*Ability, *Condition)])
