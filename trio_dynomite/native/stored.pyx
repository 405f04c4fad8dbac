"""The keys and values of many cells on disk, and of their scores (`storage/rocksdb/cells.py` and `order.py`)."""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcpy

from trio_dynomite.data.codec import decode_record, encode_record

from trio_dynomite.native.body cimport Body, Walk, base_of, next_cell, place_of, walk_from
from trio_dynomite.native.cell cimport (
    BYTES, FLOAT, INTEGER, NOTHING, Cell, as_tuple, decode, digest_of, from_python, is_before, is_dated, new_cell,
    read_stamp, score_at, score_of, sortable, write_stamp,
)
from trio_dynomite.native.integers cimport big_endian
from trio_dynomite.native.keys cimport weight_of
from trio_dynomite.native.records cimport Stamp, Sum, minus, plus, stamp_from_int, sum_of, sum_of_stamp, times
from trio_dynomite.native.tree cimport cursor_at
from trio_dynomite.native.varints cimport Text, bytes_of, text_at, text_of

cdef enum:
    PLACE_SIZE = 6
    SCORE_SIZE = 8
    VALUE_AT = 13
    ELEMENT_AT = 16  # in the key of a cell

cdef uint64_t SIGN = <uint64_t>1 << 63


cdef bytes _key(Text prefix, uint64_t number, size_t size, Text element):
    """Join a prefix, the lowest bytes of a number, and an element."""
    cdef bytes key = PyBytes_FromStringAndSize(NULL, prefix.size + size + element.size)
    cdef uint8_t* to = <uint8_t*>PyBytes_AS_STRING(key)
    number = big_endian(number)
    memcpy(to, prefix.data, prefix.size)
    memcpy(to + prefix.size, <uint8_t*>&number + 8 - size, size)
    memcpy(to + prefix.size + size, element.data, element.size)
    return key


cdef inline bytes _cell_key(Text prefix, Text element):
    return _key(prefix, place_of(weight_of(element.data, element.size)), PLACE_SIZE, element)


cdef inline uint64_t _number_at(const uint8_t* data) noexcept:
    cdef uint64_t number
    memcpy(&number, data, 8)
    return big_endian(number)


cdef inline double _double(uint64_t bits) noexcept:
    cdef double score
    memcpy(&score, &bits, 8)
    return score


cdef inline uint64_t _bits(double score) noexcept:
    cdef uint64_t bits
    memcpy(&bits, &score, 8)
    return bits


cdef bytes _encoded(Cell* cell):
    if is_dated(cell) or cell.tallies != NULL or cell.type == INTEGER:
        return encode_record(as_tuple(cell))
    cdef uint64_t score = big_endian(_bits(cell.score))
    cdef Text value = cell.value if cell.type == BYTES else Text(<uint8_t*>&score, 8 if cell.type == FLOAT else 0)
    cdef bytes data = PyBytes_FromStringAndSize(NULL, VALUE_AT + value.size)
    cdef uint8_t* to = <uint8_t*>PyBytes_AS_STRING(data)
    to[0] = c"-" if cell.type == NOTHING else c"b" if cell.type == BYTES else c"f"
    write_stamp(to + 1, cell.stamp)
    memcpy(to + VALUE_AT, value.data, value.size)
    return data


cdef bint _read_plain(Text data, Cell* cell) noexcept:
    """Give a new cell the stored timestamp and value, unless more is stored."""
    if data.size >= VALUE_AT and data.data[0] == c"b":
        cell.type, cell.value = BYTES, Text(data.data + VALUE_AT, data.size - VALUE_AT)
    elif data.size == VALUE_AT + SCORE_SIZE and data.data[0] == c"f":
        cell.type, cell.score = FLOAT, _double(_number_at(data.data + VALUE_AT))
    elif data.size != VALUE_AT or data.data[0] != c"-":
        return False
    cell.stamp = read_stamp(data.data + 1)
    return True


cdef object _decoded(bytes data):
    cdef Cell cell = new_cell(Text(NULL, 0), Stamp(0, 0))
    return as_tuple(&cell) if _read_plain(text_of(data), &cell) else decode_record(data)


def cell_keys(prefix, elements) -> list:
    return [_cell_key(text_of(prefix), text_of(element)) for element in elements]


def burial(list keys not None, list values not None, stamp, bytes of_scores not None) -> tuple:
    """Return the tombstones for those cells that are live, older, and have never had an expiry time.

    With them come the keys of their scores, if these have a prefix; the change of the body's sum; and the other
    elements, which need a full merge."""
    cdef dict gone = {}
    cdef list scores = [], left = []
    cdef Stamp new = stamp_from_int(stamp)
    cdef Sum change = sum_of(0)
    cdef Sum step
    cdef Text element
    cdef Cell cell
    cdef Py_ssize_t count
    cdef bytes key
    dead = encode_record((stamp, None, 0, 0, None))
    for key, value in zip(keys, values, strict=True):
        if len(key) < ELEMENT_AT:
            raise ValueError("the key of a cell is too short")
        element = Text(<const uint8_t*>key + ELEMENT_AT, len(key) - ELEMENT_AT)
        cell = new_cell(element, new)
        if value is not None and not _read_plain(text_of(value), &cell):
            owner = from_python(&cell, key, decode_record(value))
        if cell.type == NOTHING or is_dated(&cell) or not is_before(cell.stamp, new):
            left.append(bytes_of(element))
            continue
        count = len(gone)
        gone[key] = dead
        if len(gone) > count:
            step = minus(sum_of_stamp(new.clock, new.node), digest_of(&cell))
            change = plus(change, times(step, weight_of(element.data, element.size)))
            if of_scores:
                scores.append(_key(text_of(of_scores), sortable(score_of(&cell)), SCORE_SIZE, element))
    return gone, scores, int.from_bytes((<char*>&change)[:sizeof(Sum)], "little", signed=True), left


def decoded(values) -> list:
    return [None if data is None else _decoded(data) for data in values]


def cells_in(prefix, pairs) -> list:
    cdef Py_ssize_t at = len(prefix) + PLACE_SIZE
    cdef bytes key
    return [(key[at:], _decoded(data)) for key, data in pairs]


def scores_in(prefix, pairs) -> list:
    cdef Py_ssize_t at = len(prefix)
    cdef list found = []
    cdef bytes key
    cdef uint64_t bits
    cdef double score
    for key, mark in pairs:
        if len(key) < at + SCORE_SIZE:
            raise ValueError("a stored score is too short")
        bits = _number_at(<const uint8_t*>key + at)
        score = _double(bits ^ SIGN if bits & SIGN else ~bits)
        found.append((-score if mark else score, key[at + SCORE_SIZE:]))
    return found


cdef int _add_cells(dict pairs, Text prefix, Body body, Walk walk) except -1:
    cdef uint8_t* data = next_cell(&walk)
    cdef Cell cell
    while data != NULL:
        decode(data, &cell, base_of(body))
        pairs[_cell_key(prefix, cell.element)] = _encoded(&cell)
        data = next_cell(&walk)
    return 0


def stored_cells(prefix, Body body not None) -> dict:
    cdef dict pairs = {}
    _add_cells(pairs, text_of(prefix), body, walk_from(body, 0, False))
    if body.trees != NULL:
        _add_cells(pairs, text_of(prefix), body, Walk(NULL, NULL, cursor_at(&body.trees.dead, 0)))
    return pairs


def stored_scores(prefix, Body body not None) -> dict:
    cdef Walk walk = walk_from(body, 0, True)
    cdef uint8_t* data = next_cell(&walk)
    cdef dict pairs = {}
    cdef double score
    while data != NULL:
        score = score_at(data)
        pairs[_key(text_of(prefix), sortable(score), SCORE_SIZE, text_at(data))] = b"-" if _bits(score) == SIGN else b""
        data = next_cell(&walk)
    return pairs
