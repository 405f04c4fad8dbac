"""Run redis-benchmark and parse its CSV output.

`pipelines.py` implements `Work` for loads that redis-benchmark cannot send.
"""

import subprocess
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import Protocol

from attrs import frozen

CONNECTIONS = 50
RANDOM = "__rand_int__"
"""Placeholder for a random number of twelve digits."""
_TIMEOUT_S = 120.0
_NUMBERS = 7  # rps and six latencies after the title, which is not escaped

Words = tuple[str, ...]
"""A command, possibly with placeholders."""


class LoadError(Exception):
    """The load failed, or the output of redis-benchmark is not its CSV."""


@frozen(kw_only=True)
class LoadResult:
    """Operations per second, and latency percentiles in milliseconds."""

    rps: float
    p50_ms: float
    p99_ms: float


Run = Callable[[int], LoadResult]
"""Runs a number of operations, in whole batches. Raises LoadError."""


class Work(Protocol):
    """A load that can be repeated."""

    @property
    def batch(self) -> int:
        """The number of operations in flight, over all connections."""
        ...

    def connected(self) -> AbstractContextManager[Run]:
        """Open the connections, so that their cost stays out of the measurement."""
        ...


@frozen(kw_only=True)
class Load:
    """A command that redis-benchmark repeats."""

    port: int
    words: Words
    in_flight: int
    random_keys: int
    """`RANDOM` stands for a number below this."""

    @property
    def batch(self) -> int:
        """The number of operations in flight."""
        return CONNECTIONS * self.in_flight

    def connected(self) -> AbstractContextManager[Run]:
        """Do nothing: redis-benchmark connects in each run."""
        return nullcontext(self.run)

    def argv(self, operations: int) -> list[str]:
        """The redis-benchmark command line for `operations`."""
        options = f"-p {self.port} -n {operations} -c {CONNECTIONS} -P {self.in_flight} -r {self.random_keys}"
        return ["redis-benchmark", *options.split(), "--csv", *self.words]

    def run(self, operations: int) -> LoadResult:
        """Run `operations`. Raises LoadError with the program's output, also after an error reply."""
        what, argv = f"{self.words[0]} to port {self.port}", self.argv(operations)
        try:
            done = subprocess.run(argv, capture_output=True, text=True, timeout=_TIMEOUT_S, check=False)
        except subprocess.TimeoutExpired as error:
            raise LoadError(f"{what}: did not end within {_TIMEOUT_S:g} s") from error
        if done.returncode != 0:
            raise LoadError(f"{what}: redis-benchmark failed: {(done.stderr or done.stdout)[-500:]}")
        return parse_csv(done.stdout)


def parse_csv(text: str) -> LoadResult:
    """Parse the output of `redis-benchmark --csv` for one command (Redis 7: eight columns).

    Numbers are read from the right, since the title is the unescaped command, with quotes and commas. Raises
    LoadError when no line contains them.
    """
    for line in text.splitlines():
        cells = [cell.strip('"') for cell in line.rsplit(",", _NUMBERS)]
        try:
            rps, _, _, p50, _, p99, _ = (float(cell) for cell in cells[1:])
        except ValueError:
            continue
        return LoadResult(rps=rps, p50_ms=p50, p99_ms=p99)
    raise LoadError(f"redis-benchmark printed no result; it must be of Redis 7 or newer: {text[-500:]!r}")


def summary(latencies_s: Sequence[float], operations: int, elapsed_s: float) -> LoadResult:
    """The result of `operations` in `elapsed_s`, from the latencies of the batches."""
    ordered = sorted(latencies_s)
    p50, p99 = (1000 * ordered[int(len(ordered) * part)] for part in (0.50, 0.99))
    return LoadResult(rps=operations / elapsed_s, p50_ms=p50, p99_ms=p99)
