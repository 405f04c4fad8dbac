"""A sequence of byte strings in packed chunks."""

from libc.stdint cimport int64_t, uint8_t, uint32_t

from trio_dynomite.native.varints cimport Text

cdef struct Chunk:
    uint8_t* data  # behind the number of sequences that share it
    int64_t start  # the number of its first element; the first chunk's may be any
    uint32_t size
    uint32_t count

cdef class Chunks:  # no methods, which would cost every object another pointer
    cdef Chunk* chunks
    cdef size_t data_size
    cdef uint32_t used, before, after  # chunks, and the room for more at both ends

cdef class Sequence(Chunks):
    pass

cdef Text element_at(Chunks sequence, size_t index) noexcept
cdef list elements_between(Chunks sequence, size_t start, size_t stop)
cdef int insert_at(Chunks sequence, size_t index, Text element) except -1
cdef int remove_at(Chunks sequence, size_t index) except -1


cdef inline size_t length(Chunks sequence) noexcept:
    if not sequence.used:
        return 0
    cdef Chunk* last = sequence.chunks + sequence.used - 1
    return last.start + last.count - sequence.chunks.start
