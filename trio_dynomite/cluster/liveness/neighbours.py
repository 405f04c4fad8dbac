"""Which peers a node keeps links to.

Its **neighbours** share slots with it: their links always stay, and only they are synced with. Any other peer
is needed while requests use it. Each report tells the receiver whether the sender needs it. If neither does,
both close their links, and the peer **sleeps**: it counts as up, and costs nothing until `use` or gossip
wakes it.

Only neighbours grant leases, and only a new primary for their slots ends their agreements. A node wakes a
peer for requests (all local replicas of the key), for calls to all nodes, and for messages. The link stays
while a client blocks on a key or tracks keys. It also calls peers when gossip reports their death, and then
every 2 s; while it starts, copies data or cannot write; to compare clocks with two nodes, or with eight while
clocks differ; and now and then at random. A node that runs a long script accepts no connection, and says so
by datagram.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from attrs import define, field

from trio_dynomite.cluster.liveness.settings import RosterSettings
from trio_dynomite.model import Node
from trio_dynomite.turn import Turn

_BRIEF = 2
"""For how many heartbeats a peer is needed that is called only to exchange news."""
_VISIT_EVERY = 15
"""Times `down_after_s`: between two calls of a sleeping peer, which repair news that either has missed."""


@define(eq=False, repr=False)
class Contact:
    """The part of a `Peer` that says whether this node needs it."""

    node: Node
    is_neighbour: bool = field(default=True, init=False)
    is_used: bool = field(default=False, init=False)
    """`use` was called since the last heartbeat."""
    needed_until_s: float = field(default=0.0, init=False)
    wake: Callable[[Any], None] | None = field(default=None, init=False)
    """Set while it sleeps."""

    @property
    def name(self) -> str:
        """The node's name."""
        return self.node.name

    @property
    def is_asleep(self) -> bool:
        """Whether this node has closed its link, because neither needs the other."""
        return self.wake is not None

    def follow(self, node: Node) -> None:
        """Take the member's present addresses and tokens."""
        self.node = node

    def use(self) -> None:
        """Keep its link for `timeouts.peer_idle`, and connect if it sleeps."""
        self.is_used = True
        if self.wake is not None:
            self.wake(self)


@define(eq=False)
class Neighbours[P: Contact]:
    """The peers that one node needs."""

    me: str
    peers: Mapping[str, P]
    """The roster's."""
    settings: RosterSettings
    turn: Turn
    on_woken: Callable[[P], None] = field(init=False)
    holders: list[Callable[[], None]] = field(factory=list)
    """Called before links may close. They `use` the peers on whose links something waits silently."""
    awake: dict[P, None] = field(factory=dict)
    """The peers that do not sleep."""
    chosen: dict[P, None] = field(factory=dict)
    """The neighbours."""
    in_turn: list[P] = field(factory=list)
    """All peers by name, from this node's on. So all nodes together choose each equally often."""
    _visit_s: float | None = None

    def __attrs_post_init__(self) -> None:
        self.members_changed()

    def members_changed(self) -> None:
        """Follow the roster's peers. New ones are neighbours until the next `choose`."""
        peers = self.peers.values()
        self.awake = {peer: None for peer in peers if not peer.is_asleep}
        self.chosen = {peer: None for peer in peers if peer.is_neighbour}
        self.in_turn = sorted(peers, key=lambda peer: (peer.name < self.me, peer.name))

    def choose(self, neighbours: Iterable[P]) -> None:
        """Make these peers the neighbours."""
        before, self.chosen = self.chosen, dict.fromkeys(neighbours)
        if before != self.chosen:
            for peer in before:
                peer.is_neighbour = False
            for peer in self.chosen:
                peer.is_neighbour = True
                self.wake(peer)

    def needs(self, peer: P) -> bool:
        """Whether this node wants a link to the peer."""
        return peer.is_neighbour or peer.is_used or self.turn.mono_s < peer.needed_until_s

    def call(self, peer: P) -> None:
        """Have links to and from a peer for a moment. Their handshakes exchange all news."""
        peer.needed_until_s = max(peer.needed_until_s, self.turn.mono_s + _BRIEF * self.settings.heartbeat_s)
        self.wake(peer)

    def call_all(self) -> None:
        """Call every peer."""
        for peer in self.in_turn:
            self.call(peer)

    def wake(self, peer: P) -> None:
        """Connect to a peer if it sleeps."""
        if peer.is_asleep and self.peers.get(peer.name) is peer:
            peer.wake, self.awake[peer] = None, None
            self.on_woken(peer)

    def sleep(self, peer: P) -> None:
        """Let a peer sleep."""
        peer.wake = self.wake
        del self.awake[peer]

    def look(self, chance: Callable[[], float]) -> None:
        """Note which peers were used since the last heartbeat, and visit a random one when that is due."""
        now_s = self.turn.mono_s
        if len(self.chosen) == len(self.peers):
            return
        for hold in self.holders:
            hold()
        for peer in self.awake:
            if peer.is_used:
                peer.is_used, peer.needed_until_s = False, now_s + self.settings.idle_s
        if self._visit_s is not None and now_s >= self._visit_s:
            if asleep := [peer for peer in self.in_turn if peer.is_asleep]:
                self.call(asleep[int(chance() * len(asleep))])
            self._visit_s = None
        if self._visit_s is None:
            self._visit_s = now_s + _VISIT_EVERY * self.settings.down_after_s
