"""A long string that was changed in part. Its next change copies only the **segments** that it touches.

It stands in a record in place of the bytes, and is immutable like them: a change makes a new version, which
shares all other segments with the former one. So whatever keeps a record, such as an undo, needs no copy.

The form is a matter of each node. Frames, snapshots and digests are the same as for the bytes. A string that
is only written as a whole stays bytes, since those are read faster. RocksDB makes an exception for huge ones.
"""

from typing import Any, Protocol, final

from trio_dynomite.errors import ProtocolError

LONG = 32 << 10
"""Up to this length, copying a string costs less than its segments do."""
GAP_MAX = 1 << 20
"""A longer gap behind a short string is not filled with zeros, but left out of the segments."""
SEGMENT = 4 << 10
"""A part of RocksDB's format. A shorter segment is followed by zeros."""
_GROUP = 64
"""So many segments share a dictionary. A change copies one of these, and the dictionary of all."""
_SIZE_MAX = 1 << 29
_NO_SEGMENTS: dict[int, bytes] = {}


class Stored(Protocol):
    """The segments that a disk has of a string."""

    @property
    def containers(self) -> Any:
        """Where they are."""

    def read(self, first: int, stop: int) -> list[bytes]:
        """Return the segments first..stop-1."""


def segments_in(size: int) -> int:
    """Return the number of segments of so many bytes."""
    return -(-size // SEGMENT)


@final
class LongString:
    """Implements `commands.keyspace.String`. A segment that is not in memory is `stored`, or all zeros."""

    __slots__ = ("_groups", "_size", "stored")

    def __init__(self, size: int, groups: dict[int, dict[int, bytes]], stored: Stored | None = None) -> None:
        self._size, self._groups, self.stored = size, groups, stored

    @property
    def containers(self) -> Any:
        """As for a body, so that `containers.is_on_disk` takes a long string, too."""
        return self.stored and self.stored.containers

    def __len__(self) -> int:
        return self._size

    def __bytes__(self) -> bytes:
        return self[:]

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, bytes | LongString):
            return NotImplemented
        return self is other or (len(other) == self._size and other[:] == self[:])

    def __getitem__(self, part: slice, /) -> bytes:
        start, stop, _ = part.indices(self._size)
        if start >= stop:
            return b""
        first, last = start // SEGMENT, (stop - 1) // SEGMENT
        if first == last:
            return self._segment(first)[start % SEGMENT : stop - first * SEGMENT].ljust(stop - start, b"\0")
        found = [segment.ljust(SEGMENT, b"\0") for segment in self.segments(first, last + 1)]
        found[0], found[-1] = found[0][start % SEGMENT :], found[-1][: stop - last * SEGMENT]
        return b"".join(found)

    def _segment(self, index: int) -> bytes:
        segment = self._groups.get(index // _GROUP, _NO_SEGMENTS).get(index)
        if segment is not None:
            return segment
        return b"" if self.stored is None else self.stored.read(index, index + 1)[0]

    def segments(self, first: int, stop: int) -> list[bytes]:
        """Return the segments first..stop-1."""
        found = [b""] * (stop - first) if self.stored is None else self.stored.read(first, stop)
        for number in range(first // _GROUP, (stop - 1) // _GROUP + 1):
            if group := self._groups.get(number):
                for index in range(max(first, number * _GROUP), min(stop, (number + 1) * _GROUP)):
                    found[index - first] = group.get(index, found[index - first])
        return found

    def unstored(self) -> dict[int, bytes]:
        """Return the segments in memory, by their indexes."""
        count = segments_in(self._size)
        return {at: segment for group in self._groups.values() for at, segment in group.items() if at < count}

    def with_piece(self, offset: int, piece: bytes) -> LongString:
        """Return the version that has `piece` at `offset`. A gap before it is filled with zeros."""
        end = offset + len(piece)
        if type(piece) is not bytes or offset < 0 or end > max(_SIZE_MAX, self._size):
            raise ProtocolError(f"a patch that fits no string: {type(piece).__name__} at the offset {offset}")
        groups, group = self._groups.copy(), None
        for index in range(offset // SEGMENT, segments_in(end)) if piece else ():
            if group is None or not index % _GROUP:
                group = groups[index // _GROUP] = groups.get(index // _GROUP, _NO_SEGMENTS).copy()
            at = offset - index * SEGMENT
            segment = piece[max(-at, 0) : SEGMENT - at]
            if len(segment) < SEGMENT:
                old, at = self._segment(index), max(at, 0)
                segment = b"".join((old[:at].ljust(at, b"\0"), segment, old[at + len(segment) :]))
            group[index] = segment
        return LongString(max(self._size, end), groups, self.stored)

    def without_piece(self, offset: int, length: int, replaced: bytes, size: int) -> LongString:
        """Return the version of `size` bytes from which a piece of `length` bytes has made this one."""
        earlier = self.with_piece(offset, replaced.ljust(length, b"\0"))  # it may grow again
        return LongString(size, earlier._groups, self.stored)


def divided(value: bytes) -> LongString:
    """Copy a string into segments."""
    return LongString(0, {}).with_piece(0, value)


def joined(value: bytes | LongString) -> bytes:
    """Return the bytes of a string in either form. Other values of a record stay as they are."""
    return value[:] if isinstance(value, LongString) else value
