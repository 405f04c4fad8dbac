"""Keys that were at the server before any node: from their first change on they count like all others."""

import pytest

from tests.unit.storage.redis.node import SLOT_OF, RemoteNode
from tests.unit.storage.redis.sync_connection import SyncConnection
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import digest
from trio_dynomite.storage.contract import hash_of

pytestmark = pytest.mark.usefixtures("few_slots")

BEFORE = [
    (b"SET", b"k", b"5"),
    (b"RPUSH", b"k", b"a", b"b"),
    (b"HSET", b"k", b"f", b"v"),
    (b"SADD", b"k", b"m"),
    (b"ZADD", b"k", b"1", b"m"),
    (b"XADD", b"k", b"5-1", b"f", b"v"),
]
CHANGES = [
    (b"SET", b"k", b"new"),
    (b"RESTORE", b"k", b"0", bytes.fromhex("00016106002913871b7a634127"), b"REPLACE"),
    (b"EXPIRE", b"k", b"100"),
    (b"DEL", b"k"),
]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("before", BEFORE, ids=lambda words: words[0].decode())
@pytest.mark.parametrize("change", [*CHANGES, None], ids=lambda words: words[0].decode() if words else "own")
def test_preexisting_redis_key_enters_key_count_and_digest_at_its_first_change(
    wire: SyncConnection, before: tuple[bytes, ...], change: tuple[bytes, ...] | None
) -> None:
    wire.ask(*before)
    node, slot = RemoteNode(wire), SLOT_OF(b"k")
    assert not node.run(b"TYPE", b"k").startswith(b"+none")
    assert (len(node.store.records[slot]), node.store.sums[slot]) == (0, 0)
    words = change or (before[0], b"k", *[b"*" if word == b"5-1" else word + b"1" for word in before[2:]])
    for _ in range(2):
        assert not node.run(*words).startswith(b"-ERR")
        assert len(node.store.records[slot]) == 1
        assert node.store.sums[slot] == hash_of(b"k") * digest(node.record(b"k")) & SUM_MASK
