"""A script that is stopped has done nothing. `tests/conformance/test_undo.py` tries all commands."""

import re
import socket
from collections.abc import Iterator

import pytest

from tests.conformance.native_subject import NativeSubject, heard

FOR_EVER = "while true do redis.call('INCR', KEYS[1]) end"
NO_MEMORY = "return string.rep('x', 1e7)"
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
    subject = NativeSubject(request.param)
    subject.server.scripts.time_max_s = 0.05
    yield subject
    subject.close()


def test_timed_out_script_is_rolled_back_and_replicates_nothing(subject: NativeSubject) -> None:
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


def test_time_limit_includes_the_encoding_of_the_reply(subject: NativeSubject) -> None:
    wire = subject.connect()
    script = "redis.call('SET', KEYS[1], 1) local t = {1} for i = 1, 40 do t = {t, t} end return t"

    assert ask(subject, wire, "EVAL", script, "1", "{k}1").startswith(b"-ERR Script ran for too long")
    assert (
        ask(subject, wire, "EVAL", "return {redis.call('EXISTS', KEYS[1])}", "1", "{k}1") == b"*1\r\n:0\r\n"
    )


@pytest.mark.parametrize("end", [FOR_EVER, NO_MEMORY], ids=["time", "memory"])
def test_aborted_script_restores_large_keys_and_publishes_no_events(subject: NativeSubject, end: str) -> None:
    subject.server.scripts.scripts.machine.memory_max = 4 << 20
    wire, subscriber = subject.connect(), subject.connect()
    for _ in range(3):
        ask(subject, wire, "RPUSH", "{k}2", *["x" * 1000] * 50)
    ask(subject, wire, "CONFIG", "SET", "notify-keyspace-events", "KEAn")
    ask(subject, subscriber, "PSUBSCRIBE", "*")
    script = "redis.call('LPOP', KEYS[2]) redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', 1) "

    assert ask(subject, wire, "EVAL", script + end, "2", "{k}1", "{k}2").startswith(b"-ERR")
    assert ask(subject, wire, "LLEN", "{k}2") + ask(subject, wire, "EXISTS", "{k}1") == b":150\r\n:0\r\n"
    assert heard(subscriber) == b""


def test_a_script_that_fails_by_itself_keeps_its_writes_and_events(subject: NativeSubject) -> None:
    wire, subscriber = subject.connect(), subject.connect()
    ask(subject, wire, "CONFIG", "SET", "notify-keyspace-events", "E$n")
    ask(subject, subscriber, "PSUBSCRIBE", "*")
    script = "redis.call('SET', KEYS[1], redis.call('PUBLISH', 'news', 1)) error('not enough memory', 0)"

    assert ask(subject, wire, "EVAL", script, "1", "{k}1").startswith(b"-ERR")
    assert ask(subject, wire, "GET", "{k}1") == b"$1\r\n1\r\n"
    assert re.findall(rb"news|:new|:set", heard(subscriber)) == [b":new", b":set", b"news"]


@pytest.mark.parametrize(
    ("end", "reply", "kept"),
    [
        ("redis.call('GET', other)", b"-ERR Attempted to access a non local key", 0),
        ("redis.pcall('GET', other) redis.call('GET', other)", b"-ERR Attempted to access", 0),
        ("return redis.pcall('GET', other)", b"-ERR Attempted to access", 1),
        ("return redis.pcall('GET', other).err and 7", b":7", 1),
        ("return pcall(redis.call, 'GET', other) or 7", b":7", 1),
        ("redis.pcall('GET', other) error('its own')", b"-ERR user_script:1: its own", 1),
    ],
)
def test_script_is_rolled_back_if_a_key_cannot_be_locked_unless_it_catches_the_error(
    subject: NativeSubject, end: str, reply: bytes, kept: int
) -> None:
    wire, table = subject.connect(), subject.server.coordinator.table
    other = next(key for key in "abcdefgh" if table.of_key(key.encode()) is not table.of_key(b"k"))
    subject.server.coordinator.router.locks = None
    script = f"local other = '{other}' redis.call('SET', KEYS[1], 1) {end}"

    assert ask(subject, wire, "EVAL", script, "1", "k").startswith(reply)
    assert ask(subject, wire, "EXISTS", "k") == b":%d\r\n" % kept


def test_a_script_that_imitates_the_timeout_error_keeps_its_writes(subject: NativeSubject) -> None:
    wire = subject.connect()
    script = "redis.call('SET', KEYS[1], 1) return redis.error_reply('ERR Script ran for too long')"
    assert ask(subject, wire, "EVAL", script, "1", "{k}1") == b"-ERR Script ran for too long\r\n"
    assert ask(subject, wire, "GET", "{k}1") == b"$1\r\n1\r\n"
