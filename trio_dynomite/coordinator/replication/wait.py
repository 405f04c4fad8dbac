"""WAIT: count the replicas that have acknowledged all writes so far.

Every primary of the datacenter reports the number for its keys when enough replicas have them, or at the
timeout. The lowest number is the reply. A long wait asks in rounds, so that no node goes on waiting for a
client that has left. WAITAOF has the same rounds, and counts disks (`synced.py`).
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import gather
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.coordinator.replication.watching import WaitRound
from trio_dynomite.protocol.calls import WaitForReplicas
from trio_dynomite.protocol.replies import array, integer

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Broadcasts
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.replication.synced import Disks
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.model import Node
    from trio_dynomite.turn import Turn

_ANY = 1 << 31
"""Reported by a node that is primary for no replicated key."""
_FIRST_ROUND_S = 0.25
"""Each further round is twice as long, so that replicas with any lag can catch up within one."""
_SYNC_MAX_S = 60.0


@define(eq=False)
class Unconfirmed:
    """Whether a client may have lost writes with a primary.

    Any command counts as a write, so that writes cost nothing. `commands` is how many the client has sent."""

    may_be_lost: bool = False
    _confirmed: int = 0
    """So many commands need no confirmation any more."""
    _told: int | None = None
    """The number of commands when WAIT last reported the loss."""

    def primary_failed(self, commands: int) -> None:
        """Note that writes which were not confirmed may be lost."""
        if commands > self._confirmed:
            self.may_be_lost, self._told = True, None

    def asked(self, commands: int) -> None:
        """Note a WAIT. One that is merely repeated asks for the same writes."""
        if commands == self._confirmed + 1:
            self._confirmed = commands
        if self._told is not None and commands != self._told + 1:
            self.may_be_lost, self._told = False, None

    def answered(self, commands: int, *, is_enough: bool, has_majority: bool) -> None:
        """Note the reply to a WAIT."""
        if self.may_be_lost and not has_majority:
            self._told = commands
            return
        self.may_be_lost, self._told = False, None
        if is_enough:
            self._confirmed = commands


@define(eq=False)
class Waiting:
    """The WAIT or WAITAOF of a client of this node."""

    need: int
    until_s: float
    unconfirmed: Unconfirmed
    has_majority: bool
    """Whether the client writes at a quorum level."""
    answer: Callable[[bytes], None]
    homes: frozenset[str] = frozenset()
    """The other datacenters in which the client has written."""
    number: int = 0
    """The best result of its rounds."""
    need_local: int | None = None
    """The first argument of WAITAOF; None for WAIT."""
    local: int = 0


@define(eq=False)
class Acknowledgements:
    """Counts them for the clients of this node, and for other nodes."""

    node: Node
    turn: Turn
    table: RoutingTable
    broadcasts: Broadcasts
    parking: Parking
    disks: Disks
    waiting: dict[object, Waiting] = field(factory=dict)
    """By client. One that is removed gets no answer."""
    on_primary_failed: Callable[[], None] = field(init=False)
    """Called when the link to a primary is lost."""

    def __attrs_post_init__(self) -> None:
        self.broadcasts.listen_late(WaitForReplicas, self._asked)

    def wait(self, client: object, waiting: Waiting) -> None:
        """Wait until enough replicas have all writes of this datacenter, and of the client's homes."""
        self.waiting[client] = waiting
        self._begin_round(client, waiting, _FIRST_ROUND_S)

    def end(self, client: object, failure: bytes | None = None) -> bool:
        """Answer a client with what is known now, or with an error. Return whether it waited."""
        if (waiting := self.waiting.pop(client, None)) is None:
            return False
        if waiting.unconfirmed.may_be_lost:
            # The failed primary cannot report its last writes. They have only what their level has required.
            sure = min([one.others_needed for one in self.table.replica_sets]) if waiting.has_majority else 0
            waiting.number = min(waiting.number, sure)
            waiting.local *= waiting.has_majority
        reply = integer(waiting.number)
        if waiting.need_local is not None:
            reply = array([integer(waiting.local), reply])
        waiting.answer(failure or reply)
        return True

    def peer_gone(self, peer: Peer) -> None:
        """Note that a link has ended."""
        if any([replica_set.primary is peer for replica_set in self.table.all_replica_sets]):
            self.on_primary_failed()

    def _begin_round(self, client: object, waiting: Waiting, round_s: float) -> None:
        def counted(number: int) -> None:
            if self.waiting.get(client) is not waiting:
                return
            waiting.number = max(waiting.number, number % _ANY)  # 0 if there are no replicas
            lacks_primary = number == _ANY and any([len(one.order) > 1 for one in self.table.replica_sets])
            if (0 if lacks_primary else number) >= waiting.need or self.turn.mono_s >= waiting.until_s:
                self.end(client)
            elif lacks_primary:
                self.parking.call(partial(self._begin_round, client, waiting, round_s))
            else:
                self._begin_round(client, waiting, 2 * round_s)

        def synced(local: int, number: int) -> None:
            if self.waiting.get(client) is waiting:
                waiting.local, waiting.number = max(waiting.local, local), max(waiting.number, number)
                is_enough = waiting.local >= (waiting.need_local or 0) and waiting.number >= waiting.need
                if is_enough or self.turn.mono_s >= waiting.until_s:
                    self.end(client)
                else:  # without a primary or after a failed sync, a round ends at once
                    self.parking.call(
                        partial(self._begin_round, client, waiting, min(2 * round_s, _SYNC_MAX_S))
                    )

        timeout_s = min(round_s, waiting.until_s - self.turn.mono_s)
        if waiting.need_local is None:
            self._count(waiting, timeout_s, counted)
        else:
            self.disks.count(waiting.homes, waiting.need, timeout_s, synced)

    def _count(self, waiting: Waiting, timeout_s: float, answer: Callable[[int], None]) -> None:
        def ask(datacenter: str, counted: Callable[[int], None]) -> None:
            def heard(numbers: list[int]) -> None:
                if numbers or datacenter == self.node.datacenter:
                    counted(min(numbers, default=_ANY))
                else:  # the next round must not begin at once
                    self.parking.call(partial(counted, 0))

            # A node of another datacenter returns no number.
            self.broadcasts.send_all(WaitForReplicas(datacenter, waiting.need, timeout_s), heard)

        asks = [partial(ask, datacenter) for datacenter in (self.node.datacenter, *sorted(waiting.homes))]
        gather([*asks, partial(self._wait_here, waiting.need, timeout_s)], lambda counts: answer(min(counts)))

    def _asked(self, acceptor: Acceptor, call: WaitForReplicas, answer: Callable[[Any], None]) -> None:
        if call.datacenter == self.node.datacenter:
            self._wait_here(call.need, call.timeout_s, answer)
        else:
            answer(None)

    def _wait_here(self, need: int, timeout_s: float, answer: Callable[[int], None]) -> None:
        _Wait(self.turn, self.parking, need, self.turn.mono_s + timeout_s, answer).begin(self.table)


class _Wait(WaitRound):
    """Waits for the replicas of the keys that this node is primary for."""

    def begin(self, table: RoutingTable) -> None:
        """Check now, after each acknowledgement, and at the timeout."""
        for replica_set in table.replica_sets:
            if replica_set.is_primary and not replica_set.is_alone:
                self.follow(replica_set, [self.need])
        self.poll()

    def count(self) -> tuple[int, bool]:
        """Return the fewest replicas that any of the batches has, and whether these are enough."""
        number = min([_copies(one, batch) for one, batch in self.batches.items()], default=_ANY)
        return number, number >= self.need


def _copies(replica_set: ReplicaSet, batch: Batch) -> int:
    """Return how many replicas have a batch and everything before it."""
    known = sum([peer.agrees(replica_set.number) for peer in replica_set.copies])
    return batch.acks if batch.outstanding or len(replica_set.batch.effects) else max(batch.acks, known)
