"""A channel whose output waits until the storage has confirmed the turn's writes."""

from collections import deque

from attrs import define, field

from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.trickle import PIECES
from trio_dynomite.storage.gate import Gate, Kept


@define(eq=False)
class GatedChannel(Channel):
    """Holds back output behind the gate (`storage/gate.py`)."""

    gate: Gate = field(kw_only=True)
    _staged: list[bytes] = field(factory=list)
    """This turn's output."""
    _kept: Kept[list[bytes]] = field(factory=deque)
    _kept_bytes: int = 0
    """Bytes in both."""

    def write(self, data: bytes) -> None:
        """Send `data` when the turn has ended and its commits are confirmed."""
        if not self._is_touched:
            self._is_touched = True
            self.hub.touched.append(self)
        self._staged.append(data)
        self._kept_bytes += len(data)

    def flush(self) -> None:
        """Send as much as the gate allows and the socket accepts."""
        if self._staged:
            staged, self._staged = self._staged, []
            if not self.gate.holds(self, self._kept, staged):
                self._let_out(staged)
        super().flush()

    def stretch(self, pieces: int = PIECES, piece_bytes: int = 1) -> None:
        """As in `Channel`. The caller knows that no unsent output depends on a commit."""
        self._let_out([*[part for _, parts in self._kept for part in parts], *self._staged])
        self._kept.clear()
        self._staged = []
        super().stretch(pieces, piece_bytes)

    def release(self, gate: Gate) -> None:
        """As in `Held`."""
        gate.let_out(self, self._kept, self._let_out)
        is_touched = self._is_touched
        super().flush()
        self._is_touched = is_touched

    def refuse(self, number: int) -> None:
        """Close the channel if its output depends on the failed commit `number`."""
        if self._kept and self._kept[-1][0] >= number:
            self.close("the write that its reply depends on could not be stored")

    def _let_out(self, parts: list[bytes]) -> None:
        size = sum(map(len, parts))
        self._out += parts
        self._waiting += size
        self._kept_bytes -= size

    @property
    def unsent(self) -> int:
        """Bytes of unsent output."""
        return self._kept_bytes + super().unsent

    def close(self, reason: str = "closed here") -> None:
        """Close the socket now, and drop held back output."""
        self._staged.clear()
        self._kept.clear()
        self._kept_bytes = 0
        super().close(reason)
