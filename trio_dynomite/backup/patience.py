"""Repeat a request while its destination is unavailable: object stores fail briefly, throttle and hang."""

import random
import time
from collections.abc import Callable
from contextlib import suppress

import trio

from trio_dynomite.backup.destination import WAITS, UnavailableError

PATIENCE_S = 120.0
Say = Callable[[str], object]
"""Is told what a request waits for, and "" when that has ended. It is called in the request's thread."""
_FIRST_S, _LONGEST_S = 0.25, 8.0


def repeated[T](request: Callable[[], T], say: Say) -> T:
    """Return the result of an idempotent request. Blocks, and raises BackupError."""
    until_s, pause_s = time.monotonic() + PATIENCE_S, 0.0
    try:
        while True:
            try:
                return request()
            except UnavailableError as why:
                if (left_s := until_s - time.monotonic()) <= 0:
                    raise UnavailableError(f"{why} (it was tried for {PATIENCE_S:g} s)") from None
                say(f"{WAITS} {left_s:.0f} s more, since {why}")
            pause_s = min(2 * pause_s or _FIRST_S, _LONGEST_S)
            time.sleep(min(left_s, pause_s * random.uniform(0.5, 1)))  # nodes that are throttled drift apart
            with suppress(RuntimeError):  # no thread of Trio
                trio.from_thread.check_cancelled()
    finally:
        if pause_s:
            say("")
