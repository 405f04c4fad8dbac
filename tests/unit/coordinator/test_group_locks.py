"""The names of groups, and groups with committed effects that a new ring divides."""

from collections.abc import Callable
from typing import Any

import pytest

from tests.several_keys import mset
from trio_dynomite.coordinator.locks.groups import Purpose, is_divided, keys_of, names_of_groups
from trio_dynomite.coordinator.locks.messages import Post
from trio_dynomite.data.databases import commit_log_of, hidden_prefix, slots_of_lock
from trio_dynomite.protocol.calls import Apply
from trio_dynomite.storage.hidden import Hidden
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.topology.partitioner import SLOT_COUNT, redis_slot, tag_of
from trio_dynomite.topology.ring import Ring

KEYS = [f"k{number}" for number in range(60)]
OLD, NEW = "a1 b1 c1", "a2 b2 c2"
_APPEND = "return redis.call('APPEND', KEYS[1], '!')"


def _ring(nodes: int) -> Ring:
    simulation = Simulation(layout([nodes]), 1)
    simulation.start()
    return simulation.nodes["d1r1n1"].coordinator.own.ring


def test_each_slot_has_a_tag() -> None:
    assert [redis_slot(b"{%b}" % tag_of(slot)) for slot in range(SLOT_COUNT)] == [*range(SLOT_COUNT)]


@pytest.mark.slow
def test_names_have_all_keys_once_and_hold_back_the_collection_of_their_slots() -> None:
    ring, finer = _ring(2), _ring(7)
    keys = [b"", b"}", *[b"key%d" % number for number in range(3000)]]
    names, hidden = names_of_groups(keys, Purpose.READ, ring), Hidden()

    assert sorted([key for name in names for key in keys_of(name)]) == sorted(keys)
    assert names == names_of_groups(keys[::-1], Purpose.READ, ring)
    for name in names:
        slots = [*map(redis_slot, keys_of(name))]
        assert slots_of_lock(redis_slot(name), name) == range(min(slots), max(slots) + 1)
        assert not is_divided(name, ring)
        assert is_divided(name, finer) == (len({*map(finer.placement_at, slots)}) > 1)
        hidden.note(redis_slot(name), hidden_prefix("dc1") + name, 1, has_value=True)
    assert hidden.slots >= {*map(redis_slot, keys)}


@pytest.fixture
def let_apply(monkeypatch: pytest.MonkeyPatch) -> Callable[[], None]:
    """No effect reaches its participant until this is called."""
    call, is_held = Post.call, [True]

    def holding(post: Post, replica_set: Any, sent: Any, answer: Any) -> None:
        if is_held and isinstance(sent, Apply):
            post.roster.turn.soon(lambda: answer(None))
        else:
            call(post, replica_set, sent, answer)

    monkeypatch.setattr(Post, "call", holding)
    return is_held.clear


@pytest.mark.slow
@pytest.mark.sampled
@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("fault", ["", "kill", "restart"])
@pytest.mark.parametrize("storage", ["disk", "synced-rocksdb"])
def test_keys_stay_locked_when_a_ring_divides_their_group(
    let_apply: Callable[[], None], storage: Any, fault: str
) -> None:
    cluster = SimCluster.started(seeds=OLD, storage=storage)
    assert cluster.ask("a1", mset("new", KEYS)) == "OK"
    for name in NEW.split():
        cluster.add(name, settings={f"nodes.{name}.joins": True})
    cluster.start(NEW)
    cluster.wait_until(lambda: len(cluster.ring_of("a1")) == 6, 30)
    cluster.wait(8)
    assert {node for key in KEYS for node in cluster.replicas("a1", key)} == set(cluster.nodes)
    if fault == "kill":
        cluster.kill(cluster.replicas("a1", commit_log_of("dc1").decode("latin-1"))[0])
    elif fault == "restart":
        cluster.kill(power=True)
        cluster.start()
    cluster.wait(3)

    node = cluster.running[-1]
    reads = [cluster.connect(node).send(f"GET {key}") for key in KEYS]
    appends = [
        cluster.connect(node).send(["EVAL", _APPEND, 2, *pair])
        for pair in zip(KEYS[:9], KEYS[-9:], strict=True)
    ]
    cluster.wait(1)
    assert not any([*reads, *appends])
    let_apply()
    cluster.wait(2)

    assert {reply[0].removesuffix("!") for reply in reads} == {"new"}
    assert appends == [[4]] * 9
    assert cluster.ask(node, ["MGET", *KEYS]) == ["new!"] * 9 + ["new"] * 51
    cluster.wait_until(lambda: not cluster.total("keys_on_loan"), 15)
