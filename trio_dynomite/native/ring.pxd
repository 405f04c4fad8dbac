"""The slot and the replica set of a key."""

from libc.stdint cimport uint8_t, uint32_t

from trio_dynomite.native.buffers cimport Buffer

ctypedef uint32_t (*Hash)(const uint8_t* key, size_t size) noexcept nogil

cdef struct Place:
    int slot
    int replica_set  # its index in the routing table

cdef class Ring:
    cdef Hash hash  # NULL: the partitioner has to be called
    cdef object position_of
    cdef bint has_tags
    cdef uint8_t opening, closing
    cdef uint32_t mask
    cdef int shift
    cdef Buffer ranges
    cdef Buffer first_ranges  # for each slot, the index of the range of its first position
    cdef int locate(self, const uint8_t* name, size_t size, Place* place) except -1
