"""The native functions of commands."""

from libc.stdint cimport uint8_t
from libc.string cimport strlen as length_of

from trio_dynomite.native.buffers cimport Buffer, add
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
cdef Native* find_native(Native* natives, size_t count, bytes name) noexcept


cdef inline int add_null(Buffer* out, int resp) except -1:
    return add(out, b"_\r\n", 3) if resp == 3 else add(out, b"$-1\r\n", 5)


cdef inline bint is_word(const uint8_t* word, size_t size, const char* name) noexcept nogil:
    """Whether `word` is `name` in any case. Names have letters only."""
    cdef size_t at
    if size != length_of(name):
        return False
    for at in range(size):
        if (word[at] | 32) != name[at]:
            return False
    return True
