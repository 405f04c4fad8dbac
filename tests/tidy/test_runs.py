"""The runs of `./test` reach every test, and its journal tells what has failed and what was left out."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests import journal, runs
from tests.journal import FAILED, LEFT_OUT, PASSED, Entry
from tests.tidy.source import ROOT

TESTS = """
import os, subprocess, sys, pytest

def test_passes():
    subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 0.3: pass"])

def test_fails():
    assert False

@pytest.mark.thorough
def test_thorough():
    pass

def test_crashes():
    os._exit(1)
"""


def test_every_file_of_tests_is_in_a_part():
    def has(part, file):
        ignored = [word.removeprefix("--ignore=") for word in part.tests if word.startswith("--ignore=")]
        return file.startswith(tuple(part.tests)) and not file.startswith(tuple(ignored))

    parts = [runs.SANITIZED, runs.SIMULATIONS, runs.INTEGRATION, runs.OTHERS, runs.CHAOS]
    files = [str(path.relative_to(ROOT)) for path in (ROOT / "tests").rglob("test_*.py")]

    assert files
    assert [file for file in files if sum([has(part, file) for part in parts]) != 1] == []


def test_journal_has_each_outcome_and_the_time_of_child_processes(tmp_path, monkeypatch):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/journal.py").write_text(Path(journal.__file__).read_text())
    (tmp_path / "tests/test_some.py").write_text(TESTS)
    options = ["-p", "tests.journal", "--part", "some", "-n", "1", "-m", "not thorough"]
    subprocess.run([sys.executable, "-m", "pytest", *options], cwd=tmp_path, capture_output=True, check=False)
    monkeypatch.setattr(journal, "PATH", tmp_path / "build/journal.jsonl")

    entries = {entry.test.partition("::test_")[2]: entry for entry in journal.read() if "::" in entry.test}

    outcomes = {name: entry.outcome for name, entry in entries.items()}
    assert outcomes == {"passes": PASSED, "fails": FAILED, "thorough": LEFT_OUT, "crashes": FAILED}
    assert entries["passes"].cpu_s >= 0.25


def test_renamed_or_deleted_test_is_not_run_again(monkeypatch):
    monkeypatch.chdir(ROOT)
    here = "tests/tidy/test_runs.py"
    tests = [here, f"{here}::test_every_file_of_tests_is_in_a_part[1]", f"{here}::test_gone", "tests/gone.py"]

    assert [runs.exists(Entry("others", test, FAILED)) for test in tests] == [True, True, False, False]


@pytest.mark.parametrize(
    ("later", "failed"),
    [
        ([], {"others": ["a"], "without core": ["a"]}),
        ([Entry("others", "a", LEFT_OUT)], {"others": ["a"], "without core": ["a"]}),
        ([Entry("others, short", "a", FAILED)], {"others, short": ["a"], "without core": ["a"]}),
        ([Entry("chosen", "a", PASSED)], {"without core": ["a"]}),
        ([Entry("without core", "a", PASSED), Entry("others", "a", PASSED)], {}),
    ],
)
def test_failed_test_runs_again_until_it_has_passed_with_the_same_core(later, failed):
    entries = [Entry("others", "a", FAILED), Entry("others", "b", PASSED), Entry("without core", "a", FAILED)]

    assert {part.name: part.tests for part in runs.failed_parts(entries + later)} == failed
