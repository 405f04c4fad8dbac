"""The entries of a stream, packed into a sequence (`sequence.pyx`) in the order of their ids.

An entry is its id in 16 bytes, and its fields and values, each behind its size. A pending entry is a
`Delivery` and the name of its consumer.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

from trio_dynomite.data.entry_id import ID_MAX

from trio_dynomite.native.buffers cimport Buffer, Packed, pack_bytes, read_bytes
from trio_dynomite.native.integers cimport big_endian, halves_of_int, int_of_halves
from trio_dynomite.native.sequence cimport Chunk, Chunks, element_at, insert_at, length, remove_at
from trio_dynomite.native.varints cimport Text, bytes_of, text_at, text_of, text_size, write_text

cdef enum:
    CONVERTED_MAX = 10_000  # more pending entries stay in Python's containers, since copying them would be a pause

cdef struct Delivery:
    Id entry_id
    int64_t time_ms
    uint64_t count


cdef Id id_from_int(object number) except *:
    cdef Id entry_id
    halves_of_int(number, &entry_id.milliseconds, &entry_id.sequence)
    return entry_id


cdef object id_as_int(Id entry_id):
    return int_of_halves(entry_id.milliseconds, entry_id.sequence)


cdef inline Id _swapped(Id entry_id) noexcept:
    return Id(big_endian(entry_id.milliseconds), big_endian(entry_id.sequence))


cdef bytes id_as_bytes(Id entry_id):
    """Encode an id as operations have it."""
    entry_id = _swapped(entry_id)
    return (<char*>&entry_id)[:sizeof(Id)]


cdef int pack_id(Buffer* out, Id entry_id) except -1:
    entry_id = _swapped(entry_id)
    return pack_bytes(out, <uint8_t*>&entry_id, sizeof(Id))


cdef bint read_id(Packed* data, Id* entry_id) noexcept:
    cdef Text text
    if not read_bytes(data, &text.data, &text.size) or text.size != sizeof(Id):
        return False
    entry_id[0] = _swapped(id_of(text))
    return True


cdef tuple _fields_of(Text entry):
    cdef const uint8_t* at = entry.data + sizeof(Id)
    cdef list fields = []
    cdef Text field
    while at < entry.data + entry.size:
        field = text_at(at)
        fields.append(bytes_of(field))
        at = field.data + field.size
    return tuple(fields)


cdef size_t count_texts(Text entry) noexcept:
    cdef const uint8_t* at = entry.data + sizeof(Id)
    cdef size_t count = 0
    while at < entry.data + entry.size:
        at = text_at(at).data + text_at(at).size
        count += 1
    return count


cdef size_t search(Chunks entries, Id wanted, Text* found) noexcept:
    """Return how many entries have a lower id. `found` is the entry with this id, or has no data."""
    cdef uint32_t low = 0, high = entries.used, middle, within
    found[0] = Text(NULL, 0)
    while low < high:
        middle = (low + high) >> 1
        if is_lower(wanted, id_of(text_at(entries.chunks[middle].data))):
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
        if not is_lower(id_of(entry), wanted):
            if not is_lower(wanted, id_of(entry)):
                found[0] = entry
            return first + within
        at = entry.data + entry.size
    return first + chunk.count


cdef size_t _count_below(Chunks entries, object bound, bint or_at) except? 0:
    cdef Text found
    if bound < 0 or bound > ID_MAX:
        return 0 if bound < 0 else length(entries)
    cdef size_t count = search(entries, id_from_int(bound), &found)
    return count + (or_at and found.data != NULL)


cdef Text _entry_at(Chunks entries, Py_ssize_t index) except *:
    cdef Py_ssize_t count = length(entries)
    if not -count <= index < count:
        raise IndexError("no such entry")
    return element_at(entries, index + count if index < 0 else index)


cdef int _remove(Entries entries, size_t index, Text entry) except -1:
    entries.text_count -= count_texts(entry)
    return remove_at(entries, index)


cdef class ById(Chunks):
    """Elements that begin with their ids."""

    def __contains__(self, entry_id) -> bool:
        cdef Text found
        search(self, id_from_int(entry_id), &found)
        return found.data != NULL

    def irange(self, minimum=None, maximum=None, inclusive=(True, True), bint reverse=False):
        cdef Ids ids = Ids.__new__(Ids)
        ids.entries, ids.is_reversed = self, reverse
        ids.start = 0 if minimum is None else _count_below(self, minimum, not inclusive[0])
        ids.stop = length(self) if maximum is None else _count_below(self, maximum, inclusive[1])
        return ids

    def __iter__(self):
        return self.irange()


@cython.final
cdef class Entries(ById):
    """The part of a `SortedDict` that `StreamBody.entries` needs."""

    def get(self, entry_id, default=None):
        cdef Text found
        search(self, id_from_int(entry_id), &found)
        return default if found.data == NULL else _fields_of(found)

    def __setitem__(self, number, tuple fields not None) -> None:
        cdef Id entry_id = id_from_int(number)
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
        cdef size_t index = search(self, entry_id, &found)
        insert_at(self, index, text_of(entry))
        self.text_count += len(fields)
        if found.data != NULL:
            _remove(self, index + 1, element_at(self, index + 1))

    def __delitem__(self, entry_id) -> None:
        cdef Text found
        cdef size_t index = search(self, id_from_int(entry_id), &found)
        if found.data == NULL:
            raise KeyError(entry_id)
        _remove(self, index, found)

    def peekitem(self, Py_ssize_t index) -> tuple:
        cdef Text entry = _entry_at(self, index)
        return id_as_int(id_of(entry)), _fields_of(entry)

    def values(self):
        return map(self.get, self.irange())

    def items(self) -> list:
        cdef list items = []
        cdef const uint8_t* at
        cdef Text entry
        cdef uint32_t index, _
        for index in range(self.used):
            at = self.chunks[index].data
            for _ in range(self.chunks[index].count):
                entry = text_at(at)
                items.append((id_as_int(id_of(entry)), _fields_of(entry)))
                at = entry.data + entry.size
        return items


@cython.final
@cython.no_gc
cdef class Ids:
    """Iterates over the ids at some indexes."""

    cdef ById entries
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
            return id_as_int(id_of(element_at(self.entries, self.stop)))
        self.start += 1
        return id_as_int(id_of(element_at(self.entries, self.start - 1)))


# Pending entries

cdef Text consumer_in(Text entry) noexcept:
    return Text(entry.data + sizeof(Delivery), entry.size - sizeof(Delivery))


cdef tuple state_in(Text entry):
    """Return a `stream_groups.Pending`."""
    cdef Delivery delivery
    memcpy(&delivery, entry.data, sizeof(Delivery))
    return bytes_of(consumer_in(entry)), delivery.time_ms, delivery.count


cdef int put_pending(Pending pending, Id entry_id, Text consumer, int64_t time_ms, uint64_t count) except -1:
    cdef Delivery delivery = Delivery(entry_id, time_ms, count)
    cdef Text found
    entry = PyBytes_FromStringAndSize(NULL, sizeof(Delivery) + consumer.size)
    memcpy(PyBytes_AS_STRING(entry), &delivery, sizeof(Delivery))
    if consumer.size:
        memcpy(PyBytes_AS_STRING(entry) + sizeof(Delivery), consumer.data, consumer.size)
    cdef size_t index = search(pending, entry_id, &found)
    insert_at(pending, index, text_of(entry))
    return 0 if found.data == NULL else remove_at(pending, index + 1)


cdef int drop_id(Pending pending, Id entry_id) except -1:
    cdef Text found
    cdef size_t index = search(pending, entry_id, &found)
    if found.data == NULL:
        raise KeyError(id_as_int(entry_id))
    return remove_at(pending, index)


cdef Pending pending_of(object owner):
    """Return the pending entries of a group or a consumer, which are native from now on; None if too many."""
    old = owner.pending
    if type(old) is Pending:
        return <Pending>old
    if len(old) > CONVERTED_MAX:
        return None
    new = Pending()
    for entry_id in old:
        new[entry_id] = old[entry_id] if isinstance(old, dict) else (b"", 0, 0)
    owner.pending = new
    return new


@cython.final
cdef class Pending(ById):
    """The part of a `SortedDict` that `Group.pending` needs, and that of a `SortedList` for a consumer."""

    def get(self, entry_id, default=None):
        cdef Text found
        search(self, id_from_int(entry_id), &found)
        return default if found.data == NULL else state_in(found)

    def __getitem__(self, entry_id) -> tuple:
        state = self.get(entry_id)
        if state is None:
            raise KeyError(entry_id)
        return state

    def __setitem__(self, entry_id, state) -> None:
        put_pending(self, id_from_int(entry_id), text_of(state[0]), state[1], state[2])

    def __delitem__(self, entry_id) -> None:
        drop_id(self, id_from_int(entry_id))

    def pop(self, entry_id, default):
        state = self.get(entry_id)
        if state is None:
            return default
        del self[entry_id]
        return state

    def add(self, entry_id) -> None:
        put_pending(self, id_from_int(entry_id), Text(NULL, 0), 0, 0)

    def remove(self, entry_id) -> None:
        del self[entry_id]

    def items(self):
        return zip(self, map(self.get, self))

    def peekitem(self, Py_ssize_t index) -> tuple:
        cdef Text entry = _entry_at(self, index)
        return id_as_int(id_of(entry)), state_in(entry)
