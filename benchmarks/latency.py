"""Measure requests a second and their latency: one node, and three racks at a quorum, beside Valkey."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product

from benchmarks import servers
from benchmarks.fill import VALUE_BYTES, strings
from benchmarks.load import CONNECTIONS, RANDOM, Load, Words, Work
from benchmarks.measure import Plan, Sample, Side, take_turns
from benchmarks.pipelines import Pipelines, Site
from benchmarks.servers import ONE_NODE, RACKS_QUORUM, Server
from benchmarks.slots import primaries
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.workloads import Workload

KEYS = 100_000
COMMANDS: Mapping[str, Words] = {
    "GET": ("GET", f"key:{RANDOM}"),
    "SET": ("SET", f"key:{RANDOM}", "x" * VALUE_BYTES),
}
ALONE = "One request at a time"
BUSY = f"{CONNECTIONS} connections"
PIPELINED = f"{CONNECTIONS} connections, pipelines of 16"
LARGER = ", ten times the keys"
"""Added to the name of a load."""
Results = Mapping[tuple[str, str], Sequence[Sample]]
"""Our result and Valkey's, by load and command."""


def measure(plan: Plan) -> Figures:
    """A table for each of the two."""
    with servers.cluster(ONE_NODE) as node, servers.valkey() as valkey:
        single = dict(_compare([servers.processes(node), valkey], plan))
    with (
        servers.cluster(RACKS_QUORUM, {"cluster": {"name": "local", "primaries": "one rack"}}) as racks,
        servers.valkey(replicas=2) as valkeys,
    ):
        primary = primaries(racks)[0]
        nodes = servers.processes([primary, *(node for node in racks if node is not primary)])
        quorum = dict(_compare([nodes, valkeys], plan))
    return {
        "data": f"The requests use {plan.scaled(KEYS):,} keys in memory, with values of {VALUE_BYTES} bytes.",
        "one-node": table(single),
        "three-racks": table(quorum),
    }


def _compare(both: Sequence[Sequence[Server]], plan: Plan) -> Iterator[tuple[tuple[str, str], list[Sample]]]:
    for size, times, loads in (("", 1, (ALONE, BUSY, PIPELINED)), (LARGER, 10, (ALONE, PIPELINED))):
        keys = times * plan.scaled(KEYS)
        for first, *_ in both:
            Site([first.port]).fill(strings(keys, VALUE_BYTES))
        for load, (command, words) in product(loads, COMMANDS.items()):
            sides = [Side(some, _work(load, words, some[0].port, keys)) for some in both]
            yield (load + size, command), take_turns(sides, plan.longer())


def _work(load: str, words: Words, port: int, keys: int) -> Work:
    if load != ALONE:
        return Load(port=port, words=words, in_flight=16 if load == PIPELINED else 1, random_keys=keys)
    # redis-benchmark records latencies in steps of 8 µs, which is too coarse for a single request.
    alone = Workload(
        name=load,
        operation=lambda chance, at, tag: [
            tuple(word.replace(RANDOM, f"{chance.randrange(keys):012}") for word in words)
        ],
        connections=1,
        scale=20,
    )
    return Pipelines(alone, Site([port]), 1)


def _per_core(sample: Sample) -> str:
    return rounded(1e6 / sample.cpu_us)


def rate(sample: Sample) -> str:
    """The requests a second."""
    return rounded(sample.result.rps)


def median_us(sample: Sample) -> str:
    """The median latency."""
    return rounded(1000 * sample.result.p50_ms)


def tail_us(sample: Sample) -> str:
    """The 99th percentile of the latency."""
    return rounded(1000 * sample.result.p99_ms)


def table(results: Results) -> str:
    """One row for each load and command, with Valkey's figures in parentheses."""
    head = ["Load", "Command", "Requests a second", "For each core", "Median, µs", "99th percentile, µs"]
    rows = [
        [
            load,
            f"`{command}`",
            *(f"{of(ours)} ({of(theirs)})" for of in (rate, _per_core, median_us, tail_us)),
        ]
        for (load, command), (ours, theirs) in results.items()
    ]
    return markdown_table([head, *rows])
