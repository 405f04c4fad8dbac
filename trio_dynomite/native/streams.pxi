# Commands on streams that exist. A part of `collections.pyx`.

cdef enum:
    NODE = 100  # as in `commands/streams/trims.py`


cdef inline bint _is_small(Id entry_id) noexcept:
    return not (entry_id.milliseconds | entry_id.sequence) >> 62


cdef bint _parse_id(Text text, Id* entry_id) noexcept:
    """Read an id that has both parts."""
    cdef const uint8_t* dash = <const uint8_t*>memchr(text.data, c"-", text.size)
    cdef int64_t high = 0, low = 0
    if dash == NULL or not parse_number(text.data, dash - text.data, &high):
        return False
    if not parse_number(dash + 1, text.data + text.size - dash - 1, &low):
        return False
    entry_id[0] = Id(high, low)
    return _is_small(entry_id[0])


cdef int _say_id(Buffer* out, Id entry_id) except -1:
    cdef uint8_t[48] digits
    cdef int size = write_number(digits, entry_id.milliseconds) + 1
    digits[size - 1] = c"-"
    return _say_text(out, Text(&digits[0], size + write_number(digits + size, entry_id.sequence)))


cdef int _say_entry(Buffer* out, Text entry) except -1:
    cdef Text text = Text(entry.data + sizeof(Id), 0)
    add_array(out, 2)
    _say_id(out, id_of(entry))
    add_array(out, count_texts(entry))
    while text.data + text.size < entry.data + entry.size:
        text = text_at(text.data + text.size)
        _say_text(out, text)
    return 1


cdef bint _is_within_cap(Request* request, Key* key, int added) except -1:
    """Whether a request has MAXLEN ~ behind its key, and trims nothing. It does only for every hundredth entry."""
    cdef int64_t most = 0, size = _size(key)
    if not (_is(request, 2, b"maxlen") and _is_sign(request, 3, c"~") and _number(request, 4, &most) and most > 0):
        return False
    return size + added <= most or size + added - most < NODE - <int64_t>(((<object>key.body).added - size) % NODE)


cdef int xadd(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    if not _open_queue(ks, slot, _word(request, 1), A_STREAM, &key) or key.body == NULL:
        return 0
    cdef int place = 5 if request.count > 7 and _is_within_cap(request, &key, 1) else 2, at
    cdef Id last = id_from_int((<object>key.body).last_id), new = Id(ks.now_ms, 0)
    if not (request.count - place) % 2 or not _is_small(last):
        return 0
    if _is_sign(request, place, c"*"):
        new = new if is_lower(last, new) else Id(last.milliseconds, last.sequence + 1)
    elif not (_parse_id(_word(request, place), &new) and is_lower(last, new)):
        return 0
    _begin_operation(ks, &key, b"add", 3)
    pack_id(&ks.payload, new)
    pack_array(&ks.payload, request.count - place - 1)
    for at in range(place + 1, request.count):
        _pack(ks, _word(request, at))
    add(&ks.payload, b"\xc0", 1)
    return _commit(ks, &key, PATCH) and _say_id(out, new)


cdef int xtrim(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    if request.count != 5 or not _open_queue(ks, slot, _word(request, 1), A_STREAM, &key):
        return 0
    return _is_within_cap(request, &key, 0) and _say(out, 0)


cdef int xlen(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _say_size(ks, slot, request, A_STREAM, out)


cdef Shape _read_options(Request* request, int64_t* most) noexcept:
    """Read XREADGROUP GROUP group consumer [COUNT most] [BLOCK milliseconds] STREAMS key >."""
    cdef Shape shape = IMMEDIATE
    cdef int64_t number = 0
    cdef int at, end = request.count - 3
    if end % 2 or not (_is(request, 1, b"group") and _is(request, end, b"streams")):
        return UNKNOWN
    for at in range(4, end, 2):
        if not _number(request, at + 1, &number) or not 0 <= number < 1LL << 40:
            return UNKNOWN
        if _is(request, at, b"block"):
            shape = BLOCKING
        elif _is(request, at, b"count") and number:
            most[0] = number
        else:
            return UNKNOWN
    return shape if _is_sign(request, end + 2, c">") else UNKNOWN


cdef Shape _key_of_read(Request* request) noexcept:
    cdef int64_t most = 0
    request.first, request.last, request.step = request.count - 2, request.count - 2, 1
    return _read_options(request, &most)


cdef object _group(Key* key, Text name):
    return None if key.body == NULL else (<dict?>(<object>key.body).groups).get(bytes_of(name))


cdef Supply _supply_of_stream(Keyspace ks, Key* key, Request* request) except? UNSURE:
    """Even a read that finds nothing notes its consumer, unless it has just done so (`streams/reads.py`)."""
    cdef int64_t block_ms = 0
    cdef int at
    body = <object>key.body
    try:
        group = body.groups.get(bytes_of(_word(request, 2)))
        if group is None:
            return UNSURE
        if body.top_id > group.last_id and key.type == FOREIGN:
            return UNSURE if next(iter(body.entries.irange(group.last_id + 1)), None) is None else FULL
        consumer = group.consumers.get(bytes_of(_word(request, 3)))
    except UnreadableError:
        return UNSURE
    if body.top_id > group.last_id:
        if _size(key) and is_lower(id_from_int(group.last_id), id_of(element_at(_chunks(key), _size(key) - 1))):
            return FULL
        return UNSURE
    for at in range(4, request.count - 3, 2):
        if _is(request, at, b"block"):
            _number(request, at + 1, &block_ms)
    return UNSURE if consumer is None or 0 < block_ms <= ks.now_ms - consumer.seen_ms else EMPTY


cdef int xreadgroup(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    """Read on behind an entry that is still there, in a stream without deletions. So `entries_read` just counts."""
    cdef Key key
    cdef int64_t count = FEW + 1, at
    cdef Text name = _word(request, request.count - 2), entry
    if _read_options(request, &count) == UNKNOWN or not _open_at(ks, slot, name, A_STREAM, &key):
        return 0
    group = _group(&key, _word(request, 2))
    if group is None or group.entries_read is None or group.entries_read >> 62 or (<object>key.body).max_deleted_id:
        return 0
    cdef Chunks entries = _chunks(&key)
    cdef int64_t start = search(entries, id_from_int(group.last_id), &entry) + 1
    count = min(count, <int64_t>length(entries) - start)
    if entry.data == NULL or not 0 < count <= FEW:
        return 0
    _begin_operation(ks, &key, b"read", 5)
    _pack(ks, _word(request, 2))
    _pack(ks, _word(request, 3))
    pack_array(&ks.payload, count)
    add(out, b"%1\r\n", 4) if resp == 3 else add(out, b"*1\r\n*2\r\n", 8)
    _say_key(out, name)
    add_array(out, count)
    for at in range(start, start + count):
        entry = element_at(entries, at)
        if not _is_small(id_of(entry)):
            return 0
        pack_id(&ks.payload, id_of(entry))
        _say_entry(out, entry)
    pack_signed(&ks.payload, ks.now_ms)
    pack_signed(&ks.payload, <int64_t>group.entries_read + count)
    return _commit(ks, &key, PATCH)


cdef int xack(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    """Acknowledge entries that are all pending."""
    cdef Key key
    cdef Id one
    cdef Text found
    cdef int at
    if not (_are_distinct(request, 3, 1) and _open(ks, slot, request, A_STREAM, &key)):
        return 0
    group = _group(&key, _word(request, 2))
    if group is None or type(group.pending) is not Pending:
        return 0
    _begin_operation(ks, &key, b"ack", 2)
    _pack(ks, _word(request, 2))
    pack_array(&ks.payload, request.count - 3)
    for at in range(3, request.count):
        if not _parse_id(_word(request, at), &one):
            return 0
        search(<Pending>group.pending, one, &found)
        if found.data == NULL:
            return 0
        pack_id(&ks.payload, one)
    return _commit(ks, &key, PATCH) and _say(out, request.count - 3)
