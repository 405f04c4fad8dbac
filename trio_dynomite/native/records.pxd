"""The records of a node in memory, without a Python object for each."""

from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t

cdef extern from *:
    """
    typedef struct {
        unsigned long long clock;
        unsigned int node;
        unsigned int key_size;
        unsigned int value_size;
        unsigned int listed;
        unsigned char form;
        unsigned char data[];
    } Entry;
    """
    ctypedef struct Entry:
        uint64_t clock  # of the value's timestamp: milliseconds and counter
        uint32_t node  # of the value's timestamp
        uint32_t key_size
        uint32_t value_size
        uint32_t listed  # its index in `Table.listed`, if that item points back; in a cache, its flags
        uint8_t form
        uint8_t* data  # the parts that `form` lists, then the key, then the value

cdef extern from *:
    """
    typedef struct { unsigned long long low, middle, high; } Sum;

    static inline unsigned __int128 sum_lower(Sum a) { return (unsigned __int128)a.middle << 64 | a.low; }

    static inline Sum sum_plus(Sum a, Sum b) {
        unsigned __int128 lower = sum_lower(a) + sum_lower(b);
        return (Sum){lower, lower >> 64, a.high + b.high + (lower < sum_lower(a))};
    }

    static inline Sum sum_minus(Sum a, Sum b) {
        unsigned __int128 lower = sum_lower(a) - sum_lower(b);
        return (Sum){lower, lower >> 64, a.high - b.high - (sum_lower(a) < sum_lower(b))};
    }

    static inline Sum sum_times(Sum a, unsigned long long factor) {
        unsigned __int128 low = (unsigned __int128)a.low * factor;
        unsigned __int128 middle = (unsigned __int128)a.middle * factor + (low >> 64);
        return (Sum){low, middle, a.high * factor + (middle >> 64)};
    }

    static inline Sum sum_of(unsigned long long number) { return (Sum){number, 0, 0}; }

    static inline Sum sum_of_stamp(unsigned long long clock, unsigned int node) {
        return (Sum){clock << 32 | node, clock >> 32, 0};
    }
    """
    ctypedef struct Sum:  # a number modulo 2**192 (`data/digests.py`)
        uint64_t low
        uint64_t middle
        uint64_t high

    Sum plus "sum_plus"(Sum a, Sum b) noexcept nogil
    Sum minus "sum_minus"(Sum a, Sum b) noexcept nogil
    Sum times "sum_times"(Sum a, uint64_t factor) noexcept nogil
    Sum sum_of(uint64_t number) noexcept nogil
    void prefetch "__builtin_prefetch"(const void* address) noexcept nogil
    Sum sum_of_stamp(uint64_t clock, uint32_t node) noexcept nogil

cdef enum:
    HAS_VALUE = 1  # else it is a tombstone, or what is left of an expired record
    IS_DATED = 2
    IS_COUNTED = 4
    IS_OBJECT = 8  # all other records are Python tuples
    IS_ABSENT = 16  # in a cache: storage has no record of this key

cdef enum:  # the flags of an entry in a cache
    WAS_USED = 1
    IS_CHANGED = 2
    IS_KNOWN = 4  # it counts among the records of its slot
    IS_DEAD = 8  # and among those without a value

cdef struct Date:
    uint64_t clock
    uint32_t node
    int64_t expires_ms

cdef struct Count:
    uint64_t clock
    uint32_t node
    int64_t sequence
    int64_t total

cdef struct Stamp:
    uint64_t clock
    uint32_t node

cdef enum:  # tags of places without an entry
    EMPTY = 0
    DELETED = 1

cdef struct Places:
    Entry** entries
    uint8_t* tags
    uint32_t size  # a power of two, or 0
    uint32_t used
    uint32_t filled  # including the places of deleted entries

cdef struct Item:
    Entry* entry
    uint64_t word  # a number of 48 bits, then the entry's slot

cdef struct Items:
    Item* items
    uint32_t count
    uint32_t size

cdef enum:
    SLOT_BITS = 16
    SLOT_MASK = 0xFFFF
    MOMENT_MS = 100  # as in `storage/expiry_index.py`

cdef class Source:
    cdef bint has_changes  # that storage has not taken
    cdef bint is_split  # whether it has records that it cannot load into the table
    cdef int load(self, int slot, const uint8_t* key, size_t size) except -1
    cdef int touch(self, int slot, const uint8_t* key, size_t size) except -1

cdef class Table:
    cdef Source source  # None if the table has all records
    cdef readonly int slot_count
    cdef Places* places
    cdef Sum* sums
    cdef int64_t* dead
    cdef int64_t* dated
    cdef uint64_t* dates
    cdef Stamp* absent_at
    cdef readonly bint is_numbered  # whether any name has ever had a database in it
    cdef int64_t used  # bytes of the records with a value
    cdef int64_t garbage  # bytes of tombstones, and of what is left of expired records
    cdef Items listed  # the keys with a value, and their worth, if a policy evicts (`usage.pyx`)
    cdef uint32_t eligible  # how many of them may be evicted; they come first
    cdef Items due  # a heap of the keys that expire, by the moment of their next check (`expiry.pyx`)
    cdef int64_t next_moment  # the first one that has not been checked

    cdef int checked(self, int slot) except -1
    cdef Entry* held(self, int slot, const uint8_t* key, size_t size) noexcept
    cdef Entry* find(self, int slot, const uint8_t* key, size_t size) except? NULL
    cdef Entry* renew(
        self, int slot, const uint8_t* key, size_t size, Entry* old, uint8_t form, size_t value_size
    ) except NULL
    cdef Entry* lengthen(self, int slot, Entry* entry, size_t value_size) except NULL
    cdef void forget(self, int slot, const uint8_t* key, size_t size) noexcept
    cdef object record(self, Entry* entry)
    cdef int date(self, int slot, Entry* entry, int change) except -1
    cdef void forget_at(self, int slot, uint32_t at) noexcept
    cdef void resize(self, Entry* entry, uint64_t size, uint64_t garbage) noexcept
    cdef Item* enlist(self, int slot, Entry* entry, bint is_eligible) except NULL
    cdef void unlist(self, Entry* entry) noexcept
    cdef void unlist_all(self) noexcept
    cdef int plan(self, int slot, Entry* entry, int64_t expires_ms) except -1
    cdef void unplan(self, Entry* entry) noexcept

cdef uint32_t planned_at(Entry* entry) noexcept nogil
cdef const uint8_t* key_of(Entry* entry) noexcept nogil
cdef uint8_t* value_of(Entry* entry) noexcept nogil
cdef Date date_of(Entry* entry) noexcept nogil
cdef void set_date(Entry* entry, Date date) noexcept nogil
cdef Count count_of(Entry* entry) noexcept nogil
cdef void set_count(Entry* entry, Count count) noexcept nogil
cdef uint64_t mixed(Sum total) noexcept
cdef int read_sum(object number, Sum* total) except -1
cdef uint64_t weight_of_origin(uint64_t clock, uint32_t node) noexcept
cdef object stamp_as_int(uint64_t clock, uint32_t node)
cdef Stamp stamp_from_int(object stamp)
cdef bint is_older(Table table, Entry* entry, Stamp stamp, object flush_stamp) except -1


cdef inline Item* item_of(Table table, Entry* entry) noexcept:
    """Return the item of an entry in `Table.listed`, or NULL."""
    if entry.listed < table.listed.count and table.listed.items[entry.listed].entry == entry:
        return &table.listed.items[entry.listed]
    return NULL


cdef inline uint64_t word_of(int64_t number, int slot) noexcept nogil:
    """Make the word of an item. A number that is out of range becomes the nearest one."""
    return <uint64_t>min(max(number, 0), 0xFFFFFFFFFFFFLL) << SLOT_BITS | <uint64_t>slot


# Inline, because a sum that is passed through memory stalls the processor until earlier stores are done.
cdef inline Sum digest_of(Entry* entry) noexcept:
    """Return the sum of a record that is not stored as a tuple, as in data/record.py."""
    cdef Sum total = sum_of_stamp(entry.clock, entry.node)
    cdef Date date
    cdef Count count
    if entry.form & IS_DATED:
        date = date_of(entry)
        total = plus(total, times(sum_of_stamp(date.clock, date.node), 0xC2B2AE3D27D4EB4FULL))
    if entry.form & IS_COUNTED:
        count = count_of(entry)
        total = plus(total, times(sum_of(count.sequence), weight_of_origin(count.clock, count.node)))
    return total
