"""What a client does beside commands, on every driver, against the nodes of a fake cluster."""

import asyncio
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from attrs import evolve

from tests.unit.client.conftest import Clock
from tests.unit.client.drivers import every_driver, run, together
from trio_dynomite.client import errors
from trio_dynomite.client.aio import Dynomite as OnAsyncio
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.testing import FakeCluster


@pytest.fixture(scope="module")
def cluster() -> Iterator[FakeCluster]:
    with FakeCluster() as cluster:
        yield cluster


@pytest.mark.sampled
@pytest.mark.slow
@every_driver
def test_the_client_runs_commands_pipelines_and_transactions(cluster: FakeCluster, driver: str) -> None:
    async def program(db: Any) -> None:
        await db.flushall()
        assert await db.set("a", "1", ex=60) is True
        assert await db.get("a") == "1"
        assert await db.set("a", "2", nx=True) is None
        async with db.pipeline() as queue:
            for number in range(50):
                queue.set(f"k{number}", number)
                queue.get(f"k{number}")
            replies = await queue.execute()
        assert replies == [reply for number in range(50) for reply in (True, str(number))]
        async with db.pipeline() as queue:
            queue.set("list", "no").lpush("list", 1).get("a")
            replies = await queue.execute(raise_on_error=False)
        assert (replies[0], replies[2]) == (True, "1")
        assert isinstance(replies[1], errors.ResponseError)
        with pytest.raises(errors.ResponseError, match="command 1 of the pipeline, LPUSH"):
            await db.pipeline().lpush("list", 1).execute()
        async with db.pipeline(transaction=True) as queue:
            assert await queue.set("{t}a", 1).incr("{t}a").execute() == [True, 2]

        async def add(queue: Any) -> None:
            number = int(await queue.get("{t}a"))
            queue.multi()
            queue.set("{t}a", number + 1)

        assert await db.transaction(add, "{t}a") == [True]
        assert await db.get("{t}a") == "3"

    run(driver, cluster.url, program, decode_responses=True)


@every_driver
def test_a_watched_key_that_changes_stops_the_transaction(cluster: FakeCluster, driver: str) -> None:
    async def program(db: Any) -> None:
        async with db.pipeline() as queue:
            await queue.watch("w")
            await db.incr("w")
            queue.multi()
            queue.set("w", "mine")
            with pytest.raises(errors.WatchError):
                await queue.execute()
        assert await db.get("w") != b"mine"

    run(driver, cluster.url, program)


@every_driver
def test_blocking_pop_does_not_delay_other_callers(cluster: FakeCluster, driver: str) -> None:
    found: list[Any] = []

    async def program(db: Any) -> None:
        await db.delete("queue")

        async def take() -> None:
            found.append(await db.blpop("queue", 30))

        async def give() -> None:
            for _ in range(20):
                await db.get("queue-other")
            await db.rpush("queue", "job")

        await together(driver, take, give)

    run(driver, cluster.url, program, decode_responses=True)
    assert found == [("queue", "job")]


@every_driver
def test_messages_reach_their_subscribers(cluster: FakeCluster, driver: str) -> None:
    async def program(db: Any) -> None:
        async with db.subscribe("news", patterns=("n?ws",)) as news:
            assert await db.publish("news", "hello") == 2
            got = [await news.next_message(10), await news.next_message(10)]
            assert sorted((one.type, one.channel, one.data, one.pattern) for one in got) == [
                ("message", "news", "hello", None),
                ("pmessage", "news", "hello", "n?ws"),
            ]
            assert await news.next_message(0.01) is None

    run(driver, cluster.url, program, decode_responses=True)


@pytest.mark.sampled
@pytest.mark.slow
@every_driver
def test_lock_is_exclusive_and_renewed_while_held(cluster: FakeCluster, driver: str, clock: Clock) -> None:
    async def program(db: Any) -> None:
        async with db.lock("job", ttl=1.5) as held:
            first, until_s = held.token, clock() + 2
            while clock() < until_s:
                await db._io.sleep(0.05)
                assert held.is_held
            assert not await db.lock("job").acquire(blocking=False)
        async with db.lock("job") as held:
            assert held.token == first + 1
            await db.delete("job")
            with pytest.raises(errors.LockLost):
                await held.release()

    run(driver, cluster.url, program)


@every_driver
def test_scan_iter_and_hscan_iter_return_all_items(cluster: FakeCluster, driver: str) -> None:
    async def program(db: Any) -> None:
        await db.mset({f"user:{number}": number for number in range(300)})
        await db.hset("hash", mapping={f"f{number}": number for number in range(30)})
        assert {key async for key in db.scan_iter("user:*")} == {f"user:{number}" for number in range(300)}
        found = {field: value async for field, value in db.hscan_iter("hash")}
        assert found == {f"f{number}": str(number) for number in range(30)}

    run(driver, cluster.url, program, decode_responses=True)


@every_driver
def test_registered_script_can_be_called_repeatedly(cluster: FakeCluster, driver: str) -> None:
    async def program(db: Any) -> None:
        double = db.register_script("return ARGV[1] * 2")
        assert [await double(args=[number]) for number in range(3)] == [0, 2, 4]

    run(driver, cluster.url, program)


@every_driver
def test_client_side_cache_is_invalidated_when_a_key_changes(cluster: FakeCluster, driver: str) -> None:
    async def program(db: Any) -> None:
        await db.set("cached", "old")
        assert [await db.get("cached") for _ in range(3)] == ["old"] * 3
        assert db.stats()["cache"]["hits"] == 2
        await db.at("DC_QUORUM").execute_command("SET", "cached", "new")
        while await db.get("cached") != "new":
            await db._io.sleep(0.01)

    run(driver, cluster.url, program, decode_responses=True, cache=100)


@every_driver
def test_large_values_are_compressed(cluster: FakeCluster, driver: str) -> None:
    text = "long text " * 1000

    async def program(db: Any) -> None:
        await db.set("large", text)
        await db.hset("pages", mapping={"one": text, "two": "short"})
        assert await db.get("large") == text
        assert await db.hgetall("pages") == {"one": text, "two": "short"}
        assert await db.strlen("large") < 200
        assert await db.pipeline().get("large").execute() == [text]
        await db.sadd("names", "large")
        assert await db.sort("names", by="nosort", get="*") == [text]
        await db.append("large", "more")
        assert await db.get("large") == text + "more"

    run(driver, cluster.url, program, decode_responses=True, compress=1000)


@pytest.mark.sampled
@pytest.mark.slow
@every_driver
def test_write_also_to_copies_the_given_share_of_writes_to_a_second_cluster(
    cluster: FakeCluster, driver: str
) -> None:
    async def program(db: Any) -> None:
        async with (
            type(db).from_url(second.url) if driver != "threads" else threads_client(second.url) as other
        ):
            await other.ping()
            shadow = db.write_also_to(other, share=0.5)
            for number in range(100):
                await db.set(f"dual:{number}", number)
            while shadow.written + shadow.failed < 30:
                await db._io.sleep(0.01)
            there = await other.keys("dual:*")
            assert shadow.failed == 0
            assert 30 <= len(there) <= 70

    with FakeCluster(1) as second:
        run(driver, cluster.url, program)


def test_dual_write_of_spop_removes_the_same_members_in_the_second_cluster() -> None:
    with (
        FakeCluster(1) as first,
        FakeCluster(1) as second,
        Dynomite.from_url(first.url) as db,
        Dynomite.from_url(second.url) as other,
    ):
        db.sadd("set", *range(100))
        other.sadd("set", *range(1000))
        shadow = db.write_also_to(other)
        popped = [db.spop("set"), *db.spop("set", 20), *db.pipeline().spop("set").execute()]
        assert db.spop("missing") is None
        while shadow.written + shadow.failed < 3:
            time.sleep(0.01)
        assert other.smembers("set") == {b"%d" % number for number in range(1000)} - set(popped)


def test_retried_xread_from_dollar_misses_no_entry() -> None:
    with FakeCluster(1) as cluster, Dynomite.from_url(cluster.url) as db, ThreadPoolExecutor() as threads:
        db.xadd("old", {"n": 1}, id="1-1")
        cluster.lose_answers("node1", "XREAD")
        reading = threads.submit(db.xread, {"old": "$", "new": "$"}, block=3000)
        while not db.info("clients")["blocked_clients"]:
            time.sleep(0.01)
        db.xadd("old", {"n": 2}, id="1-2")
        assert reading.result() == [[b"old", [(b"1-2", {b"n": b"2"})]]]


def test_pipeline_unwatch_keeps_queued_commands_and_watch_after_multi_is_refused(
    cluster: FakeCluster,
) -> None:
    with Dynomite.from_url(cluster.url) as db, db.pipeline() as queue:
        queue.set("queued", 1)
        queue.unwatch()
        assert queue.execute() == [True]
        queue.multi()
        queue.set("queued", 2)
        with pytest.raises(errors.DataError, match="WATCH"):
            queue.watch("queued")


def threads_client(url: str) -> Any:
    from tests.unit.client.drivers import on_threads

    return on_threads(url)


@every_driver
def test_subscription_ends_with_its_client(cluster: FakeCluster, driver: str) -> None:
    heard: list[Any] = []

    async def program(db: Any) -> None:
        news = db.subscribe("news")
        await news.__aenter__()
        db._core.at(0, db._core.connections.end)
        heard.extend([message async for message in news])

    run(driver, cluster.url, program)
    assert heard == []


@every_driver
def test_the_client_reports_metrics_and_spans(cluster: FakeCluster, driver: str) -> None:
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor
    from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
    from prometheus_client import CollectorRegistry, generate_latest

    from trio_dynomite.client.telemetry import Metrics

    spans, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(spans))

    async def program(db: Any) -> None:
        db.trace(provider)
        await db.set("k", 1)
        with pytest.raises(errors.ResponseError):
            await db.lpush("k", 1)
        assert db.stats()["commands"]["SET"]["calls"] == 1
        assert len(db.stats()["nodes"]) == 3
        registry = CollectorRegistry()
        registry.register(Metrics(db))
        text = generate_latest(registry).decode()
        assert 'dynomite_client_command_seconds_count{command="set"} 1.0' in text
        assert text.count("dynomite_client_node_up{") == 3

    run(driver, cluster.url, program)
    told = [(span.name, span.status.is_ok) for span in spans.get_finished_spans()]
    assert told == [("SET", True), ("LPUSH", False)]


def test_a_closed_client_connects_again_when_it_is_used(cluster: FakeCluster) -> None:
    db = Dynomite.from_url(cluster.url)
    for number in range(2):
        assert db.set("again", number)
        db.close()

    async def twice() -> None:
        other = OnAsyncio.from_url(cluster.url)
        for _ in range(2):
            assert await other.get("again") == b"1"
            await other.aclose()

    asyncio.run(twice())


def test_a_wait_that_times_out_names_its_object() -> None:
    with FakeCluster(1) as alone, Dynomite.from_url(alone.url, timeout=1.5) as db:
        assert db.set("k", 1)
        alone.pause("node1")
        with pytest.raises(errors.TimeoutError, match=r"GET was not answered within 1\.5 s"):
            db.get("k")
        with pytest.raises(errors.OutcomeUnknown, match="SET was sent and may have been carried out"):
            db.set("k", 2)


@every_driver
def test_when_all_nodes_have_moved_the_seeds_are_asked_again(cluster: FakeCluster, driver: str) -> None:
    async def program(db: Any) -> None:
        await db.set("k", 1)
        core, nobody = db._core, ("127.0.0.1", 1)
        with db._io.guard:
            core.discovery._known = None
            core.discovery.learn(evolve(core.directory.topology, ranges=((16384, (nobody,)),)))
        assert await db.get("k") == b"1"
        while nobody in db.where("k"):
            await db._io.sleep(0.01)
        assert set(db.where("k")) == set(cluster.addresses.values())

    run(driver, cluster.url, program)
