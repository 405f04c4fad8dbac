"""The runs of `./test` reach every test, and its journal tells what has failed and what was left out."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests import journal, needs, released, runs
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


@pytest.mark.parametrize(("value", "failed"), [(1, []), (0, ["tests/test_some.py::test_true[0]"])])
def test_all_cases_run_once_in_place_of_a_failed_one_that_is_gone(value, failed, tmp_path, monkeypatch):
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/journal.py").write_text(Path(journal.__file__).read_text())
    (tmp_path / "tests/test_some.py").write_text(
        f"import pytest\n@pytest.mark.parametrize('one', [{value}, 2])\ndef test_true(one): assert one"
    )
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(journal, "PATH", tmp_path / "build/journal.jsonl")
    journal.write(*[Entry("chosen", f"tests/test_some.py::test_true[{case}]", FAILED) for case in ("old", 2)])

    (part,) = runs.failed_parts(journal.read())
    with open(tmp_path / "output", "w") as output:
        assert runs.run_again(part, output).has_passed == (not failed)

    assert [entry.test for entry in runs.still_failed(journal.read())] == failed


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
