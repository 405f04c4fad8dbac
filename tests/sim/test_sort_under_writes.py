"""SORT with patterns, while each round trip for their keys brings new elements."""

from itertools import count
from typing import Any

import pytest

from tests.sim.old.spanning import ONE, QUORUM, started
from trio_dynomite.model import Level
from trio_dynomite.testing.simulation import Simulation


def sorted_under_writes(command: str, level: Level, timeout_s: float = 2.0) -> Any:
    cluster = started([2, 2, 2] if level else [3])
    primary, numbers = cluster.primary(b"feed"), count(1)
    client, writer = cluster.client(primary, level), cluster.client(primary, level)
    writer("RPUSH feed " + " ".join([str(next(numbers)) for _ in range(20)]))
    client.connection.node.engine.deadlines.request_timeout_s = timeout_s
    replies = client.send(command)

    def is_answered() -> bool:
        pushed = " ".join([str(next(numbers)) for _ in range(10)])
        writer.send(f"LPUSH feed {pushed}", "LTRIM feed 0 19")
        return bool(replies)

    cluster.run_until(is_answered, within_s=3.0)
    return replies[0]


@pytest.mark.parametrize("level", [ONE, QUORUM], ids=lambda level: level.name)
def test_sort_ends_while_others_add_elements(level: Level) -> None:
    assert sorted_under_writes("SORT feed BY weight* GET weight*", level) == [None] * 20
    assert sorted_under_writes("SORT_RO feed BY weight* GET weight*", level) == [None] * 20
    assert sorted_under_writes("SORT feed BY weight* STORE {feed}sorted", level) == 20


@pytest.mark.parametrize(("command", "is_at_primary"), [("SORT", True), ("SORT_RO", False)])
def test_sort_on_one_hash_tag_sees_whole_transactions(command: str, is_at_primary: bool) -> None:
    cluster = started([3], prepare=Simulation.give_servers)
    primary = cluster.primary(b"t")
    other = min(set(cluster.names) - {primary})
    client, writer = cluster.client(primary if is_at_primary else other), cluster.client(primary)
    writer(*[f"SET {{t}}object{number} x" for number in range(600)])  # too many for the cache
    writer("RPUSH {t}ids " + " ".join(map(str, range(20))))
    for old in range(200):
        added, deleted = f"RPUSH {{t}}ids {old + 20}", f"DEL {{t}}object{old}"
        writer.send("MULTI", added, "LPOP {t}ids", deleted, "EXEC")

    for _ in range(10):
        assert client(f"{command} {{t}}ids BY nosort GET {{t}}object*") == [b"x"] * 20


def test_transaction_gets_an_error_for_an_uncached_key_of_a_pattern() -> None:
    client = started(prepare=Simulation.give_servers).client(level=QUORUM)
    client("RPUSH {t}ids 0 1 2")

    (reply,) = client("MULTI", "SORT {t}ids BY {t}weight*", "EXEC")

    assert "must be among the declared keys" in str(reply)
    assert client("LLEN {t}ids") == 3


def test_sort_after_watch_gets_the_keys_of_all_primaries() -> None:
    client, numbers = started([3]).client(), range(8)
    client(*[f"SET object{number} {number}" for number in numbers], "RPUSH $b 0 1 2 3 4 5 6 7")

    assert client("WATCH $b", "SORT_RO $b BY nosort GET object*") == [b"%d" % number for number in numbers]


def test_sort_into_its_source_gives_up() -> None:
    """With a copy of its source, it would undo the writes since."""
    assert "kept changing" in sorted_under_writes("SORT feed BY weight* STORE feed", ONE, 0.1)


@pytest.mark.parametrize("pattern", ["*{t}", "*->{t}"])
def test_tag_behind_the_star_does_not_keep_keys_on_one_primary(pattern: str) -> None:
    client, tags = started([3]).client(), [f"{{{number}}}" for number in range(8)]
    client(*[f"SET {tag}{{t}} v" for tag in tags], *[f"HSET {tag} {{t}} v" for tag in tags])
    client("RPUSH {t}ids " + " ".join(tags))

    assert client("MULTI", f"SORT_RO {{t}}ids BY nosort GET {pattern}", "EXEC") == [[b"v"] * 8]


@pytest.mark.parametrize("is_at_primary", [True, False], ids=["here", "forwarded"])
@pytest.mark.parametrize("command", ["SORT_RO", "SORT"])
def test_sort_on_one_hash_tag_ends_while_its_keys_are_lent(command: str, is_at_primary: bool) -> None:
    cluster = started([3])
    tag = next(
        tag for tag in map("{%d}".__mod__, count()) if cluster.primary(tag.encode()) != cluster.borrower
    )
    home = cluster.primary(tag.encode()) if is_at_primary else cluster.borrower
    client, numbers = cluster.client(home), count(5)
    writers = [cluster.client(cluster.borrower) for _ in range(50)]
    client(*[f"SET {tag}object{number} x" for number in range(5)], f"RPUSH {tag}ids 0 1 2 3 4")

    def write() -> None:
        writer = writers[(new := next(numbers)) % len(writers)]
        added = [f"RPUSH {tag}ids {new}", f"SET {tag}object{new} x", f"LPOP {tag}ids", "INCR $c"]
        writer.send("MULTI", *added, "EXEC")

    cluster.run_until(lambda: write() or cluster.count("spanning") > 20)
    replies = client.send(f"{command} {tag}ids BY nosort GET {tag}object*", f"LTRIM {tag}ids 0 0")
    cluster.run_until(lambda: write() or replies)

    assert replies[0] == [b"x"] * 5


def test_sort_after_watch_gets_uncached_keys_of_its_hash_tag() -> None:
    cluster = started([3], prepare=Simulation.give_servers)
    client = cluster.client(min(set(cluster.names) - {cluster.primary(b"t")}))
    client(*[f"SET {{t}}object{number} x" for number in range(600)], "RPUSH {t}ids 0 1 2")

    assert client("WATCH {t}ids", "SORT_RO {t}ids BY nosort GET {t}object*") == [b"x"] * 3


@pytest.mark.parametrize("is_at_primary", [True, False], ids=["here", "forwarded"])
def test_sort_after_watch_needs_no_free_memory(is_at_primary: bool) -> None:
    cluster = started([3])
    primary = cluster.primary(b"t")
    client = cluster.client(primary if is_at_primary else min(set(cluster.names) - {primary}))
    client("RPUSH {t}ids 0", "SET {t}object0 x")
    cluster.client(primary)("CONFIG SET maxmemory 1")

    assert client("WATCH {t}ids", "SORT_RO {t}ids GET {t}object*") == [b"x"]
    assert client("SORT {t}ids GET {t}object* STORE {t}sorted").startswith("OOM")


def test_sort_after_watch_is_repeated_if_its_primary_dies() -> None:
    cluster = started()
    primary = cluster.primary(b"t")
    client = cluster.client(min(set(cluster.names) - {primary}), QUORUM)
    client("RPUSH {t}ids 0", "SET {t}object0 x", "WATCH {t}ids")
    cluster.simulation.nodes[primary].pause()
    replies = client.send("SORT_RO {t}ids GET {t}object*")
    cluster.simulation.run_for(0.05)

    cluster.simulation.crash(primary)
    cluster.run_until(lambda: replies)

    assert replies == [[b"x"]]
