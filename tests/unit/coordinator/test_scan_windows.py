"""SCAN over a hash tag with very many keys costs as much for each key as over any others."""

from collections.abc import Iterator
from random import Random

import pytest

from tests.engines import rocks_store
from tests.unit.coordinator.lone_node import Lone, lone_node
from tests.unit.coordinator.test_scan import PARTITIONERS, scan
from trio_dynomite.coordinator.all_keys import scanner, windows
from trio_dynomite.coordinator.all_keys.places import FINE_BITS, PLACE_BITS
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import Scan
from trio_dynomite.storage.store import Store

STEP = 20
KEYS = [b"{queue}%d" % number for number in range(100 * STEP)]


@pytest.fixture(autouse=True)
def short_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (scanner, windows):
        monkeypatch.setattr(module, "KEYS_A_STEP", STEP)


@pytest.fixture
def passes(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The slots whose names were read for a window."""
    slots, keys = list[int](), Store.keys

    def counting(store: Store, slot: int) -> Iterator[bytes]:
        slots.append(slot)
        return keys(store, slot)

    monkeypatch.setattr(Store, "keys", counting)
    return slots


def write(lone: Lone, keys: list[bytes]) -> Lone:
    assert lone.ask(b"MSET", *[word for key in keys for word in (key, b"v")]) == b"OK"
    return lone


def found(lone: Lone, *options: bytes) -> list[bytes]:
    return sorted(key for page in scan(lone.ask, *options) for key in page)


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("partitioner", PARTITIONERS)
@pytest.mark.parametrize("is_on_disk", [False, True])
def test_scan_reads_a_huge_slot_only_a_few_times(
    partitioner: str, is_on_disk: bool, passes: list[int]
) -> None:
    lone = lone_node(partitioner, rocks_store) if is_on_disk else lone_node(partitioner)
    others = [b"key:%d" % number for number in range(50)]
    write(lone, KEYS + others).ask(b"DEL", *KEYS[:500])

    pages = list(scan(lone.ask))

    assert sorted(key for page in pages for key in page) == sorted(KEYS[500:] + others)
    assert max(map(len, pages)) == 10 or partitioner != "slots"
    assert len(passes) <= 10


def test_scan_finds_keys_written_after_an_earlier_scan_cached_the_slot(passes: list[int]) -> None:
    lone = write(lone_node(), KEYS[:100])
    lone.ask(b"SCAN", b"0")
    passes.clear()
    write(lone, KEYS[100:125]).turn()
    write(lone, KEYS[125:150])

    assert found(lone) == sorted(KEYS[:150])
    assert not passes


@pytest.mark.slow
def test_concurrent_scans_return_their_keys_once_while_keys_are_added_and_deleted() -> None:
    rng, lone = Random(1), write(lone_node(), KEYS[:300])
    begun = [{b"0"} for _ in range(20)]
    scans = {number: scan(lone.ask, b"COUNT", b"%d" % rng.randint(5, 60)) for number in range(20)}
    seen: list[list[bytes]] = [[] for _ in scans]
    while scans:
        number = rng.choice([*scans])
        if begun[number] == {b"0"}:
            write(lone, KEYS[300 + 10 * number :][:10])
            begun[number] = set(lone.ask(b"KEYS", b"{queue}[0-9]*"))
        page = next(scans[number], None)
        seen[number] += page or []
        if page is None:
            del scans[number]
        lone.ask(rng.choice([b"INCR", b"DEL"]), b"{queue}passing:%d" % rng.randrange(50))

    for keys, wanted in zip(seen, begun, strict=True):
        assert len(keys) == len(set(keys))
        assert wanted <= set(keys)


def test_scan_call_that_would_take_long_returns_its_cursor_and_no_keys(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(scanner, "_PATIENCE_S", 0.01)
    lone = write(lone_node(), KEYS)
    cursor = b"%d" % (lone.coordinator.store.slot_of(KEYS[0]) << PLACE_BITS - FINE_BITS)

    assert lone.ask(b"SCAN", cursor) == [cursor, []]
    assert found(lone, b"COUNT", b"500") == sorted(KEYS)


def test_scan_in_a_script_advances_despite_the_cached_keys_of_another_scan(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(scanner, "_PATIENCE_S", 0.0)
    lone = write(lone_node(), KEYS)
    slot = lone.coordinator.store.slot_of(KEYS[0])
    start, middle = slot << PLACE_BITS, (2 * slot + 1) << PLACE_BITS - 1
    for _ in range(2):
        assert lone.ask(b"SCAN", b"%d" % (start >> FINE_BITS))[1] == []
        lone.turn()

    page = lone.coordinator.walker.surveyor.scanner(
        Scan(slot, slot, Level.DC_ONE, middle, 10, None, None)
    ).page()

    assert page is not None
    assert page.cursor is not None
    assert page.cursor > middle


def test_slow_scan_of_slot_0_does_not_end_early_with_cursor_0(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scanner, "_PATIENCE_S", 0.0)
    lone, keys = lone_node(), [b"{06S}%d" % number for number in range(5 * STEP)]
    assert lone.coordinator.store.slot_of(keys[0]) == 0

    assert found(write(lone, keys)) == sorted(keys)


def test_abandoned_scan_stops_tracking_writes_after_a_minute() -> None:
    lone = write(lone_node(), KEYS[:100])
    lone.ask(b"SCAN", b"0")
    assert lone.coordinator.store.written is not None

    lone.now_s += 60
    lone.turn()
    lone.coordinator.tick()
    lone.turn()

    assert lone.coordinator.store.written is None


@pytest.mark.parametrize("partitioner", PARTITIONERS)
def test_a_pattern_with_a_hash_tag_looks_at_no_other_keys(partitioner: str) -> None:
    lone = write(lone_node(partitioner), KEYS[:5] + [b"key:%d" % number for number in range(300)])

    assert [sorted(page) for page in scan(lone.ask, b"MATCH", b"{queue}*")] == [KEYS[:5]]
    assert sorted(lone.ask(b"KEYS", b"{queue}*")) == KEYS[:5]
    assert lone.turns < 5
    assert sorted(lone.ask(b"KEYS", b"{que*}*")) == found(lone, b"MATCH", b"*{queue}*") == KEYS[:5]
