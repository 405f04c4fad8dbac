"""Measure real job libraries with 16 jobs at a time: on the queue setup, and on one Valkey that syncs."""

import os
import signal
import statistics
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from benchmarks import servers
from benchmarks.load import LoadError
from benchmarks.measure import Plan
from benchmarks.tables import Figures, markdown_table, rounded

_TOP = Path(__file__).parents[1]
_NODE_MODULES, _PYTHON = _TOP / "tests/integration/node/node_modules", _TOP / ".venv-clients/bin/python"
LIBRARIES = {"BullMQ": ("node", "bullmq_jobs.cjs"), "Celery": (str(_PYTHON), "celery_jobs.py")}
_INSTALL = "sh scripts/node.sh && VENV=.venv-clients sh scripts/venv.sh clients"
_TURNS = 15
"""A round is as long as so many turns of other loads, because a worker takes a while to start."""


def measure(plan: Plan) -> Figures:
    """A table with a row for each library."""
    if not (_NODE_MODULES.exists() and _PYTHON.exists()):
        raise LoadError(f"the job libraries are missing: {_INSTALL} installs them")
    rows, seconds = [["Jobs a second", "Queue setup", "One Valkey"]], _TURNS * plan.seconds
    for name, command in LIBRARIES.items():
        with (
            servers.setup("queue") as nodes,
            servers.valkey(is_synced=True) as (valkey,),
            _program(command, nodes[0].port) as ours,
            _program(command, valkey.port) as theirs,
        ):
            _warming, *rounds = [(ours(seconds), theirs(seconds)) for _ in range(1 + plan.rounds)]
        rows.append([name, *(rounded(statistics.median(rates)) for rates in zip(*rounds, strict=True))])
    return {"jobs": markdown_table(rows)}


@contextmanager
def _program(command: Sequence[str], port: int) -> Iterator[Callable[[float], float]]:
    """Start a program of `programs/`. The function runs jobs for some seconds, and returns their rate."""
    variables = {"PORT": str(port), "NODE_PATH": str(_NODE_MODULES), "C_FORCE_ROOT": "1"}
    with subprocess.Popen(
        command,
        cwd=_TOP / "benchmarks/programs",
        env=os.environ | variables,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        bufsize=0,
        process_group=0,
    ) as process:

        def rate(seconds: float) -> float:
            assert process.stdin is not None
            assert process.stdout is not None
            process.stdin.write(b"%f\n" % seconds)
            if not (words := process.stdout.readline().split()):
                raise LoadError(f"{command[-1]} has ended")
            return int(words[0]) / float(words[1])

        try:
            yield rate
        finally:
            os.killpg(process.pid, signal.SIGKILL)
