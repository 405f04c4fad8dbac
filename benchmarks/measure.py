"""Measure a scenario: the servers take turns under the same load, for several rounds.

Each round gives one ratio. The result is the median over the rounds, so that a burst of other work on the
machine affects one round and not the result.
"""

import statistics
import time
from collections.abc import Callable, Sequence

from attrs import evolve, frozen

from benchmarks import load, proc
from benchmarks.filler import Filler
from benchmarks.load import LoadResult, Work
from benchmarks.scenarios import Keys, Scenario, Share
from benchmarks.servers import VALKEY_PRIMARIES, Server

# Replicas may still apply the last writes at levels that do not wait for them.
_SETTLE_S = 0.1
_PROBE_BATCHES = 10
_PROBE_OPERATIONS = 1000  # the least number


@frozen(kw_only=True)
class Sample:
    """One run: the result of the load, and CPU microseconds per operation of each server process."""

    result: LoadResult
    cpu_us: tuple[float, ...]
    load_us: float = 0.0
    """CPU microseconds per operation of the load generator."""
    foreign_cores: float = 0.0
    """Cores that other programs used meanwhile."""

    @property
    def is_held_up(self) -> bool:
        """Whether the load generator needs more CPU time than the busiest server, and slows it down."""
        return self.load_us > max(self.cpu_us)


@frozen
class Round:
    """One run of each server."""

    theirs: Sample
    """The run of redis-server, or of another server to compare with."""
    ours: Sample
    valkey: Sample | None = None

    def ratio(self, share: Share) -> float:
        """CPU time per operation of `share`, divided by redis-server's. The serving node comes first."""
        serving, *replicas = self.ours.cpu_us
        cost = {
            Share.SERVING: serving,
            Share.BUSIEST: max(self.ours.cpu_us),
            Share.REPLICA: max(replicas, default=0.0),
            Share.ALL: sum(self.ours.cpu_us),
        }
        return cost[share] / max(self.theirs.cpu_us[0], 1e-3)

    @property
    def foreign_cores(self) -> float:
        """Cores that other programs used, in the worst run."""
        turns = (self.theirs, self.ours, self.valkey)
        return max(turn.foreign_cores for turn in turns if turn is not None)


@frozen
class Row:
    """A scenario with its rounds."""

    scenario: Scenario
    rounds: tuple[Round, ...]

    def ratio(self, share: Share) -> float:
        """The median ratio of `share`."""
        return statistics.median(each.ratio(share) for each in self.rounds)

    def median(self, pick: Callable[[Round], float]) -> float:
        """The median of `pick` over the rounds."""
        return statistics.median(pick(each) for each in self.rounds)

    def spread(self, share: Share) -> float:
        """The relative deviation from the ratio of `share` that half of the rounds stay below."""
        ratio = self.ratio(share)
        return self.median(lambda each: abs(each.ratio(share) - ratio)) / ratio

    def speed(self, side: Callable[[Round], Sample | None]) -> float:
        """The median ratio of operations per second, for one side."""
        return self.median(lambda each: _rps(side(each)) / _rps(each.theirs))

    @property
    def is_held_up(self) -> bool:
        """Whether the load generator limited the operations per second of a single server."""
        if self.scenario.keys is Keys.OWNERS:  # this load has several threads
            return False
        return self.median(lambda each: each.theirs.is_held_up or each.ours.is_held_up) > 0.5

    @property
    def valkey_ratio(self) -> float:
        """The median ratio of all Valkey processes together."""
        return self.median(
            lambda each: sum(each.valkey.cpu_us if each.valkey else ()) / each.theirs.cpu_us[0]
        )

    @property
    def met(self) -> bool | None:
        """Whether all targets are met; None without targets."""
        limits = self.scenario.limits
        return all(self.ratio(limit.share) <= limit.ratio for limit in limits) if limits else None


def _rps(sample: Sample | None) -> float:
    return 0.0 if sample is None else sample.result.rps


@frozen(kw_only=True)
class Plan:
    """The duration and the number of the runs. Many short rounds even out other activity."""

    cpu_s: float
    """CPU seconds of the busiest server in each run. On a busy machine runs take longer, but stay exact."""
    rounds: int


@frozen(kw_only=True)
class Side:
    """One of the servers that take turns, or a cluster whose first node gets the load; and the load."""

    servers: Sequence[Server]
    work: Work
    prepare: Callable[[int], None]
    """Writes the data for a run with this number of operations."""

    def operations(self, cpu_s: float) -> int:
        """The number of operations that take the busiest server `cpu_s`. The test run also warms it up."""
        batch = self.work.batch
        count = batch * max(_PROBE_BATCHES, _PROBE_OPERATIONS // batch)
        return load.operations_for(cpu_s, max(self.sample(count).cpu_us), batch)

    def sample(self, operations: int) -> Sample:
        """Run the operations, and measure all servers."""
        self.prepare(operations)
        time.sleep(_SETTLE_S)
        before, began_s = self._clocks(), time.monotonic()
        result = self._run(operations)
        time.sleep(_SETTLE_S)
        took_s = time.monotonic() - began_s
        used = [end - start for start, end in zip(before, self._clocks(), strict=True)]
        machine_s, load_s, *servers_s = used
        return Sample(
            result=result,
            cpu_us=tuple(each * 1e6 / operations for each in servers_s),
            load_us=load_s * 1e6 / operations,
            foreign_cores=max(0.0, machine_s - load_s - sum(servers_s)) / took_s,
        )

    def _clocks(self) -> list[float]:
        """The CPU seconds so far of the machine, of the load generator, and of each server."""
        return [proc.machine_cpu_s(), proc.own_cpu_s(), *(proc.cpu_s(server.pid) for server in self.servers)]

    def _run(self, operations: int) -> LoadResult:
        return self.work.run([server.port for server in self.servers], operations)


def take_turns(sides: Sequence[Side], plan: Plan) -> tuple[Round, ...]:
    """Run the sides in turn."""
    counts = [side.operations(plan.cpu_s) for side in sides]
    return tuple(
        Round(*[side.sample(count) for side, count in zip(sides, counts, strict=True)])
        for _ in range(plan.rounds)
    )


def measure(
    scenario: Scenario,
    redis: Server,
    nodes: Sequence[Server],
    valkeys: Sequence[Server],
    tag: str,
    plan: Plan,
    filler: Filler,
) -> Row:
    """Run the rounds of a scenario: redis-server, our nodes, Valkey, then redis-server again.

    `valkeys` may be empty, one server, or a cluster."""

    def alone(server: Server) -> Side:
        return Side(
            servers=[server], work=scenario.work(tag), prepare=lambda _: filler.fill(server, scenario, tag)
        )

    def everywhere(servers: Sequence[Server], primaries: int) -> Side:
        def prepare(operations: int) -> None:
            filler.fill_all(servers[0], scenario.cluster_fill(primaries), scenario.value_bytes)

        return Side(servers=servers, work=scenario.cluster_work(primaries), prepare=prepare)

    if scenario.keys is Keys.OWNERS:
        ours = everywhere(nodes, scenario.shape.primaries)
    else:
        ours = evolve(alone(nodes[0]), servers=nodes)
    sides = [alone(redis), ours]
    if valkeys:
        sides.append(alone(valkeys[0]) if len(valkeys) == 1 else everywhere(valkeys, VALKEY_PRIMARIES))
    return Row(scenario, take_turns(sides, plan))
