"""Background read repair: compare some of the reads at DC_ONE after the client has its reply.

The node asks the datacenter's other replicas for their digests, and merges the records where these differ, as
a quorum read does. A node that is busy, or has enough comparisons under way, leaves the key to anti-entropy.
Source: Dynamo, 5.4; Cassandra's `dclocal_read_repair_chance`.
"""

from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.coordinator.replication.digest_read import Comparing, DigestRead
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.model import Level

if TYPE_CHECKING:
    from trio_dynomite.commands.keyspace import Chance
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

UNDER_WAY_MAX = 100


@define(eq=False)
class ReadRepair:
    """Chooses the reads of one node to compare; waits for each comparison."""

    comparing: Comparing
    rng: Chance
    chance: float
    """The probability that a read is compared."""
    compared: int = 0
    is_on: bool = True
    _comparisons: dict[int, Background] = field(factory=dict)
    """Those under way, by their numbers."""

    @property
    def under_way(self) -> int:
        """The number of comparisons that have not ended."""
        return len(self._comparisons)

    def sample(self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes]) -> None:
        """Compare the replicas of the keys that this command reads, if chance says so."""
        if self.is_on and self.rng.random() < self.chance:
            self.compare(replica_set, spec.keys(args))

    def compare(self, replica_set: ReplicaSet, keys: list[bytes]) -> None:
        """Compare the replicas of these keys, unless the node is busy."""
        if not self.is_on or self.under_way >= UNDER_WAY_MAX:
            return
        peers = [peer for peer in replica_set.copies if peer.is_serving]
        if keys and peers and self.comparing.load.over_limit() is None:
            self.compared += 1
            comparison = Background(self.comparing, replica_set, Level.DC_ONE, keys)
            self._comparisons[self.compared] = comparison
            comparison.begin(ReplyTo(partial(self._ended, self.compared)), peers)

    def _ended(self, number: int, reply: bytes) -> None:
        del self._comparisons[number]

    def cancel(self) -> None:
        """End the comparisons under way, and begin no more. Late answers of replicas are ignored."""
        self.is_on = False
        for comparison in list(self._comparisons.values()):
            comparison.expire()


@define(eq=False)
class Background(DigestRead):
    """A comparison without a client; it ends when a replica disconnects."""

    def answer(self) -> bytes:
        """Return no reply."""
        return b""

    def is_reply_of(self, digest: int) -> bool:
        """Accept any digest: there is no reply that could be outdated."""
        return True

    def failure(self, reason: str) -> bytes:
        """Leave the keys to anti-entropy."""
        return b""

    def leave_to_primary(self, primary: Peer) -> None:
        """Leave the keys to the primary's own comparisons, and to anti-entropy."""
        self._finish(b"")

    def _replace(self, lost: Peer, *, is_late: bool) -> None:
        self._fail(f"{lost.name} went away")
