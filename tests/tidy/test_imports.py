"""Imports run one way: a folder imports only those below it, for type checking as well."""

import re

import pytest

from tests.tidy.source import PACKAGE, ROOT, modules

LAYERS: tuple[tuple[frozenset[str], ...], ...] = (
    (frozenset({"wording"}),),
    (frozenset({"errors"}), frozenset({"model"}), frozenset({"turn"})),
    (frozenset({"data"}), frozenset({"membership"})),
    (frozenset({"protocol"}),),
    (frozenset({"topology"}),),
    (frozenset({"commands"}),),
    (frozenset({"native"}),),
    (frozenset({"access"}),),
    (frozenset({"storage"}), frozenset({"config"})),
    (frozenset({"cluster"}),),
    (frozenset({"coordinator"}),),
    (frozenset({"search"}),),
    (frozenset({"logs", "streams"}),),
    (frozenset({"network"}),),
    (frozenset({"descriptors"}),),
    (frozenset({"server"}),),
    (frozenset({"backup"}),),
    (frozenset({"admin"}),),
    (frozenset({"node"}),),
    (frozenset({"testing"}),),
    (frozenset({"client"}),),
    (frozenset({"cli", "__main__"}),),
)
"""Lowest first. What stands in one set may import each other; sets of one layer may not."""

FOLDERS = {
    "cli": ({"migration"}, {""}, {"launch"}),
    "cluster": (
        {"hints", "identity", "replica_state"},
        {"links"},
        {"liveness"},
        {"replication"},
        {"upcalls"},
        {"roster"},
        {"recovery"},
        {"legacy"},
        {"map"},
        {"bootstrap", "repair"},
        {"connections"},
        {""},
    ),
    "commands": ({""}, {"scripting"}),
    "coordinator": (
        {"requests", "routing", "counters"},
        {"execute"},
        {"forwarding"},
        {"replication", "multi_key", "limits"},
        {"blocking", "all_keys", "locks", "moves", "once"},
        {"homes"},
        {""},
        {"remote"},
    ),
    "network": ({"hub"}, {""}, {"seeds"}),
    "node": ({"passthrough"}, {""}),
    "storage": ({""}, {"servers"}, {"remote"}, {"redis", "memcached", "rocksdb"}),
}
"""At run time, the same between the folders inside a part, lowest first; "" has the part's own modules."""


def height(part: str) -> int:
    return next(at for at, layer in enumerate(LAYERS) for group in layer if part in group)


def may_import(importer: str, imported: str) -> bool:
    beside = any({importer, imported} <= group for layer in LAYERS for group in layer)
    return beside or imported == "" or height(imported) < height(importer)


def test_every_part_of_the_package_has_its_layer() -> None:
    placed = {part for layer in LAYERS for group in layer for part in group}
    assert {module.part for module in modules()} - {""} == placed


def test_imports_point_one_way() -> None:
    wrong = {
        f"{module.name} → {imported}"
        for module in modules()
        if module.name
        for imported in module.imports(has_types=True)
        if not imported.startswith("!") and not may_import(module.part, imported.partition(".")[0])
    }
    assert not wrong


def test_the_native_core_imports_only_lower_layers() -> None:
    imported = {
        part
        for path in (ROOT / PACKAGE / "native").glob("*.p[yx][xdi]")
        if path.suffix != ".pyi"
        for part in re.findall(rf"from {PACKAGE}\.(\w+)", path.read_text("utf-8"))
    }
    assert {"data", "native"} <= imported
    assert not [part for part in imported if not may_import("native", part)]


@pytest.mark.parametrize("part", FOLDERS)
def test_imports_between_the_folders_of_a_part_point_one_way(part: str) -> None:
    layers = FOLDERS[part]
    assert {f"{part}.{inner}".strip(".") for layer in layers for inner in layer} <= names()

    def place(name: str) -> tuple[int, str]:
        inner = name.removeprefix(part).lstrip(".").partition(".")[0]
        found = next((at for at, layer in enumerate(layers) if inner in layer), None)
        return (found, inner) if found is not None else place(part)

    wrong = {
        f"{module.name} → {imported}"
        for module in modules()
        if module.part == part and module.name != part
        for imported in module.imports()
        if imported.startswith(f"{part}.")
        and place(module.name) != place(imported)
        and place(module.name)[0] <= place(imported)[0]
    }
    assert not wrong


def test_no_import_circle_exists_at_run_time() -> None:
    ours = names()
    graph = {module.name: module.imports() & ours for module in modules()}
    while leaves := {name for name, imported in graph.items() if not imported}:
        graph = {name: imported - leaves for name, imported in graph.items() if name not in leaves}
    assert not graph, f"imports go round among these, or lead into a round: {sorted(graph)}"


def names() -> set[str]:
    return {module.name for module in modules()}


@pytest.mark.parametrize(
    ("importer", "imported", "allowed"),
    [
        ("coordinator", "data", True),
        ("coordinator", "cluster", True),
        ("cluster", "coordinator", False),
        ("data", "coordinator", False),
        ("topology", "config", False),
        ("coordinator", "network", False),
        ("network", "server", False),
        ("cli", "node", True),
        ("server", "testing", False),
        ("server", "client", False),
    ],
)
def test_a_part_may_import_only_lower_layers(importer: str, imported: str, allowed: bool) -> None:
    assert may_import(importer, imported) is allowed


def test_import_for_type_checking_is_no_import_at_run_time() -> None:
    link = next(module for module in modules() if module.name == "cluster.links.link")
    assert "cluster.replication.batch" not in link.imports()
    assert "cluster.replication.batch" in link.imports(has_types=True)
    assert "protocol.frames" in link.imports()


def test_imports_inside_functions_count() -> None:
    commands = next(module for module in modules() if module.name == "cli.launch.commands")
    assert "node.lifecycle" in commands.imports()


def test_every_module_is_read() -> None:
    assert {"", "__main__", "node", "coordinator.coordinator", "server.session"} <= names()
