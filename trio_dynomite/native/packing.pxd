"""Small bodies as the bytes that RocksDB stores."""

from libc.stdint cimport uint8_t

from trio_dynomite.native.body cimport Body
from trio_dynomite.native.sequence cimport Chunks, Sequence
from trio_dynomite.native.varints cimport Text

cdef size_t cells_size(Body body) noexcept
cdef void write_cells(uint8_t* to, Body body) noexcept
cdef Body read_cells(int type_, Text data)
cdef size_t items_size(Chunks items) noexcept
cdef void write_items(uint8_t* to, Chunks items) noexcept
cdef Sequence read_items(Text data)
