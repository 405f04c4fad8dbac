"""The batches that a primary has sent, until they are committed and nothing waits for them.

A batch is the only record of its frame. While it is uncommitted, it is in the queue of its replica set, and a
count says how much of that queue each replica has got. After that, it stays only if a request needs more
acknowledgements. One deadline serves all batches: that of the oldest.
"""

from collections import deque
from collections.abc import Callable, Iterable
from itertools import chain
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.protocol.frames import JOINT, QUORUM_FRAME

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn

_NOTHING_SENT = (None, 0, 0)


@define(eq=False, repr=False)
class BatchQueue:
    """The uncommitted batches of one replica set, in order. The first one has quorum writes."""

    replica_set: ReplicaSet
    committed: Callable[[BatchQueue, Batch], None]
    failed: Callable[[BatchQueue], None]
    """Both as in `CommitQueue`."""
    batches: deque[Batch] = field(factory=deque)
    count: int = 0
    """How many batches it has ever had; the number of the last one."""
    sent: dict[Peer, tuple[Link | None, int, int]] = field(factory=dict)
    """For each replica: the link and view number with which it got them, and the last one's number."""

    def send_missing(self, peer: Peer) -> None:
        """Send a replica the batches that it may lack. So it has all earlier ones if it acknowledges one.

        A replica counts once, and a full one not at all: in the hope for its acknowledgement, a batch that
        another has dropped would hold up the replica set until its deadline."""
        link, view_number, batches = peer.link, peer.sync.view_number, self.batches
        assert link is not None
        former_link, former_view_number, had = self.sent.get(peer, _NOTHING_SENT)
        self.sent[peer] = link, view_number, self.count
        if had + 1 == self.count and link is former_link and view_number == former_view_number:
            missing: Iterable[Batch] = (batches[-1],)
        else:
            first = had if link is former_link and view_number == former_view_number else 0
            missing = [batch for batch in batches if batch.number > first]
        for batch in missing:
            counts = batch.number > had and (peer.acknowledges or not batch.quorum_writes)
            link.wait_for_storage()
            if batch.before:
                link.outbox.write(batch.before)
            flags = QUORUM_FRAME | JOINT if batch.is_joint else QUORUM_FRAME
            link.send_effects(
                batch if counts else batch.uncounted(), batch.body, view_number=view_number | flags
            )

    def lacks(self, peer: Peer, batch: Batch) -> bool:
        """Whether a batch was never sent to this replica."""
        return self.sent.get(peer, _NOTHING_SENT)[2] < batch.number


@define(eq=False, repr=False)
class InFlight:
    """The batches of one node."""

    deadlines: Deadlines
    turn: Turn
    uncommitted: dict[ReplicaSet, BatchQueue] = field(factory=dict)
    """The queues that are not empty."""
    _awaited: deque[Batch] = field(factory=deque)
    """The other batches whose acknowledgements are awaited."""
    _watched_s: float | None = None
    """When `expire` is called. It is in the time of `Batch.due_s`."""

    def watch(self, batch: Batch) -> None:
        """Fail what waits for a batch after the request timeout, or at the deadline that it has already."""
        deadlines = self.deadlines
        if batch.due_s <= (now_s := self.turn.mono_s - deadlines.lateness.total_s):
            batch.due_s = now_s + deadlines.patience_s
        if batch.queue is None:
            self.keep(batch)
        if self._watched_s is None:
            self._wake(batch.due_s)

    def keep(self, batch: Batch) -> None:
        """Go on watching a batch that is in no queue."""
        awaited = self._awaited
        while awaited and not awaited[0].is_awaited:
            awaited.popleft()
        awaited.append(batch)

    def expire(self) -> None:
        """Fail the batches whose deadline has passed. They outlast the long work of their replicas."""
        assert self._watched_s is not None
        deadlines, late_s = self.deadlines, self.deadlines.lateness.total_s
        now_s = max(self.turn.mono_s - late_s, self._watched_s)
        later_s = deadlines.busy.last_s() + deadlines.patience_s - late_s
        for batch in self._all():
            if batch.due_s <= now_s < later_s:
                batch.due_s = later_s
            elif batch.due_s <= now_s:
                batch.expire()
        self._awaited = deque([one for one in self._awaited if one.is_awaited and one.due_s > now_s])
        self._watched_s = None
        if left := [batch.due_s for batch in self._all() if batch.due_s > now_s]:
            self._wake(min(left))

    def _all(self) -> list[Batch]:
        return [*chain(self._awaited, *[queue.batches for queue in self.uncommitted.values()])]

    def _wake(self, due_s: float) -> None:
        self._watched_s = due_s
        self.deadlines.watch(self, self.turn.mono_s, due_s + self.deadlines.lateness.total_s)
