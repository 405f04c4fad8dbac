"""A native body as Python code sees it."""

from libc.stdint cimport int64_t, uint8_t

from trio_dynomite.native.body cimport Body
from trio_dynomite.native.cell cimport Cell
from trio_dynomite.native.records cimport Sum

cdef Body new_body(int type_)
cdef bint is_native(object body) noexcept
cdef str kind_of(Body body)
cdef int type_named(object kind) except -2
cdef bint integer_in(Cell* cell, int64_t* number) noexcept
cdef Sum body_digest(Body body) noexcept
cdef object text_in(Body body, const uint8_t* data)
cdef list texts_from(Body body, size_t rank, size_t count)
cdef list elements_of(Body body)
