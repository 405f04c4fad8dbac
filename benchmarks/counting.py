"""A client that increments counters of its own, and notes its stalls, errors and wrong counts."""

import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import cycle

from attrs import define, field

from benchmarks.wire import Client, ReplyError

_BETWEEN_S = 0.01
_RETRY_S = 0.1


@define(eq=False)
class Counting:
    """One connection. After an error, it connects again, and stays with its key."""

    connect: Callable[[], Client]
    keys: Sequence[str]
    replies: int = 0
    longest_s: float = 0.0
    """The longest time from the first attempt of an increment to its success."""
    errors: Counter[str] = field(factory=Counter)
    wrong: int = 0
    """The increments that were acknowledged and lost, or have counted twice."""
    _counts: Counter[str] = field(factory=Counter)

    def run(self, is_over: threading.Event) -> None:
        """Increment the keys in turn."""
        keys = cycle(self.keys)
        key, began_s, failed = next(keys), time.perf_counter(), 0
        while not is_over.is_set():
            is_sent = False
            try:
                with self.connect() as client:
                    while not is_over.is_set():
                        is_sent = True
                        self.note(key, client.call("INCR", key), failed)
                        self.longest_s = max(self.longest_s, time.perf_counter() - began_s)
                        time.sleep(_BETWEEN_S)
                        key, began_s, failed = next(keys), time.perf_counter(), 0
            except (ReplyError, OSError) as error:
                self.errors[str(error)] += 1
                failed += is_sent
                time.sleep(_RETRY_S)

    def note(self, key: str, count: int, failed: int) -> None:
        """Check a reply. Each of the `failed` attempts before it may have counted, or not."""
        least = self._counts[key] + 1
        self.wrong += max(0, least - count, count - least - failed)
        self._counts[key] = count
        self.replies += 1
