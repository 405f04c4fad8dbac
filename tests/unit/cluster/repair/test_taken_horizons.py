"""When a replica takes a slot's GC horizon: with storage servers, unknown writes, and older versions."""

import pytest

from trio_dynomite.cluster.replication import replica
from trio_dynomite.data.stamp import horizon_at
from trio_dynomite.storage.contract import SLOTS_OPEN
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]
COLLECTING = {"repair.interval": 0.5, "repair.tombstone_grace": 0.3}
NUMBERS = list(map(str, range(300)))
TOKEN, FAR = 1383429731, 3530913377
LOW, HIGH = ("k3461", "k33775", "k44717"), ("k81686", "k171026", "k193401")
"""Keys in the slot of TOKEN, before and after it."""
SIX = "a1 a2 b1 b2 c1 c2"


def restart(cluster: SimCluster, nodes: str = "") -> None:
    cluster.kill(nodes)
    cluster.start(nodes)
    cluster.wait(4)


def horizons(cluster: SimCluster, key: str) -> dict[str, int]:
    stores = {name: cluster._node(name).coordinator.store for name in cluster.running}
    return {name: store.horizons[store.slot_of(key.encode())] for name, store in stores.items()}


@pytest.mark.thorough
def test_new_replica_takes_no_gc_horizon_while_keys_have_unknown_writes() -> None:
    cluster = SimCluster.started("a1 b1 c1 x1", storage="disk", settings=COLLECTING)
    assert cluster.ask("a1", "HSET {t}hash old v", "SET {t}brief v PX 1") == "OK"
    cluster.wait_until(lambda: all(horizons(cluster, "t").values()))
    first, *others = cluster.replicas("a1", "t")
    cluster.kill(" ".join([*others, "x1"]))
    assert cluster.ask(first, "HSET {t}hash new v").startswith("UNKNOWN")
    cluster.wipe("x1")

    cluster.start("x1")
    cluster.wait(5)

    assert horizons(cluster, "t")["x1"] == 0 < horizons(cluster, "t")[first]
    cluster.start()
    cluster.wait_until(lambda: horizons(cluster, "t")["x1"], within_s=5)


def with_an_old_server() -> SimCluster:
    """a1 is down, and its server has keys of which all but ten were deleted long ago."""
    cluster = SimCluster.started("a1 b1", storage="synced-redis", settings=COLLECTING)
    assert cluster.ask("a1", "MSET " + " ".join(f"{key} v" for key in NUMBERS)) == "OK"
    dump = cluster.back_up("a1")
    assert cluster.ask("a1", ["DEL", *NUMBERS[10:]]) == 290
    cluster.wait_until(lambda: len(cluster.stored_keys("a1") | cluster.stored_keys("b1")) == 10)
    cluster.kill("a1")
    cluster.restore("a1", dump)
    return cluster


@pytest.mark.thorough
def test_storage_server_never_has_a_gc_horizon_without_its_deletions(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster, dumps, answer = with_an_old_server(), [], SimServer._answer
    server = cluster._node("a1").server

    def watched(asked: SimServer, data: bytes):
        reply = answer(asked, data)
        if asked is server and not dumps and any(name.startswith(b"C") for name in server.notes):
            dumps.append(server.back_up())
        return reply

    monkeypatch.setattr(SimServer, "_answer", watched)
    cluster.start("a1")
    cluster.wait(5)
    cluster.kill("a1")
    cluster.restore("a1", dumps[0])
    cluster.start("a1")
    cluster.wait(8)

    assert cluster.ask("a1", ["EXISTS", *NUMBERS]) == 10


def test_an_old_storage_server_drops_deleted_keys_from_few_slots_at_a_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster, look, sizes = with_an_old_server(), ListedStore.look, []

    def counted(store, slots, then, **options) -> None:
        sizes.append(sum(bool(store.records[slot]) for slot in slots) if options["is_full"] else 0)
        look(store, slots, then, **options)

    monkeypatch.setattr(ListedStore, "look", counted)
    cluster.start("a1")
    cluster.wait(8)

    assert cluster.ask("a1", ["EXISTS", *NUMBERS], level="DC_ONE") == 10
    assert max(sizes) == SLOTS_OPEN


def with_a_divided_slot(nodes: str) -> SimCluster:
    cluster = SimCluster(nodes, storage="disk", settings=COLLECTING | {"cluster.partitioner": "murmur"})
    cluster.configure({f"nodes.{name}.tokens": (TOKEN if "1" in name else FAR,) for name in cluster.nodes})
    cluster.start()
    cluster.wait_settled()
    assert set(cluster.ask_each("a1", [f"SET {key} v" for key in LOW + HIGH])) == {"OK"}
    cluster.wait(1)
    return cluster


def collected_by_an_older_version(nodes: str, *deleted: str, has_restarted: bool = False) -> SimCluster:
    """The replicas of each part of the slot have collected their tombstones by themselves."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "holders_beside", lambda ring, name: {})
        cluster = with_a_divided_slot(nodes)
        if has_restarted:
            restart(cluster)  # nodes copy the other part
        for key in deleted:
            assert cluster.ask("a1", f"DEL {key}") == 1
            names = cluster.replicas("a1", key)
            cluster.wait_until(lambda: all(key not in cluster.stored_keys(name) for name in names))  # noqa: B023
    return cluster


def assert_only_deleted(cluster: SimCluster, *deleted: str, levels: str = "DC_ONE DC_QUORUM") -> None:
    expected = [None if key in deleted else "v" for key in LOW + HIGH]
    for level in levels.split():
        for name in cluster.running:
            assert cluster.ask_each(name, [f"GET {key}" for key in LOW + HIGH], level) == expected, name


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 a2", SIX])
def test_parts_of_a_slot_that_an_older_version_has_collected_separately_lose_no_key(nodes: str) -> None:
    cluster = collected_by_an_older_version(nodes, LOW[0], HIGH[0])
    assert len(set(horizons(cluster, LOW[0]).values())) > 1

    restart(cluster)

    assert_only_deleted(cluster, LOW[0], HIGH[0])
    cluster.wait_until(lambda: len(set(horizons(cluster, LOW[0]).values())) == 1, within_s=2)


@pytest.mark.thorough
def test_empty_node_takes_no_gc_horizon_of_a_divided_slot_from_an_older_version() -> None:
    cluster = collected_by_an_older_version(SIX, LOW[0])
    cluster.kill("a2")
    cluster.wipe("a2")

    cluster.start("a2")
    while cluster._node("a2").coordinator.own.fitness.lacks_data:
        cluster.wait(0.005)

    assert set(HIGH) <= cluster.stored_keys("a2")
    cluster.wait(3)
    assert_only_deleted(cluster, LOW[0])


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("nodes", "is_wiped"), [("a1 a2", False), ("a1 a2 b1 b2", False), ("a1 a2 b1 b2", True)]
)
def test_copies_of_the_other_part_that_an_older_version_has_left_bring_no_key_back(
    nodes: str, is_wiped: bool
) -> None:
    cluster = collected_by_an_older_version(nodes, LOW[0], HIGH[0], has_restarted=True)
    assert any(cluster.stored_keys(name) & {LOW[0], HIGH[0]} for name in cluster.nodes)

    for name in cluster.nodes:
        cluster.kill(name)
        if is_wiped:
            cluster.wipe(name)
        cluster.start(name)
        cluster.wait(5)
    cluster.wait(5)

    assert_only_deleted(cluster, LOW[0], HIGH[0])
    assert {len(cluster.stored_keys(name)) for name in cluster.nodes} == {4}


@pytest.mark.thorough
def test_node_takes_over_part_of_a_slot_with_keys_older_than_its_legacy_gc_horizon() -> None:
    cluster = collected_by_an_older_version(SIX, LOW[0])
    cluster.kill("a2")
    cluster.edit("a1 b1 b2 c1 c2")

    for name in cluster.running:
        restart(cluster, name)

    assert_only_deleted(cluster, LOW[0], levels="DC_QUORUM")


@pytest.mark.parametrize("is_restored", [True, False])
def test_late_horizon_of_a_lagging_replica_drops_no_later_increment(is_restored: bool) -> None:
    cluster = SimCluster.started(storage="disk")
    key = cluster.key_of("c1")
    backup = cluster.back_up("a1")
    cluster.wait(1)
    before_start = horizon_at(cluster._node("a1").wall_ms())
    cluster.wait(1)
    cluster.kill("a1")
    if is_restored:
        cluster.restore("a1", backup)
    cluster.start("a1")
    cluster.wait_settled()
    cluster.isolate("b1")
    store = cluster._node("b1").coordinator.store
    store.set_horizon(store.slot_of(key.encode()), before_start)  # its round has told nobody else
    cluster.wait(2)
    assert cluster.ask("c1", f"INCR {key}") == 1
    cluster.kill("c1")

    cluster.heal()
    cluster.wait(5)

    assert cluster.ask("a1", f"GET {key}") == "1"
