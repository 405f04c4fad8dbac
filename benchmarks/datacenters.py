"""Measure the time of one request in two distant datacenters, for keys with and without a home."""

import time
from collections.abc import Callable
from statistics import median

from benchmarks.measure import Plan
from benchmarks.six_nodes import ROUND_TRIP_S, TwoDatacenters
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.wire import Client

_REQUESTS: dict[str, tuple[str, Callable[[Client, str], object]]] = {
    "`SET`": ("DC_QUORUM", lambda client, key: client.call("SET", key, "value")),
    "`GET`": ("DC_QUORUM", lambda client, key: client.call("GET", key)),
    "A script": ("DC_QUORUM", lambda client, key: client.call("EVAL", _SCRIPT, "1", key)),
    "`GET` at `DC_ONE`": ("DC_ONE", lambda client, key: client.call("GET", key)),
    "`SET` at `DC_EACH_SAFE_QUORUM`": (
        "DC_EACH_SAFE_QUORUM",
        lambda client, key: client.call("SET", key, "x"),
    ),
}
"""Each with its consistency level."""
_SCRIPT = "return redis.call('APPEND', KEYS[1], 'x')"
_HOMES = {"No home": "merged", "At home": "near", "From the other datacenter": "far"}
"""The prefix of the keys for each column, as seen from the west."""


def measure(plan: Plan) -> Figures:
    """A row for each request, in milliseconds."""
    rows = [[f"Milliseconds, {ROUND_TRIP_S * 1000:.0f} ms apart", *_HOMES]]
    with TwoDatacenters({"homes": {"prefixes": {"near": "west", "far": "east"}}}) as cluster:
        for title, (level, send) in _REQUESTS.items():
            with Client(cluster["node1"].port) as client:
                client.call("DYNO_CONFIG:CONN_CONSISTENCY", level)
                times_s = [_median_s(client, send, prefix, 3 * plan.rounds) for prefix in _HOMES.values()]
            rows.append([title, *[rounded(time_s * 1000) for time_s in times_s]])
    return {"datacenters": markdown_table(rows)}


def _median_s(client: Client, send: Callable[[Client, str], object], prefix: str, keys: int) -> float:
    times_s = []
    for number in range(keys):
        began_s = time.monotonic()
        send(client, f"{prefix}:{number}")
        times_s.append(time.monotonic() - began_s)
    return median(times_s)
