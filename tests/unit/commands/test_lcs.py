"""The bit-vector rows against the plain table that they stand for."""

from itertools import pairwise

from hypothesis import given
from hypothesis import strategies as st

from tests.keyspace import Run
from trio_dynomite.commands.strings.lcs import lcs_length, lcs_runs
from trio_dynomite.storage.keyspace import StoreKeyspace

TEXTS = st.text("abc", max_size=40).map(str.encode)


def table(left: bytes, right: bytes) -> list[list[int]]:
    lengths = [[0] * (len(right) + 1) for _ in range(len(left) + 1)]
    for i, a in enumerate(left):
        for j, b in enumerate(right):
            lengths[i + 1][j + 1] = lengths[i][j] + 1 if a == b else max(lengths[i][j + 1], lengths[i + 1][j])
    return lengths


@given(TEXTS, TEXTS)
def test_the_lcs_length_equals_that_of_the_plain_table(left: bytes, right: bytes) -> None:
    assert lcs_length(left, right) == table(left, right)[-1][-1]


@given(TEXTS, TEXTS)
def test_lcs_matches_form_a_longest_common_subsequence(left: bytes, right: bytes) -> None:
    runs = lcs_runs(left, right)
    assert sum(run.length for run in runs) == table(left, right)[-1][-1]
    for run in runs:
        assert left[run.left : run.left + run.length] == right[run.right : run.right + run.length]
    for later, earlier in pairwise(runs):
        assert earlier.left + earlier.length <= later.left
        assert earlier.right + earlier.length <= later.right


def test_the_lcs_example_of_redis_gets_its_documented_replies(ks: StoreKeyspace, run: Run) -> None:
    run("MSET key1 ohmytext key2 mynewtext")
    assert run("LCS key1 key2") == b"$6\r\nmytext\r\n"
    assert run("LCS key1 key2 LEN") == b":6\r\n"
    ks.resp = 3
    spans = b"*3\r\n*2\r\n:4\r\n:7\r\n*2\r\n:5\r\n:8\r\n:4\r\n"
    expected = b"%2\r\n$7\r\nmatches\r\n*1\r\n" + spans + b"$3\r\nlen\r\n:6\r\n"
    assert run("LCS key1 key2 IDX MINMATCHLEN 4 WITHMATCHLEN") == expected


def test_lcs_refuses_strings_that_exceed_its_memory_limit(run: Run) -> None:
    run("SET a", b"x" * 20_000)
    run("SET b", b"y" * 20_000)
    assert run("LCS a b") == (
        b"-ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"
    )


def test_lcs_refuses_keys_that_are_not_strings(ks: StoreKeyspace, run: Run) -> None:
    run("RPUSH a x")
    assert run("LCS a b") == b"-ERR The specified keys must contain string values"
