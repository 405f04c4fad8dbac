"""Members whose storage encodes documents anew, or cannot be indexed."""

from tests.documents import payload
from tests.sim.test_json import LARGE, create, everywhere, with_and_without_core
from trio_dynomite.commands.json.body import DOCUMENT
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.testing.sim_cluster import SimCluster


@with_and_without_core
def test_replica_with_other_bytes_of_the_same_version_fetches_the_document(uses_core):
    """Such a copy comes from a node whose storage server has the module."""
    cluster = SimCluster.started(uses_core=uses_core)
    text = cluster.ask("a1", create("k", LARGE), "JSON.GET k").encode()
    cluster.wait(0.1)
    store = cluster._node("c1").coordinator.store
    store.get(store.slot_of(b"k"), b"k")[-1].payload = payload(3, text.replace(b":", b": "))

    assert cluster.ask("a1", "JSON.ARRAPPEND k .a 1") == 1
    cluster.wait(1.0)

    assert everywhere(cluster, "JSON.GET k .n .a") == {'{".n":0,".a":[1]}'}
    assert DOCUMENT.is_own(store.get(store.slot_of(b"k"), b"k")[-1].payload)


def test_member_that_cannot_index_is_named():
    cluster = SimCluster.started(seed=3)
    assert "search" in str(cluster.ask("a1", "MODULE LIST"))
    cluster._node("c1").coordinator.own.abilities &= ~Ability.SEARCH
    cluster.wait(2)
    assert cluster.ask("a1", "FT.CREATE items SCHEMA color TAG").endswith("which c1 lacks")
    assert "search" not in str(cluster.ask("a1", "MODULE LIST"))


def test_search_is_refused_beside_a_rack_on_redis():
    cluster = SimCluster.started(seed=3)
    cluster.stop("c1")
    cluster.wipe("c1", storage="synced-redis")
    cluster.start("c1")
    cluster.wait_settled()
    assert cluster.ask("a1", "FT._LIST").endswith("which c1 lacks")
    assert cluster.ask("c1", "FT._LIST").endswith("which this node lacks")
