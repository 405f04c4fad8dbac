"""A progress line for a terminal."""

import sys
import time
from types import TracebackType

from trio_dynomite.admin import words
from trio_dynomite.cli import _options


class Progress:
    """Writes to stderr. After Ctrl-C, it prints what becomes of the work."""

    def __init__(self, when_interrupted: str) -> None:
        self._when_interrupted = when_interrupted
        self._is_shown = sys.stderr.isatty()
        self._logged_s = time.monotonic()

    def __enter__(self) -> Progress:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.say("")
        if kind is KeyboardInterrupt:
            sys.stderr.write(self._when_interrupted + "\n")

    def say(self, text: str, *, logged_every_s: float | None = None) -> None:
        """Replace the line with `text`. Without a terminal, write it as a line at this interval, if any."""
        text = words.clean(text)
        if self._is_shown:
            sys.stderr.write("\r\x1b[K" + words.cut(text, _options.width() - 1))
            sys.stderr.flush()
        elif logged_every_s is not None and time.monotonic() - self._logged_s >= logged_every_s:
            self._logged_s = time.monotonic()
            sys.stderr.write(text + "\n")
