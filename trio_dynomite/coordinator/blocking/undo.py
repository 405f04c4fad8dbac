"""Put back what a blocking command has taken for a client that has disconnected.

Commands that move an element, or read a stream, take nothing away.
"""

from typing import Any

import hiredis

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.data.databases import key_of

_POPS = {"blpop": b"LPUSH", "brpop": b"RPUSH"}
_WHERE_AT = 2
"""In BLMPOP's arguments, the number of keys. The keys follow, then LEFT or RIGHT."""


def to_put_back(spec: CommandSpec, args: list[bytes], reply: bytes) -> list[bytes] | None:
    """Return the command that undoes what `reply` says was taken; None if there is nothing to undo."""
    if not reply.startswith((b"*2", b"*3")):
        return None
    reader = hiredis.Reader()
    reader.feed(reply)
    popped, *taken = reader.gets()
    key = next((name for name in spec.keys(args) if key_of(name) == popped), popped)
    if spec.name in _POPS:
        return [_POPS[spec.name], key, *taken]
    if spec.name == "blmpop":
        is_left = args[_WHERE_AT + 1 + int(args[_WHERE_AT])].upper() == b"LEFT"
        return [b"LPUSH" if is_left else b"RPUSH", key, *reversed(taken[0])]
    if spec.name in ("bzpopmin", "bzpopmax"):
        return [b"ZADD", key, b"NX", _score(taken[1]), taken[0]]
    if spec.name == "bzmpop":
        pairs = [value for member, score in taken[0] for value in (_score(score), member)]
        return [b"ZADD", key, b"NX", *pairs]
    return None


def _score(value: Any) -> bytes:
    return value if isinstance(value, bytes) else repr(value).encode()
