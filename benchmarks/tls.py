"""Measure the cost of TLS for a node and for redis-server: CPU time per operation on open connections."""

import itertools
import statistics
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import trustme
from attrs import frozen

from benchmarks import proc
from benchmarks.load import Load
from benchmarks.operations import GET, SET, Operation
from benchmarks.servers import IN_MEMORY, Command, Server, running
from benchmarks.tables import Cells
from benchmarks.wire import Client, parse_info
from trio_dynomite.testing.local import LocalCluster, held_ports

SETTLE_S = 0.7
"""Seconds until the load generator has opened all its connections."""
VALUE_BYTES = 64


@frozen(kw_only=True)
class Secured:
    """An operation with its CPU microseconds, and the median ratios to redis-server."""

    name: str
    redis_us: float
    redis_tls_us: float
    our_us: float
    our_tls_us: float
    ratio: float
    tls_ratio: float


@frozen(kw_only=True)
class Side:
    """A server with its plain port and its TLS port."""

    server: Server
    tls_port: int


def measure(window_s: float, rounds: int) -> Iterator[Secured]:
    """Measure GET and SET, with one and sixteen in flight, on both servers in turn."""
    with sides() as (redis, ours, authority):
        for op, in_flight in itertools.product((GET, SET), (1, 16)):
            costs: dict[tuple[str, bool], list[float]] = {}
            for _ in range(rounds):
                for is_tls, side in itertools.product((False, True), (redis, ours)):
                    cost = cost_us(side, _load(op, in_flight), authority if is_tls else None, window_s)
                    costs.setdefault((side.server.name, is_tls), []).append(cost)
            yield _secured(f"{op.name}, {in_flight} in flight", costs, redis.server.name, ours.server.name)


def _load(op: Operation, in_flight: int) -> Load:
    work = op.work("tls", VALUE_BYTES, in_flight)
    assert isinstance(work, Load)
    return work


def _secured(name: str, costs: dict[tuple[str, bool], list[float]], redis: str, ours: str) -> Secured:
    def ratio(*, is_tls: bool) -> float:
        pairs = zip(costs[ours, is_tls], costs[redis, is_tls], strict=True)
        return statistics.median([mine / theirs for mine, theirs in pairs])

    return Secured(
        name=name,
        redis_us=statistics.median(costs[redis, False]),
        redis_tls_us=statistics.median(costs[redis, True]),
        our_us=statistics.median(costs[ours, False]),
        our_tls_us=statistics.median(costs[ours, True]),
        ratio=ratio(is_tls=False),
        tls_ratio=ratio(is_tls=True),
    )


def cost_us(side: Side, load: Load, authority: Path | None, window_s: float) -> float:
    """CPU microseconds per operation under `load`. With an `authority`, the load uses TLS."""
    argv = load.argv(side.server.port if authority is None else side.tls_port, 1_000_000_000)
    if authority is not None:
        argv[1:1] = ["--tls", "--cacert", str(authority)]
    with Client(side.server.port) as client, subprocess.Popen(argv, stdout=subprocess.DEVNULL) as generator:

        def done() -> tuple[int, float]:
            stats = parse_info(client.call("INFO", "stats").decode())
            return int(stats["total_commands_processed"]), proc.cpu_s(side.server.pid)

        try:
            time.sleep(SETTLE_S)
            commands, cpu_s = done()
            time.sleep(window_s)
            commands_then, cpu_then_s = done()
        finally:
            generator.kill()
    return 1e6 * (cpu_then_s - cpu_s) / (commands_then - commands)


@contextmanager
def sides() -> Iterator[tuple[Side, Side, Path]]:
    """A redis-server and a node with the same certificate, and the file of its authority."""
    cluster = LocalCluster({"dc1": [1]}, {"tls": {"cert": "node.pem", "key": "node.key", "ca": "ca.pem"}})
    node, folder, authority = cluster["node1"], cluster.directory, trustme.CA()
    made = authority.issue_cert(node.name, node.host)
    authority.cert_pem.write_to_path(folder / "ca.pem")
    made.cert_chain_pems[0].write_to_path(folder / "node.pem")
    made.private_key_pem.write_to_path(folder / "node.key")
    with held_ports(2) as (port, tls_port):
        files = {"--tls-cert-file": "node.pem", "--tls-key-file": "node.key", "--tls-ca-cert-file": "ca.pem"}
        argv = ["redis-server", "--port", str(port), *IN_MEMORY]
        argv += ["--tls-port", str(tls_port), "--tls-auth-clients", "no"]
        argv += [word for option, name in files.items() for word in (option, str(folder / name))]
        command = Command(name="redis-server", port=port, argv=tuple(argv))
        with cluster, running([command]) as (redis,):
            ours = Server(name="trio-dynomite", pid=node.pid, port=node.port)
            with_tls = Side(server=redis, tls_port=tls_port), Side(server=ours, tls_port=node.tls_port)
            yield *with_tls, folder / "ca.pem"


def cells(found: list[Secured]) -> Cells:
    """The table, with headings. TLS should not raise the ratio."""
    plain, secure = ("redis µs/op", "our µs/op", "ratio"), ("redis, TLS", "ours, TLS", "ratio, TLS")
    rows = [
        [each.name]
        + [f"{cost:.1f}" for cost in (each.redis_us, each.our_us)]
        + [f"{each.ratio:.2f}"]
        + [f"{cost:.1f}" for cost in (each.redis_tls_us, each.our_tls_us)]
        + [f"{each.tls_ratio:.2f}"]
        for each in found
    ]
    return [["operation", *plain, *secure], *rows]
