"""A busy node is not a dead node. It says that it is busy, and its peers wait for it.

1. While a turn is long, the node's **beacon** (`membership/beacon.py`) says so by datagram, from a thread.
2. While long work goes on over many turns, and during a script, the node says so on its links, too.
3. It does so only while the work advances, and for at most `BUSY_MAX_S` at a time. So a stopped process or a
   stalled disk is replaced like a dead node.
4. A peer that hears it does not declare the node down, and gives its requests more time
   (`coordinator/limits/deadlines.py`).
5. It renews no lease. After a long turn, a primary acts only when its replicas have answered a new ping.
"""

from collections.abc import Callable, Collection
from math import inf

from attrs import define, field

from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.liveness.neighbours import Neighbours
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.settings import RosterSettings
from trio_dynomite.membership.beacon import Beacon
from trio_dynomite.protocol.frames import Condition

BUSY_MAX_S = 120.0
_LOOKS = 8
"""How often the beacon looks within `down_after_s`."""
_USUAL_DOWN_AFTER_S = 2.0


def copy_max(usual: int, down_after_s: float) -> int:
    """Return how many elements one command may copy. Peers that bear a longer silence allow more."""
    return int(usual * max(1.0, down_after_s / _USUAL_DOWN_AFTER_S))


@define(eq=False)
class BusyNodes:
    """When one node and its peers were last busy."""

    neighbours: Neighbours[Peer]
    acceptors: Collection[Acceptor]
    settings: RosterSettings
    beacon: Beacon = field(init=False)
    on_busy: Callable[[list[str]], None] = field(init=False)
    """Called with the peers that must hear by datagram what the others hear on their links."""
    on_tick: Callable[[], None] = lambda: None
    """Lets the driver of the beacon give it new datagrams."""
    on_heard: Callable[[str], None] = field(init=False)
    """Called with a peer that has said so by datagram."""
    long_work: list[Callable[[], bool]] = field(factory=list)
    """Each tells whether some work advances that takes many turns, and that requests may wait for."""
    sleeper_busy_s: float = -inf
    """When a sleeping peer last said that it is busy. A request may wait for it at the transaction
    coordinator."""
    _said_s: float = -inf
    _working_s: float = inf
    """Since when there is such work."""

    def __attrs_post_init__(self) -> None:
        look_s = self.settings.down_after_s / _LOOKS
        # Even an idle node ticks at each heartbeat, and four times within `down_after_s`.
        late_s = min(self.settings.heartbeat_s, 2 * look_s) + look_s / 2
        self.beacon = Beacon(look_s, late_s, int(BUSY_MAX_S / look_s))
        self.long_work.append(lambda: any([one.frames.undecoded for one in self.acceptors]))

    @property
    def busy_s(self) -> float:
        """When this node last told its peers that it is busy. It may be later than the turn's time."""
        return max(self._said_s, self.beacon.said_s)

    def peers_busy_s(self) -> float:
        """Return when a peer last said that it is busy."""
        return max([self.sleeper_busy_s, *[peer.presence.busy_s for peer in self.neighbours.awake]])

    def last_s(self) -> float:
        """Return when this node or a peer last said that it is busy."""
        return max(self.busy_s, self.peers_busy_s())

    def tick(self, now_s: float) -> None:
        """Show the beacon that turns go on, and tell the peers of long work."""
        self.beacon.ticked_s, self.beacon.patience_s = now_s, 0.0
        self.on_tick()
        self._working_s = min(self._working_s, now_s) if any([one() for one in self.long_work]) else inf
        is_due = now_s >= max(self._working_s, self._said_s) + self.settings.heartbeat_s
        if is_due and now_s < self._working_s + BUSY_MAX_S:
            self.say_busy(now_s)

    def hear(self, name: str) -> None:
        """Wait for a peer that answers no ping, and takes no connection, until its work has ended."""
        peer, now_s = self.neighbours.peers.get(name), self.neighbours.turn.mono_s
        if peer is None or peer.is_down:
            return
        if peer.is_asleep:
            self.sleeper_busy_s = now_s
        self.on_heard(name)
        if peer.link is None or not peer.is_open or not peer.link.ponged_s:
            peer.presence.count_from(now_s)
        elif now_s - peer.link.ponged_s > 2 * BUSY_MAX_S:  # longer than work here and then there
            return  # it may be often busy, behind a link that is cut
        peer.presence.said_busy(now_s)
        if peer.link is not None:
            peer.link.heard_s = now_s

    def expect(self, seconds: float) -> None:
        """Let the beacon speak during a wait in this turn that shows no progress, and may take so long."""
        self.beacon.patience_s = seconds

    def say_busy(self, now_s: float) -> None:
        """Tell all peers at once that this node is alive, also those that may have no link.

        A link takes the news only after its first ping, so datagrams serve a newer one, too."""
        self._said_s, new = now_s, {one.peer for one in self.acceptors if not one.pinged_s}
        for acceptor in self.acceptors:
            acceptor.send_busy()
        self.on_busy(
            [
                name
                for name, peer in self.neighbours.peers.items()
                if peer.reported.flags & Condition.NO_NEED or peer in new
            ]
        )
