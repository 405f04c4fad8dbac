"""The time of a node's commands and timestamps, by its own clock and those of its peers (`links/clocks.py`).

A new primary must write later timestamps than the one that it replaces. So timestamps follow the neighbour
that is furthest ahead, and a node whose clock is wrong does not serve.
"""

from itertools import islice
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.links.clocks import CLOCK_REFERENCES, FAR_S, JURY, PROMPT_S, Clocks
from trio_dynomite.cluster.liveness.leases import Leases
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.data.stamp import horizon_at, milliseconds
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.messages import Report

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster


@define(eq=False)
class Timekeeper:
    """The time of one node."""

    roster: Roster
    clocks: Clocks
    leases: Leases

    def advance_clock(self) -> None:
        """Advance the clock that timestamps come from; by the other nodes' time while this node's is wrong.

        Before a node has served, it cannot know whether its clock is right, and makes no timestamps."""
        turn, clock = self.roster.turn, self.roster.keyspace.clock
        self.clocks.hear(turn.mono_s)
        now_ms, stamp_ms = self._times_ms()
        turn.shift_ms = now_ms - turn.now_ms
        if self.roster.has_served:
            clock.advance(now_ms, stamp_ms, int(turn.mono_s * 1000))
        clock.now_ms = turn.present_ms

    def _times_ms(self) -> tuple[int, int]:
        """Return the time of commands and that of timestamps, when the turn began."""
        turn = self.roster.turn
        stamp_ms = self.clocks.stamp_ms(turn.now_ms, turn.mono_s)
        return stamp_ms if self.clocks.is_off else turn.now_ms, stamp_ms

    def spend(self, spent_ms: int) -> None:
        """Move the time of commands on to so long after the beginning of the turn.

        Timestamps stay behind: the leases may have ended, and those of a new primary must be later."""
        self.roster.turn.spent_ms = spent_ms
        self.roster.keyspace.clock.now_ms = self.roster.turn.present_ms

    def clock_leapt(self) -> None:
        """Expire all leases after this node's wall clock has jumped ahead.

        A node that takes over must use later timestamps than this one, so it has to learn the new time first.
        """
        self.leases.void()
        self.look_at_clocks()
        self.leases.check()
        self.roster.report_state()

    def look_at_clocks(self) -> None:
        """Stop being primary and serving reads while this node's clock is wrong."""
        clocks = self.clocks
        clock_references = {peer.name for peer in self.roster.awake if not peer.is_neighbour}
        if clocks.look(self.roster.turn.now_ms, self.roster.turn.mono_s, clock_references):
            what = "clock.off" if clocks.is_off else "clock.right_again"
            self.roster.log(what, ahead_ms=clocks.beyond_ms, limit="timeouts.max_clock_drift")
            if clocks.is_off and self.roster.own.state is NodeState.NORMAL:
                self.roster.coordinator.failover.set_state(NodeState.WRITES_ONLY)

    def hear(self, peer: Peer, report: Report, asked_s: float) -> None:
        """Read a peer's clocks from the report that this node asked for at `asked_s`."""
        turn, clocks = self.roster.turn, self.clocks
        peer.time_report(turn.mono_s - asked_s, report.now_ms - turn.now_ms)
        is_prompt = self._is_prompt(peer, turn.mono_s - asked_s)
        if not peer.is_asleep:
            clocks.add_reading(clocks.of(peer.name), report.now_ms, turn.mono_s, is_prompt=is_prompt)
        if report.steady_ms is not None:
            clocks.add_reading(peer.clock, report.steady_ms, turn.mono_s, is_prompt=is_prompt)

    def _is_prompt(self, peer: Peer, took_s: float) -> bool:
        """Whether an answer that took `took_s` measures the peer's clock."""
        return took_s <= PROMPT_S + (min(peer.round_trip_s, FAR_S) if self.roster.is_far(peer) else 0.0)

    def stamp_ms_for(self, peer: Peer) -> int:
        """Return the time of this node's timestamps for a heartbeat; 0 if the peer does not need it."""
        stamp_ms = milliseconds(self.roster.keyspace.clock.last)
        return stamp_ms if stamp_ms > self.roster.turn.now_ms and peer.is_neighbour else 0

    def follow_stamps(self, stamp_ms: int) -> None:
        """Keep up with the timestamps of a neighbour, which this node may have to replace as primary."""
        if stamp_ms - self.roster.turn.now_ms <= self.roster.settings.clock_drift_max_ms:
            self.roster.keyspace.clock.observe(horizon_at(stamp_ms))

    def call_clock_references(self) -> None:
        """Keep enough links to tell whose clock is wrong."""
        neighbours = self.roster.neighbours
        lacking = (JURY if self.clocks.is_disputed else CLOCK_REFERENCES) - len(neighbours.chosen)
        others = (peer for peer in neighbours.in_turn if peer.is_up and not peer.is_neighbour)
        for peer in islice(others, max(0, lacking)):
            neighbours.call(peer)
