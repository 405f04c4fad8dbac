# cython: boundscheck=False, wraparound=False, cdivision=True
"""The native functions of commands on collections, in a file for each type. `commands.pyx` has their contract.

A write encodes its effect, and `_commit` merges these bytes as the replicas will. Errors, rare options, long replies
and key-space events are left to the Python functions.
"""

from cpython.conversion cimport PyOS_string_to_double
from cpython.object cimport PyObject
from libc.math cimport INFINITY, floor, nextafter, signbit
from libc.stdint cimport int64_t, uint8_t
from libc.string cimport memchr, memcmp, memcpy, strlen

from trio_dynomite.commands.repeats import UNCOUNTED
from trio_dynomite.commands.sorted_sets.scores import text_of as text_of_score
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.errors import UnreadableError

from trio_dynomite.native.body cimport (
    HASH, SET, SORTED_SET, Body, Walk, count_below, due_ms, find_live, live_count, next_cell, prefetch_packed,
    walk_from,
)
from trio_dynomite.native.buffers cimport (
    Buffer, Packed, add, add_array, add_bulk, add_integer, emptied, pack_array, pack_bytes, pack_double, pack_signed,
    pack_stamp, write_number,
)
from trio_dynomite.native.cell cimport NOTHING, Cell, is_exact, plain_value, score_at, score_of
from trio_dynomite.native.cells cimport integer_in, text_in
from trio_dynomite.native.commands cimport Native, add_null, find_native, is_word
from trio_dynomite.native.entries cimport Id, Pending, count_texts, id_from_int, id_of, is_lower, pack_id, search
from trio_dynomite.native.keys cimport HIDDEN_MARK, mark_size
from trio_dynomite.native.keyspace cimport Keyspace, parse_number
from trio_dynomite.native.merging cimport (
    A_LIST, A_STREAM, CELLS, EXPIRE, FOREIGN, GONE, ONLY_COPY, PATCH, PRIMARY, PUT, TALLY, WHOLE, Effect, Site,
    begin_cells, record_at, type_of,
)
from trio_dynomite.native.records cimport Stamp, prefetch
from trio_dynomite.native.requests cimport ARGUMENTS_MAX, Request
from trio_dynomite.native.sequence cimport Chunks, element_at, length
from trio_dynomite.native.varints cimport Text, bytes_of, text_at, text_of

cdef extern from *:
    bint add_overflows "__builtin_add_overflow"(int64_t a, int64_t b, int64_t* sum) noexcept nogil

cdef enum:
    ANY_TYPE = -1
    FEW = 128  # the most elements of a reply or a removal
    DISTINCT = 66  # the most arguments of a request whose elements are compared with each other

cdef size_t _UNCOUNTED = UNCOUNTED

cdef struct Key:  # valid until the table changes
    Site site
    PyObject* body  # NULL if the key is absent
    int type
    int64_t expires_ms


# Arguments and replies

cdef inline Text _word(Request* request, int at) noexcept:
    return Text(request.args[at], request.sizes[at])


cdef inline bint _is(Request* request, int at, const char* name) noexcept:
    return is_word(request.args[at], request.sizes[at], name)


cdef inline bint _is_sign(Request* request, int at, char sign) noexcept:
    return request.sizes[at] == 1 and request.args[at][0] == sign


cdef inline bint _are_equal(Text a, Text b) noexcept:
    return a.size == b.size and not memcmp(a.data, b.data, a.size)


cdef bint _number(Request* request, int at, int64_t* number) noexcept:
    """Read an integer that is small enough for sums."""
    return parse_number(request.args[at], request.sizes[at], number) and -(1LL << 50) < number[0] < 1LL << 50


cdef bint _are_distinct(Request* request, int first, int step) noexcept:
    cdef int at = first, earlier
    while at < request.count:
        earlier = first
        while earlier < at:
            if _are_equal(_word(request, at), _word(request, earlier)):
                return False
            earlier += step
        at += step
    return True


cdef bint _read_ranks(Request* request, int64_t size, int64_t* start, int64_t* stop) noexcept:
    """Read the first and the last index behind the key, which may count from the end."""
    if not (_number(request, 2, start) and _number(request, 3, stop)):
        return False
    start[0] = max(start[0] + size, 0) if start[0] < 0 else min(start[0], size)
    stop[0] = max(start[0], min(stop[0] + 1 + (size if stop[0] < 0 else 0), size))
    return True


cdef int _say(Buffer* out, int64_t number) except -1:
    add_integer(out, number)
    return 1


cdef int _say_text(Buffer* out, Text text) except -1:
    add_bulk(out, text.data, text.size)
    return 1


cdef int _say_null(Buffer* out, int resp) except -1:
    add_null(out, resp)
    return 1


cdef int _say_ok(Buffer* out) except -1:
    add(out, b"+OK\r\n", 5)
    return 1


cdef int _say_key(Buffer* out, Text name) except -1:
    """Add a key without its database."""
    cdef size_t marked = mark_size(name.data, name.size)
    return _say_text(out, Text(name.data + marked, name.size - marked))


cdef int _add_head(Buffer* out, char mark, int64_t count) except -1:
    cdef size_t at = out.size
    add_array(out, count)
    out.data[at] = mark
    return 0


# Keys

cdef bint _find(Keyspace ks, int slot, Text name, int type_, Key* key) except -1:
    """Look a key up. Return False unless it is absent, or a live collection of this type."""
    key[0] = Key(ks.merger.site_of(slot, name), NULL, type_, 0)
    if name.size and name.data[0] == 0xFF and mark_size(name.data, name.size) == HIDDEN_MARK:
        return False
    cdef tuple record = record_at(key.site)
    if record is None:
        return key.site.entry == NULL or not key.site.entry.form
    body = record[4]
    prefetch(<char*><void*>body + 64)
    key.expires_ms = record[3]
    if record[1] is None:
        return not key.expires_ms
    key.body, key.type = <PyObject*>body, type_of(body)
    if key.type == FOREIGN or 0 < key.expires_ms <= ks.now_ms or (key.type < A_LIST and due_ms(<Body>body)):
        return False
    return type_ == ANY_TYPE or type_ == key.type


cdef bint _open_at(Keyspace ks, int slot, Text name, int type_, Key* key) except -1:
    """Like `_find`, for a command that uses the elements."""
    if not _find(ks, slot, name, type_, key):
        return False
    if key.body != NULL and type_ < A_LIST:
        prefetch_packed(<Body>key.body)
    if key.body != NULL and ks.usage is not None:
        ks.usage.was_read(key.site.entry, ks.now_ms)
    return True


cdef inline bint _open(Keyspace ks, int slot, Request* request, int type_, Key* key) except -1:
    return _open_at(ks, slot, _word(request, 1), type_, key)


cdef bint _open_queue(Keyspace ks, int slot, Text name, int type_, Key* key) except -1:
    """Like `_open_at`, for a command that uses only the ends of a list or stream. So that may be in the containers of
    RocksDB, and then has the type FOREIGN."""
    if _open_at(ks, slot, name, type_, key):
        return True
    if key.type != FOREIGN or 0 < key.expires_ms <= ks.now_ms:
        return False
    body = <object>key.body
    return type(body) is (ListBody if type_ == A_LIST else StreamBody) and body.containers.is_ordered


cdef bint _read(Keyspace ks, int slot, Request* request, int type_, Key* key) except -1:
    """Like `_open`, for a read, which INFO counts. The runner takes that back if Python runs the request."""
    if not _open(ks, slot, request, type_, key):
        return False
    ks.hits, ks.misses = ks.hits + (key.body != NULL), ks.misses + (key.body == NULL)
    return True


cdef Chunks _chunks(Key* key):
    return <Chunks>((<object>key.body).items if key.type == A_LIST else (<object>key.body).entries)


cdef int64_t _size(Key* key) except -1:
    if key.body == NULL:
        return 0
    if key.type == FOREIGN:
        body = <object>key.body
        return body.entries.size if type(body) is StreamBody else body.items.tail - body.items.head
    return live_count(<Body>key.body) if key.type < A_LIST else length(_chunks(key))


cdef int _say_size(Keyspace ks, int slot, Request* request, int type_, Buffer* out) except -1:
    cdef Key key
    return _read(ks, slot, request, type_, &key) and _say(out, _size(&key))


# Effects

cdef inline int _pack(Keyspace ks, Text text) except -1:
    return pack_bytes(&ks.payload, text.data, text.size)


cdef int _begin_operation(Keyspace ks, Key* key, const char* name, int arguments) except -1:
    cdef Stamp parent = ks.merger.reset_at(key.site)
    pack_array(emptied(&ks.payload), arguments + 2)
    pack_stamp(&ks.payload, parent.clock, parent.node)
    return pack_bytes(&ks.payload, <const uint8_t*>name, strlen(name))


cdef bint _commit(Keyspace ks, Key* key, int kind) except -1:
    """Merge `ks.payload` with the next timestamp, and add the effect to the batch. False: nothing has changed.

    That happens only for cells, and for a new list."""
    cdef Buffer* payload = &ks.payload
    cdef Text name = key.site.key
    if kind == PUT or kind == EXPIRE:
        add(emptied(payload), b"\xc0", 1)
    cdef Effect effect = Effect(
        kind, Stamp(ks.clock + 1, ks.node), Packed(payload.data, payload.data + payload.size),
        key.expires_ms if kind == PATCH or kind == EXPIRE else 0, ONLY_COPY if ks.effects is None else PRIMARY,
    )
    if not ks.merger.merge(key.site, &effect, None if ks.replaced is None else ks.replaced[bytes_of(name)]):
        return False
    ks.clock += 1
    ks.note(name.data, name.size)
    if ks.effects is not None:
        ks.effects.head(kind, key.site.slot, name.data, name.size, ks.clock)
        add(&ks.effects.buffer, payload.data, payload.size)
        pack_signed(&ks.effects.buffer, effect.expires_ms)
    emptied(payload)
    return True


# Commands on any type. `commands.pyx` has tried them first.

cdef inline bint _is_live(Keyspace ks, int slot, Request* request, Key* key) except -1:
    return _find(ks, slot, _word(request, 1), ANY_TYPE, key) and key.body != NULL


cdef int exists(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    ks.hits += 1
    return _is_live(ks, slot, request, &key) and _say(out, 1)


cdef int delete(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    return _is_live(ks, slot, request, &key) and _commit(ks, &key, PUT) and _say(out, 1)


cdef int expire(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t amount = 0
    if not (_number(request, 2, &amount) and amount > 0 and _is_live(ks, slot, request, &key)):
        return 0
    key.expires_ms = ks.now_ms + amount * (1 if _is(request, 0, b"pexpire") else 1000)
    return _commit(ks, &key, EXPIRE) and _say(out, 1)


include "hashes.pxi"
include "sorted_sets.pxi"
include "lists.pxi"
include "streams.pxi"

cdef Native[52] _natives
_natives[:] = [
    Native(b"exists", 2, exists),
    Native(b"del", 2, delete),
    Native(b"unlink", 2, delete),
    Native(b"expire", 3, expire),
    Native(b"pexpire", 3, expire),
    Native(b"hset", DISTINCT, hset),
    Native(b"hmset", DISTINCT, hset),
    Native(b"hget", 3, hget),
    Native(b"hmget", ARGUMENTS_MAX, hmget),
    Native(b"hgetall", 2, hgetall),
    Native(b"hexists", 3, hexists),
    Native(b"hlen", 2, hlen),
    Native(b"hdel", DISTINCT, hdel),
    Native(b"hincrby", 4, hincrby),
    Native(b"sadd", DISTINCT, sadd),
    Native(b"srem", DISTINCT, srem),
    Native(b"sismember", 3, sismember),
    Native(b"scard", 2, scard),
    Native(b"zadd", DISTINCT, zadd),
    Native(b"zincrby", 4, zincrby),
    Native(b"zrem", DISTINCT, zrem),
    Native(b"zscore", 3, zscore),
    Native(b"zcard", 2, zcard),
    Native(b"zcount", 4, zcount),
    Native(b"zrank", 3, zrank),
    Native(b"zrevrank", 3, zrank),
    Native(b"zrange", 5, zrange),
    Native(b"zrevrange", 5, zrange),
    Native(b"zrangebyscore", 8, zrangebyscore),
    Native(b"zremrangebyscore", 4, zremrangebyscore),
    Native(b"zremrangebyrank", 4, zremrangebyrank),
    Native(b"zpopmin", 2, zpopmin),
    Native(b"lpush", ARGUMENTS_MAX, push),
    Native(b"rpush", ARGUMENTS_MAX, push),
    Native(b"lpop", 2, pop),
    Native(b"rpop", 2, pop),
    Native(b"blpop", ARGUMENTS_MAX, blocking_pop),
    Native(b"brpop", ARGUMENTS_MAX, blocking_pop),
    Native(b"lmove", 5, lmove),
    Native(b"blmove", 6, lmove),
    Native(b"rpoplpush", 3, lmove),
    Native(b"brpoplpush", 4, lmove),
    Native(b"lrem", 4, lrem),
    Native(b"ltrim", 4, ltrim),
    Native(b"llen", 2, llen),
    Native(b"lindex", 3, lindex),
    Native(b"lrange", 4, lrange),
    Native(b"xadd", ARGUMENTS_MAX, xadd),
    Native(b"xtrim", 5, xtrim),
    Native(b"xlen", 2, xlen),
    Native(b"xreadgroup", 11, xreadgroup),
    Native(b"xack", DISTINCT, xack),
]


cdef Native* on_collection_of(bytes name) noexcept:
    """Return the native function of a command, or NULL."""
    return find_native(_natives, sizeof(_natives) // sizeof(Native), name)


cdef KeyFinder key_finder_of(bytes name) except? NULL:
    """Return what gives the usual requests of an irregular command the places of their keys, or NULL."""
    if name in (b"blpop", b"brpop", b"bzpopmin", b"bzpopmax"):
        return _keys_of_pop
    if name in (b"blmove", b"brpoplpush"):
        return _keys_of_move
    if name == b"xreadgroup":
        return _key_of_read
    return NULL


cdef Supply supply_of(Keyspace ks, int slot, Request* request, int at) except? UNSURE:
    """Return what a BLOCKING request finds at its key with this index. The elements may be on a disk."""
    cdef Key key
    cdef bint is_left = False, reads = _is(request, 0, b"xreadgroup"), has_sides = _is(request, 0, b"blmove")
    if has_sides and not (_read_side(request, 3, &is_left) and _read_side(request, 4, &is_left)):
        return UNSURE
    if at > 1 and (has_sides or _is(request, 0, b"brpoplpush")):
        return EMPTY
    cdef bint is_plain = _find(ks, slot, _word(request, at), ANY_TYPE, &key)
    if key.body == NULL:
        return EMPTY if is_plain and not reads else UNSURE
    wanted = "stream" if reads else "zset" if request.args[0][1] | 32 == c"z" else "list"
    if 0 < key.expires_ms <= ks.now_ms or record_at(key.site)[1] != wanted:
        return UNSURE
    return _supply_of_stream(ks, &key, request) if reads else FULL
