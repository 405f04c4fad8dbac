"""Leases: a primary acts only while its replicas cannot have replaced it.

A lease begins when this node sends a ping that the peer answers, and is shorter than `down_after_s`. So a
node that is cut off or paused stops before any peer declares it down. It acts again, at `DC_ONE` only, once
it has given up its links to them.
"""

from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.liveness.peer import Peer

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster


@define(eq=False)
class Leases:
    """The leases that peers grant one node."""

    roster: Roster
    _void_s: float = 0.0
    """Leases that began earlier do not count."""

    def renew(self, peer: Peer, asked_s: float) -> None:
        """Renew this node's lease with a peer that answered a request sent at `asked_s`."""
        peer.lease.renew(asked_s)
        if not peer.lease.is_valid:
            self.check()

    def check(self) -> None:
        """Stop being primary for peers whose lease has expired, before they can choose another one."""
        oldest = max(self._void_s, self.roster.turn.mono_s - self.roster.settings.lease_s)
        if any([peer.lease.check(oldest, is_open=peer.is_open) for peer in self.roster.awake]):
            self.roster.coordinator.failover.synced()

    def void(self) -> None:
        """Let all leases so far expire at the next check."""
        self._void_s = self.roster.turn.mono_s
