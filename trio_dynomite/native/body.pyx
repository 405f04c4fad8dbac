"""The cells of one hash, set or sorted set, with their digest sum and their orders, and the merge of a cell.

The live cells of a small body are **packed** into one block: in the order in which they were added, or those of
a sorted set by score. Each is behind one byte for its size; a long cell has a block of its own, and a 0 and its
address there. A body that grows moves its cells into trees (`tree.pyx`): one by place, and for scores or expiry
times a second one. Tombstones always have a tree of their own, so that no read passes them.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from cpython.mem cimport PyMem_Calloc, PyMem_Free, PyMem_Malloc, PyMem_Realloc
from cpython.object cimport PyObject
from cpython.ref cimport Py_INCREF, Py_XDECREF
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp, memcpy, memmove

from trio_dynomite.data.buckets import BUCKET_MAX
from trio_dynomite.data.cells import ORDERED_FROM, PARTS_FROM

from trio_dynomite.native.cell cimport (
    BYTES, INTEGER, NOTHING, TALLY_SIZE, Cell, Tally, decode, digest_of, encode, encoded_size, is_before, is_same,
    score_at, score_of, sortable, tally_of,
)
from trio_dynomite.native.keys cimport weight_of
from trio_dynomite.native.records cimport Stamp, Sum, minus, plus, sum_of, times
from trio_dynomite.native.tree cimport (
    Cursor, Item, Tree, cursor_at, discard, exchange, find, insert, next_item, rank_of, remove,
)
from trio_dynomite.native.varints cimport Text, bytes_of, compare_texts, text_at

cdef enum:
    INLINE_MAX = 255
    OBJECT_SIZE = 96
    ITEM_SIZE = 22  # of an item in a tree whose nodes are filled as usual
    BLOCK_SIZE = 8  # what the allocator adds to a block, on average

# Up to these sizes, Python's bodies list their elements in the same order.
cdef size_t PACKED_MAX = BUCKET_MAX, PACKED_SCORES_MAX = ORDERED_FROM
cdef size_t DIVIDED_FROM = PARTS_FROM


cdef class Body:
    """The memory of a body. `cells.NativeCells` adds the methods for Python."""

    def __dealloc__(self) -> None:
        cdef uint8_t* slot = self.packed
        cdef uint32_t _
        if self.trees != NULL:
            for _ in range(self.packed_count):
                if not slot[0]:
                    PyMem_Free(_cell_in(slot))
                slot += _slot_size(slot)
            discard(&self.trees.scores, False)
            discard(&self.trees.dates, False)
            discard(&self.trees.live, True)
            discard(&self.trees.dead, True)
            PyMem_Free(self.trees.parts)
            PyMem_Free(self.trees)
        PyMem_Free(self.packed)
        Py_XDECREF(self.notes)


@cython.final
@cython.no_gc
cdef class Notes:
    """The version of a body that a storage server has, and what has changed since."""


cdef int begin_notes(Body body, bytes head, tuple record) except -1:
    """Note the changes from now on: the server has the body's record under this head."""
    cdef Notes notes = Notes.__new__(Notes) if body.notes == NULL else <Notes>body.notes
    notes.head, notes.elements = head, None
    notes.had_value, notes.had_expiry = record[1] is not None, record[3] != 0
    if body.notes == NULL:
        Py_INCREF(notes)
        body.notes = <PyObject*>notes
    return 0


cdef inline int _note(Body body, Text element) except -1:
    if body.notes != NULL:
        if (<Notes>body.notes).elements is None:
            (<Notes>body.notes).elements = set()
        (<Notes>body.notes).elements.add(bytes_of(element))
    return 0


cdef PyObject* _newest_pin = NULL
"""The first in a list of all pins, which does not keep them alive."""


@cython.final
@cython.no_gc
cdef class Pin:
    """Some live cells of a large body as they are now. While it exists, the body overwrites no cell, and gives
    its newest pin those that it would free."""

    cdef readonly bytes addresses
    cdef Body body
    cdef PyObject* older  # the next in the list of all pins
    cdef Pin newer  # of the same body; it has cells that this one may read
    cdef uint8_t** kept
    cdef size_t kept_count, kept_room

    def __cinit__(self, Body body not None, size_t start, size_t stop) -> None:
        """Pin the cells of ranks start..stop-1; those of a sorted set by score."""
        global _newest_pin
        if not is_large(body) or not start <= stop <= live_count(body):
            raise ValueError("these cells cannot be pinned")
        self.addresses = PyBytes_FromStringAndSize(NULL, (stop - start) * sizeof(uint8_t*))
        cdef uint8_t** addresses = <uint8_t**>PyBytes_AS_STRING(self.addresses)
        cdef Walk walk = walk_from(body, start, body.type == SORTED_SET)
        cdef size_t at
        for at in range(stop - start):
            addresses[at] = next_item(&walk.cursor).data
        if _pin_of(body) != NULL:
            (<Pin>_pin_of(body)).newer = self
        self.body, self.older, _newest_pin = body, _newest_pin, <PyObject*>self

    def __dealloc__(self) -> None:
        cdef PyObject** link = &_newest_pin
        cdef size_t at
        while link[0] != NULL and link[0] != <PyObject*>self:
            link = &(<Pin>link[0]).older
        if link[0] != NULL:
            link[0] = self.older
        for at in range(self.kept_count):
            PyMem_Free(self.kept[at])
        PyMem_Free(self.kept)

    cdef void keep(self, uint8_t* data) noexcept:
        """Free a cell with this pin. Without the memory to note that, it is never freed."""
        cdef void* kept
        if self.kept_count == self.kept_room:
            kept = PyMem_Realloc(self.kept, (2 * self.kept_room + 64) * sizeof(uint8_t*))
            if kept == NULL:
                return
            self.kept, self.kept_room = <uint8_t**>kept, 2 * self.kept_room + 64
        self.kept[self.kept_count] = data
        self.kept_count += 1


cdef inline PyObject* _pin_of(Body body) noexcept:
    """Return the newest pin of a body, or NULL."""
    cdef PyObject* pin = _newest_pin
    while pin != NULL and (<Pin>pin).body is not body:
        pin = (<Pin>pin).older
    return pin


cdef size_t size_of(Body body) noexcept:
    """Return about the bytes of a body, without its tombstones."""
    cdef Trees* trees = body.trees
    cdef size_t size = OBJECT_SIZE + body.packed_size
    if trees == NULL:
        return size
    size += sizeof(Trees) + trees.loose_size - trees.dead_size
    return size + ITEM_SIZE * (trees.live.count + trees.scores.count + trees.dates.count)


cdef Trees* _trees_of(Body body) except NULL:
    if body.trees == NULL:
        body.trees = <Trees*>PyMem_Calloc(1, sizeof(Trees))
        if body.trees == NULL:
            raise MemoryError
    return body.trees


cdef uint8_t* _allocate(Body body, Cell* cell, size_t size) except NULL:
    """Return a block for one cell."""
    cdef Trees* trees = _trees_of(body)
    cdef uint8_t* data = <uint8_t*>PyMem_Malloc(size)
    if data == NULL:
        raise MemoryError
    trees.loose_size += size + BLOCK_SIZE
    trees.dead_size += size + BLOCK_SIZE if cell.type == NOTHING else 0
    return data


cdef inline void _release(Body body, uint8_t* data, Cell* cell, size_t size) noexcept:
    body.trees.loose_size -= size + BLOCK_SIZE
    body.trees.dead_size -= size + BLOCK_SIZE if cell.type == NOTHING else 0
    cdef PyObject* pin = _pin_of(body)
    if pin == NULL:
        PyMem_Free(data)
    else:
        (<Pin>pin).keep(data)


# Reading

cdef inline size_t _slot_size(uint8_t* slot) noexcept:
    return 1 + (slot[0] if slot[0] else sizeof(uint8_t*))


cdef inline uint8_t* _cell_in(uint8_t* slot) noexcept:
    cdef uint8_t* data = slot + 1
    if not slot[0]:
        memcpy(&data, slot + 1, sizeof(uint8_t*))
    return data


cdef uint8_t* _find_slot(Body body, Text element) noexcept:
    cdef uint8_t* slot = body.packed
    cdef Text name
    cdef uint32_t _
    cdef size_t last = element.size - 1
    for _ in range(body.packed_count):
        name = text_at(_cell_in(slot))
        if name.size == element.size and (
            not name.size or (name.data[last] == element.data[last] and not memcmp(name.data, element.data, last))
        ):
            return slot
        slot += _slot_size(slot)
    return NULL


cdef uint8_t* find_live(Body body, Text element) noexcept:
    """Return the encoded cell of an element that has a value, or NULL."""
    if is_large(body):
        return find(&body.trees.live, place_of(weight_of(element.data, element.size)), element)
    cdef uint8_t* slot = _find_slot(body, element)
    return NULL if slot == NULL else _cell_in(slot)


cdef Spot locate(Body body, Text element) noexcept:
    """Find the cell of an element, which may be a tombstone."""
    cdef Spot spot = Spot(NULL, _find_slot(body, element), weight_of(element.data, element.size))
    if spot.slot != NULL:
        spot.data = _cell_in(spot.slot)
    elif body.trees != NULL:
        spot.data = find(&body.trees.live, place_of(spot.hashed), element)
        if spot.data == NULL:
            spot.data = find(&body.trees.dead, place_of(spot.hashed), element)
    return spot


cdef size_t _offset_of(Body body, uint64_t key, Text member, size_t* rank) noexcept:
    """Return where a member with a sortable score belongs among the packed ones."""
    cdef size_t at = 0
    cdef uint64_t its
    cdef uint8_t* data
    rank[0] = 0
    while at < body.packed_size:
        data = _cell_in(body.packed + at)
        its = sortable(score_at(data))
        if its > key or (its == key and compare_texts(text_at(data), member) >= 0):
            break
        at += _slot_size(body.packed + at)
        rank[0] += 1
    return at


cdef size_t count_below(Body body, double score, Text member) noexcept:
    """Return how many members of a sorted set come before (score, member)."""
    cdef size_t rank = 0
    if is_large(body):
        return rank_of(&body.trees.scores, sortable(score), member)
    _offset_of(body, sortable(score), member, &rank)
    return rank


cdef Walk walk_from(Body body, size_t rank, bint by_score) noexcept:
    """Begin to read the live cells at a rank."""
    cdef Walk walk = Walk(NULL, NULL, cursor_at(NULL, rank))
    cdef size_t _
    if is_large(body):
        walk.cursor.tree = &body.trees.scores if by_score else &body.trees.live
    elif rank < body.packed_count:
        walk.slot, walk.end = body.packed, body.packed + body.packed_size
        for _ in range(rank):
            walk.slot += _slot_size(walk.slot)
    return walk


cdef uint8_t* next_cell(Walk* walk) noexcept:
    """Return the next encoded cell, or NULL."""
    cdef uint8_t* slot = walk.slot
    cdef Item* item
    if slot != walk.end:
        walk.slot += _slot_size(slot)
        return _cell_in(slot)
    item = NULL if walk.cursor.tree == NULL else next_item(&walk.cursor)
    return NULL if item == NULL else item.data


# Writing

cdef int _splice(Body body, size_t at, size_t removed, const uint8_t* added, size_t size) except -1:
    """Replace some of the packed bytes. Only growing can fail."""
    cdef size_t whole = body.packed_size - removed + size
    cdef void* data
    if size > removed:
        data = PyMem_Realloc(body.packed, whole)
        if data == NULL:
            raise MemoryError
        body.packed = <uint8_t*>data
    if size != removed:
        memmove(body.packed + at + size, body.packed + at + removed, body.packed_size - at - removed)
    if size:
        memcpy(body.packed + at, added, size)
    if size < removed:
        data = PyMem_Realloc(body.packed, whole)
        if data != NULL:
            body.packed = <uint8_t*>data
    body.packed_size = <uint32_t>whole
    return 0


cdef inline uint64_t _date_key(int64_t expires_ms) noexcept:
    return <uint64_t>expires_ms ^ <uint64_t>1 << 63


cdef int _add_to_orders(Body body, uint8_t* data, int64_t expires_ms) except -1:
    if body.type == SORTED_SET:
        insert(&body.trees.scores, sortable(score_at(data)), data)
    elif expires_ms:
        insert(&body.trees.dates, _date_key(expires_ms), data)
    return 0


cdef void _remove_from_orders(Body body, Cell* cell) noexcept:
    if body.type == SORTED_SET:
        remove(&body.trees.scores, sortable(score_of(cell)), cell.element)
    elif cell.expires_ms:
        remove(&body.trees.dates, _date_key(cell.expires_ms), cell.element)


cdef int _unpack(Body body) except -1:
    """Move the packed cells into trees. A failure leaves the body as it was."""
    cdef Body large = Body()
    cdef Trees* trees = _trees_of(body)
    cdef Walk walk = walk_from(body, 0, False)
    cdef uint8_t* data
    cdef Cell cell
    cdef uint32_t _
    large.type, large.base_clock, large.base_node = body.type, body.base_clock, body.base_node
    for _ in range(body.packed_count):
        decode(next_cell(&walk), &cell, base_of(body))
        _put_loose(large, Spot(NULL, NULL, weight_of(cell.element.data, cell.element.size)), NULL, 0, &cell)
    while body.packed_count:
        data = _cell_in(body.packed)
        _take_out(body, Spot(data, body.packed, 0), &cell, decode(data, &cell, base_of(body)))
    trees.live, trees.scores, trees.dates = large.trees.live, large.trees.scores, large.trees.dates
    trees.loose_size += large.trees.loose_size
    large.trees.live = large.trees.scores = large.trees.dates = Tree(NULL, 0)
    return 0


cdef int _take_out(Body body, Spot spot, Cell* old, size_t size) except -1:
    """Remove a cell from where it is, and free it."""
    if spot.slot != NULL:
        if not spot.slot[0]:
            _release(body, spot.data, old, size)
        body.packed_count -= 1
        return _splice(body, spot.slot - body.packed, _slot_size(spot.slot), NULL, 0)
    if old.type == NOTHING:
        remove(&body.trees.dead, place_of(spot.hashed), old.element)
    else:
        _remove_from_orders(body, old)
        remove(&body.trees.live, place_of(spot.hashed), old.element)
    _release(body, spot.data, old, size)
    return 0


cdef int _put_packed(Body body, Spot spot, Cell* old, size_t old_size, Cell* new) except -1:
    """Put a live cell into a small body. `new` may point into `old`."""
    cdef uint8_t[INLINE_MAX + 1] slot
    cdef size_t size = encoded_size(new, base_of(body)), rank = 0
    cdef size_t at = body.packed_size, old_at = 0, old_slot_size = 0
    cdef uint8_t* data = &slot[1]
    cdef bint was_loose = False
    slot[0] = size if size <= INLINE_MAX else 0
    if not slot[0]:
        data = _allocate(body, new, size)
        memcpy(&slot[1], &data, sizeof(uint8_t*))
    encode(data, new, base_of(body))
    if spot.slot != NULL:
        at = old_at = spot.slot - body.packed
        old_slot_size, was_loose = _slot_size(spot.slot), not spot.slot[0]
    if body.type == SORTED_SET:
        at = _offset_of(body, sortable(score_of(new)), new.element, &rank)
    if spot.slot != NULL and old_at <= at <= old_at + old_slot_size:
        _splice(body, old_at, old_slot_size, slot, _slot_size(slot))
    else:
        _splice(body, at, 0, slot, _slot_size(slot))
        if spot.slot != NULL:
            _splice(body, old_at + (_slot_size(slot) if at < old_at else 0), old_slot_size, NULL, 0)
    if was_loose:
        _release(body, spot.data, old, old_size)
    elif spot.slot == NULL:
        body.packed_count += 1
        if old != NULL:
            _take_out(body, spot, old, old_size)
    return 0


cdef int _put_loose(Body body, Spot spot, Cell* old, size_t old_size, Cell* new) except -1:
    """Put a tombstone into a body, or a live cell into a large one. `new` may point into `old`."""
    cdef size_t size = encoded_size(new, base_of(body))
    cdef uint8_t* data = _allocate(body, new, size)
    cdef Tree* home = &body.trees.dead if new.type == NOTHING else &body.trees.live
    encode(data, new, base_of(body))
    if old == NULL or (old.type == NOTHING) != (new.type == NOTHING):
        insert(home, place_of(spot.hashed), data)
        if old != NULL:
            _take_out(body, spot, old, old_size)
    else:
        if old.type != NOTHING:
            _remove_from_orders(body, old)
        if size == old_size and _pin_of(body) == NULL:  # saves the second search
            memcpy(spot.data, data, size)
            data, spot.data = spot.data, data
        else:
            exchange(home, place_of(spot.hashed), data)
        _release(body, spot.data, old, old_size)
    return 0 if new.type == NOTHING else _add_to_orders(body, data, new.expires_ms)


cdef inline void _add_term(Body body, uint64_t hashed, Sum change) noexcept:
    cdef Sum term = times(change, hashed)
    cdef Sum* part
    body.total = plus(body.total, term)
    if body.trees != NULL and body.trees.parts != NULL:
        part = body.trees.parts + (place_of(hashed) >> PLACE_BITS - PART_BITS)
        part[0] = plus(part[0], term)


cdef inline int64_t _due_of(Body body, Cell* cell) noexcept:
    return 0 if cell == NULL or cell.type == NOTHING or body.type == SORTED_SET else cell.expires_ms


cdef void _update_due(Body body, int64_t old_ms, int64_t new_ms) noexcept:
    """Update the earliest expiry time after that of one field has changed; 0: none."""
    cdef Trees* trees = body.trees
    cdef Cursor cursor = cursor_at(&trees.dates, 0)
    cdef Item* first = next_item(&cursor)
    cdef Walk walk = walk_from(body, 0, False)
    cdef Cell cell
    cdef uint32_t _
    if is_large(body):
        trees.due_ms = 0 if first == NULL else <int64_t>_date_key(<int64_t>first.key)
    elif new_ms and (not trees.due_ms or new_ms <= trees.due_ms):
        trees.due_ms = new_ms
    elif old_ms == trees.due_ms:
        trees.due_ms = 0
        for _ in range(body.packed_count):
            decode(next_cell(&walk), &cell, base_of(body))
            if cell.expires_ms and (not trees.due_ms or cell.expires_ms < trees.due_ms):
                trees.due_ms = cell.expires_ms


cdef int replace(Body body, Spot spot, Cell* new) except -1:
    """Set the cell of the element at `spot`, as `Cells.replace` does. `new` may point into the old cell."""
    cdef Cell known
    cdef Cell* old = NULL
    cdef size_t old_size = 0
    cdef Sum change = digest_of(new)
    _note(body, new.element)
    if spot.data != NULL:
        old, old_size = &known, decode(spot.data, &known, base_of(body))
        change = minus(change, digest_of(old))
    elif not live_count(body) and not dead_count(body):
        body.base_clock, body.base_node = new.stamp.clock, new.stamp.node
    cdef int64_t old_ms = _due_of(body, old), new_ms = _due_of(body, new)
    if new_ms:
        _trees_of(body)
    if new.type != NOTHING and spot.slot == NULL:
        if body.packed_count >= (PACKED_SCORES_MAX if body.type == SORTED_SET else PACKED_MAX):
            _unpack(body)
    if new.type == NOTHING or is_large(body):
        _put_loose(body, spot, old, old_size, new)
    else:
        _put_packed(body, spot, old, old_size, new)
    _add_term(body, spot.hashed, change)
    if old_ms != new_ms:
        _update_due(body, old_ms, new_ms)
    if body.trees != NULL and body.trees.parts == NULL and live_count(body) + dead_count(body) > DIVIDED_FROM:
        body.trees.parts = <Sum*>PyMem_Calloc(1 << PART_BITS, sizeof(Sum))
        recount(body)
    return 0


cdef int forget(Body body, Spot spot) except -1:
    """Remove the cell at `spot` without a tombstone."""
    cdef Cell old
    cdef size_t size = decode(spot.data, &old, base_of(body))
    cdef int64_t old_ms = _due_of(body, &old)
    _note(body, old.element)
    _add_term(body, spot.hashed, minus(sum_of(0), digest_of(&old)))
    _take_out(body, spot, &old, size)
    if old_ms:
        _update_due(body, old_ms, 0)
    if body.trees != NULL and not (body.trees.loose_size or body.trees.due_ms):
        PyMem_Free(body.trees.parts)
        PyMem_Free(body.trees)
        body.trees = NULL
    return 0


cdef bint recount(Body body) except -1:
    """Compute the sum and its parts from the cells. Return whether the sum was right."""
    cdef Sum before = body.total
    cdef Walk walk = walk_from(body, 0, False)
    cdef int at
    body.total = sum_of(0)
    for at in range(1 << PART_BITS if body.trees != NULL and body.trees.parts != NULL else 0):
        body.trees.parts[at] = sum_of(0)
    _add_terms(body, &walk)
    if body.trees != NULL:
        walk = Walk(NULL, NULL, cursor_at(&body.trees.dead, 0))
        _add_terms(body, &walk)
    return not memcmp(&before, &body.total, sizeof(Sum))


cdef void _add_terms(Body body, Walk* walk) noexcept:
    cdef Cell cell
    cdef uint8_t* data = next_cell(walk)
    while data != NULL:
        decode(data, &cell, base_of(body))
        _add_term(body, weight_of(cell.element.data, cell.element.size), digest_of(&cell))
        data = next_cell(walk)


# Merging, for commands and replicas

cdef int merge_cell(Body body, Cell* new) except -1:
    """Merge the cell of a write or a removal, as `_put` in `data/elements.py` does."""
    cdef Spot spot = locate(body, new.element)
    cdef Cell old, merged = new[0]
    if spot.data != NULL:
        decode(spot.data, &old, base_of(body))
        if not is_before(old.stamp, new.stamp):
            return 0
        if is_before(new.stamp, old.expiry):
            merged.expiry, merged.expires_ms = old.expiry, old.expires_ms
    return replace(body, spot, &merged)


cdef int merge_tally(Body body, Spot spot, Cell* cell, Stamp origin, int64_t sequence, int64_t total) except -1:
    """Merge an origin's running total into `cell`, the one at `spot` or a tombstone, as `counted` in
    `data/elements.py` does."""
    cdef Tally tally = Tally(sequence, total, origin.clock, origin.node), known
    cdef size_t at = 0, after
    while at < cell.tally_count and is_before(Stamp(tally_of(cell, at).clock, tally_of(cell, at).node), origin):
        at += 1
    after = at
    if at < cell.tally_count:
        known = tally_of(cell, at)
        if is_same(Stamp(known.clock, known.node), origin):
            after += 1
            if known.sequence >= sequence:
                tally = known
    cdef Cell new = cell[0]
    new.tally_count = at + 1 + cell.tally_count - after
    cdef uint8_t* tallies = <uint8_t*>PyMem_Malloc(new.tally_count * TALLY_SIZE)
    if tallies == NULL:
        raise MemoryError
    memcpy(tallies + at * TALLY_SIZE, &tally, TALLY_SIZE)
    if cell.tallies != NULL:
        memcpy(tallies, cell.tallies, at * TALLY_SIZE)
        memcpy(
            tallies + (at + 1) * TALLY_SIZE, cell.tallies + after * TALLY_SIZE, (cell.tally_count - after) * TALLY_SIZE
        )
    new.tallies = tallies
    if new.type == NOTHING:
        new.type = INTEGER if body.type == SORTED_SET else BYTES
    try:
        return replace(body, spot, &new)
    finally:
        PyMem_Free(tallies)
