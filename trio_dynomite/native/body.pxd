"""The cells of one hash, set or sorted set."""

from cpython.object cimport PyObject
from libc.stdint cimport int64_t, uint8_t, uint16_t, uint32_t, uint64_t

from trio_dynomite.native.cell cimport Cell
from trio_dynomite.native.records cimport Stamp, Sum, prefetch
from trio_dynomite.native.tree cimport Cursor, Tree
from trio_dynomite.native.varints cimport Text

cdef enum:
    HASH = 0
    SET = 1
    SORTED_SET = 2

cdef enum:  # as in `data/buckets.py` and `data/cells.py`
    PLACE_BITS = 48
    PART_BITS = 8

cdef struct Trees:  # what most small bodies do without
    Tree live  # by place; empty while the live cells are packed
    Tree dead  # by place
    Tree scores  # of the cells in `live`
    Tree dates  # of the cells in `live`
    Sum* parts
    int64_t due_ms
    size_t loose_size  # of the cells that have their own block of memory
    size_t dead_size  # the tombstones' part of that

cdef struct Spot:  # where an element is; valid until the body changes
    uint8_t* data  # its encoded cell; NULL if it is unknown
    uint8_t* slot  # in `packed`, or NULL
    uint64_t hashed

cdef struct Walk:  # valid until the body changes
    uint8_t* slot
    uint8_t* end
    Cursor cursor

cdef class Notes:
    cdef bytes head
    cdef bint had_value, had_expiry
    cdef set elements  # that have changed since, or None

cdef class Body:  # no methods, which would cost every object another pointer
    cdef uint8_t* packed
    cdef Trees* trees
    cdef PyObject* notes  # NULL unless a storage server has this body
    cdef Sum total
    cdef uint64_t made_clock, base_clock
    cdef uint32_t made_node, base_node
    cdef uint32_t packed_size
    cdef uint16_t packed_count  # with more bits, every body would take 16 bytes more
    cdef uint8_t type

cdef Spot locate(Body body, Text element) noexcept
cdef uint8_t* find_live(Body body, Text element) noexcept
cdef int replace(Body body, Spot spot, Cell* new) except -1
cdef int forget(Body body, Spot spot) except -1
cdef int merge_cell(Body body, Cell* new) except -1
cdef int merge_tally(Body body, Spot spot, Cell* cell, Stamp origin, int64_t sequence, int64_t total) except -1
cdef size_t count_below(Body body, double score, Text member) noexcept
cdef Walk walk_from(Body body, size_t rank, bint by_score) noexcept
cdef uint8_t* next_cell(Walk* walk) noexcept
cdef bint recount(Body body) except -1
cdef size_t size_of(Body body) noexcept
cdef int begin_notes(Body body, bytes head, tuple record) except -1


cdef inline Stamp base_of(Body body) noexcept:
    return Stamp(body.base_clock, body.base_node)


cdef inline bint is_large(Body body) noexcept:
    return body.trees != NULL and body.trees.live.count


cdef inline size_t live_count(Body body) noexcept:
    return body.trees.live.count if is_large(body) else body.packed_count


cdef inline size_t dead_count(Body body) noexcept:
    return 0 if body.trees == NULL else body.trees.dead.count


cdef inline int64_t due_ms(Body body) noexcept:
    return 0 if body.trees == NULL else body.trees.due_ms


cdef inline uint64_t place_of(uint64_t hashed) noexcept:
    return hashed & (<uint64_t>1 << PLACE_BITS) - 1


cdef inline void prefetch_packed(Body body) noexcept:
    """Load the first packed cells together; a search would wait for each line of the cache in turn."""
    cdef size_t at
    for at in range(0, min(body.packed_size, 2048), 64):
        prefetch(body.packed + at)
