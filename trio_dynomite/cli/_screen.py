"""A whole terminal for one program: what it shows, and what is typed. It is left as it was found."""

import os
import select
import signal
import sys
import termios
import tty
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

_ENTER = "\x1b[?1049h\x1b[?25l"  # another screen, without a cursor
_LEAVE = "\x1b[?25h\x1b[?1049l"
KEYS = {"\x1b[A": "up", "\x1b[B": "down", "\x1bOA": "up", "\x1bOB": "down", "\x1b": "esc", "\r": "enter"} | {
    "\n": "enter",
    "\x7f": "back",
    "\x08": "back",
}


class Screen:
    """The terminal in full-screen mode; `opened` creates it."""

    def __init__(self) -> None:
        self._input = sys.stdin.fileno()
        self._before = termios.tcgetattr(self._input)
        self._waker, self._wake = os.pipe()
        os.set_blocking(self._wake, False)
        os.set_blocking(self._waker, False)

    def wake(self) -> None:
        """End a wait; from any thread."""
        try:
            os.write(self._wake, b"!")
        except BlockingIOError:  # it has been woken often enough
            pass

    def wait(self, seconds: float) -> list[str]:
        """Wait for keys, and return them; none after `wake` or `seconds`."""
        ready, _, _ = select.select([self._input, self._waker], [], [], seconds)
        if self._waker in ready:
            os.read(self._waker, 1 << 10)
        if self._input not in ready:
            return []
        typed = os.read(self._input, 1 << 10)
        if not typed:
            raise KeyboardInterrupt  # the terminal is gone
        return split(typed.decode(errors="ignore"))

    def show(self, lines: Sequence[str]) -> None:
        """Put `lines` in the place of what is there."""
        sys.stdout.write("\x1b[H" + "\r\n".join([f"{line}\x1b[K" for line in lines]) + "\x1b[J")
        sys.stdout.flush()

    def size(self) -> tuple[int, int]:
        """Columns and lines."""
        found = os.get_terminal_size(sys.stdout.fileno())
        return found.columns or 80, found.lines or 24

    def enter(self) -> None:
        """Take the terminal."""
        tty.setcbreak(self._input)
        sys.stdout.write(_ENTER)
        sys.stdout.flush()

    def leave(self) -> None:
        """Restore the terminal."""
        termios.tcsetattr(self._input, termios.TCSADRAIN, self._before)
        sys.stdout.write(_LEAVE)
        sys.stdout.flush()

    def suspend(self, *_: Any) -> None:
        """Stop, as Ctrl-Z asks; returns when the shell goes on with us."""
        self.leave()
        os.kill(os.getpid(), signal.SIGSTOP)
        self.enter()
        self.wake()


def split(typed: str) -> list[str]:
    """Single keys; those with names by their names, and none that are unknown."""
    found = []
    while typed:
        if typed[0] == "\x1b" and len(typed) > 2 and typed[1] in "[O":
            end = next(
                (at for at in range(2, len(typed)) if typed[at].isalpha() or typed[at] == "~"), len(typed)
            )
            key, typed = typed[: end + 1], typed[end + 1 :]
        else:
            key, typed = typed[0], typed[1:]
        if key in KEYS or key.isprintable():
            found.append(KEYS.get(key, key))
    return found


@contextmanager
def opened() -> Iterator[Screen]:
    """The terminal, until the end of the block, whatever ends it."""

    def end(*_: Any) -> None:
        raise KeyboardInterrupt

    screen = Screen()
    handlers = {signal.SIGWINCH: lambda *_: screen.wake(), signal.SIGTSTP: screen.suspend}
    before = {
        each: signal.signal(each, handler)
        for each, handler in {**handlers, signal.SIGTERM: end, signal.SIGHUP: end}.items()
    }
    screen.enter()
    try:
        yield screen
    finally:
        try:
            screen.leave()
        except OSError, termios.error:  # the terminal is gone
            pass
        for each, handler in before.items():
            signal.signal(each, handler)
