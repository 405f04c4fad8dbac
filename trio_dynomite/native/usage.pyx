"""The memory of a table's keys, their uses, and the choice of a key to evict, for `maxmemory`.

The store calls `weigh` at every write, and `count` for a record that may be older than the limit or the policy.
Tombstones are `garbage`: they cannot be evicted, only collected. If no use of a key is known, its last write counts.

As in Redis, the victim is the least valuable of a few random keys and of good candidates from earlier rounds.
Source: https://valkey.io/topics/lru-cache, `evict.c`.

The table counts the bytes of strings itself. The number in a key's item (`Table.listed`) is its rank. So
random keys are compared without a look at their entries.
"""

cimport cython
from libc.stdint cimport int64_t, uint32_t, uint64_t

from trio_dynomite.data.record import newest
from trio_dynomite.data.sizes import waste, weight
from trio_dynomite.data.stamp import milliseconds

from trio_dynomite.native.records cimport (
    HAS_VALUE, IS_OBJECT, SLOT_BITS, SLOT_MASK, Entry, Item, Table, date_of, item_of, key_of, word_of,
)

cdef enum:  # the order in which keys are evicted
    NEVER, RANDOM, TTL, LRU, LFU

cdef enum:
    NEW = 5
    MOST = 255
    STEP_MS = 16
    MINUTE_MS = 60_000
    READ_MAX = 2000
    ROUNDS = 24
    WALKED = 2000


cdef class Judge:
    """Knows which keys this node may evict."""

    cdef bint allows(self, Entry* entry) except -1:
        raise NotImplementedError


@cython.final
cdef class _Asking(Judge):
    """Leaves that to a Python function."""

    cdef object may_evict

    cdef bint allows(self, Entry* entry) except -1:
        return bool(self.may_evict(key_of(entry)[:entry.key_size]))


@cython.final
cdef class Usage:
    """The sizes and uses of one table's keys."""

    def __init__(self, Table table not None, clock, rng) -> None:
        self.table, self.clock, self.read = table, clock, set()
        self.state = int(rng.random() * 2.0 ** 53)
        self.draws, self.log_factor, self.decay_minutes = 5, 10, 1
        table.unlist_all()

    @property
    def used(self) -> int:
        return self.table.used

    @property
    def garbage(self) -> int:
        return self.table.garbage

    cdef int64_t excess(self) noexcept:
        """Return the bytes above the limit."""
        return self.table.used - self.limit if self.limit else 0

    def set_policy(self, str policy not None) -> None:
        cdef int order = {"random": RANDOM, "ttl": TTL, "lru": LRU, "lfu": LFU}.get(policy.split("-")[-1], NEVER)
        if order != self.order:
            self.table.unlist_all()
        self.order, self.by_frequency, self.kept_count = order, order == LFU, 0
        self.only_volatile = policy.startswith("volatile")
        self.table.eligible = 0

    # Writes and reads

    cdef Item* _count(self, int slot, Entry* entry) except? NULL:
        """Count the new record of an entry. Return its item if its uses are tracked."""
        cdef bint has_value = entry.form & HAS_VALUE
        cdef int64_t expires_ms = date_of(entry).expires_ms
        cdef Item* item
        if entry.form & IS_OBJECT:
            key, record = key_of(entry)[:entry.key_size], self.table.record(entry)
            has_value, expires_ms = record[1] is not None, record[3]
            self.table.resize(entry, weight(key, record) if has_value else 0, waste(key, record))
        if not has_value or self.order == NEVER:
            self.table.unlist(entry)
            return NULL
        item = self.table.enlist(slot, entry, expires_ms != 0 or not self.only_volatile)
        if self.order == TTL:
            item.word = word_of(expires_ms, slot)
        return item if self.order >= LRU else NULL

    cdef int wrote(self, int slot, Entry* entry, int64_t now_ms) except -1:
        """Count the new record of an entry, and its use."""
        cdef Item* item = self._count(slot, entry)
        if item != NULL:
            self._use(item, now_ms)
        return 0

    cdef int was_read(self, Entry* entry, int64_t now_ms) except -1:
        """Note that a live key was read here."""
        cdef Item* item = item_of(self.table, entry) if self.order >= LRU else NULL
        if item != NULL:
            self._use(item, now_ms)
            if self.reads_left > 0:
                self.read.add(key_of(entry)[:entry.key_size])
                self.reads_left = self.reads_left - 1 if len(self.read) < READ_MAX else 0
        return 0

    cdef void _use(self, Item* item, int64_t now_ms) noexcept:
        cdef uint64_t counter = NEW
        if self.order == LRU:
            item.word = word_of(now_ms, item.word & SLOT_MASK)
            return
        if item.word >> SLOT_BITS:
            counter = self._frequency(item, now_ms)
            if counter <= NEW or (counter < MOST and not self._below((counter - NEW) * self.log_factor + 1)):
                counter += 1
        item.word = word_of(now_ms // STEP_MS << 8 | counter, item.word & SLOT_MASK)

    cdef uint64_t _frequency(self, Item* item, int64_t now_ms) noexcept:
        cdef uint64_t rank = item.word >> SLOT_BITS
        cdef int64_t idle = now_ms // MINUTE_MS - <int64_t>(rank >> 8) // (MINUTE_MS // STEP_MS)
        cdef uint64_t decayed = <uint64_t>idle // self.decay_minutes if idle > 0 and self.decay_minutes else 0
        return (rank & MOST) - min(decayed, rank & MOST)

    cdef uint32_t _below(self, uint64_t bound) noexcept:
        """Return a random number (SplitMix64)."""
        self.state += 0x9E3779B97F4A7C15ULL
        cdef uint64_t mixed = (self.state ^ self.state >> 30) * 0xBF58476D1CE4E5B9ULL
        mixed = (mixed ^ mixed >> 27) * 0x94D049BB133111EBULL
        return <uint32_t>((mixed >> 32) * min(bound, 0xFFFFFFFFULL) >> 32)

    # Victims

    cdef uint64_t _worth(self, uint32_t at, int64_t now_ms) noexcept:
        cdef Item* item = &self.table.listed.items[at]
        if self.order == LFU:
            return self._frequency(item, now_ms) << 40 | item.word >> (SLOT_BITS + 8)
        return item.word >> SLOT_BITS

    cdef int _keep(self, uint32_t at, uint64_t worth, Judge judge) except -1:
        """Remember a key, if it is among the least valuable ones that may be evicted."""
        cdef int place
        if self.kept_count == KEPT and worth >= self.kept[0].worth:
            return 0
        for place in range(self.kept_count):
            if self.kept[place].at == at and self.kept[place].worth == worth:
                return 0
        if not judge.allows(self.table.listed.items[at].entry):
            return 0
        if self.kept_count < KEPT:
            place = self.kept_count
            self.kept_count += 1
            while place and self.kept[place - 1].worth < worth:
                self.kept[place] = self.kept[place - 1]
                place -= 1
        else:
            place = 0
            while place < KEPT - 1 and self.kept[place + 1].worth > worth:
                self.kept[place] = self.kept[place + 1]
                place += 1
        self.kept[place] = Candidate(worth, at)
        return 0

    cdef Entry* choose(self, Judge judge, int64_t now_ms) except? NULL:
        """Return the next entry to evict; NULL if there is none.

        A candidate's index may have another key by now. That is as good, unless it is worth more."""
        cdef Table table = self.table
        cdef Candidate best
        cdef uint32_t at
        for _ in range(ROUNDS if table.eligible else 0):
            for _ in range(1 if self.order == RANDOM else self.draws):
                at = self._below(table.eligible)
                self._keep(at, self._worth(at, now_ms), judge)
            while self.kept_count:
                self.kept_count -= 1
                best = self.kept[self.kept_count]
                if best.at < table.eligible and self._worth(best.at, now_ms) <= best.worth:
                    if judge.allows(table.listed.items[best.at].entry):
                        return table.listed.items[best.at].entry
        for _ in range(min(<uint32_t>WALKED, table.eligible)):
            self.walk_at = (self.walk_at + 1) % table.eligible
            if judge.allows(table.listed.items[self.walk_at].entry):
                return table.listed.items[self.walk_at].entry
        return NULL

    # For Python code

    cdef Item* _item(self, int slot, bytes key) except? NULL:
        cdef Entry* entry = self.table.find(self.table.checked(slot), key, len(key))
        return NULL if entry == NULL or self.order < LRU else item_of(self.table, entry)

    def weigh(self, int slot, bytes key not None, record) -> None:
        cdef Entry* entry = self.table.find(self.table.checked(slot), key, len(key))
        if entry != NULL:
            self.wrote(slot, entry, self.clock.now_ms)

    def count(self, int slot, bytes key not None, record) -> None:
        cdef Entry* entry = self.table.find(self.table.checked(slot), key, len(key))
        cdef Item* item = NULL if entry == NULL else self._count(slot, entry)
        if item != NULL and not item.word >> SLOT_BITS:
            self._use(item, milliseconds(newest(record)))

    def forget(self, key) -> None:
        """Do nothing: the table does that when the record is removed."""

    def note_read(self, int slot, bytes key not None) -> None:
        cdef Item* item = self._item(slot, key)
        if item != NULL:
            self.was_read(item.entry, self.clock.now_ms)

    def use(self, int slot, bytes key not None) -> None:
        cdef Item* item = self._item(slot, key)
        if item != NULL:
            self._use(item, self.clock.now_ms)

    def last_ms(self, int slot, bytes key not None) -> int:
        cdef Item* item = self._item(slot, key)
        if item == NULL:
            return 0
        return (item.word >> (SLOT_BITS + 8)) * STEP_MS if self.by_frequency else item.word >> SLOT_BITS

    def frequency(self, int slot, bytes key not None) -> int:
        cdef Item* item = self._item(slot, key)
        return NEW if item == NULL else self._frequency(item, self.clock.now_ms)

    def victim(self, may_evict) -> bytes | None:
        cdef _Asking judge = _Asking()
        judge.may_evict = may_evict
        cdef Entry* entry = self.choose(judge, self.clock.now_ms)
        return None if entry == NULL else key_of(entry)[:entry.key_size]
