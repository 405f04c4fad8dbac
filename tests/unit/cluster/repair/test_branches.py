"""The digests of branches, which replicas compare, are cached until a write."""

import pytest

from trio_dynomite.cluster.repair.comparison import SLOTS_A_BRANCH, Branches, branch_digests
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.sim_cluster import SimCluster

ALL = list(range(SLOTS))


@pytest.fixture
def store() -> MemoryStore:
    store = MemoryStore(lambda key: 200)
    store.put(200, b"k", 1 << NODE_BITS, b"v", 0)
    return store


def test_only_branches_with_data_have_a_digest(
    store: MemoryStore,
) -> None:
    digests = Branches(store).of(ALL)
    assert len(digests) == SLOTS // SLOTS_A_BRANCH
    assert [at for at, digest in enumerate(digests) if digest] == [200 // SLOTS_A_BRANCH]


def test_branch_digests_are_cached_until_a_change(
    store: MemoryStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    branches, some = Branches(store), ALL[:1000]
    known = branches.of(ALL), branches.of(some)
    monkeypatch.setattr(Store, "slot_digests", None)
    assert (branches.of(ALL), branches.of(some)) == known


@pytest.mark.parametrize(
    "change",
    [
        lambda store: store.put(3, b"new", 2 << NODE_BITS, b"v", 0),
        lambda store: store.put(200, b"k", 2 << NODE_BITS, None, 0),
        lambda store: store.flush(7, 7, 3 << NODE_BITS),
        lambda store: store.forget(200, b"k"),
    ],
    ids=["a new key", "a removed one", "a flush of nothing", "a forgotten one"],
)
def test_branch_digests_change_with_every_kind_of_write(store: MemoryStore, change: object) -> None:
    branches = Branches(store)
    before = branches.of(ALL)
    change(store)  # type: ignore[operator]
    assert branches.of(ALL) == branch_digests(store.slot_digests(ALL)) != before


@pytest.mark.slow
@pytest.mark.usefixtures("few_slots")
def test_a_comparison_ends_with_its_ring() -> None:
    cluster = SimCluster.started("a1 b1")
    node = cluster._node("a1")
    repair, peer = node.coordinator.cluster.repair, node.coordinator.roster.peers["b1"]
    node.turn(lambda: (repair.compare(peer), repair.ring_changed()))
    cluster.wait(0.1)
    assert (repair.comparison, repair.agreed_s) == (None, {})
