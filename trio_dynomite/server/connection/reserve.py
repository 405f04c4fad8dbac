"""Keep back the end of a client's output, so that there is something to send while its EXEC runs. Pure.

`network/hub/trickle.py` spreads these bytes over the wait. They are kept only while a long transaction
arrives (`Transaction.is_long`), because some clients send it again if they hear nothing within their timeout.
"""

from attrs import define

from trio_dynomite.network.hub.trickle import PIECES
from trio_dynomite.protocol.pipe import Pipe


@define(eq=False)
class Reserve:
    """A pipe that passes on all but the last bytes. All output goes through it, so its order stays."""

    pipe: Pipe
    kept: bytes = b""
    _is_released: bool = False

    def write(self, data: bytes) -> None:
        """As in `Pipe`, except for the last `PIECES` bytes."""
        if not self._is_released:
            data = self.kept + data
            data, self.kept = data[:-PIECES], data[-PIECES:]
        if data:
            self.pipe.write(data)

    def release(self) -> Pipe:
        """Pass on what was kept, and keep nothing more. Return the pipe."""
        kept, self.kept, self._is_released = self.kept, b"", True
        self.write(kept)
        return self.pipe

    def close(self, reason: str = "closed here") -> None:
        """As in `Pipe`."""
        self.pipe.close(reason)

    def close_when_sent(self) -> None:
        """As in `Pipe`."""
        self.release().close_when_sent()

    def hold(self, held: bool) -> None:
        """As in `Pipe`."""
        self.pipe.hold(held)

    @property
    def unsent(self) -> int:
        """As in `Pipe`. The kept bytes count, so the native loop does not take the socket."""
        return self.pipe.unsent + len(self.kept)

    @property
    def fd(self) -> int:
        """The socket's descriptor, for CLIENT LIST."""
        return getattr(self.pipe, "fd", -1)
