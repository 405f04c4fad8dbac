"""Keep a node that knows no loans (`coordinator/loans/`) outside until all loans have ended.

Loans are used while a member is away, although it may come back with an older version. As a primary, it would
ignore them. As the primary of the journal, it would neither apply the last commits nor return the keys.

A node that has met it begins no more loans. Each node reports whether it has or may begin any, and refuses
the connection until none does.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Protocol

from attrs import define

from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.own_state import OwnState
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

_LOANS, _IN_USE = int(Ability.LOANS), int(Ability.LOANS_IN_USE)
_PATIENCE_S = 5.0
"""A node is accepted after this long anyway: the loans may lack a majority without it."""
_NOT_YET = "transactions on keys of several primaries must end before a node without them joins; call again"


class Member(Protocol):
    """What the gate needs of a `Peer`."""

    abilities: int
    ring: int
    unable_s: float | None

    @property
    def is_open(self) -> bool:
        """Whether it is connected."""


@define(eq=False)
class LoanGate:
    """The gate of one node."""

    own: OwnState
    peers: Mapping[str, Member]
    store: Store
    turn: Turn

    @property
    def are_all_able(self) -> bool:
        """Whether all members know loans. One that has not reported yet is taken to."""
        return bool(self.own.abilities & _LOANS) and all(
            [
                (peer.abilities & _LOANS or not peer.ring) and peer.unable_s is None
                for peer in self.peers.values()
            ]
        )

    def look(self) -> None:
        """Update this node's report: loans are in use from the first one, for as long as more can follow."""
        own = self.own
        if self.store.hidden.records:
            own.abilities |= _IN_USE
        elif own.abilities & _IN_USE and not self.are_all_able:
            own.abilities &= ~_IN_USE

    def why_wait(self, peer: Member, abilities: int) -> str | None:
        """Return why a peer that greets with these abilities is not accepted yet; None if it is."""
        now_s = self.turn.mono_s
        if abilities & _LOANS:
            peer.unable_s = None
            return None
        if peer.unable_s is None:
            peer.unable_s = now_s
        self.look()
        is_used = self.own.abilities & _IN_USE or any(
            [other.is_open and other.abilities & _IN_USE for other in self.peers.values()]
        )
        return _NOT_YET if is_used and now_s < peer.unable_s + _PATIENCE_S else None
