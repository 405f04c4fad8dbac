"""A peer: what this node knows about another node, and the hints that it keeps for it.

Each job has its own part. Anybody may read a field, but only the methods of its class change it. `Peer` has
the changes and questions that concern several parts.
"""

from math import inf

from attrs import define, field

from trio_dynomite.cluster.hints.queue import HintBudget, HintQueue
from trio_dynomite.cluster.links.clocks import Offset
from trio_dynomite.cluster.links.link import LOST, Asked, Link
from trio_dynomite.cluster.liveness.last_report import LastReport
from trio_dynomite.cluster.liveness.neighbours import Contact
from trio_dynomite.cluster.liveness.presence import Liveness, Presence
from trio_dynomite.cluster.liveness.progress import CommonProgress, SyncProgress
from trio_dynomite.cluster.liveness.settings import RosterSettings
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.frames import Ability, Condition


@define(eq=False)
class PeerIdentity:
    """Which process answers under a peer's name, and whether it accepts this node."""

    run: int = 0
    """The id of its process run (`cluster/identity.py`); 0 before it has answered."""
    data: int = 0
    """The id of its data."""
    rival: int = 0
    """The run id of another process that has connected under the same name."""
    rival_s: float = 0.0
    """When that process first connected."""
    refusal: str = ""
    """Why it has refused this node's last connection, or cannot work with this node."""
    called_from: str = ""
    """The address from which it last connected."""

    def meet(self, run: int, data: int) -> None:
        """Take the ids from a handshake that has succeeded."""
        self.run, self.data, self.refusal = run, data, ""

    def meet_rival(self, run: int, now_s: float) -> bool:
        """Note another process with its name. Return whether that is new."""
        if self.rival == run:
            return False
        self.rival, self.rival_s = run, now_s
        return True

    def refuse(self, reason: str) -> bool:
        """Note why it refuses this node. Return whether the reason is new."""
        before, self.refusal = self.refusal, reason
        return before != reason

    def stopped(self) -> None:
        """Forget the refusal of a process that has ended."""
        self.refusal = ""

    def called(self, address: str) -> None:
        """Note that it has connected to this node."""
        self.called_from = address


@define(eq=False)
class Lease:
    """The leases that a peer and this node give each other by answering pings (`leases.py`, `grants.py`)."""

    leased_s: float = 0.0
    """When the last ping (or HELLO) that it answered was sent; the lease starts then."""
    is_valid: bool = False
    """It cannot have declared this node down and accepted another primary."""
    pinged_s: float = -inf
    """Monotonic time of the last ping on its connection to this node; -inf without one."""
    granted_s: float = -inf
    """When this node last answered a ping or HELLO of it, also on a connection that has ended."""

    def renew(self, asked_s: float) -> None:
        """Note that it has answered a ping or HELLO of that time. The next `check` counts it."""
        self.leased_s = asked_s

    def check(self, oldest_s: float, *, is_open: bool) -> bool:
        """Keep this node's lease valid only if it is that young. Return whether its validity has changed."""
        before, self.is_valid = self.is_valid, is_open and self.leased_s >= oldest_s
        return before is not self.is_valid

    def give_up(self) -> None:
        """End this node's lease early."""
        self.is_valid = False

    def grant(self, now_s: float) -> None:
        """Note that this node answers its HELLO or ping."""
        self.granted_s = now_s

    def pinged(self, now_s: float) -> None:
        """Note that its connection to this node works."""
        self.pinged_s = now_s

    def caller_gone(self) -> None:
        """Note that this connection has ended. What was granted on it still holds."""
        self.pinged_s = -inf


@define(eq=False, repr=False)
class Peer(Contact):
    """Another member of the cluster, or a proxy."""

    hints: HintQueue
    identity: PeerIdentity = field(factory=PeerIdentity)
    presence: Presence = field(factory=Presence)
    lease: Lease = field(factory=Lease)
    reported: LastReport = field(factory=LastReport)
    sync: SyncProgress = field(factory=SyncProgress)
    common: CommonProgress = field(factory=CommonProgress)
    link: Link | None = None
    unanswered: list[Asked] = field(factory=list)
    """Requests that it may still execute although their link has ended."""
    clock: Offset = field(factory=Offset)
    """Its monotonic clock, as in its last link that has opened."""
    drift_ms: int = 0
    """How far its wall clock is ahead of this node's, by its last report."""
    round_trip_s: float = inf
    """The time of its quickest answer to a ping."""

    def link_started(self, link: Link) -> None:
        """Take a new link, whose handshake begins."""
        self.link = link
        self.presence.call_taken()

    def link_welcomed(self, link: Link) -> None:
        """Take the clock of a link that has opened, since it may lead to another process."""
        self.clock = link.clock

    def link_ended(self) -> None:
        """Drop the link. The peer must be read again."""
        self.link = None
        self.sync.unsync()

    def proxy_connected(self, link: Link, run: int, now_s: float) -> None:
        """Take the link within a proxy's connection, which is open at once."""
        self.link = link
        self.identity.meet(run, data=0)
        self.presence.follow_link(now_s, is_open=True)

    def time_report(self, took_s: float, drift_ms: int) -> None:
        """Note how long a report took, and how far its wall clock was ahead."""
        self.round_trip_s, self.drift_ms = min(self.round_trip_s, took_s), drift_ms

    def rings_changed(self, its_digest: int, own_digest: int, now_s: float) -> None:
        """Note whether it has the same ring as this node, and drop answers that depend on the old one."""
        self.reported.compare_rings(its_digest, own_digest, now_s)
        self.sync.reset()
        if self.link is not None:
            self.link.forget_digests()

    def leave_unanswered(self, asked: list[Asked], now_s: float) -> None:
        """Keep the requests of a link that has ended, while they may still be executed."""
        self.unanswered += asked
        self.fail_unanswered(now_s)

    def fail_unanswered(self, now_s: float, *, is_gone: bool = False) -> None:
        """Answer LOST to requests that can no longer be executed.

        `is_gone`: its process has ended. Requests that it may have forwarded can still be executed."""
        if self.unanswered:
            asked, self.unanswered = self.unanswered, []
            for one in asked:
                if one.until_s <= now_s or (is_gone and not one.may_be_passed_on):
                    one.answer(LOST)
                else:
                    self.unanswered.append(one)

    @property
    def counts_for_quorums(self) -> bool:
        """Whether its acknowledgements count. For reads, it also needs the data (`ReplicaSet.knows`)."""
        return self.is_up and self.reported.fitness.counts_for_quorums

    @property
    def acknowledges(self) -> bool:
        """Whether it is up, and stores the writes that it gets."""
        return self.is_up and not self.reported.flags & Condition.NO_ACKS

    @property
    def is_catching_up(self) -> bool:
        """Whether it is connected, and will soon count for quorums."""
        return self.is_open and bool(self.reported.flags & Condition.CATCHING_UP)

    @property
    def is_returning(self) -> bool:
        """Whether it is in limbo, and about to have a link again.

        Either this node is replacing the link, or the peer's own connection works, so that a tunnel will.
        Pings cannot show the former: the peer often replaces its own connection at the same moment."""
        presence = self.presence
        return presence.liveness is Liveness.LIMBO and (
            presence.awaits_new_link or self.lease.pinged_s > -inf
        )

    @property
    def is_open(self) -> bool:
        """Whether frames can be sent to it now."""
        return self.link is not None and self.link.is_open

    @property
    def is_tunnelled(self) -> bool:
        """Whether its link runs within another connection (`connections/tunnels.py`)."""
        return self.link is not None and bool(self.link.via)

    @property
    def is_up(self) -> bool:
        """Whether it is connected, or is expected to accept a connection."""
        return self.presence.liveness is Liveness.UP or self.is_open

    @property
    def is_down(self) -> bool:
        """Whether other replicas have taken over. In limbo, a peer is neither up nor down."""
        return self.presence.liveness is Liveness.DOWN

    @property
    def is_presumed(self) -> bool:
        """Whether it is up without an open link. What this node knows of it may be outdated."""
        return self.presence.liveness is Liveness.UP and not self.is_open

    @property
    def is_serving(self) -> bool:
        """Whether it can serve reads now."""
        return self.is_open and self.reported.fitness.may_serve

    @property
    def is_source(self) -> bool:
        """Whether it serves all its ranges of this node's ring now."""
        return self.is_open and self.reported.has_same_ring and self.reported.fitness.is_source

    @property
    def needs_sync(self) -> bool:
        """Whether this node should sync with it now."""
        return self.is_neighbour and not self.sync.synced and self.is_serving and self.reported.has_same_ring

    @property
    def is_drained_and_unread(self) -> bool:
        """Whether it is in STANDBY with all its data, and this node could sync with it."""
        is_drained = self.reported.state == NodeState.STANDBY and not self.reported.fitness.lacks_data
        return is_drained and self.is_open and not self.sync.synced and self.reported.has_same_ring

    def lag_s(self, now_s: float) -> float:
        """The age of the oldest write that it has not acknowledged to this node.

        Of writes without hints, as after a crash of this node, the age is an estimate."""
        if self.link is None or not self.is_open:
            return max(self.hints.age_s, self.hints.dropped_s)
        return max(self.hints.age_s, self.link.lag_s(now_s), now_s - self.reported.lacks_since_s)

    def agrees(self, number: int) -> bool:
        """Whether it accepts this node as primary of replica set `number`, and this node has all its data."""
        sync = self.sync  # without a call of `agrees_at_dc_one`, since each quorum frame asks
        is_current = sync.synced or number in sync.unchanged
        return self.lease.is_valid and number in sync.agreed and is_current and not sync.is_read_in_part

    def agrees_at_dc_one(self, number: int) -> bool:
        """Like `agrees`, but it may have kept its unresolved writes to itself."""
        sync = self.sync
        return self.lease.is_valid and number in sync.agreed and (sync.synced or number in sync.unchanged)

    @property
    def may_be_primary(self) -> bool:
        """Whether it can be primary. In limbo it still is: no node has taken over yet."""
        return not self.is_down and self.reported.fitness.may_serve


def make_peer(node: Node, settings: RosterSettings, hints: HintBudget) -> Peer:
    """Make the `Peer` for a node; all hint queues share one budget."""
    return Peer(node, HintQueue(hints, settings.hints_per_peer_max))


def make_proxy(node: Node, settings: RosterSettings, hints: HintBudget, now_s: float) -> Peer:
    """Make the `Peer` for a proxy that is not connected yet."""
    peer = make_peer(node, settings, hints)
    peer.is_neighbour = False
    peer.presence.follow_link(now_s, is_open=False)
    peer.reported.take_flags(int(Ability.PROXY), now_s)
    return peer
