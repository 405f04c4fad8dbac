"""Storms over a planned ring: nodes join, leave and replace each other, several at once, during faults."""

from collections.abc import Callable
from functools import partial
from typing import ClassVar

from attrs import define, evolve, field
from msgspec.structs import replace

from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Repair, Settings
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.storms.growing import GrowingStorm
from trio_dynomite.testing.storms.spanning import start_clients
from trio_dynomite.testing.storms.storm import Storm
from trio_dynomite.topology import changes
from trio_dynomite.topology.cluster_map import OWNED, ClusterMap, Share

_NODES_MAX = 9
_PATIENCE_S = 60.0
_SLOWLY = Repair(interval=0, move_rate=20_000)
"""Copying takes long enough for faults to strike it."""
_COLLECTING = evolve(_SLOWLY, interval=0.3, tombstone_grace=2.0)


@define(eq=False)
class MovingStorm(GrowingStorm):
    """Nodes join, leave and replace each other by a cluster map.

    Changes are asked of any node, and the next fault does not wait for them."""

    kind: ClassVar[str] = "moving"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1], repair=_SLOWLY),
        lambda: layout([1, 1, 1], repair=_COLLECTING),
        lambda: layout([1, 1, 1], [1, 1], repair=_SLOWLY),
    )
    few = layouts[:2]
    _maps: dict[int, bytes] = field(factory=dict)
    """Each epoch that a node has used."""

    def __attrs_post_init__(self) -> None:
        GrowingStorm.__attrs_post_init__(self)
        if self.seed // 3 % 2:
            self.simulation.give_disks()

    def _begin(self) -> None:
        """Start the clients. Every fourth storm has transactions on keys of several primaries."""
        if self.seed % 4 == 3:
            start_clients(self.workload, self._datacenters()["dc1"])
        else:
            Storm._begin(self)

    def _strike(self) -> None:
        self._release()
        if not self.is_last and self.rng.random() < 0.15:
            self._lose()
        acts = (self._grow, self._grow, self._grow, self._shrink, self._shrink, self._swap, self._adjust)
        for _ in range(self.rng.randint(1, 3)):
            self.rng.choice(acts)()
        self.simulation.run_for(self.rng.uniform(0.0, 3.0))
        Storm._strike(self)
        self._compare_maps()

    # Changes

    @property
    def _cluster_map(self) -> ClusterMap:
        """The newest cluster map."""
        bases = [
            node.coordinator.moves.proposals.base()
            for node in self.simulation.nodes.values()
            if node.is_serving
        ]
        return max(bases, key=lambda cluster_map: cluster_map.epoch)

    def _removable(self) -> list[Share]:
        """The late nodes that stay. Clients keep using the first ones."""
        return [one for one in self._cluster_map.shares if one.name in self.joined and not one.is_leaving]

    def _ask(self, what: str, edit: Callable[[ClusterMap], ClusterMap]) -> None:
        node = self.rng.choice([node for node in self.simulation.nodes.values() if node.is_serving])
        self._note(f"{node.name} is asked to {what}")
        proposal = Proposal(edit, lambda refusal: self._note(f"{what}: {refusal or 'done'}"))
        node.turn(lambda: node.coordinator.moves.proposals.add(proposal))

    def _add(self, beside: NodeSettings, replaces: str | None = None) -> None:
        self._serial += 1
        name, seed = f"late{self._serial}", self.rng.choice(self.simulation.settings.nodes).name
        self._note(f"{name} joins {beside.datacenter}/{beside.rack}, and replaces {replaces}")
        joins = beside.rack == "rack-late" or self.rng.random() < 0.5
        self._start_late(evolve(beside, name=name, host=name, joins=joins, replaces=replaces), seed)

    def _grow(self) -> None:
        if len(self.simulation.nodes) < _NODES_MAX:
            beside = self.rng.choice(self.simulation.settings.nodes)
            self._add(evolve(beside, rack="rack-late") if self.rng.random() < 0.2 else beside)

    def _shrink(self) -> None:
        if shares := self._removable():
            names = [one.name for one in self.rng.sample(shares, self.rng.randint(1, len(shares)))]
            self._ask(f"remove {names}", partial(changes.remove, names=names, whole_racks=True))

    def _swap(self) -> None:
        if (shares := self._removable()) and len(self.simulation.nodes) < _NODES_MAX:
            old = self.rng.choice(shares).name
            self._add(self.simulation.nodes[old].settings.node(old), old)

    def _adjust(self) -> None:
        weights = {self.rng.choice(self.simulation.settings.nodes).name: self.rng.randint(1, 3)}
        edits: dict[str, Callable[[ClusterMap], ClusterMap]] = {
            "cancel": changes.cancel,
            f"weigh {weights}": partial(changes.rebalance, weights=weights),
            "move the primaries": lambda cluster_map: replace(cluster_map, spreads=not cluster_map.spreads),
        }
        self._ask(*self.rng.choice(list(edits.items())))

    def _lose(self) -> None:
        """Crash a node for good, and remove or replace it. No other fault comes until it has left."""
        if not (shares := self._removable()):
            return
        victim = self.rng.choice(shares).name
        settings = self.simulation.nodes[victim].settings.node(victim)
        self._end(victim)
        if self.rng.random() < 0.5:
            self._add(settings, victim)
        else:
            self._ask(f"remove {victim}", partial(changes.remove, names=[victim], whole_racks=True))
        self._settle()

    def _end(self, name: str) -> None:
        self._note(f"crash {name} permanently")
        self.simulation.crash(name)
        del self.simulation.nodes[name]
        self.joined.remove(name)

    def _release(self) -> None:
        """Stop the nodes that have left."""
        if left := [
            name
            for name in self.joined
            if self.simulation.nodes[name].coordinator.cluster.members.table.known_map.has_left
        ]:
            for name in left:
                self._end(name)
            self._until(self._is_well, "the nodes that have left are not forgotten")

    # Checks

    def _until(self, is_reached: Callable[[], bool], otherwise: str) -> None:
        end_s = self.simulation.timeline.now_s + _PATIENCE_S
        while not is_reached():
            if self.simulation.timeline.now_s > end_s:
                nodes = self.simulation.nodes.values()
                obstacles = {
                    node.coordinator.moves.obstacle or node.coordinator.moves.refusal for node in nodes
                }
                self.workload.fault(f"{otherwise}: {obstacles} {self._cluster_map}")
                return
            self.simulation.run_for(0.2)

    def _settle(self) -> None:
        """Wait for the end of all moves. A new rack may wait for nodes that never come."""

        def is_settled() -> bool:
            if self._cluster_map.incomplete:
                self._ask("rebalance", partial(changes.rebalance, weights={}))
            is_busy = any([node.coordinator.moves.is_busy for node in self.simulation.nodes.values()])
            return not (is_busy or self._cluster_map.is_moving) and self._is_well()

        self._until(is_settled, "the moves do not end")

    def _compare_maps(self) -> None:
        for node in self.simulation.nodes.values():
            known_map = node.coordinator.cluster.members.table.known_map
            if self._maps.setdefault(known_map.cluster_map.epoch, known_map.packed) != known_map.packed:
                self.workload.fault(f"{node.name} has another plan of version {known_map.cluster_map.epoch}")

    def _calm(self) -> None:
        self._settle()
        self._release()
        Storm._calm(self)
        self._compare_maps()
        nodes = self.simulation.nodes.values()
        self._until(
            lambda: all([node.coordinator.repair.handoff.is_done for node in nodes]), "handoff does not end"
        )
        for rack in self._cluster_map.racks().values():
            if 0 in self._cluster_map.slot_counts(rack, OWNED).values():
                self.workload.fault(f"a node has got no slots: {rack}")
