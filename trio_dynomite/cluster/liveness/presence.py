"""A peer's presence: whether it is up, since when, and what the calls to it have shown.

`failure_detector.py` decides when it changes.
"""

import enum
from math import inf

from attrs import define

from trio_dynomite.turn import Turn


class Liveness(enum.Enum):
    """Whether a peer is up."""

    UP = "up"
    """Its link is open; or it sleeps, or is just being called after its sleep."""
    LIMBO = "limbo"
    """The link broke or was never opened; no node has taken over yet."""
    DOWN = "down"
    """Other replicas are primary for its keys until it comes back."""


@define(eq=False)
class Presence:
    """That of one peer."""

    liveness: Liveness = Liveness.LIMBO
    since_s: float = 0.0
    """Monotonic time at which `liveness` last changed."""
    changed_ms: int = 0
    """Wall-clock time at which its liveness or state last changed; 0: never."""
    reason: str = "not connected yet"
    """Why its link ended last."""
    was_refused: bool = False
    """The last attempt to connect was refused, so data that it kept in memory is lost."""
    is_unnamed: bool = False
    """Its host name did not exist at the last attempt to connect."""
    hangs: bool = False
    """It is or was silent on its last connection, and has refused none since. So it may run."""
    awaits_new_link: bool = False
    """This node has replaced its link, and the new one has neither opened nor ended yet."""
    is_wiped_out: bool = False
    """It has stopped, keeps no data, and will learn the ring from its peers when it returns."""
    busy_s: float = -inf
    """Monotonic time at which it last said that it is busy (`busy.py`)."""
    heard_busy_s: float = -inf
    """The last time at which this node said so, and the peer has answered a later ping or call."""
    expected_until_s: float = 0.0
    """In a plain cache: the monotonic time until which this node waits for a link to it; 0: it does not."""

    def become(self, liveness: Liveness, reason: str, turn: Turn) -> bool:
        """Take the failure detector's verdict. Return whether it is new."""
        self.reason, self.since_s = str(reason), turn.mono_s  # a `Lost` cannot be encoded
        if self.liveness is liveness:
            return False
        self.liveness, self.changed_ms = liveness, turn.now_ms
        return True

    def count_from(self, since_s: float) -> None:
        """Count its silence from another time, which moves the time at which it is declared down."""
        self.since_s = since_s

    def state_changed(self, now_ms: int) -> None:
        """Note that it has reported another state."""
        self.changed_ms = now_ms

    def follow_link(self, now_s: float, *, is_open: bool) -> None:
        """Let a proxy be up exactly while it is connected. It has no limbo, since nobody takes over."""
        self.liveness, self.since_s = Liveness.UP if is_open else Liveness.DOWN, now_s

    def left_cluster(self) -> None:
        """Note that it is no member any more."""
        self.liveness = Liveness.DOWN

    # Calls

    def call_taken(self) -> None:
        """Note that its port has accepted a connection. It hangs until it answers."""
        self.hangs = True

    def call_broken_off(self) -> None:
        """Note that it has ended a call before the handshake, so it does not hang."""
        self.hangs = False

    def call_failed(self, reason: str, *, refused: bool, unnamed: bool) -> None:
        """As in `FailureDetector.connect_failed`."""
        self.reason, self.was_refused, self.is_unnamed = str(reason), refused, unnamed
        self.hangs &= not (refused or unnamed)

    def handshake_refused(self) -> None:
        """Note that something listens on its port, although that refuses this node."""
        self.was_refused = False

    def handshake_failed(self, reason: str) -> None:
        """Note why a link has ended before it has opened."""
        self.reason = reason

    def link_opened(self) -> None:
        """Forget what earlier calls have shown."""
        self.was_refused = self.is_unnamed = self.hangs = self.awaits_new_link = self.is_wiped_out = False

    def link_broke(self, *, was_silent: bool, is_replaced: bool) -> None:
        """Note how its link has ended."""
        self.hangs, self.awaits_new_link = was_silent, is_replaced

    def judge_data(self, *, may_exist: bool) -> bool:
        """Note after a failed call whether it may still have data. Return whether that has changed."""
        before, self.is_wiped_out = self.is_wiped_out, not may_exist
        return before is not self.is_wiped_out

    # Waiting for it

    def said_busy(self, now_s: float) -> None:
        """Note that it is busy."""
        self.busy_s = now_s

    def heard_busy(self, said_s: float) -> None:
        """Note that it knows that this node was busy at that time."""
        self.heard_busy_s = said_s

    def expect(self, until_s: float) -> None:
        """Begin to wait for a link to it."""
        self.expected_until_s = until_s

    def stop_expecting(self) -> None:
        """End that wait, because the link has opened or the time is over."""
        self.expected_until_s = 0.0
