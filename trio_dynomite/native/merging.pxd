"""Merges effects on collections into a table."""

from trio_dynomite.native.body cimport Body, Spot
from trio_dynomite.native.cell cimport Cell
from trio_dynomite.native.fields cimport Field
from trio_dynomite.native.records cimport Entry, Stamp, Sum, Table

cdef enum:  # `data/effect.py`
    PUT = 0
    EXPIRE = 1
    PATCH = 3
    WHOLE = 6
    CELLS = 7
    GONE = 8
    TALLY = 10

cdef struct Site:  # where a key is; valid until the table changes
    int slot
    Entry* entry  # NULL if the key is unknown

cdef class Merger:
    cdef Table table
    cdef object store, containers, fallback
    cdef Field written, usage, on_new

    cdef Site site_of(self, int slot, bytes key) except *
    cdef tuple record_at(self, Site site)
    cdef Body writable(self, Site site, int type_, object stamp)
    cdef Spot cell_to_count(self, Site site, Body body, bytes element, Cell* cell) except *
    cdef bint merge_cells(self, Site site, bytes key, Body body, int kind, Stamp stamp, list payload) except -1
    cdef bint is_free(self, Site site, object stamp) except -1
    cdef object make_list(self, Site site, bytes key, object stamp, list elements)
    cdef object patch(self, Site site, bytes key, object stamp, object operation, bint is_kept)
    cdef int expire(self, Site site, bytes key, object stamp, object expires_ms) except -1
    cdef int delete(self, Site site, bytes key, Stamp stamp) except -1
    cdef bint _merge(self, Site site, int kind, bytes key, object stamp, object payload, object expires_ms) except -1
    cdef Stamp _reset_at(self, Site site) except *
    cdef Entry* _set(self, Site site, bytes key, tuple record, Sum change) except NULL

cdef bint is_collection(tuple record) noexcept
