"""Turns of servers. The server is this process, and the load makes it work."""

import os
import time
from collections.abc import Sequence

import pytest
from attrs import frozen

from benchmarks.load import LoadResult
from benchmarks.measure import Plan, Side, take_turns
from benchmarks.servers import Server
from tests.unit.benchmarks.rounds import RESULT

SERVER = Server(name="this process", pid=os.getpid(), port=1)


@frozen(kw_only=True)
class Spin:
    """Operations that take the server a known time."""

    cost_us: float
    batch: int = 10

    def run(self, ports: Sequence[int], operations: int) -> LoadResult:
        end_s = time.process_time() + operations * self.cost_us / 1e6
        while time.process_time() < end_s:
            pass
        return RESULT


def side(cost_us: float, prepared: list[int]) -> Side:
    return Side(servers=[SERVER], work=Spin(cost_us=cost_us), prepare=prepared.append)


def test_every_side_works_as_long_whatever_its_operations_cost() -> None:
    prepared: list[int] = []
    cheap, dear = side(20, prepared), side(200, prepared)
    (found,) = take_turns([cheap, dear], Plan(cpu_s=0.1, rounds=1))
    assert found.theirs.cpu_us[0] == pytest.approx(20, rel=0.2)
    assert found.ours.cpu_us[0] == pytest.approx(200, rel=0.2)
    assert prepared[-2:] == pytest.approx([5000, 500], rel=0.2)
