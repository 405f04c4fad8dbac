"""A command that needs much of a large body at once finds it in memory, and others are served meanwhile."""

from collections import Counter

import pytest
from attrs import evolve

from tests.rocks import faults
from tests.unit.storage.slow_disk.subject import a_cluster, sent, store_of
from trio_dynomite.model import Level
from trio_dynomite.storage.rocksdb.disk import Disk
from trio_dynomite.storage.rocksdb.keeping import Keeping
from trio_dynomite.storage.verify import Verifier
from trio_dynomite.testing import slow_disk

SIZE = 1500
NUMBERS = " ".join(map(str, range(SIZE)))
PAIRS = " ".join([f"{number} {number}" for number in range(SIZE)])
FILL = {
    "z": [f"ZADD k {PAIRS}", "ZRANK k 700"],
    "s": [f"SADD k {NUMBERS}"],
    "h": [f"HSET k {PAIRS}"],
    "l": ["RPUSH k " + "a b " * (SIZE // 2)],
    "x": [f"XADD k {number + 1} f v" for number in range(SIZE)],
}
COMMANDS = [
    ("z", "ZREMRANGEBYSCORE k 0 999", 1000),
    ("z", "ZREMRANGEBYRANK k 0 299", 300),
    ("z", "ZRANGESTORE {k}2 k 0 -1", SIZE),
    ("z", "ZUNIONSTORE {k}2 1 k", SIZE),
    ("z", "COPY k {k}2", 1),
    ("s", "SUNIONSTORE {k}2 k", SIZE),
    ("s", "SORT k STORE {k}2", SIZE),
    ("h", "HDEL k " + NUMBERS, SIZE),
    ("l", "LREM k 0 a", SIZE // 2),
    ("l", "LREM k -700 a", 700),
    ("l", "LPOS k a RANK -750", 0),
    ("x", "XTRIM k MAXLEN 10", SIZE - 10),
    *[(kind, "RENAME k {k}2", b"OK") for kind in "hlx"],
]


@pytest.fixture
def read_in_turns(monkeypatch, uses_core):
    """How many pairs each turn has read from its database."""
    counts, turns, stored = Counter(), Counter(), Disk._stored

    def count(disk, *part):
        chunk = stored(disk, *part)
        counts[disk, turns[disk]] += len(chunk[0])
        return chunk

    def get(disk, key, get=Disk.get):
        counts[disk, turns[disk]] += not any(kept.get(key, b"?") != b"?" for kept in disk.kept)
        return get(disk, key)

    monkeypatch.setattr(slow_disk, "_TUNING", evolve(slow_disk._TUNING, many=280))
    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    monkeypatch.setattr(Disk, "_stored", count)
    monkeypatch.setattr(Disk, "get", get)
    end_turn = slow_disk.SlowDisk.end_turn
    monkeypatch.setattr(
        slow_disk.SlowDisk, "end_turn", lambda slow: turns.update([slow._rocks.disk]) or end_turn(slow)
    )
    return counts


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "words", "reply"), COMMANDS, ids=[words[:20] for _, words, _ in COMMANDS])
def test_no_turn_reads_much_of_a_large_body(uses_core, read_in_turns, kind, words, reply):
    simulation = a_cluster([1], uses_core)
    sent(simulation, *FILL[kind])
    simulation.run_for(5)
    read_in_turns.clear()

    replies = sent(simulation, words)
    simulation.run_for(5)

    assert (replies, max(read_in_turns.values()) < 300) == ([reply], True)
    disk = store_of(simulation).disk
    assert (disk.kept, disk.deferred.used, faults(store_of(simulation))) == ([], 0, [])


@pytest.mark.thorough
@pytest.mark.usefixtures("read_in_turns")
def test_a_copy_has_what_others_wrote_while_its_source_was_read(uses_core):
    simulation = a_cluster([1, 1], uses_core)
    sent(simulation, *FILL["z"], level=Level.DC_QUORUM)
    simulation.run_for(5)

    copied, written = sent(simulation, "COPY k {k}2", level=Level.DC_QUORUM), []
    while not any(store_of(simulation, name).disk.kept for name in simulation.nodes):
        simulation.run_for(0.0005)
    primary = next(name for name in simulation.nodes if store_of(simulation, name).disk.kept)
    simulation.run_for(0.001)
    for words in ("ZREM k 3", "ZADD k -1 first", "ZADD k 9999 5"):
        written.append(simulation.ask(primary, Level.DC_ONE, *words.encode().split()))
    assert (copied, written) == ([], [b":1\r\n", b":1\r\n", b":0\r\n"])
    simulation.run_for(5)

    replies = sent(simulation, "ZRANGE {k}2 0 -1", level=Level.DC_QUORUM)
    simulation.run_for(5)
    (members,) = replies
    assert (members[:5], members[-1], len(members)) == ([b"first", b"0", b"1", b"2", b"4"], b"5", SIZE)


@pytest.mark.usefixtures("read_in_turns")
@pytest.mark.parametrize("rank", [1, -1])
def test_the_searches_of_a_transaction_share_what_is_kept(uses_core, monkeypatch, rank):
    simulation, made, new = a_cluster([1], uses_core), [], Keeping._new
    sent(simulation, *FILL["l"])
    simulation.run_for(5)
    monkeypatch.setattr(Keeping, "_new", lambda *args: made.append(args) or new(*args))

    replies = sent(simulation, "MULTI", *[f"LPOS k a RANK {rank}"] * 50, "EXEC")
    simulation.run_for(5)

    assert (replies[-1], len(made)) == ([0 if rank > 0 else SIZE - 2] * 50, 1)
