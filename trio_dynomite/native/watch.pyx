"""Look at many fields of Python objects at once, to find out whether some work can be left out."""

cimport cython
from cpython.object cimport PyObject

from trio_dynomite.native.fields cimport Field, field_of, read

cdef enum:
    FIELDS_MAX = 16


@cython.final
cdef class Watch:
    """Some slots, each of which always has a value."""

    cdef Field[FIELDS_MAX] fields
    cdef tuple owners  # which keep the fields alive
    cdef list seen

    def __init__(self, *owners) -> None:
        """Each argument has an object, and the names of its slots with spaces between them."""
        self.owners, self.seen = owners, []
        for owner, names in owners:
            for name in names.split():
                if len(self.seen) == FIELDS_MAX:
                    raise ValueError(f"more than {FIELDS_MAX} fields")
                self.fields[len(self.seen)] = field_of(owner, name)
                self.seen.append(self)

    def has_any(self) -> bool:
        """Whether a field is true, such as a list that is not empty."""
        cdef Py_ssize_t at
        for at in range(len(self.seen)):
            if read(self.fields[at]):
                return True
        return False

    def has_changed(self) -> bool:
        """Whether a field has got another object since the last call."""
        cdef bint has_changed = False
        cdef Py_ssize_t at
        for at in range(len(self.seen)):
            if self.fields[at][0] != <PyObject*>self.seen[at]:
                self.seen[at], has_changed = read(self.fields[at]), True
        return has_changed
