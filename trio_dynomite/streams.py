"""Standard output and error, written by a thread.

Writing to a full pipe, a stopped terminal or a hanging disk can block for any time, and with it the whole
node. So output waits in a queue for a thread. Lines that do not fit into the queue or cannot be written are
counted.
"""

import atexit
import io
import os
import select
import sys
import threading
from collections.abc import Callable
from queue import SimpleQueue

WAITING_MAX = 1 << 20
"""Characters that can wait for the thread; further lines are dropped."""
_LAST_WORDS_S = 1.0
"""How long an ending process waits until everything is written."""


class Background(io.TextIOBase):
    """A text stream that never blocks and never fails."""

    def __init__(self, fd: int, waiting_max: int = WAITING_MAX) -> None:
        self._fd, self._waiting_max = fd, waiting_max
        self._queue: SimpleQueue[str | Callable[[], object]] = SimpleQueue()
        # Each is changed by one side only, so neither needs a lock.
        self._put = self._taken = self._refused = self._failed = self._reported = 0
        threading.Thread(target=self._write_on, name=f"stream {fd}", daemon=True).start()

    @property
    def dropped(self) -> int:
        """Number of texts that were not written."""
        return self._refused + self._failed

    def newly_dropped(self) -> int:
        """The number since the last call; 0 while the queue is too full to report it."""
        new = self.dropped - self._reported
        if not new or self._put - self._taken > self._waiting_max // 2:
            return 0
        self._reported += new
        return new

    def fileno(self) -> int:
        """The file descriptor that the thread writes to."""
        return self._fd

    def isatty(self) -> bool:
        """Whether the output goes to a terminal."""
        return os.isatty(self._fd)

    def writable(self) -> bool:
        """Return True."""
        return True

    def write(self, text: str) -> int:
        """Queue `text`, if there is room."""
        if self._put - self._taken + len(text) > self._waiting_max:
            self._refused += 1
        else:
            self._put += len(text)
            self._queue.put(text)
        return len(text)

    def finish(self, within_s: float = _LAST_WORDS_S) -> bool:
        """Wait until all queued text is written. Returns whether that happened in time."""
        done = threading.Event()
        self._queue.put(done.set)
        return done.wait(within_s)

    def _write_on(self) -> None:
        while True:
            item = self._queue.get()
            if not isinstance(item, str):
                item()
                continue
            try:
                _write_all(self._fd, item.encode("utf-8", "backslashreplace"))
            except Exception:  # the reader has gone, or the disk is full; without this thread, no log follows
                self._failed += 1
            self._taken += len(item)


def _write_all(fd: int, data: bytes) -> None:
    while data:
        try:
            data = data[os.write(fd, data) :]
        except BlockingIOError:  # another process that shares the stream has made it non-blocking
            select.select((), (fd,), ())


def use_background() -> None:
    """Let threads write this process's output from now on, including tracebacks and warnings."""
    for name, fd in (("stdout", 1), ("stderr", 2)):
        if (before := getattr(sys, name)) is not None:
            before.flush()
        stream = Background(fd)
        setattr(sys, name, stream)
        atexit.register(stream.finish)
