"""Measure one MSET and one DEL of very many keys, on one shard and on all."""

import statistics
import time

from benchmarks import servers
from benchmarks.measure import Plan
from benchmarks.spanning import SIX_NODES
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.wire import Client

_SIZES = (10_000, 100_000)
_VALUE = "v" * 20
_SYNCED = {"storage": {"engine": "rocksdb"}, "rocksdb": {"durability": "always"}}
_TAGS = {"One hash tag": "{tag}", "All shards": ""}


def measure(plan: Plan) -> Figures:
    """A row for each size, with and without a hash tag."""
    rows = [["Keys", "Number", "`MSET`, ms", "The next `MGET`, ms", "`DEL`, ms"]]
    with (
        servers.cluster(SIX_NODES, _SYNCED) as cluster,
        Client(cluster["node1"].port, timeout_s=60) as client,
    ):
        for size in map(plan.scaled, _SIZES):
            for name, tag in _TAGS.items():
                rounds = [_times_ms(client, f"{tag}{size}:{at}:", size) for at in range(plan.rounds)]
                medians = [rounded(statistics.median(times)) for times in zip(*rounds, strict=True)]
                rows.append([name, f"{size:,}", *medians])
    return {"large-writes": markdown_table(rows)}


def _times_ms(client: Client, prefix: str, size: int) -> list[float]:
    keys = [f"{prefix}{number}" for number in range(size)]
    pairs = [word for key in keys for word in (key, _VALUE)]
    times_ms = []
    for command in (("MSET", *pairs), ("MGET", *keys), ("DEL", *keys)):
        began_s = time.monotonic()
        client.call(*command)
        times_ms.append(1000 * (time.monotonic() - began_s))
    client.call("EXISTS", *keys)  # the next round must not wait for these locks
    return times_ms
