"""A client of a simulated cluster for one request."""

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.coordinator.requests.announcements import Unanswered
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.model import Level

OnReply = Callable[[bytes], None]
"""Called with the reply."""


@define(eq=False, repr=False)
class Client:
    """The client of one request, and the callback for its reply."""

    read_level: Level
    write_level: Level
    on_reply: OnReply
    lanes: Lanes = field(factory=Lanes)
    """The lanes of the connection on which the request arrived."""
    resp: int = 2
    database: int = 0
    """The database for commands on all keys. Names of other keys contain theirs."""
    share: Callable[[ReplicaSet], bool] | None = None
    request_id = None
    replies: int = 0
    unanswered: Unanswered = field(factory=Unanswered)

    def note(self, reading: ReplicaSet | None, change: int) -> None:
        """Do nothing: a single request waits for no other."""

    def wait(self, reading: ReplicaSet | None = None) -> Client:
        """The receiver of the reply."""
        return self

    def block(self) -> Client:
        """As `wait`: no request follows."""
        return self

    stall = block

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """Send `reply` once `batch` has `need` acknowledgements."""
        batch.waiting.append((need, self, reply))

    def done(self, reply: bytes) -> None:
        """Pass the reply to the callback. A second reply is an error."""
        self.replies += 1
        assert self.replies == 1, "a request was answered twice"
        self.on_reply(reply)
