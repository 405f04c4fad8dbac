"""The house rules that a machine can check: lengths, docstrings, who starts tasks.

What breaks a rule today stands in a list with its reason. The lists are exact, so that they can only shrink.
"""

import ast
import re

import pytest

from tests.tidy.source import PACKAGE, ROOT, modules, sample

FUNCTION_LINES_MAX = 60

NURSERIES = [
    "admin.serving:serve",
    "admin.task:AdminTask.run",
    "cli.launch.child:Child._run_process",
    "cli.launch.foreground:run",
    "cli.launch.supervisor:Supervisor.run",
    "cli.launch.supervisor:Supervisor.run",
    "cli.migration.nursery:open_nursery",
    "client.on_trio:Dynomite.__aenter__",
    "client.trio_io:TrioIO.run",
    "network.seeds.asking:Asking.run",
    "network.seeds.settings:ask_all",
    "network.seeds.settings:calling",
    "network.supervisor:Supervisors.run",
    "node.lifecycle:run",
    "node.process:NodeProcess.run",
    "node.proxy:ProxyProcess.run",
    "node.services:unless_set",
    "node.storage_session:StorageSession.run",
    "node.upgrading:_knock_at_all",
    "testing.sim_admin:run.pass_time",
]
"""Every place that starts tasks; one line a nursery."""


def test_no_function_is_too_long() -> None:
    long = {
        f"{module.name}:{name}": lines
        for module in modules("trio_dynomite", "benchmarks", "examples")
        for name, function in module.functions()
        if (lines := body_lines(function)) > FUNCTION_LINES_MAX
    }
    assert not long


def modules_with(pattern: str) -> set[str]:
    return {one.name for one in modules() if re.search(pattern, one.path.read_text(encoding="utf-8"))}


def test_the_state_of_a_replica_changes_only_by_its_own_methods() -> None:
    changers = "add|clear|discard|pop|remove|update"
    assert not modules_with(rf"\b(data_ring|sources)\.\w+( [|&+-]?= |\.({changers})\()")
    assert not modules_with(r"evolve\([\w.]*own\.data|ReplicaState\(")


def test_only_the_horizon_applies_the_gc_horizons_of_other_nodes() -> None:
    found = modules_with(r"\b(set_horizon|raise_horizon|drop_until|copy_afresh|RaiseHorizon)\(")
    assert {name for name in found if name.startswith(("cluster.", "coordinator."))} == {
        "cluster.recovery.horizon",
        "cluster.recovery.collector",
        "coordinator.locks.copies",  # its store is no replica
    }


def test_no_function_is_used_that_a_build_of_python_for_linux_may_lack() -> None:
    """These need a newer C library than conda-forge's and other portable builds are made with."""
    names = (
        "pidfd_[a-z_]+|P_PIDFD|memfd_create|copy_file_range|getrandom|p(read|write)v|timerfd_[a-z_]+|setns"
    )
    assert not modules_with(rf"\b(os|signal)\.({names})\b")


def test_every_module_has_a_docstring() -> None:
    silent = [
        str(module.path)
        for module in modules("trio_dynomite", "benchmarks", "examples")
        if module.tree.body and not ast.get_docstring(module.tree)
    ]
    assert not silent


def test_every_public_class_and_function_has_a_docstring() -> None:
    silent = [
        f"{module.name}:{name}"
        for module in modules()
        for name, thing in public(module.tree, "")
        if not ast.get_docstring(thing)
    ]
    assert not silent


def test_tasks_are_started_in_few_known_places() -> None:
    assert sorted(where for module in modules() for where in module.calls("trio.open_nursery")) == NURSERIES
    assert not [where for module in modules() for where in module.calls("trio.lowlevel.spawn_system_task")]


def test_no_exact_type_is_compared_with_cells() -> None:
    """It is a base class, so the comparison would silently be false."""
    paths = [*(module.path for module in modules()), *(ROOT / PACKAGE).rglob("*.p[xy][ix]")]
    assert not [
        path for path in paths if re.search(r"(\bis|\bis not|[=!]=) Cells\b", path.read_text("utf-8"))
    ]


@pytest.mark.parametrize(
    "code",
    [
        "import trio\ndef f(): trio.open_nursery()",
        "import trio as t\ndef f(): return lambda: t.open_nursery()",
        "def f():\n    from trio import open_nursery\n    open_nursery()",
    ],
)
def test_a_call_is_found_however_its_function_was_imported(code: str) -> None:
    assert [*sample(code).calls("trio.open_nursery")] == ["sample:f"]


def body_lines(function: ast.FunctionDef | ast.AsyncFunctionDef) -> int:
    """Lines of a function's body, its docstring not counted."""
    body = function.body[1:] if ast.get_docstring(function) else function.body
    if not body:
        return 0
    return (body[-1].end_lineno or 0) - body[0].lineno + 1


def public(
    node: ast.AST, inside: str
) -> list[tuple[str, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef]]:
    """(name, thing) of the classes, functions and methods that others may use."""
    found: list[tuple[str, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef]] = []
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            continue
        if child.name.startswith("_"):
            continue
        name = f"{inside}.{child.name}".strip(".")
        found.append((name, child))
        if isinstance(child, ast.ClassDef):
            found += public(child, name)
    return found


def test_public_methods_of_public_classes_need_a_docstring() -> None:
    code = "class A:\n def b(): ...\n def _c(): ...\nclass _D:\n def e(): ...\nasync def f():\n def g(): ..."
    assert [name for name, _ in public(ast.parse(code), "")] == ["A", "A.b", "f"]


def test_the_length_of_a_function_leaves_out_its_docstring() -> None:
    tree = ast.parse('def f():\n    """One.\n\n    Two.\n    """\n    a = 1\n    return a\n')
    function = tree.body[0]
    assert isinstance(function, ast.FunctionDef)
    assert body_lines(function) == 2
