"""The class of `sequence.pyx` that Python code uses."""

from collections import deque

class Sequence(deque[bytes]):  # not a deque, but has the methods that lists use
    size: int

    def slice(self, start: int, stop: int) -> list[bytes]: ...
