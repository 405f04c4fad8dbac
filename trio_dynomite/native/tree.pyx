"""A B+ tree that knows the rank of each item: the one structure behind large hashes, sets and sorted sets.

Items are ordered by a key of 64 bits, then by their names. Every operation costs O(log n) whatever the keys
are, so elements with chosen hashes cannot make it slow, and no write has to move all items. An inner node has
a copy of each child's first item, and the number of items below that child.
"""

from cpython.mem cimport PyMem_Free, PyMem_Malloc, PyMem_Realloc
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t
from libc.string cimport memmove

from trio_dynomite.native.varints cimport Text, compare_texts, text_at

cdef extern from *:
    void prefetch "__builtin_prefetch"(const void* address) noexcept nogil

cdef enum:
    WIDTH = 64
    HEIGHT_MAX = 24
    FREED_AT_ONCE = 20_000  # items; freeing more takes milliseconds

cdef struct Link:
    Node* child
    size_t count

cdef struct Path:  # from the root down to a leaf
    Node* nodes[HEIGHT_MAX]
    uint32_t places[HEIGHT_MAX]
    int leaf
    bint is_found

cdef struct Garbage:
    Garbage* next
    Node* root
    bint owns_data

cdef Garbage* _garbage = NULL
"""Large trees that were discarded, and are freed in steps."""


cdef inline Item* _items(Node* node) noexcept nogil:
    return <Item*>(node + 1)


cdef inline Link* _links(Node* node) noexcept nogil:
    return <Link*>(_items(node) + WIDTH)


cdef inline uint32_t _search(Node* node, uint64_t key, Text name, bint* is_found) noexcept nogil:
    """Return the index of the item in a leaf, or where it belongs; in an inner node, that of its child."""
    cdef Item* items = _items(node)
    cdef uint32_t low = 0, high = node.count, middle
    cdef int order
    if not node.height:  # a leaf is rarely in the cache, and each step would wait for another line of it
        for middle in range(0, node.count, 4):
            prefetch(items + middle)
    while low < high:
        middle = (low + high) >> 1
        if items[middle].key != key:
            order = -1 if items[middle].key < key else 1
        else:
            prefetch(items[middle].data + 64)
            order = compare_texts(text_at(items[middle].data), name)
            if not order:
                is_found[0] = True
                return middle
        if order < 0:
            low = middle + 1
        else:
            high = middle
    is_found[0] = False
    return low - 1 if node.height and low else low


cdef void _descend(Node* node, uint64_t key, Text name, Path* path) noexcept nogil:
    path.leaf = node.height
    cdef int depth
    for depth in range(path.leaf + 1):
        path.nodes[depth], path.places[depth] = node, _search(node, key, name, &path.is_found)
        if node.height:
            node = _links(node)[path.places[depth]].child


cdef uint8_t* find(Tree* tree, uint64_t key, Text name) noexcept nogil:
    """Return the data of an item, or NULL."""
    cdef Node* node = tree.root
    cdef bint is_found = False
    cdef uint32_t at
    while node != NULL:
        at = _search(node, key, name, &is_found)
        if is_found:
            return _items(node)[at].data
        node = _links(node)[at].child if node.height else NULL
    return NULL


cdef size_t rank_of(Tree* tree, uint64_t key, Text name) noexcept nogil:
    """Return how many items come before this key and name."""
    cdef Node* node = tree.root
    cdef bint is_found = False
    cdef size_t rank = 0
    cdef uint32_t at, before
    while node != NULL:
        at = _search(node, key, name, &is_found)
        if not node.height:
            return rank + at
        for before in range(at):
            rank += _links(node)[before].count
        node = _links(node)[at].child
    return 0


cdef Item* next_item(Cursor* cursor) noexcept nogil:
    """Return the item at the cursor and move on; NULL at the end."""
    cdef Node* node = cursor.tree.root
    cdef size_t rank = cursor.rank
    cdef Link* link
    if cursor.at == cursor.end:
        if rank >= cursor.tree.count:
            return NULL
        while node.height:
            link = _links(node)
            while rank >= link.count:
                rank -= link.count
                link += 1
            node = link.child
        cursor.at, cursor.end = _items(node) + rank, _items(node) + node.count
    cursor.rank += 1
    cursor.at += 1
    return cursor.at - 1


cdef Node* _new_node(uint16_t height, uint16_t room) except NULL:
    _free_garbage(2 * room)  # so that garbage goes faster than it can come
    cdef Node* node = <Node*>PyMem_Malloc(sizeof(Node) + room * (sizeof(Item) + (sizeof(Link) if height else 0)))
    if node == NULL:
        raise MemoryError
    node[0] = Node(0, room, height)
    return node


cdef inline void _move(Node* to, uint32_t at, Node* source, uint32_t start, uint32_t count) noexcept nogil:
    memmove(_items(to) + at, _items(source) + start, count * sizeof(Item))
    if to.height:
        memmove(_links(to) + at, _links(source) + start, count * sizeof(Link))


cdef int _split(Node* parent, uint32_t at, uint32_t kept) except -1:
    """Divide a full child of a node that has room. The child keeps its first `kept` items."""
    cdef Link* link = _links(parent) + at
    cdef Node* left = link.child
    cdef Node* right = _new_node(left.height, WIDTH)
    cdef size_t moved = 0
    cdef uint32_t place
    right.count, left.count = WIDTH - kept, kept
    _move(right, 0, left, kept, right.count)
    for place in range(right.count):
        moved += _links(right)[place].count if right.height else 1
    _move(parent, at + 2, parent, at + 1, parent.count - at - 1)
    parent.count += 1
    link.count -= moved
    link[1] = Link(right, moved)
    _items(parent)[at + 1] = _items(right)[0]
    return 0


cdef int _make_room(Tree* tree, Path* path) except -1:
    """Enlarge or divide one node above a full leaf. A failure leaves the tree as it was."""
    cdef int depth = path.leaf
    cdef Node* node = path.nodes[depth]
    if node.room < WIDTH:  # the only leaf of a small tree
        node = <Node*>PyMem_Realloc(node, sizeof(Node) + 2 * node.room * sizeof(Item))
        if node == NULL:
            raise MemoryError
        node.room *= 2
        tree.root = node
        return 0
    while depth and path.nodes[depth - 1].count == WIDTH:
        depth -= 1
    # Ascending keys, such as times, would leave every node half empty.
    cdef uint32_t kept = WIDTH * 7 // 8 if path.places[depth] >= WIDTH - 1 else WIDTH // 2
    if depth:
        return _split(path.nodes[depth - 1], path.places[depth - 1], kept)
    node = _new_node(tree.root.height + 1, WIDTH)
    node.count = 1
    _items(node)[0], _links(node)[0] = _items(tree.root)[0], Link(tree.root, tree.count)
    tree.root = node
    return _split(node, 0, kept)


cdef int insert(Tree* tree, uint64_t key, uint8_t* data) except -1:
    """Add an item that is not in the tree."""
    cdef Path path
    cdef Node* node
    cdef int depth
    if tree.root == NULL:
        tree.root = _new_node(0, 1)
    while True:
        _descend(tree.root, key, text_at(data), &path)
        node = path.nodes[path.leaf]
        if node.count < node.room:
            break
        _make_room(tree, &path)
    cdef uint32_t at = path.places[path.leaf]
    _move(node, at + 1, node, at, node.count - at)
    _items(node)[at] = Item(key, data)
    node.count += 1
    tree.count += 1
    for depth in reversed(range(path.leaf)):
        node, at = path.nodes[depth], path.places[depth]
        _links(node)[at].count += 1
        _items(node)[at] = _items(path.nodes[depth + 1])[0]
    return 0


cdef void exchange(Tree* tree, uint64_t key, uint8_t* data) noexcept nogil:
    """Replace the data of the item with the same key and name."""
    cdef Node* node = tree.root
    cdef bint is_found = False
    cdef uint32_t at
    while node != NULL:
        at = _search(node, key, text_at(data), &is_found)
        if is_found:
            _items(node)[at].data = data
        node = _links(node)[at].child if node.height else NULL


cdef void remove(Tree* tree, uint64_t key, Text name) noexcept:
    """Remove an item, if it is there. Its data is not freed."""
    cdef Path path
    cdef Node* node
    cdef int depth
    if tree.root == NULL:
        return
    _descend(tree.root, key, name, &path)
    if not path.is_found:
        return
    _close(path.nodes[path.leaf], path.places[path.leaf])
    tree.count -= 1
    for depth in reversed(range(path.leaf)):
        _links(path.nodes[depth])[path.places[depth]].count -= 1
        _mend(path.nodes[depth], path.places[depth])
    while tree.root != NULL and tree.root.count <= (tree.root.height > 0):
        node = tree.root
        tree.root = _links(node)[0].child if node.count else NULL
        PyMem_Free(node)


cdef inline void _close(Node* node, uint32_t at) noexcept nogil:
    node.count -= 1
    _move(node, at, node, at + 1, node.count - at)


cdef void _mend(Node* parent, uint32_t at) noexcept:
    """Update a node after its child has lost an item: drop an empty child, and join small neighbours."""
    cdef Link* links = _links(parent)
    cdef Node* child = links[at].child
    if not child.count:
        PyMem_Free(child)
        _close(parent, at)
        return
    _items(parent)[at] = _items(child)[0]
    if child.count > WIDTH // 4:
        return
    if at and links[at - 1].child.count + child.count <= WIDTH * 3 // 4:
        at -= 1
    elif at + 1 == parent.count or links[at + 1].child.count + child.count > WIDTH * 3 // 4:
        return
    cdef Node* left = links[at].child
    cdef Node* right = links[at + 1].child
    _move(left, left.count, right, 0, right.count)
    left.count += right.count
    links[at].count += links[at + 1].count
    PyMem_Free(right)
    _close(parent, at + 1)


cdef bint _free(Node* node, bint owns_data, Py_ssize_t* left) noexcept:
    """Free about `left` items from the end of a node. Return whether the node is gone."""
    if not node.height and not owns_data:
        left[0] -= 1
        node.count = 0
    while node.count:
        if left[0] <= 0:
            return False
        if not node.height:
            left[0] -= 1
            PyMem_Free(_items(node)[node.count - 1].data)
        elif not _free(_links(node)[node.count - 1].child, owns_data, left):
            return False
        node.count -= 1
    PyMem_Free(node)
    return True


cdef void discard(Tree* tree, bint owns_data) noexcept:
    """Empty a tree. A large one is freed later, by `free_garbage` and by new nodes."""
    global _garbage
    cdef Py_ssize_t left = tree.count + 1
    cdef Garbage* later = NULL
    if tree.count > FREED_AT_ONCE:
        later = <Garbage*>PyMem_Malloc(sizeof(Garbage))
    if later != NULL:
        later[0] = Garbage(_garbage, tree.root, owns_data)
        _garbage = later
    elif tree.root != NULL:
        _free(tree.root, owns_data, &left)
    tree[0] = Tree(NULL, 0)


cdef void _free_garbage(Py_ssize_t left) noexcept:
    global _garbage
    cdef Garbage* done
    while _garbage != NULL and _free(_garbage.root, _garbage.owns_data, &left):
        done, _garbage = _garbage, _garbage.next
        PyMem_Free(done)


def free_garbage() -> bool:
    """Free a part of the discarded trees, in a few milliseconds. Return whether any is left."""
    _free_garbage(2 * FREED_AT_ONCE)
    return _garbage != NULL
