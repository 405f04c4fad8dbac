"""The native functions of commands on collections."""

from trio_dynomite.native.commands cimport Native
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.requests cimport Request

cdef enum Shape:  # of a request whose keys are not in fixed places, or which may block
    UNKNOWN  # Python must look at it
    IMMEDIATE
    BLOCKING

cdef enum Supply:  # of a key, for a request that may block
    UNSURE  # Python must look at it
    EMPTY  # the request would wait, and change nothing
    FULL  # it would take something

ctypedef Shape (*KeyFinder)(Request* request) noexcept

cdef Native* on_collection_of(bytes name) noexcept
cdef KeyFinder key_finder_of(bytes name) except? NULL
cdef Supply supply_of(Keyspace ks, int slot, Request* request, int at) except? UNSURE
