"""Planted bugs in search: changes that reach no index."""

import pytest

from tests.items import SHARDED, with_items
from tests.sim.planted.planting import find
from trio_dynomite.search.indexer import Indexer
from trio_dynomite.search.indexes import Indexes
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.watched import Watched

RULE = "an index follows the records"


def write(cluster):
    assert cluster.ask("a1", "HSET item:0 color green") == 0


def hand_over(cluster):
    cluster.add("a3", settings={"nodes.a3.joins": True, "cluster.seeds": "a1"})
    cluster.start("a3")
    cluster.wait_until(lambda: cluster.logged("ring.shed"))


def flush_a_part(cluster):
    """A flush that fails leaves the indexes."""
    cluster.kill("a2 b2 c2")
    assert cluster.ask("a1", "FLUSHALL").startswith("UNKNOWN")


def unheard(method):
    """Let only one method of the store lose its hook."""

    def planted(store, *arguments):
        indexes, store.watched.indexes = store.watched.indexes, None
        method(store, *arguments)
        store.watched.indexes = indexes

    return planted


@pytest.mark.parametrize(
    ("owner", "name", "planted", "change"),
    [
        (Indexes, "written", lambda self, names: None, write),
        (Watched, "wants_all", False, write),
        (Store, "forget", unheard(Store.forget), hand_over),
        (Store, "flush", unheard(Store.flush), flush_a_part),
    ],
)
def test_missing_hook_breaks_a_rule(owner, name, planted, change, monkeypatch):
    if name == "wants_all":
        pytest.importorskip("trio_dynomite.native.keyspace")

    def play():
        cluster = with_items(20, SHARDED, seeds="a1 b1" if change is hand_over else None)
        change(cluster)
        cluster.wait(1)

    play()
    monkeypatch.setattr(owner, name, planted)
    with pytest.raises(AssertionError, match=RULE):
        play()


def test_storm_finds_searches_that_miss_deletions():
    mark = Indexer.mark

    def only_documents(indexer, names):
        mark(indexer, [name for name in names if indexer.document(name, ()) is not None])

    find(
        lambda patch: patch.setattr(Indexer, "mark", only_documents), "search", 0, "deletions reach no index"
    )
