"""A sequence of byte strings in packed chunks: the elements of a list, and the entries of a stream.

A chunk is one block with up to 64 elements, each behind its size, so a short list is one block. The chunks are
listed in an array with room at both ends. Changing an end costs O(1), finding an index O(log n), and a change in
the middle renumbers the chunks on its shorter side. Copies share their blocks until one of them changes.
"""

cimport cython
from cpython.mem cimport PyMem_Free, PyMem_Malloc, PyMem_Realloc
from libc.stdint cimport int64_t, uint8_t, uint32_t
from libc.string cimport memcpy, memmove

from trio_dynomite.native.varints cimport Text, bytes_of, compare_texts, text_at, text_of, text_size, write_text

cdef enum:
    CHUNK_COUNT_MAX = 64
    CHUNK_SIZE_MAX = 4096  # unless it has only one element
    OBJECT_SIZE = 48
    PORTION_MAX = 256


cdef class Chunks:
    """The memory of a sequence."""

    def __dealloc__(self) -> None:
        _clear(self)

    def __len__(self) -> int:
        return length(self)

    @property
    def size(self) -> int:
        """About the bytes that it takes."""
        return OBJECT_SIZE + self.data_size + (self.before + 2 * self.used + self.after) * sizeof(Chunk)

    def copy(self):
        """Return another one with the same elements. It copies only the list of chunks."""
        cdef Chunks other = type(self)()
        cdef uint32_t at
        other.chunks = <Chunk*>PyMem_Malloc(self.used * sizeof(Chunk))
        if other.chunks == NULL:
            raise MemoryError
        for at in range(self.used):
            other.chunks[at] = self.chunks[at]
            _owners(self.chunks[at].data)[0] += 1
        other.used, other.data_size = self.used, self.data_size
        return other


cdef inline uint32_t* _owners(uint8_t* data) noexcept:
    return <uint32_t*>data - 1


cdef uint8_t* _new_block(size_t size) except NULL:
    cdef uint32_t* owners = <uint32_t*>PyMem_Malloc(sizeof(uint32_t) + size)
    if owners == NULL:
        raise MemoryError
    owners[0] = 1
    return <uint8_t*>(owners + 1)


cdef inline void _drop_block(uint8_t* data) noexcept:
    _owners(data)[0] -= 1
    if not _owners(data)[0]:
        PyMem_Free(_owners(data))


cdef inline int _own(Chunk* chunk) except -1:
    """Give a chunk a block that no copy shares."""
    cdef uint8_t* data
    if _owners(chunk.data)[0] > 1:
        data = _new_block(chunk.size)
        memcpy(data, chunk.data, chunk.size)
        _drop_block(chunk.data)
        chunk.data = data
    return 0


cdef inline bint _resize(Chunk* chunk, size_t size) noexcept:
    """Resize a block that no copy shares. Return False without memory."""
    cdef uint32_t* owners = <uint32_t*>PyMem_Realloc(_owners(chunk.data), sizeof(uint32_t) + size)
    if owners != NULL:
        chunk.data = <uint8_t*>(owners + 1)
    return owners != NULL


cdef void _clear(Chunks sequence) noexcept:
    cdef uint32_t at
    for at in range(sequence.used):
        _drop_block(sequence.chunks[at].data)
    if sequence.chunks != NULL:
        PyMem_Free(sequence.chunks - sequence.before)
    sequence.chunks = NULL
    sequence.data_size = sequence.used = sequence.before = sequence.after = 0


cdef uint32_t _chunk_of(Chunks sequence, size_t index) noexcept:
    """Return the number of the chunk with an index; behind the end, that of the last chunk."""
    cdef Chunk* chunks = sequence.chunks
    cdef int64_t wanted = chunks.start + <int64_t>index
    cdef uint32_t low = 0, high = sequence.used - 1, middle
    if index < chunks.count:
        return 0
    if wanted >= chunks[high].start:
        return high
    while low < high:
        middle = (low + high + 1) >> 1
        if chunks[middle].start <= wanted:
            low = middle
        else:
            high = middle - 1
    return low


cdef inline uint32_t _within(Chunks sequence, Chunk* chunk, size_t index) noexcept:
    return <uint32_t>(sequence.chunks.start + <int64_t>index - chunk.start)


cdef uint32_t _offset(Chunk* chunk, uint32_t skipped) noexcept:
    cdef const uint8_t* at = chunk.data
    cdef uint32_t _
    if skipped == chunk.count:
        return chunk.size
    for _ in range(skipped):
        at = text_at(at).data + text_at(at).size
    return <uint32_t>(at - chunk.data)


cdef Text element_at(Chunks sequence, size_t index) noexcept:
    """Return an existing element. It is valid until the sequence changes."""
    cdef Chunk* chunk = sequence.chunks + _chunk_of(sequence, index)
    return text_at(chunk.data + _offset(chunk, _within(sequence, chunk, index)))


cdef list elements_between(Chunks sequence, size_t start, size_t stop):
    """Return the elements start..stop-1, as far as they exist."""
    cdef list found = []
    cdef Text element
    cdef size_t _
    stop = min(stop, length(sequence))
    if start >= stop:
        return found
    cdef Chunk* chunk = sequence.chunks + _chunk_of(sequence, start)
    cdef const uint8_t* at = chunk.data + _offset(chunk, _within(sequence, chunk, start))
    for _ in range(stop - start):
        if at == chunk.data + chunk.size:
            chunk += 1
            at = chunk.data
        element = text_at(at)
        found.append(bytes_of(element))
        at = element.data + element.size
    return found


cdef bint _reserve(Chunks sequence, uint32_t spare) noexcept:
    """Move the chunks into an array with room for `spare` more at each end. Return False without memory."""
    cdef uint32_t after = spare if sequence.used else 0
    cdef Chunk* chunks = <Chunk*>PyMem_Malloc((<size_t>spare + sequence.used + after) * sizeof(Chunk))
    if chunks == NULL:
        return False
    if sequence.chunks != NULL:
        memcpy(chunks + spare, sequence.chunks, sequence.used * sizeof(Chunk))
        PyMem_Free(sequence.chunks - sequence.before)
    sequence.chunks, sequence.before, sequence.after = chunks + spare, spare, after
    return True


cdef Chunk* _open(Chunks sequence, uint32_t at, int64_t start, size_t size) except NULL:
    """Insert a chunk without elements, with a block of `size` bytes."""
    cdef bint is_front = 2 * at <= sequence.used
    cdef uint8_t* data = _new_block(size)
    cdef bint has_room = (sequence.before if is_front else sequence.after) > 0
    if not (has_room or _reserve(sequence, sequence.used // 4 + 1)):
        _drop_block(data)
        raise MemoryError
    if is_front:
        memmove(sequence.chunks - 1, sequence.chunks, at * sizeof(Chunk))
        sequence.chunks -= 1
        sequence.before -= 1
    else:
        memmove(sequence.chunks + at + 1, sequence.chunks + at, (sequence.used - at) * sizeof(Chunk))
        sequence.after -= 1
    sequence.used += 1
    sequence.chunks[at] = Chunk(data, start, 0, 0)
    return sequence.chunks + at


cdef void _close(Chunks sequence, uint32_t at) noexcept:
    """Remove a chunk without elements."""
    _drop_block(sequence.chunks[at].data)
    sequence.used -= 1
    if 2 * at <= sequence.used:
        memmove(sequence.chunks + 1, sequence.chunks, at * sizeof(Chunk))
        sequence.chunks += 1
        sequence.before += 1
    else:
        memmove(sequence.chunks + at, sequence.chunks + at + 1, (sequence.used - at) * sizeof(Chunk))
        sequence.after += 1
    if sequence.before + sequence.after > 4 * sequence.used + 8:
        _reserve(sequence, sequence.used // 4 + 1)


cdef void _renumber(Chunks sequence, uint32_t at, int change) noexcept:
    """Update the starts after a chunk has gained or lost an element."""
    cdef uint32_t other
    if 2 * at < sequence.used:
        for other in range(at + 1):
            sequence.chunks[other].start -= change
    else:
        for other in range(at + 1, sequence.used):
            sequence.chunks[other].start += change


cdef void _shrink(Chunk* chunk, uint32_t size) noexcept:
    chunk.size = size
    _resize(chunk, size)


cdef int _split(Chunks sequence, uint32_t at, uint32_t kept) except -1:
    _own(sequence.chunks + at)
    cdef Chunk whole = sequence.chunks[at]
    cdef uint32_t offset = _offset(&whole, kept)
    cdef Chunk* right = _open(sequence, at + 1, whole.start + kept, whole.size - offset)
    right.size, right.count = whole.size - offset, whole.count - kept
    memcpy(right.data, whole.data + offset, right.size)
    right[-1].count = kept
    _shrink(right - 1, offset)
    return 0


cdef inline bint _has_room(Chunk* chunk, size_t size) noexcept:
    return chunk.count < CHUNK_COUNT_MAX and chunk.size + size <= CHUNK_SIZE_MAX


cdef int insert_at(Chunks sequence, size_t index, Text element) except -1:
    """Insert an element before the one at `index`, which may be the length."""
    cdef size_t size = text_size(element.size)
    cdef uint32_t at = 0, within = 0
    cdef Chunk* chunk
    if size >> 32:
        raise OverflowError("an element of 4 GB")
    if not sequence.used:
        chunk = _open(sequence, 0, 0, size)
    else:
        at = _chunk_of(sequence, index - 1) if index else 0
        within = _within(sequence, sequence.chunks + at, index)
        if 0 < within < sequence.chunks[at].count and not _has_room(sequence.chunks + at, size):
            _split(sequence, at, within)
        chunk = sequence.chunks + at
        if within and not _has_room(chunk, size) and at + 1 < sequence.used and _has_room(chunk + 1, size):
            at, within, chunk = at + 1, 0, chunk + 1
        if _has_room(chunk, size):
            _own(chunk)
            if not _resize(chunk, chunk.size + size):
                raise MemoryError
        else:
            at += within > 0
            chunk, within = _open(sequence, at, chunk.start + within, size), 0
    cdef uint32_t offset = _offset(chunk, within)
    memmove(chunk.data + offset + size, chunk.data + offset, chunk.size - offset)
    write_text(chunk.data + offset, element)
    chunk.size += size
    chunk.count += 1
    sequence.data_size += size
    _renumber(sequence, at, 1)
    return 0


cdef int remove_at(Chunks sequence, size_t index) except -1:
    """Remove an existing element."""
    cdef uint32_t at = _chunk_of(sequence, index)
    cdef Chunk* chunk = sequence.chunks + at
    cdef uint32_t offset = _offset(chunk, _within(sequence, chunk, index))
    cdef uint32_t size = <uint32_t>text_size(text_at(chunk.data + offset).size)
    if chunk.count > 1:
        _own(chunk)
    sequence.data_size -= size
    chunk.count -= 1
    _renumber(sequence, at, -1)
    if chunk.count:
        memmove(chunk.data + offset, chunk.data + offset + size, chunk.size - offset - size)
        _shrink(chunk, chunk.size - size)
    else:
        _close(sequence, at)
    return 0


cdef size_t _checked(Chunks sequence, Py_ssize_t index) except? 0:
    cdef Py_ssize_t count = length(sequence)
    if not -count <= index < count:
        raise IndexError("sequence index out of range")
    return index + count if index < 0 else index


cdef bytes _take(Chunks sequence, Py_ssize_t index):
    cdef size_t at = _checked(sequence, index)
    cdef bytes element = bytes_of(element_at(sequence, at))
    remove_at(sequence, at)
    return element


@cython.final
cdef class Sequence(Chunks):
    """The part of a `deque` of byte strings that lists use."""

    def __getitem__(self, Py_ssize_t index) -> bytes:
        return bytes_of(element_at(self, _checked(self, index)))

    def __setitem__(self, Py_ssize_t index, element) -> None:
        cdef size_t at = _checked(self, index)
        insert_at(self, at + 1, text_of(element))
        remove_at(self, at)

    def __delitem__(self, Py_ssize_t index) -> None:
        remove_at(self, _checked(self, index))

    def __iter__(self):
        """Iterate in growing portions, because a search often ends early."""
        cdef size_t at = 0, count = 2
        while at < length(self):
            yield from elements_between(self, at, at + count)
            at, count = at + count, min(4 * count, <size_t>PORTION_MAX)

    def __reversed__(self):
        cdef size_t end = length(self), count = 2
        while end:
            count = min(count, end)
            yield from reversed(elements_between(self, end - count, end))
            end, count = end - count, min(4 * count, <size_t>PORTION_MAX)

    def slice(self, size_t start, size_t stop) -> list[bytes]:
        return elements_between(self, start, stop)

    def find(self, element, size_t most, bint backwards, size_t within) -> list[int]:
        """Return the indexes of the first `most` matches among the first `within` elements, from either end."""
        cdef Text wanted = text_of(element), one
        cdef size_t count = length(self), first, index
        cdef size_t start = count - min(within, count) if backwards else 0, stop = count if backwards else within
        cdef list found = []
        cdef Chunk* chunk
        cdef uint32_t number
        for number in range(self.used):
            chunk = self.chunks + (self.used - 1 - number if backwards else number)
            first, one = chunk.start - self.chunks.start, Text(chunk.data, 0)
            if <size_t>len(found) >= most or first >= stop or first + chunk.count <= start:
                break
            before = len(found)
            for index in range(first, first + chunk.count):
                one = text_at(one.data + one.size)
                if one.size == wanted.size and start <= index < stop and not compare_texts(one, wanted):
                    found.insert(before if backwards else len(found), index)
        return found[:most]

    def insert(self, Py_ssize_t index, element) -> None:
        cdef Py_ssize_t count = length(self)
        insert_at(self, max(0, index + count) if index < 0 else min(index, count), text_of(element))

    def extend(self, elements) -> None:
        for element in elements:
            insert_at(self, length(self), text_of(element))

    def extendleft(self, elements) -> None:
        for element in elements:
            insert_at(self, 0, text_of(element))

    def pop(self) -> bytes:
        return _take(self, -1)

    def popleft(self) -> bytes:
        return _take(self, 0)

    def clear(self) -> None:
        _clear(self)
