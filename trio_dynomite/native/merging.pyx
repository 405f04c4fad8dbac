"""Merges effects on collections into a table: the usual cases of `data/effect.py` and `data/elements.py`, with the
bookkeeping of `Store.set`. Commands (`views.pyx`) and replicas (`Merger.apply`) call the same functions.

Payloads are Python objects, so nothing here parses bytes of peers. Any other effect, or one on a record in
another state, changes nothing and is left to Python.
"""

cimport cython
from cpython.mem cimport PyMem_RawCalloc
from cpython.object cimport PyObject
from cpython.ref cimport Py_INCREF, Py_XDECREF
from libc.string cimport memcpy

from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.containers import MemoryContainers
from trio_dynomite.data.stream import StreamBody

from trio_dynomite.native.body cimport (
    HASH, SET, Body, Spot, base_of, dead_count, due_ms, live_count, locate, merge_cell, merge_tally,
)
from trio_dynomite.native.cell cimport (
    BYTES, NOTHING, Cell, decode, is_before, is_same, new_cell, read_stamp, set_value,
)
from trio_dynomite.native.cells cimport body_digest, is_native, kind_of, new_body, type_named
from trio_dynomite.native.fields cimport field_of, is_none, read
from trio_dynomite.native.keys cimport HIDDEN_MARK, mark_size, weight_of
from trio_dynomite.native.records cimport (
    IS_OBJECT, Entry, Stamp, Sum, Table, minus, plus, prefetch, stamp_as_int, stamp_from_int, sum_of_stamp, times,
)
from trio_dynomite.native.sequence cimport Sequence, element_at, insert_at, length, remove_at
from trio_dynomite.native.usage cimport Usage
from trio_dynomite.native.varints cimport bytes_of, text_of

cdef object _new = object.__new__
cdef tuple _UNUSUAL = (0, "unusual", 0, 0, None)
cdef Entry* _elsewhere = _entry_of(_UNUSUAL)
"""Stands in for a record that a source keeps outside the table. Its type leaves every change to Python."""


cdef Entry* _entry_of(tuple record) except NULL:
    cdef Entry* entry = <Entry*>PyMem_RawCalloc(2, sizeof(Entry))
    cdef PyObject* kept = <PyObject*>record
    if entry == NULL:
        raise MemoryError
    entry.form = IS_OBJECT
    memcpy(entry.data, &kept, sizeof(PyObject*))
    return entry


cdef inline Sum _sum_of(object stamp) except *:
    cdef Stamp parts = stamp_from_int(stamp)
    return sum_of_stamp(parts.clock, parts.node)


cdef Sum _head_digest(tuple record) except *:
    """Return the digest of a record without that of its body."""
    cdef Sum total = _sum_of(record[0])
    return plus(total, times(_sum_of(record[2]), 0xC2B2AE3D27D4EB4FULL)) if record[2] else total


cdef inline int _add(Table table, int slot, bytes key, Sum change) except -1:
    table.sums[slot] = plus(table.sums[slot], times(change, weight_of(key, len(key))))
    return 0 if table.source is None else table.source.touch(slot, key, len(key))


cdef inline bint _is_stamp(object packed) noexcept:
    return type(packed) is bytes and len(<bytes>packed) == 12


cdef bint _are_bytes(object values) noexcept:
    if type(values) is not list:
        return False
    for value in <list>values:
        if type(value) is not bytes:
            return False
    return True


cdef int _check_cells(list payload, int kind, int type_) except -1:
    """Raise an exception if a payload of CELLS or GONE is malformed, before a part of it is merged."""
    cdef bint has_values = kind == CELLS and type_ != SET
    cdef Py_ssize_t at
    cdef Cell cell
    if has_values and not len(payload) & 1:
        raise ValueError("an element without a value")
    for at in range(1, len(payload)):
        if has_values and not at & 1 and type_ != HASH:
            set_value(&cell, payload[at])
        else:
            text_of(payload[at])
    return 0


cdef bint is_collection(tuple record) noexcept:
    """Whether a record has a value, and a native body of cells, or a list or stream in memory."""
    body = record[4]
    if record[1] is None or is_native(body):
        return record[1] is not None
    return (type(body) is ListBody or type(body) is StreamBody) and isinstance(body.containers, MemoryContainers)


cdef object _operate(object body, object operation):
    """Apply an operation to a list or a stream."""
    if type(body) is not ListBody or type(body.items) is not Sequence or len(operation) != 3:
        return body.apply(operation)
    cdef Sequence items = body.items
    cdef list taken
    cdef size_t at, _
    name, is_left, argument = operation
    if name == b"push" and _are_bytes(argument):
        for value in <list>argument:
            insert_at(items, 0 if is_left else length(items), text_of(value))
        return None
    if name != b"pop" or type(argument) is not int or not 0 <= argument <= length(items):
        return body.apply(operation)
    taken = []
    for _ in range(<size_t>argument):
        at = 0 if is_left else length(items) - 1
        taken.append(bytes_of(element_at(items, at)))
        remove_at(items, at)
    return taken


@cython.final
cdef class Merger:
    """Changes the collections of one store."""

    def __init__(self, Table table not None, store, containers, fallback) -> None:
        """`containers` is that of native lists. `fallback` is `Store._apply`."""
        self.table, self.store, self.containers, self.fallback = table, store, containers, fallback
        self.written, self.usage = field_of(store, "written"), field_of(store, "usage")
        self.on_new = field_of(store, "on_new")

    # Records

    cdef Site site_of(self, int slot, bytes key) except *:
        prefetch(&self.table.sums[self.table.checked(slot)].middle)
        if self.table.source is not None and self.table.source.is_split:
            if self.table.held(slot, key, len(key)) == NULL:
                return Site(slot, _elsewhere)
        return Site(slot, self.table.find(slot, key, len(key)))

    cdef tuple record_at(self, Site site):
        """Return the record of a key if it is stored as a tuple, as those of collections are; otherwise None."""
        return self.table.record(site.entry) if site.entry != NULL and site.entry.form & IS_OBJECT else None

    cdef Stamp _reset_at(self, Site site) except *:
        """Return the timestamp of a key's record, which may be unknown."""
        if site.entry == NULL:
            return self.table.absent_at[site.slot]
        if site.entry.form & IS_OBJECT:
            return stamp_from_int(self.record_at(site)[0])
        return Stamp(site.entry.clock, site.entry.node)

    cdef bint is_free(self, Site site, object stamp) except -1:
        """Whether a key is unknown or has a mere tombstone, since before `stamp`."""
        if site.entry != NULL and site.entry.form:
            return False
        return is_before(self._reset_at(site), stamp_from_int(stamp))

    cdef Entry* _set(self, Site site, bytes key, tuple record, Sum change) except NULL:
        """Store the record of a collection over another one, or at a free key. `change`: that of its digest, not
        counting the tombstone of a free key."""
        cdef Table table = self.table
        cdef Entry* entry = site.entry
        cdef tuple old = self.record_at(site)
        cdef bint had_value = old is not None and old[1] is not None
        cdef PyObject* kept = <PyObject*>record
        if old is not record:
            if old is not None:
                table.date(site.slot, entry, -1)
            else:
                if entry != NULL:
                    change = minus(change, sum_of_stamp(entry.clock, entry.node))
                entry = table.renew(site.slot, key, len(key), entry, IS_OBJECT, 0)
            Py_INCREF(record)
            memcpy(entry.data, &kept, sizeof(PyObject*))
            Py_XDECREF(NULL if old is None else <PyObject*>old)
            table.dead[site.slot] += (record[1] is None) - (site.entry != NULL and not had_value)
            if record[3]:
                table.date(site.slot, entry, 1)
                table.plan(site.slot, entry, record[3])
        _add(table, site.slot, key, change)
        if not is_none(self.usage):
            (<Usage?>read(self.usage)).wrote(site.slot, entry, (<Usage>read(self.usage)).clock.now_ms)
        if not is_none(self.written):
            read(self.written).append(key)
        if not had_value and record[1] is not None and not is_none(self.on_new):
            read(self.on_new)(key)
        return entry

    cdef int expire(self, Site site, bytes key, object stamp, object expires_ms) except -1:
        """Set the expiry time of a collection, with a timestamp that is newer than its record's."""
        cdef tuple old = self.record_at(site)
        prefetch(&self.table.dated[site.slot])
        prefetch(&self.table.dates[site.slot])
        cdef Sum change = minus(_sum_of(stamp), _sum_of(old[2]))
        self._set(site, key, (old[0], old[1], stamp, expires_ms, old[4]), times(change, 0xC2B2AE3D27D4EB4FULL))
        return 0

    cdef int delete(self, Site site, bytes key, Stamp stamp) except -1:
        """Replace a live collection by a tombstone that is newer than all of it."""
        cdef Table table = self.table
        cdef tuple old = self.record_at(site)
        cdef Sum before = _head_digest(old)
        before = plus(before, body_digest(<Body>old[4])) if is_native(old[4]) else before
        table.date(site.slot, site.entry, -1)
        cdef Entry* entry = table.renew(site.slot, key, len(key), site.entry, 0, 0)
        entry.clock, entry.node = stamp.clock, stamp.node
        table.dead[site.slot] += 1
        _add(table, site.slot, key, minus(sum_of_stamp(stamp.clock, stamp.node), before))
        if not is_none(self.written):
            read(self.written).append(key)
        return 0

    # Hashes, sets and sorted sets

    cdef Body writable(self, Site site, int type_, object stamp):
        """Return the body into which cells with a timestamp are merged: a new one at a free key. Return None if
        the record has another type, is newer, or is empty and has an expiry time."""
        cdef tuple record = self.record_at(site)
        if record is None:
            return new_body(type_) if self.is_free(site, stamp) else None
        if not is_native(record[4]) or (<Body>record[4]).type != type_ or stamp <= record[0]:
            return None
        return None if record[1] is None and record[3] else record[4]

    cdef Spot cell_to_count(self, Site site, Body body, bytes element, Cell* cell) except *:
        """Read the cell of an element. An unknown one was absent at the reset, or at the GC horizon."""
        cdef Spot spot = locate(body, text_of(element))
        if spot.data != NULL:
            decode(spot.data, cell, base_of(body))
            cell.element = text_of(element)
            return spot
        cdef Stamp reset = self._reset_at(site), horizon = stamp_from_int(self.store.horizons[site.slot])
        cell[0] = new_cell(text_of(element), horizon if is_before(reset, horizon) else reset)
        return spot

    cdef bint merge_cells(self, Site site, bytes key, Body body, int kind, Stamp stamp, list payload) except -1:
        """Merge CELLS without an expiry time, GONE or TALLY into a `writable` body. Return False if Python must."""
        cdef Sum before = body_digest(body)
        cdef Py_ssize_t step = 2 if kind == CELLS and body.type != SET else 1, at = 1
        cdef Cell cell
        cdef Spot spot
        if kind == TALLY:
            if len(payload) != 6 or not _is_stamp(payload[2]) or not _is_stamp(payload[3]):
                return False
            spot = self.cell_to_count(site, body, payload[1], &cell)
            if not is_same(cell.stamp, read_stamp(<bytes>payload[2])) or (cell.type == NOTHING and cell.expires_ms):
                return False
            merge_tally(body, spot, &cell, read_stamp(<bytes>payload[3]), payload[4], payload[5])
        while kind != TALLY and at < len(payload):
            cell = new_cell(text_of(payload[at]), stamp)
            if step == 2:
                set_value(&cell, payload[at + 1])
            elif kind == CELLS:
                cell.type = BYTES
            merge_cell(body, &cell)
            at += step
        if is_before(Stamp(body.made_clock, body.made_node), stamp):
            body.made_clock, body.made_node = stamp.clock, stamp.node
        cdef Sum change = minus(body_digest(body), before)
        cdef tuple record = self.record_at(site)
        cdef Stamp reset
        value = kind_of(body) if live_count(body) else None
        if record is None:
            reset = self._reset_at(site)
            record = (stamp_as_int(reset.clock, reset.node), value, 0, 0, body)
            change = plus(change, sum_of_stamp(reset.clock, reset.node))
        elif (record[1] is None) is not (value is None):
            record = (record[0], value, record[2], record[3], body)
        if dead_count(body) and value is not None:
            self.store.with_dead_cells.add(site.slot)
        if due_ms(body):
            self.table.plan(site.slot, site.entry, due_ms(body))
        self._set(site, key, record, change)
        return True

    # Lists and streams

    cdef object make_list(self, Site site, bytes key, object stamp, list elements):
        """Store a new list at a free key, and return its body."""
        cdef Sequence items = Sequence.__new__(Sequence)
        for element in elements:
            insert_at(items, length(items), text_of(element))
        body = _new(ListBody)
        body.containers, body.items = self.containers, items
        self._set(site, key, (stamp, LIST, 0, 0, body), _sum_of(stamp))
        return body

    cdef object patch(self, Site site, bytes key, object stamp, object operation, bint is_kept):
        """Apply an operation to a list or a stream, and return its result. `is_kept`: for replicas that miss it."""
        cdef tuple old = self.record_at(site)
        cdef tuple new = (stamp, old[1], stamp if old[3] else 0, old[3], old[4])
        result = _operate(old[4], operation)
        self._set(site, key, new, minus(_head_digest(new), _head_digest(old)))
        if is_kept:
            self.store.patches.add(key, old[0], new, operation)
        return result

    # Effects of other nodes

    def apply(self, int slot, kind, bytes key not None, stamp, payload, expires_ms) -> bool:
        """Merge one effect, as `Store._apply` does."""
        cdef Site site = self.site_of(slot, key)
        cdef bint is_hidden = mark_size(key, len(key)) == HIDDEN_MARK  # the store keeps an index of these
        if kind <= TALLY and not is_hidden and is_before(self.table.absent_at[slot], stamp_from_int(stamp)):
            if self._merge(site, kind, key, stamp, payload, expires_ms):
                return True
        return self.fallback(slot, kind, key, stamp, payload, expires_ms)

    cdef bint _merge(self, Site site, int kind, bytes key, object stamp, object payload, object expires_ms) except -1:
        """Return False if Python must merge the effect."""
        cdef list values = payload if type(payload) is list and len(payload) >= 2 else None
        cdef Body body
        if kind == CELLS or kind == GONE or kind == TALLY:
            if values is None or type_named(values[0]) < 0:
                return False
            if kind != TALLY:
                _check_cells(values, kind, type_named(values[0]))
            body = None if expires_ms else self.writable(site, type_named(values[0]), stamp)
            return body is not None and self.merge_cells(site, key, body, kind, stamp_from_int(stamp), values)
        if kind == WHOLE:
            if values is None or expires_ms or values[0] != LIST or not _are_bytes(values[1]):
                return False
            return self.is_free(site, stamp) and self.make_list(site, key, stamp, values[1]) is not None
        cdef tuple record = self.record_at(site)
        if record is None or not is_collection(record) or stamp <= record[0] or stamp <= record[2]:
            return False
        if kind == EXPIRE:
            self.expire(site, key, stamp, expires_ms)
        elif kind == PUT and payload is None and not expires_ms and stamp > record[4].made:
            self.delete(site, key, stamp_from_int(stamp))
        elif kind == PATCH and values is not None and expires_ms == record[3] and not is_native(record[4]):
            if not _is_stamp(values[0]) or not is_same(read_stamp(<bytes>values[0]), stamp_from_int(record[0])):
                return False
            self.patch(site, key, stamp, values[1:], True)
        else:
            return False
        return True
