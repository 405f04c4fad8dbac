"""The gate through which batches and records leave a node.

This one lets all of them pass. That is enough for a plain cache: it has no records by which a write could be
rolled back. `uncommitted.py` has the gate of all other nodes.
"""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.coordinator.replication.tail import UncommittedTail
from trio_dynomite.data.effect import Flat
from trio_dynomite.native.steps import Step
from trio_dynomite.protocol.messages import Gap, Slots

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.in_flight import BatchQueue, InFlight
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

Act = Callable[[], None]


@define(eq=False)
class WriteGate:
    """Holds nothing back."""

    roster: Roster
    in_flight: InFlight
    has_changed: bool = field(default=False, init=False)
    """Whether there are quorum writes that were not stored yet."""

    spread: Callable[[BatchQueue, Batch], None] = field(init=False)
    """Sends a committed batch to the replicas that lack it."""
    is_withheld: Callable[[bytes], bool] | None = field(default=None, init=False)
    """Says which keys must not leave, during this node's demotion (`homes/demotion.py`)."""
    _after_demotion: list[Act] = field(factory=list, init=False)

    # Batches

    def mark_quorum(self, batch: Batch, first: int) -> None:
        """Note that the effects of `batch` from `first` on belong to a quorum write."""
        batch.mark_quorum(first)
        self.has_changed = True

    def takes(self, replica_set: ReplicaSet, batch: Batch) -> bool:
        """Whether the gate sends this batch itself, and calls `spread` when it is committed."""
        return False

    def dropped(self, peer: Peer, effects: Flat) -> None:
        """A replica has dropped a quorum frame."""

    def spare(self, effects: Flat, acks: int) -> None:
        """A link has ended when only so many replicas had acknowledged these writes at `DC_ONE`."""

    def is_writing(self, replica_set: ReplicaSet) -> bool:
        """Whether a replica set has quorum writes on their way."""
        return False

    @property
    def unresolved(self) -> Sequence[UncommittedTail]:
        """The writes that may have to be rolled back."""
        return ()

    # Records

    def withhold(self, is_withheld: Callable[[bytes], bool] | None) -> None:
        """Begin to withhold keys, or end that with None."""
        self.is_withheld = is_withheld
        if is_withheld is None:
            while self._after_demotion:
                self.roster.turn.soon(self._after_demotion.pop(0))

    def hold_keys(self, keys: Sequence[bytes], send: Act, again: Act) -> None:
        """Call `send` when the present records of these keys may leave, or `again` to read them anew."""
        send()

    def hold_all(self, replica_sets: list[ReplicaSet], send: Act, again: Act) -> None:
        """Like `hold_keys`, for all keys of replica sets without unresolved writes."""
        send()

    def hold_page(self, peer: Peer, page: Slots, send: Act, again: Act) -> None:
        """Like `hold_keys`, for a page of a sync."""
        send()

    def hold_answer(self, peer: Peer, answer: Callable[[Any], None], value: Any) -> None:
        """Answer a call with any records of the slots of `peer`, or with None if they are unresolved."""
        answer(value)

    def fill_gaps(self, peer: Peer, link: Link, gap: Gap) -> None:
        """Send a replica the records that it asks for."""
        self.roster.replica.filling(peer, link, gap)()

    # Events

    def open(self) -> None:
        """Take over what an earlier run has stored. Called when the store is open."""

    def primaries_changed(self) -> None:
        """Find out what has become of the last writes of the former primaries."""

    def ring_changed(self) -> None:
        """Move the writes whose outcome is open to their new replica sets."""

    def last_steps(self) -> list[Step]:
        """Return the steps that store the changes with the records of a turn."""
        return []

    def tick(self) -> None:
        """Do the periodic work."""

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return False
