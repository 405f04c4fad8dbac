"""Keep a node that knows no loans (`coordinator/loans/`) outside until all loans have ended.

Loans are used while a member is away, although it may come back with an older version. As a primary, it would
ignore them. As the primary of the journal, it would neither apply the last commits nor return the keys.

A node that has met it begins no more loans. Each node reports whether it has or may begin any, and refuses
the connection until none does. There is no limit of time: if loans lack a majority, the missing nodes must
return, or the refused one must run this version.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define

from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.neighbours import Neighbours
    from trio_dynomite.cluster.peers.own_state import OwnState
    from trio_dynomite.model import Node
    from trio_dynomite.storage.store import Store

_LOANS, _IN_USE = int(Ability.LOANS), int(Ability.LOANS_IN_USE)
_NOT_YET = (
    "transactions on keys of several primaries must end before a node of an older version joins;"
    " if this lasts, start the nodes that are down, or upgrade that node"
)


class Member(Protocol):
    """What the gate needs of a `Peer`."""

    node: Node
    abilities: int
    ring: int
    is_unable: bool

    @property
    def is_open(self) -> bool:
        """Whether it is connected."""

    @property
    def is_presumed(self) -> bool:
        """Whether it is up without a connection."""

    def use(self) -> None:
        """Connect to it if it sleeps."""


@define(eq=False)
class LoanGate:
    """The gate of one node."""

    node: Node
    own: OwnState
    neighbours: Neighbours[Any]
    store: Store
    _are_peers_able: bool = True

    @property
    def _peers(self) -> Iterable[Member]:
        return self.neighbours.in_turn

    @property
    def are_all_able(self) -> bool:
        """Whether all members know loans. One that has not reported yet is taken to."""
        return self._are_peers_able and bool(self.own.abilities & _LOANS)

    def look(self) -> None:
        """Look at the peers, and update this node's report: loans are in use from the first one, for as long
        as more can follow."""
        own = self.own
        self._are_peers_able = all(
            [
                (peer.abilities & _LOANS or not peer.ring) and not peer.is_unable
                for peer in self.neighbours.awake  # only nodes that know loans sleep
            ]
        )
        if self.store.hidden.records:
            own.abilities |= _IN_USE
        elif own.abilities & _IN_USE and not self.are_all_able:
            own.abilities &= ~_IN_USE

    def why_wait(self, peer: Member, abilities: int) -> str | None:
        """Return why a peer that greets with these abilities is not accepted yet; None if it is."""
        peer.is_unable = not abilities & _LOANS
        if not peer.is_unable:
            return None
        for other in self._peers:  # only connected nodes report their loans
            other.use()
        self.look()
        if any([other.is_presumed for other in self._peers if other is not peer]):
            return _NOT_YET
        users = [other for other in self._peers if other.abilities & _IN_USE]
        is_used = self.own.abilities & _IN_USE or any([other.is_open for other in users])
        return _NOT_YET if is_used or self._may_hide_loans(users) else None

    def _may_hide_loans(self, absent: list[Member]) -> bool:
        """Whether these absent nodes may be a majority with a commit, which one of them could still apply."""
        here = self.node.datacenter
        absent = [peer for peer in absent if peer.node.datacenter == here]
        racks = {self.node.rack} | {peer.node.rack for peer in self._peers if peer.node.datacenter == here}
        is_majority = 2 * len({peer.node.rack for peer in absent}) > len(racks)
        return is_majority and not all([peer.is_unable for peer in absent])
