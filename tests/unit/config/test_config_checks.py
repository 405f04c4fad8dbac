"""Checks across settings: names, ports and tokens of nodes, engines, and gossip."""

import sys
from types import SimpleNamespace

import pytest

from trio_dynomite.config import Cluster, NodeSettings, checks
from trio_dynomite.config.gossip import Gossip
from trio_dynomite.config.settings import Limits, Repair, Storage
from trio_dynomite.model import node_id

HASHED = Cluster(partitioner="murmur")


def numbered(*nodes: NodeSettings) -> checks.Numbered:
    return list(enumerate(nodes))


def node(name: str, base: int, rack: str = "r1", **more: object) -> NodeSettings:
    ports = {"client_port": base, "peer_port": base + 1, "admin_port": base + 2} | more
    return NodeSettings(name=name, rack=rack, **ports)  # type: ignore[arg-type]


def test_distinct_nodes_pass_the_checks() -> None:
    nodes = numbered(node("a", 1), node("b", 11), node("c", 1, host="10.0.0.1"))

    assert list(checks.check_nodes(nodes)) == []
    assert list(checks.check_tokens(nodes, Cluster())) == []


def test_duplicate_node_name_is_refused() -> None:
    problems = list(checks.check_nodes(numbered(node("a", 1), node("b", 11), node("a", 21))))

    assert problems == [(("nodes", 2, "name"), "'a' is the name of nodes[0] too")]


def test_two_names_with_the_same_id_are_refused() -> None:
    # Found by search: names whose 32-bit hashes are equal, so that their stamps could be equal too.
    first, second = "n91300", "n669846"
    assert node_id(first) == node_id(second)

    problems = list(checks.check_nodes(numbered(node(first, 1), node(second, 11))))

    assert [place for place, _ in problems] == [("nodes", 1, "name")]
    assert "has the same 32-bit id" in problems[0][1]


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost", "LocalHost"])
def test_duplicate_port_on_one_host_is_refused(host: str) -> None:
    problems = list(checks.check_nodes(numbered(node("a", 1), node("b", 3, host=host))))

    assert problems == [(("nodes", 1, "client_port"), "127.0.0.1:3 is taken by nodes[0].admin_port")]


def test_the_ports_of_one_node_differ() -> None:
    problems = list(checks.check_nodes(numbered(node("a", 1, peer_port=1))))

    assert problems == [(("nodes", 0, "peer_port"), "127.0.0.1:1 is taken by nodes[0].client_port")]


def test_two_nodes_are_not_announced_as_the_same_address() -> None:
    nodes = numbered(
        node("a", 1, host="10.0.0.1", announce_host="db"), node("b", 1, host="10.0.0.2", announce_host="db")
    )

    ports = ("client_port", "peer_port", "admin_port")
    assert {place for place, _ in checks.check_nodes(nodes)} == {("nodes", 1, key) for key in ports}


def test_memcached_port_is_optional_but_not_shared() -> None:
    without = numbered(node("a", 1), node("b", 11))
    shared = numbered(node("a", 1, memcached_port=12), node("b", 11))

    assert list(checks.check_nodes(without)) == []
    assert [place for place, _ in checks.check_nodes(shared)] == [("nodes", 1, "peer_port")]


def test_nodes_on_wildcard_addresses_of_different_machines_may_share_ports() -> None:
    nodes = numbered(
        node("a", 1, host="0.0.0.0", announce_host="db1"), node("b", 1, host="0.0.0.0", announce_host="db2")
    )

    assert list(checks.check_nodes(nodes)) == []


def test_containers_share_port_numbers_and_announce_others() -> None:
    def container(name: str, client_port: int, peer_port: int) -> NodeSettings:
        announced = {"announce_client_port": client_port, "announce_peer_port": peer_port}
        return node(name, 1, host="0.0.0.0", announce_host="db", **announced)

    assert list(checks.check_nodes(numbered(container("a", 11, 12), container("b", 21, 22)))) == []
    assert list(checks.check_nodes(numbered(container("a", 11, 12), container("b", 21, 12)))) == [
        (("nodes", 1, "peer_port"), "db:12 is taken by nodes[0].peer_port")
    ]


@pytest.mark.parametrize("host", ["0.0.0.0", "::"])
def test_node_on_a_wildcard_address_needs_announce_host(host: str) -> None:
    problems = list(checks.check_nodes(numbered(node("a", 1, host=host))))

    assert problems == [
        (
            ("nodes", 0, "host"),
            f"nobody can connect to {host}: give announce_host, the address to reach it by",
        )
    ]


@pytest.mark.parametrize(
    ("cluster", "token", "token_max"),
    [(Cluster(), 16384, 16383), (HASHED, 2**32, 2**32 - 1), (HASHED, -1, 2**32 - 1)],
)
def test_token_outside_the_ring_is_refused(cluster: Cluster, token: int, token_max: int) -> None:
    problems = list(checks.check_tokens(numbered(node("a", 1, tokens=(0, token))), cluster))

    assert [place for place, _ in problems] == [("nodes", 0, "tokens", 1)]
    assert f"must be from 0 to {token_max}" in problems[0][1]


@pytest.mark.parametrize(("cluster", "token"), [(Cluster(), 16383), (HASHED, 2**32 - 1)])
def test_largest_token_of_the_ring_is_accepted(cluster: Cluster, token: int) -> None:
    assert list(checks.check_tokens(numbered(node("a", 1, tokens=(0, token))), cluster)) == []


def test_duplicate_token_is_refused_only_within_a_rack() -> None:
    nodes = numbered(
        node("a", 1, tokens=(1, 2)),
        node("b", 11, tokens=(2,)),
        node("c", 21, rack="r2", tokens=(2,)),
        node("d", 31, datacenter="dc2", tokens=(2,)),
    )

    problems = list(checks.check_tokens(nodes, Cluster()))

    assert problems == [(("nodes", 1, "tokens", 0), "2 is a token of 'a' in the same rack too")]


def test_rack_where_only_some_nodes_have_tokens_is_refused() -> None:
    nodes = numbered(node("a", 1), node("b", 11, tokens=(2,)), node("c", 21, rack="r2"))

    problems = list(checks.check_tokens(nodes, Cluster()))

    assert [place for place, _ in problems] == [("nodes", 0, "tokens")]
    assert "'b' of the same rack (dc1/r1) gives its own" in problems[0][1]


def test_an_empty_list_of_tokens_is_refused() -> None:
    problems = list(checks.check_tokens(numbered(node("a", 1, tokens=())), Cluster()))

    assert [place for place, _ in problems] == [("nodes", 0, "tokens")]


def test_snapshot_every_error_names_the_engine_of_the_node() -> None:
    ((_, why),) = checks.check_storage(
        Storage(engine="memory", snapshot_every=60.0), numbered(node("a", 1, storage="redis"))
    )

    assert why.startswith("must be 0 with storage.engine 'redis'")


def test_read_repair_is_refused_on_memcached() -> None:
    some = Repair(read_chance=0.5)
    assert list(checks.check_repair(some, Storage(engine="rocksdb"))) == []
    assert list(checks.check_repair(Repair(), Storage(engine="memcached"))) == []
    mixed = numbered(node("a", 1), node("b", 11, storage="redis"))
    assert list(checks.check_repair(some, Storage(engine="memory"), mixed)) == []

    problems = list(checks.check_repair(some, Storage(engine="memcached")))

    assert [place for place, _ in problems] == [("repair", "read_chance")]
    assert "must be 0 with storage.engine 'memcached'" in problems[0][1]


def test_max_memory_is_refused_with_a_storage_server() -> None:
    limit = Limits(max_memory=1)
    assert list(checks.check_memory(Storage(engine="memory"), limit)) == []
    assert list(checks.check_memory(Storage(engine="rocksdb"), limit)) == []
    assert list(checks.check_memory(Storage(engine="redis"), Limits())) == []

    problems = list(checks.check_memory(Storage(engine="redis"), limit))

    assert [place for place, _ in problems] == [("limits", "max_memory")]


@pytest.mark.parametrize(
    ("gossip", "place"),
    [
        (Gossip(), None),
        (Gossip(interval=0.1, probe_timeout=0.1), "probe_timeout"),
        (Gossip(datagram=511), "datagram"),
        (Gossip(datagram=60_001), "datagram"),
    ],
)
def test_gossip_timeouts_and_sizes_are_checked(gossip: Gossip, place: str | None) -> None:
    places = [found for found, _ in checks.check_gossip(gossip)]
    assert places == ([] if place is None else [("gossip", place)])


@pytest.mark.parametrize(
    ("package", "minor", "is_named"),
    [("rocksdict", 15, True), ("rocksdict", 14, False), ("boto3", 15, False)],
)
def test_the_command_that_installs_rocksdict_names_the_pythons_that_have_it(
    package: str, minor: int, is_named: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(checks, "sys", SimpleNamespace(executable=sys.executable, version_info=(3, minor, 0)))

    assert ("Python 3.14" in checks.install_command(package)) == is_named
