"""The entries of a stream, packed into a sequence (`sequence.pyx`) in the order of their ids.

An entry is its id in 16 bytes, and its fields and values, each behind its size.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

from trio_dynomite.data.entry_id import ID_MAX

from trio_dynomite.native.sequence cimport Chunk, Chunks, element_at, insert_at, length, remove_at
from trio_dynomite.native.varints cimport Text, bytes_of, text_at, text_of, text_size, write_text

cdef extern from "Python.h":
    uint64_t lowest_bits "PyLong_AsUnsignedLongLongMask"(object number) except? 0xFFFFFFFFFFFFFFFF

cdef struct Id:
    uint64_t milliseconds
    uint64_t sequence


cdef Id _id_from_int(object number) except *:
    return Id(number >> 64, lowest_bits(number))


cdef inline Id _id_of(Text entry) noexcept:
    cdef Id found
    memcpy(&found, entry.data, sizeof(Id))
    return found


cdef object _id_as_int(Id entry_id):
    return <object>entry_id.milliseconds << 64 | entry_id.sequence


cdef inline bint _is_before(Id a, Id b) noexcept:
    return a.milliseconds < b.milliseconds or (a.milliseconds == b.milliseconds and a.sequence < b.sequence)


cdef tuple _fields_of(Text entry):
    cdef const uint8_t* at = entry.data + sizeof(Id)
    cdef list fields = []
    cdef Text field
    while at < entry.data + entry.size:
        field = text_at(at)
        fields.append(bytes_of(field))
        at = field.data + field.size
    return tuple(fields)


cdef size_t _count_texts(Text entry) noexcept:
    cdef const uint8_t* at = entry.data + sizeof(Id)
    cdef size_t count = 0
    while at < entry.data + entry.size:
        at = text_at(at).data + text_at(at).size
        count += 1
    return count


cdef size_t _search(Chunks entries, Id wanted, Text* found) noexcept:
    """Return how many entries have a lower id. `found` is the entry with this id, or has no data."""
    cdef uint32_t low = 0, high = entries.used, middle, within
    found[0] = Text(NULL, 0)
    while low < high:
        middle = (low + high) >> 1
        if _is_before(wanted, _id_of(text_at(entries.chunks[middle].data))):
            high = middle
        else:
            low = middle + 1
    if not low:
        return 0
    cdef Chunk* chunk = entries.chunks + low - 1
    cdef const uint8_t* at = chunk.data
    cdef size_t first = chunk.start - entries.chunks.start
    cdef Text entry
    for within in range(chunk.count):
        entry = text_at(at)
        if not _is_before(_id_of(entry), wanted):
            if not _is_before(wanted, _id_of(entry)):
                found[0] = entry
            return first + within
        at = entry.data + entry.size
    return first + chunk.count


cdef size_t _count_below(Chunks entries, object bound, bint or_at) except? 0:
    cdef Text found
    if bound < 0 or bound > ID_MAX:
        return 0 if bound < 0 else length(entries)
    cdef size_t count = _search(entries, _id_from_int(bound), &found)
    return count + (or_at and found.data != NULL)


@cython.final
cdef class Entries(Chunks):
    """The part of a `SortedDict` that `StreamBody.entries` needs."""

    cdef readonly size_t text_count  # as in `data/sized.py`; a copy does not know it

    def __contains__(self, entry_id) -> bool:
        cdef Text found
        _search(self, _id_from_int(entry_id), &found)
        return found.data != NULL

    def get(self, entry_id, default=None):
        cdef Text found
        _search(self, _id_from_int(entry_id), &found)
        return default if found.data == NULL else _fields_of(found)

    def __setitem__(self, number, tuple fields not None) -> None:
        cdef Id entry_id = _id_from_int(number)
        cdef size_t size = sizeof(Id)
        cdef Text found
        for field in fields:
            size += text_size(text_of(field).size)
        entry = PyBytes_FromStringAndSize(NULL, size)
        cdef uint8_t* to = <uint8_t*>PyBytes_AS_STRING(entry)
        memcpy(to, &entry_id, sizeof(Id))
        to += sizeof(Id)
        for field in fields:
            to = write_text(to, text_of(field))
        cdef size_t index = _search(self, entry_id, &found)
        insert_at(self, index, text_of(entry))
        self.text_count += len(fields)
        if found.data != NULL:
            self._remove(index + 1, element_at(self, index + 1))

    def __delitem__(self, entry_id) -> None:
        cdef Text found
        cdef size_t index = _search(self, _id_from_int(entry_id), &found)
        if found.data == NULL:
            raise KeyError(entry_id)
        self._remove(index, found)

    cdef int _remove(self, size_t index, Text entry) except -1:
        self.text_count -= _count_texts(entry)
        return remove_at(self, index)

    def peekitem(self, Py_ssize_t index) -> tuple:
        cdef Py_ssize_t count = length(self)
        if not -count <= index < count:
            raise IndexError("no such entry")
        cdef Text entry = element_at(self, index + count if index < 0 else index)
        return _id_as_int(_id_of(entry)), _fields_of(entry)

    def irange(self, minimum=None, maximum=None, inclusive=(True, True), bint reverse=False):
        cdef Ids ids = Ids.__new__(Ids)
        ids.entries, ids.is_reversed = self, reverse
        ids.start = 0 if minimum is None else _count_below(self, minimum, not inclusive[0])
        ids.stop = length(self) if maximum is None else _count_below(self, maximum, inclusive[1])
        return ids

    def __iter__(self):
        return self.irange()

    def values(self):
        return map(self.get, self.irange())


@cython.final
@cython.no_gc
cdef class Ids:
    """Iterates over the ids at some indexes."""

    cdef Entries entries
    cdef size_t start, stop
    cdef bint is_reversed

    def __iter__(self):
        return self

    def __len__(self) -> int:
        return max(self.start, self.stop) - self.start

    def __next__(self):
        self.stop = min(self.stop, length(self.entries))
        if self.start >= self.stop:
            raise StopIteration
        if self.is_reversed:
            self.stop -= 1
            return _id_as_int(_id_of(element_at(self.entries, self.stop)))
        self.start += 1
        return _id_as_int(_id_of(element_at(self.entries, self.start - 1)))
