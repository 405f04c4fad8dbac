"""The setups of `init --for` keep their promises through a kill, a join, a restore and an upgrade."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.integration import setups
from tests.integration.cluster import QUORUM, Writers, assert_kept, primary_of
from tests.integration.released_data import READS, WRITES
from tests.released import LATEST, code_of
from trio_dynomite import __version__
from trio_dynomite.testing.local import wait_stable, wait_until

pytestmark = [pytest.mark.integration, pytest.mark.parametrize("purpose", ["cache", "queue", "database"])]


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_every_type(setup):
    first = setup.nodes[0]
    assert first.command("DBSIZE") == 0
    for request in WRITES:
        assert not isinstance(first.command(*request), Exception), request
    # A cache acknowledges a write before the replicas have it.
    wait_until(lambda: all([node.command("PFCOUNT", "visitors") == 3 for node in setup.nodes]), "all have it")
    setup.run("repair", "now")


def assert_every_type(node):
    reads = [(request, reply) for request, reply in READS if request[0] not in ("DBSIZE", "INCR")]
    assert [(request, node.command(*request)) for request, _ in reads] == reads
    assert node.command("GET", "count") == b"42"


@contextmanager
def load(setup, purpose) -> Iterator[Writers]:
    """Write through all nodes. Only a cache may lose any of these writes."""
    with Writers([*setup.nodes], level=None) as writers:
        writers.wait_more()
        yield writers
        writers.wait_more()
    assert not writers.surprises
    for node in setup.nodes if purpose != "cache" else ():
        assert_kept(writers, node, QUORUM)


@pytest.mark.sampled
def test_hot_keys_are_counted_whichever_node_gets_the_policy(purpose):
    with setups.started(purpose) as setup:
        primary = primary_of(setup.nodes, "hot")
        other = next(node for node in setup.nodes if node is not primary)
        other.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "lfu-log-factor", "0")
        for _ in range(10):
            other.command("INCR", "hot")

        assert other.command("OBJECT", "FREQ", "hot") > 10


def test_setup_keeps_its_data_through_a_kill_a_join_and_a_restore(purpose, tmp_path):
    with setups.started(purpose) as setup:
        write_every_type(setup)

        with load(setup, purpose) as writers:
            setup.nodes[0].kill()
            wait_stable(setup.nodes)
            writers.wait_more()
            assert_every_type(setup.nodes[1])
            setup.start()
            joined = setup.join("rack1")
        assert_every_type(joined)

        with Writers([joined], level=None) as writers:
            writers.wait_more()
        setup.run("repair", "now")
        keys = joined.command("DBSIZE")
        setup.run("backup", "--to", tmp_path / "elsewhere")
        assert joined.command("FLUSHALL") == b"OK"
        wait_until(lambda: not any([node.command("DBSIZE") for node in setup.nodes]), "all are empty")
        setup.run("restore", "--cluster", "--from", tmp_path / "elsewhere")

        for node in setup.nodes:
            assert node.command("DBSIZE") == keys
            assert_every_type(node)


def test_setup_of_the_last_release_keeps_its_data_through_an_upgrade(purpose):
    with setups.started(purpose, code_of(LATEST)) as setup:
        write_every_type(setup)
        assert setup.nodes[0].info("server")["trio_dynomite_version"] != __version__

        with load(setup, purpose) as writers:
            for node in setup.nodes:
                setup.run("drain", node.name)
                assert node.stop() == 0
                node.variables.clear()
                setup.start()
                writers.wait_more()

        for node in setup.nodes:
            assert node.info("server")["trio_dynomite_version"] == __version__
            assert_every_type(node)
