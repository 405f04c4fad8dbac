"""Merges effects on collections into a table."""

from cpython.object cimport PyObject
from libc.stdint cimport int64_t
from libc.string cimport memcpy

from trio_dynomite.native.body cimport Body, Spot
from trio_dynomite.native.buffers cimport Buffer, Packed
from trio_dynomite.native.cell cimport Cell
from trio_dynomite.native.fields cimport Field
from trio_dynomite.native.records cimport IS_OBJECT, Entry, Stamp, Sum, Table
from trio_dynomite.native.sequence cimport Chunks
from trio_dynomite.native.varints cimport Text

cdef enum:  # `data/effect.py`
    PUT = 0
    EXPIRE = 1
    PATCH = 3
    WHOLE = 6
    CELLS = 7
    GONE = 8
    TALLY = 10

cdef enum:  # after the types of cells
    A_LIST = 3
    A_STREAM = 4
    FOREIGN = 5  # its elements are not the core's

cdef enum Role:  # of the node that merges an effect
    REPLICA
    PRIMARY
    ONLY_COPY

cdef struct Site:  # where a key is; valid until the table changes
    int slot
    Text key
    Entry* entry  # NULL if the key is unknown

cdef struct Effect:
    int kind
    Stamp stamp
    Packed payload
    int64_t expires_ms
    Role role

cdef class Merger:
    cdef Table table
    cdef object store, containers, fallback
    cdef object result  # of the last operation on a stream
    cdef Field written, usage, on_new, patches, rollback_log
    cdef Buffer scratch

    cdef Site site_of(self, int slot, Text key) except *
    cdef Stamp reset_at(self, Site site) except *
    cdef bint is_free(self, Site site, Stamp stamp) except -1
    cdef int put_new(self, Site site, tuple record) except -1
    cdef object new_list(self, Chunks items)
    cdef Body writable(self, Site site, int type_, Stamp stamp)
    cdef Spot cell_to_count(self, Site site, Body body, Text element, Cell* cell) except *
    cdef bint pack_tally(self, Buffer* out, Site site, int type_, Cell* cell, Stamp origin, int64_t delta) except -1
    cdef bint merge(self, Site site, Effect* effect, object replaced) except -1
    cdef bint merge_copy(self, int slot, Text key, Effect* effect) except -1

cdef int type_of(object body) except -1
cdef bint read_packed_stamp(Packed* data, Stamp* stamp) noexcept
cdef int begin_cells(Buffer* out, int type_, size_t count) except -1


cdef inline tuple record_at(Site site):
    """Return the record of a key if it is stored as a tuple, as those of collections are; otherwise None."""
    cdef PyObject* kept = <PyObject*>None
    if site.entry != NULL and site.entry.form & IS_OBJECT:
        memcpy(&kept, site.entry.data, sizeof(PyObject*))
    return <tuple>kept
