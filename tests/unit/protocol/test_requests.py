"""Client bytes → commands: the same however they are cut, and Redis's own words for every mistake."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.protocol.reading import cut, outcome, packed
from trio_dynomite.errors import ProtocolError
from trio_dynomite.server.requests import Limits, RequestReader

MIXED = (
    packed(b"SET", b"key", b"a value\r\nof *3\r\n$1 lines")
    + b"\r\n"
    + b'ECHO "in \\x41 line"\r\n'
    + packed(b"GET", b"")
    + b"*0\r\n*-1\r\nPING\n"
    + packed(b"MSET", *[b"%d" % n for n in range(12)])
)
UNDERSTOOD = [
    [b"SET", b"key", b"a value\r\nof *3\r\n$1 lines"],
    [b"ECHO", b"in A line"],
    [b"GET", b""],
    [b"PING"],
    [b"MSET", *[b"%d" % n for n in range(12)]],
]


def test_array_inline_and_empty_commands_are_read_from_one_piece() -> None:
    assert outcome([MIXED]) == (UNDERSTOOD, None)


@pytest.mark.slow
@pytest.mark.parametrize("at", range(1, len(MIXED)))
def test_requests_are_read_wherever_the_stream_is_split(at: int) -> None:
    assert outcome([MIXED[:at], MIXED[at:]]) == (UNDERSTOOD, None)


def test_requests_may_come_byte_by_byte() -> None:
    assert outcome([MIXED[at : at + 1] for at in range(len(MIXED))]) == (UNDERSTOOD, None)


@pytest.mark.parametrize("at", range(len(packed(b"SET", b"key", b"value"))))
def test_request_reader_returns_a_command_only_when_its_last_byte_arrives(at: int) -> None:
    reader = RequestReader(Limits())

    assert reader.feed(packed(b"SET", b"key", b"value")[:at]) == []
    assert reader.feed(packed(b"SET", b"key", b"value")[at:]) == [[b"SET", b"key", b"value"]]


@given(
    st.lists(st.lists(st.binary(max_size=40), min_size=1, max_size=6), max_size=8), st.lists(st.integers(0))
)
def test_requests_of_a_client_library_are_parsed(commands: list[list[bytes]], at: list[int]) -> None:
    data = b"".join([packed(*command) for command in commands])

    assert outcome(cut(data, at)) == (commands, None)


@pytest.mark.parametrize(
    ("data", "mistake"),
    [
        (b"*a\r\n", "invalid multibulk length"),
        (b"*\r\n", "invalid multibulk length"),
        (b"*+1\r\n", "invalid multibulk length"),
        (b"*01\r\n$4\r\nPING\r\n", "invalid multibulk length"),
        (b"*99999999999\r\n", "invalid multibulk length"),
        (b"*99999999999999999999999\r\n", "invalid multibulk length"),
        (b"*1\r\nPING\r\n", "expected '$', got 'P'"),
        (b"*1\r\n:1\r\n", "expected '$', got ':'"),
        (b"*1\r\n+PING\r\n", "expected '$', got '+'"),
        (b"*1\r\n*1\r\n$4\r\nPING\r\n", "expected '$', got '*'"),
        (b"*1\r\n$-1\r\n", "invalid bulk length"),
        (b"*1\r\n$a\r\n", "invalid bulk length"),
        (b"*1\r\n$\r\n", "invalid bulk length"),
        (b"*1\r\n$4294967296\r\n", "invalid bulk length"),
        (b'GET "unclosed\r\n', "unbalanced quotes in request"),
        (b"*1\rx$4\r\nPING\r\n", "invalid CRLF in request"),
        (b"*1\r\n$4\rxPING\r\n", "invalid CRLF in request"),
        (b"*" + b"1" * 70_000, "too big mbulk count string"),
        (b"*1\r\n$" + b"1" * 70_000, "too big bulk count string"),
        (b"a" * 70_000, "too big inline request"),
        (b"a" * 70_000 + b"\r\n", "too big inline request"),
    ],
)
def test_protocol_errors_have_the_texts_of_redis(data: bytes, mistake: str) -> None:
    before = packed(b"PING")

    assert outcome([data]) == ([], mistake)
    assert outcome([before + data]) == ([[b"PING"]], mistake), "what came before was run"
    assert outcome(cut(data, range(0, len(data), 4000)))[1] == mistake


@pytest.mark.parametrize("length", [64 * 1024 - 2, 64 * 1024])
def test_an_inline_command_of_the_greatest_length_is_read(length: int) -> None:
    line = b"a" * length

    assert outcome([line + b"\n"]) == ([[line]], None)


def test_bulk_and_multibulk_limits_apply_to_partial_requests() -> None:
    limits = Limits(bulk=4, multibulk=2)

    assert outcome([b"*3\r\n"], limits) == ([], "invalid multibulk length")
    assert outcome([b"*2\r\n$5\r\n"], limits) == ([], "invalid bulk length")
    assert outcome([b"*2\r\n$4\r\nPI", b"NG\r\n$4\r\nPING\r\n"], limits) == ([[b"PING", b"PING"]], None)


def test_memory_grows_with_received_not_announced_bytes() -> None:
    reader = RequestReader(Limits())

    assert reader.feed(b"*1000000\r\n$500000000\r\nx") == []
    assert len(reader._rest) <= len(b"*1000000\r\n$500000000\r\nx")


def test_long_argument_in_many_pieces_is_not_parsed_again_for_each(monkeypatch: pytest.MonkeyPatch) -> None:
    """20 MB in pieces of 64 KB: looked at as it begins and as it ends, not with every piece."""
    looks: list[int] = []
    read = RequestReader._read

    def counted(self: RequestReader, data: bytes) -> list[list[bytes]]:
        looks.append(len(data))
        return read(self, data)

    monkeypatch.setattr(RequestReader, "_read", counted)
    value = b"x" * 20_000_000
    data = packed(b"SET", b"key", value)

    commands, mistake = outcome(data[at : at + 65536] for at in range(0, len(data), 65536))

    assert mistake is None
    assert commands == [[b"SET", b"key", value]]
    assert len(looks) <= 3


POST = b"POST / HTTP/1.1\r\nHost: example\r\nContent-Length: 9\r\n\r\nSET a 1\r\n"


@pytest.mark.parametrize(
    "data",
    [
        POST,
        POST.replace(b"POST", b"PUT"),
        POST.replace(b"POST", b"GET"),
        POST.replace(b"\r\n", b"\n"),
        b"PROPFIND / HTTP/1.1\r\nhost:example\r\n\r\nSET a 1\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nSET a 1\r\n",
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\nSET a 1\r\n",
    ],
)
def test_request_reader_returns_no_command_from_a_foreign_protocol(data: bytes) -> None:
    for pieces in ([data], cut(data, range(len(data))), [packed(b"PING") + data]):
        commands, mistake = outcome(pieces)
        assert mistake is not None
        assert "does not speak" in mistake
        assert [b"SET", b"a", b"1"] not in commands


@pytest.mark.parametrize("line", [b"SET posted HTTP/1.1", b"GET hosts", b"ECHO POST", b"SET host: x"])
def test_words_of_http_may_be_keys_and_values(line: bytes) -> None:
    assert outcome([line + b"\r\n"]) == ([line.split()], None)


def test_protocol_error_keeps_the_commands_before_it_after_a_split_command() -> None:
    reader, ping = RequestReader(Limits()), b"*1\r\n$4\r\nPING\r\n"
    reader.feed(ping[:6])

    with pytest.raises(ProtocolError) as raised:
        reader.feed(ping[6:] + ping + b"*3\r\n" + ping)

    assert raised.value.commands_before == [[b"PING"], [b"PING"]]  # type: ignore[attr-defined]


def test_partial_command_can_be_taken_out_and_fed_again_at_any_byte() -> None:
    for at in range(len(MIXED)):
        reader = RequestReader(Limits())
        before = reader.feed(MIXED[:at])
        start = reader.take_start(1000)
        assert MIXED[:at].endswith(start)
        assert not reader.is_within
        assert before + reader.feed(start + MIXED[at:]) == UNDERSTOOD


def test_take_start_leaves_a_long_partial_command_in_the_reader() -> None:
    request = packed(b"SET", b"key", b"v" * 2000)
    reader = RequestReader(Limits())
    reader.feed(request[:1500])
    assert reader.take_start(1000) == b""
    assert reader.feed(request[1500:]) == [[b"SET", b"key", b"v" * 2000]]
