"""Initial sync: a node that starts, or whose part of the ring has grown, copies data before serving it."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.cluster.liveness.peer import Liveness
from trio_dynomite.cluster.recovery.sync import knows_formers
from trio_dynomite.membership.seeds import joined
from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.recovery.holdings import Missing
    from trio_dynomite.cluster.roster import Roster

_LOG_S = 2.0
"""Between two log lines about progress."""


def warm_up(roster: Roster, waited_s: float) -> None:
    """Start serving once all data is here, or no peer has any.

    A node that already serves does the same for the slots that it got when the ring changed."""
    _log_progress(roster)
    roster.own.has_all_data &= roster.holdings.ring is not None  # it was drained in `begin_again`
    unheard = [peer for peer in roster.peers.values() if _may_know(roster, peer)]
    if knows_formers(roster):
        unheard = roster.coordinator.needed_among(unheard)
    is_time = waited_s > roster.settings.warm_up_s and not roster.syncs
    if (unheard and not is_time) or roster.syncs.to_copy():
        return
    reason = _why_wait(roster)
    if is_time and roster.settings.accepts_loss and not roster.has_served and not roster.identity.is_refused:
        if reason:
            roster.log("data.given_up", reason=reason)
        _finish(roster)
    elif not reason and (not unheard or _may_begin(roster, unheard)):
        _finish(roster)
    elif is_time and reason != roster.holdings.waits_for:
        roster.holdings.wait_for(reason)
        if reason:
            roster.log("data.missing", reason=reason)
    elif reason:
        roster.syncs.ask_for_withheld()


def _finish(roster: Roster) -> None:
    roster.own.has_all_data, roster.own.has_unlearned = True, False
    roster.replica.regained.clear()
    missing, before = roster.holdings.missing(roster.own.view), roster.holdings.ring
    is_guess = roster.identity.is_durable and _is_unsure_of_ring(roster)
    began_ms = roster.runs.since_ms if before is None and not roster.settings.accepts_loss else 0
    roster.histories.begin_serving(missing)
    if not roster.has_served:
        roster.note_minority()
    roster.holdings.complete(roster.own.view, roster.turn.now_ms, is_guess=is_guess, began_ms=began_ms)
    check_quorums(roster)
    roster.identity.keep()
    records = roster.store.records
    has_grown = before is not None and bool(missing)  # former owners give up empty slots, too
    if has_grown or any(len(records[slot]) for part in missing for slot in part.slots):
        roster.unsaved.copied(partial(_note_saved, roster, roster.holdings.syncs))
    if roster.own.state is not NodeState.NORMAL:
        roster.coordinator.set_state(NodeState.NORMAL)
        if roster.store.start.has_lost_data:  # what the stored members tell of that is outdated now
            roster.members.keep()
    else:
        roster.coordinator.routes_changed()
        roster.report_state()


def _is_unsure_of_ring(roster: Roster) -> bool:
    """Whether this node is empty or may be a backup, and may lack members that know a later ring.

    Its seeds are taken to be like this node: if they are stopped, only a disk keeps their data. Seeds that
    have left may have had other host names. A mere kill must not wait for them."""
    if roster.holdings.ring is None:
        return roster.members.may_lack_others or _may_lack_most(roster)
    return roster.holdings.is_behind and (
        roster.members.may_lack_others or (not _is_often_behind(roster) and _may_lack_owners(roster))
    )


def _note_saved(roster: Roster, syncs: int) -> None:
    roster.holdings.note_saved(syncs)
    roster.members.keep()


def begin_again(roster: Roster, name: str) -> None:
    """Copy like a new node, since this one has begun without the older cluster that `name` knows."""
    if roster.settings.accepts_loss or not roster.store.capabilities.is_scannable:
        return
    roster.log("data.began_early", peer=name)
    roster.holdings.take_back()
    if roster.own.state is not NodeState.STANDBY:  # or its peers would not read what it has taken alone
        roster.own.has_all_data = False
    roster.syncs.start_over()
    roster.ring_changed()
    if roster.own.state is NodeState.NORMAL:
        roster.coordinator.set_state(NodeState.WRITES_ONLY)


def check_quorums(roster: Roster) -> None:
    """Decide whether this node counts for quorums, and report a change to its peers."""
    own, holdings = roster.own, roster.holdings
    if holdings.is_guess and (roster.settings.accepts_loss or _is_ring_confirmed(roster)):
        holdings.note_ring_confirmed()
        roster.identity.keep()
    if holdings.may_predate_moves and own.has_all_data and _do_all_agree(roster):
        holdings.note_all_agree()
        roster.identity.keep()
    reason, is_catching_up = roster.members.no_quorum, False
    if holdings.is_behind and (own.has_all_data or roster.has_served):
        read = holdings.read | {peer.name for peer in roster.peers.values() if peer.was_learned}
        read -= holdings.withheld.keys()  # a write in doubt may cover the one that this node has lost
        if awaited := _may_have_lost_writes(roster, read):
            reason = f"needs {awaited}: {roster.node.name} may have lost writes, and has not read there"
            connected = {peer.name for peer in roster.peers.values() if peer.is_open}
            is_catching_up = not _may_have_lost_writes(roster, read | connected)
        else:
            groups = [names for names in roster.local_groups() if roster.node.name in names]
            holdings.catch_up(were_most_behind=any([_are_most_behind(roster, names) for names in groups]))
            roster.runs.caught_up()
            roster.identity.keep()
    if (reason, is_catching_up) != (own.no_quorum, own.is_catching_up):
        own.no_quorum, own.is_catching_up = reason, is_catching_up
        if reason and not is_catching_up:
            roster.log("quorum.refused", reason=f"a quorum {reason}")
        roster.coordinator.routes_changed()
        roster.report_state()


def _is_ring_confirmed(roster: Roster) -> bool:
    return not (_may_lack_owners(roster) or _may_lack_most(roster))


def _may_lack_owners(roster: Roster) -> bool:
    """Like `Members.may_lack_others`, also if no owner, or node that will be one, confirms its ring."""
    members, nodes = roster.members, roster.own.view.nodes
    if members.may_lack_others:
        return True
    if not (members.unmet_seeds or (members.lacks_list and roster.holdings.may_predate_moves)):
        return False
    agreeing = [peer.name for peer in roster.peers.values() if peer.is_up and peer.has_same_ring]
    return not any([nodes[name].tokens or members.known[name].pending for name in agreeing if name in nodes])


def _may_lack_most(roster: Roster) -> bool:
    """Whether most seeds are unmet, and the peers are as unsure. Wiped nodes would confirm each other.

    If this node knows only its own rack, which is one replica, half of the seeds are enough, or no list. So
    is no list if it knows nodes that only have called it: their list may name many more."""
    members, peers = roster.members, roster.peers.values()
    place = members.own.datacenter, members.own.rack
    is_one_rack = {(peer.node.datacenter, peer.node.rack) for peer in peers} == {place}
    has_met_none = members.known.keys() <= members.listed.keys()
    cannot_count = members.lacks_list and (is_one_rack or not has_met_none)
    if not (cannot_count or members.seeds.are_most_unmet(members.known, or_half=is_one_rack)):
        return False
    return not any([peer.is_serving and peer.counts_for_quorums for peer in peers])


def _do_all_agree(roster: Roster) -> bool:
    """Whether no peer can know a later ring."""
    return all([peer.is_up and peer.ring == roster.own.view.ring for peer in roster.peers.values()])


def _may_have_lost_writes(roster: Roster, read: set[str]) -> str:
    """The replicas that may have the only copy of a write that this node acknowledged in an earlier run.

    They do if, together with this node, the replicas that were not read are a majority. If a majority
    was behind, as after a power cut, writes are lost anyway; then only replicas that may run are awaited."""
    if roster.settings.accepts_loss or not roster.store.capabilities.is_scannable:
        return ""
    awaited: set[str] = set()
    for names in roster.local_groups():
        others = [roster.peers[name] for name in names if name in roster.peers]
        unread = [peer for peer in others if peer.name not in read]
        if roster.node.name in names and 2 * (len(unread) + 1) > len(names):
            is_awaited = _is_silent if _are_most_behind(roster, names) else may_have_data
            awaited.update([peer.name for peer in unread if is_awaited(roster, peer)])
    return ", ".join(sorted(awaited))


def _are_most_behind(roster: Roster, names: tuple[str, ...]) -> bool:
    return 2 * (len(roster.runs.were_behind.intersection(names)) + 1) > len(names)


def may_have_data(roster: Roster, peer: Peer) -> bool:
    """Whether a peer may be running, or keeps its data while it is stopped."""
    return _is_silent(roster, peer) or roster.members.keeps_data(peer.name)


def _why_wait(roster: Roster) -> str:
    """Why this node must not serve a range that its data lacks; "" if it has read enough nodes for all."""
    missing = roster.holdings.missing(roster.own.view) if roster.store.capabilities.is_scannable else []
    for part in missing:
        if reason := _why_missing(roster, part):
            return f"slots {part.slots[0]} to {part.slots[-1]} are missing: {reason}"
    return ""


def _why_missing(roster: Roster, part: Missing) -> str:
    withholding = roster.holdings.withholding(part) & roster.peers.keys()
    read, replicas = (
        roster.holdings.read - withholding,
        [roster.peers[name] for name in sorted(part.replicas)],
    )
    if any([peer.name in read and peer.is_serving and peer.has_all_data for peer in replicas]):
        return ""
    if doubting := sorted(name for name in withholding if may_have_data(roster, roster.peers[name])):
        return f"the nodes that have them wait for the outcome of writes in doubt ({', '.join(doubting)})"
    if part.formers is not None:
        formers = part.formers
        if part.guessed in read and not _was_swapped(roster):
            formers -= {part.guessed}
        if not formers:
            return f"this node has the data of {part.guessed}, which has no records of them"
        sources = (formers & read) - roster.holdings.no_sources
        is_lacking = not sources or _must_find(roster, part)
        reason = _why_moved(roster, sorted(formers - read)) if is_lacking else ""
        return reason or _why_handed_over(roster, part, formers, sources)
    if roster.store.other_data:
        return f"{roster.store.other_data}, and no replica serves them"
    if awaited := _elders(roster, part):
        if roster.members.has_seeds:
            return f"nodes that may have them do not answer ({awaited})"
        return f"nodes that may have them must restart with this node in [[nodes]] ({awaited})"
    if reason := _why_others_lack(roster, part, read):
        return reason
    # Lost data shows that this is no cold start: any one replica may have the last copy.
    is_emptied = roster.holdings.is_emptied
    if is_emptied and not roster.store.start.members and (unmet := roster.members.unmet_seeds):
        return f"seeds that may have them do not answer ({', '.join([joined(*seed) for seed in unmet])})"
    unread_with_keys = roster.holdings.seen_with_keys & (part.replicas - read)
    had_data = is_emptied or roster.holdings.is_wiped or unread_with_keys
    is_awaited, spared = (may_have_data, 0) if had_data else (_is_silent, len(replicas) // 2)
    silent = [peer for peer in replicas if peer.name not in read and is_awaited(roster, peer)]
    # A cold start spares machines that are off. A replica that hangs has started before, and may have data.
    if len(silent) > spared or any([peer.hangs for peer in silent]):
        return f"their replicas do not answer ({', '.join([peer.name for peer in silent])})"
    return ""


def _elders(roster: Roster, part: Missing) -> str:
    """The unread nodes that may have had a range before this node was added: its replicas, and this rack.

    Without seeds, those that refuse it run with the former `[[nodes]]`, and may have any range."""
    members, peers, here = roster.members, roster.peers.values(), (roster.node.datacenter, roster.node.rack)
    has_joined = members.has_seeds and any(peer.is_serving for peer in peers)
    return ", ".join(
        peer.name
        for peer in peers
        if (peer.name in roster.holdings.elders or has_joined)
        and (
            not members.has_seeds
            or peer.name in part.replicas
            or (peer.node.datacenter, peer.node.rack) == here
        )
        and peer.name not in roster.holdings.read
        and may_have_data(roster, peer)
    )


def _was_swapped(roster: Roster) -> bool:
    """Whether records of this node's former ranges have arrived. One is enough: a range can be empty."""
    parts = [part for part in roster.holdings.missing(roster.own.view) if part.guessed]
    return any(len(roster.store.records[slot]) for part in parts for slot in part.slots)


def _why_handed_over(roster: Roster, part: Missing, formers: frozenset[str], sources: frozenset[str]) -> str:
    """Why the former owners of a range do not help, of which `sources` were read and have kept their data.

    They delete a range, or leave, when its new owners have it. If these return to backups, nobody has it."""
    if not _must_find(roster, part):
        return ""
    names, may_be_backup = ", ".join(sorted(sources or formers)), roster.holdings.may_predate_moves
    if sources:
        return f"their former nodes do not have them, as after a restore from before their move ({names})"
    if may_be_backup and formers.isdisjoint(roster.peers):
        return f"this node's data is older than the removal of their former nodes ({names})"
    return ""


def _why_others_lack(roster: Roster, part: Missing, read: set[str]) -> str:
    """Why an empty node must not serve a range that nodes with data lack. They would trust it."""
    sources = read - roster.holdings.no_sources
    if not _must_find(roster, part):
        return ""
    replicas = [roster.peers[name] for name in sorted(part.replicas & sources)]
    if waiting := [peer.name for peer in replicas if peer.has_same_ring and not peer.has_all_data]:
        return f"their replicas lack them, too ({', '.join(waiting)})"
    return ""


def _must_find(roster: Roster, part: Missing) -> bool:
    """Whether a complete copy is still needed. A node that keeps no data goes on unattended."""
    is_careful = roster.identity.is_durable or roster.holdings.may_predate_moves
    return is_careful and not roster.holdings.has_found(part)


def _is_often_behind(roster: Roster) -> bool:
    """Whether any kill leaves the data behind, so that it looks like a backup."""
    return roster.unsaved.save is not None or roster.store.capabilities.is_remote


def _why_moved(roster: Roster, formers: list[str]) -> str:
    """Why a range cannot be served without one of the nodes that had it. CLUSTER FORGET accepts its loss."""
    peers = [roster.peers[name] for name in formers if name in roster.peers]
    if awaited := [peer.name for peer in peers if may_have_data(roster, peer)]:
        return f"the nodes that have them do not answer ({', '.join(awaited)})"
    return ""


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
    return not is_gone or (peer.name in roster.identity.durable_nodes and roster.holdings.ring is None)


def _may_begin(roster: Roster, unheard: list[Peer]) -> bool:
    """Whether this node can serve although `unheard` have not answered in `timeouts.warm_up`.

    They may still have data. So a node that started empty needs answers from serving peers that together
    cover all its slots, or from a majority that is empty as well. A refused connection or an unknown host
    counts as an answer."""
    if roster.identity.is_refused:
        return False
    store = roster.store
    is_growing = roster.own.state is NodeState.NORMAL  # it lacks only the slots that it has just got
    if (store.is_restored and not is_growing) or not store.capabilities.is_scannable:
        return True
    silent = [peer for peer in unheard if _is_silent(roster, peer)]
    if 2 * len(silent) < len(roster.peers) + 1:
        return True
    learned = [peer for peer in roster.peers.values() if peer.is_serving and peer.synced]
    known = {slot for peer in learned for slot in roster.replica.slots_shared_with(peer)}
    return roster.replica.own_slots() <= known


def _is_silent(roster: Roster, peer: Peer) -> bool:
    """Whether a peer that was not read may be running. It is if it is connected to this node."""
    if peer.is_open or not (peer.was_refused or peer.is_unnamed):
        return True
    return any(acceptor.peer is peer for acceptor in roster.acceptors)
