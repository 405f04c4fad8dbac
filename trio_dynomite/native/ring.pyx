"""The slot and the replica set of a key, with every partitioner (`topology/partitioner.py`).

The frequent hashes of `topology/hashes.py` are compiled here. For the others, the core calls the partitioner.
"""

cimport cython
from libc.stdint cimport int8_t, uint8_t, uint16_t, uint32_t
from libc.string cimport memchr, memcpy

from trio_dynomite.native.buffers cimport add, release
from trio_dynomite.native.keys cimport HIDDEN_MARK, mark_size

cdef struct Range:
    uint32_t last
    int replica_set

cdef uint16_t[256] _crc
cdef uint32_t _MURMUR_M = 0x5BD1E995U
cdef uint32_t _FNV_32_INIT = 0x811C9DC5U, _FNV_32_PRIME = 0x1000193U
cdef uint32_t _FNV_64_INIT = 0x84222325U, _FNV_64_PRIME = 0x1B3U  # their low 32 bits


def _fill_crc() -> None:
    cdef int at, bit
    cdef uint32_t value
    for at in range(256):
        value = at << 8
        for bit in range(8):
            value = (value << 1) ^ 0x1021 if value & 0x8000 else value << 1
        _crc[at] = <uint16_t>value


_fill_crc()


cdef uint32_t _redis_crc16(const uint8_t* key, size_t size) noexcept nogil:
    cdef uint16_t crc = 0
    cdef size_t at
    for at in range(size):
        crc = <uint16_t>(crc << 8) ^ _crc[(crc >> 8) ^ key[at]]
    return crc


cdef uint32_t _murmur(const uint8_t* key, size_t size) noexcept nogil:
    cdef uint32_t value = (0xDEADBEEFU * <uint32_t>size) ^ <uint32_t>size, word
    while size >= 4:
        memcpy(&word, key, 4)
        word *= _MURMUR_M
        value = (value * _MURMUR_M) ^ ((word ^ (word >> 24)) * _MURMUR_M)
        key += 4
        size -= 4
    if size:
        word = 0
        memcpy(&word, key, size)
        value = (value ^ word) * _MURMUR_M
    value = (value ^ (value >> 13)) * _MURMUR_M
    return value ^ (value >> 15)


cdef uint32_t _one_at_a_time(const uint8_t* key, size_t size) noexcept nogil:
    cdef uint32_t value = 0
    cdef size_t at
    for at in range(size):
        value += <uint32_t><int8_t>key[at]
        value += value << 10
        value ^= value >> 6
    value += value << 3
    value ^= value >> 11
    return value + (value << 15)


cdef inline uint32_t _fnv1(const uint8_t* key, size_t size, uint32_t value, uint32_t prime) noexcept nogil:
    cdef size_t at
    for at in range(size):
        value = (value * prime) ^ key[at]
    return value


cdef inline uint32_t _fnv1a(const uint8_t* key, size_t size, uint32_t value, uint32_t prime) noexcept nogil:
    cdef size_t at
    for at in range(size):
        value = (value ^ key[at]) * prime
    return value


cdef uint32_t _fnv1_32(const uint8_t* key, size_t size) noexcept nogil:
    return _fnv1(key, size, _FNV_32_INIT, _FNV_32_PRIME)


cdef uint32_t _fnv1a_32(const uint8_t* key, size_t size) noexcept nogil:
    return _fnv1a(key, size, _FNV_32_INIT, _FNV_32_PRIME)


cdef uint32_t _fnv1_64(const uint8_t* key, size_t size) noexcept nogil:
    return _fnv1(key, size, _FNV_64_INIT, _FNV_64_PRIME)


cdef uint32_t _fnv1a_64(const uint8_t* key, size_t size) noexcept nogil:
    return _fnv1a(key, size, _FNV_64_INIT, _FNV_64_PRIME)


cdef Hash _hash_of(str partitioner):
    """Return the compiled hash of a partitioner, or NULL."""
    if partitioner == "slots":
        return _redis_crc16
    if partitioner == "murmur":
        return _murmur
    if partitioner == "one_at_a_time":
        return _one_at_a_time
    if partitioner == "fnv1_32":
        return _fnv1_32
    if partitioner == "fnv1a_32":
        return _fnv1a_32
    if partitioner == "fnv1_64":
        return _fnv1_64
    if partitioner == "fnv1a_64":
        return _fnv1a_64
    return NULL


@cython.final
cdef class Ring:
    """One ring. It never changes."""

    def __init__(self, partitioner, list bounds not None, list replica_sets not None) -> None:
        """`bounds` has the last position of each range, and `replica_sets` the index of its replica set."""
        cdef Range part
        cdef uint32_t slot, at = 0
        if not bounds or bounds[-1] != partitioner.ring_size - 1:
            raise ValueError("the ranges do not cover the ring")
        self.hash, self.position_of = _hash_of(partitioner.name), partitioner.position
        if partitioner.hash_tag:
            self.has_tags = True
            self.opening, self.closing = ord(partitioner.hash_tag[0]), ord(partitioner.hash_tag[1])
        self.mask = partitioner.ring_size - 1
        self.shift = (partitioner.ring_size // partitioner.slot_count).bit_length() - 1
        for last, replica_set in zip(bounds, replica_sets, strict=True):
            part = Range(last, replica_set)
            add(&self.ranges, &part, sizeof(Range))
        for slot in range(<uint32_t>partitioner.slot_count):
            while (<Range*>self.ranges.data)[at].last < slot << self.shift:
                at += 1
            add(&self.first_ranges, &at, sizeof(uint32_t))

    def __dealloc__(self) -> None:
        release(&self.ranges)
        release(&self.first_ranges)

    cdef int locate(self, const uint8_t* name, size_t size, Place* place) except -1:
        """Find the slot and the replica set of a name."""
        cdef uint32_t position
        cdef const uint8_t* start
        cdef const uint8_t* end
        cdef size_t marked
        cdef Range* part
        if self.hash == NULL:
            position = self.position_of(name[:size])
        else:
            if size and name[0] == 0xFF:
                marked = mark_size(name, size)
                if marked == HIDDEN_MARK:  # its key is a name, too
                    marked += mark_size(name + marked, size - marked)
                name += marked
                size -= marked
            start = <const uint8_t*>memchr(name, self.opening, size) if self.has_tags else NULL
            if start != NULL:
                start += 1
                end = <const uint8_t*>memchr(start, self.closing, size - (start - name))
                if end != NULL and end > start:
                    name, size = start, end - start
            position = self.hash(name, size)
        position &= self.mask
        place.slot = position >> self.shift
        part = <Range*>self.ranges.data + (<uint32_t*>self.first_ranges.data)[place.slot]
        while part.last < position:  # a token of a hash may cut a slot
            part += 1
        place.replica_set = part.replica_set
        return 0

    def place(self, bytes name not None) -> tuple[int, int]:
        """Return the slot of a name, and the index of its replica set."""
        cdef Place place
        self.locate(name, len(name), &place)
        return place.slot, place.replica_set

    def slot(self, bytes name not None) -> int:
        """Return the slot of a name."""
        cdef Place place
        self.locate(name, len(name), &place)
        return place.slot


def slot_function(partitioner):
    """Return the partitioner's `slot`, compiled."""
    return Ring(partitioner, [partitioner.ring_size - 1], [0]).slot
