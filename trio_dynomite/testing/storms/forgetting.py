"""Storms in which a replica loses writes that it has acknowledged, while the cut in the network moves."""

from collections.abc import Callable
from typing import ClassVar

from attrs import define

from trio_dynomite.config.settings import Settings
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.storms.storm import Storm


@define(eq=False)
class ForgettingStorm(Storm):
    """Two of three replicas write. One of them restarts empty or from a backup, and meets only the third."""

    kind: ClassVar[str] = "forgetting"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1, 1], partitioner="murmur"),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = layouts

    def __attrs_post_init__(self) -> None:
        Storm.__attrs_post_init__(self)
        if self.rng.random() < 0.5:
            self.simulation.give_disks()

    def _strike(self) -> None:
        simulation = self.simulation
        outdated, victim, observer = self.rng.sample(sorted(simulation.nodes), 3)
        disk = simulation.nodes[victim].disk
        self._isolate(outdated)
        backup = None if disk is None else disk.back_up()
        simulation.run_for(self.rng.uniform(1.0, 2.0))
        self._note(f"{victim} restarts with older data; the cut moves from {outdated} to {observer}")
        simulation.crash(victim)
        if disk is not None:
            disk.restore(backup)
        simulation.network.heal()
        simulation.isolate([observer])
        simulation.reset_connections(observer, outdated)
        simulation.restart(victim)
        simulation.run_for(self.rng.choice((0.5, 5.0, 5.0)))  # long enough to give up waiting
        simulation.network.heal()
        self._recover()
