"""Measure how long a key cannot be read or written when its primary stops, dies or hangs."""

import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import pairwise

from benchmarks import servers
from benchmarks.load import Words
from benchmarks.measure import Plan
from benchmarks.servers import RACKS_QUORUM
from benchmarks.slots import primaries, slot_of
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.wire import Client, ReplyError
from trio_dynomite.testing.local import LocalCluster, LocalNode, wait_until

FAULTS: Mapping[str, Callable[[LocalNode], object]] = {
    "shuts down gracefully": LocalNode.stop,
    "is killed": LocalNode.kill,
    "hangs": LocalNode.freeze,
}
_KEY = "key"
_COMMANDS: tuple[Words, ...] = (("GET", _KEY), ("SET", _KEY, "value"))
_BETWEEN_S = 0.002
_ROUNDS = 2  # at most, since each restarts a node


def measure(plan: Plan) -> Figures:
    """The longest pause of all rounds, for each fault."""
    rows = [["The key's primary", "Reads pause for, s", "Writes pause for, s"]]
    with servers.cluster(RACKS_QUORUM) as cluster:
        for name, fault in FAULTS.items():
            rounds = [_pauses(cluster, fault) for _ in range(min(plan.rounds, _ROUNDS))]
            rows.append([name, *(rounded(max(pauses)) for pauses in zip(*rounds, strict=True))])
    return {"failover": markdown_table(rows)}


def _pauses(cluster: LocalCluster, fault: Callable[[LocalNode], object]) -> list[float]:
    """The longest time between two successes of each command, through a node that stays."""
    cluster.start()
    cluster.wait_stable()
    primary = primaries(cluster)[slot_of(_KEY)]
    asked = next(node for node in cluster if node is not primary)
    successes: list[list[float]] = [[] for _ in _COMMANDS]
    is_over = threading.Event()

    def repeat(words: Words, times: list[float]) -> None:
        with Client(asked.port) as client:
            while not is_over.wait(_BETWEEN_S):
                with suppress(ReplyError):
                    client.call(*words)
                    times.append(time.perf_counter())

    def wait_served() -> None:
        counts = [len(times) + 2 for times in successes]  # the first may have been under way
        wait_until(lambda: all(map(int.__le__, counts, map(len, successes))), f"{asked.name} serves the key")

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(repeat, *each) for each in zip(_COMMANDS, successes, strict=True)]
        try:
            wait_served()
            fault(primary)
            wait_until(lambda: not asked.sees(primary.name), f"{asked.name} misses {primary.name}")
            wait_served()
        finally:
            is_over.set()
            for client in clients:
                client.result()
    primary.end()
    return [max(later - earlier for earlier, later in pairwise(times)) for times in successes]
