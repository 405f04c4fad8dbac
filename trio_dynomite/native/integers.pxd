"""Python's integers of up to 128 bits, such as timestamps and the ids of streams. Shifts would make several objects."""

from libc.stdint cimport uint64_t

cdef extern from *:
    """
    #ifndef WIDE_INTEGERS
    #define WIDE_INTEGERS
    static inline PyObject* int_of_halves(uint64_t high, uint64_t low) {
        unsigned __int128 all = (unsigned __int128)high << 64 | low;
        return _PyLong_FromByteArray((unsigned char*)&all, sizeof all, PY_LITTLE_ENDIAN, 0);
    }

    static inline int halves_of_int(PyObject* number, uint64_t* high, uint64_t* low) {
        unsigned __int128 all = 0;
        if (!PyLong_Check(number)) {
            PyErr_SetString(PyExc_TypeError, "an integer is required");
            return -1;
        }
    #if PY_VERSION_HEX >= 0x030D0000
        int result = _PyLong_AsByteArray((PyLongObject*)number, (unsigned char*)&all, 16, PY_LITTLE_ENDIAN, 0, 1);
    #else
        int result = _PyLong_AsByteArray((PyLongObject*)number, (unsigned char*)&all, 16, PY_LITTLE_ENDIAN, 0);
    #endif
        *high = all >> 64, *low = all;
        return result;
    }

    static inline uint64_t big_endian(uint64_t number) { return PY_LITTLE_ENDIAN ? __builtin_bswap64(number) : number; }
    #endif
    """
    object int_of_halves(uint64_t high, uint64_t low)
    int halves_of_int(object number, uint64_t* high, uint64_t* low) except -1
    uint64_t big_endian(uint64_t number) noexcept nogil
