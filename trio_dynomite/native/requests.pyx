"""Parse the requests of clients without copying them.

The core only parses the usual form of a request: a complete array of bulk strings, whose lengths have no
superfluous characters. It also waits for the rest of such a request. `server/requests.py` handles everything
else, including malformed requests.
"""

from cpython.list cimport PyList_New, PyList_SET_ITEM
from cpython.ref cimport Py_INCREF
from libc.stdint cimport uint8_t, uint32_t
from libc.string cimport memcmp

from trio_dynomite.native.buffers cimport Buffer, Packed, pack_array, pack_bytes, read_array, read_bytes


cdef inline const uint8_t* _read_length(
    const uint8_t* at, const uint8_t* end, uint8_t mark, size_t* length
) noexcept nogil:
    """Read a line with a length. Return where the next line begins, or NULL."""
    cdef size_t value = 0
    cdef const uint8_t* start
    if end - at < 4 or at[0] != mark:
        return NULL
    at += 1
    start = at
    while at < end and c"0" <= at[0] <= c"9":
        value = 10 * value + (at[0] - c"0")
        at += 1
        if at - start > 9:
            return NULL
    if at == start or (start[0] == c"0" and at - start > 1) or end - at < 2:
        return NULL
    if at[0] != c"\r" or at[1] != c"\n":
        return NULL
    length[0] = value
    return at + 2


cdef int read_request(const uint8_t* at, const uint8_t* end, Request* request) noexcept nogil:
    """Read the request at `at`. Return 0 if it does not have the usual form."""
    cdef size_t count = 0, size = 0, place
    at = _read_length(at, end, c"*", &count)
    if at == NULL or not 0 < count <= ARGUMENTS_MAX:
        return 0
    for place in range(count):
        at = _read_length(at, end, c"$", &size)
        if at == NULL or <size_t>(end - at) < size + 2:
            return 0
        request.args[place] = at
        request.sizes[place] = size
        at += size + 2
        if at[-2] != c"\r" or at[-1] != c"\n":
            return 0
    request.count = <int>count
    request.end = at
    return 1


def read_commands(bytes data not None, Py_ssize_t start, size_t most, size_t longest, list commands not None) -> int:
    """Append the requests from `start` on, while they have the usual form, and at most `most` arguments of at most
    `longest` bytes. Return where they end."""
    cdef const uint8_t* first = data
    cdef const uint8_t* end = first + len(data)
    cdef const uint8_t* at
    cdef size_t count = 0, size = 0
    cdef list args
    while 0 <= start < len(data):
        at = _read_length(first + start, end, c"*", &count)
        if at == NULL or not 0 < count <= most:
            return start
        args = []
        for _ in range(count):
            at = _read_length(at, end, c"$", &size)
            if at == NULL or size > longest or <size_t>(end - at) < size + 2 or memcmp(at + size, b"\r\n", 2):
                return start
            args.append(at[:size])
            at += size + 2
        commands.append(args)
        start = at - first
    return start


cdef size_t wanted_size(const uint8_t* start, const uint8_t* end, int most, size_t longest) noexcept nogil:
    """Return the size from which an incomplete request may be complete. Return 0 unless it has the usual form so
    far, with at most `most` arguments of at most `longest` bytes."""
    cdef size_t count = 0, size = 0
    cdef const uint8_t* at = _read_length(start, end, c"*", &count)
    cdef const uint8_t* value
    if at == NULL or not 0 < count <= <size_t>most:
        return 0
    for _ in range(count):
        value = _read_length(at, end, c"$", &size)
        if value == NULL:
            return end - start + 1 if _begins_length(at, end) else 0
        if size > longest:
            return 0
        if <size_t>(end - value) < size + 2:
            return value - start + size + 2
        at = value + size + 2
        if at[-2] != c"\r" or at[-1] != c"\n":
            return 0
    return 0


cdef bint _begins_length(const uint8_t* at, const uint8_t* end) noexcept nogil:
    """Whether all that is left may be the beginning of the line with an argument's length."""
    if at == end:
        return True
    if at[0] != c"$" or end - at > 10:
        return False
    at += 1
    while at < end and c"0" <= at[0] <= c"9":
        at += 1
    return at == end or (at + 1 == end and at[0] == c"\r")


cdef int read_packed(Packed* data, Request* request) noexcept nogil:
    """Read a request as nodes send it: an array of bytes. Return 0 if it is invalid or has too many
    arguments."""
    cdef uint32_t count = 0, at
    if not read_array(data, &count) or not 0 < count <= ARGUMENTS_MAX:
        return 0
    for at in range(count):
        if not read_bytes(data, &request.args[at], &request.sizes[at]):
            return 0
    request.count = <int>count
    return 1


cdef int pack_request(Buffer* buffer, Request* request) except -1:
    """Append a request as nodes send it."""
    cdef int at
    pack_array(buffer, request.count)
    for at in range(request.count):
        pack_bytes(buffer, request.args[at], request.sizes[at])
    return 0


cdef list arguments_of(Request* request):
    """Return the arguments as Python's functions take them."""
    cdef list args = PyList_New(request.count)
    cdef bytes word
    cdef int at
    for at in range(request.count):
        word = request.args[at][:request.sizes[at]]
        Py_INCREF(word)
        PyList_SET_ITEM(args, at, word)
    return args
