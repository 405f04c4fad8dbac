"""The effects of a turn, encoded for peers while commands run.

Python code uses them like a flat list of effects (`data/effect.py`). It adds values
with `extend`. Reading values decodes all of them.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

import msgspec

from trio_dynomite.data.effect import EXPIRE as _EXPIRE
from trio_dynomite.data.effect import PUT as _PUT

from trio_dynomite.native.buffers cimport (
    Buffer, Packed, View, add, pack_array, pack_bytes, pack_signed, pack_unsigned, read_array, read_unsigned,
    release, skip,
)
from trio_dynomite.native.packed cimport PackedList

cdef int PUT = _PUT, EXPIRE = _EXPIRE
cdef object _decode = msgspec.msgpack.Decoder().decode


@cython.final
cdef class Effects(PackedList):
    """A flat list of effects with six values each."""

    cdef int head(self, int kind, int slot, const uint8_t* key, size_t key_size, uint64_t clock) except -1:
        """Add the first four values of an effect; the payload and the expiry time must follow."""
        self._values = None
        self.last_clock = clock
        self.newest_clock = max(clock, self.newest_clock)
        pack_unsigned(&self.buffer, kind)
        pack_unsigned(&self.buffer, slot)
        pack_bytes(&self.buffer, key, key_size)
        pack_unsigned(&self.buffer, clock)
        self.count += 6
        return 0

    cdef int put(
        self, int slot, const uint8_t* key, size_t key_size, uint64_t clock,
        const uint8_t* value, size_t value_size, int64_t expires_ms
    ) except -1:
        """Add the effect of setting a key, or of deleting it if `value` is NULL."""
        self.head(PUT, slot, key, key_size, clock)
        if value == NULL:
            add(&self.buffer, b"\xc0", 1)
        else:
            pack_bytes(&self.buffer, value, value_size)
        return pack_signed(&self.buffer, expires_ms)

    cdef int expire(
        self, int slot, const uint8_t* key, size_t key_size, uint64_t clock, int64_t expires_ms
    ) except -1:
        """Add the effect of changing a key's expiry time."""
        self.head(EXPIRE, slot, key, key_size, clock)
        add(&self.buffer, b"\xc0", 1)
        return pack_signed(&self.buffer, expires_ms)

    def append(self, value) -> None:
        """Add one value. The fourth value of each effect is its clock."""
        if self.count % 6 == 3:
            self.last_clock = value
            self.newest_clock = max(self.last_clock, self.newest_clock)
        PackedList.append(self, value)

    def cut(self, uint32_t count) -> None:
        """Keep only the first `count` values."""
        cdef Packed data = Packed(self.buffer.data, self.buffer.data + self.buffer.size)
        cdef uint32_t at
        for at in range(min(count, self.count)):
            skip(&data)
        self._values = None
        self.buffer.size, self.count = data.at - self.buffer.data, min(count, self.count)

    def are_all_puts(self) -> bool:
        """Whether each effect replaces or deletes a string."""
        cdef Packed data = Packed(self.buffer.data, self.buffer.data + self.buffer.size)
        cdef Encoded effect
        while read_effect(&data, &effect):
            if effect.kind != <uint64_t>PUT:
                return False
        return True

    def keys(self, uint32_t first=0) -> list[bytes]:
        """Return the key of each effect from an index on, without decoding any payload."""
        cdef Packed data = Packed(self.buffer.data, self.buffer.data + self.buffer.size)
        cdef Encoded effect
        cdef list keys = []
        cdef uint32_t count = 0
        while read_effect(&data, &effect):
            if count >= first:
                keys.append(effect.key.data[:effect.key.size])
            count += 1
        return keys if 6 * count == self.count else self.values()[6 * first + 2::6]

    def first_effect(self) -> list:
        """Return the kind, slot and key of the first effect. Its payload may be long, so it is not copied."""
        cdef Packed data = Packed(self.buffer.data, self.buffer.data + self.buffer.size)
        cdef int at
        for at in range(3):
            skip(&data)
        return _decode(b"\x93" + self.buffer.data[:data.at - self.buffer.data])

    def body(self, uint64_t origin) -> bytes:
        """Return the body of an EFFECTS frame: the origin, and the list."""
        cdef Buffer head = Buffer(NULL, 0, 0)
        cdef bytes whole
        try:
            pack_array(&head, 2)
            pack_unsigned(&head, origin)
            pack_array(&head, self.count)
            whole = PyBytes_FromStringAndSize(NULL, head.size + self.buffer.size)
            memcpy(PyBytes_AS_STRING(whole), head.data, head.size)
            if self.buffer.size:  # memcpy must not get NULL, even if the size is 0
                memcpy(PyBytes_AS_STRING(whole) + head.size, self.buffer.data, self.buffer.size)
            return whole
        finally:
            release(&head)


cpdef tuple read_effects(object body):
    """Decode the origin and the effects in the body of a frame. Raises ValueError if it is malformed."""
    cdef View view = View(body)
    cdef Packed data = view.data
    cdef uint64_t origin = 0
    cdef Effects effects = effects_in(&data, &origin)
    return origin, effects


cdef Effects effects_in(Packed* data, uint64_t* origin):
    """The same, for the core."""
    cdef uint32_t size = 0, count = 0, at
    cdef Encoded effect
    if not (read_array(data, &size) and size >= 2 and read_unsigned(data, origin)):
        raise ValueError("no origin")
    if not read_array(data, &count):
        raise ValueError("no effects")
    if count % 6:
        raise ValueError(f"{count} values of effects, which have 6 each")
    cdef const uint8_t* start = data.at
    cdef Effects effects = Effects.__new__(Effects)
    for at in range(count // 6):
        if not read_effect(data, &effect):
            raise ValueError(f"effect {at} of {count // 6} is none")
        effects.last_clock, effects.newest_clock = effect.clock, max(effect.clock, effects.newest_clock)
    effects.take(start, data.at - start, count)
    return effects
