"""A record with a small hash, set, sorted set or list as one value.

    "p", form, timestamp (12 bytes), [timestamp of the expiry (12), expiry time (8)], body

The form has the number of the type, and two bits. The body has the bytes that the native core keeps in
memory: the elements of a list, each behind its size, or cells:

    made (12 bytes), base (12), and for each cell: its size (1 byte; 0: more than 255), the cell

`native/cell.pyx` describes a cell. Live cells come first: those of a sorted set by score, others in the order
in which they were added. The digest sum is computed when they are read.
"""

from struct import Struct
from typing import Any

from trio_dynomite.data.cells import HASH, SET, SORTED_SET
from trio_dynomite.data.record import Record
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stamp import STAMP_BYTES
from trio_dynomite.native.packing import decode_cells, decode_items, encode_cells, encode_items
from trio_dynomite.storage.native_bodies import NativeBodies

ELEMENTS_MAX = 128
"""With tombstones. `Tuning.packed_size` limits their bytes."""
PACKED = ord("p")
CELL_KINDS = (HASH, SET, SORTED_SET)
_KINDS = (*CELL_KINDS, LIST)
_TYPE, _HAS_VALUE, _HAS_EXPIRY = 3, 4, 8
_BODY_AT = 2 + STAMP_BYTES
_expiry = Struct(f">{STAMP_BYTES}sq")


def count_of(body: Any) -> int:
    """Return the number of elements and tombstones; too many for a type that is never packed."""
    return body.element_count if body.kind in _KINDS else ELEMENTS_MAX + 1


class Packing:
    """Encodes small bodies, which are in the native core's containers."""

    def __init__(self, bodies: NativeBodies) -> None:
        self._bodies = bodies

    def adopted(self, record: Record) -> Record:
        """Return `record` with its body in the containers that `encode` takes."""
        return self._bodies.adopted(record)

    def _list(self, data: bytes) -> ListBody:
        body = ListBody(self._bodies)
        body.items = decode_items(data)
        return body

    def encode(self, record: Record) -> bytes:
        """Encode a record with an adopted body."""
        stamp, value, expiry, expires_ms, body = record
        form, date = _KINDS.index(body.kind) | (0 if value is None else _HAS_VALUE), b""
        if expiry or expires_ms:
            form, date = form | _HAS_EXPIRY, _expiry.pack(expiry.to_bytes(STAMP_BYTES), expires_ms)
        data = encode_items(body.items) if type(body) is ListBody else encode_cells(body)
        return b"%c%c%b%b%b" % (PACKED, form, stamp.to_bytes(STAMP_BYTES), date, data)

    def decode(self, data: bytes) -> Record:
        """Decode a record."""
        form, at, expiry, expires_ms = data[1], _BODY_AT, b"", 0
        if form & _HAS_EXPIRY:
            (expiry, expires_ms), at = _expiry.unpack_from(data, at), at + _expiry.size
        kind = _KINDS[form & _TYPE]
        body = self._list(data[at:]) if kind == LIST else decode_cells(form & _TYPE, data[at:])
        value = kind if form & _HAS_VALUE else None
        return (int.from_bytes(data[2:_BODY_AT]), value, int.from_bytes(expiry), expires_ms, body)
