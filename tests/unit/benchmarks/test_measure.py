"""Turns of servers, on clocks that only the load advances."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from attrs import define

from benchmarks import measure
from benchmarks.load import LoadResult, Run
from benchmarks.measure import Plan, Sample, Side, median, take_turns
from benchmarks.servers import Server


@define
class Steady:
    """Operations that take each server a known time."""

    clock: SimpleNamespace
    cost_us: float
    batch: int = 10
    last: int = 0

    def connected(self) -> nullcontext[Run]:
        return nullcontext(self.run)

    def run(self, operations: int) -> LoadResult:
        self.last = operations
        self.clock.now_s += operations * self.cost_us / 1e6
        return LoadResult(rps=1, p50_ms=1, p99_ms=1)


def test_benchmark_rounds_last_equally_long_and_sum_the_cpu_time_of_all_servers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = SimpleNamespace(now_s=0.0, sleep=lambda _: None, perf_counter=lambda: clock.now_s)
    monkeypatch.setattr(measure, "time", clock)
    monkeypatch.setattr(measure.proc, "cpu_s", lambda _: clock.now_s)
    cheap, dear, server = Steady(clock, 20), Steady(clock, 200), Server(name="any", pid=1, port=1)

    samples = take_turns([Side([server], cheap), Side([server] * 3, dear)], Plan(seconds=0.1))

    assert [sample.cpu_us for sample in samples] == pytest.approx([20, 600])
    assert (cheap.last, dear.last) == (5000, 500)


def test_median_of_benchmark_rounds_ignores_one_outlier() -> None:
    def sample(slowness: float) -> Sample:
        result = LoadResult(rps=100 / slowness, p50_ms=slowness, p99_ms=3 * slowness)
        return Sample(result=result, cpu_us=5 * slowness)

    assert median([sample(50), sample(1), sample(2)]) == sample(2)
