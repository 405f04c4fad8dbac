"""This machine's clocks."""

import time

_MOMENT_S = 0.001
_LOOKS_MAX = 5


def wall_ms() -> int:
    """Unix time in milliseconds."""
    return time.time_ns() // 1_000_000


def both_clocks() -> tuple[int, float]:
    """Read Unix time in milliseconds and monotonic time at the same moment.

    If the process had to wait for the processor in between, a clock would seem to have jumped."""
    for _ in range(_LOOKS_MAX):
        before_s, now_ms, after_s = time.monotonic(), wall_ms(), time.monotonic()
        if after_s - before_s < _MOMENT_S:
            break
    return now_ms, after_s
