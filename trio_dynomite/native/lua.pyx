"""`redis.call`, cjson and cmsgpack as C functions of a Lua machine (`commands/scripting/machine.py`).

Each handles the usual case. Otherwise it changes nothing and returns no values, and the code in Lua runs, which
also words all errors. Lua leaves a C function by a long jump if memory runs out. So nothing here holds the GIL,
a Python object or its own memory while it calls Lua.
"""

cimport cython
from cpython.mem cimport PyMem_RawFree, PyMem_RawMalloc
from cpython.object cimport PyObject
from libc.math cimport fabs, floor, isfinite, isnan, signbit
from libc.stdint cimport int8_t, int64_t, uint8_t, uint32_t, uint64_t
from libc.stdio cimport snprintf
from libc.stdlib cimport strtod, strtoll
from libc.string cimport memchr, memcpy, strchr, strncmp

from trio_dynomite.native.buffers cimport Buffer, emptied, release, write_number
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request
from trio_dynomite.native.script_calls cimport ScriptCalls

cdef extern from "<dlfcn.h>" nogil:
    void* dlopen(const char* path, int flags)
    void* dlsym(void* library, const char* name)
    enum: RTLD_LAZY

cdef enum:
    TEXT_BYTES = 1 << 18  # longer texts are left to Lua, which checks the script's time
    ARGUMENT_BYTES = 1 << 24  # a longer command is left to Lua, which checks its size
    DEEPEST = 32
    PACKED_DEEPEST = 16  # cmsgpack writes deeper tables as nil
    NULL_AT = 2  # the place of cjson.null among the arguments

cdef enum:
    NIL = 0
    BOOLEAN = 1
    NUMBER = 3
    STRING = 4
    TABLE = 5
    GLOBALS = -10002
    FIRST_UPVALUE = -10003

cdef struct Api:
    int (*gettop)(void*) noexcept nogil
    void (*settop)(void*, int) noexcept nogil
    int (*checkstack)(void*, int) noexcept nogil
    int (*type)(void*, int) noexcept nogil
    int (*rawequal)(void*, int, int) noexcept nogil
    int (*toboolean)(void*, int) noexcept nogil
    double (*tonumber)(void*, int) noexcept nogil
    const char* (*tolstring)(void*, int, size_t*) noexcept nogil
    void* (*touserdata)(void*, int) noexcept nogil
    int (*getmetatable)(void*, int) noexcept nogil
    int (*next)(void*, int) noexcept nogil
    void (*rawgeti)(void*, int, int) noexcept nogil
    void (*pushnil)(void*) noexcept nogil
    void (*pushboolean)(void*, int) noexcept nogil
    void (*pushnumber)(void*, double) noexcept nogil
    void (*pushlstring)(void*, const char*, size_t) noexcept nogil
    void (*pushvalue)(void*, int) noexcept nogil
    void (*pushlightuserdata)(void*, void*) noexcept nogil
    void (*pushcclosure)(void*, void*, int) noexcept nogil
    void (*createtable)(void*, int, int) noexcept nogil
    void (*rawset)(void*, int) noexcept nogil
    void (*rawseti)(void*, int, int) noexcept nogil
    void (*setfield)(void*, int, const char*) noexcept nogil

cdef struct Text:  # what is written, or read
    char* at
    char* end

cdef Api lua
cdef double EXACT_MAX = 2.0 ** 53
_FUNCTIONS = """
    gettop settop checkstack type rawequal toboolean tonumber tolstring touserdata getmetatable next rawgeti
    pushnil pushboolean pushnumber pushlstring pushvalue pushlightuserdata pushcclosure createtable rawset
    rawseti setfield
""".split()
"""The fields of `Api`, in their order."""


def link(bytes path not None) -> bool:
    """Find Lua's functions in a library. Return whether it has all."""
    cdef void* library = dlopen(path, RTLD_LAZY)
    cdef void** functions = <void**>&lua
    for at, name in enumerate(_FUNCTIONS):
        functions[<int>at] = NULL if library == NULL else dlsym(library, f"lua_{name}".encode())
        if functions[<int>at] == NULL:
            return False
    return True


@cython.final
cdef class Bridge:
    """The C functions of one machine. It must live as long as that runs."""

    cdef public ScriptCalls native_calls  # None if Python runs all commands of this script
    cdef object send, fail
    cdef bytes reply
    cdef Buffer native_reply
    cdef char* scratch

    def __init__(self, size_t state, send, fail) -> None:
        """Add the functions to the globals of a Lua state. `send` runs a command, and never raises. `fail` takes an
        exception, and returns the reply that stops the script."""
        self.send, self.fail, self.scratch = send, fail, <char*>PyMem_RawMalloc(TEXT_BYTES)
        if self.scratch == NULL:
            raise MemoryError
        _install(<void*>state, b"native_command", <void*>_command, <PyObject*>self)
        _install(<void*>state, b"native_json_encode", <void*>_json_encode, self.scratch)
        _install(<void*>state, b"native_json_decode", <void*>_json_decode, self.scratch)
        _install(<void*>state, b"native_pack", <void*>_pack, self.scratch)
        _install(<void*>state, b"native_unpack", <void*>_unpack, NULL)

    def __dealloc__(self) -> None:
        PyMem_RawFree(self.scratch)
        release(&self.native_reply)


cdef void _install(void* state, const char* name, void* function, void* upvalue) noexcept nogil:
    lua.pushlightuserdata(state, upvalue)
    lua.pushcclosure(state, function, 1)
    lua.setfield(state, GLOBALS, name)


# redis.call

cdef int _command(void* state) noexcept nogil:
    """Run a command. Return true and its value, or false and a reply that Lua must read."""
    cdef void* bridge = lua.touserdata(state, FIRST_UPVALUE)
    cdef int count = lua.gettop(state), at, kind
    cdef size_t size = 0, total = 0
    cdef double number
    for at in range(1, count + 1):
        kind = lua.type(state, at)
        if kind == STRING:
            lua.tolstring(state, at, &size)
            total += size
        else:
            number = lua.tonumber(state, at) if kind == NUMBER else 0.5
            if number != floor(number) or fabs(number) > EXACT_MAX:
                return 0
    cdef const char* reply = _send(bridge, state, count, &size) if count and total <= ARGUMENT_BYTES else NULL
    if reply == NULL:
        return 0
    lua.settop(state, 0)
    lua.pushboolean(state, True)
    if _push_reply(state, reply, reply + size, 0) == NULL:
        lua.settop(state, 0)
        lua.pushboolean(state, False)
        lua.pushlstring(state, reply, size)
    if size > TEXT_BYTES:
        _drop_reply(bridge)
    return 2


cdef const char* _send(void* owner, void* state, int count, size_t* size) noexcept with gil:
    """Return the reply to the strings and integers on the stack. Reading them allocates nothing in Lua."""
    cdef Bridge bridge = <Bridge>owner
    try:
        if bridge.native_calls is not None and count <= ARGUMENTS_MAX and _run_natively(bridge, state, count):
            size[0] = bridge.native_reply.size
            return <const char*>bridge.native_reply.data
        bridge.reply = bridge.send(_arguments(state, count))
    except BaseException as failure:
        bridge.reply = bridge.fail(failure)
    size[0] = len(bridge.reply)
    return bridge.reply


cdef const uint8_t* _argument(void* state, int at, uint8_t* digits, size_t* size) noexcept:
    if lua.type(state, at + 1) == STRING:
        return <const uint8_t*>lua.tolstring(state, at + 1, size)
    size[0] = write_number(digits, <int64_t>lua.tonumber(state, at + 1))
    return digits


cdef list _arguments(void* state, int count):
    cdef list args = []
    cdef uint8_t[20] digits
    cdef const uint8_t* text
    cdef size_t size = 0
    cdef int at
    for at in range(count):
        text = _argument(state, at, digits, &size)
        args.append(text[:size])
    return args


cdef bint _run_natively(Bridge bridge, void* state, int count) except -1:
    cdef uint8_t[ARGUMENTS_MAX][20] digits
    cdef Request request
    cdef int at
    request.count = count
    for at in range(count):
        request.args[at] = _argument(state, at, digits[at], &request.sizes[at])
    return bridge.native_calls.run(&request, emptied(&bridge.native_reply))


cdef void _drop_reply(void* owner) noexcept with gil:
    (<Bridge>owner).reply = None
    emptied(&(<Bridge>owner).native_reply)


cdef const char* _push_reply(void* state, const char* at, const char* end, int depth) noexcept nogil:
    """Push the value of RESP2 at `at`, and return where the next begins. NULL for errors and other types."""
    cdef const char* stop = <const char*>memchr(at, c"\r", end - at)
    cdef int64_t number
    cdef int item
    if stop == NULL or end - stop < 2 or depth > DEEPEST or not lua.checkstack(state, 3):
        return NULL
    if at[0] == c"+":
        lua.createtable(state, 0, 1)
        lua.pushlstring(state, at + 1, stop - at - 1)
        lua.setfield(state, -2, b"ok")
        return stop + 2
    if at[0] not in b":$*":
        return NULL
    number = strtoll(at + 1, NULL, 10)
    stop += 2
    if at[0] == c":":
        lua.pushnumber(state, <double>number)
    elif number < 0:
        lua.pushboolean(state, False)
    elif number > end - stop - (2 if at[0] == c"$" else 0):
        return NULL
    elif at[0] == c"$":
        lua.pushlstring(state, stop, number)
        stop += number + 2
    else:
        lua.createtable(state, <int>number, 0)
        for item in range(<int>number):
            stop = _push_reply(state, stop, end, depth + 1)
            if stop == NULL:
                return NULL
            lua.rawseti(state, -2, item + 1)
    return stop


# What both formats share. Functions that return a truth value return False to leave the work to Lua.

cdef inline Text _scratch(void* state) noexcept nogil:
    cdef Text text
    text.at = <char*>lua.touserdata(state, FIRST_UPVALUE)
    text.end = text.at + TEXT_BYTES
    return text


cdef inline int _result(void* state, Text* out) noexcept nogil:
    """Return to Lua what was written."""
    lua.pushlstring(state, out.end - TEXT_BYTES, out.at - (out.end - TEXT_BYTES))
    return 1


cdef inline bint _put(Text* out, const void* data, size_t size) noexcept nogil:
    if size > <size_t>(out.end - out.at):
        return False
    memcpy(out.at, data, size)
    out.at += size
    return True


cdef inline bint _put_byte(Text* out, uint8_t byte) noexcept nogil:
    return _put(out, &byte, 1)


cdef bint _open_text(void* state, Text* text) noexcept nogil:
    """Begin to read the first argument, which ends with a zero byte, as all strings of Lua do."""
    cdef size_t size = 0
    if lua.type(state, 1) != STRING:
        return False
    text.at = <char*>lua.tolstring(state, 1, &size)
    text.end = text.at + size
    return size <= TEXT_BYTES


cdef bint _count_keys(void* state, int table, int* count, double* highest) noexcept nogil:
    """Count the keys of a table. `highest` is the largest if all are positive integers, else -1."""
    cdef double key
    if not lua.checkstack(state, 4) or lua.getmetatable(state, table):
        return False
    count[0], highest[0] = 0, 0
    lua.pushnil(state)
    while lua.next(state, table):
        lua.settop(state, -2)
        key = lua.tonumber(state, -1) if lua.type(state, -1) == NUMBER else 0
        highest[0] = max(highest[0], key) if highest[0] >= 0 and key >= 1 and key == floor(key) else -1
        count[0] += 1
        if count[0] > TEXT_BYTES:
            return False
    return True


# cjson.encode

cdef int _json_encode(void* state) noexcept nogil:
    """Take a value and cjson.null. Return the JSON, with numbers of 14 digits."""
    cdef Text out = _scratch(state)
    return _result(state, &out) if _write_json(state, 1, &out, 0) else 0


cdef bint _write_json(void* state, int at, Text* out, int depth) noexcept nogil:
    cdef int kind = lua.type(state, at)
    if kind == STRING:
        return _write_json_string(state, at, out)
    if kind == NUMBER:
        return _write_json_number(lua.tonumber(state, at), out)
    if kind == BOOLEAN:
        return _put(out, b"true", 4) if lua.toboolean(state, at) else _put(out, b"false", 5)
    if kind == TABLE:
        return depth < DEEPEST and _write_json_table(state, at, out, depth + 1)
    return (kind == NIL or lua.rawequal(state, at, NULL_AT)) and _put(out, b"null", 4)


cdef bint _write_json_number(double number, Text* out) noexcept nogil:
    cdef char[32] digits
    if not isfinite(number):
        return False
    if number == floor(number) and fabs(number) < 1e14 and (number or not signbit(number)):
        return _put(out, digits, write_number(<uint8_t*>digits, <int64_t>number))
    return _put(out, digits, snprintf(digits, sizeof(digits), b"%.14g", number))


cdef const char* _ESCAPED = b'"\\/\b\t\n\f\r'
cdef const char* _ESCAPES = b'"\\/btnfr'


cdef bint _write_json_string(void* state, int at, Text* out) noexcept nogil:
    cdef size_t size = 0, place
    cdef const uint8_t* text = <const uint8_t*>lua.tolstring(state, at, &size)
    cdef const char* found
    cdef uint8_t byte
    if not _put_byte(out, c'"'):
        return False
    for place in range(size):
        byte = text[place]
        if out.end - out.at < 8:
            return False
        if byte >= 32 and byte != 127 and byte != c'"' and byte != c"\\" and byte != c"/":
            _put_byte(out, byte)
            continue
        found = strchr(_ESCAPED, byte) if byte else NULL
        if found == NULL:
            out.at += snprintf(out.at, 8, b"\\u%04x", <int>byte)
        else:
            _put_byte(out, c"\\")
            _put_byte(out, _ESCAPES[found - _ESCAPED])
    return _put_byte(out, c'"')


cdef bint _write_json_table(void* state, int table, Text* out, int depth) noexcept nogil:
    cdef int count = 0, top = lua.gettop(state), item, kind
    cdef double highest = 0
    cdef uint8_t mark = c"{"
    if not _count_keys(state, table, &count, &highest) or highest > count:
        return False  # the settings decide about arrays with holes
    if not count:
        return _put(out, b"{}", 2)
    if highest == count:
        for item in range(count):
            lua.rawgeti(state, table, item + 1)
            if not (_put_byte(out, c"," if item else c"[") and _write_json(state, top + 1, out, depth)):
                return False
            lua.settop(state, top)
        return _put_byte(out, c"]")
    lua.pushnil(state)
    while lua.next(state, table):
        kind = lua.type(state, top + 1)
        if not _put_byte(out, mark) or (kind != STRING and kind != NUMBER):
            return False
        if kind == NUMBER and not _put_byte(out, c'"'):
            return False
        if not _write_json(state, top + 1, out, depth) or (kind == NUMBER and not _put_byte(out, c'"')):
            return False
        if not (_put_byte(out, c":") and _write_json(state, top + 2, out, depth)):
            return False
        lua.settop(state, top + 1)
        mark = c","
    return _put_byte(out, c"}")


# cjson.decode

cdef int _json_decode(void* state) noexcept nogil:
    """Take strict JSON and cjson.null. Return its value, which is never nil."""
    cdef Text json
    if not _open_text(state, &json) or not _read_json(state, &json, 0):
        return 0
    _next_mark(&json)
    return json.at == json.end


cdef inline char _next_mark(Text* json) noexcept nogil:
    while json.at[0] in b" \t\n\r":
        json.at += 1
    return json.at[0]


cdef inline bint _take_word(Text* json, const char* word, size_t size) noexcept nogil:
    if strncmp(json.at, word, size):
        return False
    json.at += size
    return True


cdef bint _read_json(void* state, Text* json, int depth) noexcept nogil:
    cdef char mark = _next_mark(json)
    if mark == c'"':
        return _read_json_string(state, json)
    if mark == c"{" or mark == c"[":
        return depth < DEEPEST and lua.checkstack(state, 4) and _read_json_table(state, json, depth + 1)
    if _take_word(json, b"true", 4) or _take_word(json, b"false", 5):
        lua.pushboolean(state, mark == c"t")
    elif _take_word(json, b"null", 4):
        lua.pushvalue(state, NULL_AT)
    else:
        return _read_json_number(state, json)
    return True


cdef inline bint _take_digits(Text* json) noexcept nogil:
    cdef char* start = json.at
    while c"0" <= json.at[0] <= c"9":
        json.at += 1
    return json.at > start


cdef bint _read_json_number(void* state, Text* json) noexcept nogil:
    cdef char* start = json.at
    cdef char* stop = NULL
    _take_word(json, b"-", 1)
    if not (_take_word(json, b"0", 1) or _take_digits(json)):
        return False
    if _take_word(json, b".", 1) and not _take_digits(json):
        return False
    if json.at[0] in b"eE":
        json.at += 2 if json.at[1] in b"+-" else 1
        if not _take_digits(json):
            return False
    lua.pushnumber(state, strtod(start, &stop))
    return stop == json.at


cdef bint _read_json_string(void* state, Text* json) noexcept nogil:
    """The value is never longer than its JSON, so it has room."""
    cdef Text out = _scratch(state)
    cdef const char* found
    json.at += 1
    while json.at[0] != c'"':
        if not json.at[0]:
            return False
        if json.at[0] != c"\\":
            _put_byte(&out, json.at[0])
            json.at += 1
        elif json.at[1] == c"u":
            if not _read_unicode(json, &out):
                return False
        else:
            found = strchr(_ESCAPES, json.at[1]) if json.at[1] else NULL
            if found == NULL:
                return False
            _put_byte(&out, _ESCAPED[found - _ESCAPES])
            json.at += 2
    json.at += 1
    return _result(state, &out)


cdef int _read_hex(Text* json) noexcept nogil:
    """Read an escape with four hexadecimal digits; -1 if there is none."""
    cdef int code = 0, digit
    if not _take_word(json, b"\\u", 2):
        return -1
    for _ in range(4):
        digit = json.at[0]
        if not (c"0" <= digit <= c"9" or c"a" <= digit | 32 <= c"f"):
            return -1
        code = 16 * code + (digit - c"0" if digit <= c"9" else (digit | 32) - c"a" + 10)
        json.at += 1
    return code


cdef bint _read_unicode(Text* json, Text* out) noexcept nogil:
    cdef int code = _read_hex(json), low, more
    if code < 0 or 0xDC00 <= code < 0xE000:
        return False
    if 0xD800 <= code < 0xDC00:
        low = _read_hex(json)
        if not 0xDC00 <= low < 0xE000:
            return False
        code = 0x10000 + ((code - 0xD800) << 10) + low - 0xDC00
    if code < 0x80:
        return _put_byte(out, code)
    more = 1 + (code >= 0x800) + (code >= 0x10000)
    _put_byte(out, (0xFF80 >> more & 0xFF) | code >> 6 * more)
    while more:
        more -= 1
        _put_byte(out, 0x80 | code >> 6 * more & 0x3F)
    return True


cdef bint _read_json_table(void* state, Text* json, int depth) noexcept nogil:
    cdef bint is_object = json.at[0] == c"{"
    cdef char closing = c"}" if is_object else c"]"
    cdef int count = 0
    json.at += 1
    lua.createtable(state, 0, 0)
    while _next_mark(json) != closing:
        if count and not _take_word(json, b",", 1):
            return False
        if is_object:
            if _next_mark(json) != c'"' or not _read_json_string(state, json) or _next_mark(json) != c":":
                return False
            json.at += 1
        if not _read_json(state, json, depth):
            return False
        count += 1
        if is_object:
            lua.rawset(state, -3)
        else:
            lua.rawseti(state, -2, count)
    json.at += 1
    return True


# cmsgpack.pack

cdef int _pack(void* state) noexcept nogil:
    """Return all arguments in MessagePack."""
    cdef Text out = _scratch(state)
    cdef int at
    for at in range(1, lua.gettop(state) + 1):
        if not _write_packed(state, at, &out, 0):
            return 0
    return _result(state, &out)


cdef bint _put_number(Text* out, uint8_t code, uint64_t number, int size) noexcept nogil:
    cdef uint8_t[9] packed
    cdef int at
    packed[0] = code
    for at in range(size):
        packed[size - at] = number >> 8 * at & 0xFF
    return _put(out, packed, size + 1)


cdef bint _write_packed_number(double number, Text* out) noexcept nogil:
    cdef int64_t whole
    cdef uint64_t bits = 0
    cdef uint32_t short_bits = 0
    cdef float short_number = <float>number
    cdef int width
    if isnan(number):
        return False
    if number != floor(number) or not -2.0 ** 63 <= number < 2.0 ** 63:
        memcpy(&short_bits, &short_number, 4)
        memcpy(&bits, &number, 8)
        return _put_number(out, 0xCA, short_bits, 4) if short_number == number else _put_number(out, 0xCB, bits, 8)
    whole = <int64_t>number
    if -32 <= whole < 128:
        return _put_byte(out, <uint8_t>whole)
    if whole > 0:
        width = (whole >= 1LL << 8) + (whole >= 1LL << 16) + (whole >= 1LL << 32)
        return _put_number(out, 0xCC + width, whole, 1 << width)
    width = (whole < -(1LL << 7)) + (whole < -(1LL << 15)) + (whole < -(1LL << 31))
    return _put_number(out, 0xD0 + width, <uint64_t>whole, 1 << width)


cdef bint _write_packed(void* state, int at, Text* out, int depth) noexcept nogil:
    cdef int kind = lua.type(state, at), width
    cdef size_t size = 0
    cdef const char* text
    if kind == STRING:
        text = lua.tolstring(state, at, &size)
        width = (size >= 1 << 8) + (size >= 1 << 16)
        if not (_put_byte(out, 0xA0 + size) if size < 32 else _put_number(out, 0xD9 + width, size, 1 << width)):
            return False
        return _put(out, text, size)
    if kind == NUMBER:
        return _write_packed_number(lua.tonumber(state, at), out)
    if kind == BOOLEAN:
        return _put_byte(out, 0xC3 if lua.toboolean(state, at) else 0xC2)
    if kind == TABLE and depth < PACKED_DEEPEST:
        return _write_packed_table(state, at, out, depth + 1)
    return _put_byte(out, 0xC0)


cdef bint _write_packed_table(void* state, int table, Text* out, int depth) noexcept nogil:
    cdef int count = 0, top = lua.gettop(state), item
    cdef double highest = 0
    if not _count_keys(state, table, &count, &highest) or count >= 1 << 16:
        return False
    cdef bint is_array = highest == count
    if not (
        _put_byte(out, (0x90 if is_array else 0x80) + count) if count < 16
        else _put_number(out, 0xDC if is_array else 0xDE, count, 2)
    ):
        return False
    if is_array:
        for item in range(count):
            lua.rawgeti(state, table, item + 1)
            if not _write_packed(state, top + 1, out, depth):
                return False
            lua.settop(state, top)
        return True
    lua.pushnil(state)
    while lua.next(state, table):
        if not (_write_packed(state, top + 1, out, depth) and _write_packed(state, top + 2, out, depth)):
            return False
        lua.settop(state, top + 1)
    return True


# cmsgpack.unpack

cdef int _unpack(void* state) noexcept nogil:
    """Take one value in MessagePack. Return true and that value."""
    cdef Text data
    if not _open_text(state, &data):
        return 0
    lua.pushboolean(state, True)
    return 2 if _read_packed(state, &data, 0) and data.at == data.end else 0


cdef bint _take_number(Text* data, int size, uint64_t* number) noexcept nogil:
    if data.end - data.at < size:
        return False
    number[0] = 0
    for _ in range(size):
        number[0] = number[0] << 8 | <uint8_t>data.at[0]
        data.at += 1
    return True


cdef bint _read_packed(void* state, Text* data, int depth) noexcept nogil:
    cdef uint64_t code = 0, size = 0
    if not _take_number(data, 1, &code):
        return False
    if code < 0x80 or code >= 0xE0:
        lua.pushnumber(state, <int8_t>code)
    elif code == 0xC0:
        lua.pushnil(state)
    elif code == 0xC2 or code == 0xC3:
        lua.pushboolean(state, code == 0xC3)
    elif 0xCA <= code <= 0xD3:
        return _read_packed_number(state, data, <int>code)
    elif code < 0xA0:
        return _read_packed_table(state, data, code & 15, code < 0x90, depth + 1)
    elif code >= 0xDC:
        if not _take_number(data, 2 << (code & 1), &size):
            return False
        return _read_packed_table(state, data, size, code >= 0xDE, depth + 1)
    else:
        size = code & 31
        if code >= 0xC0 and (code < 0xD9 or not _take_number(data, 1 << (code - 0xD9), &size)):
            return False
        if size > <uint64_t>(data.end - data.at):
            return False
        lua.pushlstring(state, data.at, size)
        data.at += size
    return True


cdef bint _read_packed_number(void* state, Text* data, int code) noexcept nogil:
    cdef int size = 1 << (code & 3), unused = 64 - 8 * size
    cdef uint64_t bits = 0
    cdef uint32_t short_bits
    cdef float short_number = 0
    cdef double number = 0
    if not _take_number(data, size, &bits):
        return False
    if code == 0xCA:
        short_bits = <uint32_t>bits
        memcpy(&short_number, &short_bits, 4)
        number = short_number
    elif code == 0xCB:
        memcpy(&number, &bits, 8)
    else:  # an unsigned one of 64 bits is read as signed, as in Redis
        number = <double>(<int64_t>bits if code < 0xD0 else <int64_t>(bits << unused) >> unused)
    lua.pushnumber(state, number)
    return not isnan(number)


cdef bint _read_packed_table(void* state, Text* data, uint64_t count, bint is_map, int depth) noexcept nogil:
    cdef int item
    if depth > DEEPEST or count > <uint64_t>(data.end - data.at) or not lua.checkstack(state, 4):
        return False
    lua.createtable(state, 0, 0)
    for item in range(<int>count):
        if not _read_packed(state, data, depth):
            return False
        if not is_map:
            lua.rawseti(state, -2, item + 1)
        elif lua.type(state, -1) != NIL and _read_packed(state, data, depth):
            lua.rawset(state, -3)
        else:
            return False
    return True
