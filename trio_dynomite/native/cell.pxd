"""One cell of a hash, a set or a sorted set: decoded, as bytes, and as a Python tuple."""

from libc.math cimport fabs, floor
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t

from trio_dynomite.native.records cimport Stamp, Sum
from trio_dynomite.native.varints cimport Text

cdef enum:  # the type of a cell's value
    NOTHING = 0
    BYTES = 1
    FLOAT = 2
    INTEGER = 3

cdef enum:
    TALLY_SIZE = 28  # without the padding

cdef struct Tally:  # the running total of one origin
    int64_t sequence
    int64_t total
    uint64_t clock
    uint32_t node

cdef struct Cell:  # it points into the bytes or objects that it was made from
    Text element
    Stamp stamp
    int type
    Text value
    double score
    int64_t integer
    Stamp expiry
    int64_t expires_ms
    const uint8_t* tallies  # NULL without counts
    size_t tally_count

cdef size_t encoded_size(Cell* cell, Stamp base) noexcept
cdef void encode(uint8_t* to, Cell* cell, Stamp base) noexcept
cdef size_t decode(const uint8_t* data, Cell* cell, Stamp base) noexcept
cdef bint plain_value(const uint8_t* data, Text* value) noexcept
cdef double score_at(const uint8_t* data) noexcept
cdef double score_of(Cell* cell) noexcept
cdef Tally tally_of(Cell* cell, size_t at) noexcept
cdef Sum digest_of(Cell* cell) noexcept
cdef uint64_t sortable(double score) noexcept
cdef int set_value(Cell* cell, object value) except -1
cdef object value_of(Cell* cell)
cdef object from_python(Cell* cell, object element, object kept)
cdef tuple as_tuple(Cell* cell)
cdef Stamp read_stamp(const uint8_t* packed) noexcept
cdef void write_stamp(uint8_t* to, Stamp stamp) noexcept
cdef bytes packed_stamp(Stamp stamp)


cdef inline Cell new_cell(Text element, Stamp stamp) noexcept:
    """Make a tombstone."""
    return Cell(element, stamp, NOTHING, Text(element.data, 0), 0, 0, Stamp(0, 0), 0, NULL, 0)


cdef inline bint is_before(Stamp a, Stamp b) noexcept:
    return a.clock < b.clock or (a.clock == b.clock and a.node < b.node)


cdef inline bint is_same(Stamp a, Stamp b) noexcept:
    return a.clock == b.clock and a.node == b.node


cdef inline bint is_dated(Cell* cell) noexcept:
    return cell.expires_ms or cell.expiry.clock or cell.expiry.node


cdef inline bint is_exact(double score) noexcept:
    """Whether sums with it do not depend on their order."""
    return fabs(score) < 9007199254740992.0 and score == floor(score)
