"""Read ranges of keys ahead, a little in each turn, so that their user finds them in RocksDB's cache.

A thread cannot do that: rocksdict's iterators keep Python's lock while they wait for the disk. So a turn
reads until it has waited, and leaves the rest to later turns, in which other clients are served too. The
values are dropped, so writes meanwhile cannot outdate them.
"""

from collections import deque
from collections.abc import Callable, Generator, Iterable
from typing import Protocol

from attrs import define, field

from trio_dynomite.storage.rocksdb.disk import Disk, Range

_AT_A_TIME = 4
"""So many users take turns, and share RocksDB's cache. More would displace each other's blocks."""
_STEPS_MAX = 32
"""Of one user in a turn. They take some milliseconds even without a wait."""

Steps = Generator[None]


class Pace(Protocol):
    """Divides reading among turns."""

    def has_waited(self) -> bool:
        """Whether this turn has waited for the disk long enough, since it first asked."""

    def resume(self) -> None:
        """Call `Ranges.go_on` in a later turn."""


@define(eq=False)
class Ranges:
    """The users of ranges that wait for their turn."""

    disk: Disk
    _queue: deque[tuple[Steps, Callable[[], None]]] = field(factory=deque)

    @property
    def is_at_work(self) -> bool:
        """Whether a user waits, or has what was kept for it. A stalled disk would stop the turn itself."""
        return bool(self._queue or self.disk.kept)

    def when_read(self, ranges: Iterable[Range | None], then: Callable[[], None], pace: Pace) -> bool:
        """Whether these ranges were read, and the turn may use them. If not, `then` is called later."""
        steps = self.disk.read_ahead(ranges, self.disk.tuning.cache // _AT_A_TIME)
        if not (self._queue or pace.has_waited()) and _is_done(steps, pace):
            return True
        if not self._queue:
            pace.resume()
        self._queue.append((steps, then))
        return False

    def go_on(self, pace: Pace) -> Iterable[Callable[[], None]]:
        """Read on. Yield what must be called now; the time that it takes counts for this turn."""
        queue = self._queue
        for _ in range(len(queue)):
            if _is_done(queue[0][0], pace):
                yield queue[0][1]
                queue.popleft()
            else:
                queue.insert(_AT_A_TIME - 1, queue.popleft())
            if pace.has_waited():
                break
        if queue:
            pace.resume()

    def end_turn(self) -> None:
        """Drop what was kept for this turn, and outdated draws, unless a user may have waited for them."""
        if self.disk.kept:
            self.disk.kept = [kept for kept in self.disk.kept if not kept.is_done]
        if not self._queue:
            self.disk.draws.drop_outdated()

    def stop(self) -> None:
        """Drop all users, because their iterators would keep the database open."""
        while self._queue:
            self._queue.pop()[0].close()


def _is_done(steps: Steps, pace: Pace) -> bool:
    """Take steps until the turn has waited, or has taken many. Return whether none is left."""
    return not any(taken >= _STEPS_MAX or pace.has_waited() for taken, _ in enumerate(steps))
