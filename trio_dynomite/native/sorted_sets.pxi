# Commands on sorted sets. A part of `collections.pyx`.

cdef bint _parse_score(Text text, double* score) except -1:
    """Read an integer, a decimal number without an exponent, or an infinity with its sign."""
    cdef int64_t whole = 0
    cdef char[32] digits
    cdef size_t at, points = 0
    if parse_number(text.data, text.size, &whole):
        score[0] = whole
        return True
    if text.size == 4 and text.data[0] in b"+-" and is_word(text.data + 1, 3, b"inf"):
        score[0] = INFINITY if text.data[0] == c"+" else -INFINITY
        return True
    if not 3 <= text.size < sizeof(digits):
        return False
    for at in range(text.size):
        points += text.data[at] == c"."
        if not (c"0" <= text.data[at] <= c"9" or text.data[at] == c"." or (text.data[at] == c"-" and not at)):
            return False
    if points != 1:
        return False
    memcpy(digits, text.data, text.size)
    digits[text.size] = 0
    score[0] = PyOS_string_to_double(digits, NULL, NULL)
    return score[0] != 0 or not signbit(score[0])


cdef int _say_score(Buffer* out, double score, int resp) except -1:
    cdef uint8_t[20] digits
    cdef Text text
    if is_exact(score) and (score != 0 or not signbit(score)):
        text = Text(&digits[0], write_number(digits, <int64_t>score))
    else:
        spelled = text_of_score(score)
        text = text_of(spelled)
    if resp != 3:
        return _say_text(out, text)
    add(out, b",", 1)
    add(out, text.data, text.size)
    add(out, b"\r\n", 2)
    return 1


cdef bint _rank_of_bound(Key* key, Text text, bint is_upper, int64_t* rank) except -1:
    """Find how many members precede the lower end of a range of scores, or do not follow its upper end."""
    cdef bint is_open = text.size != 0 and text.data[0] == c"("
    cdef double score = 0
    if not _parse_score(Text(text.data + is_open, text.size - is_open), &score):
        return False
    if key.body == NULL or (is_open != is_upper and score == INFINITY):
        rank[0] = _size(key)
    else:
        score = nextafter(score, INFINITY) if is_open != is_upper else score
        rank[0] = count_below(<Body>key.body, score, Text(b"", 0))
    return True


cdef bint _read_scores(Request* request, Key* key, int64_t* start, int64_t* stop) except -1:
    """Like `_read_ranks`, for a range of scores."""
    if not _rank_of_bound(key, _word(request, 2), False, start):
        return False
    if not _rank_of_bound(key, _word(request, 3), True, stop):
        return False
    stop[0] = max(start[0], stop[0])
    return True


cdef bint _cells_between(Key* key, int64_t start, int64_t stop, uint8_t** cells) noexcept:
    cdef Walk walk
    cdef int64_t at
    if 0 < stop - start <= FEW:
        walk = walk_from(<Body>key.body, start, True)
        for at in range(stop - start):
            cells[at] = next_cell(&walk)
    return stop - start <= FEW


cdef int _say_members(
    Buffer* out, Key* key, int64_t start, int64_t stop, bint is_reversed, bint has_scores, int resp
) except -1:
    cdef uint8_t* cells[FEW]
    cdef uint8_t* cell
    cdef int64_t count = max(stop - start, 0), at
    if not _cells_between(key, start, stop, cells):
        return 0
    add_array(out, 2 * count if has_scores and resp != 3 else count)
    for at in range(count):
        cell = cells[count - 1 - at if is_reversed else at]
        if has_scores and resp == 3:
            add_array(out, 2)
        _say_text(out, text_at(cell))
        if has_scores:
            _say_score(out, score_at(cell), resp)
    return 1


cdef bint _remove_between(Keyspace ks, Key* key, int64_t start, int64_t stop) except -1:
    cdef uint8_t* cells[FEW]
    cdef int64_t at
    if not _cells_between(key, start, stop, cells):
        return False
    begin_cells(&ks.payload, SORTED_SET, stop - start)
    for at in range(stop - start):
        _pack(ks, text_at(cells[at]))
    return start == stop or _commit(ks, key, GONE)


cdef int zadd(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef double[DISTINCT] scores
    cdef Text[DISTINCT] members
    cdef uint8_t* cell
    cdef int at, changed = 0, added = 0
    if request.count % 2 or not (_are_distinct(request, 3, 2) and _open(ks, slot, request, SORTED_SET, &key)):
        return 0
    for at in range(2, request.count, 2):
        if not _parse_score(_word(request, at), &scores[changed]):
            return 0
        members[changed] = _word(request, at + 1)
        cell = _cell(&key, members[changed])
        added += cell == NULL
        changed += cell == NULL or score_at(cell) != scores[changed]
    begin_cells(&ks.payload, SORTED_SET, 2 * changed)
    for at in range(changed):
        _pack(ks, members[at])
        pack_double(&ks.payload, scores[at])
    return (not changed or _commit(ks, &key, CELLS)) and _say(out, added)


cdef int zincrby(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef Cell cell
    cdef int64_t delta = 0
    if not (_number(request, 2, &delta) and delta and _open(ks, slot, request, SORTED_SET, &key)):
        return 0
    if not _cell_to_count(ks, &key, _word(request, 3), &cell):
        return 0
    cdef double old = 0 if cell.type == NOTHING else score_of(&cell)
    if not (is_exact(old) and is_exact(old + delta) and cell.score == floor(cell.score)):
        return 0
    return _count(ks, &key, &cell, delta) and _say_score(out, old + delta, resp)


cdef int zrem(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _remove(ks, slot, request, SORTED_SET, out)


cdef int zscore(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    if not _read(ks, slot, request, SORTED_SET, &key):
        return 0
    cdef uint8_t* cell = _cell(&key, _word(request, 2))
    return _say_null(out, resp) if cell == NULL else _say_score(out, score_at(cell), resp)


cdef int zcard(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    return _say_size(ks, slot, request, SORTED_SET, out)


cdef int zcount(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t start = 0, stop = 0
    if not (_read(ks, slot, request, SORTED_SET, &key) and _read_scores(request, &key, &start, &stop)):
        return 0
    return _say(out, stop - start)


cdef int zrank(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    if not _read(ks, slot, request, SORTED_SET, &key):
        return 0
    cdef uint8_t* cell = _cell(&key, _word(request, 2))
    if cell == NULL:
        return _say_null(out, resp)
    cdef int64_t rank = count_below(<Body>key.body, score_at(cell), _word(request, 2))
    return _say(out, rank if _is(request, 0, b"zrank") else _size(&key) - 1 - rank)


cdef int zrange(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t start = 0, stop = 0
    cdef bint has_scores = request.count == 5, is_reversed = _is(request, 0, b"zrevrange")
    if has_scores and not _is(request, 4, b"withscores"):
        return 0
    if not (_read(ks, slot, request, SORTED_SET, &key) and _read_ranks(request, _size(&key), &start, &stop)):
        return 0
    if is_reversed:
        start, stop = _size(&key) - stop, _size(&key) - start
    return _say_members(out, &key, start, stop, is_reversed, has_scores, resp)


cdef int zrangebyscore(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t start = 0, stop = 0, offset = 0, most = -1
    cdef bint has_scores = False
    cdef int at = 4
    while at < request.count:
        if _is(request, at, b"withscores"):
            has_scores, at = True, at + 1
        elif not (at + 2 < request.count and _is(request, at, b"limit")):
            return 0
        elif _number(request, at + 1, &offset) and offset >= 0 and _number(request, at + 2, &most):
            at += 3
        else:
            return 0
    if not (_read(ks, slot, request, SORTED_SET, &key) and _read_scores(request, &key, &start, &stop)):
        return 0
    start += offset
    return _say_members(out, &key, start, stop if most < 0 else min(stop, start + most), False, has_scores, resp)


cdef int zremrangebyscore(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t start = 0, stop = 0
    if not (_open(ks, slot, request, SORTED_SET, &key) and _read_scores(request, &key, &start, &stop)):
        return 0
    return _remove_between(ks, &key, start, stop) and _say(out, stop - start)


cdef int zremrangebyrank(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef int64_t start = 0, stop = 0
    if not (_open(ks, slot, request, SORTED_SET, &key) and _read_ranks(request, _size(&key), &start, &stop)):
        return 0
    return _remove_between(ks, &key, start, stop) and _say(out, stop - start)


cdef int zpopmin(Keyspace ks, int slot, Request* request, Buffer* out, int resp) except -1:
    cdef Key key
    cdef uint8_t* cell = NULL
    if not _open(ks, slot, request, SORTED_SET, &key):
        return 0
    add_array(out, 0 if key.body == NULL else 2)
    if key.body == NULL:
        return 1
    _cells_between(&key, 0, 1, &cell)
    return _say_text(out, text_at(cell)) and _say_score(out, score_at(cell), resp) and _remove_between(ks, &key, 0, 1)
