"""Measure what TLS between nodes costs: the default setup with it, beside the same setup without it."""

from itertools import product

from benchmarks import servers
from benchmarks.fill import VALUE_BYTES, strings
from benchmarks.latency import ALONE, BUSY, median_us, rate
from benchmarks.measure import Plan, Side, take_turns
from benchmarks.pipelines import Site
from benchmarks.setups import KEYS, work
from benchmarks.tables import Figures, markdown_table, rounded


def measure(plan: Plan) -> Figures:
    """One row for each load and command, with the figures for plain text in parentheses."""
    rows = [["Load", "Command", "Requests a second", "Ratio", "Median, µs", "CPU time, µs"]]
    keys = plan.scaled(KEYS)
    with servers.setup("database", "peers.tls=all") as secure, servers.setup("database") as plain:
        for nodes in (secure, plain):
            Site([nodes[0].port]).fill(strings(keys, VALUE_BYTES))
        for load, command in product((ALONE, BUSY), ("GET", "SET")):
            sides = [Side(nodes, work(load, command, keys, nodes)) for nodes in (secure, plain)]
            both = take_turns(sides, plan.longer())
            measures = rate, median_us, lambda sample: rounded(sample.cpu_us)
            rates, *others = ["{} ({})".format(*map(of, both)) for of in measures]
            ratio = both[0].result.rps / both[1].result.rps
            rows.append([load, f"`{command}`", rates, f"{ratio:.2f}", *others])
    return {"tls": markdown_table(rows)}
