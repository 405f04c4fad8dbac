"""Files that only list their nodes: in a new cluster, and in one of the last release."""

import pytest

from tests.integration import forking
from tests.integration.cluster import QUORUM, Writers, assert_kept, primary_of
from tests.integration.released_data import READS, WRITES, sections
from tests.integration.test_homes import advised, problem
from tests.integration.test_upgrade import run_this, start_released, upgrade
from tests.released import LATEST
from trio_dynomite.testing.local import wait_until
from trio_dynomite.testing.sections import QUICK

pytestmark = pytest.mark.integration
BARE = {section: dict.fromkeys(settings) for section, settings in QUICK.items()}


def primaries(cluster):
    return {primary_of(cluster, f"key{number}").name for number in range(30)}


def restart(cluster):
    assert {node.stop() for node in cluster} == {0}
    for node in cluster:
        run_this(node)
    cluster.start()


def test_bare_file_keeps_every_write_when_all_nodes_are_killed(make_cluster):
    cluster = make_cluster(sections=BARE)

    with Writers([*cluster], level=None) as writers:
        writers.wait_more()
        for node in cluster:
            node.kill()
    cluster.start()

    assert_kept(writers, cluster["node2"], None)
    assert primaries(cluster) == {"node1"}


def test_bare_file_of_the_last_release_gets_disks_and_keeps_its_keys_and_primaries(make_cluster):
    cluster = start_released(make_cluster(sections=BARE, start=False), LATEST)

    with Writers([*cluster], QUORUM) as writers:
        upgrade(cluster, writers)
    restart(cluster)

    assert_kept(writers, cluster["node1"], None)
    assert primaries(cluster) == {"node1", "node2", "node3"}


def test_snapshots_of_the_last_release_become_the_data_of_rocksdb(make_cluster, tmp_path):
    cluster = start_released(make_cluster(sections=sections("memory", tmp_path), start=False), LATEST)
    for request in [
        *WRITES,
        ["FUNCTION", "LOAD", "#!lua name=a\nredis.register_function('f', function() end)"],
    ]:
        assert not isinstance(cluster["node1"].command(*request), Exception), request
    cluster_id = cluster["node1"].info("dynomite")["cluster_id"]

    cluster.configure(BARE | {"storage": {"engine": None, "path": str(tmp_path)}})
    restart(cluster)

    assert [(request, cluster["node2"].command(*request)) for request, _ in READS] == READS
    assert len(cluster["node2"].command("FUNCTION", "LIST")) == 1
    assert cluster["node1"].info("dynomite")["cluster_id"] == cluster_id
    assert forking.run("status", cwd=cluster.directory).returncode == 0
    assert not [*tmp_path.glob("*/snapshot*")]


@pytest.mark.thorough
def test_datacenters_of_the_last_release_stay_without_a_home_and_are_warned(make_cluster):
    cluster = start_released(make_cluster({"east": [1, 1], "west": [1, 1]}, BARE, start=False), LATEST)
    (cluster.directory / "cluster.token").write_text("an admin token")

    with Writers([cluster["node1"], cluster["node2"]], QUORUM) as writers:
        upgrade(cluster, writers)
    restart(cluster)

    assert advised(cluster["node1"], "homes_unchosen") == ["home", "east"]
    assert forking.run("home", "none", cwd=cluster.directory).returncode == 0
    wait_until(lambda: not problem(cluster["node1"], "homes_unchosen"), "the warning has ended")
