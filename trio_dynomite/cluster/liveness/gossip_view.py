"""What the failure detector learns from gossip.

Links decide: a peer that sent anything on its link within `down_after` is up, whatever gossip says, because a
primary's lease depends on it. One that answers only datagrams is down, since it can serve nothing. Gossip
adds three things. A peer that announces its stop is down immediately. A peer that announces another address
is connected to there. A peer that says that it is busy is waited for (`busy.py`).

For a peer that sleeps (`neighbours.py`), gossip replaces the heartbeats: it brings the peer's state, and news
of its silence makes this node call it. So only a peer that gossip hears may sleep. All nodes give up a silent
peer at about the same time, whether it sleeps or not:

1. A neighbour that misses its heartbeat probes it immediately, so the suspicion does not wait for chance.
2. The silence of a sleeping peer counts from before that suspicion, and not from the call. It holds no lease
   of this node, so an early verdict breaks no promise.
3. A rumour alone makes no peer down: it has `FRESH` of `down_after_s` to answer this node's own call.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from attrs import define, evolve, field

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.membership.events import Event, EventKind
from trio_dynomite.membership.gossip import Gossip
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster

FRESH = 0.5
"""The part of `down_after_s` that a suspect has to answer this node's call."""
_UNSUSPECTED = 2
"""For how many intervals of gossip a peer is silent before it is suspected: until a probe, and during it."""


class NoGossip:
    """For a node that is not assembled yet."""

    name_conflicts: int = 0
    """How often two nodes were found to have one name."""
    is_name_taken: bool = False
    """Whether this node has stopped gossiping, because another has its name."""

    def watches(self, peer: Peer) -> bool:
        """Whether gossip would report the peer's death."""
        return False

    def has_left(self, peer: Peer) -> bool:
        """Whether the peer has announced its stop, and has not connected since."""
        return False

    def look(self, peer: Peer) -> None:
        """Probe a neighbour whose heartbeat is overdue."""

    def keep_step(self) -> None:
        """Probe, and call suspects, because this node sends heartbeats anyway."""

    def refused(self, peer: Peer) -> None:
        """Tell the nodes for which a peer sleeps that nothing listens at its port any more."""


@define(eq=False)
class GossipView(NoGossip):
    """Connects one node's gossip with its roster."""

    roster: Roster
    identity: Identity
    members: Mapping[str, Member]
    gossip: Gossip
    name_conflicts: int = 0
    is_name_taken: bool = False
    _announced: dict[str, tuple[str, int]] = field(factory=dict)
    """New addresses that connected peers have announced."""
    _silent_s: dict[str, float] = field(factory=dict)
    """Since when the suspects are silent that this node has yet to call."""

    def __attrs_post_init__(self) -> None:
        self.gossip.prober.is_heard = self._is_heard
        self.gossip.prober.is_busy = self._is_busy
        self.gossip.on_busy = self.roster.busy.hear
        self.gossip.is_admitted = self._is_admitted
        self.gossip.outbox.cluster = lambda: self.identity.cluster
        self.gossip.outbox.run = lambda: self.identity.run

    def _is_admitted(self, name: str, run: int) -> bool:
        """Whether a handshake has accepted this run of a peer. One that sleeps may never have had any."""
        if (peer := self.roster.peers.get(name)) is None:
            return False
        if peer.identity.run == run or (peer.is_asleep and not peer.identity.run):
            return True
        return any([acceptor.peer is peer and acceptor.run == run for acceptor in self.roster.acceptors])

    def _is_heard(self, name: str) -> bool:
        """Whether the peer sent anything on its link within about a heartbeat."""
        peer = self.roster.peers.get(name)
        if peer is None or peer.link is None or not peer.link.is_open:
            return False
        late_s = max(self.gossip.settings.interval_s, 1.5 * self.roster.settings.heartbeat_s)
        return self.roster.turn.mono_s - peer.link.heard_s <= late_s

    def _is_busy(self, name: str) -> bool:
        """Whether the peer has recently said that it is busy."""
        peer, roster = self.roster.peers.get(name), self.roster
        return peer is not None and roster.turn.mono_s - peer.presence.busy_s <= roster.settings.down_after_s

    def watches(self, peer: Peer) -> bool:
        """Whether the peer has announced itself, and is alive."""
        member = self.gossip.table.get(peer.name)
        return member is not None and member.status is Status.ALIVE and member.incarnation > 0

    def has_left(self, peer: Peer) -> bool:
        """Whether the peer has announced its stop, and has not connected since."""
        member = self.gossip.table.get(peer.name)
        return member is not None and member.status is Status.LEFT and not self.roster.is_called_by(peer)

    def look(self, peer: Peer) -> None:
        """Probe a neighbour whose heartbeat is overdue, and add peers that gossip does not know yet."""
        if not peer.is_open and peer.name in self._announced:
            self._move(peer, *self._announced.pop(peer.name))
        if self._is_missed(peer):
            self.gossip.prober.hurry(peer.name, self.roster.turn.mono_s)
        known = self.gossip.table.get(peer.name)
        if known is None or not known.incarnation:
            tokens = self.members[peer.name].tokens  # a cluster map's tokens may not fit a datagram
            self.gossip.add(Member.of(evolve(peer.node, tokens=tokens), 0), self.roster.turn.mono_s)

    def _is_missed(self, peer: Peer) -> bool:
        """Whether a neighbour's heartbeat is overdue, and the nodes for which it sleeps cannot know that."""
        if not (peer.is_neighbour and peer.is_open) or self._is_heard(peer.name) or self._is_busy(peer.name):
            return False
        return len(self.roster.neighbours.chosen) < len(self.roster.peers) and self.watches(peer)

    def keep_step(self) -> None:
        """Probe now, so that this node and the probed one need not wake up again soon; and call suspects."""
        self.gossip.prober.start_early(self.roster.turn.mono_s)
        self._call_suspects()

    def _call_suspects(self) -> None:
        """Call suspects as late as possible: most refute, and calls of all nodes would burden a slow one."""
        roster = self.roster
        earliest_s = roster.turn.mono_s - (1 - FRESH) * roster.settings.down_after_s
        for name, silent_s in list(self._silent_s.items()):
            peer = roster.peers.get(name)
            if peer is None or peer.is_neighbour or not peer.is_presumed:
                del self._silent_s[name]
            elif (
                since_s := max(silent_s, peer.presence.busy_s, earliest_s)
            ) == earliest_s or not peer.is_asleep:
                del self._silent_s[name]
                roster.neighbours.wake(peer)
                peer.presence.count_from(min(peer.presence.since_s, since_s))

    def refused(self, peer: Peer) -> None:
        """Spread the peer's death. Until probes found it, others would send cluster clients there."""
        if peer.reported.state is NodeState.NORMAL:  # one that stops announces that itself
            self.gossip.declare_dead(peer.name, self.roster.turn.mono_s)

    def hear(self, events: list[Event]) -> None:
        """Log gossip events, and follow announced addresses."""
        for event in events:
            member = event.member
            detail = {"at": event.detail} if event.detail else {}
            if event.kind is not EventKind.CHANGED:  # peers report their states themselves
                self.roster.log(f"gossip.{event.kind.value}", member=member.name, **detail)
            self.name_conflicts += event.kind is EventKind.CONFLICT
            self.is_name_taken |= event.kind is EventKind.REFUSED
            peer = self.roster.peers.get(member.name)
            # Without an incarnation, it is no announcement, but what some node once knew.
            if peer is not None and member.status is Status.ALIVE and member.incarnation:
                self._move(peer, member.host, member.peer_port)
            if member.status is Status.ALIVE:
                self._silent_s.pop(member.name, None)
            else:
                unsuspected_s = _UNSUSPECTED * self.gossip.settings.interval_s
                self._silent_s.setdefault(member.name, self.roster.turn.mono_s - unsuspected_s)
            if peer is not None and peer.is_asleep:
                self._follow(peer, member)

    def _follow(self, peer: Peer, member: Member) -> None:
        """Take news of a sleeping peer."""
        if not member.is_active:
            self.roster.neighbours.wake(peer)
        elif member.state not in (peer.reported.state, NodeState.UNKNOWN):
            self.roster.note_state(peer, member.state)
            self.roster.coordinator.failover.replica_sets_changed(peer)

    def _move(self, peer: Peer, host: str, port: int) -> None:
        """Connect to the peer at the address that it announces.

        The announcement may come from a second node with that name. So a peer that is connected and has a run
        id keeps its address until the connection ends."""
        if (peer.node.host, peer.node.peer_port) == (host, port):
            return
        if peer.is_open and peer.identity.run:
            self._announced[peer.name] = host, port
            return
        peer.follow(evolve(peer.node, host=host, peer_port=port))
        self.roster.log("peer.moved", peer=peer.name, host=host, port=port)
        if peer.link is not None:
            peer.link.close("it announces another address")
        self.roster.on_called(peer)

    def facts(self) -> dict[str, Callable[[], object]]:
        """The fields of INFO about gossip."""
        table, counters = self.gossip.table, self.gossip.counters
        return {
            "gossip_members": lambda: len(table.records),
            "gossip_alive": lambda: self._count(Status.ALIVE),
            "gossip_suspect": lambda: self._count(Status.SUSPECT),
            "gossip_dead": lambda: self._count(Status.DEAD),
            "gossip_left": lambda: self._count(Status.LEFT),
            "gossip_health": lambda: table.health.score,
            "gossip_epoch": lambda: table.epoch,
            "gossip_refutations": lambda: table.refutations,
            "gossip_datagrams_in": lambda: counters.datagrams_in,
            "gossip_datagrams_out": lambda: counters.datagrams_out,
            "gossip_bytes_in": lambda: counters.bytes_in,
            "gossip_bytes_out": lambda: counters.bytes_out,
            "gossip_foreign": lambda: counters.foreign,
            "gossip_malformed": lambda: counters.malformed,
        }

    def _count(self, status: Status) -> int:
        return sum(record.member.status is status for record in self.gossip.table.records.values())
