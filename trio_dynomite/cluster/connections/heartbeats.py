"""Heartbeats: each has a node's report, with its state, ring, clock and view of the primaries."""

from collections.abc import Callable
from math import inf

from attrs import define

from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.liveness.failure_detector import FailureDetector
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.timekeeper import Timekeeper
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.protocol.frames import Condition
from trio_dynomite.protocol.messages import Accepts, Report

_LACKS_WRITES = int(Condition.LACKS_WRITES)
_NO_NEED = int(Condition.NO_NEED)


@define(eq=False)
class Heartbeats:
    """The reports that one node sends and hears."""

    roster: Roster
    detector: FailureDetector
    timekeeper: Timekeeper
    syncs: Syncs
    ring_differs: Callable[[Peer], None]
    """Called with a peer whose ring has changed."""

    def beat(self) -> None:
        """Check each peer that is awake, and ping it or let it sleep."""
        self.roster.neighbours.look(self.roster.keyspace.rng.random)
        self.timekeeper.call_clock_references()
        for peer in list(self.roster.awake):
            if (link := self.detector.check(peer)) is None:
                continue
            if link.is_quiet and self._may_sleep(peer):
                self._sleep(peer, link)
            else:
                link.ping()

    def _may_sleep(self, peer: Peer) -> bool:
        if self.roster.neighbours.needs(peer) or not peer.reported.flags & _NO_NEED or peer.hints:
            return False
        return (
            peer.common.has_arrived
            and peer.name not in self.syncs.under_way
            and self.detector.gossip_view.watches(peer)
        )

    def _sleep(self, peer: Peer, link: Link) -> None:
        self.roster.neighbours.sleep(peer)
        self.timekeeper.clocks.forget(peer.name)
        peer.lease.give_up()
        peer.sync.sleep()
        link.close("it is not needed")

    def report(self, peer: Peer) -> Report:
        """Return this node's report to a peer."""
        report = self.roster.own.report(self.roster.turn)
        if not self.roster.neighbours.needs(peer):
            report.flags |= _NO_NEED
        has_proxy = self.roster.settings.is_proxy or peer.name in self.roster.proxies
        if has_proxy and self.roster.lacks_majority():
            report.flags |= Condition.COPIES  # a proxy may reach both sides of a cut
        sync = self.syncs.under_way.get(peer.name)
        if sync is not None and sync.has_differences:
            report.flags |= _LACKS_WRITES
        return report

    def hear(
        self, peer: Peer, run: int, report: Report, accepts: Accepts = (), *, asked_s: float = -inf
    ) -> None:
        """Process a peer's report: its state, clock, view number, ring, and whether it is synced.

        `asked_s` is when this node asked for the report, if it did. A peer's state never goes back to an
        older one: each change of a primary would end agreements, and reject writes that are under way."""
        reported, sync, turn = peer.reported, peer.sync, self.roster.turn
        newest = reported.keep_newest(run, report)
        ring_digest = newest.ring_digest
        if not report.flags & _NO_NEED:
            self.roster.neighbours.wake(peer)
        self.timekeeper.hear(peer, report, asked_s)
        counted, rank = peer.counts_for_quorums, reported.rank
        flags = reported.flags
        reported.take_flags(newest.flags, turn.mono_s)
        self.roster.types.hear(flags, newest.flags)
        if counted is not peer.counts_for_quorums:
            sync.unsync()  # it has learned writes that this node may lack, too
            self.roster.coordinator.failover.replica_sets_changed(peer)
        if (sync.synced or sync.unchanged) and sync.view_number != report.view_number:
            self.roster.disagree(peer, [number for number, since in accepts if since <= sync.view_number])
        has_moved = reported.ring_digest != ring_digest or reported.rank != rank
        if reported.ring_digest != ring_digest:
            self.roster.coordinator.sender.send_all()  # under the agreement that they were made under
            peer.rings_changed(ring_digest, self.roster.own.ring.digest, turn.mono_s)
            self.ring_differs(peer)
        before = reported.state, reported.fitness
        self.roster.note_state(peer, newest.state, newest)
        if has_moved or before != (reported.state, reported.fitness):
            self.roster.coordinator.failover.replica_sets_changed(peer)

    def have_heard_since(self, start_s: float) -> bool:
        """Whether every reachable peer has processed this node's report of `start_s`, and vice versa.

        Each has answered a ping since then, and after that has pinged on the connection for its requests.
        A proxy has only one connection."""
        pinged_s = {acceptor.peer: acceptor.pinged_s for acceptor in self.roster.acceptors}
        ponged_s = {peer: peer.link.ponged_s for peer in self.roster.awake if peer.link and peer.is_open}
        if any([one.link.ponged_s < start_s for one in self.roster.proxies.values() if one.link]):
            return False
        return all([start_s <= at_s <= pinged_s.get(peer, at_s) for peer, at_s in ponged_s.items()])
