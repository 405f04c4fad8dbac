"""The native functions of commands. Each writes its reply to `out` and returns 1. If it cannot handle the
request, it changes nothing and returns 0, and the command's Python function runs. A command with several keys runs
for each of them, and must not return 0 for a key that is absent or a string if it writes.

They implement the frequent cases of `commands/strings/`, `commands/keys/` and related modules. To add a
command, write its function and add a row to the table below. `tests/conformance/test_native.py` compares it
with the Python code.
"""

from libc.stdint cimport INT64_MAX, INT64_MIN, int64_t, uint8_t
from libc.string cimport memcmp
from libc.string cimport strlen as length_of

from trio_dynomite.data.stamp import CLOCKS_MS

from trio_dynomite.native.buffers cimport Buffer, add, add_bulk, add_integer, write_number
from trio_dynomite.native.keyspace cimport GENERIC, STRING, Keyspace, is_live, parse_number, total_of
from trio_dynomite.native.records cimport IS_COUNTED, IS_OBJECT, Count, Entry, count_of, date_of, value_of
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request

cdef int64_t _CLOCKS_MS = CLOCKS_MS
cdef int64_t MONTH_S = 30 * 24 * 3600
"""For memcached, a larger number is a date."""


cdef inline int _find(Keyspace ks, int slot, Request* request, Entry** entry) except -1:
    """Find the live string at the request's key; `entry` is NULL if there is none. Return 0 if the key has
    another type."""
    cdef Entry* found = ks.table.find(slot, request.args[1], request.sizes[1])
    if found != NULL and found.form & IS_OBJECT:
        return 0
    entry[0] = found if is_live(found, ks.now_ms) else NULL
    return 1


cdef inline int _count_read(Keyspace ks, Entry* entry) noexcept nogil:
    """Count the read of a key for INFO."""
    if entry == NULL:
        ks.misses += 1
    else:
        ks.hits += 1
    return 1


cdef inline int _count_use(Keyspace ks, Entry* entry) except -1:
    """Count a read of a key's value, also for eviction."""
    if ks.usage is not None and entry != NULL:
        ks.usage.was_read(entry, ks.now_ms)
    return _count_read(ks, entry)


cdef inline int _event(Keyspace ks, int event_class, str name, Request* request) except -1:
    return ks.event(event_class, name, request.args[1], request.sizes[1])


cdef int _add_value(Entry* entry, Buffer* out, int resp) except -1:
    """Write a string as reply. Return 0 if the core cannot compute its value."""
    cdef int64_t total
    cdef uint8_t[20] digits
    cdef Count count
    if entry == NULL:
        add_null(out, resp)
        return 1
    if entry.form & IS_COUNTED:
        count = count_of(entry)
        if count.clock or count.node:  # else these are client flags, and no counter
            if not total_of(entry, &total):
                return 0
            add_bulk(out, digits, write_number(digits, total))
            return 1
    add_bulk(out, value_of(entry), entry.value_size)
    return 1


cdef int get(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    return _find(ks, slot, request, &entry) and _add_value(entry, out, resp) and _count_use(ks, entry)


cdef int strlen(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    if not _find(ks, slot, request, &entry) or (entry != NULL and entry.form & IS_COUNTED):
        return 0
    add_integer(out, 0 if entry == NULL else entry.value_size)
    return _count_use(ks, entry)


cdef int exists(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    if not _find(ks, slot, request, &entry):
        return 0
    add_integer(out, entry != NULL)
    return _count_read(ks, entry)


cdef int type_(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    if not _find(ks, slot, request, &entry):
        return 0
    if entry == NULL:
        add(out, b"+none\r\n", 7)
    else:
        add(out, b"+string\r\n", 9)
    return _count_read(ks, entry)


# Writes

cdef struct Options:
    bint answers_old
    bint keeps
    int condition  # 1: NX, 2: XX
    int64_t expires_ms


cdef int _expires_ms(
    const uint8_t* amount, size_t size, int64_t unit_ms, int64_t from_ms, int64_t now_ms, int64_t* expires_ms
) noexcept nogil:
    """Compute an expiry time. Return 0 if it has passed or is invalid."""
    cdef int64_t number
    if not parse_number(amount, size, &number) or not 0 < number <= (INT64_MAX - from_ms) // unit_ms:
        return 0
    expires_ms[0] = number * unit_ms + from_ms
    return expires_ms[0] > now_ms


cdef int _read_lifetime(Request* request, int at, int64_t now_ms, int64_t* expires_ms) noexcept nogil:
    """Read EX, PX, EXAT or PXAT at index `at`, with its number."""
    cdef const uint8_t* word = request.args[at]
    cdef size_t size = request.sizes[at]
    cdef int64_t unit_ms, from_ms
    if at + 1 >= request.count:
        return 0
    if is_word(word, size, b"ex"):
        unit_ms, from_ms = 1000, now_ms
    elif is_word(word, size, b"px"):
        unit_ms, from_ms = 1, now_ms
    elif is_word(word, size, b"exat"):
        unit_ms, from_ms = 1000, 0
    elif is_word(word, size, b"pxat"):
        unit_ms, from_ms = 1, 0
    else:
        return 0
    return _expires_ms(request.args[at + 1], request.sizes[at + 1], unit_ms, from_ms, now_ms, expires_ms)


cdef int _read_options(Request* request, int64_t now_ms, Options* options) noexcept nogil:
    """Read the options of SET, each at most once."""
    cdef int at = 3
    cdef const uint8_t* word
    cdef size_t size
    options[0] = Options(False, False, 0, 0)
    while at < request.count:
        word, size = request.args[at], request.sizes[at]
        if is_word(word, size, b"nx") and not options.condition:
            options.condition = 1
        elif is_word(word, size, b"xx") and not options.condition:
            options.condition = 2
        elif is_word(word, size, b"get") and not options.answers_old:
            options.answers_old = True
        elif options.keeps or options.expires_ms:
            return 0
        elif is_word(word, size, b"keepttl"):
            options.keeps = True
        elif _read_lifetime(request, at, now_ms, &options.expires_ms):
            at += 1
        else:
            return 0
        at += 1
    return 1


cdef inline bint _begins_counter(Request* request) noexcept nogil:
    """Whether `strings.create` makes a counter of the value."""
    return request.sizes[2] == 1 and request.args[2][0] == c"0"


cdef int set_(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Options options
    cdef Entry* entry
    cdef bint is_done
    if request.count > 3:
        if not _read_options(request, ks.now_ms, &options) or not _find(ks, slot, request, &entry):
            return 0
        is_done = not options.condition or (entry == NULL) == (options.condition == 1)
        if is_done and options.condition == 1 and _begins_counter(request):
            return 0
        if options.answers_old:
            if not _add_value(entry, out, resp):
                return 0
            _count_read(ks, entry)
        elif not is_done:
            add_null(out, resp)
        if not is_done:
            return 1
        if options.keeps and entry != NULL:
            options.expires_ms = date_of(entry).expires_ms
        _put(ks, slot, request, 2, options.expires_ms)
        if options.expires_ms and not options.keeps:
            _event(ks, GENERIC, "expire", request)
        if options.answers_old:
            return 1
    else:
        _put(ks, slot, request, 2, 0)
    add(out, b"+OK\r\n", 5)
    return 1


cdef inline int _put(Keyspace ks, int slot, Request* request, int at, int64_t expires_ms) except -1:
    ks.put(slot, request.args[1], request.sizes[1], request.args[at], request.sizes[at], expires_ms)
    return _event(ks, STRING, "set", request)


cdef int set_item(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    """memcached's set, without client flags: key, value, flags, seconds."""
    cdef int64_t seconds = 0
    if request.count != 5 or request.sizes[3] != 1 or request.args[3][0] != c"0":
        return 0
    if not parse_number(request.args[4], request.sizes[4], &seconds) or not 0 <= seconds <= MONTH_S:
        return 0
    _put(ks, slot, request, 2, ks.now_ms + 1000 * seconds if seconds else 0)
    if seconds:
        _event(ks, GENERIC, "expire", request)
    add(out, b"STORED\r\n", 8)
    return 1


cdef int setnx(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    if not _find(ks, slot, request, &entry) or (entry == NULL and _begins_counter(request)):
        return 0
    if entry == NULL:
        _put(ks, slot, request, 2, 0)
    add_integer(out, entry == NULL)
    return 1


cdef int _set_until(Keyspace ks, int slot, Request* request, int64_t unit_ms, Buffer* out) except -1:
    cdef int64_t expires_ms
    if not _expires_ms(request.args[2], request.sizes[2], unit_ms, ks.now_ms, ks.now_ms, &expires_ms):
        return 0
    _put(ks, slot, request, 3, expires_ms)
    _event(ks, GENERIC, "expire", request)
    add(out, b"+OK\r\n", 5)
    return 1


cdef int setex(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _set_until(ks, slot, request, 1000, out)


cdef int psetex(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _set_until(ks, slot, request, 1, out)


cdef int getset(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    if not _find(ks, slot, request, &entry) or not _add_value(entry, out, resp):
        return 0
    _count_read(ks, entry)
    _put(ks, slot, request, 2, 0)
    return 1


cdef int getdel(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    if not _find(ks, slot, request, &entry) or not _add_value(entry, out, resp):
        return 0
    _count_read(ks, entry)
    _delete(ks, slot, request)
    return 1


cdef int getex(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    cdef int64_t expires_ms = 0
    cdef bint persists = request.count == 3 and is_word(request.args[2], request.sizes[2], b"persist")
    if request.count == 4 and not _read_lifetime(request, 2, ks.now_ms, &expires_ms):
        return 0
    if request.count == 3 and not persists:
        return 0
    if not _find(ks, slot, request, &entry) or not _add_value(entry, out, resp):
        return 0
    _count_use(ks, entry)
    if entry != NULL and (expires_ms or (persists and date_of(entry).expires_ms)):
        _move_expiry(ks, slot, request, entry, expires_ms)
    return 1


cdef int _delete(Keyspace ks, int slot, Request* request) except -1:
    """Delete a string, and return whether it existed. One that has just expired is deleted, too, since it may
    still exist by another node's clock."""
    cdef Entry* entry = ks.table.find(slot, request.args[1], request.sizes[1])
    cdef bint is_there = is_live(entry, ks.now_ms)
    cdef int64_t expires_ms = 0 if entry == NULL else date_of(entry).expires_ms
    if is_there or (0 < expires_ms <= ks.now_ms and ks.now_ms - expires_ms < _CLOCKS_MS):
        ks.put(slot, request.args[1], request.sizes[1], NULL, 0, 0)
    if is_there:
        _event(ks, GENERIC, "del", request)
    return is_there


cdef int delete(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    if not _find(ks, slot, request, &entry):
        return 0
    add_integer(out, _delete(ks, slot, request))
    return 1


cdef int append(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    cdef size_t size = request.sizes[2]
    if not _find(ks, slot, request, &entry):
        return 0
    if entry != NULL:
        size += entry.value_size
        if entry.form & IS_COUNTED or size > ks.string_max:
            return 0
    if not ks.patch(slot, request.args[1], request.sizes[1], entry, request.args[2], request.sizes[2]):
        return 0
    _event(ks, STRING, "append", request)
    add_integer(out, <int64_t>size)
    return 1


cdef int _count(Keyspace ks, int slot, Request* request, int64_t delta, Buffer* out) except -1:
    cdef int64_t number
    if not ks.count(slot, request.args[1], request.sizes[1], delta, &number):
        return 0
    _event(ks, STRING, "incrby", request)
    add_integer(out, number)
    return 1


cdef int incr(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _count(ks, slot, request, 1, out)


cdef int decr(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _count(ks, slot, request, -1, out)


cdef int incrby(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef int64_t delta
    return parse_number(request.args[2], request.sizes[2], &delta) and _count(ks, slot, request, delta, out)


cdef int decrby(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef int64_t delta
    if not parse_number(request.args[2], request.sizes[2], &delta) or delta == INT64_MIN:
        return 0
    return _count(ks, slot, request, -delta, out)


# Expiry times

cdef int _move_expiry(Keyspace ks, int slot, Request* request, Entry* entry, int64_t expires_ms) except -1:
    ks.expire(slot, request.args[1], request.sizes[1], entry, expires_ms)
    return _event(ks, GENERIC, "expire" if expires_ms else "persist", request)


cdef int _time_left(
    Keyspace ks, int slot, Request* request, int64_t from_ms, int64_t unit_ms, Buffer* out
) except -1:
    cdef Entry* entry
    cdef int64_t expires_ms
    if not _find(ks, slot, request, &entry):
        return 0
    _count_read(ks, entry)
    if entry == NULL:
        add_integer(out, -2)
        return 1
    expires_ms = date_of(entry).expires_ms
    add_integer(out, (max(expires_ms - from_ms, 0) + unit_ms // 2) // unit_ms if expires_ms else -1)
    return 1


cdef int ttl(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _time_left(ks, slot, request, ks.now_ms, 1000, out)


cdef int pttl(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _time_left(ks, slot, request, ks.now_ms, 1, out)


cdef int _expire(
    Keyspace ks, int slot, Request* request, int64_t unit_ms, int64_t from_ms, Buffer* out
) except -1:
    cdef Entry* entry
    cdef int64_t expires_ms
    if not _expires_ms(request.args[2], request.sizes[2], unit_ms, from_ms, ks.now_ms, &expires_ms):
        return 0
    if not _find(ks, slot, request, &entry):
        return 0
    if entry != NULL:
        _move_expiry(ks, slot, request, entry, expires_ms)
    add_integer(out, entry != NULL)
    return 1


cdef int expire(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _expire(ks, slot, request, 1000, ks.now_ms, out)


cdef int pexpire(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _expire(ks, slot, request, 1, ks.now_ms, out)


cdef int expireat(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _expire(ks, slot, request, 1000, 0, out)


cdef int pexpireat(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _expire(ks, slot, request, 1, 0, out)


cdef int persist(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Entry* entry
    cdef bint has_expiry
    if not _find(ks, slot, request, &entry):
        return 0
    has_expiry = entry != NULL and date_of(entry).expires_ms != 0
    if has_expiry:
        _move_expiry(ks, slot, request, entry, 0)
    add_integer(out, has_expiry)
    return 1


cdef Native[28] _natives
_natives[:] = [
    Native(b"get", 2, get),
    Native(b"set", 64, set_),
    Native(b"mget", ARGUMENTS_MAX, get),
    Native(b"mset", ARGUMENTS_MAX, set_),
    Native(b"incr", 2, incr),
    Native(b"del", ARGUMENTS_MAX, delete),
    Native(b"exists", ARGUMENTS_MAX, exists),
    Native(b"expire", 3, expire),
    Native(b"ttl", 2, ttl),
    Native(b"decr", 2, decr),
    Native(b"incrby", 3, incrby),
    Native(b"decrby", 3, decrby),
    Native(b"setex", 4, setex),
    Native(b"setnx", 3, setnx),
    Native(b"psetex", 4, psetex),
    Native(b"getset", 3, getset),
    Native(b"getdel", 2, getdel),
    Native(b"getex", 4, getex),
    Native(b"unlink", ARGUMENTS_MAX, delete),
    Native(b"append", 3, append),
    Native(b"strlen", 2, strlen),
    Native(b"type", 2, type_),
    Native(b"pttl", 2, pttl),
    Native(b"pexpire", 3, pexpire),
    Native(b"expireat", 3, expireat),
    Native(b"pexpireat", 3, pexpireat),
    Native(b"persist", 2, persist),
    Native(b"\0set", 5, set_item),
]


cdef Native* find_native(Native* natives, size_t count, bytes name) noexcept:
    """A name may begin with a zero byte."""
    cdef size_t at
    for at in range(count):
        if length_of(natives[at].name + 1) == len(name) - 1 and not memcmp(natives[at].name, <char*>name, len(name)):
            return &natives[at]
    return NULL


cdef Native* native_of(bytes name) noexcept:
    """Return the native function of a command, or NULL."""
    return find_native(_natives, sizeof(_natives) // sizeof(Native), name)
