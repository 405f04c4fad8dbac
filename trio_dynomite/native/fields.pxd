"""Direct access to the slots of Python objects. A command reads a dozen, and each lookup by name takes as long
as finding an element."""

from cpython.object cimport PyObject
from cpython.ref cimport Py_INCREF, Py_XDECREF

cdef extern from *:
    """
    #include <structmember.h>

    static inline PyObject** address_of_slot(PyObject* owner, PyObject* descriptor) {
        if (!Py_IS_TYPE(descriptor, &PyMemberDescr_Type)) return NULL;
        PyMemberDef* member = ((PyMemberDescrObject*)descriptor)->d_member;
        return member->type == T_OBJECT_EX ? (PyObject**)((char*)owner + member->offset) : NULL;
    }
    """
    PyObject** address_of_slot(object owner, object descriptor) noexcept

ctypedef PyObject** Field  # valid as long as its owner exists


cdef inline Field field_of(object owner, str name) except NULL:
    """Find a slot that always has a value."""
    cdef Field field = address_of_slot(owner, getattr(type(owner), name))
    if field == NULL or field[0] == NULL:
        raise TypeError(f"{type(owner).__name__}.{name} is no slot with a value")
    return field


cdef inline object read(Field field):
    return <object>field[0]


cdef inline bint is_none(Field field) noexcept:
    return field[0] == <PyObject*>None


cdef inline void assign(Field field, object value) noexcept:
    cdef PyObject* old = field[0]
    Py_INCREF(value)
    field[0] = <PyObject*>value
    Py_XDECREF(old)
