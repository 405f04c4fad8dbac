"""The native core encodes bulk strings as the Python code does."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.native import buffers
from trio_dynomite.protocol.replies import bulk, bulk_mapping, bulk_strings

SIZES = st.sampled_from([0, 1, 9, 10, 99, 100, 999, 1000, 1023, 1024, 9999, 10_000, 100_000])


@pytest.mark.parametrize("encode", [bulk_strings, buffers.bulk_strings])
@given(sizes=st.lists(SIZES, min_size=1, max_size=8))
def test_values_of_any_size_are_encoded_as_bulk_strings(encode: object, sizes: list[int]) -> None:
    values = [b"x" * size for size in sizes]
    assert encode(values) == b"".join(map(bulk, values))  # type: ignore[operator]


def test_bulk_mapping_joins_batches_into_one_resp2_array_or_resp3_map() -> None:
    portions = [[b"a", b"1"], [], [b"b", b"2", b"c", b"33"]]
    body = b"$1\r\na\r\n$1\r\n1\r\n$1\r\nb\r\n$1\r\n2\r\n$1\r\nc\r\n$2\r\n33\r\n"
    assert bulk_mapping(portions, 2) == b"*6\r\n" + body
    assert bulk_mapping(portions, 3) == b"%3\r\n" + body
    assert bulk_mapping([], 2) == b"*0\r\n"
