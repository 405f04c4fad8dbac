"""A progress line, shown only on a terminal."""

import sys
from types import TracebackType

from trio_dynomite.admin import words
from trio_dynomite.cli import _options


class Progress:
    """Writes to stderr. After Ctrl-C, it prints what becomes of the work."""

    def __init__(self, when_interrupted: str) -> None:
        self._when_interrupted = when_interrupted
        self._is_shown = sys.stderr.isatty()

    def __enter__(self) -> "Progress":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.say("")
        if kind is KeyboardInterrupt:
            sys.stderr.write(self._when_interrupted + "\n")

    def say(self, text: str) -> None:
        """Replace the line with `text`."""
        if self._is_shown:
            sys.stderr.write("\r\x1b[K" + words.cut(text, _options.width() - 1))
            sys.stderr.flush()
