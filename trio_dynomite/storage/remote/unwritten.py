"""Keep the writes that a full server has refused, until it accepts them.

Such a server refuses writes and answers everything else (`driver.FullError`). By then the node has merged the
change, so it keeps it, with all later ones, and tries to write a note now and then. When that succeeds, they
follow together. Until then the store is behind: the node acknowledges nothing to its peers, and refuses
clients' writes before they change anything.
"""

from collections.abc import Iterable

from attrs import define, field

from trio_dynomite.data.record import VALUE
from trio_dynomite.storage.remote.cache import Entry
from trio_dynomite.storage.remote.driver import BUNDLE_KEYS

_PAUSE_FIRST_S, _PAUSE_MAX_S = 0.5, 4.0
_CALM_S = 30.0
"""A server that accepted writes for this long is tried again soon after a refusal."""
_DELETIONS = 2 * BUNDLE_KEYS
"""So many deletions in a row fill a bundle, wherever it begins."""


@define(eq=False)
class Unwritten:
    """The writes that the server does not have, and when to try again."""

    is_refusing: bool = False
    """Whether the server refuses writes, as far as is known."""
    why: str = ""
    """The server's last error, until it has all writes."""
    entries: dict[bytes, Entry] = field(factory=dict)
    notes: dict[bytes, None] = field(factory=dict)
    is_trying: bool = False
    """Whether a note was sent to see whether the server accepts writes."""
    is_news: bool = False
    """Whether the first refusal came in this turn. Clients must get no reply for its earlier changes."""
    commit: int = 0
    """When this commit is written, all writes are."""
    _now_s: float = 0.0
    _next_s: float = 0.0
    _pause_s: float = _PAUSE_FIRST_S
    _taken_s: float = 0.0
    """Since when it accepts writes."""

    @property
    def frees_memory(self) -> bool:
        """Whether there are only deletions, or enough for a whole bundle. A full server takes those."""
        run = 0
        for entry in self.entries.values():
            run = run + 1 if entry.record is None or entry.record[VALUE] is None else 0
            if run == _DELETIONS:
                return True
        return run == len(self.entries)

    def refused(self, changed: Iterable[tuple[bytes, Entry]], why: str) -> None:
        """Add writes that the server has refused."""
        self.entries.update(changed)
        if not self.is_refusing:
            self.is_news = True
            if self._now_s > self._taken_s + _CALM_S:
                self._pause_s = _PAUSE_FIRST_S
        self.why, self.is_refusing, self.is_trying = why, True, False
        self._next_s = self._now_s + self._pause_s

    def begin_trial(self, now_s: float) -> bool:
        """Return whether it is time for a trial."""
        self._now_s = now_s
        if not self.is_refusing or self.is_trying or now_s < self._next_s:
            return False
        self._pause_s, self.is_trying = min(self._pause_s * 2, _PAUSE_MAX_S), True
        return True

    def take(self) -> tuple[dict[bytes, Entry], dict[bytes, None]]:
        """Return all writes: the server accepts them again."""
        entries, self.entries = self.entries, {}
        notes, self.notes = self.notes, {}
        self.is_refusing = self.is_trying = False
        self._taken_s = self._now_s
        return entries, notes
