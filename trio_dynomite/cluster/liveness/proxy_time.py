"""The time of a proxy is that of its nodes, by which keys expire. Its machine's clock counts for nothing.

A node has read its clock between a question and the answer, which gives two bounds. The proxy begins with its
own clock, and moves its time only as far as the bounds of most nodes demand. So delays do not disturb it.
"""

from math import inf
from statistics import median_high, median_low

from attrs import define, field

from trio_dynomite.cluster.links.clocks import Offset
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.timekeeper import Timekeeper
from trio_dynomite.protocol.messages import Report


@define(eq=False)
class ProxyTimekeeper(Timekeeper):
    """The time of one proxy."""

    _upper: dict[str, Offset] = field(factory=dict)
    """How far each node's clock is ahead at most. `clocks` has the lower bounds."""
    _offset_ms: int | None = None
    """Of this proxy's time; None until a node serves."""
    _lead_ms: int = 0
    """How far timestamps are ahead of that, to follow the node that is furthest ahead."""

    def hear(self, peer: Peer, report: Report, asked_s: float) -> None:
        """As in `Timekeeper`."""
        super().hear(peer, report, asked_s)
        if asked_s > -inf:
            self._upper.setdefault(peer.name, Offset()).heard(report.now_ms + 1, asked_s)  # it rounds down

    def look_at_clocks(self) -> None:
        """Follow the nodes that serve. One whose clock is wrong does not."""
        roster, turn = self.roster, self.roster.turn
        self._upper = {name: one for name, one in self._upper.items() if name in roster.peers}
        own_ms = turn.now_ms - int(turn.mono_s * 1000)
        if names := [name for name in self._upper if roster.peers[name].is_serving]:
            lower = [self.clocks.of(name).ms for name in names]
            offset_ms = max(own_ms if self._offset_ms is None else self._offset_ms, median_low(lower))
            self._offset_ms = min(offset_ms, median_high([self._upper[name].ms for name in names]))
            self._lead_ms = max(0, max(lower) - self._offset_ms)
        if self._offset_ms is not None and self.clocks.note_error(own_ms - self._offset_ms):
            what = "proxy.clock_off" if self.clocks.is_off else "clock.right_again"
            roster.log(what, ahead_ms=self.clocks.beyond_ms)

    def _times_ms(self) -> tuple[int, int]:
        turn = self.roster.turn
        now_ms = turn.now_ms if self._offset_ms is None else self._offset_ms + int(turn.mono_s * 1000)
        return now_ms, now_ms + self._lead_ms
