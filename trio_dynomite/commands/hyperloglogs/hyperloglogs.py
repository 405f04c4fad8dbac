"""PFADD, PFCOUNT, PFMERGE and their tools: count different elements
(https://valkey.io/commands/#hyperloglog).

The strings are Redis's own, byte by byte. The only difference is that PFCOUNT does not write the computed
cardinality into the string. Any replica may answer it, and a read must not cause a replicated write.
"""

import math
from bisect import bisect_left
from collections.abc import Sequence
from functools import lru_cache

from trio_dynomite.commands.hyperloglogs.dense import (
    DENSE,
    REGISTERS,
    cached,
    estimate,
    is_hyperloglog,
    merge,
    pack,
    place,
    raise_register,
    stale,
    unpack,
)
from trio_dynomite.commands.hyperloglogs.sparse import EMPTY, decoded, merge_into, parse
from trio_dynomite.commands.hyperloglogs.sparse import registers as registers_of_sparse
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, ONE, ZERO, array, bulk, integer, simple

_NOT_ONE = "WRONGTYPE Key is not a valid HyperLogLog string value."
_NOTHING = bytes(REGISTERS)
_SHORT = 300
"""The bytes of a sparse string up to which raising its registers is faster than comparing all."""
_STANDARD_ERROR = 1.04 / math.sqrt(REGISTERS)
_SELF_TEST_SIZES = (1, 10, 100, 1000)
"""Fewer sizes than Redis tests, so that other clients do not wait."""

Place = tuple[int, int]
"""A register and its minimum rank."""


def pfadd(ks: Keyspace, args: list[bytes]) -> bytes:
    """PFADD key [element ...]: 1 if the number of different elements may have changed."""
    key = args[1]
    old = _value(ks, key)
    value, changed = _raised(old or EMPTY, [place(element) for element in args[2:]])
    if old is not None and not changed:
        return ZERO
    _store(ks, key, old, stale(value))
    return ONE


def pfcount(ks: Keyspace, args: list[bytes]) -> bytes:
    """PFCOUNT key [key ...]: about how many different elements there are in all of them."""
    if len(args) == 2:
        value = _value(ks, args[1])
        if value is None:
            return ZERO
        known = cached(value)
        return integer(_count(value) if known is None else known)
    registers, _, _ = _merged(ks, args[1:])
    return integer(estimate(registers))


@lru_cache(maxsize=64)
def _count(value: bytes) -> int:
    """Estimate the cardinality. The cache stands in for the one in the string."""
    return estimate(_registers(value))


def pfmerge(ks: Keyspace, args: list[bytes]) -> bytes:
    """PFMERGE destkey [sourcekey ...]: the destination also counts what is in the sources."""
    registers, old, has_dense = _merged(ks, args[1:])
    target = old or EMPTY
    if has_dense:
        value = pack(target, registers)
    else:
        ranks = zip(registers, registers_of_sparse(target), strict=True)
        value, _ = _raised(target, [(index, new) for index, (new, was) in enumerate(ranks) if new > was])
    _store(ks, args[1], old, stale(value))
    return OK


def pfdebug(ks: Keyspace, args: list[bytes]) -> bytes:
    """PFDEBUG GETREG | DECODE | ENCODING | TODENSE key, and SIMD ON | OFF, of which there is none here."""
    name, key = args[1].upper(), args[2]
    if name == b"SIMD":
        if key.upper() not in (b"ON", b"OFF"):
            raise CommandError("ERR Argument must be ON or OFF")
        return simple("disabled")
    value = _value(ks, key)
    if value is None:
        raise CommandError("ERR The specified key does not exist")
    is_dense = value[4] == DENSE
    match name:
        case b"GETREG":
            return array([integer(rank) for rank in _to_dense(ks, key, value)])
        case b"DECODE" if is_dense:
            raise CommandError("ERR HLL encoding is not sparse")
        case b"DECODE":
            return bulk(decoded(value))
        case b"ENCODING":
            return simple("dense" if is_dense else "sparse")
        case b"TODENSE":
            _to_dense(ks, key, value)
            return ZERO if is_dense else ONE
    raise CommandError(f"ERR Unknown PFDEBUG subcommand '{quoted(args[1])}'")


def pfselftest(ks: Keyspace, args: list[bytes]) -> bytes:
    """PFSELFTEST: check that both encodings count alike, and within the theoretical error."""
    seed = ks.rng.randrange(1 << 62)
    for size in _SELF_TEST_SIZES:
        places = [place((seed ^ number).to_bytes(8, "little")) for number in range(size)]
        in_runs, _ = _raised(EMPTY, places)
        in_bits, _ = _raised_dense(pack(EMPTY, _NOTHING), places)
        count = estimate(_registers(in_bits))
        if estimate(_registers(in_runs)) != count:
            raise CommandError("ERR TESTFAILED dense/sparse disagree")
        if abs(count - size) > math.ceil(_STANDARD_ERROR * 6 * size):
            raise CommandError(f"ERR TESTFAILED Too big error. card:{size} abserr:{abs(count - size)}")
    return OK


def _to_dense(ks: Keyspace, key: bytes, value: bytes) -> bytes:
    """Make the HyperLogLog at `key` dense if it is not; its registers."""
    registers = _registers(value)
    if value[4] != DENSE:
        ks.put(key, pack(value, registers), ks.expires_ms(key))
    return registers


def _value(ks: Keyspace, key: bytes) -> bytes | None:
    value = ks.get(key)
    if value is not None and not is_hyperloglog(value):
        raise CommandError(_NOT_ONE)
    return value


def _registers(value: bytes) -> bytes:
    return unpack(value) if value[4] == DENSE else registers_of_sparse(value)


def _merged(ks: Keyspace, keys: list[bytes]) -> tuple[bytes, bytes | None, bool]:
    """Return the merged registers at `keys`, the string of the first key, and whether any is dense."""
    registers, first, has_dense = bytearray(REGISTERS), None, False
    seen: set[bytes] = set()
    for key in keys:
        if key in seen:
            ks.string_at(key)  # it counts as a hit, and needs no copy
            continue
        seen.add(key)
        if (value := _value(ks, key)) is None:
            continue
        first, has_dense = value if key == keys[0] else first, has_dense or value[4] == DENSE
        if len(value) <= _SHORT:
            merge_into(registers, value)
        else:
            registers[:] = merge(bytes(registers), _registers(value))
    return bytes(registers), first, has_dense


def _raised(value: bytes, places: Sequence[Place]) -> tuple[bytes, bool]:
    """Raise registers of `value`, made dense if necessary, and return whether any was lower."""
    if value[4] == DENSE:
        return _raised_dense(value, places)
    editor, changed = parse(value), False
    for done, (index, rank) in enumerate(places):
        raised = editor.raise_register(index, rank)
        if raised is None:
            so_far = editor.joined()
            return _raised_dense(pack(so_far, registers_of_sparse(so_far)), places[done:])
        changed |= raised
    return (editor.joined(), True) if changed else (value, False)


def _raised_dense(value: bytes, places: Sequence[Place]) -> tuple[bytes, bool]:
    dense, changed = bytearray(value), False
    for index, rank in places:
        changed |= raise_register(dense, index, rank)
    return (bytes(dense), True) if changed else (value, False)


def _store(ks: Keyspace, key: bytes, old: bytes | None, new: bytes) -> None:
    """Change the string to `new`. If the length stays, only the differing part is replicated."""
    if old is None or len(old) != len(new):
        ks.put_built(key, new, 0 if old is None else ks.expires_ms(key))
    elif old != new:
        start = _common(old, new)
        ks.patch(key, b"setrange", start, new[start : len(new) - _common(old, new, is_from_end=True)])
    if ks.wants_events:
        ks.event("pfadd", key)


def _common(old: bytes, new: bytes, *, is_from_end: bool = False) -> int:
    """Return how many bytes two different strings of one length share at their start, or end."""
    size, part = len(new), memoryview(new)
    if is_from_end:
        return bisect_left(range(1, size + 1), True, key=lambda count: not old.endswith(part[size - count :]))
    return bisect_left(range(1, size + 1), True, key=lambda count: not old.startswith(part[:count]))
