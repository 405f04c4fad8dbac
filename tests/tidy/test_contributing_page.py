"""The tests that `docs/contributing.md` shows as examples pass."""

import pytest

from tests.tidy.pages import blocks
from tests.tidy.source import ROOT
from trio_dynomite.testing.stories import checker  # noqa: F401 - `few_slots` needs all modules loaded


@pytest.mark.usefixtures("few_slots")
def test_example_tests_pass():
    defined = {}
    for source in blocks(ROOT / "docs/contributing.md", "python"):
        exec(source, defined)
    tests = [test for name, test in defined.items() if name.startswith("test_")]

    assert tests
    for test in tests:
        test()
