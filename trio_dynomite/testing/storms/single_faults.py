"""One fault under load. Clients of the other nodes must get no error, and exactly the replies of one Redis.

Each worker has its own keys and one connection, so it knows every reply in advance. A write that is lost,
runs twice or runs out of order changes one of them. Subscribers must get every message.

With proxies, all workers are behind those.
"""

import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import count
from types import MappingProxyType
from typing import Any

from attrs import define, field

from trio_dynomite.testing.machine import Storage
from trio_dynomite.testing.network import Firewall
from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster, datacenter_of
from trio_dynomite.testing.storms.subscribers import WAYS, Step, Subscribers

FIREWALLS: Mapping[str, Firewall] = MappingProxyType({"firewall-drops": "drop", "firewall-rejects": "reject"})
FAULTS = ("kill", "power", "pause", "isolate", "cut", "cut-one-way", "reset", "drain", "join", *FIREWALLS)
PROXY_FAULTS = ("cut-from-nodes", "cut-from-proxy", "remove", "restart-all", "restart-proxies")
"""Those that are tried only with clients behind proxies."""
DOWN_AFTER_S = 1.0
"""That of the simulator."""
_USED_PROXIES = 3
"""So many proxies have workers. A few others have a subscriber."""
_DECLARED = "redis.call('RPUSH', KEYS[2], 'x'); return redis.call('INCR', KEYS[1])"
_UNDECLARED = "redis.call('INCR', KEYS[1]); return redis.call('INCR', ARGV[1])"
Round = Sequence[tuple[Command, Any]]
"""A pipeline, and its replies."""


def _transaction(one: str, other: str, number: int) -> Round:
    queued: Round = [(f"INCR {one}", "QUEUED"), (f"RPUSH {other} x", "QUEUED")]
    return [("MULTI", "OK"), *queued, ("EXEC", [number, number])]


_WORK: Mapping[str, Callable[[str, int], Round]] = MappingProxyType(
    {
        "counter": lambda key, n: [(f"INCR {key}", n)],
        "pipeline": lambda key, n: [(f"INCR {key}{at % 2}", 2 * n - 1 + at // 2) for at in range(4)],
        "read": lambda key, n: [(f"SET {key} {n}", "OK"), (f"GET {key}", str(n))],
        "queue": lambda key, n: [(f"LPOP {key}", None), (f"RPUSH {key} {n}", 1), (f"LPOP {key}", str(n))],
        "lock": lambda key, n: [[(f"DEL {key}", 1)], [(f"SETNX {key} x", 1)], [(f"SETNX {key} y", 0)]][n % 3],
        "blocking": lambda key, n: [(f"RPUSH {key} {n}", 1), (f"BLPOP {key} 0", [key, str(n)])],
        "split": lambda key, n: [(f"MSET {key}a 1 {key}b 1", "OK"), (f"DEL {key}a {key}b", 2)],
        "transaction": lambda key, n: _transaction(f"{{{key}}}a", f"{{{key}}}b", n),
        "watch": lambda key, n: [(f"WATCH {{{key}}}a", "OK"), *_transaction(f"{{{key}}}a", f"{{{key}}}b", n)],
        "cross-shard": lambda key, n: [*_transaction(f"{key}a", f"{key}b", n), (f"INCRBY {key}a 0", n)],
        "script": lambda key, n: [(["EVAL", _DECLARED, 2, f"{{{key}}}a", f"{{{key}}}b"], n)],
        "undeclared": lambda key, n: [(["EVAL", _UNDECLARED, 1, f"{key}a", f"{key}b"], n)],
    }
)


@define(eq=False, repr=False)
class _Load:
    """The workers. They hurry around each event, which must meet requests at all their stages."""

    cluster: SimCluster
    rng: random.Random
    wrong: list[str] = field(factory=list)
    stall_s: float = 0.0
    _resting: list[Callable[[], None]] = field(factory=list)
    _workers: int = 0
    _hurries_until_s: float = 0.0

    def add(self, node: str, level: str, kind: str) -> None:
        client, key, numbers = self.cluster.connect(node, level), f"k{self.rng.randrange(10**9)}", count(1)

        def step(then: Callable[[], None]) -> None:
            sent_s = self.cluster.now_s
            commands, expected = zip(*_WORK[kind](key, next(numbers)), strict=True)

            def replied(replies: list[Any]) -> None:
                self.stall_s = max(self.stall_s, self.cluster.now_s - sent_s)
                if replies != list(expected):
                    self.wrong.append(
                        f"{self.cluster.now_s:.3f} {node} {commands}: {replies}, not {expected}"
                    )
                else:
                    then()

            client.send(*commands, then=replied)

        self.add_step(step)

    def add_step(self, step: Step) -> None:
        def work() -> None:
            step(lambda: self._go_on(work))

        self._resting.append(work)
        self._workers += 1

    def _go_on(self, work: Callable[[], None]) -> None:
        if self.cluster.now_s < self._hurries_until_s:
            self.cluster.after(self.rng.uniform(0, 0.002), work)
        else:
            self._resting.append(work)

    def run(self, seconds: float, *, hurries: bool = False) -> None:
        end_s = self.cluster.now_s + seconds
        self._hurries_until_s = end_s if hurries else 0.0
        while self.cluster.now_s < end_s:
            resting, self._resting = self._resting, []
            for work in resting:
                self.cluster.after(self.rng.uniform(0, min(seconds, 0.1)), work)
            self.cluster.wait(min(seconds, 0.1))

    def hurry(self, seconds: float) -> None:
        self._hurries_until_s = self.cluster.now_s + seconds
        while self._resting:
            self._resting.pop()()

    def finish(self) -> None:
        self.cluster.wait_until(lambda: len(self._resting) + len(self.wrong) == self._workers)


def _subscribe(load: _Load, rng: random.Random, level: str, victim: str, nodes: list[str]) -> Subscribers:
    """Add a subscriber on each node and on these, and writers for them on these and on the victim."""
    subscribers = Subscribers(load.cluster, has_events=rng.random() < 0.5, is_tracking=rng.random() < 0.3)
    subscribers.subscribe(dict.fromkeys([*load.cluster.nodes, *nodes]))
    for way in WAYS:
        for node in (victim, rng.choice(nodes), rng.choice(nodes)):
            load.add_step(subscribers.writer(node, level, way))
    return subscribers


def _missed(subscribers: Subscribers, healthy: list[str]) -> Iterator[str]:
    """With three racks and a quorum level, no subscriber of a healthy node needs to be disconnected."""
    yield from [error for node, error in subscribers.errors if node in healthy]
    yield from subscribers.mistakes(healthy)
    yield from [f"the subscriber on {name} was disconnected" for name in subscribers.ended if name in healthy]


def _stutter(cluster: SimCluster, rng: random.Random) -> None:
    """Let nodes wait for the processor again and again, as on a busy machine."""
    cluster.keep_busy(rng.choice(cluster.running), rng.uniform(0, 0.06))
    cluster.after(rng.uniform(0, 0.15 / len(cluster.nodes)), lambda: _stutter(cluster, rng))


def _struck(cluster: SimCluster, rng: random.Random, fault: str, victim: str) -> list[str]:
    """Return the nodes whose own clients may notice the fault."""
    if fault in FIREWALLS:
        return rng.choice([[victim], [name for name in cluster.nodes if name[0] == victim[0]]])
    return [] if fault in ("cut", "cut-one-way", "reset", "join", "move-home") else [victim]


def _enclose(cluster: SimCluster, rng: random.Random, inside: list[str], firewall: Firewall) -> None:
    """Stop the calls in one direction between these nodes and all others, or those of the other racks."""
    others = [name for name in cluster.nodes if name not in inside]
    outside = rng.choice([others, [name for name in others if name[0] != inside[0][0]]])
    sources, targets = rng.sample([" ".join(inside), " ".join(outside)], 2)
    cluster.bar_calls(sources, targets, firewall)


def _strike(cluster: SimCluster, fault: str, victim: str, other: str) -> None:
    match fault:
        case "kill" | "power":
            cluster.kill(victim, power=fault == "power")
        case "pause":
            cluster.pause(victim)
        case "isolate":
            cluster.isolate(victim)
        case "cut" | "cut-one-way":
            cluster.cut(victim, other, is_one_way=fault != "cut")
        case "reset":
            cluster.reset_connections(f"{victim} {other}")
        case "drain":
            assert "error" not in cluster.admin(victim, "/api/drain")
            cluster.stop(victim)
        case "move-home":
            assert "error" not in cluster.admin(victim, "/api/homes", home="dc2")
        case "join":
            cluster.edit(" ".join([*cluster.nodes, f"{victim[0]}9"]))
            cluster.reload()
            cluster.start()


def _strike_behind_proxies(load: _Load, fault: str, victim: str, proxies: list[str]) -> None:
    cluster = load.cluster
    match fault:
        case "cut-from-nodes":
            cluster.cut(victim, " ".join([name for name in cluster.nodes if name != victim]))
        case "cut-from-proxy":
            cluster.cut(victim, proxies[0])
        case "remove":
            cluster.add(new := f"{victim[0]}9", settings={f"nodes.{new}.joins": True})
            cluster.start(new)
            load.run(3)
            assert "error" not in cluster.admin(new, "/api/plan", remove=victim)
            load.run(3)
            cluster.wait_settled()
            cluster.stop(victim)
        case "restart-all":
            for name in cluster.nodes:
                load.hurry(0.05)
                _strike(cluster, "drain", name, "")
                load.run(0.3)
                cluster.start(name)
                while cluster.why_unsettled():
                    load.run(0.1)
        case "restart-proxies":
            for name in proxies[_USED_PROXIES::4]:
                cluster.kill(name)
                load.run(0.002, hurries=True)
                cluster.start(name)


def check_single_fault(
    seed: int,
    fault: str = "",
    nodes: str = "",
    storage: Storage | None = None,
    level: str = QUORUM,
    *,
    is_busy: bool = False,
    home: str | None = None,
    proxies: int = 0,
) -> float:
    """Fail if the fault or its end shows in a reply. Return the longest stall. The seed draws the rest."""
    rng = random.Random(f"single fault {seed}")
    fault = fault or rng.choice(FAULTS + PROXY_FAULTS if proxies else FAULTS)
    more_racks = [] if fault in FIREWALLS else ["a1 b1 c1 d1", "a1 b1 c1 d1 e1"]  # as in rare-failures.md
    nodes = nodes or rng.choice(["a1 b1 c1", *["a1 a2 b1 b2 c1 c2"] * 3, *more_racks])
    storages: list[Storage] = ["memory", "memory", "disk", "redis"]
    storage = storage or rng.choice(storages)
    settings = {"consistency.read": level, "consistency.write": level, "homes.default": home}
    seeds = "a1 b1 c1" if (seed % 2 and fault != "join") or fault == "remove" else None
    cluster = SimCluster.started(
        nodes, seeds=seeds, storage=storage, settings=settings, seed=seed, uses_core=rng.random() < 0.7
    )
    load, (victim, other) = _Load(cluster, rng), rng.sample(cluster.nodes, 2)
    if home is not None:
        near = [name for name in cluster.nodes if datacenter_of(name) == home]
        cluster.delay(" ".join(near), " ".join([name for name in cluster.nodes if name not in near]), 0.01)
    struck = _struck(cluster, rng, fault, victim)
    healthy = [name for name in cluster.nodes if name not in struck]
    if names := [f"p{number}" for number in range(proxies)]:
        cluster.start_proxies(" ".join(names))
        healthy = names[:_USED_PROXIES]
        for name in names[_USED_PROXIES::25]:
            (client := cluster.connect(name)).ask("HELLO 3")
            client.send("SUBSCRIBE news")
    for kind in [*_WORK] * 2:
        load.add(rng.choice(healthy), level, kind)
    subscribers = _subscribe(load, random.Random(f"subscribers {seed}"), level, victim, healthy)
    if is_busy:
        _stutter(cluster, random.Random(seed))
    load.run(0.5)
    load.run(0.04, hurries=True)
    if fault == "move-home":  # it takes a while
        load.hurry(0.5)
    cluster.log.append(f"{cluster.now_s:9.4f} FAULT {fault} {victim} {other}")
    if fault in FIREWALLS:
        _enclose(cluster, rng, struck, FIREWALLS[fault])
    elif fault in PROXY_FAULTS:
        _strike_behind_proxies(load, fault, victim, names)
    else:
        _strike(cluster, fault, victim, other)
    load.run(rng.uniform(0.5, 2.5) * DOWN_AFTER_S)
    cluster.log.append(f"{cluster.now_s:9.4f} FAULT ends")
    cluster.heal()
    cluster.resume()
    if fault != "remove":
        cluster.start()
    load.run(1.5)
    load.finish()
    cluster.wait_settled()
    load.run(0.1)  # shows a first attempt that has come back
    load.finish()
    cluster.wait(0.5)
    load.wrong += _missed(subscribers, healthy)
    if load.wrong:
        failure = AssertionError(f"seed {seed}: {fault} {victim} of {nodes} with {storage}: {load.wrong[0]}")
        failure.add_note("\n".join([*load.wrong[1:], *cluster.log[-80:]]))
        raise failure
    return load.stall_s
