"""Quorum reads that the native core runs together. They compare one digest for each client."""

from collections.abc import Container, Sequence
from typing import TYPE_CHECKING, Any

from attrs import define
from msgspec import Struct

from trio_dynomite.cluster.links.link import LATE, RequestOptions
from trio_dynomite.coordinator.forwarding.parts import Replies, Whole, run_each
from trio_dynomite.errors import TooLargeError, UnreadableError
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.forwarding.forward import Forwarder
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.native.clients import Bundle
    from trio_dynomite.native.clients import Client as NativeClient
    from trio_dynomite.native.core import Core
    from trio_dynomite.native.packed import PackedList


class Compared(Struct, eq=False):
    """Reads that run here, whose replies wait until a quorum has equal records."""

    forwarder: Forwarder
    core: Core
    replica_set: ReplicaSet
    options: RequestOptions
    requests: PackedList
    bundle: Bundle | None = None
    """Their bundle, if they come from this node's clients."""
    group: Whole | None = None
    """Who gets the replies, if they come from a peer. It counts as one client."""
    replies: Any = None
    digests: Any = None
    """Those of the records that the replies were made from, one for each client."""
    size: int = 0
    """Its bytes in the load."""
    missing: int = 0
    """Replicas that have not answered."""
    unconfirmed: frozenset[int] = frozenset()
    """The places of clients whose keys differ on another replica, or whose comparison failed."""
    is_too_large: bool = False
    """Whether the reads must go one by one because of their replies."""

    def read(self) -> list[Any] | None:
        """Run the reads, and return the keys of each client. None: they must go one by one."""
        replica_set, (level, _, resp) = self.replica_set, self.options
        assert replica_set.native is not None
        if replica_set.read_shortfall[level] is not None:
            return None
        try:
            read = self.core.read(replica_set.native, self.requests, resp, self.bundle)
        except UnreadableError:  # one by one, only the read that needs the damaged block fails
            return None
        except TooLargeError:
            self.is_too_large = True
            return None
        if read is None:
            return None
        self.replies, keys, self.digests = read
        return keys

    def ask(self) -> bool:
        """Run the reads, and ask the other replicas for digests. False: they must go one by one."""
        forwarder, replica_set, requests = self.forwarder, self.replica_set, self.requests
        if (keys := self.read()) is None:
            return False
        if replica_set.batch.effects:
            replica_set.batch.is_urgent = True  # else what was just written would seem to differ
        self.size = requests.size + self.replies.size
        forwarder.load.begin(self.size)
        forwarder.deadlines.watch(self, forwarder.turn.mono_s)
        for peer in replica_set.compared_again(self.options[0]):
            if peer.link is not None:
                self.missing += 1
                peer.link.ask_digests(keys, self._compared, self.digests)
        return True

    def _compared(self, theirs: Sequence[int | None], ours: Sequence[int]) -> None:
        if self.missing <= 0:
            return  # it did not wait for this one
        if theirs != ours:
            if theirs[0] == LATE:
                self._hurry()
                return
            self.unconfirmed |= {at for at, digest in enumerate(ours) if theirs[at] != digest}
        self.missing -= 1
        if not self.missing:
            if self.forwarder.router.keyspace.store.health.has_unstored:  # since they have run
                self.repeat_all()
            elif self.unconfirmed:
                self._answer_each(self.unconfirmed)
            else:
                self._answer(self.replies)
            self._end()

    def _answer(self, replies: PackedList | bytes) -> None:
        """Give all clients their replies, or one error."""
        if self.bundle is not None:
            self.core.answer(self.bundle, replies)
        elif self.group is not None:
            self.group.have(0, [replies] * len(self.requests) if isinstance(replies, bytes) else replies)

    def _end(self) -> None:
        self.forwarder.load.end(self.size)
        self.forwarder.deadlines.forget(self)

    def repeat_all(self) -> None:
        """Run each read with its own comparison."""
        self._answer_each(range(len(self.requests)))

    def _hurry(self) -> None:
        """A replica is late: compare again with others, if there are any."""
        if not any(
            [peer.link is None or peer.link.is_late for peer in self.replica_set.compared(self.options[0])]
        ):
            self.missing = 0
            self.repeat_all()
            self._end()

    def _answer_each(self, unconfirmed: Container[int]) -> None:
        """Answer the clients one by one; repeat unconfirmed reads, each with its own comparison and
        repair."""
        start = 0
        for at, (whole, part, requests) in enumerate(self._each()):
            if self.is_too_large and isinstance(whole, Portion) and self.core.leave_to_python(whole.native):
                whole.have(part, [])
            elif at in unconfirmed:
                run_each(self.forwarder.router, whole, part, self.options, requests).ready()
            else:
                whole.have(part, self.replies[start : start + len(requests)])
            start += len(requests)

    def _each(self) -> list[tuple[Whole, int, list[list[bytes]]]]:
        if self.bundle is not None:
            return [(Portion(self.core, client), part, some) for client, part, some in self.bundle.each()]
        assert self.group is not None
        return [(self.group, 0, list(self.requests))]

    def expire(self) -> None:
        """Answer with an error: the deadline has passed."""
        if self.missing > 0 and not self.forwarder.deadlines.extend(self, self.forwarder.turn.mono_s):
            self.missing = 0
            self._answer(error(f"TIMEOUT {self.options[0].name}: not enough replicas answered in time"))
            self._end()


@define(eq=False)
class Portion:
    """One client's requests from a bundle that was split."""

    core: Core
    native: NativeClient

    def have(self, at: int, replies: Replies) -> None:
        """Give the client its replies."""
        self.core.have(self.native, at, list(replies))
