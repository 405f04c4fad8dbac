"""Tell `conflicts.py` when a node was apart from a peer, and whether either may have written alone."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.replication.conflicts import Conflicts
from trio_dynomite.protocol.frames import Condition

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster

_STAMPED_S = 0.01
"""A write gets its timestamp up to this long before its frame is sent."""


@define(eq=False)
class Partitions:
    """The partitions that one node has seen."""

    roster: Roster
    conflicts: Conflicts = field(init=False)
    keep: Callable[[], None]
    """Stores what `stored` returns."""

    def __attrs_post_init__(self) -> None:
        roster = self.roster
        self.conflicts = conflicts = Conflicts(
            roster.keyspace.clock,
            roster.turn,
            roster.log,
            are_in_order=roster.are_in_order,
            had_minority=self._had_minority,
            keep=lambda: self.keep() if roster.has_served else None,  # the initial sync ends with that
        )
        roster.store.on_effect, roster.store.on_record = conflicts.check_effect, conflicts.check_record
        roster.hints.on_patch, roster.replica.on_arrived = conflicts.missed, conflicts.arrived

    def parted(self, peer: Peer, link: Link) -> None:
        """Note the end of a link. Until the peer's next heartbeat was due, writes may have reached it."""
        roster, now_s = self.roster, self.roster.turn.mono_s
        since_s = link.heard_s + roster.settings.heartbeat_s
        if roster.is_far(peer):  # it writes without waiting for ours
            since_s = min(since_s, now_s - link.lag_s(now_s) - _STAMPED_S)
        if roster.own.fitness.may_serve:
            self.note_minority()
        self.conflicts.parted(peer.node.id, since_s)

    def met(self, peer: Peer) -> None:
        """Note that a link has opened."""
        if all([one.is_open and not one.hints for one in self.roster.awake]):  # none has missed a write
            self.roster.own.was_alone = False
        self.conflicts.met(peer.node.id, is_far=self.roster.is_far(peer))

    def note_minority(self) -> None:
        """Note if this node serves a range without most of its replicas, so that its writes may conflict."""
        me, own = self.roster.node, self.roster.own
        present = {me.name, *[peer.name for peer in self.roster.awake if peer.is_open]}
        groups = self.roster.groups_of(me)
        is_alone = any([2 * len(present.intersection(names)) <= len(names) for names in groups])
        if is_alone:
            own.was_alone = True

    def _had_minority(self, node_id: int) -> bool:
        theirs = [peer.reported.flags for peer in self.roster.awake if peer.node.id == node_id]
        return self.roster.own.was_alone or any([flags & Condition.WAS_ALONE for flags in theirs])

    def stored(self) -> dict[str, Any]:
        """What must outlive this run."""
        own = self.roster.own
        return {"was_alone": own.was_alone} | self.conflicts.stored(own.ring.nodes.values())

    def recall(self, kept: dict[str, Any]) -> None:
        """Read what `stored` has returned.

        Outdated data may lack the end of a partition. Each failover since would look like a conflict."""
        roster = self.roster
        for name, since_ms in kept.get("apart", {}).items():
            if (node := roster.own.ring.nodes.get(name)) is None:
                continue
            is_near = node.datacenter == roster.node.datacenter
            if not (is_near and roster.store.start.may_lack_writes):
                heard_ms = kept.get("heard_ms", {}).get(name) or since_ms
                self.conflicts.recall(
                    node.id, since_ms, heard_ms, has_relay=is_near and not kept["was_alone"]
                )
