"""A request id lets a forwarded request run once. `coordinator/once/` has the rules."""

from collections.abc import Container, Sequence
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.links.packed import size_of
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.replication.batch import Batch

UNDONE = b"!undone\r\n"
"""In place of the reply to a request with an id: it has changed nothing, and may be sent again."""
_IDLE_MAX, _IDLE_BYTES = 256, 4096
"""So many records of up to this size wait for a frame, although their requests have changed nothing."""
RECORDS_BYTES = 16 << 20
"""What a node keeps of one primary's records. A longer reply would only burden the replicas and the disk."""
_NOT_KEPT = error(
    "UNKNOWN the request has run, but its reply was too long to outlast the failure of its primary"
)


@define(eq=False)
class RequestId:
    """The id of a group, as one of its requests has it at the primary."""

    number: int
    acceptor: Acceptor
    revoked: Container[int]
    at: int = 0
    """The place of the request in its group."""

    @property
    def is_void(self) -> bool:
        """Whether the request must not start, because its sender may send it again."""
        return self.acceptor.is_closed or self.number in self.revoked

    def of(self, at: int) -> RequestId:
        """Return the id of another request of the group."""
        return RequestId(self.number, self.acceptor, self.revoked, at)

    def record(self, batch: Batch, replies: Sequence[bytes]) -> None:
        """Send the replies from this request on with the batch that has their effects.

        A request without effects needs its record if a later write survives: it cannot run after that."""
        records = batch.reply_records.setdefault(self.acceptor.peer.node.id, [])
        size = size_of(replies)
        if not batch.effects:
            if size > _IDLE_BYTES:
                return
            del records[:-_IDLE_MAX]
        elif size > RECORDS_BYTES:
            replies = [_NOT_KEPT if len(one) * len(replies) > RECORDS_BYTES else one for one in replies]
        records.append((self.number, self.at, replies))
