"""Sources: which peers may have the ranges that a node lacks, and which of them it has read.

These are only facts. `bootstrap/obstacles.py` concludes from them whether a range must wait.
"""

from collections.abc import Collection

from attrs import define, field

from trio_dynomite.cluster.recovery.data_ring import DataRing, Missing
from trio_dynomite.topology.ring import Ring
from trio_dynomite.topology.spans import Spans, union


@define(eq=False)
class Sources:
    """What one node knows of its sources. Only these methods change it."""

    data_ring: DataRing
    read: dict[str, bool] = field(factory=dict)
    """Peers that this node has copied from since its ring last changed, and whether each was **whole**: it
    had all writes that it has acknowledged."""
    withheld: dict[str, set[int]] = field(factory=dict)
    """For some of them, the slots that they have not sent completely, because of unresolved writes."""
    empty: set[str] = field(factory=set)
    """Those whose data had no ring, so that they cannot have handed anything over."""
    given_up: Spans = ()
    """The slots that only removed members had, since the last initial sync."""
    forgotten: set[str] = field(factory=set)
    """The members that an operator removes, and that have not been back since."""
    possible_owners: set[str] = field(factory=set)
    """Nodes that may have had this node's ranges in a ring that it does not know."""

    def note_possible_owner(self, name: str) -> None:
        """Note such a node."""
        self.possible_owners.add(name)

    def note_page(self, name: str, *, has_ring: bool) -> None:
        """Note what a peer says of its data in a sync."""
        (self.empty.discard if has_ring else self.empty.add)(name)

    def note_read(self, name: str, withheld: set[int], *, is_behind: bool) -> None:
        """Note a complete sync with a peer."""
        self.read[name] = self.read.get(name, False) or not (is_behind or name in self.empty)
        self.withheld.pop(name, None)
        if withheld:
            self.withheld[name] = withheld

    def read_again(self, name: str) -> None:
        """Let a peer count as unread."""
        self.read.pop(name, None)

    def ring_changed(self) -> None:
        """Let all peers count as unread."""
        self.read.clear()

    def give_up(self, name: str, running: Collection[str], ring: Ring) -> None:
        """Accept the loss of the slots that a member had without any running node."""
        self.given_up = union(self.given_up + self.data_ring.slots_only_of(name, running, ring))
        self.forgotten.add(name)

    def peer_back(self, name: str) -> None:
        """Note that a peer has connected."""
        self.forgotten.discard(name)

    def complete(self) -> None:
        """Note the end of an initial sync."""
        self.given_up = ()

    def withholding(self, part: Missing) -> set[str]:
        """The peers that have withheld keys of a missing part."""
        return {name for name, slots in self.withheld.items() if any(slot in part.slots for slot in slots)}

    def may_get_from(self, name: str, ring: Ring) -> bool:
        """Whether the peer `name` may have missing data, and was not read yet."""
        return name not in self.read and any(
            part.previous_owners is None or name in part.replicas | part.previous_owners
            for part in self.data_ring.missing(ring)
        )
