"""The payload of FUNCTION DUMP and FUNCTION RESTORE: libraries as in an RDB file.

Each library is a code of one byte and its source as a string; the footer of DUMP's payloads follows. The
written RDB version is that of Redis 7.0, the oldest one with functions.
"""

from collections.abc import Iterable

from trio_dynomite.commands.dump.payloads import sealed, unsealed
from trio_dynomite.commands.dump.rdb import Code, Reader, string_bytes
from trio_dynomite.commands.repeats import Repeats
from trio_dynomite.errors import CommandError

_VERSION = 10


def encode(codes: Iterable[bytes]) -> bytes:
    """Encode libraries with these sources."""
    return sealed(b"".join([bytes([Code.FUNCTION]) + string_bytes(code) for code in codes]), _VERSION)


def decode(payload: bytes) -> list[bytes]:
    """Decode the sources of the libraries in `payload`. Raises CommandError."""
    body, _ = unsealed(payload)
    reader = Reader(body, will_grow=Repeats().spend)
    codes = []
    while reader.at < len(body):
        kind = reader.number(1)
        if kind == Code.OLD_FUNCTION:
            raise CommandError("ERR Pre-GA function format not supported")
        if kind != Code.FUNCTION:
            raise CommandError("ERR given type is not a function")
        try:
            codes.append(reader.string())
        except CommandError:
            raise CommandError("ERR Failed loading library data") from None
    return codes
