"""A long string on disk (`data/long_string.py`): a key for each segment, among those of the bodies.

    the header                    "l", number (6 bytes), size (4), the record with an empty value
    "B", slot, number, "t", index (4 bytes) → the timestamp of the version that has written it, and a segment

Between turns, no segment is in memory, so the string may be larger than the cache. Changed segments are
written only at the commit: until then, an undo may bring an earlier version back, which reads the old ones.
Whoever kept a version for longer would find a segment with a later timestamp, and get an error instead of a
mixture of two versions.
"""

from struct import Struct

from attrs import frozen

from trio_dynomite.data.codec import decode_record, encode_record
from trio_dynomite.data.long_string import SEGMENT, LongString, segments_in
from trio_dynomite.data.record import EXPIRY, STAMP, VALUE, Record
from trio_dynomite.data.stamp import STAMP_BYTES, pack
from trio_dynomite.data.uses import Span
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.rocksdb.containers import DiskContainers
from trio_dynomite.storage.rocksdb.disk import Disk, Range

SEGMENTED = ord("l")
WHOLE_MAX = 8 << 20
"""A longer string gets segments even if it is written whole. Each command on its key reads its header."""
_header = Struct(">B6sI")


@frozen(eq=False)
class Segments:
    """Implements `long_string.Stored` for one version."""

    containers: DiskContainers
    size: int = 0
    stamp: bytes = b""

    def entries_of(self, use: Span) -> list[bytes]:
        """Return the key to read from the database for some bytes, if they are in one segment."""
        area, indexes = self.containers.segments(), self._indexes(use)
        return area.unchanged([area.prefix + indexes[0].to_bytes(4)]) if len(indexes) == 1 else []

    def ranges_of(self, use: Span) -> list[Range]:
        """Return what to read for bytes in several segments."""
        prefix, indexes = self.containers.segments().prefix, self._indexes(use)
        keys = prefix + indexes.start.to_bytes(4), prefix + indexes.stop.to_bytes(4)
        return [Range(*keys, len(indexes))] if len(indexes) > 1 else []

    def _indexes(self, use: Span) -> range:
        span = use.within(self.size)
        return range(span.start // SEGMENT, segments_in(span.stop)) if span else range(0)

    def read(self, first: int, stop: int) -> list[bytes]:
        """As in `Stored`. Raises UnreadableError."""
        area, count = self.containers.segments(), max(min(stop, segments_in(self.size)) - first, 0)
        lower = area.prefix + first.to_bytes(4)
        if count > 1:
            found = [data for _, data in area.walk(lower, area.prefix + stop.to_bytes(4), first=count)]
        else:
            found = [data] if count and (data := area.get(lower)) is not None else []
        segments = [data[STAMP_BYTES:] for data in found if data[:STAMP_BYTES] <= self.stamp]
        if not len(segments) == len(found) == count:
            raise area.disk.unreadable(lower, UnreadableError("a part of a long string is missing"))
        return segments + [b""] * (stop - first - count)

    def drop(self) -> None:
        """Delete all segments. Their keys are known, so they are not read."""
        area, count = self.containers.segments(), segments_in(self.size)
        area.cut(area.prefix, area.upper, count, (area.prefix + index.to_bytes(4) for index in range(count)))


def segments_of(record: Record) -> Segments | None:
    """Return the segments on disk that the value of a record builds on."""
    stored = record[VALUE].stored if type(record[VALUE]) is LongString else None
    return stored if isinstance(stored, Segments) else None


def may_keep(record: Record, stored: Segments) -> bool:
    """Whether a version can go on with these segments. A rollback may leave too new ones, or too many."""
    return pack(record[STAMP]) >= stored.stamp and segments_in(len(record[VALUE])) >= segments_in(stored.size)


def spread(record: Record, containers: DiskContainers) -> Record:
    """Write a long string into new containers. Return the record that reads it from there."""
    value: LongString = record[VALUE]
    segments = dict(enumerate(value.segments(0, segments_in(len(value)))))
    return _written(record, Segments(containers), segments)


def settled(record: Record, stored: Segments) -> Record:
    """Write the changed segments of a string. Return the record that reads them from the disk."""
    return _written(record, stored, record[VALUE].unstored())


def _written(record: Record, stored: Segments, segments: dict[int, bytes]) -> Record:
    area, size, stamp = stored.containers.segments(), len(record[VALUE]), pack(record[STAMP])
    segments = dict.fromkeys(range(segments_in(stored.size), segments_in(size)), b"") | segments
    area.put_all({area.prefix + index.to_bytes(4): stamp + data for index, data in segments.items()})
    return (record[STAMP], LongString(size, {}, Segments(stored.containers, size, stamp)), *record[EXPIRY:])


def encode_header(record: Record, stored: Segments) -> bytes:
    """Encode a record without its segments."""
    head = _header.pack(SEGMENTED, stored.containers.number.to_bytes(6), len(record[VALUE]))
    return head + encode_record((record[STAMP], b"", *record[EXPIRY:]))


def decode_header(disk: Disk, slot: int, owner: bytes, data: bytes) -> Record:
    """Decode a record. No segment is read."""
    _, number, size = _header.unpack_from(data)
    record = decode_record(data[_header.size :])
    containers = DiskContainers(disk, slot, int.from_bytes(number), owner, {})
    stored = Segments(containers, size, pack(record[STAMP]))
    return (record[STAMP], LongString(size, {}, stored), *record[EXPIRY:])
