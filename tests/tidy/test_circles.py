"""No module imports itself by way of others. Imports for type checking and imports inside functions count."""

from collections.abc import Mapping

from tests.tidy.source import modules

Graph = Mapping[str, set[str]]

TANGLES = {
    "cli._nodes": 2,
    "network.hub.hub": 2,
    "testing.simulation": 3,
}
"""The exceptions. A tangle is a group of modules that all import each other, directly or not. Each entry has
the central module of a tangle, and the most modules that it may have. Lower a number or remove an entry;
never add."""


def imports() -> Graph:
    """What each module imports from the package."""
    return {
        module.name: {name for name in module.imports(has_types=True) if not name.startswith("!")}
        for module in modules()
    }


def ways_from(graph: Graph, start: str) -> dict[str, list[str]]:
    """The shortest chain of imports to each module that `start` reaches. The chain to `start` is a circle."""
    ways: dict[str, list[str]] = {}
    queue = [[start]]
    for way in queue:
        for name in sorted(graph[way[-1]] - ways.keys()):
            ways[name] = [*way, name]
            queue.append(ways[name])
    return ways


def tangles(graph: Graph) -> list[dict[str, list[str]]]:
    """For each tangle, its modules and the shortest circle through each."""
    ways = {name: ways_from(graph, name) for name in graph}
    groups = {frozenset(other for other in ways[name] if name in ways[other]) for name in graph}
    return [{name: ways[name][name] for name in sorted(group)} for group in groups if group]


def complaints(graph: Graph, allowed: Mapping[str, int]) -> list[str]:
    """How `graph` departs from the list of exceptions."""
    found: list[str] = []
    gone = set(allowed)
    for tangle in tangles(graph):
        gone -= tangle.keys()
        most = max(allowed.get(name, 0) for name in tangle)
        if len(tangle) > most:
            found.append(f"{len(tangle)} modules import each other, {most} may. Their shortest circles:")
            found += [" → ".join(circle) for circle in sorted(tangle.values(), key=len)]
    return found + [f"{name} is in no circle: remove it from the exceptions" for name in sorted(gone)]


def test_no_module_joins_an_import_circle() -> None:
    found = complaints(imports(), TANGLES)
    assert not found, "\n".join(found)


def test_new_circle_is_shown_by_its_shortest_way() -> None:
    graph = {"a": {"b", "c"}, "b": {"c"}, "c": {"a"}, "outside": {"a"}}
    assert complaints(graph, {}) == [
        "3 modules import each other, 0 may. Their shortest circles:",
        "a → c → a",
        "c → a → c",
        "b → c → a → b",
    ]


def test_listed_tangle_may_not_grow() -> None:
    graph = {"a": {"b"}, "b": {"a", "c"}, "c": set[str]()}
    assert not complaints(graph, {"a": 2})
    assert "c → a → b → c" in complaints({**graph, "c": {"a"}}, {"a": 2})


def test_exception_without_a_circle_must_go() -> None:
    assert complaints({"a": set()}, {"a": 2}) == ["a is in no circle: remove it from the exceptions"]
