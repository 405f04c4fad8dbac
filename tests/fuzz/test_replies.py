"""Damaged replies of storage servers: they end the connection if they hold no record."""

from collections.abc import Callable
from itertools import count
from typing import Any

import pytest

from tests.fuzz.spoiling import fuzz
from tests.fuzz.streams import Reader, found
from tests.unit.storage.servers.wire import Wire
from trio_dynomite.data.codec import encode_record
from trio_dynomite.data.record import Record, digest
from trio_dynomite.protocol.memcached_replies import MetaReplyScanner
from trio_dynomite.protocol.replies import NULL, array, bulk, bulk_array
from trio_dynomite.protocol.resp_replies import ReplyScanner
from trio_dynomite.storage.memcached.driver import MemcachedDriver
from trio_dynomite.storage.redis.cells import encode_cell
from trio_dynomite.storage.redis.driver import RedisDriver
from trio_dynomite.storage.redis.heads import encode_head
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.storage.remote.unlisted import UnlistedStore
from trio_dynomite.storage.servers.pipe import ServerPipe
from trio_dynomite.topology.partitioner import redis_slot

STAMP = 1_700_000_000_000 << 48 | 7
STRING: Record = (STAMP, b"value", STAMP, 1_800_000_000_000, None)
COUNTED: Record = (STAMP, b"12", 0, 0, ((STAMP, 3, 5),))
TOLD = {"hash": b"value", "set": b"", "zset": b"1.5"}


def test_replies_of_redis_are_cut_alike() -> None:
    fuzz(
        lambda data: cut_alike(data, ReplyScanner),
        [
            b"+OK\r\n-ERR no\r\n:-12\r\n$5\r\nhello\r\n$-1\r\n*2\r\n*2\r\n:1\r\n*1\r\n+a\r\n*0\r\n",
            b"_\r\n#t\r\n,3.14\r\n(349289032\r\n!9\r\nERR wrong\r\n"
            b"=8\r\ntxt:Some\r\n%1\r\n+a\r\n:1\r\n~1\r\n#f\r\n",
            b"|1\r\n+ttl\r\n:3600\r\n*2\r\n:20\r\n:95\r\n>2\r\n+message\r\n$5\r\n+OK\r\n\r\n*20\r\n"
            + b"$1\r\na\r\n" * 20,
        ],
    )


def test_replies_of_memcached_are_cut_alike() -> None:
    fuzz(
        lambda data: cut_alike(data, MetaReplyScanner),
        [
            b"HD c12 Oabc b\r\nEN\r\nVA 2 c5\r\nhi\r\nVA 0 t0\r\n\r\nME k la=3\r\n"
            b"STAT pid 5\r\nSTAT t 7\r\nEND\r\n",
            b"VA 1024 c1\r\n"
            + b"x" * 1024
            + b"\r\nSERVER_ERROR out of memory storing object\r\n12\r\nNF\r\n",
        ],
    )


def cut_alike(data: bytes, make: Callable[[], Reader]) -> None:
    """Check that one piece and single bytes give the same replies, or the same error."""
    whole, bit_by_bit = found(make(), [data]), found(make(), [data[at : at + 1] for at in range(len(data))])
    assert whole[1] == bit_by_bit[1]
    assert whole[1] or whole == bit_by_bit


def answer(head: Record, kind: str, native: bytes, cells: list[bytes] = []) -> bytes:  # noqa: B006
    """Return the reply of the server's function `read`."""
    return array([bulk(encode_head(head)), bulk(kind.encode()), native, bulk_array(cells), NULL[2]])


def collection(kind: str) -> bytes:
    """Return the reply for a collection with one element."""
    from trio_dynomite.data.cells import PythonCells

    body, value = PythonCells(kind), float(TOLD[kind]) if kind == "zset" else TOLD[kind]
    cell: Record = (STAMP, value, 0, 0, None)
    body.put(b"member", cell)
    native = [b"member", TOLD[kind]] if TOLD[kind] else [b"member"]
    return answer((0, kind, 0, 0, body), kind, bulk_array(native), [b"member", encode_cell(kind, cell)])


def envelope(record: Record) -> bytes:
    """Return memcached's reply for a key that a node has written."""
    data = b"\xd7\x01" + encode_record(record)
    return b"VA %d c5\r\n%b\r\n" % (len(data), data)


FOUND = {
    "redis": [answer(STRING, "string", bulk(b"value")), *map(collection, TOLD)],
    "memcached": [b"VA 7 c5\r\nforeign\r\n", b"EN\r\n", envelope(STRING), envelope(COUNTED)],
}


def make_store(kind: str) -> RemoteStore:
    """Make a store without a connection."""
    settings: dict[str, Any] = {"cache_bytes": 1 << 20, "now_ms": lambda: 1_700_000_000_000}
    if kind == "redis":
        store = ListedStore(redis_slot, driver=RedisDriver(redis_slot), **settings)
    else:
        store = UnlistedStore(redis_slot, driver=MemcachedDriver(1 << 20, 60.0), **settings)
    store.observe = lambda stamp: None
    return store


@pytest.mark.parametrize("kind", FOUND)
def test_a_record_is_read_or_the_connection_ends(kind: str) -> None:
    store, numbers = make_store(kind), count()

    def read(reply: bytes) -> None:
        pipe = ServerPipe(ReplyScanner() if kind == "redis" else MetaReplyScanner())
        pipe.pipe = Wire(pipe)
        store.connection = pipe
        key, here = b"key:%d" % next(numbers), list[bool]()
        store.fetch([key], lambda: here.append(True))
        pipe.received(reply)
        if here:
            digest(store.get(redis_slot(key), key))

    for reply in FOUND[kind]:
        read(reply)
    fuzz(read, FOUND[kind])
