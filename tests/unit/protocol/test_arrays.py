"""Replies that are taken apart and put together again."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import NULL, array, bulk

replies = st.one_of(st.binary(max_size=30).map(bulk), st.sampled_from([NULL[2], NULL[3]]))


@given(st.lists(replies, max_size=15))
def test_an_encoded_array_splits_into_its_elements(parts: list[bytes]) -> None:
    assert elements(array(parts)) == parts


@pytest.mark.parametrize("value", [b"", b"\r\n", b"$5\r\nhello\r\n", b"*2\r\n", b"\n" * 2000, b"x" * 5000])
def test_array_splitting_ignores_resp_syntax_inside_bulk_strings(value: bytes) -> None:
    parts = [bulk(value), NULL[2], bulk(value)]

    assert elements(array(parts)) == parts


@pytest.mark.parametrize(
    "parts",
    [
        [],
        [b"+OK\r\n", b":1\r\n", b"$-1\r\n", b"*-1\r\n", b"_\r\n", b"#t\r\n", b",1.5\r\n", b"(12\r\n"],
        [b"$4\r\n\r\n\r\n\r\n", b"$0\r\n\r\n", b"=6\r\ntxt:\r\n\r\n", b"!5\r\nERR x\r\n", b"-ERR x\r\n"],
        [b"*2\r\n*1\r\n:1\r\n$1\r\na\r\n", b"*0\r\n", b"%1\r\n+a\r\n*1\r\n:2\r\n", b"~2\r\n:1\r\n:2\r\n"],
        [b"|1\r\n+ttl\r\n:3\r\n*1\r\n:1\r\n", b":2\r\n"],
    ],
)
def test_array_elements_keep_their_bytes(parts: list[bytes]) -> None:
    assert elements(b"*%d\r\n" % len(parts) + b"".join(parts)) == parts
