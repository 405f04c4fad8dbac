"""Pause processes and observe them, with all their threads."""

import os
import signal
import time
from contextlib import suppress
from pathlib import Path

_STOPPED = {"T", "t"}
_DEAD = {"Z", "X"}
_FREEZE_MAX_S = 15.0


def freeze(pid: int) -> None:
    """Pause a process with SIGSTOP, and wait until it is paused.

    The signal reaches one thread, which stops the others. Until it gets a core, they still answer."""
    os.kill(pid, signal.SIGSTOP)
    deadline = time.monotonic() + _FREEZE_MAX_S
    while _thread_states(pid) - _STOPPED - _DEAD:
        if time.monotonic() > deadline:
            raise TimeoutError(f"process {pid} still runs {_FREEZE_MAX_S:g} s after SIGSTOP")
        time.sleep(0.001)


def is_alive(pid: int) -> bool:
    """Whether a process has a thread left, paused or not. Its sockets and locks last that long."""
    return bool(_thread_states(pid) - _DEAD)


def _thread_states(pid: int) -> set[str]:
    states = set()
    has_ended = suppress(FileNotFoundError, ProcessLookupError)
    with has_ended:
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with has_ended:
                states.add((thread / "stat").read_text().rpartition(")")[2].split()[0])
    return states
