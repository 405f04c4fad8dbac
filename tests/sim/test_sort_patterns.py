"""SORT with patterns, while each round trip for their keys brings new elements.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from itertools import count
from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"


def sorted_under_writes(command: str, level: str, timeout_s: float = 2.0) -> Any:
    cluster = SimCluster.started(
        "a1 a2 a3" if level == ONE else SIX, settings={"timeouts.request": timeout_s}
    )
    primary, numbers = cluster.replicas("a1", "feed")[0], count(1)
    client, writer = cluster.connect(primary, level), cluster.connect(primary, level)
    writer.ask("RPUSH feed " + " ".join([str(next(numbers)) for _ in range(20)]))
    replies = client.send(command)

    def is_answered() -> bool:
        pushed = " ".join([str(next(numbers)) for _ in range(10)])
        writer.send(f"LPUSH feed {pushed}", "LTRIM feed 0 19")
        return bool(replies)

    cluster.wait_until(is_answered, within_s=3.0, every_s=0.0005)
    return replies[0]


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_sort_ends_while_others_add_elements(level: str) -> None:
    assert sorted_under_writes("SORT feed BY weight* GET weight*", level) == [None] * 20
    assert sorted_under_writes("SORT_RO feed BY weight* GET weight*", level) == [None] * 20
    assert sorted_under_writes("SORT feed BY weight* STORE {feed}sorted", level) == 20


@pytest.mark.parametrize(("command", "is_at_primary"), [("SORT", True), ("SORT_RO", False)])
def test_sort_on_one_hash_tag_sees_whole_transactions(command: str, is_at_primary: bool) -> None:
    cluster = SimCluster.started("a1 a2 a3", storage="redis")
    primary = cluster.replicas("a1", "t")[0]
    other = min(set(cluster.nodes) - {primary})
    client, writer = cluster.connect(primary if is_at_primary else other), cluster.connect(primary, ONE)
    writer.ask(*[f"SET {{t}}object{number} x" for number in range(600)])  # too many for the cache
    writer.ask("RPUSH {t}ids " + " ".join(map(str, range(20))))
    for old in range(200):
        added, deleted = f"RPUSH {{t}}ids {old + 20}", f"DEL {{t}}object{old}"
        writer.send("MULTI", added, "LPOP {t}ids", deleted, "EXEC")

    for _ in range(10):
        assert client.ask(f"{command} {{t}}ids BY nosort GET {{t}}object*") == ["x"] * 20


def test_transaction_gets_an_error_for_an_uncached_key_of_a_pattern() -> None:
    client = SimCluster.started(storage="redis").connect("a1")
    client.ask("RPUSH {t}ids 0 1 2")

    (reply,) = client.ask("MULTI", "SORT {t}ids BY {t}weight*", "EXEC")

    assert "must be among the declared keys" in str(reply)
    assert client.ask("LLEN {t}ids") == 3


def test_sort_after_watch_gets_the_keys_of_all_primaries() -> None:
    client, numbers = SimCluster.started("a1 a2 a3").connect("a1", ONE), range(8)
    client.ask(*[f"SET object{number} {number}" for number in numbers], "RPUSH beet 0 1 2 3 4 5 6 7")

    assert client.ask("WATCH beet", "SORT_RO beet BY nosort GET object*") == [
        str(number) for number in numbers
    ]


def test_sort_store_into_its_source_fails_while_the_source_keeps_changing() -> None:
    """With a copy of its source, it would undo the writes since."""
    assert "kept changing" in sorted_under_writes("SORT feed BY weight* STORE feed", ONE, 0.1)


@pytest.mark.parametrize("pattern", ["*{t}", "*->{t}"])
def test_sort_pattern_with_a_hash_tag_after_the_star_finds_keys_of_all_primaries(pattern: str) -> None:
    client, tags = SimCluster.started("a1 a2 a3").connect("a1", ONE), [f"{{{number}}}" for number in range(8)]
    client.ask(*[f"SET {tag}{{t}} v" for tag in tags], *[f"HSET {tag} {{t}} v" for tag in tags])
    client.ask("RPUSH {t}ids " + " ".join(tags))

    assert client.ask("MULTI", f"SORT_RO {{t}}ids BY nosort GET {pattern}", "EXEC") == [["v"] * 8]


@pytest.mark.sampled
@pytest.mark.parametrize("is_at_primary", [True, False], ids=["here", "forwarded"])
@pytest.mark.parametrize("command", ["SORT_RO", "SORT"])
def test_sort_on_one_hash_tag_ends_while_transactions_lock_its_keys(
    command: str, is_at_primary: bool
) -> None:
    cluster = SimCluster.started("a1 a2 a3")
    tag, txn_coordinator = "{almond}", "a2"
    home = "a1" if is_at_primary else txn_coordinator
    client, numbers = cluster.connect(home, ONE), count(5)
    writers = [cluster.connect(txn_coordinator, ONE) for _ in range(50)]
    client.ask(*[f"SET {tag}object{number} x" for number in range(5)], f"RPUSH {tag}ids 0 1 2 3 4")

    def write() -> None:
        writer = writers[(new := next(numbers)) % len(writers)]
        added = [f"RPUSH {tag}ids {new}", f"SET {tag}object{new} x", f"LPOP {tag}ids", "INCR cocoa"]
        writer.send("MULTI", *added, "EXEC")

    cluster.wait_until(lambda: write() or cluster.total("spanning_requests") > 20, every_s=0.0005)
    replies = client.send(f"{command} {tag}ids BY nosort GET {tag}object*", f"LTRIM {tag}ids 0 0")
    cluster.wait_until(lambda: write() or replies, 6, every_s=0.0005)

    assert replies[0] == ["x"] * 5


def test_sort_after_watch_gets_uncached_keys_of_its_hash_tag() -> None:
    cluster = SimCluster.started("a1 a2 a3", storage="redis")
    client = cluster.connect("a2", ONE)
    client.ask(*[f"SET {{t}}object{number} x" for number in range(600)], "RPUSH {t}ids 0 1 2")

    assert client.ask("WATCH {t}ids", "SORT_RO {t}ids BY nosort GET {t}object*") == ["x"] * 3


@pytest.mark.parametrize("is_at_primary", [True, False], ids=["here", "forwarded"])
def test_sort_after_watch_needs_no_free_memory(is_at_primary: bool) -> None:
    cluster = SimCluster.started("a1 a2 a3")
    primary = cluster.replicas("a1", "t")[0]
    client = cluster.connect(primary if is_at_primary else min(set(cluster.nodes) - {primary}), ONE)
    client.ask("RPUSH {t}ids 0", "SET {t}object0 x")
    cluster.connect(primary, ONE).ask("CONFIG SET maxmemory 1")

    assert client.ask("WATCH {t}ids", "SORT_RO {t}ids GET {t}object*") == ["x"]
    assert client.ask("SORT {t}ids GET {t}object* STORE {t}sorted").startswith("OOM")


def test_sort_after_watch_is_repeated_if_its_primary_dies() -> None:
    cluster = SimCluster.started()
    primary = cluster.replicas("a1", "t")[0]
    client = cluster.connect(min(set(cluster.nodes) - {primary}), QUORUM)
    client.ask("RPUSH {t}ids 0", "SET {t}object0 x", "WATCH {t}ids")
    cluster.pause(primary)
    replies = client.send("SORT_RO {t}ids GET {t}object*")
    cluster.wait(0.05)

    cluster.kill(primary)
    cluster.wait_until(lambda: replies)

    assert replies == [["x"]]


def test_sort_that_reads_all_datacenters_is_a_transaction_on_their_latest_writes() -> None:
    cluster = SimCluster.started(f"{SIX} / x1", settings={"homes.default": "none"})
    reader, writer = cluster.connect("a1", "DC_EACH_SAFE_QUORUM"), cluster.connect("x1", QUORUM)
    cluster.delay("x1", SIX, 0.05)
    writer.ask("RPUSH ids 0 1 2 3", *[f"SET object{number} x" for number in range(4)])

    assert reader.ask("SORT_RO ids BY nosort GET object*") == ["x"] * 4
    assert cluster.total("spanning_requests") == 1
    assert reader.ask("SORT ids GET object* STORE sorted") == 4
