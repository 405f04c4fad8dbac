"""Which request the other replicas run after the primary's server has run a write.

A write that replaces or removes a value has the same result everywhere, so it is sent unchanged. If chance or
the server's clock decided, the result is sent: the members that SPOP removed, the id that XADD chose.

A write that **builds** on a value (INCR, HSET, LPUSH) would make an incomplete value on a replica that lacks
the key. So the primary's server is first asked which of the keys exist. A replica runs the write only if the
same keys exist there; otherwise it deletes them (`library.lua`).
"""

from collections.abc import Sequence

import hiredis

from trio_dynomite.commands.spec import CommandSpec, Gather
from trio_dynomite.node.passthrough.store import FUNCTION, decoded

_STORES = (b"STORE", b"STOREDIST")
_NULL = (b"$-1\r\n", b"_\r\n", b"*-1\r\n")
_OPTIONS_AT = 2
_XADD_OPTIONS = {
    **dict.fromkeys([b"NOMKSTREAM", b"KEEPREF", b"DELREF", b"ACKED"], 1),
    **dict.fromkeys([b"MAXLEN", b"MINID", b"LIMIT", b"IDMPAUTO"], 2),
    b"IDMP": 3,
}
"""How many words each takes. The first other word is the id, which has many spellings."""
_SCORED = frozenset(["sortedset", "geo"])
_ADD_OPTIONS = (b"NX", b"XX", b"GT", b"LT", b"CH")
_LUA_WORDS = 7_800
"""Below the 8000 of Lua's `unpack`, and a whole number of pairs and triples."""
_ABSENT = b":0\r\n"
pack = hiredis.pack_command


def builds(spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether the write builds on the existing value."""
    return spec.builds(args) if callable(spec.builds) else spec.builds


def pieces(spec: CommandSpec, args: list[bytes]) -> list[list[bytes]]:
    """Return a write as several if it adds more elements than Lua can pass to one command on a replica."""
    if len(args) <= _LUA_WORDS or not spec.adds_from:
        return [args]
    at = spec.adds_from
    while not _SCORED.isdisjoint(spec.categories) and args[at].upper() in _ADD_OPTIONS:
        at += 1
    return [args[:at] + args[start : start + _LUA_WORDS] for start in range(at, len(args), _LUA_WORDS)]


def probe(keys: Sequence[bytes]) -> bytes:
    """Return one request for each key that asks whether it exists."""
    return b"".join([bytes(pack((b"EXISTS", key))) for key in keys])  # type: ignore[arg-type]


def outcome(
    spec: CommandSpec, args: list[bytes], reply: bytes, keys: Sequence[bytes], found: Sequence[bytes]
) -> bytes | None:
    """Return the encoded request for the other replicas after a successful `reply`; None: there is nothing to
    run.

    For a write that builds, `keys` and the replies to their `probe` are given; otherwise they are empty."""
    run = _outcome(spec, args, reply)
    if run is None:
        return None
    if keys:
        there = b"".join([b"0" if each == _ABSENT else b"1" for each in found])
        run = (b"FCALL", FUNCTION, b"%d" % len(keys), *keys, there, *run)
    return bytes(pack(tuple(run)))  # type: ignore[arg-type]


def _outcome(spec: CommandSpec, args: list[bytes], reply: bytes) -> Sequence[bytes] | None:
    if spec.name == "spop":
        return _after_spop(args[1], reply)
    if spec.name == "xadd":
        return _after_xadd(args, reply)
    may_store = spec.gather is Gather.ALL_BUT_LAST and spec.keys_of is not None  # SORT, GEORADIUS
    if may_store and not any([word.upper() in _STORES for word in args]):
        return None
    return args


def _after_spop(key: bytes, reply: bytes) -> Sequence[bytes] | None:
    taken = decoded(reply)
    if taken is None:
        return None
    members = [taken] if isinstance(taken, bytes) else list(taken)
    return (b"SREM", key, *members) if members else None


def _after_xadd(args: list[bytes], reply: bytes) -> Sequence[bytes] | None:
    if reply in _NULL:  # NOMKSTREAM
        return None
    at = _OPTIONS_AT
    while words := _XADD_OPTIONS.get(args[at].partition(b"\0")[0].upper()):  # Redis compares up to a NUL
        at += words + (words > 1 and args[at + 1].partition(b"\0")[0] in (b"~", b"="))
    return (*args[:at], decoded(reply), *args[at + 1 :])
