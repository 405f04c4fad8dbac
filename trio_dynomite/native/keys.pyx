"""Functions of a name's bytes: its database, and its weight in the digest sum of its slot (XXH3 with 64 bits,
https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md).

For long keys, the weight is computed by the package that the Python code uses.
"""

from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

import xxhash

cdef extern from *:
    """
    static inline unsigned long long folded_product(unsigned long long a, unsigned long long b) {
        unsigned __int128 product = (unsigned __int128)a * b;
        return (unsigned long long)product ^ (unsigned long long)(product >> 64);
    }
    """
    uint64_t folded_product(uint64_t a, uint64_t b) noexcept nogil
    uint64_t swapped "__builtin_bswap64"(uint64_t value) noexcept nogil

_long = xxhash.xxh3_64_intdigest

cdef bytes _secret_bytes = bytes.fromhex(
    "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221"
    "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8a8"
    "fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364"
)
cdef const uint8_t* _secret = _secret_bytes
"""The part of XXH3's default secret that keys of up to 128 bytes need."""

cdef uint64_t _PRIME_32_2 = 0x85EBCA77
cdef uint64_t _PRIME_32_3 = 0xC2B2AE3D
cdef uint64_t _PRIME_64_1 = 0x9E3779B185EBCA87
cdef uint64_t _PRIME_64_2 = 0xC2B2AE3D27D4EB4F
cdef uint64_t _PRIME_64_3 = 0x165667B19E3779F9
cdef uint64_t _PRIME_MX1 = 0x165667919E3779F9
cdef uint64_t _PRIME_MX2 = 0x9FB21C651E98DF25


cdef size_t mark_size(const uint8_t* name, size_t size) noexcept nogil:
    """Return the length of the database's prefix in a name (`data/databases.py`), or 0 if it has none."""
    cdef size_t at = 4
    if size < 6 or name[0] != 0xFF or name[1] != c"{" or name[2] != c"d" or name[3] != c"b":
        return 0
    while at < size and at < 14 and c"0" <= name[at] <= c"9":
        at += 1
    if at == 4 or at == size or name[at] != c"}" or (name[4] == c"0" and at > 5):
        return 0
    return at + 1


cdef inline uint64_t _at(const uint8_t* data) noexcept nogil:
    cdef uint64_t value
    memcpy(&value, data, 8)
    return value


cdef inline uint64_t _short_at(const uint8_t* data) noexcept nogil:
    cdef uint32_t value
    memcpy(&value, data, 4)
    return value


cdef inline uint64_t _turned(uint64_t value, int bits) noexcept nogil:
    return (value << bits) | (value >> (64 - bits))


cdef inline uint64_t _mixed(const uint8_t* data, int at) noexcept nogil:
    """Combine 16 bytes of data with the secret."""
    return folded_product(_at(data) ^ _at(_secret + at), _at(data + 8) ^ _at(_secret + at + 8))


cdef inline uint64_t _spread(uint64_t value) noexcept nogil:
    value ^= value >> 37
    value *= _PRIME_MX1
    return value ^ (value >> 32)


cdef inline uint64_t _spread_more(uint64_t value) noexcept nogil:
    value ^= value >> 33
    value *= _PRIME_64_2
    value ^= value >> 29
    value *= _PRIME_64_3
    return value ^ (value >> 32)


cdef uint64_t weight_of(const uint8_t* key, size_t size) noexcept:
    cdef uint64_t low, high, value
    if size > 128:
        return <uint64_t>_long(key[:size])
    if size > 16:
        value = size * _PRIME_64_1
        if size > 32:
            if size > 64:
                if size > 96:
                    value += _mixed(key + 48, 96) + _mixed(key + size - 64, 112)
                value += _mixed(key + 32, 64) + _mixed(key + size - 48, 80)
            value += _mixed(key + 16, 32) + _mixed(key + size - 32, 48)
        value += _mixed(key, 0) + _mixed(key + size - 16, 16)
        return _spread(value)
    if size > 8:
        low = _at(key) ^ _at(_secret + 24) ^ _at(_secret + 32)
        high = _at(key + size - 8) ^ _at(_secret + 40) ^ _at(_secret + 48)
        return _spread(size + swapped(low) + high + folded_product(low, high))
    if size >= 4:
        value = _short_at(key + size - 4) + (_short_at(key) << 32)
        value ^= _at(_secret + 8) ^ _at(_secret + 16)
        value ^= _turned(value, 49) ^ _turned(value, 24)
        value *= _PRIME_MX2
        value ^= (value >> 35) + size
        value *= _PRIME_MX2
        return value ^ (value >> 28)
    if size:
        value = (<uint64_t>key[0] << 16) | (<uint64_t>key[size >> 1] << 24) | key[size - 1] | (size << 8)
        return _spread_more(value ^ _short_at(_secret) ^ _short_at(_secret + 4))
    return _spread_more(_at(_secret + 56) ^ _at(_secret + 64))


def weight(key: bytes) -> int:
    """Return the factor of a key's digest in the sum of its slot."""
    return weight_of(key, len(key))
