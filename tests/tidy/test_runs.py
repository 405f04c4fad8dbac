"""The runs of `./test` reach every test, and its journal tells what has failed and what was left out."""

import subprocess
import sys
from io import StringIO
from pathlib import Path

import pytest

from tests import journal, needs, released, runs
from tests.journal import BEGUN, FAILED, LEFT_OUT, PASSED, SKIPPED, Entry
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
    assert outcomes == {"passes": PASSED, "fails": FAILED, "thorough": LEFT_OUT, "crashes": BEGUN}
    assert entries["passes"].cpu_s >= 0.25


@pytest.mark.parametrize(
    ("later", "is_failed"),
    [
        ([("others", LEFT_OUT)], True),
        ([("others", BEGUN), ("others", SKIPPED)], True),
        ([("others, short", PASSED)], True),
        ([("sanitized", PASSED)], True),
        ([("others", PASSED), ("others", BEGUN)], True),
        ([("others", PASSED), ("others", BEGUN), ("others", BEGUN), ("others", SKIPPED)], True),
        ([("others", PASSED), ("others", BEGUN), ("others", SKIPPED)], False),
        ([("others, short", FAILED), ("chosen", BEGUN), ("chosen", PASSED)], False),
    ],
)
def test_failure_stays_until_a_pass_covers_it(later, is_failed):
    entries = [Entry(part, "a", outcome) for part, outcome in [("others", FAILED), *later]]

    assert bool(runs.still_failed(entries)) == is_failed


SOME, MOVED = "tests/test_some.py", "tests/test_moved.py"
PART = runs.Part("some", ["tests"], program=(sys.executable, "-B", *runs.CHOSEN.program[1:]))


@pytest.fixture
def again(tmp_path, monkeypatch):
    """In a project of its own, writes files and runs what has failed: gives what is left, and the output."""
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/journal.py").write_text(Path(journal.__file__).read_text())
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONPATH", raising=False)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(journal, "PATH", tmp_path / "build/journal.jsonl")
    monkeypatch.setitem(runs._BY_NAME, PART.name, PART)

    def run(files, what=runs.run_failed):
        for path, text in files.items():
            Path(path).write_text(text)
        with open("output", "w") as output:
            what(output)
        return {entry.test for entry in runs.still_failed(journal.read())}, Path("output").read_text()

    return run


@pytest.mark.parametrize(
    ("old", "file"),
    [("TestOld::test_a", SOME), ("test_old", SOME), ("test_a[old]", SOME), ("test_a", MOVED)],
)
def test_failed_test_that_is_gone_is_covered_by_its_file_or_part(old, file, again):
    Path("tests/test_other.py").write_text("def test_b(): pass")
    journal.write(
        *[Entry("some", test, FAILED) for test in (f"{SOME}::{old}", "tests/test_other.py::test_b")]
    )

    left, said = again({file: "def test_a(): assert False"})

    assert left == {f"{SOME}::{old}", f"{file}::test_a"}
    assert f"{SOME}::{old} has failed, and is gone" in said
    assert again({file: "def test_a(): pass"})[0] == set()


def test_chosen_test_without_a_file_is_reported_as_gone(again):
    journal.write(Entry("chosen", f"{SOME}::test_a", FAILED))

    left, said = again({})

    assert not left
    assert "is gone or cannot be imported: nothing runs for it" in said


@pytest.mark.parametrize(
    "fault", ["import nothing_such", "import os; os._exit(1)", "raise KeyboardInterrupt"]
)
def test_part_that_fails_before_any_test_runs_again_as_a_whole(fault, again):
    files = {"tests/conftest.py": fault, SOME: "def test_a(): assert False"}

    assert again(files, lambda output: runs.run_part(PART, output))[0] == {"some"}
    assert again({"tests/conftest.py": ""})[0] == {f"{SOME}::test_a"}


def test_skipped_test_is_told_and_mends_nothing(again):
    journal.write(Entry("some", f"{SOME}::test_a", FAILED))

    left, _ = again({SOME: "import pytest\ndef test_a(): pytest.skip('no memcached')"})

    assert left == {f"{SOME}::test_a"}
    assert runs.installed_and_skipped(journal.read())[1:] == ["     1  no memcached"]


def test_test_that_passed_in_another_part_is_not_told_as_unchecked():
    skipped = [Entry("simulations", f"{SOME}::{name}", SKIPPED, reason=name) for name in ("a", "b")]

    lines = runs.installed_and_skipped([Entry("others", f"{SOME}::a", PASSED), *skipped])

    assert lines == ["--- Skipped, and so not checked: 1", "     1  b"]


def test_run_ends_by_saying_whether_it_has_passed():
    entries = [
        Entry("some", test, PASSED) for test in ("some", SOME, f"{SOME}::a", f"{SOME}::b", f"{SOME}::b")
    ]
    passed, failed = runs.Result(runs.RUFF, 0, 0, 0), runs.Result(PART, 1, 0, 0)

    assert runs.verdict([passed, passed], entries) == "Passed: all 2 parts, with 2 tests."
    assert runs.verdict([passed, failed], entries).startswith("Failed: some.")


WAITS_FOR_THE_NEWS = """
import pathlib, time

def test_a():
    assert "this" == "that"

def test_b():
    for _ in range(1000):
        if "FAILED in some: tests/test_some.py::test_a" in pathlib.Path("output").read_text():
            return
        time.sleep(0.1)
    assert False
"""


def test_second_lane_shows_a_failure_while_its_part_still_runs(again, monkeypatch):
    monkeypatch.setattr(runs, "_LOOK_S", 0.05)
    later = StringIO()

    left, said = again({SOME: WAITS_FOR_THE_NEWS}, lambda output: runs.run_beside(PART, later, output))

    assert (left, later.getvalue()) == ({f"{SOME}::test_a"}, "")
    assert 'assert "this" == "that"' in said

    left, said = again({SOME: "def test_a(): pass"}, lambda output: runs.run_beside(PART, later, output))

    assert (left, said) == (set(), "")
    assert "1 passed" in later.getvalue()


def test_installation_is_told_once(again, tmp_path, monkeypatch):
    monkeypatch.setitem(needs._NEEDS, "tool", (str(tmp_path / "tool"), f"touch {tmp_path}/tool"))
    monkeypatch.setattr(needs.fcntl, "flock", lambda *_: None)  # a real installation may hold the lock

    assert needs._install("tool")
    assert needs._install("tool")

    assert len(journal.read()) == 1
    assert runs.installed_and_skipped(journal.read())[1:] == [f"tool: touch {tmp_path}/tool"]


def test_slowest_files_are_files():
    entries = [Entry("ruff", "ruff", PASSED), Entry("others", f"{SOME}::test_a", PASSED, 2.0)]

    assert runs.summary([], entries, 0)[2:] == [f"     2  {SOME}"]


def test_help_is_the_head_of_the_script(tmp_path):
    (tmp_path / "test").write_text((ROOT / "test").read_text())  # here it could install nothing
    said = subprocess.check_output(["sh", tmp_path / "test", "--help"], text=True).splitlines()

    assert said[0].split()[:2] == ["./test", "quick"]
    assert said[-1].endswith("(tests/needs.py).")


def test_shallow_clone_skips_released_code_but_fetches_it_or_fails_in_ci(tmp_path, monkeypatch):
    def git(*words):
        author = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        return subprocess.check_output(["git", *author, *words], cwd=origin, text=True).strip()

    origin = tmp_path / "origin"
    (origin / "trio_dynomite").mkdir(parents=True)
    git("init", "-q")
    for text in ("old", "new"):
        for file in ("trio_dynomite/__init__.py", "cluster.toml"):
            (origin / file).write_text(text)
        git("add", ".")
        git("commit", "-qm", text)
    git("clone", "-q", "--depth=1", origin.as_uri(), "../clone")
    monkeypatch.setattr(released, "_ROOT", tmp_path / "clone")
    monkeypatch.setattr(released, "_FOLDER", tmp_path / "released")
    old = git("rev-parse", "HEAD~")

    monkeypatch.setattr(needs, "is_in_ci", lambda: False)
    with pytest.raises(pytest.skip.Exception, match="git fetch --unshallow"):
        released.code_of(old)

    monkeypatch.setattr(needs, "is_in_ci", lambda: True)
    try:
        assert (released.code_of(old) / "cluster.toml").read_text() == "old"
        with pytest.raises(pytest.fail.Exception, match="is not in this clone"):
            released.code_of("0123abcd")
    except pytest.skip.Exception:
        pytest.fail("it skips in continuous integration")
