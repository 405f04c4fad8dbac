"""Measure transactions on two keys of different primaries, and the same with one hash tag.

`python -m benchmarks.spanning` prints the CPU time of all nodes for each transaction.
"""

import argparse
import sys
from collections.abc import Callable
from contextlib import ExitStack
from itertools import count

from benchmarks.proc import cpu_s
from benchmarks.wire import Client, pack
from trio_dynomite.testing.local import LocalCluster
from trio_dynomite.topology.partitioner import SLOT_COUNT, redis_slot

Pair = tuple[str, str]
PATIENT = {"timeouts": {"down_after": "20s", "request": "10s"}}


def apart(number: int) -> Pair:
    """Return two keys that are half the ring apart, so that they never have one primary."""
    first = f"a:{number}"
    others = (f"b:{number}:{step}" for step in count())
    opposite = (redis_slot(first.encode()) + SLOT_COUNT // 2) % SLOT_COUNT
    return first, next(key for key in others if abs(redis_slot(key.encode()) - opposite) < SLOT_COUNT // 10)


def together(number: int) -> Pair:
    """Return two keys with one hash tag."""
    return f"{{{number}}}a", f"{{{number}}}b"


def measure(cluster: LocalCluster, level: str, connections: int, pairs: list[Pair]) -> float:
    """Return the CPU seconds of all nodes for each transaction. Each connection has one in flight."""
    nodes = list(cluster)
    with ExitStack() as stack:
        clients = []
        for number in range(connections):
            node = nodes[number % len(nodes)]
            clients.append(stack.enter_context(Client(node.port)))
            clients[-1].call("DYNO_CONFIG:CONN_CONSISTENCY", level)
        before = sum([cpu_s(node.pid) for node in nodes])
        for start in range(0, len(pairs), connections):
            round_ = list(zip(clients, pairs[start : start + connections], strict=False))
            for client, (first, second) in round_:
                client.socket.sendall(
                    b"".join(map(pack, [("MULTI",), ("INCR", first), ("INCR", second), ("EXEC",)]))
                )
            for client, _ in round_:
                client.call_all(b"", 4)
        return (sum([cpu_s(node.pid) for node in nodes]) - before) / len(pairs)


def main(arguments: list[str]) -> None:
    """Print one line for each level, number of connections and choice of keys."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=2, help="in each of three racks")
    parser.add_argument("--transactions", type=int, default=3000)
    parser.add_argument("--connections", type=int, nargs="+", default=[1, 50])
    parser.add_argument("--levels", nargs="+", default=["DC_ONE", "DC_QUORUM"])
    options, numbers = parser.parse_args(arguments), count(1)
    choices: dict[str, Callable[[], int]] = {"same keys": lambda: 0, "new keys": lambda: next(numbers)}
    with LocalCluster({"dc1": [options.nodes] * 3}, PATIENT) as cluster:
        measure(cluster, "DC_QUORUM", 10, list(map(apart, range(-100, 0))))  # every node takes a journal
        for level in options.levels:
            for connections in options.connections:
                for name, choose in choices.items():
                    chosen = [
                        choose() for _ in range(options.transactions // (10 if connections == 1 else 1))
                    ]
                    tagged, spanning = (
                        measure(cluster, level, connections, list(map(keys, chosen))) * 1e6
                        for keys in (together, apart)
                    )
                    sys.stdout.write(
                        f"{level:10} {connections:3} connections, {name:9}: {tagged:5.0f} µs with a hash tag,"
                        f" {spanning:5.0f} µs without: {spanning / tagged:.1f} times\n"
                    )
                    sys.stdout.flush()


if __name__ == "__main__":
    main(sys.argv[1:])
