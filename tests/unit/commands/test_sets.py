"""What the oracle cannot show of sets: chance, pages, and how much work an intersection is."""

import pytest

from tests.keyspace import Events, Run
from trio_dynomite.commands.scan_options import page
from trio_dynomite.commands.sets.algebra import sintercard
from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.views import SetView


def members(reply: bytes) -> list[bytes]:
    return sorted(reply.split(b"\r\n")[2::2])


def test_members_are_added_and_looked_up(run: Run) -> None:
    assert run("SADD key a b a") == b":2\r\n"
    assert run("SADD key b c") == b":1\r\n"
    assert run("SMISMEMBER key a x") == b"*2\r\n:1\r\n:0\r\n"
    assert run("SCARD key") == b":3\r\n"


@pytest.mark.parametrize(("resp", "kind"), [(2, b"*"), (3, b"~")])
def test_set_replies_follow_the_clients_protocol(ks: StoreKeyspace, run: Run, resp: int, kind: bytes) -> None:
    ks.resp = resp
    run("SADD key a")
    for line in ("SMEMBERS key", "SINTER key", "SUNION key", "SDIFF key", "SPOP key 1"):
        assert run(line) == kind + b"1\r\n$1\r\na\r\n"
    assert run("SPOP key 1") == kind + b"0\r\n"
    run("SADD key a")
    assert run("SRANDMEMBER key 1") == b"*1\r\n$1\r\na\r\n"


def test_spop_removes_the_returned_members_and_publishes_events(run: Run, events: Events) -> None:
    run("SADD key a b c d")
    events.clear()
    popped = members(run("SPOP key 3"))
    assert len(popped) == 3
    assert members(run("SMEMBERS key")) == sorted({b"a", b"b", b"c", b"d"} - set(popped))
    run("SPOP key 0")
    run("SPOP key")
    run("SPOP key")
    assert events == [("spop", b"key"), ("spop", b"key"), ("del", b"key")]


def test_srandmember_with_a_negative_count_can_return_every_member(run: Run) -> None:
    run("SADD key a b c")
    drawn = members(run("SRANDMEMBER key -60"))
    assert len(drawn) == 60
    assert set(drawn) == {b"a", b"b", b"c"}
    assert members(run("SRANDMEMBER key 60")) == [b"a", b"b", b"c"]


def test_sscan_returns_all_members_over_several_pages(run: Run) -> None:
    run("SADD key " + " ".join(f"m{number:03}" for number in range(200)))
    cursor, found, pages = "0", list[bytes](), 0
    while cursor != "0" or not found:
        reply = run(f"SSCAN key {cursor}").split(b"\r\n")
        cursor, found, pages = reply[2].decode(), found + reply[5::2], pages + 1
    assert pages > 1
    assert sorted(found) == [b"m%03d" % number for number in range(200)]


@pytest.mark.parametrize(
    ("line", "found"),
    [
        ("SINTER a b c", "x"),
        ("SUNION a b c", "uvwxyz"),
        ("SDIFF a b c", "v"),
        ("SDIFF a b a", ""),
        ("SINTER a absent", ""),
        ("SUNION absent c", "xu"),
        ("SDIFF absent a", ""),
    ],
)
def test_union_intersection_and_difference_are_returned_and_stored(run: Run, line: str, found: str) -> None:
    run("SADD a v w x")
    run("SADD b w x y z")
    run("SADD c x u")
    assert members(run(line)) == sorted(letter.encode() for letter in found)
    store, *keys = line.split()
    assert run(f"{store}STORE a {' '.join(keys)}") == b":%d\r\n" % len(found)
    assert members(run("SMEMBERS a")) == sorted(letter.encode() for letter in found)


def test_set_store_commands_replace_a_target_of_any_type_and_clear_its_ttl(
    ks: StoreKeyspace, run: Run
) -> None:
    run("SADD a x")
    run("SET target text EX 100")
    assert run("SUNIONSTORE target a") == b":1\r\n"
    assert (ks.kind(b"target"), ks.expires_ms(b"target")) == ("set", 0)
    assert run("SDIFFSTORE target a a") == b":0\r\n"
    assert ks.kind(b"target") is None


def test_set_store_commands_with_a_wrong_type_leave_the_destination_unchanged(
    ks: StoreKeyspace, run: Run
) -> None:
    run("SADD target x")
    run("SET text x")
    for name in ("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE"):
        assert run(f"{name} target absent text").startswith(b"-WRONGTYPE")
    assert run("SMOVE target text x").startswith(b"-WRONGTYPE")
    assert run("SCARD target") == b":1\r\n"


def test_intersection_iterates_the_smallest_set_up_to_the_limit(
    ks: StoreKeyspace, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    run("SADD big " + " ".join(map(str, range(100))))
    run("SADD small " + " ".join(map(str, range(20))))
    asked = []
    contains = SetView.__contains__
    monkeypatch.setattr(
        SetView, "__contains__", lambda self, member: asked.append(member) or contains(self, member)
    )
    assert run("SINTERCARD 2 big small") == b":20\r\n"
    assert len(asked) == 20
    asked.clear()
    assert sintercard(ks, [b"SINTERCARD", b"2", b"big", b"small", b"LIMIT", b"3"]) == b":3\r\n"
    assert len(asked) == 3


ASCENDING = [b"%d" % number for number in (-(2**63), *range(-5, 505), 2**63 - 1)]


@pytest.mark.parametrize(
    "line",
    [
        *("SMEMBERS key", "SINTER key key", "SUNION key none", "SDIFF key none", "SPOP key 512"),
        *("SRANDMEMBER key 600", "SORT key BY nosort", "SORT_RO key BY nosort DESC"),
    ],
)
def test_small_set_of_integers_is_listed_in_ascending_order(run: Run, line: str) -> None:
    run("SADD key", *ASCENDING[::-1])
    assert run(line) == bulk_array(ASCENDING)


def test_small_set_of_integers_is_scanned_in_one_page(run: Run) -> None:
    run("SADD key", *ASCENDING)
    assert run("SSCAN key 0 COUNT 1") == run("SSCAN key 7 COUNT 1") == page(0, ASCENDING)
    assert run("SSCAN key 0 MATCH -[12]") == page(0, [b"-2", b"-1"])


@pytest.mark.parametrize("other", [b"600 601", b"007", b"+1", b"1_0", b"%d" % 2**63, b"x"])
def test_set_that_is_no_intset_is_scanned_in_pages(run: Run, other: bytes) -> None:
    run("SADD key", *ASCENDING[1:], *other.split())
    assert not run("SSCAN key 0").startswith(b"*2\r\n$1\r\n0\r\n")
