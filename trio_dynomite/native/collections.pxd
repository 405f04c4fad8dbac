"""The native functions of commands on collections."""

from trio_dynomite.native.commands cimport Native
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.requests cimport Request

cdef enum Shape:  # of a request whose keys are not in fixed places, or which may block
    UNKNOWN  # Python must look at it
    IMMEDIATE
    BLOCKING

ctypedef Shape (*KeyFinder)(Request* request) noexcept

cdef Native* on_collection_of(bytes name) noexcept
cdef KeyFinder key_finder_of(bytes name) except? NULL
cdef bint can_take(Keyspace ks, int slot, Request* request, int at) except -1
