"""What both commands need: the parts to measure, checks before a run, and its description."""

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

import trio_dynomite
from benchmarks import (
    backups,
    datacenters,
    documents,
    elements,
    encryption,
    failover,
    jobs,
    large,
    large_writes,
    latency,
    recovery,
    scaling,
    search,
    servers,
    setups,
    sidecar,
    spanning,
    stored,
)
from benchmarks.measure import Plan
from benchmarks.tables import Figures

TOP = Path(__file__).parents[1]
PARTS: Mapping[str, Callable[[Plan], Figures]] = {
    "setups": setups.measure,
    "jobs": jobs.measure,
    "proxy": sidecar.measure,
    "tls": encryption.measure,
    "requests": latency.measure,
    "memory": elements.measure,
    "storage": stored.measure_cpu,
    "disk": stored.measure_space,
    "large": large.measure,
    "documents": documents.measure,
    "search": search.measure,
    "transactions": spanning.measure,
    "large-writes": large_writes.measure,
    "datacenters": datacenters.measure,
    "failover": failover.measure,
    "copy": recovery.measure_copy,
    "snapshot": recovery.measure_snapshot,
    "backup": backups.measure,
    "scaling": scaling.measure,
}
"""The measurements other than workloads."""


def say(text: str) -> None:
    """Print progress to standard error, apart from the results."""
    print(text, file=sys.stderr, flush=True)


def prepare() -> None:
    """Exit if a program is missing. Set up the environment of the servers, and stop them on SIGTERM."""
    for program, package in (("redis-server", "redis-server"), ("redis-benchmark", "redis-tools")):
        if shutil.which(program) is None:
            sys.exit(f"{program} not found: install Debian's {package}")
    if servers.installed("valkey-server") is None:
        sys.exit("Valkey not found: sh scripts/servers.sh installs it")
    # Without this, nodes compile the package at each start where the environment disables bytecode files.
    os.environ["PYTHONDONTWRITEBYTECODE"] = ""
    os.environ.setdefault("PYTHONPYCACHEPREFIX", str(Path(sys.prefix, "pycache")))
    os.environ["OPENBLAS_NUM_THREADS"] = "1"  # a node's scan of vectors is compared with one thread of NumPy
    # Exit through the context managers, which stop the servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))


def programs() -> str:
    """The versions of the measured programs."""
    commit = _output("git", "describe", "--always", "--dirty") if shutil.which("git") else ""
    valkey, redis = (
        _output(program, "--version").partition("v=")[2].partition(" ")[0]
        for program in (servers.valkey_program(), "redis-server")
    )
    ours = f"trio-dynomite {trio_dynomite.__version__} (commit {commit or 'unknown'})"
    return f"{ours}, Valkey {valkey} and redis-server {redis}"


def _output(*words: str) -> str:
    return subprocess.run(words, cwd=TOP, capture_output=True, text=True, check=False).stdout.strip()
