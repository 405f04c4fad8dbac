"""Walks over keys and elements are read ahead, so that no turn waits for the disk."""

from typing import Any

import pytest

from tests.rocks import counted
from tests.unit.storage.slow_disk.subject import HOME, READ_S, a_cluster, fill_large, sent, store_of
from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level
from trio_dynomite.storage.rocksdb import sequence
from trio_dynomite.storage.verify import Verifier
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("read_s", "is_wary"), [(0.00001, False), (0.001, True)])
def test_range_read_ahead_is_enabled_only_after_slow_element_reads(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch, read_s: float, is_wary: bool
) -> None:
    monkeypatch.setattr(slow_disk, "_READS_S", [read_s])
    monkeypatch.setattr(slow_disk, "_WAITS", 0)
    simulation = a_cluster([1], uses_core)
    fill_large(simulation)
    store_of(simulation).fetcher.wary = 0

    replies = sent(simulation, "HGET {t}h 1")
    simulation.run_for(READ_S)

    assert (replies, store_of(simulation).is_wary()) == ([b"1"], is_wary)


@pytest.mark.parametrize("words", ["KEYS k*", "SCAN 0 COUNT 1000", "RANDOMKEY", "FLUSHDB"])
def test_key_listing_reads_ahead_while_other_clients_are_served(
    uses_core: bool, unread: list[bytes], words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(slow_disk, "_TURN_S", 0.005)
    monkeypatch.setattr("trio_dynomite.coordinator.all_keys.survey._LISTED_A_TURN", 1)
    simulation, keys = a_cluster([1], uses_core), {b"k%d" % number for number in range(100)}
    sent(simulation, *[f"SET {key.decode()} v" for key in keys], "SELECT 1", "SET other v")
    simulation.run_for(1)

    listed, other = sent(simulation, words), sent(simulation, "GET k1")
    simulation.run_for(0.004)
    assert (listed, other) == ([], [b"v"])

    simulation.run_for(10)
    (reply,) = listed
    if isinstance(reply, list):
        assert set(reply[1] if words.startswith("SCAN") else reply) == keys
    else:
        assert reply in {*keys, b"OK"}
    assert unread == []


@pytest.mark.parametrize("uses_core", [True], indirect=True)
def test_a_forwarded_request_that_is_read_ahead_for_long_ends_no_link(
    uses_core: bool, unread: list[bytes], monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1, 1, 1], uses_core)
    fill_large(simulation)
    primary = simulation.nodes["d1r2n1"].coordinator.table.of_key(b"{t}z").primary
    link = primary.link
    monkeypatch.setattr(slow_disk, "_TURN_S", 0.1)
    monkeypatch.setattr("trio_dynomite.storage.rocksdb.disk.BLOCK_BYTES", 1)

    replies = sent(simulation, "ZREMRANGEBYSCORE {t}z 0 39", level=Level.DC_QUORUM, at="d1r2n1")
    simulation.run_for(2 * simulation.settings.timeouts.down_after)
    assert replies == []
    simulation.run_for(60)

    assert replies == [40]
    assert primary.link is link


ON_RANGES: dict[str, Any] = {
    "HGETALL {t}h": 400,
    "HSCAN {t}h2 140000000000000 COUNT 5 NOVALUES": 2,
    "SMEMBERS {t}s": 200,
    "SSCAN {t}s2 0": 2,
    "ZRANGE {t}z 0 2": 3,
    "ZRANGE {t}z 100 101": 2,
    "ZREVRANGE {t}z2 0 3": 4,
    "ZRANGEBYSCORE {t}z3 (50 inf LIMIT 0 5": 5,
    "XRANGE {t}x 20 + COUNT 70": 70,
    "XREVRANGE {t}x2 150 - COUNT 6": 6,
    "LRANGE {t}l 10 -10": 181,
}
"""With the lengths of their replies."""


@pytest.mark.sampled
@pytest.mark.parametrize("racks", [[1], [1, 1, 1]], ids=["alone", "replicated"])
@pytest.mark.parametrize("form", ["singly", "pipeline", "transaction"])
def test_ranges_of_elements_are_read_ahead(
    uses_core: bool, unread: list[bytes], monkeypatch: pytest.MonkeyPatch, racks: list[int], form: str
) -> None:
    for name, value in {"order._NEAR": 8, "order._BLOCK_MAX": 8, "sequence._AHEAD_MAX": 100}.items():
        monkeypatch.setattr(f"trio_dynomite.storage.rocksdb.{name}", value)
    simulation, pairs = a_cluster(racks, uses_core), " ".join([f"{at} {at}" for at in range(200)])
    streams = [f"XADD {{t}}{key} {at} f v" for key in ("x", "x2") for at in range(1, 200)]
    fill_large(
        simulation, f"HSET {{t}}h2 {pairs}", f"ZADD {{t}}z2 {pairs}", f"ZADD {{t}}z3 {pairs}", *streams
    )
    unread.clear()

    requests = ["MULTI", *ON_RANGES, "EXEC"] if form == "transaction" else [*ON_RANGES]
    replies: list[Any] = []
    for some in [[one] for one in requests] if form == "singly" else [requests]:
        answered = sent(simulation, *some)
        simulation.run_for(1)
        replies += answered

    assert [*map(len, replies[-1] if form == "transaction" else replies)] == [*ON_RANGES.values()]
    assert unread == []


@pytest.mark.sampled
@pytest.mark.parametrize(
    "words",
    [
        *["SINTER {t}s {t}s2", "SINTERCARD 2 {t}s {t}s2", "SDIFF {t}s {t}s2", "SDIFFSTORE {t}d {t}s {t}no"],
        *[
            "ZUNION 2 {t}z {t}s",
            "ZINTERSTORE {t}d 2 {t}z {t}s",
            "ZDIFF 2 {t}z {t}s",
            "ZMPOP 1 {t}z MAX COUNT 9",
        ],
        *[
            "ZRANGESTORE {t}d {t}z 0 50",
            "SORT {t}l",
            "SORT_RO {t}s",
            "SORT {t}z",
            "DUMP {t}h",
            "COPY {t}x {t}d",
        ],
        *["XREAD COUNT 70 STREAMS {t}x 20", "XREADGROUP GROUP g c COUNT 5 STREAMS {t}x >"],
    ],
)
@pytest.mark.parametrize("uses_core", [True], indirect=True)
def test_the_sources_of_a_command_are_read_ahead(
    uses_core: bool, unread: list[bytes], words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sequence, "_AHEAD_MAX", 100)
    simulation = a_cluster([1], uses_core)
    fill_large(simulation, *[f"XADD {{t}}x {at} f v" for at in range(1, 200)], "XGROUP CREATE {t}x g 100")
    simulation.ask(HOME, Level.DC_ONE, b"XLEN", b"{t}x")  # its groups are read with its record
    unread.clear()

    replies = sent(simulation, words)
    simulation.run_for(1)

    assert ([isinstance(reply, Exception) for reply in replies], unread) == ([False], [])


def test_an_intersection_with_few_members_does_not_walk_a_large_set(
    uses_core: bool, unread: list[bytes]
) -> None:
    simulation = a_cluster([1], uses_core)
    fill_large(simulation, "SADD {t}few 1 no")
    before = counted(store_of(simulation))

    replies = sent(simulation, "SINTER {t}s {t}few")
    simulation.run_for(1)

    assert replies == [[b"1"]]
    assert counted(store_of(simulation)) - before < 50


@pytest.mark.parametrize(
    "words", ["ZRANGE {t}z 300 310", "ZCOUNT {t}z 50 (400", "ZRANGEBYSCORE {t}z 200 inf LIMIT 20 300"]
)
def test_range_of_a_large_sorted_set_reads_ahead_only_part_of_it(
    uses_core: bool, unread: list[bytes], monkeypatch: pytest.MonkeyPatch, words: str
) -> None:
    monkeypatch.setattr("trio_dynomite.storage.rocksdb.order._BLOCK_MAX", 16)
    simulation = a_cluster([1], uses_core)
    for first in range(0, 1000, 200):
        sent(simulation, "ZADD {t}z " + " ".join([f"{at} {at}" for at in range(first, first + 200)]))
    simulation.run_for(1)
    simulation.ask(HOME, Level.DC_ONE, b"ZRANK", b"{t}z", b"500")
    unread.clear()
    before = counted(store_of(simulation))

    replies = sent(simulation, words)
    simulation.run_for(1)

    assert (len(replies), unread) == (1, [])
    assert counted(store_of(simulation)) - before < 1100


@pytest.mark.sampled
def test_random_picks_and_list_searches_are_read_ahead(
    uses_core: bool, unread: list[bytes], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("trio_dynomite.storage.patches.weight", lambda key, record: 1 << 20)  # reads a sample
    simulation, numbers = a_cluster([1, 1], uses_core), " ".join(map(str, range(2000)))
    lists = [f"RPUSH {{t}}l{at} {numbers}" for at in range(4)]
    fill_large(simulation, f"SADD {{t}}many {numbers}", *lists)
    unread.clear()
    draws = ["SPOP {t}many 3", "SRANDMEMBER {t}s2 -3", "HRANDFIELD {t}h 150", "ZRANDMEMBER {t}z -2"]
    searches = ["LPOS {t}l0 100", "LPOS {t}l1 1700 RANK -1", "LREM {t}l2 1 1300", "LINSERT {t}l3 AFTER 70 x"]

    replies = sent(simulation, *draws, *searches)
    simulation.run_for(10)

    assert ([*map(len, replies[:4])], replies[4:], unread) == ([3, 3, 150, 2], [100, 1700, 1, 2001], [])
    before = counted(store_of(simulation))
    sent(simulation, "LREM {t}l0 1 5")
    simulation.run_for(1)
    assert counted(store_of(simulation)) - before < 400, "a match near the end spares the rest"


def test_smembers_is_read_ahead_only_after_a_read_has_waited_for_the_disk(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(slow_disk, "_WAITS", 0)
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    simulation = a_cluster([1], uses_core)
    fill_large(simulation)
    store = store_of(simulation)
    store.fetcher.wary = 0

    def passes() -> int:
        before = counted(store)
        sent(simulation, "SMEMBERS {t}s")
        simulation.run_for(1)
        return (counted(store) - before) // 200

    assert passes() == 1
    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    assert (passes(), passes()) == (1, 2)


@pytest.mark.sampled
@pytest.mark.parametrize("work", ["repair", "sync"])
def test_replicas_read_ahead_what_they_compare_and_copy(
    uses_core: bool, unread: list[bytes], work: str
) -> None:
    simulation, keys = a_cluster([1, 1], uses_core), [b"{%d}%d" % divmod(number, 4) for number in range(100)]
    fill_large(simulation, *[f"SET {key.decode()} v" for key in keys])
    simulation.run_for(2)
    here, there = (node.coordinator for node in simulation.nodes.values())
    lost, peer = [*keys[::3], b"{t}h"], here.roster.peers[there.node.name]
    slots = sorted({here.store.slot_of(key) for key in lost})
    for key in lost:
        here.store.forget(here.store.slot_of(key), key)
    unread.clear()

    if work == "repair":
        here.repair.hurry(peer)
    else:
        here.cluster.syncs.copy_again(peer, slots)
    simulation.run_for(10)

    assert (here.store.slot_digests(slots), unread) == (there.store.slot_digests(slots), [])


@pytest.mark.thorough
def test_tombstones_are_found_by_reading_ahead(uses_core: bool, unread: list[bytes]) -> None:
    simulation = Simulation(layout([1, 1], repair=Repair(interval=1, tombstone_grace=1)), seed=1)
    for node in simulation.nodes.values():
        node.uses_core = uses_core
    simulation.give_slow_disks()
    simulation.start()
    writes = [words for number in range(20) for words in (f"SET k{number} v", f"DEL k{number}")]
    sent(simulation, *writes, level=Level.DC_QUORUM)
    simulation.run_for(1)
    stores = [store_of(simulation, name) for name in simulation.nodes]
    assert [sum(store.dead) for store in stores] == [20, 20]

    simulation.run_for(30)

    assert ([sum(store.dead) for store in stores], unread) == ([0, 0], [])


@pytest.mark.thorough
def test_idle_nodes_read_nothing_once_a_wrong_slot_digest_is_corrected(uses_core: bool) -> None:
    simulation = Simulation(layout([1, 1], repair=Repair(interval=1)), seed=1)
    for node in simulation.nodes.values():
        node.uses_core = uses_core
    simulation.give_slow_disks()
    simulation.start()
    sent(simulation, *[f"SET k{number} v" for number in range(500)], level=Level.DC_QUORUM)
    simulation.run_for(3)
    stores = [store_of(simulation, name) for name in simulation.nodes]
    slot = max([stores[0].slot_of(b"k%d" % number) for number in range(500)])
    stores[0].set_counted(slot, (stores[0].sums[slot] + 1, 0))
    simulation.run_for(10)
    assert stores[0].slot_digests([slot]) == stores[1].slot_digests([slot])

    before = [*map(counted, stores)]
    simulation.run_for(30)

    assert [*map(counted, stores)] == before


@pytest.mark.sampled
def test_a_huge_slot_is_repaired_and_copied_with_its_names_in_a_file(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("trio_dynomite.storage.store.KEYS_A_STEP", 40)
    monkeypatch.setattr("trio_dynomite.cluster.recovery.parts._KEYS_A_PART", 50)
    monkeypatch.setattr("trio_dynomite.storage.rocksdb.name_lists._MEMORY_BYTES", 2000)
    simulation, keys = a_cluster([1, 1], uses_core), [b"{t}%d" % number for number in range(300)]
    sent(simulation, *[f"SET {key.decode()} v" for key in keys], level=Level.DC_QUORUM)
    simulation.run_for(3)
    here, there = (node.coordinator for node in simulation.nodes.values())
    slot, peer = here.store.slot_of(keys[0]), here.roster.peers[there.node.name]

    for mend in (here.repair.hurry, lambda peer: here.cluster.syncs.copy_again(peer, [slot])):
        for key in keys[::3]:
            here.store.forget(slot, key)
        mend(peer)
        simulation.run_for(5)
        assert set(here.store.records[slot]) == set(keys)
