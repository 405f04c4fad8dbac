"""DUMP and RESTORE between us and Redis, which is older than the Valkey of the other oracles."""

from collections.abc import Iterator

import pytest

from tests.conformance.dump_requests import READ, Request, look, payload
from tests.conformance.oracle import Connection
from tests.conformance.subjects import memory_subject
from tests.servers import REDIS, connected, started

VALUES: dict[str, list[Request]] = {
    "string": [(b"SET", b"key", b"value")],
    "integer": [(b"SET", b"key", b"-70000")],
    "list": [(b"RPUSH", b"key", b"a", b"1", b"x" * 100_000, b"")],
    "set": [(b"SADD", b"key", *[b"%d" % n for n in range(1000)])],
    "small set": [(b"SADD", b"key", b"a", b"b")],
    "sorted set": [(b"ZADD", b"key", b"1.5", b"a", b"-inf", b"b", b"-0.25", b"c", b"-0", b"d")],
    "hash": [(b"HSET", b"key", b"f", b"v", b"1", b"2")],
    "large hash": [(b"HSET", b"key", *[b"%d" % n for n in range(2000)])],
    "stream": [
        *[(b"XADD", b"key", b"%d-1" % n, b"field", b"%d" % n, b"other", b"") for n in range(100, 350)],
        *READ[:8],
    ],
}


@pytest.fixture(scope="module")
def redis(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Connection]:
    with started(REDIS, tmp_path_factory.mktemp("redis")) as path, connected(path) as wire:
        yield Connection(wire)


@pytest.mark.parametrize("name", VALUES)
def test_dump_and_restore_carry_values_to_redis_and_back(redis: Connection, name: str) -> None:
    redis(b"DEL", b"key")
    here, back = memory_subject(2), memory_subject(2)
    for request in VALUES[name]:
        here(*request)
    assert redis(b"RESTORE", b"key", b"0", payload(here(b"DUMP", b"key"))) == b"+OK\r\n"
    assert look(redis) == look(here)
    assert back(b"RESTORE", b"key", b"0", payload(redis(b"DUMP", b"key"))) == b"+OK\r\n"
    assert look(back) == look(here)
