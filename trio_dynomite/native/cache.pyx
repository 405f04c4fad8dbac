"""The records of a store on disk that are in memory, by the keys of their headers.
That a key has no record is kept, too.

Strings without an expiry time, their tombstones and small collections of cells are encoded and decoded here.
Everything else is left to the book (`storage/rocksdb/records.py`). The journal's entries are encoded here, too.

Records leave at the end of a turn, so a command that reads a body twice gets the same object. But one command can
name more long values than the memory has room for. So a full cache keeps only the last few that it has not changed.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

from trio_dynomite.data.long_string import LONG

from trio_dynomite.native.body cimport SORTED_SET, Body, dead_count, due_ms, live_count, size_of
from trio_dynomite.native.cell cimport is_before, read_stamp, write_stamp
from trio_dynomite.native.cells cimport is_native, kind_of
from trio_dynomite.native.clocked cimport Clocked
from trio_dynomite.native.packing cimport cells_size, read_cells, write_cells
from trio_dynomite.native.records cimport (
    HAS_VALUE, IS_ABSENT, IS_CHANGED, IS_DATED, IS_DEAD, IS_KNOWN, IS_OBJECT, WAS_USED, Entry, Stamp, Sum, Table,
    key_of, stamp_as_int, stamp_from_int, value_of,
)
from trio_dynomite.native.varints cimport Text

cdef enum:  # as in `data/codec.py` and `storage/rocksdb/packing.py`
    KEY_AT = 3
    VALUE_AT = 13
    BODY_AT = 14
    IS_FILLED = 4

cdef enum:  # as in `storage/rocksdb/summaries.py`
    SUMMARIES_HEAD = 20
    SLOT_BYTES = 2 + 24
    STAMP_BYTES = 12
    COUNTS_BYTES = 2 + 3 * 4 + 1

cdef enum:
    RECORD_BYTES = 250  # of a tuple with its timestamp, its entry and the head of its body
    PASSING_MAX = 4  # a native function points to at most two entries

cdef Py_ssize_t _LONG = LONG


cdef bytes _name_of(int slot, const uint8_t* key, size_t size):
    cdef bytes name = PyBytes_FromStringAndSize(NULL, KEY_AT + size)
    cdef uint8_t* to = <uint8_t*>PyBytes_AS_STRING(name)
    to[0], to[1], to[2] = c"R", slot >> 8, slot & 0xFF
    memcpy(to + KEY_AT, key, size)
    return name


cdef inline int _slot_in(bytes name) noexcept:
    return (<const uint8_t*>name)[1] << 8 | (<const uint8_t*>name)[2]


cdef inline uint8_t* _put_little(uint8_t* to, uint64_t number, int size) noexcept:
    cdef int at
    for at in range(size):
        to[at] = <uint8_t>(number >> 8 * at)
    return to + size


cdef inline uint8_t* _put_big(uint8_t* to, uint64_t number) noexcept:
    cdef int at
    for at in range(8):
        to[7 - at] = <uint8_t>(number >> 8 * at)
    return to + 8


@cython.final
cdef class Cache(Clocked):
    """The recently used records, and those that a turn has changed."""

    cdef object book, journal
    cdef dict notes
    cdef list changed
    cdef list passing  # the long values that were read last, while the cache was full
    cdef size_t packed_max, elements_max, whole_max
    cdef Stamp newest  # of the records that were encoded here

    def __init__(self, Table table not None, book, int64_t bytes_max) -> None:
        super().__init__(table, bytes_max)
        self.book, self.journal, self.notes, self.changed = book, book.journal, book.notes, []
        self.passing = []
        self.packed_max, self.elements_max, self.whole_max = book.packed_max, book.elements_max, book.whole_max

    @property
    def is_changed(self) -> bool:
        return self.has_changes

    cdef Entry* _held(self, bytes name) except? NULL:
        if len(name) < KEY_AT:
            raise ValueError(name)
        return self.table.held(self.table.checked(_slot_in(name)), <const uint8_t*>name + KEY_AT, len(name) - KEY_AT)

    cdef Entry* _renew(self, bytes name, uint8_t form, size_t size) except NULL:
        return self.table.renew(_slot_in(name), <const uint8_t*>name + KEY_AT, len(name) - KEY_AT, NULL, form, size)

    cdef uint32_t _state_of(self, Entry* entry) except? 0:
        """Return the flags that say how an entry counts for its slot."""
        if entry.form == IS_ABSENT:
            return 0
        if entry.form & IS_OBJECT:
            return IS_KNOWN | (IS_DEAD if (<tuple>self.table.record(entry))[1] is None else 0)
        return IS_KNOWN | (0 if entry.form & HAS_VALUE else IS_DEAD)

    # Reading

    cdef int load(self, int slot, const uint8_t* key, size_t size) except -1:
        name = _name_of(slot, key, size)
        return self._fill(name, self.book.stored(name))

    def get(self, bytes name not None):
        """Return a record. If it is not here, wait for the disk."""
        return self.slots[_slot_in(name)].get(name[KEY_AT:])

    def peek(self, bytes name not None):
        """Return a record if it is here. That does not count as a use."""
        cdef Entry* entry = self._held(name)
        return None if entry == NULL or entry.form == IS_ABSENT else self.table.record(entry)

    def missing(self, names) -> list[bytes]:
        return [name for name in names if self._held(name) == NULL]

    def fill(self, names, values) -> None:
        """Add the records that were read, unless they are here."""
        for name, data in zip(names, values):
            if self._held(name) == NULL:
                self._fill(name, data)

    cdef int _fill(self, bytes name, bytes data) except -1:
        cdef Py_ssize_t size = 0 if data is None else len(data)
        cdef const uint8_t* at = NULL if data is None else <const uint8_t*>data
        cdef Entry* entry
        cdef Stamp stamp
        if data is None:
            entry = self._keep(name, None)
        elif size >= VALUE_AT and (at[0] == c"b" or (at[0] == c"-" and size == VALUE_AT)):
            entry, stamp = self._renew(name, HAS_VALUE if at[0] == c"b" else 0, size - VALUE_AT), read_stamp(at + 1)
            entry.clock, entry.node = stamp.clock, stamp.node
            memcpy(value_of(entry), at + VALUE_AT, size - VALUE_AT)
        else:
            is_cells = size >= BODY_AT and at[0] == c"p" and IS_FILLED <= at[1] <= IS_FILLED + SORTED_SET
            entry = self._keep(name, (is_cells and self._cells_in(at, size)) or self.book.loaded(name, data))
        entry.listed = WAS_USED | self._state_of(entry)
        if size > _LONG and at[0] != c"p" and self.table.used > 2 * self.bytes_max:
            self._pass(name)
        return 0

    cdef int _pass(self, bytes name) except -1:
        self.passing.append(name)
        if len(self.passing) > PASSING_MAX:
            name = self.passing.pop(0)
            entry = self._held(name)
            if entry != NULL and not entry.listed & IS_CHANGED and self.lets_go(_slot_in(name), entry):
                self.table.forget(_slot_in(name), <const uint8_t*>name + KEY_AT, len(name) - KEY_AT)
        return 0

    def trim(self, int64_t taken=0) -> None:
        self.passing.clear()
        Clocked.trim(self, taken)

    cdef tuple _cells_in(self, const uint8_t* data, size_t size):
        """Decode a small collection, unless the book must know when its fields expire."""
        cdef Body body = read_cells(data[1] - IS_FILLED, Text(data + BODY_AT, size - BODY_AT))
        cdef Stamp stamp = read_stamp(data + 2)
        return None if due_ms(body) else (stamp_as_int(stamp.clock, stamp.node), kind_of(body), 0, 0, body)

    def keep(self, bytes name not None, tuple record) -> None:
        """Replace a record in memory only."""
        self.get(name)
        self._keep(name, record)
        if self.passing:  # the disk may not have this one
            self.passing = [one for one in self.passing if one != name]

    cdef Entry* _keep(self, bytes name, tuple record) except NULL:
        cdef Entry* entry = self._held(name)
        if entry == NULL or record is None:
            entry = self._renew(name, IS_ABSENT, 0)
        if record is not None:
            self.slots[_slot_in(name)][name[KEY_AT:]] = record
            entry = self._held(name)
            if entry.form & IS_OBJECT:
                self._weigh(entry, record)
        return entry

    cdef int _weigh(self, Entry* entry, tuple record) except -1:
        size = RECORD_BYTES + size_of(<Body>record[4]) if is_native(record[4]) else self.book.weight(record)
        self.table.resize(entry, entry.key_size + size, 0)
        return 0

    # Writing

    def set(self, bytes name not None, tuple record) -> None:
        """Change or delete a record, and count it for its slot."""
        self.keep(name, record)
        self.touch(_slot_in(name), <const uint8_t*>name + KEY_AT, len(name) - KEY_AT)

    cdef int touch(self, int slot, const uint8_t* key, size_t size) except -1:
        cdef Entry* entry = self.table.held(slot, key, size)
        cdef uint32_t state = self._state_of(entry), former = entry.listed & (IS_KNOWN | IS_DEAD)
        if not entry.listed & IS_CHANGED:
            self.changed.append(_name_of(slot, key, size))
            self.has_changes = True
        entry.listed = WAS_USED | IS_CHANGED | state
        if state != former:
            self.journal.recounted.add(slot)
            self.journal.counted[slot].size += (state != 0) - (former != 0)
            if size and key[0] == 0xFF:
                self.book.tallies.change(slot, key[:size], (state == IS_KNOWN) - (former == IS_KNOWN))
        return 0

    def take(self) -> tuple[dict, dict]:
        """Return the changes since the last call: those that are encoded and in the journal, and the rest."""
        cdef dict encoded = {}, others = {}
        cdef set slots = set()
        cdef Entry* entry
        cdef bytes name
        cdef list newests
        for name in self.changed:
            entry = self._held(name)
            entry.listed &= ~IS_CHANGED
            data = None if self.notes and name in self.notes else self._encode(entry)
            if data is None:
                others[name] = None if entry.form == IS_ABSENT else self.table.record(entry)
            else:
                encoded[name] = data
                slots.add(_slot_in(name))
        self.changed, self.has_changes = [], False
        if slots:
            self.journal.touched.update(slots)
            newests, newest = self.journal.newests, stamp_as_int(self.newest.clock, self.newest.node)
            self.newest = Stamp(0, 0)
            for slot in slots:
                if newests[slot] < newest:
                    newests[slot] = newest
        return encoded, others

    cdef bytes _encode(self, Entry* entry):
        """Encode a record that needs nothing else on disk. Return None for any other."""
        cdef Stamp stamp = Stamp(entry.clock, entry.node)
        if entry.form & IS_OBJECT:
            return self._encode_cells(entry, self.table.record(entry))
        if entry.form & ~HAS_VALUE or entry.value_size > self.whole_max:
            return None
        cdef bytes data = PyBytes_FromStringAndSize(NULL, VALUE_AT + <size_t>entry.value_size)
        cdef uint8_t* to = <uint8_t*>PyBytes_AS_STRING(data)
        to[0] = c"b" if entry.form else c"-"
        write_stamp(to + 1, stamp)
        memcpy(to + VALUE_AT, value_of(entry), entry.value_size)
        self._saw(stamp)
        return data

    cdef bytes _encode_cells(self, Entry* entry, tuple record):
        self._weigh(entry, record)
        if not is_native(record[4]) or record[1] is None or record[2] or record[3]:
            return None
        cdef Body body = <Body>record[4]
        if dead_count(body) or due_ms(body) or live_count(body) > self.elements_max:
            return None
        cdef size_t size = BODY_AT + cells_size(body)
        if size > self.packed_max:
            return None
        cdef Stamp stamp = stamp_from_int(record[0])
        cdef bytes data = PyBytes_FromStringAndSize(NULL, size)
        cdef uint8_t* to = <uint8_t*>PyBytes_AS_STRING(data)
        to[0], to[1] = c"p", IS_FILLED + body.type
        write_stamp(to + 2, stamp)
        write_cells(to + BODY_AT, body)
        self._saw(stamp)
        self._saw(Stamp(body.made_clock, body.made_node))
        return data

    cdef inline void _saw(self, Stamp stamp) noexcept:
        if is_before(self.newest, stamp):
            self.newest = stamp

    def summaries(
        self, uint64_t generation, list slots not None, list newests not None, list recounted not None
    ) -> bytes:
        """Encode the columns of some slots (`storage/rocksdb/summaries.py`). `recounted` get their counts, too."""
        cdef set with_dead_cells = self.journal.with_dead_cells
        cdef Py_ssize_t many = len(slots), counted = len(recounted), at
        cdef Py_ssize_t size = SUMMARIES_HEAD + many * SLOT_BYTES + len(newests) * STAMP_BYTES
        cdef bytes data = PyBytes_FromStringAndSize(NULL, size + counted * COUNTS_BYTES)
        cdef uint8_t* to = _put_little(<uint8_t*>PyBytes_AS_STRING(data), generation, 8)
        cdef Sum* sums = self.table.sums
        cdef int slot
        to = _put_little(_put_little(_put_little(to, many, 4), len(newests), 4), counted, 4)
        for slot in slots:
            to = _put_little(to, self.table.checked(slot), 2)
        for slot in slots:
            to = _put_little(to, sums[slot].low, 8)
        for newest in newests:
            write_stamp(to, stamp_from_int(newest))
            to += STAMP_BYTES
        for at in range(counted):
            slot = self.table.checked(recounted[at])
            counts = self.journal.counted[slot]
            _put_little(to + 2 * at, slot, 2)
            _put_little(to + 2 * counted + 4 * at, <uint32_t>counts.size, 4)
            _put_little(to + 6 * counted + 4 * at, self.table.dead[slot], 4)
            _put_little(to + 10 * counted + 4 * at, <uint32_t>counts.volatile, 4)
            to[14 * counted + at] = slot in with_dead_cells
        to += counted * COUNTS_BYTES
        for slot in slots:
            to = _put_big(_put_big(to, sums[slot].high), sums[slot].middle)
        return data

    cdef bint lets_go(self, int slot, Entry* entry) except -1:
        if self.notes and entry.form & (IS_DATED | IS_OBJECT):
            self.notes.pop(_name_of(slot, key_of(entry), entry.key_size), None)
        return True
