"""Collections and long strings as commands see them (`commands/keyspace.py`), for the usual cases.

A write encodes its effect, which is merged as on a replica (`merging.pyx`). In every other case,
nothing changes here, and the Python method of the same name runs (`storage/keyspace.py`, `views.py`,
`sequences.py`). Both work on the same fields of the keyspace, so they can take turns within a command.
"""

cimport cython
from libc.math cimport INFINITY, floor, isnan, nextafter
from libc.stdint cimport int64_t, uint8_t

from itertools import islice

import msgspec

from trio_dynomite.commands.keyspace import PAGE
from trio_dynomite.data.long_string import LONG
from trio_dynomite.data.opaque import OPAQUE, OpaqueBody
from trio_dynomite.data.sequence import LIST
from trio_dynomite.native.body import Pin
from trio_dynomite.data.sizes import LARGE_BYTES

from trio_dynomite.native.body cimport (
    HASH, SET, SORTED_SET, Body, Walk, count_below, due_ms, find_live, is_large, live_count, next_cell,
    prefetch_packed, walk_from,
)
from trio_dynomite.native.buffers cimport Buffer, Packed, add, add_array, add_bulk, as_bytes, pack_signed, release
from trio_dynomite.native.cell cimport NOTHING, Cell, is_exact, packed_stamp, plain_value, score_at
from trio_dynomite.native.cells cimport elements_of, integer_in, is_native, text_in, texts_from
from trio_dynomite.native.effects cimport Effects
from trio_dynomite.native.fields cimport Field, assign, field_of, is_none, read
from trio_dynomite.native.keyspace cimport is_live, is_plain, splice
from trio_dynomite.native.merging cimport (
    A_LIST, A_STREAM, CELLS, EXPIRE, FOREIGN, GONE, ONLY_COPY, PATCH, PRIMARY, PUT, TALLY, WHOLE, Effect, Merger, Site,
    record_at, type_of,
)
from trio_dynomite.native.records cimport Entry, Stamp, date_of, prefetch, stamp_as_int, stamp_from_int, value_of
from trio_dynomite.native.sequence cimport Sequence, elements_between
from trio_dynomite.native.usage cimport Usage
from trio_dynomite.native.varints cimport Text, bytes_of, text_at, text_of

cdef extern from *:
    bint add_overflows "__builtin_add_overflow"(int64_t a, int64_t b, int64_t* sum) noexcept nogil

cdef enum:
    REPLY_KEPT = 1 << 16  # a longer buffer is freed after its use
    SLOTS_KEPT = 1024
    KEY_SIZE_KEPT = 256
    STRING_COPIED = 4096  # a longer string is read where it is
    AHEAD = 8  # cells that are fetched into the processor's cache before they are read

cdef object _encode = msgspec.msgpack.Encoder().encode
cdef object _decode = msgspec.msgpack.Decoder().decode
cdef tuple _KINDS = ("hash", "set", "zset", LIST, "stream")
cdef object _UNUSUAL = object()


def _pinned_pages(Body body, pin, bint reverse):
    """Yield the elements of a pin, as the view of its set or sorted set has them in pages."""
    cdef bytes addresses = pin.addresses
    cdef uint8_t** cells = <uint8_t**><char*>addresses
    cdef Py_ssize_t count = len(addresses) // sizeof(uint8_t*), size = PAGE, first = 0, at
    cdef uint8_t* data
    cdef list page
    while first < count:
        page = []
        for at in range(first, min(first + size, count)):
            if at + AHEAD < count:
                prefetch(cells[count - 1 - at - AHEAD if reverse else at + AHEAD])
            data = cells[count - 1 - at if reverse else at]
            element = bytes_of(text_at(data))
            page.append((element, score_at(data)) if body.type == SORTED_SET else element)
        yield page
        first += size


@cython.final
cdef class Access:
    """The methods of one keyspace that commands on collections call."""

    cdef Merger merger
    cdef object host, store, clock, python, not_read
    cdef tuple views
    cdef dict slots  # of recent keys that the core has not located, such as those of scripts
    cdef Field key, slot, looked, hits, misses, effects, replaced, accesses, origin, last, now_ms
    cdef Buffer reply

    def __init__(self, Merger merger not None, host, python, views, not_read) -> None:
        """`host` is the keyspace, `python` the class with its Python methods, and `views` are its classes for
        hashes, sets, sorted sets, lists and streams. `not_read` is `storage.reads.NOT_READ`."""
        self.merger, self.host, self.store, self.clock = merger, host, host.store, host.clock
        self.python, self.views, self.not_read, self.slots = python, tuple(views), not_read, {}
        self.key, self.slot, self.looked = field_of(host, "key"), field_of(host, "slot"), field_of(host, "looked")
        self.hits, self.misses = field_of(host, "hits"), field_of(host, "misses")
        self.effects, self.replaced = field_of(host, "effects"), field_of(host, "replaced")
        self.accesses, self.origin = field_of(host, "accesses"), field_of(host, "origin")
        self.last, self.now_ms = field_of(self.clock, "last"), field_of(self.clock, "now_ms")

    def __dealloc__(self) -> None:
        release(&self.reply)

    # Timestamps and effects

    cdef Stamp next_stamp(self) except *:
        """Return the clock's next timestamp without taking it."""
        cdef Stamp last = stamp_from_int(read(self.last))
        return Stamp(last.clock + 1, last.node)

    cdef int wrote(self, int kind, int slot, bytes key, bytes payload, int64_t expires_ms) except -1:
        """Take the next timestamp, and add its effect."""
        cdef Stamp stamp = self.next_stamp()
        assign(self.last, stamp_as_int(stamp.clock, stamp.node))
        if not is_none(self.merger.written):
            read(self.merger.written).append(key)
        effects = read(self.effects)
        if type(effects) is Effects:
            (<Effects>effects).head(kind, slot, key, len(key), stamp.clock)
            add(&(<Effects>effects).buffer, <char*>payload, len(payload))
            pack_signed(&(<Effects>effects).buffer, expires_ms)
        elif effects is not None:
            effects.extend((kind, slot, key, stamp.clock, _decode(payload), expires_ms))
        return 0

    cdef bint write(self, Site site, bytes key, int kind, bytes payload, int64_t expires_ms) except -1:
        """Merge an effect, and send it. Return False if Python must write."""
        cdef Text text = text_of(payload)
        cdef Effect effect = Effect(
            kind, self.next_stamp(), Packed(text.data, text.data + text.size), expires_ms,
            ONLY_COPY if is_none(self.effects) else PRIMARY,
        )
        if not self.merger.merge(site, &effect, None if is_none(self.replaced) else read(self.replaced).get(key)):
            return False
        self.wrote(kind, site.slot, key, payload, expires_ms)
        return True

    # Lookups

    cdef Site _site_of(self, bytes key) except *:
        slot = read(self.slot) if key is read(self.key) else self.slots.get(key)
        if slot is None:
            slot = self.store.slot_of(key)
            if len(self.slots) >= SLOTS_KEPT:
                self.slots.clear()
            if len(key) <= KEY_SIZE_KEPT:
                self.slots[key] = slot
        return self.merger.site_of(slot, text_of(key))

    cdef inline bint has_expired(self, tuple record) except -1:
        return record[3] and 0 < record[3] <= read(self.now_ms)

    cdef object _live(self, Site site):
        """Return the record of a live collection, None if the key is absent, and otherwise `_UNUSUAL`."""
        cdef tuple record = record_at(site)
        if record is None:
            return _UNUSUAL if is_live(site.entry, read(self.now_ms)) else None
        prefetch(<void*>record[4])
        prefetch(<char*><void*>record[4] + 64)
        if record[1] is None or self.has_expired(record):
            return None
        if not is_native(record[4]):
            return _UNUSUAL if type_of(record[4]) == FOREIGN else record
        return _UNUSUAL if due_ms(<Body>record[4]) and due_ms(<Body>record[4]) <= read(self.now_ms) else record

    cdef int _count(self, bytes key, bint is_there) except -1:
        """As `Reads._count`."""
        cdef Field counter = self.hits if is_there else self.misses
        if read(self.looked) is key:
            assign(self.looked, None)
        elif read(self.looked) is not self.not_read:
            assign(counter, read(counter) + 1)
        return 0

    cdef bint _open(self, View view, int type_, bytes key) except -1:
        """Give a new view its key and body. Return False if Python must make the view."""
        cdef Site site = self._site_of(key)
        record = self._live(site)
        if record is _UNUSUAL:
            return False
        if record is not None:
            body = (<tuple>record)[4]
            if type_of(body) != type_:
                return False
            if type_ < A_LIST:
                prefetch_packed(<Body>body)
            view.body = body
            if not is_none(self.accesses):
                (<Usage?>read(self.accesses)).was_read(site.entry, read(self.now_ms))
        view.access, view.key, view.slot, view.type = self, key, site.slot, type_
        self._count(key, record is not None)
        return True

    def hash_at(self, bytes key not None):
        view = HashView.__new__(HashView)
        return view if self._open(view, HASH, key) else self.python.hash_at(self.host, key)

    def set_at(self, bytes key not None):
        view = SetView.__new__(SetView)
        return view if self._open(view, SET, key) else self.python.set_at(self.host, key)

    def sorted_set_at(self, bytes key not None):
        view = SortedSetView.__new__(SortedSetView)
        return view if self._open(view, SORTED_SET, key) else self.python.sorted_set_at(self.host, key)

    def list_at(self, bytes key not None):
        view = ListView.__new__(ListView)
        return view if self._open(view, A_LIST, key) else self.python.list_at(self.host, key)

    def stream_at(self, bytes key not None):
        view = StreamView.__new__(StreamView)
        return view if self._open(view, A_STREAM, key) else self.python.stream_at(self.host, key)

    def kind(self, bytes key not None):
        cdef Site site = self._site_of(key)
        record = self._live(site)
        if record is _UNUSUAL:
            if not is_plain(site.entry):
                return self.python.kind(self.host, key)
            record = (None, "string")  # Python's record would be a copy of the value
        if read(self.looked) is not self.not_read:
            assign(self.looked, None)
            self._count(key, record is not None)
            assign(self.looked, key)
        return None if record is None else (<tuple>record)[1]

    def expires_ms(self, bytes key not None):
        record = self._live(self._site_of(key))
        if record is _UNUSUAL:
            return self.python.expires_ms(self.host, key)
        return 0 if record is None else (<tuple>record)[3]

    # Opaque values

    cdef tuple _opaque_at(self, Site site, str type_):
        """Return the record of a live opaque value of this type; None for anything else."""
        cdef tuple record = record_at(site)
        is_such = record is not None and type(record[4]) is OpaqueBody and record[1] == type_
        return record if is_such and not self.has_expired(record) else None

    def opaque(self, bytes key not None, str type_):
        cdef Site site = self._site_of(key)
        cdef tuple record = self._opaque_at(site, type_)
        if record is None:
            return self.python.opaque(self.host, key, type_)
        self._count(key, True)
        if not is_none(self.accesses):
            (<Usage?>read(self.accesses)).was_read(site.entry, read(self.now_ms))
        return record[4].payload

    def put_opaque(self, bytes key not None, str type_, bytes payload not None, expires_ms) -> None:
        cdef Site site = self._site_of(key)
        cdef tuple record = self._opaque_at(site, type_) if expires_ms is None and len(payload) <= LARGE_BYTES else None
        if record is None or not self.write(site, key, WHOLE, _encode((OPAQUE, type_, payload)), record[3]):
            self.python.put_opaque(self.host, key, type_, payload, expires_ms)

    # Parts of strings

    def string_at(self, bytes key not None):
        cdef Site site = self._site_of(key)
        if not is_plain(site.entry) or not is_live(site.entry, read(self.now_ms)):
            return self.python.string_at(self.host, key)
        self._count(key, True)
        if not is_none(self.accesses):
            (<Usage?>read(self.accesses)).was_read(site.entry, read(self.now_ms))
        if site.entry.value_size <= STRING_COPIED:
            return value_of(site.entry)[:site.entry.value_size]
        cdef StringView view = StringView.__new__(StringView)
        view.access, view.key, view.slot = self, key, site.slot
        return view

    def patch(self, bytes key not None, *operation) -> None:
        cdef Site site = self._site_of(key)
        # In segments, a long string is not copied for an undo, or whenever else Python looks at its record.
        if not is_plain(site.entry) or (site.entry.value_size > LONG and self.store.divides):
            self.python.patch(self.host, key, *operation)
            return
        cdef bytes piece = operation[-1]
        cdef size_t offset = site.entry.value_size if operation[0] == b"append" else operation[1]
        parent, expires_ms = packed_stamp(Stamp(site.entry.clock, site.entry.node)), date_of(site.entry).expires_ms
        cdef Entry* entry = splice(
            self.merger.table, site.slot, key, len(key), site.entry, self.next_stamp(), offset, piece, len(piece)
        )
        if not is_none(self.merger.usage):
            (<Usage?>read(self.merger.usage)).wrote(site.slot, entry, read(self.now_ms))
        self.wrote(PATCH, site.slot, key, _encode([parent, *operation]), expires_ms)

    # Writes of whole keys

    def expire(self, bytes key not None, expires_ms) -> None:
        cdef Site site = self._site_of(key)
        record = self._live(site)
        if record is None or record is _UNUSUAL or (expires_ms and expires_ms <= read(self.now_ms)):
            self.python.expire(self.host, key, expires_ms)
        else:
            self.write(site, key, EXPIRE, _encode(None), expires_ms)

    def delete(self, bytes key not None) -> bool:
        return self.delete_at(self._site_of(key), key)

    cdef bint delete_at(self, Site site, bytes key) except -1:
        record = self._live(site)
        if record is None or record is _UNUSUAL:
            return self.python.delete(self.host, key)
        return self.write(site, key, PUT, _encode(None), 0)


@cython.no_gc
@cython.freelist(8)
cdef class View:
    """The collection at one key."""

    cdef Access access
    cdef bytes key
    cdef readonly object body  # None while the key is absent
    cdef int slot, type

    cdef Site site(self) except *:
        return self.access.merger.site_of(self.slot, text_of(self.key))

    cdef object python(self):
        """Return Python's view of the same, for reading."""
        return self.access.views[self.type](self.access.host, self.slot, self.key, self.body)

    cdef object written_by_python(self, str name, tuple arguments):
        """Call a method of Python's view that may replace the body."""
        try:
            return getattr(self.python(), name)(*arguments)
        finally:
            record = self.access.store.get(self.slot, self.key)
            self.body = None if record[1] is None or self.access.has_expired(record) else record[4]

    cdef object patch(self, object operation):
        """Change an existing list or stream."""
        cdef Access access = self.access
        cdef Site site = self.site()
        cdef tuple old = record_at(site)
        if old is None or old[4] is not self.body:
            raise RuntimeError("a view was used after its key had been replaced")
        access.write(site, self.key, PATCH, _encode([packed_stamp(stamp_from_int(old[0])), *operation]), old[3])
        return access.merger.result


@cython.final
@cython.no_gc
cdef class StringView(View):
    """A long string, of which only the parts that are read are copied."""

    cdef Entry* entry(self) except NULL:
        cdef Entry* entry = self.site().entry
        if not is_plain(entry):
            raise RuntimeError("a view was used after its key had been replaced")
        return entry

    def __len__(self) -> int:
        return self.entry().value_size

    def __getitem__(self, slice part not None) -> bytes:
        cdef Py_ssize_t start, stop
        start, stop, _ = part.indices(len(self))
        return value_of(self.entry())[start:max(start, stop)]


@cython.no_gc
cdef class CellsView(View):
    """The common part of hashes, sets and sorted sets."""

    def __len__(self) -> int:
        return self.count_live()

    def __contains__(self, element) -> bool:
        return self.find(element) != NULL

    cdef inline Py_ssize_t count_live(self) noexcept:
        return live_count(<Body>self.body) if is_native(self.body) else 0

    cdef inline uint8_t* find(self, object element) except? NULL:
        return find_live(<Body>self.body, text_of(element)) if is_native(self.body) else NULL

    cdef Body writable(self, Site site):
        """Return the body for the next write; None if the record must be reset first, or is unusual."""
        cdef tuple record = record_at(site)
        if record is not None and self.access.has_expired(record):
            return None
        return self.access.merger.writable(site, self.type, self.access.next_stamp())

    cdef bint write(self, Site site, int kind, bytes payload) except -1:
        """Merge an effect on cells, and send it. Return False if Python must write."""
        cdef tuple record = record_at(site)
        if record is not None and self.access.has_expired(record):
            return False
        if not self.access.write(site, self.key, kind, payload, 0):
            return False
        self.body = (record or record_at(self.site()))[4]
        return True

    cdef bint put_cells(self, int kind, list payload) except -1:
        return self.write(self.site(), kind, _encode(payload))

    cdef list paired(self, object pairs):
        cdef list payload = [_KINDS[self.type]]
        for element, value in pairs:
            payload.append(element)
            payload.append(value)
        return payload

    cdef bint tally(self, Site site, Cell* cell, int64_t delta) except -1:
        """Add to this node's count of a cell. Return False if Python must."""
        cdef Access access = self.access
        cdef Stamp origin = stamp_from_int(read(access.origin))
        if not access.merger.pack_tally(&access.reply, site, self.type, cell, origin, delta):
            return False
        return self.write(site, TALLY, as_bytes(&access.reply))

    def remove(self, elements) -> int:
        cdef list payload = [_KINDS[self.type]]
        for element in elements if len(elements) == 1 else dict.fromkeys(elements):
            if self.find(element) != NULL:
                payload.append(element)
        if len(payload) > 1 and not self.put_cells(GONE, payload):
            return self.written_by_python("remove", (elements,))
        return len(payload) - 1

    def take_out(self, list members not None) -> None:
        if not self.put_cells(GONE, [_KINDS[self.type], *members]):
            self.written_by_python("take_out", (members,))

    def items(self):
        return self.python().items()

    cdef tuple pinned(self, size_t start, size_t stop, bint reverse):
        """Return the pages of a large body; None for any other."""
        if not self.count_live() or not is_large(<Body>self.body):
            return None
        return stop - start, _pinned_pages(self.body, Pin(self.body, start, stop), reverse)

    def random(self, count, *, distinct):
        return self.python().random(count, distinct=distinct)

    def scan(self, cursor, count):
        return self.python().scan(cursor, count)


@cython.final
@cython.no_gc
cdef class HashView(CellsView):
    """The hash at one key."""

    def get(self, field):
        cdef uint8_t* data = self.find(field)
        return None if data == NULL else text_in(<Body>self.body, data)

    def encoded(self, int resp) -> bytes:
        cdef Buffer* reply = &self.access.reply
        cdef Py_ssize_t count = self.count_live()
        cdef Walk walk
        cdef uint8_t* data
        cdef Text text
        reply.size = 0
        add_array(reply, count if resp == 3 else 2 * count)
        if resp == 3:
            reply.data[0] = c"%"
        if count:
            walk = walk_from(<Body>self.body, 0, False)
        for _ in range(count):
            data = next_cell(&walk)
            text = text_at(data)
            add_bulk(reply, text.data, text.size)
            if not plain_value(data, &text):
                counted = text_in(<Body>self.body, data)
                text = text_of(counted)
            add_bulk(reply, text.data, text.size)
        whole = as_bytes(reply)
        if reply.room > REPLY_KEPT:
            release(reply)
        return whole

    def items(self) -> list:
        cdef list texts = texts_from(<Body>self.body, 0, self.count_live()) if self.count_live() else []
        return list(zip(texts[::2], texts[1::2]))

    def span(self) -> int:
        return self.count_live()

    def pages(self) -> tuple:
        return self.python().pages()

    def timed_pages(self) -> tuple:
        return self.python().timed_pages()

    def has_expiries(self) -> bool:
        return self.count_live() != 0 and due_ms(<Body>self.body) != 0

    def expires_ms(self, field):
        return self.python().expires_ms(field) if self.count_live() and due_ms(<Body>self.body) else 0

    def put(self, pairs, expires_ms=0) -> int:
        cdef Py_ssize_t before = self.count_live()
        if expires_ms or (expires_ms is None and before and due_ms(<Body>self.body)):
            return self.written_by_python("put", (pairs, expires_ms))
        if len(pairs) and not self.put_cells(CELLS, self.paired(pairs)):
            return self.written_by_python("put", (pairs, expires_ms))
        return self.count_live() - before

    def count(self, bytes field not None, int64_t delta) -> int:
        cdef Site site = self.site()
        cdef Body body = self.writable(site)
        cdef int64_t number = 0
        cdef Cell cell
        if body is not None:
            self.access.merger.cell_to_count(site, body, text_of(field), &cell)
            if (cell.type == NOTHING or integer_in(&cell, &number)) and not add_overflows(number, delta, &number):
                if self.tally(site, &cell, delta):
                    return number
        return self.written_by_python("count", (field, delta))

    def expire(self, fields, expires_ms) -> None:
        self.written_by_python("expire", (fields, expires_ms))


@cython.final
@cython.no_gc
cdef class SetView(CellsView):
    """The set at one key."""

    def __iter__(self):
        if not self.count_live():
            return iter(())
        return self.body.elements() if is_large(<Body>self.body) else iter(elements_of(<Body>self.body))

    def pages(self) -> tuple:
        return self.pinned(0, self.count_live(), False) or self.python().pages()

    def add(self, members) -> int:
        cdef Py_ssize_t before = self.count_live()
        if len(members) and not self.put_cells(CELLS, [_KINDS[SET], *members]):
            return self.written_by_python("add", (members,))
        return self.count_live() - before


@cython.final
@cython.no_gc
cdef class SortedSetView(CellsView):
    """The sorted set at one key."""

    def score(self, member):
        cdef uint8_t* data = self.find(member)
        return None if data == NULL else score_at(data)

    def items(self):
        if self.count_live() and is_large(<Body>self.body):
            return ((member, score) for score, member in self.body.scores())
        return self.slice(0, self.count_live())

    def put(self, pairs) -> None:
        if len(pairs) and not self.put_cells(CELLS, self.paired(pairs)):
            self.written_by_python("put", (pairs,))

    def increment(self, bytes member not None, double delta) -> float:
        cdef Site site = self.site()
        cdef Body body = self.writable(site)
        cdef double old = 0.0
        cdef Cell cell
        cdef uint8_t* data
        if body is not None:
            data = self.access.merger.cell_to_count(site, body, text_of(member), &cell).data
            if cell.type != NOTHING:
                old += score_at(data)
            if is_exact(old) and is_exact(delta) and is_exact(old + delta) and cell.score == floor(cell.score):
                if self.tally(site, &cell, <int64_t>delta):
                    return old + delta
            elif not isnan(old + delta) and self.put_cells(CELLS, [_KINDS[SORTED_SET], member, old + delta]):
                return old + delta
        return self.written_by_python("increment", (member, delta))

    def rank(self, member):
        cdef uint8_t* data = self.find(member)
        return None if data == NULL else count_below(<Body>self.body, score_at(data), text_of(member))

    def below(self, double score, *, bint or_at=False) -> int:
        if not self.count_live() or (or_at and score == INFINITY):
            return self.count_live()
        return count_below(<Body>self.body, nextafter(score, INFINITY) if or_at else score, Text(b"", 0))

    def below_member(self, member, *, or_at=False) -> int:
        return self.python().below_member(member, or_at=or_at)

    def pages(self, start, stop, *, reverse=False) -> tuple:
        return self.pinned(start, stop, reverse) or self.python().pages(start, stop, reverse=reverse)

    def slice(self, Py_ssize_t start, Py_ssize_t stop, *, bint reverse=False) -> list:
        cdef list found = []
        stop = min(stop, self.count_live())
        if not 0 <= start < stop:
            return found
        cdef Walk walk = walk_from(<Body>self.body, start, True)
        cdef uint8_t* data = next_cell(&walk)
        while data != NULL and len(found) < stop - start:
            found.append((bytes_of(text_at(data)), score_at(data)))
            data = next_cell(&walk)
        if reverse:
            found.reverse()
        return found


@cython.final
@cython.no_gc
cdef class ListView(View):
    """The list at one key."""

    cdef inline object items(self):
        return () if self.body is None else self.body.items

    def __len__(self) -> int:
        return len(self.items())

    def __getitem__(self, index) -> bytes:
        return self.items()[index]

    def __iter__(self):
        return iter(self.items())

    def __reversed__(self):
        return reversed(self.items())

    def slice(self, start, stop) -> list:
        return [] if self.body is None else elements_between(<Sequence?>self.body.items, start, stop)

    def pages(self, start, stop) -> tuple:
        items = self.body.items.copy()
        return stop - start, (items.slice(at, min(at + PAGE, stop)) for at in range(start, stop, PAGE))

    def find(self, element, most, *, backwards=False, within=0) -> list:
        size = len(self.items())
        return self.body.items.find(element, min(most, size) or size, backwards, within or size) if size else []

    def push(self, values, *, bint left) -> None:
        cdef list elements = list(values)
        if self.body is not None:
            self.patch([b"push", <int>left, elements])
            return
        if left:
            elements.reverse()
        if not self.access.write(self.site(), self.key, WHOLE, _encode([LIST, elements]), 0):
            self.python().push(values, left=left)
        self.body = record_at(self.site())[4]

    def pop(self, count, *, bint left) -> list:
        cdef Py_ssize_t size = len(self.items())
        cdef list taken = self.slice(0, count) if left else self.slice(max(size - count, 0), size)[::-1]
        if count < size:
            self.patch([b"pop", <int>left, count])
        else:
            self.drop()
        return taken

    def set(self, index, value) -> None:
        self.patch([b"set", index, value])

    def insert(self, index, value) -> None:
        self.patch([b"insert", index, value])

    def remove(self, indexes) -> None:
        if len(indexes) == len(self.items()):
            self.drop()
        elif indexes:
            self.patch([b"remove", list(indexes)])

    def keep(self, start, stop) -> None:
        if start >= stop:
            self.drop()
        elif start or stop < len(self.items()):
            self.patch([b"keep", start, stop])

    cdef int drop(self) except -1:
        if self.body is not None:
            self.access.delete_at(self.site(), self.key)
            self.body = None
        return 0


@cython.final
@cython.no_gc
cdef class StreamView(View):
    """The stream at one key."""

    def pages(self, start, end, most, *, reverse) -> tuple:
        entries = self.body.entries.copy()
        ids = entries.irange(start, end, (True, True), reverse)
        count = min(len(ids), most or len(ids))
        sizes = [min(PAGE, count - at) for at in range(0, count, PAGE)]
        return count, ([(one, entries.get(one)) for one in islice(ids, size)] for size in sizes)

    def change(self, *operation):
        return self.written_by_python("change", operation) if self.body is None else self.patch(operation)
