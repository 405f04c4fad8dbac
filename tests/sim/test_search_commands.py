"""The commands of search on a cluster: definitions, permissions, and what a search must find."""

import pytest

from tests.items import CREATE, SHARDED, found, on_each_storage, with_items
from trio_dynomite.testing.sim_cluster import SimCluster


@on_each_storage
def test_each_node_finds_the_documents_of_all_shards(storage, uses_core):
    cluster = with_items(40, SHARDED, storage=storage, uses_core=uses_core)
    for node in cluster.nodes:
        assert found(cluster, node, "@color:{red} @price:[10 20]") == [10, 12, 14, 16, 18, 20]
    assert cluster.ask("c2", "FT.SEARCH items * SORTBY price DESC LIMIT 1 1 RETURN 1 color") == [
        *(40, "item:38"),
        ["color", "red"],
    ]


@on_each_storage
@pytest.mark.parametrize(
    "change",
    [
        "DEL item:0",
        "SET item:0 text",
        "HDEL item:0 color",
        "HSET item:0 color green",
        "RENAME item:0 other",
        "MOVE item:0 1",
        "PEXPIRE item:0 50",
        "HPEXPIRE item:0 50 FIELDS 1 color",
        ["EVAL", "return redis.call('DEL', KEYS[1], KEYS[2])", "2", "item:0", "item:1"],
    ],
    ids=str,
)
def test_each_change_reaches_the_index_of_each_replica(change, storage, uses_core):
    cluster = with_items(4, storage=storage, uses_core=uses_core)
    assert found(cluster, "a1", "@color:{red}") == [0, 2]
    assert cluster.ask("c1", change) in (1, 2, "OK", [1], 0)
    cluster.wait(0.2)
    for node in cluster.nodes:
        assert found(cluster, node, "@color:{red}", level="DC_ONE") == [2]


def test_search_in_a_pipeline_sees_the_writes_before_it_and_not_those_behind():
    cluster = with_items(2, SHARDED)
    writes = [f"HSET item:{n} price {n}" for n in range(2, 30)]
    replies = cluster.connect("a1").pipeline(*writes, "FT.SEARCH items * LIMIT 0 0", "DEL item:0")
    assert replies[-2:] == [[30], 1]


def test_far_page_has_the_fields_of_its_documents():
    cluster = with_items(150, SHARDED)
    reply = cluster.ask("a1", "FT.SEARCH items * SORTBY price LIMIT 140 2 RETURN 1 price")
    assert reply == [150, "item:140", ["price", "140"], "item:141", ["price", "141"]]


def test_search_fails_without_a_range():
    cluster = with_items(20, SHARDED)
    cluster.kill("a2 b2 c2")
    cluster.wait(3)
    assert found(cluster, "a1").startswith("NOREPLICAS")
    assert found(cluster, "a1", level="DC_ONE").startswith(("NOREPLICAS", "TIMEOUT"))


@pytest.mark.parametrize("storage", ["rocksdb", "snapshots"])
def test_definition_survives_a_restart_of_all_nodes_and_so_does_its_end(storage):
    cluster = with_items(10, storage=storage)
    cluster.stop()
    cluster.start()
    cluster.wait_settled()
    assert found(cluster, "b1") == [*range(10)]
    cluster.stop("c1")
    assert cluster.ask("a1", "FT.DROPINDEX items") == "OK"
    cluster.start("c1")
    cluster.wait_settled()
    assert cluster.ask("c1", "FT._LIST") == []
    assert cluster.ask("c1", "DBSIZE") == 10


def test_programs_that_create_the_same_index_together_can_both_search():
    cluster = SimCluster.started(seed=3)
    cluster.delay("a1", "b1", 0.05)
    replies = [cluster.connect(node).send(CREATE, "FT.SEARCH items *") for node in ("a1", "b1")]
    cluster.wait(1)
    assert replies == [["OK", [0]]] * 2


@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB"])
def test_flush_drops_the_indexes_as_in_redis(flush):
    cluster = with_items(4)
    assert cluster.ask("a1", "SELECT 1", "FLUSHDB", "SELECT 0", "FT._LIST") == ["items"]
    assert cluster.ask("a1", flush) == "OK"
    assert cluster.ask("c1", "FT._LIST") == []
    assert cluster.ask("c1", CREATE) == "OK"


def test_errors_for_a_missing_index_have_the_words_that_libraries_compare():
    replies = with_items(2).connect("a1").pipeline("FT.INFO other", "FT.DROPINDEX other")
    assert replies == ["Unknown index name", "Unknown Index name"]


def test_parameter_that_is_a_stop_word_counts_only_if_it_is_all_that_its_field_must_have():
    cluster = with_items(2)
    cluster.ask("a1", "FT.CREATE notes SCHEMA text TEXT owner TEXT", "HSET note text 'the lamp' owner ann")
    options = ["PARAMS", 4, "a", "The", "b", "lamps", "LIMIT", 0, 0, "DIALECT", 2]
    queries = ["$a $b", "@text:($b $a)", "$a", "@owner:$a $b"]
    assert [cluster.ask("a1", ["FT.SEARCH", "notes", one, *options]) for one in queries] == [
        [1],
        [1],
        [0],
        [0],
    ]


def test_user_finds_only_the_keys_that_it_may_read():
    cluster = with_items(30, SHARDED)
    rules = ["+@all", "~item:1?", "%W~item:2?", "(+get ~item:3)"]
    assert cluster.ask("a1", ["ACL", "SETUSER", "clerk", "on", "nopass", *rules]) == "OK"
    reply = cluster.ask("b2", "AUTH clerk x", "FT.SEARCH items * NOCONTENT SORTBY price LIMIT 0 2")
    assert reply == [10, "item:10", "item:11"]
    for drop in ("FT.DROPINDEX items DD", "FT.DROPINDEX items"):
        assert cluster.ask("b2", "AUTH clerk x", drop).startswith("NOPERM")
    assert cluster.ask("b2", "DBSIZE") == 30


def test_searches_are_refused_in_transactions_scripts_and_other_databases():
    cluster = with_items(2)
    assert "inside a transaction" in cluster.ask("a1", "MULTI", "FT.SEARCH items *")
    assert "not allowed" in cluster.ask("a1", ["EVAL", "return redis.call('FT.SEARCH', 'items', '*')", "0"])
    assert "database 0" in cluster.ask("a1", "SELECT 1", "FT.SEARCH items *")


def test_proxy_searches_like_a_node():
    cluster = with_items(20, SHARDED)
    cluster.start_proxies("p1")
    cluster.wait(2)
    assert found(cluster, "p1", "@price:[3 5]") == [3, 4, 5]


def test_query_vector_that_is_no_number_is_refused():
    cluster = SimCluster.started(seed=3)
    assert (
        cluster.ask("a1", "FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2") == "OK"
    )
    assert cluster.ask("a1", ["HSET", "k", "v", bytes(4)]) == 1
    for query in ("*=>[KNN 1 @v $q]", "@v:[VECTOR_RANGE 1 $q]"):
        reply = cluster.ask("a1", ["FT.SEARCH", "i", query, "PARAMS", "2", "q", b"\xff" * 4, "DIALECT", "2"])
        assert "NaN" in reply


def test_scores_depend_neither_on_the_shards_nor_on_a_move():
    def scored(cluster):
        pages = [["FT.SEARCH", "texts", "lamp|des*", "WITHSCORES", "LIMIT", at, 70] for at in (0, 70, 140)]
        return cluster.connect("a1").pipeline(*pages)

    texts = [["HSET", n, "body", "lamps " * (n % 3) + "desk " * (n % 7) + "oak " * n] for n in range(200)]
    one, two = SimCluster.started("a1", seed=3), SimCluster.started(seed=3, seeds="a1 b1 c1")
    for cluster in (one, two):
        cluster.ask("a1", "FT.CREATE texts SCHEMA body TEXT", *texts)
    expected = scored(one)
    assert len({key for page in expected for key in page[1::3]}) == expected[0][0] == 190
    two.add("a2")
    two.start("a2")
    for _ in range(20):
        assert scored(two) == expected
        two.wait(0.2)
    assert two.stored_keys("a2")


@pytest.mark.parametrize(("library", "form"), [("GlidePy", list), ("redis-py", dict)])
def test_only_glide_gets_arrays_in_resp3(library, form):
    client = with_items(2).connect("a1")
    client.ask("HELLO 3", f"CLIENT SETINFO LIB-NAME {library}")
    assert {*map(type, client.pipeline("FT.SEARCH items *", "FT.INFO items"))} == {form}


@pytest.mark.parametrize(
    ("library", "form"), [("redis-py(langchain-redis_v0.3.0)", list), ("redis-py", dict)]
)
def test_only_langchain_gets_the_definition_as_a_list_in_resp3(library, form):
    client = with_items(2).connect("a1")
    info = client.ask("HELLO 3", f"CLIENT SETINFO LIB-NAME {library}", "FT.INFO items")
    assert type(info["index_definition"]) is form
