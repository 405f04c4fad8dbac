"""Ends this process if a test hangs, with the stacks of its threads.

pytest-xdist then tells which test it was, and goes on with another process. An exception would not do:
Hypothesis would run the test again, and nothing on Trio would run after it.
"""

import faulthandler
from collections.abc import Iterator
from contextlib import contextmanager

_running: list[tuple[float, int]] = []


def start(limit_s: float, stderr: int) -> None:
    """Count from now."""
    _running[:] = [(limit_s, stderr)]
    faulthandler.dump_traceback_later(limit_s, exit=True, file=stderr)


def stop() -> None:
    """There is no limit any more."""
    _running.clear()
    faulthandler.cancel_dump_traceback_later()


@contextmanager
def lifted() -> Iterator[None]:
    """The block may take any time, and the limit counts anew after it."""
    before = [*_running]
    stop()
    try:
        yield
    finally:
        for limit in before:
            start(*limit)
