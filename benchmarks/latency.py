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
from benchmarks.tables import Figures, markdown_table, paragraph, rounded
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
    """The answer in a few sentences, and the tables behind it."""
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
        "answer": answer(single, quorum),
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


def _rate(sample: Sample) -> str:
    return rounded(sample.result.rps)


def _median(sample: Sample) -> str:
    return rounded(1000 * sample.result.p50_ms)


def _tail(sample: Sample) -> str:
    return rounded(1000 * sample.result.p99_ms)


def table(results: Results) -> str:
    """One row for each load and command, with Valkey's figures in parentheses."""
    head = ["Load", "Command", "Requests a second", "For each core", "Median, µs", "99th percentile, µs"]
    rows = [
        [load, f"`{command}`", *(f"{of(ours)} ({of(theirs)})" for of in (_rate, _per_core, _median, _tail))]
        for (load, command), (ours, theirs) in results.items()
    ]
    return markdown_table([head, *rows])


def answer(single: Results, quorum: Results) -> str:
    """The main figures, as a list of sentences."""
    lines = []
    for setup, results in (("One node", single), ("Three racks at `DC_QUORUM`", quorum)):
        get, put = ({load: results[load, name][0] for load in (ALONE, BUSY, PIPELINED)} for name in COMMANDS)
        lines.append(
            f"**{setup}:** a core serves {_per_core(get[BUSY])} `GET` or {_per_core(put[BUSY])} `SET` a "
            f"second from {BUSY}, and {_per_core(get[PIPELINED])} or {_per_core(put[PIPELINED])} in "
            f"pipelines. One `SET` at a time takes {_median(put[ALONE])} µs (99th percentile: "
            f"{_tail(put[ALONE])} µs). With {BUSY} at full load, it takes {_median(put[BUSY])} µs "
            f"({_tail(put[BUSY])} µs)."
        )
    busy, alone = single[BUSY, "SET"][1], single[ALONE, "SET"][1]
    lines.append(
        f"**One Valkey**, in the same run: a core serves {_per_core(busy)} `SET` a second from {BUSY}. One "
        f"at a time takes {_median(alone)} µs ({_tail(alone)} µs)."
    )
    return "\n".join(paragraph(f"* {line}", indent="  ") for line in lines)
