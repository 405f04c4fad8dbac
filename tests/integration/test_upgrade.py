"""A cluster of the released version is upgraded node by node, while clients write and read."""

from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from redis import ResponseError

from tests.integration.certificates import certify
from tests.integration.cluster import ONE, QUORUM, Writers, assert_kept, client, key_led_by, set_all
from tests.integration.conftest import MakeCluster
from tests.integration.released_data import ENGINES, READS, WRITES, sections
from tests.released import FIRST, LATEST, SECOND, check_out, run_released
from trio_dynomite.testing.local import LocalNode

pytestmark = pytest.mark.integration


def code_of(commit: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("released")
    if not check_out(commit, directory):
        pytest.skip(f"commit {commit} is not in this checkout")
    return directory


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of the first release's code."""
    return code_of(FIRST, tmp_path_factory)


@pytest.fixture(scope="module", params=[SECOND, LATEST])
def later(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of a later release's code."""
    return code_of(request.param, tmp_path_factory)


def run_this(node: LocalNode) -> None:
    """From its next start on, `node` runs the code under test."""
    node.variables.clear()


def version_of(node: LocalNode) -> str:
    """Which of both runs: only this one tells what its core is."""
    return "this" if "trio_dynomite_core" in node.info("server") else "released"


def test_nothing_is_lost_while_nodes_are_upgraded_one_by_one(
    make_cluster: MakeCluster, released: Path
) -> None:
    cluster = make_cluster(start=False)
    for node in cluster:
        run_released(node, released)
    cluster.start()
    assert [version_of(node) for node in cluster] == ["released"] * 3

    # The released version can lose writes at DC_ONE when it is stopped.
    with Writers([*cluster], QUORUM) as writers:
        writers.wait_more()
        for node in cluster:
            node.stop()
            run_this(node)
            node.start()
            node.wait_ready()
            cluster.wait_connected()
            writers.wait_more()

    assert [version_of(node) for node in cluster] == ["this"] * 3
    for node in cluster:
        assert_kept(writers, node, QUORUM)
        with client(node, db=1) as connected:
            assert connected.dbsize() == 0


@pytest.mark.parametrize("engine", ENGINES)
def test_data_of_later_releases_opens_whole(
    make_cluster: MakeCluster, later: Path, tmp_path: Path, engine: str
) -> None:
    cluster = make_cluster({"dc1": [1]}, sections(engine, tmp_path), start=False)
    node = cluster["node1"]
    run_released(node, later)
    cluster.start()
    for request in [*WRITES, ["COPY", "list", "copy", "DB", 3]]:
        assert not isinstance(node.command(*request), Exception), request
    before = node.info("dynomite")
    assert "acl_access_denied_db" not in node.info("stats"), "this is other code"

    assert node.stop() == 0
    run_this(node)
    node.start()
    node.wait_ready()

    assert [(request, node.command(*request)) for request, _ in READS] == READS
    with client(node, db=3) as connected:
        assert connected.lrange("copy", 0, -1) == [b"b", b"c"]
    assert node.info("dynomite")["data_id"] == before["data_id"]


def test_pipelines_go_through_nodes_of_both_versions(make_cluster: MakeCluster, released: Path) -> None:
    cluster = make_cluster(start=False)
    run_released(cluster["node2"], released)
    cluster.start()
    keys = [key_led_by(cluster, node, word) for node in cluster for word in "abc"]
    with client(cluster["node1"]) as connected, pytest.raises(ResponseError, match="while node2 runs"):
        connected.select(1)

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


def scanned(clients: list[Any]) -> set[bytes]:
    """What a scan finds that goes on at another node after every page."""
    cursor, found = 0, set[bytes]()
    for at in range(1000):
        cursor, page = clients[at % len(clients)].scan(cursor, count=2)
        found.update(page)
        if not cursor:
            return found
    raise AssertionError("the scan does not end")


def test_one_rolling_restart_upgrades_nodes_and_enables_secret_and_tls(
    make_cluster: MakeCluster, released: Path
) -> None:
    """Each gets the new version, the secret and TLS with its restart; nobody refuses the released ones."""
    cluster = make_cluster(start=False)
    certify(cluster)
    for node in cluster:
        run_released(node, released)
    cluster.start()
    cluster.configure({"peers": {"secret": "a secret of nodes", "tls": "all", "strict": False}})
    with Writers([*cluster], QUORUM) as writers:
        for node in cluster:
            writers.wait_more()
            node.stop()
            run_this(node)
            node.start()
            node.wait_ready()
            cluster.wait_connected()
        writers.wait_more()
    for node in cluster:
        assert_kept(writers, node, QUORUM)
