"""Clients that send nonsense: a node with the native core says and does what one without it does."""

import socket
from random import Random

import pytest

from tests.conformance.native_subject import NativeSubject, replies
from tests.fuzz.spoiling import RUNS, spoil
from trio_dynomite.native import why_missing

pytestmark = pytest.mark.skipif(why_missing() is not None, reason=f"no native core: {why_missing()}")

REQUESTS = (
    b"""
SET k value
SET k 7 EX 100000;SET n 12 NX GET;GET k;INCR n;INCRBY n -9;APPEND k more;MSET a 1 b 2 c 3;MGET a b c
DEL a b;EXISTS k k;GETEX k PERSIST;EXPIREAT k 4102444800;STRLEN k;TYPE k;LPUSH l 1 2 3;GET l;ECHO hello
SETEX k 100000 x
""".strip()
    .replace(b"\n", b";")
    .split(b";")
)


def encoded(request: bytes) -> bytes:
    words = request.split()
    return b"*%d\r\n" % len(words) + b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in words])


def said(subject: NativeSubject, wire: socket.socket, pieces: list[bytes]) -> bytes:
    """All that the node answers until it hangs up, or has nothing more to say."""
    answers = replies(subject, wire, pieces)
    wire.close()
    subject.turns()
    return answers


def test_nonsense_from_clients_is_taken_alike_with_the_core_and_without() -> None:
    with_core, without = NativeSubject(True), NativeSubject(False)
    try:
        for seed in range(RUNS):
            rng = Random(seed)
            data = b"".join([encoded(request) for request in rng.choices(REQUESTS, k=rng.randrange(1, 12))])
            data = spoil(rng, data)
            cut = rng.randrange(len(data) + 1)
            pieces = [data[:cut], data[cut:]]
            answers = [said(subject, subject.connect(), pieces) for subject in (with_core, without)]
            assert answers[0] == answers[1], f"seed {seed}: {data!r}"
            assert with_core.numbers() == without.numbers(), f"seed {seed}: {data!r}"
    finally:
        with_core.close()
        without.close()
