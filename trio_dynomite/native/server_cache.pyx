"""The short strings, hashes, sets and sorted sets of a store on a server, in the core's table
(`storage/remote/split.py` has the rules).

Native functions run only on these keys (`running.pyx`).
"""

cimport cython
from libc.stdint cimport int64_t, uint8_t, uint32_t

from trio_dynomite.native.body cimport Body, due_ms, size_of
from trio_dynomite.native.cells cimport is_native
from trio_dynomite.native.clocked cimport Clocked
from trio_dynomite.native.keys cimport HIDDEN_MARK, mark_size
from trio_dynomite.native.keyspace cimport parse_number
from trio_dynomite.native.records cimport (
    DELETED, HAS_VALUE, IS_ABSENT, IS_CHANGED, IS_DATED, IS_KNOWN, IS_OBJECT, WAS_USED, Entry, Places, Stamp, Table,
    date_of, is_older, key_of, stamp_from_int,
)
from trio_dynomite.native.requests cimport Request
from trio_dynomite.native.table cimport Command

from trio_dynomite.native.records import is_unboxed

cdef enum:
    VALUE_MAX = 2048  # a change of the expiry time sends the value again, which costs little up to here
    BODIES_MIN = 16  # that the cache has room for. It would drop a larger one after each use
    RECORD_BYTES = 400  # of a collection's tuple, entry and notes

cdef int64_t LIFETIME_MAX = 1_000_000_000_000  # in any unit, far from an overflow

cdef enum:  # more flags of an entry
    IS_BLIND = 16  # it overwrites a record that was not read
    HAS_CELLS = 32  # the server has a collection, or will after the last sending
    NUMBER_AT = 8  # the bits from here on have the number of its last sending
    NUMBER_MASK = 0xFFFFFF


cdef bint _overwrites(Request* request) except -1:
    """Whether a placed request surely sets a string, whatever was at its key. One that is refused needs its
    record: at a quorum level, the replicas compare it."""
    cdef Command command = <Command>request.command
    if command.native == NULL or not command.writes:
        return False
    if command.name != b"set":
        return (command.name == b"setex" or command.name == b"psetex") and _is_lifetime(request, 2)
    if request.count != 5:
        return request.count == 3
    cdef const uint8_t* option = request.args[3]
    if request.sizes[3] != 2 or option[1] | 32 != c"x" or (option[0] | 32 != c"e" and option[0] | 32 != c"p"):
        return False
    return _is_lifetime(request, 4)


cdef bint _is_lifetime(Request* request, int at) noexcept:
    cdef int64_t number = 0
    return parse_number(request.args[at], request.sizes[at], &number) and 0 < number < LIFETIME_MAX


@cython.final
cdef class ServerCache(Clocked):
    """The records in the table, and their state."""

    def __init__(self, Table table not None, store, home_of, frozenset passed not None) -> None:
        """`home_of` returns the `Home` of a key that is not in the table. The server answers the commands in
        `passed` itself, since they need only a part of a value."""
        super().__init__(table, store.cache_bytes)
        self.cache, self.pins, self.home_of, self.passed = store.cache, store.cache.pins, home_of, passed
        self.plan, self.refusal = store.expiry_index.plan, store.driver.refusal
        self.changed, self.outgrown = [], []
        self.is_split, self.body_max = True, store.cache_bytes // BODIES_MIN

    def count_in(self, list listed not None) -> None:
        """Count new and removed records in these slots."""
        self.listed = listed

    # Requests of the core

    cdef Home find_home(self, int slot, const uint8_t* key, size_t size) except? AWAITED:
        return IN_MEMORY if self.table.held(slot, key, size) != NULL else <Home><int>self.home_of(key[:size])

    cdef bint is_here(self, Request* request, int slot, int at) except -1:
        """Whether a placed request can run now, as far as its key at an index is concerned."""
        cdef Home home = self.find_home(slot, request.args[at], request.sizes[at])
        return home == IN_MEMORY or (home == ON_SERVER and _overwrites(request))

    cdef bint may_fetch(self, Request* request, bint is_compared) except -1:
        """Whether the missing records of a placed request should be fetched. Otherwise Python takes it."""
        cdef int at = request.first
        if not is_compared and (<Command>request.command).name in self.passed:
            return False
        while at <= request.last:
            if self.refusal(request.args[at][:request.sizes[at]]) is not None:
                return False
            at += request.step
        return True

    cdef bint begin_overwrite(self, Request* request) except -1:
        """Let a key that was not read count as absent, if a request only overwrites it. Return whether it does."""
        if not _overwrites(request) or self.find_home(request.slot, request.args[1], request.sizes[1]) != ON_SERVER:
            return False
        self.table.renew(request.slot, request.args[1], request.sizes[1], NULL, IS_ABSENT, 0).listed = IS_BLIND
        return True

    cdef int end_overwrite(self, Request* request) except -1:
        """Forget that absence if the request has failed all the same."""
        cdef Entry* entry = self.table.held(request.slot, request.args[1], request.sizes[1])
        if entry != NULL and not entry.listed & IS_CHANGED:
            self.table.forget(request.slot, request.args[1], request.sizes[1])
        return 0

    cdef bint has_others_changed(self) except -1:
        """Whether Python has records to send."""
        return bool(self.cache.dirty)

    cdef int load(self, int slot, const uint8_t* key, size_t size) except -1:
        raise RuntimeError("a native function has asked for a record that is not in the table")

    cdef int touch(self, int slot, const uint8_t* key, size_t size) except -1:
        cdef Entry* entry = self.table.held(slot, key, size)
        cdef bytes name = key[:size]
        cdef tuple record
        if entry.form & IS_OBJECT:
            record = self.table.record(entry)
            if record[3]:
                self.plan(name, record[3])
            if is_native(record[4]) and due_ms(<Body>record[4]):
                self.plan(name, due_ms(<Body>record[4]))
        elif entry.form & IS_DATED and entry.form & HAS_VALUE and date_of(entry).expires_ms:
            self.plan(name, date_of(entry).expires_ms)
        if not self._fits(name, record) if entry.form & IS_OBJECT else entry.value_size > VALUE_MAX:
            self.outgrown.append(name)
        return self._count(slot, name, entry)

    cdef bint _fits(self, bytes key, tuple record) except -1:
        if mark_size(key, len(key)) == HIDDEN_MARK:  # the store keeps an index of these
            return False
        if record is not None and is_native(record[4]):
            return _bytes_of(<Body>record[4]) <= self.body_max
        return record is None or (is_unboxed(record) and (record[1] is None or len(<bytes>record[1]) <= VALUE_MAX))

    cdef int _count(self, int slot, bytes key, Entry* entry) except -1:
        """Note a change, as `ListedSlot.__setitem__` does."""
        listed = self.listed[slot]
        if not entry.listed & IS_CHANGED:
            self.changed.append((slot, key))
            self.has_changes = True
        entry.listed |= WAS_USED | IS_CHANGED
        if entry.form & IS_OBJECT and not entry.listed & HAS_CELLS and self._is_sent(entry):
            self.outgrown.append(key)  # the reply to a blind write may delete the cells at this key
        if (entry.form == IS_ABSENT) == (entry.listed & IS_KNOWN != 0):
            entry.listed ^= IS_KNOWN
            listed.size += -1 if entry.form == IS_ABSENT else 1
        if listed.users:
            listed.note(key, _record_of(self.table, entry))
        return 0

    # Records for Python

    cdef Entry* _held(self, int slot, bytes key) except? NULL:
        return self.table.held(self.table.checked(slot), key, len(key))

    def has(self, int slot, bytes key not None) -> bool:
        """Whether the table has a key. That counts as a use."""
        cdef Entry* entry = self._held(slot, key)
        if entry != NULL:
            entry.listed |= WAS_USED
        return entry != NULL

    def take_use(self, int slot, bytes key not None) -> bool:
        """Whether a key was used since the last call, as far as the table remembers."""
        cdef Entry* entry = self._held(slot, key)
        if entry == NULL or not entry.listed & WAS_USED:
            return False
        entry.listed &= ~WAS_USED
        return True

    def get(self, int slot, bytes key not None, elsewhere):
        """Return the record of a key; None if it has none; `elsewhere` if the table does not have the key."""
        cdef Entry* entry = self._held(slot, key)
        if entry == NULL:
            return elsewhere
        entry.listed |= WAS_USED
        return _record_of(self.table, entry)

    def record(self, int slot, bytes key not None):
        """As in `Clocked`, wherever it is."""
        return self.listed[slot].get(key)

    def keep(self, int slot, bytes key not None, tuple record) -> bool:
        """Add a record that the server has. Return False if it does not belong here."""
        if not self._fits(key, record):
            return False
        cdef Entry* entry = self._keep(self.table.checked(slot), key, record)
        entry.listed = WAS_USED | (0 if record is None else IS_KNOWN) | (HAS_CELLS if entry.form & IS_OBJECT else 0)
        return True

    def put(self, int slot, bytes key not None, tuple record) -> bool:
        """Change or remove a record. Return False unless the old one is here, and the new one belongs here."""
        if self._held(slot, key) == NULL or not self._fits(key, record):
            return False
        self._count(slot, key, self._keep(slot, key, record))
        return True

    cdef Entry* _keep(self, int slot, bytes key, tuple record) except NULL:
        if record is None or self.table.held(slot, key, len(key)) == NULL:
            self.table.renew(slot, key, len(key), NULL, IS_ABSENT, 0)
        if record is not None:
            self.slots[slot][key] = record
        cdef Entry* entry = self.table.held(slot, key, len(key))
        self._weigh(entry, record)
        return entry

    cdef int _weigh(self, Entry* entry, tuple record) except -1:
        if entry.form & IS_OBJECT and is_native(record[4]):
            self.table.resize(entry, RECORD_BYTES + 2 * entry.key_size + _bytes_of(<Body>record[4]), 0)
        return 0

    def remove(self, int slot, bytes key not None):
        """Take a key out of the table. Return its `Change`, whether it is changed, and the number of its
        unanswered sending or None. Return None if the table does not have the key."""
        cdef Entry* entry = self._held(slot, key)
        if entry == NULL:
            return None
        number = entry.listed >> NUMBER_AT if self._is_sent(entry) else None
        state = _change_of(self.table, slot, key, entry), entry.listed & IS_CHANGED != 0, number
        self.table.forget(slot, key, len(key))
        return state

    def cut(self, int slot, flush_stamp) -> list[bytes]:
        """Let the records that are older than a flush count as absent. Return the keys that are partly older, or
        not on the server yet, which stay as they are."""
        cdef Places* places = &self.table.places[self.table.checked(slot)]
        cdef Entry* entry
        cdef uint32_t at
        cdef list left = []
        cdef bytes key
        cdef Stamp stamp = stamp_from_int(flush_stamp)
        for at in range(places.size):
            entry = places.entries[at]
            if places.tags[at] <= DELETED or entry.form == IS_ABSENT:
                continue
            if not entry.form & IS_OBJECT and entry.clock > stamp.clock:
                continue
            key = key_of(entry)[:entry.key_size]
            if not is_older(self.table, entry, stamp, flush_stamp) or entry.listed & IS_CHANGED or self._is_sent(entry):
                left.append(key)
            else:
                self._keep(slot, key, None).listed &= HAS_CELLS
        return left

    def all_keys(self) -> list[bytes]:
        """Return the keys in the table."""
        return [key for slot in self.slots for key in slot]

    # Sending

    def unsent(self) -> list[bytes]:
        """Return the keys that were changed since the last sending."""
        return [key for _, key in self.changed]

    def take_outgrown(self) -> list[bytes]:
        """Return the keys whose changes must be sent from an entry."""
        outgrown, self.outgrown = self.outgrown, []
        return outgrown

    def take(self) -> tuple[int, list]:
        """Return the number of a new sending, and its changes. They stay in the table until that is answered."""
        cdef list changes = []
        cdef uint32_t number = (self.sent + 1) & NUMBER_MASK
        cdef Entry* entry
        cdef bytes key
        for slot, key in self.changed:
            entry = self.table.held(slot, key, len(key))
            if entry != NULL and entry.listed & IS_CHANGED:
                changes.append(_change_of(self.table, slot, key, entry))
                entry.listed = number << NUMBER_AT | entry.listed & (WAS_USED | IS_KNOWN)
                if entry.form & IS_OBJECT:
                    entry.listed |= HAS_CELLS
                    self._weigh(entry, self.table.record(entry))
        self.changed, self.has_changes = [], False
        if changes:
            self.sent = number
        return number, changes

    def answer(self, uint32_t number) -> None:
        """Note that the server has answered the sendings up to this one."""
        self.answered = number

    cdef bint _is_sent(self, Entry* entry) noexcept:
        """The numbers wrap around. A key that is taken for sent by mistake only stays, or is sent again."""
        cdef uint32_t number = entry.listed >> NUMBER_AT
        return (number - self.answered - 1) & NUMBER_MASK < (self.sent - self.answered) & NUMBER_MASK

    cdef bint lets_go(self, int slot, Entry* entry) except -1:
        return not self._is_sent(entry) and not (self.pins and key_of(entry)[:entry.key_size] in self.pins)


cdef inline object _record_of(Table table, Entry* entry):
    return None if entry.form == IS_ABSENT else table.record(entry)


cdef inline tuple _change_of(Table table, int slot, bytes key, Entry* entry):
    return key, slot, _record_of(table, entry), entry.listed & IS_BLIND != 0, entry.listed & HAS_CELLS != 0


cdef inline int64_t _bytes_of(Body body) noexcept:
    return size_of(body) + (0 if body.trees == NULL else body.trees.dead_size)
