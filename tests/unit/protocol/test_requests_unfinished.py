"""The memory of an unfinished command is limited."""

import pytest

from tests.unit.protocol.reading import outcome, packed
from trio_dynomite.errors import ProtocolError, TooMuchInputError
from trio_dynomite.server.requests import ARGUMENT_BYTES, Limits, RequestReader

LIMIT = 200_000


def fed(reader: RequestReader, data: bytes, size: int = 16_384) -> int:
    """How many bytes were taken before the reader would take no more."""
    for at in range(0, len(data), size):
        try:
            reader.feed(data[at : at + size])
        except TooMuchInputError:
            return at
    return len(data)


def test_unfinished_command_is_refused_at_the_client_input_limit() -> None:
    data = b"*1000000\r\n" + b"$1000\r\n" + b"x" * 1000 + b"\r\n"
    more = (b"$1000\r\n" + b"x" * 1000 + b"\r\n") * 1000
    taken = fed(RequestReader(Limits(unfinished=LIMIT)), data + more)
    assert LIMIT - 40_000 < taken < LIMIT + 40_000


def test_client_input_limit_counts_the_overhead_of_small_arguments() -> None:
    taken = fed(RequestReader(Limits(unfinished=LIMIT)), b"*1000000\r\n" + b"$1\r\nx\r\n" * 900_000)
    assert taken / 7 * ARGUMENT_BYTES < 2 * LIMIT


def test_argument_above_the_client_input_limit_is_refused_at_its_length_header() -> None:
    limits = Limits(unfinished=LIMIT)
    commands, mistake = outcome([packed(b"PING") + b"*2\r\n$3\r\nSET\r\n$200001\r\nx"], limits)
    assert commands == [[b"PING"]]
    assert mistake is not None
    assert "limits.client_input" in mistake
    assert outcome([b"*2\r\n$3\r\nSET\r\n$190000\r\nx"], limits) == ([], None)


def test_input_limit_applies_only_to_unfinished_commands() -> None:
    reader = RequestReader(Limits(unfinished=LIMIT))
    command = packed(b"SET", b"key", b"x" * 100_000)
    data = command * 20
    found = [one for at in range(0, len(data), 16_384) for one in reader.feed(data[at : at + 16_384])]
    assert len(found) == 20


def test_a_malformed_request_is_not_reported_as_too_much_input() -> None:
    with pytest.raises(ProtocolError) as raised:
        RequestReader(Limits()).feed(b"*1\r\n:1\r\n")
    assert not isinstance(raised.value, TooMuchInputError)
