"""A test that hangs ends, is named, and those after it run."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.tidy.source import ROOT

HANGS = """
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

@pytest.mark.ends_within(1)
@settings(deadline=None)
@given(st.integers())
def test_that_hangs(number):
    while number:
        pass

def test_after_it():
    pass
"""


@pytest.mark.thorough
def test_a_test_that_hangs_is_named_and_the_others_go_on(tmp_path: Path) -> None:
    path = tmp_path / "test_hanging.py"
    path.write_text(HANGS, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "-p", "tests.conftest", "-c", "pyproject.toml", "-n", "1"]
    ran = subprocess.run([*command, str(path)], cwd=ROOT, capture_output=True, text=True)
    assert "crashed while running '::test_that_hangs'" in ran.stdout
    assert "1 failed, 1 passed" in ran.stdout
    assert "in test_that_hangs" in ran.stderr, "the stacks"
