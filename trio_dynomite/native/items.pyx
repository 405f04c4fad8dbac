"""Parse the frequent requests of memcached's clients: get, set, mg and ms in their usual form.

They become the requests that `server/memcached/requests.py` makes of them. `protocol/memcached.py` reads all
others, and finds all mistakes.
"""

from libc.stdint cimport uint8_t, uint16_t, uint64_t
from libc.string cimport memchr, memcmp, memmove, memset, strlen

from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request

cdef enum:
    LINE_MAX = 2048  # of a line that is not complete
    KEY_MAX = 250
    OPAQUE_MAX = 32
    META_WORDS_MAX = 19
    PLACES = 2 * ARGUMENTS_MAX  # of the table that finds a repeated key
    SPARE = 63  # what memcached counts for an item with client flags, beside its key and value


cdef Item read_item(
    const uint8_t* at, const uint8_t* end, bytes item_max, Request* request, size_t* wanted
) noexcept:
    """Read the request at `at`. `item_max` is `limits.item_size` in digits. If the request is only incomplete,
    `wanted` is the size from which it may be complete; else 0."""
    cdef const uint8_t* stop
    cdef bint is_classic = end - at > 4 and not (memcmp(at, b"get ", 4) and memcmp(at, b"set ", 4))
    wanted[0] = 0
    if not is_classic and not (end - at > 3 and not (memcmp(at, b"mg ", 3) and memcmp(at, b"ms ", 3))):
        return OTHER
    stop = <const uint8_t*>memchr(at, c"\n", end - at)
    if stop == NULL:
        wanted[0] = end - at + 1 if end - at <= LINE_MAX else 0
        return OTHER
    if stop[-1] != c"\r" or not _split(at, stop - 1, request) or request.sizes[1] > KEY_MAX:
        return OTHER
    request.end = stop + 1
    if at[0] == c"g":
        return _get(request)
    if is_classic:
        return _set(request, at, end, item_max, wanted)
    if request.count > META_WORDS_MAX:
        return OTHER
    if at[1] == c"s":
        return _meta_set(request, at, end, item_max, wanted)
    _put(request, 0, b"\0mg", 3)
    return META_GET if _has_flags(request, 2, b"kstcfvhulq", b"") else OTHER


cdef bint _split(const uint8_t* at, const uint8_t* end, Request* request) noexcept nogil:
    """Split a line that has single spaces between its words, and no control characters."""
    cdef const uint8_t* start
    request.count = 0
    while at <= end:
        start = at
        while at[0] > 32:
            at += 1
        if at == start or (at < end and at[0] != c" ") or request.count == ARGUMENTS_MAX - 1:
            return False
        _put(request, request.count, start, at - start)
        request.count += 1
        at += 1
    return True


cdef inline void _put(Request* request, int at, const uint8_t* word, size_t size) noexcept nogil:
    request.args[at], request.sizes[at] = word, size


cdef long _number(const uint8_t* word, size_t size) noexcept nogil:
    """Read a number of up to nine digits in its normal form; -1 for any other word."""
    cdef long number = 0
    cdef size_t at
    if not 0 < size < 10 or (word[0] == c"0" and size > 1):
        return -1
    for at in range(size):
        if not c"0" <= word[at] <= c"9":
            return -1
        number = 10 * number + (word[at] - c"0")
    return number


cdef Item _get(Request* request) noexcept nogil:
    cdef int at
    for at in range(2, request.count):
        if request.sizes[at] > KEY_MAX:
            return OTHER
    if request.count > 2 and _repeats_key(request):
        return OTHER  # Python counts what the reply repeats
    _put(request, 0, b"\0get", 4)
    _put(request, request.count, b"END\r\n", 5)
    request.count += 1
    return ONE if request.count == 3 else SEVERAL


cdef bint _repeats_key(Request* request) noexcept nogil:
    """Whether a get names a key twice."""
    cdef uint16_t[PLACES] found
    cdef size_t place, size, byte
    cdef int at, other
    memset(found, 0, sizeof(found))
    for at in range(1, request.count):
        place, size = 0, request.sizes[at]
        for byte in range(size):
            place = 31 * place + request.args[at][byte]
        other = found[place % PLACES]
        while other:
            if request.sizes[other] == size and not memcmp(request.args[other], request.args[at], size):
                return True
            place += 1
            other = found[place % PLACES]
        found[place % PLACES] = <uint16_t>at
    return False


cdef Item _set(
    Request* request, const uint8_t* start, const uint8_t* end, bytes item_max, size_t* wanted
) noexcept:
    """set key flags exptime size [noreply] becomes: key, value, flags, exptime."""
    cdef bint is_unheard = request.count == 6 and request.sizes[5] == 7 and not memcmp(request.args[5], b"noreply", 7)
    cdef long size
    if request.count != 5 + is_unheard:
        return OTHER
    if _number(request.args[2], request.sizes[2]) < 0 or _number(request.args[3], request.sizes[3]) < 0:
        return OTHER
    size = _number(request.args[4], request.sizes[4])
    _put(request, 0, b"\0set", 4)
    _put(request, 4, request.args[3], request.sizes[3])
    _put(request, 3, request.args[2], request.sizes[2])
    request.count = 5
    if not _take_value(request, size, start, end, item_max, wanted):
        return OTHER
    return UNHEARD if is_unheard else ONE


cdef Item _meta_set(
    Request* request, const uint8_t* start, const uint8_t* end, bytes item_max, size_t* wanted
) noexcept:
    """ms key size flags… becomes: key, value, the limit of an item, flags…"""
    if request.count < 3 or not _has_flags(request, 3, b"kcqI", b"TFC"):
        return OTHER
    cdef long size = _number(request.args[2], request.sizes[2])
    memmove(&request.args[4], &request.args[3], (request.count - 3) * sizeof(const uint8_t*))
    memmove(&request.sizes[4], &request.sizes[3], (request.count - 3) * sizeof(size_t))
    request.count += 1
    _put(request, 0, b"\0ms", 3)
    _put(request, 3, item_max, len(item_max))
    return ONE if _take_value(request, size, start, end, item_max, wanted) else OTHER


cdef bint _take_value(
    Request* request, long size, const uint8_t* start, const uint8_t* end, bytes item_max, size_t* wanted
) noexcept:
    """Make the data behind the line the request's second argument."""
    if size < 0 or size + <long>request.sizes[1] + SPARE > _number(item_max, len(item_max)):
        return False
    if end - request.end < size + 2:
        wanted[0] = request.end - start + size + 2
        return False
    _put(request, 2, request.end, size)
    request.end += size + 2
    return request.end[-2] == c"\r" and request.end[-1] == c"\n"


cdef bint _has_flags(Request* request, int first, const char* plain, const char* numbered) noexcept nogil:
    """Whether each word from `first` on is another flag: a plain one, one with a number, or an opaque."""
    cdef uint64_t seen = 0, bit
    cdef const uint8_t* word
    cdef size_t size
    cdef int at
    for at in range(first, request.count):
        word, size = request.args[at], request.sizes[at]
        bit = 1ULL << (word[0] & 63)
        if seen & bit or not (
            (word[0] == c"O" and size <= OPAQUE_MAX)
            or (size == 1 and memchr(plain, word[0], strlen(plain)) != NULL)
            or (memchr(numbered, word[0], strlen(numbered)) != NULL and _number(word + 1, size - 1) >= 0)
        ):
            return False
        seen |= bit
    return True
