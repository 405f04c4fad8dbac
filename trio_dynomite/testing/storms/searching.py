"""Storms with indexes. Clients check the searches (`searchers.py`), and the simulator checks the indexes."""

from collections.abc import Callable
from typing import ClassVar

from attrs import define, field

from trio_dynomite.config.settings import Settings
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_client import SimClient
from trio_dynomite.testing.storms.chaos import Chaos
from trio_dynomite.testing.storms.moving import MovingStorm
from trio_dynomite.testing.storms.searchers import DEFINITIONS, HASHES, TREES, Searcher, Shelf, Writer
from trio_dynomite.testing.storms.storm import LAYOUTS, Storm
from trio_dynomite.testing.storms.workload import Workload

_OF_CHAOS = "FT.CREATE chaos PREFIX 1 {chaos SCHEMA a TAG b NUMERIC c TEXT d NUMERIC"
"""Nobody searches it. Its keys expire, change their types, and are written in all datacenters."""


@define(eq=False, slots=False)
class _Searching(Storm):
    """The clients of both kinds of storms."""

    _searchers: list[Searcher] = field(factory=list)

    def _begin(self) -> None:
        self._searchers = _start_clients(self.workload)

    def _calm(self) -> None:
        super()._calm()
        _search_again(self._searchers)


@define(eq=False)
class SearchStorm(_Searching):
    """Clients search hashes and JSON documents while others change them.

    In every other storm the nodes have RocksDB."""

    kind: ClassVar[str] = "search"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (*LAYOUTS, lambda: layout([2, 2, 2]))
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (LAYOUTS[0], LAYOUTS[2], LAYOUTS[3])

    def _start(self) -> None:
        if self.seed % 2:
            self.simulation.give_slow_disks()
        super()._start()


@define(eq=False)
class MovingSearchStorm(_Searching, MovingStorm):
    """The same while nodes join, leave and replace each other."""

    kind: ClassVar[str] = "search-moves"

    def _start(self) -> None:
        for node in self.simulation.nodes.values():
            node.uses_core = self.rng.random() < 0.6
        if self.seed % 4 == 1:
            self.simulation.give_slow_disks()
        super()._start()


def _start_clients(workload: Workload) -> list[Searcher]:
    """Start the writers, create the indexes meanwhile, and then start the searchers."""
    simulation, home, shelves = workload.simulation, workload.home(), [Shelf(HASHES), Shelf(TREES)]
    workload.share([Chaos(workload, b"chaos:%d" % number, sorted(simulation.nodes)) for number in range(2)])
    for shelf in shelves * 2:
        Writer(workload, home, shelf).begin()
    simulation.run_for(0.2)
    node = simulation.nodes[workload.rng.choice(home)]
    client = SimClient(node, "DC_QUORUM")
    if set(replies := client.pipeline(*DEFINITIONS, _OF_CHAOS)) != {"OK"}:
        workload.fault(f"FT.CREATE was answered with {replies}")
    client.close()
    searchers = [Searcher(workload, home, shelf, node.coordinator.node.datacenter) for shelf in shelves * 2]
    for searcher in searchers:
        searcher.begin()
    return searchers


def _search_again(searchers: list[Searcher]) -> None:
    """After the faults, an error is no answer any more."""
    for searcher in searchers:
        workload, answers = searcher.workload, searcher.answers
        if (connection := searcher.connected()) is not None:
            searcher.act(connection)
            workload.simulation.run_for(1.0)
        if searcher.answers == answers:
            workload.fault(f"the last search of {searcher.shelf.index} has failed")
