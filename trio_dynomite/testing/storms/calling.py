"""Storms with clients that behave like real programs. Nodes may be overloaded, and clocks may be wrong."""

from collections.abc import Callable
from typing import ClassVar

from attrs import define

from trio_dynomite.testing.sim_node import starve
from trio_dynomite.testing.storms.callers import Caller
from trio_dynomite.testing.storms.calls import both_call, look_call, often_call
from trio_dynomite.testing.storms.storm import Storm

_HOUR_MS = 3_600_000
_MOMENT_S = 0.01


@define(eq=False)
class CallingStorm(Storm):
    """Checks that keys are linearizable, that caches are never outdated, and that no job is lost.

    In a third of the storms the clocks start an hour ahead. In another third the faults strike the primary of
    the clients' keys."""

    kind: ClassVar[str] = "calling"
    is_ahead: bool = False
    """All clocks are an hour ahead until the first fault."""

    def _start(self) -> None:
        self.is_ahead = self.seed % 3 == 1
        for node in self.simulation.nodes.values():
            node.skew_ms += _HOUR_MS * self.is_ahead
        super()._start()

    def _begin(self) -> None:
        self.workload.calls()

    def _strike(self) -> None:
        if self.is_ahead:
            self.is_ahead = False
            self._note("clocks are corrected")
            for node in self.simulation.nodes.values():
                node.skew_ms -= _HOUR_MS
            self.simulation.run_for(self.rng.choice((0.0, 2.5)))  # until no node uses the old time
        super()._strike()

    def _faults(self) -> list[Callable[[str], None]]:
        if self.seed % 3 == 2:
            return [lambda victim: self._lose(self._primary())]
        if self.seed % 3 == 1:
            return [lambda victim: self._isolate(self._primary())]
        return [*super()._faults(), self._overload, self._lose]

    def _primary(self) -> str:
        """The primary of a key that all clients write."""
        coordinator = next(iter(self.simulation.nodes.values())).coordinator
        (_, (primary, *_)), *_ = coordinator.table.of_key(self.workload.shared[0].key).placement.replicas
        return primary

    def _lose(self, victim: str) -> None:
        """Isolate a node that keeps serving clients, then crash it."""
        self._note(f"isolate {victim}")
        self.simulation.isolate([victim])
        self._ask_it(victim)
        self.simulation.run_for(self.rng.uniform(0.05, 0.5))
        self._crash(victim)

    def _isolate(self, victim: str) -> None:
        self.simulation.timeline.after(self.rng.uniform(0, 0.2), lambda: self._ask_it(victim))
        super()._isolate(victim)

    def _ask_it(self, name: str) -> None:
        """Write through an isolated node, and read through it with another client."""
        first, *_ = self.workload.callers
        writer, reader = [Caller(self.workload, [name], first.keys, first.others) for _ in range(2)]
        key, other, *_ = [one.key for one in first.keys]
        writer.ask(often_call(key, b"often,") if self.rng.random() < 0.5 else both_call(key, other, b"both,"))
        self.simulation.timeline.after(_MOMENT_S, lambda: reader.ask(look_call(key)))

    def _overload(self, victim: str) -> None:
        """Pause every node for most of the time."""
        self._note("overload")
        seconds = self.rng.uniform(0.5, 3.0)
        for node in self.simulation.nodes.values():
            starve(node, self.rng, seconds)
        self.simulation.run_for(seconds + 1.0)
