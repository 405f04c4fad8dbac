"""Numbers with seven bits in each byte, and strings behind their size. Only for the core's own memory: nothing is
checked."""

from libc.stdint cimport int64_t, uint8_t, uint64_t
from libc.string cimport memcmp, memcpy

cdef struct Text:
    const uint8_t* data
    size_t size


cdef inline size_t varint_size(uint64_t number) noexcept nogil:
    cdef size_t size = 1
    while number >= 128:
        number >>= 7
        size += 1
    return size


cdef inline uint8_t* write_varint(uint8_t* to, uint64_t number) noexcept nogil:
    while number >= 128:
        to[0] = <uint8_t>(number | 128)
        number >>= 7
        to += 1
    to[0] = <uint8_t>number
    return to + 1


cdef inline const uint8_t* read_varint(const uint8_t* at, uint64_t* number) noexcept nogil:
    cdef uint64_t value = at[0] & 127
    cdef int shift = 7
    while at[0] & 128:
        at += 1
        value |= <uint64_t>(at[0] & 127) << shift
        shift += 7
    number[0] = value
    return at + 1


cdef inline uint64_t zigzag(uint64_t number) noexcept nogil:
    """Move the sign to the lowest bit, so that small negative numbers are short, too."""
    return number << 1 ^ (0 - (number >> 63))


cdef inline uint64_t unzigzag(uint64_t number) noexcept nogil:
    return number >> 1 ^ (0 - (number & 1))


cdef inline size_t text_size(size_t size) noexcept nogil:
    return varint_size(size) + size


cdef inline uint8_t* write_text(uint8_t* to, Text text) noexcept nogil:
    to = write_varint(to, text.size)
    memcpy(to, text.data, text.size)
    return to + text.size


cdef inline Text text_at(const uint8_t* at) noexcept nogil:
    cdef uint64_t size = 0
    at = read_varint(at, &size)
    return Text(at, size)


cdef inline int compare_texts(Text a, Text b) noexcept nogil:
    """Compare as Python compares bytes."""
    cdef int order = memcmp(a.data, b.data, a.size if a.size < b.size else b.size)
    return order if order else (a.size > b.size) - (a.size < b.size)


cdef inline Text text_of(object value) except *:
    """Return the content of a bytes object, which must outlive the result."""
    if type(value) is not bytes:
        raise TypeError(f"an element or value of type {type(value).__name__}, not bytes")
    return Text(<const uint8_t*><bytes>value, len(<bytes>value))


cdef inline bytes bytes_of(Text text):
    return text.data[:text.size]
