"""Homes as an operator meets them, on two datacenters that are 80 ms apart."""

import json
from collections.abc import Iterator
from contextlib import ExitStack

import pytest
import redis

from benchmarks.six_nodes import TwoDatacenters
from tests.integration.admin_port import get
from tests.integration.cluster import QUORUM, client
from trio_dynomite.cli.launch.command_line import run
from trio_dynomite.config import load
from trio_dynomite.testing.local import LocalNode, wait_until

pytestmark = pytest.mark.integration

SECTIONS = {
    "cluster": {"name": "local", "seeds": []},
    "admin": {"open_changes": True},
    "timeouts": {"down_after": "4s", "request": "30s", "connect": "4s"},
}


@pytest.fixture
def cluster() -> Iterator[TwoDatacenters]:
    with TwoDatacenters(SECTIONS) as made:
        made.wait_stable()
        yield made


@pytest.fixture
def operator(cluster, capsys):
    def type_at(node: LocalNode, *words: str):
        """Return the exit code, and the printed document or the error."""
        file = str(cluster.directory / "cluster.toml")
        code = run([*words, "--json", "--file", file, "--at", f"127.0.0.1:{node.admin_port}"])
        printed = capsys.readouterr()
        return code, " ".join(printed.err.split()) if code else json.loads(printed.out)

    return type_at


def problem(node: LocalNode, kind: str):
    return next((one for one in get(node, "/api/cluster").json()["problems"] if one["kind"] == kind), None)


def advised(node: LocalNode, kind: str) -> list[str]:
    found = []
    wait_until(lambda: found.append(problem(node, kind)) or found[-1], f"{kind} is reported")
    return found[-1]["arguments"]


@pytest.mark.thorough
def test_the_advice_leads_from_lost_writes_to_a_home(cluster, operator) -> None:
    west, east = cluster["node1"], cluster["node4"]
    assert get(west, "/api/cluster").json()["status"] == "ok"

    def conflict():
        for node in cluster:
            node.command("RPUSH", "jobs:mail", "merged")
        return problem(west, "writes_discarded")

    wait_until(conflict, "a write is discarded")
    words = advised(west, "writes_discarded")
    code, homes = operator(east, *words)

    assert (code, words) == (0, ["home", "west", "--prefix=jobs:"])
    assert homes["rules"] == [
        {"prefix": "jobs:", "database": None, "home": "west", "target": "west"},
        {"prefix": None, "database": None, "home": "none", "target": "none"},
    ]
    assert [node.command("RPUSH", "jobs:new", "exact") for node in cluster] == [1, 2, 3, 4, 5, 6]
    assert problem(west, "writes_discarded")["arguments"] == []

    code, said = operator(west, "remove", "node1", "node2", "node3", "--force")
    assert (code, "--from west" in said) == (1, True)
    assert operator(west, "home", "north")[1].endswith("must be 'east', 'west' or 'none', not 'north'")
    assert operator(west, "home", "--remove", "--prefix", "job")[1].endswith("there is no such rule")
    assert operator(west, "home", "--remove", "--prefix", "jobs:")[1]["rules"] == homes["rules"][1:]


@pytest.mark.thorough
def test_a_home_that_was_taken_over_is_demoted(cluster, operator) -> None:
    with ExitStack() as stack:
        west, east = (stack.enter_context(client(cluster[name], QUORUM)) for name in ("node1", "node4"))
        assert operator(cluster["node4"], "home", "west")[0] == 0
        east.rpush("jobs", "before")
        for name in ("node4", "node5", "node6"):
            with client(cluster[name], "DC_ONE") as reader:
                wait_until(lambda reader=reader: reader.llen("jobs"), f"{name} has the list")

        cluster.split()
        west.mset({f"in a proxy {number}": number for number in range(9)})
        words = advised(cluster["node4"], "home_unavailable")
        with pytest.raises(redis.ResponseError, match=r"^NOREPLICAS .*west"):
            east.rpush("jobs", "refused")
        code, said = operator(cluster["node4"], *words[:-1])
        assert (code, "add --force" in said) == (1, True)
        code, homes = operator(cluster["node4"], *words)
        assert (code, homes["taken_from"]) == (0, ["west"])
        assert advised(cluster["node4"], "home_taken") == []
        east.rpush("jobs", "kept")
        west.rpush("jobs", "later, and rolled back")

        cluster.mend()
        wait_until(lambda: not operator(cluster["node1"], "home")[1]["is_taken_over"], "it is demoted")
        for node in cluster:
            with client(node, "DC_ONE") as reader:
                wait_until(lambda one=reader: one.lrange("jobs", 0, -1) == [b"before", b"kept"], node.name)
        assert west.rpush("jobs", "after") == 3
        assert east.keys() == [b"jobs"]
        assert not problem(cluster["node1"], "writes_discarded")


def test_homes_outlive_a_cluster_that_stores_nothing(make_cluster) -> None:
    cluster = make_cluster({"west": [1], "east": [1]}, {"admin": {"open_changes": True}})
    file = str(cluster.directory / "cluster.toml")
    for words in (["west"], ["east", "--prefix", "jobs:"], ["none", "--database", "1"]):
        assert run(["home", *words, "--file", file]) == 0
    rules = get(cluster["node1"], "/api/homes").json()["rules"]
    wait_until(lambda: load(file, {}).homes.databases, "the file has the last rule")

    for node in cluster:
        node.kill()
    cluster.start()

    assert get(cluster["node2"], "/api/homes").json()["rules"] == rules


@pytest.mark.thorough
def test_a_cluster_client_learns_only_of_its_own_datacenter(cluster) -> None:
    for node in (cluster["node1"], cluster["node4"]):
        near = {
            port
            for one in cluster
            if one.datacenter == node.datacenter
            for port in (one.port, one.shard_port)
        }
        with redis.RedisCluster("127.0.0.1", node.port) as connected:
            assert {one.port for one in connected.get_nodes()} <= near
