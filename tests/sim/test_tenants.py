"""A user lists, and hears events of, only the keys that it may read."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

RULES = "on nopass +@all &* ~shop:* %R~{t}read %W~{t}drop:* (~other:1 +set) (~{t}shop +get)"
OWN = ["shop:1", "shop:2", "{t}read", "{t}shop"]
OTHERS = [*[f"other:{number}" for number in range(200)], "{t}drop:1", "{t}other"]


def with_tenants(nodes: str = "a1 b1 c1", **settings: Any) -> SimCluster:
    cluster = SimCluster.started(nodes, settings=settings)
    cluster.ask_each("a1", [f"ACL SETUSER shop {RULES}", *[f"SET {key} 1" for key in OWN + OTHERS]])
    cluster.wait(0.1)
    return cluster


def log_in(cluster: SimCluster, node: str, level: str = "DC_QUORUM") -> Any:
    client = cluster.connect(node, level)
    assert client.ask("AUTH shop any") == "OK"
    return client


def scanned(client: Any, command: str) -> list[str]:
    cursor, keys = client.ask(f"{command} 0 COUNT 50")
    while cursor != "0":
        cursor, page = client.ask(f"{command} {cursor} COUNT 50")
        keys += page
    return sorted(keys)


@pytest.mark.parametrize(("node", "level"), [("a1", "DC_ONE"), ("b2", "DC_QUORUM"), ("p1", "DC_QUORUM")])
def test_listings_have_only_readable_keys(node: str, level: str) -> None:
    cluster = with_tenants("a1 a2 b1 b2 c1 c2")
    cluster.start_proxies("p1")
    shop = log_in(cluster, node, level)
    assert sorted(shop.ask("KEYS *")) == scanned(shop, "SCAN") == scanned(shop, "CLUSTERSCAN") == OWN
    assert len(chosen := {shop.ask("RANDOMKEY") for _ in range(12)}) > 1
    assert chosen <= {*OWN}
    cluster.ask("a1", "ACL SETUSER shop resetkeys clearselectors")
    assert [shop.ask("KEYS *"), shop.ask("RANDOMKEY")] == [[], None]


@pytest.mark.parametrize("storage", ["memory", "redis"])
def test_each_database_has_its_own_readable_keys(storage: Any) -> None:
    cluster = SimCluster.started(storage=storage)
    writes = [f"SET {key} 1" for key in ("one", "two")]
    cluster.connect("a1").pipeline(*writes, "SELECT 1", *writes)
    cluster.ask("a1", "ACL SETUSER shop on nopass +@all ~one db=0 (+@all ~two db=1)")
    replies = log_in(cluster, "b1").pipeline("KEYS *", "RANDOMKEY", "SELECT 1", "KEYS *", "RANDOMKEY")
    assert replies == [["one"], "one", "OK", ["two"], "two"]


def test_a_transaction_lists_no_key_that_it_may_only_write() -> None:
    shop = log_in(with_tenants(), "b1")
    listings = ["KEYS *", "SCAN 0 COUNT 999", "RANDOMKEY"]
    _, _, keys, (_, page), one, _ = shop.ask(
        "MULTI", "SET {t}drop:2 1", "SET shop:3 1", *listings, "SET shop:4 1", "EXEC"
    )
    assert sorted(keys) == sorted(page) == sorted([*OWN, "shop:3"])
    assert one in keys


def test_randomkey_in_a_transaction_finds_the_last_readable_key() -> None:
    cluster = with_tenants()
    cluster.ask("a1", "DEL {t}read {t}shop")
    shop = log_in(cluster, "b1")
    for _ in range(8):
        assert shop.ask("MULTI", "DEL shop:1", "RANDOMKEY", "SET shop:1 1", "EXEC")[1] == "shop:2"


@pytest.mark.parametrize("declared", ["0", "1 shop:1", "2 shop:1 shop:2"])
def test_scripts_list_only_readable_keys(declared: str) -> None:
    shop = log_in(with_tenants(**{"cluster.primaries": "one rack"}), "b1")
    assert sorted(shop.ask(f"EVAL return(redis.call('KEYS','*')) {declared}")) == OWN
    assert sorted(shop.ask(f"EVAL return(redis.call('KEYS','{{t}}*')) {declared}")) == OWN[2:]
    assert (
        sorted(shop.ask(f"EVAL return(redis.call('SCAN',0,'COUNT',999,'MATCH','{{t}}*')) {declared}")[1])
        == OWN[2:]
    )
    assert {shop.ask(f"EVAL return(redis.call('RANDOMKEY')) {declared}") for _ in range(5)} <= {*OWN}


def test_the_keys_of_a_slot_are_the_readable_ones() -> None:
    shop = log_in(with_tenants(), "a1")
    assert sorted(shop.ask(f"CLUSTER GETKEYSINSLOT {shop.ask('CLUSTER KEYSLOT t')} 2")) == OWN[2:]


@pytest.mark.parametrize("node", ["b1", "p1"])
def test_events_follow_the_present_rights_of_a_subscriber(node: str) -> None:
    cluster = with_tenants()
    cluster.start_proxies("p1")
    cluster.ask("a1", "CONFIG SET notify-keyspace-events KEA")
    shop = log_in(cluster, node)
    shop.ask("HELLO 3")
    shop.send("PSUBSCRIBE __key*")

    def heard() -> list[tuple[str, str]]:
        cluster.wait(0.2)
        shop.pushed.clear()
        cluster.ask_each("a1", [f"SET {key} 2" for key in ("shop:1", "other:1", "{t}drop:1")])
        cluster.wait(0.2)
        return [tuple(message[2:]) for message in shop.pushed]

    assert heard() == [("__keyspace@0__:shop:1", "set"), ("__keyevent@0__:set", "shop:1")]
    cluster.ask("c1", "ACL SETUSER shop resetkeys ~other:*")
    assert heard() == [("__keyspace@0__:other:1", "set"), ("__keyevent@0__:set", "other:1")]


def test_the_channels_of_other_keys_are_not_listed() -> None:
    cluster = with_tenants()
    for channel in ("news", "__keyspace@0__:other:1", "__keyspace@0__:shop:1"):
        cluster.connect("a1").send(f"SUBSCRIBE {channel}")
    cluster.wait(0.2)
    assert sorted(log_in(cluster, "b1").ask("PUBSUB CHANNELS")) == ["__keyspace@0__:shop:1", "news"]
