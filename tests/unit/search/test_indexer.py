"""An indexer in a simulated cluster: long builds and searches, bad disks, and storms of other kinds."""

import os
from itertools import count, pairwise

import pytest

from tests.items import found, keep_finding, with_items
from trio_dynomite.errors import UnreadableError
from trio_dynomite.search import indexer, jobs
from trio_dynomite.search.jobs import Pause
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.sim_client import SimClient
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.storms.forms import SHORT
from trio_dynomite.testing.storms.kinds import STORMS

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots", "closed_slow_disks")]
ALL = [*range(20)]
LEVELS = ("DC_QUORUM", "DC_ONE")
SEEDS = int(os.environ.get("INDEXED_SEEDS", "1"))
OF_ALL_KEYS = ("FT.CREATE hashes SCHEMA a TAG d NUMERIC", "FT.CREATE trees ON JSON SCHEMA $.a AS a TAG")


@pytest.fixture
def held(monkeypatch):
    """The nodes in this set do not end their builds."""
    names, build = set(), indexer.Indexer._build

    def slowly(self):
        while self.coordinator.node.name in names:
            self.coordinator.parking.call(self._go_on)
            yield Pause.DISK
        yield from build(self)

    monkeypatch.setattr(indexer.Indexer, "_build", slowly)
    return names


@pytest.mark.parametrize("storage", ["rocksdb", "snapshots"])
def test_restarted_node_is_primary_only_when_it_has_built_its_index(storage, held):
    cluster = with_items(20, storage=storage)
    node = cluster.replicas("a1", "item:0")[0]
    other = cluster.replicas("a1", "item:0")[1]
    cluster.stop(node)
    held.add(node)
    cluster.start(node)
    cluster.wait(4)
    assert cluster.where(other, "item:0")["leader"] == other
    assert [found(cluster, node, level=level) for level in LEVELS] == [ALL, ALL]
    held.clear()
    keep_finding(cluster, node, ALL, lambda: cluster.where(other, "item:0")["leader"] == node)


def test_search_waits_for_a_build_or_says_so_while_info_answers(held):
    held.update(["a1", "b1", "c1"])
    cluster = with_items(20)
    info = cluster.ask("a1", "FT.INFO items", within_s=0.1)
    assert info[info.index("indexing") + 1] == 1
    for node in cluster.nodes:
        assert found(cluster, node).startswith("TIMEOUT the index 'items' is being built")
    replies = cluster.connect("b1").send("FT.SEARCH items * LIMIT 0 0")
    cluster.wait(0.5)
    held.clear()
    cluster.wait(0.5)
    assert replies == [[20]]


@pytest.mark.parametrize(
    "change",
    ["HSET item:0 color blue", "DEL item:0", "SET item:0 text", "HPEXPIRE item:0 300 FIELDS 1 color"],
)
def test_document_that_changes_during_a_search_gives_its_place_to_another(change, monkeypatch):
    cluster, find, is_slow = with_items(20, "b1"), jobs.find, [True]

    def slowly(*arguments):
        matches = yield from find(*arguments)
        while is_slow:
            yield
        return matches

    cluster._node("b1").coordinator.store.expires_actively = False  # as when many keys expire together
    monkeypatch.setattr(jobs, "find", slowly)
    request, client = (
        "FT.SEARCH items @color:{red} SORTBY price LIMIT 0 1 RETURN 1 color",
        cluster.connect("b1"),
    )
    is_expiry = "EXPIRE" in change
    replies = client.send(*[change] * is_expiry, request)
    cluster.wait(0.01)
    if is_expiry:
        cluster.wait(0.3)
    else:
        cluster.ask("b1", change)
    is_slow.clear()
    cluster.wait(0.1)
    assert replies[-1] == [9, "item:2", ["color", "red"]]


def on_slow_disk(monkeypatch, read_s):
    monkeypatch.setattr(slow_disk, "_CACHES", (0,))
    cluster = with_items(20, "b1", storage="rocksdb")
    assert found(cluster, "b1") == ALL
    cluster.wait(0.5)
    cluster._node("b1").coordinator.store._book.forget()
    monkeypatch.setattr(slow_disk, "_READS_S", (read_s,))
    monkeypatch.setattr(slow_disk, "_AT_HAND", 0)
    return cluster


def test_search_leaves_the_processor_to_others_while_a_slow_disk_reads(monkeypatch):
    cluster, slices, take = on_slow_disk(monkeypatch, 0.5), count(), indexer.Indexer._slice
    monkeypatch.setattr(indexer.Indexer, "_slice", lambda self: (next(slices), take(self)))
    replies = cluster.connect("b1").send("FT.SEARCH items '@price:[3 3]' RETURN 1 color")
    assert (cluster.ask("b1", "PING", within_s=0.01), replies) == ("PONG", [])
    cluster.wait(1)
    assert replies == [[1, "item:3", ["color", "blue"]]]
    assert next(slices) < 10


@pytest.mark.parametrize("hangs_in", ["searching", "indexing"])
def test_searches_time_out_while_a_disk_hangs(hangs_in, monkeypatch):
    cluster = on_slow_disk(monkeypatch, 6)
    if hangs_in == "indexing":
        node = cluster._node("b1")
        node.turn(lambda: node.front.indexes.forgotten([b"item:0"]))
    for _ in range(2):
        assert cluster.ask("b1", "FT.SEARCH items *", within_s=3).startswith("TIMEOUT")
    cluster.wait(3)
    assert found(cluster, "b1") == ALL


def damage(cluster, node, monkeypatch):
    """Let a node fail to read one document, and report failed side jobs as a process does."""
    running, read = cluster._node(node), indexer.document_at
    running.raw.side_jobs.on_failed = lambda name, error: None

    def failing(store, partitioner, definition, key, *rest):
        if store is running.coordinator.store and key == b"item:0":
            raise UnreadableError("Corruption")
        return read(store, partitioner, definition, key, *rest)

    monkeypatch.setattr(indexer, "document_at", failing)


def test_unreadable_record_fails_only_the_searches_of_its_index_until_it_is_read(monkeypatch):
    cluster = with_items(20, "b1", storage="rocksdb")
    assert cluster.ask("b1", "FT.CREATE users PREFIX 1 user: SCHEMA age NUMERIC") == "OK"
    assert found(cluster, "b1") == ALL
    with monkeypatch.context() as patch:
        damage(cluster, "b1", patch)
        assert "cannot read" in cluster.ask("b1", "FT.SEARCH items * SORTBY price")
        assert "disk_damaged" in cluster.problems("b1")
        assert cluster.ask("b1", "HSET item:0 color green") == 0
        cluster.wait(0.2)
        assert "cannot build this index" in found(cluster, "b1")
        assert cluster.ask("b1", "HSET user:1 age 5", "FT.SEARCH users * NOCONTENT") == [1, "user:1"]
    cluster.wait(3)
    assert found(cluster, "b1") == ALL


def test_primary_that_cannot_read_a_document_leaves_the_searches_to_others(monkeypatch):
    cluster = with_items(20, storage="rocksdb")
    node = cluster.replicas("a1", "item:0")[0]
    damage(cluster, node, monkeypatch)
    assert cluster.ask(node, "HSET item:0 color green") == 0
    cluster.wait(1)
    assert [found(cluster, node, level=level) for level in LEVELS] == [ALL, ALL]


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("kind", ["collecting", "evicting", "lasting", "parted", "slow", "refusing"])
def test_indexes_follow_the_records_in_other_storms(kind, seed, monkeypatch):
    begin = STORMS[kind]._begin

    def begin_with_indexes(storm):
        client = SimClient(next(iter(storm.simulation.nodes.values())), "DC_QUORUM")
        replies = client.pipeline(*OF_ALL_KEYS)
        if any(node.server for node in storm.simulation.nodes.values()):
            pytest.skip("storage servers have no indexes")
        assert replies == ["OK", "OK"]
        begin(storm)

    monkeypatch.setattr(STORMS[kind], "_begin", begin_with_indexes)
    assert STORMS[kind](seed, SHORT).run() == []


def test_neither_a_bulk_load_nor_a_sync_outruns_the_index(monkeypatch):
    cluster = SimCluster.started(seed=3)
    assert cluster.ask("a1", "FT.CREATE texts SCHEMA body TEXT") == "OK"
    backlogs, take_slice = [], indexer.Indexer._slice

    def noting(self):
        take_slice(self)
        backlogs.append((self.coordinator.node.name, self.coordinator.roster.has_served, self._backlog))

    monkeypatch.setattr(indexer.Indexer, "_slice", noting)
    text, client = " ".join([f"word{n}" for n in range(300)]), cluster.connect("a1")  # several slices
    for start in range(0, 400, 50):
        client.pipeline(*[["HSET", f"text:{n}", "body", text] for n in range(start, start + 50)])
    assert max([backlog for *_, backlog in backlogs]) < 150
    cluster.wait(1)
    cluster.kill("c1")
    backlogs.clear()
    cluster.start("c1")
    cluster.wait_settled()
    cluster.wait(0.5)
    assert max([backlog for _, serves, backlog in backlogs if not serves]) > 100  # the slices stay short
    assert max([backlog for _, serves, backlog in backlogs if serves], default=0) <= 32


def test_deleting_many_texts_delays_neither_a_search_nor_the_turns(monkeypatch):
    cluster = SimCluster.started("a1", seed=3)
    text, keys = " ".join([f"word{n}" for n in range(300)]), [f"text:{n}" for n in range(300)]
    assert (
        cluster.ask("a1", "FT.CREATE texts SCHEMA body TEXT", *[["HSET", key, "body", text] for key in keys])
        == 1
    )
    cluster.wait(1)
    leaving, take_slice = [], indexer.Indexer._slice
    monkeypatch.setattr(
        indexer.Indexer, "_slice", lambda one: (take_slice(one), leaving.append(len(one.index.leaving)))
    )
    assert cluster.ask("a1", ["DEL", *keys[1:]], "FT.SEARCH texts word7 NOCONTENT") == [1, "text:0"]
    assert leaving[-1] > 250
    cluster.wait(2)
    assert leaving[-1] == 0
    assert max([before - after for before, after in pairwise(leaving)]) < 5
