"""A native body as Python code sees it."""

from libc.stdint cimport uint8_t

from trio_dynomite.native.body cimport Body
from trio_dynomite.native.records cimport Sum

cdef Body new_body(int type_)
cdef bint is_native(object body) noexcept
cdef Sum body_digest(Body body) noexcept
cdef object text_in(Body body, const uint8_t* data)
cdef list texts_from(Body body, size_t rank, size_t count)
cdef list elements_of(Body body)
