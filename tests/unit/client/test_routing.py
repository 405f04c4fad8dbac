"""Where keys are sent: slots, Dyno's own rings, token maps, racks."""

import json
from random import Random

import pytest

from trio_dynomite.client.core import Core
from trio_dynomite.client.errors import DataError
from trio_dynomite.client.options import make_options, parse_url
from trio_dynomite.client.topology import Address, Topology, of_slots, of_tokens
from trio_dynomite.topology.hashes import HASHES

TOKENS = (309687905, 1383429731, 2457171554, 3530913377)
"""The ring of Dyno's tests."""


def ring(racks: tuple[str, ...] = ("a", "b", "c")) -> list[dict[str, str]]:
    """A token map as Dynomite's manager tells it."""
    return [
        {"token": str(token), "hostname": f"{rack}{number}", "port": "8102", "zone": rack, "dc": "east"}
        for rack in racks
        for number, token in enumerate(TOKENS)
    ]


def owner(topology: Topology, key: bytes, rack: str) -> str:
    return next(host for host, _ in topology.nodes_of(key) if host.startswith(rack))


def test_key_is_routed_to_the_first_token_at_or_above_its_hash() -> None:
    topology = of_tokens(ring())
    hashed = HASHES["murmur"]
    rng = Random(1)
    keys = [rng.randbytes(8) for _ in range(2000)]
    for key in keys:
        position = hashed(key)
        expected = next((number for number, token in enumerate(TOKENS) if position <= token), 0)
        assert {owner(topology, key, rack) for rack in "abc"} == {f"{rack}{expected}" for rack in "abc"}
    assert {owner(topology, key, "a") for key in keys} == {"a0", "a1", "a2", "a3"}


def test_keys_hash_by_their_tag_or_else_whole() -> None:
    rows = [{**row, "hashtag": "{}"} for row in ring()]
    topology = of_tokens(json.dumps(rows))
    plain = of_tokens(ring())
    assert topology.nodes_of(b"{user}1") == topology.nodes_of(b"{user}2") == plain.nodes_of(b"user")
    assert topology.nodes_of(b"untagged") == plain.nodes_of(b"untagged")


def test_topology_is_parsed_from_dynomites_cluster_description() -> None:
    racks = [
        {
            "name": rack,
            "servers": [{"name": f"{rack}{at}", "host": f"{rack}{at}", "port": 8101, "token": token}],
        }
        for rack in "ab"
        for at, token in enumerate(TOKENS[:1])
    ]
    topology = of_tokens({"dcs": [{"name": "east", "racks": racks}]})
    assert set(topology.nodes_of(b"key")) == {("a0", 8102), ("b0", 8102)}
    with pytest.raises(DataError, match="contains no nodes"):
        of_tokens([])


class Nowhere:
    """A driver that connects to nothing."""

    def open(self, link: object) -> None: ...
    def close(self, link: object) -> None: ...
    def flush_soon(self, link: object) -> None: ...
    def wake(self) -> None: ...


def info(names: dict[str, tuple[str, str]]) -> str:
    (first, (datacenter, rack)), *others = names.items()
    lines = [f"node:{first}", f"datacenter:{datacenter}", f"rack:{rack}"]
    lines += [f"peer_{name}:liveness=up,datacenter={dc},rack={rack}" for name, (dc, rack) in others]
    return "\r\n".join(lines)


def test_reads_go_to_the_own_rack_then_the_own_datacenter_then_the_fastest() -> None:
    from trio_dynomite.client.topology import _cluster_id

    where = {"n1": ("dc1", "a"), "n2": ("dc1", "b"), "n3": ("dc2", "a"), "n4": ("dc1", "c")}
    rows = [["127.0.0.1", 7000 + at, _cluster_id(name), []] for at, name in enumerate(where)]
    topology = of_slots([[0, 16383, *rows]], ("127.0.0.1", 7000), info(where))
    assert topology.forwards

    def order(**settings: str) -> list[int]:
        core = Core(make_options("127.0.0.1", 7000, {**settings, "topology": topology}), Nowhere())
        for port, rtt_s in ((7000, 0.02), (7001, 0.005), (7002, 0.0001), (7003, 0.0002)):
            core.directory.node(("127.0.0.1", port)).rtt_s = rtt_s
        return [port - 7000 for _, port in core.directory.nearest_first(topology.nodes)]

    assert order(datacenter="dc1", rack="a") == [0, 3, 1, 2]
    assert order(datacenter="dc1", rack="b") == [1, 3, 0, 2]
    assert order(datacenter="dc2") == [2, 3, 1, 0]
    assert order() == [2, 3, 1, 0]


def test_topology_uses_the_client_port_of_a_primary_and_not_its_shard_port() -> None:
    from trio_dynomite.client.topology import _cluster_id

    where = {"n1": ("dc1", "a"), "n2": ("dc1", "b")}
    first, second = (["db", 7000 + at, _cluster_id(name), []] for at, name in enumerate(where))
    reply = [[0, 16383, ["db", 17000, "id of a primary", []], second, first]]
    assert of_slots(reply, ("db", 7000), info(where)).nodes == (("db", 7000), ("db", 7001))


def test_slots_without_a_node_still_have_a_range() -> None:
    topology = of_slots([[100, 200, [b"", 7000, b"id"]]], ("db", 7000))
    assert topology.nodes == (("db", 7000),)
    assert sum(count for count, _ in topology.ranges) == 16384
    assert not topology.forwards


@pytest.mark.parametrize(
    ("url", "seeds"),
    [
        ("dyno://db1,db2:9000,[::1]:7000/3", [("db1", 8102), ("db2", 9000), ("::1", 7000)]),
        ("redis://db", [("db", 6379)]),
        ("unix:///run/redis.sock?db=3", [("/run/redis.sock", 0)]),
    ],
)
def test_urls_name_nodes(url: str, seeds: list[Address]) -> None:
    options = parse_url(url, {})
    assert list(options.seeds) == seeds
    assert options.db == (3 if "3" in url.rpartition("/")[2] else 0)


def test_arguments_win_over_the_url_except_over_its_database() -> None:
    for url in ("dyno://db/3?timeout=9", "redis://db?db=3&socket_timeout=9"):
        options = parse_url(url, {"db": 0, "timeout": 1})
        assert (options.db, options.timeout) == (3, 1)
        assert parse_url(url, {"timeout": 1}, url_wins=True).timeout == 9
    assert not parse_url("dynos://db", {"tls": False}).tls
    assert parse_url("dynos://db", {"tls": False}, url_wins=True).tls


def test_text_for_a_boolean_setting_is_true_unless_it_says_no() -> None:
    for name in ("hedge", "decode_responses", "tls", "tls_verify"):
        for text in ("no", "False", "0", "off", "N", ""):
            assert getattr(make_options("db", 1, {name: text}), name) is False
        for text in ("yes", "True", "1", "required"):
            assert getattr(make_options("db", 1, {name: text}), name) is True


def test_urls_have_settings_and_say_what_is_wrong() -> None:
    options = parse_url("dynos://me:s%40fe@db/?rack=a&timeout=0.5&hedge=yes&level=dc_quorum", {"db": 2})
    assert (options.username, options.password, options.rack, options.timeout) == ("me", "s@fe", "a", 0.5)
    assert (options.hedge, options.tls, options.level, options.db) == (True, True, "DC_QUORUM", 2)
    for url, words in (
        ("http://db", "begins with none of"),
        ("dyno://db/?timeout=soon", "timeout=soon in the URL is no float"),
        ("dyno://db/?colour=red", "'colour' is no setting"),
        ("dyno://db:port", "is no address"),
        ("dyno://db/?level=DC_TWO", "use one of DC_ONE, DC_QUORUM"),
    ):
        with pytest.raises(DataError, match=words):
            parse_url(url, {})
