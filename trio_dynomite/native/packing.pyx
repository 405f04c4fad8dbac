"""Small bodies as the bytes that RocksDB stores (`storage/rocksdb/packing.py`).

They are mostly the bytes that a body has in memory, so they are copied. RocksDB checks what it reads, so only the
sizes of cells and elements are checked here.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from cpython.mem cimport PyMem_Malloc
from libc.stdint cimport uint8_t, uint32_t
from libc.string cimport memcpy

from trio_dynomite.native.body cimport Body, Walk, base_of, locate, next_cell, recount, replace, walk_from
from trio_dynomite.native.cell cimport NOTHING, Cell, decode, read_stamp, write_stamp
from trio_dynomite.native.cells cimport new_body
from trio_dynomite.native.records cimport Stamp
from trio_dynomite.native.sequence cimport Chunks, Sequence, insert_at, length
from trio_dynomite.native.tree cimport cursor_at
from trio_dynomite.native.varints cimport Text, text_at, text_of

cdef enum:
    STAMP_SIZE = 12
    CELLS_AT = 2 * STAMP_SIZE
    INLINE_MAX = 255
    COPIED_MAX = 128  # as many cells as every type keeps packed


cdef size_t _write_walk(uint8_t* to, Walk walk) noexcept:
    """Write cells, unless `to` is NULL. Return their size."""
    cdef uint8_t* data = next_cell(&walk)
    cdef size_t at = 0, size
    cdef Cell cell
    while data != NULL:
        size = decode(data, &cell, Stamp(0, 0))
        if to != NULL:
            to[at] = size if size <= INLINE_MAX else 0
            memcpy(to + at + 1, data, size)
        at += 1 + size
        data = next_cell(&walk)
    return at


cdef size_t _write_all(uint8_t* to, Body body) noexcept:
    """Write the cells of a body that has trees, like `_write_walk`."""
    cdef size_t size = _write_walk(to, walk_from(body, 0, True if body.trees.scores.count else False))
    return size + _write_walk(NULL if to == NULL else to + size, Walk(NULL, NULL, cursor_at(&body.trees.dead, 0)))


cdef size_t cells_size(Body body) noexcept:
    return CELLS_AT + (body.packed_size if body.trees == NULL else _write_all(NULL, body))


cdef void write_cells(uint8_t* to, Body body) noexcept:
    """Write `cells_size` bytes."""
    write_stamp(to, Stamp(body.made_clock, body.made_node))
    write_stamp(to + STAMP_SIZE, base_of(body))
    if body.trees != NULL:
        _write_all(to + CELLS_AT, body)
    elif body.packed_size:
        memcpy(to + CELLS_AT, body.packed, body.packed_size)


cdef size_t _read_cell(Text data, size_t at, Cell* cell, Stamp base) except 0:
    """Read the cell behind the size at `at`, and return where the next begins."""
    cdef size_t end = at + 1 + data.data[at]
    if at + 1 < data.size and end <= data.size:
        end = at + 1 + decode(data.data + at + 1, cell, base)
    if end > data.size or end == at + 1:
        raise ValueError("a stored collection ends within a cell")
    return end


cdef Body read_cells(int type_, Text data):
    if data.size < CELLS_AT:
        raise ValueError("a stored collection ends within its timestamps")
    cdef Body body = new_body(type_)
    cdef Stamp made = read_stamp(data.data), base = read_stamp(data.data + STAMP_SIZE)
    cdef size_t at = CELLS_AT, end
    cdef uint32_t count = 0
    cdef Cell cell
    body.made_clock, body.made_node, body.base_clock, body.base_node = made.clock, made.node, base.clock, base.node
    while at < data.size and data.data[at] and count < COPIED_MAX:
        end = _read_cell(data, at, &cell, base)
        if cell.type == NOTHING or cell.expires_ms:
            break
        at, count = end, count + 1
    if count:
        body.packed = <uint8_t*>PyMem_Malloc(at - CELLS_AT)
        if body.packed == NULL:
            raise MemoryError
        memcpy(body.packed, data.data + CELLS_AT, at - CELLS_AT)
        body.packed_size, body.packed_count = <uint32_t>(at - CELLS_AT), count
        recount(body)
    while at < data.size:
        at = _read_cell(data, at, &cell, base)
        replace(body, locate(body, cell.element), &cell)
    return body


cdef size_t items_size(Chunks items) noexcept:
    return items.data_size


cdef void write_items(uint8_t* to, Chunks items) noexcept:
    """Write `items_size` bytes."""
    cdef uint32_t at
    for at in range(items.used):
        memcpy(to, items.chunks[at].data, items.chunks[at].size)
        to += items.chunks[at].size


cdef Sequence read_items(Text data):
    cdef Sequence items = Sequence.__new__(Sequence)
    cdef const uint8_t* end = data.data + data.size
    cdef Text element = Text(data.data, 0)
    while element.data + element.size < end:
        element = text_at(element.data + element.size)
        if element.data > end or element.size > <size_t>(end - element.data):
            raise ValueError("a stored list ends within an element")
        insert_at(items, length(items), element)
    return items


def encode_cells(Body body not None) -> bytes:
    data = PyBytes_FromStringAndSize(NULL, cells_size(body))
    write_cells(<uint8_t*>PyBytes_AS_STRING(data), body)
    return data


def decode_cells(int type_, data):
    return read_cells(type_, text_of(data))


def encode_items(Chunks items not None) -> bytes:
    data = PyBytes_FromStringAndSize(NULL, items_size(items))
    write_items(<uint8_t*>PyBytes_AS_STRING(data), items)
    return data


def decode_items(data):
    return read_items(text_of(data))
