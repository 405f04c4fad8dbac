"""What a replica remembers of primaries' terms, so that it can judge a former primary's doubt (`doubts.py`).

For each set of replicas and each primary, it has two clocks: that of the last guarded write, and that up to
which it has copied the primary's records. Both are stored with the data. The first also goes to every peer
that connects, so a replica that has lost its data knows it again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.peers.sync import Sync
from trio_dynomite.data.stamp import COUNTER_BITS, NODE_BITS

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.routing.routes import Route

_STORED_EVERY = 100 << COUNTER_BITS
"""A clock is stored again after 100 ms: no other primary has a whole term in less."""

Place = tuple[str, ...]
"""The names of a route's replicas in this datacenter, in order. Unlike its number, they outlive a ring."""
Clocks = dict[Place, dict[int, int]]
"""For each place, a clock for each primary's node id."""


@define(eq=False)
class Terms:
    """The terms that one node knows of."""

    roster: Roster
    has_changed: bool = False
    """Whether they must be stored."""
    _written: Clocks = field(factory=dict)
    _copied: Clocks = field(factory=dict)
    _followed: dict[Route, tuple[Peer, int, int]] = field(factory=dict)
    """The primary whose frame was accepted last, with this node's and its own view number."""
    _to_copy: dict[Route, Peer] = field(factory=dict)
    _copying: set[Route] = field(factory=set)

    def accepted(self, route: Route, primary: Peer, token: int, clock: int) -> None:
        """Note a guarded frame. After the first one of a term, copy the primary's records."""
        self._raise(self._written, route.local_names, primary.node.id, clock)
        if self._followed.get(route) != (term := (primary, token, primary.token)):
            self._followed[route], self._to_copy[route] = term, primary
            self.roster.turn.soon(self.tick)

    def settled(self, route: Route, clock: int) -> None:
        """Note that a majority has a write of this node, which has read a majority before."""
        for clocks in (self._written, self._copied):
            self._raise(clocks, route.local_names, self.roster.node.id, clock)

    def kept_late(self, route: Route, author: int) -> None:
        """Note that a doubtful write was kept. It overrules all writes of primaries that do not know it yet.

        These may go on until their lease ends."""
        lease = int(self.roster.rhythm.lease_s * 1000) << COUNTER_BITS
        self._raise(self._written, route.local_names, author, self._now() + lease)
        self.has_changed = True

    def last_settled(self, route: Route) -> int:
        """Return the clock of this node's last write that a majority has."""
        return self._copied.get(route.local_names, {}).get(self.roster.node.id, 0)

    def overrules(self, route: Route, author: int, since: int) -> bool:
        """Whether another primary than `author` has written after this clock."""
        return bool(_others(self._written, route, author, since))

    def has_copied(self, route: Route, author: int, until: int) -> bool:
        """Whether this node has copied another primary's records after this clock."""
        return bool(_others(self._copied, route, author, until))

    def copy_again(self, route: Route, author: int, since: int) -> None:
        """Copy the records of a primary that overrules `author`, if one is connected."""
        primaries = _others(self._written, route, author, since)
        for peer in route.copies:
            if peer.node.id in primaries and peer.is_open:
                self._to_copy[route] = peer
        self.tick()

    def _now(self) -> int:
        # The clock of timestamps stands still until the node has served.
        return max(self.roster.keyspace.clock.last >> NODE_BITS, self.roster.turn.now_ms << COUNTER_BITS)

    def _raise(self, clocks: Clocks, place: Place, primary: int, clock: int) -> None:
        known = clocks.setdefault(place, {})
        if clock > (before := known.get(primary, 0)):
            known[primary] = clock
            # An own write is stored with the next one: a commit of its own would delay the reply.
            if primary != self.roster.node.id and clock // _STORED_EVERY != before // _STORED_EVERY:
                self.has_changed = True

    # Copying

    def ring_changed(self) -> None:
        """Forget the routes that have ended."""
        self._followed = {route: term for route, term in self._followed.items() if not route.is_retired}

    def tick(self) -> None:
        """Begin the copies that are wanted.

        A copy proves nothing while this node may lack writes that it has acknowledged itself."""
        has_data = self.roster.own.has_all_data and not self.roster.own.no_quorum
        for route, peer in list(self._to_copy.items()):
            if route.is_retired:
                del self._to_copy[route]
            elif has_data and route not in self._copying and peer.is_open and peer.has_same_ring:
                self._copy(route, self._to_copy.pop(route))

    def _copy(self, route: Route, peer: Peer) -> None:
        assert peer.link is not None
        place = route.local_names
        clock = min(self._written[place].get(peer.node.id, 0), self._now())

        def done(complete: bool) -> None:
            self._copying.discard(route)
            if not sync.slots_left:
                self._raise(self._copied, place, peer.node.id, clock)
                self.has_changed = True
            else:
                self._to_copy.setdefault(route, peer)
            self.roster.turn.soon(self.tick)

        sync = Sync(self.roster, peer, peer.link, self.roster.replica.slots_of(route.placement), done)
        self._copying.add(route)
        sync.start()

    # For peers and for storage

    def written(self) -> list[Any]:
        """Encode the clocks of the last writes."""
        return _packed(self._written)

    def merge(self, written: list[Any]) -> int:
        """Merge what `written` has returned on another node. Return 0, since a clock may lie ahead."""
        for place, primary, clock in written:
            self._raise(self._written, tuple(place), int(primary), int(clock))
        return 0

    def packed(self) -> list[Any]:
        """Encode everything."""
        return [self.written(), _packed(self._copied)]

    def load(self, packed: list[Any]) -> None:
        """Merge what `packed` has returned in an earlier run."""
        self.merge(packed[0])
        for place, primary, clock in packed[1]:
            self._raise(self._copied, tuple(place), primary, clock)


def _others(clocks: Clocks, route: Route, author: int, after: int) -> list[int]:
    known = clocks.get(route.local_names, {})
    return [primary for primary, clock in known.items() if primary != author and clock > after]


def _packed(clocks: Clocks) -> list[Any]:
    return [[place, primary, clock] for place, known in clocks.items() for primary, clock in known.items()]
