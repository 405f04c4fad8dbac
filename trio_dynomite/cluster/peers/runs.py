"""Runs: when a node's data has been in use, and what peers conclude from that for its `Holdings`.

Nodes tell each other when their runs began, and store that. A node whose data does not know a run that a peer
has met has gone back in time: it is behind. A node that is new to a peer learns its elders from it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.protocol.messages import History

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.cluster.peers.roster import Roster

_RUNS_MAX = 100
"""How many of its starts a node remembers."""


@define(eq=False)
class Runs:
    """The runs of one node, and the last one of each peer."""

    roster: Roster
    _runs_ms: tuple[int, ...] = ()
    """As in `History`; empty until the store is open. New data begins with 0."""

    def begin(self, stored: Mapping[str, Any], *, is_own: bool) -> None:
        """Add this run. It begins after the earlier ones, whatever the clock says."""
        earlier_ms = stored.get("runs_ms", [0]) if is_own else [0]
        self._runs_ms = (*earlier_ms, max(self.roster.turn.now_ms, earlier_ms[-1] + 1))[-_RUNS_MAX:]
        for name, started_ms in stored.get("peers_started_ms", {}).items():
            if name in self.roster.peers:
                self.roster.peers[name].started_ms = started_ms

    def stored(self) -> dict[str, Any]:
        """The runs in the form that `begin` reads."""
        started_ms = {peer.name: peer.started_ms for peer in self.roster.peers.values() if peer.started_ms}
        return {"runs_ms": self._runs_ms, "peers_started_ms": started_ms}

    def caught_up(self) -> None:
        """Note that the data has the writes of all earlier runs, also of those that it does not know."""
        self.roster.holdings.is_behind, self.roster.holdings.has_caught_up = False, True
        self._runs_ms = self._runs_ms[-1:]

    def history(self, caller: Peer | None) -> History:
        """This node's history; for a caller, also what this node knows of that one."""
        history = History(self._runs_ms, self.roster.holdings.is_behind)
        if caller is not None:
            history.saw_later_run, history.elders = caller.has_gone_back, self._elders_of(caller)
        return history

    def _elders_of(self, peer: Peer) -> tuple[str, ...]:
        """The nodes of the former ring, if `peer` is new. Of those that were removed, only its rack's."""
        former, rack = self.roster.holdings.former_nodes, (peer.node.datacenter, peer.node.rack)
        if peer.name in former:
            return ()
        present = self.roster.own.view.nodes
        return tuple(n.name for n in former.values() if n.name in present or (n.datacenter, n.rack) == rack)

    def hear(self, peer: Peer, history: History) -> bool:
        """Note a peer's history, and what it knows of this node. Return whether anything must be stored."""
        holdings, runs_ms = self.roster.holdings, history.runs_ms
        before = peer.started_ms, holdings.is_behind, len(holdings.elders)
        if self._runs_ms and runs_ms and runs_ms[-1] != peer.started_ms:
            peer.has_gone_back = peer.started_ms not in runs_ms and peer.started_ms > min(runs_ms)
            peer.started_ms = runs_ms[-1]
        peer.was_behind |= history.is_behind or peer.has_gone_back
        holdings.is_behind |= history.saw_later_run and not holdings.has_caught_up
        holdings.elders.update(history.elders)
        return before != (peer.started_ms, holdings.is_behind, len(holdings.elders))
