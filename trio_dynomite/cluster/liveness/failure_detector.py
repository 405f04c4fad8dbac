"""The failure detector: whether a peer is up. A failover begins here (`coordinator/failover.py`).

    UP ──its link breaks──▶ LIMBO ──a refused connection, or `down_after_s` of silence──▶ DOWN

1. In LIMBO, the peer's requests in flight have failed and its missed writes become hints, but no other node
   takes over. A node begins with all its peers there.
2. A peer that may still run is DOWN only when its leases have ended (`leases.py`). A pause of this node
   extends LIMBO, and a busy peer is not silent (`busy.py`). Gossip ends LIMBO for a peer that announces its
   stop (`gossip_view.py`).
3. A refusal proves nothing while a firewall seems to stop this node's calls. A tunnel opens before DOWN.
4. Only a link that opens makes a peer UP. One that sleeps (`neighbours.py`) stays so until a call fails.

The task that connects to the peer (`network/supervisor.py`) reports failures, and is cancelled by `on_down`.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.liveness.gossip_view import NoGossip
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.cluster.liveness.rhythm import Rhythm
from trio_dynomite.protocol.pipe import Lost

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster


@define(eq=False)
class FailureDetector:
    """The liveness of one node's peers. All is decided from calls and the time."""

    roster: Roster
    rhythm: Rhythm
    keeps_data: Callable[[str], bool]
    """Whether a member's data may outlive it."""
    on_parted: Callable[[Peer, Link], None]
    """Called when a peer that was up enters limbo."""
    on_unreached: Callable[[int], None]
    """Called with the id of a neighbour that is declared down."""
    on_down: Callable[[Peer], None] = lambda peer: None
    """Called when any peer is, to cancel its scope."""
    gossip_view: NoGossip = field(factory=NoGossip)

    def begin(self) -> None:
        """Begin to count the silence of all peers, since this node calls them now."""
        for peer in self.roster.peers.values():
            peer.presence.count_from(self.roster.turn.mono_s)

    def link_opened(self, peer: Peer) -> None:
        """Mark the peer as up."""
        peer.presence.link_opened()
        self._become(peer, Liveness.UP, "connected")

    def link_lost(self, peer: Peer, link: Link, reason: str) -> None:
        """Put the peer in limbo when its current link has ended."""
        if peer.link is not link:
            return
        peer.link_ended()
        if peer.is_asleep:
            self.roster.coordinator.failover.replica_sets_changed(peer)
            return
        silent_s = self.roster.turn.mono_s - link.heard_s
        was_silent = silent_s > self.roster.settings.heartbeat_s and not isinstance(reason, Lost)
        peer.presence.link_broke(was_silent=was_silent, is_replaced=link.is_replaced)
        peer.hints.left()
        self.roster.coordinator.link_events.peer_gone(peer)
        if peer.presence.liveness is Liveness.UP:
            self._become(peer, Liveness.LIMBO, reason)
            if link.via:  # the node in the middle ends a tunnel after the same silence, which counts once
                peer.presence.count_from(max(link.heard_s, peer.lease.pinged_s))
            self.on_parted(peer, link)
            self.roster.coordinator.failover.replica_sets_changed(peer)

    def connect_failed(self, peer: Peer, reason: str, *, refused: bool, unnamed: bool = False) -> None:
        """Note a failed attempt to connect. `refused`: nothing listens there. `unnamed`: the host does not
        exist."""
        if peer.is_tunnelled:
            return
        refused = refused and (peer.is_down or not self._is_behind_firewall())
        peer.presence.call_failed(reason, refused=refused, unnamed=unnamed)
        if refused or unnamed:
            peer.identity.stopped()
        has_data_changed = peer.presence.judge_data(may_exist=self.may_have_data(peer))
        if refused:
            peer.fail_unanswered(self.roster.turn.mono_s, is_gone=True)
        if refused and not peer.is_down and not peer.is_open:
            self._declare_down(peer, reason)
            self.gossip_view.refused(peer)
        elif peer.is_presumed:
            called_s = peer.presence.since_s
            self._become(peer, Liveness.LIMBO, reason)
            peer.presence.count_from(called_s)
            self.roster.coordinator.failover.replica_sets_changed(peer)
        elif has_data_changed:
            self.roster.coordinator.failover.replica_sets_changed(peer)

    def _is_behind_firewall(self) -> bool:
        """Whether any peer calls this node, which cannot call that peer."""
        then_s = self.roster.turn.mono_s - self.roster.settings.lease_s
        callers = [
            one.peer
            for one in self.roster.acceptors
            if one.peer.lease.granted_s > then_s and not one.is_of_proxy
        ]
        return any([one.is_tunnelled or not (one.is_open or one.is_asleep) for one in callers])

    def check(self, peer: Peer) -> Link | None:
        """End a link that is silent, and declare a peer down if it is time. Return its link if that works."""
        now = self.roster.turn.mono_s
        peer.fail_unanswered(now)
        self.gossip_view.look(peer)
        link = peer.link
        if link is not None:
            link.look_at_pipe()
        attempts = peer.sync.silent_pages if link is not None and link.awaits_page else 0
        if link is not None and self.rhythm.has_passed(
            link.heard_s + self.rhythm.silence_s(link.longest_bytes, attempts), now
        ):
            if link.awaits_page:
                peer.sync.page_missed()
            link.close(f"silent for {now - link.heard_s:.1f} s")
            self._declare_down(peer, "silent")
        elif link is not None and link.is_open:
            return link
        elif not peer.is_down and (
            self.gossip_view.has_left(peer)
            or self.rhythm.has_passed(peer.presence.since_s + self.roster.settings.down_after_s, now)
        ):
            self._declare_down(peer, "silent" if peer.is_up else peer.presence.reason)
        return None

    def _declare_down(self, peer: Peer, reason: str) -> None:
        if peer.is_neighbour:
            self.on_unreached(peer.node.id)
        self._become(peer, Liveness.DOWN, reason)
        self.roster.coordinator.failover.replica_sets_changed(peer)
        self.on_down(peer)

    def _become(self, peer: Peer, liveness: Liveness, reason: str) -> None:
        if peer.presence.become(liveness, reason, self.roster.turn):
            self.roster.log(f"peer.{liveness.value}", peer=peer.name, reason=reason, hints=len(peer.hints))
        self.roster.broadcasts.peer_changed(peer)

    def extend_deadlines(self, late_s: float) -> None:
        """Extend all peers' time limits after this node itself was paused for `late_s`."""
        now = self.roster.turn.mono_s
        for peer in self.roster.awake:
            peer.presence.count_from(min(now, peer.presence.since_s + late_s))
            if peer.link is not None:
                peer.link.heard_s = min(now, peer.link.heard_s + late_s)

    def may_run(self, peer: Peer) -> bool:
        """Whether a peer may be running. It is if it is connected to this node."""
        return (
            peer.is_open
            or not (peer.presence.was_refused or peer.presence.is_unnamed)
            or self.roster.is_called_by(peer)
        )

    def may_have_data(self, peer: Peer) -> bool:
        """Whether a peer may be running, or keeps its data while it is stopped."""
        return self.may_run(peer) or self.keeps_data(peer.name)
