"""Initial sync: a node that starts, or whose part of the ring has grown, copies data before serving it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from trio_dynomite.model import NodeState
from trio_dynomite.peers.peer import Liveness

if TYPE_CHECKING:
    from trio_dynomite.peers.peer import Peer
    from trio_dynomite.peers.roster import Roster

_LOG_S = 2.0
"""Between two log lines about progress."""


def warm_up(roster: Roster, waited_s: float) -> None:
    """Start serving once all data is here, or no peer has any.

    A node that already serves does the same for the slots that it got when the ring changed."""
    _log_progress(roster)
    unheard = [peer for peer in roster.peers.values() if _may_know(roster, peer)]
    is_time = waited_s > roster.settings.warm_up_s and not roster.syncs
    if not unheard or (is_time and _may_begin(roster, unheard)):
        roster.own.has_all_data = True
        roster.replica.regained.clear()
        if roster.own.state is not NodeState.NORMAL:
            roster.coordinator.set_state(NodeState.NORMAL)
        else:
            roster.coordinator.routes_changed()
            roster.report_state()


def _log_progress(roster: Roster) -> None:
    now_s, syncs = roster.turn.mono_s, roster.syncs
    if syncs and now_s >= roster.sync_logged_s + _LOG_S:
        roster.sync_logged_s = now_s
        left, records = (sum(each) for each in zip(*[(s.slots_left, s.records) for s in syncs], strict=True))
        roster.log("warm_up", slots_left=left, records=records, peers=len(syncs))


def _may_know(roster: Roster, peer: Peer) -> bool:
    """Whether this peer may have data that this node lacks.

    If its connection is refused, its data in memory is lost, but not its data on disk."""
    if peer.is_open:
        return peer.state is NodeState.NORMAL and not (
            peer.synced and peer.has_sent_common and peer.has_same_ring
        )
    is_gone = peer.liveness is Liveness.DOWN and peer.was_refused
    return not is_gone or (peer.name in roster.identity.durable_nodes and not roster.store.is_restored)


def _may_begin(roster: Roster, unheard: list[Peer]) -> bool:
    """Whether this node can serve although `unheard` have not answered in `timeouts.warm_up`.

    They may still have data. So a node that started empty needs answers from serving peers that together
    cover all its slots, or from a majority that is empty as well. A refused connection or an unknown host
    counts as an answer."""
    if roster.identity.is_refused:
        return False
    store = roster.store
    is_growing = roster.own.state is NodeState.NORMAL  # it lacks only the slots that it has just got
    if (store.is_restored and not is_growing) or not store.capabilities.can_list:
        return True
    silent = [peer for peer in unheard if not (peer.was_refused or _is_unmade(roster, peer))]
    if 2 * len(silent) < len(roster.peers) + 1:
        return True
    learned = [peer for peer in roster.peers.values() if peer.is_serving and peer.synced]
    known = {slot for peer in learned for slot in roster.replica.slots_shared_with(peer)}
    return roster.replica.own_slots() <= known


def _is_unmade(roster: Roster, peer: Peer) -> bool:
    """Whether its host does not exist yet. If it is connected to this node, only the name is unknown."""
    return peer.is_unnamed and not any(acceptor.peer is peer for acceptor in roster.acceptors)
