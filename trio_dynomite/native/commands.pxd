"""The native functions of commands."""

from libc.stdint cimport uint8_t

from trio_dynomite.native.buffers cimport Buffer
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.requests cimport Request

ctypedef int (*Handler)(Keyspace keyspace, int slot, Request* request, Buffer* out, int resp) except -1

cdef enum Many:  # how the replies for several keys are joined
    NEVER  # the command is never split
    SUM
    ARRAY
    ALL  # a single OK

cdef struct Native:
    const char* name  # in lower case
    int most  # the largest number of arguments that it handles, including the name
    Handler run  # runs the command for one key

cdef Native* native_of(bytes name) noexcept
