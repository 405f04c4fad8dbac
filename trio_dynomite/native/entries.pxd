"""The entries of a stream, and its pending entries."""

from libc.stdint cimport int64_t, uint64_t
from libc.string cimport memcpy

from trio_dynomite.native.buffers cimport Buffer, Packed
from trio_dynomite.native.sequence cimport Chunks
from trio_dynomite.native.varints cimport Text

cdef struct Id:
    uint64_t milliseconds
    uint64_t sequence

cdef class ById(Chunks):
    pass

cdef class Entries(ById):
    cdef readonly size_t text_count  # as in `data/sized.py`; a copy does not know it

cdef class Pending(ById):
    pass

cdef Id id_from_int(object number) except *
cdef object id_as_int(Id entry_id)
cdef bytes id_as_bytes(Id entry_id)
cdef bint read_id(Packed* data, Id* entry_id) noexcept
cdef int pack_id(Buffer* out, Id entry_id) except -1
cdef size_t count_texts(Text entry) noexcept
cdef size_t search(Chunks entries, Id wanted, Text* found) noexcept
cdef Pending pending_of(object owner)
cdef int put_pending(Pending pending, Id entry_id, Text consumer, int64_t time_ms, uint64_t count) except -1
cdef int drop_id(Pending pending, Id entry_id) except -1
cdef Text consumer_in(Text entry) noexcept
cdef tuple state_in(Text entry)


cdef inline Id id_of(Text entry) noexcept:
    cdef Id found
    memcpy(&found, entry.data, sizeof(Id))
    return found


cdef inline bint is_lower(Id a, Id b) noexcept:
    return a.milliseconds < b.milliseconds or (a.milliseconds == b.milliseconds and a.sequence < b.sequence)
