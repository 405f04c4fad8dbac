"""The commands that the core takes, by name."""

from libc.stdint cimport uint8_t, uint16_t, uint64_t

from trio_dynomite.native.collections cimport KeyFinder
from trio_dynomite.native.commands cimport Many, Native
from trio_dynomite.native.requests cimport Request

cdef enum:
    PLACES = 2048
    SPANS = 48

cdef enum Form:
    REGULAR  # its keys are in fixed places
    IRREGULAR  # Python finds its keys, and may give it another form
    SESSION  # its session may answer it at once
    PING
    MULTI
    EXEC
    TRANSACTION  # a whole one, as nodes send it to each other

cdef class Command:
    cdef readonly object spec
    cdef bytes name
    cdef int number
    cdef Form form
    cdef int least, most  # arguments, including the name
    cdef int first, last, step  # the places of its keys, as in its spec
    cdef bint writes
    cdef int announces, write_kind
    cdef bint has_one_key
    cdef bint runs_script
    cdef bint is_internal  # clients of Redis cannot send it
    cdef bint is_quick  # nodes of all versions take it in a group, if it has one key
    cdef Many many
    cdef Native* native  # its function for strings, which is never slow; or NULL
    cdef Native* on_collection
    cdef KeyFinder find_keys
    cdef int untimed  # the rest is for `tallies.pyx`
    cdef uint64_t calls
    cdef double usec
    cdef uint64_t[SPANS] spans

cdef class Commands:
    cdef list entries
    cdef dict by_name
    cdef uint16_t[PLACES] places  # by the hash of a name: its index in `entries`, plus 1
    cdef Command multi, exec, transaction, evalsha
    cdef Command find(self, Request* request)
