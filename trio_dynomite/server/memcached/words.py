"""Translate errors for memcached's clients, and memcached's requests for Redis's tools.

Commands on items reply in memcached's protocol themselves. This is for the coordinator's other errors.
"""

from functools import cache

from trio_dynomite.commands.memcached.meta import QUIET
from trio_dynomite.protocol.memcached_lines import Request

_END = b"\r\n"
_OUT_OF_MEMORY = b"SERVER_ERROR out of memory storing object\r\n"
_ODD = b"-\0"


def spoken(reply: bytes) -> bytes:
    """Translate a reply with one or several errors of the coordinator."""
    if reply[:1] not in _ODD or not reply:
        return reply
    if reply == QUIET:
        return b""
    return b"".join(map(_line, reply.removesuffix(_END).split(_END)))


def _line(error: bytes) -> bytes:
    words = error[1:]
    if words.startswith(b"OOM "):
        return _OUT_OF_MEMORY
    kind = b"CLIENT_ERROR " if words.startswith(b"NOPERM ") else b"SERVER_ERROR "
    return kind + words.removeprefix(b"ERR ") + _END


@cache
def name_of(verb: bytes) -> str:
    """Return the name of a command for MONITOR, the slow log and INFO commandstats."""
    return f"memcached|{verb.decode('ascii')}"


def shown(request: Request) -> list[bytes]:
    """Return a request for those: its name, its arguments, its data."""
    flags = [request.flags] if request.data is not None and request.flags != b"0" else []
    data = [] if request.data is None else [request.data]
    return [name_of(request.verb).encode(), *request.words, *flags, *data]
