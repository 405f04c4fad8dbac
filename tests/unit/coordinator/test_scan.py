"""SCAN: every key that is there throughout comes exactly once, whatever else changes."""

import random
from collections.abc import Callable, Iterator

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.unit.coordinator.lone_node import Lone, decoded, lone_node
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

PARTITIONERS = ["slots", "murmur"]


def scan(ask: Callable[..., list[object]], *options: bytes) -> Iterator[list[bytes]]:
    """The pages of a whole scan."""
    cursor = b"0"
    for _ in range(100_000):
        cursor, page = ask(b"SCAN", cursor, *options)  # type: ignore[assignment]
        yield page  # type: ignore[misc]
        if cursor == b"0":
            return
    raise AssertionError("the scan does not end")


def fill(lone: Lone, keys: list[bytes]) -> None:
    for key in keys:
        assert lone.ask(b"SET", key, b"v") == b"OK"


@pytest.mark.slow
@pytest.mark.parametrize("partitioner", PARTITIONERS)
@pytest.mark.parametrize("count", [b"1", b"7", b"10", b"1000", b"1000000000"])
def test_scan_returns_every_key_once(partitioner: str, count: bytes) -> None:
    lone = lone_node(partitioner)
    keys = [b"key:%d" % number for number in range(300)] + [b"{tag}%d" % number for number in range(50)]
    fill(lone, keys)

    pages = list(scan(lone.ask, b"COUNT", count))

    assert sorted(key for page in pages for key in page) == sorted(keys)
    if partitioner == "slots":
        assert max(map(len, pages)) <= int(count)


def test_an_empty_database_is_scanned_in_one_call() -> None:
    assert list(scan(lone_node().ask)) == [[]]


@pytest.mark.parametrize("partitioner", PARTITIONERS)
@pytest.mark.parametrize(
    ("keys", "options"), [(9, ()), (300, (b"COUNT", b"300")), (300, (b"COUNT", b"9999"))]
)
def test_scan_with_a_count_of_all_keys_returns_them_in_one_call(
    partitioner: str, keys: int, options: tuple[bytes, ...]
) -> None:
    lone = lone_node(partitioner)
    fill(lone, [b"key:%d" % number for number in range(keys)])

    assert list(map(len, scan(lone.ask, *options))) == [keys]
    assert list(map(len, scan(lone.ask, *options, b"MATCH", b"key:7", b"TYPE", b"string"))) == [1]


def test_removed_elements_do_not_empty_the_pages_of_a_collection() -> None:
    lone = lone_node()
    fields = [b"f%d" % number for number in range(2000)]
    lone.ask(b"HSET", b"h", *[word for field in fields for word in (field, b"v")])
    lone.ask(b"HDEL", b"h", *fields[500:])

    cursor, page = lone.ask(b"HSCAN", b"h", b"0", b"COUNT", b"1000", b"NOVALUES")

    assert cursor == b"0"
    assert sorted(page) == sorted(fields[:500])


def test_scan_count_applies_before_the_filters() -> None:
    lone = lone_node()
    fill(lone, [b"key:%d" % number for number in range(300)])

    assert len(list(scan(lone.ask, b"COUNT", b"10", b"MATCH", b"nothing"))) >= 25
    assert len(list(scan(lone.ask, b"COUNT", b"10", b"TYPE", b"hash"))) >= 25


@pytest.mark.parametrize("partitioner", PARTITIONERS)
def test_scan_cursors_survive_conversion_to_a_double(partitioner: str) -> None:
    """In JavaScript, and by Lua, which writes 14 digits."""
    lone = lone_node(partitioner)
    keys = [b"key:%d" % number for number in range(300)] + [b"{tag}%d" % number for number in range(200)]
    fill(lone, keys)
    cursor, seen = b"0", []
    while True:
        cursor, page = lone.ask(b"SCAN", b"%.14g" % float(cursor), b"COUNT", b"3")
        seen += page
        if cursor == b"0":
            break

    assert sorted(seen) == sorted(keys)


def test_cursor_fits_into_a_double() -> None:
    simulation = Simulation(layout([1, 1]), 7)
    simulation.start()
    for number in range(60):
        simulation.ask("d1r1n1", Level.DC_QUORUM, b"SET", b"key:%d" % number, b"v")

    def cursor() -> int:
        told = decoded(simulation.ask("d1r1n1", Level.DC_ONE, b"SCAN", b"0", b"COUNT", b"30"))
        return int(told[0])

    assert 0 < cursor() < 1 << 44


@pytest.mark.parametrize("partitioner", PARTITIONERS)
def test_a_slot_with_many_keys_is_given_in_pages(partitioner: str) -> None:
    lone = lone_node(partitioner)
    keys = [b"{one}%d" % number for number in range(1000)]
    fill(lone, keys)

    pages = [page for page in scan(lone.ask, b"COUNT", b"100") if page]

    assert sorted(key for page in pages for key in page) == sorted(keys)
    assert max(map(len, pages)) == 100 or partitioner != "slots"


@settings(max_examples=25, deadline=None)
@given(st.integers(0, 2**32), st.sampled_from(PARTITIONERS))
def test_scan_returns_lasting_keys_once_while_others_are_added_and_deleted(
    seed: int, partitioner: str
) -> None:
    rng = random.Random(seed)
    lone = lone_node(partitioner)
    stay = {b"{t%d}stay:%d" % (n % 5, n) for n in range(60)}
    come_and_go = [b"{t%d}pass:%d" % (n % 5, n) for n in range(60)]
    fill(lone, [*stay, *rng.sample(come_and_go, 30)])
    cursor, seen = b"0", []
    for _ in range(10_000):
        cursor, page = lone.ask(b"SCAN", cursor, b"COUNT", b"%d" % rng.randint(1, 20))
        seen += page
        for key in rng.sample(come_and_go, 5):
            lone.ask(*((b"SET", key, b"v") if rng.random() < 0.5 else (b"DEL", key)))
        if cursor == b"0":
            break

    assert cursor == b"0"
    assert sorted(key for key in seen if key in stay) == sorted(stay)


def test_match_and_type_filter_keys_and_do_not_end_the_scan() -> None:
    lone = lone_node()
    fill(lone, [b"a:%d" % n for n in range(40)] + [b"b:%d" % n for n in range(200)])

    assert sum(map(len, scan(lone.ask, b"MATCH", b"a:*", b"COUNT", b"5"))) == 40
    assert sum(map(len, scan(lone.ask, b"MATCH", b"a:[12]"))) == 2
    assert sum(map(len, scan(lone.ask, b"TYPE", b"string"))) == 240
    assert sum(map(len, scan(lone.ask, b"TYPE", b"hash"))) == 0
    lone.ask(b"HSET", b"{a hash}", b"f", b"v")
    assert sum(map(len, scan(lone.ask, b"TYPE", b"hash"))) == 1


def test_deleted_and_expired_keys_are_not_shown() -> None:
    lone = lone_node()
    fill(lone, [b"stay", b"gone"])
    lone.ask(b"DEL", b"gone")
    lone.ask(b"SET", b"brief", b"v", b"PX", b"50")
    lone.now_s += 1
    lone.turn()

    assert [key for page in scan(lone.ask) for key in page] == [b"stay"]


@pytest.mark.parametrize("cursor", [b"-1", b"x", b"", b"1.5", b" 1", b"99999999999999999999999"])
def test_invalid_cursor_is_refused(cursor: bytes) -> None:
    assert str(lone_node().ask(b"SCAN", cursor)) == "ERR invalid cursor"


@pytest.mark.parametrize("cursor", [b"1", b"281474976710655", b"4611686018427387903"])
def test_scan_accepts_any_number_as_a_cursor(cursor: bytes) -> None:
    reply = lone_node().ask(b"SCAN", cursor)

    assert reply[1] == []


@pytest.mark.parametrize(
    ("options", "mistake"),
    [
        ((b"COUNT",), "ERR syntax error"),
        ((b"TYPE", b"Foo"), "ERR unknown type name 'Foo'"),
        ((b"COUNT", b"0"), "ERR syntax error"),
        ((b"COUNT", b"-1"), "ERR syntax error"),
        ((b"COUNT", b"x"), "ERR value is not an integer or out of range"),
        ((b"NOSUCH", b"1"), "ERR syntax error"),
    ],
)
def test_invalid_scan_options_get_the_errors_of_redis(options: tuple[bytes, ...], mistake: str) -> None:
    assert str(lone_node().ask(b"SCAN", b"0", *options)) == mistake


@pytest.mark.thorough
@pytest.mark.slow
@pytest.mark.parametrize("partitioner", PARTITIONERS)
def test_a_scan_covers_all_nodes_and_may_continue_at_any_of_them(partitioner: str) -> None:
    simulation = Simulation(layout([2, 1, 2], partitioner=partitioner), 7)
    simulation.start()
    nodes = sorted(simulation.nodes)
    keys = [b"key:%d" % number for number in range(60)]
    for number, key in enumerate(keys):
        assert simulation.ask(nodes[number % 5], Level.DC_QUORUM, b"SET", key, b"v") == b"+OK\r\n"
    cursor, seen, turn = b"0", [], 0
    while turn == 0 or cursor != b"0":
        name, turn = nodes[turn % 5], turn + 1
        cursor, page = decoded(simulation.ask(name, Level.DC_ONE, b"SCAN", cursor, b"COUNT", b"9"))
        seen += page

    assert sorted(seen) == sorted(keys)
    assert turn > 6
