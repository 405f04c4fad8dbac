# Commands on lists. A part of `collections.pyx`.

cdef Shape _keys_of_pop(Request* request) noexcept:
    request.first, request.last, request.step = 1, request.count - 2, 1
    return BLOCKING


cdef Shape _keys_of_move(Request* request) noexcept:
    request.first, request.last, request.step = 1, 2, 1
    return BLOCKING


cdef bint _ends_with_timeout(Request* request) except -1:
    cdef double seconds = 0
    return _parse_score(_word(request, request.count - 1), &seconds) and 0 <= seconds < 1e9


cdef bint _read_side(Request* request, int at, bint* is_left) noexcept:
    is_left[0] = _is(request, at, b"left")
    return is_left[0] or _is(request, at, b"right")


cdef bint _push(Keyspace ks, Key* key, bint is_left, const uint8_t** values, size_t* sizes, int count) except -1:
    cdef int number, at
    if key.body == NULL:
        begin_cells(&ks.payload, A_LIST, 1)
    else:
        _begin_operation(ks, key, b"push", 2)
        pack_signed(&ks.payload, is_left)
    pack_array(&ks.payload, count)
    for number in range(count):
        at = count - 1 - number if is_left and key.body == NULL else number
        _pack(ks, Text(values[at], sizes[at]))
    return _commit(ks, key, WHOLE if key.body == NULL else PATCH)


cdef Py_ssize_t _pop(Keyspace ks, Key* key, bint is_left, Buffer* out) except -1:
    """Move an element from a list into the reply, and return its size."""
    cdef Chunks items
    cdef Text element
    if key.type != FOREIGN:
        items = _chunks(key)
        element = element_at(items, 0 if is_left else length(items) - 1)
        _say_text(out, element)
        if length(items) == 1:
            _commit(ks, key, PUT)
            return element.size
    _begin_operation(ks, key, b"pop", 2)
    pack_signed(&ks.payload, is_left)
    pack_signed(&ks.payload, 1)
    _commit(ks, key, PATCH)
    if key.type == FOREIGN:
        popped, ks.merger.result = ks.merger.result, None
        element = text_of(popped)
        _say_text(out, element)
    return element.size


cdef bint _open_to_pop(Keyspace ks, int slot, Request* request, Key* key) except -1:
    """Python deletes a list on disk with its last element."""
    return _open_queue(ks, slot, _word(request, 1), A_LIST, key) and (key.type != FOREIGN or _size(key) > 1)


cdef int push(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int count = request.count - 2
    if not _open_queue(ks, slot, _word(request, 1), A_LIST, &key):
        return 0
    _say(out, _size(&key) + count)
    return _push(ks, &key, _is(request, 0, b"lpush"), &request.args[2], &request.sizes[2], count)


cdef int pop(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    if not _open_to_pop(ks, slot, request, &key):
        return 0
    if not _size(&key):
        return _say_null(out, resp)
    _pop(ks, &key, _is(request, 0, b"lpop"), out)
    return 1


cdef int blocking_pop(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    if not (_ends_with_timeout(request) and _open_to_pop(ks, slot, request, &key) and _size(&key)):
        return 0
    add_array(out, 2)
    _say_key(out, _word(request, 1))
    _pop(ks, &key, _is(request, 0, b"blpop"), out)
    return 1


cdef int lmove(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    """LMOVE and RPOPLPUSH. With an even number of arguments, it is their blocking form."""
    cdef Key source, target
    cdef bint from_left = False, to_left = True
    if request.count >= 5 and not (_read_side(request, 3, &from_left) and _read_side(request, 4, &to_left)):
        return 0
    if not ((request.count % 2 or _ends_with_timeout(request)) and _open_to_pop(ks, slot, request, &source)):
        return 0
    if not _size(&source):
        return _say_null(out, resp)
    if not _open_queue(ks, ks.second_slot, _word(request, 2), A_LIST, &target) or target.body == source.body:
        return 0
    if target.body == NULL and not ks.merger.is_free(target.site, Stamp(ks.clock + 1, ks.node)):
        return 0
    source.site = ks.merger.site_of(slot, source.site.key)  # storage may have loaded the target into the table
    cdef size_t size = _pop(ks, &source, from_left, out)
    cdef const uint8_t* element = out.data + out.size - 2 - size
    target.site = ks.merger.site_of(ks.second_slot, target.site.key)
    if not _push(ks, &target, to_left, &element, &size, 1):
        raise RuntimeError("the target of a move has changed since it was checked")
    return 1


cdef int lrem(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    """Remove one element that is near the end at which the search begins."""
    cdef Key key
    cdef int64_t count = 0, number, at
    if not (_number(request, 2, &count) and count in (1, -1) and _open(ks, slot, request, A_LIST, &key)):
        return 0
    cdef int64_t size = _size(&key)
    cdef Chunks items = _chunks(&key) if size else None
    for number in range(min(size, FEW)):
        at = number if count > 0 else size - 1 - number
        if _are_equal(element_at(items, at), _word(request, 3)):
            _begin_operation(ks, &key, b"remove", 1)
            pack_array(&ks.payload, 1)
            pack_signed(&ks.payload, at)
            return _commit(ks, &key, PUT if size == 1 else PATCH) and _say(out, 1)
    return size <= FEW and _say(out, 0)


cdef int ltrim(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t start = 0, stop = 0
    if not (_open(ks, slot, request, A_LIST, &key) and _read_ranks(request, _size(&key), &start, &stop)):
        return 0
    if stop - start < _size(&key):
        _begin_operation(ks, &key, b"keep", 2)
        pack_signed(&ks.payload, start)
        pack_signed(&ks.payload, stop)
        _commit(ks, &key, PUT if start == stop else PATCH)
    return _say_ok(out)


cdef int llen(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _say_size(ks, slot, request, A_LIST, out)


cdef int lindex(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t at = 0
    if not (_number(request, 2, &at) and _read(ks, slot, request, A_LIST, &key)):
        return 0
    at += _size(&key) if at < 0 else 0
    return _say_text(out, element_at(_chunks(&key), at)) if 0 <= at < _size(&key) else _say_null(out, resp)


cdef int lrange(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t start = 0, stop = 0, at
    if not (_read(ks, slot, request, A_LIST, &key) and _read_ranks(request, _size(&key), &start, &stop)):
        return 0
    if stop - start > FEW:
        return 0
    cdef Chunks items = _chunks(&key) if start < stop else None
    add_array(out, stop - start)
    for at in range(start, stop):
        _say_text(out, element_at(items, at))
    return 1
