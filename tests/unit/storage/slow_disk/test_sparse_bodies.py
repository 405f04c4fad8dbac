"""Sets and hashes on RocksDB that are mostly tombstones."""

from random import Random

import pytest

from tests.rocks import counted
from tests.unit.simulated.spanning import started
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.simulation import Simulation

GONE = " ".join(map(str, range(-2000, 0)))
UNDONE = "redis.call('HSET',KEYS[1],'undone',1) redis.call('HKEYS',KEYS[1]) while true do end"


@pytest.fixture(autouse=True)
def large_cache(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"_CACHES": [1 << 20], "_FAILS": 0, "_CONGESTS": 0}.items():
        monkeypatch.setattr(slow_disk, name, value)


@pytest.mark.parametrize("members", [20, 200])
def test_spop_does_not_rescan_a_set_that_is_mostly_tombstones(members: int) -> None:
    cluster = started([1], prepare=Simulation.give_slow_disks)
    client, store = cluster.client("d1r1n1"), cluster.simulation.nodes["d1r1n1"].coordinator.store
    jobs = {b"%d" % number for number in range(members)}
    client(f"SADD jobs {GONE} " + b" ".join(jobs).decode(), f"SREM jobs {GONE}")
    client("SMEMBERS jobs")
    before = counted(store)

    for number in range(members, members + 50):
        jobs.add(b"%d" % number)
        jobs.remove(client(f"SADD jobs {number}", "SPOP jobs"))

    assert set(client("SMEMBERS jobs")) == jobs
    assert counted(store) - before < 500


def test_hgetall_of_a_hash_of_mostly_tombstones_reflects_every_kind_of_write() -> None:
    cluster, rng = started([1], prepare=Simulation.give_slow_disks), Random(1)
    client, model = cluster.client("d1r1n1"), {b"stays": b"0"}
    cluster.simulation.nodes["d1r1n1"].coordinator.keyspace.scripts.time_max_s = 0.001
    client("HSET h stays 0 " + " x ".join(GONE.split()) + " x", f"HDEL h {GONE}")

    for step in range(200):
        name = str(rng.randrange(20))
        field = name.encode()
        match rng.randrange(5):
            case 0:
                model[field] = b"%d" % step
                client(f"HSET h {name} {step}")
            case 1:
                model[field] = b"%d" % client(f"HINCRBY h {name} 1")
            case 2:
                model.pop(field, None)
                client(f"HDEL h {name}")
            case 3:
                model.pop(field, None)
                client(f"HPEXPIRE h 1 FIELDS 1 {name}")
                cluster.simulation.run_for(0.002)
            case 4:
                assert "too long" in client(["EVAL", UNDONE, "1", "h"])
        listed = client("HGETALL h")
        assert dict(zip(listed[::2], listed[1::2], strict=True)) == model
