"""Clusters since 0.5.0 are upgraded node by node. Older ones pass through each release, or stop all nodes."""

import signal
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.integration import forking
from tests.integration.certificates import certify
from tests.integration.cluster import (
    EACH,
    ONE,
    QUORUM,
    Writers,
    assert_kept,
    client,
    key_led_by,
    set_all,
    stat,
)
from tests.integration.conftest import MakeCluster
from tests.integration.released_data import ENGINES, READS, WRITES, sections
from tests.integration.seeded import SeededNodes, seed
from tests.released import FIRST, FOURTH, LATEST, SECOND, THIRD, code_of, run_released
from trio_dynomite import __version__
from trio_dynomite.testing.local import LocalCluster, LocalNode, wait_until

pytestmark = pytest.mark.integration
WAY = "upgrade all nodes through each release to 0.5.0 first"


def run_this(node: LocalNode) -> None:
    """From its next start on, `node` runs the code under test."""
    node.variables.clear()


def start_released(cluster: LocalCluster, commit: str) -> LocalCluster:
    """Start all nodes with the code of a release."""
    for node in cluster:
        run_released(node, code_of(commit))
    cluster.start()
    return cluster


def upgrade(cluster: LocalCluster, writers: Writers, directory: Path | None = None) -> None:
    """Restart one node after the other with the code in `directory`, or with the code under test."""
    writers.wait_more()
    for node in cluster:
        node.stop()
        run_this(node)
        if directory is not None:
            run_released(node, directory)
        node.start()
        node.wait_ready()
        cluster.wait_connected()
        writers.wait_more()


def is_released(node: LocalNode) -> bool:
    return node.info("server")["trio_dynomite_version"] != __version__


@pytest.mark.thorough
@pytest.mark.parametrize("commit", [FIRST, SECOND])
def test_rolling_upgrade_through_the_releases_loses_nothing(make_cluster: MakeCluster, commit: str) -> None:
    cluster = start_released(make_cluster(start=False), commit)

    # The first release can lose writes at DC_ONE when it is stopped.
    with Writers([*cluster], QUORUM) as writers:
        upgrade(cluster, writers, code_of(THIRD))
        upgrade(cluster, writers, code_of(FOURTH))
        upgrade(cluster, writers, code_of(LATEST))
        assert all(map(is_released, cluster))
        upgrade(cluster, writers)

    assert not any(map(is_released, cluster))
    for node in cluster:
        assert_kept(writers, node, QUORUM)
        with client(node, db=1) as connected:
            assert connected.dbsize() == 0


@pytest.mark.thorough
@pytest.mark.parametrize("restarted", [0, 2], ids="{} restarted with the edit".format)
def test_rolling_upgrade_finishes_an_edit_and_loses_nothing(
    make_cluster: MakeCluster, tmp_path: Path, restarted: int
) -> None:
    """The edit exchanges the ranges of the two nodes in the first rack."""
    cluster = start_released(
        make_cluster({"dc1": [2, 1, 1]}, sections("rocksdb", tmp_path), start=False), THIRD
    )
    first, second, *others = cluster
    ring, file = first.info("dynomite")["ring"], cluster.directory / "cluster.toml"
    head, one, two, *rest = file.read_text().split("[[nodes]]")

    with Writers([*cluster], QUORUM) as writers:
        writers.wait_more()
        file.write_text("[[nodes]]".join([head, two, one, *rest]))
        for node in [*[first, others[0]][:restarted], *cluster]:
            node.stop()
            if (restarted := restarted - 1) < 0:
                run_released(node, code_of(FOURTH))
            node.start()
            node.wait_ready()
        wait_until(lambda: ring not in [node.info("dynomite")["ring"] for node in cluster], "the switch")
        cluster.wait_stable()
        upgrade(cluster, writers, code_of(LATEST))
        upgrade(cluster, writers)

    for node in (first, second):
        assert_kept(writers, node, QUORUM)


@pytest.mark.thorough
@pytest.mark.parametrize("upgraded", [0, 2], ids="{} upgraded before the edit".format)
def test_nodes_of_the_last_release_share_epoch_0_and_later_maps(
    make_cluster: MakeCluster, tmp_path: Path, upgraded: int
) -> None:
    cluster = start_released(
        make_cluster({"dc1": [2, 1, 1]}, sections("rocksdb", tmp_path), start=False), LATEST
    )
    ring, file = cluster["node1"].info("dynomite")["ring"], cluster.directory / "cluster.toml"
    head, one, two, *rest = file.read_text().split("[[nodes]]")

    with Writers([*cluster], QUORUM) as writers:
        for at, node in enumerate(cluster):
            if at == upgraded:
                file.write_text("[[nodes]]".join([head, two, one, *rest]))
                for each in cluster:
                    each.send_signal(signal.SIGHUP)
                wait_until(
                    lambda: ring not in [each.info("dynomite")["ring"] for each in cluster], "the switch"
                )
            cluster.wait_stable()
            writers.wait_more()
            node.stop()
            run_this(node)
            node.start()
            node.wait_ready()
        cluster.wait_stable()

    assert_kept(writers, cluster["node1"], QUORUM)


@pytest.mark.thorough
@pytest.mark.parametrize(("commit", "engine"), [(FIRST, "memory"), (SECOND, "rocksdb"), (FOURTH, "rocksdb")])
def test_older_node_is_refused_until_all_are_upgraded_and_no_key_is_lost(
    make_cluster: MakeCluster, tmp_path: Path, commit: str, engine: str
) -> None:
    cluster = start_released(
        make_cluster({"dc1": [1, 1, 1]}, sections(engine, tmp_path), start=False), commit
    )
    early, older, _ = cluster
    keys = [f"key:{number}" for number in range(50)]
    with client(older, QUORUM) as connected:
        assert all([connected.set(key, key) for key in keys])

    early.stop()
    run_this(early)
    early.start()

    logging = [early] if commit == FIRST else [early, older]  # the first release logs no refusals
    wait_until(lambda: all([WAY in node.log_text() for node in logging]), "the refusal is logged")
    status = ("status", "--at", f"127.0.0.1:{early.admin_port}")  # else it prefers a node that serves
    wait_until(lambda: WAY in forking.run(*status, cwd=early.directory).stderr, "status shows the refusal")
    assert not older.sees(early.name)
    with client(older, QUORUM) as connected:
        assert connected.set("meanwhile", "meanwhile")

    for node in cluster:
        node.stop()
        run_this(node)
    cluster.start()

    for node in cluster:
        with client(node, QUORUM) as connected:
            assert connected.mget([*keys, "meanwhile"]) == [key.encode() for key in [*keys, "meanwhile"]]


@pytest.mark.thorough
@pytest.mark.parametrize("commit", [SECOND, FOURTH])
@pytest.mark.parametrize("is_seed_older", [True, False])
def test_older_seed_or_asking_node_is_refused(tmp_path: Path, commit: str, is_seed_older: bool) -> None:
    with SeededNodes(tmp_path) as seeded:
        first, second = seeded.lay_out("node1", "rack1"), seeded.lay_out("node2", "rack2")
        run_released(first if is_seed_older else second, code_of(commit))
        seeded.configure(first.name, seed(first)).start()
        first.wait_ready()

        seeded.configure(second.name, seed(first)).start()

        wait_until(lambda: WAY in first.log_text() and WAY in second.log_text(), "both log the refusal")
        assert "peer.up" not in first.log_text() + second.log_text()


@pytest.mark.thorough
def test_seeds_of_the_last_release_and_of_this_one_answer_each_other(tmp_path: Path) -> None:
    with SeededNodes(tmp_path) as seeded:
        first, second, third = (seeded.lay_out(f"node{number}", f"rack{number}") for number in (1, 2, 3))
        run_released(first, code_of(LATEST))
        run_released(third, code_of(LATEST))

        seeded.configure(first.name, seed(first)).start()
        first.wait_ready()
        seeded.configure(second.name, seed(first)).start()
        second.wait_ready()
        seeded.configure(third.name, seed(second)).start()
        third.wait_ready()

        for node in (first, third):
            wait_until(lambda node=node: node.info("dynomite")["members"] == "3", "all know each other")


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("commit", [SECOND, THIRD, FOURTH, LATEST])
def test_data_of_later_releases_opens_whole(
    make_cluster: MakeCluster, commit: str, tmp_path: Path, engine: str
) -> None:
    cluster = make_cluster({"dc1": [1]}, sections(engine, tmp_path), start=False)
    node = cluster["node1"]
    run_released(node, code_of(commit))
    cluster.start()
    for request in [*WRITES, ["COPY", "list", "copy", "DB", 3]]:
        assert not isinstance(node.command(*request), Exception), request
    before = node.info("dynomite")
    assert is_released(node)

    assert node.stop() == 0
    run_this(node)
    node.start()
    node.wait_ready()

    assert [(request, node.command(*request)) for request, _ in READS] == READS
    with client(node, db=3) as connected:
        assert connected.lrange("copy", 0, -1) == [b"b", b"c"]
    assert node.info("dynomite")["data_id"] == before["data_id"]


def test_pipelines_go_through_nodes_of_both_versions(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(start=False)
    run_released(cluster["node2"], code_of(LATEST))
    cluster.start()
    keys = [key_led_by(cluster, node, word) for node in cluster for word in "abc"]

    for node in cluster:
        for level in (ONE, QUORUM):
            set_all(node, dict.fromkeys(keys, 0))
            with client(node, level) as connected:
                pipeline = connected.pipeline(transaction=False)
                for added in range(50):
                    for key in keys:
                        pipeline.incrby(key, added)
                assert pipeline.execute()[-len(keys) :] == [sum(range(50))] * len(keys)

        with client(node, QUORUM) as connected:
            pipeline = connected.pipeline(transaction=False)
            for key in keys:
                pipeline.set(key, key).get(key)
            assert pipeline.execute() == [answer for key in keys for answer in (True, key.encode())]

    with ExitStack() as stack:
        clients = [stack.enter_context(client(node)) for node in cluster]
        assert scanned(clients) >= {key.encode() for key in keys}


def test_long_strings_have_the_same_digests_in_both_versions(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    cluster = make_cluster({"dc1": [1, 1, 1]}, sections("rocksdb", tmp_path), start=False)
    start_released(cluster, LATEST).wait_stable()
    for name in ("node1", "node3"):
        cluster[name].stop()
        run_this(cluster[name])
    cluster.start()
    cluster.wait_stable()
    keys, expected = [key_led_by(cluster, node) for node in cluster], b"\x80" + bytes(99_998) + b"\x01end"

    with client(cluster["node1"], EACH) as connected:
        for key in keys:
            connected.setbit(key, 799_999, 1)
            connected.pipeline(transaction=False).setbit(key, 0, 1).expire(key, 9000).append(
                key, "end"
            ).execute()
        repairs = []
        for _ in range(2):  # the first reads may meet a write that is still on its way to one replica
            assert [connected.getrange(key, 0, -1) for key in keys] == [expected] * 3
            repairs.append([stat(node, name) for node in cluster for name in ("read_repairs", "gaps_filled")])
    assert repairs[0] == repairs[1]

    cluster["node3"].kill()
    cluster["node3"].start()
    cluster.wait_stable()
    for node in cluster:
        with client(node, ONE) as connected:
            assert [connected.get(key) for key in keys] == [expected] * 3


@pytest.mark.thorough
def test_the_strongest_level_works_between_both_versions(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1, 1], "dc2": [1, 1]}, start=False)
    for name in ("node1", "node2"):
        run_released(cluster[name], code_of(LATEST))
    cluster.start()

    with client(cluster["node3"], EACH) as connected:
        assert [connected.rpush(f"list{at}", "a", "b") for at in range(9)] == [2] * 9
        # A pipeline would take another connection, with another level.
        transaction = ("MULTI", "LPOP list0", "LPOP list1", "LPOP list2", "EXEC")
        assert [connected.execute_command(*one.split()) for one in transaction][-1] == [b"a"] * 3
        assert connected.blpop(["list0", "list3"]) == (b"list0", b"b")


def scanned(clients: list[Any]) -> set[bytes]:
    """What a scan finds that goes on at another node after every page."""
    cursor, found = 0, set[bytes]()
    for at in range(1000):
        cursor, page = clients[at % len(clients)].scan(cursor, count=2)
        found.update(page)
        if not cursor:
            return found
    raise AssertionError("the scan does not end")


@pytest.mark.thorough
def test_one_rolling_restart_upgrades_nodes_and_enables_secret_and_tls(make_cluster: MakeCluster) -> None:
    """Each gets the new version, the secret and TLS with its restart; nobody refuses the released ones."""
    cluster = make_cluster(start=False)
    certify(cluster)
    start_released(cluster, LATEST)
    cluster.configure({"peers": {"secret": "a secret of nodes", "tls": "all", "strict": False}})
    with Writers([*cluster], QUORUM) as writers:
        upgrade(cluster, writers)
    for node in cluster:
        assert_kept(writers, node, QUORUM)
