"""Measure a backup and its restore: their time and memory, and what a client notices meanwhile."""

import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from itertools import product

from benchmarks import proc
from benchmarks.fill import ELEMENT, VALUE_BYTES, Fill, value_of
from benchmarks.measure import Plan
from benchmarks.tables import Figures, markdown_table, rounded
from benchmarks.wire import Client
from trio_dynomite.testing.local import LocalCluster, LocalNode
from trio_dynomite.testing.sections import QUICK, overlaid

_ENGINES = {"memory": "Memory", "rocksdb": "RocksDB"}
_KEYS = (1_000_000, 10_000_000)
_COLUMNS = (
    "Backup, s",
    "The node grows by, MB",
    "Usual p99, ms",
    "p99 meanwhile",
    "Restore, s",
    "Its memory, MB",
)
_PAUSE_S = 0.001
_MB = 1 << 20


def measure(plan: Plan) -> Figures:
    """A row for each engine and size."""
    cases = [*product(_ENGINES, [round(keys * plan.scale) for keys in _KEYS])]
    with tempfile.TemporaryDirectory() as folder:
        paths = [f"{folder}/{at}" for at in range(len(cases))]
        made = [
            _back_up(*case, path, plan.seconds * plan.rounds) for case, path in zip(cases, paths, strict=True)
        ]
        rows = [
            [_ENGINES[engine], f"{keys:,}", *map(rounded, [*figures, *_restore(engine, path)])]
            for (engine, keys), path, figures in zip(cases, paths, made, strict=True)
        ]
    return {"backup": markdown_table([["Engine", "Keys", *_COLUMNS], *rows])}


def _single(engine: str) -> LocalCluster:
    own = {"storage": {"engine": engine}, "admin": {"token": "t" * 16}}
    return LocalCluster({"dc1": [1]}, overlaid(QUICK, own))


def _start(cluster: LocalCluster, *words: str) -> subprocess.Popen[bytes]:
    command, quiet = [sys.executable, "-m", "trio_dynomite", *words], subprocess.DEVNULL
    return subprocess.Popen([*command, str(cluster.directory / "cluster.toml")], stdout=quiet, stderr=quiet)


def _back_up(engine: str, keys: int, path: str, usual_s: float) -> list[float]:
    with _single(engine) as cluster:
        node = cluster["node1"]
        Fill(words=("SET", ELEMENT, value_of(VALUE_BYTES)), elements=keys).write(node.port)
        _start(cluster, "status").wait()  # the first request to the admin port is slow
        until_s = time.monotonic() + usual_s
        usual_p99_s, before = _watch(node, keys, lambda: time.monotonic() > until_s)
        began_s = time.monotonic()
        with _start(cluster, "backup", "--to", path) as backup:
            p99_s, most = _watch(node, keys, lambda: backup.poll() is not None)
        if backup.returncode:
            raise RuntimeError(f"the backup has failed:\n{node.log_text()}")
        return [time.monotonic() - began_s, max(most - before, 0) / _MB, usual_p99_s * 1000, p99_s * 1000]


def _restore(engine: str, path: str) -> list[float]:
    with _single(engine) as cluster:
        began_s = time.monotonic()
        with _start(cluster, "restore", "--cluster", "--from", path) as restore:
            _, status, usage = os.wait4(restore.pid, 0)
        if status:
            raise RuntimeError(f"the restore has ended with the status {status}")
        return [time.monotonic() - began_s, usage.ru_maxrss * 1024 / _MB]


def _watch(node: LocalNode, keys: int, is_over: Callable[[], bool]) -> tuple[float, int]:
    """Read and write random keys. Return the 99th percentile, and the node's largest memory."""
    times_s, most = [], 0
    with Client(node.port) as client:
        while not is_over():
            key, began_s = f"{random.randrange(keys):012}", time.monotonic()
            client.call(*(("GET", key) if len(times_s) % 2 else ("SET", key, "v" * VALUE_BYTES)))
            times_s.append(time.monotonic() - began_s)
            most = max(most, proc.resident_bytes(node.pid)) if len(times_s) % 20 == 1 else most
            time.sleep(_PAUSE_S)
    return sorted(times_s)[len(times_s) * 99 // 100], most
