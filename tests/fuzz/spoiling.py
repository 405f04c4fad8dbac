"""Damage valid input with a few random changes, drawn from a seed, of the kind that parsers get wrong.

`fuzz` passes the result to a function that reads it. If that function raises anything, or uses too much CPU
time or memory, the test fails with the seed and the bytes."""

import os
import signal
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from copy import deepcopy
from random import Random
from resource import RUSAGE_SELF, getrusage
from types import FrameType
from typing import Any

import msgspec

RUNS = int(os.environ.get("FUZZ_RUNS", "200"))
"""Inputs per test."""
LONG_S = 10.0
"""CPU time per input. Usual ones take less than a hundredth of it."""
LARGE_KB = 200 << 10
"""How much one input may raise the peak memory of the process."""

TEMPTING = [
    b"*", b"$", b"\r\n", b"$-1\r\n", b"*-1\r\n", b"$0\r\n\r\n", b"*1000000\r\n", b"$536870912\r\n",
    b"$9223372036854775807\r\n", b"-9223372036854775808", b"\x00", b"\xff" * 9,
    b"\x90", b"\x9f", b"\xc0", b"\xc1", b"\xc4\xff", b"\xc6\xff\xff\xff\xff", b"\xc9\x00\x00\x01\x00\x01",
    b"\xcb\x7f\xf8\x00\x00\x00\x00\x00\x00", b"\xcf" + b"\xff" * 8, b"\xd3\x80" + b"\x00" * 7,
    b"\xdb\x7f\xff\xff\xff", b"\xdc\xff\xff", b"\xdd\xff\xff\xff\xff", b"\xdf\xff\xff\xff\xff",
]  # fmt: skip
"""Lengths and numbers at their limits, as clients and peers encode them."""
ODD_VALUES = [
    None, True, 0, 1, -1, 255, 1 << 14, 1 << 31, (1 << 62) - 1, 1 << 63, (1 << 64) - 1, -1 << 63,
    0.0, -0.5, float("nan"), float("inf"), "", "odd", "x" * 300, b"", b"odd", b"\xff" * 12, b"x" * 300,
    [], {}, [[]], [None], ["list"], [0] * 20, {"odd": 1},
]  # fmt: skip
"""Unexpected values for a field of MessagePack."""
_encode = msgspec.msgpack.Encoder().encode
WRITES = [
    *[
        b"SET string 1",
        b"INCR string",
        b"SET short x EX 100",
        b"SET gone 1",
        b"DEL gone",
        b"RPUSH list a b c",
    ],
    *[b"SADD set x y", b"ZADD zset 1 m 2 n", b"HSET hash f v g w", b"HEXPIRE hash 100 FIELDS 1 f"],
    *[b"HINCRBY hash n 4", b"XADD stream 5-1 f v", b"XGROUP CREATE stream g 0"],
]
"""Commands that leave a key of each type, for valid samples of stored data."""


def spoil(rng: Random, data: bytes, tempting: Sequence[bytes] = TEMPTING) -> bytes:
    """Change some bytes."""
    spoilt = bytearray(data)
    for _ in range(rng.choice([1, 1, 1, 2, 5])):
        at = rng.randrange(len(spoilt) + 1)
        size = rng.choice([1, 1, 2, 4, 8, 40])
        match rng.randrange(6):
            case 0:
                spoilt[at : at + 1] = rng.randbytes(1)
            case 1:
                del spoilt[at : at + size]
            case 2:
                spoilt[at:at] = rng.randbytes(size)
            case 3:
                spoilt[at:at] = spoilt[at : at + size]
            case 4:
                del spoilt[at:]
            case _:
                told = rng.choice(tempting)
                spoilt[at : at + rng.choice([0, len(told)])] = told
    return bytes(spoilt)


def spoil_packed(rng: Random, data: bytes) -> bytes:
    """Change some values in MessagePack; in a quarter of all cases, change bytes."""
    if rng.randrange(4) == 0:
        return spoil(rng, data)
    value = msgspec.msgpack.decode(data)
    for _ in range(rng.choice([1, 1, 2, 4])):
        value = spoil_value(rng, value)
    return _encode(value)


def spoil_value(rng: Random, value: Any) -> Any:
    """Replace, remove, double or copy one part of `value`."""
    lists = [part for part in _parts(value) if isinstance(part, list) and part]
    if not lists:
        return deepcopy(rng.choice(ODD_VALUES))
    chosen = rng.choice(lists)
    at = rng.randrange(len(chosen))
    match rng.randrange(6):
        case 0:
            del chosen[at]
        case 1:
            chosen.insert(at, deepcopy(rng.choice(chosen)))
        case 2:
            chosen[at] = deepcopy(rng.choice(rng.choice(lists)))
        case 3 if isinstance(chosen[at], int):
            chosen[at] = max(
                -1 << 63, min(chosen[at] + rng.choice([-1, 1, 1 << 20, -1 << 40]), (1 << 64) - 1)
            )
        case 3 if isinstance(chosen[at], bytes):
            chosen[at] = spoil(rng, chosen[at])
        case _:
            chosen[at] = deepcopy(rng.choice(ODD_VALUES))
    return value


def _parts(value: Any) -> Iterator[Any]:
    yield value
    if isinstance(value, list):
        for part in value:
            yield from _parts(part)
    elif isinstance(value, dict):
        for part in value.values():
            yield from _parts(part)


@contextmanager
def watched(what: object) -> Iterator[None]:
    """Fail with `what` if the block raises anything, or uses too much CPU time or memory."""

    def too_long(number: int, frame: FrameType | None) -> None:
        raise TooLong

    before = signal.signal(signal.SIGPROF, too_long)
    largest = getrusage(RUSAGE_SELF).ru_maxrss
    signal.setitimer(signal.ITIMER_PROF, LONG_S)
    try:
        yield
        grown = getrusage(RUSAGE_SELF).ru_maxrss - largest
        assert grown < LARGE_KB, f"it took {grown} KB"
    except (Exception, TooLong) as mistake:
        raise AssertionError(f"{mistake!r} at {what}") from mistake
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)


class TooLong(BaseException):
    """The input took more CPU time than `LONG_S`."""


def spoilt(
    samples: Sequence[bytes], spoil: Callable[[Random, bytes], bytes] = spoil, runs: int = RUNS
) -> Iterator[tuple[str, bytes]]:
    """Yield damaged samples, each after a text that describes it."""
    for seed in range(runs):
        rng = Random(seed)
        data = spoil(rng, rng.choice(samples))
        yield f"seed {seed}: {data!r}", data


def fuzz(
    read: Callable[[bytes], object],
    samples: Sequence[bytes],
    spoil: Callable[[Random, bytes], bytes] = spoil,
    runs: int = RUNS,
) -> None:
    """Call `read` with damaged samples."""
    for what, data in spoilt(samples, spoil, runs):
        with watched(what):
            read(data)
