"""Hot keys: those that transactions use again and again.

A read such as MGET would recall such a key for each of its rounds, find it changed, and take locks after all.
So a read that meets a lock is first **offered** to the transaction coordinator, which runs it if it has a hot
key. For other keys, one recall costs less than locks on all keys of the read.

An offered read makes no key hot. Else readers would keep each other there after the last writer has gone.
Neither does a request on very many keys, which would take long to count.
"""

from collections import Counter
from collections.abc import Iterable

from attrs import define, field

OFFERED = b"offered"
"""Stands for the attempt that an offered read follows. None has that name, so 0.5.0 refuses them all."""
_PERIOD_S = 0.5
_USES = 2
"""A key is hot if so many requests have used it in this period and the last one."""


@define(eq=False)
class HotKeys:
    """Outlasts the locks of the keys, so that one recall does not turn all readers away."""

    _uses: Counter[bytes] = field(factory=Counter)
    _uses_before: Counter[bytes] = field(factory=Counter)
    _period_ends_s: float = 0.0

    def note_use(self, keys: Iterable[bytes]) -> None:
        """Count a request that has run."""
        self._uses.update(keys)

    def has_any(self, keys: Iterable[bytes]) -> bool:
        """Whether one of these keys is hot."""
        return any(self._uses[key] + self._uses_before[key] >= _USES for key in keys)

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return bool(self._uses or self._uses_before)

    def tick(self, now_s: float) -> None:
        """Begin the next period, if it is time."""
        if now_s >= self._period_ends_s:
            self._uses_before, self._uses = self._uses, Counter()
            self._period_ends_s = now_s + _PERIOD_S
