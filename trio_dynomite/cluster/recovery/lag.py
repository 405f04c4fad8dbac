"""A node that returns from a cut or a pause **lags**: it catches up before it is primary again.

A primary serves only when it has read a majority, so writes would wait for the whole backlog. A lagging node
reports `Condition.COPIES` instead, and is primary only if no replica in sync is up. It still counts for
quorums. No promise depends on this: a wrong guess costs a handover and its return.

The node decides when it hears from a peer again, before it answers. Until then, it cannot tell whether the
others have gone on without it, or have stopped. That peer may share no range with it: it would send its
requests to a primary that has no majority yet.
"""

from math import inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.protocol.messages import Report


@define(eq=False)
class Lag:
    """Decides whether one node lags."""

    roster: Roster
    _woke_s: float = -inf
    """When this node last went on after a pause."""
    _returned_s: float = -inf
    """When it last began to lag."""

    def note_lapse(self, lapse_s: float) -> None:
        """Note a time without turns. Even an idle node has four in `down_after_s`."""
        if lapse_s > self.roster.settings.down_after_s / 2:
            self._woke_s = self.roster.turn.mono_s

    @property
    def may_be_replaced(self) -> bool:
        """Whether this node has just gone on after a pause, and has yet to hear from a replica."""
        if self.roster.turn.mono_s - self._woke_s > self.roster.settings.down_after_s:
            return False
        replicas = self._replicas()
        return bool(replicas) and all(map(self._is_silent, replicas))

    def heard(self, peer: Peer, report: Report) -> None:
        """Begin to lag if this peer has served while this node was away. Called before a lease is renewed."""
        own = self.roster.own
        do_both_serve = (
            own.state is report.state is NodeState.NORMAL and report.ring_digest == own.ring.digest
        )
        if do_both_serve and self._is_silent(peer) and self._was_away(peer):
            if not own.data.is_lagging:  # the network is back, so no call should wait for its back-off
                self._returned_s = self.roster.turn.mono_s
                for other in list(self.roster.awake):
                    self.roster.on_called(other)
            own.data = own.data.returned()
            self.roster.set_handicap(own.handicap, is_copying=True)

    def tick(self) -> None:
        """Stop lagging when the serving neighbours of this datacenter are read, and a replica is."""
        own = self.roster.own
        if own.data.is_lagging:
            near = [peer for peer in self.roster.awake if peer.is_neighbour and not self.roster.is_far(peer)]
            replicas = self._replicas()
            has_read = any([peer.sync.synced for peer in replicas]) and not any(
                [peer.needs_sync for peer in near]
            )
            if (has_read and not any(map(self._is_awaited, near))) or not replicas:
                own.data = own.data.caught_up()

    def _is_awaited(self, peer: Peer) -> bool:
        """Whether a peer may be about to connect. Until then, its requests could not follow a handover."""
        if (
            peer.presence.was_refused
            or self.roster.turn.mono_s - self._returned_s > self.roster.settings.down_after_s
        ):
            return False
        return not peer.is_open or peer.lease.pinged_s < self._returned_s

    def _replicas(self) -> list[Peer]:
        """The peers that share a range with this node, in its datacenter."""
        names = {name for group in self.roster.groups_of(self.roster.node) for name in group}
        return [peer for peer in self.roster.awake if peer.name in names]

    def _was_away(self, peer: Peer) -> bool:
        """Whether most replicas of a range that this node shares with `peer` have been silent.

        Half are enough if this node was paused meanwhile. If they share none, that must hold for all ranges,
        and not for long work, during which nobody takes over."""
        roster, groups = self.roster, self.roster.groups_of(self.roster.node)
        if shared := [names for names in groups if peer.name in names]:
            return any(
                [self._are_silent(names, was_paused=self._woke_s > peer.lease.leased_s) for names in shared]
            )
        if roster.is_far(peer) or roster.turn.mono_s - roster.busy.busy_s < roster.settings.down_after_s:
            return False
        return bool(groups) and all([self._are_silent(names, was_paused=False) for names in groups])

    def _are_silent(self, names: tuple[str, ...], *, was_paused: bool) -> bool:
        peers = self.roster.peers
        silent = sum([self._is_silent(peers[name]) for name in names if name in peers])
        return 2 * silent + was_paused > len(names)

    def _is_silent(self, peer: Peer) -> bool:
        """Whether a peer has not answered for so long that it may have replaced this node.

        Before a change of the ring, it may have slept."""
        silent_s = self.roster.turn.mono_s - max(peer.lease.leased_s, peer.reported.rings_changed_s)
        return silent_s > self.roster.settings.down_after_s
