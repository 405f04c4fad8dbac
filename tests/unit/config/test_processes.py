"""`cluster.processes` makes several nodes of each table."""

import os
from pathlib import Path

import pytest

from tests.unit.config.files import CLUSTER_TOML, File, node
from trio_dynomite.cli.config import in_force
from trio_dynomite.config import load


@pytest.fixture
def file(tmp_path: Path) -> File:
    return File(tmp_path / "cluster.toml")


def test_cluster_processes_adds_nodes_in_the_same_rack_on_the_next_ports(file: File) -> None:
    settings = file.load(node("a", memcached_port=0), {}, "cluster.processes=4")
    assert [
        (one.name, one.rack, one.client_port, one.memcached_port, one.tokens) for one in settings.members
    ] == [
        ("a", "r1", 1000, 0, (4095,)),
        ("a-2", "r1", 1010, 0, (8191,)),
        ("a-3", "r1", 1020, 0, (12287,)),
        ("a-4", "r1", 1030, 0, (16383,)),
    ]


def test_cluster_processes_gives_added_nodes_ports_after_the_configured_ones() -> None:
    settings = load(CLUSTER_TOML, {}, ["cluster.processes=2"], base_port=7100)
    assert [one.client_port for one in settings.nodes] == [*range(7100, 7160, 10)]
    assert [one.name for one in settings.nodes[:4]] == ["node1", "node2", "node3", "node1-2"]


def test_raising_cluster_processes_keeps_the_ports_of_existing_nodes() -> None:
    def ports(count: int) -> set[tuple[str, int]]:
        settings = load(CLUSTER_TOML, {}, [f"cluster.processes={count}"], base_port=7100)
        return {(one.name, one.client_port) for one in settings.nodes}

    assert ports(2) < ports(3) < ports(8)


@pytest.mark.parametrize(("cores", "nodes"), [(1, 3), (8, 6), (12, 12)])
def test_cluster_processes_cores_divides_the_cores_among_the_configured_nodes(
    cores: int, nodes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(cores)))
    assert len(load(CLUSTER_TOML, {}, ["cluster.processes=cores"]).nodes) == nodes


def test_cluster_processes_cores_is_refused_with_nodes_on_several_machines(file: File) -> None:
    text = node("a", host="10.0.0.1") + node("b", host="10.0.0.2")
    found = file.problems(text, {}, "cluster.processes=cores", "access.allow_unprotected=true")
    assert "must be a number" in found["cluster.processes"]


def test_cluster_processes_divides_the_tokens_of_a_node_among_its_processes(file: File) -> None:
    text = node("a", tokens=[1, 2, 3])
    assert [one.tokens for one in file.load(text, {}, "cluster.processes=2").nodes] == [(1, 3), (2,)]
    assert (
        "a token for each of its 4 nodes" in file.problems(text, {}, "cluster.processes=4")["nodes[0].tokens"]
    )


def test_mistake_in_a_node_with_several_processes_is_reported_once(file: File) -> None:
    assert [*file.problems(node("a", rack="a b"), {}, "cluster.processes=3")] == ["nodes[0].rack"]
    clash = file.problems(node("a") + node("b", 1010), {}, "cluster.processes=2")
    assert "further node" in clash["nodes[0].client_port"]


@pytest.mark.parametrize("given", ["0", "-1", "257", "all", "1.5"])
def test_an_invalid_number_of_processes_is_refused(file: File, given: str) -> None:
    assert [*file.problems(node("a"), {}, f"cluster.processes={given}")] == ["cluster.processes"]


def test_config_command_lists_the_nodes_added_by_cluster_processes() -> None:
    values = {one.name: one.value for one in in_force(str(CLUSTER_TOML), ["cluster.processes=2"])}
    assert values["nodes.node3-2.client_port"] == 8312
