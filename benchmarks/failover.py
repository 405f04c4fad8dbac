"""Measure what the clients of healthy nodes notice of a fault and its end, beside Valkey with Sentinel."""

import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count

from benchmarks import sentinels
from benchmarks.counting import Counting
from benchmarks.measure import Plan
from benchmarks.six_nodes import SixNodes
from benchmarks.slots import primaries, slot_of
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.wire import Client
from trio_dynomite.testing.local import wait_until

EVENTS = {
    "stop": "A primary shuts down",
    "kill": "`kill -9`",
    "hang": "A primary hangs",
    "cut_off": "A primary is cut off",
    "cut_link": "One link is cut",
    "join": "A node joins",
}
"""By their method of `SixNodes` and `Sentinels`. The join comes last, since nothing undoes it."""
_CLIENTS = 10
_FAULT_S = 8.0
"""Longer than any timeout, so that a stall for as long as the fault shows."""
_AFTER_S = 3.0


def measure(plan: Plan) -> Figures:
    """A row for each event."""
    share = min(1.0, plan.scale)
    with SixNodes({"cluster": {"name": "failover", "seeds": []}}) as cluster:
        ours = [_ours(cluster, event, share) for event in EVENTS]
    with ThreadPoolExecutor(2) as pool:  # these servers are nearly idle
        theirs = list(pool.map(partial(_valkey, share=share), EVENTS))
    rows = [
        ["Event", "Longest stall, s", "Errors", "Wrong counts", "Valkey: stall, s", "Errors", "Wrong counts"]
    ]
    for title, our_cells, their_cells in zip(EVENTS.values(), ours, theirs, strict=True):
        rows.append([title, *our_cells, *their_cells])
    return {"failover": markdown_table(rows)}


def _ours(cluster: SixNodes, event: str, share: float) -> list[str]:
    """Each client has a counter at each primary."""
    of_slot = primaries(cluster)
    victim = of_slot[0]
    healthy = [node for node in cluster if node is not victim]
    tags = [
        next(tag for tag in count() if of_slot[slot_of(str(tag))] is one) for one in dict.fromkeys(of_slot)
    ]
    clients = [
        Counting(partial(Client, healthy[at % len(healthy)].port), [f"{{{tag}}}{event}{at}" for tag in tags])
        for at in range(_CLIENTS)
    ]
    for at, client in enumerate(clients):  # and some anywhere, since only a part of the slots moves in a join
        client.keys = [*client.keys, f"{event}:{at}:a", f"{event}:{at}:b"]
    cells = _observe(clients, partial(getattr(cluster, event), victim), cluster.mend, share)
    for text, times in sum([client.errors for client in clients], Counter[str]()).items():
        print(f"{EVENTS[event]}: {times} times {text}", file=sys.stderr)
    return cells


def _valkey(event: str, share: float) -> list[str]:
    with sentinels.running() as group:
        clients = [Counting(group.connect, [f"counter{at}"]) for at in range(_CLIENTS)]
        return _observe(clients, partial(getattr(group, event), sentinels.PRIMARY), group.mend, share)


def _observe(
    clients: Sequence[Counting], strike: Callable[[], None], mend: Callable[[], None], share: float
) -> list[str]:
    """The longest stall, the errors and the wrong counts, from before a fault until after its end."""
    is_over = threading.Event()
    with ThreadPoolExecutor(len(clients)) as pool:
        runs = [pool.submit(client.run, is_over) for client in clients]
        try:
            _wait_for_all_counters(clients)
            strike()
            time.sleep(share * _FAULT_S)
            mend()
            time.sleep(share * _AFTER_S)
            _wait_for_all_counters(clients)
        finally:
            is_over.set()
            for run in runs:
                run.result()
    return [
        rounded(max(client.longest_s for client in clients)),
        str(sum(client.errors.total() for client in clients)),
        str(sum(client.wrong for client in clients)),
    ]


def _wait_for_all_counters(clients: Sequence[Counting]) -> None:
    wanted = {client: client.replies + len(client.keys) for client in clients}
    wait_until(lambda: all(one.replies > wanted[one] for one in clients), "each counter is incremented")
