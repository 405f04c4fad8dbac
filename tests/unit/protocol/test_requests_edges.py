"""Requests at the edges of what Redis accepts."""

import time
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.protocol.reading import alphabet, cut, outcome, packed
from trio_dynomite.errors import ProtocolError
from trio_dynomite.server.requests import Limits, RequestReader


def test_every_line_and_value_must_end_with_crlf() -> None:
    request, ping = packed(b"SET", b"key", b"value"), packed(b"PING")
    for at in [at for at, byte in enumerate(request) if byte in b"\r\n"]:
        data = ping + request[:at] + b"x" + request[at + 1 :]
        for pieces in [[data], [data + ping], [data + ping[:5]], cut(data, range(len(data)))]:
            commands, mistake = outcome(pieces)
            assert commands == [[b"PING"]]
            assert mistake is not None


@pytest.mark.parametrize("text", ["Grüße", "a\r\nüß"])
def test_a_value_whose_length_counts_characters_is_not_stored_cut_off(text: str) -> None:
    data = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%b\r\n" % (len(text), text.encode())

    assert outcome([data]) == ([], "invalid CRLF in request")


@pytest.mark.parametrize(
    "value", [b"+\r\n", b"$0\r\n\r\n", b"+x\r\n", b"(\r\n", b"=4\r\ntxt:\r\n", b":1\r\n"]
)
def test_resp_values_outside_an_array_are_read_as_inline_commands(value: bytes) -> None:
    reader = RequestReader(Limits())
    lines = [[line] for line in value.split(b"\r\n") if line]

    assert reader.feed(packed(b"PING") + value + packed(b"ECHO")) == [[b"PING"], *lines, [b"ECHO"]]
    assert reader.feed(packed(b"PING") + value) == [[b"PING"], *lines]
    assert reader.feed(packed(b"TIME")) == [[b"TIME"]]


@pytest.mark.parametrize(
    "data",
    [
        b"*2\r\n$4\r\na\nbc\r\n+123\r\n",
        b"*2\r\n$4\r\nECHO\r\n(123\r\n",
        b"*3\r\n$1\r\na\r\n=7\r\ntxt:abc\r\n+a\r\n*1\r\n$4\r\nPI",
    ],
)
def test_non_bulk_strings_are_refused_as_arguments(data: bytes) -> None:
    commands, mistake = outcome([data])
    assert commands == []
    assert mistake is not None
    assert mistake.startswith("expected '$', got ")


def test_limits_hold_however_the_bytes_arrive() -> None:
    limits = Limits(bulk=4, multibulk=2)

    assert outcome([packed(b"a", b"b", b"c")], limits) == ([], "invalid multibulk length")
    assert outcome([packed(b"PING") + packed(b"abcde")], limits) == ([[b"PING"]], "invalid bulk length")


@given(st.lists(alphabet, max_size=14).map(b"".join), st.lists(st.integers(0), max_size=6))
def test_the_commands_are_the_same_however_the_bytes_are_cut(data: bytes, at: list[int]) -> None:
    data = packed(b"PING") + data + b"\r\n"

    assert outcome(cut(data, at)) == outcome([data])


@given(st.one_of(st.binary(max_size=80), st.lists(alphabet, max_size=14).map(b"".join)))
def test_random_bytes_raise_nothing_but_a_protocol_error(data: bytes) -> None:
    commands, _ = outcome([data])

    assert all(type(argument) is bytes for command in commands for argument in command)
    assert all(commands)


@pytest.mark.slow
def test_a_command_of_many_arguments_is_read_in_linear_time() -> None:
    """Four times the arguments cost about four times the CPU; sixteen times when it is quadratic."""
    costs = [_cpu_s(count) for count in (25_000, 100_000)]

    assert all(more < 9 * less for less, more in pairwise(costs)), costs


def _cpu_s(count: int) -> float:
    data = packed(*[b"abc"] * count)
    best = 1e9
    for _ in range(2):
        reader = RequestReader(Limits())
        started = time.process_time()
        for at in range(0, len(data), 16384):
            commands = reader.feed(data[at : at + 16384])
        best = min(best, time.process_time() - started)
        assert commands == [[b"abc"] * count]
    return best


@pytest.mark.parametrize(
    "before", [b"", packed(b"PING"), packed(b"SET", b"k", b"x" * 9000), packed(b"SET", b"k", b"*" * 9000)]
)
def test_huge_multibulk_length_is_refused_without_allocating_for_it(before: bytes) -> None:
    """A list of a thousand million would take seconds, and gigabytes of addresses."""
    started_s = time.process_time()
    reader = RequestReader(Limits())
    with pytest.raises(ProtocolError, match="invalid multibulk length"):
        reader.feed(before + b"*1000000000\r\n$1\r\n*\r\n")
    assert time.process_time() - started_s < 1.0
