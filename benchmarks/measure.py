"""Measure loads: the servers take turns for several rounds, and each figure is the median over the rounds.

So a burst of other work on the machine affects one round, and not the result.
"""

import statistics
import time
from collections.abc import Callable, Sequence

from attrs import evolve, frozen

from benchmarks import proc
from benchmarks.load import LoadResult, Work
from benchmarks.servers import Server

_SETTLE_S = 0.02  # replicas may still apply the last writes
_FIRST_BATCHES = 10


@frozen(kw_only=True)
class Plan:
    """The size of a measurement."""

    seconds: float = 0.2
    """The length of one turn. It is time on the clock, so that a slower machine takes little longer."""
    rounds: int = 5
    scale: float = 1
    """Multiplies the amount of data."""

    def longer(self) -> Plan:
        """The plan with turns twice as long, for a 99th percentile or to outweigh the cost of connecting."""
        return evolve(self, seconds=2 * self.seconds)

    def scaled(self, count: int) -> int:
        """The number of keys or elements that stands for `count`."""
        return max(1, round(count * self.scale))


@frozen(kw_only=True)
class Sample:
    """One turn: the result of the load, and the CPU microseconds of all servers for each operation."""

    result: LoadResult
    cpu_us: float


def median(samples: Sequence[Sample]) -> Sample:
    """The median of each figure."""

    def of(pick: Callable[[Sample], float]) -> float:
        return statistics.median(map(pick, samples))

    result = LoadResult(
        rps=of(lambda each: each.result.rps),
        p50_ms=of(lambda each: each.result.p50_ms),
        p99_ms=of(lambda each: each.result.p99_ms),
    )
    return Sample(result=result, cpu_us=of(lambda each: each.cpu_us))


@frozen
class Side:
    """The processes whose CPU time counts, and their load."""

    servers: Sequence[Server]
    work: Work

    def operations(self, plan: Plan) -> int:
        """The number of operations, in whole batches, that fill a turn. This also warms the servers up."""
        batches, seconds = plan.scaled(_FIRST_BATCHES), plan.seconds
        while True:
            with self.work.connected() as run:
                run(self.work.batch)  # the first requests load modules, and connect to peers
                began_s = time.perf_counter()
                run(batches * self.work.batch)
                took_s = time.perf_counter() - began_s
            if took_s > seconds / 4:  # a shorter run measures mostly the start of the load
                return max(1, round(batches * seconds / took_s)) * self.work.batch
            batches *= 4

    def sample(self, operations: int) -> Sample:
        """Run the operations, and measure them."""
        with self.work.connected() as run:
            before_s = self._settled_cpu_s()
            result = run(operations)
            return Sample(result=result, cpu_us=(self._settled_cpu_s() - before_s) * 1e6 / operations)

    def _settled_cpu_s(self) -> float:
        time.sleep(_SETTLE_S)
        return sum(proc.cpu_s(server.pid) for server in self.servers)


def rounds_of(sides: Sequence[Side], plan: Plan) -> list[list[Sample]]:
    """Run the sides in turn, and return the samples of each round."""
    counts = [side.operations(plan) for side in sides]
    return [
        [side.sample(count) for side, count in zip(sides, counts, strict=True)] for _ in range(plan.rounds)
    ]


def take_turns(sides: Sequence[Side], plan: Plan) -> list[Sample]:
    """Run the sides in turn, and return the median of each."""
    return [median(samples) for samples in zip(*rounds_of(sides, plan), strict=True)]


def timed(action: Callable[[], object]) -> float:
    """The seconds that one call takes."""
    began_s = time.perf_counter()
    action()
    return time.perf_counter() - began_s
