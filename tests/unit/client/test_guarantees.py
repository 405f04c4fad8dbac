"""No refusal is ignored, no state outlives its connection, and features hold on every path."""

import asyncio
import errno
import gc
import signal
from collections.abc import Iterator
from typing import Any

import pytest
import redis

from tests.unit.client.conftest import Clock
from tests.unit.client.drivers import every_driver, run
from trio_dynomite.client import aio, errors
from trio_dynomite.client.extras import MARK
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.testing import FakeCluster
from trio_dynomite.client.transport import failure
from trio_dynomite.testing.local import wait_until

pytestmark = pytest.mark.slow

TEXT = "café " * 100


@pytest.fixture(scope="module")
def cluster() -> Iterator[FakeCluster]:
    with FakeCluster() as cluster:
        yield cluster


@pytest.fixture
def limited(db: Any) -> dict[str, Any]:
    """The login of a user who may neither change a connection nor use channels."""
    rights = ["+@read", "+@write", "+@scripting", "+@pubsub", "+exec", "+info", "+cluster|slots"]
    db.acl_setuser("app", enabled=True, passwords="+pw", keys="*", commands=rights, reset=True)
    return {"username": "app", "password": "pw", "timeout": 60}


def test_client_raises_when_acl_denies_its_level_tracking_or_channel(
    cluster: FakeCluster, limited: Any
) -> None:
    with Dynomite.from_url(cluster.url, **limited) as db:
        assert db.set("k", "v")
        for call in (lambda: db.at("DC_QUORUM").set("k", "w"), db.lock("job").acquire):
            with pytest.raises(errors.NoPermissionError, match="refuses the level DC_QUORUM"):
                call()
        with pytest.raises(errors.NoPermissionError), db.subscribe("news"):
            pass
        with pytest.raises(errors.OutcomeUnknown, match="have run one by one"):
            db.pipeline(transaction=True).set("k", "x").execute()
        with pytest.raises(errors.OutcomeUnknown, match="have run one by one"):
            db.pipeline(transaction=True).set("k", "y").lpush("k", "z").execute()
    with pytest.raises(errors.NoPermissionError, match="cache"):
        Dynomite.from_url(cluster.url, cache=10, **limited).__enter__()


def test_user_without_a_password_logs_in(cluster: FakeCluster, db: Any) -> None:
    db.acl_setuser("reader", enabled=True, nopass=True, keys="*", commands=["+@all", "-@write"])
    with Dynomite.from_url(cluster.url, username="reader", timeout=60) as reader:
        assert reader.acl_whoami() == "reader"


@pytest.mark.parametrize("error", ["TRYAGAIN x", "NOREPLICAS x", "MOVED 1 127.0.0.1:1", "NOSCRIPT x"])
def test_script_runs_once_whatever_it_returns(db: Any, error: str) -> None:
    source = "redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])"
    db.script_load(source)
    script = db.register_script(source)
    for call in (lambda: script(["n"], [error]), script(["n"], [error], db.pipeline()).execute):
        with pytest.raises(errors.ResponseError, match=error):
            call()
    assert db.get("n") == b"2"


@every_driver
def test_script_reply_with_a_table_as_map_key_fails_only_its_own_call(
    cluster: FakeCluster, db: Any, driver: str
) -> None:
    source = "return {map={[{1}]=1}}"

    async def program(client: Any) -> None:
        for call in (
            lambda: client.eval("redis.call('INCR', KEYS[1]) " + source, 1, "n"),
            lambda: client.eval_ro(source, 1, "n"),
            client.pipeline().get("n").eval(source, 1, "n").execute,
            client.pipeline(transaction=True).eval(source, 1, "n").execute,
        ):
            with pytest.raises(errors.OutcomeUnknown, match="a map whose key is a list"):
                await call()
            assert await client.get("n") == b"1"

    run(driver, cluster.url, program, level="DC_QUORUM", timeout=60)


@every_driver
def test_watch_ends_with_its_connection_and_its_pipeline(cluster: FakeCluster, db: Any, driver: str) -> None:
    async def program(client: Any) -> None:
        async with client.pipeline() as queue:
            await queue.watch("{w}a")
        await client.incr("{w}a")
        while not any(client._core.pools[""].idle.values()):
            await client._io.sleep(0.01)
        assert await client.transaction(lambda queue: 5, "{w}b", value_from_callable=True) == 5
        async with client.pipeline() as queue:
            await queue.watch("{w}b")
            queue.multi()
            assert await queue.set("{w}b", 1).execute() == [True]
            await queue.watch("{w}b")
            client._io.change(client._core.connections.cut, queue._link, "it broke")
            with pytest.raises(errors.WatchError):
                await queue.get("{w}b")
            queue.multi()
            with pytest.raises(errors.WatchError):
                await queue.set("{w}b", 2).execute()
        assert await client.at("DC_QUORUM").get("{w}b") == b"1"

    run(driver, cluster.url, program, timeout=60)


def test_pipeline_keeps_its_order_across_nodes(db: Any) -> None:
    keys = [f"k{number}" for number in range(10)]
    queue = db.pipeline().mset(dict.fromkeys(keys, "v"))
    for key in keys:
        queue.get(key)
    queue.rpush("list", "job").blpop("list", 60).wait(2, 60_000).flushall().get("k9")
    assert queue.execute() == [True, *[b"v"] * 10, 1, (b"list", b"job"), 2, True, None]


def test_wait_counts_only_replicas_that_answer() -> None:
    with FakeCluster() as cluster, Dynomite.from_url(cluster.url, level="DC_QUORUM", timeout=60) as db:
        assert db.set("", "v")  # in the first slot, whose primary is asked
        cluster.pause(next(name for name, at in cluster.addresses.items() if at == db.where("")[-1]))
        assert db.set("", "w")
        assert db.wait(2, 300) == 1


def test_compression_and_encoding_apply_to_commands_and_transactions_alike(
    cluster: FakeCluster, db: Any
) -> None:
    settings = {"compress": 100, "encoding": "latin-1", "decode_responses": True, "level": "DC_QUORUM"}

    def append(queue: Any) -> None:
        old = queue.get("é")
        queue.multi()
        queue.set("é", old + "!").get("é")

    with Dynomite.from_url(cluster.url, **settings) as client:
        client.set("é", TEXT)
        assert client.transaction(append, "é") == [True, TEXT + "!"]
        assert client.set("é", TEXT, ifeq=TEXT + "!")
        assert client.pipeline().hsetex("h", "f", TEXT, ex=100).hscan("h").execute() == [1, (0, {"f": TEXT})]
        assert client.set("mark", MARK + b"x")
        assert client.get("mark") == MARK.decode() + "x"
        assert client.execute_command("GET", "mark", NEVER_DECODE=[]) == MARK + b"x"
        assert client.dump("é") == db.dump(b"\xe9")
    assert db.strlen(b"\xe9") < 100
    assert db.hstrlen("h", "f") < 100


def test_client_side_cache_is_invalidated_by_own_writes_and_returns_copies(
    cluster: FakeCluster, db: Any
) -> None:
    with Dynomite.from_url(cluster.url, cache=100, level="DC_QUORUM") as client:
        assert client.ping()
        for number in range(3):
            client.pipeline(transaction=True).mset({"{c}a": number, "{c}b": number}).execute()
            assert [client.get("{c}b"), client.get("{c}b")] == [b"%d" % number] * 2
        assert client.exists("x", "y") == 0
        db.set("y", 1)
        assert client.exists("x", "y") == 1
        db.rpush("list", 1, 2)
        client.lrange("list", 0, -1).pop()
        assert client.lrange("list", 0, -1) == [b"1", b"2"]


@every_driver
def test_caller_that_polls_a_cached_key_sees_it_change(
    cluster: FakeCluster, db: Any, clock: Clock, driver: str
) -> None:
    async def program(client: Any) -> None:
        assert await client.get("flag") is None
        db.set("flag", 1)
        began = clock()
        while await client.get("flag") is None:
            assert clock() - began < 20

    run(driver, cluster.url, program, cache=10, level="DC_QUORUM", timeout=60)


def test_transactions_are_copied_to_the_second_cluster_and_traced(db: Any) -> None:
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor
    from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

    spans, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    view = db.at(timeout=50)
    with FakeCluster(1) as second, Dynomite.from_url(second.url, timeout=60) as other:
        db.trace(provider)
        shadow = db.write_also_to(other)
        view.pipeline(transaction=True).set("{s}a", 1).rpush("{s}l", 1, 2).execute()
        view.pipeline().lpush("{s}a", 1).execute(raise_on_error=False)
        view.blpop("{s}l", 60)
        assert (other.get("{s}a"), other.lrange("{s}l", 0, -1)) == (b"1", [b"2"])
        assert (shadow.written, shadow.failed) == (3, 0)
    found = [(span.name, span.attributes.get("error.type")) for span in spans.get_finished_spans()]
    assert found == [("MULTI", None), ("PIPELINE", "WRONGTYPE"), ("BLPOP", None)]


@pytest.mark.parametrize("how", ["transaction", "script", "rename"])
def test_dual_write_with_several_keys_stays_in_order_with_the_writes_to_each_key(db: Any, how: str) -> None:
    with FakeCluster() as second, Dynomite.from_url(second.url, level="DC_QUORUM", timeout=60) as other:
        key = next(key for key in map(str, range(100)) if other.where(key)[0] != other.where("first")[0])
        slow = next(name for name, address in second.addresses.items() if address == other.where("first")[0])
        while not all(node["is_up"] for node in other.stats()["nodes"].values()):
            other.ping()
        shadow = db.write_also_to(other)
        second.pause(slow)
        db.set("first", "old")
        if how == "transaction":
            db.pipeline(transaction=True).delete("first").set(key, "old").execute()
        elif how == "script":
            db.eval("return redis.call('SET', KEYS[2], 'old')", 2, "first", key)
        else:
            db.rename("first", key)
        db.set(key, "new")
        second.resume(slow)
        wait_until(lambda: shadow.written + shadow.failed == 3 + (how == "transaction"), "all copies end")
        assert (other.get(key), shadow.failed) == (b"new", 0)


def test_sort_groups_by_a_single_pattern(db: Any) -> None:
    db.rpush("numbers", 2, 1)
    for get in ("#", ["#"]):
        assert db.sort("numbers", get=get, groups=True) == [(b"1",), (b"2",)]
    with pytest.raises(errors.DataError, match="groups needs"):
        db.sort("numbers", groups=True)


def test_lock_lasts_as_long_as_it_says_after_a_lost_reply(
    cluster: FakeCluster, db: Any, clock: Clock
) -> None:
    for name in cluster.addresses:
        cluster.lose_answers(name, "EVAL")
    lock = db.lock("job", ttl=100, sleep=0.3, renew=False)
    assert lock.acquire()
    for name in cluster.addresses:
        cluster.lose_answers(name, count=0)
    left_s = db.pttl("job") / 1000
    assert lock._inner._until_s - clock() < left_s + 0.25
    assert lock.token == 1


@pytest.mark.parametrize(
    ("name", "counter"), [("a", "{a}:token"), ("a{b}", "a{b}:token"), ("}", "{}}:token")]
)
def test_lock_has_the_same_keys_for_text_and_bytes(db: Any, name: str, counter: str) -> None:
    with db.lock(name.encode(), ttl=100):
        assert not db.lock(name).acquire(blocking=False)
    assert db.get(counter) == b"1"


def test_setbit_accepts_text_and_bitcount_needs_no_end(db: Any) -> None:
    for offset, bit in enumerate(["0", b"0", "1", True, 0], 8):
        db.setbit("bits", offset, bit)
    assert db.get("bits") == bytes([0, 0b00110000])
    assert db.bitcount("bits", 1) == 2


def test_numbers_and_views_are_converted_before_hiredis_gets_them(db: Any) -> None:
    class Reading(float):
        def __repr__(self) -> str:
            raise KeyboardInterrupt  # as a signal handler can in any `repr`

    db.rpush("list", Reading(1.5), -7, 1e100, memoryview(b"abcd")[::2], "\udc80")
    assert db.lrange("list", 0, -1) == [b"1.5", b"-7", b"1e+100", b"ac", b"\x80"]
    with pytest.raises(ValueError, match="digits"):
        db.set("k", 10**5000)


def test_client_sends_a_value_larger_than_the_socket_buffer(db: Any) -> None:
    value = bytes(range(256)) * 30_000
    assert db.pipeline().set("large", value).strlen("large").execute() == [True, len(value)]


def test_compat_honours_or_refuses_arguments(cluster: FakeCluster, db: Any, limited: Any) -> None:
    compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)
    host, port = cluster.addresses["node1"]

    class Unhashable(redis.UsernamePasswordCredentialProvider):
        __hash__ = None  # type: ignore[assignment]  # as with a dataclass

    login = Unhashable("app", "pw")
    with pytest.raises(redis.exceptions.NoPermissionError, match="app"):
        compat.Redis(host, port, credential_provider=login).config_get()
    with compat.Redis.from_url(f"redis://{host}:{port}/3", db=0) as client:
        assert client.execute_command("DYNO_CONFIG:CONN_CONSISTENCY", "DC_QUORUM")
        assert client.set("k", 3)
        assert client.select(4)
        assert client.get("k") is None
        assert client.select(3)
        assert client.get("k") == b"3"
    assert db.get("k") is None
    with pytest.raises(TypeError):
        compat.Redis(host, port, colour="red")
    with pytest.raises(redis.DataError):
        compat.Redis(host, port, ssl=True, ssl_ciphers="all")


def test_oserror_from_a_signal_handler_is_not_treated_as_a_socket_error() -> None:
    def handler(*_: object) -> None:
        raise TimeoutError(errno.ETIME, "the job took too long")

    before = signal.signal(signal.SIGUSR1, handler)
    try:
        with pytest.raises(TimeoutError) as caught:
            signal.raise_signal(signal.SIGUSR1)
        with pytest.raises(TimeoutError, match="the job"):
            failure(caught.value)
        assert failure(OSError(errno.EPIPE, "")) == "broken pipe"
    finally:
        signal.signal(signal.SIGUSR1, before)


def test_dropped_client_closes_itself(cluster: FakeCluster) -> None:
    script = Dynomite.from_url(cluster.url, timeout=60).at(timeout=59).register_script("return 1")
    gc.collect()
    assert script() == 1
    io = script._client._io
    thread, core = io._background, io.core
    assert thread is not None
    assert not io.is_abandoned
    del script
    gc.collect()
    thread.join()
    assert core.is_ended

    async def on_asyncio() -> None:
        client = aio.Dynomite.from_url(cluster.url, timeout=60)
        assert await client.ping()
        is_ended = asyncio.Event()
        client._core.on_end.add(is_ended.set)
        del client
        gc.collect()
        await is_ended.wait()

    asyncio.run(on_asyncio())
