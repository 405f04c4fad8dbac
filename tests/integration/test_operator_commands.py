"""Operators' commands against real nodes: all healthy, one down, one hung, and none reachable."""

import json
from pathlib import Path

import pytest

from tests.clusters import SUSPICIOUS
from tests.integration.conftest import MakeCluster
from tests.unit.cli.conftest import typed
from tests.unit.cli.running import Typed
from trio_dynomite.testing.local import LocalCluster, wait_until

pytestmark = pytest.mark.integration
__all__ = ["typed"]


@pytest.fixture
def cluster(make_cluster: MakeCluster, tmp_path: Path) -> LocalCluster:
    storage = {"path": str(tmp_path), "snapshot_every": "1h"}
    levels = {"read": "DC_QUORUM", "write": "DC_QUORUM"}
    sections = {"storage": storage, "admin": {"token": "secret"}, "consistency": levels}
    return make_cluster(sections={**sections, **SUSPICIOUS})


def test_operator_commands_report_healthy_dead_and_frozen_nodes(
    cluster: LocalCluster, typed: Typed, tmp_path: Path
) -> None:
    file = str(cluster.directory / "cluster.toml")

    def human(*words: str) -> str:
        return typed(*words, file, "--color", "always")[1]

    wait_until(lambda: typed("status", file)[0] == 0, "all is well")
    assert "All 3 nodes are serving." in human("status")
    assert json.loads(typed("where", "key", file, "--json")[1])["position"] == 12539
    assert "3 of 3 serving" in human("ring")
    assert human("hints") == "No hints are waiting.\n"
    assert "were found equal" in human("repair", "now")

    code, output, errors = typed("backup", file)
    assert (code, errors) == (0, "")
    assert [line.split("\t")[3] for line in output.splitlines()[1:]] == [
        str(tmp_path / name / "snapshot") for name in cluster.nodes
    ]
    assert (tmp_path / "node2" / "snapshot").exists()

    assert "It is safe to" in human("drain", "node2")
    wait_until(lambda: "\nnode2\tdc1\track2\tup\tSTANDBY\t" in typed("status", file)[1], "node2 stands by")
    assert typed("drain", "node1", file)[0] == 1, "a quorum needs it"
    assert "node2 is serving again." in human("drain", "node2", "--undo")

    cluster["node3"].kill()
    wait_until(lambda: "node3 is down" in human("status"), "one is down")
    wait_until(lambda: typed("status", file)[0] == 1, "the others have taken over its keys")
    cluster["node1"].command("SET", "key", "value")
    wait_until(lambda: "node3 is down since" in human("hints"), "somebody is owed something")

    cluster["node1"].freeze()
    wait_until(lambda: typed("status", file)[0] == 2, "keys are unavailable, says the node that answers")
    cluster["node2"].freeze()
    code, output, errors = typed("status", file)
    assert (code, output) == (3, "")
    assert "no answer in 20 s" in " ".join(errors.split())
    assert "overloaded or paused" in " ".join(errors.split())
