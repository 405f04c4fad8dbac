"""Why a MISSING range must wait, although the node has read all peers that it reaches.

1. One serving replica with all its data is enough.
2. Otherwise, a range that has moved needs a previous owner that still has it.
3. A node without any ring needs a complete copy, unless it is a founder (`creation.py`), or no disk is left
   that may have one (`losses.py`).
"""

from collections.abc import Collection

from attrs import define

from trio_dynomite.cluster.bootstrap.losses import OR_ACCEPT, Losses
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.liveness.failure_detector import FailureDetector
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.recovery.data_ring import DataRing, Missing
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.topology.spans import are_covered


@define(eq=False)
class Obstacles:
    """Judges the sources of one node. It changes nothing."""

    roster: Roster
    identity: Identity
    members: Members
    detector: FailureDetector
    data_ring: DataRing
    sources: Sources
    losses: Losses

    def why_wait(self) -> str:
        """Why this node must not serve a range that its data lacks; "" if it has read enough nodes."""
        for part in self._missing:
            if reason := self._why_missing(part):
                remedy = "" if self.members.admission.unaware() else f"; {OR_ACCEPT}"  # running nodes have it
                return f"slots {part.slots[0]} to {part.slots[-1]} are missing: {reason}{remedy}"
        return ""

    @property
    def _missing(self) -> list[Missing]:
        return self.data_ring.missing(self.roster.own.ring) if self.roster.settings.copies else []

    @property
    def may_do_without(self) -> bool:
        """Whether a cache gives up the machines that are off: they are a minority of each range's replicas.

        One that hangs or refuses this node has started before, and may have data."""
        roster = self.roster
        if self.data_ring.ring or self.sources.withheld or roster.store.start.other_data:
            return False
        if any(map(self.members.stored.keeps_data, self.members.table.known)):
            return False
        silent = {peer for peer in roster.peers.values() if not peer.is_up and self.detector.may_run(peer)}
        if any([peer.presence.hangs or peer.identity.refusal for peer in silent]):
            return False
        names = {peer.name for peer in silent}
        return all([2 * len(part.replicas & names) <= len(part.replicas) for part in self._missing])

    def _why_missing(self, part: Missing) -> str:
        withholding = self.sources.withholding(part) & self.roster.peers.keys()
        read = self.sources.read.keys() - withholding
        replicas = [self.roster.peers[name] for name in sorted(part.replicas)]
        if any([peer.name in read and peer.is_open and peer.reported.fitness.is_source for peer in replicas]):
            return ""
        if self.losses.is_accepted:
            return self._why_unread(part.replicas | (part.previous_owners or set()))
        if with_tails := sorted(
            name for name in withholding if self.detector.may_have_data(self.roster.peers[name])
        ):
            return (
                f"the nodes that have them wait for the outcome of writes in doubt ({', '.join(with_tails)})"
            )
        if part.previous_owners is not None:
            return self._why_not_taken_over(part, part.previous_owners, read)
        return "" if self.identity.is_founder else self._why_not_empty(part, read)

    def _why_not_taken_over(self, part: Missing, previous_owners: frozenset[str], read: set[str]) -> str:
        if part.guessed in read and not self._was_swapped():
            previous_owners -= {part.guessed}
        if not previous_owners:
            return f"this node has the data of {part.guessed}, which has no records of them"
        sources = (previous_owners & read) - self.sources.empty
        is_lacking = not (sources and self._is_found(part))
        reason = self._why_moved(sorted(previous_owners - read)) if is_lacking else ""
        return reason or self._why_handed_over(part, previous_owners, sources)

    def _why_not_empty(self, part: Missing, read: set[str]) -> str:
        """Rule 3. A node that serves a range empty is a complete copy for the others."""
        if self._is_found(part):
            return ""
        if self.roster.store.start.other_data:
            return f"{self.roster.store.start.other_data}, and no replica serves them"
        peers, admission = self.roster.peers.values(), self.members.admission
        if unaware := [peer.name for peer in peers if admission.is_unknown_to(peer)]:
            return f"nodes that may have them must restart with this node in [[nodes]] ({', '.join(unaware)})"
        holders = {self.roster.node.name, *part.replicas, *self.sources.possible_owners}
        return self._why_unread(holders) or self._why_others_lack(part, read)

    def _why_unread(self, names: Collection[str]) -> str:
        return self.losses.why_wait(names, lambda name: name not in self.sources.read)

    def _was_swapped(self) -> bool:
        """Whether records of this node's previous ranges have come. One is enough: a range can be empty."""
        parts = [part for part in self.data_ring.missing(self.roster.own.ring) if part.guessed]
        return any(len(self.roster.store.records[slot]) for part in parts for slot in part.slots)

    def _why_moved(self, previous_owners: list[str]) -> str:
        """Why a range cannot be served without one of the nodes that had it."""
        peers = [self.roster.peers[name] for name in previous_owners if name in self.roster.peers]
        if awaited := [peer.name for peer in peers if self.detector.may_have_data(peer)]:
            return f"the nodes that have them do not answer ({', '.join(awaited)})"
        return ""

    def _why_handed_over(
        self, part: Missing, previous_owners: frozenset[str], sources: frozenset[str]
    ) -> str:
        """Why the previous owners of a range do not help, of which `sources` were read and have data.

        They delete it, or leave, when its new owners have it. If these return to backups, nobody has it."""
        if not self._must_find(part):
            return ""
        names, may_be_backup = ", ".join(sorted(sources or previous_owners)), self.data_ring.may_predate_moves
        if sources:
            return f"their former nodes do not have them, as after a restore from before their move ({names})"
        if may_be_backup and previous_owners.isdisjoint(self.roster.peers):
            return f"this node's data is older than the removal of their former nodes ({names})"
        return ""

    def _why_others_lack(self, part: Missing, read: set[str]) -> str:
        """Why an empty node must not serve a range that nodes with data lack. They would trust it."""
        sources = read - self.sources.empty
        if not self._must_find(part):
            return ""
        replicas = [self.roster.peers[name] for name in sorted(part.replicas & sources)]
        lacking = [peer for peer in replicas if peer.reported.fitness.lacks_data]
        if waiting := [peer.name for peer in lacking if peer.reported.has_same_ring]:
            return f"their replicas lack them, too ({', '.join(waiting)})"
        return ""

    def _must_find(self, part: Missing) -> bool:
        """Whether a complete copy is still needed. A node that keeps no data goes on unattended."""
        is_careful = self.identity.is_durable or self.data_ring.may_predate_moves
        return is_careful and not self._is_found(part)

    def _is_found(self, part: Missing) -> bool:
        """Whether it was complete here or at a peer that was read, or its loss was accepted."""
        known = [self.data_ring.held, self.roster.own.data.found, self.sources.given_up]
        return are_covered(((part.slots[0], part.slots[-1]),), known)
