"""Growing buffers, and functions that encode numbers and strings for clients (RESP) and for peers
(MessagePack).
"""

from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t

cdef struct Buffer:
    uint8_t* data
    size_t size
    size_t room

cdef uint8_t* extend(Buffer* buffer, size_t size) except NULL
cdef int add(Buffer* buffer, const void* data, size_t size) except -1
cdef void release(Buffer* buffer) noexcept nogil
cdef object as_bytes(Buffer* buffer)

cdef int add_bulk(Buffer* buffer, const uint8_t* value, size_t size) except -1
cdef int add_array(Buffer* buffer, int64_t size) except -1
cdef int add_integer(Buffer* buffer, int64_t number) except -1
cdef int write_number(uint8_t* to, int64_t number) noexcept nogil

cdef int pack_unsigned(Buffer* buffer, uint64_t number) except -1
cdef int pack_signed(Buffer* buffer, int64_t number) except -1
cdef int pack_double(Buffer* buffer, double number) except -1
cdef int pack_bytes(Buffer* buffer, const uint8_t* value, size_t size) except -1
cdef int pack_array(Buffer* buffer, uint32_t size) except -1
cdef int pack_stamp(Buffer* buffer, uint64_t clock, uint32_t node) except -1

cdef struct Packed:
    const uint8_t* at
    const uint8_t* end

cdef class View:
    cdef Py_buffer buffer
    cdef Packed data

cdef int read_unsigned(Packed* data, uint64_t* number) noexcept nogil
cdef int read_signed(Packed* data, int64_t* number) noexcept nogil
cdef int read_double(Packed* data, double* number) noexcept nogil
cdef int read_bytes(Packed* data, const uint8_t** value, size_t* size) noexcept nogil
cdef int read_array(Packed* data, uint32_t* size) noexcept nogil
cdef int read_none(Packed* data) noexcept nogil
cdef int skip(Packed* data) noexcept nogil


cdef inline Buffer* emptied(Buffer* buffer) noexcept:
    """Prepare a buffer for its next use. A large one gives its memory back."""
    if buffer.room > 1 << 20:
        release(buffer)
    buffer.size = 0
    return buffer
