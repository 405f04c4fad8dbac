# The usual case of a channel (`hub/channel.py`): it is read, and its socket takes all its output. A part of `poll.pyx`.
#
# A channel keeps its state, so Python takes over at any point.

from trio_dynomite.network.hub import channel as _channel

cdef extern from *:
    """
    static inline Py_ssize_t offset_of_slot(PyObject* descriptor) {
        return Py_IS_TYPE(descriptor, &PyMemberDescr_Type) ? ((PyMemberDescrObject*)descriptor)->d_member->offset : 0;
    }
    """
    size_t offset_of_slot(object descriptor) noexcept


cdef size_t offset_of(kind, str name) except 0:
    """Find a slot in all objects of a class."""
    cdef size_t offset = offset_of_slot(getattr(kind, name))
    if not offset:
        raise TypeError(f"{kind.__name__}.{name} is no slot")
    return offset


cdef inline Field at_offset(owner, size_t offset) noexcept:
    return <Field>(<char*><PyObject*>owner + offset)


cdef object _Channel = _channel.Channel, _READING = _channel.READING
cdef size_t _FD = offset_of(_Channel, "fd"), _TRAFFIC = offset_of(_Channel, "traffic")
cdef size_t _CLIENT = offset_of(_Channel, "client"), _MARKED = offset_of(_Channel, "marked")
cdef size_t _OUT = offset_of(_Channel, "_out"), _WAITING = offset_of(_Channel, "_waiting")
cdef size_t _IS_TOUCHED = offset_of(_Channel, "_is_touched"), _IS_CLOSED = offset_of(_Channel, "is_closed")
cdef size_t _PENDING = offset_of(_Channel, "_pending"), _TRICKLE = offset_of(_Channel, "_trickle")
cdef size_t _CLOSING = offset_of(_Channel, "_closing"), _WATCHED = offset_of(_Channel, "_watched")
cdef Buffer _joined


cdef inline bint _is_plain(channel) except -1:
    """Whether a channel is open, and waits for input only."""
    return (
        type(channel) is _Channel and read(at_offset(channel, _WATCHED)) is _READING
        and not read(at_offset(channel, _IS_CLOSED))
    )


cdef int _on_ready(channel, uint32_t event) except -1:
    """As `Channel.on_ready`."""
    cdef ssize_t size = 0
    if event == EPOLLIN and _is_plain(channel):
        if is_none(at_offset(channel, _CLIENT)) and not read(at_offset(channel, _MARKED)):
            size = recv(read(at_offset(channel, _FD)), _input, READ_BYTES, 0)
    if size > 0:
        read(at_offset(channel, _TRAFFIC)).received += size
        channel.handler.received(_input[:size])
    else:
        channel.on_ready(event)
    return 0


cdef bint _flush(channel) except -1:
    """As `Channel.flush`. Return False if Python has done it, which may have caused more work."""
    cdef bint is_usual = (
        _is_plain(channel) and is_none(at_offset(channel, _PENDING)) and is_none(at_offset(channel, _TRICKLE))
        and not read(at_offset(channel, _CLOSING)) and 0 < <size_t>read(at_offset(channel, _WAITING)) <= READ_BYTES
    )
    if is_usual and _send_out(channel):
        assign(at_offset(channel, _IS_TOUCHED), False)
        return True
    channel.flush()
    return False


cdef bint _send_out(channel) except -1:
    """Send the output of a channel. Return whether the socket took all of it."""
    cdef list out = read(at_offset(channel, _OUT))
    _joined.size = 0
    for part in out:
        if not isinstance(part, bytes):
            return False
        add(&_joined, PyBytes_AS_STRING(part), PyBytes_GET_SIZE(part))
    cdef size_t sent = max(send(read(at_offset(channel, _FD)), _joined.data, _joined.size, MSG_NOSIGNAL), 0)
    out[:] = [_joined.data[sent:_joined.size]] if sent < _joined.size else ()
    assign(at_offset(channel, _WAITING), _joined.size - sent)
    read(at_offset(channel, _TRAFFIC)).sent += sent
    return sent == _joined.size
