"""Delay the use of functions at a quorum level while this node may have missed a change of them.

A change is acknowledged without the nodes that are down, and a node that was paused or cut off does not know
that it was. So it needs enough **informants** for the level, among the replicas of any range. An informant
has sent all its functions on its present connection, on which later changes follow, and grants a lease, so it
has not declared this node down. A healthy node always has them, and asks no peer.

Only the client's node checks. A node to which it forwards a call has got its functions before. A change
does not wait for a node whose connection was reset; if that node has not noticed, its lease still has to end.
"""

from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.sessions.specs import SEARCH_SPECS
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.routing.levels import shortfall
from trio_dynomite.model import Level

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.server.connection.connection import Connection

COMMANDS = frozenset(
    [b"fcall", b"fcall_ro", b"function", b"exec", *[one.name.encode() for one in SEARCH_SPECS]]
)
"""The first words of the requests that may use functions, or indexes, which are shared with them."""
_OUTDATED = (
    "NOREPLICAS too few replicas have confirmed that this node's functions and indexes are current; try again"
)
_SURE_S = 0.01
"""Informants are counted at most this often. A lease ends much earlier than a peer declares a node down."""


@define(eq=False)
class CurrentFunctions:
    """The clients of one node that wait for its functions."""

    coordinator: Coordinator
    late: Connection | None = None
    """The session that runs now, if it has waited in vain."""
    _held: set[Connection] = field(factory=set)
    _sure_until_s: list[float] = field(factory=lambda: [-inf] * len(Level))

    def holds(self, connection: Connection, args: list[bytes]) -> bool:
        """Whether a request must wait. If so, its session is woken later."""
        spec = find(args)
        if spec is None or not spec.takes(len(args)) or connection is self.late:
            return False
        if connection.state.transaction is not None and not spec.runs_queue:
            return False  # it is only queued
        if not self.may_be_outdated(connection, spec, args):
            return False
        self._held.add(connection)
        level, now_s = _level_of(connection, spec, args), self.coordinator.turn.mono_s
        self.coordinator.parking.call(partial(self._look, connection, level, now_s))
        return True

    def has(self, connection: Connection) -> bool:
        """Whether a session waits."""
        return connection in self._held

    def refusal(self, connection: Connection, spec: CommandSpec, args: list[bytes]) -> str | None:
        """Return the error for a request that has waited in vain."""
        return _OUTDATED if self.may_be_outdated(connection, spec, args) else None

    def may_be_outdated(self, connection: Connection, spec: CommandSpec, args: list[bytes]) -> bool:
        """Whether a request could use an old function. Not if it is refused anyway, for lack of replicas."""
        level = _level_of(connection, spec, args)
        return bool(level) and not self.is_current(level) and self._replica_set_for(level) is not None

    def _look(self, connection: Connection, level: Level, since_s: float) -> None:
        """Let a session go on if its level is reached, or its time is over."""
        coordinator = self.coordinator
        until_s = coordinator.deadlines.after_pauses(since_s + coordinator.deadlines.patience_s)
        if not self.is_current(level) and coordinator.turn.mono_s < until_s:
            replica_set = self._replica_set_for(level)
            for peer in () if replica_set is None else replica_set.everywhere():
                peer.use()
            coordinator.parking.call(partial(self._look, connection, level, since_s))
            return
        self._held.discard(connection)
        self.late = None if self.is_current(level) else connection
        try:
            connection.go_on()
        finally:
            self.late = None

    def _replica_sets(self) -> list[ReplicaSet]:
        """Return all replica sets, first this node's own: their replicas never sleep."""
        return sorted(self.coordinator.table.replica_sets, key=lambda replica_set: not replica_set.is_replica)

    def _replica_set_for(self, level: Level) -> ReplicaSet | None:
        """Return a replica set that seems to have enough replicas."""
        able = (
            one
            for one in self._replica_sets()
            if not (one.read_shortfall[level] and one.write_shortfall[level])
        )
        return next(able, None)

    def is_current(self, level: Level) -> bool:
        """Whether this node has enough informants."""
        now_s = self.coordinator.turn.mono_s
        if now_s >= self._sure_until_s[level] and any(
            self._informs(one, level) for one in self._replica_sets()
        ):
            self._sure_until_s[level] = now_s + _SURE_S
        return now_s < self._sure_until_s[level]

    def _informs(self, replica_set: ReplicaSet, level: Level) -> bool:
        counts = {name: sum(map(self._is_informant, peers)) for name, peers in replica_set.remote.items()}
        counts[replica_set.local] = replica_set.is_replica + sum(map(self._is_informant, replica_set.copies))
        return shortfall(level, replica_set.racks, replica_set.local, counts) is None

    def _is_informant(self, peer: Peer) -> bool:
        if peer.common.arrived_s == -inf or not (peer.is_open and peer.lease.is_valid):
            return False
        # After a partition, the peer may have left a connection whose end has not arrived here.
        heard_s = max(peer.lease.pinged_s, peer.common.arrived_s)
        return self.coordinator.turn.mono_s - heard_s <= self.coordinator.roster.settings.lease_s


def _level_of(connection: Connection, spec: CommandSpec, args: list[bytes]) -> Level:
    """Return the level at which a request uses functions; `DC_ONE` also if it uses none."""
    state = connection.state
    if spec.runs_queue and state.transaction is not None:
        return max([_level_of(connection, *one) for one in state.transaction.requests], default=Level.DC_ONE)
    if not spec.reads_functions:
        return Level.DC_ONE
    return connection.write_level if spec.write and spec.keys(args) else connection.read_level
