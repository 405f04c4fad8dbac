"""Requests of append-only files and of replication: whole, cut anywhere, damaged."""

import hiredis
import pytest
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.errors import DamagedFile
from trio_dynomite.protocol.stored_requests import read_request


@given(st.lists(st.binary(max_size=50), min_size=1, max_size=9), st.integers(0, 9))
def test_read_request_returns_none_until_the_request_is_complete(words: list[bytes], before: int) -> None:
    data: bytes = b"*" * before + hiredis.pack_command(tuple(words))  # type: ignore[arg-type]
    assert read_request(data + b"*1", before) == (words, len(data))
    for end in range(before, len(data)):
        assert read_request(data[:end], before) is None


@pytest.mark.parametrize(
    ("data", "offset"),
    [
        (b"SET a b\r\n", 0),
        (b"*x\r\n", 0),
        (b"*0\r\n", 0),
        (b"*" + b"1" * 40, 0),
        (b"*1\r\n+OK\r\n", 4),
        (b"*1\r\n$-1\r\n", 4),
        (b"*1\r\n$2\r\nabc\r\n", 8),
    ],
)
def test_a_damaged_request_is_refused_with_its_offset(data: bytes, offset: int) -> None:
    with pytest.raises(DamagedFile) as caught:
        read_request(data, 0)
    assert caught.value.offset == offset
