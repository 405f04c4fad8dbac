"""Measure BullMQ and rq with their default keys, which have several primaries, and with one hash tag.

`python -m benchmarks.queues` prints the jobs a second, and what the nodes do for each job. It uses the
clients that `./test` installs.
"""

import argparse
import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

from benchmarks.proc import cpu_s
from benchmarks.spanning import PATIENT
from benchmarks.wire import Client
from trio_dynomite.testing.local import LocalCluster

_HERE = Path(__file__).parent
_PROGRAMS = {
    "BullMQ": ["node", "--input-type=module", "--eval", (_HERE / "jobs/bullmq.mjs").read_text()],
    "rq": [str(_HERE.parent / ".venv-clients/bin/python"), str(_HERE / "jobs/rq_jobs.py")],
}
_COUNTED = {
    "spanning_requests": "requests at the borrower",
    "spanning_trials": "trials",
    "keys_borrowed": "keys borrowed",
    "loan_waits": "waits for a recall",
}


def totals(cluster: LocalCluster) -> Counter[str]:
    """Return the counters of loans and the CPU microseconds, summed over all nodes."""
    found = Counter[str]()
    for node in cluster:
        with Client(node.port) as client:
            lines = [line.partition(":") for line in client.call("INFO", "everything").decode().splitlines()]
        found.update({name: int(value) for name, _, value in lines if name in _COUNTED})
        found["cpu"] += round(cpu_s(node.pid) * 1e6)
    return found


def measure(cluster: LocalCluster, program: str, jobs: int, workers: int, tag: str) -> dict[str, float]:
    """Run jobs. Return the totals for each job, and the jobs a second as `rate`."""
    producer, *_, consumer = cluster
    terms = {"PORTS": f"{producer.port} {consumer.port}", "JOBS": jobs, "WORKERS": workers, "TAGGED": tag}
    before = totals(cluster)
    seconds = subprocess.check_output(
        _PROGRAMS[program],
        cwd=_HERE.parent / "tests/integration/node",
        env=os.environ | {name: str(value) for name, value in terms.items()},
    )
    after = totals(cluster)
    return {name: (after[name] - before[name]) / jobs for name in after} | {"rate": jobs / float(seconds)}


def main(arguments: list[str]) -> None:
    """Print two lines for each program and number of workers."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=2, help="in each of three racks")
    parser.add_argument("--jobs", type=int, default=1000)
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 10], help="and as many producers")
    parser.add_argument("--programs", nargs="+", default=list(_PROGRAMS), choices=list(_PROGRAMS))
    options = parser.parse_args(arguments)
    with LocalCluster({"dc1": [options.nodes] * 3}, PATIENT) as cluster:
        for program in options.programs:
            for workers in options.workers:
                tagged, plain = (measure(cluster, program, options.jobs, workers, tag) for tag in ("yes", ""))
                counts = ", ".join([f"{plain[name]:.2f} {words}" for name, words in _COUNTED.items()])
                sys.stdout.write(
                    f"{program:6} {workers:3} workers: {tagged['rate']:5.0f} jobs/s with a hash tag,"
                    f" {plain['rate']:5.0f} without: {plain['rate'] / tagged['rate']:.2f}\n"
                    f"    a job: {tagged['cpu']:.0f} and {plain['cpu']:.0f} µs of all nodes' CPU; {counts}\n"
                )
                sys.stdout.flush()


if __name__ == "__main__":
    main(sys.argv[1:])
