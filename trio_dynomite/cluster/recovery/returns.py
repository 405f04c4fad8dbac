"""Returns: copies with which peers have brought lost writes back (`lost_ranges.py`, `setbacks.py`).

A copy counts once: after a kill, the same snapshot would bring back the keys that were deleted since. But if
its run ends before this node has read it, it counts again.
"""

from collections.abc import Collection

from attrs import define, field

from trio_dynomite.protocol.messages import History

Copy = list[int]
"""Times that tell a copy, and the loss that it fills."""


@define(eq=False)
class Returns:
    """The last such copy of each peer."""

    read: dict[str, Copy] = field(factory=dict)
    _unread: dict[str, tuple[tuple[int, ...], Copy]] = field(factory=dict)
    """With the start of the peer's run."""

    def hear(self, name: str, history: History) -> None:
        """Forget a peer's unread copy if its history shows that the run has ended."""
        if name in self._unread and self._unread[name][0] != history.runs_ms[-1:]:
            del self._unread[name]

    def last(self, name: str) -> Copy | None:
        """Return the copy of a peer that has counted already."""
        return self._unread[name][1] if name in self._unread else self.read.get(name)

    def note(self, name: str, history: History, copy: Copy) -> None:
        """Count the copy of a peer's run."""
        self._unread[name] = history.runs_ms[-1:], copy

    def note_read(self, name: str) -> bool:
        """Note that this node has all records of a peer. Return whether anything must be stored."""
        if is_news := name in self._unread:
            self.read[name] = self._unread.pop(name)[1]
        return is_news

    def stored(self, peers: Collection[str]) -> dict[str, Copy]:
        """What must outlive this run."""
        return {name: copy for name, copy in self.read.items() if name in peers}
