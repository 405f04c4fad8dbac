"""Wait queues: the commands that wait for a key at its primary, first come, first served.

When the key is written, the first in its queue is **called**. If its client is connected to this node, the
command runs immediately. Otherwise its node is notified, and the key is reserved for a moment, until that
node has run the command or has left. A command that finds nothing keeps its place.
"""

from bisect import insort
from collections.abc import Callable

from attrs import define, field

HOLD_S = 1.0
"""How long a key is reserved for a node that was called and has not answered."""


@define(eq=False)
class QueueEntry:
    """The place of one command in the queues of its keys, which all have one replica set."""

    number: int
    """Given at the first attempt, and kept."""
    keys: list[bytes]
    call: Callable[[], bool]
    """Run the command, or notify its node. True: it is served or gone. False: it stays in the queue."""
    group: bytes | None = None
    """That of XREADGROUP, which is also called when its key is deleted, since the group is deleted, too."""
    held_until_s: float = 0.0
    """Until when the keys are reserved for it, after it was called."""
    in_core: object = None
    """Its `server.waiting_pops.Pop`, while the native core may run it."""

    def __lt__(self, other: QueueEntry) -> bool:
        return self.number < other.number


@define(eq=False)
class WaitingRoom:
    """All wait queues of one node."""

    queues: dict[bytes, list[QueueEntry]] = field(factory=dict)
    numbers: int = 0

    def __len__(self) -> int:
        return len(self.queues)

    def next_number(self) -> int:
        """Return a number behind all others."""
        self.numbers += 1
        return self.numbers

    def enqueue(self, entry: QueueEntry) -> None:
        """Add a command to the queues of its keys, in the order of the numbers."""
        for key in dict.fromkeys(entry.keys):
            insort(self.queues.setdefault(key, []), entry)

    def leave(self, entry: QueueEntry) -> None:
        """Remove a command from its queues."""
        for key in dict.fromkeys(entry.keys):
            queue = self.queues.get(key, [])
            if entry in queue:
                queue.remove(entry)
                if not queue:
                    del self.queues[key]

    def written(
        self,
        key: bytes,
        now_s: float,
        is_there: Callable[[bytes], bool],
        is_drained: Callable[[bytes, bytes], bool],
        after: int = 0,
    ) -> None:
        """Call the commands that wait for `key`, as long as there is something for them.

        `is_drained`: whether a group has read all of a stream. Otherwise each entry, its delivery and its
        acknowledgement would call all idle consumers.
        `after`: only those behind this number; the others were called before."""
        entries = [entry for entry in self.queues.get(key, ()) if entry.number > after]
        if not is_there(key):
            for entry in entries:
                if entry.group is not None and entry.call():
                    self.leave(entry)
            return
        drained: set[bytes] = set()
        for entry in entries:
            if entry.held_until_s > now_s:
                return
            if entry.group is not None and (entry.group in drained or is_drained(key, entry.group)):
                drained.add(entry.group)
                continue
            if entry not in self.queues.get(key, ()):
                continue
            if entry.call():
                self.leave(entry)
                if not is_there(key):
                    return
            elif entry.held_until_s > now_s:
                return
