"""A test that hangs ends, is named, and those after it run."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.tidy.source import ROOT

HANGS = """
import time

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
WAITS = """
@pytest.mark.ends_within(1)
def test_that_waits():
    time.sleep(1.2)
"""


@pytest.mark.parametrize("gives_way", [False, True])
def test_a_test_that_hangs_is_named_and_the_others_go_on(tmp_path: Path, gives_way: bool) -> None:
    path = tmp_path / "test_hanging.py"
    path.write_text(HANGS + WAITS * gives_way, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "-p", "tests.conftest", "-c", "pyproject.toml", "-n", "1"]
    variables = os.environ | {"LIMITS_IN_CPU_TIME": "1" * gives_way}
    ran = subprocess.run([*command, str(path)], cwd=ROOT, env=variables, capture_output=True, text=True)
    assert "crashed while running '::test_that_hangs'" in ran.stdout
    assert f"1 failed, {1 + gives_way} passed" in ran.stdout
    assert "in test_that_hangs" in ran.stderr, "the stacks"
