"""Invalidate clients' caches when other nodes write keys of which this node has no copy.

Such keys are read on the nearest node that has them, so that node also reports their writes. If it
disconnects, another one is chosen. Writes in between are unknown, so everything is invalidated.

After a write, reads go to the primary for a moment (`read_your_writes.py`). The nearest node still reports,
since it gets every write that the primary has. Only if the primary fails may a client have read one that
never arrives.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.protocol.calls import Follow, KeysWritten

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Broadcasts
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.model import Node

FLUSHED = b""
"""Among the written keys, it means that any key may have changed."""


@define(eq=False)
class Invalidation:
    """The nodes that report writes to this one, and those that this one reports to."""

    node: Node
    table: RoutingTable
    broadcasts: Broadcasts
    written_keys: WrittenKeys
    parking: Parking
    on_written: Callable[[list[bytes]], None]
    """Called with keys that other nodes have written; with `FLUSHED` if any key may have changed."""
    followed: dict[Peer, Link] = field(factory=dict)
    """The nodes that were asked, with the connection."""
    _primaries: set[Peer] = field(factory=set)
    """The live primaries of the keys that are not here."""
    _is_wanted: bool = False
    _followers: dict[Acceptor, None] = field(factory=dict)
    _missed: set[Acceptor] = field(factory=set)
    """Nodes that missed a report: the next one says that any key may have changed."""

    def __attrs_post_init__(self) -> None:
        self.written_keys.store.watched.followers = self._followers.keys()
        self.broadcasts.listen_late(Follow, self._on_follow)
        self.broadcasts.listen(KeysWritten, self._on_wrote)
        self.broadcasts.neighbours.holders.append(self._hold_links)

    def _hold_links(self) -> None:
        for replica_set in self.table.replica_sets if self._is_wanted else ():
            replica_set.use()

    @property
    def _is_connecting(self) -> bool:
        """Whether it waits for its first links. Choosing earlier would soon invalidate everything."""
        if self.followed or not self._is_wanted:
            return False
        return any([peer.is_presumed for one in self.table.replica_sets for peer in one.copies])

    def when_following(self, then: Callable[[], None]) -> None:
        """Call `then` when the nodes that can be reached were asked for their writes."""
        if self._is_connecting:
            self.parking.call(partial(self.when_following, then))
        else:
            self.look(is_wanted=self._is_wanted)
            then()

    def look(self, *, is_wanted: bool) -> None:
        """Ask the nearest nodes for writes to the keys that are not here, or stop if no client needs them."""
        self._is_wanted = is_wanted
        self._hold_links()
        if self._is_connecting:
            return
        replica_sets = [one for one in self.table.replica_sets if is_wanted and not one.is_replica]
        has_lost_primary = not all([peer.is_up for peer in self._primaries])
        self._primaries = {peer for one in replica_sets if (peer := one.primary) is not None and peer.is_up}
        nearest = [replica_set.nearest_copy(self.node.rack) for replica_set in replica_sets]
        wanted = {peer: peer.link for peer in nearest if peer is not None and peer.link is not None}
        if wanted == self.followed and not has_lost_primary:
            return
        for peer in self.followed:
            if peer not in wanted and peer.is_open:
                self.broadcasts.send(peer, Follow(is_wanted=False), is_ahead=True)
        before, self.followed = self.followed, wanted
        for peer, link in wanted.items():
            if before.get(peer) is not link:
                self.broadcasts.send(peer, Follow(is_wanted=True), is_ahead=True)
        if before and is_wanted:
            self.on_written([FLUSHED])

    def _on_wrote(self, written: KeysWritten) -> int:
        if self.followed:
            self.on_written(written.keys)
        return 1

    # Peers that follow this node's writes

    def _on_follow(self, acceptor: Acceptor, call: Follow, answer: Callable[[Any], None]) -> None:
        answer(1)
        written = self.written_keys
        if call.is_wanted:
            self._followers[acceptor] = None
            written.listeners[self._notify] = None
            written.listen()
        else:
            self._drop(acceptor)

    def _notify(self, written: list[bytes]) -> None:
        for acceptor in list(self._followers):
            self._notify_one(acceptor, written)

    def _notify_one(self, acceptor: Acceptor, written: list[bytes]) -> None:
        """Report keys of which the node has no copy."""
        peer = acceptor.peer
        if acceptor.is_closed:
            self._drop(acceptor)
            return

        def answered(answer: Any) -> None:
            if answer is LOST:
                self._miss(acceptor)

        of_key = self.table.of_key
        keys = [key for key in dict.fromkeys(written) if not key or peer not in of_key(key).copies]
        if keys and peer.is_up:
            self.broadcasts.send(peer, KeysWritten(keys), answered)
        elif keys:
            self._miss(acceptor)

    def _miss(self, acceptor: Acceptor) -> None:
        """Remember a node that missed a report. Its own connection to us may still be up."""
        if not self._missed:
            self.parking.call(self._catch_up)
        self._missed.add(acceptor)

    def _catch_up(self) -> None:
        missed, self._missed = self._missed, set()
        for acceptor in [one for one in self._followers if one in missed]:
            self._notify_one(acceptor, [FLUSHED])

    def _drop(self, acceptor: Acceptor) -> None:
        self._followers.pop(acceptor, None)
        if not self._followers:
            self.written_keys.listeners.pop(self._notify, None)
