"""Decode requests in append-only files and in replication streams. No I/O."""

from mmap import mmap

from trio_dynomite.errors import DamagedFile

_HEAD_MAX = 32
"""The longest line with a number, in bytes."""


def read_request(data: bytes | bytearray | mmap, at: int) -> tuple[list[bytes], int] | None:
    """The request at `at` and its end, or None if it is incomplete. Raises DamagedFile."""
    head = _number(data, at, b"*")
    if head is None:
        return None
    count, here = head
    words = []
    for _ in range(count):
        head = _number(data, here, b"$")
        if head is None:
            return None
        size, start = head
        here = start + size + 2
        if here > len(data):
            return None
        if data[here - 2 : here] != b"\r\n":
            raise DamagedFile("a word is longer than its stated length", start)
        words.append(bytes(data[start : here - 2]))
    if not words:
        raise DamagedFile("a request without words", at)
    return words, here


def _number(data: bytes | bytearray | mmap, at: int, sign: bytes) -> tuple[int, int] | None:
    """The number after `sign` and the end of its line, or None if it is incomplete."""
    end = data.find(b"\r\n", at, at + _HEAD_MAX)
    text = data[at + 1 : end]
    if data[at : at + 1] not in (sign, b"") or (end >= 0 and not text.isdigit()):
        raise DamagedFile(f"not a request: expected {sign.decode()} and a number", at)
    if end < 0:
        if len(data) - at >= _HEAD_MAX:
            raise DamagedFile(f"not a request: expected {sign.decode()} and a number", at)
        return None
    return int(text), end + 2
