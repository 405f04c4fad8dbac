"""Storms in which the clients are behind proxies. Faults strike those, too."""

from typing import ClassVar

from attrs import define

from trio_dynomite.testing.sim_proxy import SimProxy
from trio_dynomite.testing.storms.storm import Storm
from trio_dynomite.testing.storms.transacting import Alike


@define(eq=False)
class ProxiedStorm(Storm):
    """Each datacenter has two proxies."""

    kind: ClassVar[str] = "proxied"

    def _start(self) -> None:
        super()._start()
        simulation, nodes = self.simulation, self.simulation.nodes
        for datacenter in self._datacenters():
            names = self.workload.proxies[datacenter] = [f"{datacenter}-proxy{number}" for number in (1, 2)]
            for name in names:
                proxy = nodes[name] = SimProxy(simulation, name, simulation.settings, datacenter=datacenter)
                proxy.skew_ms, proxy.uses_core = self.rng.randint(-300, 300), self.rng.random() < 0.7
                proxy.start()
        simulation.run_for(0.5)

    def _datacenters(self) -> dict[str, list[str]]:
        found = super()._datacenters()
        return {name: [*nodes, *self.workload.proxies.get(name, ())] for name, nodes in found.items()}

    def _begin(self) -> None:
        if self.seed % 2:
            self.workload.calls()
        else:
            self.workload.start()
            self.workload.share([Alike(self.workload, b"alike", self.workload.home())])
