"""Measure every figure of docs/performance.md and the README in one run, and write them at its end."""

import argparse
import datetime
import os
import re
import sys
import time
from collections.abc import Iterable, Mapping, Sequence
from importlib.util import find_spec
from pathlib import Path

from benchmarks import plot, proc, real_work
from benchmarks.measure import Plan
from benchmarks.running import PARTS, TOP, prepare, programs, say
from benchmarks.tables import Figures, markdown_table, paragraph
from benchmarks.workloads import WORKLOADS

TITLES = {
    "cache": "Cache with expiry times",
    "lru-full": "Full cache: each write evicts",
    "sessions": "Sessions in hashes",
    "leaderboard": "Leaderboards",
    "list-queue": "Job queue in lists",
    "streams": "Stream with a consumer group",
    "limiter-multi": "Rate limiter with MULTI",
    "limiter-lua": "Rate limiter in Lua",
}
"""The workloads of the manual."""
IN_README = ("cache", "sessions", "list-queue", "streams", "limiter-lua")
SERIES = ("One node / redis-server", "Three racks at DC_QUORUM / Valkey cluster")
TRIAL = Plan(seconds=0.02, rounds=1, scale=0.01)
TRIAL_WARNING = "**These figures are from a trial run, and mean nothing.** Run `python -m benchmarks.manual`."
Ratios = Mapping[str, Sequence[float]]
"""For each workload and each of `SERIES`, two ratios: with 1 and with 16 operations in flight."""
_GENERATED = re.compile(
    r"(<!-- ([\w-]+) begin: python -m benchmarks\.manual -->\n).*?(<!-- \2 end -->)", re.S
)


def filled(page: Path, figures: Figures) -> str:
    """The text of `page` with new generated parts. Raises ValueError unless it has exactly these parts."""
    text = page.read_text(encoding="utf-8")
    names = sorted(found[2] for found in _GENERATED.finditer(text))
    if names != sorted(figures):
        raise ValueError(f"{page} has the generated parts {names}, but needs {sorted(figures)}")
    return _GENERATED.sub(lambda found: f"{found[1]}{figures[found[2]]}\n{found[3]}", text)


def workloads_table(ratios: Ratios, names: Iterable[str]) -> str:
    """A table with two ratios in each cell."""
    rows = [["Workload", *SERIES]]
    for name in names:
        row = ratios[name]
        pairs = [f"{one:.1f} ({many:.1f})" for one, many in zip(row[::2], row[1::2], strict=True)]
        rows.append([TITLES[name], *pairs, *["not measured"] * (len(SERIES) - len(pairs))])
    return markdown_table(rows)


def pages(figures: Figures, ratios: Ratios, machine: str) -> dict[Path, str]:
    """The new text of the pages."""
    source = paragraph(f"Measured on {machine}.")
    readme = f"{workloads_table(ratios, IN_README)}\n\n{figures['answer']}\n\n{source}"
    parts = {
        TOP / "docs/performance.md": {**figures, "workloads": workloads_table(ratios, TITLES)},
        TOP / "README.md": {"workloads": readme},
    }
    return {page: filled(page, texts) for page, texts in parts.items()}


def _plot(ratios: Ratios) -> str:
    series = {
        name: {TITLES[workload]: row[2 * at + 1] for workload, row in ratios.items() if len(row) > 2 * at}
        for at, name in enumerate(SERIES)
    }
    return plot.bars(series, "CPU time over the other server's, in pipelines of 16")


def _setup(plan: Plan, machine: str) -> str:
    return paragraph(
        f"All figures are from one run on {datetime.date.today()}, on {machine}. The load average before it "
        f"was {os.getloadavg()[0]:.1f}. It measured {programs()}. Rates, latencies and CPU times are medians "
        f"of {plan.rounds} rounds."
    )


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser("python -m benchmarks.manual", description=__doc__)
    parser.add_argument("--trial", action="store_true", help="the smallest sizes; the pages get a warning")
    plan = TRIAL if parser.parse_args().trial else Plan()
    prepare()
    if find_spec("matplotlib") is None:
        sys.exit("matplotlib not found: sh scripts/venv.sh test figures installs it")
    _plot({"cache": [1.0] * 4})  # fail now, and not after the run
    began_s, machine = time.monotonic(), proc.machine()
    figures, ratios = {"setup": _setup(plan, machine)}, {name: [] for name in TITLES}
    say(figures["setup"])
    for number, name in enumerate([*PARTS, "workloads"], 1):
        say(f"\n[{number}/{len(PARTS) + 1}, {time.monotonic() - began_s:.0f} s] {name}")
        if name in PARTS:
            figures |= (found := PARTS[name](plan))
            say("\n".join(found.values()))
    for row in real_work.measure([workload for workload in WORKLOADS if workload.name in TITLES], plan):
        ratios[row.name].append(row.ratio)
        say(f"{row.name}, {row.cluster}, {row.in_flight} in flight: {row.ratio:.1f}")
    if plan is TRIAL:
        figures["answer"] = f"{TRIAL_WARNING}\n\n{figures['answer']}"
    files = {**pages(figures, ratios, machine), TOP / "docs/workloads.svg": _plot(ratios)}
    for path, text in files.items():
        path.write_text(text, encoding="utf-8")
    say(f"\nWrote {', '.join(path.name for path in files)} after {time.monotonic() - began_s:.0f} s")


if __name__ == "__main__":
    main()
