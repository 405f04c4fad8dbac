"""A node's part in a change of homes: it takes each step when a voter asks, and answers when it is done."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.recovery.rereading import Rereading
from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.protocol.calls import HomeStep, TakeHomeStep
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.cluster.cluster import Cluster
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.homes.demotion import Demotion
    from trio_dynomite.coordinator.homes.routing import HomeRouting
    from trio_dynomite.coordinator.replication.gate import WriteGate

_ANSWER_S = 1.0
"""After this time, a node answers with what it waits for, and is asked again."""


@define(eq=False, repr=False)
class HomeSteps:
    """The steps of one node."""

    roster: Roster
    cluster: Cluster
    routing: HomeRouting
    demotion: Demotion
    gate: WriteGate
    is_drained: Callable[[], bool] = field(init=False)
    """Whether the requests that its clients had begun before the move have ended."""
    asked: list[tuple[TakeHomeStep, Reply, float]] = field(factory=list)
    _rereading: tuple[int, Rereading] | None = None
    """With the number of its change."""

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(
            TakeHomeStep, lambda acceptor, call, answer: self.take(call, answer)
        )

    def take(self, call: TakeHomeStep, answer: Reply) -> None:
        """Answer "" when the step is done, or else with the obstacle."""
        self.cluster.members.exchanges.hear([], call.cluster_map)
        self.asked.append((call, answer, self.roster.turn.mono_s + _ANSWER_S))
        self.tick()

    def tick(self) -> None:
        """Give the answers that are due."""
        asked, self.asked = self.asked, []
        for call, answer, until_s in asked:
            if (obstacle := self._obstacle(call)) and self.roster.turn.mono_s < until_s:
                self.asked.append((call, answer, until_s))
            else:
                answer(obstacle)

    def _obstacle(self, call: TakeHomeStep) -> str:
        if call.step == HomeStep.KNOW:
            return ""
        if call.number != self.routing.homing.number:
            return "has another cluster map"
        match call.step:
            case HomeStep.DRAIN:
                return "" if self.is_drained() else "finishes its clients' requests"
            case HomeStep.CLOSE:
                return self._close()
            case HomeStep.READ:
                return self._read_former_homes()
        if self.demotion.is_busy:
            return "replaces its records by those of the new home"
        return "has writes of the former home in its commit log" if self.demotion.is_in_commit_log else ""

    def _close(self) -> str:
        self.routing.is_closed, is_moving = True, self.routing.homing.is_moving
        if any(map(is_moving, self.roster.store.hidden.locks)):
            return "has keys that a cross-shard transaction has locked"
        unresolved = [key for tail in self.gate.unresolved for key in tail.keys]
        return "has writes in doubt" if any(map(is_moving, unresolved)) else ""

    def _read_former_homes(self) -> str:
        """Sync with all that are up: a write at `DC_ONE` may be on its primary alone."""
        homing, here = self.routing.homing, self.routing.here
        sources = {
            source for source, target in homing.now.changes(homing.following or homing.now) if target == here
        }
        if sources and self.demotion.is_busy:
            return "replaces its records after a takeover"
        wanted: list[Peer] = []
        for replica_set in [one for one in self.routing.local.table.replica_sets if one.is_replica]:
            for datacenter, peers in replica_set.remote.items():
                if not sources & {"", datacenter}:
                    continue
                able = [peer for peer in peers if replica_set.knows(peer)]
                if len(able) < quorum(len(peers)):
                    return f"reaches no majority of the replicas in {datacenter}"
                wanted += able
        if self._rereading is None or self._rereading[0] != homing.number:
            on_read = partial(self.roster.turn.soon, self.tick)
            self._rereading = homing.number, Rereading(self.cluster.syncs, range(SLOTS), on_read)
        unread = self._rereading[1].unread(wanted)
        return f"reads {', '.join(unread)}" if unread else ""
