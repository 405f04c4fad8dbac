"""The runs of `./test`: their parts, the order of these, and the summary.

Nothing that has failed is forgotten until a run that covers it has passed. What cannot be found again by its
id is covered by its file, and what has no file by its whole part. Chosen tests have no such part, and are
reported as gone.
"""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from io import StringIO
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

import pytest
from attrs import evolve, field, frozen

from tests import journal, needs
from tests.journal import BEGUN, FAILED, INSTALLED, LEFT_OUT, PASSED, SKIPPED, Entry

SHORTER = {
    "TIMES_EXAMPLES": "0.1",
    "FUZZ_RUNS": "100",
    "SIM_SEEDS": "20",
    "STORY_SEEDS": "4",
}
"""The sizes of the searches in the short run. Without these variables, they have the sizes of `all`."""

_LOOK_S = 1.0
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


_CAN_SANITIZE = all(map(shutil.which, ("gcc", "python3.14-config")))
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
PARTS = (RUFF, MYPY, SANITIZED, SIMULATIONS, INTEGRATION, OTHERS, CHAOS, QUICK, CHOSEN)


def shortened(part: Part) -> Part:
    """The part as the short run has it."""
    name, tests = f"{part.name}, short", ["-m", "not thorough", *part.tests]
    return evolve(part, name=name, tests=tests, sizes=SHORTER, installs=needs.SMALL_ONLY)


_BY_NAME = {part.name: part for part in (*PARTS, *map(shortened, PARTS))}


def covers(part: Part, other: Part) -> bool:
    """Whether `part` runs a test with the core of `other`, and with searches that are no shorter."""
    is_as_long = part.sizes.items() <= other.sizes.items() or other.name == shortened(part).name
    return part.program == other.program and is_as_long


def still_failed(entries: Sequence[Entry]) -> list[Entry]:
    """The failures that no pass has covered since. What has begun and never ended has failed."""
    failed = dict[str, dict[str, Entry]]()
    unended = dict[tuple[str, str], int]()
    cut_short = set[int]()
    for at, entry in enumerate(entries):
        if entry.outcome == BEGUN:
            unended[entry.part, entry.test] = at
            cut_short.add(at)
        elif entry.outcome != LEFT_OUT:
            cut_short.discard(unended.pop((entry.part, entry.test), -1))
    for at, entry in enumerate(entries):
        of_parts = failed.setdefault(entry.test, {})
        if entry.outcome == FAILED or at in cut_short:
            of_parts[entry.part] = entry._replace(outcome=FAILED)
        elif entry.outcome == PASSED:
            for name in [name for name in of_parts if covers(_BY_NAME[entry.part], _BY_NAME[name])]:
                del of_parts[name]
    return [entry for of_parts in failed.values() for entry in of_parts.values()]


@frozen
class Result:
    """How a part has ended."""

    part: Part
    exit_code: int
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
    return Result(part, process.returncode, time.monotonic() - began_s, usage.ru_utime + usage.ru_stime)


def run_part(part: Part, output: IO[str] = sys.stdout) -> Result:
    """Run all of a part. It has failed as a whole, unless it passes or its failed tests explain the end."""
    journal.write(Entry(part.name, part.name, FAILED))  # an interrupt leaves no time for it
    before = len(journal.read())
    result = run(part, output)
    has_failed_tests = still_failed([one for one in journal.read()[before:] if one.part == part.name])
    if not result.exit_code or (result.exit_code == pytest.ExitCode.TESTS_FAILED and has_failed_tests):
        journal.write(*[Entry(part.name, one.name, PASSED) for one in (part, shortened(part))])
    return result


def cover(part: Part, failed: Sequence[str]) -> dict[str, str | None]:
    """What to run for each failure: itself, else its file, else (None) the whole part."""
    paths = {test: test.partition("::")[0] for test in failed}
    there = sorted({path for path in paths.values() if path != part.name and Path(path).exists()})
    if not there:
        return dict.fromkeys(failed)
    command = evolve(part, tests=["--collect-only", "-q", *there], workers=0).command()
    listed = subprocess.run(command, env={**part.sizes, **os.environ}, capture_output=True, text=True)
    known = set(listed.stdout.splitlines())
    # After any other exit, the run tells what is wrong.
    if listed.returncode in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        there = [path for path in there if any([test.startswith(path) for test in known])]
    return {test: test if test in known else path if path in there else None for test, path in paths.items()}


def run_again(part: Part, failed: Sequence[str], output: IO[str] = sys.stdout) -> list[Result]:
    """Run what covers the failures of a part."""
    covering, results = cover(part, failed), list[Result]()
    for test, by in covering.items():
        if by != test and test != part.name:
            instead = by or ("nothing" if part is CHOSEN else f"all of the part {part.name}")
            print(
                f"{test} has failed, and is gone or cannot be imported: {instead} runs for it.", file=output
            )

    def settle(tests: Iterable[str]) -> None:
        """What has no entry of its own in the last run has passed if all of that run has."""
        if not results or not results[-1].exit_code:
            journal.write(*[Entry(part.name, test, PASSED) for test in tests])

    if homeless := [test for test, by in covering.items() if by is None]:
        results += [] if part is CHOSEN else [run_part(part, output)]
        settle(homeless)
    if found := {by for by in covering.values() if by}:
        tests = sorted(by for by in found if "::" not in by or by.partition("::")[0] not in found)
        # A file may have thorough tests, and one that cannot be imported must not stop the others.
        tests.append("--continue-on-collection-errors")
        again = evolve(part, tests=tests, workers=min(part.workers, 1), installs=needs.EVERYTHING)
        results.append(run(again, output))
        settle([test for test, by in covering.items() if by and "::" not in by])
    return results


def run_failed(output: IO[str] = sys.stdout) -> list[Result]:
    """Run again all that has `still_failed`, unless an earlier part has covered it meanwhile."""
    results = list[Result]()
    for part in _BY_NAME.values():
        if failed := [one.test for one in still_failed(journal.read()) if one.part == part.name]:
            results += run_again(part, failed, output)
    return results


def run_chosen(words: Sequence[str]) -> int:
    """Run pytest on the terminal. If it does not get through its tests, the given paths have failed."""
    signal.signal(signal.SIGINT, lambda *_: None)  # it is for pytest, or its debugger
    variables = {**os.environ, needs.INSTALL: needs.EVERYTHING}
    code = subprocess.call(evolve(CHOSEN, tests=words).command(), env=variables)
    if code not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED):
        paths = [os.path.relpath(word.partition("::")[0]) for word in words if word.partition("::")[0]]
        paths = [path for path in paths if path.split("/")[0] == "tests" and Path(path).exists()]
        journal.write(*[Entry(CHOSEN.name, path, FAILED) for path in paths])
    return code


def run_beside(part: Part, later: IO[str], terminal: IO[str] = sys.stdout) -> Result:
    """Run a part while another one has the terminal. Only its failures appear there: each test at once, and
    the part's output when it has ended. The output of a part that passes goes to `later`."""
    journal.write()
    news, has_ended = journal.following(journal.PATH.stat().st_size), False
    with TemporaryFile("a+", encoding="utf-8", errors="replace") as output, ThreadPoolExecutor() as pool:
        running = pool.submit(run_part, part, output)
        while not has_ended:
            has_ended = bool(wait([running], _LOOK_S).done)
            for one in next(news):
                if one.part == part.name != one.test and one.outcome == FAILED:
                    print(f"\nFAILED in {part.name}: {one.test}", file=terminal, flush=True)
        result = running.result()
        output.seek(0)
        if result.exit_code:
            print(f"\n{output.read()}--- end of {part.name}", file=terminal, flush=True)
        else:
            later.write(output.read())
    return result


def run_whole(is_short: bool) -> list[Result]:
    """Run all parts, in two lanes."""

    def sized(*parts: Part) -> list[Part]:
        return [shortened(one) if is_short and one.is_pytest else one for one in parts]

    computing, later = sized(MYPY, *[SANITIZED] * _CAN_SANITIZE, SIMULATIONS), StringIO()
    with ThreadPoolExecutor() as pool:
        beside = pool.submit(lambda: [run_beside(one, later) for one in computing])
        results = [*map(run_part, sized(RUFF, INTEGRATION, OTHERS)), *beside.result()]
    print(later.getvalue(), end="", flush=True)
    return [*results, *map(run_part, sized(CHAOS))]  # it wants the machine for itself, and keeps it busy


def summary(results: Iterable[Result], entries: Iterable[Entry], wall_s: float) -> list[str]:
    """The lines that say where the time went."""
    files = Counter[str]()
    for entry in entries:
        if entry.cpu_s:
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
        f"{len(tests)} thorough tests, and further cases of sampled ones: {', '.join(counts)}",
        f"among these, all that need {', '.join(needs.LARGE)}",
        f"longer searches than {' '.join(f'{name}={size}' for name, size in SHORTER.items())}",
    ]


def installed_and_skipped(entries: Sequence[Entry]) -> list[str]:
    """The lines that say what tests have installed, and why some were skipped and passed in no part."""
    installed = dict.fromkeys([one.test for one in entries if one.outcome == INSTALLED])
    passed = {one.test for one in entries if one.outcome == PASSED}
    skipped = {one.test: one.reason for one in entries if one.outcome == SKIPPED and one.test not in passed}
    lines = ["--- Installed for tests:", *installed] if installed else []
    if skipped:
        lines.append(f"--- Skipped, and so not checked: {len(skipped)}")
        lines += [f"{count:6}  {reason}" for reason, count in Counter(skipped.values()).most_common()]
    return lines


def verdict(results: Sequence[Result], entries: Iterable[Entry]) -> str:
    """The line that says whether a run has passed."""
    if failed := dict.fromkeys([result.part.name for result in results if result.exit_code]):
        return f"Failed: {'; '.join(failed)}. After a mend, ./test failed runs these tests again."
    passed = {one.test for one in entries if one.outcome == PASSED and "::" in one.test}
    return f"Passed: all {len(results)} parts, with {len(passed):,} tests."


def main(*words: str) -> int:
    """Do what the head of `./test` says, and return the exit code."""
    if words and words[0] not in ("all", "quick", "failed"):
        before = len(journal.read())
        code = run_chosen(words)
        for line in installed_and_skipped(journal.read()[before:]):
            print(line)
        return code
    if words[1:]:
        sys.exit(f"./test {words[0]} takes no arguments. To give some to pytest: ./test PATH ARGUMENT...")
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # else the second lane would go on with its next part
    began_s, earlier = time.monotonic(), still_failed(journal.read())
    journal.PATH.unlink(missing_ok=True)
    journal.write(*earlier)
    if words == ("failed",):
        results = run_failed()
    else:
        results = [run_part(RUFF), run_part(QUICK)] if words == ("quick",) else run_whole(is_short=not words)
    entries = journal.read()[len(earlier) :]
    lines = [] if words == ("failed",) else summary(results, entries, time.monotonic() - began_s)
    lines += [*([] if words else left_out(entries)), *installed_and_skipped(entries)]
    failed = any([result.exit_code for result in results])
    if failed or words != ("failed",):
        lines.append(verdict(results, entries))
    unmended = [one.test for one in still_failed(journal.read())] if words == ("failed",) else []
    if unmended:
        lines += ["--- Not passed since they failed:", *unmended]
    elif words == ("failed",) and not failed:
        lines.append("No failure is left.")
    print(*lines, sep="\n")
    return int(bool(failed or unmended))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
