"""The usual records of a snapshot (`storage/snapshot.py`), as `data/codec.py` encodes them.

A page has keys and their encoded records in turn. Python does the records that these functions leave.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t, uint32_t
from libc.string cimport memcpy, memset

import msgspec

from trio_dynomite.data.sequence import LIST

from trio_dynomite.native.body cimport Body, live_count, merge_cell, size_of
from trio_dynomite.native.cell cimport (
    Cell, is_before, is_same, new_cell, packed_stamp, read_stamp, set_value, write_stamp,
)
from trio_dynomite.native.cells cimport kind_of, new_body, type_named
from trio_dynomite.native.keyspace cimport Keyspace
from trio_dynomite.native.merging cimport A_LIST, Site, type_of
from trio_dynomite.native.records cimport (
    DELETED, HAS_VALUE, IS_COUNTED, IS_DATED, IS_OBJECT, Entry, Places, Stamp, key_of, stamp_as_int, stamp_from_int,
    value_of,
)
from trio_dynomite.native.sequence cimport Chunks, Sequence, elements_between, insert_at, length
from trio_dynomite.native.varints cimport Text, text_of

cdef enum:
    STAMP_SIZE = 12
    VALUE_AT = 1 + STAMP_SIZE

cdef object _encode = msgspec.msgpack.Encoder().encode, _decode = msgspec.msgpack.Decoder().decode


def encode_page(Keyspace keyspace not None, int slot, int64_t room) -> tuple:
    """Return a page of up to about `room` bytes, and the other keys of the slot."""
    cdef Places* places = &keyspace.table.places[keyspace.table.checked(slot)]
    cdef list page = [], others = []
    cdef Entry* entry
    cdef uint32_t at
    for at in range(places.size):
        if places.tags[at] > DELETED:
            entry = places.entries[at]
            data = _encoded(keyspace, entry, room)
            (others if data is None else page).append(key_of(entry)[:entry.key_size])
            if data is not None:
                page.append(data)
                room -= entry.key_size + len(data)
    return page, others


cdef bytes _encoded(Keyspace keyspace, Entry* entry, int64_t room):
    cdef uint8_t* to
    if entry.form & IS_COUNTED or (not entry.form & IS_OBJECT and entry.value_size > room):
        return None
    if not entry.form & (IS_DATED | IS_OBJECT):
        data = PyBytes_FromStringAndSize(NULL, VALUE_AT + entry.value_size)
        to = <uint8_t*>PyBytes_AS_STRING(data)
        to[0] = c"b" if entry.form & HAS_VALUE else c"-"
        write_stamp(to + 1, Stamp(entry.clock, entry.node))
        memcpy(to + VALUE_AT, value_of(entry), entry.value_size)
        return data
    stamp, value, expiry, expires_ms, body = keyspace.table.record(entry)
    packed = _packed(body, room) if entry.form & IS_OBJECT else None
    if packed is None and entry.form & IS_OBJECT:
        return None
    return b"x" + _encode((_number(stamp), value, _number(expiry), expires_ms, packed))


cdef list _packed(object body, int64_t room):
    cdef int type_ = type_of(body)
    if type_ < A_LIST and <int64_t>size_of(<Body>body) < room:
        return body.pack()
    if type_ == A_LIST and <int64_t>(<Chunks>body.items).data_size < room:
        return [LIST, elements_between(<Chunks>body.items, 0, len(body.items))]
    return None


cdef bytes _number(object stamp):
    return packed_stamp(stamp_from_int(stamp)).lstrip(b"\0") if stamp else b""


cdef Stamp _stamp_in(object number) except *:
    cdef Text text = text_of(number)
    cdef uint8_t[STAMP_SIZE] whole
    if text.size > STAMP_SIZE:
        raise ValueError("a timestamp of more than 96 bits")
    memset(whole, 0, STAMP_SIZE)
    memcpy(whole + (STAMP_SIZE - text.size), text.data, text.size)
    return read_stamp(whole)


cdef inline Stamp _later(Stamp a, Stamp b) noexcept:
    return b if is_before(a, b) else a


def load_page(Keyspace keyspace not None, int slot, list page not None) -> tuple:
    """Store records of unknown keys. Return their newest timestamp, and a page with the others."""
    cdef Stamp newest = Stamp(0, 0)
    cdef list others = []
    cdef Py_ssize_t at
    cdef Site site
    for at in range(0, len(page), 2):
        site = keyspace.merger.site_of(slot, text_of(page[at]))
        if site.entry != NULL or site.key.data[0] == 0xFF or not _load(keyspace, site, text_of(page[at + 1]), &newest):
            others += page[at:at + 2]
    return stamp_as_int(newest.clock, newest.node), others


cdef bint _put(Keyspace keyspace, Site site, Stamp stamp, Text value, int64_t expires_ms, Stamp* newest) except -1:
    keyspace.write(site.slot, site.key.data, site.key.size, stamp.clock, stamp.node, value.data, value.size, expires_ms)
    newest[0] = _later(newest[0], stamp)
    return True


cdef bint _load(Keyspace keyspace, Site site, Text data, Stamp* newest) except -1:
    cdef Stamp stamp, expiry
    if data.size >= VALUE_AT and data.data[0] == c"b":
        stamp = read_stamp(data.data + 1)
        return _put(keyspace, site, stamp, Text(data.data + VALUE_AT, data.size - VALUE_AT), 0, newest)
    if data.data[0] != c"x":
        return False
    number, value, expiry_number, expires_ms, packed = _decode(data.data[1:data.size])
    stamp, expiry = _stamp_in(number), _stamp_in(expiry_number)
    if value is None or type(expires_ms) is not int or not 0 <= expires_ms < 1 << 62:
        return False
    if packed is None:
        is_usual = expires_ms and is_same(stamp, expiry) and type(value) is bytes
        return is_usual and _put(keyspace, site, stamp, text_of(value), expires_ms, newest)
    if packed[0] == LIST:
        body, value = keyspace.merger.new_list(_items(packed[1])), LIST
    elif type(packed[0]) is str and type_named(packed[0]) >= 0 and not any(packed[2][3::4]):
        body = _cells(type_named(packed[0]), _stamp_in(packed[1]), packed[2])
        value, newest[0] = kind_of(body) if live_count(body) else None, _later(newest[0], _stamp_in(packed[1]))
    else:
        return False
    stamps = stamp_as_int(stamp.clock, stamp.node), stamp_as_int(expiry.clock, expiry.node)
    keyspace.merger.put_new(site, (stamps[0], value, stamps[1], expires_ms, body))
    newest[0] = _later(newest[0], _later(stamp, expiry))
    return True


cdef Sequence _items(list elements):
    cdef Sequence items = Sequence.__new__(Sequence)
    for element in elements:
        insert_at(items, length(items), text_of(element))
    return items


cdef Body _cells(int type_, Stamp made, list flat):
    """Make a body of cells without counts and expiry times."""
    cdef Body body = new_body(type_)
    cdef Py_ssize_t at
    cdef Cell cell
    for at in range(0, len(flat), 4):
        cell = new_cell(text_of(flat[at]), _stamp_in(flat[at + 1]))
        set_value(&cell, flat[at + 2])
        merge_cell(body, &cell)
    body.made_clock, body.made_node = made.clock, made.node
    return body
