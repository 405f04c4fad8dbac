"""A file sets the targets of a cluster map, and changes no owner."""

import pytest
from attrs import evolve

from trio_dynomite.model import Node
from trio_dynomite.topology.changes import MapError
from trio_dynomite.topology.cluster_map import ClusterMap
from trio_dynomite.topology.listed import digest_of, renamed_places, with_list, with_tokens


def nodes(text: str) -> list[Node]:
    """Each word is NAME:DATACENTER:RACK:TOKEN."""
    ports = {"host": "host", "client_port": 1, "peer_port": 2, "admin_port": 3}
    return [
        Node(name=name, datacenter=datacenter, rack=rack, tokens=(int(token),), **ports)
        for name, datacenter, rack, token in (word.split(":") for word in text.split())
    ]


RING = "a1:dc:a:9 a2:dc:a:99 b1:dc:b:99"
CLUSTER_MAP = ClusterMap.of(nodes(RING), 1, spreads=True)


def test_a_list_sets_only_targets_and_can_be_repeated() -> None:
    listed = nodes("a1:dc:a:99 b1:dc:b:49 b2:dc:b:99")

    cluster_map = with_list(CLUSTER_MAP, listed, spreads=True)

    assert [(one.name, one.tokens, one.target, one.is_leaving) for one in cluster_map.shares] == [
        ("a1", (9,), (99,), False),
        ("a2", (99,), (), True),
        ("b1", (99,), (49,), False),
        ("b2", (), (99,), False),
    ]
    assert with_list(cluster_map, listed, spreads=True) == cluster_map
    assert with_list(cluster_map, nodes(RING), spreads=True).moves() == []


def test_a_deleted_node_follows_the_new_name_of_its_datacenter() -> None:
    places = renamed_places(CLUSTER_MAP.shares, nodes("a1:east:first:9"))

    assert places == {("dc", "a"): ("east", "first"), ("dc", "b"): ("east", "b")}


@pytest.mark.parametrize(
    "listed",
    ["a1:dc:a:9 a2:dc:c:99", "a1:dc:a:9 b1:dc:a:99", "a1:dc:a:9 b1:far:b:99"],
    ids=["a rack is divided", "two racks are merged", "a datacenter is divided"],
)
def test_a_list_that_moves_a_node_is_refused(listed: str) -> None:
    with pytest.raises(MapError, match="change the file back"):
        with_list(CLUSTER_MAP, nodes(listed), spreads=True)


def test_the_token_of_another_node_is_refused() -> None:
    with pytest.raises(MapError, match="token 9 in dc/a belongs to a1"):
        with_tokens(CLUSTER_MAP, *nodes("a3:dc:a:9"), None)


def test_a_new_rack_waits_for_the_nodes_of_its_file_even_if_another_rack_is_as_small() -> None:
    first, second = nodes("c1:dc:c:9 c2:dc:c:99")
    cluster_map = with_tokens(ClusterMap.of(nodes("a1:dc:a:99"), 100, spreads=True), first, 2)

    assert cluster_map.incomplete == (("dc", "c"),)
    assert not with_tokens(cluster_map, second, 2).incomplete


def test_the_digest_of_a_list_ignores_its_order_and_addresses() -> None:
    moved = [evolve(node, host="other") for node in reversed(nodes(RING))]

    assert digest_of(moved) == digest_of(nodes(RING)) != digest_of(nodes(RING.replace(":9 ", ":8 ")))


def test_a_node_of_one_new_rack_does_not_end_the_wait_of_another() -> None:
    cluster_map = ClusterMap.of(nodes("a1:dc:a:99"), 100, spreads=True)
    for node in nodes("c1:dc:c:9 d1:dc:d:9"):
        cluster_map = with_tokens(cluster_map, node, 2)

    assert cluster_map.incomplete == (("dc", "c"), ("dc", "d"))
