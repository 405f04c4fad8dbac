"""The gate: hold replies until storage confirms the writes of their turn.

This is for stores whose writes are on a server only some time after the turn. `made` grows with
each commit that writes something, and `confirm` is called when all commits up to one are safe. A turn's
replies to clients and peers leave when its commits, and all before, are safe. So no client sees anything that
may still be lost, not even a reader. Turns go on meanwhile, and many commits become safe together.

This node's own calls and effects do not wait, except for quorum frames (`cluster/links/outbox.py`).
Others that must use `AfterCommit`.
"""

from collections import deque
from collections.abc import Callable
from typing import Protocol

from attrs import define, field

type Kept[Output] = deque[tuple[int, Output]]
"""(commit, output that may leave when it is safe), in order."""


class Held(Protocol):
    """A channel whose output waits for the gate."""

    def release(self, gate: Gate) -> None:
        """Send what waited for the commits that are safe now."""

    def refuse(self, number: int) -> None:
        """Drop what waited for commit `number`, which could not be stored."""


@define(eq=False)
class Gate:
    """Numbers the commits, and holds the output that depends on them."""

    made: int = 0
    """The newest commit."""
    safe: int = 0
    """The newest commit that is safe."""
    held: list[Held] = field(factory=list)
    """Channels whose output waits."""
    on_refused: Callable[[], None] = lambda: None
    """Drops the replies that have not reached their channel, because they wait for something else."""

    @property
    def is_shut(self) -> bool:
        """Whether any commit is not safe yet."""
        return self.made > self.safe

    def holds[Output](self, channel: Held, kept: Kept[Output], output: Output) -> bool:
        """Whether a channel's output of this turn must wait. If so, it is added to `kept`."""
        if not kept:
            if self.made <= self.safe:
                return False
            self.held.append(channel)
        kept.append((self.made, output))
        return True

    def let_out[Output](self, channel: Held, kept: Kept[Output], send: Callable[[Output], None]) -> None:
        """Send the part of `kept` that is safe. The channel waits on for the rest."""
        while kept and kept[0][0] <= self.safe:
            send(kept.popleft()[1])
        if kept:
            self.held.append(channel)

    def confirm(self, number: int) -> None:
        """Send what waited for the commits up to `number`: they are safe. Call it in a turn."""
        self.safe = max(self.safe, number)
        held, self.held = self.held, []
        for channel in held:
            channel.release(self)

    def refuse(self, number: int) -> None:
        """Send nothing about a commit that could not be stored: its outcome is unknown."""
        for channel in list(self.held):
            channel.refuse(number)
        self.on_refused()


@define(eq=False)
class AfterCommit:
    """Calls `then` when storage has confirmed or refused the commits up to `number`."""

    number: int
    then: Callable[[], None]

    def release(self, gate: Gate) -> None:
        """Call it, or wait on."""
        if gate.safe >= self.number:
            self.then()
        else:
            gate.held.append(self)

    def refuse(self, number: int) -> None:
        """Do nothing: the gate opens after a refusal, too."""
