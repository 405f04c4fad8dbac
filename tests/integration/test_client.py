"""The client against real nodes that are killed, paused and restarted; against Redis and a Redis Cluster."""

import re
from collections.abc import Iterator
from typing import Any

import pytest
import redis as redis_py

from benchmarks.servers import redis, valkey_cluster
from benchmarks.wire import Client, parse_info
from tests.clusters import SUSPICIOUS
from tests.integration.conftest import MakeCluster
from tests.needs import need
from tests.unit.client.drivers import every_driver, run, together
from trio_dynomite.client.errors import ClientError, OutcomeUnknown, ResponseError
from trio_dynomite.client.link import Link
from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalCluster, LocalNode, wait_until
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.integration

KEYS = [f"key{number}" for number in range(60)]


def url_of(cluster: LocalCluster) -> str:
    return f"dyno://{next(iter(cluster)).host}:{next(iter(cluster)).port}"


class Load:
    """Callers that read keys and count in others, each as fast as it can, and what came of that."""

    def __init__(self, db: Any) -> None:
        self.db = db
        self.is_over = False
        self.reads = 0
        self.failed_reads: list[Exception] = []
        self.counted: dict[str, list[int]] = {}
        """Key → increments that were acknowledged, and those of which nobody knows."""
        self.refused: list[Exception] = []

    async def read(self) -> None:
        while not self.is_over:
            for key in KEYS:
                try:
                    assert await self.db.get(key) == key
                    self.reads += 1
                except ClientError as error:
                    self.failed_reads.append(error)

    async def count(self, name: str) -> None:
        sure, number = self.db.at("DC_QUORUM", timeout=2), 0
        while not self.is_over:
            number += 1
            key = f"{name}:{number % 20}"
            known = self.counted.setdefault(key, [0, 0])
            try:
                await sure.incr(key)
                known[0] += 1
            except OutcomeUnknown:
                known[1] += 1
            except ClientError as error:
                self.refused.append(error)

    async def more(self, reads: int = 500) -> None:
        """Wait until some more reads have succeeded."""
        goal = self.reads + reads
        while self.reads < goal:
            await self.db._io.sleep(0.01)


def strike(cluster: LocalCluster, how: str) -> LocalNode:
    node = cluster["node2"]
    node.kill() if how == "kill" else node.freeze()
    return node


@pytest.mark.sampled
@every_driver
def test_client_loses_no_write_while_nodes_die_and_hang(make_cluster: MakeCluster, driver: str) -> None:
    cluster = make_cluster(sections=SUSPICIOUS)

    async def program(db: Any) -> None:
        await db.at("DC_EACH_SAFE_QUORUM").mset({key: key for key in KEYS})
        load = Load(db)

        async def faults() -> None:
            try:
                await load.more()
                for how in ("kill", "freeze"):
                    node = strike(cluster, how)
                    await load.more()
                    node.start() if how == "kill" else node.thaw()
                    node.wait_ready()
                    await load.more()
            finally:
                load.is_over = True

        await together(
            driver, load.read, lambda: load.count(f"{driver}:a"), lambda: load.count(f"{driver}:b"), faults
        )
        assert not load.failed_reads
        for key, (done, unknown) in load.counted.items():
            value = int(await db.at("DC_QUORUM").get(key) or 0)
            assert done <= value <= done + unknown, key
        assert db.stats()["events"]["connections_lost"] >= 1

    run(driver, url_of(cluster), program, decode_responses=True)


def test_a_subscription_moves_off_a_killed_node_and_reports_the_gap(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()

    async def program(db: Any) -> None:
        async with db.subscribe("news") as news:
            port = news._link.node.address[1]
            next(node for node in cluster if node.port == port).kill()
            gap = await news.next_message(PATIENCE_S)
            assert gap.is_gap
            await db.publish("news", "hello")
            message = await news.next_message(PATIENCE_S)
            assert (message.channel, message.data) == ("news", "hello")

    run("trio", url_of(cluster), program, decode_responses=True)


@pytest.fixture(scope="module")
def others() -> Iterator[dict[str, str]]:
    """A single Valkey, and a Redis Cluster of three primaries."""
    need("redis-server")
    need("valkey-server")
    with redis() as single, valkey_cluster() as several:
        yield {
            "single": f"redis://127.0.0.1:{single.port}",
            "cluster": f"redis://127.0.0.1:{several[0].port}",
        }


@pytest.mark.thorough
@every_driver
@pytest.mark.parametrize("kind", ["single", "cluster"])
def test_the_client_works_with_redis_and_redis_cluster(
    others: dict[str, str], driver: str, kind: str
) -> None:
    async def program(db: Any) -> None:
        await db.flushall()
        values = {f"many:{number}": str(number) for number in range(100)}
        assert await db.mset(values) is True
        assert await db.mget(list(values)) == list(values.values())
        assert {key async for key in db.scan_iter("many:*")} == set(values)
        assert await db.dbsize() == 100
        async with db.pipeline() as queue:
            for key in values:
                queue.incr(key)
            assert await queue.execute() == [int(value) + 1 for value in values.values()]
        assert await db.delete(*values) == 100
        async with db.lock("job", ttl=5) as held:
            assert held.token == 1
        async with db.subscribe("news") as news:
            message = None
            while message is None:  # servers of a new Redis Cluster are not connected to all others yet
                await db.publish("news", "hello")
                message = await news.next_message(0.5)
            assert message.data == "hello"

    run(driver, others[kind], program, decode_responses=True)


@pytest.mark.thorough
def test_watch_in_a_redis_cluster_refuses_keys_of_another_node(others: dict[str, str]) -> None:
    async def program(db: Any) -> None:
        other = next(key for key in map(str, range(100)) if db.where(key)[0] != db.where("watched")[0])
        async with db.pipeline() as queue:
            await queue.watch("watched")
            # After a WatchError, `transaction` would try again forever.
            with pytest.raises(ResponseError, match="CROSSSLOT"):
                await queue.get(other)
            queue.multi()
            with pytest.raises(ResponseError, match="CROSSSLOT"):
                await queue.set(other, 1).execute()

    run("threads", others["cluster"], program)


@pytest.mark.thorough
def test_lock_in_a_redis_cluster_may_have_a_brace_but_no_tag(others: dict[str, str]) -> None:
    async def program(db: Any) -> None:
        for name in ("job:{}", "a}b", "{}{x}"):
            for token in (1, 2):
                async with db.lock(name) as held:
                    assert held.token == token

    run("trio", others["cluster"], program)


def ask(port: int, *words: str) -> str:
    """Ask one server of the Redis Cluster."""
    with Client(port) as client:
        reply = client.call(*words)
    return reply.decode() if isinstance(reply, bytes) else str(reply)


def primaries_at(port: int) -> set[int]:
    """The ports of the primaries, as one server sees them."""
    return {int(found) for found in re.findall(r":(\d+)@\S+ \S*master", ask(port, "CLUSTER", "NODES"))}


def wait_promoted(port: int, servers: list[int]) -> None:
    """Wait until all servers take this one for a primary."""
    wait_until(lambda: all(port in primaries_at(server) for server in servers), "it takes over")


def gets(port: int) -> int:
    """How many GETs a server has run."""
    stats = parse_info(ask(port, "INFO", "commandstats"))
    return int(stats.get("cmdstat_get", "calls=0,").partition(",")[0].removeprefix("calls="))


@pytest.mark.thorough
@every_driver
def test_replicas_of_a_redis_cluster_answer_reads_and_take_over(others: dict[str, str], driver: str) -> None:
    async def use(db: Any, near: Any, key: str, turn: int) -> None:
        assert [await view.get(key) for view in (db, near)] == [key] * 2
        async with db.pipeline(transaction=True) as queue:
            assert await queue.incr(f"{{{driver}}}:n").lpush(f"{{{driver}}}:l", turn).execute() == [turn, 1]
        assert await db.blpop(f"{{{driver}}}:l", 5) == (f"{{{driver}}}:l", str(turn))

    async def program(db: Any) -> None:
        keys = [f"{driver}:{number}" for number in range(30)]
        await db.mset({key: key for key in keys})
        near = db.at("DC_ONE")
        # A server names its replicas when they have told how far they are.
        while {len(nodes) for _, nodes in db._core.directory.topology.ranges} != {2}:
            await db._io.sleep(0.01)
        await near.ping()
        primaries = {nodes[0] for _, nodes in db._core.directory.topology.ranges}
        replicas = {nodes[1] for _, nodes in db._core.directory.topology.ranges}
        pool = db._core.pools["DC_ONE"]
        while not all(isinstance(link, Link) and link.node.address in replicas for link in pool.reads):
            await db._io.sleep(0.01)
        while await near.mget(keys) != keys:  # replication takes a moment
            await db._io.sleep(0.01)
        before = [sum(gets(port) for _, port in nodes) for nodes in (primaries, replicas)]
        for view in (db, near):
            assert [await view.get(key) for key in keys] == keys
        after = [sum(gets(port) for _, port in nodes) for nodes in (primaries, replicas)]
        assert [now - then for now, then in zip(after, before, strict=True)] == [30, 30]

        # One after the other: Redis allows one election per epoch.
        for at, (_, port) in enumerate(replicas):
            ask(port, "CLUSTER", "FAILOVER")
            for turn in range(7 * at + 1, 7 * at + 8):
                await use(db, near, keys[turn], turn)
            wait_promoted(port, [other for _, other in primaries | replicas])
        assert await db.mget(keys) == keys

    run(driver, others["cluster"], program, decode_responses=True, refresh=0.2)


@pytest.mark.thorough
@every_driver
def test_the_client_follows_a_moving_slot_of_a_redis_cluster(others: dict[str, str], driver: str) -> None:
    key = f"moving:{driver}"

    async def program(db: Any) -> None:
        await db.set(key, 1)
        source = db.where(key)[0][1]
        target = next(nodes[0][1] for _, nodes in db._core.directory.topology.ranges if nodes[0][1] != source)
        slot, ids = (
            str(redis_slot(key.encode())),
            {port: ask(port, "CLUSTER", "MYID") for port in (source, target)},
        )
        ask(target, "CLUSTER", "SETSLOT", slot, "IMPORTING", ids[source])
        ask(source, "CLUSTER", "SETSLOT", slot, "MIGRATING", ids[target])
        ask(source, "MIGRATE", HOST, str(target), key, "0", "5000")
        assert await db.incr(key) == 2
        assert await db.pipeline().incr(key).get(key).execute() == [3, "3"]
        queue = f"{{{key}}}:queue"
        assert await db.pipeline(transaction=True).rpush(queue, "job").llen(queue).execute() == [1, 1]
        assert await db.blpop(queue, 5) == (queue, "job")
        async with db.pipeline() as watching:
            await watching.watch(key)
            assert await watching.get(key) == "3"
            watching.multi()
            assert await watching.get(key).execute() == ["3"]
        for port in (target, source):
            ask(port, "CLUSTER", "SETSLOT", slot, "NODE", ids[target])
        assert await db.pipeline(transaction=True).incr(key).execute() == [4]
        assert await db.get(key) == "4"
        while db.where(key)[0][1] != target:
            await db._io.sleep(0.01)

    run(driver, others["cluster"], program, decode_responses=True)


@pytest.mark.thorough
@pytest.mark.parametrize("kind", ["single", "cluster"])
def test_compat_works_with_redis_and_redis_cluster(others: dict[str, str], kind: str) -> None:
    compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)
    client = compat.Redis.from_url(others[kind], decode_responses=True)
    client.flushall()
    keys = [f"key{number}" for number in range(40)]
    with client.pipeline() as queue:
        for key in keys:
            queue.set(key, key)
        assert queue.mget(keys).delete(*keys[:10]).dbsize().execute() == [True] * 40 + [keys, 10, 30]
        double = client.register_script("return ARGV[1] * 2")
        for number, key in enumerate(keys):
            double(keys=[key], args=[number], client=queue)
        assert queue.execute() == [number * 2 for number in range(40)]
    assert set(client.scan_iter("key*", count=5)) == set(keys[10:])

    def add(queue: Any) -> None:
        number = int(queue.get("{t}n") or 0)
        queue.multi()
        queue.set("{t}n", number + 1).get("{t}n")

    assert client.transaction(add, "{t}n") == [True, "1"]
    if kind == "cluster":
        with pytest.raises(redis_py.ResponseError, match="must have the same"):
            client.pipeline(transaction=True).set("a", 1).set("b", 1).execute()
    client.connection_pool.disconnect()
