"""`join`, `replace`, `remove` and `rebalance` on real nodes. `test_examples.py` has a move under load."""

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.clusters import PatientCluster
from tests.integration.admin_port import get
from trio_dynomite.cli.launch.command_line import run
from trio_dynomite.config import load
from trio_dynomite.testing.local import LocalCluster, LocalNode, wait_until

pytestmark = pytest.mark.integration

SECTIONS: dict[str, dict[str, object]] = {
    "cluster": {"name": "local", "seeds": []},
    "admin": {"open_changes": True},
}


def wait_for_share(node: LocalNode, slots: int) -> None:
    """Wait until the node's cluster map gives it so many slots."""

    def targets() -> dict[str, int]:
        return {one["name"]: one["target_slots"] for one in get(node, "/api/plan").json().get("nodes", [])}

    wait_until(lambda: targets().get(node.name) == slots, "node2 has a share")


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    """One rack, whose second node has joined by itself."""
    with PatientCluster({"dc1": [2]}, SECTIONS) as made:
        wait_for_share(made["node2"], 8192)
        yield made


class Operator:
    """Types commands."""

    def __init__(self, cluster: LocalCluster, capsys: pytest.CaptureFixture[str]) -> None:
        self.file, self.capsys = str(cluster.directory / "cluster.toml"), capsys

    def run(self, *words: str) -> tuple[int, Any]:
        """Return the exit code, and the printed plan or the error."""
        code = run([*words, "--json", *([] if words[0] == "rebalance" else ["--file"]), self.file])
        printed = self.capsys.readouterr()
        return code, " ".join(printed.err.split()) if code else json.loads(printed.out)

    def targets(self, *words: str) -> dict[str, int]:
        """Return each node's planned slots after a command."""
        code, plan = self.run(*words)
        assert code == 0, plan
        return {node["name"]: node["target_slots"] for node in plan["nodes"]}


@pytest.fixture
def operator(cluster: LocalCluster, capsys: pytest.CaptureFixture[str]) -> Operator:
    made = Operator(cluster, capsys)
    wait_until(lambda: made.run("rebalance", "--wait")[0] == 0, "no slots are moving")
    return made


@pytest.mark.needs("memcached")
def test_slots_that_come_back_to_a_memcached_bring_no_old_values(capsys: pytest.CaptureFixture[str]) -> None:
    with PatientCluster({"dc1": [2]}, SECTIONS | {"storage": {"engine": "memcached"}}) as cache:
        first, operator, keys = cache["node1"], Operator(cache, capsys), [f"k{at}" for at in range(20)]
        wait_for_share(cache["node2"], 8192)
        operator.targets("rebalance", "--wait")
        assert [first.command("SET", key, "old") for key in keys] == [b"OK"] * 20
        operator.targets("remove", "node2")
        assert [first.command("SET", key, "new") for key in keys] == [b"OK"] * 20

        operator.targets("rebalance", "--add", "node2")

        assert set(first.command("MGET", *keys)) == {b"new", None}


def test_plan_option_previews_a_move_and_changes_nothing(operator: Operator) -> None:
    joined = operator.targets(
        "join", "127.0.0.1:1", "--rack", "rack1", "--name", "new", "--weight", "2", "--plan"
    )

    assert joined == {"new": 8192, "node1": 4096, "node2": 4096}
    assert operator.targets("replace", "node2", "--name", "new", "--plan") == {
        "new": 8192,
        "node1": 8192,
        "node2": 0,
    }
    assert operator.targets("remove", "node1", "--plan") == {"node1": 0, "node2": 16384}
    assert operator.targets("rebalance", "--wait") == {"node1": 8192, "node2": 8192}


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (("remove", "node1", "node2"), "no rack with a copy of the keys would be left"),
        (("remove", "node9"), "there is no node 'node9'"),
        (("rebalance", "--weight", "node1=0"), "a weight must be from 1 to 1000"),
        (("rebalance", "--weight", "node1"), "NODE=NUMBER"),
        (("rebalance", "--add", "node9"), "start it first"),
    ],
)
def test_an_impossible_change_is_refused(operator: Operator, words: tuple[str, ...], reason: str) -> None:
    code, error = operator.run(*words)

    assert (code, reason in error) == (1, True), error


def test_join_plan_lists_all_processes_of_the_new_machine(operator: Operator) -> None:
    alone = Path(operator.file).with_name("processes.toml")
    alone.write_text(
        '[cluster]\nprocesses = 2\nbase_port = 9000\n[[nodes]]\nname = "a"\nrack = "r"\n', "utf-8"
    )
    at, operator.file = f":{load(Path(operator.file), {}).nodes[0].admin_port}", str(alone)

    joined = operator.targets("join", "127.0.0.1:1", "--rack", "rack1", "--name", "new", "--plan", "--at", at)

    assert joined == {"new": 4096, "new-2": 4096, "node1": 4096, "node2": 4096}


def test_a_node_joins_the_datacenter_of_its_file(operator: Operator) -> None:
    file, node = Path(operator.file).with_name("rome.toml"), '[[nodes]]\nrack = "r"\ndatacenter = '
    at, operator.file = f":{load(Path(operator.file), {}).nodes[0].admin_port}", str(file)
    words = "join", "127.0.0.1:1", "--rack", "r", "--name", "new", "--plan", "--at", at
    text = f'[cluster]\nbase_port = 9000\n{node}"rome"\nname = "a"\n'

    file.write_text(text, "utf-8")
    assert [one["datacenter"] for one in operator.run(*words)[1]["nodes"] if one["name"] == "new"] == ["rome"]

    file.write_text(f'{text}{node}"oslo"\nname = "b"\n', "utf-8")
    code, error = operator.run(*words)
    assert (code, "give --datacenter" in error) == (2, True), error


def test_a_mistyped_node_is_not_replaced(operator: Operator) -> None:
    code, error = operator.run("replace", "node22", "--rack", "rack1", "--plan")

    assert (code, "there is no node 'node22'" in error) == (2, True), error


def test_replace_runs_a_node_from_a_file_of_its_own(
    operator: Operator, cluster: LocalCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    started: list[list[str]] = []
    monkeypatch.setattr(os, "execv", lambda program, words: started.append(words))

    run(["replace", "node2", "--name", "new", "--base-port", "9000", "--file", operator.file])

    *_, file, _, name, option = started[0]
    assert option == "--ask-for-share"
    (node,) = load(Path(file), {}).nodes
    assert (name, node.replaces, node.rack, node.peer_port) == ("new", "node2", "rack1", 9001)
    assert f"127.0.0.1:{cluster['node1'].peer_port}" in Path(file).read_text(encoding="utf-8")


@pytest.mark.thorough
def test_rebalance_add_gives_a_removed_node_its_configured_weight(capsys: pytest.CaptureFixture[str]) -> None:
    cluster = PatientCluster({"dc1": [2]}, SECTIONS)
    file = cluster.directory / "cluster.toml"
    file.write_text(file.read_text("utf-8").replace('name = "node2"', 'name = "node2"\nweight = 3'), "utf-8")
    with cluster:
        wait_for_share(cluster["node1"], 4096)
        operator = Operator(cluster, capsys)
        assert operator.targets("remove", "node2") == {"node1": 16384}

        assert operator.targets("rebalance", "--add", "node2", "--no-wait") == {"node1": 4096, "node2": 12288}


def test_force_removes_a_dead_node_with_tokens_unless_a_name_is_mistyped(
    capsys: pytest.CaptureFixture[str],
) -> None:
    cluster = PatientCluster({"dc1": [1, 1]}, SECTIONS)
    file = cluster.directory / "cluster.toml"
    file.write_text(file.read_text("utf-8").replace("[[nodes]]", "[[nodes]]\ntokens = [5]"), "utf-8")
    with cluster:
        operator = Operator(cluster, capsys)
        cluster["node2"].kill()

        def is_down() -> bool:
            run(["status", "--json", operator.file])
            nodes = json.loads(capsys.readouterr().out or '{"nodes": []}')["nodes"]
            return "down" in [node["liveness"] for node in nodes]

        wait_until(is_down, "node2 is down")

        assert operator.run("remove", "node2", "node9", "--force")[0] == 1
        assert operator.targets("rebalance", "--wait") == {"node1": 16384, "node2": 16384}
        assert operator.targets("remove", "node2", "--force") == {"node1": 16384}


def test_status_says_why_a_move_is_stuck_and_it_can_be_cancelled(
    operator: Operator, cluster: LocalCluster
) -> None:
    cluster["node2"].kill()
    assert operator.targets("rebalance", "--weight", "node2=3", "--no-wait") == {
        "node1": 4096,
        "node2": 12288,
    }

    def problems() -> dict[str, str]:
        run(["status", "--json", operator.file])
        found = json.loads(operator.capsys.readouterr().out or '{"problems": []}')["problems"]
        return {problem["kind"]: problem["detail"] for problem in found}

    wait_until(lambda: "node2 does not answer" in problems().get("move_stuck", ""), "status shows the reason")
    assert operator.targets("rebalance", "--cancel") == {"node1": 8192, "node2": 8192}
    assert operator.targets("remove", "node2", "--force") == {"node1": 16384}
