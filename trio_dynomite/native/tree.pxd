"""A B+ tree that knows the rank of each item."""

from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t

from trio_dynomite.native.varints cimport Text

cdef struct Item:
    uint64_t key
    uint8_t* data  # begins with a text (`varints.pxd`), which orders items with equal keys

cdef struct Node:  # its items follow, and in an inner node the links to its children
    uint32_t count
    uint16_t room
    uint16_t height  # 0: a leaf

cdef struct Tree:
    Node* root  # NULL while it is empty
    size_t count

cdef struct Cursor:  # valid until the tree changes
    Tree* tree
    size_t rank
    Item* at
    Item* end

cdef uint8_t* find(Tree* tree, uint64_t key, Text name) noexcept nogil
cdef size_t rank_of(Tree* tree, uint64_t key, Text name) noexcept nogil
cdef int insert(Tree* tree, uint64_t key, uint8_t* data) except -1
cdef void exchange(Tree* tree, uint64_t key, uint8_t* data) noexcept nogil
cdef void remove(Tree* tree, uint64_t key, Text name) noexcept
cdef Item* next_item(Cursor* cursor) noexcept nogil
cdef void discard(Tree* tree, bint owns_data) noexcept


cdef inline Cursor cursor_at(Tree* tree, size_t rank) noexcept nogil:
    return Cursor(tree, rank, NULL, NULL)
