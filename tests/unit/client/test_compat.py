"""The client as a `redis.Redis`: commands, pipelines, subscriptions and locks, while nodes die."""

import gc
import os
import pickle
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlencode

import pytest
import redis

from trio_dynomite.client.testing import FakeCluster

compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)


@pytest.fixture
def cluster(few_slots: None) -> Iterator[FakeCluster]:
    with FakeCluster() as cluster:
        yield cluster
        for pool in list(POOLS):
            pool.disconnect()
        POOLS.clear()


POOLS: list[Any] = []


def connect(cluster: FakeCluster, **settings: Any) -> Any:
    client = compat.Redis.from_url(cluster.url, **settings)
    POOLS.append(client.connection_pool)
    return client


def test_compat_client_runs_redis_py_calls_and_survives_the_loss_of_a_node(cluster: FakeCluster) -> None:
    client = connect(cluster, decode_responses=True)
    assert isinstance(client, redis.Redis)
    assert client.set("{k}a", 1, ex=100) is True
    assert client.hset("{k}h", mapping={"f": 1}) == 1
    assert client.hgetall("{k}h") == {"f": "1"}
    assert client.zadd("{k}z", {"m": 1.5}) == 1
    assert client.zrange("{k}z", 0, -1, withscores=True) == [("m", 1.5)]
    assert client.info("server")["server_name"] == "trio-dynomite"
    heard = client.pubsub(ignore_subscribe_messages=True)
    heard.subscribe("news")
    with client.pipeline() as queue:
        assert queue.incr("{k}a").get("{k}a").execute() == [2, "2"]
    with client.lock("job", timeout=5):
        assert not client.lock("job", timeout=5).acquire(blocking=False)
    with pytest.raises(redis.ResponseError, match="WRONGTYPE"):
        client.incr("{k}h")
    for name in ("node1", "node2"):
        cluster.kill(name)
        assert client.pipeline(transaction=False).get("{k}a").get("other").execute() == ["2", None]
        assert client.get("{k}a") == "2"
    message = None
    while message is None:
        client.publish("news", "hello")
        message = heard.get_message(timeout=0.1)
    assert message["data"] == "hello"
    heard.close()


def test_compat_pipelines_and_transactions_behave_like_those_of_redis_py(cluster: FakeCluster) -> None:
    client = connect(cluster, decode_responses=True)
    with client.pipeline(transaction=False) as queue:
        queue.set("list", "no").lpush("list", 1).hset("h", mapping={"f": 1}).hgetall("h")
        replies = queue.execute(raise_on_error=False)
        assert isinstance(replies.pop(1), redis.ResponseError)
        assert replies == [True, 1, {"f": "1"}]
        with pytest.raises(redis.ResponseError, match=r"Command # 1 \(LPUSH list 1\) of pipeline"):
            queue.lpush("list", 1).execute()
        with pytest.raises(redis.DataError):
            queue.set("list", object()).execute()
        assert client.register_script("return ARGV[1]")(args=["x"], client=queue) is queue
        assert queue.execute() == ["x"]

    def add(queue: Any) -> None:
        before = int(queue.get("{t}n") or 0)
        if not before:
            client.incr("{t}n")  # somebody else, the first time
        queue.multi()
        queue.set("{t}n", before + 10)

    assert client.transaction(add, "{t}n") == [True]
    assert client.get("{t}n") == "11"


def test_a_write_without_an_answer_is_never_sent_again(cluster: FakeCluster) -> None:
    client = connect(cluster)
    assert client.get("n") is None
    for name in cluster.addresses:
        cluster.lose_answers(name, "INCR")
    with pytest.raises(compat.OutcomeUnknown):
        client.incr("n")
    assert client.get("n") == b"1"


def test_compat_connection_pool_can_be_rebuilt_and_pickled_by_libraries(cluster: FakeCluster) -> None:
    client = connect(cluster)
    pool = client.connection_pool
    again = compat.Redis(
        connection_pool=redis.ConnectionPool(connection_class=pool.connection_class, **pool.connection_kwargs)
    )
    assert again.set("a", 1)
    assert client.get("a") == b"1"
    assert (
        pickle.loads(pickle.dumps(pool.connection_kwargs["dynomite"])) == pool.connection_kwargs["dynomite"]
    )


def test_a_forked_process_has_connections_of_its_own(cluster: FakeCluster) -> None:
    client = connect(cluster)
    assert client.set("parent", 1)
    child = os.fork()
    if child == 0:
        os._exit(0 if client.get("parent") == b"1" and client.set("child", 1) else 1)
    assert os.waitpid(child, 0)[1] == 0
    assert client.get("child") == b"1"


def test_client_is_closed_when_no_pool_has_its_credential_provider(cluster: FakeCluster) -> None:
    def used() -> Any:
        provider = redis.UsernamePasswordCredentialProvider("default", "any")
        client = compat.Redis.from_url(cluster.url, credential_provider=provider, socket_timeout=60)
        assert client.ping()
        return client

    kept, dropped = used(), used()
    cores = [compat.client_of(client._options)._core for client in (kept, dropped)]
    del dropped
    gc.collect()
    used()
    assert [core.is_ended for core in cores] == [False, True]


def test_compat_takes_the_consistency_level_from_an_argument_or_the_url(cluster: FakeCluster) -> None:
    host, port = cluster.addresses["node1"]
    for url, settings in (
        (cluster.url, {"level": "DC_QUORUM"}),
        (f"redis://{host}:{port}?level=DC_QUORUM", {}),
    ):
        with compat.Redis.from_url(url, socket_timeout=60, **settings) as client:
            assert client.execute_command("PING")
            assert list(compat.client_of(client._options)._core.pools) == ["DC_QUORUM"]


def test_compat_accepts_both_its_own_and_redis_py_settings(cluster: FakeCluster) -> None:
    host, port = cluster.addresses["node1"]
    ours = {"timeout": 61, "hedge": True, "level": "DC_QUORUM", "cache": 5}
    theirs = {"charset": "latin-1", "connection_class": redis.Connection}
    for client in (
        compat.Redis(host, port, **ours, **theirs),
        compat.Redis.from_url(cluster.url, **ours, **theirs),
        compat.Redis.from_url(f"redis://{host}:{port}", **ours, **theirs),
        compat.Redis.from_url(f"redis://{host}:{port}?{urlencode(ours)}&tls=no&silence=0.4", **theirs),
    ):
        with client, client.pubsub() as news:
            news.subscribe("news")
            assert {name: getattr(client._options, name) for name in ours} == ours
            assert client.echo("é") == b"\xe9"


def test_compat_refuses_an_invalid_or_misplaced_setting() -> None:
    with pytest.raises(redis.DataError, match="compress=much is no int"):
        compat.Redis.from_url("redis://localhost?compress=much")
    with pytest.raises(redis.DataError, match="give it to the pool"):
        compat.Redis(connection_pool=redis.ConnectionPool(), level="DC_QUORUM")
    pool = compat.ConnectionPool(level="DC_QUORUM", socket_timeout="2")
    assert compat.Redis(connection_pool=pool, level="dc_quorum")._options.timeout == 2


def test_pool_for_plain_redis_py_refuses_to_read_compressed_values(cluster: FakeCluster) -> None:
    pool = compat.ConnectionPool.from_url(f"{cluster.url}?compress=10&timeout=60")
    with redis.Redis.from_pool(pool) as client:
        assert client.incr("counted") == 1
        with pytest.raises(redis.DataError, match="compress"):
            client.get("k")


def test_compat_decompresses_a_value_or_raises_and_never_returns_compressed_bytes(
    cluster: FakeCluster,
) -> None:
    url = f"{cluster.url}?compress=10&level=DC_QUORUM&timeout=60"
    with compat.Redis.from_url(url) as client:
        client.set("k", "a" * 100)
        with compat.Redis.from_url(url, single_connection_client=True) as single:
            assert single.get("k") == b"a" * 100
        with pytest.raises(redis.DataError, match="compress"):
            client.pipeline().select(0).get("k").execute()
        client.client_tracking_on()
        for call in (lambda: client.get("k"), client.pipeline().get("k").execute):
            with pytest.raises(redis.DataError, match="compress"):
                call()


def test_unwatch_after_multi_is_queued_and_leaves_the_keys_watched(cluster: FakeCluster) -> None:
    client = connect(cluster)
    with client.pipeline() as queue:
        queue.watch("k")
        queue.multi()
        queue.set("k", 1).unwatch()
        assert queue.get("k").execute() == [True, True, b"1"]
        queue.watch("k")
        queue.multi()
        queue.set("k", 2).unwatch()
        client.set("k", 3)
        with pytest.raises(redis.WatchError):
            queue.execute()
    assert client.get("k") == b"3"


def test_compat_treats_any_text_for_a_redis_py_boolean_as_true_like_redis_py(cluster: FakeCluster) -> None:
    client = connect(cluster, decode_responses="False", hedge="no")
    assert client.echo("text") == "text"
    assert not client._options.hedge
    assert compat.Redis("db", ssl="False")._options.tls
