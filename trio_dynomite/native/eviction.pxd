"""Eviction before the writes of the core."""

from trio_dynomite.native.buffers cimport Buffer
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.placing cimport Placer
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.ring cimport Place
from trio_dynomite.native.usage cimport Judge

cdef class Evictor(Judge):
    cdef Keyspace keyspace
    cdef object owner, sender
    cdef Placer placer
    cdef Place place  # of the last key that was allowed
    cdef Buffer key
    cdef bint has_effects  # whether the last `make_room` has told the sender of new writes

    cdef int make_room(self, Request* request) except -1
