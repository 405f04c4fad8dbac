"""Runs the commands of scripts by their native functions."""

from libc.stdint cimport int64_t

from trio_dynomite.native.buffers cimport Buffer
from trio_dynomite.native.fields cimport Field
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.running cimport Runner
from trio_dynomite.native.tallies cimport Tallies

cdef class ScriptCalls:
    cdef Runner runner
    cdef Tallies tallies
    cdef object calls
    cdef Field database, is_unrestricted, reached, effects, replaced
    cdef bint may_write
    cdef int64_t budget

    cdef bint run(self, Request* request, Buffer* out) except -1
