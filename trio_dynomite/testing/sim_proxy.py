"""A simulated proxy: a simulated node that gets its settings from a node that it reaches."""

from functools import partial

from attrs import define, field

from trio_dynomite.config.proxy import of_proxy, own_table
from trio_dynomite.model import PROXY
from trio_dynomite.protocol.frames import FrameReader
from trio_dynomite.protocol.messages import ClusterSettings, read_answer
from trio_dynomite.testing.sim_node import SimNode

_AGAIN_S = 0.5


@define(eq=False, repr=False)
class SimProxy(SimNode):
    """Until its first start, its `settings` are those of its file."""

    datacenter: str = field(default="dc1", kw_only=True)

    def start(self) -> None:
        """Start as soon as a node answers."""
        self._start_run(self.run_number)

    def _start_run(self, after: int) -> None:
        if self.run_number != after:
            return
        if (told := self._ask()) is None:
            self.simulation.timeline.after(_AGAIN_S, partial(self._start_run, after))
            return
        self.alias = f"{PROXY}@{self.name}#{after}"
        own = own_table(self.alias, (self.datacenter, ""), 1)
        self.settings, self.view = of_proxy(self.settings, told.settings, own, self.changed), told.view
        super().start()

    def _ask(self) -> ClusterSettings | None:
        for node in self.simulation.nodes.values():
            is_reached = node.is_open and not (
                node.is_stalled or self.simulation.network.is_apart(self.name, node.name)
            )
            if is_reached and not isinstance(node, SimProxy):
                frame = node.coordinator.cluster.proxies.answer().encoded()
                if isinstance(told := read_answer(*FrameReader().feed(frame)[0]), ClusterSettings):
                    return told
        return None
