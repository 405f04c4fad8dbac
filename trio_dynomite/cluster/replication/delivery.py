"""Delivery of hints to peers that are back.

Each peer gets one frame of records at a time and the next after the acknowledgement, so live traffic passes
in between. While much live traffic is pending, hints wait. `hints.rate` limits the bytes per second for all
peers together. Hints for peers that stay down too long expire. A peer that missed more than its hints cover
is compared by anti-entropy first.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.links.packed import encode_effects
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.data.effect import as_partial
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.frames import PAGE_BYTES

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

HINTS_A_FRAME = 500
_BURST_S = 0.1
"""Seconds of the rate that can be used in a burst."""
_LIVE_SHARE = 64
"""Hints wait while more than 1/64 of `limits.peer_output` is unacknowledged."""


@define(eq=False)
class Delivery:
    """Delivers the hints of one node."""

    roster: Roster
    identity: Identity
    compare: Callable[[Peer], None] = lambda peer: None
    """Called with a peer that has missed more than its hints cover."""
    is_on: bool = True
    """While it is off, hints are kept and expire, but none is sent."""
    sent_bytes: int = 0
    yielded: int = 0
    """How often hints have waited for live traffic."""
    _next_s: float = 0.0
    """When the rate allows more."""
    _waiting: list[tuple[Peer, Callable[[], None]]] = field(factory=list)
    """The answers to syncs that follow the hints."""

    def tick(self, peers: Iterable[Peer]) -> None:
        """Deliver what is due, and drop expired hints."""
        self.roster.hints.now_ms = self.roster.turn.now_ms
        for peer in peers:
            if 0 < peer.presence.expected_until_s <= self.roster.turn.mono_s:
                peer.presence.stop_expecting()
                self.roster.coordinator.failover.synced()
            hints = peer.hints
            if peer.is_open:
                self.deliver(peer)
            elif hints.down_ms is None:
                hints.left()
            elif not hints.is_over and (count := hints.expire()):
                self.roster.log("hints.expired", peer=peer.name, hints=count)
        self._release()

    def expect(self, peers: Iterable[Peer]) -> None:
        """In a plain cache, call these peers now, and wait a moment for their links.

        After a cut, links open one by one, and the hints may need the last one."""
        roster = self.roster
        if roster.store.capabilities.has_stamps:
            return
        for peer in peers:
            if not (peer.is_open or peer.presence.expected_until_s):
                peer.presence.expect(roster.turn.mono_s + roster.settings.request_s / 2)
                roster.on_called(peer)

    def before_sync(self, peer: Peer, answer: Callable[[], None]) -> None:
        """Call `answer` when a peer's sync may be answered.

        In a plain cache, a sync brings nothing. Without its hints, the peer would use old values."""
        if self._is_behind(peer):
            self._waiting.append((peer, answer))
        else:
            answer()

    def _is_behind(self, peer: Peer) -> bool:
        roster = self.roster
        if roster.store.capabilities.has_stamps:
            return False
        is_in_reach = peer.is_open or peer.presence.expected_until_s > 0
        delivers = self.is_on and roster.own.state in (NodeState.NORMAL, NodeState.STANDBY)
        return bool(peer.hints) and is_in_reach and delivers

    def _release(self) -> None:
        waiting, self._waiting = self._waiting, []
        for peer, answer in waiting:
            self.before_sync(peer, answer)

    def peer_back(self, peer: Peer) -> None:
        """Begin delivery to a peer whose link has opened."""
        peer.hints.returned()
        if peer.hints.is_incomplete:
            self.compare(peer)
        self.deliver(peer)

    def deliver(self, peer: Peer) -> None:
        """Send the next hints; the acknowledgement triggers the following ones."""
        if peer.hints.is_delivering or not peer.hints or not peer.is_open or not self._may_send(peer):
            return
        self.roster.turn.aside("hinted handoff", lambda: self._deliver(peer), peer.hints.give_back)

    def _deliver(self, peer: Peer) -> None:
        if not self.roster.store.when_here(peer.hints.peek(HINTS_A_FRAME), lambda: self.deliver(peer)):
            return
        assert peer.link is not None
        link, hints, replica = peer.link, peer.hints, self.roster.replica
        for origin, effects in hints.take_flushes():
            self._send(peer, link, Batch(effects, origin=origin, is_hinted=True))
        keys = hints.take(HINTS_A_FRAME, PAGE_BYTES, replica.weight_of)
        effects = as_partial(replica.records_of(keys, hints.part_of, may_offer=True))

        def send() -> None:
            if link.is_closed:
                again()
            else:
                self._send(
                    peer, link, Batch(effects, is_hinted=True, on_done=lambda _: self._done(peer, link))
                )

        def again() -> None:
            hints.give_back()
            self.deliver(peer)

        self.roster.coordinator.uncommitted.hold_keys(keys, send, again)

    def pass_on(self, sender: Peer, key: bytes) -> None:
        """Offer a record to this datacenter's other replicas, if its delta came from another datacenter.

        They get that datacenter's effects through this node, so they may have had the same gap."""
        roster, ring, here = self.roster, self.roster.own.ring, self.roster.node.datacenter
        if sender.node.datacenter == here:
            return
        for name in ring.range_at(ring.partitioner.position(key)).placement.all:
            peer = roster.peers.get(name)
            if peer is not None and peer.node.datacenter == here:
                peer.hints.add_whole(key)
                self.deliver(peer)

    def outlasts_stop(self, peer: Peer) -> bool:
        """Whether a peer's hints can be delivered after a restart. Their files have only the keys."""
        return peer.hints.is_logged and self.identity.is_durable

    def _may_send(self, peer: Peer) -> bool:
        assert peer.link is not None
        state = self.roster.own.state
        if not self.is_on:
            return False
        if state.is_warming or self.roster.turn.mono_s < self._next_s:
            return False  # this node may lack the records itself
        if state is NodeState.STANDBY and self.outlasts_stop(peer):
            return False  # they are delivered after the restart
        if peer.link.unacked_bytes > self.roster.settings.peer_output_max // _LIVE_SHARE:
            self.yielded += 1
            return False
        return True

    def _send(self, peer: Peer, link: Link, batch: Batch) -> None:
        body = encode_effects(batch.origin or self.roster.node.id, batch.effects)
        self.count(peer, len(body))
        link.send_effects(batch, body)

    def count(self, peer: Peer, size: int) -> None:
        """Count bytes that were sent for hints, also against the rate."""
        self.sent_bytes += size
        peer.hints.count_sent(size)
        earliest_s = self.roster.turn.mono_s - _BURST_S
        self._next_s = max(self._next_s, earliest_s) + size / self.roster.settings.hints_rate

    def _done(self, peer: Peer, link: Link) -> None:
        """Handle the acknowledgement, or the end of the link. Rejected frames were merged, too."""
        if link.is_closed:
            peer.hints.give_back()
        else:
            peer.hints.acknowledged()
            if peer.hints:
                self.roster.turn.soon(lambda: self.deliver(peer))
            else:
                self._release()
