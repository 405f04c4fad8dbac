"""Durations and sizes as people write them: `500ms`, `2s`, `1h30m`, `64mb`.

Sizes follow redis.conf: `kb` is 1024 and `k` is 1000; `KiB` is 1024, too. A bare number is seconds, or bytes.
"""

import math
import re
from collections.abc import Mapping
from itertools import pairwise

from trio_dynomite.wording import quoted_value

SECONDS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0}
BYTES = {
    "b": 1,
    "k": 10**3,
    "kb": 2**10,
    "m": 10**6,
    "mb": 2**20,
    "g": 10**9,
    "gb": 2**30,
    "t": 10**12,
    "tb": 2**40,
}
_LONGER: Mapping[str, str] = {
    **dict.fromkeys(("msec", "msecs", "millisecond", "milliseconds"), "ms"),
    **dict.fromkeys(("sec", "secs", "second", "seconds"), "s"),
    **dict.fromkeys(("min", "mins", "minute", "minutes"), "m"),
    **dict.fromkeys(("hr", "hrs", "hour", "hours"), "h"),
    **dict.fromkeys(("day", "days"), "d"),
    "byte": "b",
    "bytes": "b",
    "kib": "kb",
    "mib": "mb",
    "gib": "gb",
    "tib": "tb",
}
"""Other names of the units."""
_CLIENTS = {"normal": "normal", "slave": "slave", "replica": "slave", "pubsub": "pubsub"}

_PART = r"(\d+(?:\.\d+)?)\s*+([a-zA-Z]*)"
_QUANTITY = re.compile(rf"\s*{_PART}\s*", re.ASCII)
_PARTS = re.compile(r"\s*(?:\d+\s*[a-zA-Z]+\s*){2,}", re.ASCII)


def seconds(value: object) -> float:
    """Convert a number or a text such as `500ms` to seconds. Raises ValueError."""
    if isinstance(value, int | float) and not isinstance(value, bool):
        amount = float(value)
    elif isinstance(value, str):
        summed = _sum(value)
        expected = 'a duration such as "500ms", "2s" or "5m"'
        amount = _read(value, SECONDS, "s", expected) if summed is None else summed
    else:
        raise ValueError(f'must be a duration such as "500ms", "2s" or "5m", not {quoted_value(value)}')
    if not math.isfinite(amount) or amount < 0:
        raise ValueError(f"must be a duration of zero or more, not {quoted_value(value)}")
    return amount


def size_bytes(value: object) -> int:
    """Convert a whole number or a text such as `64mb` to bytes. Raises ValueError."""
    expected = 'a size such as "64kb", "512mb" or 1048576'
    if isinstance(value, bool) or not isinstance(value, int | str):
        raise ValueError(f"must be {expected}, not {quoted_value(value)}")
    amount = value if isinstance(value, int) else _read(value, BYTES, "b", expected)
    if amount != int(amount):
        raise ValueError(f"must be a whole number of bytes, not {quoted_value(value)}")
    return int(amount)


def parse_size(text: str) -> int | None:
    """Bytes as Redis's configuration writes them (64mb, 1k), or None."""
    found = re.fullmatch(r"(\d{1,20})(b?|[kmg]b?)", text.lower(), re.ASCII)
    return None if found is None else int(found[1]) * BYTES[found[2] or "b"]


def parse_output_limits(text: str) -> dict[str, tuple[int, int, int]]:
    """Read Redis's client-output-buffer-limit: for each class, two sizes and seconds.

    Raises ValueError with Redis's text."""
    words, limits = text.split(), {}
    if len(words) % 4 or not words:
        raise ValueError("Wrong number of arguments in buffer limit configuration.")
    for name, *sizes, seconds in zip(words[::4], words[1::4], words[2::4], words[3::4], strict=True):
        if name.lower() not in _CLIENTS:
            raise ValueError("Invalid client class specified in buffer limit configuration.")
        hard, soft = map(parse_size, sizes)
        if hard is None or soft is None or not seconds.isdecimal():
            raise ValueError("Error in hard, soft or soft_seconds setting in buffer limit configuration.")
        limits[_CLIENTS[name.lower()]] = hard, soft, int(seconds)
    return limits


def written_ms(milliseconds: str | int) -> str | int:
    """Write a duration with its unit: 500ms, 2s, 5m."""
    return _written(int(milliseconds), {unit: round(1000 * s) for unit, s in SECONDS.items()})


def written_size(size: str | int) -> str | int:
    """Write a size with its unit: 64kb, 2gb. Returns a number if no unit fits exactly."""
    return _written(int(size), {unit: BYTES[unit] for unit in ("kb", "mb", "gb")})


def _written(amount: int, units: dict[str, int]) -> str | int:
    fitting = [unit for unit, each in units.items() if amount and amount % each == 0]
    return f"{amount // units[fitting[-1]]}{fitting[-1]}" if fitting else amount


def _sum(text: str) -> float | None:
    """Convert `1h30m` to seconds: several numbers with ever smaller units. Returns None for other texts."""
    if not _PARTS.fullmatch(text):
        return None
    parts = [(int(number), unit.lower()) for number, unit in re.findall(_PART, text, re.ASCII)]
    lengths = [SECONDS.get(_LONGER.get(unit, unit), 0.0) for _, unit in parts]
    if 0.0 in lengths or any(later >= earlier for earlier, later in pairwise(lengths)):
        return None
    return sum([number * length for (number, _), length in zip(parts, lengths, strict=True)])


def _read(text: str, units: Mapping[str, float], bare: str, expected: str) -> float:
    match = _QUANTITY.fullmatch(text)
    if match is None:
        raise ValueError(f"must be {expected}, not {str(text)!r}")
    number, typed = match[1], match[2].lower() or bare
    unit = _LONGER.get(typed, typed)
    if unit not in units:
        raise ValueError(f"unknown unit {match[2]!r} in {str(text)!r}; the units are {', '.join(units)}")
    # Whole numbers stay whole: a size above 2**53 bytes must not be rounded.
    return (int(number) if number.isdigit() else float(number)) * units[unit]
