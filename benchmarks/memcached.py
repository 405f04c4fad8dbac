"""Compare memcached's protocol with Debian's memcached: the ratio of CPU time for the same requests.

The requests are set and get, and the meta commands ms and mg, with values of one size under random keys. The
clusters have one node, or three racks at DC_QUORUM where the asked node is primary for all keys. The load
generator is the one for transactions.
"""

import contextlib
import random
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from itertools import cycle

from attrs import frozen

from benchmarks.conversation import SILENCE_S, Talker, talk
from benchmarks.load import CONNECTIONS, RANDOM_KEYS, LoadError, LoadResult, summary
from benchmarks.measure import Plan, Round, Side, take_turns
from benchmarks.scenarios import Share
from benchmarks.servers import START_S, Server, StartError
from benchmarks.slots import primary_tag
from benchmarks.wire import Client
from trio_dynomite.testing.local import LocalCluster, held_ports

VALUE = b"x" * 32
_PREPARED = 8192
_FILL_BATCH = 500
_MARK = b"mn\r\n"
_HOST = "127.0.0.1"
REQUESTS = {
    "set": b"set %b 0 0 32\r\n" + VALUE + b"\r\n",
    "get": b"get %b\r\n",
    "ms": b"ms %b 32\r\n" + VALUE + b"\r\n",
    "mg": b"mg %b v\r\n",
}
"""The requests by command name, with a placeholder for the key."""
IN_FLIGHT = (1, 16)
HEADINGS = ("cluster", "op", "in flight", "memcached µs/op", "our µs/op", "ratio", "all nodes", "our op/s")


def exchange(port: int, request: bytes) -> bytes:
    """The reply to some requests. Raises LoadError if it contains an error."""
    with socket.create_connection((_HOST, port), timeout=SILENCE_S) as wire:
        wire.sendall(request + _MARK)
        reply = b""
        while not reply.endswith(b"MN\r\n"):
            chunk = wire.recv(1 << 16)
            if not chunk:
                raise LoadError("the server closed the connection")
            reply += chunk
    if b"ERROR" in reply:
        raise LoadError(f"the server returned an error: {reply[:200]!r}")
    return reply[:-4]


@frozen(kw_only=True)
class Requests:
    """A load with one request under random keys. Implements `Work`."""

    request: bytes
    tag: bytes
    in_flight: int

    @property
    def batch(self) -> int:
        """The number of operations in flight."""
        return CONNECTIONS * self.in_flight

    def key(self, number: int) -> bytes:
        """The key with a number."""
        return b"%b:%012d" % (self.tag, number)

    def run(self, ports: Sequence[int], operations: int) -> LoadResult:
        """Run `operations` in whole batches, on the server at the first of `ports`."""
        chance = random.Random(operations)
        batches = [self._batch(chance) for _ in range(_PREPARED // self.in_flight)]
        size = len(exchange(ports[0], batches[0]))
        with ExitStack() as stack:
            talkers = [
                Talker(
                    stack.enter_context(Client(ports[0], timeout_s=SILENCE_S)),
                    cycle(batches[number:] + batches[:number]),
                    size,
                )
                for number in range(CONNECTIONS)
            ]
            began_s = time.perf_counter()
            latencies = talk(talkers, operations // self.in_flight)
            return summary(latencies, operations, time.perf_counter() - began_s)

    def _batch(self, chance: random.Random) -> bytes:
        keys = [self.key(chance.randrange(RANDOM_KEYS)) for _ in range(self.in_flight)]
        return b"".join([self.request % key for key in keys])

    def fill(self, port: int) -> None:
        """Write every key once."""
        for first in range(0, RANDOM_KEYS, _FILL_BATCH):
            keys = map(self.key, range(first, first + _FILL_BATCH))
            exchange(port, b"".join([REQUESTS["set"] % key for key in keys]))


@contextlib.contextmanager
def memcached() -> Iterator[Server]:
    """Debian's memcached, with memory for all keys and its other defaults."""
    with held_ports(1) as (port,):
        argv = ["memcached", "-u", "root", "-l", _HOST, "-p", str(port), "-U", "0", "-m", "1024"]
        with subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                _await(port)
                yield Server(name="memcached", pid=process.pid, port=port)
            finally:
                process.terminate()


def _await(port: int) -> None:
    deadline_s = time.monotonic() + START_S
    while time.monotonic() < deadline_s:
        with contextlib.suppress(OSError):
            exchange(port, b"")
            return
        time.sleep(0.05)
    raise StartError(f"memcached on port {port} does not respond")


@frozen(kw_only=True)
class Measured:
    """A row of the table."""

    cluster: str
    op: str
    in_flight: int
    rounds: tuple[Round, ...]

    def median(self, pick: Callable[[Round], float]) -> float:
        """The median of `pick` over the rounds."""
        return statistics.median(map(pick, self.rounds))

    def ratio(self, share: Share) -> float:
        """The median ratio of `share` to memcached."""
        return self.median(lambda each: each.ratio(share))


def measure(plan: Plan) -> Iterator[Measured]:
    """Measure every row, on servers started for it."""
    for name, racks, level in (("1-node", 1, "DC_ONE"), ("3-racks-quorum", 3, "DC_QUORUM")):
        sections = {"consistency": {"read": level, "write": level}}
        with memcached() as theirs, LocalCluster({"dc1": [1] * racks}, sections) as cluster:
            nodes = [Server(name=node.name, pid=node.pid, port=node.memcached_port) for node in cluster]
            tag = primary_tag(cluster["node1"].port) if racks > 1 else "t0"
            yield from _measure_all(name, f"{{{tag}}}".encode(), theirs, nodes, plan)


def _measure_all(
    name: str, tag: bytes, theirs: Server, nodes: Sequence[Server], plan: Plan
) -> Iterator[Measured]:
    for server in (theirs, nodes[0]):
        Requests(request=b"", tag=tag, in_flight=1).fill(server.port)
    for op, request in REQUESTS.items():
        for in_flight in IN_FLIGHT:
            work = Requests(request=request, tag=tag, in_flight=in_flight)
            sides = [Side(servers=some, work=work, prepare=lambda _: None) for some in ([theirs], nodes)]
            yield Measured(cluster=name, op=op, in_flight=in_flight, rounds=take_turns(sides, plan))


def cells(rows: Sequence[Measured]) -> list[list[str]]:
    """The table, with headings."""
    return [
        list(HEADINGS),
        *(
            [
                row.cluster,
                row.op,
                str(row.in_flight),
                f"{row.median(lambda each: each.theirs.cpu_us[0]):.1f}",
                f"{row.median(lambda each: each.ours.cpu_us[0]):.1f}",
                f"{row.ratio(Share.SERVING):.2f}",
                f"{row.ratio(Share.ALL):.2f}",
                f"{row.median(lambda each: each.ours.result.rps):.0f}",
            ]
            for row in rows
        ),
    ]
