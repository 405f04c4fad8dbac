"""The records of a node in memory: a hash table for each slot, and one block of memory for each record.

Python code sees the same interface as that of `storage/memory.py`: for each slot, a mapping from key to
record (`data/record.py`). Beside it are the digest sums, the numbers of tombstones, and max(flush timestamp, GC
horizon) of the slots (`absent_at`). Strings, tombstones, and counters with one origin need no Python object. Any other
record is stored as its tuple.

Two arrays point to entries, and the entries know their indexes there: the keys that may be evicted, and those
that expire. So a key leaves both in the moment in which it is deleted, and neither copies its name.

With a `Source`, a table is a cache (`clocked.pyx`). It asks its source for a missing record, so no code that finds
keys needs to know the difference. Whoever changes a record calls `Source.touch`.

The tables use Python's own hash of bytes. Its secret prevents attackers from choosing keys that collide.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from cpython.mem cimport PyMem_RawCalloc, PyMem_RawFree, PyMem_RawMalloc, PyMem_RawRealloc
from cpython.object cimport PyObject
from cpython.ref cimport Py_DECREF, Py_INCREF
from libc.stdint cimport INT64_MAX, INT64_MIN, int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp, memcpy, memset

from trio_dynomite.native.integers cimport halves_of_int, int_of_halves
from trio_dynomite.data.stamp import MAJORITY, MINORITY

from trio_dynomite.native.keys cimport HIDDEN_MARK, mark_size, weight_of

cdef extern from *:
    """
    #if PY_VERSION_HEX >= 0x030E0000
    #define hash_of_bytes Py_HashBuffer
    #else
    #define hash_of_bytes _Py_HashBytes
    #endif
    #define ENTRY_SIZE offsetof(Entry, data)
    """
    Py_ssize_t hash_of_bytes(const void* data, Py_ssize_t size) noexcept
    size_t ENTRY_SIZE

cdef enum:
    LEAST_SIZE = 4
    LEAST_ITEMS = 1024
    # The first part of a dated entry has the clock, the expiry time and the node. That of a tuple has the
    # pointer, the size and the garbage. Both end with the index in `Table.due` plus 1, or 0.
    PLANNED_AT = 20
    FIRST_PART = 24
    PLACE_BYTES = 20  # an entry's average share of its hash table
    CHILDREN = 4  # of an item in the heap
    FEW_DATABASES = 64
    AHEAD = 32  # places whose entries are fetched into the processor's cache before they are read
    PLACES_A_STEP = 1024
    FREED_AT_ONCE = 4000

cdef struct Tally:
    int64_t keys
    int64_t expiring
    double left_ms  # an integer could overflow

cdef uint32_t _MAJORITY = MAJORITY, _MINORITY = MINORITY
cdef object _MASK = (1 << 64) - 1
cdef object _SUM_MASK = (1 << 192) - 1
cdef object _to_bytes = int.to_bytes, _from_bytes = int.from_bytes
cdef Entry* _flushed = NULL
"""The entries that a flush has taken from huge slots. In place of its clock, each has the address of the next."""


cdef object stamp_as_int(uint64_t clock, uint32_t node):
    """Convert a timestamp to a Python integer."""
    return int_of_halves(clock >> 32, clock << 32 | node)


cdef Stamp stamp_from_int(object stamp):
    """Convert a Python integer to a timestamp. Raises OverflowError if it is too large."""
    cdef uint64_t high = 0, low = 0
    halves_of_int(stamp, &high, &low)
    if high >> 32:
        raise OverflowError("a timestamp of more than 96 bits")
    return Stamp(high << 32 | low >> 32, <uint32_t>low)


cdef inline size_t _size_of_parts(uint8_t form) noexcept nogil:
    """Return the number of bytes between the head of an entry and its key."""
    if form & IS_OBJECT:
        return FIRST_PART
    return (FIRST_PART if form & IS_DATED else 0) + (sizeof(Count) if form & IS_COUNTED else 0)


cdef const uint8_t* key_of(Entry* entry) noexcept nogil:
    return entry.data + _size_of_parts(entry.form)


cdef uint8_t* value_of(Entry* entry) noexcept nogil:
    return entry.data + _size_of_parts(entry.form) + entry.key_size


cdef Date date_of(Entry* entry) noexcept nogil:
    """Return the expiry time of an entry with its timestamp; both are 0 if there is none."""
    cdef Date date = Date(0, 0, 0)
    if entry.form & IS_DATED:
        memcpy(&date.clock, entry.data, 8)
        memcpy(&date.expires_ms, entry.data + 8, 8)
        memcpy(&date.node, entry.data + 16, 4)
    return date


cdef void set_date(Entry* entry, Date date) noexcept nogil:
    memcpy(entry.data, &date.clock, 8)
    memcpy(entry.data + 8, &date.expires_ms, 8)
    memcpy(entry.data + 16, &date.node, 4)


cdef Count count_of(Entry* entry) noexcept nogil:
    """Return the running total of the only origin that has counted the key."""
    cdef Count count = Count(0, 0, 0, 0)
    if entry.form & IS_COUNTED:
        memcpy(&count, entry.data + (FIRST_PART if entry.form & IS_DATED else 0), sizeof(Count))
    return count


cdef void set_count(Entry* entry, Count count) noexcept nogil:
    memcpy(entry.data + (FIRST_PART if entry.form & IS_DATED else 0), &count, sizeof(Count))


cdef uint64_t weight_of_origin(uint64_t clock, uint32_t node) noexcept:
    """Return the factor of an origin's sequence number in digests, a hash of the timestamp's 12 bytes."""
    cdef uint8_t[12] packed
    cdef int at
    for at in range(8):
        packed[at] = <uint8_t>(clock >> (56 - 8 * at))
    for at in range(4):
        packed[8 + at] = <uint8_t>(node >> (24 - 8 * at))
    return weight_of(packed, 12) | 1


cdef uint64_t mixed(Sum total) noexcept:
    """Return the digest of a sum, as in data/digests.py."""
    return weight_of(<const uint8_t*>&total, sizeof(Sum)) if total.low | total.middle | total.high else 0


cdef int read_sum(object number, Sum* total) except -1:
    """Convert a Python integer to a sum."""
    cdef bytes packed = _to_bytes(number & _SUM_MASK, sizeof(Sum), "little")
    memcpy(total, PyBytes_AS_STRING(packed), sizeof(Sum))
    return 0


cdef inline uint8_t _tag(size_t hashed) noexcept nogil:
    """Return the part of a key's hash that is stored in the table."""
    return <uint8_t>((hashed >> 56) | 2)


cdef class Source:
    """The storage behind a table that has only some of the records."""

    cdef int load(self, int slot, const uint8_t* key, size_t size) except -1:
        """Give the table an entry for a key."""
        raise NotImplementedError

    cdef int touch(self, int slot, const uint8_t* key, size_t size) except -1:
        """Note that the record of a key has changed."""
        raise NotImplementedError


@cython.final
cdef class Table:
    """The records of all slots."""

    def __cinit__(self, int slot_count) -> None:
        self.slot_count = slot_count
        self.places = <Places*>PyMem_RawCalloc(slot_count, sizeof(Places))
        self.sums = <Sum*>PyMem_RawCalloc(slot_count, sizeof(Sum))
        self.dead = <int64_t*>PyMem_RawCalloc(slot_count, sizeof(int64_t))
        self.dated = <int64_t*>PyMem_RawCalloc(slot_count, sizeof(int64_t))
        self.dates = <uint64_t*>PyMem_RawCalloc(slot_count, sizeof(uint64_t))
        self.absent_at = <Stamp*>PyMem_RawCalloc(slot_count, sizeof(Stamp))
        if self.places == NULL or self.sums == NULL or self.dead == NULL or self.absent_at == NULL:
            raise MemoryError
        if self.dated == NULL or self.dates == NULL:
            raise MemoryError

    def __dealloc__(self) -> None:
        cdef int slot
        self.unlist_all()
        if self.places != NULL:
            for slot in range(self.slot_count):
                _clear(self, &self.places[slot])
        PyMem_RawFree(self.due.items)
        PyMem_RawFree(self.places)
        PyMem_RawFree(self.sums)
        PyMem_RawFree(self.dead)
        PyMem_RawFree(self.dated)
        PyMem_RawFree(self.dates)
        PyMem_RawFree(self.absent_at)

    cdef int checked(self, int slot) except -1:
        """Return a slot's number. Raises IndexError if there is no such slot."""
        if not 0 <= slot < self.slot_count:
            raise IndexError(slot)
        return slot

    cdef Entry* held(self, int slot, const uint8_t* key, size_t size) noexcept:
        """Return the entry of a key that is in memory, or NULL."""
        cdef Places* places = &self.places[slot]
        cdef uint32_t at
        at = _look_up(places, key, size, <size_t>hash_of_bytes(key, size))
        return NULL if at == places.size else places.entries[at]

    cdef Entry* find(self, int slot, const uint8_t* key, size_t size) except? NULL:
        """Return the entry of a key, or NULL if it has no record."""
        cdef Entry* entry = self.held(slot, key, size)
        if self.source is None:
            return entry
        if entry == NULL:
            self.source.load(slot, key, size)
            entry = self.held(slot, key, size)
        entry.listed |= WAS_USED
        return NULL if entry.form == IS_ABSENT else entry

    cdef Entry* renew(
        self, int slot, const uint8_t* key, size_t size, Entry* old, uint8_t form, size_t value_size
    ) except NULL:
        """Return an entry with the given form and size for a key, and free `old`. The caller must write its
        parts.

        `key` must not point into `old`."""
        cdef size_t wanted = ENTRY_SIZE + _size_of_parts(form) + size + value_size
        cdef Places* places = &self.places[slot]
        cdef Entry* entry
        cdef size_t hashed
        cdef uint32_t at
        if old == NULL and self.source is not None:
            old = self.held(slot, key, size)
        if old != NULL and old.form == form and old.value_size == value_size:
            return old
        if value_size > 0xFFFFFFFF or size > 0xFFFFFFFF:
            raise OverflowError("a key or value of 4 GB")
        _free_flushed(1)  # so that they go as fast as they can come
        entry = <Entry*>PyMem_RawMalloc(wanted)
        if entry == NULL:
            raise MemoryError
        entry.form, entry.listed = form, 0
        if form & (IS_DATED | IS_OBJECT):
            memset(entry.data, 0, FIRST_PART)
        entry.key_size = <uint32_t>size
        entry.value_size = <uint32_t>value_size
        memcpy(entry.data + _size_of_parts(form), key, size)
        hashed = <size_t>hash_of_bytes(key, size)
        if size and key[0] == 0xFF and 0 < mark_size(key, size) < HIDDEN_MARK:
            self.is_numbered = True
        if old != NULL:
            at = _look_up(places, key, size, hashed)
            places.entries[at] = entry
            _take_over(self, old, entry)
            if self.source is not None:
                entry.listed = old.listed
            _count(self, entry, 1)
            _free(self, old)
            return entry
        if 8 * (places.filled + 1) > 7 * places.size and not _grow(places):
            PyMem_RawFree(entry)
            raise MemoryError
        _place(places, entry, hashed)
        places.used += 1
        _count(self, entry, 1)
        return entry

    cdef Entry* lengthen(self, int slot, Entry* entry, size_t value_size) except NULL:
        """Add zeros to the value of a string, and return its entry. Most times, the allocator moves no bytes."""
        cdef Places* places = &self.places[slot]
        cdef size_t size = entry.key_size, before = entry.value_size
        cdef uint32_t at = _look_up(places, key_of(entry), size, <size_t>hash_of_bytes(key_of(entry), size))
        cdef Item* item = item_of(self, entry)
        cdef uint32_t planned = planned_at(entry)
        if value_size > 0xFFFFFFFF:
            raise OverflowError("a value of 4 GB")
        entry = <Entry*>PyMem_RawRealloc(entry, ENTRY_SIZE + _size_of_parts(entry.form) + size + value_size)
        if entry == NULL:
            raise MemoryError
        places.entries[at] = entry
        if item != NULL:
            item.entry = entry
        if planned:
            self.due.items[planned - 1].entry = entry
        _count(self, entry, -1)
        entry.value_size = <uint32_t>value_size
        _count(self, entry, 1)
        memset(value_of(entry) + before, 0, value_size - before)
        return entry

    cdef void forget(self, int slot, const uint8_t* key, size_t size) noexcept:
        """Remove the entry of a key."""
        cdef Places* places = &self.places[slot]
        cdef uint32_t at = _look_up(places, key, size, <size_t>hash_of_bytes(key, size))
        if at != places.size:
            self.forget_at(slot, at)

    cdef void forget_at(self, int slot, uint32_t at) noexcept:
        """Remove the entry at an index of a slot's table. The other entries stay where they are."""
        cdef Places* places = &self.places[slot]
        cdef Entry* entry = places.entries[at]
        places.tags[at] = DELETED
        places.used -= 1
        if not places.used:
            _clear(self, places)
        _free(self, entry)

    # Memory

    cdef void resize(self, Entry* entry, uint64_t size, uint64_t garbage) noexcept:
        """Count the bytes of a record that is stored as its tuple."""
        cdef uint32_t capped = <uint32_t>min(garbage, 0xFFFFFFFFULL)
        _count(self, entry, -1)
        memcpy(entry.data + 8, &size, 8)
        memcpy(entry.data + 16, &capped, 4)
        _count(self, entry, 1)

    cdef Item* enlist(self, int slot, Entry* entry, bint is_eligible) except NULL:
        """Return the item of an entry, in the right part of `listed`. The number of a new one is 0."""
        if item_of(self, entry) == NULL:
            entry.listed = _append(&self.listed, Item(entry, slot))
        if is_eligible and entry.listed >= self.eligible:
            _swap(&self.listed, entry, self.eligible)
            self.eligible += 1
        elif not is_eligible and entry.listed < self.eligible:
            self.eligible -= 1
            _swap(&self.listed, entry, self.eligible)
        return &self.listed.items[entry.listed]

    cdef void unlist(self, Entry* entry) noexcept:
        """Remove an entry from `listed`, if it is there."""
        if item_of(self, entry) == NULL:
            return
        if entry.listed < self.eligible:
            self.eligible -= 1
            _swap(&self.listed, entry, self.eligible)
        _swap(&self.listed, entry, self.listed.count - 1)
        _drop_last(&self.listed)

    cdef void unlist_all(self) noexcept:
        PyMem_RawFree(self.listed.items)
        self.listed, self.eligible = Items(NULL, 0, 0), 0

    # Expiry

    cdef int plan(self, int slot, Entry* entry, int64_t expires_ms) except -1:
        """Check a key at this time, unless it is planned earlier: that check finds the new time."""
        if self.source is not None:
            return 0  # its storage has the calendar
        cdef Item item = Item(entry, word_of(max(expires_ms // MOMENT_MS + 1, self.next_moment), slot))
        cdef uint32_t planned = planned_at(entry)
        if not _may_expire(entry) or (planned and self.due.items[planned - 1].word <= item.word):
            return 0
        _settle(&self.due, planned - 1 if planned else _append(&self.due, item), item)
        return 0

    cdef void unplan(self, Entry* entry) noexcept:
        """Remove an entry from `due`, if it is there."""
        cdef uint32_t planned = planned_at(entry)
        cdef Item last
        if planned:
            last = self.due.items[self.due.count - 1]
            _drop_last(&self.due)
            _set_planned(entry, 0)
            if last.entry != entry:
                _settle(&self.due, planned - 1, last)

    # Records

    cdef int date(self, int slot, Entry* entry, int change) except -1:
        """Add (1) or subtract (-1) a record in the counts of values that expire (`Store.dated`)."""
        cdef int64_t expires_ms = 0
        if entry.form & IS_OBJECT:
            record = self.record(entry)
            if record[1] is not None:
                expires_ms = record[3]
        elif entry.form & HAS_VALUE:
            expires_ms = date_of(entry).expires_ms
        if expires_ms:
            self.dated[slot] += change
            self.dates[slot] += <uint64_t>(change * expires_ms)
        return 0

    cdef object record(self, Entry* entry):
        """Return a record as a Python tuple."""
        cdef Date date
        cdef Count count
        cdef PyObject* kept
        cdef object value = None, counts = None
        if entry.form & IS_OBJECT:
            memcpy(&kept, entry.data, sizeof(PyObject*))
            return <object>kept
        if entry.form & HAS_VALUE:
            value = PyBytes_FromStringAndSize(<char*>value_of(entry), entry.value_size)
        if entry.form & IS_COUNTED:
            count = count_of(entry)
            counts = ((stamp_as_int(count.clock, count.node), count.sequence, count.total),)
        date = date_of(entry)
        return (
            stamp_as_int(entry.clock, entry.node),
            value,
            stamp_as_int(date.clock, date.node) if entry.form & IS_DATED else 0,
            date.expires_ms,
            counts,
        )

    def record_count(self, int first, int last) -> int:
        """As `Listing.record_count`."""
        cdef int64_t total = 0
        cdef int slot
        for slot in range(max(first, 0), min(last + 1, self.slot_count)):
            total += self.places[slot].used
        return total

    def filled(self, slots) -> list[int]:
        """As `Listing.filled`."""
        cdef int slot, first, stop
        if type(slots) is range and slots.step == 1:
            first, stop = max(slots.start, 0), min(slots.stop, self.slot_count)
            return [slot for slot in range(first, stop) if self.places[slot].used]
        return [slot for slot in slots if self.places[self.checked(slot)].used]

    def marked(self, int slot) -> list[bytes]:
        """As `Listing.marked`."""
        cdef Places* places = &self.places[self.checked(slot)]
        cdef Entry* entry
        cdef uint32_t at
        cdef list found = []
        for at in range(places.size if self.is_numbered else 0):
            if places.tags[at] > DELETED:
                entry = places.entries[at]
                if mark_size(key_of(entry), entry.key_size):
                    found.append(PyBytes_FromStringAndSize(<char*>key_of(entry), entry.key_size))
        return found

    def collect(self, list slots not None, horizon, list horizons not None, set skipped not None):
        """As `Store.collect_plain`. The slots in `skipped` are left to Python."""
        cdef Stamp stamp = stamp_from_int(horizon)
        cdef int64_t gone = 0
        cdef list rest = []
        cdef int slot
        for number in slots:
            slot = self.checked(number)
            if horizon <= horizons[slot]:
                continue
            if number in skipped or not _collect(self, slot, stamp, &gone):
                rest.append(number)
                continue
            horizons[slot] = horizon
            if not _is_past(stamp.clock, stamp.node, self.absent_at[slot]):
                self.absent_at[slot] = stamp
        return gone, rest

    def drop_older(self, int slot, flush_stamp) -> None:
        """Remove the records of a slot that are older than a flush. The caller counts anew.

        Those of a huge slot are freed later, by `free_flushed` and by new entries."""
        global _flushed
        cdef Places* places = &self.places[self.checked(slot)]
        cdef Stamp stamp = stamp_from_int(flush_stamp)
        cdef bint is_huge = places.used > FREED_AT_ONCE
        cdef uint32_t at
        cdef Entry* entry
        for at in range(places.size):
            _prefetch_record(places, at)
            entry = places.entries[at]
            if places.tags[at] <= DELETED or not is_older(self, entry, stamp, flush_stamp):
                continue
            places.tags[at] = DELETED
            places.used -= 1
            _detach(self, entry)
            if is_huge:
                entry.clock, _flushed = <size_t>_flushed, entry
            else:
                _release(entry)
        if not places.used:
            _clear(self, places)

    def tally(self, slots, int64_t now_ms) -> dict[int, tuple[int, int, int]]:
        """As `Listing.tally`."""
        cdef dict found = {}
        cdef Tally[FEW_DATABASES] few
        cdef int slot, database
        memset(few, 0, sizeof(few))
        for slot in slots if self.is_numbered else ():
            _tally(self, &self.places[self.checked(slot)], now_ms, few, found)
        for database in range(1, FEW_DATABASES):
            if few[database].keys:
                found[database] = (few[database].keys, few[database].expiring, int(few[database].left_ms))
        return found


cdef inline void _prefetch_entry(Places* places, uint32_t at) noexcept nogil:
    """Fetch the entry that a walk over all places will soon read."""
    cdef Entry* entry = places.entries[(at + AHEAD) & (places.size - 1)]
    prefetch(entry)
    prefetch(<char*>entry + ENTRY_SIZE + FIRST_PART)


cdef inline PyObject* _tuple_at(Places* places, uint32_t at) noexcept nogil:
    cdef PyObject* record = NULL
    at &= places.size - 1
    if places.tags[at] > DELETED and places.entries[at].form & IS_OBJECT:
        memcpy(&record, places.entries[at].data, sizeof(PyObject*))
    return record


cdef inline void _prefetch_record(Places* places, uint32_t at) noexcept:
    """The same with tuples and bodies. Each is fetched when what points to it has arrived."""
    cdef PyObject* record = _tuple_at(places, at + AHEAD // 2)
    _prefetch_entry(places, at)
    prefetch(record)
    prefetch(<char*>record + 56)
    record = _tuple_at(places, at + AHEAD // 4)
    if record != NULL:
        prefetch(<PyObject*>(<tuple>record)[0])
        prefetch(<PyObject*>(<tuple>record)[4])
        prefetch(<char*><PyObject*>(<tuple>record)[4] + 64)


cdef bint is_older(Table table, Entry* entry, Stamp stamp, object flush_stamp) except -1:
    """Whether `newest` of `data/record.py` is below a flush timestamp, which is given in both forms."""
    if not entry.form & IS_OBJECT:
        return max(entry.clock, date_of(entry).clock) < stamp.clock
    cdef tuple record = table.record(entry)
    if record[0] >= flush_stamp or record[2] >= flush_stamp:
        return False
    extra = record[4]
    return extra is None or type(extra) is tuple or (extra if type(extra) is int else extra.made) < flush_stamp


cdef inline bint _is_past(uint64_t clock, uint32_t node, Stamp horizon) noexcept nogil:
    return clock < horizon.clock or (clock == horizon.clock and node <= horizon.node)


cdef bint _collect(Table table, int slot, Stamp horizon, int64_t* gone) except -1:
    """Remove and count the tombstones of a slot, as `storage/tombstones.py` does. Return False if there are
    records that Python must look at."""
    cdef Places* places = &table.places[slot]
    cdef int64_t horizon_ms = <int64_t>(horizon.clock >> 16)
    cdef bint is_done = True
    cdef uint32_t at = 0
    cdef Entry* entry
    cdef Date date
    if not table.dead[slot] and not table.dated[slot]:
        return True
    for at in range(places.size):
        prefetch(places.entries[at])
    at = 0
    while at < places.size:  # which is 0 after the last entry has gone
        if places.tags[at] > DELETED:
            entry = places.entries[at]
            date = date_of(entry)
            if entry.form & IS_OBJECT:
                record = table.record(entry)
                is_done &= record[1] is not None and not 0 < record[3] <= horizon_ms
            elif entry.form & HAS_VALUE:
                is_done &= not 0 < date.expires_ms <= horizon_ms
            elif (
                _is_past(entry.clock, entry.node, horizon)
                and _is_past(date.clock, date.node, horizon)
                and date.expires_ms <= horizon_ms
            ):
                table.sums[slot] = minus(
                    table.sums[slot], times(digest_of(entry), weight_of(key_of(entry), entry.key_size))
                )
                table.dead[slot] -= 1
                table.forget_at(slot, at)
                gone[0] += 1
        at += 1
    return is_done


cdef int _tally(Table table, Places* places, int64_t now_ms, Tally* few, dict found) except -1:
    """Count the keys of a slot that are in numbered databases: those with low numbers in `few`."""
    cdef Entry* entry
    cdef size_t marked, digit
    cdef int64_t expires_ms
    cdef uint64_t database
    cdef uint32_t at
    for at in range(places.size):
        _prefetch_entry(places, at)
        if places.tags[at] <= DELETED:
            continue
        entry = places.entries[at]
        marked = mark_size(key_of(entry), entry.key_size)
        if not marked:
            continue
        if entry.form & IS_OBJECT:
            record = table.record(entry)
            expires_ms = -1 if record[1] is None else record[3]
        else:
            expires_ms = date_of(entry).expires_ms if entry.form & HAS_VALUE else -1
        if expires_ms < 0:
            continue
        database = 0
        for digit in range(4, marked - 1):
            database = database * 10 + key_of(entry)[digit] - c"0"
        if database < FEW_DATABASES:
            few[database].keys += 1
            few[database].expiring += expires_ms > 0
            few[database].left_ms += max(expires_ms - now_ms, 0)
        else:
            keys, expiring, left_ms = found.get(database, (0, 0, 0))
            left_ms += max(expires_ms - now_ms, 0) if expires_ms else 0
            found[database] = (keys + 1, expiring + (expires_ms > 0), left_ms)
    return 0


cdef inline void _count(Table table, Entry* entry, int sign) noexcept:
    """Add (1) or subtract (-1) the memory of an entry, as the C library allocates it."""
    cdef int64_t size
    cdef uint32_t garbage
    if entry.form & IS_OBJECT:
        memcpy(&size, entry.data + 8, 8)
        memcpy(&garbage, entry.data + 16, 4)
        table.used += sign * size
        table.garbage += sign * <int64_t>garbage
        return
    size = ENTRY_SIZE + _size_of_parts(entry.form) + entry.key_size + entry.value_size
    size = ((size + 8 + 15) & ~15) + PLACE_BYTES
    if entry.form & HAS_VALUE:
        table.used += sign * (size + <int64_t>sizeof(Item) * (2 if entry.form & IS_DATED else 1))
    else:
        table.garbage += sign * size


cdef uint32_t _append(Items* array, Item item) except? 0xFFFFFFFF:
    """Add an item, and return its index."""
    cdef uint32_t size = max(2 * array.size, LEAST_ITEMS)
    cdef void* items
    if array.count == array.size:
        items = PyMem_RawRealloc(array.items, size * sizeof(Item)) if size > array.size else NULL
        if items == NULL:
            raise MemoryError
        array.items, array.size = <Item*>items, size
    array.items[array.count] = item
    array.count += 1
    return array.count - 1


cdef void _drop_last(Items* array) noexcept:
    cdef void* items
    array.count -= 1
    if array.size > LEAST_ITEMS and array.count < array.size // 4:
        items = PyMem_RawRealloc(array.items, array.size // 2 * sizeof(Item))
        if items != NULL:
            array.items, array.size = <Item*>items, array.size // 2


cdef inline void _swap(Items* listed, Entry* entry, uint32_t at) noexcept nogil:
    """Move a listed entry to an index, and the one from there to its old place."""
    cdef Item other = listed.items[at]
    listed.items[at] = listed.items[entry.listed]
    listed.items[entry.listed] = other
    other.entry.listed = entry.listed
    entry.listed = at


cdef inline bint _may_expire(Entry* entry) noexcept nogil:
    return entry.form & IS_OBJECT or (entry.form & IS_DATED and entry.form & HAS_VALUE)


cdef uint32_t planned_at(Entry* entry) noexcept nogil:
    """Return the index of an entry in `Table.due` plus 1; 0 if it is not there."""
    cdef uint32_t planned = 0
    if _may_expire(entry):
        memcpy(&planned, entry.data + PLANNED_AT, 4)
    return planned


cdef inline void _set_planned(Entry* entry, uint32_t planned) noexcept nogil:
    memcpy(entry.data + PLANNED_AT, &planned, 4)


cdef void _settle(Items* heap, size_t at, Item item) noexcept nogil:
    """Put an item into the heap, whose index `at` is free. Items of the same moment do not pass each other,
    so most stay near."""
    cdef Item* items = heap.items
    cdef uint64_t moment = item.word >> SLOT_BITS
    cdef size_t to, child
    while True:
        to = (at - 1) // CHILDREN
        if not at or items[to].word >> SLOT_BITS <= moment:
            to = CHILDREN * at + 1
            for child in range(to + 1, min(to + CHILDREN, <size_t>heap.count)):
                if items[child].word < items[to].word:
                    to = child
            if to >= heap.count or items[to].word >> SLOT_BITS >= moment:
                break
        items[at] = items[to]
        _set_planned(items[at].entry, <uint32_t>at + 1)
        at = to
    items[at] = item
    _set_planned(item.entry, <uint32_t>at + 1)


cdef inline void _take_over(Table table, Entry* old, Entry* entry) noexcept:
    """Give the new entry of a key the items of the old one, as far as it needs them."""
    cdef Item* item = item_of(table, old)
    cdef uint32_t planned = planned_at(old)
    if item != NULL and entry.form & (HAS_VALUE | IS_OBJECT):
        item.entry, entry.listed = entry, old.listed
    if planned and _may_expire(entry):
        table.due.items[planned - 1].entry = entry
        _set_planned(entry, planned)
        _set_planned(old, 0)


cdef inline void _detach(Table table, Entry* entry) noexcept:
    _count(table, entry, -1)
    table.unlist(entry)
    table.unplan(entry)


cdef inline void _release(Entry* entry) noexcept:
    cdef PyObject* kept
    if entry.form & IS_OBJECT:
        memcpy(&kept, entry.data, sizeof(PyObject*))
        Py_DECREF(<object>kept)
    PyMem_RawFree(entry)


cdef void _free(Table table, Entry* entry) noexcept:
    _detach(table, entry)
    _release(entry)


cdef inline void _free_flushed(int most) noexcept:
    global _flushed
    cdef Entry* entry
    while _flushed != NULL and most:
        entry, _flushed, most = _flushed, <Entry*><size_t>_flushed.clock, most - 1
        _release(entry)


def free_flushed() -> bool:
    """Free a part of the records that were flushed, in a few milliseconds. Return whether any is left."""
    _free_flushed(FREED_AT_ONCE)
    return _flushed != NULL


cdef void _clear(Table table, Places* places) noexcept:
    """Remove all entries of a slot."""
    cdef Places old = places[0]
    cdef uint32_t at
    places[0] = Places(NULL, NULL, 0, 0, 0)
    for at in range(old.size):
        if old.tags[at] > DELETED:
            _free(table, old.entries[at])
    PyMem_RawFree(old.entries)


cdef uint32_t _look_up(Places* places, const uint8_t* key, size_t size, size_t hashed) noexcept nogil:
    """Return the index of a key in the table, or the size of the table if it is absent."""
    cdef uint8_t tag = _tag(hashed)
    cdef uint32_t at
    cdef Entry* entry
    if not places.size:
        return 0
    at = hashed & (places.size - 1)
    while places.tags[at] != EMPTY:
        if places.tags[at] == tag:
            entry = places.entries[at]
            if entry.key_size == size and not memcmp(key_of(entry), key, size):
                return at
        at = (at + 1) & (places.size - 1)
    return places.size


cdef void _place(Places* places, Entry* entry, size_t hashed) noexcept nogil:
    cdef uint32_t at = hashed & (places.size - 1)
    while places.tags[at] > DELETED:
        at = (at + 1) & (places.size - 1)
    places.filled += places.tags[at] == EMPTY
    places.tags[at] = _tag(hashed)
    places.entries[at] = entry


cdef bint _grow(Places* places) noexcept:
    """Make room for more entries, and drop the places of deleted ones. Return False if there is no memory."""
    cdef Places old = places[0]
    cdef uint32_t size = LEAST_SIZE, at
    cdef Entry* entry
    while 8 * (old.used + 1) > 5 * size:
        size *= 2
    cdef void* memory = PyMem_RawCalloc(size, sizeof(Entry*) + 1)
    if memory == NULL:
        return False
    places[0] = Places(<Entry**>memory, <uint8_t*>memory + size * sizeof(Entry*), size, old.used, 0)
    for at in range(old.size):
        _prefetch_entry(&old, at)
        if old.tags[at] > DELETED:
            entry = old.entries[at]
            _place(places, entry, <size_t>hash_of_bytes(key_of(entry), entry.key_size))
    PyMem_RawFree(old.entries)
    return True


cdef uint8_t _form_of(object record) except 255:
    """Return the form in which a record is stored."""
    stamp, value, expiry, expires_ms, counts = record
    cdef uint8_t form = 0
    if value is not None:
        if type(value) is not bytes:
            return IS_OBJECT
        form |= HAS_VALUE
    if expiry or expires_ms:
        form |= IS_DATED
    if counts is not None:
        if type(counts) is not tuple or len(counts) != 1:
            return IS_OBJECT
        if not 0 <= counts[0][1] <= INT64_MAX or not INT64_MIN <= counts[0][2] <= INT64_MAX:
            return IS_OBJECT  # only a faulty peer sends it, and `digest_of` would differ from Python's
        form |= IS_COUNTED
    return form


def is_unboxed(tuple record not None) -> bool:
    """Whether a table stores a record without its tuple."""
    return _form_of(record) != IS_OBJECT


@cython.final
cdef class Slot:
    """The records of one slot, a mapping from key to record (`storage.contract.Records`)."""

    cdef Table table
    cdef int slot

    def __init__(self, Table table, int slot) -> None:
        self.table = table
        self.slot = table.checked(slot)

    def __len__(self) -> int:
        return self.table.places[self.slot].used

    def __contains__(self, key: bytes) -> bool:
        return self.table.find(self.slot, key, len(key)) != NULL

    def get(self, bytes key not None, default=None):
        """Return the record of `key`, or `default`."""
        cdef Entry* entry = self.table.find(self.slot, key, len(key))
        return default if entry == NULL else self.table.record(entry)

    def __getitem__(self, bytes key not None):
        cdef Entry* entry = self.table.find(self.slot, key, len(key))
        if entry == NULL:
            raise KeyError(key)
        return self.table.record(entry)

    def __setitem__(self, bytes key not None, tuple record not None) -> None:
        cdef uint8_t form = _form_of(record)
        cdef Stamp stamp, expiry = Stamp(0, 0), origin
        cdef int64_t expires_ms = 0, sequence = 0, total = 0
        cdef bytes value = None
        cdef Entry* entry
        cdef Count count
        if form == IS_OBJECT:
            self._keep(key, record)
            return
        # All fields are converted before anything changes, because an invalid record raises an exception
        # here.
        stamp = stamp_from_int(record[0])
        if form & HAS_VALUE:
            value = record[1]
        if form & IS_DATED:
            expiry, expires_ms = stamp_from_int(record[2]), record[3]
        if form & IS_COUNTED:
            origin, sequence, total = stamp_from_int(record[4][0][0]), record[4][0][1], record[4][0][2]
            count = Count(origin.clock, origin.node, sequence, total)
        entry = self.table.find(self.slot, key, len(key))
        entry = self.table.renew(self.slot, key, len(key), entry, form, 0 if value is None else len(value))
        entry.clock, entry.node = stamp.clock, stamp.node
        if form & IS_DATED:
            set_date(entry, Date(expiry.clock, expiry.node, expires_ms))
        if form & IS_COUNTED:
            set_count(entry, count)
        if value is not None:
            memcpy(value_of(entry), PyBytes_AS_STRING(value), len(value))

    cdef int _keep(self, bytes key, tuple record) except -1:
        """Store a record as its tuple."""
        cdef Entry* entry = self.table.find(self.slot, key, len(key))
        cdef PyObject* old = NULL
        cdef PyObject* new = <PyObject*>record
        if entry != NULL and entry.form == IS_OBJECT:
            memcpy(&old, entry.data, sizeof(PyObject*))
        else:
            entry = self.table.renew(self.slot, key, len(key), entry, IS_OBJECT, 0)
        Py_INCREF(record)
        memcpy(entry.data, &new, sizeof(PyObject*))
        if old != NULL:
            Py_DECREF(<object>old)  # last, because this may run other Python code
        return 0

    def __delitem__(self, bytes key not None) -> None:
        if self.table.find(self.slot, key, len(key)) == NULL:
            raise KeyError(key)
        self.table.forget(self.slot, key, len(key))

    def clear(self) -> None:
        """Remove all records."""
        _clear(self.table, &self.table.places[self.slot])

    def __iter__(self):
        return iter(self._keys())

    def _keys(self) -> list[bytes]:
        cdef Places* places = &self.table.places[self.slot]
        cdef uint32_t at
        return [
            PyBytes_FromStringAndSize(<char*>key_of(places.entries[at]), places.entries[at].key_size)
            for at in range(places.size)
            if places.tags[at] > DELETED
        ]

    def keys_in_steps(self):
        """As `Store.keys`. A step has the keys with a range of hashes, so the table may change its size."""
        cdef size_t period = max(self.table.places[self.slot].size, PLACES_A_STEP), first = 0
        while first < period:
            yield from _keys_from(&self.table.places[self.slot], period, first)
            first += PLACES_A_STEP

    def values(self) -> list[tuple]:
        """Return all records. Later changes do not affect the list."""
        return [record for _, record in self.items()]

    def items(self) -> list[tuple[bytes, tuple]]:
        """Return all keys and records. Later changes do not affect the list."""
        return [(key, self[key]) for key in self._keys()]


cdef list _keys_from(Places* places, size_t period, size_t first):
    """Return the keys whose hash modulo `period` is among the `PLACES_A_STEP` numbers from `first` on."""
    cdef size_t mask = places.size - 1, start = first & mask, passed, at, hashed
    cdef Entry* entry
    cdef list keys = []
    while start < places.size:
        for passed in range(places.size):
            at = (start + passed) & mask
            if passed >= PLACES_A_STEP and places.tags[at] == EMPTY:  # collisions have moved no key beyond this
                break
            _prefetch_entry(places, at)
            if places.tags[at] > DELETED:
                entry = places.entries[at]
                hashed = <size_t>hash_of_bytes(key_of(entry), entry.key_size)
                if (hashed - first) & (period - 1) < PLACES_A_STEP and (hashed - start) & mask < PLACES_A_STEP:
                    keys.append(PyBytes_FromStringAndSize(<char*>key_of(entry), entry.key_size))
        start += period
    return keys


@cython.final
cdef class Sums:
    """The digest sum of each slot, modulo 2**192."""

    cdef Table table

    def __init__(self, Table table) -> None:
        self.table = table

    def __len__(self) -> int:
        return self.table.slot_count

    def __getitem__(self, int slot) -> int:
        cdef Sum* total = &self.table.sums[self.table.checked(slot)]
        return _from_bytes(PyBytes_FromStringAndSize(<char*>total, sizeof(Sum)), "little")

    def __setitem__(self, int slot, object value) -> None:
        read_sum(value, &self.table.sums[self.table.checked(slot)])

    def digests(self, list slots not None, list flush_stamps not None) -> list[int]:
        """As `Store.slot_digests`."""
        cdef int slot
        cdef Sum total
        cdef Stamp flush_stamp, absent_at
        cdef list found = []
        for slot in slots:
            total = self.table.sums[self.table.checked(slot)]
            if flush_stamps[slot]:
                flush_stamp = stamp_from_int(flush_stamps[slot])
                total = plus(total, times(sum_of_stamp(flush_stamp.clock, flush_stamp.node), self.table.slot_count))
            absent_at = self.table.absent_at[slot]
            if absent_at.node == _MAJORITY or absent_at.node == _MINORITY:
                total = plus(total, sum_of_stamp(absent_at.clock, absent_at.node))
            found.append(mixed(total))
        return found

    def mark(self) -> bytes:
        """Return a copy of all sums, to find changes later."""
        return PyBytes_FromStringAndSize(<char*>self.table.sums, self.table.slot_count * sizeof(Sum))


@cython.final
cdef class Counts:
    """A number for each slot, modulo 2**64: `Table.dead`, `dated` or `dates`."""

    cdef Table table
    cdef uint64_t* counts

    def __init__(self, Table table not None, str name) -> None:
        self.table, self.counts = table, table.dates
        if name != "dates":
            self.counts = <uint64_t*>(table.dead if name == "dead" else table.dated)

    def __len__(self) -> int:
        return self.table.slot_count

    def __getitem__(self, object place):
        if isinstance(place, slice):
            return [self.counts[at] for at in range(*place.indices(self.table.slot_count))]
        return self.counts[self.table.checked(place)]

    def __setitem__(self, int slot, object value) -> None:
        self.counts[self.table.checked(slot)] = value & _MASK

    def total(self, int first, int last) -> int:
        """Return the sum over these slots."""
        cdef uint64_t total = 0
        cdef int slot
        for slot in range(max(first, 0), min(last + 1, self.table.slot_count)):
            total += self.counts[slot]
        return total


@cython.final
cdef class AbsentAt:
    """The later of flush timestamp and horizon, by slot. Keys without a record did not exist at that time."""

    cdef Table table

    def __init__(self, Table table) -> None:
        self.table = table

    def __len__(self) -> int:
        return self.table.slot_count

    def __getitem__(self, int slot) -> int:
        cdef Stamp stamp = self.table.absent_at[self.table.checked(slot)]
        return stamp_as_int(stamp.clock, stamp.node)

    def __setitem__(self, int slot, object value) -> None:
        self.table.absent_at[self.table.checked(slot)] = stamp_from_int(value)
