"""Files that real servers have written are read whole, and damaged ones are refused with the place."""

import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import hiredis
import pytest

from tests.servers import KINDS, connected, started
from trio_dynomite.cli.migration.entries import Entry, Library
from trio_dynomite.cli.migration.rdb_file import RdbFile, checksum, has_checksum, verify
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.errors import DamagedFile

LIBRARY = b"#!lua name=counting\nredis.register_function('one', function() return 1 end)"
DEADLINE_MS = 4_102_444_800_000
VALUES: dict[tuple[int, bytes], Any] = {
    (0, b"text"): ("string", b"x" * 100),
    (0, b"number"): ("string", b"-70000"),
    (0, b"list"): ("list", [b"a", b"b", b"3"]),
    (3, b"set"): ("set", [b"1", b"2"]),
    (3, b"sorted set"): ("zset", [(b"m", 1.5)]),
    (3, b"hash"): ("hash", [(b"f", b"v", 0)]),
}
COMMANDS: list[tuple[Any, ...]] = [
    ("SET", "text", "x" * 100, "PXAT", DEADLINE_MS),
    ("SET", "number", -70000),
    ("RPUSH", "list", "a", "b", 3),
    ("SELECT", 3),
    ("SADD", "set", 1, 2),
    ("ZADD", "sorted set", 1.5, "m"),
    ("HSET", "hash", "f", "v"),
    ("FUNCTION", "LOAD", LIBRARY),
    ("SAVE",),
]


def ask(wire: socket.socket, reader: hiredis.Reader, *words: Any) -> Any:
    wire.sendall(hiredis.pack_command(words))  # type: ignore[arg-type]
    while (reply := reader.gets()) is False:
        reader.feed(wire.recv(1 << 16))
    assert not isinstance(reply, hiredis.ReplyError), reply
    return reply


@pytest.fixture(scope="module", params=KINDS)
def saved(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[bytes]:
    """The dump.rdb of a real server."""
    folder: Path = tmp_path_factory.mktemp(request.param)
    with started(request.param, folder) as path, connected(path) as wire:
        reader = hiredis.Reader()
        for words in COMMANDS:
            ask(wire, reader, *words)
        yield (folder / "dump.rdb").read_bytes()


def test_everything_in_a_file_is_found(saved: bytes) -> None:
    verify(saved)
    file = RdbFile(saved)
    items = list(file)
    entries = [item for item in items if isinstance(item, Entry)]
    assert {(entry.database, entry.key): decode(entry.payload) for entry in entries} == VALUES
    assert {entry.key: entry.expires_ms for entry in entries if entry.expires_ms} == {b"text": DEADLINE_MS}
    assert [item.code for item in items if isinstance(item, Library)] == [LIBRARY]
    assert (file.at, file.keys_expected) == (len(saved), len(VALUES))


def test_a_file_that_was_cut_is_refused_wherever_that_was(saved: bytes) -> None:
    for size in range(len(saved)):
        with pytest.raises(DamagedFile) as caught:
            verify(saved[:size])
        assert caught.value.offset <= size


def test_cut_checksum_that_seems_correct_is_refused() -> None:
    bodies = (b"REDIS0011\xfa\x01a\x04%04d\xff" % number for number in range(10_000))
    files = (body + checksum(body, 0, len(body)).to_bytes(8, "little") for body in bodies)
    cut = next(file[:-1] for file in files if has_checksum(file[:-1]))
    with pytest.raises(DamagedFile, match="ends within its checksum"):
        verify(cut)


def test_a_changed_byte_is_noticed(saved: bytes) -> None:
    for at in range(0, len(saved), 7):
        damaged = bytearray(saved)
        damaged[at] ^= 0x11
        with pytest.raises(DamagedFile):
            verify(bytes(damaged))


def test_bytes_after_the_end_are_ignored(saved: bytes) -> None:
    with pytest.raises(DamagedFile, match="3 bytes follow") as caught:
        verify(saved + b"abc")
    assert caught.value.offset == len(saved)


@pytest.mark.parametrize(
    ("data", "offset", "message"),
    [
        (b"", 0, "not an RDB file"),
        (b"REDIS00x1\xff", 0, "not an RDB file"),
        (b"REDIS0011\xf3" + bytes(20), 9, "during a slot migration"),
        (b"REDIS0011\xf0" + bytes(20), 9, "damaged, or newer"),
        (b"REDIS0011\x63\x01k" + bytes(20), 9, r"the value of 'k' is damaged, or of a type newer .*type 99"),
        (b"REDIS0011\x00\x01k\x05abc", 9, "the file is incomplete"),
        (b"REDIS0011\xff\x00", 9, "within its checksum"),
    ],
)
def test_an_error_says_where_and_what(data: bytes, offset: int, message: str) -> None:
    with pytest.raises(DamagedFile, match=message) as caught:
        verify(data)
    assert caught.value.offset == offset


def test_old_files_have_no_checksum_and_deadlines_in_seconds() -> None:
    data = b"REDIS0003\xfe\x01\xfd" + (2_000_000_000).to_bytes(4, "little") + b"\x00\x01k\x01v\xff"
    verify(data)
    (entry,) = RdbFile(data)
    assert isinstance(entry, Entry)
    assert (entry.database, entry.key, entry.expires_ms) == (1, b"k", 2_000_000_000_000)
    assert decode(entry.payload) == ("string", b"v")


def test_a_modules_value_is_taken_as_it_is() -> None:
    value = b"\x81" + bytes.fromhex("bde72cb1eb5e7400") + b"\x02\x07\x05\x03abc\x04" + bytes(8) + b"\x00"
    data = b"REDIS0011\x07\x01k" + value + b"\x00\x01l\x01v\xff" + bytes(8)
    verify(data)
    first, second = RdbFile(data)
    assert isinstance(first, Entry)
    assert isinstance(second, Entry)
    assert first.payload[:-10] == b"\x07" + value
    assert second.key == b"l"
