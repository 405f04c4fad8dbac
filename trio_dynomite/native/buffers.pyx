"""Growing buffers, and functions that encode and decode numbers and strings.

MessagePack values are written in their shortest form, as msgspec does, so that the core makes the same frames as
Python. The read functions decode data of peers. They return 1 if they have read a value. If another
type follows, or the value is incomplete, they return 0 and do not move.
"""

cimport cython
from cpython.buffer cimport PyBUF_SIMPLE, PyBuffer_Release, PyObject_GetBuffer
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.mem cimport PyMem_RawFree, PyMem_RawRealloc
from libc.stdint cimport int8_t, int16_t, int32_t, int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

cdef enum:
    LEAST_ROOM = 256
    DEEPEST = 64
    NIL = 0xC0
    BIN_8 = 0xC4
    FLOAT_64 = 0xCB
    UINT_8 = 0xCC
    INT_8 = 0xD0
    ARRAY_16 = 0xDC
    ARRAY_32 = 0xDD


cdef uint8_t* extend(Buffer* buffer, size_t size) except NULL:
    """Add `size` bytes to the buffer, and return where they begin. The caller must write them."""
    cdef size_t room = buffer.room
    cdef void* data
    if buffer.size + size > room or buffer.data == NULL:
        room = max(2 * room, buffer.size + size, LEAST_ROOM)
        data = PyMem_RawRealloc(buffer.data, room)
        if data == NULL:
            raise MemoryError
        buffer.data, buffer.room = <uint8_t*>data, room
    buffer.size += size
    return buffer.data + buffer.size - size


cdef int add(Buffer* buffer, const void* data, size_t size) except -1:
    """Append bytes."""
    if size:  # memcpy must not get NULL, even if the size is 0
        memcpy(extend(buffer, size), data, size)
    return 0


cdef void release(Buffer* buffer) noexcept nogil:
    """Free the memory of a buffer and empty it."""
    PyMem_RawFree(buffer.data)
    buffer[0] = Buffer(NULL, 0, 0)


cdef object as_bytes(Buffer* buffer):
    """Return the contents."""
    return PyBytes_FromStringAndSize(<char*>buffer.data, buffer.size)


# RESP, for clients

cdef int write_number(uint8_t* to, int64_t number) noexcept nogil:
    """Write a number as at most 20 decimal digits, and return how many."""
    cdef uint8_t[20] digits
    cdef int count = 0, size = 0
    cdef uint64_t left = <uint64_t>number
    if number < 0:
        to[0] = c"-"
        size = 1
        left = 0 - left
    while True:
        digits[count] = <uint8_t>(c"0" + left % 10)
        count += 1
        left //= 10
        if not left:
            break
    while count:
        count -= 1
        to[size] = digits[count]
        size += 1
    return size


cdef int _add_line(Buffer* buffer, uint8_t mark, int64_t number) except -1:
    cdef uint8_t[24] line
    cdef int size
    line[0] = mark
    size = 1 + write_number(&line[1], number)
    line[size], line[size + 1] = c"\r", c"\n"
    return add(buffer, line, size + 2)


cdef int add_bulk(Buffer* buffer, const uint8_t* value, size_t size) except -1:
    """Append a bulk string."""
    _add_line(buffer, c"$", <int64_t>size)
    cdef uint8_t* to = extend(buffer, size + 2)
    memcpy(to, value, size)
    to[size], to[size + 1] = c"\r", c"\n"
    return 0


cdef int add_array(Buffer* buffer, int64_t size) except -1:
    """Append the head of an array."""
    return _add_line(buffer, c"*", size)


cdef int add_integer(Buffer* buffer, int64_t number) except -1:
    """Append an integer reply."""
    return _add_line(buffer, c":", number)


cdef inline size_t _bulk_size(size_t size) noexcept nogil:
    """Return the encoded size of a bulk string with `size` bytes."""
    cdef size_t left = size, all_of_it = size + 6
    while left >= 10:
        left //= 10
        all_of_it += 1
    return all_of_it


def bulk_strings(list values not None) -> bytes:
    """Encode bulk strings, one after the other (`protocol/replies.py`)."""
    cdef size_t size = 0
    cdef bytes value
    for value in values:
        size += _bulk_size(PyBytes_GET_SIZE(value))
    cdef bytes reply = PyBytes_FromStringAndSize(NULL, size)
    cdef uint8_t* to = <uint8_t*>PyBytes_AS_STRING(reply)
    for value in values:
        size = PyBytes_GET_SIZE(value)
        to[0] = c"$"
        to += 1 + write_number(to + 1, <int64_t>size)
        to[0], to[1] = c"\r", c"\n"
        memcpy(to + 2, PyBytes_AS_STRING(value), size)
        to += 2 + size
        to[0], to[1] = c"\r", c"\n"
        to += 2
    return reply


# MessagePack, for peers

cdef inline int _pack(Buffer* buffer, uint8_t kind, uint64_t number, int size) except -1:
    """Append a type byte, and a number with `size` bytes in big-endian order."""
    cdef uint8_t* to = extend(buffer, 1 + size)
    to[0] = kind
    while size:
        to[size] = <uint8_t>number
        number >>= 8
        size -= 1
    return 0


cdef int pack_unsigned(Buffer* buffer, uint64_t number) except -1:
    """Append an unsigned number."""
    if number < 128:
        return _pack(buffer, <uint8_t>number, 0, 0)
    if number < 1 << 8:
        return _pack(buffer, UINT_8, number, 1)
    if number < 1 << 16:
        return _pack(buffer, UINT_8 + 1, number, 2)
    if number < <uint64_t>1 << 32:
        return _pack(buffer, UINT_8 + 2, number, 4)
    return _pack(buffer, UINT_8 + 3, number, 8)


cdef int pack_signed(Buffer* buffer, int64_t number) except -1:
    """Append a signed number."""
    if number >= 0:
        return pack_unsigned(buffer, <uint64_t>number)
    if number >= -32:
        return _pack(buffer, <uint8_t>number, 0, 0)
    if number >= -(1 << 7):
        return _pack(buffer, INT_8, <uint64_t>number, 1)
    if number >= -(1 << 15):
        return _pack(buffer, INT_8 + 1, <uint64_t>number, 2)
    if number >= -(<int64_t>1 << 31):
        return _pack(buffer, INT_8 + 2, <uint64_t>number, 4)
    return _pack(buffer, INT_8 + 3, <uint64_t>number, 8)


cdef int pack_double(Buffer* buffer, double number) except -1:
    """Append a float of 64 bits."""
    cdef uint64_t bits = 0
    memcpy(&bits, &number, 8)
    return _pack(buffer, FLOAT_64, bits, 8)


cdef int pack_bytes(Buffer* buffer, const uint8_t* value, size_t size) except -1:
    """Append bytes."""
    if size < 1 << 8:
        _pack(buffer, BIN_8, size, 1)
    elif size < 1 << 16:
        _pack(buffer, BIN_8 + 1, size, 2)
    else:
        _pack(buffer, BIN_8 + 2, size, 4)
    return add(buffer, value, size)


cdef int pack_array(Buffer* buffer, uint32_t size) except -1:
    """Append the head of an array."""
    if size < 16:
        return _pack(buffer, <uint8_t>(0x90 | size), 0, 0)
    if size < 1 << 16:
        return _pack(buffer, ARRAY_16, size, 2)
    return _pack(buffer, ARRAY_32, size, 4)


cdef int pack_stamp(Buffer* buffer, uint64_t clock, uint32_t node) except -1:
    """Append a timestamp as 12 bytes."""
    _pack(buffer, BIN_8, 12, 1)
    cdef uint8_t* to = extend(buffer, 12)
    cdef int at
    for at in range(8):
        to[at] = <uint8_t>(clock >> (56 - 8 * at))
    for at in range(4):
        to[8 + at] = <uint8_t>(node >> (24 - 8 * at))
    return 0


@cython.final
cdef class View:
    """Gives access to the bytes of an object, without copying, as long as the view exists.

    Cython's own memoryviews take longer to make, and would double the time to compile the core."""

    def __cinit__(self, body) -> None:
        PyObject_GetBuffer(body, &self.buffer, PyBUF_SIMPLE)
        self.data.at = <const uint8_t*>self.buffer.buf
        self.data.end = self.data.at + self.buffer.len

    def __dealloc__(self) -> None:
        PyBuffer_Release(&self.buffer)


cdef inline uint64_t _number(const uint8_t* at, int size) noexcept nogil:
    cdef uint64_t number = 0
    cdef int place
    for place in range(size):
        number = number << 8 | at[place]
    return number


cdef int read_unsigned(Packed* data, uint64_t* number) noexcept nogil:
    """Read an unsigned number."""
    cdef int size
    if data.at >= data.end:
        return 0
    cdef uint8_t mark = data.at[0]
    if mark < 128:
        number[0] = mark
        data.at += 1
        return 1
    if not UINT_8 <= mark <= UINT_8 + 3:
        return 0
    size = 1 << (mark - UINT_8)
    if data.end - data.at < 1 + size:
        return 0
    number[0] = _number(data.at + 1, size)
    data.at += 1 + size
    return 1


cdef int read_signed(Packed* data, int64_t* number) noexcept nogil:
    """Read a signed number of 64 bits."""
    cdef uint64_t value
    cdef const uint8_t* start = data.at
    cdef int size
    if read_unsigned(data, &value):
        if value >> 63:
            data.at = start
            return 0
        number[0] = <int64_t>value
        return 1
    if data.at >= data.end:
        return 0
    cdef uint8_t mark = data.at[0]
    if mark >= 0xE0:
        number[0] = <int8_t>mark
        data.at += 1
        return 1
    if not INT_8 <= mark <= INT_8 + 3:
        return 0
    size = 1 << (mark - INT_8)
    if data.end - data.at < 1 + size:
        return 0
    value = _number(data.at + 1, size)
    if size == 1:
        number[0] = <int8_t>value
    elif size == 2:
        number[0] = <int16_t>value
    elif size == 4:
        number[0] = <int32_t>value
    else:
        number[0] = <int64_t>value
    data.at += 1 + size
    return 1


cdef int read_double(Packed* data, double* number) noexcept nogil:
    """Read a float of 64 bits."""
    if data.end - data.at < 9 or data.at[0] != FLOAT_64:
        return 0
    cdef uint64_t bits = _number(data.at + 1, 8)
    memcpy(number, &bits, 8)
    data.at += 9
    return 1


cdef int read_bytes(Packed* data, const uint8_t** value, size_t* size) noexcept nogil:
    """Read bytes without copying them."""
    cdef int width
    cdef uint64_t length
    if data.at >= data.end or not BIN_8 <= data.at[0] <= BIN_8 + 2:
        return 0
    width = 1 << (data.at[0] - BIN_8)
    if data.end - data.at < 1 + width:
        return 0
    length = _number(data.at + 1, width)
    if <uint64_t>(data.end - data.at) < 1 + width + length:
        return 0
    value[0] = data.at + 1 + width
    size[0] = length
    data.at += 1 + width + length
    return 1


cdef int read_array(Packed* data, uint32_t* size) noexcept nogil:
    """Read the head of an array."""
    cdef int width
    if data.at >= data.end:
        return 0
    cdef uint8_t mark = data.at[0]
    if 0x90 <= mark <= 0x9F:
        size[0] = mark & 15
        data.at += 1
        return 1
    if mark != ARRAY_16 and mark != ARRAY_32:
        return 0
    width = 2 if mark == ARRAY_16 else 4
    if data.end - data.at < 1 + width:
        return 0
    size[0] = <uint32_t>_number(data.at + 1, width)
    data.at += 1 + width
    return 1


cdef int read_none(Packed* data) noexcept nogil:
    """Read a nil."""
    if data.at >= data.end or data.at[0] != NIL:
        return 0
    data.at += 1
    return 1


cdef int skip(Packed* data) noexcept nogil:
    """Skip one value of any type."""
    cdef const uint8_t* start = data.at
    if _skip(data, DEEPEST):
        return 1
    data.at = start
    return 0


cdef int _skip(Packed* data, int depth) noexcept nogil:
    cdef uint64_t size = 0, count = 0
    cdef uint8_t mark
    if not depth or data.at >= data.end:
        return 0
    mark = data.at[0]
    data.at += 1
    if mark < 0x80 or mark >= 0xE0 or mark == 0xC0 or mark == 0xC2 or mark == 0xC3:
        return 1
    if mark < 0x90:
        count = 2 * (mark & 15)
    elif mark < 0xA0:
        count = mark & 15
    elif mark < 0xC0:
        size = mark & 31
    elif 0xC4 <= mark <= 0xC6 or 0xD9 <= mark <= 0xDB:  # bytes; text
        if not _length(data, 1 << (mark - (0xC4 if mark < 0xC7 else 0xD9)), &size):
            return 0
    elif 0xC7 <= mark <= 0xC9:  # an extension, whose size does not include its type
        if not _length(data, 1 << (mark - 0xC7), &size):
            return 0
        size += 1
    elif mark == 0xCA or mark == 0xCB:
        size = 4 << (mark - 0xCA)
    elif 0xCC <= mark <= 0xD3:
        size = 1 << ((mark - 0xCC) & 3)
    elif 0xD4 <= mark <= 0xD8:
        size = 1 + (1 << (mark - 0xD4))
    elif mark >= 0xDC:
        if not _length(data, 2 << (mark & 1), &count):
            return 0
        if mark >= 0xDE:
            count *= 2
    else:
        return 0
    if <uint64_t>(data.end - data.at) < size:
        return 0
    data.at += size
    while count:
        if not _skip(data, depth - 1):
            return 0
        count -= 1
    return 1


cdef inline int _length(Packed* data, int width, uint64_t* length) noexcept nogil:
    if data.end - data.at < width:
        return 0
    length[0] = _number(data.at, width)
    data.at += width
    return 1
