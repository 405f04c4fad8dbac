"""The hits and misses of INFO against a real Valkey 9, request by request."""

from collections.abc import Iterator

import pytest

from tests.conformance.native_subject import NativeSubject, encoded, replies
from tests.conformance.oracle import Connection

MAKING = """
SET s value|SET n 5|RPUSH l a b|HSET h f v|SADD t a b|ZADD z 1 a|XADD x 1-1 f v|PFADD p a|GEOADD g 13 38 a
SET e 1 EX 1000
"""
READING = """
GET s|GET -|MGET s - s l|STRLEN s|STRLEN -|GETRANGE s 0 1|EXISTS s - l|TYPE l|TYPE -|TTL e|TTL -|PTTL e
EXPIRETIME e|TOUCH s -|DUMP s|DUMP -|OBJECT ENCODING s|LCS s n|GETBIT s 1|BITCOUNT s|BITPOS s 1
LRANGE l 0 -1|LLEN l|LLEN -|LINDEX l 0|LPOS l a
HGET h f|HGET h -|HGET - f|HMGET h f -|HGETALL h|HLEN h|HEXISTS h f|HKEYS h|HSCAN h 0
SMEMBERS t|SISMEMBER t a|SCARD t|SINTER t t|SUNION t -|SSCAN t 0|SRANDMEMBER t
ZRANGE z 0 -1|ZSCORE z a|ZCARD z|ZRANK z a|ZSCAN z 0|ZCOUNT z 0 1
XLEN x|XRANGE x - +|XINFO STREAM x|GEOPOS g a|PFCOUNT p
SET s new|INCR n|APPEND s x|SETNX s a|DEL -|RPUSH l c|HSET h f w|SADD t c|ZADD z 2 b
EXPIRE s 100|PERSIST s|RENAME n m
GETSET s old|GETSET new x|SET s v GET|GETEX s|GETEX - PERSIST|GETDEL s|GETDEL -|LPOP l|SPOP t|HDEL h f
"""
"""Requests whose keys are there, or named "-"."""


def requests(text: str) -> Iterator[tuple[bytes, ...]]:
    for line in text.strip().splitlines():
        for words in line.split("|"):
            yield tuple(words.encode().split())


def counts(valkey: Connection) -> tuple[int, int]:
    told = dict(line.split(b":", 1) for line in valkey(b"INFO", b"stats").splitlines() if b":" in line)
    return int(told[b"keyspace_hits"]), int(told[b"keyspace_misses"])


@pytest.mark.parametrize("is_native", [False, True], ids=["Python", "core"])
def test_info_keyspace_hits_and_misses_equal_valkeys(valkey: Connection, is_native: bool) -> None:
    subject, differ = NativeSubject(is_native), list[str]()
    try:
        wire = subject.connect()
        for request in requests(MAKING):
            valkey(*request)
            replies(subject, wire, [encoded(request)])
        for request in requests(READING):
            theirs, ours = counts(valkey), subject.counts()
            valkey(*request)
            replies(subject, wire, [encoded(request)])
            theirs = tuple(now - then for now, then in zip(counts(valkey), theirs, strict=True))  # type: ignore[assignment]
            found = tuple(now - then for now, then in zip(subject.counts()[:2], ours, strict=False))
            if found != theirs:
                differ.append(f"{request}: {found}, Valkey {theirs}")
    finally:
        subject.close()
    assert not differ, "\n".join(differ)
