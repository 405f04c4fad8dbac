"""Storms: random faults on a cluster under load, then checks. A kind and a seed repeat a storm exactly."""

import random
from collections.abc import Callable
from typing import ClassVar

from attrs import define, field

from trio_dynomite.config.settings import Settings
from trio_dynomite.data.stamp import milliseconds
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.forms import LONG, SHORT, Form
from trio_dynomite.testing.storms.judge import are_alike, verdict
from trio_dynomite.testing.storms.workload import Workload

LAYOUTS: tuple[Callable[[], Settings], ...] = (
    lambda: layout([1, 1, 1]),
    lambda: layout([1, 1, 1], [1, 1, 1]),
    lambda: layout([2, 1, 2]),
    lambda: layout([1, 1, 1], partitioner="murmur"),
    lambda: layout([1, 1, 1, 1, 1]),
    lambda: layout([1, 1], [1, 1, 1]),
)
FEW_NODES: tuple[Callable[[], Settings], ...] = (
    lambda: layout([1, 1, 1]),
    lambda: layout([1, 1]),
    lambda: layout([1, 1, 1], partitioner="murmur"),
    lambda: layout([2, 1]),
)
_CORE_SHARES = (1.0, 1.0, 0.5, 0.0)
"""The share of a storm's nodes that have the native core. The seed chooses one."""
_ROUNDING_MS = 20
_CALM_S = 8.0
_LOOK_S = 0.05
_SETTLE_S = 2.5
"""Seconds until all requests without a reply have timed out."""
_FINISH_S = 3.5


@define(eq=False)
class Storm:
    """A run with all kinds of clients, and one fault at a time."""

    kind: ClassVar[str] = "storm"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = LAYOUTS
    few: ClassVar[tuple[Callable[[], Settings], ...]] = FEW_NODES
    """The layouts of short storms."""
    calm_s: ClassVar[float] = 0.0
    """The least number of seconds without requests before the final checks."""
    seed: int
    form: Form = LONG
    rng: random.Random = field(init=False)
    simulation: Simulation = field(init=False)
    workload: Workload = field(init=False)
    is_partial: bool = field(init=False)
    """Whether cuts may be one-way or affect only two nodes. Then several nodes may consider themselves
    primary."""
    happened: list[str] = field(factory=list)
    is_last: bool = False
    """The last fault has started."""
    converged_s: float = 0.0
    """Seconds from the end of the last fault and all writes until the replicas were equal."""
    _skew_max_ms: int = field(default=0, init=False)

    def __attrs_post_init__(self) -> None:
        self.rng = random.Random(f"{self.kind} {self.seed}")
        layouts = self.few if self.form is SHORT else self.layouts
        self.simulation = Simulation(layouts[self.seed % len(layouts)](), self.seed)
        cores = random.Random(f"cores {self.seed}")
        share = cores.choice(_CORE_SHARES)
        for node in self.simulation.nodes.values():
            node.uses_core = cores.random() < share
        self.is_partial = (self.seed + self.seed // len(layouts)) % 2 == 1
        self.workload = Workload(self.simulation, random.Random(f"load {self.seed}"), self.form)

    def run(self) -> list[str]:
        """Run the storm. Returns the broken guarantees."""
        simulation = self.simulation
        for node in simulation.nodes.values():
            node.skew_ms = self.rng.randint(-300, 300)
        self._start()
        self._check_stamps()
        self._begin()
        end = simulation.timeline.now_s + self.rng.choice(self.form.strike_s)
        while simulation.timeline.now_s < end:
            simulation.run_for(self.rng.uniform(0.05, 0.8))
            self._strike()
            self._check_stamps()
        self.is_last = True
        simulation.run_for(self.form.last_s)
        self._strike()
        self._calm()
        self._check_stamps()
        return verdict(simulation, self.workload)

    def _check_stamps(self) -> None:
        """Check that no timestamp is ahead of the fastest clock so far: it would win over later writes."""
        nodes = self.simulation.nodes.values()
        self._skew_max_ms = max(self._skew_max_ms, *[node.skew_ms for node in nodes])
        for node in [node for node in nodes if node.is_up]:
            fastest_ms = node.wall_ms() - node.skew_ms + self._skew_max_ms
            if (ahead_ms := milliseconds(node.coordinator.keyspace.clock.last) - fastest_ms) > _ROUNDING_MS:
                self.workload.fault(f"timestamps of {node.name} are {ahead_ms} ms ahead of all clocks")

    def _start(self) -> None:
        """Start the nodes."""
        self.simulation.start()

    def _begin(self) -> None:
        """Start the clients."""
        self.workload.start()

    def _strike(self) -> None:
        """Cause one fault in one datacenter, then let the cluster recover. A quorum tolerates one at a
        time."""
        victim = self.rng.choice(sorted(self.simulation.nodes))
        if self.rng.random() < 0.3:
            self._disturb(victim)
        self.rng.choice(self._faults())(victim)
        self.simulation.network.heal()
        self._recover()

    def _faults(self) -> list[Callable[[str], None]]:
        """The faults that may strike a node."""
        faults: list[Callable[[str], None]] = [self._crash, self._isolate, self._slow, self._pause]
        if self.is_partial:
            faults += [self._one_way, self._pair]
        if len(self._datacenters()) > 1:
            faults.append(self._part)
        return faults

    def _note(self, text: str) -> None:
        self.happened.append(f"{self.simulation.timeline.now_s:9.4f} {text}")

    def _crash(self, victim: str) -> None:
        power = self.rng.random() < 0.5
        self._note(f"{'pull the plug of' if power else 'crash'} {victim}")
        if self.rng.random() < 0.5:
            for name in self.simulation.nodes:
                self.simulation.network.slow[name] = self.rng.choice((0.0, 0.01, 0.05))
            self.simulation.run_for(self.rng.uniform(0.1, 0.5))
        self.simulation.crash(victim, power=power)
        self.simulation.run_for(self.rng.choice((0.01, 0.3, 2.5)))
        self._note(f"restart {victim}")
        self.simulation.restart(victim)

    def _blackout(self, pauses_s: tuple[float, ...], gaps_s: tuple[float, ...] = (0.0, 0.01, 0.3)) -> None:
        """Crash all nodes, with one of the gaps after each. Start them in random order, with the pauses."""
        names = sorted(self.simulation.nodes)
        self._note("crash all")
        for name in names:
            self.simulation.crash(name, power=True)
            self.simulation.run_for(self.rng.choice(gaps_s))
        self.rng.shuffle(names)
        for name in names:
            self.simulation.restart(name)
            self.simulation.run_for(self.rng.choice(pauses_s))
        self._recover()

    def _pause(self, victim: str) -> None:
        self._note(f"pause {victim}")
        self.simulation.nodes[victim].pause()
        self.simulation.run_for(self.rng.uniform(0.1, 2.5))
        self._note(f"resume {victim}")
        self.simulation.nodes[victim].resume()

    def _isolate(self, victim: str) -> None:
        self._note(f"isolate {victim}")
        self.simulation.isolate([victim])
        self.simulation.run_for(self.rng.uniform(0.1, 3.5))

    def _datacenters(self) -> dict[str, list[str]]:
        """The nodes of each datacenter."""
        found: dict[str, list[str]] = {}
        for node in self.simulation.settings.nodes:
            found.setdefault(node.datacenter, []).append(node.name)
        return found

    def _part(self, victim: str) -> None:
        """Cut off a datacenter. Clients continue on both sides, and perhaps a node fails as well."""
        datacenters = self._datacenters()
        cut_off = next(name for name, nodes in datacenters.items() if victim in nodes)
        self._note(f"cut {cut_off} off")
        self.simulation.isolate(datacenters[cut_off])
        self.simulation.run_for(self.rng.uniform(0.1, 2.0))
        for nodes in datacenters.values():
            if self.rng.random() < 0.3:
                self.rng.choice((self._crash, self._slow, self._pause))(self.rng.choice(nodes))
        self.simulation.run_for(self.rng.choice((0.0, 0.5, 2.0)))
        self._note(f"{cut_off} is back")

    def _one_way(self, victim: str) -> None:
        outward = self.rng.random() < 0.5
        self._note(f"one-way cut {'from' if outward else 'to'} {victim}")
        for other in self.simulation.nodes:
            if other != victim:
                self.simulation.network.cut(*((victim, other) if outward else (other, victim)))
        self.simulation.run_for(self.rng.uniform(0.1, 3.0))

    def _pair(self, victim: str) -> None:
        self._cut(victim, self.rng.choice([name for name in self.simulation.nodes if name != victim]))
        self.simulation.run_for(self.rng.uniform(0.1, 3.0))

    def _cut(self, victim: str, other: str) -> None:
        self._note(f"cut {victim} and {other}")
        self.simulation.network.cut(victim, other)
        self.simulation.network.cut(other, victim)

    def _slow(self, victim: str) -> None:
        self._note(f"slow {victim}")
        self.simulation.network.slow[victim] = self.rng.uniform(0.02, 0.4)
        self.simulation.run_for(self.rng.uniform(0.1, 1.0))

    def _disturb(self, victim: str) -> None:
        node = self.simulation.nodes[victim]
        if self.rng.random() < 0.5:
            node.skew_ms += self.rng.randint(-400, 400)
            self._note(f"clock of {victim} jumps to skew {node.skew_ms} ms")
        else:
            other = self.rng.choice([name for name in self.simulation.nodes if name != victim])
            self._note(f"reset connections of {victim} and {other}")
            self.simulation.reset_connections(victim, other)

    def _recover(self) -> None:
        """Wait until the cluster has recovered. After the last fault, `_calm` measures that."""
        if self.is_last:
            return
        for _ in range(100):
            self.simulation.run_for(0.1)
            if self._is_well():
                return
        self.workload.fault(f"not recovered 10 s after: {self.happened[-1]}")

    def _is_well(self) -> bool:
        for node in self.simulation.nodes.values():
            peers = node.coordinator.roster.awake
            if not node.coordinator.own.fitness.may_serve:
                return False
            if not all(peer.is_serving and not peer.needs_sync and not peer.hints for peer in peers):
                return False
            if not all(one.is_ready for one in node.coordinator.table.replica_sets if one.is_primary):
                return False
        return True

    def _until_alike(self) -> float:
        """Wait until all replicas are equal. Returns the seconds."""
        began_s = self.simulation.timeline.now_s
        while not are_alike(self.simulation) and self.simulation.timeline.now_s < began_s + _CALM_S:
            self.simulation.run_for(_LOOK_S)
        return self.simulation.timeline.now_s - began_s

    def _calm(self) -> None:
        self.simulation.network.heal()
        self.workload.is_running = False
        self.converged_s = self._until_alike()
        self.simulation.run_for(
            max(self.form.calm_s - self.converged_s, self.calm_s - self.converged_s, _SETTLE_S)
        )
        self.workload.finish()
        self.simulation.run_for(_FINISH_S)
        self._until_alike()  # replicas may be collecting tombstones
        self.workload.give_up()


@define(eq=False)
class PartedStorm(Storm):
    """Datacenters that are disconnected again and again, while clients write on all sides."""

    kind: ClassVar[str] = "parted"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1], [1, 1, 1]),
        lambda: layout([1, 1], [1, 1], [1, 1]),
        lambda: layout([1, 2, 1], [1, 1, 2]),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1], [1, 1]),
        lambda: layout([1, 1], [1, 1], partitioner="murmur"),
    )

    def _strike(self) -> None:
        self._part(self.rng.choice(sorted(self.simulation.nodes)))
        self.simulation.network.heal()
        self._recover()


@define(eq=False)
class SuccessionStorm(Storm):
    """Clocks differ widely, and every fault strikes the primary of a key that all clients write."""

    kind: ClassVar[str] = "succession"
    calm_s: ClassVar[float] = _CALM_S
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1, 1, 1, 1]),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1, 1, 1, 1]),
        lambda: layout([1, 1]),
    )

    def _strike(self) -> None:
        for node in self.simulation.nodes.values():
            node.skew_ms = self.rng.randint(-3000, 3000)
        self.simulation.run_for(self.rng.uniform(0.0, 0.5))
        coordinator = next(iter(self.simulation.nodes.values())).coordinator
        (_, (primary, *_)), *_ = coordinator.table.of_key(self._key()).placement.replicas
        self.rng.choice((self._isolate, self._pause, self._cut_and_pause))(primary)
        self.simulation.network.heal()
        self._recover()

    def _key(self) -> bytes:
        """The list that all clients write, or another shared key in short storms without it."""
        shared = [one.key for one in self.workload.shared]
        return b"pieces:list" if b"pieces:list" in shared else shared[0]

    def _cut_and_pause(self, victim: str) -> None:
        """Isolate a node and pause it, so that its last messages arrive after the failover."""
        self.simulation.isolate([victim])
        self.simulation.run_for(self.rng.uniform(0.0, 0.3))
        self._pause(victim)


@define(eq=False)
class FlushedStorm(Storm):
    """Only random changes and flushes. Replicas must agree."""

    kind: ClassVar[str] = "flushed"

    def _begin(self) -> None:
        self.workload.anything_goes()


@define(eq=False)
class LastingStorm(Storm):
    """Nodes have disks. One of them crashes, or all do, with damaged logs of hints."""

    kind: ClassVar[str] = "lasting"

    def __attrs_post_init__(self) -> None:
        Storm.__attrs_post_init__(self)
        self.simulation.give_disks()

    def _strike(self) -> None:
        if self.rng.random() < 0.2:
            self._blackout((0.0, 0.3, 1.5))
        else:
            super()._strike()


@define(eq=False)
class DiskStorm(Storm):
    """The nodes have RocksDB, where Python's code changes all but the smallest collections."""

    kind: ClassVar[str] = "disk"

    def __attrs_post_init__(self) -> None:
        Storm.__attrs_post_init__(self)
        self.simulation.give_slow_disks(is_synced=True)
