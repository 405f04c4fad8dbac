"""memcached's get of several items obeys the limits on repeated values and on long replies."""

import pytest

from tests.conformance.native_subject import NativeSubject, asked, replies
from trio_dynomite.commands.repeats import TOO_OFTEN


@pytest.mark.parametrize("is_native", [False, True])
@pytest.mark.parametrize("verb", [b"get", b"gat 0"])
def test_a_get_repeats_items_up_to_the_limit(verb: bytes, is_native: bool) -> None:
    subject = NativeSubject(is_native)
    try:
        asked(subject, subject.connect(), "SET a END", "SET b 2", "SETRANGE long 1000000 x")
        wire = subject.connect(of_memcached=True)
        a, b = b"VALUE a 0 3\r\nEND\r\n", b"VALUE b 0 1\r\n2\r\n"
        assert replies(subject, wire, [verb + b" a none b a none\r\n"]) == a + b + a + b"END\r\n"
        refusal = replies(subject, wire, [verb + b" long" * 200 + b"\r\n"])
        assert refusal.startswith((b"SERVER_ERROR", b"CLIENT_ERROR"))
        assert TOO_OFTEN.removeprefix("ERR ").encode() in refusal
    finally:
        subject.close()


def test_a_get_of_many_items_is_refused_if_the_reply_would_not_fit() -> None:
    subject = NativeSubject(False)
    try:
        asked(subject, subject.connect(), *[f"SETRANGE k{number} 999 x" for number in range(20)])
        subject.server.coordinator.keyspace.reply_max = 15_000
        wire = subject.connect(of_memcached=True)
        keys = [b"k%d" % number for number in range(20)]
        assert replies(subject, wire, [b"get %b\r\n" % b" ".join(keys[:10])]).count(b"VALUE") == 10
        assert b"the reply is too long" in replies(subject, wire, [b"get %b\r\n" % b" ".join(keys)])
    finally:
        subject.close()
