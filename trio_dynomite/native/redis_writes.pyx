"""Encode the usual changes of a turn for Redis: strings without counts, and the core's cells.

`storage/redis/` has the layout and the same commands in Python: `bundle.py` for strings, `writes.py` for cells, and
`heads.py` and `cells.py` for what is stored beside them.
"""

cimport cython
from libc.math cimport signbit
from libc.stdint cimport int64_t, uint8_t
from libc.string cimport memcpy

from trio_dynomite.native.body cimport (
    HASH, SORTED_SET, Body, Notes, Walk, base_of, begin_notes, dead_count, due_ms, live_count, locate, next_cell,
    walk_from,
)
from trio_dynomite.native.buffers cimport (
    Buffer, add, add_array, add_bulk, as_bytes, extend, pack_array, pack_bytes, pack_signed, release, write_number,
)
from trio_dynomite.native.cell cimport (
    BYTES, FLOAT, NOTHING, Cell, as_tuple, decode, is_dated, score_of, write_stamp,
)
from trio_dynomite.native.cells cimport is_native, kind_of
from trio_dynomite.native.records cimport Stamp, Sum, stamp_from_int
from trio_dynomite.native.tree cimport cursor_at
from trio_dynomite.native.varints cimport text_of

cdef enum:
    STAMP_SIZE = 12
    ELEMENTS_MAX = 500  # of one command, as in `writes.py`

cdef struct Words:  # bulk strings, and their number
    Buffer data
    int64_t count

cdef tuple _ADDS = (b"HSET", b"SADD", b"ZADD"), _TAKES = (b"HDEL", b"SREM", b"ZREM")
cdef tuple _TYPES = (b"\xa4hash", b"\xa3set", b"\xa4zset")
"""In MessagePack."""


cdef inline int _word(Words* words, const void* data, size_t size) except -1:
    words.count += 1
    return add_bulk(&words.data, <const uint8_t*>data, size)


cdef inline int _bytes(Words* words, bytes word) except -1:
    return _word(words, <const char*>word, len(word))


cdef int _number(Words* words, int64_t number) except -1:
    cdef uint8_t[20] digits
    return _word(words, digits, write_number(digits, number))


cdef int _move(Words* words, Words* more) except -1:
    """Append other words, and empty those."""
    add(&words.data, more.data.data, more.data.size)
    words.count += more.count
    more.data.size = more.count = 0
    return 0


cdef inline int _append(Buffer* buffer, bytes data) except -1:
    return add(buffer, <const char*>data, len(data))


cdef int _pack_number(Buffer* buffer, Stamp stamp) except -1:
    """As `number` in `cells.py`."""
    cdef uint8_t[STAMP_SIZE] packed
    cdef size_t at = 0
    write_stamp(packed, stamp)
    while at < STAMP_SIZE and not packed[at]:
        at += 1
    return pack_bytes(buffer, &packed[0] + at, STAMP_SIZE - at)


cdef int _pack_sum(Buffer* buffer, Sum total) except -1:
    """As `signed` in `data/codec.py`."""
    cdef uint8_t[25] packed
    cdef size_t at
    packed[0] = 0
    for at in range(8):
        packed[8 - at], packed[16 - at] = <uint8_t>(total.high >> 8 * at), <uint8_t>(total.middle >> 8 * at)
        packed[24 - at] = <uint8_t>(total.low >> 8 * at)
    at = 0
    while at < 24 and not packed[at] and packed[at + 1] < 128:
        at += 1
    return pack_bytes(buffer, &packed[0] + at, 25 - at)


cdef int _encode_head(Buffer* head, tuple record) except -1:
    """As `encode_head`, for a string without counts or a record with cells."""
    cdef Body body = <Body>record[4] if is_native(record[4]) else None
    cdef bint is_plain = body is None and not record[2]
    head.size = 0
    _append(head, b"" if is_plain else b"x")
    write_stamp(extend(head, STAMP_SIZE), stamp_from_int(record[0]))
    if is_plain:
        return 0
    pack_array(head, 6)
    _append(head, b"\xc0" if record[1] is None else b"\xc3" if body is None else _TYPES[body.type])
    _pack_number(head, stamp_from_int(record[2]) if record[2] else Stamp(0, 0))
    pack_signed(head, record[3])
    if body is None:
        return _append(head, b"\xc0\xc0\xc0")
    _append(head, b"\xc0\xc0")
    pack_array(head, 6)
    _append(head, _TYPES[body.type])
    _pack_number(head, Stamp(body.made_clock, body.made_node))
    pack_signed(head, live_count(body))
    pack_signed(head, due_ms(body))
    _pack_sum(head, body.total)
    return pack_signed(head, dead_count(body))


@cython.final
cdef class Writes:
    """The core's part of one bundle."""

    cdef readonly list changed
    """The keys of which only parts are written, in order."""
    cdef bytes replace, change
    cdef dict blind
    cdef set replaced
    cdef object encode_cell, native_of
    cdef Words commands  # it counts whole commands
    cdef Words plain  # the arguments of MSET
    cdef Words keys, arguments  # of the function that changes parts
    cdef Words steps  # the commands for one key, as arguments of a function
    cdef Words put, taken, encoded, forgotten  # the arguments of its next commands
    cdef Buffer head, name

    def __init__(self, bytes library not None, dict blind not None, set replaced not None, encode_cell, native_of):
        """`blind` gets the keys that were not read, with their slots, and `replaced` those whose cells are
        replaced. The functions are those of `storage/redis/cells.py`, for unusual cells."""
        self.replace, self.change = library + b"_replace", library + b"_changes"
        self.blind, self.replaced, self.encode_cell, self.native_of = blind, replaced, encode_cell, native_of
        self.changed = []

    def __dealloc__(self) -> None:
        self._release()

    cdef void _release(self) noexcept:
        release(&self.commands.data)
        release(&self.plain.data)
        release(&self.keys.data)
        release(&self.arguments.data)
        release(&self.steps.data)
        release(&self.put.data)
        release(&self.taken.data)
        release(&self.encoded.data)
        release(&self.forgotten.data)
        release(&self.head)
        release(&self.name)

    @property
    def size(self) -> int:
        return self._size()

    cdef size_t _size(self) noexcept:
        return self.commands.data.size + self.plain.data.size + self.keys.data.size + self.arguments.data.size

    def add_usual(self, list changes not None, size_t size_max) -> tuple[int, list]:
        """Add each `Change` that has cells, or a string without counts over no cells, until there are so many bytes.
        Return how many it went through, and the others among them."""
        cdef Py_ssize_t count = 0
        cdef list others = []
        cdef tuple change, record
        for change in changes:
            key, slot, record, is_blind, has_cells = change
            if is_blind:
                self.blind[key] = slot
            if record is not None and is_native(record[4]):
                self._add_cells(key, slot, record, not has_cells)
            elif record is None or record[1] is None or record[4] is not None or has_cells:
                others.append(change)
            else:
                self._add_string(key, slot, record)
            count += 1
            if self._size() >= size_max:
                break
        return count, others

    def add_cells(self, bytes key not None, int slot, tuple record not None, bint is_whole) -> bytes:
        """Add what has changed of a record with cells, or all if it `is_whole`. Return its head."""
        if not is_native(record[4]):
            raise TypeError("a record without the core's cells")
        return self._add_cells(key, slot, record, is_whole)

    def take(self) -> tuple[bytes, int, bytes]:
        """Return the commands, their number, and the call that changes parts, if there is one."""
        cdef Words* call = &self.steps
        if self.plain.count:
            self._begin(1 + self.plain.count, b"MSET")
            add(&self.commands.data, self.plain.data.data, self.plain.data.size)
        if self.changed:
            add_array(&call.data, 3 + self.keys.count + self.arguments.count)
            _bytes(call, b"FCALL")
            _bytes(call, self.change)
            _number(call, self.keys.count)
            _move(call, &self.keys)
            _move(call, &self.arguments)
        taken = as_bytes(&self.commands.data), self.commands.count, as_bytes(&call.data)
        self._release()
        return taken

    cdef int _begin(self, int64_t size, bytes name) except -1:
        """Begin a command with this number of words."""
        add_array(&self.commands.data, size)
        return _bytes(&self.commands, name)

    cdef int _add_string(self, bytes key, int slot, tuple record) except -1:
        cdef Words* words = &self.steps
        if record[3]:
            self._begin(5, b"SET")
            _bytes(words, key)
            _bytes(words, record[1])
            _bytes(words, b"PXAT")
            _number(words, record[3])
            self._end()
        else:
            _bytes(&self.plain, key)
            _bytes(&self.plain, record[1])
        _encode_head(&self.head, record)
        self._begin(4, b"HSET")
        self._add_heads_key(words, slot)
        _bytes(words, key)
        _word(words, self.head.data, self.head.size)
        return self._end()

    cdef int _end(self) except -1:
        """End a command with the words in `steps`."""
        self.steps.count = 0
        return _move(&self.commands, &self.steps)

    cdef int _add_heads_key(self, Words* words, int slot) except -1:
        cdef uint8_t[24] name
        memcpy(name, b"\x01t:", 3)
        return _word(words, name, 3 + write_number(&name[3], slot))

    cdef int _add_keys(self, Words* words, bytes key, int slot) except -1:
        """As `keys_of`."""
        _bytes(words, key)
        self._add_heads_key(words, slot)
        self.name.size = 0
        _append(&self.name, b"\x01c:")
        _append(&self.name, key)
        _word(words, self.name.data, self.name.size)
        self.name.data[1] = c"g"
        return _word(words, self.name.data, self.name.size)

    cdef bytes _add_cells(self, bytes key, int slot, tuple record, bint is_whole):
        cdef Body body = <Body>record[4]
        cdef Notes notes = None if is_whole or body.notes == NULL else <Notes>body.notes
        _encode_head(&self.head, record)
        cdef bytes head = as_bytes(&self.head)
        if notes is None:
            self._add_all(body)
        elif notes.elements is not None:
            self._add_some(body, notes.elements)
        self._end_elements(body)
        if record[1] is not None and record[3]:  # always, since the key may have been emptied meanwhile
            _number(&self.put, record[3])
            self._add_step(b"PEXPIREAT", b"1", &self.put)
        elif record[1] is not None and notes is not None and notes.had_expiry:
            self._add_step(b"PERSIST", b"1", &self.put)
        if notes is None:
            self._begin(8 + self.steps.count, b"FCALL")
            _bytes(&self.put, self.replace)
            _bytes(&self.put, b"4")
            self._add_keys(&self.put, key, slot)
            _bytes(&self.put, head)
            self.put.count = 0
            _move(&self.commands, &self.put)
            self._end()
            self.replaced.add(key)
        else:
            self._add_keys(&self.keys, key, slot)
            _number(&self.arguments, self.steps.count)
            _bytes(&self.arguments, notes.head)
            _number(&self.arguments, notes.had_value)
            _bytes(&self.arguments, head)
            _move(&self.arguments, &self.steps)
            self.changed.append(key)
        begin_notes(body, head, record)
        return head

    cdef int _add_all(self, Body body) except -1:
        cdef Walk walk = walk_from(body, 0, False)
        cdef size_t _
        for _ in range(live_count(body)):
            self._add_element(body, next_cell(&walk), False)
        if body.trees != NULL:
            walk = Walk(NULL, NULL, cursor_at(&body.trees.dead, 0))
        for _ in range(dead_count(body)):
            self._add_element(body, next_cell(&walk), False)
        return 0

    cdef int _add_some(self, Body body, set elements) except -1:
        cdef uint8_t* data
        for element in elements:
            data = locate(body, text_of(element)).data
            if data != NULL:
                self._add_element(body, data, True)
                continue
            if self.taken.count >= ELEMENTS_MAX:
                self._end_elements(body)
            _bytes(&self.taken, element)
            _bytes(&self.forgotten, element)
        return 0

    cdef int _add_element(self, Body body, const uint8_t* data, bint may_exist) except -1:
        """Add an element and its cell to the next commands."""
        cdef Cell cell
        cdef uint8_t[1 + STAMP_SIZE] stamp
        if self.encoded.count >= 2 * ELEMENTS_MAX:
            self._end_elements(body)
        decode(data, &cell, base_of(body))
        cdef bint is_zero = body.type == SORTED_SET and cell.type != NOTHING and not score_of(&cell)
        cdef bint is_plain = cell.tallies == NULL and not is_dated(&cell) and not (is_zero and signbit(cell.score))
        is_plain &= cell.type == NOTHING or cell.type == (FLOAT if body.type == SORTED_SET else BYTES)
        full = None if is_plain else as_tuple(&cell)
        _word(&self.encoded, cell.element.data, cell.element.size)
        if is_plain:
            stamp[0] = c"-"
            write_stamp(&stamp[1], cell.stamp)
            _word(&self.encoded, &stamp[cell.type != NOTHING], STAMP_SIZE + (cell.type == NOTHING))
        else:
            _bytes(&self.encoded, self.encode_cell(kind_of(body), full))
        if may_exist and (cell.type == NOTHING or is_zero):  # ZADD does not change a score of 0 to -0
            _word(&self.taken, cell.element.data, cell.element.size)
        if cell.type == NOTHING:
            return 0
        if body.type == SORTED_SET:
            _bytes(&self.put, repr(cell.score).encode() if is_plain else self.native_of(kind_of(body), full))
        _word(&self.put, cell.element.data, cell.element.size)
        if body.type == HASH and is_plain:
            _word(&self.put, cell.value.data, cell.value.size)
        elif body.type == HASH:
            _bytes(&self.put, self.native_of(kind_of(body), full))
        return 0

    cdef int _end_elements(self, Body body) except -1:
        """Make the commands for the elements so far."""
        if self.taken.count:
            self._add_step(_TAKES[body.type], b"1", &self.taken)
        if self.forgotten.count:
            self._add_step(b"HDEL", b"3", &self.forgotten)
        if self.put.count:
            self._add_step(_ADDS[body.type], b"1", &self.put)
        return self._add_step(b"HSET", b"3", &self.encoded) if self.encoded.count else 0

    cdef int _add_step(self, bytes name, bytes place, Words* arguments) except -1:
        """As `flat`, for one command. `place`: the index of its key."""
        _number(&self.steps, arguments.count)
        _bytes(&self.steps, name)
        _bytes(&self.steps, place)
        return _move(&self.steps, arguments)
