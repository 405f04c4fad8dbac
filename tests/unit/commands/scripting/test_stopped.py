"""A script that is stopped has done nothing; or, where that would cost too much, says that it has."""

import socket
from collections.abc import Iterator

import pytest

from tests.conformance.native_subject import NativeSubject
from trio_dynomite.native import why_missing

FOR_EVER = "while true do redis.call('INCR', KEYS[1]) end"
WRITES = """
redis.call('SET', KEYS[1], 1) redis.call('APPEND', KEYS[2], 'more') redis.call('DEL', KEYS[3])
redis.call('HSET', KEYS[4], 'field', 'new') redis.call('RPUSH', KEYS[5], 'new')
redis.call('SADD', KEYS[6], 'new') redis.call('EXPIRE', KEYS[4], 100)
redis.call('XADD', KEYS[7], '9-9', 'f', 'v') redis.call('RENAME', KEYS[6], KEYS[8])
"""
BEFORE = [
    "SET {k}2 text", "SET {k}3 gone EX 1000", "HSET {k}4 field old other 1", "RPUSH {k}5 a b",
    "SADD {k}6 a", "XADD {k}7 1-1 f v",
]  # fmt: skip
READS = [
    "GET {k}1", "GET {k}2", "GET {k}3", "HGETALL {k}4", "TTL {k}4", "LRANGE {k}5 0 -1", "SMEMBERS {k}6",
    "XRANGE {k}7 - +", "EXISTS {k}8",
]  # fmt: skip


def ask(subject: NativeSubject, wire: socket.socket, *words: str) -> bytes:
    wire.sendall(b"*%d\r\n" % len(words) + b"".join([b"$%d\r\n%b\r\n" % (len(w), w.encode()) for w in words]))
    subject.turns()
    return wire.recv(1 << 20)


@pytest.fixture(params=[True, False], ids=["native core", "Python"])
def subject(request: pytest.FixtureRequest) -> Iterator[NativeSubject]:
    if request.param and why_missing():
        pytest.skip(f"no native core: {why_missing()}")
    subject = NativeSubject(request.param)
    yield subject
    subject.close()


def test_a_stopped_script_has_done_nothing(subject: NativeSubject) -> None:
    wire = subject.connect()
    for request in BEFORE:
        ask(subject, wire, *request.split())
    before, effects = [ask(subject, wire, *read.split()) for read in READS], len(subject.effects)
    numbers = subject.numbers()

    keys = [f"{{k}}{number}" for number in range(1, 9)]
    reply = ask(subject, wire, "EVAL", WRITES + FOR_EVER, "8", *keys)

    assert reply.startswith(b"-ERR Script ran for too long")
    assert [ask(subject, wire, *read.split()) for read in READS] == before
    assert subject.numbers() == numbers
    assert len(subject.effects) == effects


def test_one_that_has_changed_much_tells_that_it_stays(subject: NativeSubject) -> None:
    wire = subject.connect()
    ask(subject, wire, "RPUSH", "{k}1", *["x" * 1000] * 100)
    reply = ask(subject, wire, "EVAL", "while true do redis.call('RPUSH', KEYS[1], '') end", "1", "{k}1")
    assert reply.startswith(b"-ERR Script ran for too long")
    assert reply.endswith(b"had written before that stays.\r\n")
    assert int(ask(subject, wire, "LLEN", "{k}1")[1:-2]) > 100


def test_one_that_replies_with_the_same_words_keeps_its_writes(subject: NativeSubject) -> None:
    wire = subject.connect()
    script = "redis.call('SET', KEYS[1], 1) return redis.error_reply('ERR Script ran for too long')"
    assert ask(subject, wire, "EVAL", script, "1", "{k}1") == b"-ERR Script ran for too long\r\n"
    assert ask(subject, wire, "GET", "{k}1") == b"$1\r\n1\r\n"
