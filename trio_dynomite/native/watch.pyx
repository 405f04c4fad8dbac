"""Look at many fields of Python objects at once, to find out whether some work can be left out."""

cimport cython
from cpython.object cimport PyObject

from trio_dynomite.native.fields cimport Field, address_of_slot, field_of, read

cdef enum:
    FIELDS_MAX = 16
    SIGNS_MAX = 64

cpdef enum:  # the kinds of signs (`steps.py`)
    FILLED, PRESENT, REACHED, TOLD


cdef inline bint _is_true(value) except -1:
    if value is False or value is None:
        return False
    if type(value) is list:
        return len(<list>value) > 0
    if type(value) is dict:
        return len(<dict>value) > 0
    return value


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
            if _is_true(read(self.fields[at])):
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


cdef struct Sign:
    int kind
    int step
    int next_step  # the place of its first sign
    Field field  # NULL unless it is a slot
    Field limit
    PyObject* owner
    PyObject* name


@cython.final
cdef class Steps:
    """As `steps.in_python`."""

    cdef Sign[SIGNS_MAX] signs
    cdef int count
    cdef list acts
    cdef list kept  # what the signs point to

    def __init__(self, steps) -> None:
        self.acts, self.kept = [], []
        for act, signs in steps:
            signs = signs or [(-1, None, "", (None, ""))]
            next_step = self.count + len(signs)
            if next_step > SIGNS_MAX:
                raise ValueError(f"more than {SIGNS_MAX} signs")
            for sign in signs:
                self._add(sign, next_step)
            self.acts.append(act)

    cdef int _add(self, sign, int next_step) except -1:
        cdef Sign* added = &self.signs[self.count]
        kind, owner, name, (other, limit) = sign
        self.kept.append(sign)
        added.kind, added.step, added.next_step = kind, len(self.acts), next_step
        added.owner, added.name = <PyObject*>owner, <PyObject*>name
        added.field = address_of_slot(owner, getattr(type(owner), name, None))
        if kind == REACHED:
            added.limit = field_of(other, limit)
        self.count += 1
        return 0

    def take(self) -> None:
        """Take the steps."""
        cdef int at = 0
        cdef Sign* sign
        while at < self.count:
            sign = &self.signs[at]
            if _holds(sign):
                self.acts[sign.step]()
                at = sign.next_step
            else:
                at += 1


cdef inline bint _holds(Sign* sign) except -1:
    if sign.kind < 0:
        return True
    if sign.kind == TOLD:
        return (<object>sign.owner)()
    if sign.field != NULL and sign.field[0] != NULL:
        value = read(sign.field)
    else:
        value = getattr(<object>sign.owner, <object>sign.name)
    if sign.kind == FILLED:
        return _is_true(value)
    if sign.kind == PRESENT:
        return value is not None
    limit = read(sign.limit)
    return limit is None or <double>value >= <double>limit
