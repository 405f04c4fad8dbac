"""Progress of work that takes a while: a line of a terminal that is written anew, and nothing elsewhere."""

import sys
from types import TracebackType

from trio_dynomite.admin import words
from trio_dynomite.cli import _options


class Progress:
    """On stderr, so that the output stays what was asked for.

    Whoever interrupts it is told what becomes of the work."""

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
        """Put `text` in the place of what is there."""
        if self._is_shown:
            sys.stderr.write("\r\x1b[K" + words.cut(text, _options.width() - 1))
            sys.stderr.flush()
