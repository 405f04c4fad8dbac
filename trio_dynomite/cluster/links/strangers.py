"""Strangers: connections to the peer port that have yet to say HELLO.

Anybody who can reach the port can open them. So they are few, may send little (`HELLO_MAX`), and have as long
as a peer may be silent. One too many takes the place of another (`pending.py`): a peer says HELLO as soon as
it is connected.
"""

from typing import TYPE_CHECKING, Protocol

from attrs import define, field

from trio_dynomite.cluster.links.pending import PendingConnections
from trio_dynomite.cluster.links.refusals import Refusals

if TYPE_CHECKING:
    from trio_dynomite.protocol.pipe import Pipe

STRANGERS_MAX = 64
"""At one time, besides one for each peer."""


class Stranger(Protocol):
    """The handler of such a connection."""

    @property
    def caller(self) -> str:
        """The address from which it was opened."""

    @property
    def pipe(self) -> Pipe:
        """The connection."""


@define(eq=False)
class Strangers:
    """Limits the number and the time of these connections."""

    refusals: Refusals
    """Logs refused connections."""
    patience_s: float
    most: int
    closed: int = 0
    """Connections that were closed because there were too many, or they were too slow."""
    _pending: PendingConnections[Stranger] = field(factory=PendingConnections)

    def __len__(self) -> int:
        return len(self._pending)

    def came(self, stranger: Stranger, now_s: float) -> None:
        """Add a new connection, and close another if there are too many."""
        if len(self._pending) >= self.most and (one := self._pending.one_to_drop()) is not None:
            self._close(one, "too many others have not said HELLO")
        self._pending.add(stranger, now_s)

    def left(self, stranger: Stranger) -> None:
        """Remove a connection that has sent HELLO, or was closed."""
        self._pending.discard(stranger)

    def extend_deadlines(self, late_s: float) -> None:
        """Give all connections `late_s` more seconds, because this node did not run."""
        self._pending.extend_deadlines(late_s)

    def tick(self, now_s: float) -> None:
        """Close those whose time is over."""
        for stranger in self._pending.added_before(now_s - self.patience_s):
            self._close(stranger, "it did not say HELLO")

    def _close(self, stranger: Stranger, reason: str) -> None:
        self.closed += 1
        stranger.pipe.close(reason)
