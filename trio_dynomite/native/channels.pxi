# The usual case of a channel (`hub/channel.py`): it is read, and its socket takes all its output. A part of `poll.pyx`.
#
# A channel keeps its state, so Python takes over at any point.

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


cdef object _Channel, _READING
cdef size_t _FD, _TRAFFIC, _CLIENT, _MARKED, _OUT, _WAITING, _IS_TOUCHED, _IS_CLOSED, _PENDING, _TRICKLE
cdef size_t _CLOSING, _WATCHED
cdef Buffer _joined


def learn_channels(kind, reading) -> None:
    """Take the class of channels, and what one watches that only reads. Until then, Python serves them all."""
    global _Channel, _READING, _FD, _TRAFFIC, _CLIENT, _MARKED, _OUT, _WAITING, _IS_TOUCHED, _IS_CLOSED, _PENDING
    global _TRICKLE, _CLOSING, _WATCHED
    _FD, _TRAFFIC = offset_of(kind, "fd"), offset_of(kind, "traffic")
    _CLIENT, _MARKED = offset_of(kind, "client"), offset_of(kind, "marked")
    _OUT, _WAITING = offset_of(kind, "_out"), offset_of(kind, "_waiting")
    _IS_TOUCHED, _IS_CLOSED = offset_of(kind, "_is_touched"), offset_of(kind, "is_closed")
    _PENDING, _TRICKLE = offset_of(kind, "_pending"), offset_of(kind, "_trickle")
    _CLOSING, _WATCHED = offset_of(kind, "_closing"), offset_of(kind, "_watched")
    _Channel, _READING = kind, reading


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
