"""What `trio-dynomite cli` prints; expected texts are what redis-cli 7.0 printed for the same replies."""

from typing import Any

import pytest

from trio_dynomite.cli._replies import as_json, for_people, parse, raw

NESTED = b"*4\r\n:1\r\n*2\r\n:2\r\n*2\r\n:3\r\n$1\r\nx\r\n*0\r\n$1\r\nq\r\n"
TEN = b"*10\r\n" + b"".join([b":%d\r\n" % number for number in range(10)])


@pytest.mark.parametrize(
    ("data", "people", "programs"),
    [
        (b"+OK\r\n", "OK", b"OK"),
        (b":-3\r\n", "(integer) -3", b"-3"),
        (b"-ERR no\r\n", "(error) ERR no", b"ERR no"),
        (b"$-1\r\n", "(nil)", b""),
        (b"*-1\r\n", "(nil)", b""),
        (b"_\r\n", "(nil)", b""),
        (b",1.5\r\n", "(double) 1.5", b"1.5"),
        (b"#t\r\n", "(true)", b"t"),
        (b'$9\r\na "\n\\\xff\xc3\xa9\x07\r\n', r'"a \"\n\\\xff\xc3\xa9\a"', b'a "\n\\\xff\xc3\xa9\x07'),
        (b"=7\r\ntxt:a b\r\n", "a b", b"a b"),
        (b"*0\r\n", "(empty array)", b""),
        (b"%0\r\n", "(empty hash)", b""),
        (b"~1\r\n+x\r\n", "1~ x", b"x"),
        (b"%1\r\n$1\r\na\r\n:1\r\n", '1# "a" => (integer) 1', b"a 1"),
        (b"|1\r\n+ttl\r\n:3\r\n+x\r\n", "x", b"x"),
        (
            NESTED,
            '1) (integer) 1\n2) 1) (integer) 2\n   2) 1) (integer) 3\n      2) "x"\n3) (empty array)\n4) "q"',
            b"1\n2\n3\nx\n\nq",
        ),
    ],
)
def test_replies_look_as_in_redis_cli(data: bytes, people: str, programs: bytes) -> None:
    assert for_people(parse(data)) == people
    assert raw(parse(data)) == programs


def test_indexes_of_long_array_replies_are_right_aligned() -> None:
    lines = for_people(parse(TEN)).splitlines()
    assert (lines[0], lines[9]) == (" 1) (integer) 0", "10) (integer) 9")


@pytest.mark.parametrize(
    ("data", "value"),
    [
        (b"%2\r\n$1\r\na\r\n:1\r\n+b\r\n_\r\n", {"a": 1, "b": None}),
        (b"*2\r\n#f\r\n$1\r\n\xff\r\n", [False, "\\xff"]),
        (b"-ERR no\r\n", {"error": "ERR no"}),
    ],
)
def test_replies_are_converted_to_json(data: bytes, value: Any) -> None:
    assert as_json(parse(data)) == value


@pytest.mark.parametrize(
    ("data", "shown"),
    [
        (b"-ERR \x1b]0;title\x07\r\n", r"(error) ERR \x1b]0;title\x07"),
        (b"*1\r\n+\xc2\x9b2J\r\n", r"1) \x9b2J"),
        (b"=11\r\ntxt:a\r\n\x1b[2J\r\n", "a\n\\x1b[2J"),
    ],
)
def test_control_characters_are_shown_as_text(data: bytes, shown: str) -> None:
    assert for_people(parse(data)) == shown
