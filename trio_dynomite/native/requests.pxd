"""Requests of clients, parsed without copying them."""

from cpython.object cimport PyObject
from libc.stdint cimport uint8_t

from trio_dynomite.native.buffers cimport Buffer, Packed

cdef enum:
    ARGUMENTS_MAX = 512

cdef struct Request:
    int count
    const uint8_t* end  # where the next request begins
    PyObject* command  # this field and the next four are set by `placing.pyx`
    int first  # the places of its keys in `args`
    int last
    int step
    int slot  # of the first key
    const uint8_t* args[512]
    size_t sizes[512]

cdef int read_request(const uint8_t* at, const uint8_t* end, Request* request) noexcept nogil
cdef int read_packed(Packed* data, Request* request) noexcept nogil
cdef int pack_request(Buffer* buffer, Request* request) except -1
cdef list arguments_of(Request* request)
cdef size_t wanted_size(const uint8_t* start, const uint8_t* end, int most, size_t longest) noexcept nogil
