"""This node's own state, as it reports it to its peers."""

from __future__ import annotations

from attrs import define, field

from trio_dynomite.model import NodeState
from trio_dynomite.protocol.frames import BASELINE, Ability
from trio_dynomite.protocol.messages import Report
from trio_dynomite.topology.view import View
from trio_dynomite.turn import Turn


@define(eq=False)
class OwnState:
    """What `Peer` is for other nodes."""

    view: View
    """The ring that this node uses."""
    state: NodeState = NodeState.INIT
    state_ms: int = 0
    """Wall-clock time at which the node entered `state`."""
    has_all_data: bool = False
    """Initial sync is complete for the slots that this node has in the current ring."""
    no_quorum: str | None = None
    """Why this node does not count for quorums, and refuses these levels for its ranges."""
    handicap: int = 0
    """The `HANDICAPS` that this node reports, so that another replica is primary."""
    has_unlearned: bool = False
    """Since it last had all data, it has got slots without copying them first."""
    is_copying: bool = False
    """It reports that, or that it lags (`routing/lag.py`), so that another replica is primary."""
    is_catching_up: bool = False
    """It will count when it has read the peers that are connected now."""
    view_number: int = 1
    """Grows whenever this node sees another primary on any route. 0 is never used."""
    primaries: list[str] = field(factory=list)
    """The name of each route's primary, as this node sees it."""
    abilities: int = BASELINE | Ability.ONLY_QUORUMS
    """The bits that this node reports, beside those that follow from other fields."""

    @property
    def rank(self) -> int:
        """As in `Peer`."""
        return self.handicap | Ability.COPIES * self.is_copying

    def report(self, turn: Turn) -> Report:
        """Return what every heartbeat has."""
        report = Report(self.state, turn.now_ms, self.view_number, self.view.ring, self.has_all_data)
        report.abilities, report.steady_ms = self.abilities | self.rank, int(turn.steady_ms)
        if self.no_quorum:
            report.abilities |= int(Ability.NO_QUORUM)
        if self.is_catching_up:
            report.abilities |= int(Ability.CATCHING_UP)
        return report
