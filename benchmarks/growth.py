"""Measure what a node and an operation cost as the cluster grows.

`python -m benchmarks.growth idle` simulates one node among up to 1,000, and `--plot FILE` draws the result.
`python -m benchmarks.growth load` starts real nodes, and prints the CPU time of all for each operation.
"""

import argparse
import gc
import math
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from attrs import frozen

from benchmarks.crowd import Crowd
from benchmarks.proc import cpu_s
from benchmarks.slots import primary_ports, slot_of
from benchmarks.wire import Client, pack
from trio_dynomite.testing.local import LocalCluster

_SETTLING_S, _IDLE_S = 6.0, 60.0
"""Virtual seconds."""
_CONNECTIONS, _PIPELINE, _KEYS = 16, 16, 4800
_SECTIONS = {
    "consistency": {"read": "DC_QUORUM", "write": "DC_QUORUM"},
    "timeouts": {
        **dict.fromkeys(["down_after", "request", "connect", "warm_up", "max_clock_drift"], "120s"),
        "heartbeat": "5s",
    },
    "gossip": {"interval": "5s", "probe_timeout": "2s"},
    "repair": {"interval": 0},
}
"""The nodes share a few processors, so they need patience with each other."""
_START_S = 600.0
_SVG = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 720 300" style="font: 12px sans-serif">'


@frozen
class Idle:
    """What one idle node costs."""

    nodes: int
    cpu_ms: float
    """In a second."""
    sent: float
    """Bytes in a second."""
    sockets: int
    pause_ms: float
    """Its longest turn after the death of a node without common slots."""


def idle(nodes: int, seconds: float = _IDLE_S) -> Idle:
    """Measure a simulated node among `nodes`, at least six."""
    crowd = Crowd.of(nodes)
    simulation = crowd.simulation
    simulation.run_for(_SETTLING_S)
    gc.freeze()  # as a node's process does; the extras would count, too
    sockets, crowd.traffic, crowd.turns_s = crowd.sockets, 0, []
    simulation.run_for(seconds)
    cpu_ms, sent = sum(crowd.turns_s) * 1000 / seconds, crowd.traffic / seconds
    routes = crowd.engine.table.routes
    crowd.kill(next(route.primary_name for route in routes if route.primary and route.primary.is_asleep))
    crowd.turns_s = []
    simulation.run_for(5.0)
    gc.unfreeze()
    return Idle(nodes, cpu_ms, sent, sockets, max(crowd.turns_s) * 1000)


def plot(found: Sequence[Idle]) -> str:
    """Draw the costs as SVG, as multiples of those in the smallest cluster."""
    first, last = found[0], found[-1]

    def x(nodes: int) -> float:
        return round(60 + 480 * math.log(nodes / first.nodes) / math.log(last.nodes / first.nodes), 1)

    def y(ratio: float) -> float:
        return round(250 - 110 * ratio, 1)

    parts = ['<rect width="720" height="300" fill="white"/>']
    for ratio in (0, 0.5, 1, 1.5, 2):
        parts.append(f'<path d="M60 {y(ratio)}H540" stroke="#ddd"/>')
        parts.append(f'<text x="52" y="{y(ratio) + 4}" text-anchor="end">{ratio:g}</text>')
    parts += [f'<text x="{x(row.nodes)}" y="268" text-anchor="middle">{row.nodes}</text>' for row in found]
    caption = f"nodes in the cluster: the cost of an idle node, over that among {first.nodes} (simulated)"
    parts.append(f'<text x="300" y="290" text-anchor="middle">{caption}</text>')
    curves: list[tuple[str, str, Callable[[Idle], float]]] = [
        ("CPU time", "#1b6ca8", lambda row: row.cpu_ms),
        ("bytes sent", "#2a9d5c", lambda row: row.sent),
        ("connections", "#d08c1d", lambda row: row.sockets),
    ]
    for at, (name, colour, cost) in enumerate(curves):
        points = " ".join(f"{x(row.nodes)},{y(cost(row) / cost(first))}" for row in found)
        parts.append(f'<polyline fill="none" stroke="{colour}" stroke-width="2" points="{points}"/>')
        parts.append(f'<text x="570" y="{40 + 20 * at}" fill="{colour}">{name}</text>')
    return "\n".join([_SVG, *parts, "</svg>\n"])


def operation_s(
    cluster: LocalCluster, command: str, rounds: int, *, is_plain: bool, busy: int | None = None
) -> float:
    """Return the CPU seconds of all nodes for one SET or GET, without those of idle nodes.

    A plain client sends everything to one node. A cluster client sends each key to its primary, and has as
    many connections to each, so that the load of a node does not depend on their number. With `busy`,
    only so many primaries get requests, so that no more processes share the processors in a large cluster."""
    nodes, keys = list(cluster), [f"k:{number}" for number in range(_KEYS)]
    ports = primary_ports(nodes[0].port)
    by_port: dict[int, list[bytes]] = {}
    for key in keys:
        request = pack((command, key, "value") if command == "SET" else (command, key))
        by_port.setdefault(nodes[0].port if is_plain else ports[slot_of(key)], []).append(request)
    with ExitStack() as stack:
        targets = list(by_port)[:busy] * (3 * _CONNECTIONS if is_plain else _CONNECTIONS)
        clients = [(stack.enter_context(Client(port, timeout_s=_START_S)), by_port[port]) for port in targets]

        def run(numbers: range) -> None:
            for number in numbers:
                for at, (client, requests) in enumerate(clients):
                    first = (number * _CONNECTIONS + at) * _PIPELINE % (len(requests) - _PIPELINE)
                    client.socket.sendall(b"".join(requests[first : first + _PIPELINE]))
                for client, _ in clients:
                    client.call_all(b"", _PIPELINE)

        run(range(10))
        busy_s, took_s = _cpu_s(cluster, lambda: run(range(rounds)))
        idle_s, waited_s = _cpu_s(cluster, lambda: time.sleep(2))
    return (busy_s - idle_s * took_s / waited_s) / (rounds * len(clients) * _PIPELINE)


def _cpu_s(cluster: LocalCluster, act: Callable[[], None]) -> tuple[float, float]:
    """Return the CPU time of all nodes during `act`, and its duration."""
    before_s, began_s = sum([cpu_s(node.pid) for node in cluster]), time.monotonic()
    act()
    return sum([cpu_s(node.pid) for node in cluster]) - before_s, time.monotonic() - began_s


def _write(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def _load(nodes: int, rounds: int) -> None:
    cluster = LocalCluster({"dc1": [nodes // 3] * 3}, _SECTIONS)
    try:
        cluster.start(_START_S)
        _write(f"{nodes:3} nodes: ready after {sum([cpu_s(node.pid) for node in cluster]):.0f} s of CPU time")
        for client, measure in (
            ("one busy primary", partial(operation_s, rounds=10 * rounds, is_plain=False, busy=1)),
            ("cluster client", partial(operation_s, rounds=rounds, is_plain=False)),
            ("plain client", partial(operation_s, rounds=rounds, is_plain=True)),
        ):
            costs = [measure(cluster, one) * 1e6 for one in ("SET", "GET")]
            _write(f"{nodes:3} nodes, {client + ':':17} SET {costs[0]:5.1f} µs, GET {costs[1]:5.1f} µs")
    finally:
        cluster.end()


def main(arguments: list[str]) -> None:
    """Print a line for each size of cluster."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=["idle", "load"])
    parser.add_argument("--nodes", type=int, nargs="+", help="sizes of clusters, multiples of three")
    parser.add_argument("--rounds", type=int, default=200, help="pipelines that each connection sends")
    parser.add_argument("--plot", type=Path, metavar="FILE", help="an SVG file for the results of `idle`")
    options = parser.parse_args(arguments)
    if options.part == "load":
        for nodes in options.nodes or (3, 24):
            _load(nodes, options.rounds)
        return
    found = []
    for nodes in options.nodes or (9, 30, 99, 300, 1002):
        found.append(row := idle(nodes))
        _write(
            f"{nodes:4} nodes: {row.cpu_ms:.2f} ms of CPU time and {row.sent:.0f} bytes a second,"
            f" {row.sockets} connections; {row.pause_ms:.1f} ms of pause at a death"
        )
    if options.plot and len(found) > 1:
        options.plot.write_text(plot(found), encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1:])
