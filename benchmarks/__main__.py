"""Measure workloads in detail and against their targets, or parts of the manual. This writes no file."""

import argparse
from pathlib import Path

from benchmarks import proc, real_work, versions
from benchmarks.measure import Plan
from benchmarks.running import PARTS, prepare, programs, say
from benchmarks.tables import aligned
from benchmarks.workloads import WORKLOADS, scaled
from trio_dynomite.model import ENGINES


def main(arguments: list[str] | None = None) -> None:
    """Run the command line."""
    names = [workload.name for workload in WORKLOADS]
    parser = argparse.ArgumentParser("python -m benchmarks", description=__doc__)
    parser.add_argument(
        "--only",
        nargs="+",
        choices=[*names, *PARTS],
        metavar="NAME",
        help=f"workloads: {', '.join(names)}; or parts: {', '.join(PARTS)}; default: setups, workloads",
    )
    parser.add_argument("--rounds", type=int, default=9, help="turns of each server; default 9")
    parser.add_argument("--seconds", type=float, default=0.5, help="the length of a turn; default 0.5")
    sized = ", ".join(workload.name for workload in scaled(1))
    parser.add_argument("--scale", type=float, default=1, help=f"multiplies the data of the parts, {sized}")
    parser.add_argument(
        "--beside", type=Path, metavar="CHECKOUT", help="compare workloads with another version"
    )
    parser.add_argument("--engine", choices=ENGINES, default="memory", help="for --beside; default memory")
    options = parser.parse_args(arguments)
    options.only = options.only or (names if options.beside else ["setups", *names])
    if options.beside and not any(options.beside.glob("trio_dynomite/native/*.so")):
        parser.error(f"{options.beside} has no compiled core: run `sh scripts/venv.sh` in that checkout")
    if options.beside and PARTS.keys() & options.only:
        parser.error("--beside compares only workloads, and no parts")
    if options.rounds < 1 or options.seconds <= 0 or options.scale < 0.1:
        parser.error("--rounds must be at least 1, --seconds above 0, and --scale at least 0.1")
    plan = Plan(seconds=options.seconds, rounds=options.rounds, scale=options.scale)
    prepare()
    print(f"{proc.machine()}\n{programs()}")
    workloads = {workload.name: workload for workload in (*WORKLOADS, *scaled(plan.scale))}
    for name in options.only:
        say(f"Measuring {name}")
        if name in PARTS:
            texts = list(PARTS[name](plan).values())
        elif options.beside:
            texts = [
                aligned(list(versions.rows(workloads[name], options.beside.resolve(), plan, options.engine)))
            ]
        else:
            texts = [aligned(real_work.cells(real_work.measure([workloads[name]], plan)))]
        print("", *texts, sep="\n\n", flush=True)


if __name__ == "__main__":
    main()
