"""Decode the frames that requests cause between nodes (`protocol/frames.py`), straight to their messages.

Whatever is rare, long, incomplete or malformed is left to `FrameReader`, which also words the mistakes.
"""

from cpython.buffer cimport PyBUF_READ
from cpython.memoryview cimport PyMemoryView_FromMemory
from libc.stdint cimport uint8_t, uint32_t

import msgspec

from trio_dynomite.protocol import frames
from trio_dynomite.protocol.messages import Ack, Answers, Digest, Digests, Effects, Groups, ReplyRecords

from trio_dynomite.native.effects cimport read_effects

from trio_dynomite.native.packed import read_entries

cdef enum:
    HEAD = 4
    TOKEN = 4

cdef int EFFECTS = frames.Kind.EFFECTS, GROUPS = Groups.kind, ANSWERS = Answers.kind
cdef object _convert = msgspec.convert
cdef object _REQUESTS_AT = frames.LISTS[GROUPS], _REPLIES_AT = frames.LISTS[ANSWERS]


def _decoders(*forms) -> dict:
    return {int(form.kind): msgspec.msgpack.Decoder(form).decode for form in forms}


cdef dict _OF_REQUESTS = _decoders(Digest, ReplyRecords), _OF_ANSWERS = _decoders(Ack, Digests)


def read_requests(bytes data not None) -> tuple[list, bytes]:
    """Return the messages of the first usual frames from the node that opened a connection, and the rest."""
    return _read_all(data, True)


def read_answers(bytes data not None) -> tuple[list, bytes]:
    """The same for the frames of the other node."""
    return _read_all(data, False)


cdef tuple _read_all(bytes data, bint are_requests):
    cdef const uint8_t* start = data
    cdef size_t at = 0, size = len(data), length, long_bytes = frames.LONG_BYTES
    cdef list messages = []
    while size - at > HEAD:
        length = _word(start + at)
        if not 0 < length < long_bytes or length > size - at - HEAD:
            break
        try:
            message = _read(start[at + HEAD], start + at + HEAD + 1, length - 1, are_requests)
        except (ValueError, RecursionError, msgspec.MsgspecError):
            break
        if message is None:
            break
        messages.append(message)
        at += HEAD + length
    return messages, data[at:]


cdef object _read(int kind, const uint8_t* body, size_t size, bint is_request):
    if is_request and kind == EFFECTS and size > TOKEN:
        origin, effects = read_effects(_view(body + TOKEN, size - TOKEN))
        return Effects(origin, effects, _word(body), False)
    if is_request and kind == GROUPS:
        return _convert([read_entries(_view(body, size), _REQUESTS_AT)], Groups)
    if not is_request and kind == ANSWERS:
        return _convert([read_entries(_view(body, size), _REPLIES_AT)], Answers)
    decode = (_OF_REQUESTS if is_request else _OF_ANSWERS).get(kind)
    return None if decode is None else decode(_view(body, size))


cdef inline object _view(const uint8_t* data, size_t size):
    """No message keeps this view, which has no owner."""
    return PyMemoryView_FromMemory(<char*>data, size, PyBUF_READ)


cdef inline uint32_t _word(const uint8_t* at) noexcept:
    return <uint32_t>at[0] << 24 | at[1] << 16 | at[2] << 8 | at[3]
