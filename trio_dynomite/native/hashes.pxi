# Commands on hashes and sets. A part of `collections.pyx`.

cdef inline uint8_t* _cell(Key* key, Text element) noexcept:
    return NULL if key.body == NULL else find_live(<Body>key.body, element)


cdef int _say_value(Buffer* out, Key* key, uint8_t* cell, int resp) except -1:
    cdef Text value
    if cell == NULL:
        return _say_null(out, resp)
    if plain_value(cell, &value):
        return _say_text(out, value)
    counted = text_in(<Body>key.body, cell)
    return _say_text(out, text_of(counted))


cdef int64_t _put(Keyspace ks, int slot, Request* request, int type_, int step) except -2:
    """Write the elements of a request, and return how many are new; -1 if Python must."""
    cdef Key key
    cdef int at
    if (request.count - 2) % step or not (_are_distinct(request, 2, step) and _open(ks, slot, request, type_, &key)):
        return -1
    cdef int64_t before = _size(&key)
    begin_cells(&ks.payload, type_, request.count - 2)
    for at in range(2, request.count):
        _pack(ks, _word(request, at))
    if not _commit(ks, &key, CELLS):
        return -1
    return (request.count - 2) // step if key.body == NULL else _size(&key) - before


cdef int _remove(Keyspace ks, int slot, Request* request, int type_, Buffer* out) except -1:
    cdef Key key
    cdef int at, count = 0
    cdef Text[DISTINCT] found
    if not (_are_distinct(request, 2, 1) and _open(ks, slot, request, type_, &key)):
        return 0
    for at in range(2, request.count):
        found[count] = _word(request, at)
        count += _cell(&key, found[count]) != NULL
    begin_cells(&ks.payload, type_, count)
    for at in range(count):
        _pack(ks, found[at])
    return (not count or _commit(ks, &key, GONE)) and _say(out, count)


cdef int _say_whether(Keyspace ks, int slot, Request* request, int type_, Buffer* out) except -1:
    cdef Key key
    return _read(ks, slot, request, type_, &key) and _say(out, _cell(&key, _word(request, 2)) != NULL)


cdef bint _cell_to_count(Keyspace ks, Key* key, Text element, Cell* cell) except -1:
    cdef Body body = ks.merger.writable(key.site, key.type, Stamp(ks.clock + 1, ks.node))
    if body is not None:
        ks.merger.cell_to_count(key.site, body, element, cell)
    return body is not None


cdef bint _count(Keyspace ks, Key* key, Cell* cell, int64_t delta) except -1:
    return ks.merger.pack_tally(&ks.payload, key.site, key.type, cell, ks.origin, delta) and _commit(ks, key, TALLY)


cdef int hset(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef int64_t added = _put(ks, slot, request, HASH, 2)
    return added >= 0 and (_say_ok(out) if _is(request, 0, b"hmset") else _say(out, added))


cdef int hget(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int at
    cdef size_t before = out.size
    if not _read(ks, slot, request, HASH, &key):
        return 0
    for at in range(2, request.count):
        if out.size - before > _UNCOUNTED:
            return 0
        _say_value(out, &key, _cell(&key, _word(request, at)), resp)
    return 1


cdef int hmget(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    add_array(out, request.count - 2)
    return hget(ks, slot, request, out, resp)


cdef int hgetall(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef Walk walk
    cdef uint8_t* cell
    if not _read(ks, slot, request, HASH, &key) or _size(&key) > FEW:
        return 0
    cdef int64_t count = _size(&key), _
    _add_head(out, c"%", count) if resp == 3 else add_array(out, 2 * count)
    if count:
        walk = walk_from(<Body>key.body, 0, False)
    for _ in range(count):
        cell = next_cell(&walk)
        _say_text(out, text_at(cell))
        _say_value(out, &key, cell, resp)
    return 1


cdef int hexists(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _say_whether(ks, slot, request, HASH, out)


cdef int hlen(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _say_size(ks, slot, request, HASH, out)


cdef int hdel(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _remove(ks, slot, request, HASH, out)


cdef int hincrby(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef Cell cell
    cdef int64_t delta = 0, number = 0
    if not (_number(request, 3, &delta) and _open(ks, slot, request, HASH, &key)):
        return 0
    if not _cell_to_count(ks, &key, _word(request, 2), &cell):
        return 0
    if not (cell.type == NOTHING or integer_in(&cell, &number)) or add_overflows(number, delta, &number):
        return 0
    return _count(ks, &key, &cell, delta) and _say(out, number)


cdef int sadd(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef int64_t added = _put(ks, slot, request, SET, 1)
    return added >= 0 and _say(out, added)


cdef int srem(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _remove(ks, slot, request, SET, out)


cdef int sismember(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _say_whether(ks, slot, request, SET, out)


cdef int scard(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _say_size(ks, slot, request, SET, out)
