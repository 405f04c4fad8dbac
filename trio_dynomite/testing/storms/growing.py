"""Storms over a cluster whose members change: nodes join existing or new racks, and some are removed."""

from collections.abc import Callable
from typing import ClassVar

from attrs import define, evolve, field

from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Settings
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.storms.storm import Storm

_NODES_MAX = 9
_FORMING_S = 20.0


@define(eq=False)
class GrowingStorm(Storm):
    """Nodes start with one or two seeds. Members join and leave between faults, and during some."""

    kind: ClassVar[str] = "growing"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1, 1], [1, 1, 1]),
        lambda: layout([1, 1, 1], partitioner="murmur"),
        lambda: layout([1, 1], [1, 1, 1]),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1]),
    )
    joined: list[str] = field(factory=list)
    _serial: int = 0

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()
        simulation = self.simulation
        first = [node.name for node in simulation.settings.nodes]
        simulation.nodes.clear()
        for node in simulation.settings.nodes:
            simulation.add(node, first[:2])

    def _start(self) -> None:
        """Start the nodes in random order, some before their seeds.

        Late racks may have to copy first. Until then, the keys have too few replicas for a fault."""
        names = list(self.simulation.nodes)
        self.rng.shuffle(names)
        for name in names:
            self.simulation.nodes[name].start()
            self.simulation.run_for(self.rng.choice((0.0, 0.1, 1.0)))
        self._recover()
        end_s = self.simulation.timeline.now_s + _FORMING_S
        while any([node.coordinator.moves.is_busy for node in self.simulation.nodes.values()]):
            if self.simulation.timeline.now_s > end_s:
                self.workload.fault("the first nodes have not got their slots")
                return
            self.simulation.run_for(0.1)
            self._recover()

    def _begin(self) -> None:
        """Start the clients. Every fifth storm has only random changes and FLUSHALL."""
        if self.seed % 5 == 4:
            self.workload.anything_goes()
        else:
            super()._begin()

    def _strike(self) -> None:
        dice = self.rng.random()
        if dice < 0.35 and len(self.simulation.nodes) < _NODES_MAX:
            self._join()
            if self.rng.random() < 0.5:
                self._recover()
                return
            self.simulation.run_for(self.rng.uniform(0.0, 0.2))
        elif dice < 0.5 and self.joined:
            self._forget(self.rng.choice(self.joined))
            self._recover()
            return
        super()._strike()

    def _join(self) -> None:
        """Add a node: with its own token to an existing rack, or with a new rack."""
        self._serial += 1
        beside = self.rng.choice(self.simulation.settings.nodes)
        is_new_rack = self.rng.random() < 0.3
        name = f"late{self._serial}"
        token = self.rng.randrange(self.simulation.settings.cluster.token_max)
        node = evolve(beside, name=name, host=name)
        node = evolve(node, rack=f"rack-{name}") if is_new_rack else evolve(node, tokens=(token,))
        self._note(f"{name} joins {node.datacenter}/{node.rack} with {node.tokens}")
        self._start_late(node, self.rng.choice(sorted(self.simulation.nodes)))

    def _start_late(self, node: NodeSettings, seed: str) -> None:
        made = self.simulation.add(node, [seed])
        if self.simulation.nodes[seed].disk is not None:
            self.simulation.give_disks()
        made.skew_ms = self.rng.randint(-300, 300)
        made.start()
        self.joined.append(node.name)

    def _forget(self, victim: str) -> None:
        """Crash a node, and remove it with CLUSTER FORGET."""
        self._note(f"crash {victim} permanently")
        self.simulation.crash(victim)
        self.simulation.run_for(self.rng.uniform(1.5, 3.0))
        other = self.simulation.nodes[
            self.rng.choice([name for name in self.simulation.nodes if name != victim])
        ]
        replies: list[str | None] = []
        other.turn(lambda: other.coordinator.moves.lost.forget(victim, replies.append, accepts_loss=True))
        del self.simulation.nodes[victim]
        self.joined.remove(victim)
        self.simulation.run_for(5.0)
        if replies != [None] or victim in other.coordinator.roster.peers:
            self.workload.fault(f"{victim} was not forgotten: {replies}")

    def _datacenters(self) -> dict[str, list[str]]:
        """The present nodes of each datacenter."""
        found: dict[str, list[str]] = {}
        for name, node in self.simulation.nodes.items():
            found.setdefault(node.coordinator.node.datacenter, []).append(name)
        return found

    def _is_well(self) -> bool:
        coordinators = [node.coordinator for node in self.simulation.nodes.values()]
        if {coordinator.table.ring.digest for coordinator in coordinators} != {
            coordinators[0].table.ring.digest
        }:
            return False
        if any(one.own.fitness.lacks_data or one.moves.from_file.is_waiting for one in coordinators):
            return False
        peers = [peer for coordinator in coordinators for peer in coordinator.roster.awake]
        has_data = not any(peer.reported.fitness.lacks_data for peer in peers)
        rings_agree = all(
            one.reported.has_same_ring and one.presence.liveness is Liveness.UP for one in peers
        )
        return has_data and rings_agree and super()._is_well()


@define(eq=False)
class RestartingStorm(GrowingStorm):
    """Nodes know only seeds and have disks. Now and then all stop, and start in any order."""

    kind: ClassVar[str] = "restarting"

    def __attrs_post_init__(self) -> None:
        GrowingStorm.__attrs_post_init__(self)
        self.simulation.give_disks()

    def _strike(self) -> None:
        if self.rng.random() < 0.6:
            # Long enough to give up waiting for the seeds, and to write without a node that has stopped.
            self._blackout((0.0, 0.3, 5.0, 5.0), gaps_s=(0.0, 0.3, 2.5))
        else:
            GrowingStorm._strike(self)
