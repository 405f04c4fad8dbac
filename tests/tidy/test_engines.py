"""Only storage, and the choice of a backend, ask what kind of engine a node has."""

import ast

from tests.tidy.source import modules

KINDS = {"is_in_memory", "is_on_disk", "is_remote", "is_scannable"}
ASKING = ("model", "storage.", "config.kinds", "node.coordinator_factory")


def test_other_code_lets_the_store_or_its_backend_decide() -> None:
    found = [
        f"{module.name}: {ast.unparse(node)}"
        for module in modules()
        if not module.name.startswith(ASKING)
        for node in module.nodes()
        if isinstance(node, ast.Attribute) and node.attr in KINDS
    ]
    assert found == []
