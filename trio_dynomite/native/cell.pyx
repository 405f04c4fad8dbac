"""One cell of a hash, a set or a sorted set (`data/cells.py`): decoded, as bytes, and as a Python tuple.

    element, form, [value], clock, [node], [expiry's timestamp, expiry time], [number of counts, counts]

The timestamp is stored as its distance from a **base**, the first one in the collection, and a whole score as
an integer. So a usual cell takes four to eight bytes beside its element and value. RocksDB stores these bytes
(`storage/rocksdb/packed_cells.py`), so a change needs a new data format.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

from trio_dynomite.native.records cimport (
    Stamp, Sum, plus, stamp_as_int, stamp_from_int, sum_of_stamp, times, weight_of_origin,
)
from trio_dynomite.native.varints cimport (
    Text, bytes_of, read_varint, text_at, text_of, text_size, unzigzag, varint_size, write_text, write_varint,
    zigzag,
)

cdef extern from *:
    ctypedef long long int128 "__int128"

cdef enum:  # the form: the type of the value, and these bits
    TYPE = 3
    IS_SHORT = 4  # an empty string, or a whole score
    HAS_NODE = 8  # another one than the base has
    HAS_DATE = 16
    HAS_COUNTS = 32

cdef enum:
    DATE_SIZE = 20
    COMPACT_AT = 13  # `compact_cells.AT`


cdef inline uint64_t _bits(double score) noexcept:
    cdef uint64_t bits
    memcpy(&bits, &score, 8)
    return bits


cdef uint64_t sortable(double score) noexcept:
    """Return a number that sorts like the score; both zeros are equal."""
    cdef uint64_t bits = _bits(score) if score else 0
    return ~bits if bits >> 63 else bits | <uint64_t>1 << 63


cdef inline uint8_t _form_of(Cell* cell, Stamp base) noexcept:
    cdef uint8_t form = cell.type
    if cell.type == BYTES and not cell.value.size:
        form |= IS_SHORT
    elif cell.type == FLOAT and -1e14 < cell.score < 1e14 and _bits(<int64_t>cell.score) == _bits(cell.score):
        form |= IS_SHORT
    if cell.stamp.node != base.node:
        form |= HAS_NODE
    return form | (HAS_DATE if is_dated(cell) else 0) | (HAS_COUNTS if cell.tallies != NULL else 0)


cdef size_t encoded_size(Cell* cell, Stamp base) noexcept:
    cdef uint8_t form = _form_of(cell, base)
    cdef size_t size = text_size(cell.element.size) + 1 + varint_size(zigzag(cell.stamp.clock - base.clock))
    if cell.type == BYTES:
        size += 0 if form & IS_SHORT else text_size(cell.value.size)
    elif cell.type == FLOAT:
        size += varint_size(zigzag(<int64_t>cell.score)) if form & IS_SHORT else 8
    elif cell.type == INTEGER:
        size += varint_size(zigzag(cell.integer))
    if form & HAS_COUNTS:
        size += varint_size(cell.tally_count) + cell.tally_count * TALLY_SIZE
    return size + (4 if form & HAS_NODE else 0) + (DATE_SIZE if form & HAS_DATE else 0)


cdef inline uint8_t* _write(uint8_t* to, const void* data, size_t size) noexcept:
    memcpy(to, data, size)
    return to + size


cdef void encode(uint8_t* to, Cell* cell, Stamp base) noexcept:
    """Write `encoded_size` bytes."""
    cdef uint8_t form = _form_of(cell, base)
    to = _write(write_text(to, cell.element), &form, 1)
    if cell.type == BYTES and not form & IS_SHORT:
        to = write_text(to, cell.value)
    elif cell.type == FLOAT:
        to = write_varint(to, zigzag(<int64_t>cell.score)) if form & IS_SHORT else _write(to, &cell.score, 8)
    elif cell.type == INTEGER:
        to = write_varint(to, zigzag(cell.integer))
    to = write_varint(to, zigzag(cell.stamp.clock - base.clock))
    if form & HAS_NODE:
        to = _write(to, &cell.stamp.node, 4)
    if form & HAS_DATE:
        to = _write(_write(_write(to, &cell.expiry.clock, 8), &cell.expiry.node, 4), &cell.expires_ms, 8)
    if form & HAS_COUNTS:
        _write(write_varint(to, cell.tally_count), cell.tallies, cell.tally_count * TALLY_SIZE)


cdef size_t decode(const uint8_t* data, Cell* cell, Stamp base) noexcept:
    """Read a cell, and return its encoded size."""
    cdef uint64_t number = 0
    cell[0] = new_cell(text_at(data), base)
    cdef const uint8_t* at = cell.element.data + cell.element.size + 1
    cdef uint8_t form = at[-1]
    cell.type = form & TYPE
    if cell.type == BYTES and not form & IS_SHORT:
        cell.value = text_at(at)
        at = cell.value.data + cell.value.size
    elif cell.type == FLOAT and not form & IS_SHORT:
        memcpy(&cell.score, at, 8)
        at += 8
    elif cell.type >= FLOAT:
        at = read_varint(at, &number)
        cell.integer = <int64_t>unzigzag(number)
        cell.score = cell.integer
    at = read_varint(at, &number)
    cell.stamp.clock += unzigzag(number)
    if form & HAS_NODE:
        memcpy(&cell.stamp.node, at, 4)
        at += 4
    if form & HAS_DATE:
        memcpy(&cell.expiry.clock, at, 8)
        memcpy(&cell.expiry.node, at + 8, 4)
        memcpy(&cell.expires_ms, at + 12, 8)
        at += DATE_SIZE
    if form & HAS_COUNTS:
        cell.tallies = read_varint(at, &number)
        cell.tally_count = number
        at = cell.tallies + number * TALLY_SIZE
    return at - data


cdef bint plain_value(const uint8_t* data, Text* value) noexcept:
    """Read the value of an encoded cell, if it is a string without counts."""
    cdef Text element = text_at(data)
    cdef const uint8_t* form = element.data + element.size
    if form[0] & (TYPE | HAS_COUNTS) != BYTES:
        return False
    value[0] = Text(form, 0) if form[0] & IS_SHORT else text_at(form + 1)
    return True


cdef double score_at(const uint8_t* data) noexcept:
    """Return the score of an encoded cell."""
    cdef Text element = text_at(data)
    cdef const uint8_t* form = element.data + element.size
    cdef uint64_t number = 0
    cdef Cell cell
    if form[0] & (TYPE | IS_SHORT | HAS_COUNTS) == FLOAT | IS_SHORT:
        read_varint(form + 1, &number)
        return <int64_t>unzigzag(number)
    decode(data, &cell, Stamp(0, 0))
    return score_of(&cell)


cdef Tally tally_of(Cell* cell, size_t at) noexcept:
    cdef Tally tally
    memcpy(&tally, cell.tallies + at * TALLY_SIZE, TALLY_SIZE)
    return tally


cdef double score_of(Cell* cell) noexcept:
    """As in `data/cells.py`."""
    cdef int128 total = 0
    cdef size_t at
    if cell.tallies == NULL:
        return cell.score
    for at in range(cell.tally_count):
        total += tally_of(cell, at).total
    return 0.0 + cell.score + <double>total


cdef Sum digest_of(Cell* cell) noexcept:
    """As `digest` in `data/record.py`."""
    cdef Sum total = sum_of_stamp(cell.stamp.clock, cell.stamp.node)
    cdef Tally tally
    cdef uint64_t sign
    cdef size_t at
    if is_dated(cell):
        total = plus(total, times(sum_of_stamp(cell.expiry.clock, cell.expiry.node), 0xC2B2AE3D27D4EB4FULL))
    for at in range(cell.tally_count):
        tally = tally_of(cell, at)
        sign = <uint64_t>(tally.sequence >> 63)  # only a faulty peer sends a negative one
        total = plus(total, times(Sum(tally.sequence, sign, sign), weight_of_origin(tally.clock, tally.node)))
    return total


# Python's objects

cdef inline uint64_t _big_endian(const uint8_t* data, int size) noexcept:
    cdef uint64_t number = 0
    cdef int at
    for at in range(size):
        number = number << 8 | data[at]
    return number


cdef Stamp read_stamp(const uint8_t* packed) noexcept:
    """Decode a timestamp of 12 bytes."""
    return Stamp(_big_endian(packed, 8), <uint32_t>_big_endian(packed + 8, 4))


cdef void write_stamp(uint8_t* to, Stamp stamp) noexcept:
    """Encode a timestamp in 12 bytes."""
    cdef int at
    for at in range(8):
        to[at] = <uint8_t>(stamp.clock >> (56 - 8 * at))
    for at in range(4):
        to[8 + at] = <uint8_t>(stamp.node >> (24 - 8 * at))


cdef bytes packed_stamp(Stamp stamp):
    cdef uint8_t[12] packed
    write_stamp(packed, stamp)
    return PyBytes_FromStringAndSize(<char*>packed, 12)


cdef int set_value(Cell* cell, object value) except -1:
    """Give a new cell its value. Raises TypeError or OverflowError if no cell can have it."""
    if type(value) is float:
        cell.type, cell.score = FLOAT, value
    elif type(value) is int:
        cell.type, cell.integer = INTEGER, value
        cell.score = cell.integer
    elif value is not None:
        cell.type, cell.value = BYTES, text_of(value)
    return 0


cdef object value_of(Cell* cell):
    if cell.type == BYTES:
        return bytes_of(cell.value)
    if cell.type == FLOAT:
        return cell.score
    return None if cell.type == NOTHING else <object>cell.integer


cdef object from_python(Cell* cell, object element, object kept):
    """Convert a tuple or a compact cell (`data/compact_cells.py`). Return an object that must outlive `cell`."""
    cdef Text compact
    cdef Tally tally
    cdef Stamp origin
    cdef uint64_t bits
    cdef size_t at
    if type(kept) is bytes:
        compact = text_of(kept)
        if compact.size < COMPACT_AT or (compact.data[0] and compact.size != COMPACT_AT + 8):
            raise ValueError("a cell with a malformed timestamp")
        cell[0] = new_cell(text_of(element), read_stamp(compact.data + 1))
        if compact.data[0]:
            cell.type, bits = FLOAT, _big_endian(compact.data + COMPACT_AT, 8)
            memcpy(&cell.score, &bits, 8)
        else:
            cell.type, cell.value = BYTES, Text(compact.data + COMPACT_AT, compact.size - COMPACT_AT)
        return kept
    stamp, value, expiry, expires_ms, counts = <tuple?>kept
    cell[0] = new_cell(text_of(element), stamp_from_int(stamp))
    set_value(cell, value)
    if expiry or expires_ms:
        cell.expiry, cell.expires_ms = stamp_from_int(expiry), expires_ms
    if counts is None:
        return kept
    cell.tally_count = len(<tuple?>counts)
    tallies = PyBytes_FromStringAndSize(NULL, cell.tally_count * TALLY_SIZE)
    cell.tallies = <const uint8_t*>PyBytes_AS_STRING(tallies)
    for at in range(cell.tally_count):
        stamp, sequence, total = (<tuple>counts)[at]
        origin = stamp_from_int(stamp)
        tally = Tally(sequence, total, origin.clock, origin.node)
        memcpy(PyBytes_AS_STRING(tallies) + at * TALLY_SIZE, &tally, TALLY_SIZE)
    return kept, tallies


cdef tuple as_tuple(Cell* cell):
    cdef Tally tally
    cdef size_t at
    counts = None
    if cell.tallies != NULL:
        listed = []
        for at in range(cell.tally_count):
            tally = tally_of(cell, at)
            listed.append((stamp_as_int(tally.clock, tally.node), tally.sequence, tally.total))
        counts = tuple(listed)
    expiry = stamp_as_int(cell.expiry.clock, cell.expiry.node) if is_dated(cell) else 0
    return stamp_as_int(cell.stamp.clock, cell.stamp.node), value_of(cell), expiry, cell.expires_ms, counts
