"""Requests of memcached's clients."""

from libc.stdint cimport uint8_t

from trio_dynomite.native.requests cimport Request

cdef enum Item:
    OTHER  # Python reads it
    ONE
    UNHEARD  # it wants no reply
    SEVERAL  # a get of several keys
    META_GET

cdef Item read_item(
    const uint8_t* at, const uint8_t* end, bytes item_max, Request* request, size_t* wanted
) noexcept
