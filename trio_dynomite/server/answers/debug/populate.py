"""DEBUG POPULATE: create many test keys with SETNX, a few hundred in each turn."""

from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.commands.table import TABLE
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.protocol.replies import OK, is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.model import Level
    from trio_dynomite.server.connection.connection import Place

_A_TURN = 500
_VALUE = b"value:%d"


@define(eq=False)
class Population:
    """The progress of creating keys."""

    coordinator: Coordinator
    write_level: Level
    count: int
    prefix: bytes
    size: int
    """Bytes of each value, at least; 0: as many as it needs."""
    place: Place
    made: int = 0
    unanswered: int = 0
    failure: bytes | None = None

    def go_on(self) -> None:
        """Create the next few hundred keys."""
        spec = TABLE[b"setnx"]
        end = min(self.count, self.made + _A_TURN)
        self.unanswered = end - self.made + 1
        for number in range(self.made, end):
            value = (_VALUE % number).ljust(self.size, b"\0")
            args = [b"SETNX", b"%b:%d" % (self.prefix, number), value]
            ask(self.coordinator.router, spec, args, (self.write_level, self.write_level), self)
        self.made = end
        self.done(OK)

    def done(self, reply: bytes) -> None:
        """Count the reply for one key."""
        if is_error(reply):
            self.failure = reply
        self.unanswered -= 1
        if self.unanswered:
            return
        if self.made < self.count and self.failure is None:
            self.coordinator.turn.soon(self.go_on)
        else:
            self.place.done(self.failure or OK)
