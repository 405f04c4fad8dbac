"""Measure what `docs/performance.md` and the README show, and write their tables and the plot."""

import argparse
import re
import shutil
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path

from benchmarks import elements, plot, proc, real_work, stored
from benchmarks.__main__ import measure_element, prepare_process, say, versions
from benchmarks.measure import Plan
from benchmarks.tables import markdown_table
from benchmarks.workloads import WORKLOADS

TOP = Path(__file__).parents[1]
TITLES = {
    "cache": "Cache with expiry times",
    "lru-full": "Full cache: each write evicts",
    "sessions": "Sessions in hashes",
    "ycsb-a": "YCSB A: half reads",
    "ycsb-b": "YCSB B: mostly reads",
    "leaderboard": "Leaderboards",
    "list-queue": "Job queue in lists",
    "streams": "Stream with a consumer group",
    "limiter-multi": "Rate limiter with MULTI",
    "limiter-lua": "Rate limiter in Lua",
}
"""The workloads of the manual."""
IN_README = ("cache", "sessions", "list-queue", "streams", "limiter-lua")
ENGINES = {
    "memory": "Memory",
    "rocksdb": "RocksDB",
    "redis": "Redis below the node",
    "redis, no stamps": "Plain cache",
}
SERIES = ("One node / redis-server", "Three racks at DC_QUORUM / Valkey cluster")
Ratios = Mapping[str, Sequence[float]]
"""For each row, pairs of ratios: with 1 and with 16 operations in flight."""


def place(page: Path, name: str, text: str) -> None:
    """Replace the part of `page` between `<!-- NAME begin … -->` and `<!-- NAME end -->`."""
    pattern = re.compile(rf"(<!-- {name} begin[^>]*-->\n).*?(<!-- {name} end -->)", re.DOTALL)
    new, count = pattern.subn(lambda found: f"{found[1]}{text}\n{found[2]}", page.read_text(encoding="utf-8"))
    if count != 1:
        raise ValueError(f"{page} needs one generated part named {name}")
    page.write_text(new, encoding="utf-8")


def paired(head: Sequence[str], rows: Ratios) -> str:
    """A table with two ratios in each cell."""
    cells = [list(head)]
    for name, ratios in rows.items():
        pairs = [f"{one:.1f} ({many:.1f})" for one, many in zip(ratios[::2], ratios[1::2], strict=True)]
        cells.append([name, *pairs, *[""] * (len(head) - 1 - len(pairs))])
    return markdown_table(cells)


def write_workloads(top: Path, ratios: Ratios) -> None:
    """Write the tables and the plot. `ratios` has the workloads by the names of `--only`."""
    for page, names in (("docs/performance.md", TITLES), ("README.md", IN_README)):
        rows = {TITLES[name]: ratios[name] for name in names}
        place(top / page, "workloads", paired(("Workload", *SERIES), rows))
    pipelined = {title: ratios[name][1::2] for name, title in TITLES.items()}
    (top / "docs/workloads.svg").write_text(plot.bars(SERIES, pipelined), encoding="utf-8")


def memory_table(rows: Iterable[elements.Element]) -> str:
    """The bytes of each kind of element."""
    cells = [[row.element, row.held, f"{row.our_bytes:.0f}", f"{row.redis_bytes:.0f}"] for row in rows]
    return markdown_table([["Bytes for each", "In", "trio-dynomite", "redis-server"], *cells])


def _workloads(plan: Plan) -> None:
    ratios = {}
    for workload in WORKLOADS:
        if workload.name in TITLES:
            ratios[workload.name] = [row.ratio for row in real_work.measure(workload, plan)]
            say(f"{workload.name}: " + ", ".join(f"{ratio:.1f}" for ratio in ratios[workload.name]))
    write_workloads(TOP, ratios)


def _memory(_: Plan) -> None:
    place(TOP / "docs/performance.md", "memory", memory_table(map(measure_element, elements.LAYOUTS)))


def _storage(plan: Plan) -> None:
    measured = {title: stored.measure_mode(mode, 1, plan) for mode, title in ENGINES.items()}
    if shutil.which("kvrocks"):
        measured["Kvrocks, for comparison"] = stored.measure_kvrocks(plan)
    ratios = {}
    for title, rows in measured.items():
        ratios[title] = [row.ratio(0) + row.ratio(1) for row in rows]
        say(f"{title}: " + ", ".join(f"{ratio:.1f}" for ratio in ratios[title]))
    place(TOP / "docs/performance.md", "storage", paired(("Storage", *stored.COMMANDS), ratios))


PARTS: Mapping[str, Callable[[Plan], None]] = {
    "workloads": _workloads,
    "memory": _memory,
    "storage": _storage,
}


def main() -> int:
    """Run the command line. Each part is written as soon as it is measured."""
    parser = argparse.ArgumentParser("python -m benchmarks.manual", description=__doc__)
    parser.add_argument("--rounds", type=int, choices=range(1, 26), default=5, metavar="N", help="default: 5")
    parser.add_argument("--only", choices=PARTS, action="append", help="may be repeated; default: all")
    options = parser.parse_args()
    prepare_process()
    setup = f"Machine: {proc.machine()}. Programs: {versions()}. Rounds: {options.rounds}."
    for name in options.only or PARTS:
        PARTS[name](Plan(cpu_s=0.2, rounds=options.rounds))
    if not options.only:
        place(TOP / "docs/performance.md", "setup", setup)
    return 0


if __name__ == "__main__":
    sys.exit(main())
