"""The runs of `./test`: their parts, the order of these, and the summary."""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from glob import glob
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from attrs import evolve, field, frozen

from tests import journal, needs
from tests.journal import FAILED, GONE, LEFT_OUT, PASSED, Entry

SHORTER = {
    "TIMES_EXAMPLES": "0.1",
    "FUZZ_RUNS": "100",
    "SIM_SEEDS": "20",
    "STORY_SEEDS": "4",
}
"""The sizes of the searches in the short run. Without these variables, they have the sizes of `all`."""

_PYTEST = ("-m", "pytest", "-p", "tests.journal")
_BY_FILE = ("--dist", "loadfile", "--no-loadscope-reorder")
"""One worker runs a file in its order, so tests that share a fixture meet it in the same state each time."""


@frozen
class Part:
    """One command of a run."""

    name: str
    tests: Sequence[str] = ()
    """The arguments by which pytest chooses them."""
    workers: int = 0
    sizes: Mapping[str, str] = field(factory=dict)
    """The variables that say how long its searches are."""
    installs: str = needs.EVERYTHING
    program: Sequence[str] = (sys.executable, *_PYTEST)
    niceness: int = 5
    """Parts that only compute leave the processors to real nodes first, which mostly wait."""

    @property
    def is_pytest(self) -> bool:
        return "pytest" in self.program

    def command(self) -> list[str]:
        workers = ["-n", str(self.workers), *_BY_FILE] if self.workers else []
        return [*self.program, *(["--part", self.name, *workers, *self.tests] if self.is_pytest else [])]


def _ignoring(*paths: str) -> list[str]:
    return [f"--ignore={path}" for path in paths]


_CAN_SANITIZE = os.environ.get("TRIO_DYNOMITE_NATIVE") != "0" and all(
    map(shutil.which, ("gcc", "python3-config"))
)
_SANITIZED = (
    "tests/conformance/test_native.py",
    "tests/properties/test_native_bodies.py",
    "tests/fuzz/test_collections.py",
    "tests/fuzz/test_clients_bytes.py",
    "tests/fuzz/test_peers_bytes.py",
    "tests/fuzz/test_long_frames.py",
    "tests/unit/storage/test_rocksdb_stored.py",
) * _CAN_SANITIZE
"""These tests run with a native core that gcc's sanitizers watch, and only so."""
_QUICK_ONES = "not slow and not thorough"
_CHAOS = "tests/integration/test_chaos.py"

RUFF = Part("ruff", program=("ruff", "check", "."))
MYPY = Part("mypy", program=("mypy",))
SANITIZED = Part(
    "sanitized",
    _SANITIZED,
    sizes={"FUZZ_RUNS": "1000"},
    program=("sh", "scripts/sanitized.sh", *_PYTEST, "-s"),
)
SIMULATIONS = Part("simulations", ["tests/sim"], workers=2)
# Other tests of storage, and of modules, make their stores without the core anyhow.
WITHOUT_CORE = Part(
    "without core",
    [
        *("tests/unit/coordinator", "tests/unit/cluster", "tests/unit/server"),
        *sorted(glob("tests/unit/storage/test_snapshot*.py")),
        *_ignoring("tests/unit/cluster/hints", "tests/unit/cluster/repair"),
        *_ignoring("tests/unit/coordinator/test_module_writes.py"),
    ],
    workers=2,
    program=("env", "TRIO_DYNOMITE_NATIVE=0", sys.executable, *_PYTEST),
)
INTEGRATION = Part("integration", ["tests/integration", *_ignoring(_CHAOS)], workers=3, niceness=0)
OTHERS = Part(
    "others",
    [
        "tests/conformance",
        "tests/properties",
        "tests/fuzz",
        "tests/unit",
        "tests/tidy",
        *_ignoring(*_SANITIZED),
    ],
    workers=3,
)
CHAOS = Part("chaos", [_CHAOS], workers=1, niceness=0)
QUICK = Part(
    "quick",
    [
        *("-m", _QUICK_ONES),
        "tests/sim/test_storms.py::test_every_promise_is_kept_in_short_storms",
        *("tests/sim/test_random_stories.py", "tests/unit"),
    ],
    workers=2,
    sizes={"SIM_SEEDS": "20", "STORY_SEEDS": "4"},
    niceness=0,
)
CHOSEN = Part("chosen", niceness=0)
PARTS = (RUFF, MYPY, SANITIZED, SIMULATIONS, WITHOUT_CORE, INTEGRATION, OTHERS, CHAOS, QUICK, CHOSEN)


def shortened(part: Part) -> Part:
    """The part as the short run has it."""
    marks = _QUICK_ONES if part is WITHOUT_CORE else "not thorough"
    name, tests = f"{part.name}, short", ["-m", marks, *part.tests]
    return evolve(part, name=name, tests=tests, sizes=SHORTER, installs=needs.SMALL_ONLY)


_BY_NAME = {part.name: part for part in (*PARTS, *map(shortened, PARTS))}


def still_failed(entries: Iterable[Entry]) -> list[Entry]:
    """The entries of the tests that failed when they last ran, in any part with the same core."""
    last = {(one.test, _BY_NAME[one.part].program): one for one in entries if one.outcome != LEFT_OUT}
    return [one for one in last.values() if one.outcome == FAILED]


def exists(entry: Entry) -> bool:
    """Whether a test still has its name. Otherwise, pytest would run none of the others either."""
    file, *names = entry.test.partition("[")[0].split("::")
    if not _BY_NAME[entry.part].is_pytest:
        return True
    return Path(file).exists() and (not names or f"def {names[-1]}(" in Path(file).read_text("utf-8"))


def failed_parts(entries: Iterable[Entry]) -> list[Part]:
    """The parts with just the tests that have `still_failed`."""
    parts, failed = _BY_NAME, dict[str, list[str]]()
    for entry in still_failed(entries):
        failed.setdefault(entry.part, []).append(entry.test)
    return [
        evolve(parts[name], tests=tests, workers=min(parts[name].workers, 1))
        for name, tests in failed.items()
    ]


@frozen
class Result:
    """How a part has ended."""

    part: Part
    has_passed: bool
    wall_s: float
    cpu_s: float


def run(part: Part, output: IO[str] = sys.stdout) -> Result:
    """Run a part. The caller's own variables win, so that any search can be made longer."""
    print(f"--- {part.name}", file=output, flush=True)
    command, began_s = ["nice", "-n", str(part.niceness), *part.command()], time.monotonic()
    variables = {needs.INSTALL: part.installs, **part.sizes, **os.environ}
    with subprocess.Popen(command, env=variables, stdout=output, stderr=subprocess.STDOUT) as process:
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if not part.is_pytest:
        journal.write(Entry(part.name, part.name, FAILED if status else PASSED))
    return Result(part, not status, time.monotonic() - began_s, usage.ru_utime + usage.ru_stime)


def gone_cases(part: Part) -> list[str]:
    """Those of a part's tests whose parameters no longer have that id."""
    cases = [test for test in part.tests if "[" in test]
    if not cases:
        return []
    functions = sorted({case.partition("[")[0] for case in cases})
    command = evolve(part, tests=["--collect-only", "-q", *functions], workers=0).command()
    listed = subprocess.run(command, env={**part.sizes, **os.environ}, capture_output=True, text=True)
    known = set(listed.stdout.splitlines())
    return [] if listed.returncode else [case for case in cases if case not in known]  # the run tells why


def run_again(part: Part, output: IO[str] = sys.stdout) -> Result:
    """Run a part of `failed_parts`. A case may only have a new id, so all cases replace one that is gone."""
    gone = gone_cases(part)
    tests = dict.fromkeys([test.partition("[")[0] if test in gone else test for test in part.tests])
    result = run(evolve(part, tests=[*tests]), output)
    journal.write(*[Entry(part.name, case, GONE) for case in gone])
    return result


def run_whole(is_short: bool) -> list[Result]:
    """Run all parts, in two lanes."""

    def lane(parts: Iterable[Part], output: IO[str] = sys.stdout) -> list[Result]:
        return [run(shortened(part) if is_short and part.is_pytest else part, output) for part in parts]

    computing = [MYPY, *[SANITIZED] * _CAN_SANITIZE, SIMULATIONS, WITHOUT_CORE]
    with TemporaryFile("a+", encoding="utf-8", errors="replace") as output, ThreadPoolExecutor() as pool:
        beside = pool.submit(lane, computing, output)
        results = lane([RUFF, INTEGRATION, OTHERS]) + beside.result()
        output.seek(0)
        shutil.copyfileobj(output, sys.stdout)
    return results + lane([CHAOS])  # it wants the machine for itself, and keeps it busy


def summary(results: Iterable[Result], entries: Iterable[Entry], wall_s: float) -> list[str]:
    """The lines that say where the time went."""
    files = Counter[str]()
    for entry in entries:
        files[entry.test.partition("::")[0]] += entry.cpu_s
    return [
        f"--- {wall_s / 60:.1f} minutes. Each part's minutes, and those of CPU time:",
        *[f"{one.wall_s / 60:6.1f} {one.cpu_s / 60:6.1f}  {one.part.name}" for one in results],
        "--- The ten slowest files, in seconds of CPU time with their child processes:",
        *[f"{used_s:6.0f}  {file}" for file, used_s in files.most_common(10)],
    ]


def left_out(entries: Sequence[Entry]) -> list[str]:
    """The lines that say what only `./test all` does."""
    ran = {entry.test for entry in entries if entry.outcome != LEFT_OUT}
    tests = {entry.test for entry in entries} - ran
    folders = Counter(sorted(test.split("/")[1] for test in tests))
    counts = [f"{count} in {folder}" for folder, count in folders.items()]
    return [
        "--- Left out, and run by ./test all:",
        f"{len(tests)} tests with the mark thorough: {', '.join(counts)}",
        f"among these, all that need {', '.join(needs.LARGE)}",
        "the second run of the tests with the mark slow, which is without the native core",
        f"longer searches than {' '.join(f'{name}={size}' for name, size in SHORTER.items())}",
    ]


def main(*words: str) -> int:
    """Do what the head of `./test` says, and return the exit code."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # else the second lane would go on with its next part
    began_s = time.monotonic()
    if words == ("failed",):
        results = [run_again(part) for part in failed_parts(filter(exists, still_failed(journal.read())))]
        if not results:
            print("No test failed when it last ran.")
    elif words in ((), ("all",), ("quick",)):
        # A shorter run may leave out what has failed in a longer one.
        earlier = [] if words == ("all",) else still_failed(journal.read())
        journal.PATH.unlink(missing_ok=True)
        journal.write(*earlier)
        results = [run(RUFF), run(QUICK)] if words == ("quick",) else run_whole(is_short=not words)
        entries = journal.read()[len(earlier) :]
        print(*summary(results, entries, time.monotonic() - began_s), sep="\n")
        if not words:
            print(*left_out(entries), sep="\n")
    elif words[0] in ("all", "quick", "failed"):
        sys.exit(f"./test {words[0]} takes no arguments. To give some to pytest: ./test PATH ARGUMENT...")
    else:
        os.environ[needs.INSTALL] = needs.EVERYTHING
        os.execv(sys.executable, evolve(CHOSEN, tests=words).command())
    if failed := [result.part.name for result in results if not result.has_passed]:
        print(f"Failed: {'; '.join(failed)}. After a mend, ./test failed runs these tests again.")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
