"""Storms with fast tombstone collection, with records in memory or on storage servers."""

from collections.abc import Callable
from typing import ClassVar

from attrs import define

from trio_dynomite.config.settings import Repair, Settings
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.storms.storm import Storm

_HASTY = Repair(interval=0.1, tombstone_grace=0.3)


@define(eq=False)
class CollectingStorm(Storm):
    """Tombstones are collected within seconds. Deleted data must stay deleted, and counts exact."""

    kind: ClassVar[str] = "collecting"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1], repair=_HASTY),
        lambda: layout([1, 1], [1, 1], repair=_HASTY),
        lambda: layout([2, 1, 2], repair=_HASTY),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1], repair=_HASTY),
        lambda: layout([1, 1], [1, 1], repair=_HASTY),
        lambda: layout([1, 1], repair=_HASTY),
    )

    def _recover(self) -> None:
        super()._recover()
        if not self.is_last:
            self.simulation.run_for(self.rng.choice((0.0, 2.0, 4.0)))


@define(eq=False)
class ServedStorm(CollectingStorm):
    """Nodes keep their records on storage servers, which may survive a crash of the node or lose everything.

    Some storms collect tombstones within seconds. Others flush all keys at times."""

    kind: ClassVar[str] = "served"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1], [1, 1], repair=_HASTY),
        lambda: layout([2, 1, 2]),
        lambda: layout([1, 1, 1], repair=_HASTY),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1], [1, 1], repair=_HASTY),
        lambda: layout([1, 1], repair=_HASTY),
    )

    def __attrs_post_init__(self) -> None:
        Storm.__attrs_post_init__(self)
        self.simulation.give_servers()

    def _begin(self) -> None:
        if self.seed % 3 == 1:
            self.workload.anything_goes()
        else:
            super()._begin()

    def _crash(self, victim: str) -> None:
        server = self.simulation.nodes[victim].server
        assert server is not None
        server.is_lost_with_node = self.rng.random() < 0.5
        super()._crash(victim)

    def _slow(self, victim: str) -> None:
        """Delay the node's messages, or let its server refuse writes for a while. The node may crash
        meanwhile."""
        server = self.simulation.nodes[victim].server
        assert server is not None
        if self.rng.random() < 0.5:
            super()._slow(victim)
            return
        self._note(f"the server of {victim} is full")
        server.space.fill()
        self.simulation.run_for(self.rng.uniform(0.1, 3.5))
        if self.rng.random() < 0.3:
            self._crash(victim)
        self._note(f"the server of {victim} has room again")
        server.space.free()
