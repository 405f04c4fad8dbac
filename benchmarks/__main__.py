"""The command line of `python -m benchmarks`: start the servers, measure, and write the tables."""

import argparse
import contextlib
import datetime
import itertools
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import trio_dynomite
from benchmarks import (
    cache,
    elements,
    heap,
    hostile,
    idle,
    large,
    memcached,
    proc,
    real_work,
    recovery,
    report,
    servers,
    stored,
    tls,
)
from benchmarks.filler import Filler
from benchmarks.load import LoadError
from benchmarks.measure import Plan, Row, measure
from benchmarks.scenarios import JUDGED, ONE_NODE, Part, Scenario, select
from benchmarks.servers import StartError
from benchmarks.slots import primary_tag
from benchmarks.wire import ReplyError
from benchmarks.workloads import WORKLOADS, scaled
from trio_dynomite.errors import DynomiteError
from trio_dynomite.native import why_missing

MEMORY = "memory"
PAUSES = "pauses"
ELEMENTS = "elements"
RECOVERY = "recovery"
MEMCACHED = "memcached"
STORED = "stored"
STRING = "string-bytes"
IDLE = "idle"
TLS = "tls"
HOSTILE = "hostile"
WORK = "workloads"
LARGE = "large"
HELD = (
    *(WORK, *cache.MEASURES, MEMORY, PAUSES, LARGE, ELEMENTS, STRING),
    *(IDLE, RECOVERY, MEMCACHED, STORED, TLS, HOSTILE),
)
"""The parts that are not scenarios."""
PARTS = (JUDGED, *(part.value for part in Part), *HELD)
_NAMES = (*HELD, *[workload.name for workload in WORKLOADS])
"""What `--only` takes beside scenarios."""
QUICK_KEYS = 100_000
"""The number of keys for recovery with `--quick`."""


def parser() -> argparse.ArgumentParser:
    """The command-line options."""
    options = argparse.ArgumentParser("python -m benchmarks", description=__doc__)
    options.add_argument("--quick", action="store_true", help="short runs, fewer keys to recover")
    options.add_argument("--rounds", type=int, default=9, help="rounds per scenario (default 9)")
    sized = ", ".join([*[one.name for one in scaled(1)], *cache.MEASURES, LARGE, ELEMENTS])
    options.add_argument("--scale", type=float, default=1.0, help=f"multiplies the data of {sized}")
    parts = ", ".join(PARTS)
    options.add_argument(
        "--only", metavar="NAME", help=f"a workload, scenarios whose name contains NAME, or one part: {parts}"
    )
    options.add_argument("--list", action="store_true", help="print the names that --only takes and stop")
    options.add_argument("--output", type=Path, metavar="FILE", help="also write the tables as Markdown")
    options.add_argument("--json", action="store_true", help="print JSON instead of the tables")
    return options


def say(text: str) -> None:
    """Print progress to standard error, apart from the results."""
    print(text, file=sys.stderr, flush=True)


def measure_rows(scenarios: Sequence[Scenario], plan: Plan) -> Iterator[Row]:
    """Measure the scenarios of one group, on servers started for them."""
    shape = scenarios[0].shape
    with contextlib.ExitStack() as stack:
        nodes = stack.enter_context(servers.cluster(shape))
        if shape.over is None:
            baseline = stack.enter_context(servers.redis())
        else:
            baseline, *_ = stack.enter_context(servers.cluster(shape.over))
        valkeys = []
        if shape.over is None and any(scenario.limits for scenario in scenarios):
            valkeys = stack.enter_context(servers.valkeys(shape))
        # A single node is the primary of every tag.
        tag = primary_tag(nodes[0].port) if len(nodes) > 1 else "t0"
        filler = Filler()
        for scenario in scenarios:
            peers = valkeys if scenario.limits else []
            row = measure(scenario, baseline, nodes, peers, tag, plan, filler)
            say(f"{scenario.name}: {report.ratios(row)}")
            yield row


def measure_heap(crowd: heap.Crowd) -> heap.Heap:
    """Measure memory and pauses on empty servers."""
    with servers.redis() as redis, servers.cluster(ONE_NODE) as nodes:
        return heap.measure(redis, nodes[0], crowd)


def measure_element(layout: elements.Layout) -> elements.Element:
    """Measure the memory of an element on empty servers."""
    with servers.redis() as redis, servers.cluster(ONE_NODE) as nodes:
        element = elements.measure(layout, redis, nodes[0])
    say(f"{element.element}, {element.held}: {element.our_bytes:.0f} bytes, {element.ratio:.2f}")
    return element


def versions() -> str:
    """The versions of the measured programs."""
    redis = _output("redis-server", "--version")
    number = next((word[2:] for word in redis.split() if word.startswith("v=")), redis)
    commit = _output("git", "describe", "--always", "--dirty") if shutil.which("git") else ""
    valkey = (
        _output(str(servers.installed("valkey-server")), "--version").partition("v=")[2].partition(" ")[0]
    )
    core = "without" if why_missing() else "with"
    ours = f"trio-dynomite {trio_dynomite.__version__} {commit}".strip()
    return f"{ours} {core} its native core, redis-server {number}, Valkey {valkey}"


def _output(*words: str) -> str:
    return subprocess.run(words, capture_output=True, text=True, check=False).stdout.strip()


def run(options: argparse.Namespace) -> report.Results:
    """Measure everything that the options select. Failures are recorded, and do not stop the rest."""
    plan = Plan(cpu_s=0.2 if options.quick else 0.5, rounds=options.rounds)
    results = report.Results(
        machine=proc.machine(),
        versions=versions(),
        date=datetime.datetime.now(datetime.UTC).date().isoformat(),
        plan=f"{plan.rounds} rounds in which each server works for {plan.cpu_s:g} s, 50 connections",
    )
    scenarios = [] if options.only in _NAMES else select(options.only)
    measure_workloads(options.only, options.scale, plan, results)
    measure_scaled(options.only, options.scale, results)
    for (part, shape, keys), group in itertools.groupby(scenarios, key=lambda each: each.group):
        with noted(f"{part.value}, {shape.name}, {keys.value}", results.failures):
            results.rows.extend(measure_rows(list(group), plan))
    for part, crowd in ((MEMORY, heap.STRINGS), (PAUSES, heap.HASHES)):
        if options.only in (None, part):
            with noted(part, results.failures):
                results.heaps.append(measure_heap(crowd))
    for layout in _layouts(options.only):
        with noted(f"{ELEMENTS}: {layout.element}", results.failures):
            results.elements.append(measure_element(elements.scaled(layout, options.scale)))
    if options.only in (None, JUDGED, IDLE):
        with noted(IDLE, results.failures):
            results.idle.extend(idle.idle_cpu())
    for part_of in (
        recovery.measure(QUICK_KEYS if options.quick else heap.KEYS)
        if options.only in (None, RECOVERY)
        else ()
    ):
        with noted(RECOVERY, results.failures):
            found = part_of()
            results.recovery.extend(found)
            say("; ".join(f"{each.what}: {each.value:.4g} {each.unit}" for each in found))
    if options.only in (None, MEMCACHED):
        with noted(MEMCACHED, results.failures):
            results.memcached.extend(measure_memcached(plan))
    if options.only in (None, STORED):
        with noted(STORED, results.failures):
            results.stored.extend(measure_stored(plan))
    if options.only in (None, TLS):
        with noted(TLS, results.failures):
            results.secured.extend(measure_tls(1.0 if options.quick else 2.0, options.rounds))
    if options.only in (None, HOSTILE):
        with noted(HOSTILE, results.failures):
            results.hostile.extend(measure_hostile(1.0 if options.quick else 2.0, options.rounds))
    return results


def _layouts(only: str | None) -> tuple[elements.Layout, ...]:
    if only in (JUDGED, STRING):
        return (elements.STRING,)
    return elements.LAYOUTS if only in (None, ELEMENTS) else ()


def measure_workloads(only: str | None, scale: float, plan: Plan, results: report.Results) -> None:
    """Measure the selected workloads, and print each row."""
    for workload in {one.name: one for one in (*WORKLOADS, *scaled(scale))}.values():
        if only in (None, JUDGED, WORK, workload.name):
            with noted(workload.name, results.failures):
                for row in real_work.measure(workload, plan):
                    results.worked.append(row)
                    say(" ".join(real_work.cells([row])[1]))


def measure_scaled(only: str | None, scale: float, results: report.Results) -> None:
    """Measure the selected parts whose data `--scale` multiplies."""
    for name, figures in cache.MEASURES.items():
        if only in (None, name):
            with noted(name, results.failures):
                results.cached.extend(cache.measure(figures, scale))
    for kind in large.KINDS if only in (None, LARGE) else ():
        with noted(f"{LARGE}: {kind.name}", results.failures):
            results.pauses.extend(large.measure(kind, int(large.ELEMENTS * scale)))


def measure_stored(plan: Plan) -> Iterator[stored.Stored]:
    """Measure storage on Redis, and print each row."""
    for row in stored.measure(plan):
        say(" ".join(stored.cells([row])[1]))
        yield row


def measure_tls(window_s: float, rounds: int) -> Iterator[tls.Secured]:
    """Measure the cost of TLS, and print each row."""
    for row in tls.measure(window_s, rounds):
        say(" ".join(tls.cells([row])[1]))
        yield row


def measure_hostile(window_s: float, rounds: int) -> Iterator[hostile.Hostile]:
    """Measure a client beside hostile ones, and print each row."""
    for row in hostile.measure(window_s, rounds):
        say(" ".join(hostile.cells([row])[1]))
        yield row


def measure_memcached(plan: Plan) -> Iterator[memcached.Measured]:
    """Measure memcached's protocol, and print each row."""
    for row in memcached.measure(plan):
        say(" ".join(memcached.cells([row])[1]))
        yield row


@contextlib.contextmanager
def noted(what: str, failures: list[str]) -> Iterator[None]:
    """Record a failure of a server or of the load in `failures`, and continue."""
    try:
        yield
    except (StartError, LoadError, ReplyError, DynomiteError, OSError, ValueError) as error:
        failures.append("\n".join([f"{what}: {error}", *getattr(error, "__notes__", ())]))
        say(failures[-1])


def complaint(options: argparse.Namespace) -> str | None:
    """Why the options cannot be used, or None."""
    if options.rounds < 1:
        return "--rounds must be at least 1"
    if options.scale < 0.1:
        return "--scale must be at least 0.1"
    if options.only not in (None, *_NAMES) and not select(options.only):
        return f"no scenario matches {options.only!r}; --list prints their names"
    needed = {
        "redis-server": "redis-server",
        "redis-benchmark": "redis-tools",
        **({"memcached": "memcached"} if options.only in (None, MEMCACHED) else {}),
    }
    missing = [tool for tool in needed if shutil.which(tool) is None]
    if missing:
        packages = " and ".join([needed[tool] for tool in missing])
        return f"{' and '.join(missing)} not found: install Debian's {packages}"
    if servers.installed("valkey-server") is None:
        return "Valkey not found: sh scripts/servers.sh installs it"
    return None


def prepare_process() -> None:
    """Set up the environment of the servers, and stop them on SIGTERM."""
    # Without this, nodes compile the package at each start where the environment disables bytecode files.
    os.environ.update(PYTHONDONTWRITEBYTECODE="", PYTHONPYCACHEPREFIX=str(Path(sys.prefix, "pycache")))
    # Exit through the context managers, which stop the servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))


def main(arguments: list[str] | None = None) -> int:
    """Run the command line. Returns 0 on success, 1 after failures, 2 for wrong usage."""
    options = parser().parse_args(arguments)
    if options.list:
        others = () if options.only else _NAMES
        print("\n".join([*(scenario.name for scenario in select(options.only)), *others]))
        return 0
    if problem := complaint(options):
        say(problem)
        return 2
    prepare_process()
    results = run(options)
    print(report.as_json(results) if options.json else report.terminal(results))
    if options.output is not None:
        options.output.write_text(report.markdown(results), encoding="utf-8")
    return 1 if results.failures else 0


if __name__ == "__main__":
    sys.exit(main())
