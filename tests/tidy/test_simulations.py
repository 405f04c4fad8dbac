"""Tests of behaviour use only the simulator's interface, so that they hold no design in place."""

import ast
from pathlib import Path

import pytest

FOLDER = Path(__file__).parent.parent / "sim"
INTERFACE = tuple(
    f"trio_dynomite.testing.{name}" for name in ("sim_cluster", "sim_client", "stories", "storms")
)
HELPERS = ("tests.caching", "tests.items", "tests.polls", "tests.several_keys")
INSIDE = {"coordinator", "engine", "front", "roster", "raw", "session", "monkeypatch", "MonkeyPatch", "mock"}


def reaches_inside(source):
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import | ast.ImportFrom):
            names = [f"{getattr(node, 'module', '')}.{one.name}".lstrip(".") for one in node.names]
            ours = [name for name in names if name.startswith(("trio_dynomite", "tests", "unittest"))]
            yield from [name for name in ours if not name.startswith((*INTERFACE, *HELPERS))]
        elif isinstance(node, ast.Attribute):
            is_own = isinstance(node.value, ast.Name) and node.value.id == "self"
            is_private = node.attr.startswith("_") and not node.attr.endswith("__") and not is_own
            yield from [node.attr] * (is_private or node.attr in INSIDE)
        elif isinstance(node, ast.arg) and node.arg == "monkeypatch":
            yield node.arg


def test_simulations_use_only_the_interface():
    """Those in `planted/` patch the code on purpose."""
    paths = [*FOLDER.glob("test_*.py"), FOLDER.parent / "items.py", FOLDER.parent / "several_keys.py"]
    found = {path.name: set(reaches_inside(path.read_text())) for path in paths}

    assert found
    assert not {name: uses for name, uses in found.items() if uses}


@pytest.mark.parametrize(
    "source",
    [
        "from trio_dynomite.model import Level",
        "from trio_dynomite.testing import simulation",
        "import tests.sim.test_moves",
        "cluster._simulation",
        "node.coordinator.store",
        "def test(monkeypatch): ...",
    ],
)
def test_use_of_internals_is_found(source):
    assert list(reaches_inside(source))
