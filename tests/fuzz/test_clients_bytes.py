"""Invalid input from clients has the same replies and effects with and without the native core."""

import socket
from itertools import pairwise
from random import Random

import pytest

from tests.conformance.native_subject import NativeSubject, replies
from tests.fuzz.spoiling import RUNS, spoil

REQUESTS = (
    b"""
SET k value
SET k 7 EX 100000;SET n 12 NX GET;GET k;INCR n;INCRBY n -9;APPEND k more;MSET a 1 b 2 c 3;MGET a b c
DEL a b;EXISTS k k;GETEX k PERSIST;EXPIREAT k 4102444800;STRLEN k;TYPE k;LPUSH l 1 2 3;GET l;ECHO hello
SETEX k 100000 x;HSET h f v;MULTI;EXEC;LMOVE l m LEFT LEFT;XGROUP CREATE s g 0 MKSTREAM
""".strip()
    .replace(b"\n", b";")
    .split(b";")
)


ITEMS = [
    *[b"set %b\r\nvalue\r\n" % words for words in (b"k 0 0 5", b"k 7 100 5 noreply", b"n 0 100 5")],
    *[b"ms %b\r\nvalue\r\n" % words for words in (b"k 5", b"n 5 T100 F3 k c Oab", b"k 5 q", b"k 5 I C1")],
    *[
        b"%b\r\n" % line
        for line in (b"get k", b"get k n a", b"mg k v f t", b"mg a q s Oab", b"md k I", b"mn")
    ],
    b"set k 0 0 340\r\n%b\r\n" % (b"x" * 340),
]


def encoded(request: bytes) -> bytes:
    words = request.split()
    return b"*%d\r\n" % len(words) + b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in words])


def said(subject: NativeSubject, wire: socket.socket, pieces: list[bytes]) -> bytes:
    """All that the node answers until it hangs up, or has nothing more to say."""
    answers = replies(subject, wire, pieces)
    wire.close()
    subject.turns()
    return answers


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("of_memcached", [False, True])
def test_invalid_input_gets_equal_replies_with_and_without_core(of_memcached: bool) -> None:
    with_core, without = NativeSubject(True), NativeSubject(False)
    requests = ITEMS if of_memcached else [encoded(request) for request in REQUESTS]
    try:
        for seed in range(RUNS):
            rng = Random(seed)
            data = b"".join(rng.choices(requests, k=rng.randrange(1, 12)))
            data = spoil(rng, data) if seed % 4 else data
            cuts = sorted([rng.randrange(len(data) + 1) for _ in range(2)])
            pieces = [data[start:end] for start, end in pairwise([0, *cuts, len(data)])]
            answers = [
                said(subject, subject.connect(of_memcached=of_memcached), pieces)
                for subject in (with_core, without)
            ]
            assert answers[0] == answers[1], f"seed {seed}: {data!r}"
            assert with_core.numbers() == without.numbers(), f"seed {seed}: {data!r}"
    finally:
        with_core.close()
        without.close()
