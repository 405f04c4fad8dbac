"""Find the first missing write in RocksDB's logs, and drop the later ones, before RocksDB replays them.

RocksDB begins a new log for each write buffer, without syncing the old one. So a power failure can take the
end of one log, or all of it, and leave the next. No recovery mode of RocksDB 9 notices a cut between two
records, and the later writes would bring summaries of records that are gone.

A log has blocks of 32 KB, and a record for each batch, in fragments that stay within their blocks:

    fragment: checksum (4 bytes), length (2), kind (1), data
    record:   the sequence number of its first change (8 bytes), the number of changes (4), the changes

Each record must continue the sequence of the one before, and the first that of the tables. RocksDB checks
the checksums itself.
"""

import os
from collections.abc import Iterator
from pathlib import Path
from struct import Struct

from attrs import frozen

from trio_dynomite.storage.files import sync_file

_BLOCK = 32 << 10
_FRAGMENT, _RECORD = Struct("<IHB"), Struct("<QI")
_FULL, _FIRST, _MIDDLE, _LAST = 1, 2, 3, 4
_CASTAGNOLI, _CHECKSUM_MASK, _ALL_BITS = 0x82F63B78, 0xA282EAD8, 0xFFFFFFFF


@frozen
class Break:
    """The first place where a log has something that does not follow."""

    log: Path
    offset: int


def logs_in(folder: Path) -> list[Path]:
    """Return the logs that are not empty, the oldest first."""
    logs = [path for path in folder.glob("*.log") if path.stem.isdecimal() and path.stat().st_size]
    return sorted(logs, key=lambda path: int(path.stem))


def first_break(logs: list[Path], in_tables: int) -> Break | None:
    """Follow the logs from `in_tables`, the last sequence number in the tables."""
    expected, firsts = in_tables + 1, [_first_sequence(log) for log in logs]
    # A log that is in the tables may not have been deleted yet, nor ever been synced.
    start = max([at for at, first in enumerate(firsts) if first == expected], default=0)
    for log, first in zip(logs[start:], firsts[start:], strict=True):
        if 0 < first <= in_tables:
            continue
        end = _follow(log, expected)
        if isinstance(end, Break):
            return end
        expected = end
    return None


def drop_from(broken: Break, logs: list[Path]) -> None:
    """Cut the logs at a break. The newest goes first, so that the break stays if this is interrupted."""
    for log in reversed(logs[logs.index(broken.log) :]):
        os.truncate(log, broken.offset if log == broken.log else 0)
        sync_file(log)


def _first_sequence(log: Path) -> int:
    with log.open("rb") as file:
        file.seek(_FRAGMENT.size)
        return int.from_bytes(file.read(8), "little")


def _follow(log: Path, expected: int) -> int | Break:
    """Return the sequence number after a log that should begin with `expected`.

    It may end anywhere, or in zeros."""
    data, at, whole_bytes, head = log.read_bytes(), 0, 0, b""
    while (start := at + _FRAGMENT.size) <= len(data):
        checksum, length, kind = _FRAGMENT.unpack_from(data, at)
        end, block_end = start + length, at - at % _BLOCK + _BLOCK
        is_valid = end <= block_end and kind in ((_MIDDLE, _LAST) if at > whole_bytes else (_FULL, _FIRST))
        if not is_valid:
            is_unwritten = data.count(0, at) == len(data) - at
            return expected if is_unwritten else Break(log, whole_bytes)
        if end > len(data):  # RocksDB takes a damaged length for a write that was interrupted
            is_complete = checksum in _checksums(data[start - 1 :])
            return Break(log, whole_bytes) if is_complete else expected
        head += data[start : min(end, start + _RECORD.size)]
        at = end if block_end - end >= _FRAGMENT.size else block_end
        if kind in (_FULL, _LAST):
            sequence, count = _RECORD.unpack_from(head) if len(head) >= _RECORD.size else (0, 0)
            if sequence != expected:
                return Break(log, whole_bytes)
            expected, whole_bytes, head = expected + count, at, b""
    return expected


def _checksums(data: bytes) -> Iterator[int]:
    """Yield the checksum that a fragment would have if it ended after each byte: a masked CRC-32C."""
    state = _ALL_BITS
    for byte in data:
        state ^= byte
        for _ in range(8):
            state = (state >> 1) ^ (_CASTAGNOLI if state & 1 else 0)
        crc = state ^ _ALL_BITS
        yield ((crc >> 15 | crc << 17) + _CHECKSUM_MASK) & _ALL_BITS
