"""Random programs give the same results with redis-py and with `compat`. TIMES_EXAMPLES=20 runs more."""

from collections.abc import Iterator
from random import Random
from typing import Any

import pytest
import redis

from tests.search import TIMES
from trio_dynomite.client.testing import FakeCluster

compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)

Step = tuple[str, tuple[Any, ...], dict[str, Any]]


def command(rng: Random, odd: tuple[Any, ...]) -> Step:
    """A call whose result depends on neither time nor chance. Keys often have another type than it needs."""
    key, other = (rng.choice(["a", "b", "c", "é", b"d"]) for _ in range(2))
    value, number = rng.choice(["x", "é", b"\xff", 7, 2.5, "", None]), rng.randrange(-2, 4)
    scores = {"withscores": rng.random() < 0.7}
    name, *arguments = rng.choice(
        [
            *[("set", key, value), ("set", key, value, {"get": True}), ("get", key), ("incr", key, number)],
            *[("mget", [key, other]), odd, ("mset", {key: value}, {}), ("incrbyfloat", key, 0.5)],
            *[("delete", key), ("delete", key, other), ("exists", key, other), ("type", key), ("dump", key)],
            *[("rename", key, other), ("hset", key, other, value), ("hgetall", key), ("hscan", key)],
            *[
                ("rpush", key, value, 1),
                ("lrange", key, 0, number),
                ("lpop", key, 2),
                ("blpop", [key], 0.001),
            ],
            *[("sadd", key, value), ("smembers", key), ("sinter", key, other), ("smismember", key, [1, "x"])],
            *[("zadd", key, {other: number / 2}, {}), ("zrange", key, 0, -1, scores), ("zscore", key, other)],
            *[("zpopmin", key), ("zdiff", [key], scores), ("zmpop", 1, [key], {"min": True}), ("zscan", key)],
            *[("xadd", key, {"f": value}, {"id": "1-*"}), ("xrange", key), ("xread", {key: 0}, {})],
            *[("geoadd", key, (1, 2, other)), ("geopos", key, other), ("geodist", key, other, "a")],
            *[("eval", "return {1, ARGV[1], {err='x'}}", 0, value), ("config_get", "maxmemory"), ("ping",)],
            *[("lcs", key, other, {"idx": True}), ("dbsize",)],
        ]
    )
    options = arguments.pop() if arguments and isinstance(arguments[-1], dict) else {}
    return name, tuple(arguments), options


def comparable(result: Any) -> Any:
    if isinstance(result, Exception):
        is_reply = isinstance(result, redis.ResponseError)
        return type(result), str(result) if is_reply else ""
    return [comparable(part) for part in result] if isinstance(result, list) else (type(result), result)


def results(client: Any, seed: int) -> Iterator[Any]:
    """Run a program of commands, pipelines and transactions with watched keys."""
    rng = Random(seed)
    odd = rng.choice(
        [("mget", []), ("execute_command", "NOTHING")]
    )  # redis-py fails with both in a transaction

    def call(target: Any) -> Any:
        name, arguments, options = command(rng, odd)
        if name == "dump" and target is not client:
            name = "type"  # in a transaction, redis-py decodes the dump, and so destroys it
        try:
            result = getattr(target, name)(*arguments, **options)
        except (redis.RedisError, UnicodeDecodeError) as error:
            result = error
        return name, None if result is target else comparable(result)

    client.flushall()
    for _ in range(60):
        if rng.random() < 0.75:
            yield call(client)
            continue
        with client.pipeline(transaction=rng.random() < 0.5) as queue:
            if rng.random() < 0.4:
                queue.watch("a", "b")
                yield call(rng.choice([queue, client]))
                queue.multi()
            yield from (call(queue) for _ in range(rng.randrange(4)))
            try:
                yield comparable(queue.execute(raise_on_error=rng.random() < 0.5))
            except redis.RedisError as error:
                yield comparable(error)


@pytest.fixture(scope="module")
def address() -> Iterator[tuple[str, int]]:
    with FakeCluster(1) as cluster:
        yield cluster.addresses["node1"]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("protocol", [2, 3, None])
@pytest.mark.parametrize(
    "settings",
    [
        {"db": 1},
        {"decode_responses": True, "encoding": "latin-1"},
        {"decode_responses": True, "encoding_errors": "replace", "legacy_responses": False},
    ],
    ids=["bytes", "latin-1", "unified"],
)
def test_compat_gives_the_results_of_redis_py(address: tuple[str, int], protocol: Any, settings: Any) -> None:
    theirs = redis.Redis(*address, protocol=protocol, socket_timeout=60, **settings)
    ours = compat.Redis(*address, protocol=protocol, socket_timeout=60, **settings)
    with theirs, ours:
        for seed in range(max(int(2 * TIMES), 1)):
            number = hash((seed, protocol or 0, len(settings)))
            assert list(results(ours, number)) == list(results(theirs, number))
        compat.client_of(ours._options).close()
