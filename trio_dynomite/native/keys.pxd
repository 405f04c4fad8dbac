"""Functions of a name's bytes: its database, and its weight in digests."""

from libc.stdint cimport uint8_t, uint64_t

cdef enum:
    HIDDEN_MARK = 15  # the `mark_size` of hidden names, whose database has ten digits

cdef size_t mark_size(const uint8_t* name, size_t size) noexcept nogil
cdef uint64_t weight_of(const uint8_t* key, size_t size) noexcept
