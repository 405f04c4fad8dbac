"""A table as the cache of a store."""

from libc.stdint cimport int64_t, uint32_t

from trio_dynomite.native.records cimport Entry, Source, Table

cdef class Clocked(Source):
    cdef Table table
    cdef list slots
    cdef public int64_t bytes_max
    cdef int hand

    cdef bint lets_go(self, int slot, Entry* entry) except -1
    cdef int sweep(self, int slot, uint32_t kept) except -1
