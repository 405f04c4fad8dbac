"""Format the results for the terminal, as Markdown, and as JSON."""

import json
from collections.abc import Callable, Sequence

from attrs import asdict, field, frozen

from benchmarks import cache, hostile, large, memcached, real_work, recovery, stored, targets, tls
from benchmarks.elements import Element
from benchmarks.heap import PAUSE_MS, Heap
from benchmarks.hostile import Hostile
from benchmarks.idle import Idle
from benchmarks.measure import Round, Row, Sample
from benchmarks.memcached import Measured
from benchmarks.recovery import Finding
from benchmarks.scenarios import Keys, Part, Share
from benchmarks.stored import Stored
from benchmarks.tables import NONE, Table, used_columns, verdict

HEADINGS = (
    "cluster",
    "keys",
    "op",
    "value",
    "in flight",
    "redis µs/op",
    "our µs/op",
    "ratio",
    "redis p50/p99 ms",
    "our p50/p99 ms",
    "redis op/s",
    "our op/s",
)
_TITLES = {
    Part.STRINGS: "Strings and counters",
    Part.MESSAGES: "Messages to 50 subscribers",
}


@frozen(kw_only=True)
class Results:
    """The results of a run. `machine` and `versions` are lines of text."""

    machine: str
    versions: str
    date: str
    plan: str
    rows: list[Row] = field(factory=list)
    worked: list[real_work.Worked] = field(factory=list)
    heaps: list[Heap] = field(factory=list)
    elements: list[Element] = field(factory=list)
    cached: list[cache.Cached] = field(factory=list)
    pauses: list[large.Pause] = field(factory=list)
    idle: list[Idle] = field(factory=list)
    recovery: list[Finding] = field(factory=list)
    memcached: list[Measured] = field(factory=list)
    stored: list[Stored] = field(factory=list)
    secured: list[tls.Secured] = field(factory=list)
    hostile: list[Hostile] = field(factory=list)
    failures: list[str] = field(factory=list)
    """Failed measurements, with their errors."""


def our_cost(row: Row) -> str:
    """CPU time per operation of each node, the asked one first: `29.1 + 3.8 + 3.9`."""
    processes = len(row.rounds[0].ours.cpu_us)
    medians = [row.median(lambda each, n=n: each.ours.cpu_us[n]) for n in range(processes)]  # type: ignore[misc]
    return " + ".join(f"{median:.1f}" for median in medians)


def ratios(row: Row) -> str:
    """The ratio of the serving node, and of all nodes if there are several."""
    if len(row.rounds[0].ours.cpu_us) == 1:
        return f"{row.ratio(Share.SERVING):.2f}"
    everything = f"all {row.ratio(Share.ALL):.2f}"
    if row.scenario.keys is Keys.OWNERS:
        return everything
    return f"{row.ratio(Share.SERVING):.2f}, replica {row.ratio(Share.REPLICA):.2f}, {everything}"


def _latency(row: Row, side: Callable[[Round], Sample]) -> str:
    p50 = row.median(lambda each: side(each).result.p50_ms)
    p99 = row.median(lambda each: side(each).result.p99_ms)
    return f"{p50:.2f}/{p99:.2f}"


def cells(row: Row) -> list[str]:
    """The row for a scenario."""
    scenario = row.scenario
    return [
        scenario.shape.name,
        scenario.keys.value if scenario.shape.racks > 1 else NONE,
        scenario.op.name,
        str(scenario.value_bytes),
        str(scenario.in_flight),
        f"{row.median(lambda each: each.theirs.cpu_us[0]):.1f}",
        our_cost(row),
        ratios(row),
        _latency(row, lambda each: each.theirs),
        _latency(row, lambda each: each.ours),
        f"{row.median(lambda each: each.theirs.result.rps):.0f}",
        f"{row.median(lambda each: each.ours.result.rps):.0f}",
    ]


def heap_cells(heap: Heap) -> list[list[str]]:
    """The table of memory and pauses, with headings."""
    pause_met = None if heap.pause_ms is None else heap.pause_ms < PAUSE_MS
    pause_target = [f"< {PAUSE_MS:g}", verdict(pause_met)]
    free = [NONE, NONE]
    return [
        ["what", "redis", "ours", "ratio", "target", "met"],
        [
            f"bytes per {heap.what} ({heap.keys} of them)",
            f"{heap.redis_bytes:.0f}",
            f"{heap.our_bytes:.0f}",
            f"{heap.ratio:.2f}",
            *free,
        ],
        ["longest GC pause, load, ms", NONE, _pause(heap.load_pause_ms), NONE, *free],
        [
            "longest GC pause, then mixed load, ms",
            NONE,
            _pause(heap.mixed_pause_ms),
            NONE,
            *(pause_target if heap.judged else free),
        ],
    ]


def _pause(pause_ms: float | None) -> str:
    return "n/a" if pause_ms is None else f"{pause_ms:.1f}"


def element_cells(elements: Sequence[Element]) -> list[list[str]]:
    """The table of bytes per element, with headings."""
    head = ["element", "held in", "redis bytes", "our bytes", "ratio"]
    return [
        head,
        *(
            [
                each.element,
                each.held,
                f"{each.redis_bytes:.0f}",
                f"{each.our_bytes:.0f}",
                f"{each.ratio:.2f}",
            ]
            for each in elements
        ),
    ]


def _tables(results: Results) -> list[Table]:
    tables = []
    judged = targets.cells(results.rows, results.elements, results.idle)
    if len(judged) > 1:
        tables.append(Table("Targets", used_columns(judged)))
    if results.worked:
        tables.append(Table("Workloads", real_work.cells(results.worked)))
    for part, title in _TITLES.items():
        rows = [cells(row) for row in results.rows if row.scenario.part is part]
        if rows:
            tables.append(Table(title, used_columns([list(HEADINGS), *rows])))
    for heap in results.heaps:
        title = f"Memory and pauses of a node with {heap.keys} times one {heap.what}"
        tables.append(Table(title, used_columns(heap_cells(heap))))
    if results.elements:
        tables.append(Table("Memory per element", element_cells(results.elements)))
    if results.cached:
        tables.append(Table("A cache, beside redis-server", cache.cells(results.cached)))
    if results.pauses:
        tables.append(Table("Pauses with one large collection", large.cells(results.pauses)))
    if results.recovery:
        tables.append(Table("Recovery of a node", recovery.cells(results.recovery)))
    if results.memcached:
        tables.append(Table("Memcached's protocol, beside memcached", memcached.cells(results.memcached)))
    if results.stored:
        tables.append(Table("Storage on a Redis, beside redis-server", stored.cells(results.stored)))
    if results.secured:
        tables.append(Table("TLS, beside redis-server", tls.cells(results.secured)))
    if results.hostile:
        tables.append(Table("A client beside hostile ones", hostile.cells(results.hostile)))
    return tables


def _endings(results: Results) -> list[str]:
    return [*targets.notes(results.rows), *_failures(results)]


def _failures(results: Results) -> list[str]:
    if not results.failures:
        return []
    first_lines = (failure.splitlines()[0] for failure in results.failures)
    return ["\n".join(["Not measured:", "", *(f"- {line}" for line in first_lines)])]


def terminal(results: Results) -> str:
    """The results as text for the terminal."""
    heads = [results.machine, results.versions, results.plan]
    return "\n\n".join(
        ["\n".join(heads), *(table.terminal() for table in _tables(results)), *_endings(results)]
    )


def markdown(results: Results) -> str:
    """The results as Markdown."""
    facts = [f"- {fact}" for fact in (results.machine, results.versions, results.date, results.plan)]
    tables = [table.markdown() for table in _tables(results)]
    return "\n\n".join(["\n".join(facts), *tables, *_endings(results)]) + "\n"


def as_json(results: Results) -> str:
    """The results as JSON, with all rounds, medians and verdicts."""
    rows = [
        {
            "name": row.scenario.name,
            "ratio": {share.value: row.ratio(share) for share in Share},
            "targets": {limit.share.value: limit.ratio for limit in row.scenario.limits},
            "met": row.met,
            "rounds": [asdict(each) for each in row.rounds],
        }
        for row in results.rows
    ]
    heaps = [asdict(heap) for heap in results.heaps]
    elements = [asdict(each) for each in results.elements]
    about = {"machine": results.machine, "versions": results.versions, "date": results.date}
    found = {"rows": rows, "memory": heaps, "elements": elements, "failures": results.failures}
    found["workloads"] = [asdict(each) for each in results.worked]
    found["memcached"] = [asdict(each) for each in results.memcached]
    found["stored"] = [asdict(each) for each in results.stored]
    found["cache"] = [asdict(each) for each in results.cached]
    found["large"] = [asdict(each) for each in results.pauses]
    found["idle"] = [asdict(each) for each in results.idle]
    found["hostile"] = [asdict(each) for each in results.hostile]
    found["tls"] = [asdict(each) for each in results.secured]
    found["recovery"] = [asdict(each) for each in results.recovery]
    return json.dumps({**about, "plan": results.plan, **found}, indent=2)
