"""What a node has stored never keeps it from starting, and what it cannot use is reported."""

import sys

import pytest

from trio_dynomite.commands.scripting.machine import Machine
from trio_dynomite.search import creating, words
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

SCHEMAS = {
    "Stemmer": "words TEXT",
    "trio_dynomite.search.vectors": "vector VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
}
with_each_library = pytest.mark.parametrize("module", SCHEMAS)


def uninstall(monkeypatch: pytest.MonkeyPatch, module: str) -> None:
    words.stemmer_of.cache_clear()
    monkeypatch.setitem(sys.modules, module, None)


def restart(cluster: SimCluster) -> None:
    cluster.stop()
    cluster.start()
    cluster.wait_settled()


@with_each_library
@pytest.mark.parametrize("node", ["a1", "p1"])
def test_an_index_whose_library_cannot_be_loaded_is_not_stored(monkeypatch, module, node):
    cluster = SimCluster.started(storage="disk")
    cluster.start_proxies("p1")
    uninstall(monkeypatch, module)

    reply = cluster.ask(node, f"FT.CREATE items SCHEMA {SCHEMAS[module]}")

    assert "cannot use the index 'items': ModuleNotFoundError" in reply
    assert cluster.ask(node, "FT.CREATE tags SCHEMA tag TAG") == "OK"
    restart(cluster)
    assert cluster.ask("b1", "FT._LIST") == ["tags"]
    assert cluster.problems("a1") == {}


@with_each_library
def test_a_library_that_is_gone_at_a_start_fails_only_its_index(monkeypatch, module):
    cluster = SimCluster.started(storage="disk")
    cluster.ask("a1", f"FT.CREATE items SCHEMA {SCHEMAS[module]}", "FT.CREATE tags SCHEMA tag TAG")
    with monkeypatch.context() as patch:
        uninstall(patch, module)
        restart(cluster)
        assert cluster.ask("a1", "HSET item tag red") == 1
        assert cluster.ask("b1", "FT.SEARCH tags @tag:{red} NOCONTENT") == [1, "item"]
        assert "cannot use the index 'items': ModuleNotFoundError" in cluster.ask("b1", "FT.SEARCH items *")
        assert cluster.problems("a1")["index_unusable"].count("cannot use 1 stored index") == 3
    restart(cluster)
    assert cluster.ask("b1", "FT.SEARCH items * NOCONTENT") == [1, "item"]
    assert cluster.problems("a1") == {}


@pytest.mark.parametrize("remedy", ["FT.DROPINDEX items", "FLUSHALL"])
def test_a_definition_of_a_later_version_is_reported_and_can_be_dropped(monkeypatch, remedy):
    cluster = SimCluster.started(storage="disk")
    with monkeypatch.context() as patch:
        patch.setattr(creating, "_WITHOUT_EFFECT", (b"LATER",))
        assert cluster.ask("a1", "FT.CREATE items LATER SCHEMA tag TAG") == "OK"
    restart(cluster)

    assert "`LATER`" in cluster.ask("b1", "FT.SEARCH items *")
    assert cluster.ask("b1", "FT._LIST") == ["items"]
    assert cluster.ask("b1", "FT.CREATE items SCHEMA tag TAG") == "Index already exists"
    assert cluster.logged("index.unusable", "b1")
    assert set(cluster.problems("a1")) == {"index_unusable"}
    assert cluster.ask("b1", remedy) == "OK"
    assert cluster.problems("a1") == {}


def test_of_two_clients_that_create_an_index_at_one_node_only_one_succeeds():
    cluster = SimCluster.started()
    clients = [cluster.connect("a1") for _ in range(2)]
    replies = [client.send(f"FT.CREATE items SCHEMA tag{at} TAG") for at, client in enumerate(clients)]
    cluster.wait(0.5)
    assert sorted(replies) == [["Index already exists"], ["OK"]]


def test_a_library_of_functions_that_fails_in_any_way_at_a_start_fails_alone(monkeypatch):
    cluster = SimCluster.started(storage="disk")
    library = "#!lua name=shop\nredis.register_function('one', function() return 1 end)"
    assert cluster.ask("a1", ["FUNCTION", "LOAD", library]) == "shop"

    def fail(*_: object) -> None:
        raise MemoryError

    monkeypatch.setattr(Machine, "load", fail)
    restart(cluster)

    assert cluster.ask("a1", "SET key value") == "OK"
    assert "did not load: MemoryError" in cluster.ask("a1", "FCALL one 0")
    assert set(cluster.problems("a1")) == {"functions_missing"}
